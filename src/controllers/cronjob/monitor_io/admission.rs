//! Reads why a Volcano Job is not admitted to its queue. Only Normal events say that, and they are not watched.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use futures::future::join_all;
use tokio::time::timeout;

use super::reads::Read;
use crate::controllers::cronjob::shared::Shared;
use crate::model::{JobObject, ObjectKey, Policy, WallTime};
use crate::monitor::Sources;
use crate::plan::CronJobObject;

/// The shortest interval between two reads for the same Job.
const READ_AGAIN_AFTER: TimeDelta = TimeDelta::minutes(1);
/// The most Jobs for which one reconcile requests a read.
const MOST_JOBS: usize = 3;
/// How long a notification waits for the events.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

impl Shared {
    /// Queues a read of the PodGroup events for each Job that has waited in its Volcano queue for too long: it exceeds
    /// `max-duration`, or a run `is_due` that the Job blocks or that replaces it.
    pub(in crate::controllers::cronjob) fn request_admissions(
        &self,
        cronjob: &CronJobObject,
        is_due: impl Fn() -> bool,
        now: WallTime,
    ) {
        let pods = &self.monitor_io.pods;
        if self.awaits_admissions(&cronjob.key) {
            return;
        }
        let expired = cronjob.policy().max_duration.and_then(|limit| now.checked_sub_signed(limit));
        let is_unread = |job: &JobObject| {
            job.is_queued() && pods.admission_read_at(&job.uid).is_none_or(|at| (now - at).abs() >= READ_AGAIN_AFTER)
        };
        let has_failed =
            |job: &JobObject| job.creation_time <= expired || cronjob.spec.policy != Policy::Allow && is_due();
        let mut jobs = self.jobs.store.children(&cronjob.uid);
        jobs.retain(|job| is_unread(job) && has_failed(job));
        // Another controller may have replaced a Job before its events were read. They outlast the Job.
        let deleted = self.jobs.deleted_of(&cronjob.uid).into_iter().map(|(job, _)| job);
        jobs.extend(deleted.filter(|job| job.is_queued() && pods.admission_read_at(&job.uid).is_none()));
        jobs.truncate(MOST_JOBS);
        if jobs.is_empty() || !pods.may_list_events() {
            return;
        }
        for job in &jobs {
            pods.set_admission(&job.uid, now, None);
        }
        self.monitor_io.awaited_admissions.insert(cronjob.key.clone(), self.clock.mono() + READ_TIMEOUT);
        self.monitor_io.read(&cronjob.key, Read::Admissions(jobs));
    }

    /// Reads the PodGroup events of `jobs` and enqueues the CronJob. Does nothing if the request was already served.
    pub(super) async fn read_admissions(&self, cronjob: &ObjectKey, jobs: &[Arc<JobObject>]) {
        let monitor_io = &self.monitor_io;
        if jobs.is_empty() || !monitor_io.awaited_admissions.contains_key(cronjob) {
            return;
        }
        let read = async |job: &Arc<JobObject>| {
            let listed = timeout(READ_TIMEOUT, self.calls.list_pod_group_events(job)).await;
            let Ok(Ok(events)) = listed else { return };
            let rejection =
                events.into_iter().filter(|event| event.admission_failure().is_some()).max_by_key(|event| event.last);
            monitor_io.pods.set_admission(&job.uid, self.clock.wall(), rejection);
        };
        join_all(jobs.iter().map(read).collect::<Vec<_>>()).await;
        monitor_io.awaited_admissions.remove(cronjob);
        monitor_io.enqueue(cronjob);
    }
}
