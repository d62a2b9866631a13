//! Why a Job failed or makes no progress, as a pure function of the Job, its Pods and their events. The controller, the
//! commands and the dashboard all use it.

mod attempt;
mod culprit;
mod event;
mod former;
mod log;
mod output;
mod probe;
mod sidecar;
mod status;
mod text;

use std::sync::Arc;

pub(crate) use self::attempt::{Attempt, PodStage};
pub(crate) use self::former::FormerPods;
pub(crate) use self::log::{FailedContainer, Instance, LogEnd};
pub(crate) use self::sidecar::{DEFAULT_CONTAINER, is_known_sidecar};
pub(crate) use crate::model::Event;
use crate::model::{Circumstance, Diagnosis, FailureKind, JobObject, JobProgress, JobState, WallTime};

/// What the Pods of a Job show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Findings {
    /// Why it failed. For an unfinished Job: what holds it up, or else why its last attempt failed.
    pub(crate) cause: Option<Diagnosis>,
    /// The Pod that `cause` is about.
    pub(crate) pod: Option<Arc<Attempt>>,
    /// Since when an obstacle has held up the unfinished Job.
    pub(crate) held_since: Option<WallTime>,
    /// When that obstacle ends although no object changes.
    pub(crate) expiry: Option<WallTime>,
    /// An OOM kill, a disruption or a probe. Even a Job that succeeds after one may have left work undone.
    pub(crate) setback: Option<Diagnosis>,
    /// For an unfinished Job without a cause: the last Warning about it or one of its current Pods.
    pub(crate) warning: Option<Box<str>>,
    /// When its first container started.
    pub(crate) started: Option<WallTime>,
}

/// `pods` are those of `job`, oldest first, and may include deleted ones. `events` are newest first.
pub(crate) fn diagnose(job: &JobObject, pods: &[Arc<Attempt>], events: &[Arc<Event>], now: WallTime) -> Findings {
    let case = job.progress.as_deref().map(|progress| Case { job, progress, pods, events, now });
    let found = case.as_ref().and_then(Case::cause);
    let needs_warning = found.is_none() && job.finish.is_none();
    let setback = pods.iter().rev().find_map(|pod| Some(about(pod, pod.setback(events)?)));
    Findings {
        setback: setback.and_then(|it| it.cause),
        warning: case.filter(|_| needs_warning).and_then(|case| case.last_warning()),
        started: pods.iter().filter_map(|pod| pod.started).min(),
        ..found.unwrap_or_default()
    }
}

fn about(pod: &Arc<Attempt>, cause: Diagnosis) -> Findings {
    Findings { pod: Some(pod.clone()), ..of_job(Diagnosis { member: pod.member.clone(), ..cause }) }
}

fn of_job(cause: Diagnosis) -> Findings {
    Findings { cause: Some(cause), ..Findings::default() }
}

/// A Job that has not succeeded.
struct Case<'a> {
    job: &'a JobObject,
    progress: &'a JobProgress,
    pods: &'a [Arc<Attempt>],
    events: &'a [Arc<Event>],
    now: WallTime,
}

impl Case<'_> {
    fn cause(&self) -> Option<Findings> {
        let culprit = culprit::find(self.progress, self.pods);
        let failure = culprit.as_ref().and_then(|it| self.failure(it.pod));
        let is_own = |_: &Findings| culprit.as_ref().is_some_and(|it| !it.pod.is_only_deleted());
        let (own, was_stopped) = (failure.clone().filter(is_own), |pod: &Attempt| pod.is_deleting());
        let (reason, found) = match (self.progress.state, &self.progress.condition) {
            (JobState::Failed, Some((reason, _))) if **reason == *FailureKind::Deadline.as_str() => {
                let unrecovered = own.filter(|_| culprit.is_some_and(|it| !it.has_recovered));
                (&**reason, self.obstacle(was_stopped).or(unrecovered).unwrap_or_else(|| self.overrun()))
            }
            (JobState::Failed, Some((reason, message))) => {
                let found = own.or_else(|| self.obstacle(was_stopped)).or(failure);
                (&**reason, found.unwrap_or_else(|| self.own_reason(message)))
            }
            (JobState::Aborted, Some((_, message))) => {
                let found = own.or_else(|| self.obstacle(was_stopped));
                (Diagnosis::ABORTED, found.unwrap_or_else(|| self.own_reason(message)))
            }
            // Suspending a Job deletes its Pods.
            (JobState::Held, Some(_)) => return None,
            _ if self.job.deleting => return self.obstacle(was_stopped).or(own),
            _ => {
                // A gang that lacks a failed Pod waits because of that failure.
                let is_effect = |it: &Findings| own.is_some() && it.cause.as_ref().is_some_and(waits_for_gang);
                return self.obstacle(|_| false).filter(|it| !is_effect(it)).or(failure);
            }
        };
        let cause = found.cause.map(|cause| Diagnosis { job_reason: Some(reason.into()), ..cause });
        Some(Findings { cause, held_since: None, ..found })
    }

    /// No Pod shows a cause.
    fn own_reason(&self, message: &str) -> Findings {
        let mut message = text::head(message);
        if let Some(warning) = self.last_warning() {
            message = format!("{message}. {warning}").into();
        }
        of_job(Diagnosis { message: Some(message), ..FailureKind::JobFailed.into() })
    }

    /// Quotes the newest Warning that no progress has followed.
    fn last_warning(&self) -> Option<Box<str>> {
        let newest_pod = self.pods.iter().filter_map(|pod| pod.created).max();
        let is_current = |event: &Event| {
            if event.object == self.job.uid {
                return Some(event.last) > newest_pod && !event.repeats_job_state();
            }
            let Some(pod) = self.pods.iter().find(|pod| pod.uid == event.object) else { return false };
            let running_since = pod.running.as_ref().and_then(|(_, since)| *since);
            pod.stage < PodStage::Succeeded && Some(event.last) >= pod.since && Some(event.last) > running_since
        };
        let event = self.events.iter().find(|event| event.is_warning && is_current(event))?;
        Some(event.quoted())
    }

    fn failure(&self, pod: &Arc<Attempt>) -> Option<Findings> {
        let cause = pod.failure(self.events)?;
        let counts = cause.kind != FailureKind::Deadline;
        let attempts = if counts { culprit::attempts(self.progress, self.pods, pod) } else { 0 };
        Some(about(pod, Diagnosis { attempts, ..cause }))
    }

    /// The deadline, and a container that it stopped.
    fn overrun(&self) -> Findings {
        let running = self.pods.iter().rev().find_map(|pod| Some((pod, pod.running.clone()?.0)));
        let stopped = |(pod, name): (&Arc<Attempt>, _)| {
            let stop = pod.problem.as_ref().filter(|_| pod.is_only_deleted());
            let termination_message = stop.and_then(|it| it.diagnosis.termination_message.clone());
            about(pod, Diagnosis { container: Some(name), termination_message, ..FailureKind::Deadline.into() })
        };
        running.map_or_else(|| of_job(FailureKind::Deadline.into()), stopped)
    }

    /// What keeps the current Pods from starting or ending, or the Job from having any. A deleted Pod needs `counts`.
    fn obstacle(&self, counts: impl Fn(&Attempt) -> bool) -> Option<Findings> {
        let is_current =
            |pod: &&Arc<Attempt>| if pod.is_deleting() { counts(pod) } else { pod.stage < PodStage::Succeeded };
        let current = || self.pods.iter().filter(is_current);
        let obstacles = current().filter_map(|pod| Some((pod, pod.obstacle(self.job, self.events, self.now)?)));
        let of_pod = obstacles.min_by_key(|(_, cause)| (waits_for_gang(cause), cause.kind.usually_heals()));
        let lacks_pods = of_pod.as_ref().map_or(current().next().is_none(), |(_, cause)| waits_for_gang(cause));
        let of_job = lacks_pods.then(|| self.creation(of_pod.is_some())).flatten();
        of_job.or(of_pod.map(|(pod, cause)| Findings { held_since: pod.held_since(self.events), ..about(pod, cause) }))
    }

    /// Why Pods are not created. `has_gang`: the Job's Pods only wait for further ones.
    fn creation(&self, has_gang: bool) -> Option<Findings> {
        let has_had_pods = match self.progress.state {
            JobState::NotReady | JobState::Running => !has_gang,
            JobState::Failed | JobState::Aborted => self.progress.failed_pods > 0,
            JobState::NoPod | JobState::Held => false,
        };
        let newest_pod = self.pods.iter().filter_map(|pod| pod.created).max();
        // A Volcano Job without Pods may be past a rejection, and waiting in its queue.
        let expiry = |it: &Event| (it.is_warning && self.job.is_queued()).then(|| it.expiry(self.job.creation_time, 1));
        let is_over = |it: &Event| expiry(it).is_some_and(|expiry| expiry <= self.now);
        let is_current = |it: &&Arc<Event>| it.object == self.job.uid && Some(it.last) > newest_pod && !is_over(it);
        let events = || self.events.iter().filter(|_| !has_had_pods).filter(is_current);
        let cause = events().find_map(|event| event.rejection().or_else(|| event.refusal()))?;
        let rejections = || events().filter(|event| event.rejection().is_some());
        let (held_since, expiry) =
            (rejections().map(|it| it.first).min(), rejections().filter_map(|it| expiry(it)).max());
        Some(Findings { held_since, expiry, ..of_job(cause) })
    }
}

fn waits_for_gang(cause: &Diagnosis) -> bool {
    cause.circumstance == Some(Circumstance::Gang)
}

#[cfg(test)]
mod tests;
