//! [`Ticket`], the description by which a request passes the write window, the lanes and the rate limit.

use std::sync::Arc;
use std::time::Duration;

use crate::clock::Clock;
use crate::model::{Class, Flavor, Needed, WallTime};

/// Returns whether the decision behind a request still stands. It must not block.
pub(crate) type Check<'a> = &'a (dyn Fn() -> bool + Sync);

/// How one request waits in the client.
#[derive(Clone)]
pub(crate) struct Ticket<'a> {
    /// What the request is for, as the log shows it.
    pub(crate) purpose: &'static str,
    /// Empty for a request about the whole cluster.
    pub(crate) namespace: Arc<str>,
    pub(crate) lane: Lane,
    pub(crate) class: Class,
    pub(crate) needed: Needed,
    /// A run is lost if it waits for too long. Near the deadline, which is `send_by` or else now, it is not rationed
    /// and the write window has more permits for it.
    pub(crate) has_deadline: bool,
    /// Set for a write that passes admission webhooks. `Objects` derives it from the request, unless it is set already.
    pub(crate) window: Option<WindowUse>,
    /// How many requests its namespace had outstanding when this one began. The client sets it.
    pub(crate) namespace_backlog: usize,
    /// The request is withdrawn if it is still queued at this time.
    pub(crate) send_by: Option<WallTime>,
    /// The request is withdrawn if this fails when its turn comes.
    pub(crate) check: Option<Check<'a>>,
}

impl Ticket<'_> {
    /// Within this time of its deadline, a request gets more than its share of the requests in flight. That slows the
    /// Pods of all namespaces, so it does not get more earlier.
    pub(crate) const NEAR_DEADLINE: Duration = Duration::from_secs(5 * 60);

    /// A request that goes last in its lane and is never withdrawn.
    pub(crate) fn new(purpose: &'static str, namespace: Arc<str>, lane: Lane) -> Self {
        Self {
            purpose,
            namespace,
            lane,
            class: Class::Other,
            needed: Needed::WithinAMinute,
            has_deadline: false,
            window: None,
            namespace_backlog: 0,
            send_by: None,
            check: None,
        }
    }

    /// The same request in the create lane.
    pub(crate) fn promoted(&self, class: Class) -> Self {
        Self { lane: Lane::Create, class, ..self.clone() }
    }

    pub(super) fn is_create(&self) -> bool {
        self.window.is_some_and(|window| window.kind().is_create())
    }

    /// The time until the run's deadline is near, or `None` if it has no deadline.
    pub(super) fn until_near_deadline(&self, clock: &Clock) -> Option<Duration> {
        let left = self.send_by.map_or(Duration::ZERO, |deadline| clock.until(deadline));
        self.has_deadline.then(|| left.saturating_sub(Self::NEAR_DEADLINE))
    }

    pub(super) fn stands(&self) -> bool {
        self.check.is_none_or(|stands| stands())
    }
}

impl From<Urgency> for Ticket<'_> {
    fn from(Urgency { lane, due, tenant }: Urgency) -> Self {
        Self { class: due.map_or(Class::Other, Class::Start), ..Self::new(lane.as_str(), tenant, lane) }
    }
}

/// The priority class of a request, most urgent first. A request uses the lane of the most urgent request that its
/// reconcile has yet to send. For example, a read or a deletion that must precede a create uses [`Lane::Create`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Lane {
    /// Creating a Job or a Pod, and the requests that must precede that.
    Create,
    /// Status writes and patches of Pods.
    Status,
    /// Deletions of Jobs and Pods.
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

/// The priority of a request, and the namespace that it counts against.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Urgency {
    /// The priority class, which is compared first.
    pub lane: Lane,
    /// The time by which the request's run should start. Within one lane and namespace, earlier times go first and
    /// `None` goes last.
    pub due: Option<WallTime>,
    /// The namespace. Slots are shared fairly among namespaces, so that a burst in one does not delay the others.
    pub tenant: Arc<str>,
}

/// Which permit of the write window a write waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WindowUse {
    Own(WriteKind),
    /// That of the write which follows it, and gets the permit through a `Handover`. Its own
    /// latency says nothing about that kind of write.
    AheadOf(WriteKind),
}

impl WindowUse {
    pub(super) fn kind(self) -> WriteKind {
        let (Self::Own(kind) | Self::AheadOf(kind)) = self;
        kind
    }
}

/// A kind of write, as the rules of a webhook select it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WriteKind {
    CreateJob(Flavor),
    PatchJob(Flavor),
    DeleteJob(Flavor),
    PatchCronJob(Flavor),
    CreatePod,
    PatchPod,
    DeletePod,
}

impl WriteKind {
    pub(super) fn is_create(self) -> bool {
        matches!(self, Self::CreateJob(_) | Self::CreatePod)
    }

    pub(super) fn is_for_pods(self) -> bool {
        matches!(self, Self::CreatePod | Self::PatchPod | Self::DeletePod)
    }
}
