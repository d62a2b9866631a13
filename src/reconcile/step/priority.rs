//! When each request of a reconcile is needed, its position among the creates, and when it is withdrawn.

use super::backlog::{LASTING_OVERLOAD, shifted};
use super::{Reconcile, TOLERATED_DELAY, Task, observed};
use crate::model::{Role, WallTime};
use crate::plan::RunId;
use crate::reconcile::request::{Expiry, Priority, Protection, Rank};

impl Reconcile<'_> {
    /// The priority of the request that [`Self::advance`] returned last.
    pub(crate) fn priority(&self) -> Priority {
        let Some(task) = &self.awaiting else { return Priority::default() };
        match task {
            Task::Create(run) => Priority { send_by: self.deadline_of_create(run), ..self.for_start_of(run) },
            Task::Replace(_) | Task::DeleteReplaced(_) => {
                self.starting_run().map_or_else(|| self.before_decision(), |run| self.for_start_of(run))
            }
            Task::ConfirmRequest(run) | Task::GetExisting(run) => self.for_start_of(run),
            // Until this is written, a crash or another controller could repeat the run.
            Task::RecordLost(_) => Priority::at_once(Rank::First),
            Task::WriteStatus(_) if self.protection == Protection::RecordAtOnce && self.records_start() => {
                Priority::at_once(Rank::First)
            }
            Task::WriteStatus(_) => {
                let expiry = self.status_write_expiry().map(Expiry::At);
                Priority { expiry, ..self.for_upkeep(self.is_beside_built_in()) }
            }
            Task::WriteHistory => self.for_history(),
            Task::DeleteOld(_) => self.for_old_job(),
            Task::Refresh => Priority { expiry: Some(Expiry::NewVersion), ..self.before_decision() },
            Task::Recover(_)
            | Task::Child { .. }
            | Task::CheckUnlisted(_)
            | Task::Reference(_)
            | Task::Lookup(_)
            | Task::CheckOverdue(_)
            | Task::DeleteOverdue(_)
            | Task::DeleteUnowned(_) => self.before_decision(),
            // These send no request.
            Task::Prepare
            | Task::Stage(_)
            | Task::FindOverdue
            | Task::RequestedRun
            | Task::ScheduledRun
            | Task::Assess
            | Task::Write => Priority::default(),
        }
    }

    /// Whether the request deletes a Job that the next create replaces.
    pub(crate) fn precedes_create(&self) -> bool {
        matches!(self.awaiting, Some(Task::DeleteReplaced(_)))
    }

    /// The run that this reconcile has decided to start, until the response to its create arrives.
    pub(super) fn starting_run(&self) -> Option<&RunId> {
        let mut tasks = self.awaiting.iter().chain(&self.todo);
        tasks.find_map(|task| if let Task::Create(run) = task { Some(run) } else { None })
    }

    /// When it is too late to request the Job of `run`. A run that has already replaced a Job starts regardless.
    pub(super) fn deadline_of_create(&self, run: &RunId) -> Option<WallTime> {
        match run {
            RunId::Scheduled(at) if !self.has_replaced => self.plan.pending_runs().ok()?.deadline_of(*at),
            _ => None,
        }
    }

    /// The earliest deadline goes first. A run with a late deadline or none is treated as if it had one of
    /// [`LASTING_OVERLOAD`], so that it is not overtaken for ever.
    fn rank_of(&self, run: &RunId) -> Rank {
        let due = if let RunId::Scheduled(at) = run { self.start_time(*at) } else { self.now };
        let latest = shifted(due, LASTING_OVERLOAD);
        Rank::Run(self.deadline_of_create(run).map_or(latest, |deadline| deadline.min(latest)))
    }

    fn for_start_of(&self, run: &RunId) -> Priority {
        let has_had_its_turn = self.keeps_place || self.has_replaced;
        Priority::at_once(if has_had_its_turn { Rank::First } else { self.rank_of(run) })
    }

    /// For a request without which the reconcile cannot decide. It is needed when the next run is.
    fn before_decision(&self) -> Priority {
        let due_run = self.pending_run().map(RunId::Scheduled);
        if let Some(run) = due_run.as_ref().or(self.requested.first()) {
            return self.for_start_of(run);
        }
        let needed_at = self.first_due();
        Priority { needed_at, rank: needed_at.map_or(Rank::Upkeep, Rank::Run), ..Priority::default() }
    }

    /// For a write that can wait for the next run, unless one has already been put off. `relieves_built_in` means that
    /// the built-in controller would otherwise send it, within the rate limit that its own CronJobs share.
    fn for_upkeep(&self, relieves_built_in: bool) -> Priority {
        let is_needed_now = relieves_built_in || self.memory.behind_since_s.is_some();
        Priority { needed_at: if is_needed_now { Priority::AT_ONCE } else { self.first_due() }, ..Priority::default() }
    }

    fn for_old_job(&self) -> Priority {
        let Some(at) = self.pending_run() else {
            let is_last = !matches!(self.todo.front(), Some(Task::DeleteOld(_)));
            let expiry = self.first_due().map(|due| Expiry::At(self.not_at_once(due)));
            return Priority { expiry, ..self.for_upkeep(self.is_beside_built_in() && is_last) };
        };
        let priority = Priority::at_once(self.rank_of(&RunId::Scheduled(at)));
        if self.is_far_behind() {
            Priority { send_by: Some(self.end_of_deletion_wait(at)), ..priority }
        } else {
            Priority { expiry: Some(Expiry::At(self.not_at_once(self.time))), ..priority }
        }
    }

    /// No run ever waits for a write of the run history alone.
    fn for_history(&self) -> Priority {
        if self.role() != Role::Runs {
            // The gate's prediction holds only for a short time.
            let (send_by, expiry) = (self.not_at_once(self.time), Expiry::At(self.time + observed::HORIZON));
            return Priority { send_by: Some(send_by), expiry: Some(expiry), ..self.for_upkeep(false) };
        }
        let next_run = self.valid_pending_runs().and_then(|pending_runs| pending_runs.next_due());
        let next_reconcile = next_run.into_iter().chain(self.requeue_at).min();
        let expiry = Expiry::NextMessage(next_reconcile.map(|time| self.not_at_once(time)));
        Priority { expiry: Some(expiry), ..self.for_upkeep(false) }
    }

    fn records_start(&self) -> bool {
        self.status.last_schedule_time() > self.base.status.last_schedule_time
    }

    /// Postpones the end of a wait, if necessary, so that a request has time to succeed.
    pub(super) fn not_at_once(&self, end: WallTime) -> WallTime {
        end.max(shifted(self.time, TOLERATED_DELAY))
    }
}
