//! Reports on one CronJob: the causes of its failures, the runs that others start, its health and its incident.
//!
//! - It sends no request and reads no clock, so it cannot delay a run.
//! - It changes only the run history, through a [`HistoryHandle`].
//! - It assesses between a reconcile's decision and its writes, so that the incident goes out with the status.

mod gauges;
mod incident;
mod outcomes;

use std::sync::Arc;

use chrono::TimeDelta;

use crate::diagnosis::Findings;
use crate::health::Assessment;
use crate::model::{
    CronJobGauges, EventContent, FinishedRun, Job, JobObject, OutputLimits, Route, RunRecord, Uid, WallTime, job_name,
};
use crate::plan::{Calendar, CronJobObject};
use crate::query::{AsOf, Evidence, Observed, Review, Subject, Watch};
use crate::reconcile::HistoryHandle;

/// When to look again after the API server has not confirmed the caches. The watch event usually comes first.
const CONFIRM_AGAIN_AFTER: TimeDelta = TimeDelta::seconds(20);
const LOOK_FOR_PODS_AFTER: TimeDelta = TimeDelta::seconds(1);

/// The caches and the settings that the monitor reads. No method sends a request.
pub(crate) trait Sources: Sync {
    fn as_of(&self, now: WallTime) -> AsOf;

    /// `cronjob` with its Jobs, the recently deleted ones that had finished, and what their Pods show.
    fn subject(&self, cronjob: CronJobObject, calendar: Option<Arc<Calendar>>) -> (Subject, Evidence);

    /// `None` while the Jobs are unknown.
    fn watch(&self, cronjob: &Uid) -> Option<Watch>;

    /// The cached or last state of `job`.
    fn find_job(&self, job: &Job) -> Option<Arc<JobObject>>;

    /// What the Pods and events of `job` show.
    fn findings(&self, job: &JobObject) -> Findings;

    /// Whether a Job of `cronjob` may need a cause, and the evidence for it is still being read.
    fn awaits_evidence(&self, cronjob: &CronJobObject) -> bool;

    fn output_limits(&self, cronjob: &CronJobObject) -> OutputLimits;

    fn route(&self, cronjob: &CronJobObject) -> Route;

    /// Whether all receivers are done with the notification that has this key.
    fn is_settled(&self, key: &str) -> bool;
}

/// Something for the caller to do.
#[derive(Debug)]
pub(crate) enum Effect {
    Event(EventContent),
    /// Log a final outcome, and count it unless the previous leader has.
    Outcome {
        record: RunRecord,
        counted_before: bool,
    },
    /// Read the CronJob and the Jobs with these names from the API server.
    Confirm(Vec<Arc<str>>),
}

/// What the monitor of one CronJob keeps between reconciles. It is nearly always empty.
#[derive(Default)]
pub(crate) struct MonitorState(Option<Box<Pending>>);

#[derive(Default)]
struct Pending {
    /// Failed runs that are logged and counted once their evidence has been read.
    unexplained: Vec<FinishedRun>,
}

/// What the monitor has found in one reconcile.
pub(crate) struct Summary {
    /// `None` if they are unknown.
    pub(crate) gauges: Option<CronJobGauges>,
    /// When there may be more outcomes to record without a watch event.
    pub(crate) revisit_at: Option<WallTime>,
    /// When the health may change. It also applies after a failed reconcile.
    pub(crate) assess_at: Option<WallTime>,
}

/// Accompanies one reconcile.
pub(crate) struct Monitor<'a> {
    sources: &'a dyn Sources,
    state: &'a mut MonitorState,
    /// See [`Sources::awaits_evidence`]. Outcomes are recorded in the meantime, but not announced.
    awaits_evidence: bool,
    /// `None` until the decision is made, and while the caches are unconfirmed.
    assessment: Option<Box<Assessment>>,
    revisit_at: Option<WallTime>,
}

impl<'a> Monitor<'a> {
    pub(crate) fn begin(sources: &'a dyn Sources, state: &'a mut MonitorState, cronjob: &CronJobObject) -> Self {
        Self { sources, state, awaits_evidence: sources.awaits_evidence(cronjob), assessment: None, revisit_at: None }
    }

    /// Records the runs of others, assesses the health and advances the incident. Call it at
    /// [`Progress::Decided`](crate::reconcile::Progress::Decided), after [`Self::follow`].
    pub(crate) fn assess(&mut self, handle: &mut HistoryHandle<'_, '_>, is_confirmed: bool) -> Vec<Effect> {
        let effects = self.assess_health(handle, is_confirmed);
        self.limit_output(handle);
        effects
    }

    pub(crate) fn postpone(&mut self, time: WallTime) {
        self.revisit_at = Some(time + CONFIRM_AGAIN_AFTER);
    }

    fn assess_health(&mut self, handle: &mut HistoryHandle<'_, '_>, is_confirmed: bool) -> Vec<Effect> {
        let now = handle.now();
        let Some(mut review) = self.review(handle, now) else { return Vec::new() };
        let route = self.sources.route(handle.stored());
        if self.needs_confirmation(handle, &review, &route) && !is_confirmed {
            let mut jobs = review.assessment.decisive_jobs;
            jobs.extend(handle.unconfirmed_run().map(|at| job_name(&handle.stored().key.name, at).into()));
            return vec![Effect::Confirm(jobs)];
        }
        let has_outcomes = !review.outcomes.is_empty();
        let effects = self.record_review(handle, &mut review);
        if has_outcomes {
            let Some(again) = self.review(handle, now) else { return effects };
            review = again;
        }
        self.revisit_at = review.revisit_at;
        incident::follow_suspension(handle, &review.assessment, now);
        if self.awaits_evidence {
            if !route.0.is_empty() || handle.history().last_failure.is_some() {
                review.assessment.look_again_at = Some(handle.time() + LOOK_FOR_PODS_AFTER);
            }
        } else if !review.is_ahead {
            self.follow_incident(handle, &mut review.assessment, &route, now);
        }
        self.assessment = Some(Box::new(review.assessment));
        effects
    }

    /// `None` while the Jobs are unknown.
    fn review(&self, handle: &HistoryHandle<'_, '_>, now: WallTime) -> Option<Review> {
        let watch = self.sources.watch(&handle.stored().uid)?;
        let (subject, evidence) = self.sources.subject(handle.current(), handle.calendar());
        let mut review = subject.review(self.sources.as_of(now), &evidence, &watch);
        if let Some(stuck) = &mut review.assessment.stuck
            && let Some(run) = &mut stuck.job
            && let Some(cause) = &mut run.cause
        {
            *cause = cause.with_output_within(self.sources.output_limits(handle.stored()).last);
        }
        Some(review)
    }

    /// A stale cache looks like a run that does not start or end. So before such a run is recorded or announced, or a
    /// success that no Job shows ends an incident, the objects are read from the API server.
    fn needs_confirmation(&self, handle: &HistoryHandle<'_, '_>, review: &Review, route: &Route) -> bool {
        let is_miss =
            |outcome: &Observed| matches!(outcome, Observed::Skipped(runs, _) if !runs.cause.reason.is_wanted());
        if review.wrong_zone.is_some() || review.outcomes.iter().any(is_miss) {
            return true;
        }
        let would_announce = !route.0.is_empty() && !self.awaits_evidence;
        would_announce && review.assessment.suspects(handle.history().incident())
    }

    /// Removes the text that must not be stored, or no longer.
    fn limit_output(&self, handle: &mut HistoryHandle<'_, '_>) {
        let limits = self.sources.output_limits(handle.stored());
        if let Some(limited) = handle.history().with_output_within(limits) {
            *handle.edit_lazily() = limited;
        }
        if handle.stored().history.get().with_output_within(limits).is_some() {
            handle.edit_and_flush();
        }
    }

    /// The assessment, if receivers may be notified of it.
    pub(crate) fn announceable(&self) -> Option<&Assessment> {
        self.assessment.as_deref().filter(|_| !self.awaits_evidence)
    }

    /// Call it once the reconcile has finished.
    pub(crate) fn summary(&self, handle: &mut HistoryHandle<'_, '_>) -> Summary {
        let assessment = self.assessment.as_deref();
        let look_again_at = assessment.and_then(|assessment| assessment.look_again_at);
        Summary {
            gauges: assessment.map(|assessment| gauges::gauges(handle, assessment)),
            revisit_at: self.revisit_at,
            assess_at: look_again_at.into_iter().chain(incident::unstored_until(handle)).min(),
        }
    }
}

pub(crate) use self::incident::announcements;
