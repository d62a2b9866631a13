//! Scheduled Jobs that the status of their CronJob lacks. The upstream controllers never add them: such a Job does not
//! count for the concurrency policy, and its run starts again once it is deleted (kubernetes/kubernetes#136918).

use chrono::TimeDelta;

use super::profile::profile;
use crate::model::{CronJob, CronJobStatus, Flavor, Job, Policy, WallTime};

/// How far a controller's clock may be ahead of the API server's. A Job created earlier than this before its scheduled
/// time is not a run, and recording it would suppress all runs until then.
const CLOCK_SKEW: TimeDelta = TimeDelta::minutes(5);
/// A controller writes the status well within this time after it has created a Job.
const LISTED_WITHIN: TimeDelta = TimeDelta::seconds(15);

/// The scheduled time of `job`, if it is a run of `cronjob`.
pub(crate) fn scheduled_run(cronjob: &CronJob, job: &Job) -> Option<WallTime> {
    let scheduled = job.run_of(&cronjob.key.name)?;
    let is_too_early = job.creation_time.is_some_and(|created| scheduled - created > CLOCK_SKEW);
    (!is_too_early).then_some(scheduled)
}

/// The scheduled time of `job`, if it is a run of `cronjob` that is newer than `status.lastScheduleTime`.
pub(crate) fn lost_run(cronjob: &CronJob, job: &Job) -> Option<WallTime> {
    scheduled_run(cronjob, job).filter(|at| Some(*at) > cronjob.status.last_schedule_time)
}

/// Brings `active` and `lastScheduleTime` in line with `job`, which is the run of `scheduled`.
pub(crate) fn record_run(status: &mut CronJobStatus, flavor: Flavor, job: &Job, scheduled: WallTime) {
    status.last_schedule_time = status.last_schedule_time.max(Some(scheduled));
    if job.finish.is_some() {
        status.active.retain(|entry| entry.uid != job.uid);
    } else if is_missing_from_active(status, job) {
        status.active.push(profile(flavor).reference_to(job));
    }
}

fn is_missing_from_active(status: &CronJobStatus, job: &Job) -> bool {
    job.finish.is_none() && !job.deleting && status.active.iter().all(|entry| entry.uid != job.uid)
}

/// The warning for users if `job` is an unfinished run of `cronjob` that `status.active` lacks. `now` must be no later
/// than the time at which the CronJob was read.
pub(crate) fn unlisted_job_warning(cronjob: &CronJob, job: &Job, now: WallTime) -> Option<String> {
    let scheduled = scheduled_run(cronjob, job)?;
    if !is_missing_from_active(&cronjob.status, job) || now - job.creation_time? < LISTED_WITHIN {
        return None;
    }
    let mut warning = format!("status.active lacks the unfinished Job {}", job.key.name);
    if cronjob.spec.policy != Policy::Allow {
        warning += ". The next run can overlap it; to prevent that, suspend the CronJob until the Job has finished";
    }
    if cronjob.status.last_schedule_time < Some(scheduled) {
        warning += ". Its run can start again if the Job is deleted";
    }
    Some(warning)
}
