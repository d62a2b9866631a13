//! Finds the deviation rule (`docs/parity.md`) that explains a difference found in shadow mode: a known case in which
//! the upstream controller behaves differently in exactly this state.
//!
//! Nothing here decides anything about a run. A rule is named only if its condition held, so a difference with another
//! cause stays unexplained.

use std::sync::Arc;

use chrono::TimeDelta;

use super::Jobs;
use super::plan::{DeviationHints, ShadowPlan};
use crate::model::{Finish, Flavor, Job, ObjectKey, Policy, WallTime, job_name};
use crate::plan::{PendingRuns, effective_schedule};
use crate::reconcile::{Rule, Settings};
use crate::schedule::{GO_DURATION_MAX_S, Schedule, Timing, Zone, next_start};

/// The most iterations of upstream's search for the newest scheduled time that are simulated. A schedule for every
/// minute takes two.
const MAX_SEARCH_ITERATIONS: usize = 10_000;

/// The inputs from which a difference is explained.
pub(super) struct Explainer<'a> {
    pub(super) settings: Settings,
    pub(super) jobs: &'a Jobs,
    /// The plan, which includes the state that it was made on.
    pub(super) plan: &'a ShadowPlan,
    /// When the schedule was last edited. This controller starts no run scheduled at or before that time.
    pub(super) last_edit: Option<WallTime>,
}

impl Explainer<'_> {
    /// Explains why the upstream controller did not start the planned run at `due`.
    pub(super) fn not_started(&self, due: WallTime) -> Option<Rule> {
        let DeviationHints { readopted, recorded, other_uid, left_active, .. } = self.plan.hints;
        let volcano = self.settings.flavor == Flavor::Volcano;
        self.schedule_deviation(due, true)
            .or_else(|| (other_uid && !volcano && self.policy() != Policy::Allow).then_some(Rule::SameNameOtherUid))
            // Volcano sets no timer after a failed status write. A Job that the status does not list indicates such a
            // failure.
            .or_else(|| ((readopted || recorded) && volcano).then_some(Rule::StatusAlwaysWritten))
            .or_else(|| (!volcano && self.lost_its_timer(due)).then_some(Rule::ForeignRequeues))
            .or_else(|| (volcano && left_active > 1).then_some(Rule::SnapshotIteration))
    }

    /// Explains why the upstream controller started the run at `due`, which was not planned.
    pub(super) fn started(&self, due: WallTime) -> Option<Rule> {
        let DeviationHints { readopted, recorded, live_copy, .. } = self.plan.hints;
        let edited = self.last_edit.is_some_and(|last_edit| due <= last_edit);
        edited
            .then_some(Rule::EditFloor)
            .or_else(|| (live_copy && self.settings.flavor == Flavor::Volcano).then_some(Rule::ConsistentLiveCopy))
            .or_else(|| (readopted && self.policy() == Policy::Forbid).then_some(Rule::OwnRunReadopted))
            .or_else(|| recorded.then_some(Rule::OwnRunRecorded))
            .or_else(|| self.schedule_deviation(due, false))
    }

    /// Explains why the upstream controller started the run at `theirs` instead of the planned one at `ours`.
    pub(super) fn elsewhere(&self, ours: WallTime, theirs: WallTime) -> Option<Rule> {
        self.started(theirs).or_else(|| self.not_started(ours))
    }

    /// Explains why the upstream controller kept `job`, which this controller would have deleted.
    pub(super) fn kept(&self, job: &Job) -> Option<Rule> {
        let DeviationHints { readopted, left_active, .. } = self.plan.hints;
        let volcano = self.settings.flavor == Flavor::Volcano;
        let terminated = |job: &Job| job.finish == Some(Finish::Terminated);
        let any_terminated = self.plan.before.jobs.iter().any(|job| terminated(job));
        let counted_too = job.finish.is_some_and(|finish| finish != Finish::Complete) && any_terminated;
        (volcano && counted_too)
            .then_some(Rule::TerminatedIsFailed)
            .or_else(|| (readopted && job.finish.is_none()).then_some(Rule::OwnRunReadopted))
            .or_else(|| (volcano && left_active > 2 && job.finish.is_none()).then_some(Rule::SnapshotIteration))
    }

    /// Explains why `job` was deleted, which this controller would have kept.
    pub(super) fn deleted(&self, job: &Job) -> Option<Rule> {
        let DeviationHints { other_uid, .. } = self.plan.hints;
        if self.settings.flavor == Flavor::Volcano {
            return None;
        }
        let by_name = other_uid && self.policy() == Policy::Replace && job.finish.is_none();
        let mistaken = || job.finish.is_some() && self.jobs_by_name().iter().any(|other| !self.plan.before.owns(other));
        by_name.then_some(Rule::SameNameOtherUid).or_else(|| mistaken().then_some(Rule::OwnerByUid))
    }

    /// Whether Kubernetes' controller, which matches owners by name only, would have deleted this finished Job for the
    /// history limits. The Job is already gone. Jobs of an earlier CronJob with the same name do not count, because the
    /// garbage collector deletes those.
    pub(super) fn is_beyond_limits_by_name(&self, job: &Job) -> bool {
        let cronjob = &self.plan.before.cronjob;
        let was_cronjob = job.controller.as_ref().is_some_and(|owner| &*owner.kind == "CronJob");
        let limit = if job.succeeded { cronjob.spec.successful_limit } else { cronjob.spec.failed_limit };
        let limit = limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(0));
        let left = self.jobs_by_name().iter().filter(|other| other.succeeded == job.succeeded).count();
        !was_cronjob && left >= limit
    }

    /// The finished Jobs whose controller has the CronJob's name. This scans all cached Jobs, so it is used only to
    /// explain differences.
    fn jobs_by_name(&self) -> Vec<Arc<Job>> {
        let key = &self.plan.before.cronjob.key;
        let named = |job: &Job| job.controller.as_ref().is_some_and(|owner| *owner.name == *key.name);
        let finished = |job: &Arc<Job>| job.finish.is_some() && job.key.namespace == key.namespace;
        self.jobs.list().into_iter().filter(|job| finished(job) && named(job)).collect()
    }

    fn policy(&self) -> Policy {
        self.plan.policy()
    }

    /// The rule that explains why upstream's schedule calculation disagrees about the run at `due`, if it does. `ours`
    /// is true if this controller finds the run due, and false if upstream does.
    fn schedule_deviation(&self, due: WallTime, ours: bool) -> Option<Rule> {
        let cronjob = &self.plan.before.cronjob;
        let local = self.settings.local_zone;
        let schedule = Schedule::parse(&effective_schedule(&cronjob.spec, local)).ok()?;
        let anchor = cronjob.status.last_schedule_time.or(cronjob.creation_time)?;
        let now = self.plan.now;
        let theirs = upstream_due(&schedule, local, anchor, cronjob.spec.starting_deadline_s, now);
        if (theirs == Some(due)) == ours {
            return None;
        }
        let search_stalls = |base| schedule.next(base, local) != next_start(&schedule, local, base);
        Some(match (cronjob.spec.starting_deadline_s, schedule.timing()) {
            (Some(0), _) => Rule::DeadlineZero,
            (Some(seconds), _) if seconds > GO_DURATION_MAX_S => Rule::DeadlineSaturates,
            (Some(_), Timing::Every { .. }) => Rule::EveryKeepsAnchor,
            _ if search_stalls(anchor) || search_stalls(due) => Rule::StuckWalk,
            _ => Rule::ExactNewest,
        })
    }

    /// Whether Kubernetes' controller found the name of the run before `due` taken, after which it sets no timer. The
    /// name can be taken by a Job of another owner, or by one that is already in `status.active`.
    fn lost_its_timer(&self, due: WallTime) -> bool {
        let view = &self.plan.before;
        let cronjob = &view.cronjob;
        let before = due - TimeDelta::seconds(1);
        let Ok(pending_runs) = PendingRuns::of_spec(cronjob, self.settings.local_zone, before) else { return false };
        let Some(earlier) = pending_runs.closed(self.last_edit).due().ok().and_then(|due| due.newest) else {
            return false;
        };
        let name = job_name(&cronjob.key.name, earlier);
        let taken = self.jobs.get(&ObjectKey::new(cronjob.key.namespace.clone(), &*name));
        taken.is_some_and(|job| {
            !view.owns(&job) || cronjob.status.active.iter().any(|reference| reference.uid == job.uid)
        })
    }
}

/// The run that the upstream controllers find due. This reproduces their calculation: they estimate the number of
/// missed runs from the first interval, their durations are 64-bit nanoseconds, and a starting deadline moves the
/// origin of an `@every` schedule.
fn upstream_due(
    schedule: &Schedule,
    local: Zone,
    anchor: WallTime,
    deadline_s: Option<i64>,
    now: WallTime,
) -> Option<WallTime> {
    let window = deadline_s.and_then(|seconds| {
        let back = TimeDelta::nanoseconds(seconds.wrapping_mul(1_000_000_000));
        now.checked_sub_signed(back)
    });
    let start = window.map_or(anchor, |window| window.max(anchor));
    let next = |base| schedule.next(base, local);
    let first = next(start)?;
    let second = next(first)?;
    if now < second {
        return (first <= now).then_some(first);
    }
    let gap_s = second.signed_duration_since(first).num_seconds();
    if gap_s < 1 {
        return None;
    }
    let missed = now.signed_duration_since(first).num_seconds().min(GO_DURATION_MAX_S) / gap_s + 1;
    let from = first.checked_add_signed(TimeDelta::try_seconds((missed - 2).checked_mul(gap_s)?)?)?;
    let mut newest = next(from).filter(|next| *next <= now)?;
    for _ in 0..MAX_SEARCH_ITERATIONS {
        match next(newest).filter(|next| *next <= now && *next > newest) {
            Some(next) => newest = next,
            None => break,
        }
    }
    Some(newest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> WallTime {
        text.parse().unwrap()
    }

    fn due(schedule: &str, last: &str, deadline_s: Option<i64>, now: &str) -> Option<WallTime> {
        upstream_due(&Schedule::parse(schedule).unwrap(), Zone::UTC, at(last), deadline_s, at(now))
    }

    #[test]
    fn upstream_finds_the_newest_run_of_a_regular_schedule() {
        let now = "2026-03-01T10:05:00Z";
        assert_eq!(due("* * * * *", "2026-03-01T10:00:00Z", None, now), Some(at(now)));
        assert_eq!(due("* * * * *", "2026-03-01T10:04:00Z", Some(30), now), Some(at(now)));
        assert_eq!(due("* * * * *", "2026-03-01T10:05:00Z", None, now), None);
    }

    #[test]
    fn upstreams_estimate_skips_the_runs_of_an_irregular_schedule() {
        assert_eq!(due("0,1 0 * * *", "2026-03-01T00:01:00Z", None, "2026-03-02T00:02:00Z"), None);
    }

    #[test]
    fn upstream_starts_nothing_with_a_zero_deadline_or_one_shorter_than_the_every_interval() {
        let now = "2026-03-01T10:05:00Z";
        assert_eq!(due("* * * * *", "2026-03-01T10:04:00Z", Some(0), now), None);
        assert_eq!(due("@every 1m", "2026-03-01T10:04:00Z", Some(30), now), None);
    }
}
