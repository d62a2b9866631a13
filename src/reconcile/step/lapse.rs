//! Keeps track of adoptions that have stopped working (see [`Lapse`]), so that the monitor can report them.
//!
//! The run history notes that a CronJob is adopted, and since when it has had a lapse. An installation that only
//! observes cannot know whether another one runs an adopted CronJob. Its note of the lapse is therefore also a
//! question, which an installation that runs the CronJob answers by clearing it.

use chrono::{SubsecRound, TimeDelta};

use super::ReconcileState;
use crate::model::{Adoption, Lapse, Role, WallTime};
use crate::reconcile::request::CronJobValidity;

/// How much later than a lapse a time must be to show that another installation is at work. The clock of the previous
/// leader may have been ahead.
const CLOCK_SKEW: TimeDelta = TimeDelta::seconds(30);

/// What an installation that only observes knows about the controller of an adopted CronJob.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::reconcile) enum Attendance {
    #[default]
    Unknown,
    /// The history notes a lapse, and no other installation has answered.
    Questioned,
    ByAnother,
}

impl ReconcileState<'_> {
    /// Looks for signs that another installation runs the CronJob. Call it before the role is acted on.
    pub(super) fn check_attendance(&mut self) {
        if self.base.adoption != Adoption::Marked || self.role() == Role::Runs {
            self.memory.attendance = Attendance::Unknown;
            return;
        }
        let is_answered = self.history().scheduling.lapsed.is_some_and(|since| self.has_been_run_after(since));
        match self.memory.attendance {
            Attendance::Unknown => {
                // The stored lapse is an earlier one, which a release has ended.
                if is_answered {
                    self.memory.runs.journal.edit_lazily().scheduling.lapsed = None;
                }
                self.memory.attendance = Attendance::Questioned;
            }
            Attendance::Questioned if is_answered => self.memory.attendance = Attendance::ByAnother,
            Attendance::Questioned | Attendance::ByAnother => {}
        }
    }

    /// Releases up to 0.5.0 do not answer, so a run that has started counts too. A time in the future shows nothing.
    fn has_been_run_after(&self, since: WallTime) -> bool {
        let mut signs = self.history().scheduling.adopted.into_iter().chain(self.base.status.last_schedule_time);
        signs.any(|time| since + CLOCK_SKEW <= time && time <= self.now + CLOCK_SKEW * 2)
    }

    /// Prepares the reconcile of a CronJob whose runs no controller starts. The monitor sees it only once the lapse has
    /// lasted, so that neither a brief lapse nor another installation's CronJob changes an incident.
    /// Returns whether it has.
    pub(super) fn report_unattended(&mut self) -> bool {
        self.report_problems();
        self.memory.runs.forget_open();
        self.validity = CronJobValidity::Valid;
        self.status.load_active(self.base.status.active.clone(), false);
        let announced_at = self.note_lapse() + Lapse::ANNOUNCED_AFTER;
        if self.now < announced_at {
            self.requeue_by(Some(announced_at));
        }
        self.now >= announced_at
    }

    /// Returns when the lapse began, and stores that if it is new.
    fn note_lapse(&mut self) -> WallTime {
        if let Some(since) = self.history().scheduling.lapsed.filter(|since| *since <= self.now + CLOCK_SKEW) {
            return since;
        }
        let since = self.now.trunc_subsecs(0);
        self.memory.runs.journal.edit_and_flush().scheduling.lapsed = Some(since);
        since
    }

    /// Updates [`SchedulingState::adopted`](crate::model::SchedulingState::adopted) and the lapse, at the end of the
    /// decision.
    pub(super) fn store_adoption(&mut self) {
        let adopted = match self.role() {
            Role::Runs => self.adopted_through(),
            Role::Observes if self.base.half_adoption(self.history()).is_some() => {
                self.note_lapse();
                return;
            }
            // A CronJob that keeps the label may get policies later.
            Role::Observes => self.history().scheduling.adopted.filter(|_| self.base.adoption == Adoption::LabelOnly),
            Role::Unattended | Role::Ignores => return,
        };
        let journal = &mut self.memory.runs.journal;
        let has_ended = adopted.is_none() && journal.history().scheduling.adopted.is_some();
        if has_ended || journal.history().scheduling.lapsed.is_some() {
            journal.edit_and_flush().scheduling.lapsed = None;
        }
        if journal.history().scheduling.adopted != adopted {
            journal.edit_lazily().scheduling.adopted = adopted;
        }
    }

    /// The new value of `adopted` for a CronJob that this controller runs.
    fn adopted_through(&self) -> Option<WallTime> {
        // With a real deadline of 0, a release leaves the same fields as a lost label.
        if !self.is_beside_built_in() || self.base.spec.starting_deadline_s == Some(0) {
            return None;
        }
        let answer = self.history().scheduling.lapsed.map(|since| since + CLOCK_SKEW);
        let unconfirmed_run = self.memory.runs.lookups().next();
        let newest_run = self.status.last_schedule_time().max(unconfirmed_run).or(self.base.creation_time);
        self.history().scheduling.adopted.max(newest_run).max(answer).map(|time| time.trunc_subsecs(0))
    }
}
