//! What the monitor of one CronJob keeps between reconciles.

use std::sync::Arc;

use super::confirmation::Confirmation;
use super::logs::Logs;
use crate::model::{FinishedRun, JobObject};

#[derive(Default)]
pub(crate) struct MonitorState {
    /// The unfinished work. There is nearly always none.
    pending: Option<Box<PendingWork>>,
    /// Whether the last reconcile saw the CronJob without `spec.suspend`.
    pub(super) was_unsuspended: bool,
}

#[derive(Default)]
struct PendingWork {
    unexplained: Vec<Unexplained>,
    confirmation: Option<Arc<Confirmation>>,
    logs: Logs,
}

/// A run that did not succeed, and that was recorded while its evidence was still being read.
pub(super) struct Unexplained {
    pub(super) run: FinishedRun,
    pub(super) job: Arc<JobObject>,
    /// Whether the outcome has yet to be logged and counted.
    pub(super) needs_report: bool,
}

impl MonitorState {
    pub(super) fn add_unexplained(&mut self, unexplained: Unexplained) {
        self.pending.get_or_insert_default().unexplained.push(unexplained);
    }

    pub(super) fn find_unexplained(&mut self, run: &FinishedRun) -> Option<&mut Unexplained> {
        self.pending.as_mut()?.unexplained.iter_mut().rfind(|unexplained| unexplained.run.is_same(run))
    }

    pub(super) fn has_unreported_outcome(&self) -> bool {
        self.pending
            .as_ref()
            .is_some_and(|pending| pending.unexplained.iter().any(|unexplained| unexplained.needs_report))
    }

    pub(super) fn take_unexplained(&mut self) -> Vec<Unexplained> {
        self.take(|pending| &mut pending.unexplained)
    }

    pub(super) fn set_confirmation(&mut self, confirmation: Arc<Confirmation>) {
        self.pending.get_or_insert_default().confirmation = Some(confirmation);
    }

    pub(super) fn take_confirmation(&mut self) -> Option<Arc<Confirmation>> {
        self.take(|pending| &mut pending.confirmation)
    }

    /// The log reads, or `None` if there are none.
    pub(super) fn logs(&self) -> Option<&Logs> {
        Some(&self.pending.as_ref()?.logs).filter(|logs| !logs.is_empty())
    }

    pub(super) fn logs_mut(&mut self) -> Option<&mut Logs> {
        Some(&mut self.pending.as_mut()?.logs)
    }

    pub(super) fn set_logs(&mut self, logs: Logs) {
        if !logs.is_empty() {
            self.pending.get_or_insert_default().logs = logs;
        }
    }

    pub(super) fn take_logs(&mut self) -> Logs {
        self.take(|pending| &mut pending.logs)
    }

    /// Takes the value out of one field, and frees the allocation if nothing is left.
    fn take<T: Default>(&mut self, field: impl FnOnce(&mut PendingWork) -> &mut T) -> T {
        let Some(pending) = &mut self.pending else { return T::default() };
        let taken = std::mem::take(field(pending));
        if pending.unexplained.is_empty() && pending.confirmation.is_none() && pending.logs.is_empty() {
            self.pending = None;
        }
        taken
    }
}
