//! Reads why a Volcano Job is not admitted to its queue. Only Normal events say that, and they are not watched.

use std::time::Duration;

use chrono::TimeDelta;

use crate::controllers::cronjob::shared::Shared;
use crate::model::{JobObject, Policy, WallTime};
use crate::plan::CronJobObject;

const READ_AGAIN_AFTER: TimeDelta = TimeDelta::minutes(1);
/// For one reconcile.
const MOST_JOBS: usize = 3;
/// A run may be waiting for the reads.
const PATIENCE: Duration = Duration::from_secs(3);

impl Shared {
    /// Reads the events only for a queued Job that has become a failure: it exceeds `max-duration`, or a run `is_due` that
    /// it blocks or that replaces it.
    pub(in crate::controllers::cronjob) async fn read_admissions(
        &self,
        cronjob: &CronJobObject,
        is_due: impl Fn() -> bool,
        now: WallTime,
    ) {
        let expired = cronjob.policy().max_duration.and_then(|limit| now.checked_sub_signed(limit));
        let is_unread = |job: &JobObject| {
            job.is_queued()
                && self
                    .monitoring
                    .pods
                    .admission_read_at(&job.uid)
                    .is_none_or(|at| (now - at).abs() >= READ_AGAIN_AFTER)
        };
        let has_failed =
            |job: &JobObject| job.creation_time <= expired || cronjob.spec.policy != Policy::Allow && is_due();
        let mut jobs = self.jobs.store.children(&cronjob.uid);
        jobs.retain(|job| is_unread(job) && has_failed(job));
        // Another controller replaces a Job without notice. Its events outlast it.
        let deleted = self.jobs.deleted_of(&cronjob.uid).into_iter().map(|(job, _)| job);
        jobs.extend(
            deleted.filter(|job| job.is_queued() && self.monitoring.pods.admission_read_at(&job.uid).is_none()),
        );
        jobs.retain(|_| self.monitoring.pods.may_list_events());
        let reads = jobs.iter().take(MOST_JOBS).map(|job| async {
            let events = tokio::time::timeout(PATIENCE, self.calls.list_pod_group_events(job)).await;
            let events = events.ok().and_then(Result::ok).unwrap_or_default();
            let refusal = events.into_iter().filter(|event| event.refusal().is_some()).max_by_key(|event| event.last);
            self.monitoring.pods.set_admission(&job.uid, now, refusal);
        });
        futures::future::join_all(reads).await;
    }
}
