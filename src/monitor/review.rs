//! The query that the monitor runs on a CronJob. A [`Review`] has the CronJob's health, and the outcomes
//! that its run history still lacks because this controller did not start those runs: Jobs that a user created by hand,
//! and all runs of an *observed* CronJob, which another controller runs.

use std::sync::Arc;

use chrono::TimeDelta;

use crate::health::{Assessment, Facts, GRACE, assess};
use crate::model::{
    Blocked, CreateError, FinishedRun, Job, JobObject, JobResult, LONGEST_ADMISSION, Policy, Reason, SkipCause,
    SkippedRuns, WallTime, earlier_of, unix_minutes,
};
use crate::plan::PendingRuns;
use crate::query::{
    Analysis, AsOf, CronJobSnapshot, Evidence, LONGEST_GAP, Run, RunBy, RunOutcome, RunSource, recorded,
};

/// How long to wait for the other controller, and for our caches, before a run counts as skipped.
const SETTLED_AFTER: TimeDelta = TimeDelta::seconds(10);

/// What the controller knows from its continuous watch of Jobs, and a one-time read would not show.
pub(crate) struct Watch {
    /// The watch has seen every Job that was created or deleted since this time.
    pub(crate) since: WallTime,
    /// The recently deleted Jobs that had not finished, each with the time of its deletion. Deleted Jobs that had
    /// finished are in the [`CronJobSnapshot`].
    pub(crate) unfinished: Vec<(Arc<JobObject>, WallTime)>,
    /// See [`Facts::outage_end`].
    pub(crate) outage_end: Option<WallTime>,
}

/// The outcome of a run that a user or another controller was in charge of.
#[derive(Clone, Debug)]
pub(crate) enum Observed {
    Finished(FinishedRun, Arc<Job>),
    /// Skipped runs, and the scheduled time just before them.
    Skipped(SkippedRuns, Option<WallTime>),
}

/// The health of a CronJob, and what to add to its run history.
#[derive(Clone, Debug)]
pub(crate) struct Review {
    /// This does not reflect the skips among `outcomes`, nor the runs whose Jobs were deleted unfinished.
    pub(crate) assessment: Assessment,
    /// The outcomes that the history lacks.
    pub(crate) outcomes: Vec<Observed>,
    /// Why the due run of an observed CronJob does not start.
    pub(crate) blocked: Option<Blocked>,
    /// Why the API server rejects the Job of an observed CronJob.
    pub(crate) create_error: Option<CreateError>,
    /// For an observed CronJob, a new value of [`ReportState::wrong_zone`](crate::model::ReportState::wrong_zone) and
    /// the message of the Warning to emit.
    pub(crate) wrong_zone: Option<(u32, String)>,
    /// Whether the assessment reflects a miss or a deletion that is not recorded yet. The incident is updated only once
    /// it is.
    pub(crate) is_ahead: bool,
    /// When there may be further outcomes even without a watch event.
    pub(crate) revisit_at: Option<WallTime>,
}

impl Review {
    fn of(assessment: Assessment) -> Self {
        Self {
            assessment,
            outcomes: Vec::new(),
            blocked: None,
            create_error: None,
            wrong_zone: None,
            is_ahead: false,
            revisit_at: None,
        }
    }

    fn revisit(&mut self, at: WallTime) {
        self.revisit_at = Some(earlier_of(at, self.revisit_at));
    }

    /// Adds a skipped run. If the last outcome is a range with the same cause that ends at the `previous` scheduled
    /// time, that range is extended.
    fn add_skip(&mut self, skipped: SkippedRuns, previous: Option<WallTime>) {
        if let Some(Observed::Skipped(runs, _)) = self.outcomes.last_mut()
            && Some(runs.last) == previous
            && runs.cause == skipped.cause
        {
            runs.extend(&skipped);
            return;
        }
        self.outcomes.push(Observed::Skipped(skipped, previous));
    }
}

impl CronJobSnapshot {
    pub(crate) fn review(&self, as_of: AsOf, evidence: &Evidence, watch: &Watch) -> Review {
        let analysis = Analysis::new(self, as_of, evidence);
        let unrecorded = analysis.newest_unrecorded();
        let facts = Facts { outage_end: watch.outage_end, ..analysis.facts(unrecorded.as_ref()) };
        let mut review = Review::of(assess(&facts));
        let reviewer = Reviewer { analysis: &analysis };
        reviewer.review_jobs(watch, &mut review);
        // The runs that no controller starts are left to the one that takes over, which knows the policies.
        if self.cronjob.controller == RunBy::Other && !self.has_zero_deadline() {
            review.wrong_zone = reviewer.new_wrong_zone(watch);
            if let Ok(pending_runs) = &analysis.pending_runs
                && !analysis.has_other_times()
            {
                reviewer.review_skips(pending_runs, watch, &mut review);
            }
        }
        review
    }
}

/// Finds the outcomes that the run history lacks.
struct Reviewer<'a> {
    analysis: &'a Analysis<'a>,
}

impl Reviewer<'_> {
    /// See [`Review::wrong_zone`]. Only a run that was scheduled since the watch began counts.
    fn new_wrong_zone(&self, watch: &Watch) -> Option<(u32, String)> {
        if self.analysis.unexpected_run()?.scheduled_time < watch.since {
            return None;
        }
        let hash = self.analysis.zone_hash();
        if self.analysis.history().reports.wrong_zone == Some(hash) {
            return None;
        }
        Some((hash, self.analysis.zone_warning()))
    }

    /// Adds the outcomes of the finished and the deleted Jobs that this controller did not start, in the order in which
    /// they ended.
    fn review_jobs(&self, watch: &Watch, review: &mut Review) {
        let mut runs: Vec<(&Arc<JobObject>, FinishedRun)> = Vec::new();
        for job in self.analysis.snapshot.jobs.iter().flatten() {
            if self.is_foreign(job)
                && let Some(run) = self.outcome_of_finished(job)
            {
                runs.push((job, run));
            }
        }
        for (job, deleted_at) in &watch.unfinished {
            if !self.is_foreign(job) {
                continue;
            }
            // `release --hand-back-jobs` creates such a Job again, and its run goes on.
            let may_be_handed_back = job.managed_by().is_some();
            let successor = self.analysis.snapshot.job(&job.key.name);
            if may_be_handed_back && successor.is_some_and(|new| new.uid != job.uid && new.managed_by().is_none()) {
                continue;
            }
            let run = self.outcome_of_deleted(job, *deleted_at);
            let final_at = *deleted_at + SETTLED_AFTER;
            if (may_be_handed_back || self.may_be_replaced(&run)) && self.analysis.now < final_at {
                review.is_ahead = true;
                review.revisit(final_at);
            } else {
                runs.push((job, run));
            }
        }
        runs.retain(|(_, run)| self.adds_to_history(run));
        runs.sort_by_key(|(_, run)| (run.end().unwrap_or(self.analysis.now), run.at));
        for (job, run) in runs {
            review.outcomes.push(Observed::Finished(run, job.job.clone()));
        }
    }

    /// Whether a user or another controller created `job`. The reconcile itself records the runs that this controller
    /// starts.
    fn is_foreign(&self, job: &JobObject) -> bool {
        let cronjob = &self.analysis.snapshot.cronjob;
        if cronjob.controller == RunBy::Other {
            return true;
        }
        if job.scheduled_time.is_some_and(|at| recorded::is_created_again(self.analysis.history(), at, job)) {
            return true;
        }
        if job.scheduled_time.is_some() || recorded::scheduled_time(cronjob, job).is_some() {
            return false;
        }
        let Some((id, _)) = job.request.as_deref() else { return true };
        let id: &str = id;
        let is_known_request =
            self.analysis.history().progress(id).is_some() || cronjob.open_requests().any(|request| *request.id == *id);
        !is_known_request && !job.is_ours
    }

    fn adds_to_history(&self, run: &FinishedRun) -> bool {
        let history = self.analysis.history();
        let is_new = history.lacks(run) && history.was_never_trimmed(run);
        is_new || history.lacks_cause(run)
    }

    /// Returns `None` if `job` has not finished.
    fn outcome_of_finished(&self, job: &JobObject) -> Option<FinishedRun> {
        let (request, at) = recorded::identity(&self.analysis.snapshot.cronjob, job, self.analysis.now);
        let name = request.as_ref().map(|_| job.key.name.clone());
        Some(FinishedRun { request, job_name: name, ..FinishedRun::of(at, job)? })
    }

    /// The outcome of a Job that was deleted before it finished.
    fn outcome_of_deleted(&self, job: &JobObject, deleted_at: WallTime) -> FinishedRun {
        let (request, at) = recorded::identity(&self.analysis.snapshot.cronjob, job, self.analysis.now);
        let is_replaced = request.is_none() && self.was_replaced(at, deleted_at);
        let result = if is_replaced { JobResult::Replaced } else { JobResult::Unknown };
        let name = request.as_ref().map(|_| job.key.name.clone());
        let ended = (is_replaced || request.is_some()).then_some(deleted_at);
        FinishedRun { request, job_name: name, ..FinishedRun::new(at, result, job.creation_time, ended) }
    }

    /// Whether a later run can still show that `concurrencyPolicy: Replace` has deleted the Job of `run`.
    fn may_be_replaced(&self, run: &FinishedRun) -> bool {
        self.analysis.snapshot.cronjob.spec.policy == Policy::Replace
            && run.request.is_none()
            && run.result == JobResult::Unknown
    }

    /// Whether `concurrencyPolicy: Replace` explains the deletion of the run scheduled `at`: the next one was due, or
    /// it has started because the other controller's clock is ahead of ours.
    fn was_replaced(&self, at: WallTime, deleted_at: WallTime) -> bool {
        if self.analysis.snapshot.cronjob.spec.policy != Policy::Replace {
            return false;
        }
        // Once the deletion is recorded, a run that starts later says nothing about it.
        let is_recorded =
            self.analysis.history().scheduled().any(|run| run.at == at && run.result == JobResult::Unknown);
        if !is_recorded && self.analysis.scheduled().any(|run| run.scheduled_time > at && run.job_name.is_some()) {
            return true;
        }
        let Ok(pending_runs) = &self.analysis.pending_runs else { return false };
        let next = pending_runs.times_after(at).next();
        next.is_some_and(|next| next <= deleted_at + SETTLED_AFTER)
    }

    /// Adds the scheduled times that the other controller has skipped. It goes through them in order, and stops at the
    /// first whose outcome is not final yet.
    fn review_skips(&self, pending_runs: &PendingRuns, watch: &Watch, review: &mut Review) {
        let history = self.analysis.history();
        let known_through = history.skipped_through(self.analysis.now).max(history.edited_at());
        let Some(start) = known_through.max(history.scheduling.observed).max(self.analysis.cronjob.creation_time)
        else {
            return;
        };
        let mut last_seen = known_through;
        for at in pending_runs.times_after(pending_runs.align(start)).take(LONGEST_GAP) {
            let previous = last_seen.replace(at);
            if self.analysis.is_recorded(at) || self.had_deleted_job(at, watch) {
                continue;
            }
            if at > self.analysis.now {
                review.revisit(at + SETTLED_AFTER);
                return;
            }
            let run = self.analysis.infer(pending_runs, at);
            if run.skip_reason() == Some(Reason::CreateFailed)
                && let Some(event) =
                    self.analysis.evidence.events(&self.analysis.snapshot.cronjob.uid, "FailedCreate").next()
            {
                let newest = pending_runs.newest().unwrap_or(at);
                review.create_error = Some(CreateError { at: newest, message: event.message.rejection() });
            }

            let closes_at = self.analysis.closes_at(pending_runs, at);
            // The other controller may have requested the Job at the last moment.
            let may_be_in_flight = matches!(run.skip_reason(), None | Some(Reason::Deadline));
            let final_at = closes_at.map(|end| end + if may_be_in_flight { LONGEST_ADMISSION } else { SETTLED_AFTER });
            if final_at.is_none_or(|final_at| final_at > self.analysis.now) {
                review.is_ahead |= run.is_problem();
                review.blocked = self.blocked_state(&run, at);
                if let Some(final_at) = final_at {
                    review.revisit(final_at);
                }
                return;
            }

            match run.outcome {
                // Its Job may have been created and deleted before the watch began.
                RunOutcome::Unknown if at < watch.since => continue,
                // Only the Job of a later run proves that the watch of Jobs has got past this time.
                RunOutcome::Unknown if !self.has_later_record(at) => return,
                RunOutcome::Unknown | RunOutcome::Skipped => {}
                _ => continue,
            }
            let has_missed_deadline = pending_runs.deadline_of(at) == closes_at;
            let default_reason = if has_missed_deadline { Reason::Deadline } else { Reason::Superseded };
            let reason = run.skip_reason().unwrap_or(default_reason);
            review.add_skip(SkippedRuns::one(at, SkipCause::with_job(reason, run.blocked_by)), previous);
        }
        review.revisit(self.analysis.now + GRACE);
    }

    /// Whether the scheduled time `at` had a Job that was deleted before it finished.
    fn had_deleted_job(&self, at: WallTime, watch: &Watch) -> bool {
        watch.unfinished.iter().any(|(job, _)| {
            let scheduled = recorded::scheduled_time(&self.analysis.snapshot.cronjob, job);
            scheduled.map(unix_minutes) == Some(unix_minutes(at))
        })
    }

    /// Whether the history, a Job or an event shows a scheduled run after `at`.
    fn has_later_record(&self, at: WallTime) -> bool {
        self.analysis.scheduled().any(|run| run.scheduled_time > at && run.source != RunSource::Inferred)
    }

    /// What to store about why `run`, which is scheduled `at`, has not started. Nothing is stored if a user asked for
    /// that.
    fn blocked_state(&self, run: &Run, at: WallTime) -> Option<Blocked> {
        let reason = run.skip_reason()?;
        if reason.by_user() {
            return None;
        }
        let since = match &self.analysis.history().scheduling.blocked {
            Some(stored) if stored.cause.reason == reason => stored.since,
            _ => at,
        };
        Some(Blocked { since, cause: SkipCause::with_job(reason, run.blocked_by.clone()) })
    }
}
