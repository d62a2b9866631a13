//! `backfill --failed` for several CronJobs.

use std::collections::BTreeSet;

use anyhow::ensure;

use super::wait::{self, Times};
use crate::actions::{self, BackfillOptions, Target};
use crate::cli::cron::batch::{Batch, DoneLines, count};
use crate::cli::cron::change::RequestArgs;
use crate::cli::cron::outstanding::{PastRange, Question, describe_pause, list_times, require_dependents};
use crate::cli::cron::session::Session;
use crate::cli::terminal;
use crate::client::{CommandReporter, Selection};
use crate::model::{Environment, Uid};
use crate::plan::Prospect;
use crate::query::{CronJobSnapshot, levels, with_descendants};

pub(super) struct Repetition {
    pub(super) selection: Selection,
    pub(super) question: Question,
    pub(super) range: PastRange,
    pub(super) with_dependents: bool,
}

/// The CronJobs that the command has found.
#[derive(Default)]
struct Found {
    chosen: Vec<CronJobSnapshot>,
    /// Those whose outstanding times get no request.
    left_out: Vec<CronJobSnapshot>,
    /// The dependents that have no outstanding time. Their scheduled runs may be waiting for the repair.
    following: Vec<CronJobSnapshot>,
    times: Times,
    /// The chosen ones whose times are repeated with variables of earlier backfills.
    reusing: BTreeSet<Uid>,
}

pub(super) fn ask_about_variables(session: &Session, question: Question) -> anyhow::Result<()> {
    question.ask(session, "Run the outstanding times with these variables?", "nothing was started")
}

/// Adds the scheduled runs to `times` that wait for a time of the `chosen` CronJobs, directly or through others. Returns
/// those of the `following` CronJobs that have such runs.
fn add_waiting_runs(
    session: &Session,
    chosen: &[CronJobSnapshot],
    mut following: Vec<CronJobSnapshot>,
    times: &mut Times,
) -> Vec<CronJobSnapshot> {
    let (as_of, members) = (session.as_of, [chosen, &following].concat());
    for dependent in levels(members).into_iter().flatten() {
        let plan = dependent.plan(as_of);
        let prospects = plan.prospects(plan.cronjob().history.get());
        let mut waiting = Vec::new();
        for upstream in dependent.upstreams() {
            let Some(inputs) = times.get(&upstream.cronjob.uid) else { continue };
            waiting.extend(dependent.times_needing(as_of, &upstream, inputs));
        }
        waiting.retain(|at| *at <= as_of.now && prospects.of(*at) == Some(Prospect::Scheduled));
        if !waiting.is_empty() {
            let own = times.entry(dependent.cronjob.uid.clone()).or_default();
            *own = Vec::from_iter(BTreeSet::from_iter(own.iter().copied().chain(waiting)));
        }
    }
    following.retain(|snapshot| times.contains_key(&snapshot.cronjob.uid));
    following
}

impl Repetition {
    pub(super) async fn execute(&self, session: &Session, request: &RequestArgs) -> anyhow::Result<()> {
        let parameters = request.parameters();
        let Found { chosen, mut left_out, following, mut times, reusing } = self.find(session, &parameters.env).await?;
        let left_out_count = left_out.len();
        if chosen.is_empty() {
            let other = if left_out.is_empty() { "" } else { "other " };
            terminal::note(format!("No {other}CronJob in {} has outstanding times to run.", session.scope));
        } else if !self.has_names() {
            let question = format!("Run the outstanding times of {}?", count(chosen.len()));
            self.question.ask(session, &question, "nothing was started")?;
        } else if !reusing.is_empty() {
            ask_about_variables(session, self.question)?;
        }
        let waiting =
            if self.with_dependents { add_waiting_runs(session, &chosen, following, &mut times) } else { Vec::new() };
        let together = chosen.iter().map(|snapshot| snapshot.cronjob.uid.clone()).collect();
        let options = BackfillOptions { parameters, together, may_reuse_variables: reusing };
        let (batch, mut requested) = (Batch::new(session, chosen.len(), DoneLines::Hidden), Vec::new());
        for level in levels(chosen) {
            let results = batch.run(level, async |target| {
                let range = self.range.of(session, &target.snapshot)?;
                actions::backfill_failed(target, range, &options).await
            });
            for (snapshot, result) in results.await? {
                if result.is_some() { requested.push(snapshot) } else { left_out.push(snapshot) }
            }
        }
        requested.extend(waiting);
        let end = async {
            wait::for_all(session, requested, left_out, &times).await?;
            ensure!(
                left_out_count == 0,
                "the times of {} stay outstanding, because they were left out",
                count(left_out_count)
            );
            Ok(())
        };
        request.wait(session, end).await
    }

    /// Why the times of a CronJob are run only if the user names it, and what to do.
    fn why_not(&self, session: &Session, target: &Target<'_>, given: &Environment) -> anyhow::Result<Option<String>> {
        let snapshot = &target.snapshot;
        let command = |verb: &str, flags: &str| {
            session.client.invocation.own(&format!("{verb} {}{flags}", snapshot.cronjob.arguments()))
        };
        let range = self.range.of(session, snapshot)?;
        if let Some(doubt) = snapshot.warning_of_done_work(session.as_of, range.clone()) {
            return Ok(Some(format!("{doubt}; see `{}`", command("explain", ""))));
        }
        let own_command = command("backfill", " --failed");
        if let Some(pause) = describe_pause(session, snapshot) {
            return Ok(Some(format!("{pause}. To run its times all the same: {own_command}")));
        }
        // The dependents of a named CronJob usually have its variables, so they share its question.
        if !self.has_names() && target.reuses_variables(&range, given) {
            let why = "it would reuse the variables of an earlier backfill";
            return Ok(Some(format!("{why}. To see them and decide: {own_command}")));
        }
        Ok(None)
    }

    fn has_names(&self) -> bool {
        matches!(self.selection, Selection::EarlierNames(_))
    }

    /// Chooses the named CronJobs, and the others that have outstanding times. Lists them if the user will be asked,
    /// and prints their variables. `given` are those of `--env`.
    async fn find(&self, session: &Session, given: &Environment) -> anyhow::Result<Found> {
        let mut snapshots = if self.with_dependents {
            session.snapshots_in_chains(&self.selection).await?
        } else {
            session.snapshots(&self.selection).await?
        };
        let named = snapshots.iter().filter(|_| self.has_names());
        let named = BTreeSet::from_iter(named.map(|snapshot| snapshot.cronjob.uid.clone()));
        if self.with_dependents {
            require_dependents(session, &snapshots)?;
            snapshots = with_descendants(snapshots);
        }
        let mut found = Found::default();
        for snapshot in session.client.progress.count("Checking CronJobs", snapshots.into_iter()) {
            let (outstanding, uid) = (self.range.outstanding(session, &snapshot)?, snapshot.cronjob.uid.clone());
            let is_named = named.contains(&uid);
            if outstanding.is_empty() && !is_named {
                found.following.push(snapshot);
                continue;
            }
            found.times.insert(uid.clone(), outstanding.times().collect());
            let target = session.target(snapshot);
            if !is_named && let Some(why) = self.why_not(session, &target, given)? {
                session.report.warning(format!("{} is left out: {why}", target.snapshot.cronjob));
                found.left_out.push(target.snapshot);
                continue;
            }
            if !self.has_names() {
                list_times(session, &target.snapshot, &outstanding);
            }
            let range = self.range.of(session, &target.snapshot);
            match range.and_then(|range| target.show_variables(&range, given)) {
                Ok(is_reusing) => {
                    found.reusing.extend(is_reusing.then_some(uid));
                    found.chosen.push(target.snapshot);
                }
                Err(error) => {
                    session.report.error(format!("{}: {error:#}", target.snapshot.cronjob));
                    found.left_out.push(target.snapshot);
                }
            }
        }
        Ok(found)
    }
}
