//! Paces the first history of each healthy, observed CronJob.
//!
//! After an install, thousands of these writes are due at once. The write of an observed CronJob may wait in the
//! client's queue for only a second, so most of them would be withdrawn and repeated many times. Instead a reconcile
//! needs a [`HistoryPermit`] before it judges the write gate. Without one the CronJob sleeps, and is enqueued when it has one.
//!
//! Namespaces get turns in rotation, and their CronJobs in the order of their names. So a CronJob that finds its gate
//! closed keeps its place.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::first_lists::FirstListsWait;
use crate::clock::Clock;
use crate::model::ObjectKey;
use crate::monitor::FirstLists;

/// The time between two turns, for 25 writes a second.
const INTERVAL: Duration = Duration::from_millis(40);
/// How many namespaces may have a turn at once. A webhook that hangs for fewer does not hold up the others.
const MOST_NAMESPACES: usize = 6;
/// How many further turns those namespaces share, so that a single large one is not limited to one write at a time.
const MOST_FURTHER_TURNS: usize = 2;
/// How often to look for a turn that has ended or was not used.
const CHECK_EVERY: Duration = Duration::from_millis(10);

/// Limits the turns of all controllers and namespaces together.
pub(in crate::controllers) struct HistoryPace {
    clock: Clock,
    state: Mutex<PaceState>,
}

struct PaceState {
    next_turn_at: Instant,
    /// The namespace of each turn that has not ended.
    taken: Vec<Arc<str>>,
}

impl PaceState {
    fn has_room_for(&self, namespace: &Arc<str>) -> bool {
        let namespaces = BTreeSet::from_iter(&self.taken);
        if namespaces.contains(namespace) {
            self.taken.len() - namespaces.len() < MOST_FURTHER_TURNS
        } else {
            namespaces.len() < MOST_NAMESPACES
        }
    }
}

/// Permits one reconcile to write a first history. It ends when it is dropped.
pub(in crate::controllers::cronjob) struct HistoryPermit {
    pace: Arc<HistoryPace>,
    namespace: Arc<str>,
    /// A turn without a write does not count against the rate.
    is_used: bool,
}

impl HistoryPace {
    pub(in crate::controllers) fn new(clock: Clock) -> Self {
        Self { state: Mutex::new(PaceState { next_turn_at: clock.mono(), taken: Vec::new() }), clock }
    }

    fn try_take(self: &Arc<Self>, namespace: &Arc<str>) -> Option<Box<HistoryPermit>> {
        let (mut state, now) = (self.state.lock(), self.clock.mono());
        if now < state.next_turn_at || !state.has_room_for(namespace) {
            return None;
        }
        state.next_turn_at = now + INTERVAL;
        state.taken.push(namespace.clone());
        Some(Box::new(HistoryPermit { pace: self.clone(), namespace: namespace.clone(), is_used: false }))
    }

    fn next_check(&self) -> Instant {
        let (next_turn_at, now) = (self.state.lock().next_turn_at, self.clock.mono());
        let soon = now + CHECK_EVERY;
        if next_turn_at > now { next_turn_at.min(soon) } else { soon }
    }
}

impl HistoryPermit {
    pub(in crate::controllers::cronjob) fn on_write(&mut self) {
        self.is_used = true;
    }
}

impl Drop for HistoryPermit {
    fn drop(&mut self) {
        let mut state = self.pace.state.lock();
        if let Some(index) = state.taken.iter().position(|taken| *taken == self.namespace) {
            state.taken.swap_remove(index);
        }
        if !self.is_used
            && let Some(earlier) = state.next_turn_at.checked_sub(INTERVAL)
        {
            state.next_turn_at = earlier;
        }
    }
}

/// The CronJobs of one controller that wait for a turn.
pub(in crate::controllers::cronjob) struct FirstHistories {
    pace: Arc<HistoryPace>,
    first_lists: Arc<FirstListsWait>,
    queue: Mutex<Queue>,
    has_sleepers: Notify,
}

#[derive(Default)]
struct Queue {
    /// The names by namespace. A CronJob is not among them while it is reconciled.
    sleeping: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// The namespace that got the last turn.
    last_served: Arc<str>,
    /// The turns of the CronJobs that are enqueued.
    granted: BTreeMap<ObjectKey, Box<HistoryPermit>>,
}

impl Queue {
    fn remove_sleeper(&mut self, cronjob: &ObjectKey) {
        let Some(names) = self.sleeping.get_mut(&cronjob.namespace) else { return };
        names.remove(&cronjob.name);
        if names.is_empty() {
            self.sleeping.remove(&cronjob.namespace);
        }
    }

    /// Gives a turn to the next CronJob, if one is free.
    fn grant(&mut self, pace: &Arc<HistoryPace>) -> Option<ObjectKey> {
        let from_last = self.sleeping.range(self.last_served.clone()..);
        let later = from_last.filter(|(namespace, _)| **namespace != self.last_served);
        // Each namespace that is passed over has a turn, so one more than may have one is enough.
        let mut candidates = later.chain(&self.sleeping).take(MOST_NAMESPACES + 1);
        let (cronjob, turn) = candidates.find_map(|(namespace, names)| {
            let cronjob = ObjectKey::new(namespace.clone(), names.first()?.clone());
            Some((cronjob, pace.try_take(namespace)?))
        })?;
        self.remove_sleeper(&cronjob);
        self.last_served = cronjob.namespace.clone();
        self.granted.insert(cronjob.clone(), turn);
        Some(cronjob)
    }
}

impl FirstHistories {
    pub(super) fn new(pace: Arc<HistoryPace>, first_lists: Arc<FirstListsWait>) -> Self {
        Self { pace, first_lists, queue: Mutex::default(), has_sleepers: Notify::new() }
    }

    /// Returns the turn of `cronjob`, if it has been granted one.
    pub(in crate::controllers::cronjob) fn on_reconcile(&self, cronjob: &ObjectKey) -> Option<Box<HistoryPermit>> {
        let mut queue = self.queue.lock();
        queue.remove_sleeper(cronjob);
        queue.granted.remove(cronjob)
    }

    /// Returns a turn if one is free and no other CronJob waits. Otherwise `cronjob` is enqueued when it has one.
    pub(in crate::controllers::cronjob) fn take_turn_or_sleep(
        &self,
        cronjob: &ObjectKey,
    ) -> Option<Box<HistoryPermit>> {
        let has_begun = self.first_lists.stage() == FirstLists::Over;
        let mut queue = self.queue.lock();
        if has_begun
            && queue.sleeping.is_empty()
            && let Some(turn) = self.pace.try_take(&cronjob.namespace)
        {
            return Some(turn);
        }
        queue.sleeping.entry(cronjob.namespace.clone()).or_default().insert(cronjob.name.clone());
        self.has_sleepers.notify_one();
        None
    }

    pub(in crate::controllers::cronjob) fn is_sleeping(&self, cronjob: &ObjectKey) -> bool {
        self.queue.lock().sleeping.get(&cronjob.namespace).is_some_and(|names| names.contains(&cronjob.name))
    }

    /// Grants turns, and passes their CronJobs to `enqueue`. Never returns.
    pub(super) async fn run(&self, enqueue: impl Fn(&ObjectKey)) {
        loop {
            self.has_sleepers.notified().await;
            self.first_lists.until_over().await;
            while !self.queue.lock().sleeping.is_empty() {
                let granted = self.queue.lock().grant(&self.pace);
                granted.iter().for_each(&enqueue);
                sleep_until(self.pace.next_check()).await;
            }
        }
    }

    pub(super) fn end_term(&self) {
        *self.queue.lock() = Queue::default();
    }
}
