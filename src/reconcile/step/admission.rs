//! Whether the pending scheduled run starts now: the scheduling policy, the deadline and the concurrency policy.

use super::{PATIENCE, Reconcile, Task};
use crate::model::{Cause, EventType, ObjectReference, Policy, Reason, WallTime, job_name};
use crate::plan::{Agenda, Budget, MissedRuns, RunId};
use crate::reconcile::ledger::Observation;
use crate::schedule::{Missed, MissedKind};

impl Reconcile<'_> {
    pub(super) fn on_due(&mut self, agenda: &Agenda, due: Missed) {
        match self.admit(agenda, due) {
            Some(at) => {
                self.todo.push_front(Task::Create(RunId::Scheduled(at)));
                self.replace_active();
            }
            None => self.stop_with_timer(),
        }
    }

    /// Returns the run to start, and records what happens to the others.
    fn admit(&mut self, agenda: &Agenda, due: Missed) -> Option<WallTime> {
        let missed_runs = self.base.policy().missed_runs;
        if self.base.policy.is_some() && self.skip_on_purpose(agenda) {
            self.end_block();
            return None;
        }
        let Some(newest) = due.newest else {
            self.report_miss(agenda);
            self.end_block();
            return None;
        };
        if due.kind == MissedKind::Many && missed_runs == MissedRuns::Latest {
            self.observe(newest, Observation::ManyMissed);
        }
        let at = agenda.oldest_owed(&mut Budget::full()).unwrap_or(newest);
        if self.is_recorded(at) || agenda.is_taken(at) {
            return None;
        }
        self.skip_before(agenda, at);
        if !self.follows_upstreams(agenda, at) {
            return None;
        }
        let blocker = self.at_capacity();
        // A blocked run waits anyway, unless it is skipped at once: its blocker may have ended, with the status still queued.
        if (blocker.is_none() || missed_runs == MissedRuns::Skip) && self.waits_for_backlog(agenda, at) {
            return None;
        }
        if let Some(cause) = blocker {
            self.observe(at, Observation::Blocked(cause));
            if missed_runs == MissedRuns::Skip {
                self.close(agenda, at);
            }
            return None;
        }
        let replaces = self.base.spec.policy == Policy::Replace && !self.active.is_empty();
        let can_wait = |until: &WallTime| agenda.deadline_of(at).is_none_or(|expiry| expiry > *until + PATIENCE);
        if let Some(until) = self.job_status_stale_until().filter(|until| replaces && can_wait(until)) {
            self.revisit(Some(until));
            return None;
        }
        let may_start = !matches!(missed_runs, MissedRuns::All { .. }) || self.may_catch_up(newest);
        (may_start && self.has_slot(&RunId::Scheduled(at))).then_some(at)
    }

    /// Returns whether the policy skips the newest pending run.
    fn skip_on_purpose(&mut self, agenda: &Agenda) -> bool {
        let Some(newest) = agenda.newest().filter(|at| !agenda.is_taken(*at)) else { return false };
        let Some(reason) = self.policy_reason(agenda, newest) else { return false };
        match agenda.oldest_owed(&mut Budget::full()).filter(|_| reason != Reason::Failures) {
            // Skips are recorded in order, so this one has to wait for the older runs.
            Some(owed) => self.skip_before(agenda, owed),
            None => self.close(agenda, newest),
        }
        true
    }

    /// Skips the runs up to `at` for good, even if the policy is removed later.
    pub(super) fn close(&mut self, agenda: &Agenda, at: WallTime) {
        self.skip_through(agenda, at);
        self.observe(at, Observation::Closed);
    }

    /// Under `missed-runs: all`, each run is recorded before the next starts, so that a crash leaves at most one
    /// unrecorded. Replace takes effect when a new scheduled time arrives; otherwise the backlog would replace itself.
    fn may_catch_up(&self, newest: WallTime) -> bool {
        let is_recent = self.children.iter().any(|job| self.is_active(&job.uid) && job.creation_time >= Some(newest));
        self.status.last_schedule_time == self.base.status.last_schedule_time
            && !(self.base.spec.policy == Policy::Replace && is_recent)
    }

    pub(super) fn at_capacity(&self) -> Option<Cause> {
        self.plan.blocker(self.active.iter().map(|entry| &*entry.name))
    }

    /// Rule `miss-speaks`: all pending runs are past their deadline. The newest is reported as missed, unless active
    /// Jobs blocked it.
    fn report_miss(&mut self, agenda: &Agenda) {
        let Some(at) = agenda.newest().filter(|at| !agenda.is_taken(*at)) else { return };
        self.skip_through(agenda, at);
        let recorded = self.memory.runs.journal.history().skipped_at(at).map(|runs| runs.cause.clone());
        let blocked = self
            .at_capacity()
            .filter(|_| self.no_leader_since(at).is_none())
            .or(recorded.filter(|cause| cause.reason.is_concurrency()));
        self.observe(at, blocked.map_or(Observation::Expired, Observation::Blocked));
    }

    /// No run is pending. A failed creation still counts as a block, because only the next run can show that it is over.
    fn end_block(&mut self) {
        let blocked = self.memory.runs.journal.history().blocked.as_ref();
        let remains =
            |reason: Reason| reason == Reason::CreateFailed || reason.is_concurrency() && self.at_capacity().is_some();
        if blocked.is_some_and(|blocked| !remains(blocked.cause.reason)) {
            self.memory.runs.journal.set_blocked(None);
        }
    }

    /// Whether the status has this run, by the name of its Job or by its scheduled time.
    fn is_recorded(&self, at: WallTime) -> bool {
        let name = job_name(&self.base.key.name, at);
        let is_its_job = |entry: &ObjectReference| *entry.name == *name && *entry.namespace == *self.base.key.namespace;
        self.active.iter().any(is_its_job) || self.status.last_schedule_time >= Some(at)
    }

    /// Under Replace, the Jobs that are active now are fetched and deleted first (rule `snapshot-iteration`).
    pub(super) fn replace_active(&mut self) {
        if self.base.spec.policy != Policy::Replace || self.active.is_empty() {
            return;
        }
        if let Some((reason, message)) = self.profile.words.replacing {
            self.emit(EventType::Warning, reason, message.to_owned());
        }
        for entry in self.active.to_vec().into_iter().rev() {
            self.todo.push_front(Task::Replace(Box::new(entry)));
        }
    }
}
