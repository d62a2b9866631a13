//! The backoff before a Job creates Pods again after failures: 10 s, doubled with each further failure, and at most 10
//! minutes.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::TimeDelta;

use super::classify::{count, finish_time, is_deleted_untracked, is_failed};
use crate::model::{BatchJob, Pod, PodPhase, Uid, WallTime};

/// The wait after the first failure.
const FIRST_DELAY: TimeDelta = TimeDelta::seconds(10);
/// The longest wait.
const MAX_DELAY: TimeDelta = TimeDelta::minutes(10);

/// The failed Pods whose finish time was in the future by our clock, each with the time at which that was first seen.
/// The backoff counts from that time instead (rule `failure-not-ahead`), because the kubelet's clock may differ from
/// ours.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct AheadOfClock(BTreeMap<Uid, WallTime>);

impl AheadOfClock {
    /// Adds the failed `pods` whose finish time is in the future, and forgets those that are gone. If our clock has
    /// been set back, the backoff restarts at `now`.
    pub(super) fn update(&mut self, job: &BatchJob, pods: &[Arc<Pod>], now: WallTime) {
        let ahead = |pod: &&Arc<Pod>| is_failed(pod, job) && (self.0.contains_key(&pod.uid) || finish_time(pod) > now);
        self.0 = pods.iter().filter(ahead).map(|pod| (pod.uid.clone(), self.end_of(pod).min(now))).collect();
    }

    /// The time from which the backoff for this failed Pod counts.
    pub(super) fn end_of(&self, pod: &Pod) -> WallTime {
        self.0.get(&pod.uid).copied().unwrap_or_else(|| finish_time(pod))
    }
}

/// The failures of a Job since its last success. They are kept in memory, and a new process rebuilds them from the Pods
/// that still exist.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct BackOff {
    /// The number of failed Pods.
    pub(super) failures: i32,
    /// When the last of them ended.
    pub(super) last_failure: Option<WallTime>,
}

impl BackOff {
    /// Rebuilds the state from the Job's existing Pods (rule `back-off-outlives-process`).
    pub(super) fn of(job: &BatchJob, pods: &[Arc<Pod>], ahead: &AheadOfClock) -> Self {
        let ended = |test: &dyn Fn(&Pod) -> bool| -> Vec<Arc<Pod>> {
            pods.iter().filter(|pod| !is_deleted_untracked(pod) && test(pod)).cloned().collect()
        };
        Self::default().after(
            &ended(&|pod| pod.phase == PodPhase::Succeeded),
            &ended(&|pod| is_failed(pod, job)),
            ahead,
        )
    }

    /// The state after these Pods have finished. A success resets the failures before it. Failures that
    /// `podFailurePolicy` ignores count here too.
    #[must_use]
    pub(super) fn after(self, succeeded: &[Arc<Pod>], failed: &[Arc<Pod>], ahead: &AheadOfClock) -> Self {
        let last_success = succeeded.iter().map(|pod| finish_time(pod)).max();
        let since: Vec<WallTime> = failed
            .iter()
            .filter(|pod| last_success.is_none_or(|success| finish_time(pod) > success))
            .map(|pod| ahead.end_of(pod))
            .collect();
        let before = if last_success.is_some() { Self::default() } else { self };
        Self {
            failures: before.failures.saturating_add(count(since.len())),
            last_failure: since.into_iter().max().or(before.last_failure),
        }
    }

    /// Moves the last failure back to `now` if it is later, as after the clock has been set back.
    #[must_use]
    pub(super) fn clamped_to(self, now: WallTime) -> Self {
        Self { last_failure: self.last_failure.map(|last| last.min(now)), ..self }
    }

    /// The remaining backoff at `now`.
    pub(super) fn remaining(self, now: WallTime) -> TimeDelta {
        self.last_failure.map_or(TimeDelta::zero(), |last| remaining(self.failures, last, now))
    }
}

/// The remaining backoff at `now` after `failures` failures, the last of which was at `last`.
pub(super) fn remaining(failures: i32, last: WallTime, now: WallTime) -> TimeDelta {
    (delay(failures) - now.signed_duration_since(last)).max(TimeDelta::zero())
}

fn delay(failures: i32) -> TimeDelta {
    if failures <= 0 {
        return TimeDelta::zero();
    }
    // Six doublings already exceed `MAX_DELAY`.
    let doublings = (failures - 1).min(6);
    (FIRST_DELAY * (1 << doublings)).min(MAX_DELAY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{at, pod};

    fn ends(at_s: &[i64]) -> Vec<Arc<Pod>> {
        at_s.iter().map(|s| Arc::new(Pod { creation_time: Some(at(*s)), ..pod("a") })).collect()
    }

    #[test]
    fn the_delay_doubles_up_to_ten_minutes() {
        let seconds = |failures| delay(failures).num_seconds();
        assert_eq!([-1, 0, 1, 2, 3, 6, 7, 8, i32::MAX].map(seconds), [0, 0, 10, 20, 40, 320, 600, 600, 600]);
    }

    #[test]
    fn time_since_the_failure_is_taken_off() {
        let left = |s| remaining(2, at(0), at(s)).num_seconds();
        assert_eq!([-5, 0, 15, 20, 99].map(left), [25, 20, 5, 0, 0]);
    }

    #[test]
    fn a_success_resets_earlier_failures() {
        let before = BackOff { failures: 3, last_failure: Some(at(1)) };
        let record = |failures, last: Option<i64>| BackOff { failures, last_failure: last.map(at) };
        for (succeeded, failed, expected) in [
            (&[][..], &[][..], before),
            (&[], &[7, 9], record(5, Some(9))),
            (&[5], &[], record(0, None)),
            (&[5], &[4, 5], record(0, None)),
            (&[5, 2], &[4, 6, 8], record(2, Some(8))),
        ] {
            assert_eq!(
                before.after(&ends(succeeded), &ends(failed), &AheadOfClock::default()),
                expected,
                "{succeeded:?} {failed:?}"
            );
        }
    }
}
