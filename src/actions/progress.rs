//! Reports the progress of a Job for `trigger --wait`: what its Pods are waiting for, when they start and why they
//! fail.

use std::collections::HashSet;

use super::target::{POLL, Target};
use crate::model::{Diagnosis, FailureKind, JobObject, JobState, WallTime};
use crate::query::follow::is_transient;
use crate::query::{CronJobRecord, Evidence, PodStage, job_queue};

/// For this many polls, the Pods and events are read every time. After that they are read once in [`SLOW_POLL_EVERY`]
/// polls, and whenever the Job has changed.
const FAST_POLLS: u64 = 30;
const SLOW_POLL_EVERY: u64 = 5;

/// Polls the Job `name` and passes each new progress message to `report`, until the Job has ended or cannot be read.
/// The Job's outcome is left to `wait` to report.
///
/// Returns the last failure cause that was seen. It may be impossible to find later, because a Job that fails under
/// `restartPolicy: OnFailure` or by `activeDeadlineSeconds` deletes its Pods.
pub(crate) async fn progress(target: &Target<'_>, name: &str, report: impl Fn(&str)) -> Option<Diagnosis> {
    let (cronjob, mut reported, mut version) = (target.cronjob(), HashSet::new(), None);
    let (mut cause, mut now) = (None, target.as_of.now);
    report(&format!("Job {name} was created; waiting for its Pod to start"));
    for poll in 0_u64.. {
        match JobObject::read(target.client, &cronjob, name).await {
            Ok(Some(job)) => {
                let is_changed = version.replace(job.resource_version.clone()).as_ref() != Some(&job.resource_version);
                if is_changed || poll < FAST_POLLS || poll.is_multiple_of(SLOW_POLL_EVERY) {
                    let evidence = Evidence::read_job(target.client, &cronjob, &job, now).await;
                    let found = evidence.findings(&job, now).cause;
                    cause =
                        found.filter(|cause| cause.is_specific() && cause.kind != FailureKind::PodDeleted).or(cause);
                    describe_state(&cronjob, &evidence, &job, now)
                        .into_iter()
                        .filter(|message| reported.insert(message.clone()))
                        .for_each(|message| report(&message));
                }
                if job.is_over() {
                    break;
                }
            }
            Err(error) if is_transient(&error) => {
                target.warn(&format!("still waiting: {error}"));
                tokio::time::sleep(4 * POLL).await;
            }
            Ok(None) | Err(_) => break,
        }
        tokio::time::sleep(POLL).await;
        now += POLL;
    }
    cause
}

/// Describes the current state of the Job and of each of its Pods, in one message per observation.
fn describe_state(cronjob: &CronJobRecord, evidence: &Evidence, job: &JobObject, now: WallTime) -> Vec<String> {
    let (events, mut messages) = (evidence.events_of(job), Vec::new());
    for attempt in evidence.attempts(job) {
        let pod = &attempt.pod.name;
        messages.extend((attempt.stage == PodStage::Queued).then(|| format!("Pod {pod} is held by a scheduling gate")));
        messages.extend(attempt.started.map(|_| format!("Pod {pod} started")));
        if attempt.kind() == Some(FailureKind::PodDeleted) {
            messages.push(format!("Pod {pod} was deleted"));
        } else if let Some(cause) = attempt.failure(&events).filter(|_| !attempt.has_succeeded()) {
            let times = if attempt.failures > 1 { format!(" {} times", attempt.failures) } else { String::new() };
            messages.push(format!("Pod {pod} failed{times}: {cause}"));
        }
        messages.extend(attempt.obstacle(job, &events, now).map(|cause| format!("Pod {pod} is waiting: {cause}")));
    }
    let findings = evidence.findings(job, now);
    let job_cause = findings.cause.filter(|cause| cause.kind.is_obstacle() && findings.pod.is_none());
    let is_held = job_cause.is_none() && job.state() == Some(JobState::Held);
    if job_cause.is_none() {
        messages.extend(job_queue::queue_message(cronjob, job, evidence, now).map(str::to_owned));
    }
    messages.extend(job_cause.map(|cause| cause.to_string()));
    messages.extend(is_held.then(|| "The Job is suspended or queued".to_owned()));
    messages
}
