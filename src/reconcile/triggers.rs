//! Predicates for the CronJob controller's watch handlers. They identify Job events that must enqueue a CronJob or be
//! reported, although the upstream controllers ignore them.

use chrono::TimeDelta;

use super::finalizer::owns;
use crate::model::{Adoption, CronJob, EventContent, EventType, Job, JobObject, ObjectKey, WallTime};
use crate::plan::CronJobObject;

/// The key of the CronJob whose Jobs have names like `job`, that is, `CRONJOB-SUFFIX`.
pub(crate) fn named_after(job: &ObjectKey) -> Option<ObjectKey> {
    job.name.rsplit_once('-').map(|(cronjob, _)| ObjectKey::new(job.namespace.clone(), cronjob))
}

/// Whether `cronjob` lists `job` as active without owning it, so that no owner reference leads to it (rule
/// `disowned-job-ends`).
pub(crate) fn lists_disowned(cronjob: &CronJob, job: &Job) -> bool {
    !owns(cronjob, job) && lists(cronjob, &job.key)
}

/// Whether `cronjob` may be waiting for the deletion of a Job whose owner is unknown.
pub(crate) fn may_wait_for(cronjob: &CronJob, job: &ObjectKey) -> bool {
    lists(cronjob, job) || named_after(job).as_ref() == Some(&cronjob.key)
}

/// Whether to reconcile after all Jobs were listed again. A Job that was created and deleted while the watch was down
/// has left only its entry in `status.active`.
pub(crate) fn needs_relist_check(cronjob: &CronJob) -> bool {
    !cronjob.status.active.is_empty()
}

/// The scheduled time of a deleted Job whose run the CronJob's status does not record. `owner` is the cached CronJob
/// with the owner's name, and `has_synced` is whether that cache has synced. A time in the future is ignored: it comes
/// from a wrong clock, and that run should still start.
pub(crate) fn unrecorded_run(job: &Job, owner: Option<&CronJob>, has_synced: bool, now: WallTime) -> Option<WallTime> {
    let at = job.run_of(&job.controller.as_ref()?.name).filter(|at| *at <= now)?;
    let owner = owner.filter(|owner| owns(owner, job));
    owner.map_or(!has_synced, |owner| owner.status.last_schedule_time < Some(at)).then_some(at)
}

/// The Warning for a new Job of an adopted CronJob that this controller did not create. An older Job gets none, because
/// it may date from before the adoption.
pub(crate) fn started_by_another(cronjob: &CronJobObject, job: &JobObject, now: WallTime) -> Option<EventContent> {
    let is_new = now.signed_duration_since(job.creation_time?) < TimeDelta::minutes(1);
    let is_run = || owns(cronjob, job) && job.run_of(&cronjob.key.name).is_some();
    (cronjob.adoption == Adoption::Marked && !job.is_ours && is_new && is_run()).then(|| EventContent {
        event_type: EventType::Warning,
        reason: "StartedByAnotherController",
        message: format!(
            "Another controller created Job {}. Unless this CronJob was just adopted or released, \
             startingDeadlineSeconds 0 does not stop the built-in controller of this cluster",
            job.key.name
        ),
        due_minutes: None,
    })
}

fn lists(cronjob: &CronJob, job: &ObjectKey) -> bool {
    cronjob.status.active.iter().any(|entry| *entry.name == *job.name)
}
