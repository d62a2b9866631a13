//! Timers for the simulated Job controllers and kubelet. Each key has at most one timer, on the monotonic clock.
//!
//! Timers with the same deadline fire in the order in which they were set. An accelerated clock shortens them.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// A timer's deadline, and a sequence number that orders timers with the same deadline.
type Slot = (Instant, u64);

/// For each key of type `K`, its next state transition of type `S` and when that is due.
#[derive(Debug)]
pub(in crate::sandbox) struct Timers<K, S> {
    due: BTreeMap<Slot, (K, S)>,
    slots: BTreeMap<K, Slot>,
    sequence: u64,
    speed: u32,
}

impl<K: Ord + Clone, S: Copy + PartialEq> Timers<K, S> {
    pub(in crate::sandbox) fn new(speed: u32) -> Self {
        Self { due: BTreeMap::new(), slots: BTreeMap::new(), sequence: 0, speed: speed.max(1) }
    }

    /// Sets the timer of `key` to fire when `after`, in wall time, has passed since `since`, and replaces its previous
    /// timer. If an identical timer is already set, it keeps its position in the firing order.
    pub(in crate::sandbox) fn arm(&mut self, key: K, transition: S, since: Instant, after: Duration) {
        // A deadline that overflows `Instant` never fires.
        let Some(at) = since.checked_add(after / self.speed) else { return self.disarm(&key) };
        let armed = self.slots.get(&key).and_then(|slot| Some((slot.0, self.due.get(slot)?.1)));
        if armed == Some((at, transition)) {
            return;
        }
        self.disarm(&key);
        self.sequence += 1;
        self.slots.insert(key.clone(), (at, self.sequence));
        self.due.insert((at, self.sequence), (key, transition));
    }

    /// Cancels the timer of `key`.
    pub(in crate::sandbox) fn disarm(&mut self, key: &K) {
        if let Some(slot) = self.slots.remove(key) {
            self.due.remove(&slot);
        }
    }

    /// Returns the pending transition of `key`, and the wall time that remains until it is due.
    pub(in crate::sandbox) fn armed(&self, key: &K, now: Instant) -> Option<(S, Duration)> {
        let slot = self.slots.get(key)?;
        let (_, transition) = self.due.get(slot)?;
        Some((*transition, slot.0.saturating_duration_since(now) * self.speed))
    }

    /// Removes and returns the earliest timer that is due at `now`.
    pub(in crate::sandbox) fn take(&mut self, now: Instant) -> Option<(K, S)> {
        let first = self.due.first_entry().filter(|first| first.key().0 <= now)?;
        let (key, transition) = first.remove();
        self.slots.remove(&key);
        Some((key, transition))
    }

    /// Returns the earliest deadline of any timer.
    pub(in crate::sandbox) fn next_due(&self) -> Option<Instant> {
        self.due.first_key_value().map(|((at, _), _)| *at)
    }
}

/// Sleeps until `due`, or forever if it is `None`.
pub(in crate::sandbox) async fn sleep_until(due: Option<Instant>) {
    match due {
        Some(due) => tokio::time::sleep_until(due).await,
        None => std::future::pending().await,
    }
}
