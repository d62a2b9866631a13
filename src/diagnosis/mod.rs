//! Finds out why a Job failed or makes no progress, as a pure function of the Job, its Pods and their events. The
//! controller, the commands and the dashboard all use it.
//!
//! Begin with [`diagnose`], which returns [`JobFindings`]. Its input has one [`PodAttempt`] for each Pod. A cause is
//! either a *failure*, such as a container that exited with an error, or an *obstacle*, which keeps the Job from
//! finishing without failing it, such as an image that cannot be pulled.

mod attempt;
mod crash_loop;
mod culprit;
mod event;
mod former;
mod kubelet;
mod log;
mod output;
mod probe;
mod problem;
mod record;
mod retry;
mod sidecar;
mod status;
mod text;

use std::sync::Arc;

pub(crate) use self::attempt::{PodAttempt, PodStage};
pub(crate) use self::crash_loop::CrashLoop;
pub(crate) use self::former::FormerPods;
pub(crate) use self::kubelet::log_error;
pub(crate) use self::log::{FailedContainer, Instance, LogEnd};
pub(crate) use self::retry::Retry;
pub(crate) use self::sidecar::{DEFAULT_CONTAINER, is_known_sidecar};
pub(crate) use crate::model::StoredEvent;
use crate::model::{
    CauseDetail, Diagnosis, FailureKind, JobObject, JobProgress, JobState, WallTime, without_rule_name,
};

/// What the Pods and events of a Job show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct JobFindings {
    /// Why the Job failed. For an unfinished Job, this is its obstacle, or else why its last attempt failed.
    pub(crate) cause: Option<Diagnosis>,
    /// The Pod that `cause` is about.
    pub(crate) pod: Option<Arc<PodAttempt>>,
    /// When the obstacle of an unfinished Job began.
    pub(crate) held_since: Option<WallTime>,
    /// When that obstacle expires even if no object changes.
    pub(crate) expiry: Option<WallTime>,
    /// An OOM kill, a disruption, a failed probe, or a failed Pod that was not retried. A Job that succeeds after one
    /// may still have left work undone.
    pub(crate) survived_failure: Option<Diagnosis>,
    /// For an unfinished Job without a cause, the last Warning about it or about one of its current Pods.
    pub(crate) warning: Option<Box<str>>,
    /// When the Job's first container started.
    pub(crate) started: Option<WallTime>,
}

impl JobFindings {
    fn of_job(cause: Diagnosis) -> Self {
        Self { cause: Some(cause), ..Self::default() }
    }

    fn of_pod(pod: &Arc<PodAttempt>, cause: Diagnosis) -> Self {
        Self { pod: Some(pod.clone()), ..Self::of_job(Diagnosis { member: pod.member.clone(), ..cause }) }
    }

    /// Completes the findings about a Job that has failed or was aborted for this `reason`.
    fn with_job_reason(mut self, reason: &str) -> Self {
        if let Some(cause) = &mut self.cause {
            cause.job_reason = Some(reason.into());
        }
        self.held_since = None;
        self
    }
}

/// Diagnoses `job`. Its `pods` must be oldest first, and may include deleted ones. `events` must be newest first.
pub(crate) fn diagnose(
    job: &JobObject,
    pods: &[Arc<PodAttempt>],
    events: &[Arc<StoredEvent>],
    now: WallTime,
) -> JobFindings {
    let mut findings = JobFindings::default();
    if let Some(progress) = job.progress.as_deref() {
        let unsuccessful = UnsuccessfulJob { job, progress, pods, events, now };
        if let Some(found) = unsuccessful.cause() {
            findings = found;
        } else if job.finish.is_none() {
            findings.warning = unsuccessful.last_warning();
        }
    }
    findings.survived_failure = newest_survived_failure(pods, events).or_else(|| unretried_failure(job, pods, events));
    findings.started = pods.iter().filter_map(|pod| pod.started).min();
    findings
}

fn newest_survived_failure(pods: &[Arc<PodAttempt>], events: &[Arc<StoredEvent>]) -> Option<Diagnosis> {
    for pod in pods.iter().rev() {
        if let Some(failure) = pod.survived_failure(events) {
            return Some(Diagnosis { member: pod.member.clone(), ..failure });
        }
    }
    None
}

/// Why the last Pod of the succeeded `job` has failed, unless a retry has followed it. Pods that have succeeded may be
/// missing from `pods`, so the Job's status has to show that a success is lacking.
fn unretried_failure(job: &JobObject, pods: &[Arc<PodAttempt>], events: &[Arc<StoredEvent>]) -> Option<Diagnosis> {
    let is_completed = job.shortfall.as_ref()?.completed_indexes();
    let has_failed = |pod: &&Arc<PodAttempt>| {
        pod.stage == PodStage::Failed && !pod.is_only_deleted() && !pod.member.index.is_some_and(&is_completed)
    };
    let last = pods.iter().filter(has_failed).max_by_key(|pod| pod.failed_at())?;
    if pods.iter().any(|pod| pod.replaces(last)) {
        return None;
    }
    Some(Diagnosis { member: last.member.clone(), ..last.failure(events)? })
}

/// Whether the obstacles of deleted Pods count. They do once the Job has been stopped, because that deletes its Pods.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DeletedPods {
    Include,
    Ignore,
}

/// A Job that has failed or is unfinished, with its Pods and events.
struct UnsuccessfulJob<'a> {
    job: &'a JobObject,
    progress: &'a JobProgress,
    pods: &'a [Arc<PodAttempt>],
    events: &'a [Arc<StoredEvent>],
    now: WallTime,
}

impl UnsuccessfulJob<'_> {
    /// Chooses between a Pod's failure, an obstacle and the Job's own reason, depending on the Job's state.
    fn cause(&self) -> Option<JobFindings> {
        let culprit = culprit::find(self.progress, self.pods);
        let any_failure = culprit.as_ref().and_then(|culprit| self.failure(culprit.pod));
        // The mere deletion of a Pod is often only the effect of stopping the Job, so an obstacle takes precedence.
        let is_deletion = culprit.as_ref().is_some_and(|culprit| culprit.pod.is_only_deleted());
        let real_failure = if is_deletion { None } else { any_failure.clone() };

        match (self.progress.state, &self.progress.condition) {
            (JobState::Failed, Some((reason, _))) if **reason == *FailureKind::Deadline.as_str() => {
                let has_recovered = culprit.is_some_and(|culprit| culprit.has_recovered);
                let unrecovered_failure = if has_recovered { None } else { real_failure };
                let found = self.obstacle(DeletedPods::Include).or(unrecovered_failure);
                Some(found.unwrap_or_else(|| self.deadline_exceeded()).with_job_reason(reason))
            }
            (JobState::Failed, Some((reason, message))) => {
                let deletion = if self.was_failed_by_client(reason) { None } else { any_failure };
                let found = real_failure.or_else(|| self.obstacle(DeletedPods::Include)).or(deletion);
                Some(found.unwrap_or_else(|| self.own_reason(message)).with_job_reason(reason))
            }
            (JobState::Aborted, Some((_, message))) => {
                let found = real_failure.or_else(|| self.obstacle(DeletedPods::Include));
                Some(found.unwrap_or_else(|| self.own_reason(message)).with_job_reason(Diagnosis::ABORTED))
            }
            // Suspending a Job deletes its Pods, which is not a failure.
            (JobState::Held, Some(_)) => None,
            _ if self.job.deleting => self.obstacle(DeletedPods::Include).or(real_failure),
            _ => {
                let Some(obstacle) = self.obstacle(DeletedPods::Ignore) else { return any_failure };
                // If one Pod of a gang has failed, the others wait only because of that failure.
                let is_effect = real_failure.is_some() && obstacle.cause.as_ref().is_some_and(waits_for_gang);
                if is_effect { any_failure } else { Some(obstacle) }
            }
        }
    }

    /// Whether another client has failed a `batch/v1` Job for a reason of its own, as Argo CD's Terminate action does.
    /// The Job controller then deletes the Pods.
    fn was_failed_by_client(&self, reason: &str) -> bool {
        // A condition without a reason has its type here, and a Volcano Job has no start time.
        const USUAL: [&str; 6] = [
            "BackoffLimitExceeded",
            "PodFailurePolicy",
            "MaxFailedIndexesExceeded",
            "FailedIndexes",
            "Failed",
            "FailureTarget",
        ];
        self.job.start_time.is_some() && !USUAL.contains(&without_rule_name(reason))
    }

    /// The `message` of the Job's own condition, for when no Pod shows a cause.
    fn own_reason(&self, message: &str) -> JobFindings {
        let mut message = text::head(message);
        if let Some(warning) = self.last_warning() {
            message = format!("{message}. {warning}").into();
        }
        JobFindings::of_job(Diagnosis { message: Some(message), ..FailureKind::JobFailed.into() })
    }

    fn newest_pod_creation(&self) -> Option<WallTime> {
        self.pods.iter().filter_map(|pod| pod.created).max()
    }

    /// Quotes the newest Warning after which its Job or Pod has made no progress.
    fn last_warning(&self) -> Option<Box<str>> {
        let newest_pod_creation = self.newest_pod_creation();
        let is_current = |event: &StoredEvent| {
            if event.object == self.job.uid {
                return Some(event.last) > newest_pod_creation && !event.repeats_job_state();
            }
            let Some(pod) = self.pods.iter().find(|pod| pod.uid == event.object) else { return false };
            pod.stage < PodStage::Succeeded && Some(event.last) >= pod.since && Some(event.last) > pod.running_since()
        };
        let event = self.events.iter().find(|event| event.is_warning && is_current(event))?;
        Some(event.quoted())
    }

    /// Why `pod` failed, with the number of failed attempts.
    fn failure(&self, pod: &Arc<PodAttempt>) -> Option<JobFindings> {
        let cause = pod.failure(self.events)?;
        let is_deadline = cause.kind == FailureKind::Deadline;
        let attempts = if is_deadline { 0 } else { culprit::attempts(self.progress, self.pods, pod) };
        Some(JobFindings::of_pod(pod, Diagnosis { attempts, ..cause }))
    }

    /// Names the deadline as the cause, with the container that was running when it passed.
    fn deadline_exceeded(&self) -> JobFindings {
        let mut cause = Diagnosis::from(FailureKind::Deadline);
        for pod in self.pods.iter().rev() {
            let Some((container, _)) = &pod.running else { continue };
            cause.container = Some(container.clone());
            if pod.is_only_deleted()
                && let Some(deletion) = &pod.problem
            {
                cause.termination_message = deletion.diagnosis.termination_message.clone();
            }
            return JobFindings::of_pod(pod, cause);
        }
        JobFindings::of_job(cause)
    }

    /// What keeps the Job's current Pods from starting or ending, or keeps the Job from having any.
    fn obstacle(&self, deleted: DeletedPods) -> Option<JobFindings> {
        let mut has_current_pod = false;
        let mut obstacles = Vec::new();
        for pod in self.pods {
            let is_current =
                if pod.is_deleting() { deleted == DeletedPods::Include } else { pod.stage < PodStage::Succeeded };
            if !is_current {
                continue;
            }
            has_current_pod = true;
            if let Some(cause) = pod.obstacle(self.job, self.events, self.now) {
                obstacles.push((pod, cause));
            }
        }
        if !has_current_pod {
            return self.creation_failure(false);
        }

        // An obstacle that needs a user comes first, and a Pod that only waits for its gang comes last.
        let (pod, cause) =
            obstacles.into_iter().min_by_key(|(_, cause)| (waits_for_gang(cause), cause.kind.usually_heals()))?;
        if waits_for_gang(&cause)
            && let Some(found) = self.creation_failure(true)
        {
            return Some(found);
        }
        Some(JobFindings { held_since: pod.held_since(self.events), ..JobFindings::of_pod(pod, cause) })
    }

    /// Why the Job's Pods are not created. With `is_gang_incomplete`, it has some, which only wait for the others.
    fn creation_failure(&self, is_gang_incomplete: bool) -> Option<JobFindings> {
        let has_had_pods = match self.progress.state {
            JobState::NotReady | JobState::Running => !is_gang_incomplete,
            JobState::Failed | JobState::Aborted => self.progress.failed_pods > 0,
            JobState::NoPod | JobState::Held => false,
        };
        if has_had_pods {
            return None;
        }
        let mut events = self.current_job_events();
        let cause = events.iter().find_map(|event| event.rejection().or_else(|| event.admission_failure()))?;
        events.retain(|event| event.rejection().is_some());
        Some(JobFindings {
            held_since: events.iter().map(|rejection| rejection.first).min(),
            expiry: events.iter().filter_map(|rejection| self.expiry_of(rejection)).max(),
            ..JobFindings::of_job(cause)
        })
    }

    /// The events about the Job itself that are newer than all its Pods and have not expired.
    fn current_job_events(&self) -> Vec<&StoredEvent> {
        let newest_pod_creation = self.newest_pod_creation();
        let mut current: Vec<&StoredEvent> = Vec::new();
        for event in self.events {
            if event.object != self.job.uid || Some(event.last) <= newest_pod_creation {
                continue;
            }
            if self.expiry_of(event).is_none_or(|expiry| expiry > self.now) {
                current.push(event);
            }
        }
        current
    }

    /// When an event about the Job stops counting. Only the Warnings of a queued Volcano Job expire: such a Job has no
    /// Pods either way, so it may be past the rejection and simply waiting in its queue.
    fn expiry_of(&self, event: &StoredEvent) -> Option<WallTime> {
        if event.is_warning && self.job.is_queued() { Some(event.expiry(self.job.creation_time, 1)) } else { None }
    }
}

/// Whether the Pod is unschedulable only because of other Pods that must be scheduled together with it.
fn waits_for_gang(cause: &Diagnosis) -> bool {
    cause.detail == Some(CauseDetail::Gang)
}

#[cfg(test)]
mod tests;
