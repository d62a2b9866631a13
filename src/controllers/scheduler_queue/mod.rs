//! The queue in which Jobs wait until their scheduler has room for more Pods (rule `pods-wait-for-scheduler` in
//! `docs/parity.md`). The scheduler's own queue thus stays short for all other Pods of the cluster.
//!
//! A *turn* allows one Job to create some Pods. Each reconcile of a Job holds a [`Visit`], through which it asks for a
//! turn. If there is no room, the reconcile ends, and the Job is enqueued again when its turn comes. `state` decides
//! when that is, `room` estimates what one scheduler can take, and `rotation` orders the waiting Jobs.
//!
//! Invariants
//! - Only a Job's key waits here. It holds no worker and no request.
//! - Nothing is counted for longer than a few seconds, so a missed watch event or a failover needs no repair.
//! - A Job is enqueued only after the lock is released.

mod room;
mod rotation;
mod state;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use self::room::FLOOR_PERIOD;
use self::rotation::Demand;
use self::state::{PodState, State};
use crate::api::scheduler_name;
use crate::cache::PodView;
use crate::clock::Clock;
use crate::cluster::Change;
use crate::model::{BatchJob, ObjectKey, Pod, RequestGroup, WallTime};
use crate::telemetry::JobMetrics;

/// Enqueues a Job in the Job controller of one namespace scope.
type Enqueue = Arc<dyn Fn(ObjectKey) + Send + Sync>;

/// The queue of all schedulers, shared by the Job controllers of all namespace scopes.
pub(super) struct SchedulerQueue {
    state: Mutex<State>,
    /// By namespace, or under `None` for the whole cluster.
    scopes: Mutex<BTreeMap<Option<Arc<str>>, Enqueue>>,
    first_waits: Notify,
    clock: Clock,
    metrics: JobMetrics,
}

impl SchedulerQueue {
    pub(super) fn new(clock: Clock, metrics: JobMetrics) -> Self {
        Self { state: Mutex::default(), scopes: Mutex::default(), first_waits: Notify::new(), clock, metrics }
    }

    pub(super) fn connect(&self, namespace: Option<Arc<str>>, enqueue: impl Fn(ObjectKey) + Send + Sync + 'static) {
        self.scopes.lock().insert(namespace, Arc::new(enqueue));
    }

    /// Begins a reconcile of the Job `key`.
    pub(super) fn visit<'a>(&'a self, key: &'a ObjectKey, group: RequestGroup) -> Visit<'a> {
        Visit { queue: self, key, group, request: Mutex::default() }
    }

    pub(super) fn on_pod(&self, change: &Change<Pod>) {
        let (pod, shown) = match change {
            Change::Applied { new, .. } => (new, state_of(new)),
            Change::Deleted { last } => (last, PodState::Gone),
            _ => return,
        };
        self.change(|state, now| state.on_pod(&pod.uid, shown, now));
    }

    /// Hands out the turns that become due with time alone. It never returns.
    pub(super) async fn run(&self) {
        loop {
            self.first_waits.notified().await;
            while self.state.lock().waiting() > 0 {
                tokio::time::sleep(FLOOR_PERIOD).await;
                self.change(State::advance);
            }
        }
    }

    /// Forgets all Jobs. The next leader reconciles each of them.
    pub(super) fn end_term(&self) {
        self.change(|state, _| *state = State::default());
    }

    /// Applies `change`, and enqueues the Jobs whose turn has come.
    fn change<T>(&self, change: impl FnOnce(&mut State, Instant) -> T) -> T {
        let mut state = self.state.lock();
        let had_waiting = state.waiting() > 0;
        let result = change(&mut state, self.clock.mono());
        let (called, waiting) = (state.take_called(), state.waiting());
        self.metrics.set_jobs_waiting_for_scheduler(waiting);
        drop(state);

        if waiting > 0 && !had_waiting {
            self.first_waits.notify_one();
        }
        for key in called {
            self.enqueue(key);
        }
        result
    }

    fn enqueue(&self, key: ObjectKey) {
        let scopes = self.scopes.lock();
        let scope = scopes.get(&None).or_else(|| scopes.get(&Some(key.namespace.clone()))).cloned();
        drop(scopes);
        if let Some(enqueue) = scope {
            enqueue(key);
        }
    }
}

/// An unschedulable or gated Pod has the condition `PodScheduled`, and no longer waits in the scheduler's active queue.
fn state_of(pod: &Pod) -> PodState {
    if pod.scheduled || pod.condition("PodScheduled").is_some() {
        PodState::Handled
    } else if pod.deleting() {
        PodState::Gone
    } else {
        PodState::Unhandled
    }
}

/// One reconcile's use of the queue. When it is dropped, the Job waits for a turn if it still lacks Pods, and otherwise
/// leaves the queue.
pub(super) struct Visit<'a> {
    queue: &'a SchedulerQueue,
    key: &'a ObjectKey,
    group: RequestGroup,
    request: Mutex<Option<Request>>,
}

/// The Pods that a reconcile has asked for.
struct Request {
    scheduler: Arc<str>,
    wanted: usize,
    allowed: usize,
    created: usize,
    /// The creation time of a Job that has had no turn yet, which keeps its place across a failover.
    unstarted_since: Option<WallTime>,
}

impl Request {
    /// How many Pods wait for another turn. After a failed create there are none, because the Job's backoff applies.
    fn left_over(&self) -> usize {
        if self.created < self.wanted.min(self.allowed) { 0 } else { self.wanted.saturating_sub(self.created) }
    }
}

impl Visit<'_> {
    /// How many of its `wanted` Pods `job` may create now. A reconcile has one turn, however often it asks.
    pub(super) fn allow(&self, job: &BatchJob, wanted: usize) -> usize {
        let mut request = self.request.lock();
        if request.is_none() {
            let Some(scheduler) = scheduler_name(&job.spec.template.json) else { return wanted };
            let demand = Demand { group: self.group, pods: wanted, is_first: job.status.uncounted.is_none() };
            let allowed = self.queue.change(|state, now| state.take_turn(self.key, &scheduler, demand, now));
            let awaits_first_turn = allowed == 0 && demand.is_first;
            let unstarted_since = job.creation_time.filter(|_| awaits_first_turn);
            *request = Some(Request { scheduler, wanted, allowed, created: 0, unstarted_since });
        }
        let Some(request) = &mut *request else { return wanted };
        request.wanted = wanted;
        request.allowed.min(wanted)
    }

    /// Counts a Pod that the API server has returned. The watch may have shown it already.
    pub(super) fn on_created(&self, pod: &Pod, cache: &PodView) {
        let mut request = self.request.lock();
        let Some(request) = &mut *request else { return };
        request.created += 1;
        self.queue.change(|state, now| {
            state.on_created(self.key, &pod.uid, now);
            // The cache is read under the lock, so that the watch event of any later version finds the Pod counted.
            if let Some(cached) = cache.get(&pod.key).filter(|cached| cached.uid == pod.uid) {
                state.on_pod(&pod.uid, state_of(&cached), now);
            }
        });
    }

    /// Whether the Job has been allowed to create Pods.
    pub(super) fn has_turn(&self) -> bool {
        self.request.lock().as_ref().is_some_and(|request| request.allowed > 0)
    }

    /// Whether the Job has been given no Pod, and will wait for a turn.
    pub(super) fn is_turned_away(&self) -> bool {
        self.request.lock().as_ref().is_some_and(|request| request.allowed == 0)
    }

    /// Whether the Job will wait for a turn.
    pub(super) fn lacks_pods(&self) -> bool {
        self.request.lock().as_ref().is_some_and(|request| request.left_over() > 0)
    }
}

impl Drop for Visit<'_> {
    fn drop(&mut self) {
        let request = self.request.get_mut().take();
        self.queue.change(|state, now| {
            let Some(request) = request else { return state.leave(self.key, now) };
            if request.allowed > 0 {
                state.leave(self.key, now);
            }
            if request.left_over() > 0 {
                let since = request.unstarted_since.unwrap_or_else(|| self.queue.clock.wall());
                let is_first = request.unstarted_since.is_some();
                let demand = Demand { group: self.group, pods: request.left_over(), is_first };
                state.wait(self.key, &request.scheduler, demand, since, now);
            }
        });
    }
}
