//! Answers the questions of a reconcile about causes, observed runs and notifications, with the logic of the commands.

use std::fmt;
use std::sync::Arc;

use super::shared::Shared;
use crate::api::history_size;
use crate::model::{
    Diagnosis, FailureKind, FinishedRun, History, Job, JobResult, Kinds, NotificationKind, WallTime, seconds_between,
};
use crate::notify::Route;
use crate::plan::{Calendar, CronJobObject, PREFIX, Plan};
use crate::query::{AsOf, Controller, CronJobRecord, Evidence, STUCK_AFTER, Subject, Watch};
use crate::reconcile::{Review, Witness};

impl Shared {
    pub(super) fn route(&self, cronjob: &CronJobObject) -> Route {
        self.options.notifier.route(&cronjob.key.namespace, cronjob.subscription())
    }

    /// `cronjob` with its Jobs, the recently deleted ones that had finished, and what their Pods show.
    pub(super) fn subject(&self, cronjob: CronJobObject, calendar: Option<Arc<Calendar>>) -> (Subject, Evidence) {
        let mut jobs = self.jobs.store.children(&cronjob.uid);
        jobs.extend(
            self.jobs.deleted_of(&cronjob.uid).into_iter().map(|(job, _)| job).filter(|job| job.finish.is_some()),
        );
        let evidence =
            self.pods.evidence(Some(&cronjob.uid), jobs.iter().filter(|job| !job.succeeded).map(|job| &**job));
        let controller = if self.runs(&cronjob) { Controller::Ours } else { Controller::Other };
        let neighbours = self.neighbours(&cronjob);
        let cronjob = Arc::new(CronJobRecord::of(self.settings.flavor, cronjob, controller));
        (Subject { cronjob, jobs: Some(jobs), calendar, leader: None, neighbours }, evidence)
    }

    pub(super) fn as_of(&self, now: WallTime) -> AsOf {
        AsOf { now, local: self.settings.local_zone }
    }

    fn storable(&self, cause: Diagnosis) -> Arc<Diagnosis> {
        let termination_message = cause.termination_message.clone().filter(|_| self.options.termination_messages);
        Arc::new(Diagnosis { termination_message, ..cause })
    }
}

impl Witness for Shared {
    fn complete(&self, run: FinishedRun, job: &Job) -> FinishedRun {
        let known = self.jobs.find(job);
        let findings = known.map(|job| self.pods.evidence(None, [&*job]).findings(&job)).unwrap_or_default();
        let cause = match run.result {
            JobResult::Succeeded => None,
            // The watch of Jobs may be behind the response that showed the failure.
            JobResult::Failed => findings.cause.or(Some(FailureKind::JobFailed.into())),
            _ => findings.cause,
        };
        let start_s = seconds_between(job.creation_time, findings.started);
        FinishedRun { cause: cause.map(|cause| self.storable(cause)), start_s, ..run }
    }

    fn review(&self, plan: &Plan, history: &History, current: &dyn Fn() -> CronJobObject, now: WallTime) -> Review {
        let cronjob = plan.cronjob();
        let (is_observed, all_blocks) = (!self.runs(cronjob), self.wanted(cronjob).contains(NotificationKind::Stuck));
        let may_be_stuck = || {
            let jobs = self.jobs.store.children(&cronjob.uid);
            history.stuck.is_some() || jobs.iter().any(|job| job.finish.is_none() && self.pods.may_hold_up(&job.uid))
        };
        if !is_observed && !all_blocks && !may_be_stuck() {
            return Review::default();
        }
        let current = current();
        // Nothing counts as stuck so soon after a start, and in a burst every reconcile counts.
        let settles_at = current.status.last_schedule_time.filter(|at| *at <= now).map(|at| at + STUCK_AFTER);
        if !is_observed && history.stuck.is_none() && settles_at > Some(now) {
            return Review { revisit_at: settles_at, ..Review::default() };
        }
        let watch = is_observed.then(|| {
            let mut unfinished = self.jobs.deleted_of(&cronjob.uid);
            unfinished.retain(|(job, _)| job.finish.is_none());
            Watch { since: self.jobs.watched_since(), unfinished }
        });
        let (subject, evidence) = self.subject(current, plan.calendar().cloned());
        let mut review = subject.review(self.as_of(now), &evidence, watch.as_ref(), all_blocks);
        if let Some(stuck) = &mut review.stuck {
            stuck.cause = stuck.cause.take().map(|cause| self.storable(Arc::unwrap_or_clone(cause)));
        }
        review
    }

    fn wanted(&self, cronjob: &CronJobObject) -> Kinds {
        self.route(cronjob).kinds()
    }

    fn unknown_receivers(&self, cronjob: &CronJobObject) -> Vec<String> {
        let unknown = self.options.notifier.directory().unknown(&cronjob.key.namespace, cronjob.subscription());
        unknown.iter().map(|error| format!("{PREFIX}notify: {error}; the default receivers stand in for it")).collect()
    }

    fn is_settled(&self, id: &str) -> bool {
        self.options.notifier.is_settled(id)
    }

    fn size(&self, cronjob: &CronJobObject, history: &History) -> usize {
        history_size(history, &cronjob.uid)
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("settings", &self.settings).finish_non_exhaustive()
    }
}
