//! The actors at rest: one cell per key in one concurrent map.
//!
//! Invariant: a cell's state is absent only before its first step, while a worker has it checked out, and after a panic.
//! The cell's entry lock is taken before its shard's queue lock, never the other way round.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, PoisonError};

use dashmap::DashMap;
use dashmap::mapref::entry::Entry;
use dashmap::mapref::one::Ref;
use rustc_hash::FxBuildHasher;

use super::metrics::EngineMetrics;
use super::reconciler::{Reconciler, Wake};
use crate::model::WallTime;
use crate::workqueue::Queue;

/// A key as the engine holds it: one allocation that map, queue and timer share.
pub(super) type Name<K> = Arc<<K as Reconciler>::Key>;

/// One actor at rest.
pub(super) struct Cell<K: Reconciler> {
    mailbox: K::Mailbox,
    /// Boxed: a herd has thousands checked out at a time, which would leave their place here empty and take as much in their steps.
    state: Option<Box<K::State>>,
    /// The last due instant that a step named; armed again after every step.
    due: Option<WallTime>,
    /// Whether something was folded since the last step began.
    unseen: bool,
    /// Whether a step runs: from check-out until the state is put back.
    stepping: bool,
}

/// What a step begins with: the mail, and the state unless there is none yet.
type CheckedOut<K> = (<K as Reconciler>::Mail, Option<Box<<K as Reconciler>::State>>);

/// All actors. The cells are boxed, so that the empty places of the map are small.
pub(super) struct Cells<K: Reconciler> {
    map: DashMap<Name<K>, Box<Cell<K>>, FxBuildHasher>,
    /// How many there are, for the gauge; the innermost lock.
    count: Mutex<usize>,
    metrics: Option<EngineMetrics>,
}

impl<K: Reconciler> Cells<K> {
    pub(super) fn new(metrics: Option<EngineMetrics>) -> Self {
        Self { map: DashMap::with_hasher(FxBuildHasher), count: Mutex::new(0), metrics }
    }

    pub(super) fn len(&self) -> usize {
        self.map.len()
    }

    /// Folds `message` into the mailbox of `key`, opening a cell if there is none, and lets `wake` ask the queue for a
    /// step before anybody else can see the cell.
    pub(super) fn fold(
        &self,
        reconciler: &K,
        key: K::Key,
        message: K::Message,
        now: WallTime,
        wake: impl FnOnce(&Name<K>, Wake),
    ) {
        let fold = |key: &K::Key, mailbox: &mut K::Mailbox| {
            // A message that makes `fold` panic must not take the watch down with it; a step shall look at the rest.
            catch_unwind(AssertUnwindSafe(|| reconciler.fold(key, mailbox, message, now))).unwrap_or_else(|_| {
                self.metrics.as_ref().inspect(|metrics| metrics.on_panicked_fold());
                tracing::error!(%key, "panic while merging a message into a mailbox");
                Wake::Now
            })
        };
        match self.map.entry(Arc::new(key)) {
            Entry::Occupied(slot) => {
                let mut slot = slot.into_ref();
                let (name, cell) = slot.pair_mut();
                let answer = fold(name, &mut cell.mailbox);
                cell.unseen = true;
                wake(name, answer);
            }
            Entry::Vacant(slot) => {
                let mut mailbox = K::Mailbox::default();
                let answer = fold(slot.key(), &mut mailbox);
                let cell = Cell { mailbox, state: None, due: None, unseen: true, stepping: false };
                let slot = slot.insert(Box::new(cell));
                self.recount(|actors| actors + 1);
                wake(slot.key(), answer);
            }
        }
    }

    /// The actor of `key`, if there is one. It does not go while this is held.
    pub(super) fn hold(&self, key: &K::Key) -> Option<Ref<'_, Name<K>, Box<Cell<K>>>> {
        self.map.get(key)
    }

    /// The mail of `key`, if it has an actor.
    pub(super) fn mail(&self, reconciler: &K, key: &K::Key) -> Option<K::Mail> {
        self.map.get(key).map(|cell| reconciler.collect(key, &cell.mailbox))
    }

    /// Every actor's key, in order.
    pub(super) fn keys(&self) -> Vec<Name<K>> {
        let mut keys: Vec<_> = self.map.iter().map(|cell| cell.key().clone()).collect();
        keys.sort_unstable();
        keys
    }

    /// Begins a step: the mail and, unless there is none yet, the state. `None` if there is no such actor. The queue hands a key out to
    /// one worker at a time; should it ever not, that is counted.
    pub(super) fn check_out(&self, reconciler: &K, key: &K::Key) -> Option<CheckedOut<K>> {
        let mut cell = self.map.get_mut(key)?;
        let mail = reconciler.collect(key, &cell.mailbox);
        cell.unseen = false;
        if std::mem::replace(&mut cell.stepping, true) {
            tracing::error!(%key, "concurrent reconciles of one object; this is a bug");
            self.metrics.as_ref().inspect(|metrics| metrics.on_overlap());
        }
        Some((mail, cell.state.take()))
    }

    /// Ends a step: puts the state back, lets `due` change the due instant and `arm` it under the lock.
    pub(super) fn put_back(
        &self,
        key: &K::Key,
        state: Option<Box<K::State>>,
        due: impl FnOnce(Option<WallTime>) -> Option<WallTime>,
        arm: impl FnOnce(Option<WallTime>),
    ) {
        if let Some(mut cell) = self.map.get_mut(key) {
            cell.state = state;
            cell.stepping = false;
            cell.due = due(cell.due);
            arm(cell.due);
        }
    }

    /// Removes the actor and what `queue` knows of its key, unless something was heard since its step began; whether it went.
    pub(super) fn remove(&self, key: &K::Key, queue: &Queue<Name<K>>) -> bool {
        let gone = self.map.remove_if(key, |key, cell| {
            if !cell.unseen {
                queue.cancel(key);
            }
            !cell.unseen
        });
        if gone.is_some() {
            self.on_removed();
        }
        gone.is_some()
    }

    /// Removes the actor, whatever it has heard, if `is_gone` says so under the cell's lock.
    pub(super) fn discard(&self, key: &K::Key, is_gone: impl FnOnce(&K::Key) -> bool) {
        if self.map.remove_if(key, |key, _| is_gone(key)).is_some() {
            self.on_removed();
        }
    }

    fn on_removed(&self) {
        if self.recount(|actors| actors - 1) == 0 {
            self.map.shrink_to_fit();
        }
    }

    /// Changes the count and shows it under one lock, so that of two changes at once the last is what the gauge keeps.
    fn recount(&self, change: impl FnOnce(usize) -> usize) -> usize {
        let mut count = self.count.lock().unwrap_or_else(PoisonError::into_inner);
        *count = change(*count);
        self.metrics.as_ref().inspect(|metrics| metrics.set_actors(*count));
        *count
    }

    /// Every actor's key and due instant, and whether it has unseen news; the earliest first, those never due last, equal ones by key.
    pub(super) fn by_due(&self) -> Vec<(Option<WallTime>, bool, Name<K>)> {
        let mut all: Vec<_> = self.map.iter().map(|cell| (cell.due, cell.unseen, cell.key().clone())).collect();
        all.sort_unstable_by(|(a, _, a_key), (b, _, b_key)| {
            a.is_none().cmp(&b.is_none()).then_with(|| a.cmp(b)).then_with(|| a_key.cmp(b_key))
        });
        all
    }
}
