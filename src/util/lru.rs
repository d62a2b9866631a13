//! A bounded map that evicts the least recently used entry.

use std::collections::BTreeMap;
use std::hash::Hash;

use rustc_hash::FxHashMap;

/// Holds at most `capacity` entries. Inserting one more evicts the least recently used.
#[derive(Debug)]
pub(crate) struct Lru<K, V> {
    /// Each value, with the value of `use_counter` at its last use.
    entries: FxHashMap<K, (V, u64)>,
    /// The key of every entry, ordered by its last use.
    uses: BTreeMap<u64, K>,
    use_counter: u64,
    capacity: usize,
}

impl<K: Hash + Eq + Clone, V> Lru<K, V> {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { entries: FxHashMap::default(), uses: BTreeMap::new(), use_counter: 0, capacity }
    }

    /// Returns the value of `key` and marks it as used. If there is none, it inserts the result of `make`.
    pub(crate) fn get_or_put(&mut self, key: K, make: impl FnOnce() -> V) -> &mut V {
        self.use_counter += 1;
        let use_counter = self.use_counter;
        if !self.entries.contains_key(&key) && self.entries.len() >= self.capacity {
            self.evict_oldest();
        }
        let (value, last_use) = self.entries.entry(key.clone()).or_insert_with(|| (make(), use_counter));
        self.uses.remove(last_use);
        *last_use = use_counter;
        self.uses.insert(use_counter, key);
        value
    }

    /// The value of `key`, if there is one; this does not count as a use.
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.entries.get(key).map(|(value, _)| value)
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let (value, last_use) = self.entries.remove(key)?;
        self.uses.remove(&last_use);
        Some(value)
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    fn evict_oldest(&mut self) {
        if let Some((_, key)) = self.uses.pop_first() {
            self.entries.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_entry_is_evicted_first() {
        let mut lru = Lru::new(2);
        *lru.get_or_put("a", || 0) += 1;
        lru.get_or_put("b", || 0);
        *lru.get_or_put("a", || 0) += 1;
        lru.get_or_put("c", || 0);
        assert_eq!((*lru.get_or_put("a", || 0), lru.len()), (2, 2));
        assert_eq!((lru.get(&"a"), lru.get(&"b")), (Some(&2), None));
        assert_eq!(*lru.get_or_put("b", || 7), 7);
        assert_eq!(lru.uses.len(), 2);
    }
}
