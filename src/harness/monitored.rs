//! Runs a reconcile together with its monitor, on fixed Jobs and with one receiver that accepts everything.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::failure;
use crate::diagnosis::{FailedContainer, Findings};
use crate::model::{
    CronJobSelector, Flavor, Job, JobObject, NotificationKind, ObjectKey, OutputLimits, Recipient, Route, Uid, WallTime,
};
use crate::monitor::{Effect, Monitor, Reading, Sources, announcements};
use crate::plan::{Calendar, CronJobObject};
use crate::query::{AsOf, CronJobRecord, Evidence, Subject, Watch};
use crate::reconcile::{Progress, Reconcile, Request, Response};
use crate::schedule::Zone;

pub(super) struct FixedSources {
    pub(super) flavor: Flavor,
    pub(super) selector: CronJobSelector,
    pub(super) jobs: Vec<Arc<JobObject>>,
    /// The keys of the notifications that the receiver has.
    pub(super) delivered: BTreeSet<String>,
    pub(super) now: WallTime,
}

impl FixedSources {
    /// Like [`Reconcile::next_request`]. Each confirmation agrees with the caches at once.
    pub(super) fn next_request(
        &self,
        reconcile: &mut Reconcile<'_>,
        monitor: &mut Monitor<'_>,
        mut response: Option<Response>,
    ) -> Option<Request> {
        loop {
            let progress = reconcile.advance(response.take());
            monitor.follow(&mut reconcile.history_handle());
            match progress {
                Progress::Request(request) => return Some(request),
                Progress::Done => return None,
                Progress::Decided => {}
            }
            for effect in monitor.assess(&mut reconcile.history_handle()) {
                let Effect::Confirm(confirmation) = effect else { continue };
                let read = |key| self.cached_job(key).ok_or_else(|| failure(404, "NotFound"));
                let jobs = confirmation.jobs.iter().map(read).collect();
                confirmation.store(Reading { version: Ok(reconcile.base().resource_version.clone()), jobs });
            }
        }
    }

    /// Ends a reconcile that is done. Returns the keys of the notifications that it sends.
    pub(super) fn finish(&self, reconcile: &mut Reconcile<'_>, monitor: &Monitor<'_>) -> Vec<String> {
        reconcile.finish();
        let mut handle = reconcile.history_handle();
        monitor.summary(&mut handle);
        let Some(assessment) = monitor.announceable() else { return Vec::new() };
        let (subject, evidence) = self.subject(handle.current(), handle.calendar());
        let content = subject.notifications(self.as_of(self.now), &evidence, assessment);
        announcements(&handle).iter().map(|announcement| content(announcement).key.to_string()).collect()
    }
}

impl Sources for FixedSources {
    fn as_of(&self, now: WallTime) -> AsOf {
        AsOf { now, local: Zone::UTC }
    }

    fn subject(&self, cronjob: CronJobObject, calendar: Option<Arc<Calendar>>) -> (Subject, Evidence) {
        let is_child = |job: &&Arc<JobObject>| job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid);
        let jobs = self.jobs.iter().filter(is_child).cloned().collect();
        let controller = cronjob.role(self.selector).into();
        let cronjob = Arc::new(CronJobRecord::of(self.flavor, cronjob, controller));
        (Subject { cronjob, jobs: Some(jobs), calendar, leader: None, neighbours: None }, Evidence::default())
    }

    fn watch(&self, _cronjob: &Uid) -> Option<Watch> {
        Some(Watch { since: WallTime::UNIX_EPOCH, unfinished: Vec::new(), outage_end: None })
    }

    fn api_outage(&self) -> Option<RangeInclusive<WallTime>> {
        None
    }

    fn cached_job(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.jobs.iter().find(|job| job.key == *key).map(|object| object.job.clone())
    }

    fn find_job(&self, job: &Job) -> Option<Arc<JobObject>> {
        self.jobs.iter().find(|known| known.uid == job.uid).cloned()
    }

    fn findings(&self, job: &JobObject) -> Findings {
        Evidence::default().findings(job, self.now)
    }

    fn failed_containers(&self, _cronjob: &CronJobObject, _now: WallTime) -> Vec<FailedContainer> {
        Vec::new()
    }

    fn awaits_evidence(&self, _cronjob: &CronJobObject) -> bool {
        false
    }

    fn output_limits(&self, cronjob: &CronJobObject) -> OutputLimits {
        OutputLimits::new(cronjob.policy().keep_output, false)
    }

    fn route(&self, _cronjob: &CronJobObject) -> Route {
        let all = NotificationKind::ALL.iter().copied().collect();
        Route(vec![Recipient { name: "all".into(), runs: all, changes: all, alerts: all }])
    }

    fn is_settled(&self, key: &str) -> bool {
        self.delivered.contains(key)
    }

    fn settled_receivers(&self, _key: &str) -> Vec<Arc<str>> {
        Vec::new()
    }
}
