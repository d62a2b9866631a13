//! Decides whether a run merely waits in a queue: for its Job, for its first Pod or for a node. In a burst each of
//! those can take minutes. [`Queues`](crate::health::Queues) knows how far the other controllers have got.

use chrono::TimeDelta;

use super::analysis::Analysis;
use crate::health::{GRACE, QUEUE_SHOWN_AFTER, Queued, STARTUP, Stage};
use crate::model::{Flavor, JobObject, JobState, WallTime, later_of};
use crate::query::{CronJobRecord, Evidence, PodStage, Run, RunBy, RunOutcome};

pub(in crate::query) const FOR_JOB: &str =
    "The run waits in the built-in CronJob controller's queue, behind other runs that were due no later";
const FOR_POD: &str = "The Job waits in the Job controller's queue for its first Pod";
pub(in crate::query) const FOR_TURN: &str =
    "The Job waits in the Job controller's queue for its first Pod. In a burst, Jobs take turns at the scheduler";
/// In a burst, a Job can have a Pod for minutes before it has a status.
pub(in crate::query) const FOR_TURN_OR_STATUS: &str =
    "The Job waits in the Job controller's queue, for its first Pod or for the write of its status";
const FOR_NODE: &str = "Its Pod waits in the scheduler's queue, behind older Pods";

/// Our Job controller creates at least 72,000 Pods in this time, so a longer wait means that something is wrong.
const LONGEST_WAIT: TimeDelta = TimeDelta::hours(1);

/// What users are told about the queue that `job` waits in, if it does.
pub(crate) fn queue_message(
    cronjob: &CronJobRecord,
    job: &JobObject,
    evidence: &Evidence,
    now: WallTime,
) -> Option<&'static str> {
    queued(cronjob, job, evidence, now).filter(|wait| wait.shown_from <= now).map(|wait| wait.message)
}

/// The time during which `job` counts as queued, or `None` if it has got further or has waited too long.
pub(in crate::query) fn queued(
    cronjob: &CronJobRecord,
    job: &JobObject,
    evidence: &Evidence,
    now: WallTime,
) -> Option<Queued> {
    if job.deleting || cronjob.history.get().stuck(&job.key.name).is_some() {
        return None;
    }
    let wait =
        if evidence.attempts(job).is_empty() { for_pod(cronjob, job, evidence) } else { for_node(job, evidence) };
    wait.filter(|wait| now < wait.until)
}

/// Only the controller knows which Jobs it runs itself. A command relies on it to store any other Job as stuck.
fn for_pod(cronjob: &CronJobRecord, job: &JobObject, evidence: &Evidence) -> Option<Queued> {
    if !is_untouched_by_job_controller(job) || cronjob.flavor != Flavor::Kubernetes {
        return None;
    }
    let created = job.creation_time?;
    let is_run_by_us = evidence.jobs_run_by_us.as_ref().map(|jobs| jobs.contains(&job.uid));
    let moved = evidence.queues.last_move(Stage::Jobs(cronjob.flavor), created);
    let in_our_queue = if evidence.knows_pods_of(job) { FOR_TURN } else { FOR_TURN_OR_STATUS };
    // Our Job controller serves namespaces in turn, and not the oldest Job first.
    let (until, message) = match (is_run_by_us, cronjob.controller) {
        (Some(true), _) | (None, RunBy::Ours) => (created.checked_add_signed(LONGEST_WAIT)?, in_our_queue),
        (Some(false), RunBy::Ours) => (later_of(created, moved).checked_add_signed(STARTUP)?, FOR_POD),
        _ => (moved?.checked_add_signed(STARTUP)?, FOR_POD),
    };
    Some(Queued { shown_from: created + QUEUE_SHOWN_AFTER, until, message })
}

/// Whether the stored Job shows no work of any Job controller. That does not tell which one it waits for, or why.
fn is_untouched_by_job_controller(job: &JobObject) -> bool {
    job.start_time.is_none() && job.state() == Some(JobState::NoPod)
}

fn for_node(job: &JobObject, evidence: &Evidence) -> Option<Queued> {
    let pods = evidence.attempts(job);
    if !pods.iter().all(|pod| pod.stage == PodStage::Starting && pod.awaits_scheduler && !pod.is_deleting()) {
        return None;
    }
    let created = pods.first()?.created?;
    let until = evidence.queues.last_move(Stage::Scheduler, created)?.checked_add_signed(STARTUP)?;
    Some(Queued { shown_from: created + QUEUE_SHOWN_AFTER, until, message: FOR_NODE })
}

impl Analysis<'_> {
    /// When another CronJob controller last worked on a run that is no newer than `run`, which has no Job for no
    /// other reason.
    pub(in crate::query) fn queue_moved(&self, run: &Run) -> Option<WallTime> {
        let cronjob = &self.snapshot.cronjob;
        if cronjob.controller == RunBy::Ours || run.outcome != RunOutcome::Waiting || run.reason.is_some() {
            return None;
        }
        // The CronJob has been in the queue since the first run that it lacks.
        let oldest_due = self.pending_runs.as_ref().ok()?.pending_times(None).next();
        self.evidence.queues.last_move(Stage::CronJobs(cronjob.flavor), oldest_due.unwrap_or(run.scheduled_time))
    }

    /// Whether the queue that `run` waits in is still moving.
    pub(in crate::query) fn is_queued(&self, run: &Run) -> bool {
        self.queue_moved(run).is_some_and(|moved| self.now <= moved + GRACE)
    }
}
