//! What the controller asks: the health of a CronJob, and the outcomes of the runs that it has not started itself.

use std::sync::Arc;

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::inferred::LONGEST_GAP;
use super::{AsOf, Controller, Evidence, Outcome, Source, Subject, recorded};
use crate::health::{Assessment, Facts, GRACE, assess};
use crate::model::{
    Blocked, Cause, CreateError, FinishedRun, Job, JobObject, JobResult, Policy, Reason, SkippedRuns, WallTime,
    unix_minutes,
};
use crate::plan::Agenda;

/// How long the other controller and our caches get before a run counts as skipped.
const SETTLED_AFTER: TimeDelta = TimeDelta::seconds(10);

/// What only a controller that keeps watching knows.
pub(crate) struct Watch {
    /// No Job has come or gone unseen since then.
    pub(crate) since: WallTime,
    /// Recently deleted Jobs that had not finished, and when they went. Finished ones are in the [`Subject`].
    pub(crate) unfinished: Vec<(Arc<JobObject>, WallTime)>,
    /// See [`Facts::outage_end`].
    pub(crate) outage_end: Option<WallTime>,
}

/// An outcome of a run that a user or another controller was in charge of.
#[derive(Clone, Debug)]
pub(crate) enum Observed {
    Finished(FinishedRun, Arc<Job>),
    /// With the scheduled time before them.
    Skipped(SkippedRuns, Option<WallTime>),
}

#[derive(Clone, Debug)]
pub(crate) struct Review {
    /// It does not reflect the skips among `outcomes`, nor the runs whose Jobs were deleted unfinished.
    pub(crate) assessment: Assessment,
    /// What the history lacks.
    pub(crate) outcomes: Vec<Observed>,
    /// Only of an observed CronJob, like `create_error` and `wrong_zone`.
    pub(crate) blocked: Option<Blocked>,
    pub(crate) create_error: Option<CreateError>,
    /// A new value of [`History::wrong_zone`](crate::model::History::wrong_zone), and the Warning about it.
    pub(crate) wrong_zone: Option<(u32, String)>,
    /// The assessment reflects an outcome that is about to be recorded. The incident waits for its event.
    pub(crate) is_ahead: bool,
    /// When there may be more outcomes without a watch event.
    pub(crate) revisit_at: Option<WallTime>,
}

impl Review {
    fn of(assessment: Assessment) -> Self {
        let (outcomes, blocked, create_error, wrong_zone, is_ahead, revisit_at) = Default::default();
        Self { assessment, outcomes, blocked, create_error, wrong_zone, is_ahead, revisit_at }
    }

    fn revisit(&mut self, at: WallTime) {
        self.revisit_at = self.revisit_at.into_iter().chain([at]).min();
    }
}

impl Subject {
    pub(crate) fn review(&self, as_of: AsOf, evidence: &Evidence, watch: &Watch) -> Review {
        let analysis = Analysis::new(self, as_of, evidence);
        let pending = analysis.newest_unrecorded();
        let facts = Facts { outage_end: watch.outage_end, ..analysis.facts(pending.as_ref()) };
        let mut review = Review::of(assess(&facts));
        analysis.review_jobs(watch, &mut review);
        if self.cronjob.controller == Controller::Other {
            let is_seen = analysis.unexpected_run().is_some_and(|run| run.scheduled_time >= watch.since);
            let mark = is_seen.then(|| analysis.zone_mark()).filter(|it| Some(*it) != analysis.history().wrong_zone);
            review.wrong_zone = mark.map(|mark| (mark, analysis.zone_warning()));
            let agenda = analysis.agenda.as_ref().ok().filter(|_| !analysis.has_other_times());
            agenda.inspect(|agenda| analysis.review_skips(agenda, watch, &mut review));
        }
        review
    }
}

impl Analysis<'_> {
    fn review_jobs(&self, watch: &Watch, review: &mut Review) {
        let (cronjob, history) = (&self.subject.cronjob, self.history());
        // The reconcile itself records the runs that our controller starts.
        let is_foreign = |job: &JobObject| {
            let is_known = |id: &str| history.progress(id).is_some() || cronjob.open_requests().any(|it| *it.id == *id);
            cronjob.controller == Controller::Other
                || job.scheduled_time.is_none()
                    && recorded::scheduled_time(cronjob, job).is_none()
                    && !job.request.as_deref().is_some_and(|(id, _)| is_known(id) || job.is_ours)
        };
        let finished = self.subject.jobs.iter().flatten().filter_map(|job| {
            let (request, at) = recorded::identity(cronjob, job, self.now);
            let name = request.as_ref().map(|_| job.key.name.clone());
            Some((job, FinishedRun { request, job: name, ..FinishedRun::of(at, job)? }))
        });
        let deleted = watch.unfinished.iter().filter(|(job, _)| is_foreign(job)).map(|(job, gone)| {
            let (request, at) = recorded::identity(cronjob, job, self.now);
            let next = self.agenda.as_ref().ok().and_then(|agenda| agenda.times_after(at).next());
            let is_replaced = request.is_none()
                && cronjob.spec.policy == Policy::Replace
                && next.is_some_and(|next| next <= *gone + SETTLED_AFTER);
            let result = if is_replaced { JobResult::Replaced } else { JobResult::Unknown };
            let name = request.as_ref().map(|_| job.key.name.clone());
            let ended = (is_replaced || request.is_some()).then_some(*gone);
            (job, FinishedRun { request, job: name, ..FinishedRun::new(at, result, job.creation_time, ended) })
        });
        let mut runs: Vec<_> = finished.chain(deleted).collect();
        runs.retain(|(_, run)| history.lacks(run) && history.was_never_trimmed(run) || history.lacks_cause(run));
        runs.sort_by_key(|(_, run)| (run.end().unwrap_or(self.now), run.at));
        for (job, run) in runs.into_iter().filter(|(job, _)| is_foreign(job)) {
            review.outcomes.push(Observed::Finished(run, job.job.clone()));
        }
    }

    fn review_skips(&self, agenda: &Agenda, watch: &Watch, review: &mut Review) {
        let (cronjob, history) = (&self.subject.cronjob, self.history());
        let known = history.skipped_through(self.now).max(history.cutoff.map(|(cutoff, _)| cutoff.at));
        let Some(start) = known.max(history.observed).max(self.cronjob.creation_time) else { return };
        let mut previous = known;
        for at in agenda.times_after(agenda.align(start)).take(LONGEST_GAP) {
            let before = previous.replace(at);
            let mut deleted = watch.unfinished.iter().filter_map(|(job, _)| recorded::scheduled_time(cronjob, job));
            if self.scheduled().any(|run| run.covers(at)) || deleted.any(|it| unix_minutes(it) == unix_minutes(at)) {
                continue;
            }
            if at > self.now {
                return review.revisit(at + SETTLED_AFTER);
            }
            let run = self.infer(agenda, at);
            let settled = self.closes_at(agenda, at).map(|end| end + SETTLED_AFTER);
            if run.skip_reason() == Some(Reason::CreateFailed)
                && let Some(event) = self.evidence.events(&cronjob.uid, "FailedCreate").next()
            {
                let newest = agenda.newest().unwrap_or(at);
                review.create_error = Some(CreateError { at: newest, message: event.message.clone() });
            }
            if settled.is_none_or(|settled| settled > self.now) {
                review.is_ahead |= run.is_problem();
                let reason = run.skip_reason().filter(|reason| !reason.is_wanted());
                let since =
                    |reason| history.blocked.as_ref().filter(|it| it.cause.reason == reason).map_or(at, |it| it.since);
                review.blocked =
                    reason.map(|it| Blocked { since: since(it), cause: Cause::with_job(it, run.blocked_by) });
                return settled.into_iter().for_each(|settled| review.revisit(settled));
            }
            // Its Job may have come and gone while nothing was watching.
            if run.outcome != Outcome::Skipped && (run.outcome != Outcome::Unknown || at < watch.since) {
                continue;
            }
            // Only the Job of a later run shows that the watch of Jobs has got past this time.
            let is_passed = || self.scheduled().any(|run| run.scheduled_time > at && run.source != Source::Inferred);
            if run.outcome == Outcome::Unknown && !is_passed() {
                return;
            }
            let is_expired = agenda.deadline_of(at) == self.closes_at(agenda, at);
            let reason = run.skip_reason().unwrap_or(if is_expired { Reason::Deadline } else { Reason::Superseded });
            let skipped = SkippedRuns::one(at, Cause::with_job(reason, run.blocked_by));
            match review.outcomes.last_mut() {
                Some(Observed::Skipped(runs, _)) if Some(runs.last) == before && runs.cause == skipped.cause => {
                    runs.extend(&skipped)
                }
                _ => review.outcomes.push(Observed::Skipped(skipped, before)),
            }
        }
        review.revisit(self.now + GRACE);
    }
}
