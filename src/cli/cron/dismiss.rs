//! `dismiss`: chooses the outstanding times to give up, and asks first if that affects CronJobs that were not named.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use clap::Args;

use super::batch::{Batch, DoneLines, count};
use super::change::ChangeArgs;
use super::outstanding::{ChoiceArgs, PastRange, list_times, selection_group, warn_of_unknown_dependents};
use super::session::Session;
use super::when::When;
use crate::actions;
use crate::cli::terminal;
use crate::client::Selection;
use crate::model::{Outstanding, Uid};
use crate::query::{CronJobSnapshot, levels};

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller dismiss report --from 2026-03-03 --to 2026-03-03
  cronjob-controller dismiss -l team=shop --to 2026-02-28 --dry-run")]
#[command(mut_group("Targets", selection_group))]
pub(in crate::cli) struct DismissArgs {
    #[command(flatten)]
    choice: ChoiceArgs,
    /// Start of the range: 2026-03-01, 'yesterday 02:00', 3d. Default: the oldest outstanding time.
    #[arg(long, value_name = "TIME")]
    from: Option<When>,
    /// End of the range. A day is included whole.
    #[arg(long, value_name = "TIME", default_value = "now")]
    to: When,
    #[command(flatten)]
    change: ChangeArgs,
}

/// The times to dismiss, for each CronJob that has some.
type Dismissals = BTreeMap<Uid, Outstanding>;

pub(super) async fn execute(DismissArgs { choice, from, to, change }: DismissArgs) -> anyhow::Result<()> {
    let ((selection, question), range) = (choice.into_parts(), PastRange { from, to });
    let has_names = matches!(selection, Selection::Names(_));
    let session = &change.connect().await?;
    let mut snapshots = session.snapshots_for_repair(&selection).await?;
    let mut dismissals = Dismissals::new();
    for snapshot in &snapshots {
        let times = range.outstanding(session, snapshot)?;
        if !times.is_empty() {
            if !has_names {
                list_times(session, snapshot, &times);
            }
            dismissals.insert(snapshot.cronjob.uid.clone(), times);
        }
    }
    let has_times = |snapshot: &CronJobSnapshot| dismissals.contains_key(&snapshot.cronjob.uid);
    snapshots.retain(|snapshot| has_names || has_times(snapshot));
    if snapshots.is_empty() {
        terminal::note(format!("No CronJob in {} has outstanding times to dismiss.", session.scope));
        return session.report.finish();
    }
    let with_times = Vec::from_iter(snapshots.iter().filter(|snapshot| has_times(snapshot)).cloned());
    warn_of_unknown_dependents(session, &with_times);
    let dependents: usize = with_times.iter().map(|upstream| warn_of_dependents(session, upstream, &dismissals)).sum();
    if !has_names || dependents > 0 {
        let text = format!("Give up the outstanding times of {}?", count(with_times.len()));
        question.ask(session, &text, "nothing was dismissed")?;
    }

    let (batch, mut kept) = (Batch::new(session, snapshots.len(), DoneLines::Hidden), BTreeSet::new());
    // Otherwise the repair of a dependent could start without its input.
    for level in levels(snapshots).into_iter().rev() {
        let results = batch.run(level, async |target| {
            let needed_by = target.snapshot.dependents().into_iter().find(|it| kept.contains(&it.cronjob.uid));
            ensure!(needed_by.is_none(), "its times are kept, because those of a dependent could not be dismissed");
            let range = range.of(session, &target.snapshot)?;
            // A time that has become outstanding since the question was not part of it.
            let listed = dismissals.get(&target.snapshot.cronjob.uid).cloned().unwrap_or_default();
            actions::dismiss(target, range, &listed).await
        });
        let failed = results.await?.into_iter().filter(|(_, result)| result.is_none());
        kept.extend(failed.map(|(snapshot, _)| snapshot.cronjob.uid.clone()));
    }
    session.report.finish()
}

/// Warns of each dependent that would run without an input from `upstream`, and returns their number.
fn warn_of_dependents(session: &Session, upstream: &CronJobSnapshot, dismissals: &Dismissals) -> usize {
    let dismissed = &dismissals[&upstream.cronjob.uid];
    let unlisted = dismissed.remainder().into_iter().flat_map(|remainder| [remainder.first, remainder.last]);
    let inputs = Vec::from_iter(BTreeSet::from_iter(dismissed.times().chain(unlisted)));
    let mut affected = 0;
    for dependent in upstream.dependents() {
        let mut times = dependent.times_needing(session.as_of, upstream, &inputs);
        if let Some(own) = dismissals.get(&dependent.cronjob.uid) {
            times.retain(|at| !own.contains(*at));
        }
        if !times.is_empty() {
            let (target, name) = (session.target(dependent), &upstream.cronjob.key.name);
            target.warn(&format!("{}, would run without the input from {name}", target.describe_times(&times, "time")));
            affected += 1;
        }
    }
    affected
}
