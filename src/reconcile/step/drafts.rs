//! [`Drafts`], what a reconcile edits, and the runs that are pending according to it.

use std::sync::Arc;

use super::inputs::Inputs;
use super::status::StatusDraft;
use crate::model::{History, Job, Role, WallTime};
use crate::plan::{Budget, PendingRuns, Plan};
use crate::reconcile::coordinator::Coordinator;
use crate::reconcile::memory::Memory;

/// What the phases change and read back. Later decisions depend on it.
pub(super) struct Drafts<'a> {
    /// The status to write.
    pub(super) status: StatusDraft,
    /// What the actor keeps for its next reconcile, including the run history to write.
    pub(super) memory: &'a mut Memory,
    /// The CronJob's Jobs, with the writes that the cache does not show yet.
    pub(super) children: Vec<Arc<Job>>,
    /// The table of pools and chains, in which the CronJob queues and takes slots.
    pub(super) coordinator: Option<Box<dyn Coordinator>>,
    /// What is left for the schedule searches that share a budget.
    pub(super) budget: Budget,
}

impl<'a> Drafts<'a> {
    pub(super) fn new(memory: &'a mut Memory, coordinator: Option<Box<dyn Coordinator>>) -> Self {
        Self { status: StatusDraft::default(), memory, children: Vec::new(), coordinator, budget: Budget::full() }
    }

    pub(super) fn history(&self) -> &History {
        self.memory.history()
    }

    /// The pending runs according to the status as edited so far. `None` if the schedule or time zone is invalid.
    pub(super) fn pending_runs(&self, inputs: &Inputs<'_>) -> Option<PendingRuns> {
        let cutoff = self.memory.schedule.cutoff();
        inputs.plan.pending_runs_after(self.status.last_schedule_time(), cutoff, self.history()).ok()
    }

    /// The pending runs, if this controller runs the CronJob and the CronJob is not being deleted.
    pub(super) fn valid_pending_runs(&self, inputs: &Inputs<'_>) -> Option<PendingRuns> {
        self.pending_runs(inputs).filter(|_| inputs.role(self.memory) == Role::Runs && !inputs.base.deleting)
    }

    /// The pending runs as the controller that runs the CronJob sees them. Another controller ignores our annotations.
    pub(super) fn effective_pending_runs(&self, inputs: &Inputs<'_>) -> Option<PendingRuns> {
        if inputs.role(self.memory) != Role::Observes || inputs.base.deleting {
            return self.valid_pending_runs(inputs);
        }
        Plan::of(Arc::new(inputs.base.without_policy()), None, inputs.local, inputs.now).stored_pending_runs().ok()
    }

    /// The newest scheduled time that is due and has no run yet, unless the CronJob is suspended or being deleted.
    pub(super) fn due_run(&self, inputs: &Inputs<'_>) -> Option<WallTime> {
        if inputs.base.deleting || inputs.base.spec.suspend {
            return None;
        }
        self.pending_runs(inputs)?.newest_due().filter(|at| Some(*at) > self.memory.started())
    }

    /// When the next run is due, which may be in the past. `None` if the CronJob is suspended or being deleted.
    pub(super) fn first_due(&self, inputs: &Inputs<'_>) -> Option<WallTime> {
        if inputs.base.deleting || inputs.base.spec.suspend {
            return None;
        }
        self.pending_runs(inputs)?.first_due()
    }
}
