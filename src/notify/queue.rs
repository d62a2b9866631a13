//! The bounded queue of one receiver.
//!
//! Namespaces are served round-robin, and so are the CronJobs within a namespace. The notifications of one CronJob keep
//! their order. A notification stays in the queue while it is being sent. If that fails, only its CronJob backs off.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tokio::time::Instant;

use crate::model::{Kinds, Notification, ObjectKey};

pub(super) const CAPACITY: usize = 20_000;
pub(super) const FIRST_BACKOFF: Duration = Duration::from_secs(1);
pub(super) const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// The notifications of one CronJob, oldest first.
type Fifo = VecDeque<Item>;

struct Item {
    notification: Arc<Notification>,
    expires: Instant,
    /// The order of arrival in the whole queue.
    sequence: u64,
    /// When the next attempt is due, and the length of the current backoff.
    retry: Option<(Instant, Duration)>,
}

#[derive(Default)]
pub(super) struct Queue {
    /// The notifications by namespace and then by CronJob name.
    namespaces: RoundRobin<RoundRobin<Fifo>>,
    pushed: u64,
    /// The keys that `withdraw` has removed, until they are taken.
    withdrawn: Vec<Arc<str>>,
}

impl Queue {
    pub(super) fn len(&self) -> usize {
        self.namespaces.items
    }

    /// Adds a notification. If the queue overflows, this evicts and returns the oldest notification of the fullest
    /// CronJob in the fullest namespace.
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

    /// Returns false if the notification was not in the queue.
    pub(super) fn remove(&mut self, notification: &Notification) -> bool {
        self.edit(notification, |fifo| {
            let index = fifo.iter().position(|item| item.notification.key == notification.key);
            index.and_then(|index| fifo.remove(index)).is_some()
        })
    }

    /// Removes notifications that later ones have replaced. Nothing is lost, so they do not count as dropped.
    pub(super) fn withdraw(&mut self, notifications: &[Arc<Notification>]) {
        for notification in notifications {
            if self.remove(notification) {
                self.settle(notification);
            }
        }
    }

    /// Like [`Self::withdraw`], for a notification that was removed earlier.
    pub(super) fn settle(&mut self, notification: &Notification) {
        self.withdrawn.push(Arc::clone(&notification.key));
    }

    pub(super) fn has_cronjob(&self, key: &ObjectKey) -> bool {
        self.namespaces.entries.get(&key.namespace).is_some_and(|namespace| namespace.entries.contains_key(&key.name))
    }

    pub(super) fn take_withdrawn(&mut self) -> Vec<Arc<str>> {
        std::mem::take(&mut self.withdrawn)
    }

    /// Delays the next attempt of a notification that has failed, with exponential backoff.
    pub(super) fn back_off(&mut self, notification: &Notification, now: Instant) {
        self.edit(notification, |fifo| {
            if let Some(item) = fifo.front_mut().filter(|item| item.notification.key == notification.key) {
                let backoff = item.retry.map_or(FIRST_BACKOFF, |(_, last)| (last * 2).min(MAX_BACKOFF));
                item.retry = Some((now + backoff, backoff));
            }
        });
    }

    /// Keeps the oldest notification of a CronJob, and so the others, from being sent before `until`.
    pub(super) fn hold(&mut self, notification: &Notification, until: Instant) {
        self.edit(notification, |fifo| {
            if let Some(item) = fifo.front_mut() {
                item.retry = Some((until, FIRST_BACKOFF));
            }
        });
    }

    /// The outdated notifications of the CronJob of `notification`, oldest first.
    pub(super) fn outdated_of(
        &self,
        notification: &Notification,
        is_outdated: impl IsOutdated,
    ) -> Vec<Arc<Notification>> {
        let key = &notification.cronjob;
        let namespace = self.namespaces.entries.get(&key.namespace);
        match namespace.and_then(|namespace| namespace.entries.get(&key.name)) {
            Some(fifo) => outdated(fifo, &is_outdated),
            None => Vec::new(),
        }
    }

    pub(super) fn all_outdated(&self, is_outdated: impl IsOutdated) -> Vec<Arc<Notification>> {
        let fifos = self.namespaces.entries.values().flat_map(|namespace| namespace.entries.values());
        fifos.flat_map(|fifo| outdated(fifo, &is_outdated)).collect()
    }

    /// Copies the output of each follow-up into the notification that it follows, if that is still queued. Returns
    /// those follow-ups, which then say nothing new.
    pub(super) fn merge_follow_ups(&mut self) -> Vec<Arc<Notification>> {
        let mut merged = Vec::new();
        for fifo in self.namespaces.entries.values_mut().flat_map(|namespace| namespace.entries.values_mut()) {
            let notifications = fifo.iter().map(|item| &item.notification);
            let follow_ups: Vec<_> = notifications.filter(|it| it.is_follow_up).cloned().collect();
            for follow_up in follow_ups {
                let is_first =
                    |item: &&mut Item| item.notification.id == follow_up.id && !item.notification.is_follow_up;
                if let Some(first) = fifo.iter_mut().find(is_first) {
                    let output = follow_up.termination_message.clone();
                    Arc::make_mut(&mut first.notification).termination_message = output;
                    merged.push(follow_up);
                }
            }
        }
        merged
    }

    /// Returns the oldest notification of up to `at_most` CronJobs, in round-robin order. CronJobs that are backing off
    /// are skipped.
    pub(super) fn next(&mut self, at_most: usize, now: Instant) -> Vec<Arc<Notification>> {
        let mut round: Vec<Arc<Notification>> = Vec::new();
        while round.len() < at_most {
            let is_ready = |item: &&Item| {
                item.retry.is_none_or(|(at, _)| at <= now)
                    && !round.iter().any(|picked| Arc::ptr_eq(picked, &item.notification))
            };
            let pick = |fifo: &mut Fifo| fifo.front().filter(is_ready).map(|item| Arc::clone(&item.notification));
            let Some(next) = self.namespaces.next(|namespace| namespace.next(pick)) else { break };
            round.push(next);
        }
        round
    }

    /// When the earliest backoff ends.
    pub(super) fn retry_at(&self) -> Option<Instant> {
        let fifos = self.namespaces.entries.values().flat_map(|namespace| namespace.entries.values());
        fifos.filter_map(|fifo| Some(fifo.front()?.retry?.0)).min()
    }

    /// All notifications: first the oldest of each namespace, then the second oldest of each, and so on.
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

/// A predicate for whether a notification is outdated, given the kinds that are queued after it for the same CronJob.
pub(super) trait IsOutdated: Fn(&Notification, Kinds) -> bool {}

impl<F: Fn(&Notification, Kinds) -> bool> IsOutdated for F {}

fn outdated(fifo: &Fifo, is_outdated: &impl IsOutdated) -> Vec<Arc<Notification>> {
    // A Kubernetes and a Volcano CronJob can have the same name, and then share a `Fifo`.
    let mut later_by_uid = FxHashMap::default();
    let mut found = Vec::new();
    for Item { notification, .. } in fifo.iter().rev() {
        let later: &mut Kinds = later_by_uid.entry(&notification.uid).or_default();
        if is_outdated(notification, *later) {
            found.push(Arc::clone(notification));
        }
        *later = later.with(notification.kind);
    }
    found.reverse();
    found
}

/// A container that counts the notifications in it.
trait ItemCount: Default {
    fn items(&self) -> usize;
}

impl ItemCount for Fifo {
    fn items(&self) -> usize {
        self.len()
    }
}

impl<V: ItemCount> ItemCount for RoundRobin<V> {
    fn items(&self) -> usize {
        self.items
    }
}

/// A map whose entries are served round-robin, in the order of their names. Empty entries are removed.
#[derive(Default)]
struct RoundRobin<V> {
    entries: BTreeMap<Arc<str>, V>,
    /// The entries ordered by their number of notifications, to find the fullest.
    by_size: BTreeSet<(usize, Arc<str>)>,
    last_served: Arc<str>,
    /// The number of notifications in all entries.
    items: usize,
}

impl<V: ItemCount> RoundRobin<V> {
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

    /// Calls `pick` on the entries in round-robin order, and returns the first `Some`. `pick` must not change the size
    /// of an entry.
    fn next<R>(&mut self, mut pick: impl FnMut(&mut V) -> Option<R>) -> Option<R> {
        let last = Arc::clone(&self.last_served);
        let (name, picked) =
            [(Excluded(&*last), Unbounded), (Unbounded, Included(&*last))].into_iter().find_map(|range| {
                self.entries.range_mut::<str, _>(range).find_map(|(name, entry)| Some((Arc::clone(name), pick(entry)?)))
            })?;
        self.last_served = name;
        Some(picked)
    }

    fn fullest(&self) -> Option<&V> {
        self.entries.get(&self.by_size.last()?.1)
    }
}
