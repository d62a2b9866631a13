//! The comparison for one scheduled time: what this controller would have done, and what the active controller did.
//!
//! Invariants
//! - The active controller may have decided on any state between just before the scheduled time and its action. So an
//!   observed Job agrees if any plan of the comparison started the run. The absence of a Job agrees if the last plan
//!   starts nothing.
//! - Plans are made on a state that leaves out what the active controller did for this scheduled time.

use std::sync::Arc;

use chrono::TimeDelta;

use super::plan::ShadowPlan;
use crate::model::{Job, Uid, WallTime};

/// An action of the active controller counts as late if it comes more than this long after the planned time.
pub(super) const LATE_AFTER: TimeDelta = TimeDelta::seconds(30);

/// How long to wait for the Job of a planned run before reporting it as not started, unless the next run comes due.
pub(super) const MISSING_AFTER: TimeDelta = TimeDelta::minutes(5);

/// The assumed maximum lag between the CronJob watch and the Job watch. An apparent difference is held back this long,
/// because the other watch may still explain it.
pub(super) const WATCH_SKEW: TimeDelta = TimeDelta::seconds(2);

/// The planned and the observed actions for one scheduled time of one CronJob.
pub(super) struct Comparison {
    pub(super) due: WallTime,
    /// `status.lastScheduleTime` before the active controller acted on this scheduled time.
    pub(super) last: Option<WallTime>,
    /// The latest plan.
    pub(super) plan: ShadowPlan,
    /// Since when the plans have had this result. It is never before `due`.
    pub(super) since: WallTime,
    /// The latest plan that starts the run, and the time of the first such plan.
    pub(super) starting: Option<(ShadowPlan, WallTime)>,
    /// The Job that the active controller created for this scheduled time.
    pub(super) seen: Option<CreatedJob>,
    /// The active Jobs that the plan deletes before it starts the run, and that still exist.
    pub(super) to_replace: Vec<Arc<Job>>,
    /// The Jobs from `to_replace` whose deletion has been observed.
    pub(super) replaced: Vec<Arc<Job>>,
}

/// A Job that the active controller has created.
#[derive(Clone)]
pub(super) struct CreatedJob {
    pub(super) job: Arc<Job>,
    /// Its `creationTimestamp`.
    pub(super) at: WallTime,
    /// When the watch delivered it.
    pub(super) received_at: WallTime,
}

impl Comparison {
    pub(super) fn new(due: WallTime, last: Option<WallTime>, plan: ShadowPlan, now: WallTime) -> Self {
        let since = now.max(due);
        let mut comparison = Self {
            due,
            last,
            plan: plan.clone(),
            since,
            starting: None,
            seen: None,
            to_replace: Vec::new(),
            replaced: Vec::new(),
        };
        comparison.set_plan(plan, since);
        comparison
    }

    /// Whether the latest plan starts the run.
    pub(super) fn is_planned(&self) -> bool {
        self.plan.start == Some(self.due)
    }

    /// Whether the latest plan starts the run, but no Job has been observed.
    pub(super) fn is_missing(&self) -> bool {
        self.seen.is_none() && self.is_planned()
    }

    /// Whether a Job was observed although no plan has started the run.
    pub(super) fn is_unmatched(&self) -> bool {
        self.seen.is_some() && self.starting.is_none()
    }

    /// Replaces the plan after the state has changed for another reason than the run itself.
    pub(super) fn update(&mut self, mut plan: ShadowPlan, now: WallTime) {
        // Only the first plan could read from the API server, so this hint is carried over.
        plan.hints.live_copy |= self.plan.hints.live_copy;
        if plan.starts_as(&self.plan) {
            // The decision is unchanged, though the Jobs to replace may differ.
            let since = self.since;
            return self.set_plan(plan, since);
        }
        self.set_plan(plan, now.max(self.due));
    }

    fn set_plan(&mut self, plan: ShadowPlan, since: WallTime) {
        self.since = since;
        if plan.start == Some(self.due) {
            let begun = self.starting.as_ref().map_or(since, |(_, begun)| *begun);
            let left = |job: &&Arc<Job>| !self.replaced.iter().any(|deleted| deleted.uid == job.uid);
            self.to_replace = plan.replaced.iter().filter(left).cloned().collect();
            self.starting = Some((plan.clone(), begun));
        }
        self.plan = plan;
    }

    /// Records the Job that the active controller created for this scheduled time.
    pub(super) fn observe_job(&mut self, job: Arc<Job>, received_at: WallTime) {
        let at = job.creation_time.unwrap_or(received_at);
        self.seen = Some(CreatedJob { job, at, received_at });
    }

    /// Matches an observed deletion against the Jobs that the plan replaces. Returns whether it is one of them.
    pub(super) fn match_replaced(&mut self, uid: &Uid) -> bool {
        let Some(index) = self.to_replace.iter().position(|job| job.uid == *uid) else { return false };
        self.replaced.push(self.to_replace.swap_remove(index));
        true
    }

    /// When the comparison can be reported. `superseded` means that a later scheduled time has come. `waiting` means
    /// that another comparison still lacks its Job, and may claim the one observed here.
    pub(super) fn deadline(&self, superseded: bool, waiting: bool) -> WallTime {
        match &self.seen {
            Some(_) if self.starting.is_some() && self.to_replace.is_empty() => self.due.min(self.since),
            Some(seen) if self.starting.is_some() => seen.received_at.max(self.since) + LATE_AFTER,
            Some(seen) if waiting => seen.received_at + MISSING_AFTER,
            Some(seen) => seen.received_at + WATCH_SKEW,
            None if self.is_planned() && !superseded => self.since + MISSING_AFTER,
            None if self.is_planned() => self.since + LATE_AFTER,
            None => self.due + LATE_AFTER,
        }
    }
}
