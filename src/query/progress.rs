//! Whether the active Jobs of a CronJob make progress.

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::health::{Concern, GRACE, STUCK_AFTER};
use super::{Health, Outcome, Run, text};
use crate::diagnosis::PodStage;
use crate::model::{FailureKind, JobObject, JobState, WallTime};

/// How long a Pod may take to start without a visible obstacle. It covers a new node and an image pull.
const STARTUP: TimeDelta = TimeDelta::minutes(5);
/// With this many active runs of which none ends, they are piling up.
const PILE: usize = 3;

impl Analysis<'_> {
    /// Oldest first.
    fn active(&self) -> impl Iterator<Item = (&Run, Option<&JobObject>)> {
        let runs = self.recorded.iter().rev().filter(|run| run.outcome == Outcome::Running);
        runs.map(|run| (run, run.job.as_deref().and_then(|name| self.subject.job(name)).map(|job| &**job)))
    }

    /// The active runs that will be stuck unless something changes, and from when.
    pub(super) fn stuck_times(&self) -> impl Iterator<Item = (&Run, WallTime)> {
        self.active().filter_map(|(run, job)| Some((run, self.stuck_from(run, job)?)))
    }

    fn stuck_from(&self, run: &Run, job: Option<&JobObject>) -> Option<WallTime> {
        if let Some(cause) = run.cause.as_ref().filter(|cause| cause.kind.is_obstacle()) {
            let since = job.and_then(|job| self.evidence.findings(job).held_since).unwrap_or(run.created());
            // The other container may have work of its own, as it had in earlier runs.
            let usual = self.longest_success().filter(|_| cause.kind == FailureKind::Sidecar);
            return Some(since.max(run.created() + usual.unwrap_or_default() * 2) + STUCK_AFTER);
        }
        let (job, progress) = (job?, job?.progress.as_ref()?);
        let starting = self.evidence.attempts(job).iter().find(|pod| pod.stage == PodStage::Starting && !pod.deleting);
        match progress.state {
            JobState::NoPod if progress.failed_pods == 0 && self.evidence.attempts(job).is_empty() => {
                Some(run.created())
            }
            JobState::NotReady => starting?.created,
            _ => None,
        }
        .map(|since| since + STARTUP)
    }

    fn longest_success(&self) -> Option<TimeDelta> {
        let successes = self.recorded.iter().filter(|run| run.outcome == Outcome::Succeeded);
        successes.filter_map(|run| run.duration_seconds).max().map(|seconds| TimeDelta::seconds(seconds.into()))
    }

    pub(super) fn held_up(&self) -> Option<Concern<'_>> {
        let (run, _) = self.stuck_times().find(|(_, from)| *from <= self.now)?;
        self.about_active(run, Health::Blocked)
    }

    /// A Job without a ready Pod may be working in an init container. Only its Pods show that.
    pub(super) fn unseen(&self) -> Option<Concern<'_>> {
        let is_unseen = |job: &JobObject| match job.progress.as_deref() {
            Some(progress) if progress.state == JobState::NoPod => progress.failed_pods == 0,
            _ => job.state() == Some(JobState::NotReady) && !self.evidence.knows_pods_of(job),
        };
        let (run, _) =
            self.active().find(|(run, job)| job.is_some_and(is_unseen) && run.created() + GRACE < self.now)?;
        self.about_active(run, Health::Unknown)
    }

    fn about_active<'a>(&self, run: &'a Run, health: Health) -> Option<Concern<'a>> {
        let (job, age) = (run.job.as_ref()?, text::relative(run.created(), self.now));
        let message = format!("{} (Job {job}, created {age})", run.message.as_ref()?);
        Some(Concern { health, message, run: Some(run) })
    }

    /// Runs may overlap by design, so this needs an oldest run that takes far longer than the last successes did.
    pub(super) fn piling_up(&self) -> Option<Concern<'_>> {
        let is_working = |job: Option<&JobObject>| job.is_some_and(|job| job.state() != Some(JobState::Held));
        let mut active = self.active().filter(|(run, job)| run.request.is_none() && is_working(*job));
        let ((oldest, _), count) = (active.next()?, 1 + active.count());
        let is_long = self.longest_success().is_none_or(|usual| oldest.created() + usual * 2 < self.now);
        let has_ended = |run: &Run| {
            run.scheduled_time > oldest.scheduled_time && run.job.is_some() && run.outcome != Outcome::Running
        };
        if count < PILE || !is_long || self.scheduled().any(has_ended) {
            return None;
        }
        let (job, age) = (oldest.job.as_ref()?, text::relative(oldest.created(), self.now));
        let message = format!("{count} runs are active and none of them ends (oldest: Job {job}, created {age})");
        Some(Concern { health: Health::Blocked, message, run: Some(oldest) })
    }
}
