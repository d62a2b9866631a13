//! `backfill --from … --with-dependents`: backfills a range of one CronJob, and the times of its dependents that need it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use anyhow::{Context, bail};

use super::inputs::ask_about_inputs;
use super::wait::{self, Times};
use crate::actions::{self, BackfillOptions};
use crate::cli::cron::batch::{Batch, DoneLines, count};
use crate::cli::cron::change::RequestArgs;
use crate::cli::cron::outstanding::{PastRange, Question, describe_pause, require_dependents};
use crate::cli::cron::session::Session;
use crate::client::{CommandReporter, Selection};
use crate::model::{Uid, WallTime};
use crate::query::{CronJobSnapshot, levels, with_descendants};

type Ranges = BTreeMap<Uid, RangeInclusive<WallTime>>;

const NOTHING_REQUESTED: &str = "nothing was requested, because not all CronJobs of the chain can be backfilled";

pub(super) async fn execute(
    session: &Session,
    selection: &Selection,
    range: PastRange,
    question: Question,
    request: &RequestArgs,
) -> anyhow::Result<()> {
    let root = session.snapshots_in_chains(selection).await?.pop().context("CronJob not found")?;
    require_dependents(session, std::slice::from_ref(&root))?;
    let range = range.of(session, &root)?;
    let (members, ranges) = ranges_of_chain(session, root, range).context(NOTHING_REQUESTED)?;
    ask_about_paused(session, members.get(1..).unwrap_or_default(), question)?;
    let options = BackfillOptions::new(request.parameters(), ranges.keys().cloned().collect());

    let batch = Batch::of_backfills(session, members.len(), DoneLines::Hidden);
    let results = batch.run(members, async |target| {
        let range = &ranges[&target.snapshot.cronjob.uid];
        actions::check_backfill(target, range, &options.parameters).await
    });
    let (mut checked, mut times) = (Vec::new(), Times::new());
    for (snapshot, result) in results.await? {
        times.insert(snapshot.cronjob.uid.clone(), result.context(NOTHING_REQUESTED)?);
        checked.push(snapshot);
    }

    ask_about_inputs(session, &checked, &times, question)?;

    let mut requested = Vec::new();
    for level in levels(checked) {
        let results = batch.run(level, async |target| {
            let times = &times[&target.snapshot.cronjob.uid];
            actions::backfill(target, times, &options).await
        });
        for (snapshot, result) in results.await? {
            // The next level would run without its input.
            result.context("only the backfills above were requested; withdraw them with --cancel, and start again")?;
            requested.push(snapshot);
        }
    }
    request.wait(session, wait::for_all(session, requested, Vec::new(), &times)).await
}

/// A pause stops no backfill, so the user has to agree to each paused one of the `dependents`.
fn ask_about_paused(session: &Session, dependents: &[CronJobSnapshot], question: Question) -> anyhow::Result<()> {
    let mut paused = 0;
    for dependent in dependents {
        if let Some(pause) = describe_pause(session, dependent) {
            session.report.warning(format!("{}: {pause}", dependent.cronjob));
            paused += 1;
        }
    }
    if paused == 0 {
        return Ok(());
    }
    question.ask(session, &format!("Backfill {} in spite of that?", count(paused)), "nothing was requested")
}

/// The CronJobs to backfill, beginning with `root`, and their ranges if `root` gets `range`.
fn ranges_of_chain(
    session: &Session,
    root: CronJobSnapshot,
    range: RangeInclusive<WallTime>,
) -> anyhow::Result<(Vec<CronJobSnapshot>, Ranges)> {
    let root_uid = root.cronjob.uid.clone();
    let (mut members, mut ranges, mut times) = (Vec::new(), BTreeMap::new(), Times::new());
    for snapshot in levels(with_descendants(vec![root])).into_iter().flatten() {
        let (uid, target) = (snapshot.cronjob.uid.clone(), session.target(snapshot));
        if let Some(error) = target.snapshot.plan(session.as_of).pending_runs().err() {
            bail!("{}: {}", target.snapshot.cronjob, error.in_field());
        }
        let own_range =
            if uid == root_uid { Some(range.clone()) } else { past_range_following(session, &target.snapshot, &times) };
        let own_times = match &own_range {
            Some(range) => {
                actions::times_to_backfill(&target, range).with_context(|| target.snapshot.cronjob.to_string())?
            }
            None => Vec::new(),
        };
        match own_range.filter(|_| uid == root_uid || !own_times.is_empty()) {
            Some(range) => {
                ranges.insert(uid.clone(), range);
                times.insert(uid, own_times);
                members.push(target.snapshot);
            }
            None => target.announce("has no past time that needs the backfilled ones"),
        }
    }
    Ok((members, ranges))
}

/// The range of the past times of `dependent` that have one of the backfilled `times` of its upstreams among their inputs.
fn past_range_following(
    session: &Session,
    dependent: &CronJobSnapshot,
    times: &Times,
) -> Option<RangeInclusive<WallTime>> {
    let mut ranges = Vec::new();
    for upstream in dependent.upstreams() {
        let Some(inputs) = times.get(&upstream.cronjob.uid) else { continue };
        ranges.extend(dependent.range_following(session.as_of, &upstream, inputs));
    }
    ranges.retain(|range| *range.start() <= session.as_of.now);
    let first = ranges.iter().map(|range| *range.start()).min()?;
    let last = ranges.iter().map(|range| *range.end()).max()?;
    Some(first..=last.min(session.as_of.now))
}
