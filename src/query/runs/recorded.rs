//! Lists the runs of a CronJob of which there is a record: an entry in the run history, a Job, a `SawCompletedJob`
//! event or the CronJob's status. If several describe the same run, the most reliable one is used. Begin with [`runs`].

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::job_queue;
use crate::diagnosis::{JobFindings, PodStage};
use crate::model::{
    Diagnosis, FinishedRun, History, JobObject, JobResult, JobState, Reason, Removal, RunKey, SkippedRuns, WallTime,
    job_name, seconds_between, unix_minutes,
};
use crate::plan::RunId;
use crate::query::{CronJobRecord, CronJobSnapshot, Evidence, Run, RunOutcome, RunSource, text};

/// Stands for the request id of a Job that was created by hand.
const MANUAL: &str = "manual";

/// The reason of an unfinished Job that has made no progress and has no ready Pod.
const NOT_READY: &str = "NoReadyPod";

/// A Unix minute in 2017. A Job name with a smaller suffix, such as the date 20261224, was chosen by a user.
const FIRST_MINUTE: i64 = 25_000_000;

/// The recorded runs, newest first.
pub(in crate::query) fn runs(snapshot: &CronJobSnapshot, now: WallTime, evidence: &Evidence) -> Vec<Run> {
    let cronjob = &*snapshot.cronjob;
    let history = cronjob.history.get();
    let (finished, unfinished): (Vec<_>, Vec<_>) = snapshot.jobs.iter().flatten().partition(|job| job.finish.is_some());
    let of_job = |job: &Arc<JobObject>| of_job(cronjob, job, now, evidence);
    // The sources go from the most reliable to the least. Runs that the controller stopped come first, because a Job
    // that is being deleted looks unfinished or failed, and only the history knows why.
    let stopped = history.finished().filter(|run| matches!(run.result, JobResult::TimedOut | JobResult::Replaced));
    let candidates = (stopped.map(|run| of_entry(snapshot, run)))
        .chain(finished.into_iter().map(of_job))
        .chain(history.finished().chain(&history.log.last_failure).map(|run| of_entry(snapshot, run)))
        .chain(unfinished.into_iter().map(of_job))
        .chain(of_events(cronjob, evidence))
        .chain(of_status(snapshot));
    let mut by_job = BTreeMap::new();
    for run in candidates {
        // Users reuse the names of Jobs that they have deleted, so a Job created by hand is identified by its time too.
        let created = (run.request.as_deref() == Some(MANUAL)).then_some(run.scheduled_time);
        by_job.entry((run.job_name.clone(), created)).or_insert(run);
    }
    // `last_miss` has left the history's entries, so it is not corrected if its run starts after all.
    let has_started =
        |runs: &SkippedRuns| by_job.contains_key(&(Some(job_name(&cronjob.key.name, runs.last).into()), None));
    let skips = history.skipped().chain(history.log.last_miss.as_deref().filter(|runs| !has_started(runs)));
    let mut runs: Vec<_> = by_job.into_values().chain(skips.map(|runs| of_skips(history, runs))).collect();
    runs.sort_by_key(|run| Reverse((run.scheduled_time, run.created())));
    for log in &evidence.logs {
        if let Some(run) = runs.iter_mut().find(|run| run.job_name.as_ref() == Some(&log.container.job_name))
            && let Some(cause) = &mut run.cause
        {
            log.add_to(&log.container.job_name, cause);
        }
    }
    runs
}

impl CronJobSnapshot {
    /// The entry in the run history of the newest run whose Job is named `job`.
    pub(crate) fn history_entry_of(&self, job: &str, now: WallTime) -> Option<&FinishedRun> {
        let run = runs(self, now, &Evidence::default()).into_iter().find(|run| run.job_name.as_deref() == Some(job))?;
        entry_of(self.cronjob.history.get(), &run.key())
    }
}

fn entry_of<'a>(history: &'a History, key: &RunKey) -> Option<&'a FinishedRun> {
    history.finished().chain(&history.log.last_failure).find(|run| run.key().is_same(key))
}

/// The output of a container that `history` stores for `run`.
pub(in crate::query) fn stored_output<'a>(history: &'a History, run: &Run) -> Option<&'a str> {
    let cause = match entry_of(history, &run.key()) {
        Some(entry) => &entry.cause,
        None => &history.stuck(run.job_name.as_deref()?)?.cause,
    };
    cause.as_ref()?.termination_message.as_deref()
}

/// The scheduled time in the name of a Job, if it is plausible.
fn time_in_name(cronjob: &CronJobRecord, job: &str) -> Option<WallTime> {
    RunId::minute_in(cronjob, job)
        .filter(|at| unix_minutes(*at) >= FIRST_MINUTE && Some(*at) <= cronjob.status.last_schedule_time)
}

/// The scheduled time of `job`, or `None` if it does not belong to a scheduled run.
pub(crate) fn scheduled_time(cronjob: &CronJobRecord, job: &JobObject) -> Option<WallTime> {
    let at = job.run_of(&cronjob.key.name).or_else(|| time_in_name(cronjob, &job.key.name))?;
    (!is_created_again(cronjob.history.get(), at, job)).then_some(at)
}

/// Whether the run that was scheduled `at` had ended before `job` was created under the name of its Job.
pub(crate) fn is_created_again(history: &History, at: WallTime, job: &JobObject) -> bool {
    let mut entries =
        history.finished().chain(&history.log.last_failure).filter(|run| run.request.is_none() && run.at == at);
    let is_recorded_as_manual = || {
        history.finished().any(|run| run.job_name.as_ref() == Some(&job.key.name) && Some(run.at) == job.creation_time)
    };
    entries.any(|run| run.end().is_some_and(|end| Some(end) < job.creation_time)) || is_recorded_as_manual()
}

/// The request id of the run of `job`, which a scheduled run does not have, and the time of that run.
pub(crate) fn identity(cronjob: &CronJobRecord, job: &JobObject, now: WallTime) -> (Option<Arc<str>>, WallTime) {
    if let Some(at) = scheduled_time(cronjob, job) {
        return (None, at);
    }
    let Some((id, annotated)) = job.request.as_deref() else {
        return (Some(MANUAL.into()), job.creation_time.unwrap_or(now));
    };
    // The time of a manual run is the creation of its Job, unless an earlier release has stored the annotated one.
    let is_manual = RunId::Manual(id.clone()).names(cronjob).iter().any(|name| **name == *job.key.name);
    let is_stored =
        cronjob.history.get().finished().any(|run| run.at == *annotated && run.request.as_ref() == Some(id));
    let at = if is_manual && !is_stored { job.creation_time.unwrap_or(*annotated) } else { *annotated };
    (Some(id.clone()), at)
}

/// The run of an existing Job, completed by its entry in the history and by its Pods and events.
fn of_job(cronjob: &CronJobRecord, job: &JobObject, now: WallTime, evidence: &Evidence) -> Run {
    let (request, at) = identity(cronjob, job, now);
    let (outcome, times) = match FinishedRun::of(at, job) {
        Some(run) => (outcome(run.result), run),
        None => (RunOutcome::Running, FinishedRun::new(at, JobResult::Unknown, job.creation_time, Some(now))),
    };
    let history = cronjob.history.get();
    let key = RunKey { at, request: request.clone(), job_name: request.as_ref().map(|_| job.key.name.clone()) };
    let entry = entry_of(history, &key);
    let stored_cause = entry.and_then(|run| run.cause.as_deref());
    let JobFindings { cause: live_cause, survived_failure, warning, started, .. } = evidence.findings(job, now);

    let (cause, survived_failure) = match outcome {
        RunOutcome::Succeeded => (None, stored_cause.or(survived_failure.as_ref())),
        RunOutcome::Running => (cause_of_unfinished(history, job, live_cause, evidence), None),
        _ => (best_cause(stored_cause, live_cause), None),
    };
    let (mut reason, mut state) = state_of(job, evidence).unzip();
    if cause.is_none()
        && let Some(message) = job_queue::queue_message(cronjob, job, evidence, now)
    {
        (reason, state) = (Some("Queued".to_owned()), Some(message.to_owned()));
    }
    let description = match &cause {
        Some(cause) => Some(cause.to_string()),
        None => state.or(survived_failure.map(despite)),
    };
    // `PodGroupPending` and the last Warning add nothing to a known cause.
    let mut note = if cause.is_none() { warning.map(String::from) } else { None };
    if let Some(event) = evidence.note_on(job)
        && (cause.is_none() || event.reason != "PodGroupPending")
    {
        reason = reason.or_else(|| Some(event.reason.clone()));
        note = Some(event.message.to_string());
    }
    Run {
        is_pending: outcome == RunOutcome::Running
            && started.is_none()
            && is_before_start(job, cause.as_ref(), evidence),
        start_seconds: entry.and_then(|run| run.start_s).or(seconds_between(job.creation_time, started)),
        cause,
        job_name: Some(job.key.name.clone()),
        request,
        reason,
        message: text::sentences([description, note]),
        delay_seconds: times.delay_s,
        duration_seconds: times.duration_s,
        ..Run::new(at, outcome, RunSource::Job)
    }
}

/// Chooses between the `live` cause, which the Pods and events show, and the one that the incident stores.
fn cause_of_unfinished(
    history: &History,
    job: &JobObject,
    live: Option<Diagnosis>,
    evidence: &Evidence,
) -> Option<Diagnosis> {
    let stored = stuck_cause(history, &job.key.name);
    if job.state() == Some(JobState::Aborted) {
        // Volcano deletes the Pods of an aborted Job.
        return best_cause(stored.filter(Diagnosis::is_aborted).as_ref(), live);
    }
    if evidence.knows_pods_of(job) { live } else { stored.or(live) }
}

/// Whether it is certain that `job` has started no container, given that none of its known Pods has.
fn is_before_start(job: &JobObject, cause: Option<&Diagnosis>, evidence: &Evidence) -> bool {
    if let Some(progress) = &job.progress
        && (progress.state == JobState::Running || progress.failed_pods > 0 || progress.has_run)
    {
        return false;
    }
    match cause {
        Some(cause) => cause.kind.prevents_start(),
        None => evidence.knows_pods_of(job) || job.state() == Some(JobState::NoPod) || job.is_queued(),
    }
}

/// The message of a run that succeeded after a failure such as an OOM kill.
fn despite(survived_failure: &Diagnosis) -> String {
    if survived_failure.matters_if_survived() {
        format!("It succeeded, but may have left work undone. {survived_failure}")
    } else {
        // Any other failure is kept only if no retry has followed it.
        format!("It succeeded, but a Pod failed and was not retried. {survived_failure}")
    }
}

/// Combines the `stored` cause with the `live` one. The stored one is preferred, because the controller saw Pods that
/// may be gone by now. But often only a Pod has the termination message.
fn best_cause(stored: Option<&Diagnosis>, live: Option<Diagnosis>) -> Option<Diagnosis> {
    let Some(stored) = stored.filter(|stored| stored.is_specific()) else { return live };
    let Some(live) = live.filter(|live| live.is_specific() && live.kind == stored.kind) else {
        return Some(stored.clone());
    };
    // A history that has reached its size limit keeps only the kind.
    if *stored == Diagnosis::from(stored.kind) {
        return Some(live);
    }
    let mut cause = stored.clone();
    if live.member == stored.member && live.exit_code == stored.exit_code {
        cause.message = cause.message.or(live.message);
        cause.termination_message = cause.termination_message.or(live.termination_message);
    }
    Some(cause)
}

fn stuck_cause(history: &History, job: &str) -> Option<Diagnosis> {
    history.stuck(job)?.cause.as_deref().cloned()
}

/// A reason and a message, if `job` has failed, is suspended or queued, or has no ready Pod.
fn state_of(job: &JobObject, evidence: &Evidence) -> Option<(String, String)> {
    let progress = job.progress.as_ref()?;
    if let Some((reason, message)) = &progress.condition {
        return Some((reason.to_string(), message.to_string()));
    }
    let pod = evidence.attempts(job).iter().rfind(|pod| pod.stage < PodStage::Succeeded);
    let has_uncounted_success = evidence.attempts(job).iter().any(|pod| pod.has_succeeded() && pod.is_uncounted);
    let (reason, message) = match (progress.state, pod) {
        (JobState::Running | JobState::Failed | JobState::Aborted, _) => return None,
        (JobState::Held, _) => ("Queued", "The Job is queued".to_owned()),
        (_, Some(pod)) if pod.stage == PodStage::Queued => {
            ("Queued", "Its Pod is queued by a scheduling gate".to_owned())
        }
        (_, Some(pod)) => match &pod.running {
            Some((container, _)) => ("Started", format!("Container {container} is running")),
            None if pod.awaits_scheduler => (NOT_READY, "No scheduler has handled its Pod".to_owned()),
            None => (NOT_READY, "Its Pod is starting".to_owned()),
        },
        (_, None) if has_uncounted_success => {
            ("Started", "Its Pod has succeeded, and the Job's status does not show that yet".to_owned())
        }
        (JobState::NotReady, None) => (NOT_READY, "None of the Job's Pods is ready".to_owned()),
        (JobState::NoPod, None) if progress.failed_pods > 0 => {
            ("Retrying", "The Job waits for its next attempt".to_owned())
        }
        (JobState::NoPod, None) => (NOT_READY, "The Job has no active Pod".to_owned()),
    };
    Some((reason.to_owned(), message))
}

fn outcome(result: JobResult) -> RunOutcome {
    match result {
        JobResult::Succeeded => RunOutcome::Succeeded,
        JobResult::Failed => RunOutcome::Failed,
        JobResult::Replaced => RunOutcome::Replaced,
        JobResult::TimedOut => RunOutcome::TimedOut,
        JobResult::Unknown => RunOutcome::Unknown,
    }
}

/// The name that the Job of `run` has, or else the one that it would get.
fn name_of(snapshot: &CronJobSnapshot, run: &RunId) -> String {
    let existing = run.names(&snapshot.cronjob).into_iter().find(|name| snapshot.job(name).is_some());
    existing.unwrap_or_else(|| run.job_name(&snapshot.cronjob))
}

/// The run of an entry in the run history.
fn of_entry(snapshot: &CronJobSnapshot, run: &FinishedRun) -> Run {
    let job: Arc<str> = match &run.job_name {
        Some(name) => name.clone(),
        None => name_of(snapshot, &RunId::of_finished(run, snapshot.cronjob.history.get())).into(),
    };
    let result = match run.result {
        JobResult::Succeeded => None,
        JobResult::Failed if run.cause.is_some() => None,
        JobResult::Failed => Some("The Job failed; the run history does not store why"),
        JobResult::Replaced => Some("concurrencyPolicy Replace deleted the unfinished Job for a newer run"),
        JobResult::TimedOut => Some("The Job exceeded max-duration and was deleted"),
        JobResult::Unknown => Some(match run.removal {
            Removal::Stuck => "The Job was stuck, and was deleted",
            Removal::Failed => "The Job was deleted before it finished, after a failed attempt or twice in a row",
            Removal::Unfinished | Removal::Unseen => "The Job was deleted before its result was recorded",
        }),
    };
    // What a successful run stores as its cause is a failure that it survived.
    let (cause, survived_failure) = match run.result {
        JobResult::Succeeded => (None, run.cause.as_deref()),
        _ => (run.cause.as_deref(), None),
    };
    let message =
        text::sentences([result.map(str::to_owned), cause.map(ToString::to_string), survived_failure.map(despite)]);
    let reason = match run.removal {
        Removal::Stuck => Some(Run::DELETED_STUCK),
        Removal::Failed => Some(Run::DELETED_UNFINISHED),
        Removal::Unfinished | Removal::Unseen => cause.and_then(|cause| cause.job_reason.as_deref()),
    };
    Run {
        job_name: Some(job),
        request: run.request.clone(),
        reason: reason.map(str::to_owned),
        message,
        cause: cause.cloned(),
        start_seconds: run.start_s,
        delay_seconds: run.delay_s,
        duration_seconds: run.duration_s,
        ..Run::new(run.at, outcome(run.reported_result()), RunSource::History)
    }
}

/// The run, or range of runs, of an entry for skips in the run history.
fn of_skips(history: &History, runs: &SkippedRuns) -> Run {
    let mut message =
        if runs.api_server_down { text::API_SERVER_DOWN.to_owned() } else { text::cause(&runs.cause, false) };
    if runs.cause.reason == Reason::CreateFailed
        && let Some(error) = &history.scheduling.create_error
        && error.at >= runs.first
    {
        message = if error.at == runs.first {
            format!("{message}: {}", error.message)
        } else {
            format!("{message}. The CronJob's latest rejection: {}", error.message)
        };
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
        ..Run::new(runs.first, RunOutcome::Skipped, RunSource::History)
    }
}

/// The runs that the CronJob controller's `SawCompletedJob` events report.
fn of_events<'a>(cronjob: &'a CronJobRecord, evidence: &'a Evidence) -> impl Iterator<Item = Run> {
    evidence.events(&cronjob.uid, "SawCompletedJob").filter_map(|event| {
        let (name, result) = event.message.unmasked().strip_prefix("Saw completed job: ")?.split_once(", ")?;
        let outcome = match result.rsplit(' ').next()? {
            "Complete" => RunOutcome::Succeeded,
            "Failed" => RunOutcome::Failed,
            _ => return None,
        };
        Some(Run { job_name: Some(name.into()), ..Run::new(time_in_name(cronjob, name)?, outcome, RunSource::Event) })
    })
}

/// The runs that only the CronJob's status, or the progress of a manual run or backfill, may show.
fn of_status(snapshot: &CronJobSnapshot) -> Vec<Run> {
    let cronjob = &*snapshot.cronjob;
    let history = cronjob.history.get();
    let mut runs = Vec::new();
    for (id, at) in RunId::open_in(history) {
        let run = assumed_running(history, at, &name_of(snapshot, &id), "Its end is not recorded");
        runs.push(Run { request: id.request().cloned(), ..run });
    }
    for job in &cronjob.status.active {
        if let Some(at) = time_in_name(cronjob, &job.name) {
            runs.push(assumed_running(history, at, &job.name, "status.active lists the Job"));
        }
    }
    runs.extend(last_scheduled(snapshot));
    runs
}

/// An active run whose Job was not read. If the history has it as stuck, that cause replaces `message`.
fn assumed_running(history: &History, at: WallTime, job: &str, message: &str) -> Run {
    let cause = stuck_cause(history, job);
    let message = match &cause {
        Some(cause) => cause.to_string(),
        None => message.to_owned(),
    };
    Run {
        job_name: Some(job.into()),
        message: Some(message),
        cause,
        ..Run::new(at, RunOutcome::Running, RunSource::Inferred)
    }
}

/// The run of `status.lastScheduleTime`, with the result that `status.lastSuccessfulTime` suggests.
fn last_scheduled(snapshot: &CronJobSnapshot) -> Option<Run> {
    let status = &snapshot.cronjob.status;
    let at = status.last_schedule_time?;
    let mut jobs = snapshot.jobs.iter().flatten();
    let is_success_of_other_job = jobs.any(|job| job.succeeded && job.completion_time == status.last_successful_time);
    let (outcome, message) = if snapshot.cronjob.history.get().log.dropped_success == Some(at) {
        (RunOutcome::Succeeded, text::ONLY_SUCCESS_REMEMBERED)
    } else if status.last_successful_time >= Some(at) && !is_success_of_other_job {
        (RunOutcome::Succeeded, "The status shows a success after this time, though a manual run could be its source")
    } else {
        (RunOutcome::Unknown, "It started, but the status shows no success for it; it may have failed")
    };
    Some(Run {
        job_name: Some(job_name(&snapshot.cronjob.key.name, at).into()),
        message: Some(message.to_owned()),
        ..Run::new(at, outcome, RunSource::Inferred)
    })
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
