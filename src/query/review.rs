//! What the controller asks: which runs of an observed CronJob are final, and whether a CronJob is stuck.

use std::sync::Arc;

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::health::GRACE;
use super::inferred::LONGEST_GAP;
use super::{AsOf, Evidence, Health, Outcome, Subject, recorded};
use crate::model::JobObject;
use crate::model::{Blocked, Cause, FinishedRun, JobResult, Policy, Reason, SkippedRuns, Stuck, WallTime};
use crate::plan::Agenda;
use crate::reconcile::{Observed, Review};

/// How long the other controller and our caches get before a run counts as skipped.
const SETTLED_AFTER: TimeDelta = TimeDelta::seconds(10);
/// How long the other controller gets to record the end of a Job. A write of ours would make its own conflict.
const RIGHT_OF_WAY: TimeDelta = TimeDelta::seconds(5);

/// What only a controller that keeps watching knows.
pub(crate) struct Watch {
    /// No Job has come or gone unseen since then.
    pub(crate) since: WallTime,
    /// Recently deleted Jobs that had not finished, and when they went. Finished ones are in the [`Subject`].
    pub(crate) unfinished: Vec<(Arc<JobObject>, WallTime)>,
}

impl Subject {
    /// With a `watch`, the review has the outcomes that the history lacks. Without `all_blocks`, only a Job with a
    /// diagnosis is stuck.
    pub(crate) fn review(&self, as_of: AsOf, evidence: &Evidence, watch: Option<&Watch>, all_blocks: bool) -> Review {
        let (analysis, mut review) = (Analysis::new(self, as_of, evidence), Review::default());
        if let Some(watch) = watch {
            analysis.review_jobs(watch, &mut review);
            analysis.agenda.iter().for_each(|agenda| analysis.review_skips(agenda, watch, &mut review));
        }
        analysis.review_progress(all_blocks, &mut review);
        review
    }
}

impl Analysis<'_> {
    fn review_jobs(&self, watch: &Watch, review: &mut Review) {
        let (cronjob, history) = (&self.subject.cronjob, self.history());
        let finished = self.subject.jobs.iter().flatten().filter_map(|job| {
            let (request, at) = recorded::identity(cronjob, job, self.now);
            let name = request.as_ref().map(|_| job.key.name.clone());
            Some((job, FinishedRun { request, job: name, ..FinishedRun::of(at, job)? }))
        });
        let deleted = watch.unfinished.iter().filter_map(|(job, gone)| {
            let at = recorded::scheduled_time(cronjob, job)?;
            let next = self.agenda.as_ref().ok().and_then(|agenda| agenda.times_after(at).next());
            let is_replaced =
                cronjob.spec.policy == Policy::Replace && next.is_some_and(|next| next <= *gone + SETTLED_AFTER);
            let result = if is_replaced { JobResult::Replaced } else { JobResult::Unknown };
            Some((job, FinishedRun::new(at, result, job.creation_time, is_replaced.then_some(*gone))))
        });
        let mut runs: Vec<_> = finished.chain(deleted).collect();
        runs.retain(|(_, run)| history.lacks(run) && history.cannot_have_dropped(run) || history.lacks_cause(run));
        runs.sort_by_key(|(_, run)| (run.end().unwrap_or(self.now), run.at));
        for (job, run) in runs {
            let is_listed = cronjob.status.active.iter().any(|entry| entry.uid == job.uid);
            match run.end().map(|end| end + RIGHT_OF_WAY).filter(|until| is_listed && *until > self.now) {
                Some(until) => return review.revisit(until),
                None => review.outcomes.push(Observed::Finished(run, job.job.clone())),
            }
        }
    }

    fn review_skips(&self, agenda: &Agenda, watch: &Watch, review: &mut Review) {
        let history = self.history();
        let known = history.skipped_through(self.now).max(history.cutoff.map(|(cutoff, _)| cutoff.at));
        let Some(start) = known.max(history.observed).max(self.cronjob.creation_time) else { return };
        let mut previous = known;
        for at in agenda.times_after(agenda.align(start)).take(LONGEST_GAP) {
            let before = previous.replace(at);
            if self.scheduled().any(|run| run.covers(at)) {
                continue;
            }
            if at > self.now {
                return review.revisit(at + SETTLED_AFTER);
            }
            let run = self.infer(agenda, at);
            let settled = self.closes_at(agenda, at).map(|end| end + SETTLED_AFTER);
            if settled.is_none_or(|settled| settled > self.now) {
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

    fn review_progress(&self, all_blocks: bool, review: &mut Review) {
        let waiting = self.first_unstarted().filter(|_| all_blocks);
        let times = self.stuck_times().filter(|(run, _)| all_blocks || run.cause.is_some()).map(|(_, from)| from);
        // `Overdue` begins just after the grace period.
        let overdue = waiting.map(|(_, start)| start + GRACE + TimeDelta::seconds(1));
        times.chain(overdue).filter(|at| *at > self.now).for_each(|at| review.revisit(at));
        // A suspension does not make a Pod start.
        let held = self.held_up().and_then(|concern| concern.run).filter(|run| all_blocks || run.cause.is_some());
        let blocked = || {
            let concern = self.concern(self.newest_unrecorded().as_ref()).filter(|it| it.health <= Health::Blocked)?;
            // A run that starts a little late, because its predecessor takes a little longer, is no reason to notify.
            let lasts = self.agenda.is_err() || overdue.is_some_and(|at| at <= self.now) || self.piling_up().is_some();
            let at = waiting.map(|(at, _)| at).filter(|at| *at <= self.now).or(self.cronjob.status.last_schedule_time);
            let at = concern.run.map(|run| run.scheduled_time).or(at).or(self.cronjob.creation_time)?;
            lasts.then(|| Stuck { at, job: concern.run.and_then(|run| run.job.clone()), cause: None })
        };
        review.stuck = match held {
            Some(run) => {
                Some(Stuck { at: run.scheduled_time, job: run.job.clone(), cause: run.cause.clone().map(Arc::new) })
            }
            None => all_blocks.then(blocked).flatten(),
        };
    }

    /// The first scheduled time after the last run with a Job or a deliberate skip, and its start time.
    fn first_unstarted(&self) -> Option<(WallTime, WallTime)> {
        let agenda = self.agenda.as_ref().ok()?;
        let last = self.scheduled().find(|run| run.job.is_some() || run.is_deliberate()).map(|run| run.last_time());
        let edited = self.history().cutoff.map(|(cutoff, _)| cutoff.at);
        let at = agenda.runs_after(agenda.align(last.max(edited).or(self.cronjob.creation_time)?)).next()?;
        Some((at, agenda.start_time(at)))
    }
}
