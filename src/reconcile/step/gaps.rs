//! Keeps [`Owed::accounted`], and makes the wanted times owed that have passed without this controller's doing: while
//! another controller ran the CronJob, while its history could not be written, or under a schedule whose edit no
//! reconcile has seen.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{SubsecRound, TimeDelta};

use super::owed::{edit_outstanding, on_succeeded, owe_passed, owed_of, passed_through, started_without_job};
use super::phase::PhaseContext;
use super::skips::{EXAMINED, skip_through};
use crate::model::{
    FinishedRun, FirstDue, Job, JobResult, Loss, Owed, Reason, Remainder, Role, RunKey, WallTime, unix_minutes,
};
use crate::plan::{Budget, PassedTimes, PendingRuns, RunId, Unsettled, fingerprint};
use crate::reconcile::margins::CLOCKS_DIFFER_BY;

/// What is known about the run of a scheduled time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Succeeded,
    Failed,
    /// It has a Job whose end has yet to be recorded.
    Started,
    /// It has got no Job.
    Missed,
    /// A policy has skipped it, it is owed already, or the history has taken in a backfill's success for it.
    Accounted,
    Unknown,
}

/// Whether the wanted times of the CronJob are known. Until they are, `accounted` stands still.
fn can_account(cx: &PhaseContext<'_, '_>) -> bool {
    let plan = &cx.inputs.plan;
    cx.inputs.base.needs_every_time() && plan.pending_runs().is_ok() && plan.errors().next().is_none()
}

/// Takes in the scheduled times between `accounted` and the status. Call it before the reconcile starts or skips any run.
pub(super) fn account_for_gap(cx: &mut PhaseContext<'_, '_>) {
    let Some(owed) = owed_of(cx).filter(|_| can_account(cx)) else { return };
    let Some(accounted) = owed.accounted else { return pass_over_stranded_backlog(cx) };
    if let Some(through) = passed_through(cx).filter(|through| *through > accounted) {
        settle_gap(cx, &owed, through.min(cx.inputs.now + CLOCKS_DIFFER_BY));
        cx.drafts.memory.runs.journal.edit_owed_lazily(|owed| owed.accounted = Some(through));
    }
    if cx.inputs.role(cx.drafts.memory) != Role::Runs {
        give_up_unseen_jobs(cx);
    }
}

/// Records that the reconcile has dealt with all times that the schedule has passed.
pub(super) fn advance_accounted(cx: &mut PhaseContext<'_, '_>) {
    let base = &cx.inputs.base;
    if !base.needs_every_time() && base.policy().errors.is_empty() {
        // If it gets the policy again, it owes nothing from before.
        return cx.drafts.memory.runs.journal.edit_owed(|owed| (owed.accounted, owed.first_due) = (None, None));
    }
    if !can_account(cx) {
        return;
    }
    let (through, now) = (passed_through(cx).or(base.creation_time), cx.inputs.now.trunc_subsecs(0));
    let first_due = cx.drafts.pending_runs(cx.inputs).and_then(|pending_runs| first_due(&pending_runs));
    cx.drafts.memory.runs.journal.edit_owed_lazily(|owed| {
        // The times that were skipped under a clock that was ahead are still to come.
        owed.accounted = owed.accounted.min(Some(now)).max(through);
        owed.first_due = first_due;
    });
}

fn first_due(pending_runs: &PendingRuns) -> Option<FirstDue> {
    let mut at = pending_runs.first_unrecorded()?;
    if pending_runs.exclusion(at).is_some() {
        at = pending_runs.nth_run_after(at, 0, &mut Budget::full())?;
    }
    let gap = pending_runs.times_after(at).next().map(|next| next - at);
    let gap_s = gap.and_then(|gap| u32::try_from(gap.num_seconds()).ok()).unwrap_or(u32::MAX);
    Some(FirstDue { at: at.trunc_subsecs(0), gap_s })
}

/// A history without `accounted` may be from a release that never started a backlog once `not-after` had passed. Such
/// runs can be months old, so they do not start now either.
fn pass_over_stranded_backlog(cx: &mut PhaseContext<'_, '_>) {
    let Some(pending_runs) = cx.drafts.valid_pending_runs(cx.inputs) else { return };
    if cx.drafts.memory.runs.journal.is_stored()
        && let Some(newest) = pending_runs.newest()
        && pending_runs.exclusion(newest) == Some(Reason::NotAfter)
    {
        skip_through(cx, &pending_runs, newest);
    }
}

/// Gives each wanted time after `accounted` and up to `through` the state that its outcome implies.
fn settle_gap(cx: &mut PhaseContext<'_, '_>, owed: &Owed, through: WallTime) {
    let Ok(pending_runs) = cx.inputs.plan.pending_runs() else { return };
    let jobs = scheduled_jobs(cx);
    let PassedTimes { listed: mut times, unlisted } =
        cx.inputs.plan.unaccounted(owed, cx.drafts.memory.schedule.cutoff(), through);
    // Another controller can have started a time from before an edit, or one of another time zone.
    if let Some(last_run) = cx.drafts.status.last_schedule_time()
        && Some(last_run) > owed.accounted
        && last_run <= through
        && pending_runs.exclusion(last_run).is_none()
    {
        times.retain(|at| unix_minutes(*at) != unix_minutes(last_run));
        times.insert(times.partition_point(|at| *at < last_run), last_run);
    }
    remember_exclusions(cx, pending_runs, owed, through, &jobs);

    let outcomes = Vec::from_iter(times.iter().map(|at| (*at, outcome_of(cx, owed, &jobs, *at))));
    let with = |wanted: Outcome| Vec::from_iter(outcomes.iter().filter(|(_, it)| *it == wanted).map(|(at, _)| *at));
    let (mut unknown, mut started) = (with(Outcome::Unknown), with(Outcome::Started));
    // The status proves that its last run has had a Job, which the caches may not show yet.
    if let Some(last_run) = unknown.pop_if(|at| Some(*at) == cx.drafts.status.last_schedule_time()) {
        if unknown.is_empty() && has_unexplained_success(cx, owed, last_run) {
            on_succeeded(cx, &RunKey::scheduled(last_run));
        } else {
            started.push(last_run);
        }
    }
    for at in with(Outcome::Succeeded) {
        on_succeeded(cx, &RunKey::scheduled(at));
    }
    owe_passed(cx, pending_runs, PassedTimes { listed: with(Outcome::Missed), unlisted });
    let mut unsettled = Unsettled::default();
    unsettled.add_unrecorded(unknown);
    make_outstanding(cx, &unsettled);

    let journal = &mut cx.drafts.memory.runs.journal;
    for at in with(Outcome::Failed) {
        edit_outstanding(cx.inputs, journal, |set| set.add([at], Loss::failed(RunKey::scheduled(at), cx.inputs.now)));
    }
    journal.edit_owed_lazily(|owed| started.into_iter().for_each(|at| owed.on_started(at)));
}

/// The CronJob's Jobs by their scheduled minutes.
fn scheduled_jobs(cx: &PhaseContext<'_, '_>) -> BTreeMap<i64, Arc<Job>> {
    let cached = cx.inputs.cache.children(&cx.inputs.base.uid).into_iter().filter(|job| cx.inputs.is_child(job));
    let with_minute = |job: Arc<Job>| Some((unix_minutes(job.run_of(&cx.inputs.base.key.name)?), job));
    cached.chain(cx.drafts.children.iter().cloned()).filter_map(with_minute).collect()
}

fn outcome_of(cx: &PhaseContext<'_, '_>, owed: &Owed, jobs: &BTreeMap<i64, Arc<Job>>, at: WallTime) -> Outcome {
    let (history, minute) = (cx.drafts.history(), unix_minutes(at));
    let job = jobs.get(&minute);
    let entry = history.scheduled().find(|run| unix_minutes(run.at) == minute);
    let has_succeeded =
        job.is_some_and(|job| job.succeeded) || entry.is_some_and(|run| run.result == JobResult::Succeeded);
    if has_succeeded {
        return Outcome::Succeeded;
    }
    if owed.completed.contains(at) || owed.time_in_minute_of(at).is_some() {
        return Outcome::Accounted;
    }
    if entry.is_some() || job.is_some_and(|job| job.finish.is_some()) {
        return Outcome::Failed;
    }
    let mut active = cx.drafts.status.active().iter().filter_map(|job| RunId::minute_in(&cx.inputs.base, &job.name));
    if job.is_some() || active.any(|time| unix_minutes(time) == minute) {
        return Outcome::Started;
    }
    match history.skipped_at(at) {
        Some(runs) if runs.cause.reason.is_exclusion() => Outcome::Accounted,
        Some(_) => Outcome::Missed,
        None if Some(at) > cx.drafts.status.last_schedule_time() => Outcome::Missed,
        None => Outcome::Unknown,
    }
}

/// Whether `status.lastSuccessfulTime` can only be the end of the run scheduled at `at`.
fn has_unexplained_success(cx: &PhaseContext<'_, '_>, owed: &Owed, at: WallTime) -> bool {
    let Some(success) = cx.drafts.status.last_successful_time().filter(|success| *success >= at) else { return false };
    let history = cx.drafts.history();
    let has_other_run = !owed.started.is_empty() || RunId::open_in(history).next().is_some();
    let job_ends = cx.inputs.cache.children(&cx.inputs.base.uid).into_iter().filter_map(|job| job.completion_time);
    let mut known_ends = job_ends.chain(history.finished().filter_map(FinishedRun::end));
    !has_other_run && known_ends.all(|end| end != success)
}

/// Remembers for the dependents which times of the gap a policy excludes, unless they have had a run all the same.
fn remember_exclusions(
    cx: &mut PhaseContext<'_, '_>,
    pending_runs: &PendingRuns,
    owed: &Owed,
    through: WallTime,
    jobs: &BTreeMap<i64, Arc<Job>>,
) {
    let Some(mut previous) = owed.accounted else { return };
    let mut excluded = owed.excluded.clone();
    let mut times = pending_runs.times_after(previous).take_while(|at| *at <= through);
    for at in times.by_ref().take(EXAMINED) {
        let may_have_run = Some(at) == cx.drafts.status.last_schedule_time()
            || !matches!(outcome_of(cx, owed, jobs, at), Outcome::Missed | Outcome::Unknown);
        if pending_runs.exclusion(at).is_some() && !may_have_run {
            excluded.add(at, at, Some(previous));
        }
        previous = at;
    }
    if times.next().is_some() {
        excluded.forget_through(through);
    }
    cx.drafts.memory.runs.journal.edit_owed_lazily(|owed| owed.excluded = excluded);
}

/// Makes the started times outstanding whose Jobs are gone without a result, once another controller has started a later
/// run. Only the controller that runs a CronJob looks such Jobs up.
fn give_up_unseen_jobs(cx: &mut PhaseContext<'_, '_>) {
    let mut doubtful = started_without_job(cx);
    doubtful.retain(|at| Some(*at) < cx.drafts.status.last_schedule_time());
    if doubtful.is_empty() {
        return;
    }
    let jobs = scheduled_jobs(cx);
    doubtful.retain(|at| !jobs.contains_key(&unix_minutes(*at)));
    cx.drafts.memory.runs.journal.edit_owed(|owed| doubtful.iter().for_each(|at| owed.remove(&(*at..=*at))));
    make_outstanding(cx, &Unsettled { doubtful, ..Unsettled::default() });
}

pub(super) fn make_outstanding(cx: &mut PhaseContext<'_, '_>, times: &Unsettled) {
    let journal = &mut cx.drafts.memory.runs.journal;
    edit_outstanding(cx.inputs, journal, |set| times.add_to(set, cx.inputs.now));
    if !times.doubtful.is_empty() {
        journal.edit_and_flush().mark_as_maybe_done(times.doubtful.iter().copied());
    }
}

/// If no reconcile has seen an edit of the schedule, makes a remainder of those times of the stored one that nothing else
/// accounts for. Call it before the actor takes in its first schedule.
pub(super) fn account_for_unseen_edit(cx: &mut PhaseContext<'_, '_>) {
    let (base, plan) = (&cx.inputs.base, &cx.inputs.plan);
    let Some(owed) = owed_of(cx).filter(|owed| owed.schedule != fingerprint(base)) else { return };
    let Some(due) = owed.first_due.filter(|_| base.needs_every_time() && base.policy().errors.is_empty()) else {
        return;
    };
    let edit = cx.inputs.edit.as_deref().filter(|edit| edit.is_of(base));
    let until = match edit.filter(|edit| edit.began_at(base, owed.schedule)) {
        // The watch has shown the old schedule, so its times after the last run are known.
        Some(edit) => base.status.last_schedule_time.map_or(WallTime::MIN_UTC, |last_run| last_run.min(edit.at)),
        None => cx.inputs.now,
    };
    let Some(whole) = due.remainder_until(until) else { return };

    // The new schedule applies to the times after this one.
    let cutoff = edit.map(|edit| edit.at).max(cx.drafts.memory.schedule.cutoff().map(|cutoff| cutoff.at));
    let jobs = scheduled_jobs(cx);
    let is_lost = |at: &WallTime| {
        let is_still_scheduled = Some(*at) > cutoff && plan.time_after(*at - TimeDelta::seconds(1)) == Some(*at);
        let is_excluded = plan.pending_runs().is_ok_and(|pending_runs| pending_runs.exclusion(*at).is_some());
        let has_run = matches!(outcome_of(cx, &owed, &jobs, *at), Outcome::Succeeded | Outcome::Started);
        !is_still_scheduled && !is_excluded && !has_run && !owed.completed.contains(*at)
    };
    let unlisted = if whole.count as usize > EXAMINED {
        Some(whole)
    } else {
        Remainder::of(&Vec::from_iter(due.times_until(until).filter(is_lost)))
    };
    make_outstanding(cx, &Unsettled { unlisted, ..Unsettled::default() });
    cx.drafts.memory.runs.journal.edit_owed(|owed| {
        (owed.first_due, owed.former_gap_s) = (None, owed.former_gap_s.max(due.gap_s));
    });
}
