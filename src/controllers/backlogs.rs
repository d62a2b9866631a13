//! The backlog of each CronJob: the reconciles of its Jobs that the Job controller has queued or is running.
//!
//! The Job controller holds a [`PendingReconcile`] for each of them. If the next run of a CronJob waits for its backlog
//! (rule `own-backlog-first` in `docs/parity.md`), the CronJob is enqueued when those reconciles are done.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, MutexGuard};
use rustc_hash::FxBuildHasher;

use crate::model::{Job, ObjectKey, RequestGroup, WallTime};

/// What the Job controller and its backlogs need from the controller of `batch/v1` CronJobs.
pub(super) trait Scheduler: Send + Sync {
    /// The CronJob of `job`, if this process starts its runs.
    fn cronjob_of(&self, job: &Job) -> Option<ObjectKey>;

    /// The group of the requests for `job` and its Pods.
    fn group_of(&self, job: &Job) -> RequestGroup;

    fn enqueue(&self, cronjob: &ObjectKey);
}

/// The backlogs of all CronJobs in one namespace scope, shared by the CronJob controller and the Job controller.
#[derive(Default)]
pub(super) struct Backlogs {
    scheduler: OnceLock<Box<dyn Scheduler>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// A CronJob without a backlog has no entry.
    by_cronjob: HashMap<ObjectKey, Backlog, FxBuildHasher>,
    /// How many reconciles have been added so far. It numbers the entries.
    added: u64,
}

#[derive(Default)]
struct Backlog {
    reconciles: BTreeSet<Entry>,
    /// A run waits for the reconciles that were queued before this time.
    awaited: Option<WallTime>,
}

/// When a reconcile was queued, and a number that makes it unique.
type Entry = (WallTime, u64);

/// One reconcile of a Job. It leaves the backlog when it is dropped.
pub(super) struct PendingReconcile {
    backlogs: Arc<Backlogs>,
    cronjob: ObjectKey,
    entry: Entry,
}

impl Backlog {
    fn oldest(&self) -> Option<WallTime> {
        self.reconciles.first().map(|(queued, _)| *queued)
    }

    fn has_any_before(&self, time: WallTime) -> bool {
        self.oldest().is_some_and(|oldest| oldest < time)
    }
}

impl Backlogs {
    pub(super) fn connect(&self, scheduler: impl Scheduler + 'static) {
        self.scheduler.get_or_init(|| Box::new(scheduler));
    }

    /// See [`Scheduler::group_of`].
    pub(super) fn group_of(&self, job: &Job) -> RequestGroup {
        self.scheduler.get().map_or(RequestGroup::Other, |scheduler| scheduler.group_of(job))
    }

    /// Adds a reconcile of `job` to the backlog of its CronJob. Returns `None` if this process runs no such CronJob.
    pub(super) fn add(self: &Arc<Self>, job: &Job, now: WallTime) -> Option<Box<PendingReconcile>> {
        let cronjob = self.scheduler.get()?.cronjob_of(job)?;
        let mut state = self.lock();
        state.added += 1;
        let entry = (now, state.added);
        state.by_cronjob.entry(cronjob.clone()).or_default().reconciles.insert(entry);
        Some(Box::new(PendingReconcile { backlogs: self.clone(), cronjob, entry }))
    }

    /// When the oldest reconcile in the backlog was queued.
    pub(super) fn since(&self, cronjob: &ObjectKey) -> Option<WallTime> {
        self.lock().by_cronjob.get(cronjob)?.oldest()
    }

    /// Enqueues the CronJob once the reconciles that were queued before `time` are done, or at once if there are none.
    pub(super) fn enqueue_when_done(&self, cronjob: &ObjectKey, time: WallTime) {
        if let Some(backlog) = self.lock().by_cronjob.get_mut(cronjob)
            && backlog.has_any_before(time)
        {
            backlog.awaited = Some(time);
            return;
        }
        self.enqueue(cronjob);
    }

    /// Removes a reconcile, and returns whether it was the last one that a run was waiting for.
    fn remove(&self, cronjob: &ObjectKey, entry: Entry) -> bool {
        let mut state = self.lock();
        let Some(backlog) = state.by_cronjob.get_mut(cronjob) else { return false };
        backlog.reconciles.remove(&entry);
        let ends_wait = backlog.awaited.is_some_and(|time| !backlog.has_any_before(time));
        if ends_wait {
            backlog.awaited = None;
        }
        if backlog.reconciles.is_empty() {
            state.by_cronjob.remove(cronjob);
        }
        ends_wait
    }

    fn enqueue(&self, cronjob: &ObjectKey) {
        if let Some(scheduler) = self.scheduler.get() {
            scheduler.enqueue(cronjob);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl Drop for PendingReconcile {
    fn drop(&mut self) {
        if self.backlogs.remove(&self.cronjob, self.entry) {
            self.backlogs.enqueue(&self.cronjob);
        }
    }
}
