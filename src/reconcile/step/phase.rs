//! [`Phase`], the interface between the driver and each part of a reconcile.

use super::ReconcileState;
use crate::model::Job;
use crate::plan::RunId;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// One part of a reconcile. It owns its remaining work, and shares only the [`ReconcileState`] with the other phases.
pub(super) trait Phase: Send + Sync {
    /// Works until it needs a response or has finished.
    fn advance(&mut self, state: &mut ReconcileState<'_>) -> Flow<Next>;

    /// Takes the response to the request that [`Self::advance`] returned last.
    fn on_response(&mut self, state: &mut ReconcileState<'_>, response: ReconcileResponse) -> Flow;

    /// What that request is for.
    fn purpose(&self) -> Purpose<'_> {
        Purpose::Decision
    }
}

/// With `?`, a phase passes a [`Stop`] on to the driver.
pub(super) type Flow<T = ()> = Result<T, Stop>;

pub(super) enum Next {
    Request(ReconcileRequest),
    /// The phase has finished, and the next one begins.
    Continue,
}

/// Why the phases do not go on in order. It is no error: a run that has started stops the deciding too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub(super) enum Stop {
    /// Decide nothing more. What has been decided is still assessed and written.
    Deciding,
    /// Do nothing more, because the CronJob is gone or a later reconcile has to start over.
    Everything,
}

/// What a request is for. That decides its priority, and what is checked again when it is sent.
#[derive(Clone, Copy)]
pub(super) enum Purpose<'p> {
    /// The reconcile cannot decide without it.
    Decision,
    /// Reads the CronJob after a conflict.
    Refresh,
    /// Deletes a Job beyond the history limits.
    DeleteOld {
        is_last: bool,
    },
    DeleteOverdue(&'p Job),
    /// Reads the CronJob before a requested run starts.
    Confirm(&'p RunId),
    /// Reads a Job that the run replaces.
    ReadReplaced(Starting<'p>),
    DeleteReplaced(Starting<'p>, &'p Job),
    Create(Starting<'p>),
    /// Reads the Job that made the create fail with `AlreadyExists`.
    ReadExisting(Starting<'p>),
    RecordLost,
    WriteStatus,
    WriteHistory,
}

/// A run that the reconcile has decided to start.
#[derive(Clone, Copy)]
pub(super) struct Starting<'p> {
    pub(super) run: &'p RunId,
    /// Whether an active Job was deleted to make way for it, under Replace.
    pub(super) has_replaced: bool,
}

impl<'p> Starting<'p> {
    pub(super) fn new(run: &'p RunId) -> Self {
        Self { run, has_replaced: false }
    }
}

impl<'p> Purpose<'p> {
    /// The run whose create is in flight or follows.
    pub(super) fn run_to_create(self) -> Option<&'p RunId> {
        match self {
            Self::ReadReplaced(starting) | Self::DeleteReplaced(starting, _) | Self::Create(starting) => {
                Some(starting.run)
            }
            _ => None,
        }
    }
}
