//! Whether the active Jobs of a CronJob make progress. Every started run has a limit.

use std::sync::Arc;

use chrono::TimeDelta;

use super::{Concern, Facts, GRACE, Outcome, Run, Stop, Timer, text};
use crate::diagnosis::{Attempt, PodStage};
use crate::model::{FailureKind, Health, JobObject, JobState, WallTime};

/// How long an obstacle that needs a person may hold up a Job. Many pass within seconds after all.
const PERSON_NEEDED_AFTER: TimeDelta = TimeDelta::seconds(45);
/// How long a Pod may take to start otherwise. It covers a new node and an image pull.
const STARTUP: TimeDelta = TimeDelta::minutes(5);
/// How long a failed Job may wait for its Pods, and a Pod may outlast its grace period.
const SHUTDOWN: TimeDelta = TimeDelta::minutes(2);
/// A run hangs once it has taken this long, and [`HUNG_FACTOR`] times the longest of [`ENOUGH`] or more successes.
const HUNG_AFTER: TimeDelta = TimeDelta::hours(1);
const HUNG_FACTOR: i32 = 10;
const ENOUGH: usize = 3;
/// With this many active runs of which none ends, they are piling up.
const PILE: usize = 3;

/// A run whose Job has not ended.
pub(crate) struct Active<'a> {
    pub(crate) run: &'a Run,
    pub(crate) job: Option<&'a JobObject>,
    /// `None` if they were not read.
    pub(crate) pods: Option<&'a [Arc<Attempt>]>,
    /// Since when the obstacle in the cause of `run` has lasted.
    pub(crate) held_since: Option<WallTime>,
    /// When it ends by itself.
    pub(crate) expiry: Option<WallTime>,
}

/// When an active run counts as stuck.
struct Limit {
    /// When the problem that it measures began.
    began: WallTime,
    end: WallTime,
    /// `None` if the message of the run says it all.
    why: Option<String>,
}

impl Limit {
    fn after(began: WallTime, length: TimeDelta) -> Option<Self> {
        Some(Self { began, end: began.checked_add_signed(length)?, why: None })
    }

    /// The run is no problem before `end`.
    fn at(end: WallTime, why: String) -> Self {
        Self { began: end, end, why: Some(why) }
    }
}

impl Active<'_> {
    fn state(&self) -> Option<JobState> {
        self.job.and_then(JobObject::state)
    }

    fn pods(&self) -> impl Iterator<Item = &Arc<Attempt>> {
        self.pods.into_iter().flatten()
    }

    fn waits_after_failure(&self) -> bool {
        self.run.cause.as_ref().is_some_and(|cause| cause.kind != FailureKind::PodDeleted)
            && self.pods.is_some()
            && self.pods().all(|pod| pod.stage != PodStage::Started || pod.is_deleting())
    }

    fn lacks_pod(&self) -> bool {
        let progress = self.job.and_then(|job| job.progress.as_deref());
        progress.is_some_and(|it| it.state == JobState::NoPod && it.failed_pods == 0) && self.pods().next().is_none()
    }
}

impl Facts<'_> {
    fn durations(&self) -> impl Iterator<Item = TimeDelta> {
        let successes = self.runs.iter().filter(|run| run.outcome == Outcome::Succeeded);
        successes.filter_map(|run| run.duration_seconds).map(|seconds| TimeDelta::seconds(seconds.into()))
    }

    pub(super) fn longest_success(&self) -> Option<TimeDelta> {
        self.durations().max()
    }

    /// The oldest active run that has passed one of its limits, preferring one that is not acknowledged.
    pub(super) fn held_up(&self, stop: &Stop, timer: &mut Timer) -> Option<Concern> {
        let mut acknowledged = None;
        for active in &self.active {
            let Some(limit) = self.passed_limit(active, timer) else { continue };
            let Some(mut concern) = self.about_active(active.run, Health::Blocked, limit.why) else { continue };
            concern.began = limit.began;
            if !stop.acknowledges(&concern) {
                return Some(concern);
            }
            acknowledged.get_or_insert(concern);
        }
        acknowledged
    }

    fn passed_limit(&self, active: &Active<'_>, timer: &mut Timer) -> Option<Limit> {
        if let Some(expiry) = active.expiry {
            timer.has_passed(expiry);
        }
        let limits = [self.start_limit(active), Self::stop_limit(active), self.run_limit(active)];
        limits.into_iter().flatten().find(|limit| self.is_stuck_after(limit.end, timer))
    }

    /// Whether the active Job with this name does its work, and has not taken so long that it seems to hang.
    pub(crate) fn only_overruns(&self, job: &str) -> bool {
        let Some(active) = self.active.iter().find(|active| active.run.job.as_deref() == Some(job)) else {
            return false;
        };
        let is_working =
            active.state() == Some(JobState::Running) || active.pods().any(|pod| pod.stage == PodStage::Started);
        let hung_after = HUNG_AFTER.max(self.longest_success().unwrap_or_default() * HUNG_FACTOR);
        is_working
            && active.run.cause.is_none()
            && self.now - active.run.created() < hung_after
            && self.passed_limit(active, &mut Timer::new(self.now)).is_none()
    }

    /// The limit for whatever keeps its Pods from starting, or from ending once their work is done.
    fn start_limit(&self, active: &Active<'_>) -> Option<Limit> {
        let run = active.run;
        let obstacle = run.cause.as_ref().filter(|cause| cause.kind.is_obstacle());
        let limit = match obstacle {
            Some(obstacle) if obstacle.is_queued() => return None,
            Some(obstacle) => self.obstacle_limit(active, obstacle.kind),
            None => Self::startup_limit(active),
        };
        let Some(stored) = self.history().stuck(run.job.as_deref()?) else { return limit };
        // A stuck Job stays stuck while one obstacle follows another.
        let goes_on = match active.pods {
            _ if limit.is_some() => true,
            None => stored.cause.is_some() || active.state() == Some(JobState::NotReady),
            // As when a user resumes an aborted Job.
            Some(_) => stored.cause.is_some() && active.waits_after_failure(),
        };
        goes_on.then(|| Limit { began: stored.since.unwrap_or(run.created()), end: self.now, why: None })
    }

    fn obstacle_limit(&self, active: &Active<'_>, kind: FailureKind) -> Option<Limit> {
        let created = active.run.created();
        let mut began = active.held_since.unwrap_or(created).max(created);
        if kind == FailureKind::Sidecar {
            // The other container may have work of its own, as it had in earlier runs.
            began = began.max(created + self.longest_success().unwrap_or_default() * 2);
        }
        Limit::after(began, if kind.usually_heals() { STARTUP } else { PERSON_NEEDED_AFTER })
    }

    /// For a Job without a Pod, or a Pod that does not start, when nothing shows why.
    fn startup_limit(active: &Active<'_>) -> Option<Limit> {
        if active.lacks_pod() {
            // A suspended Job gets a new start time when it is resumed.
            let started = active.job.and_then(|job| job.start_time);
            return Limit::after(started.into_iter().fold(active.run.created(), WallTime::max), STARTUP);
        }
        if active.state() != Some(JobState::NotReady) {
            return None;
        }
        let starting = active.pods().filter(|pod| pod.stage == PodStage::Starting && !pod.is_deleting());
        Limit::after(starting.filter_map(|pod| pod.since).min()?, STARTUP)
    }

    fn stop_limit(active: &Active<'_>) -> Option<Limit> {
        let progress = active.job?.progress.as_deref()?;
        if progress.state == JobState::Aborted {
            let began = progress.since.unwrap_or(active.run.created());
            return Some(Limit { began, end: WallTime::MIN_UTC, why: None });
        }
        let failing = progress.since.filter(|_| progress.state == JobState::Failed);
        let failing = failing.map(|since| (since, "The Job has failed, but its Pods do not end"));
        let terminating = active.pods().filter_map(|pod| pod.grace_end).min();
        let terminating = terminating.map(|end| (end, "A Pod is still terminating after its grace period"));
        let (since, why) = failing.into_iter().chain(terminating).min()?;
        Some(Limit { why: Some(why.to_owned()), ..Limit::after(since, SHUTDOWN)? })
    }

    fn run_limit(&self, active: &Active<'_>) -> Option<Limit> {
        let policy = self.cronjob.policy();
        let job = active.job.filter(|job| job.is_queued() || job.state() != Some(JobState::Held))?;
        if let Some(limit) = policy.max_duration {
            // Our controller deletes the Job instead, unless a user created it.
            let end = active.run.created().checked_add_signed(if self.is_ours { limit + GRACE } else { limit })?;
            return Some(Limit::at(
                end,
                format!("The run exceeds max-duration ({})", text::duration(limit.num_seconds())),
            ));
        }
        if policy.succeed_within.is_some() || job.is_queued() || self.durations().count() < ENOUGH {
            return None;
        }
        let usual = self.longest_success()?;
        let started = job.start_time.unwrap_or(active.run.created());
        let end = started.checked_add_signed(HUNG_AFTER.max(usual * HUNG_FACTOR))?;
        Some(Limit::at(end, format!("The run does not end; recent runs took {}", text::duration(usual.num_seconds()))))
    }

    /// A Pod that waits for a node or its volumes.
    pub(super) fn starting(&self) -> Option<Concern> {
        let waits = |it: &&Active<'_>| it.run.cause.as_ref().is_some_and(|cause| cause.kind.usually_heals());
        self.about_active(self.active.iter().find(waits)?.run, Health::Waiting, None)
    }

    /// A Job without a ready Pod may be working in an init container. Only its Pods show that.
    pub(super) fn unknown(&self) -> Option<Concern> {
        let is_unseen =
            |it: &&Active<'_>| it.lacks_pod() || it.state() == Some(JobState::NotReady) && it.pods.is_none();
        let unseen = self.active.iter().filter(is_unseen).find(|it| it.run.created() + GRACE < self.now);
        self.unknown_result().or_else(|| self.about_active(unseen?.run, Health::Unknown, None))
    }

    fn about_active(&self, run: &Run, health: Health, why: Option<String>) -> Option<Concern> {
        let (job, age) = (run.job.as_ref()?, text::relative(run.created(), self.now));
        let message = Vec::from_iter(why.iter().chain(&run.message).map(String::as_str)).join(". ");
        Some(Concern::about(health, format!("{message} (Job {job}, created {age})"), run))
    }

    /// Runs may overlap by design, so this needs an oldest run that takes far longer than the last successes did.
    pub(crate) fn pile(&self) -> Option<(&Run, usize, WallTime)> {
        let is_working =
            |it: &&Active<'_>| it.run.request.is_none() && it.state().is_some_and(|it| it != JobState::Held);
        let mut active = self.active.iter().filter(is_working);
        let (oldest, count) = (active.next()?.run, 1 + active.count());
        let has_ended = |run: &Run| {
            run.scheduled_time > oldest.scheduled_time && run.job.is_some() && run.outcome != Outcome::Running
        };
        let limit = oldest.created() + self.longest_success().map_or(HUNG_AFTER, |usual| usual * 2);
        (count >= PILE && !self.scheduled().any(has_ended)).then_some((oldest, count, limit))
    }

    pub(super) fn piling_up(&self, timer: &mut Timer) -> Option<Concern> {
        let (oldest, count, _) = self.pile().filter(|(.., limit)| self.is_stuck_after(*limit, timer))?;
        let (job, age) = (oldest.job.as_ref()?, text::relative(oldest.created(), self.now));
        let message = format!("{count} runs are active and none of them ends (oldest: Job {job}, created {age})");
        Some(Concern::about(Health::Blocked, message, oldest))
    }
}
