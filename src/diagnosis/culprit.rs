//! Which of a Job's Pods failed first. The others may have failed, or been stopped, because of it.

use std::sync::Arc;

use chrono::TimeDelta;
use rustc_hash::FxHashMap;

use super::Attempt;
use super::status::SKEW;
use crate::model::{FailureKind, JobProgress, PodFailureAction, PodFailureRule, WallTime};

/// A retry that has run this long is past the failure before it.
const RECOVERED_AFTER: TimeDelta = TimeDelta::minutes(1);

pub(super) struct Culprit<'a> {
    /// The last attempt of the index or task that failed first.
    pub(super) pod: &'a Arc<Attempt>,
    /// Every index or task that failed has got past that.
    pub(super) has_recovered: bool,
}

pub(super) fn find<'a>(progress: &JobProgress, pods: &'a [Arc<Attempt>]) -> Option<Culprit<'a>> {
    let failed = || pods.iter().filter_map(|pod| Some((pod, pod.failed_at()?)));
    let end = failed().map(|(_, at)| at).max().max(progress.since)?;
    if let Some((pod, _)) = failed().find(|(pod, _)| progress.blames(&pod.pod)) {
        return Some(Culprit { pod, has_recovered: false });
    }
    // For each index or task: its newest Pod, and its newest that has worked.
    let (mut newest, mut working) = (FxHashMap::default(), FxHashMap::default());
    for pod in pods {
        newest.insert(&pod.member, pod);
        if has_worked(pod, end) {
            working.insert(&pod.member, pod);
        }
    }
    let completed = progress.completed_indexes();
    let has_recovered = |pod: &Attempt| {
        let retry = if pod.is_only_deleted() { &newest } else { &working }.get(&pod.member);
        retry.is_some_and(|retry| retry.replaces(pod))
            || !pod.is_only_deleted() && has_worked(pod, end)
            || is_ignored(progress, pod)
            || pod.member.index.is_some_and(&completed)
    };
    let (first, _) = failed().min_by_key(|(pod, at)| {
        let (has_recovered, is_deletion) = (has_recovered(pod), pod.is_only_deleted());
        // A controller deletes the other Pods as soon as one has failed.
        let at = if is_deletion { at.checked_add_signed(SKEW).unwrap_or(*at) } else { *at };
        (has_recovered, has_recovered && is_deletion, at, is_deletion, pod.kind() != Some(FailureKind::OomKilled))
    })?;
    let retries =
        failed().filter(|(pod, _)| pod.replaces(first) && !pod.is_only_deleted() && !is_ignored(progress, pod));
    let pod = retries.max_by_key(|(_, at)| *at).map_or(first, |(pod, _)| pod);
    Some(Culprit { pod, has_recovered: has_recovered(first) })
}

/// Whether the Job's `podFailurePolicy` ignores the exit code or the disruption that `pod` failed with.
fn is_ignored(progress: &JobProgress, pod: &Attempt) -> bool {
    let Some(cause) = pod.problem.as_ref().map(|problem| &problem.diagnosis) else { return false };
    let matches = |rule: &&PodFailureRule| match &rule.on_exit_codes {
        Some(codes) => {
            cause.container.as_ref().zip(cause.exit_code).is_some_and(|(name, code)| codes.matches(name, code))
        }
        None => {
            cause.is_disruption() && rule.on_pod_conditions.iter().any(|it| &*it.condition_type == "DisruptionTarget")
        }
    };
    progress.rules.iter().find(matches).is_some_and(|rule| rule.action == PodFailureAction::Ignore)
}

/// Whether `pod` has succeeded, or had long been running without a failure by `end`.
fn has_worked(pod: &Attempt, end: WallTime) -> bool {
    let since = pod.running.as_ref().and_then(|(_, since)| *since);
    let since = since.filter(|since| pod.is_only_deleted() || pod.failed_at() <= Some(*since));
    pod.has_succeeded() || since.is_some_and(|since| pod.deleted.unwrap_or(end) - since >= RECOVERED_AFTER)
}

/// The failed Pods and restarts of the index or task of `culprit`.
pub(super) fn attempts(progress: &JobProgress, pods: &[Arc<Attempt>], culprit: &Attempt) -> u32 {
    let own = || pods.iter().filter(|pod| pod.member == culprit.member);
    let seen = own().map(|pod| pod.failures).fold(0, u32::saturating_add);
    // The Job also counts the Pods that were stopped, and those of other indexes.
    let stopped = own().filter(|pod| pod.failures == 0 && pod.uid != culprit.uid && pod.is_deleting()).count();
    let counted = progress.failed_pods.saturating_sub(stopped.try_into().unwrap_or(u32::MAX));
    seen.max(if culprit.member.is_none() { counted } else { 1 })
}
