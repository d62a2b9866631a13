//! The delayed keys of a work queue, ordered by deadline.
//!
//! `deadlines` and `order` always hold the same entries. Keys with equal deadlines come out in the order in which they
//! were inserted. Times are nanoseconds since the queue was created. They saturate after 584 years, so no delay
//! overflows.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

use rustc_hash::FxBuildHasher;

/// One delayed entry per key, the earliest deadline first.
pub(super) struct Delays<K> {
    /// Each key's deadline, and the sequence number that breaks ties.
    deadlines: HashMap<K, (u64, u64), FxBuildHasher>,
    order: BTreeMap<(u64, u64), K>,
    next_seq: u64,
}

impl<K: Clone + Eq + Hash> Delays<K> {
    pub(super) fn new() -> Self {
        Self { deadlines: HashMap::default(), order: BTreeMap::new(), next_seq: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    /// The earliest deadline.
    pub(super) fn first_ns(&self) -> Option<u64> {
        self.order.first_key_value().map(|((at_ns, _), _)| *at_ns)
    }

    /// Delays `key` until `at_ns`, unless it already has that deadline or an earlier one. Returns true if this is
    /// earlier than all deadlines so far, in which case the timer must be reset.
    pub(super) fn insert(&mut self, key: K, at_ns: u64) -> bool {
        let position = (at_ns, self.next_seq);
        let became_first = self.first_ns().is_none_or(|first_ns| at_ns < first_ns);
        match self.deadlines.entry(key) {
            Entry::Occupied(slot) if slot.get().0 <= at_ns => return false,
            Entry::Occupied(mut slot) => {
                if let Some(key) = self.order.remove(slot.get()) {
                    self.order.insert(position, key);
                }
                slot.insert(position);
            }
            Entry::Vacant(slot) => {
                self.order.insert(position, slot.key().clone());
                slot.insert(position);
            }
        }
        self.next_seq += 1;
        became_first
    }

    /// Removes the entry with the earliest deadline if that has passed, and returns its key and deadline.
    pub(super) fn pop_due(&mut self, now_ns: u64) -> Option<(K, u64)> {
        let first = self.order.first_entry()?;
        let at_ns = first.key().0;
        if at_ns > now_ns {
            return None;
        }
        let key = first.remove();
        self.deadlines.remove(&key);
        super::state::shrink_if_sparse(&mut self.deadlines);
        Some((key, at_ns))
    }

    pub(super) fn remove(&mut self, key: &K) {
        if let Some(position) = self.deadlines.remove(key) {
            self.order.remove(&position);
            super::state::shrink_if_sparse(&mut self.deadlines);
        }
    }

    pub(super) fn clear(&mut self) {
        self.deadlines = HashMap::default();
        self.order = BTreeMap::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_earliest_deadline_of_a_key_wins_and_insert_reports_a_new_first_deadline() {
        let mut delays = Delays::new();
        assert!(delays.insert("a", 50));
        assert!(!delays.insert("a", 70));
        assert!(!delays.insert("b", 60));
        assert!(delays.insert("a", 30));
        assert_eq!((delays.len(), delays.first_ns()), (2, Some(30)));
        assert_eq!(delays.pop_due(29), None);
        assert_eq!(delays.pop_due(60), Some(("a", 30)));
        assert_eq!(delays.pop_due(60), Some(("b", 60)));
        assert_eq!(delays.pop_due(u64::MAX), None);
    }

    #[test]
    fn a_removed_key_never_becomes_due() {
        let mut delays = Delays::new();
        delays.insert("a", 1);
        delays.remove(&"a");
        assert_eq!(delays.pop_due(u64::MAX), None);
        assert!(delays.deadlines.is_empty());
    }
}
