//! The runs that have left a trace: in the run history, as a Job, in an event or in the status.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{CronJobRecord, Evidence, Outcome, Run, Source, Subject, text};
use crate::diagnosis::PodStage;
use crate::model::{
    Diagnosis, FinishedRun, History, JobObject, JobResult, JobState, Reason, RunKey, SkippedRuns, WallTime, job_name,
    seconds_between, unix_minutes,
};
use crate::plan::RunId;

/// Stands for the request id of a Job that was created by hand.
const MANUAL: &str = "manual";

/// The reason of an unfinished Job that has made no progress and has no ready Pod.
const NOT_READY: &str = "NoReadyPod";

/// A minute of 2017. A smaller suffix, such as the date 20261224, was chosen by a user.
const FIRST_MINUTE: i64 = 25_000_000;

/// Newest first.
pub(super) fn runs(subject: &Subject, now: WallTime, evidence: &Evidence) -> Vec<Run> {
    let (cronjob, history) = (&*subject.cronjob, subject.cronjob.history.get());
    let (finished, unfinished): (Vec<_>, Vec<_>) = subject.jobs.iter().flatten().partition(|job| job.finish.is_some());
    let of_job = |job: &Arc<JobObject>| of_job(cronjob, job, now, evidence);
    // From the most reliable trace to the least. A Job that is being deleted looks unfinished or failed, and the history
    // knows why.
    let stopped = history.finished().filter(|run| matches!(run.result, JobResult::TimedOut | JobResult::Replaced));
    let traces = (stopped.map(|run| of_entry(subject, run)))
        .chain(finished.into_iter().map(of_job))
        .chain(history.finished().chain(&history.last_failure).map(|run| of_entry(subject, run)))
        .chain(unfinished.into_iter().map(of_job))
        .chain(of_events(cronjob, evidence))
        .chain(of_status(subject));
    let mut by_job = BTreeMap::new();
    for run in traces {
        // Users give a new Job the name of one that they have deleted.
        let created = (run.request.as_deref() == Some(MANUAL)).then_some(run.scheduled_time);
        by_job.entry((run.job.clone(), created)).or_insert(run);
    }
    // A dropped entry is not corrected if its run starts after all.
    let has_started =
        |runs: &SkippedRuns| by_job.contains_key(&(Some(job_name(&cronjob.key.name, runs.last).into()), None));
    let skips = history.skipped().chain(history.last_miss.as_deref().filter(|runs| !has_started(runs)));
    let mut runs: Vec<_> = by_job.into_values().chain(skips.map(|it| of_skips(history, it))).collect();
    runs.sort_by_key(|run| Reverse((run.scheduled_time, run.created())));
    for log in &evidence.logs {
        if let Some(run) = runs.iter_mut().find(|run| run.job.as_ref() == Some(&log.container.job))
            && let Some(cause) = &mut run.cause
        {
            log.add_to(&log.container.job, cause);
        }
    }
    runs
}

/// The scheduled time in the name of a Job.
fn time_in_name(cronjob: &CronJobRecord, job: &str) -> Option<WallTime> {
    RunId::minute_in(cronjob, job)
        .filter(|at| unix_minutes(*at) >= FIRST_MINUTE && Some(*at) <= cronjob.status.last_schedule_time)
}

/// `None` unless `job` is that of a scheduled run.
pub(super) fn scheduled_time(cronjob: &CronJobRecord, job: &JobObject) -> Option<WallTime> {
    job.run_of(&cronjob.key.name).or_else(|| time_in_name(cronjob, &job.key.name))
}

/// The id of the request, unless `job` is that of a scheduled run, and the time of its run.
pub(super) fn identity(cronjob: &CronJobRecord, job: &JobObject, now: WallTime) -> (Option<Arc<str>>, WallTime) {
    match (job.request.as_deref(), scheduled_time(cronjob, job)) {
        (_, Some(at)) => (None, at),
        (Some((id, at)), None) => {
            // The time of a manual run is the creation of its Job, unless an earlier release has stored the annotated one.
            let is_manual = RunId::Manual(id.clone()).names(cronjob).iter().any(|name| **name == *job.key.name);
            let is_stored =
                cronjob.history.get().finished().any(|run| run.at == *at && run.request.as_ref() == Some(id));
            (Some(id.clone()), job.creation_time.filter(|_| is_manual && !is_stored).unwrap_or(*at))
        }
        (None, None) => (Some(MANUAL.into()), job.creation_time.unwrap_or(now)),
    }
}

fn of_job(cronjob: &CronJobRecord, job: &JobObject, now: WallTime, evidence: &Evidence) -> Run {
    let (request, at) = identity(cronjob, job, now);
    let (outcome, times) = match FinishedRun::of(at, job) {
        Some(run) => (outcome(run.result), run),
        None => (Outcome::Running, FinishedRun::new(at, JobResult::Unknown, job.creation_time, Some(now))),
    };
    let (history, findings) = (cronjob.history.get(), evidence.findings(job, now));
    let key = RunKey { at, request: request.clone(), job: request.as_ref().map(|_| job.key.name.clone()) };
    let entry = history.finished().chain(&history.last_failure).find(|run| run.key().is_same(&key));
    let stored = entry.and_then(|run| run.cause.as_deref());
    let setback = stored.or(findings.setback.as_ref()).filter(|_| outcome == Outcome::Succeeded).map(despite);
    let cause = match job.finish {
        Some(_) if outcome == Outcome::Succeeded => None,
        Some(_) => best_cause(stored, findings.cause),
        // Volcano deletes the Pods of an aborted Job.
        None if job.state() == Some(JobState::Aborted) => {
            best_cause(stuck_cause(history, &job.key.name).filter(Diagnosis::is_aborted).as_ref(), findings.cause)
        }
        None if evidence.knows_pods_of(job) => findings.cause,
        None => stuck_cause(history, &job.key.name).or(findings.cause),
    };
    let note = evidence.note_on(job).filter(|it| cause.is_none() || it.reason != "PodGroupPending");
    let note = note.map(|event| (event.reason.clone(), event.message.clone()));
    let (reason, state) = state_of(job, evidence).unzip();
    let (noted_reason, note) = note.unzip();
    let note = note.or(findings.warning.filter(|_| cause.is_none()).map(String::from));
    let message = cause.as_ref().map(ToString::to_string).or(state).or(setback).into_iter().chain(note);
    let (reason, message) = (reason.or(noted_reason), message.reduce(|first, second| format!("{first}. {second}")));
    let has_no_container = match &cause {
        Some(cause) => cause.kind.prevents_start(),
        None => evidence.knows_pods_of(job) || job.state() == Some(JobState::NoPod) || job.is_queued(),
    };
    let has_had_pods = job.progress.as_ref().is_some_and(|it| it.state == JobState::Running || it.failed_pods > 0);
    Run {
        is_pending: outcome == Outcome::Running && has_no_container && !has_had_pods && findings.started.is_none(),
        start_seconds: entry.and_then(|run| run.start_s).or(seconds_between(job.creation_time, findings.started)),
        cause,
        job: Some(job.key.name.clone()),
        request,
        reason,
        message,
        delay_seconds: times.delay_s,
        duration_seconds: times.duration_s,
        ..Run::new(at, outcome, Source::Job)
    }
}

fn despite(setback: &Diagnosis) -> String {
    format!("It succeeded, but may have left work undone. {setback}")
}

/// The controller saw Pods that may be gone by now. Only a Pod has the termination message, unless that is stored.
fn best_cause(stored: Option<&Diagnosis>, live: Option<Diagnosis>) -> Option<Diagnosis> {
    let Some(stored) = stored.filter(|it| it.is_specific()) else { return live };
    Some(match live.filter(|live| live.is_specific() && live.kind == stored.kind) {
        // A full history keeps only the kind.
        Some(live) if *stored == stored.kind.into() => live,
        Some(live) if (&live.member, live.exit_code) == (&stored.member, stored.exit_code) => Diagnosis {
            message: stored.message.clone().or(live.message),
            termination_message: stored.termination_message.clone().or(live.termination_message),
            ..stored.clone()
        },
        _ => stored.clone(),
    })
}

fn stuck_cause(history: &History, job: &str) -> Option<Diagnosis> {
    history.stuck(job)?.cause.as_deref().cloned()
}

/// A reason and a message, if `job` has failed, is held or has no ready Pod.
fn state_of(job: &JobObject, evidence: &Evidence) -> Option<(String, String)> {
    let progress = job.progress.as_ref()?;
    if let Some((reason, message)) = &progress.condition {
        return Some((reason.to_string(), message.to_string()));
    }
    let pod = evidence.attempts(job).iter().rfind(|pod| pod.stage < PodStage::Succeeded);
    let (reason, message) = match (progress.state, pod) {
        (JobState::Running | JobState::Failed | JobState::Aborted, _) => return None,
        (JobState::Held, _) => ("Queued", "The Job is queued".to_owned()),
        (_, Some(pod)) if pod.stage == PodStage::Queued => {
            ("Queued", "Its Pod is queued by a scheduling gate".to_owned())
        }
        (_, Some(pod)) => match &pod.running {
            Some((container, _)) => ("Started", format!("Container {container} is running")),
            None => (NOT_READY, "Its Pod is starting".to_owned()),
        },
        (JobState::NotReady, None) => (NOT_READY, "None of the Job's Pods is ready".to_owned()),
        (JobState::NoPod, None) if progress.failed_pods > 0 => {
            ("Retrying", "The Job waits for its next attempt".to_owned())
        }
        (JobState::NoPod, None) => (NOT_READY, "The Job has no active Pod".to_owned()),
    };
    Some((reason.to_owned(), message))
}

fn outcome(result: JobResult) -> Outcome {
    match result {
        JobResult::Succeeded => Outcome::Succeeded,
        JobResult::Failed => Outcome::Failed,
        JobResult::Replaced => Outcome::Replaced,
        JobResult::TimedOut => Outcome::TimedOut,
        JobResult::Unknown => Outcome::Unknown,
    }
}

/// The name that its Job has, or else the one that it would get.
fn name_of(subject: &Subject, run: &RunId) -> String {
    let existing = run.names(&subject.cronjob).into_iter().find(|name| subject.job(name).is_some());
    existing.unwrap_or_else(|| run.job_name(&subject.cronjob))
}

fn of_entry(subject: &Subject, run: &FinishedRun) -> Run {
    let derived = || name_of(subject, &RunId::of_finished(run, subject.cronjob.history.get())).into();
    let message = match run.result {
        JobResult::Succeeded => None,
        JobResult::Failed if run.cause.is_some() => None,
        JobResult::Failed => Some("The Job failed; the run history does not store why"),
        JobResult::Replaced => Some("concurrencyPolicy Replace deleted the unfinished Job for a newer run"),
        JobResult::TimedOut => Some("The Job exceeded max-duration and was deleted"),
        JobResult::Unknown if run.was_stuck => Some("The Job was stuck, and was deleted"),
        JobResult::Unknown => Some("The Job was deleted before its result was recorded"),
    };
    let (cause, setback) = match run.result {
        JobResult::Succeeded => (None, run.cause.as_deref()),
        _ => (run.cause.as_deref(), None),
    };
    let sentences =
        message.map(str::to_owned).into_iter().chain(cause.map(ToString::to_string)).chain(setback.map(despite));
    let reason =
        if run.was_stuck { Some(Run::DELETED_STUCK) } else { cause.and_then(|cause| cause.job_reason.as_deref()) };
    Run {
        job: Some(run.job.clone().unwrap_or_else(derived)),
        request: run.request.clone(),
        reason: reason.map(str::to_owned),
        message: sentences.reduce(|first, second| format!("{first}. {second}")),
        cause: cause.cloned(),
        start_seconds: run.start_s,
        delay_seconds: run.delay_s,
        duration_seconds: run.duration_s,
        ..Run::new(run.at, outcome(run.reported_result()), Source::History)
    }
}

fn of_skips(history: &History, runs: &SkippedRuns) -> Run {
    let mut message =
        if runs.api_server_down { text::API_SERVER_DOWN.to_owned() } else { text::cause(&runs.cause, false) };
    match history
        .create_error
        .as_ref()
        .filter(|error| runs.cause.reason == Reason::CreateFailed && error.at >= runs.first)
    {
        Some(error) if error.at == runs.first => message = format!("{message}: {}", error.message),
        Some(error) => message = format!("{message}. The CronJob's latest rejection: {}", error.message),
        None => {}
    }
    Run {
        through: (runs.last != runs.first).then_some(runs.last),
        count: runs.count,
        count_is_lower_bound: runs.at_least,
        reason: Some(runs.cause.reason.as_str().to_owned()),
        message: Some(message),
        blocked_by: runs.cause.blocking_job().cloned(),
        waits_for: runs.cause.upstream().cloned().into_iter().collect(),
        no_leader_since: runs.cause.no_leader_since.filter(|_| !runs.api_server_down),
        ..Run::new(runs.first, Outcome::Skipped, Source::History)
    }
}

fn of_events<'a>(cronjob: &'a CronJobRecord, evidence: &'a Evidence) -> impl Iterator<Item = Run> {
    evidence.events(&cronjob.uid, "SawCompletedJob").filter_map(|event| {
        let (name, result) = event.message.strip_prefix("Saw completed job: ")?.split_once(", ")?;
        let outcome = match result.rsplit(' ').next()? {
            "Complete" => Outcome::Succeeded,
            "Failed" => Outcome::Failed,
            _ => return None,
        };
        Some(Run { job: Some(name.into()), ..Run::new(time_in_name(cronjob, name)?, outcome, Source::Event) })
    })
}

fn of_status(subject: &Subject) -> impl Iterator<Item = Run> {
    let (cronjob, status) = (&*subject.cronjob, &subject.cronjob.status);
    let run = |at, name: &str, outcome, message: &str| {
        let cause = stuck_cause(cronjob.history.get(), name).filter(|_| outcome == Outcome::Running);
        let message = Some(cause.as_ref().map_or_else(|| message.to_owned(), ToString::to_string));
        Run { job: Some(name.into()), message, cause, ..Run::new(at, outcome, Source::Inferred) }
    };
    let requested = RunId::open_in(cronjob.history.get()).map(move |(id, at)| Run {
        request: id.request().cloned(),
        ..run(at, &name_of(subject, &id), Outcome::Running, "Its end is not recorded")
    });
    let active = status.active.iter().filter_map(move |job| {
        Some(run(time_in_name(cronjob, &job.name)?, &job.name, Outcome::Running, "status.active lists the Job"))
    });
    let last = status.last_schedule_time.map(|at| {
        let is_of_another_job = subject
            .jobs
            .iter()
            .flatten()
            .any(|job| job.succeeded && job.completion_time == status.last_successful_time);
        let (outcome, message) = match status.last_successful_time >= Some(at) && !is_of_another_job {
            true => (
                Outcome::Succeeded,
                "The status shows a success after this time, though a manual run could be its source",
            ),
            false => (Outcome::Unknown, "It started, but the status shows no success for it; it may have failed"),
        };
        run(at, &job_name(&cronjob.key.name, at), outcome, message)
    });
    requested.chain(active).chain(last)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::FailureKind;

    #[test]
    fn a_job_whose_pod_is_gone_does_not_hide_the_stored_cause() {
        let of_job = Diagnosis::from(FailureKind::Deadline);
        let stored = Diagnosis { container: Some("main".into()), ..of_job.clone() };
        assert_eq!(best_cause(Some(&stored), Some(of_job)), Some(stored));
    }
}
