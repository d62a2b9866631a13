//! Builds the [`CronJobSummary`] that lists of CronJobs show, and collects the [`Facts`] from which `health/` assesses
//! a CronJob.

use rustc_hash::FxHashMap;

use super::analysis::Analysis;
use super::problem::ERROR_LINE_BYTES;
use super::{job_queue, recorded};
use crate::api::wire;
use crate::diagnosis::Retry;
use crate::health::{Active, Assessment, Facts, assess};
use crate::model::{Health, JobObject, WallTime, best_line};
use crate::query::{AsOf, CronJobSnapshot, CronJobSummary, Evidence, OutstandingTimes, Run, RunBy, RunOutcome};

impl CronJobSnapshot {
    pub(crate) fn summary(&self, as_of: AsOf, evidence: &Evidence) -> CronJobSummary {
        Analysis::new(self, as_of, evidence).summary(self.starts(as_of).next())
    }
}

impl CronJobSummary {
    /// Why the last attempt of an active Job has failed, such as `OOMKilled (retrying)`.
    pub(crate) fn attempt_cause(&self) -> Option<String> {
        let (kind, retry) = self.failed_attempt?;
        Some(if retry == Retry::Expected { format!("{kind} (retrying)") } else { kind.to_owned() })
    }
}

impl Analysis<'_> {
    pub(in crate::query) fn summary(&self, next_run: Option<WallTime>) -> CronJobSummary {
        let cronjob = &self.cronjob;
        let unrecorded = self.newest_unrecorded();
        let assessment = assess(&self.facts(unrecorded.as_ref()));
        let last_run = self.last_run(unrecorded.as_ref(), &assessment);
        // If the schedule or the time zone is invalid, show the zone as the user wrote it.
        let time_zone = match cronjob.spec.time_zone.as_deref() {
            Some(written) if self.pending_runs.is_err() => written,
            _ => self.zone.name(),
        };
        let first_reason = match assessment.health() {
            Health::Incomplete => assessment.shown.as_ref(),
            health => assessment.reasons().next().filter(|_| health.is_unhealthy()),
        };
        let problem = first_reason.map(|reason| self.problem(reason));
        CronJobSummary {
            api_version: wire(self.snapshot.cronjob.flavor).api_version,
            namespace: cronjob.key.namespace.clone(),
            name: cronjob.key.name.clone(),
            schedule: cronjob.schedule_text().to_owned(),
            time_zone: time_zone.to_owned(),
            controller: self.snapshot.cronjob.controller,
            observed: self.snapshot.is_observed(),
            after: self.snapshot.after().to_vec(),
            health: assessment.health(),
            cause: assessment.shown.as_ref().and_then(|reason| reason.cause.clone()),
            failed_attempt: self.running().find_map(|run| self.failed_attempt(run)),
            stored_line: self.stored_line(&assessment),
            problem,
            message: assessment.shown.map(|reason| reason.message),
            no_leader_since: self.snapshot.no_leader_since(),
            pause: self.snapshot.current_pause(self.as_of()),
            active: self.running().count(),
            last_run,
            last_successful_time: cronjob.status.last_successful_time,
            next_run,
            open_requests: cronjob.open_requests().map(|request| request.id.clone()).collect(),
            outstanding: self.reported_outstanding().cloned().map(OutstandingTimes),
            last_30_days: self.past_days(),
        }
    }

    /// The run with the newest time. If that is a success, a run that has started late and failed after it comes last.
    fn last_run(&self, unrecorded: Option<&Run>, assessment: &Assessment) -> Option<Run> {
        // Runs that a user had skipped do not count, so that a pause does not hide the last result.
        let runs = unrecorded.into_iter().chain(&self.recorded).filter(|run| !run.is_skipped_by_user());
        let newest = runs.rev().max_by_key(|run| run.last_time())?;
        let newest = self.remembered_success_after(newest).unwrap_or_else(|| newest.clone());
        match assessment.reasons().find(|reason| reason.is_after_success) {
            Some(late_failure) if newest.outcome == RunOutcome::Succeeded => late_failure.culprit.as_deref().cloned(),
            _ => Some(newest),
        }
    }

    /// The kind of failure that the Job of the active `run` has not got over, and what follows it.
    pub(in crate::query) fn failed_attempt(&self, run: &Run) -> Option<(&'static str, Retry)> {
        let (kind, job) = (run.cause_kind()?, self.snapshot.job_of(run)?);
        let retry = self.evidence.findings(job, self.now).retry(job, self.evidence.attempts(job), self.now)?;
        (retry != Retry::Recovered).then_some((kind, retry))
    }

    fn stored_line(&self, assessment: &Assessment) -> Option<String> {
        if !assessment.health().is_unhealthy() {
            return None;
        }
        let mut runs =
            assessment.shown.iter().chain(assessment.reasons()).filter_map(|reason| reason.culprit.as_deref());
        let output = runs.find_map(|run| recorded::stored_output(self.history(), run))?;
        best_line(output, ERROR_LINE_BYTES)
    }

    pub(in crate::query) fn assess(&self) -> Assessment {
        assess(&self.facts(self.newest_unrecorded().as_ref()))
    }

    /// The input of the health assessment. `unrecorded` is the [newest unrecorded](Self::newest_unrecorded) run.
    pub(crate) fn facts<'a>(&'a self, unrecorded: Option<&'a Run>) -> Facts<'a> {
        let snapshot = self.snapshot;
        let jobs = || snapshot.jobs.iter().flatten().map(|job| &**job);
        let unfinished: FxHashMap<_, _> =
            jobs().filter(|job| job.finish.is_none()).map(|job| (&job.key.name, job)).collect();
        let active = self.running().map(|run| {
            let job = run.job_name.as_ref().and_then(|name| unfinished.get(name).copied());
            self.active_run(run, job)
        });
        Facts {
            cronjob: &self.annotated,
            plan: &self.plan,
            pending_runs: self.pending_runs.as_ref(),
            runs: &self.recorded,
            unrecorded,
            active: active.collect(),
            held_backfills: self.held_backfills(),
            passed_over: self.passed_over_by_backfill(),
            queue_moved: unrecorded.and_then(|run| self.queue_moved(run)),
            succeeded: self.history().succeeded_with(jobs()),
            outstanding: &self.outstanding,
            is_ours: snapshot.cronjob.controller == RunBy::Ours,
            is_observed: snapshot.is_observed(),
            has_other_times: self.has_other_times(),
            has_zero_deadline: snapshot.has_zero_deadline(),
            lapse: snapshot.lapse(),
            suspended_by: snapshot.cronjob.suspended_by.as_deref(),
            suspended_at: snapshot.cronjob.suspended_at,
            spec_written_at: snapshot.cronjob.spec_written_at,
            no_leader_since: snapshot.no_leader_since(),
            outage_end: None,
            zone: self.zone,
            now: self.now,
        }
    }

    /// Adds what the evidence shows about the unfinished `job` of `run`.
    fn active_run<'a>(&'a self, run: &'a Run, job: Option<&'a JobObject>) -> Active<'a> {
        let mut active =
            Active { run, job, pods: None, held_since: None, expiry: None, queued: None, is_run_by_us: false };
        let Some(job) = job else { return active };
        active.is_run_by_us = match &self.evidence.jobs_run_by_us {
            Some(jobs) => jobs.contains(&job.uid),
            None => self.snapshot.seems_run_by_us(job),
        };
        if self.evidence.knows_pods_of(job) {
            active.pods = Some(self.evidence.attempts(job));
        }
        if run.cause.is_some() {
            let findings = self.evidence.findings(job, self.now);
            active.held_since = findings.held_since;
            active.expiry = findings.expiry;
        } else {
            active.queued = job_queue::queued(&self.snapshot.cronjob, job, self.evidence, self.now);
        }
        active
    }
}
