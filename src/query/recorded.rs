//! The runs that have left a trace: in the run history, as a Job, in an event or in the status.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{CronJobRecord, Evidence, JobRecord, Outcome, Run, Source, Subject, text};
use crate::model::{FinishedRun, History, JobResult, Reason, SkippedRuns, WallTime, job_name, unix_minutes};
use crate::plan::RunId;

/// Stands for the request id of a Job that was created by hand.
const MANUAL: &str = "manual";

/// A minute of 2017. A smaller suffix, such as the date 20261224, was chosen by a user.
const FIRST_MINUTE: i64 = 25_000_000;

/// Newest first.
pub(super) fn runs(subject: &Subject, now: WallTime, evidence: &Evidence) -> Vec<Run> {
    let (cronjob, history) = (&*subject.cronjob, subject.cronjob.history.get());
    let (finished, unfinished): (Vec<_>, Vec<_>) = subject.jobs.iter().flatten().partition(|job| job.finish.is_some());
    let of_job = |job: &Arc<JobRecord>| of_job(cronjob, job, now, evidence);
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
        by_job.entry(run.job.clone()).or_insert(run);
    }
    // A dropped entry is not corrected if its run starts after all.
    let has_started = |runs: &SkippedRuns| by_job.contains_key(&Some(job_name(&cronjob.key.name, runs.last).into()));
    let skips = history.skipped().chain(history.last_miss.as_deref().filter(|runs| !has_started(runs)));
    let mut runs: Vec<_> = by_job.into_values().chain(skips.map(|it| of_skips(history, it))).collect();
    runs.sort_by_key(|run| Reverse((run.scheduled_time, run.created())));
    runs
}

/// The scheduled time in the name of a Job.
fn time_in_name(cronjob: &CronJobRecord, job: &str) -> Option<WallTime> {
    RunId::minute_in(cronjob, job)
        .filter(|at| unix_minutes(*at) >= FIRST_MINUTE && Some(*at) <= cronjob.status.last_schedule_time)
}

fn of_job(cronjob: &CronJobRecord, job: &JobRecord, now: WallTime, evidence: &Evidence) -> Run {
    let scheduled = job.run_of(&cronjob.key.name).or_else(|| time_in_name(cronjob, &job.key.name));
    let (request, at) = match (job.request.as_deref(), scheduled) {
        (_, Some(at)) => (None, at),
        (Some((id, at)), None) => (Some(id.clone()), *at),
        (None, None) => (Some(MANUAL.into()), job.creation_time.unwrap_or(now)),
    };
    let (outcome, times) = match FinishedRun::of(at, job) {
        Some(run) => (outcome(run.result), run),
        None => (Outcome::Running, FinishedRun::new(at, JobResult::Unknown, job.creation_time, Some(now))),
    };
    let problems = job.condition.as_deref().cloned().into_iter().chain(evidence.problem_of(job));
    let (reason, message) =
        problems.reduce(|(reason, first), (_, second)| (reason, format!("{first}. {second}"))).unzip();
    Run {
        job: Some(job.key.name.clone()),
        request,
        reason,
        message,
        delay_seconds: times.delay_s,
        duration_seconds: times.duration_s,
        ..Run::new(at, outcome, Source::Job)
    }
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
    let name = name_of(subject, &RunId::of_finished(run, subject.cronjob.history.get()));
    let message = match run.result {
        JobResult::Succeeded => None,
        JobResult::Failed => Some("The Job failed; the run history does not store why"),
        JobResult::Replaced => Some("concurrencyPolicy Replace deleted the unfinished Job for a newer run"),
        JobResult::TimedOut => Some("The Job exceeded max-duration and was deleted"),
        JobResult::Unknown => Some("The Job was deleted before its result was recorded"),
    };
    Run {
        job: Some(name.into()),
        request: run.request.clone(),
        message: message.map(str::to_owned),
        delay_seconds: run.delay_s,
        duration_seconds: run.duration_s,
        ..Run::new(run.at, outcome(run.result), Source::History)
    }
}

fn of_skips(history: &History, runs: &SkippedRuns) -> Run {
    let mut message = text::cause(&runs.cause, false);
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
        blocked_by: runs.cause.job.clone(),
        no_leader_since: runs.cause.no_leader_since,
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
    let run = |at, name: &str, outcome, message: &str| Run {
        job: Some(name.into()),
        message: Some(message.to_owned()),
        ..Run::new(at, outcome, Source::Inferred)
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
