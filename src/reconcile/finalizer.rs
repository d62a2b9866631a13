//! Decides when the run finalizer can be removed from a Job.
//!
//! The CronJob controller puts this finalizer on Jobs that could otherwise be deleted before the CronJob's status
//! records their run, for example because of a short `ttlSecondsAfterFinished` (rule `short-ttl-held`).

use crate::model::{CronJob, FinishedRun, Job, JobObject, ObjectKey};
use crate::plan::CronJobObject;

/// The key of the CronJob that controls `job`.
pub(crate) fn owner_of(job: &Job) -> Option<ObjectKey> {
    let owner = job.controller.as_ref().filter(|owner| &*owner.kind == "CronJob")?;
    Some(ObjectKey::new(job.key.namespace.clone(), &*owner.name))
}

pub(crate) fn owns(cronjob: &CronJob, job: &Job) -> bool {
    job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid)
}

/// Whether the finalizer can be removed: the Job has finished or is being deleted, and its CronJob has recorded that or
/// is gone. `owner` is the CronJob at [`owner_of`], if there is one.
pub(crate) fn can_release(job: &Job, owner: Option<&CronJob>) -> bool {
    if job.finish.is_none() && !job.deleting {
        return false;
    }
    let Some(CronJob { status, .. }) = owner.filter(|owner| owns(owner, job) && !owner.deleting) else { return true };
    let end_is_recorded = || {
        !status.active.iter().any(|entry| entry.uid == job.uid)
            && (!job.succeeded || status.last_successful_time >= job.completion_time)
    };
    status.last_schedule_time >= job.scheduled_time && (job.finish.is_none() || end_is_recorded())
}

/// Whether `job` is a finished scheduled run of `owner` whose result the stored run history has yet to get.
pub(crate) fn result_is_unstored(job: &Job, owner: &CronJobObject) -> bool {
    let Some(run) = job.run_of(&owner.key.name).and_then(|at| FinishedRun::of(at, job)) else { return false };
    let history = owner.history.get();
    let is_owed = history.log.owed.as_ref().is_some_and(|owed| owed.time_in_minute_of(run.at).is_some());
    owns(owner, job) && !owner.deleting && (is_owed || history.lacks(&run) && history.was_never_trimmed(&run))
}

/// Like [`can_release`], but the Job of a manual run or a backfill also keeps the finalizer until the run history
/// annotation has its start and its outcome.
pub(crate) fn can_release_run(job: &JobObject, owner: Option<&CronJobObject>) -> bool {
    let is_unrecorded = |owner: &CronJobObject| {
        let Some((id, at)) = job.request.as_deref() else { return false };
        let is_recorded = owner.history.get().progress(id).is_some_and(|progress| {
            let has_outcome = progress.active.is_empty() || progress.is_backfill && !progress.active.contains(at);
            (progress.done || progress.through >= Some(*at)) && (has_outcome || job.finish.is_none())
        });
        !is_recorded
            && owns(owner, job)
            && !owner.deleting
            && owner.policy().requests.iter().any(|request| request.id == *id)
    };
    can_release(job, owner.map(|owner| &*owner.cronjob)) && !owner.is_some_and(is_unrecorded)
}
