//! [`Ticket`], the description by which a request waits in the client.

use std::sync::Arc;

use super::permits::RequestKind;
use crate::model::{Class, Flavor, RequestGroup, WallTime};

/// Returns whether the decision behind a request still stands. It must not block.
pub(crate) type Check<'a> = &'a (dyn Fn() -> bool + Sync);

/// How one request waits in the client.
#[derive(Clone)]
pub struct Ticket<'a> {
    /// What the request is for, as the log shows it.
    pub(crate) purpose: &'static str,
    /// Empty for a request about the whole cluster.
    pub(crate) namespace: Arc<str>,
    pub(crate) lane: Lane,
    pub(crate) group: RequestGroup,
    pub(crate) class: Class,
    /// Which permit it needs. `Objects` derives it from the request, unless it is set already.
    pub(crate) kind: Option<RequestKind>,
    /// It takes the permit of the create that follows it, and passes that on through a `Handover`.
    pub(crate) precedes_create: bool,
    /// The request is withdrawn if it is still queued at this time.
    pub(crate) send_by: Option<WallTime>,
    /// The request is withdrawn if this fails when its turn comes.
    pub(crate) check: Option<Check<'a>>,
}

impl Ticket<'_> {
    /// A request that goes last among its kind and is never withdrawn.
    pub fn new(purpose: &'static str, namespace: Arc<str>, lane: Lane) -> Self {
        let (group, class) = (RequestGroup::Other, Class::Other);
        Self { purpose, namespace, lane, group, class, kind: None, precedes_create: false, send_by: None, check: None }
    }

    /// Without a kind of its own, the lane selects one.
    pub(super) fn kind(&self) -> RequestKind {
        self.kind.unwrap_or(match self.lane {
            Lane::Create => RequestKind::CreateJob(Flavor::Kubernetes),
            Lane::Status => RequestKind::CronJobStatus(Flavor::Kubernetes),
            Lane::Delete => RequestKind::DeleteJob(Flavor::Kubernetes),
            Lane::Read => RequestKind::Read,
            Lane::Event => RequestKind::Event,
        })
    }

    pub(super) fn stands(&self) -> bool {
        self.check.is_none_or(|stands| stands())
    }
}

/// What a request is for. Any request that a run waits for uses [`Lane::Create`]. At the overall limit and the rate
/// limit, those of the other lanes count as having arrived ten seconds later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Lane {
    /// Creating a Job or a Pod, and the requests that must precede that.
    Create,
    /// Status writes and patches of Pods.
    Status,
    /// Deletions of Jobs and Pods, the removal of a finished Job's finalizer, and writes of the run history alone.
    Delete,
    /// Reads that no more urgent request depends on.
    Read,
    /// Writes of Kubernetes Events.
    Event,
}

impl Lane {
    /// The value of the `lane` label in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Status => "status",
            Self::Delete => "delete",
            Self::Read => "read",
            Self::Event => "event",
        }
    }
}
