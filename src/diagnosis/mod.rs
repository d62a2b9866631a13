//! Why a Job failed or makes no progress, as a pure function of the Job, its Pods and their events. The controller, the
//! commands and the dashboard all use it.

mod event;
mod pod;
mod text;

use std::sync::Arc;

pub(crate) use self::pod::{Attempt, PodStage};
pub(crate) use crate::model::Event;
use crate::model::{Diagnosis, FailureKind, JobObject, JobState, WallTime};

/// What the Pods of a Job show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Findings {
    /// Why it failed. For an unfinished Job: what holds it up, or else why its last attempt failed.
    pub(crate) cause: Option<Diagnosis>,
    /// Since when an obstacle has held up the unfinished Job.
    pub(crate) held_since: Option<WallTime>,
    /// When its first container started.
    pub(crate) started: Option<WallTime>,
}

/// `pods` are those of `job`, oldest first, and may include deleted ones. `events` are newest first.
pub(crate) fn diagnose(job: &JobObject, pods: &[Arc<Attempt>], events: &[Arc<Event>]) -> Findings {
    let started = pods.iter().filter_map(|pod| pod.started).min();
    let Some(progress) = &job.progress else { return Findings { started, ..Findings::default() } };
    let condition = progress.condition.as_ref().filter(|_| progress.state == JobState::Failed);
    let job_reason = condition.map(|(reason, _)| reason.clone());
    let failure = last_failure(pods);
    let (cause, held_since) = match condition {
        Some((reason, _)) if **reason == *FailureKind::Deadline.as_str() => {
            let container = pods.last().and_then(|pod| pod.running.clone());
            let cause = obstacle(job, pods, events, |pod| pod.stage < PodStage::Succeeded || pod.deleting)
                .map(|(cause, _)| cause)
                .or(failure.filter(|cause| cause.kind != FailureKind::PodDeleted && container.is_none()));
            (cause.or(Some(Diagnosis { container, ..FailureKind::Deadline.into() })), None)
        }
        Some((_, message)) => {
            let own = || Diagnosis { message: Some(text::head(message)), ..FailureKind::JobFailed.into() };
            (Some(failure.unwrap_or_else(own)), None)
        }
        // Suspending a Job deletes its Pods.
        None if matches!(progress.state, JobState::Held | JobState::Aborted) => (None, None),
        None => {
            match obstacle(job, pods, events, |pod| pod.stage < PodStage::Succeeded && (job.deleting || !pod.deleting))
            {
                Some((cause, since)) => (Some(cause), since),
                None => (failure.filter(|cause| !job.deleting || cause.kind != FailureKind::PodDeleted), None),
            }
        }
    };
    let attempts = pods.iter().map(|pod| pod.failures).fold(0, u32::saturating_add);
    let complete = |cause: Diagnosis| {
        let counts = !cause.kind.is_obstacle() && cause.kind != FailureKind::Deadline;
        Diagnosis { job_reason, attempts: if counts { attempts.max(progress.failed_pods) } else { 0 }, ..cause }
    };
    Findings { cause: cause.map(complete), held_since, started }
}

/// When one Pod fails the Job, the Job controller deletes the others. So a deletion counts last.
fn last_failure(pods: &[Arc<Attempt>]) -> Option<Diagnosis> {
    let failed = pods.iter().filter(|pod| pod.stage != PodStage::Succeeded);
    let causes = failed.filter_map(|pod| Some((pod.diagnosis.as_ref()?, pod.ended)));
    let rank = |(cause, ended): &(&Diagnosis, Option<WallTime>)| {
        (cause.kind != FailureKind::PodDeleted, !cause.kind.is_obstacle(), ended.unwrap_or(WallTime::MAX_UTC))
    };
    causes.max_by_key(rank).map(|(cause, _)| cause.clone())
}

/// What keeps the current Pods from starting or ending, or the Job from having any, and since when.
fn obstacle(
    job: &JobObject,
    pods: &[Arc<Attempt>],
    events: &[Arc<Event>],
    is_current: impl Fn(&Attempt) -> bool,
) -> Option<(Diagnosis, Option<WallTime>)> {
    let mut current = pods.iter().filter(|pod| is_current(pod)).peekable();
    if current.peek().is_some() {
        return current.find_map(|pod| Some((pod.obstacle(events)?, pod.since)));
    }
    let has_pods = matches!(job.state(), Some(JobState::NotReady | JobState::Running));
    let newest_pod = pods.iter().filter_map(|pod| pod.created).max();
    let mut own = events.iter().filter(|event| !has_pods && event.object == job.uid && Some(event.last) > newest_pod);
    own.find_map(|event| Some((event.rejection()?, Some(event.first))))
}

#[cfg(test)]
mod tests;
