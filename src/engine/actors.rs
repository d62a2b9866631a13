//! The map of all actors, with each one's mailbox, state and due time.
//!
//! A reconcile *checks out* the state of its actor and puts it back when it ends. The state is absent only before the
//! first reconcile, while it is checked out, and after a panic.
//!
//! An actor's lock is that of its map entry. It is taken before the lock of a work queue, never after it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use dashmap::DashMap;
use dashmap::mapref::entry::Entry;
use dashmap::mapref::one::Ref;
use parking_lot::Mutex;
use rustc_hash::FxBuildHasher;
use tokio_util::sync::CancellationToken;

use super::metrics::EngineMetrics;
use super::reconciler::{Reconciler, Wake};
use crate::model::WallTime;
use crate::workqueue::Queue;

/// A key in one allocation that the actor map and the work queue share.
pub(super) type SharedKey<K> = Arc<<K as Reconciler>::Key>;

/// What the engine stores for one object.
pub(super) struct Actor<K: Reconciler> {
    mailbox: K::Mailbox,
    /// Boxed, because a burst checks out thousands of states at once. Stored inline, each would take its full size both
    /// here and in the reconcile's future.
    state: Option<Box<K::State>>,
    /// The due time that a reconcile last returned. The key is requeued for it after every reconcile.
    due: Option<WallTime>,
    /// Whether a message has arrived since the last reconcile began.
    has_new_message: bool,
    /// Set from the checkout until the state is put back. The next message cancels it.
    reconciling: Option<CancellationToken>,
}

/// The input of a reconcile, the actor's state if it has one, and the token that the next message cancels.
type CheckedOut<K> = (<K as Reconciler>::Mail, Option<Box<<K as Reconciler>::State>>, CancellationToken);

/// All actors of a supervisor. They are boxed, so that the unused slots of the map are small.
pub(super) struct Actors<K: Reconciler> {
    map: DashMap<SharedKey<K>, Box<Actor<K>>, FxBuildHasher>,
    /// The number of actors, for the gauge. This is the innermost lock.
    count: Mutex<usize>,
    metrics: Option<EngineMetrics>,
}

impl<K: Reconciler> Actors<K> {
    pub(super) fn new(metrics: Option<EngineMetrics>) -> Self {
        Self { map: DashMap::with_hasher(FxBuildHasher), count: Mutex::new(0), metrics }
    }

    pub(super) fn len(&self) -> usize {
        self.map.len()
    }

    /// Merges `message` into the mailbox of `key`, and creates the actor if necessary. `enqueue` is called under the
    /// actor's lock.
    pub(super) fn fold(
        &self,
        reconciler: &K,
        key: K::Key,
        message: K::Message,
        now: WallTime,
        enqueue: impl FnOnce(&SharedKey<K>, Wake),
    ) {
        let fold = |key: &K::Key, mailbox: &mut K::Mailbox| {
            // A panic in `fold` must not end the watch that sent the message. The object is reconciled anyway.
            catch_unwind(AssertUnwindSafe(|| reconciler.fold(key, mailbox, message, now))).unwrap_or_else(|_| {
                self.metrics.as_ref().inspect(|metrics| metrics.on_panicked_fold());
                tracing::error!(%key, "panic while merging a message into a mailbox");
                Wake::Now
            })
        };
        match self.map.entry(Arc::new(key)) {
            Entry::Occupied(slot) => {
                let mut slot = slot.into_ref();
                let (name, actor) = slot.pair_mut();
                let wake = fold(name, &mut actor.mailbox);
                actor.has_new_message = true;
                actor.reconciling.as_ref().inspect(|next_message| next_message.cancel());
                enqueue(name, wake);
            }
            Entry::Vacant(slot) => {
                let mut mailbox = K::Mailbox::default();
                let wake = fold(slot.key(), &mut mailbox);
                let actor = Actor { mailbox, state: None, due: None, has_new_message: true, reconciling: None };
                let slot = slot.insert(Box::new(actor));
                self.update_count(|count| count + 1);
                enqueue(slot.key(), wake);
            }
        }
    }

    /// The actor of `key`, if there is one. It cannot be removed while the result is held.
    pub(super) fn hold(&self, key: &K::Key) -> Option<Ref<'_, SharedKey<K>, Box<Actor<K>>>> {
        self.map.get(key)
    }

    /// The result of `Reconciler::collect` for `key`, if it has an actor.
    pub(super) fn mail(&self, reconciler: &K, key: &K::Key) -> Option<K::Mail> {
        self.map.get(key).map(|actor| reconciler.collect(key, &actor.mailbox))
    }

    /// Every actor's key, in order.
    pub(super) fn keys(&self) -> Vec<SharedKey<K>> {
        let mut keys: Vec<_> = self.map.iter().map(|actor| actor.key().clone()).collect();
        keys.sort_unstable();
        keys
    }

    /// Starts a reconcile: collects its input and takes the actor's state. Returns `None` if there is no such actor.
    /// The queue gives a key to only one worker at a time; a violation of that is logged and counted.
    pub(super) fn check_out(&self, reconciler: &K, key: &K::Key) -> Option<CheckedOut<K>> {
        let mut actor = self.map.get_mut(key)?;
        let mail = reconciler.collect(key, &actor.mailbox);
        actor.has_new_message = false;
        let next_message = CancellationToken::new();
        if actor.reconciling.replace(next_message.clone()).is_some() {
            tracing::error!(%key, "concurrent reconciles of one object; this is a bug");
            self.metrics.as_ref().inspect(|metrics| metrics.on_overlap());
        }
        Some((mail, actor.state.take(), next_message))
    }

    /// Ends a reconcile and puts the state back. `due` maps the old due time to the new one, with which `requeue` is
    /// then called under the actor's lock.
    pub(super) fn put_back(
        &self,
        key: &K::Key,
        state: Option<Box<K::State>>,
        due: impl FnOnce(Option<WallTime>) -> Option<WallTime>,
        requeue: impl FnOnce(Option<WallTime>),
    ) {
        if let Some(mut actor) = self.map.get_mut(key) {
            actor.state = state;
            actor.reconciling = None;
            actor.due = due(actor.due);
            requeue(actor.due);
        }
    }

    /// Removes the actor, and its delay and failures in `queue`, unless a message has arrived since its reconcile
    /// began. Returns whether it was removed.
    pub(super) fn remove(&self, key: &K::Key, queue: &Queue<SharedKey<K>>) -> bool {
        let gone = self.map.remove_if(key, |key, actor| {
            if !actor.has_new_message {
                queue.cancel(key);
            }
            !actor.has_new_message
        });
        if gone.is_some() {
            self.on_removed();
        }
        gone.is_some()
    }

    /// Removes the actor, even if it has a new message, provided that `is_gone` returns true under the actor's lock.
    pub(super) fn discard(&self, key: &K::Key, is_gone: impl FnOnce(&K::Key) -> bool) {
        if self.map.remove_if(key, |key, _| is_gone(key)).is_some() {
            self.on_removed();
        }
    }

    fn on_removed(&self) {
        if self.update_count(|count| count - 1) == 0 {
            self.map.shrink_to_fit();
        }
    }

    /// Changes the count and sets the gauge under one lock, so that concurrent changes cannot leave the gauge stale.
    fn update_count(&self, change: impl FnOnce(usize) -> usize) -> usize {
        let mut count = self.count.lock();
        *count = change(*count);
        self.metrics.as_ref().inspect(|metrics| metrics.set_actors(*count));
        *count
    }

    /// The due time, `has_new_message` and key of every actor. They are sorted by due time and then by key, with those
    /// that have no due time last.
    pub(super) fn by_due(&self) -> Vec<(Option<WallTime>, bool, SharedKey<K>)> {
        let mut all: Vec<_> =
            self.map.iter().map(|actor| (actor.due, actor.has_new_message, actor.key().clone())).collect();
        all.sort_unstable_by(|(a, _, a_key), (b, _, b_key)| {
            a.is_none().cmp(&b.is_none()).then_with(|| a.cmp(b)).then_with(|| a_key.cmp(b_key))
        });
        all
    }
}
