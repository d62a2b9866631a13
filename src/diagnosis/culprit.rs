//! Finds the *culprit*: the Pod of a Job that failed first. The other Pods may have failed, or been stopped, because of
//! it.

use std::sync::Arc;

use chrono::TimeDelta;
use rustc_hash::FxHashMap;

use super::PodAttempt;
use super::status::SKEW;
use crate::model::{Diagnosis, FailureKind, JobProgress, Member, PodFailureAction, PodFailureRule, WallTime, later_of};

/// A retry that has run this long counts as having recovered from the failure before it.
pub(super) const RECOVERED_AFTER: TimeDelta = TimeDelta::minutes(1);

pub(super) struct Culprit<'a> {
    /// The last attempt of the index or task that failed first.
    pub(super) pod: &'a Arc<PodAttempt>,
    /// Whether every index or task that failed has recovered since.
    pub(super) has_recovered: bool,
}

/// Orders failed Pods, field by field. The smallest is the most likely cause.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    has_recovered: bool,
    is_recovered_deletion: bool,
    failed_at: WallTime,
    is_deletion: bool,
    is_not_oom_kill: bool,
}

impl Rank {
    fn of(pod: &PodAttempt, mut failed_at: WallTime, has_recovered: bool) -> Self {
        let is_deletion = pod.is_only_deleted();
        if is_deletion {
            // A Job controller may delete the other Pods as soon as one has failed, so a deletion loses a near tie.
            failed_at = failed_at.checked_add_signed(SKEW).unwrap_or(failed_at);
        }
        Self {
            has_recovered,
            is_recovered_deletion: has_recovered && is_deletion,
            failed_at,
            is_deletion,
            is_not_oom_kill: pod.kind() != Some(FailureKind::OomKilled),
        }
    }
}

/// The latest attempts of each index or task.
struct Retries<'a> {
    newest: FxHashMap<&'a Member, &'a PodAttempt>,
    /// Only Pods that [have worked](has_worked).
    newest_working: FxHashMap<&'a Member, &'a PodAttempt>,
    /// The time up to which a running container is known to have run.
    end: WallTime,
}

impl<'a> Retries<'a> {
    fn of(pods: &'a [Arc<PodAttempt>], end: WallTime) -> Self {
        let mut retries = Self { newest: FxHashMap::default(), newest_working: FxHashMap::default(), end };
        for pod in pods {
            let pod: &'a PodAttempt = pod;
            retries.newest.insert(&pod.member, pod);
            if has_worked(pod, end) {
                retries.newest_working.insert(&pod.member, pod);
            }
        }
        retries
    }

    /// Whether a replacement Pod, or a restart of its container, has made up for the failure of `pod`.
    fn make_up_for(&self, pod: &PodAttempt) -> bool {
        if pod.is_only_deleted() {
            return self.newest.get(&pod.member).is_some_and(|retry| retry.replaces(pod));
        }
        self.newest_working.get(&pod.member).is_some_and(|retry| retry.replaces(pod)) || has_worked(pod, self.end)
    }
}

/// Returns `None` if none of `pods`, which must be oldest first, has failed.
pub(super) fn find<'a>(progress: &JobProgress, pods: &'a [Arc<PodAttempt>]) -> Option<Culprit<'a>> {
    let failed = || pods.iter().filter_map(|pod| Some((pod, pod.failed_at()?)));
    let last_failure = failed().map(|(_, at)| at).max()?;
    if let Some((pod, _)) = failed().find(|(pod, _)| progress.blames(&pod.pod)) {
        return Some(Culprit { pod, has_recovered: false });
    }

    let retries = Retries::of(pods, later_of(last_failure, progress.since));
    let is_completed = progress.completed_indexes();
    let has_recovered = |pod: &PodAttempt| {
        retries.make_up_for(pod) || is_ignored(progress, pod) || pod.member.index.is_some_and(&is_completed)
    };
    let (first, _) = failed().min_by_key(|(pod, at)| Rank::of(pod, *at, has_recovered(pod)))?;

    let failed_retries =
        failed().filter(|(pod, _)| pod.replaces(first) && !pod.is_only_deleted() && !is_ignored(progress, pod));
    let last_attempt = match failed_retries.max_by_key(|(_, at)| *at) {
        Some((retry, _)) => retry,
        None => first,
    };
    Some(Culprit { pod: last_attempt, has_recovered: has_recovered(first) })
}

/// Whether the Job's `podFailurePolicy` ignores the exit code or the disruption that `pod` failed with.
fn is_ignored(progress: &JobProgress, pod: &PodAttempt) -> bool {
    let Some(problem) = &pod.problem else { return false };
    let first_match = progress.rules.iter().find(|rule| rule_matches(rule, &problem.diagnosis));
    first_match.is_some_and(|rule| rule.action == PodFailureAction::Ignore)
}

fn rule_matches(rule: &PodFailureRule, cause: &Diagnosis) -> bool {
    if let Some(exit_codes) = &rule.on_exit_codes {
        let (Some(container), Some(code)) = (&cause.container, cause.exit_code) else { return false };
        return exit_codes.matches(container, code);
    }
    cause.is_disruption() && rule.on_pod_conditions.iter().any(|pattern| &*pattern.condition_type == "DisruptionTarget")
}

/// Whether `pod` has succeeded, or had been running without a failure for [`RECOVERED_AFTER`] by the time `end`.
fn has_worked(pod: &PodAttempt, end: WallTime) -> bool {
    if pod.has_succeeded() {
        return true;
    }
    let Some(since) = pod.running_since() else { return false };
    let has_failed_since = !pod.is_only_deleted() && pod.failed_at() > Some(since);
    !has_failed_since && pod.deleted.unwrap_or(end) - since >= RECOVERED_AFTER
}

/// The number of failed Pods and container restarts of the index or task of `culprit`.
pub(super) fn attempts(progress: &JobProgress, pods: &[Arc<PodAttempt>], culprit: &PodAttempt) -> u32 {
    let mut seen: u32 = 0;
    let mut stopped: u32 = 0;
    for pod in pods.iter().filter(|pod| pod.member == culprit.member) {
        seen = seen.saturating_add(pod.failures);
        if pod.failures == 0 && pod.uid != culprit.uid && pod.is_deleting() {
            stopped = stopped.saturating_add(1);
        }
    }
    // The Job's `status.failed` also counts the Pods of other indexes, and Pods that were merely stopped.
    let at_least = if culprit.member.is_none() { progress.failed_pods.saturating_sub(stopped) } else { 1 };
    seen.max(at_least)
}
