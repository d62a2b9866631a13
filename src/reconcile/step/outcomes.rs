//! Records what happened to the runs of a CronJob. The reconcile passes its observations, such as the end of a Job, to
//! the run ledger (`ledger.rs`), and turns the resulting transitions into events, metrics and notices for the monitor.

use std::sync::Arc;

use super::{ReconcileState, is_child};
use crate::model::{
    EventContent, EventType, FinishedRun, Job, JobResult, ObjectReference, Reason, Role, RunRecord, RunResult,
    SkippedRuns, WallTime, unix_minutes,
};
use crate::plan::{PREFIX, RunId};
use crate::reconcile::ledger::{Observation, Transition};
use crate::reconcile::request::Notice;
use crate::schedule::{COUNTED, MissedCount};

/// RFC 1123 with a numeric zone, as in the upstream event.
const MISS_TIME: &str = "%a, %d %b %Y %H:%M:%S %z";
pub(super) const RFC_3339: &str = "%Y-%m-%dT%H:%M:%SZ";

impl ReconcileState<'_> {
    /// Applies an observation to the ledger and reports the transition. Returns whether there was one.
    pub(super) fn observe(&mut self, at: WallTime, observation: Observation) -> bool {
        if matches!(
            observation,
            Observation::Started { .. } | Observation::Ended { run: FinishedRun { request: None, .. }, .. }
        ) {
            self.unskip(at);
        }
        let previous_skip = self.skipped_through();
        let Some(transition) = self.memory.runs.apply(at, observation) else { return false };
        match transition {
            Transition::ManyMissed => {
                let message =
                    "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew";
                self.emit_for_run(EventType::Warning, "TooManyMissedTimes", message.to_owned(), at);
            }
            Transition::Blocked(Reason::Forbid) => {
                let (event_type, reason, message) = self.profile.texts.forbidden;
                self.emit_for_run(event_type, reason, message.to_owned(), at);
                self.count_result(RunResult::SkippedForbid);
            }
            Transition::Blocked(Reason::MaxActive) => {
                let message =
                    format!("The run scheduled at {} waits: {PREFIX}max-active is reached", at.format(RFC_3339));
                self.emit_for_run(EventType::Normal, "MaxActiveReached", message, at);
            }
            Transition::Blocked(Reason::Pool | Reason::Dependency) => self.report_wait(at),
            // The caller emits the event, if there is one, because it has the API response to quote.
            Transition::Blocked(_) => {}
            Transition::Expired => {
                let message = format!("Missed scheduled time to start a job: {}", at.format(MISS_TIME));
                self.emit_for_run(EventType::Warning, "MissSchedule", message, at);
                if self.outcome.missed.is_some() {
                    self.count_result(RunResult::MissedDeadline);
                }
            }
            Transition::Final(record) => {
                let counted_before =
                    matches!(&record, RunRecord::Skipped(runs) if self.report_skipped(runs, previous_skip));
                let failures_in_a_row = self.history().scheduling.consecutive_failures;
                self.notices.push(Notice::Final { record, counted_before, failures_in_a_row });
            }
        }
        true
    }

    /// Emits the event for skipped runs, or counts them as missed. Returns whether an earlier leader has already
    /// counted them, which includes all runs before one that it started.
    fn report_skipped(&mut self, runs: &SkippedRuns, previous: Option<WallTime>) -> bool {
        let counted_before = self.memory.runs.was_counted_before(runs.last)
            || self.role() == Role::Runs && Some(runs.last) < self.status.last_schedule_time();
        let why = match (runs.cause.reason, &runs.cause.job) {
            (Reason::Forbid, Some(job)) => format!("Job {job} was still active and concurrencyPolicy is Forbid"),
            (Reason::MaxActive, Some(job)) => format!("{PREFIX}max-active was reached; the oldest active Job is {job}"),
            (Reason::Pool | Reason::Dependency, _) => {
                if !counted_before {
                    self.count_missed(runs.count);
                }
                format!("it was still waiting for {}", self.awaited(&runs.cause))
            }
            (Reason::ScheduleChanged, _) => "the schedule was edited and no longer includes that time".to_owned(),
            _ => {
                if !counted_before && !runs.cause.reason.by_user() {
                    self.count_missed(runs.count);
                }
                return counted_before;
            }
        };
        let (first, last) = (runs.first.format(RFC_3339), runs.last.format(RFC_3339));
        let message = match runs.count {
            1 => format!("Skipped the run scheduled at {first}: {why}"),
            _ => format!("Skipped the runs scheduled from {first} to {last}: {why}"),
        };
        // The event's name contains only the minute, which several runs of a short `@every` share.
        if self.role() == Role::Runs && previous.map(unix_minutes) != Some(unix_minutes(runs.last)) {
            self.warn("RunSkipped", message, Some(runs.last));
        }
        counted_before
    }

    fn count_missed(&mut self, count: u32) {
        self.outcome.missed = Some(match self.outcome.missed.unwrap_or(MissedCount::Exactly(0)) {
            MissedCount::Exactly(before) if count <= COUNTED - before => MissedCount::Exactly(before + count),
            _ => MissedCount::More,
        });
    }

    /// Emits a Warning that the upstream controllers do not have. One about a `run` is stored once across failovers.
    pub(super) fn warn(&mut self, reason: &'static str, message: String, run: Option<WallTime>) {
        let due_minutes = run.map(unix_minutes);
        self.notices.push(Notice::Event(EventContent { event_type: EventType::Warning, reason, message, due_minutes }));
    }

    /// Records the outcome of `job` if it is a finished run.
    pub(super) fn observe_end(&mut self, job: &Job) {
        let Some(run) = job.scheduled_time.and_then(|at| FinishedRun::of(at, job)) else { return };
        let (at, runs) = (run.at, &self.memory.runs);
        let history = runs.journal.history();
        let is_listed = self.is_active(&job.uid) || runs.active().any(|active| active == at);
        let is_known = || !history.lacks(&run) || Some(at) <= history.log.trimmed_through;
        if is_listed || !is_known() && self.own_run(job).is_some() {
            let is_reportable = is_listed || Some(at) > self.base.status.last_schedule_time || runs.journal.is_stored();
            self.record_end(run, Some(job), is_reportable);
        } else if history.lacks_cause(&run) {
            self.notices.push(Notice::LacksCause { run, job: Arc::new(job.clone()) });
        }
    }

    /// Adds a finished run to the run history. `is_reportable` is false for a Job that ended before the history began.
    pub(super) fn record_end(&mut self, run: FinishedRun, job: Option<&Job>, is_reportable: bool) {
        if let Some(job) = job
            && self.history().lacks(&run)
        {
            self.notices.push(Notice::Recorded { run: run.clone(), job: Arc::new(job.clone()) });
        }
        self.observe(run.at, Observation::Ended { run, is_reportable });
    }

    /// Records the end of a Job that came in a response, because the watch may never show it (rule `read-job-counts`).
    /// This reconcile goes on as upstream would, and the next one writes `lastSuccessfulTime`.
    pub(super) fn on_job_read(&mut self, job: &Job) {
        if job.finish.is_none() || self.role() != Role::Runs || !is_child(job, &self.base, self.profile) {
            return;
        }
        self.observe_end(job);
        if job.succeeded && job.completion_time > self.status.last_successful_time() {
            self.memory.writes.on_unwritten_success(job.completion_time);
            self.requeue_by(Some(self.now));
        }
    }

    /// Records that this reconcile deleted an active Job.
    pub(super) fn observe_deleted(&mut self, job: &Job, result: JobResult) {
        let scheduled = job.scheduled_time.map(|at| (RunId::Scheduled(at), at));
        let Some((run, at)) = self.requested_run(&job.key.name).or(scheduled) else { return };
        if let (RunId::Backfill(id, _), JobResult::Replaced, None) = (&run, result, job.finish) {
            let (name, at) = (&job.key.name, at.format(RFC_3339));
            let message =
                format!("concurrencyPolicy Replace deleted Job {name} of request {id}; {at} is not run again");
            self.warn("BackfillReplaced", message, None);
        }
        self.end_run(&run, at, Some(job), Some(result));
    }

    /// Records the outcome of a run. If `job` has finished, that is its outcome. Otherwise it is `deleted_as` if this
    /// reconcile has deleted the Job, and else unknown.
    pub(super) fn end_run(&mut self, id: &RunId, at: WallTime, job: Option<&Job>, deleted_as: Option<JobResult>) {
        let (result, ended) = (deleted_as.unwrap_or(JobResult::Unknown), deleted_as.map(|_| self.time));
        let unfinished = || FinishedRun::new(at, result, job.and_then(|job| job.creation_time), ended);
        let run = job.and_then(|job| FinishedRun::of(at, job)).unwrap_or_else(unfinished);
        let name = id.request().and(job).map(|job| job.key.name.clone());
        self.record_end(FinishedRun { request: id.request().cloned(), job: name, ..run }, job, true);
    }

    /// Records that the Job of a run is gone. If the watch showed it finish, that is the run's outcome (rule
    /// `deleted-job-counts`). Returns whether the watch did.
    pub(super) fn observe_gone(&mut self, at: WallTime) -> bool {
        let last = self.cache.last_state(&self.job_key(&RunId::Scheduled(at))).filter(|job| self.controls(job));
        if let Some((job, finish)) = last.as_ref().and_then(|job| Some((job, job.finish?))) {
            self.on_job_finished(job, finish);
            return true;
        }
        self.end_run(&RunId::Scheduled(at), at, last.as_deref(), None);
        false
    }

    /// Records the runs whose Jobs were deleted before `status.active` listed them.
    pub(super) fn observe_unlisted(&mut self) {
        let is_listed =
            |at: &WallTime| self.status.active().iter().any(|entry| self.scheduled_time(entry) == Some(*at));
        let has_job = |at: &WallTime| self.children.iter().any(|job| job.scheduled_time == Some(*at));
        for at in self.memory.runs.active().filter(|at| !has_job(at) && !is_listed(at)).collect::<Vec<_>>() {
            self.observe_gone(at);
        }
        // The built-in controller may have removed both the Job and its entry before this actor saw either.
        let last = self.status.last_schedule_time().filter(|_| self.is_beside_built_in());
        if let Some(job) = last
            .and_then(|at| self.cache.last_state(&self.job_key(&RunId::Scheduled(at))))
            .filter(|job| self.controls(job))
        {
            self.observe_end(&job);
        }
    }

    /// The scheduled time in the name of an active Job. The name has only the minute; the ledger may know the second.
    pub(super) fn scheduled_time(&self, entry: &ObjectReference) -> Option<WallTime> {
        let minute = RunId::minute_in(&self.base, &entry.name)?;
        let mut known = self.memory.runs.active().chain(self.status.last_schedule_time());
        let at = known.find(|at| unix_minutes(*at) == unix_minutes(minute)).unwrap_or(minute);
        Some(at).filter(|at| Some(*at) <= self.status.last_schedule_time())
    }
}
