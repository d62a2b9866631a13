//! What `backfill` and `dismiss` share: the flags that select CronJobs and times, and the list that a user confirms.

use std::ops::RangeInclusive;

use anyhow::{bail, ensure};
use clap::{ArgGroup, Args};

use super::session::Session;
use super::when::{Direction, When};
use crate::cli::connection::Targets;
use crate::cli::terminal;
use crate::client::{CommandReporter, DryRun, Selection};
use crate::model::{Outstanding, WallTime};
use crate::query::{CronJobSnapshot, text};

#[derive(Debug, Args)]
pub(super) struct ChoiceArgs {
    #[command(flatten)]
    targets: Targets,
    /// Do not ask.
    #[arg(short, long)]
    yes: bool,
}

/// Lets `-A` alone select the CronJobs, too.
pub(super) fn selection_group(targets: ArgGroup) -> ArgGroup {
    targets.arg("all_namespaces").multiple(true)
}

impl ChoiceArgs {
    pub(super) fn into_parts(self) -> (Selection, Question) {
        let selection = match self.targets.selection() {
            Selection::Names(names) if names.is_empty() => Selection::All,
            selection => selection,
        };
        (selection, Question { is_skipped: self.yes })
    }
}

/// Whether the user agrees to what a command has listed.
#[derive(Clone, Copy)]
pub(super) struct Question {
    is_skipped: bool,
}

impl Question {
    /// Fails unless the user agrees. `unchanged` says what then has not happened.
    pub(super) fn ask(self, session: &Session, question: &str, unchanged: &str) -> anyhow::Result<()> {
        if !self.is_skipped && session.client.dry_run == DryRun::None && !terminal::confirm(question)? {
            bail!("{unchanged}; --yes skips the question");
        }
        Ok(())
    }
}

/// The values of `--from` and `--to`.
#[derive(Clone, Copy)]
pub(super) struct PastRange {
    pub(super) from: Option<When>,
    pub(super) to: When,
}

impl PastRange {
    /// The range in the time zone of `snapshot`. It ends no later than now.
    pub(super) fn of(self, session: &Session, snapshot: &CronJobSnapshot) -> anyhow::Result<RangeInclusive<WallTime>> {
        let (now, zone) = (session.as_of.now, session.zone(snapshot));
        let start = self.from.map_or(WallTime::MIN_UTC, |from| from.period(now, zone, Direction::Past).0);
        let end = self.to.period(now, zone, Direction::Past).1.min(now);
        ensure!(start <= end, "--from must be in the past, and not after --to");
        Ok(start..=end)
    }

    /// The outstanding times of `snapshot` in the range. A remainder counts if it overlaps the range.
    pub(super) fn outstanding(self, session: &Session, snapshot: &CronJobSnapshot) -> anyhow::Result<Outstanding> {
        let set = snapshot.outstanding(session.as_of);
        if set.is_empty() {
            return Ok(set);
        }
        Ok(set.within(&self.of(session, snapshot)?))
    }
}

/// Prints the line of one CronJob in the list that the user confirms.
pub(super) fn list_times(session: &Session, snapshot: &CronJobSnapshot, times: &Outstanding) {
    session.report.info(format!("{}: {}", snapshot.cronjob, text::outstanding(times, session.zone(snapshot))));
}

/// As in "it is paused since TIME by helm: REASON", if a user has paused the CronJob.
pub(super) fn describe_pause(session: &Session, snapshot: &CronJobSnapshot) -> Option<String> {
    let pause = snapshot.current_pause(session.as_of)?;
    Some(format!("it is paused {}", pause.origin.describe(|at| text::time(at, session.zone(snapshot)))))
}

/// Fails unless the namespaces of `snapshots` could be listed.
pub(super) fn require_dependents(session: &Session, snapshots: &[CronJobSnapshot]) -> anyhow::Result<()> {
    let is_listed = snapshots.iter().all(|snapshot| snapshot.neighbours.is_some());
    ensure!(is_listed, "--with-dependents: cannot list the CronJobs of the namespace");
    warn_of_unknown_dependents(session, snapshots);
    Ok(())
}

/// Warns if the dependents of `snapshots` may not all be known.
pub(super) fn warn_of_unknown_dependents(session: &Session, snapshots: &[CronJobSnapshot]) {
    let is_known = |snapshot: &CronJobSnapshot| snapshot.neighbours.as_ref().is_some_and(|it| it.is_complete());
    if !snapshots.iter().all(is_known) {
        let text = "dependents may be overlooked, because not all CronJobs and Jobs of the namespace could be listed";
        session.report.warning(text.to_owned());
    }
}
