//! Computes the CronJob status that `release` writes, so that the built-in controller can continue without repeating or
//! overlapping a run.

use super::jobs::JobEntry;
use crate::model::{CronJob, CronJobStatus};
use crate::reconcile::unrecorded::{record_run, scheduled_run};

/// The status of `cronjob`, with `active`, `lastScheduleTime` and `lastSuccessfulTime` updated from its `jobs`. The
/// times never move backwards, so the list of Jobs may be stale.
pub(super) fn recorded_status(cronjob: &CronJob, jobs: &[JobEntry]) -> CronJobStatus {
    let mut status = cronjob.status.clone();
    for JobEntry { flavor, job, .. } in jobs {
        // A Job that `--hand-back-jobs` has recreated has a new uid. The built-in controller would keep the entry with
        // the old uid in `status.active` forever.
        for entry in status.active.iter_mut().filter(|entry| *entry.name == *job.key.name && entry.uid != job.uid) {
            (entry.uid, entry.resource_version) = (job.uid.clone(), job.resource_version.clone());
        }
        let Some(scheduled) = scheduled_run(cronjob, job) else { continue };
        record_run(&mut status, *flavor, job, scheduled);
        if job.succeeded {
            status.last_successful_time = status.last_successful_time.max(job.completion_time);
        }
    }
    status
}
