//! A receiver's bounded queue. Namespaces take turns, as do the CronJobs of a namespace; each CronJob's notifications keep their order.
//!
//! A notification stays in the queue while it is being sent.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use tokio::time::Instant;

use crate::model::Notification;

pub(super) const CAPACITY: usize = 20_000;

type Fifo = VecDeque<Item>;

struct Item {
    notification: Arc<Notification>,
    expires: Instant,
    sequence: u64,
}

#[derive(Default)]
pub(super) struct Queue {
    namespaces: Ring<Ring<Fifo>>,
    pushed: u64,
}

impl Queue {
    pub(super) fn len(&self) -> usize {
        self.namespaces.items
    }

    /// If the queue overflows, removes and returns the oldest notification of the fullest CronJob of the fullest namespace.
    pub(super) fn push(&mut self, notification: &Arc<Notification>, expires: Instant) -> Option<Arc<Notification>> {
        self.pushed += 1;
        let item = Item { notification: Arc::clone(notification), expires, sequence: self.pushed };
        self.edit(notification, |fifo| fifo.push_back(item));
        if self.len() <= CAPACITY {
            return None;
        }
        let evicted = Arc::clone(&self.namespaces.fullest()?.fullest()?.front()?.notification);
        self.remove(&evicted);
        Some(evicted)
    }

    /// False if it was not in the queue.
    pub(super) fn remove(&mut self, notification: &Notification) -> bool {
        self.edit(notification, |fifo| {
            let index = fifo.iter().position(|item| item.notification.id == notification.id);
            index.and_then(|index| fifo.remove(index)).is_some()
        })
    }

    /// The oldest notification of each of the next CronJobs in turn.
    pub(super) fn next(&mut self, at_most: usize) -> Vec<Arc<Notification>> {
        let mut round: Vec<Arc<Notification>> = Vec::new();
        for _ in 0..at_most {
            if let Some(item) = self.namespaces.next().and_then(Ring::next).and_then(|fifo| fifo.front())
                && !round.iter().any(|taken| taken.id == item.notification.id)
            {
                round.push(Arc::clone(&item.notification));
            }
        }
        round
    }

    /// Everything: each namespace's oldest notification, then each one's second, and so on.
    pub(super) fn all(&self) -> Vec<Arc<Notification>> {
        let mut ranked = Vec::with_capacity(self.len());
        for namespace in self.namespaces.entries.values() {
            let mut items: Vec<&Item> = namespace.entries.values().flatten().collect();
            items.sort_unstable_by_key(|item| item.sequence);
            ranked.extend(items.into_iter().enumerate());
        }
        ranked.sort_unstable_by_key(|(rank, item)| (*rank, item.sequence));
        ranked.into_iter().map(|(_, item)| Arc::clone(&item.notification)).collect()
    }

    pub(super) fn expired(&self, now: Instant) -> Vec<Arc<Notification>> {
        let items = self.namespaces.entries.values().flat_map(|namespace| namespace.entries.values().flatten());
        items.filter(|item| item.expires <= now).map(|item| Arc::clone(&item.notification)).collect()
    }

    fn edit<R>(&mut self, notification: &Notification, edit: impl FnOnce(&mut Fifo) -> R) -> R {
        let key = &notification.cronjob;
        self.namespaces.edit(&key.namespace, |namespace| namespace.edit(&key.name, edit))
    }
}

trait Items: Default {
    fn items(&self) -> usize;
}

impl Items for Fifo {
    fn items(&self) -> usize {
        self.len()
    }
}

impl<V: Items> Items for Ring<V> {
    fn items(&self) -> usize {
        self.items
    }
}

/// Non-empty entries that take turns in the order of their names.
#[derive(Default)]
struct Ring<V> {
    entries: BTreeMap<Arc<str>, V>,
    by_size: BTreeSet<(usize, Arc<str>)>,
    last_turn: Arc<str>,
    items: usize,
}

impl<V: Items> Ring<V> {
    fn edit<R>(&mut self, name: &Arc<str>, edit: impl FnOnce(&mut V) -> R) -> R {
        let entry = self.entries.entry(Arc::clone(name)).or_default();
        let before = entry.items();
        let result = edit(entry);
        let after = entry.items();
        self.items = self.items + after - before;
        self.by_size.remove(&(before, Arc::clone(name)));
        if after == 0 {
            self.entries.remove(name);
        } else {
            self.by_size.insert((after, Arc::clone(name)));
        }
        result
    }

    /// The caller must not change the entry's size.
    fn next(&mut self) -> Option<&mut V> {
        let later = self.entries.range::<str, _>((Excluded(&*self.last_turn), Unbounded)).next();
        self.last_turn = Arc::clone(later.or(self.entries.first_key_value())?.0);
        self.entries.get_mut(&self.last_turn)
    }

    fn fullest(&self) -> Option<&V> {
        self.entries.get(&self.by_size.last()?.1)
    }
}
