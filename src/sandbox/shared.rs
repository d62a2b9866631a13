//! The state that all clones of the service share: the locked store, the clock, the faults and the request counters.
//!
//! Invariant: the store's lock is held only for synchronous work, never across an await, and watches are notified after
//! it is released.

use parking_lot::Mutex;

use super::counters::Counters;
use super::faults::Faults;
use super::ids::Ids;
use super::resources::{RESOURCES, Resource};
use super::store::{Moment, Store, collection_index};
use super::tap::Taps;
use crate::clock::Clock;
use crate::latest::{Follower, Latest};

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) clock: Clock,
    pub(super) faults: Faults,
    pub(super) counters: Counters,
    pub(super) taps: Taps,
    state: Mutex<State>,
    /// One signal for each entry of [`RESOURCES`], set after every write to that resource.
    write_signals: Vec<Latest<()>>,
}

#[derive(Debug)]
struct State {
    store: Store,
    ids: Ids,
}

impl Shared {
    pub(super) fn new(clock: Clock, seed: u64, store: Store) -> Self {
        Self {
            clock,
            // Faults have their own random number generator, so that installing one does not change the uids.
            faults: Faults::new(seed.rotate_left(32) ^ 0x5eed),
            counters: Counters::default(),
            taps: Taps::default(),
            state: Mutex::new(State { store, ids: Ids::new(seed) }),
            write_signals: RESOURCES.iter().map(|_| Latest::new(())).collect(),
        }
    }

    pub(super) fn read<T>(&self, work: impl FnOnce(&Store) -> T) -> T {
        work(&self.state.lock().store)
    }

    /// Runs `work` with the store locked, then notifies the watches of the resources that it changed.
    pub(super) fn write<T>(&self, work: impl FnOnce(&mut Store, &mut Moment<'_>) -> T) -> T {
        let mut guard = self.state.lock();
        let State { store, ids } = &mut *guard;
        let result = work(store, &mut Moment { now: self.clock.wall(), ids });
        let touched = store.take_touched();
        if !touched.is_empty() {
            self.taps.written(store);
        }
        drop(guard);
        for write_signal in touched.into_iter().filter_map(|row| self.write_signals.get(row)) {
            write_signal.set(());
        }
        result
    }

    /// Returns a receiver that is notified after each write to `resource`.
    pub(super) fn subscribe(&self, resource: &Resource) -> Follower<()> {
        let write_signal = collection_index(resource).and_then(|row| self.write_signals.get(row));
        write_signal.map_or_else(|| Latest::new(()).follow(), Latest::follow)
    }

    /// Makes every open watch check its state again, because a fault has changed what it may deliver.
    pub(super) fn notify_all_watches(&self) {
        for write_signal in &self.write_signals {
            write_signal.set(());
        }
    }
}
