//! The state of shadow mode for one CronJob: its view of the objects, the open comparisons, and the deletions that are
//! expected or unexplained. There is no I/O here, and the time is passed in.
//!
//! Invariants
//! - The view reflects the watch events so far, in their order. Plans never change it.
//! - A difference is reported once: a closed comparison is not opened again, and a kept Job is named once.
//! - Memory is bounded: comparisons by their deadlines, and everything else by the number of the CronJob's Jobs. While
//!   a watch is broken no deadline can pass, so only the view is kept.

use std::sync::Arc;

use super::comparison::{Comparison, WATCH_SKEW};
use super::events::{EventBatch, ReceivedEvent, WatchEvent};
use super::plan::{ON_TIME_WITHIN, ShadowPlan};
use super::view::CronJobView;
use crate::model::{Flavor, Job, Policy, Uid, WallTime, job_name};
use crate::plan::CronJobObject;
use crate::reconcile::{ScheduleState, Settings};

/// How many scheduled times are remembered as not started.
const MAX_REPORTED_MISSING: usize = 8;

/// A finished Job that exceeds the history limits and still exists.
pub(super) struct ExcessJob {
    pub(super) job: Arc<Job>,
    /// Since when this controller would have deleted it.
    pub(super) since: WallTime,
    /// Whether it was reported as kept.
    pub(super) reported: bool,
}

/// An observed deletion of a Job that no plan has matched yet.
pub(super) struct DeletedJob {
    /// The Job as it was before the deletion.
    pub(super) job: Arc<Job>,
    pub(super) received_at: WallTime,
    /// The plan that would have kept the Job, once one has been made.
    pub(super) plan: Option<ShadowPlan>,
}

/// What the shadow actor of one CronJob keeps between reconciles.
pub(super) struct ShadowState {
    pub(super) view: CronJobView,
    pub(super) schedule: ScheduleState,
    /// The next scheduled time for which to open a comparison.
    pub(super) next_due: Option<WallTime>,
    /// Nothing that came due or happened up to this time is compared, because watch events may have been missed.
    pub(super) paused_until: Option<WallTime>,
    /// The newest scheduled time for which a comparison was opened.
    pub(super) opened: Option<WallTime>,
    /// The newest scheduled time whose Job was observed and reported.
    pub(super) started: Option<WallTime>,
    /// The scheduled times that were reported as not started, the newest last.
    pub(super) reported_missing: Vec<WallTime>,
    /// `status.lastScheduleTime` before it last advanced.
    earlier_last: Option<WallTime>,
    pub(super) comparisons: Vec<Comparison>,
    pub(super) excess_jobs: Vec<ExcessJob>,
    pub(super) unmatched_deletions: Vec<DeletedJob>,
    /// Deleted Jobs of another owner that has the CronJob's name.
    pub(super) foreign_deletions: Vec<Arc<Job>>,
    /// Deleted Jobs that a plan also deletes, and that no record has listed yet.
    pub(super) matched_deletions: Vec<Arc<Job>>,
    /// Jobs that were deleted after they had been reported as kept.
    pub(super) late_deletions: Vec<Arc<Job>>,
}

impl ShadowState {
    /// The state before `batch` is applied. `view` comes from the caches, which are already past the batch, so its Job
    /// events are undone, unless the CronJob was in the initial list.
    pub(super) fn begin(view: CronJobView, batch: &EventBatch) -> Self {
        let mut state = Self::on(view);
        let listed = batch.events.iter().any(|received| matches!(received.event, WatchEvent::Listed));
        for received in batch.events.iter().rev().filter(|_| !listed) {
            match &received.event {
                WatchEvent::Job(job) => state.view.remove(&job.uid),
                WatchEvent::JobGone(job) if state.view.owns(job) => state.view.put(job.clone()),
                _ => {}
            }
        }
        state
    }

    fn on(view: CronJobView) -> Self {
        Self {
            view,
            schedule: ScheduleState::default(),
            next_due: None,
            paused_until: None,
            opened: None,
            started: None,
            reported_missing: Vec::new(),
            earlier_last: None,
            comparisons: Vec::new(),
            excess_jobs: Vec::new(),
            unmatched_deletions: Vec::new(),
            foreign_deletions: Vec::new(),
            matched_deletions: Vec::new(),
            late_deletions: Vec::new(),
        }
    }

    /// Applies the events in order. Returns whether they may change the plan.
    pub(super) fn apply_events(&mut self, events: &[ReceivedEvent], settings: Settings) -> bool {
        let mut changed = false;
        for ReceivedEvent { event, at } in events {
            changed |= match event {
                WatchEvent::Listed => true,
                WatchEvent::Gone | WatchEvent::Relisted => false,
                WatchEvent::CronJob { new, .. } => self.on_cronjob(new, settings, *at),
                WatchEvent::Job(job) => self.on_job(job, *at),
                WatchEvent::JobGone(job) => self.on_job_gone(job, *at, settings.flavor),
            };
        }
        changed
    }

    /// Applies events while comparisons are paused. Other events may have been missed, so everything that is still
    /// unreported is discarded.
    pub(super) fn apply_while_paused(&mut self, events: &[ReceivedEvent], settings: Settings) {
        self.apply_events(events, settings);
        self.next_due = None;
        self.comparisons.clear();
        self.excess_jobs.retain(|excess| excess.reported);
        self.unmatched_deletions.clear();
        self.foreign_deletions.clear();
        self.matched_deletions.clear();
        self.late_deletions.clear();
    }

    /// When the schedule was last edited.
    pub(super) fn last_edit(&self) -> Option<WallTime> {
        self.schedule.cutoff().map(|cutoff| cutoff.at)
    }

    fn on_cronjob(&mut self, new: &Arc<CronJobObject>, settings: Settings, at: WallTime) -> bool {
        if new.uid != self.view.cronjob.uid {
            let paused_until = self.paused_until;
            *self = Self { paused_until, ..Self::on(CronJobView { cronjob: new.clone(), jobs: Vec::new() }) };
        }
        let last = self.view.cronjob.status.last_schedule_time;
        if new.status.last_schedule_time > last {
            self.earlier_last = last;
        }
        for version in [&self.view.cronjob, new] {
            self.schedule.follow(version, None, settings.local_zone, at);
        }
        self.view.cronjob = new.clone();
        true
    }

    fn on_job(&mut self, job: &Arc<Job>, received_at: WallTime) -> bool {
        if !self.view.owns(job) {
            let was_ours = self.view.job(&job.uid).is_some();
            self.view.remove(&job.uid);
            return was_ours;
        }
        let old = self.view.job(&job.uid).cloned();
        self.view.put(job.clone());
        match old {
            None => {
                if let Some(due) = self.due_of(job) {
                    self.on_started(due, job, received_at);
                }
                true
            }
            Some(old) => {
                if job.deleting && !old.deleting {
                    self.unmatched_deletions.push(DeletedJob { job: old.clone(), received_at, plan: None });
                }
                !is_same(&old, job)
            }
        }
    }

    fn on_job_gone(&mut self, job: &Arc<Job>, received_at: WallTime, flavor: Flavor) -> bool {
        if !self.view.owns(job) {
            if flavor == Flavor::Kubernetes && job.finish.is_some() {
                self.foreign_deletions.push(job.clone());
            }
            return false;
        }
        let Some(known) = self.view.job(&job.uid).cloned() else { return false };
        self.view.remove(&job.uid);
        if !known.deleting {
            let job = Arc::new(Job { deleting: false, ..Job::clone(job) });
            self.unmatched_deletions.push(DeletedJob { job, received_at, plan: None });
        }
        true
    }

    /// The scheduled time of a Job: from its annotation, or else from the minute in its name. A manually created Job
    /// has neither.
    fn due_of(&self, job: &Job) -> Option<WallTime> {
        let cronjob = &*self.view.cronjob.key.name;
        let named = || {
            let minutes: i64 = job.key.name.strip_prefix(cronjob)?.strip_prefix('-')?.parse().ok()?;
            let at = WallTime::from_timestamp(minutes.checked_mul(60)?, 0)?;
            (job_name(cronjob, at) == *job.key.name).then_some(at)
        };
        job.scheduled_time.or_else(named)
    }

    /// Adds a new Job to the comparison for `due`, and opens one if the run was not expected.
    fn on_started(&mut self, due: WallTime, job: &Arc<Job>, received_at: WallTime) {
        if let Some(comparison) =
            self.comparisons.iter_mut().find(|comparison| comparison.due == due && comparison.seen.is_none())
        {
            return comparison.observe_job(job.clone(), received_at);
        }
        let last = self.view.cronjob.status.last_schedule_time;
        let last = if last >= Some(due) { self.earlier_last } else { last };
        let mut comparison =
            Comparison::new(due, last, ShadowPlan::nothing(self.view.clone(), received_at), received_at);
        comparison.observe_job(job.clone(), received_at);
        self.comparisons.push(comparison);
    }

    /// Opens the comparison for a scheduled time that is planned or has come due.
    pub(super) fn open(&mut self, due: WallTime, plan: ShadowPlan, now: WallTime) {
        self.opened = self.opened.max(Some(due));
        let last = self.view.cronjob.status.last_schedule_time;
        self.comparisons.push(Comparison::new(due, last, plan, now));
    }

    /// Whether a scheduled time needs no new comparison: it has an open one, was already reported, or fell into a
    /// pause.
    pub(super) fn is_covered(&self, due: WallTime) -> bool {
        let closed = self.started.max(self.reported_missing.iter().max().copied()).max(self.paused_until);
        closed >= Some(due) || self.comparisons.iter().any(|comparison| comparison.due == due)
    }

    /// Remembers that the run at `due` was reported as not started.
    pub(super) fn record_missing(&mut self, due: WallTime) {
        if self.reported_missing.len() >= MAX_REPORTED_MISSING {
            self.reported_missing.remove(0);
        }
        self.reported_missing.push(due);
    }

    /// Whether a new plan can still change the result of the comparison at `index`.
    pub(super) fn needs_new_plan(&self, index: usize) -> bool {
        self.comparisons.get(index).is_some_and(|comparison| {
            comparison.is_unmatched() || (comparison.seen.is_none() && !self.is_superseded(comparison.due))
        })
    }

    fn is_superseded(&self, due: WallTime) -> bool {
        self.comparisons.iter().any(|other| other.due > due && !other.is_unmatched())
    }

    /// When the comparison at `index` can be reported.
    pub(super) fn deadline(&self, index: usize) -> WallTime {
        let Some(comparison) = self.comparisons.get(index) else { return WallTime::MAX_UTC };
        let waiting =
            self.comparisons.iter().any(Comparison::is_missing) && !self.reported_missing.contains(&comparison.due);
        comparison.deadline(self.is_superseded(comparison.due), waiting)
    }

    /// The scheduled time of the comparison at `index`, and the view without what the active controller did for that
    /// run.
    pub(super) fn view_for_comparison(&self, index: usize) -> (WallTime, CronJobView) {
        let Some(comparison) = self.comparisons.get(index) else { return (WallTime::MAX_UTC, self.view.clone()) };
        let replaces = self.view.cronjob.spec.policy == Policy::Replace;
        let mut view = if replaces { self.view_with_deleted() } else { self.view.clone() };
        // Undo both the Job of this run and any unplanned Job that may have been started instead of it.
        let others = self.comparisons.iter().filter(|other| comparison.is_missing() && other.is_unmatched());
        for comparison in others.chain([comparison]) {
            view.undo_start(comparison.due, comparison.seen.as_ref().map(|seen| &seen.job.uid), comparison.last);
        }
        (comparison.due, view)
    }

    /// The view with the Jobs put back whose deletion no plan has matched yet.
    pub(super) fn view_with_deleted(&self) -> CronJobView {
        let mut view = self.view.clone();
        self.unmatched_deletions.iter().for_each(|deleted| view.put(deleted.job.clone()));
        view
    }

    pub(super) fn update(&mut self, index: usize, plan: ShadowPlan, now: WallTime) {
        if let Some(comparison) = self.comparisons.get_mut(index) {
            comparison.update(plan, now);
        }
    }

    /// Matches the observed deletions against the Jobs that a planned run replaces.
    pub(super) fn match_replaced_jobs(&mut self) {
        let comparisons = &mut self.comparisons;
        self.unmatched_deletions
            .retain(|deleted| !comparisons.iter_mut().any(|comparison| comparison.match_replaced(&deleted.job.uid)));
    }

    /// Matches the observed deletions against the excess Jobs, and against `plan`, which was made as if the deleted
    /// Jobs still existed.
    pub(super) fn match_deletions(&mut self, plan: &ShadowPlan) {
        for mut deleted in std::mem::take(&mut self.unmatched_deletions) {
            let uid = &deleted.job.uid;
            let excess_index = self.excess_jobs.iter().position(|excess| excess.job.uid == *uid);
            let reported = excess_index.is_some_and(|index| self.excess_jobs.swap_remove(index).reported);
            if reported {
                self.late_deletions.push(deleted.job);
            } else if excess_index.is_some() || plan.deletions().any(|job| job.uid == *uid) {
                self.matched_deletions.push(deleted.job);
            } else {
                deleted.plan = Some(plan.clone());
                self.unmatched_deletions.push(deleted);
            }
        }
    }

    /// Updates the excess Jobs to those that `plan` deletes for the history limits.
    pub(super) fn update_excess_jobs(&mut self, plan: &ShadowPlan, now: WallTime) {
        let earlier = std::mem::take(&mut self.excess_jobs);
        let existing = |uid: &Uid| self.view.job(uid).filter(|job| !job.deleting).cloned();
        let to_delete = plan.history.iter().filter_map(|job| existing(&job.uid));
        let excess = to_delete.map(|job| match earlier.iter().find(|old| old.job.uid == job.uid) {
            Some(ExcessJob { since, reported, .. }) => ExcessJob { job, since: *since, reported: *reported },
            None => ExcessJob { job, since: now, reported: false },
        });
        self.excess_jobs = excess.collect();
    }

    /// Drops the comparisons without a Job whose schedule was edited around the scheduled time. It is unknown which
    /// version of the schedule the active controller saw.
    pub(super) fn drop_edited(&mut self) {
        let Some(last_edit) = self.last_edit() else { return };
        self.comparisons.retain(|comparison| {
            let at_its_time = last_edit + WATCH_SKEW >= comparison.due && last_edit <= comparison.due + ON_TIME_WITHIN;
            !(at_its_time && comparison.seen.is_none() && comparison.plan.start.is_none())
        });
    }
}

/// Whether two versions of a Job are equal in all cached fields except `resourceVersion`.
fn is_same(old: &Job, new: &Job) -> bool {
    *old == Job { resource_version: old.resource_version.clone(), ..new.clone() }
}
