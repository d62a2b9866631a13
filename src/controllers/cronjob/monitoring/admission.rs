//! Reads why a Volcano Job is not admitted to its queue. Only Normal events say that, and they are not watched.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use futures::future::join_all;
use tokio::time::timeout;

use super::reads::Read;
use crate::controllers::cronjob::shared::Shared;
use crate::model::{JobObject, ObjectKey, Policy, WallTime};
use crate::plan::CronJobObject;

const READ_AGAIN_AFTER: TimeDelta = TimeDelta::minutes(1);
/// For one reconcile.
const MOST_JOBS: usize = 3;
/// How long a notification waits for the events.
const PATIENCE: Duration = Duration::from_secs(3);

impl Shared {
    /// Queues a read only for a queued Job that has become a failure: it exceeds `max-duration`, or a run `is_due` that
    /// it blocks or that replaces it.
    pub(in crate::controllers::cronjob) fn request_admissions(
        &self,
        cronjob: &CronJobObject,
        is_due: impl Fn() -> bool,
        now: WallTime,
    ) {
        let pods = &self.monitoring.pods;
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
        // Another controller replaces a Job without notice. Its events outlast it.
        let deleted = self.jobs.deleted_of(&cronjob.uid).into_iter().map(|(job, _)| job);
        jobs.extend(deleted.filter(|job| job.is_queued() && pods.admission_read_at(&job.uid).is_none()));
        jobs.truncate(MOST_JOBS);
        if jobs.is_empty() || !pods.may_list_events() {
            return;
        }
        for job in &jobs {
            pods.set_admission(&job.uid, now, None);
        }
        self.monitoring.awaited_admissions.insert(cronjob.key.clone(), self.clock.mono() + PATIENCE);
        self.monitoring.read(&cronjob.key, Read::Admissions(jobs));
    }

    pub(super) fn awaits_admissions(&self, cronjob: &ObjectKey) -> bool {
        self.monitoring.awaited_admissions.get(cronjob).is_some_and(|until| self.clock.mono() < *until)
    }

    /// Reads the events of `jobs`, unless that was done since the request.
    pub(super) async fn read_admissions(&self, cronjob: &ObjectKey, jobs: &[Arc<JobObject>]) {
        let monitoring = &self.monitoring;
        if jobs.is_empty() || !monitoring.awaited_admissions.contains_key(cronjob) {
            return;
        }
        let read = async |job: &Arc<JobObject>| {
            let listed = timeout(PATIENCE, monitoring.permits.during(self.calls.list_pod_group_events(job))).await;
            let Ok(Ok(events)) = listed else { return };
            let refusal = events.into_iter().filter(|event| event.refusal().is_some()).max_by_key(|event| event.last);
            monitoring.pods.set_admission(&job.uid, self.clock.wall(), refusal);
        };
        join_all(jobs.iter().map(read).collect::<Vec<_>>()).await;
        monitoring.awaited_admissions.remove(cronjob);
        monitoring.enqueue(cronjob);
    }
}
