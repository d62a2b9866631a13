//! Decides whether a Job that has not been started yet merely waits in its Job controller's queue. In a burst that can
//! take minutes, because Pods are created only as fast as the scheduler takes them.

use chrono::TimeDelta;

use super::{Controller, CronJobRecord, Evidence};
use crate::health::{Queued, STARTUP};
use crate::model::{Flavor, JobObject, JobState, WallTime};

pub(crate) const MESSAGE: &str =
    "The Job waits in the Job controller's queue for its first Pod. In a burst, Jobs take turns at the scheduler";

/// Every Job is without a Pod for a moment, so a shorter wait is not shown.
const SHOWN_AFTER: TimeDelta = TimeDelta::seconds(10);
/// Our Job controller creates at least 72,000 Pods in this time, so a longer wait means that something is wrong.
const LONGEST_WAIT: TimeDelta = TimeDelta::hours(1);

/// Whether users are told that `job` is queued.
pub(crate) fn is_shown_as_queued(cronjob: &CronJobRecord, job: &JobObject, evidence: &Evidence, now: WallTime) -> bool {
    queued(cronjob, job, evidence, now).is_some_and(|wait| wait.shown_from <= now)
}

/// The time during which `job` counts as queued, or `None` if it has been started or has waited too long.
///
/// Only the controller knows which Jobs it runs itself. A command relies on it to store any other Job as stuck.
pub(super) fn queued(cronjob: &CronJobRecord, job: &JobObject, evidence: &Evidence, now: WallTime) -> Option<Queued> {
    let is_unstarted = job.start_time.is_none() && job.state() == Some(JobState::NoPod) && !job.deleting;
    if !is_unstarted || cronjob.flavor != Flavor::Kubernetes || !evidence.attempts(job).is_empty() {
        return None;
    }
    let is_run_by_us = evidence.jobs_run_by_us.as_ref().map(|jobs| jobs.contains(&job.uid));
    let longest = match (is_run_by_us, cronjob.controller) {
        (Some(true), _) | (None, Controller::Ours) => LONGEST_WAIT,
        (Some(false), Controller::Ours) => STARTUP,
        _ => return None,
    };
    if cronjob.history.get().stuck(&job.key.name).is_some() {
        return None;
    }
    let created = job.creation_time?;
    let until = created.checked_add_signed(longest).filter(|until| now < *until)?;
    Some(Queued { shown_from: created + SHOWN_AFTER, until })
}
