//! The `Reconciler` trait that a controller implements, and the values that it exchanges with the engine.
//!
//! In these names, a *step* is one reconcile. All delays are wall time, so a scaled clock shortens them.

use std::fmt::{Debug, Display};
use std::future::Future;
use std::hash::Hash;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::permits::Permit;
use crate::model::WallTime;

/// The logic of a controller. One value serves the actors of all its objects.
pub trait Reconciler: Send + Sync + 'static {
    /// Identifies an object, usually by namespace and name.
    type Key: Clone + Ord + Hash + Debug + Display + Send + Sync + 'static;

    /// Information about an object, such as a watch event.
    type Message;

    /// The merged messages about an object. It lives as long as the actor and persists between reconciles, so that
    /// [`Reconciler::fold`] can compare old and new. It holds the latest facts rather than a list of messages.
    type Mailbox: Default + Send + Sync + 'static;

    /// The input of one reconcile, which [`Reconciler::collect`] copies from the mailbox.
    type Mail: Send;

    /// What an actor keeps between reconciles, such as its last writes, its parsed schedule and the events that it has
    /// emitted. It must be consistent at every await, because a reconcile can be cancelled there. After a panic it is
    /// replaced by a new one.
    type State: Send + Sync + 'static;

    /// The tenant of a key, for example the [`super::stable_hash`] of its namespace. Tenants are served round-robin.
    fn tenant(key: &Self::Key) -> u64;

    /// Merges a message into the mailbox, and returns when the object should be reconciled. It runs on the sender's
    /// thread under the actor's lock, so it must be short, do no I/O and not call the supervisor.
    fn fold(&self, key: &Self::Key, mailbox: &mut Self::Mailbox, message: Self::Message, now: WallTime) -> Wake;

    /// Returns the input for a reconcile that is about to start. It leaves the mailbox unchanged, so a reconcile that
    /// fails loses no message. It runs under the actor's lock.
    fn collect(&self, key: &Self::Key, mailbox: &Self::Mailbox) -> Self::Mail;

    /// Estimates when an object that has not been reconciled yet is due, which may be in the past. After a
    /// [failover](super::Supervisor::take_over), this orders the first reconciles and sets their timers. `None`, or a
    /// panic, means that the object has no due time. An estimate is enough, because the reconcile decides.
    fn due(&self, key: &Self::Key, mail: &Self::Mail, now: WallTime) -> Option<WallTime>;

    /// Creates the state of an actor, before its first reconcile and after a panic.
    fn new_state(&self, key: &Self::Key) -> Self::State;

    /// Receives the state that is discarded after a reconcile has panicked, for example to correct gauges that count
    /// it.
    fn discard(&self, _state: Self::State) {}

    /// Reconciles one object. A message that arrives in the meantime is merged into the mailbox and causes another
    /// reconcile.
    fn step(
        &self,
        key: &Self::Key,
        state: &mut Self::State,
        mail: Self::Mail,
        context: &StepContext,
    ) -> impl Future<Output = Next> + Send;
}

/// When to reconcile an object after a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wake {
    /// As soon as the concurrency limit allows.
    Now,
    /// With low priority, after all keys that are due, because the object was only listed. Until the supervisor is
    /// opened, `Now` is treated like this.
    Listed,
    /// After this delay. A key has only one delay, and the earliest wins.
    After(Duration),
}

/// What the engine passes to a reconcile.
#[derive(Debug)]
pub struct StepContext {
    /// The wall time at the start of the reconcile.
    pub now: WallTime,
    pub(super) permit: Permit,
    pub(super) next_message: CancellationToken,
    pub(super) only_waits: AtomicBool,
}

impl StepContext {
    /// Declares that the rest of this reconcile is not urgent. It continues, but stops counting against
    /// [`Options::concurrent_steps`](super::Options::concurrent_steps), so that another one can start. Otherwise,
    /// reconciles that wait to write a status could keep the Jobs of other objects from being created.
    pub fn give_way(&self) {
        self.permit.move_to_background();
    }

    /// Declares that this reconcile waits for something urgent. Unless another one of its tenant runs in this shard, it
    /// stops counting against the other tenants. Otherwise hundreds of waiting tenants would hold up every further one.
    pub(crate) fn step_aside(&self) {
        self.permit.step_aside();
    }

    /// Like [`Self::give_way`], for a reconcile that still has something urgent to do. It keeps its worker if there are
    /// so few that they are the user's limit on such work.
    pub(crate) fn wait_without_worker(&self) {
        self.permit.step_aside();
        self.permit.move_to_background_unless_exact();
    }

    /// Declares that this reconcile has put off its work. [`Outcome::Done`] then leaves the key's backoff as it is,
    /// because what failed before has not been tried again.
    pub(crate) fn keep_backoff(&self) {
        self.only_waits.store(true, Ordering::Relaxed);
    }

    /// Waits until a message has arrived for this actor since the reconcile began.
    pub(crate) async fn next_message(&self) {
        self.next_message.cancelled().await;
    }
}

/// The result of a reconcile, which decides when its key is requeued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Next {
    /// Whether the reconcile succeeded.
    pub outcome: Outcome,
    /// When the object must be reconciled again. After [`Outcome::Done`], `None` means only on a message. After a
    /// failure, `None` keeps the previous due time.
    pub due: Option<WallTime>,
}

/// How a reconcile ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The reconcile succeeded, which resets the key's backoff.
    Done,
    /// The reconcile failed.
    Failed(Retry),
    /// The object was deleted. The actor and its queue entries are removed, unless a message has arrived since the
    /// reconcile began. In that case it is reconciled again.
    Gone,
}

/// When a failed reconcile is retried. In every case, the key is also requeued for a due time in the future.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// After the rate limiter's delay.
    Backoff,
    /// Like `Backoff`, for a write that was based on a stale object. The metrics count it separately.
    Conflict,
    /// After the delay that the server asked for. Zero is treated as `Backoff`.
    After(Duration),
    /// At the next due time, or on the next message.
    AtNextDue,
}

impl Retry {
    /// `asked` is the server's `Retry-After`.
    pub(crate) fn after_or_backoff(asked: Option<Duration>) -> Self {
        asked.map_or(Self::Backoff, Self::After)
    }
}

impl Next {
    /// A success. The object is reconciled again at `due`.
    pub fn done(due: Option<WallTime>) -> Self {
        Self { outcome: Outcome::Done, due }
    }

    /// A failure. If `due` is `None`, the previous due time is kept.
    pub fn failed(retry: Retry, due: Option<WallTime>) -> Self {
        Self { outcome: Outcome::Failed(retry), due }
    }

    /// The object was deleted.
    pub fn gone() -> Self {
        Self { outcome: Outcome::Gone, due: None }
    }
}
