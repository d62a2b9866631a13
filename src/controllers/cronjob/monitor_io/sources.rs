//! Implements the monitor's [`Sources`] on the caches and settings of a running CronJob controller.

use std::ops::RangeInclusive;
use std::sync::Arc;

use crate::controllers::cronjob::shared::Shared;
use crate::diagnosis::{FailedContainer, JobFindings};
use crate::mask::Mask;
use crate::model::{Job, JobObject, KeepOutput, NotificationRoute, ObjectKey, OutputLimits, Uid, WallTime};
use crate::monitor::{FirstLists, Sources, Watch};
use crate::plan::{Calendar, CronJobObject};
use crate::query::{AsOf, CronJobRecord, CronJobSnapshot, Evidence};

impl Shared {
    /// The Jobs of `cronjob`, and the recently deleted ones that had finished.
    pub(super) fn jobs_of(&self, cronjob: &CronJobObject) -> Vec<Arc<JobObject>> {
        let mut jobs = self.jobs.store.children(&cronjob.uid);
        let deleted = self.jobs.deleted_of(&cronjob.uid).into_iter().map(|(job, _)| job);
        jobs.extend(deleted.filter(|job| job.finish.is_some()));
        jobs
    }

    /// Whether an unfinished Job of `cronjob` has a succeeded Pod and no running one.
    pub(in crate::controllers::cronjob) fn has_uncounted_success(&self, cronjob: &Uid) -> bool {
        let jobs = self.jobs.store.children(cronjob);
        jobs.iter().any(|job| job.finish.is_none() && self.monitor_io.pods.have_succeeded(&job.uid))
    }

    /// Whether this process's Job controller reconciles `job`.
    fn runs_job(&self, job: &JobObject) -> bool {
        let (Some(job_scope), Some(batch)) = (&self.job_scope, &job.batch) else { return false };
        job_scope.covers(batch)
    }
}

impl Sources for Shared {
    fn as_of(&self, now: WallTime) -> AsOf {
        AsOf { now, local: self.settings.local_zone }
    }

    fn snapshot(&self, cronjob: CronJobObject, calendar: Option<Arc<Calendar>>) -> (CronJobSnapshot, Evidence) {
        let jobs = self.jobs_of(&cronjob);
        let unsuccessful = jobs.iter().filter(|job| !job.succeeded).map(|job| &**job);
        let mut evidence = self.monitor_io.pods.evidence(Some(&cronjob.uid), unsuccessful);
        let run_by_us = jobs.iter().filter(|job| job.finish.is_none() && self.runs_job(job));
        evidence.jobs_run_by_us = Some(run_by_us.map(|job| job.uid.clone()).collect());
        let (controller, neighbours) = (self.role(&cronjob).into(), self.neighbours(&cronjob));
        let mut cronjob = CronJobRecord::of(self.settings.flavor, cronjob, controller);
        cronjob.may_have_namesake = self.table.is_in_both_apis(&cronjob.key);
        (CronJobSnapshot { cronjob: Arc::new(cronjob), jobs: Some(jobs), calendar, leader: None, neighbours }, evidence)
    }

    fn watch(&self, cronjob: &Uid) -> Option<Watch> {
        let mut unfinished = self.jobs.deleted_of(cronjob);
        unfinished.retain(|(job, _)| job.finish.is_none());
        let (since, outage_end) = (self.jobs.watched_since(), self.outage_end());
        self.jobs.store.has_synced().then_some(Watch { since, unfinished, outage_end })
    }

    fn api_outage(&self) -> Option<RangeInclusive<WallTime>> {
        self.last_api_outage()
    }

    fn cached_job(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.jobs.store.get(key).map(|object| object.job.clone())
    }

    fn find_job(&self, job: &Job) -> Option<Arc<JobObject>> {
        self.jobs.find(job)
    }

    fn has_missed_deletion(&self, job: &Job) -> bool {
        self.jobs.has_missed_deletion(job)
    }

    fn findings(&self, job: &JobObject) -> JobFindings {
        self.monitor_io.pods.evidence(None, [job]).findings(job, self.clock.wall())
    }

    fn failed_containers(&self, cronjob: &CronJobObject, now: WallTime) -> Vec<FailedContainer> {
        self.containers_to_read(cronjob, now)
    }

    fn reads_logs(&self) -> bool {
        self.options.read_logs
    }

    fn first_lists(&self, cronjob: &CronJobObject) -> FirstLists {
        let stage = self.monitor_io.first_lists.stage();
        let may_need_cause = || self.jobs.store.children(&cronjob.uid).iter().any(|job| !job.succeeded);
        if stage != FirstLists::Over && may_need_cause() { stage } else { FirstLists::Over }
    }

    fn awaits_admissions(&self, cronjob: &ObjectKey) -> bool {
        self.monitor_io.awaited_admissions.get(cronjob).is_some_and(|until| self.clock.mono() < *until)
    }

    fn mask(&self) -> Mask {
        self.options.notifier.mask().clone()
    }

    fn output_limits(&self, cronjob: &CronJobObject) -> OutputLimits {
        OutputLimits::new(cronjob.policy().keep_output, self.options.termination_messages)
    }

    fn route(&self, cronjob: &CronJobObject) -> NotificationRoute {
        let mut route = self.options.notifier.route(&cronjob.key.namespace, cronjob.subscription());
        let is_allowed = cronjob.policy().keep_output != KeepOutput::No;
        for recipient in &mut route.0 {
            recipient.gets_output = is_allowed && (recipient.gets_output || self.options.read_logs);
        }
        route
    }

    fn is_settled(&self, key: &str) -> bool {
        self.options.notifier.is_settled(key)
    }

    fn settled_receivers(&self, key: &str) -> Vec<Arc<str>> {
        self.options.notifier.settled_receivers(key)
    }
}
