//! Decides whether a CronJob's runs can start, and whether a due run has waited too long for its Job.

use chrono::TimeDelta;

use super::{Facts, GRACE, HealthReason, Run, RunOutcome, RunsStopped, Timer, text};
use crate::model::{Health, Lapse, LapseReport, MANAGED_LABEL, RunKey, WallTime, earlier_of, later_of};
use crate::plan::Budget;

/// How far `status.lastScheduleTime` may be ahead of `now`. The CronJob may have been read well after `now` was taken.
const AHEAD: TimeDelta = TimeDelta::minutes(30);
/// Every run waits for a moment, so a shorter wait in a queue is not shown.
pub(crate) const QUEUE_SHOWN_AFTER: TimeDelta = TimeDelta::seconds(10);

/// The oldest scheduled run that has not started.
pub(super) struct Unstarted {
    pub(super) scheduled_time: WallTime,
    /// Its start time, or the end of a suspension if that is later.
    pub(super) due_since: WallTime,
}

/// The next run of a backfill, whose Job is rejected or which waits for an upstream.
pub(crate) struct HeldBackfill {
    /// It has a `root_cause` if a user has to act.
    pub(crate) run: Run,
    /// Since when it could have started.
    pub(crate) since: WallTime,
}

impl Facts<'_> {
    /// The reason `Blocked`, if a backfill has had a problem for [`GRACE`].
    pub(super) fn stuck_backfill(&self, timer: &mut Timer) -> Option<HealthReason> {
        for HeldBackfill { run, since } in &self.held_backfills {
            if run.root_cause.is_none() {
                // At that time the run gets a root cause.
                run.routine_until.inspect(|until| _ = timer.has_passed(*until));
            } else if self.is_stuck_after(*since + GRACE, timer) {
                let reason = HealthReason::about(Health::Blocked, run.message.clone().unwrap_or_default(), run);
                return Some(HealthReason { began: *since, ..reason });
            }
        }
        None
    }

    /// A reason that is about the CronJob as a whole, and not about one run.
    pub(super) fn general(&self, health: Health, message: impl Into<String>) -> HealthReason {
        let at = self.cronjob.status.last_schedule_time.or(self.cronjob.creation_time).unwrap_or(self.now);
        HealthReason::new(health, message, at)
    }

    /// The reason `Blocked`, if this controller has no leader.
    pub(super) fn outage(&self) -> Option<HealthReason> {
        Some(self.general(Health::Blocked, text::no_leader(self.no_leader_since?, self.now, self.zone)))
    }

    /// The reason for an adoption that has stopped working.
    pub(crate) fn lapsed(&self) -> Option<HealthReason> {
        let kind = self.lapse?;
        let (health, cause, message) = match kind {
            Lapse::OnlyObserved => (
                Health::Blocked,
                "OnlyObserved",
                "It is adopted, but cronjob-controller only observes, so no controller starts its runs. Upgrade the \
                 chart with cronJobs: marked, or release it. A release ends its policies"
                    .to_owned(),
            ),
            Lapse::LostLabel => (
                Health::Invalid,
                "HalfAdopted",
                format!(
                    "It has lost the label {MANAGED_LABEL} and spec.startingDeadlineSeconds is still 0, so no \
                     controller starts its runs. Adopt it again, or release it"
                ),
            ),
            Lapse::RestoredDeadline => (
                Health::Invalid,
                "HalfAdopted",
                "spec.startingDeadlineSeconds is no longer 0, so the built-in controller starts its runs and ignores \
                 its policies. Adopt it again, or release it"
                    .to_owned(),
            ),
            Lapse::StrandedJob => return None,
        };
        let since = self.history().scheduling.lapsed.unwrap_or(self.now);
        let lapse = LapseReport { kind, since, repair: kind.repair().to_owned() };
        Some(HealthReason { cause: Some(cause.to_owned()), lapse: Some(lapse), ..self.general(health, message) })
    }

    /// Like [`Self::lapsed`], once the lapse has lasted long enough to be announced.
    pub(super) fn lasting_lapse(&self, timer: &mut Timer) -> Option<HealthReason> {
        let reason = self.lapsed()?;
        let began = self.history().scheduling.lapsed? + Lapse::ANNOUNCED_AFTER;
        timer.has_passed(began).then_some(HealthReason { began, ..reason })
    }

    /// The reason `Invalid`, if the spec, the status or an annotation lets no run start.
    pub(super) fn invalid(&self) -> Option<HealthReason> {
        let message = if let Err(error) = self.pending_runs {
            error.in_field()
        } else if self.has_zero_deadline {
            "spec.startingDeadlineSeconds is 0, so the built-in controller starts no run".to_owned()
        } else if self.cronjob.status.last_schedule_time > Some(self.now + AHEAD) {
            "status.lastScheduleTime is in the future; no run starts before it".to_owned()
        } else {
            self.plan.errors().next()?.to_string()
        };
        Some(self.general(Health::Invalid, message))
    }

    /// Describes a due run that has not started. It is `Waiting` at first, and `Blocked` or `Overdue` once no run has
    /// started for [`GRACE`].
    pub(super) fn delay(&self, stop: &RunsStopped, timer: &mut Timer) -> Option<HealthReason> {
        if stop.is_in_effect() {
            return None;
        }
        if let Some(frozen) = self.frozen_backlog() {
            return Some(frozen);
        }
        let newest = self.unrecorded.or(self.scheduled().next())?;
        if newest.job_name.is_some() || newest.is_skipped_by_user() {
            return None;
        }
        let mut message = newest.message.clone()?;
        if newest.is_routine_wait() {
            // At that time the run gets a root cause.
            newest.routine_until.inspect(|until| _ = timer.has_passed(*until));
            return Some(HealthReason::about(Health::Waiting, message, newest));
        }
        let Unstarted { scheduled_time, due_since } = self.first_unstarted(stop.resumed)?;
        if scheduled_time > newest.last_time() {
            return None;
        }
        let is_late =
            self.is_stuck_after(later_of(due_since, self.queue_moved) + GRACE + TimeDelta::milliseconds(1), timer);
        if !is_late && self.queue_moved.is_some() {
            let is_shown = due_since + QUEUE_SHOWN_AFTER <= self.now;
            return is_shown.then(|| HealthReason::about(Health::Waiting, message, newest));
        }

        let blocker = self.active.iter().map(|active| active.run).find(|run| run.job_name == newest.blocked_by);
        let is_waiting = newest.outcome == RunOutcome::Waiting;
        if newest.skip_reason().is_some() && (is_waiting || blocker.is_some()) {
            if let Some(blocker) = blocker
                && let Some(state) = self.state_of_blocker(blocker)
            {
                message = format!("{message}. {state}");
            }
            let health = if is_late { Health::Blocked } else { Health::Waiting };
            let reason = HealthReason::about(health, message, blocker.unwrap_or(newest));
            return Some(HealthReason { run: RunKey::scheduled(scheduled_time), ..reason });
        }

        // If this controller had skipped the run, it would have recorded that.
        let is_overdue = is_late && self.unrecorded.is_some() && (is_waiting || self.is_ours);
        if !is_overdue {
            return None;
        }
        if self.is_catching_up(timer) {
            return Some(HealthReason::about(Health::Waiting, "Earlier runs are catching up".to_owned(), newest));
        }
        let mut message = format!("A run was due {}, and none has started", text::relative(due_since, self.now));
        if let Some(moved) = self.queue_moved {
            message += &format!(". Its controller last worked on such a run {}", text::relative(moved, self.now));
        }
        Some(HealthReason::new(Health::Overdue, message, scheduled_time))
    }

    /// The reason `Waiting`, if a run from before a change freeze waits for its end.
    fn frozen_backlog(&self) -> Option<HealthReason> {
        let pending_runs = self.pending_runs.ok()?;
        pending_runs.held_by_freeze_until(self.now)?;
        let oldest = pending_runs.candidate(&mut Budget::full())?;
        Some(HealthReason::new(Health::Waiting, text::WAITS_FOR_FREEZE, oldest))
    }

    /// Whether an earlier time has only just got its Job. Under `missed-runs: all`, the later ones have waited behind it.
    fn is_catching_up(&self, timer: &mut Timer) -> bool {
        if !self.is_ours || !self.cronjob.needs_every_time() {
            return false;
        }
        let Some(last) = self.scheduled().find(|run| run.job_name.is_some()) else { return false };
        let is_not_cached_yet = last.outcome == RunOutcome::Running && last.delay_seconds.is_none();
        is_not_cached_yet || !timer.has_passed(last.created() + GRACE)
    }

    /// A sentence about the active `run` that keeps later ones from starting.
    fn state_of_blocker(&self, run: &Run) -> Option<String> {
        if self.only_overruns(run.job_name.as_deref()?) {
            return Some("That Job is running, and overruns the interval of the schedule".to_owned());
        }
        if let Some(cause) = &run.cause {
            return Some(cause.to_string());
        }
        let mut age = format!("That Job was created {}", text::relative(run.created(), self.now));
        if let Some(usual) = self.longest_success() {
            age += &format!("; recent runs took {}", text::duration(usual.num_seconds()));
        }
        Some(match &run.message {
            Some(state) => format!("{age}. {state}"),
            None => age,
        })
    }

    /// The first scheduled time after the last run that had a Job or that a user had skipped.
    pub(super) fn first_unstarted(&self, resumed: Option<WallTime>) -> Option<Unstarted> {
        let pending_runs = self.pending_runs.ok()?;
        let last_handled =
            self.scheduled().find(|run| run.job_name.is_some() || run.is_skipped_by_user()).map(Run::last_time);
        // A backfill may have succeeded for a time before the CronJob's creation, when no run was due.
        let after = last_handled.or(self.cronjob.creation_time).max(self.dropped_by_edit()).max(self.succeeded)?;
        // `pending_runs` leaves out the last recorded time, so the recorded runs are searched too.
        let recorded = self.scheduled().map(|run| run.scheduled_time).rfind(|at| *at > after);
        let scheduled_time = match pending_runs.nth_run_after(after, 0, &mut Budget::full()) {
            Some(planned) => earlier_of(planned, recorded),
            None => recorded?,
        };
        Some(Unstarted { scheduled_time, due_since: later_of(pending_runs.start_time(scheduled_time), resumed) })
    }

    /// The time up to which no run starts because the schedule was edited.
    fn dropped_by_edit(&self) -> Option<WallTime> {
        let (cutoff, _) = self.history().scheduling.cutoff?;
        Some(match cutoff.pending {
            Some(still_due) => still_due - TimeDelta::seconds(1),
            None => cutoff.at,
        })
    }
}
