//! A test driver that runs a CronJob reconcile together with its monitor, on a fixed set of Jobs and with one receiver
//! that accepts every notification.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::failure;
use crate::diagnosis::{FailedContainer, JobFindings};
use crate::mask::Mask;
use crate::model::{
    CronJobSelector, Flavor, Job, JobObject, NotificationKind, NotificationRoute, ObjectKey, OutputLimits, Recipient,
    Uid, WallTime,
};
use crate::monitor::{Effect, FirstLists, LiveObjects, Monitor, Sources, Watch, announcements};
use crate::plan::{Calendar, CronJobObject};
use crate::query::{AsOf, CronJobRecord, CronJobSnapshot, Evidence};
use crate::reconcile::{Reconcile, ReconcileProgress, ReconcileRequest, ReconcileResponse};
use crate::schedule::Zone;

/// The monitor's [`Sources`] for tests: there are no Pods, events, logs or outages.
pub(super) struct FixedSources {
    pub(super) flavor: Flavor,
    pub(super) selector: CronJobSelector,
    pub(super) jobs: Vec<Arc<JobObject>>,
    /// The keys of the notifications that the receiver has.
    pub(super) delivered: BTreeSet<String>,
    pub(super) now: WallTime,
}

impl FixedSources {
    /// Advances the reconcile to its next request, and runs the monitor along the way. A read that the monitor requests
    /// to confirm the caches is served at once, and always agrees with them.
    pub(super) fn next_request(
        &self,
        reconcile: &mut Reconcile<'_>,
        monitor: &mut Monitor<'_>,
        mut response: Option<ReconcileResponse>,
    ) -> Option<ReconcileRequest> {
        loop {
            let progress = reconcile.advance(response.take());
            monitor.handle_notices(&mut reconcile.history_handle());
            match progress {
                ReconcileProgress::Request(request) => return Some(request),
                ReconcileProgress::Done => return None,
                ReconcileProgress::Decided => {}
            }
            for effect in monitor.assess(&mut reconcile.history_handle()) {
                let Effect::Confirm(confirmation) = effect else { continue };
                let read = |key| self.cached_job(key).ok_or_else(|| failure(404, "NotFound"));
                let jobs = confirmation.jobs.iter().map(read).collect();
                let version = Ok(reconcile.base().resource_version.clone());
                confirmation.store(LiveObjects { version, jobs, received_at: reconcile.history_handle().time() });
            }
        }
    }

    /// Finishes a reconcile that has no more requests. Returns the keys of the notifications that it would send.
    pub(super) fn finish(&self, reconcile: &mut Reconcile<'_>, monitor: &Monitor<'_>) -> Vec<String> {
        reconcile.finish();
        let mut handle = reconcile.history_handle();
        monitor.summary(&mut handle);
        let Some(assessment) = monitor.announceable() else { return Vec::new() };
        let (snapshot, evidence) = self.snapshot(handle.current(), handle.calendar());
        let content = snapshot.notifications(self.as_of(self.now), &evidence, assessment);
        announcements(&handle).iter().map(|announcement| content(announcement).key.to_string()).collect()
    }
}

impl Sources for FixedSources {
    fn as_of(&self, now: WallTime) -> AsOf {
        AsOf { now, local: Zone::UTC }
    }

    fn snapshot(&self, cronjob: CronJobObject, calendar: Option<Arc<Calendar>>) -> (CronJobSnapshot, Evidence) {
        let is_child = |job: &&Arc<JobObject>| job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid);
        let jobs = self.jobs.iter().filter(is_child).cloned().collect();
        let controller = cronjob.role(self.selector).into();
        let cronjob = Arc::new(CronJobRecord::of(self.flavor, cronjob, controller));
        (CronJobSnapshot { cronjob, jobs: Some(jobs), calendar, leader: None, neighbours: None }, Evidence::default())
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

    fn has_missed_deletion(&self, _: &Job) -> bool {
        false
    }

    fn findings(&self, job: &JobObject) -> JobFindings {
        Evidence::default().findings(job, self.now)
    }

    fn failed_containers(&self, _cronjob: &CronJobObject, _now: WallTime) -> Vec<FailedContainer> {
        Vec::new()
    }

    fn reads_logs(&self) -> bool {
        false
    }

    fn first_lists(&self, _cronjob: &CronJobObject) -> FirstLists {
        FirstLists::Over
    }

    fn awaits_admissions(&self, _cronjob: &ObjectKey) -> bool {
        false
    }

    fn mask(&self) -> Mask {
        Mask::default()
    }

    fn output_limits(&self, cronjob: &CronJobObject) -> OutputLimits {
        OutputLimits::new(cronjob.policy().keep_output, false)
    }

    fn route(&self, _cronjob: &CronJobObject) -> NotificationRoute {
        let all = NotificationKind::ALL.iter().copied().collect();
        NotificationRoute(vec![Recipient {
            name: "all".into(),
            runs: all,
            changes: all,
            alerts: all,
            gets_output: false,
        }])
    }

    fn is_settled(&self, key: &str) -> bool {
        self.delivered.contains(key)
    }

    fn settled_receivers(&self, _key: &str) -> Vec<Arc<str>> {
        Vec::new()
    }
}
