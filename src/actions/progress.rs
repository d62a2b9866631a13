//! Reports what a Job waits for and how its attempts end.

use std::collections::HashSet;

use super::target::{POLL, Target};
use crate::model::{Diagnosis, FailureKind, JobObject, JobState, WallTime};
use crate::query::follow::is_transient;
use crate::query::{Evidence, PodStage};

/// After this many polls, Pods and events are read only at every [`SLOW`]th one, and when the Job changes.
const FAST_POLLS: u64 = 30;
const SLOW: u64 = 5;

/// Passes each new fact to `report`, until the Job is over or cannot be read. `wait` reports its outcome.
///
/// Returns the last cause, since a Job that fails under `OnFailure` or by its deadline deletes its Pods.
pub(crate) async fn progress(target: &Target<'_>, name: &str, report: impl Fn(&str)) -> Option<Diagnosis> {
    let (cronjob, mut reported, mut version) = (target.cronjob(), HashSet::new(), None);
    let (mut cause, mut now) = (None, target.as_of.now);
    report(&format!("Job {name} was created; waiting for its Pod to start"));
    for poll in 0_u64.. {
        match JobObject::read(target.client, &cronjob, name).await {
            Ok(Some(job)) => {
                let is_changed = version.replace(job.resource_version.clone()).as_ref() != Some(&job.resource_version);
                if is_changed || poll < FAST_POLLS || poll.is_multiple_of(SLOW) {
                    let evidence = Evidence::read_job(target.client, &cronjob, &job, now).await;
                    let found = evidence.findings(&job, now).cause;
                    cause = found.filter(|it| it.is_specific() && it.kind != FailureKind::PodDeleted).or(cause);
                    facts(&evidence, &job, now)
                        .into_iter()
                        .filter(|it| reported.insert(it.clone()))
                        .for_each(|it| report(&it));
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

fn facts(evidence: &Evidence, job: &JobObject, now: WallTime) -> Vec<String> {
    let (events, mut facts) = (evidence.events_of(job), Vec::new());
    for attempt in evidence.attempts(job) {
        let pod = &attempt.pod.name;
        facts.extend((attempt.stage == PodStage::Queued).then(|| format!("Pod {pod} is held by a scheduling gate")));
        facts.extend(attempt.started.map(|_| format!("Pod {pod} started")));
        if attempt.kind() == Some(FailureKind::PodDeleted) {
            facts.push(format!("Pod {pod} was deleted"));
        } else if let Some(cause) = attempt.failure(&events).filter(|_| !attempt.has_succeeded()) {
            let times = if attempt.failures > 1 { format!(" {} times", attempt.failures) } else { String::new() };
            facts.push(format!("Pod {pod} failed{times}: {cause}"));
        }
        facts.extend(attempt.obstacle(job, &events, now).map(|cause| format!("Pod {pod} is waiting: {cause}")));
    }
    let findings = evidence.findings(job, now);
    let own = findings.cause.filter(|cause| cause.kind.is_obstacle() && findings.pod.is_none());
    let is_held = own.is_none() && job.state() == Some(JobState::Held);
    facts.extend(own.map(|cause| cause.to_string()));
    facts.extend(is_held.then(|| "The Job is suspended or queued".to_owned()));
    facts
}
