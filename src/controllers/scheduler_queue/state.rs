//! Which Jobs wait, which have a turn, and which of their Pods a scheduler has yet to handle. It does no I/O and reads
//! no clock. Every change ends by handing out the turns for which there is room.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tokio::time::Instant;

use super::room::{Room, STALLED_AFTER};
use super::rotation::{Demand, Rotation, WaitingJob};
use crate::model::{ByGroup, ObjectKey, RequestGroup, Uid, WallTime};

/// How long an unhandled Pod counts. Pods that their scheduler never handles thus slow the others only briefly.
const COUNTED_FOR: Duration = Duration::from_secs(10);
/// A Pod that is unhandled this long after its turn began is *overdue*. Until then, the watch may only be late, and
/// nothing but the floor keeps the scheduler busy at the start of a burst.
const OVERDUE_AFTER: Duration = Duration::from_secs(3);
/// With this many stalled turns in a namespace, its groups that have one get no more. Behind a webhook that hangs, its
/// Jobs would otherwise collect turns, and flood the scheduler afterwards. The client sends no more creates than this
/// to such a webhook.
const MOST_STALLED: usize = 4;
/// With this many stalled turns in all, the same holds in every namespace. Behind a busy API server, hundreds of
/// namespaces would otherwise collect four each, and flood the scheduler together.
const MOST_STALLED_IN_ALL: usize = 128;

/// What the watch shows of a Pod.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PodState {
    Unhandled,
    Handled,
    Gone,
}

#[derive(Default)]
pub(super) struct State {
    /// By `schedulerName`.
    schedulers: BTreeMap<Arc<str>, Scheduler>,
    /// The scheduler of each Job that waits or has a turn.
    jobs: FxHashMap<ObjectKey, Arc<str>>,
    pods: FxHashMap<Uid, UnhandledPod>,
    /// When each Pod stops counting, oldest first. Most have left `pods` by then.
    expiries: VecDeque<(Instant, Uid)>,
    /// The Jobs whose turn has come since [`Self::take_called`].
    called: Vec<ObjectKey>,
    /// The number of Jobs in `jobs` that have a turn.
    turns: usize,
    next_sweep: Option<Instant>,
}

#[derive(Default)]
struct Scheduler {
    room: Room,
    rotation: Rotation,
    tickets: FxHashMap<ObjectKey, WaitingJob>,
    turns: FxHashMap<ObjectKey, SchedulerTurn>,
    /// Ordered by when their turns began.
    unhandled_pods: BTreeSet<(Instant, Uid)>,
}

struct SchedulerTurn {
    group: RequestGroup,
    began: Instant,
    /// The Pods that the Job may still create.
    pods: usize,
    /// What the floor was charged besides those. It is returned if the turn creates no Pod.
    start_cost: usize,
}

struct UnhandledPod {
    scheduler: Arc<str>,
    turn_began: Instant,
    /// Whether the watch has shown the Pod.
    is_seen: bool,
}

/// The turns of one scheduler, summed up at one time.
struct Load {
    /// The Pods that are unhandled, or whose turn is not stalled.
    counted: usize,
    stalled_turns: FxHashMap<Arc<str>, ByGroup<usize>>,
    all_stalled_turns: usize,
}

impl Load {
    /// A group without a stalled turn is always served. Behind a busy API server, a namespace's time-sensitive Jobs
    /// would otherwise wait until the Pods of its other Jobs exist.
    fn serves(&self, namespace: &str, group: RequestGroup) -> bool {
        let Some(stalled) = self.stalled_turns.get(namespace) else { return true };
        let has_room = stalled.values().sum::<usize>() < MOST_STALLED && self.all_stalled_turns < MOST_STALLED_IN_ALL;
        has_room || stalled[group] == 0
    }
}

impl State {
    /// The number of Jobs that wait for a turn.
    pub(super) fn waiting(&self) -> usize {
        self.jobs.len() - self.turns
    }

    pub(super) fn take_called(&mut self) -> Vec<ObjectKey> {
        std::mem::take(&mut self.called)
    }

    /// Returns the number of Pods in the Job's turn, or 0 if it has none. A Job that does not wait yet gets a turn at
    /// once if there is room. A turn lasts until the Job [leaves](Self::leave).
    pub(super) fn take_turn(&mut self, key: &ObjectKey, name: &Arc<str>, demand: Demand, now: Instant) -> usize {
        // The Job may have been recreated with another template.
        if self.jobs.get(key).is_some_and(|known| known != name) {
            self.leave(key, now);
        }
        self.call_jobs(name, now);
        let scheduler = self.schedulers.entry(name.clone()).or_default();
        if self.jobs.contains_key(key) {
            return scheduler.turns.get(key).map_or(0, |turn| turn.pods);
        }
        let load = scheduler.load(now);
        let pods = scheduler.room.for_next_turn(load.counted, now).min(demand.pods);
        if pods == 0 || !load.serves(&key.namespace, demand.group) {
            return 0;
        }
        scheduler.begin_turn(key, Demand { pods, ..demand }, now);
        self.jobs.insert(key.clone(), name.clone());
        self.turns += 1;
        pods
    }

    /// Makes the Job wait for a turn. If it does so already, or its turn has come, it keeps its place.
    pub(super) fn wait(&mut self, key: &ObjectKey, name: &Arc<str>, demand: Demand, since: WallTime, now: Instant) {
        if self.jobs.contains_key(key) {
            return;
        }
        let scheduler = self.schedulers.entry(name.clone()).or_default();
        scheduler.tickets.insert(key.clone(), scheduler.rotation.push(key, demand, since));
        self.jobs.insert(key.clone(), name.clone());
        self.call_jobs(name, now);
    }

    /// Ends the Job's wait or its turn.
    pub(super) fn leave(&mut self, key: &ObjectKey, now: Instant) {
        let Some(name) = self.jobs.remove(key) else { return };
        let Some(scheduler) = self.schedulers.get_mut(&name) else { return };
        if let Some(ticket) = scheduler.tickets.remove(key) {
            scheduler.rotation.remove(key, ticket);
        }
        if let Some(turn) = scheduler.turns.remove(key) {
            scheduler.room.on_unused(turn.pods + turn.start_cost);
            self.turns -= 1;
        }
        self.call_jobs(&name, now);
    }

    /// Counts a new Pod in place of one of its Job's turn.
    pub(super) fn on_created(&mut self, job: &ObjectKey, pod: &Uid, now: Instant) {
        let Some(name) = self.jobs.get(job) else { return };
        let Some(scheduler) = self.schedulers.get_mut(name) else { return };
        let Some(turn) = scheduler.turns.get_mut(job) else { return };
        turn.pods = turn.pods.saturating_sub(1);
        turn.start_cost = 0;
        if let Entry::Vacant(entry) = self.pods.entry(pod.clone()) {
            entry.insert(UnhandledPod { scheduler: name.clone(), turn_began: turn.began, is_seen: false });
            scheduler.unhandled_pods.insert((turn.began, pod.clone()));
        }
        self.expiries.push_back((now + COUNTED_FOR, pod.clone()));
    }

    pub(super) fn on_pod(&mut self, uid: &Uid, shown: PodState, now: Instant) {
        let Some(pod) = self.pods.get_mut(uid) else { return };
        let name = pod.scheduler.clone();
        let Some(scheduler) = self.schedulers.get_mut(&name) else { return };
        if !pod.is_seen {
            pod.is_seen = true;
            scheduler.room.on_seen(now.saturating_duration_since(pod.turn_began));
        }
        if shown == PodState::Handled {
            scheduler.room.on_handled(now);
        }
        if shown != PodState::Unhandled {
            self.forget_pod(uid);
            self.call_jobs(&name, now);
        }
    }

    /// Hands out the turns for which time alone has made room.
    pub(super) fn advance(&mut self, now: Instant) {
        let busy = self.schedulers.iter().filter(|(_, scheduler)| !scheduler.rotation.is_empty());
        for name in Vec::from_iter(busy.map(|(name, _)| name.clone())) {
            self.call_jobs(&name, now);
        }
    }

    fn call_jobs(&mut self, name: &str, now: Instant) {
        self.expire(now);
        let Some(scheduler) = self.schedulers.get_mut(name).filter(|found| !found.rotation.is_empty()) else { return };
        let mut load = scheduler.load(now);
        loop {
            let most_pods = scheduler.room.for_next_turn(load.counted, now);
            if most_pods == 0 {
                return;
            }
            let Some((key, demand)) = scheduler.rotation.pop(most_pods, |name, group| load.serves(name, group)) else {
                return;
            };
            scheduler.tickets.remove(&key);
            scheduler.begin_turn(&key, demand, now);
            load.counted += demand.pods;
            self.turns += 1;
            self.called.push(key);
        }
    }

    /// Stops counting old Pods, and from time to time forgets the schedulers and namespaces that are idle.
    fn expire(&mut self, now: Instant) {
        while self.expiries.front().is_some_and(|(at, _)| *at <= now) {
            if let Some((_, uid)) = self.expiries.pop_front() {
                self.forget_pod(&uid);
            }
        }
        if self.next_sweep <= Some(now) {
            self.next_sweep = Some(now + COUNTED_FOR);
            self.schedulers.values_mut().for_each(|scheduler| scheduler.rotation.forget_idle_namespaces());
            self.schedulers.retain(|_, scheduler| !scheduler.is_idle(now));
        }
    }

    fn forget_pod(&mut self, uid: &Uid) {
        let Some(pod) = self.pods.remove(uid) else { return };
        if let Some(scheduler) = self.schedulers.get_mut(&pod.scheduler) {
            scheduler.unhandled_pods.remove(&(pod.turn_began, uid.clone()));
        }
    }

    #[cfg(test)]
    pub(super) fn remembered(&self) -> usize {
        self.schedulers.len() + self.jobs.len() + self.pods.len() + self.expiries.len()
    }
}

impl Scheduler {
    fn load(&self, now: Instant) -> Load {
        let mut load =
            Load { counted: self.unhandled_pods.len(), stalled_turns: FxHashMap::default(), all_stalled_turns: 0 };
        for (key, turn) in self.turns.iter().filter(|(_, turn)| turn.pods > 0) {
            if now < turn.began + STALLED_AFTER {
                load.counted += turn.pods;
            } else {
                load.stalled_turns.entry(key.namespace.clone()).or_default()[turn.group] += 1;
                load.all_stalled_turns += 1;
            }
        }
        load
    }

    fn has_overdue_pod(&self, now: Instant) -> bool {
        self.unhandled_pods.first().is_some_and(|(turn_began, _)| *turn_began + OVERDUE_AFTER <= now)
    }

    fn begin_turn(&mut self, key: &ObjectKey, demand: Demand, now: Instant) {
        // The built-in controller needs two requests to start a Job. Without this cost, a scheduler that is behind
        // would get twice as many Jobs from us.
        let start_cost = usize::from(demand.is_first && self.has_overdue_pod(now));
        self.room.on_turn(demand.pods + start_cost, now);
        self.turns
            .insert(key.clone(), SchedulerTurn { group: demand.group, began: now, pods: demand.pods, start_cost });
    }

    fn is_idle(&self, now: Instant) -> bool {
        self.tickets.is_empty() && self.turns.is_empty() && self.unhandled_pods.is_empty() && self.room.is_at_rest(now)
    }
}
