//! [`Phase`], the interface between the driver and each part of a reconcile.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::drafts::Drafts;
use super::inputs::Inputs;
use super::outputs::Outputs;
use crate::model::Job;
use crate::plan::{CronJobObject, RunId};
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

/// What the phases of a reconcile read, edit and report.
pub(super) struct PhaseContext<'r, 'a> {
    pub(super) inputs: &'r Inputs<'r>,
    pub(super) drafts: &'r mut Drafts<'a>,
    pub(super) outputs: &'r mut Outputs,
}

/// One part of a reconcile. It owns its remaining work, and returns what the next phase needs as a [`Handoff`].
pub(super) trait Phase: Send + Sync {
    /// Works until it needs something from the driver or has finished.
    fn advance(&mut self, cx: &mut PhaseContext<'_, '_>) -> Next;

    /// Takes the response to the request that [`Self::advance`] returned last.
    fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) -> Flow;

    /// What that request is for.
    fn purpose(&self) -> Purpose<'_> {
        Purpose::Decision
    }

    /// A manual run or a run of a backfill that waits for this phase to finish.
    fn waiting_run(&self) -> Option<&RunId> {
        None
    }
}

/// With `?`, a phase passes a [`Stop`] on to the driver.
pub(super) type Flow<T = ()> = ControlFlow<Stop, T>;

pub(super) enum Next {
    Request(ReconcileRequest),
    /// The driver makes this copy of the CronJob the `base`, and then advances the same phase again.
    Rebase(NewBase),
    /// The phase has finished, and the next one begins.
    Finished(Handoff),
}

/// A copy of the CronJob that the API server has returned.
pub(super) enum NewBase {
    /// It may have changes of other clients, so the drafts are loaded from it.
    Live(Arc<CronJobObject>),
    /// It is the result of writing the drafts, which stay as they are.
    Written(Arc<CronJobObject>),
}

/// What a phase has found out for the next one.
pub(super) enum Handoff {
    Nothing,
    /// `base` is new enough. `live` is the CronJob from a GET, if that took one.
    Recovered {
        live: Option<Arc<CronJobObject>>,
    },
    /// The next run of each open run request (a manual run or a backfill) of `base`.
    Requested(Vec<RunId>),
}

impl Handoff {
    pub(super) fn live(self) -> Option<Arc<CronJobObject>> {
        if let Self::Recovered { live } = self { live } else { None }
    }

    pub(super) fn runs(self) -> Vec<RunId> {
        if let Self::Requested(runs) = self { runs } else { Vec::new() }
    }
}

/// Why the phases do not go on in order. If the reason is an error, that is in the [`Outputs`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub(super) enum Stop {
    /// Decide nothing more. What has been decided is still assessed and written.
    Deciding,
    /// The same, but the run history is not written.
    DecidingAndHistory,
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
    DeleteOld,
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
