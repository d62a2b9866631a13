//! The conditions that a CronJob must reach in a fault-free period. Each may be false only briefly.

use super::facts::{End, Job, Policy, Wall, job_name, newest, next};
use super::scene::{Cron, Key, Scene};
use crate::engine::{Invariant, Ms};

/// A due instant has its Job.
pub(super) const RUN: usize = 0;
/// `status.active` lists the unfinished runs.
pub(super) const ACTIVE: usize = 1;
/// lastScheduleTime knows every run that stands, and the newest that its maker knows of.
pub(super) const SCHEDULED: usize = 2;
/// lastSuccessfulTime knows every success that stands, and the newest that was cleaned up.
pub(super) const SUCCESS: usize = 3;
/// No more successes stand than the limit says.
pub(super) const SUCCESSES: usize = 4;
/// Nor failures.
pub(super) const FAILURES: usize = 5;
/// A skip was said.
pub(super) const SKIP: usize = 6;
/// A miss was said.
pub(super) const MISS: usize = 7;
/// That somebody else's Job holds the name was said.
pub(super) const FOREIGN: usize = 8;
/// A Job that nobody knows was spoken of.
pub(super) const UNKNOWN: usize = 9;
/// No finished or deleted Job keeps the finalizer.
pub(super) const RELEASED: usize = 10;
/// How many there are.
pub(super) const CONDITIONS: usize = 11;

/// Each condition's invariant, and what is wrong.
pub(super) const MEANING: [(Invariant, &str); CONDITIONS] = [
    (Invariant::LeaderStartsRuns, "a due run does not start"),
    (Invariant::CronJobStatus, "status.active does not list the unfinished runs"),
    (Invariant::CronJobStatus, "lastScheduleTime does not know a run that stands"),
    (Invariant::CronJobStatus, "lastSuccessfulTime does not know a success"),
    (Invariant::HistoryLimits, "more successful Jobs stand than the limit says"),
    (Invariant::HistoryLimits, "more failed Jobs stand than the limit says"),
    (Invariant::EventsReported, "a run is skipped and nothing is said of it"),
    (Invariant::EventsReported, "a run is missed and nothing is said of it"),
    (Invariant::EventsReported, "somebody else's Job has the name of a run and nothing is said of it"),
    (Invariant::EventsReported, "a Job that the controller did not create stands and nothing is said of it"),
    (Invariant::HistoryLimits, "a Job keeps the finalizer after its end"),
];

/// Conditions that only the next step mends, whenever it comes (see rule `history-retried`).
pub(super) fn needs_a_step(condition: usize, cron: &Cron) -> bool {
    matches!(condition, SUCCESSES | FAILURES) && cron.may_wait
}

/// How long a condition may be wrong.
pub(super) fn patience(scene: &Scene, cron: &Cron) -> Ms {
    // What a quota refused is tried again after a back-off.
    if scene.quotas.contains_key(&cron.key.1) { 65_000 } else { 700 }
}

/// What of a CronJob is not as it should be at `now`, by its leader's clock; with the instant that it is about.
pub(super) fn wrongs(scene: &Scene, cron: &Cron, now: Wall) -> [Option<Wall>; CONDITIONS] {
    let mut wrongs = [None; CONDITIONS];
    let version = cron.version();
    if cron.gone.is_some() || version.deleting || scene.closed.contains(&cron.key.1) {
        return wrongs;
    }
    let children: Vec<(&Key, &Job)> = scene.children(cron).collect();
    let jobs = || children.iter().map(|(_, job)| *job);
    let mut unfinished: Vec<&str> = jobs().filter(|job| job.is_unfinished_run()).map(|job| &*job.uid).collect();
    let mut active: Vec<&str> = version.active.iter().map(|uid| &**uid).collect();
    active.retain(|uid| !jobs().any(|job| job.uid == *uid && job.deleting));
    unfinished.sort_unstable();
    active.sort_unstable();
    wrongs[ACTIVE] = (unfinished != active).then_some(now);
    // Whoever started a run records it, whatever became of its Job.
    let told = cron.started.last_key_value().filter(|(_, start)| start.answered && start.term == scene.times.term);
    let runs = jobs().filter_map(|job| job.run).chain(told.map(|(due, _)| *due));
    wrongs[SCHEDULED] = runs.max().filter(|due| version.last_schedule < Some(*due));
    let successes = jobs().filter(|job| job.end == Some(End::Succeeded)).filter_map(|job| job.completed);
    let cleaned = cron.cleaned.filter(|(_, term)| *term == scene.times.term).map(|(completed, _)| completed);
    wrongs[SUCCESS] = successes.chain(cleaned).max().filter(|completed| version.last_success < Some(*completed));
    for (condition, end) in [(SUCCESSES, End::Succeeded), (FAILURES, End::Failed)] {
        let stand = jobs().filter(|job| job.end == Some(end) && !job.deleting).count();
        wrongs[condition] = version.limit(end).is_some_and(|limit| stand > limit).then_some(now);
    }
    let mut unknown = children.iter().filter(|(_, job)| job.run.is_none() && job.end.is_none() && !job.deleting);
    wrongs[UNKNOWN] = unknown.any(|(key, _)| !cron.unknown_said.contains(&key.2)).then_some(now);
    wrongs[RELEASED] = jobs().any(|job| job.is_held && (job.end.is_some() || job.deleting)).then_some(now);
    let runs_on = jobs().any(|job| job.run.is_some() && job.end.is_none());
    if let Some((condition, due)) = pending(scene, cron, runs_on, now) {
        wrongs[condition] = Some(due);
    }
    wrongs
}

/// The newest pending instant, and which condition it makes wrong: what has not started must start, or somebody must say why not. `runs_on`:
/// a run before it has not ended.
fn pending(scene: &Scene, cron: &Cron, runs_on: bool, now: Wall) -> Option<(usize, Wall)> {
    let version = cron.version();
    if version.suspend {
        return None;
    }
    let schedule = version.schedule.as_ref()?;
    let due = newest(schedule, version.base(), now)?;
    if Some(due) <= cron.floor || cron.run_in(due / 60_000).is_some() {
        return None;
    }
    let said = |reasons: &[&'static str]| reasons.iter().any(|reason| cron.said.contains(&(*reason, due / 60_000)));
    if version.deadline_s.is_some_and(|deadline_s| due <= now - deadline_s.saturating_mul(1000)) {
        let told = said(&["MissSchedule", "JobAlreadyActive", "ForbidConcurrent", "ForeignJob"]);
        return (!told).then_some((MISS, due));
    }
    if version.policy == Policy::Forbid && runs_on {
        return (!said(&["JobAlreadyActive", "ForbidConcurrent"])).then_some((SKIP, due));
    }
    let (api, namespace, name) = &cron.key;
    // A full quota is answered before a name that is taken.
    if scene.quotas.get(namespace).is_some_and(|most| scene.jobs_in(*api, namespace) >= *most) {
        return None;
    }
    if let Some(job) = scene.jobs.get(&(*api, namespace.clone(), job_name(name, due))) {
        let is_foreign = job.owner.as_ref() != Some(&version.uid);
        return (is_foreign && !said(&["ForeignJob"])).then_some((FOREIGN, due));
    }
    Some((RUN, due))
}

/// When the next instant comes, by the same clock.
pub(super) fn next_due(cron: &Cron, now: Wall) -> Option<Wall> {
    let version = cron.version();
    let schedule = version.schedule.as_ref().filter(|_| !version.suspend && !version.deleting)?;
    let base = newest(schedule, version.base(), now).unwrap_or(version.base());
    let due = next(schedule, base)?;
    (due > now).then_some(due)
}
