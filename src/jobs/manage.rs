//! Computes how many active Pods a Job should have, and which Pods to create or delete to get there. It corresponds to
//! `manageJob` in Kubernetes' Job controller. One reconcile either deletes or creates Pods, never both.

use std::sync::Arc;

use chrono::TimeDelta;

use super::classify::{count, replaces_only_ended, valid_index};
use super::delay::{AheadOfClock, BackOff};
use super::index_set::IndexSet;
use super::new_pod::PodAdditions;
use super::order::pods_to_delete;
use super::per_index::{IndexFailures, index_delay};
use super::pod_counts::PodCounts;
use crate::model::{BatchJob, Pod, WallTime};

/// The most Pods that one reconcile (a "step") creates, or deletes because the Job has too many.
pub const MAX_PODS_PER_STEP: usize = 500;

/// How to change the number of a Job's Pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PodPlan {
    /// Create and delete nothing now.
    Keep {
        /// The remaining backoff, if missing Pods are waiting for it.
        wait: Option<TimeDelta>,
    },
    /// Delete these surplus Pods. They will not be counted as failed.
    Delete(Vec<Arc<Pod>>),
    /// Create the missing Pods.
    Create {
        /// What each new Pod adds to the template, in order of creation.
        pods: Vec<PodAdditions>,
        /// The shortest remaining backoff among the indexes that still have to wait.
        wait: Option<TimeDelta>,
    },
}

/// Plans the creations or deletions for a Job that is not being deleted and whose outcome is not decided.
pub(super) fn plan(
    job: &BatchJob,
    pod_counts: &PodCounts,
    back_off: BackOff,
    ahead: &AheadOfClock,
    now: WallTime,
) -> PodPlan {
    if job.spec.suspend {
        return delete_or_keep(pod_counts.active.clone());
    }
    let active = count(pod_counts.active.len());
    let wanted = wanted_active(job, pod_counts.succeeded, active);
    let excess = usize::try_from(active.saturating_sub(wanted)).unwrap_or(0);
    let mut surplus = pods_to_delete(job, &pod_counts.active, excess);
    if !surplus.is_empty() {
        surplus.truncate(MAX_PODS_PER_STEP);
        return PodPlan::Delete(surplus);
    }
    let occupied = if replaces_only_ended(job) { pod_counts.terminating.len() } else { 0 };
    let missing = usize::try_from(wanted.saturating_sub(active).saturating_sub(count(occupied))).unwrap_or(0);
    if missing == 0 {
        return PodPlan::Keep { wait: None };
    }
    // With `backoffLimitPerIndex`, each index has its own backoff. Otherwise one backoff applies to all Pods.
    let wait = back_off.remaining(now);
    if pod_counts.failed_indexes.is_none() && wait > TimeDelta::zero() {
        return PodPlan::Keep { wait: Some(wait) };
    }
    create(job, pod_counts, missing.min(MAX_PODS_PER_STEP), ahead, now)
}

/// The desired number of active Pods. A Job without `completions` (a work queue) gets no new Pods after its first
/// success, and keeps those that are running.
fn wanted_active(job: &BatchJob, succeeded: i32, active: i32) -> i32 {
    match job.spec.completions {
        None if succeeded > 0 => active,
        None => job.spec.parallelism,
        Some(completions) => completions.saturating_sub(succeeded).clamp(0, job.spec.parallelism.max(0)),
    }
}

fn delete_or_keep(pods: Vec<Arc<Pod>>) -> PodPlan {
    if pods.is_empty() { PodPlan::Keep { wait: None } } else { PodPlan::Delete(pods) }
}

fn create(job: &BatchJob, pod_counts: &PodCounts, missing: usize, ahead: &AheadOfClock, now: WallTime) -> PodPlan {
    if !job.indexed() {
        return PodPlan::Create { pods: vec![PodAdditions::new(job, None); missing], wait: None };
    }
    // An index that is in backoff does not hold up later indexes (rule `waiting-index-steps-aside`).
    let (mut pods, mut wait) = (Vec::new(), None);
    for index in taken_indexes(job, pod_counts).gaps(job.indexes()) {
        if pods.len() == missing {
            break;
        }
        let replaced = pod_counts.awaiting_replacement.get(&index);
        let left = replaced.map_or(TimeDelta::zero(), |failed| index_delay(failed, ahead, now));
        if left > TimeDelta::zero() {
            wait = Some(wait.map_or(left, |shortest: TimeDelta| shortest.min(left)));
            continue;
        }
        let failures = replaced.map(|pod| IndexFailures::with(pod, job)).unwrap_or_default();
        pods.push(PodAdditions::new(job, Some((index, pod_counts.failed_indexes.is_some().then_some(failures)))));
    }
    if pods.is_empty() { PodPlan::Keep { wait } } else { PodPlan::Create { pods, wait } }
}

/// The indexes that get no new Pod: those that are completed, failed or active, and those whose terminating Pod must
/// finish first.
fn taken_indexes(job: &BatchJob, pod_counts: &PodCounts) -> IndexSet {
    let held: &[Arc<Pod>] = if replaces_only_ended(job) { &pod_counts.terminating } else { &[] };
    let of_pods = pod_counts.active.iter().chain(held).filter_map(|pod| valid_index(pod, job)).collect();
    let taken = pod_counts.completed.union(&of_pods);
    match &pod_counts.failed_indexes {
        Some(failed) => taken.union(failed),
        None => taken,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::{at, ended, indexed, job, of_index, pod, running, terminating};
    use crate::model::{PodPhase, PodReplacement};

    fn planned(job: &BatchJob, pods: &[Pod], back_off: BackOff) -> PodPlan {
        let pods: Vec<Arc<Pod>> = pods.iter().cloned().map(Arc::new).collect();
        plan(job, &PodCounts::of(job, &pods), back_off, &AheadOfClock::default(), at(100))
    }

    /// Formats a plan: `+` and the indexes to create (`x` for a Pod without one), `-` and the uids to delete, `=` and
    /// the seconds of backoff.
    fn short(plan: PodPlan) -> String {
        let seconds = |wait: Option<TimeDelta>| wait.map_or(String::new(), |wait| format!("={}", wait.num_seconds()));
        match plan {
            PodPlan::Keep { wait } => seconds(wait),
            PodPlan::Delete(pods) => {
                format!("-{}", pods.iter().map(|pod| pod.uid.to_string()).collect::<Vec<_>>().join(","))
            }
            PodPlan::Create { pods, wait } => {
                let index = |pod: &PodAdditions| pod.completion_index().map_or("x".into(), |index| index.to_string());
                format!("+{}{}", pods.iter().map(index).collect::<Vec<_>>().join(","), seconds(wait))
            }
        }
    }

    fn of(parallelism: i32, completions: Option<i32>, mut job: BatchJob) -> BatchJob {
        (job.spec.parallelism, job.spec.completions) = (parallelism, completions);
        job
    }

    #[test]
    fn the_wanted_number_follows_completions_or_the_first_success() {
        for (parallelism, completions, succeeded, active, wanted) in [
            (2, Some(5), 0, 0, 2),
            (2, Some(5), 4, 2, 1),
            (2, Some(5), 5, 0, 0),
            (2, Some(5), 7, 0, 0),
            (0, Some(5), 0, 3, 0),
            (3, None, 0, 1, 3),
            (3, None, 1, 2, 2),
            (0, None, 1, 2, 2),
            (0, None, 0, 2, 0),
        ] {
            let job = of(parallelism, completions, job());
            assert_eq!(wanted_active(&job, succeeded, active), wanted, "{parallelism} {completions:?} {succeeded}");
        }
    }

    #[test]
    fn pods_are_created_or_deleted_towards_the_wanted_number() {
        let three = [pod("a"), running("b"), running("c")];
        let short_of = |job: BatchJob, pods: &[Pod]| short(planned(&job, pods, BackOff::default()));
        assert_eq!(short_of(of(2, Some(5), job()), &[]), "+x,x");
        assert_eq!(short_of(of(2, Some(5), job()), &three[..2]), "");
        assert_eq!(short_of(of(2, Some(5), job()), &three), "-a");
        assert_eq!(short_of(of(0, Some(5), job()), &three), "-a,b,c");
        let mut suspended = of(5, Some(5), job());
        suspended.spec.suspend = true;
        assert_eq!(short_of(suspended.clone(), &three), "-a,b,c");
        assert_eq!(short_of(suspended, &[terminating(running("a"))]), "");
    }

    #[test]
    fn a_terminating_pod_is_not_replaced_under_replacement_policy_failed() {
        let mut replaces_failed = of(2, Some(5), job());
        let pods = [terminating(running("a")), running("b")];
        assert_eq!(short(planned(&replaces_failed, &pods, BackOff::default())), "+x");
        replaces_failed.spec.pod_replacement = PodReplacement::Failed;
        assert_eq!(short(planned(&replaces_failed, &pods, BackOff::default())), "");
        let many: Vec<Pod> = ["a", "b", "c", "d"].map(|name| terminating(running(name))).into();
        assert_eq!(short(planned(&replaces_failed, &many, BackOff::default())), "", "more than parallelism");
        let mut by_index = of(2, Some(5), indexed(5));
        by_index.spec.pod_replacement = PodReplacement::Failed;
        let one = [of_index(0, terminating(running("a")))];
        assert_eq!(short(planned(&by_index, &one, BackOff::default())), "+1");
    }

    #[test]
    fn missing_indexes_are_created_in_order() {
        let mut job = of(10, Some(20), indexed(20));
        job.status.completed_indexes = "2,4,5,7-9".into();
        let active: Vec<Pod> = [0, 3].map(|index| of_index(index, running(&format!("p{index}")))).into();
        assert_eq!(short(planned(&job, &active, BackOff::default())), "+1,6,10,11,12,13,14,15");
    }

    #[test]
    fn a_back_off_holds_up_all_pods_of_the_job() {
        let failed = BackOff { failures: 2, last_failure: Some(at(95)) };
        assert_eq!(short(planned(&of(2, Some(5), job()), &[], failed)), "=15");
        assert_eq!(short(planned(&of(2, Some(5), job()), &[], BackOff { failures: 1, ..failed })), "=5");
        let long_ago = BackOff { last_failure: Some(at(0)), ..failed };
        assert_eq!(short(planned(&of(2, Some(5), job()), &[], long_ago)), "+x,x");
    }

    #[test]
    fn each_index_has_its_own_back_off_and_delays_no_other() {
        let mut job = of(2, Some(5), indexed(5));
        job.spec.backoff_limit_per_index = Some(3);
        let failed = |index, s| {
            let pod = of_index(index, ended(PodPhase::Failed, running(&format!("f{index}"))));
            Pod { creation_time: Some(at(s)), ..pod }
        };
        let global = BackOff { failures: 5, last_failure: Some(at(100)) };
        assert_eq!(short(planned(&job, &[failed(0, 95)], global)), "+1,2=5");
        assert_eq!(short(planned(&job, &[failed(0, 95), failed(1, 97)], global)), "+2,3=5");
        assert_eq!(short(planned(&job, &[failed(0, 50), failed(1, 97)], global)), "+0,2=7");
        let PodPlan::Create { pods, .. } = planned(&job, &[failed(0, 50)], global) else { panic!("nothing created") };
        let failures = pods.iter().map(|pod| pod.index.as_ref().unwrap().failures.unwrap().counted);
        assert_eq!(failures.collect::<Vec<_>>(), [1, 0]);
    }

    #[test]
    fn one_reconcile_creates_or_deletes_a_limited_number_of_pods() {
        let PodPlan::Create { pods, .. } = planned(&of(900, Some(900), job()), &[], BackOff::default()) else {
            panic!()
        };
        assert_eq!(pods.len(), MAX_PODS_PER_STEP);
        let many: Vec<Pod> = (0..600).map(|at| running(&format!("p{at:03}"))).collect();
        let PodPlan::Delete(pods) = planned(&of(0, Some(900), job()), &many, BackOff::default()) else { panic!() };
        assert_eq!(pods.len(), MAX_PODS_PER_STEP);
    }
}
