//! A receiver's bounded queue. Namespaces take turns, as do the CronJobs of a namespace; each CronJob's notifications keep their order.
//!
//! A notification stays in the queue while it is being sent. One that fails backs off alone, with its CronJob.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::model::Notification;

pub(super) const CAPACITY: usize = 20_000;
pub(super) const FIRST_BACKOFF: Duration = Duration::from_secs(1);
pub(super) const MAX_BACKOFF: Duration = Duration::from_secs(60);

type Fifo = VecDeque<Item>;

struct Item {
    notification: Arc<Notification>,
    expires: Instant,
    sequence: u64,
    /// When to try again, and the backoff that leads there.
    retry: Option<(Instant, Duration)>,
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
        let item = Item { notification: Arc::clone(notification), expires, sequence: self.pushed, retry: None };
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
            let index = fifo.iter().position(|item| item.notification.key == notification.key);
            index.and_then(|index| fifo.remove(index)).is_some()
        })
    }

    pub(super) fn back_off(&mut self, notification: &Notification, now: Instant) {
        self.edit(notification, |fifo| {
            if let Some(item) = fifo.front_mut().filter(|item| item.notification.key == notification.key) {
                let backoff = item.retry.map_or(FIRST_BACKOFF, |(_, last)| (last * 2).min(MAX_BACKOFF));
                item.retry = Some((now + backoff, backoff));
            }
        });
    }

    /// The oldest notification of each of the next CronJobs in turn that are not backing off.
    pub(super) fn next(&mut self, at_most: usize, now: Instant) -> Vec<Arc<Notification>> {
        let mut round: Vec<Arc<Notification>> = Vec::new();
        while round.len() < at_most {
            let is_ready = |item: &&Item| {
                item.retry.is_none_or(|(at, _)| at <= now)
                    && !round.iter().any(|it| Arc::ptr_eq(it, &item.notification))
            };
            let pick = |fifo: &mut Fifo| fifo.front().filter(is_ready).map(|item| Arc::clone(&item.notification));
            let Some(next) = self.namespaces.next(|namespace| namespace.next(pick)) else { break };
            round.push(next);
        }
        round
    }

    /// When the first backoff ends.
    pub(super) fn retry_at(&self) -> Option<Instant> {
        let fifos = self.namespaces.entries.values().flat_map(|namespace| namespace.entries.values());
        fifos.filter_map(|fifo| Some(fifo.front()?.retry?.0)).min()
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

    /// What `pick` takes from the next entry that has anything. It must not change the entry's size.
    fn next<R>(&mut self, mut pick: impl FnMut(&mut V) -> Option<R>) -> Option<R> {
        let last = Arc::clone(&self.last_turn);
        let (name, picked) =
            [(Excluded(&*last), Unbounded), (Unbounded, Included(&*last))].into_iter().find_map(|range| {
                self.entries.range_mut::<str, _>(range).find_map(|(name, entry)| Some((Arc::clone(name), pick(entry)?)))
            })?;
        self.last_turn = name;
        Some(picked)
    }

    fn fullest(&self) -> Option<&V> {
        self.entries.get(&self.by_size.last()?.1)
    }
}
