//! The status from which the built-in controller can continue without repeating or overlapping a run.

use chrono::TimeDelta;

use super::jobs::JobEntry;
use crate::api::wire;
use crate::model::{CronJob, CronJobStatus, ObjectReference};

/// How far a controller's clock may be ahead of the API server's. A Job created earlier than this before its scheduled
/// time is not a run, and recording it would suppress all runs until then.
const CLOCK_SKEW: TimeDelta = TimeDelta::minutes(5);

/// The status of `cronjob` with the runs among its `jobs` recorded. Times never move back, so `jobs` may be stale.
pub(super) fn recorded_status(cronjob: &CronJob, jobs: &[JobEntry]) -> CronJobStatus {
    let mut status = cronjob.status.clone();
    for JobEntry { flavor, job, .. } in jobs {
        // A Job that was handed back has a new uid. The built-in controller would keep the old entry for ever.
        for entry in status.active.iter_mut().filter(|entry| *entry.name == *job.key.name && entry.uid != job.uid) {
            (entry.uid, entry.resource_version) = (job.uid.clone(), job.resource_version.clone());
        }
        let Some(scheduled) = job.run_of(&cronjob.key.name) else { continue };
        if job.creation_time.is_some_and(|created| scheduled - created > CLOCK_SKEW) {
            continue;
        }
        status.last_schedule_time = status.last_schedule_time.max(Some(scheduled));
        if job.succeeded {
            status.last_successful_time = status.last_successful_time.max(job.completion_time);
        }
        if job.finish.is_some() {
            status.active.retain(|entry| entry.uid != job.uid);
        } else if !job.deleting && status.active.iter().all(|entry| entry.uid != job.uid) {
            status.active.push(ObjectReference {
                api_version: wire(*flavor).api_version.into(),
                kind: "Job".into(),
                namespace: (*job.key.namespace).into(),
                name: (*job.key.name).into(),
                uid: job.uid.clone(),
                resource_version: job.resource_version.clone(),
                ..ObjectReference::default()
            });
        }
    }
    status
}
