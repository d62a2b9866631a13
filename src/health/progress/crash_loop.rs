//! Decides whether a Job is stuck because a container keeps crashing. Only a Job without a `backoffLimit` can be, since
//! any other fails in the end.

use super::{Active, Limit};
use crate::diagnosis::{CrashLoop, PodAttempt};
use crate::health::{Facts, Run, Timer};
use crate::model::{Diagnosis, JobState, Stuck, WallTime};

const WHY: &str = "A container keeps crashing";

impl Facts<'_> {
    /// Whether the Job of the active `run` is in a crash loop.
    pub(crate) fn is_in_crash_loop(&self, run: &Run) -> bool {
        let Some(active) = self.active.iter().find(|active| active.run == run) else { return false };
        self.crash_loop_limit(active, &mut Timer::new(self.now)).is_some()
    }

    /// A limit that has passed, for as long as the Job of `active` is in a crash loop. Only its Pods show that.
    pub(super) fn crash_loop_limit(&self, active: &Active<'_>, timer: &mut Timer) -> Option<Limit> {
        let job = active.job.filter(|job| job.can_crash_for_ever())?;
        if active.pods.is_none() || matches!(job.state(), Some(JobState::Held | JobState::Aborted)) {
            return None;
        }
        let stored = self.history().stuck(&job.key.name);
        let last_crash = self.last_crash(active, timer);
        if last_crash.is_none() && !stored.is_some_and(|stored| self.is_still_crashing(active, stored, timer)) {
            return None;
        }
        // Further crashes are no new problem, so they do not undo an acknowledgement.
        let began = stored.and_then(|stored| stored.since).or(last_crash).unwrap_or(active.run.created());
        Some(Limit { began, end: began.min(self.now), why: Some(WHY.to_owned()) })
    }

    /// The crash that `stored` has, if the Job of `active` is still in that loop but its run shows something else.
    pub(super) fn hidden_crash_loop<'s>(
        &self,
        active: &Active<'_>,
        stored: &'s Stuck,
        timer: &mut Timer,
    ) -> Option<&'s Diagnosis> {
        let crash = stored.cause.as_deref().filter(|cause| is_crash_loop(cause))?;
        let is_shown = active.run.cause.as_ref().is_some_and(is_crash_loop);
        (!is_shown && self.crash_loop_limit(active, timer).is_some()).then_some(crash)
    }

    /// When a container that is in a crash loop last failed.
    fn last_crash(&self, active: &Active<'_>, timer: &mut Timer) -> Option<WallTime> {
        let mut last_crash = None;
        for pod in active.pods().filter(|pod| !pod.is_deleting()) {
            if let Some(crash_loop) = &pod.crash_loop
                && !self.has_run_long_enough(crash_loop.running_since, timer)
            {
                last_crash = last_crash.max(Some(crash_loop.failed_at));
            }
        }
        last_crash
    }

    /// Whether the `stored` problem is a crash loop that no Pod of its task and index has overcome. A Pod that replaces
    /// the crashing one counts its restarts from zero, so it does not show the loop itself.
    fn is_still_crashing(&self, active: &Active<'_>, stored: &Stuck, timer: &mut Timer) -> bool {
        let Some(cause) = stored.cause.as_deref().filter(|cause| is_crash_loop(cause)) else { return false };
        let mut has_overcome = |pod: &PodAttempt| {
            pod.has_succeeded() || !pod.is_deleting() && self.has_run_long_enough(pod.working_since(), timer)
        };
        !active.pods().any(|pod| pod.member == cause.member && has_overcome(pod))
    }

    /// Whether a container that has been running since then, if at all, is out of its crash loop.
    fn has_run_long_enough(&self, running_since: Option<WallTime>, timer: &mut Timer) -> bool {
        // A restart may cause no reconcile. So for a waiting container, the timer is set to the earliest possible end.
        let end = running_since.unwrap_or(self.now).checked_add_signed(CrashLoop::ENDS_AFTER);
        end.is_some_and(|end| timer.has_passed(end))
    }
}

fn is_crash_loop(cause: &Diagnosis) -> bool {
    cause.attempts > CrashLoop::RESTARTS && !cause.is_aborted()
}
