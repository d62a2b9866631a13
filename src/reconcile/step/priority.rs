//! When each request of a reconcile is needed, its position among the creates, and when it is withdrawn.

use super::backlog::{LASTING_OVERLOAD, shifted};
use super::phase::{Purpose, Starting};
use super::{ReconcileState, TOLERATED_DELAY, observed};
use crate::model::{Class, Needed, Role, WallTime};
use crate::plan::RunId;
use crate::reconcile::request::{Expiry, Priority, Protection};

impl ReconcileState<'_> {
    /// The priority of a request. `pending_run` is the scheduled time for which a Job may still be created.
    pub(super) fn priority(&self, purpose: Purpose<'_>, pending_run: impl Fn() -> Option<WallTime>) -> Priority {
        match purpose {
            Purpose::Create(starting) => {
                Priority { send_by: self.deadline_of_create(starting), ..self.for_start_of(starting) }
            }
            Purpose::DeleteReplaced(starting, _) => Priority { precedes_create: true, ..self.for_start_of(starting) },
            Purpose::ReadReplaced(starting) | Purpose::ReadExisting(starting) => self.for_start_of(starting),
            Purpose::Confirm(run) => self.for_start_of(Starting::new(run)),
            // Until this is written, a crash or another controller could repeat the run.
            Purpose::RecordLost => Priority::at_once(Class::First),
            Purpose::WriteStatus if self.protection == Protection::RecordAtOnce && self.records_start() => {
                Priority::at_once(Class::First)
            }
            Purpose::WriteStatus => {
                let expiry = self.status_write_expiry().map(Expiry::At);
                Priority { expiry, ..self.for_upkeep(self.is_beside_built_in()) }
            }
            Purpose::WriteHistory => self.for_history(),
            Purpose::DeleteOld { is_last } => self.for_old_job(pending_run(), is_last),
            Purpose::Refresh => Priority { expiry: Some(Expiry::NewVersion), ..self.before_decision(pending_run()) },
            Purpose::Decision | Purpose::DeleteOverdue(_) => self.before_decision(pending_run()),
        }
    }

    /// When it is too late to request the Job of a run. One that has just replaced a Job starts regardless.
    pub(super) fn deadline_of_create(&self, starting: Starting<'_>) -> Option<WallTime> {
        if starting.has_replaced { None } else { self.deadline_of(starting.run) }
    }

    pub(super) fn deadline_of(&self, run: &RunId) -> Option<WallTime> {
        let RunId::Scheduled(at) = run else { return None };
        self.pending_runs()?.deadline_of(*at)
    }

    /// The earliest deadline goes first. A run with a late deadline or none is treated as if it had one of
    /// [`LASTING_OVERLOAD`], so that it is not overtaken for ever.
    fn class_of(&self, run: &RunId) -> Class {
        let due = if let RunId::Scheduled(at) = run { self.start_time(*at) } else { self.now };
        let latest = shifted(due, LASTING_OVERLOAD);
        Class::Start(self.deadline_of(run).map_or(latest, |deadline| deadline.min(latest)))
    }

    fn for_start_of(&self, starting: Starting<'_>) -> Priority {
        let has_had_its_turn = self.keeps_place || starting.has_replaced;
        let class = if has_had_its_turn { Class::First } else { self.class_of(starting.run) };
        Priority { has_deadline: self.deadline_of(starting.run).is_some(), ..Priority::at_once(class) }
    }

    /// For a request without which the reconcile cannot decide. It is needed when the next run is.
    fn before_decision(&self, pending_run: Option<WallTime>) -> Priority {
        let due_run = pending_run.map(RunId::Scheduled);
        if let Some(run) = due_run.as_ref().or(self.requested.first()) {
            return self.for_start_of(Starting::new(run));
        }
        let next_run = self.first_due();
        Priority { needed: Needed::before(next_run), class: next_run.map(Class::Start), ..Priority::default() }
    }

    /// For a write that can wait for the next run, unless one has already been put off. `relieves_built_in` means that
    /// the built-in controller would otherwise send it, within the rate limit that its own CronJobs share.
    fn for_upkeep(&self, relieves_built_in: bool) -> Priority {
        let is_needed_now = relieves_built_in || self.memory.behind_since_s.is_some();
        let needed = if is_needed_now { Needed::Now } else { Needed::before(self.first_due()) };
        Priority { needed, ..Priority::default() }
    }

    fn for_old_job(&self, pending_run: Option<WallTime>, is_last: bool) -> Priority {
        let Some(at) = pending_run else {
            let expiry = self.first_due().map(|due| Expiry::At(self.not_at_once(due)));
            return Priority { expiry, ..self.for_upkeep(self.is_beside_built_in() && is_last) };
        };
        let priority = Priority::at_once(self.class_of(&RunId::Scheduled(at)));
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
