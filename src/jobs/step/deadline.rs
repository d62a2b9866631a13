//! The stage that lists a Job's Pods before the Job fails at `activeDeadlineSeconds` (rule `deadline-asks-server`).
//!
//! The watch of Pods may be on an API server that has failed. The cache then shows a Pod as active although it has
//! succeeded in time, and the failure of a Job is final.

use std::collections::BTreeSet;

use chrono::TimeDelta;

use super::super::call::{Answer, PodList, StepError};
use super::super::classify::is_active;
use super::super::job_outcome::deadline;
use super::super::names::{condition, reason};
use super::{Stage, Step, list_of};
use crate::model::Uid;

/// For this long after the deadline, a list that fails keeps the Job from failing. That is time enough for the leader
/// to leave a failed API server.
const WAIT_FOR_LIST: TimeDelta = TimeDelta::minutes(1);

impl Step<'_> {
    /// Whether this reconcile would fail the Job at its deadline, while only the cache says that Pods are still active.
    pub(super) fn must_confirm_timeout(&self) -> bool {
        let times_out = self.job_outcome.as_ref().is_some_and(|outcome| &*outcome.reason == reason::DEADLINE_EXCEEDED);
        let is_stored = self.base.status.is_true(condition::FAILURE_TARGET);
        times_out && !is_stored && !self.pod_counts.active.is_empty() && self.listed.is_none()
    }

    /// Handles the list. The remaining stages fail the Job, unless this removes them.
    pub(super) fn on_listed_at_deadline(&mut self, answer: Answer) {
        match list_of(answer) {
            Ok(list) if self.are_still_active(&list) => {}
            // The next decision reads the Job and its Pods, and so do later reconciles until the cache has caught up.
            Ok(_) => {
                self.memory.mark_caches_stale();
                self.todo = [Stage::Decide].into();
            }
            Err(failure) if self.may_wait_for_list() => {
                self.fail(StepError::of("listing the Pods at the Job's deadline: ", &failure));
            }
            // The cache decides, or a list that always fails would let the Job run for ever.
            Err(_) => {}
        }
    }

    /// Whether all Pods that this reconcile takes for active are active in `list`.
    fn are_still_active(&self, list: &PodList) -> bool {
        let active: BTreeSet<&Uid> = list.pods.iter().filter(|pod| is_active(pod)).map(|pod| &pod.uid).collect();
        self.pod_counts.active.iter().all(|pod| active.contains(&pod.uid))
    }

    fn may_wait_for_list(&self) -> bool {
        deadline(&self.job).is_some_and(|deadline| self.now - deadline < WAIT_FOR_LIST)
    }
}
