//! Answers the questions of a reconcile about causes, observed runs and notifications, with the logic of the commands.

use std::fmt;
use std::sync::Arc;

use super::shared::Shared;
use crate::api::history_size;
use crate::model::{
    FailureKind, FinishedRun, History, Job, JobObject, JobResult, OutputLimits, Route, WallTime, seconds_between,
};
use crate::plan::{Calendar, CronJobObject, PREFIX};
use crate::query::{AsOf, Controller, CronJobRecord, Evidence, Subject, Watch};
use crate::reconcile::{Review, Witness};

impl Shared {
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
}

impl Witness for Shared {
    fn complete(&self, run: FinishedRun, job: &Job) -> FinishedRun {
        // The last state of a deleted Job need not show its deletion.
        let is_deleted = !matches!(run.result, JobResult::Succeeded | JobResult::Failed);
        let deleted = |it: &JobObject| JobObject { job: Job { deleting: true, ..Job::clone(it) }.into(), ..it.clone() };
        let known = self.jobs.find(job).map(|job| if is_deleted { Arc::new(deleted(&job)) } else { job });
        let findings = known.map(|job| self.pods.evidence(None, [&*job]).findings(&job, self.clock.wall()));
        let findings = findings.unwrap_or_default();
        let cause = match run.result {
            JobResult::Succeeded => findings.setback,
            // The watch of Jobs may be behind the response that showed the failure.
            JobResult::Failed => findings.cause.or(Some(FailureKind::JobFailed.into())),
            _ => findings.cause,
        };
        let start_s = seconds_between(job.creation_time, findings.started);
        FinishedRun { cause: cause.map(Arc::new), start_s, ..run }
    }

    fn awaits_pods(&self, cronjob: &CronJobObject) -> bool {
        self.pods.are_expected() && self.jobs.store.children(&cronjob.uid).iter().any(|job| !job.succeeded)
    }

    fn review(&self, cronjob: CronJobObject, calendar: Option<Arc<Calendar>>, now: WallTime) -> Option<Review> {
        let mut unfinished = self.jobs.deleted_of(&cronjob.uid);
        unfinished.retain(|(job, _)| job.finish.is_none());
        let watch = Watch { since: self.jobs.watched_since(), unfinished };
        let limits = self.output_limits(&cronjob);
        let (subject, evidence) = self.subject(cronjob, calendar);
        let mut review = subject.review(self.as_of(now), &evidence, &watch);
        if let Some(run) = review.assessment.stuck.as_mut().and_then(|stuck| stuck.job.as_mut()) {
            run.cause = run.cause.take().map(|cause| cause.with_output_within(limits.last));
        }
        self.jobs.store.has_synced().then_some(review)
    }

    fn output_limits(&self, cronjob: &CronJobObject) -> OutputLimits {
        OutputLimits::new(cronjob.policy().keeps_output, self.options.termination_messages)
    }

    fn route(&self, cronjob: &CronJobObject) -> Route {
        self.options.notifier.route(&cronjob.key.namespace, cronjob.subscription())
    }

    fn unknown_receivers(&self, cronjob: &CronJobObject) -> Vec<String> {
        let unknown = self.options.notifier.directory().unknown(&cronjob.key.namespace, cronjob.subscription());
        unknown.iter().map(|error| format!("{PREFIX}notify: {error}; the default receivers stand in for it")).collect()
    }

    fn is_settled(&self, key: &str) -> bool {
        self.options.notifier.is_settled(key)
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
