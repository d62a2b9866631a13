//! The order in which workers get the keys that are ready: by `Class`, round-robin over the tenants (usually
//! namespaces) within a class, and first in, first out within a tenant.
//!
//! Invariant: a tenant is in a ring's `order` exactly once if it has an entry in `by_tenant`, and otherwise not at all.
//! A removal may leave that entry empty; it is deleted when the tenant is next served.

use std::collections::{HashMap, VecDeque};

use rustc_hash::FxBuildHasher;

use super::Class;

/// The keys that wait for a worker.
pub(super) struct ReadyKeys<K> {
    /// Returns the tenant of a key. It must always return the same for the same key.
    tenant_of: fn(&K) -> u64,
    due: Ring<K>,
    listed: Ring<K>,
    /// The sequence number of the next key that is pushed.
    next_seq: u64,
    len: usize,
}

/// The tenants of one class.
struct Ring<K> {
    /// The tenants, in the order in which they are served.
    order: VecDeque<u64>,
    /// The keys of each tenant with their sequence numbers, in ascending order.
    by_tenant: HashMap<u64, VecDeque<(u64, K)>, FxBuildHasher>,
}

impl<K> ReadyKeys<K> {
    pub(super) fn new(tenant_of: fn(&K) -> u64) -> Self {
        Self { tenant_of, due: Ring::new(), listed: Ring::new(), next_seq: 0, len: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Appends `key` to its tenant's keys in `class`, and returns its sequence number. The key must not be present yet.
    pub(super) fn push(&mut self, key: K, class: Class) -> u64 {
        let (tenant, seq) = ((self.tenant_of)(&key), self.next_seq);
        self.next_seq += 1;
        self.len += 1;
        self.ring(class).push(tenant, seq, key);
        seq
    }

    /// Removes and returns the next key whose tenant `admit` accepts.
    pub(super) fn pop(&mut self, admit: impl Fn(u64) -> bool) -> Option<K> {
        let key = self.due.pop(&admit).or_else(|| self.listed.pop(&admit))?;
        self.len -= 1;
        Some(key)
    }

    /// Removes and returns a key, given the class and the sequence number with which it was pushed.
    pub(super) fn remove(&mut self, key: &K, class: Class, seq: u64) -> Option<K> {
        let tenant = (self.tenant_of)(key);
        let keys = self.ring(class).by_tenant.get_mut(&tenant)?;
        let index = keys.binary_search_by_key(&seq, |(seq, _)| *seq).ok()?;
        let (_, key) = keys.remove(index)?;
        self.len -= 1;
        Some(key)
    }

    fn ring(&mut self, class: Class) -> &mut Ring<K> {
        match class {
            Class::Due => &mut self.due,
            Class::Listed => &mut self.listed,
        }
    }
}

impl<K> Ring<K> {
    fn new() -> Self {
        Self { order: VecDeque::new(), by_tenant: HashMap::default() }
    }

    fn push(&mut self, tenant: u64, seq: u64, key: K) {
        let order = &mut self.order;
        let keys = self.by_tenant.entry(tenant).or_insert_with(|| {
            order.push_back(tenant);
            VecDeque::new()
        });
        keys.push_back((seq, key));
    }

    /// Takes the oldest key of the first tenant that `admit` accepts. If that tenant has more keys, it moves to the
    /// back.
    fn pop(&mut self, admit: impl Fn(u64) -> bool) -> Option<K> {
        while let Some(index) = self.order.iter().position(|tenant| admit(*tenant)) {
            let tenant = self.order.remove(index)?;
            let Some(keys) = self.by_tenant.get_mut(&tenant) else { continue };
            let key = keys.pop_front().map(|(_, key)| key);
            if keys.is_empty() {
                self.by_tenant.remove(&tenant);
            } else {
                self.order.push_back(tenant);
            }
            if key.is_some() {
                return key;
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ready() -> ReadyKeys<(u64, u32)> {
        ReadyKeys::new(|key| key.0)
    }

    fn drain(ready: &mut ReadyKeys<(u64, u32)>) -> Vec<(u64, u32)> {
        std::iter::from_fn(|| ready.pop(|_| true)).collect()
    }

    #[test]
    fn tenants_are_served_round_robin_and_each_in_fifo_order() {
        let mut ready = ready();
        for key in [(1, 0), (1, 1), (1, 2), (2, 0), (3, 0), (3, 1)] {
            ready.push(key, Class::Due);
        }
        assert_eq!(drain(&mut ready), [(1, 0), (2, 0), (3, 0), (1, 1), (3, 1), (1, 2)]);
    }

    #[test]
    fn ten_thousand_keys_of_one_tenant_do_not_hold_back_the_one_of_another() {
        let mut ready = ready();
        for n in 0..10_000 {
            ready.push((1, n), Class::Due);
        }
        ready.push((2, 0), Class::Due);
        assert_eq!(ready.pop(|_| true), Some((1, 0)));
        assert_eq!(ready.pop(|_| true), Some((2, 0)));
    }

    #[test]
    fn tenants_that_are_not_admitted_keep_their_position() {
        let mut ready = ready();
        for key in [(1, 0), (2, 0), (3, 0), (3, 1)] {
            ready.push(key, Class::Due);
        }
        ready.push((4, 0), Class::Listed);
        assert_eq!(ready.pop(|tenant| tenant == 4), Some((4, 0)));
        assert_eq!(ready.pop(|tenant| tenant > 2), Some((3, 0)));
        assert_eq!(ready.pop(|tenant| tenant > 3), None);
        assert_eq!(drain(&mut ready), [(1, 0), (2, 0), (3, 1)]);
    }

    #[test]
    fn due_keys_come_before_listed_keys() {
        let mut ready = ready();
        ready.push((1, 0), Class::Listed);
        ready.push((1, 1), Class::Due);
        assert_eq!(drain(&mut ready), [(1, 1), (1, 0)]);
    }

    #[test]
    fn a_removed_key_is_gone_and_its_tenant_stays_in_the_ring_once() {
        let mut ready = ready();
        let seq = ready.push((1, 0), Class::Listed);
        assert_eq!(ready.remove(&(1, 0), Class::Listed, seq), Some((1, 0)));
        assert_eq!(ready.remove(&(1, 0), Class::Listed, seq), None);
        for key in [(1, 1), (1, 2), (2, 0)] {
            ready.push(key, Class::Listed);
        }
        assert_eq!(ready.len(), 3);
        assert_eq!(drain(&mut ready), [(1, 1), (2, 0), (1, 2)]);
        assert!(ready.listed.order.is_empty() && ready.listed.by_tenant.is_empty());
    }
}
