//! Decides what becomes of the incident once a stuck Job has started.
//!
//! A container that starts may crash at once, so the incident stays open until the Job has shown that it works.

use super::Active;
use crate::health::{Facts, GRACE, HealthReason, Timer, text};
use crate::model::{Health, IncidentCondition, JobState, NotificationKind};

impl Facts<'_> {
    /// Describes the run that `stored` is about, if it was stuck and has yet to show that it works.
    pub(in crate::health) fn unproven_start(&self, stored: &IncidentCondition, timer: &mut Timer) -> Option<String> {
        if stored.health != Health::Blocked {
            return None;
        }
        let active = self.active.iter().find(|active| active.run.is(&stored.run))?;
        // A Job may be suspended, or wait in a Volcano queue, for any length of time.
        if active.state() == Some(JobState::Held) || active.has_worked(timer) {
            return None;
        }
        // Not every restart of a container causes a reconcile. One that starts from now on needs at least this long.
        timer.has_passed(self.now + GRACE);
        let state = "The run was stuck, and none of its Pods has worked for a minute yet".to_owned();
        text::sentences([Some(state), active.run.message.clone()])
    }

    /// Whether `reason` is the first failure of an incident that was about stuck Jobs, and the Job that failed had got
    /// past their obstacle.
    pub(in crate::health) fn has_failed_after_start(&self, reason: &HealthReason, stored: &IncidentCondition) -> bool {
        let was_only_stuck = stored.ended.is_none()
            && stored.health == Health::Blocked
            && !stored.kinds.contains(NotificationKind::Failed);
        if !was_only_stuck || reason.health != Health::Failing {
            return false;
        }
        let Some(stuck) = &self.history().incident().stuck else { return true };
        let cause = reason.culprit.as_ref().and_then(|run| run.cause.as_ref());
        if !reason.run.is_same(&stored.run) {
            return cause.map(|cause| cause.kind) != stuck.kind();
        }
        // The start may have been too short to be seen.
        let has_exited = cause.is_some_and(|cause| cause.exit_code.is_some());
        has_exited && stuck.kind().is_some_and(|kind| kind.prevents_start())
    }
}

impl Active<'_> {
    /// Whether the Job's status counts a success, or a Pod has been running for [`GRACE`] without a failure. If the
    /// Pods cannot be read, a ready one is enough.
    fn has_worked(&self, timer: &mut Timer) -> bool {
        let Some(progress) = self.job.and_then(|job| job.progress.as_deref()) else { return false };
        if progress.succeeded_pods > 0 {
            return true;
        }
        if self.pods.is_none() {
            return progress.state == JobState::Running;
        }
        let working = self.pods().filter(|pod| !pod.is_deleting()).filter_map(|pod| pod.working_since());
        working.min().is_some_and(|since| timer.has_passed(since + GRACE))
    }
}
