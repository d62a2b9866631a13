//! `backfill --failed` for several CronJobs.

use std::collections::BTreeSet;

use anyhow::ensure;

use super::inputs::{ask_about_inputs, name_missing_inputs};
use crate::actions::Target;
use crate::cli::cron::batch::count;
use crate::cli::cron::change::RequestArgs;
use crate::cli::cron::outstanding::{PastRange, Question, describe_pause, list_times, require_dependents};
use crate::cli::cron::repetitions::Repetitions;
use crate::cli::cron::session::Session;
use crate::cli::terminal;
use crate::client::{CommandReporter, Selection};
use crate::model::Environment;
use crate::query::{CronJobSnapshot, Evidence, Hindrance, with_descendants};

pub(super) struct Repetition {
    pub(super) selection: Selection,
    pub(super) question: Question,
    pub(super) range: PastRange,
    pub(super) with_dependents: bool,
}

pub(super) fn ask_about_variables(session: &Session, question: Question) -> anyhow::Result<()> {
    question.ask(session, "Run the outstanding times with these variables?", "nothing was started")
}

/// Says that `snapshot`, which has no outstanding time to run, is left out if it needs a manual run.
fn name_if_failing(session: &Session, snapshot: &CronJobSnapshot) {
    let unrepaired = snapshot.unrepaired(session.as_of, &Evidence::default());
    let has_no_scheduled_work =
        |it: &Hindrance| matches!(it, Hindrance::OnlyManual | Hindrance::Outstanding | Hindrance::NeedsEveryTime);
    if unrepaired.is_some_and(|run| !run.hindrance.as_ref().is_some_and(has_no_scheduled_work)) {
        let trigger = session.client.invocation.own(&format!("trigger --failed {}", snapshot.cronjob.arguments()));
        let why = "its run has failed or was missed, and that time is not outstanding";
        session.report.info(format!("{} is left out: {why}. To run it again: {trigger}", snapshot.cronjob));
    }
}

impl Repetition {
    pub(super) async fn execute(&self, session: &Session, request: &RequestArgs) -> anyhow::Result<()> {
        let parameters = request.parameters();
        let mut found = self.find(session, &parameters.env).await?;
        let left_out_count = found.left_out.len();
        if found.chosen.is_empty() {
            let other = if found.left_out.is_empty() { "" } else { "other " };
            terminal::note(format!("No {other}CronJob in {} has outstanding times to run.", session.scope));
        } else if !self.has_names() {
            name_missing_inputs(session, &found.chosen, &found.times);
            let question = format!("Run the outstanding times of {}?", count(found.chosen.len()));
            self.question.ask(session, &question, "nothing was started")?;
        } else {
            ask_about_inputs(session, &found.chosen, &found.times, self.question)?;
            if !found.reusing.is_empty() {
                ask_about_variables(session, self.question)?;
            }
        }
        if self.with_dependents {
            found.add_waiting_runs(session);
        } else {
            found.following.clear();
        }
        found.request(session, parameters, |snapshot| self.range.of(session, snapshot)).await?;
        let end = async {
            found.wait(session).await?;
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
    async fn find(&self, session: &Session, given: &Environment) -> anyhow::Result<Repetitions> {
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
        let mut found = Repetitions::default();
        for snapshot in session.client.progress.count("Checking CronJobs", snapshots.into_iter()) {
            let (outstanding, uid) = (self.range.outstanding(session, &snapshot)?, snapshot.cronjob.uid.clone());
            let is_named = named.contains(&uid);
            if outstanding.is_empty() && !is_named {
                name_if_failing(session, &snapshot);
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
