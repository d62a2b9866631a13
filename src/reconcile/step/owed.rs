//! Keeps the owed times in the run history. A time is *wanted* if a backfill asks for it, or if the CronJob has
//! `missed-runs: all`.
//!
//! The debt is stored first, and removed only on proof. A wanted time is owed from the moment at which it is started or
//! passed over. Only a success, a dismissal, or a user who calls off its backfill ends that. It is outstanding as soon as
//! it has no first run that is active or still to start, whatever the reason.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use chrono::TimeDelta;

use super::children::own_run;
use super::inputs::Inputs;
use super::outcomes::scheduled_time;
use super::phase::PhaseContext;
use crate::model::{
    ALL_TIME, FinishedRun, HISTORY_ANNOTATION, JobResult, Loss, MAX_SERIES, Outstanding, Owed, Reason, Role, RunKey,
    SkippedRuns, TimeSet, UnreadableField, WallTime, later_of, minute_of, unix_minutes,
};
use crate::plan::{PassedTimes, PendingRuns, Plan, Prospect, RequestKind, RunId, RunRequest, fingerprint};
use crate::reconcile::journal::Journal;

/// How many owed times are examined for [`Owed::former_gap_s`], from the newest one back.
const GAPS_EXAMINED: usize = 200;

pub(super) fn edit_outstanding(inputs: &Inputs<'_>, journal: &mut Journal, change: impl FnOnce(&mut Outstanding)) {
    let mut set = inputs.plan.outstanding_in(journal.history());
    change(&mut set);
    journal.set_outstanding(set);
}

pub(super) fn owed_of(cx: &PhaseContext<'_, '_>) -> Option<Arc<Owed>> {
    cx.drafts.history().log.owed.clone()
}

/// Whether the scheduled times of the CronJob are wanted.
fn wants_every_time(cx: &PhaseContext<'_, '_>) -> bool {
    cx.inputs.base.needs_every_time() && cx.drafts.history().log.owed.is_some()
}

/// Gives a history that stores no owed times those that it implies. Call it before outcomes are recorded, so that Jobs
/// from before the history began add none.
pub(super) fn begin_to_track(cx: &mut PhaseContext<'_, '_>) {
    let journal = &mut cx.drafts.memory.runs.journal;
    if journal.history().log.outstanding.is_none() {
        edit_outstanding(cx.inputs, journal, |_| ());
    }
    if journal.history().log.owed.is_none() {
        let owed = cx.inputs.plan.owed_in(journal.history());
        if owed.is_some() {
            journal.edit_lazily().log.owed = owed;
        }
    }
    if cx.inputs.plan.pending_runs().is_ok() && cx.inputs.base.policy().errors.is_empty() {
        journal.edit_owed(|owed| owed.on_pause(cx.inputs.plan.pause_until(), cx.inputs.now));
    }
}

/// Replaces a field of the stored history that could not be decoded.
pub(super) fn report_unreadable_field(cx: &mut PhaseContext<'_, '_>) {
    let Some(field) = cx.drafts.history().log.unreadable_field else { return };
    cx.drafts.memory.runs.journal.edit_and_flush().log.unreadable_field = None;
    let (name, effect) = match field {
        UnreadableField::Outstanding => ("outstanding", "Times that it had may be missing or no longer listed"),
        UnreadableField::Owed => ("owed", "The times of the active Jobs are owed again"),
    };
    let message = format!("Replaced the unreadable field {name} of the annotation {HISTORY_ANNOTATION}. {effect}");
    cx.outputs.warn("HistoryReset", message, None);
}

/// Takes in that the scheduled run `at` has or had a Job.
pub(super) fn on_started(cx: &mut PhaseContext<'_, '_>, at: WallTime) {
    if wants_every_time(cx) {
        cx.drafts.memory.runs.journal.edit_owed(|owed| owed.on_started(at));
    }
}

/// Takes in the active Jobs whose start the history lacks, such as those of an earlier release.
pub(super) fn owe_active_jobs(cx: &mut PhaseContext<'_, '_>) {
    let Some(owed) = owed_of(cx).filter(|_| wants_every_time(cx)) else { return };
    let mut times = Vec::new();
    for entry in cx.drafts.status.active().iter() {
        if cx.drafts.children.iter().all(|job| job.uid != entry.uid) {
            times.extend(scheduled_time(cx.inputs, cx.drafts, entry));
        }
    }
    for job in cx.drafts.children.iter().filter(|job| job.finish.is_none()) {
        times.extend(own_run(cx.inputs, cx.drafts.memory, job));
    }
    for at in times.into_iter().filter(|at| !owed.has_reached(*at)) {
        on_started(cx, at);
    }
}

/// Takes in that the pending times after `since` and up to `until` get no scheduled run.
pub(super) fn pass_over(
    cx: &mut PhaseContext<'_, '_>,
    pending_runs: &PendingRuns,
    since: Option<WallTime>,
    until: WallTime,
) {
    let Some(owed) = owed_of(cx).filter(|_| wants_every_time(cx)) else { return };
    let mut times = pending_runs.passed_times(since, until, owed.paused_since());
    // An upstream skips a run only when it is about to start.
    let is_excluded = |at| cx.drafts.memory.runs.blocked_by(at).is_some_and(|cause| cause.reason.is_exclusion());
    times.listed.retain(|at| !owed.completed.contains(*at) && !is_excluded(*at));
    owe_passed(cx, pending_runs, times);
}

/// Makes the `times` owed that have got no scheduled run, unless an upstream excludes them. They belong to the schedule of
/// `pending_runs`, which an edit may have replaced.
pub(super) fn owe_passed(cx: &mut PhaseContext<'_, '_>, pending_runs: &PendingRuns, times: PassedTimes) {
    let plan = cx.inputs.plan.with_schedule_of(pending_runs);
    let passed_on = excluded_by_upstreams_in(cx, &plan, &times.listed, None);
    let journal = &mut cx.drafts.memory.runs.journal;
    journal.edit_owed(|owed| {
        owed.passed.add(times.listed.into_iter().filter(|at| !passed_on.contains(at)));
        // The entries of these times have another reason, so the dependents have to look further up the chain.
        // After an edit, they ask for times of the new schedule, which can lie anywhere before the next old one.
        if let Some(&last) = passed_on.last() {
            let next = pending_runs.times_after(last).next();
            owed.excluded.forget_through(next.map_or(last, |next| next - TimeDelta::seconds(1)));
        }
    });
    if let Some(unlisted) = times.unlisted {
        let loss = Loss::missed(RunKey::scheduled(unlisted.last), cx.inputs.now);
        edit_outstanding(cx.inputs, journal, |set| set.add_unlisted(unlisted, loss));
    }
}

/// Those of `times` whose inputs an upstream excludes. `request` is the kind of their request, if they have one.
pub(super) fn excluded_by_upstreams(
    cx: &PhaseContext<'_, '_>,
    times: &[WallTime],
    request: Option<RequestKind>,
) -> BTreeSet<WallTime> {
    excluded_by_upstreams_in(cx, &cx.inputs.plan, times, request)
}

/// Like [`excluded_by_upstreams`], with the windows that the `times` have in `plan`.
fn excluded_by_upstreams_in(
    cx: &PhaseContext<'_, '_>,
    plan: &Plan,
    times: &[WallTime],
    request: Option<RequestKind>,
) -> BTreeSet<WallTime> {
    match &cx.drafts.coordinator {
        Some(coordinator) if !times.is_empty() => coordinator.excluded_by_upstreams(plan, times, request),
        _ => BTreeSet::new(),
    }
}

/// Remembers the skipped `runs` for the dependents, if a policy has skipped them. `previous` is the scheduled time
/// before them.
pub(super) fn on_skipped(cx: &mut PhaseContext<'_, '_>, runs: &SkippedRuns, previous: Option<WallTime>) {
    remember_lacking_upstream(cx, runs);
    cx.drafts.memory.runs.journal.edit_owed(|owed| {
        if runs.at_least || runs.cause.reason == Reason::Failures {
            // Such a range can have both excluded and owed times.
            owed.excluded.forget_through(runs.last);
        } else if runs.cause.reason.is_exclusion() {
            let last_owed = owed.paused_since().filter(|_| runs.cause.reason == Reason::Paused);
            let first = later_of(runs.first, last_owed.map(|at| at + TimeDelta::seconds(1)));
            if first <= runs.last {
                owed.excluded.add(first, runs.last, previous.filter(|_| first == runs.first));
            }
        }
    });
}

/// Remembers how far apart the owed times were under the schedule of `old`, which an edit has replaced.
pub(super) fn on_schedule_replaced(cx: &mut PhaseContext<'_, '_>, old: &PendingRuns) {
    let Some(owed) = owed_of(cx) else { return };
    let mut times = BTreeSet::from_iter(owed.times_within(ALL_TIME));
    times.extend(cx.inputs.plan.outstanding_in(cx.drafts.history()).times());
    times.extend(cx.drafts.memory.schedule.cutoff().and_then(|cutoff| cutoff.pending));
    let gap_s = |at: &WallTime| u32::try_from(old.longest_gap_around(*at)?.num_seconds()).ok();
    if let Some(longest_s) = times.iter().rev().take(GAPS_EXAMINED).filter_map(gap_s).max() {
        cx.drafts.memory.runs.journal.edit_owed(|owed| owed.former_gap_s = owed.former_gap_s.max(longest_s));
    }
}

/// Whether the time of `run` is owed because of that run. Ask before its end is recorded. `is_new` says that this is
/// the first report of that end, and that the Job is not older than the history.
pub(super) fn is_owed_by(cx: &PhaseContext<'_, '_>, run: &FinishedRun, is_new: bool) -> bool {
    let history = cx.drafts.history();
    let Some(id) = &run.request else {
        let Some(owed) = &history.log.owed else { return false };
        let has_unstored_start = is_new
            && !owed.has_reached(run.at)
            && cx.inputs.base.needs_every_time()
            && cx.inputs.role(cx.drafts.memory) != Role::Observes;
        return has_unstored_start || owed.time_in_minute_of(run.at).is_some();
    };
    let is_owed = match history.progress(id).filter(|progress| progress.active.contains(&run.at)) {
        Some(progress) => progress.owed_times().any(|at| at == run.at),
        None => is_new && cx.inputs.base.is_for_its_time(run, history),
    };
    is_owed && !is_called_off(cx, id, run)
}

/// Whether a user has deleted the unfinished Job of `run` after cancelling its request `id`. Only the leader that saw the
/// Job running can tell that from a deletion by the controller.
fn is_called_off(cx: &PhaseContext<'_, '_>, id: &Arc<str>, run: &FinishedRun) -> bool {
    let backfill = RunId::Backfill(id.clone(), run.at);
    run.result == JobResult::Unknown
        && cx.inputs.request_of(&backfill).is_some_and(|request| request.is_cancelled)
        && cx.drafts.memory.writes.has_seen_running(&backfill)
}

/// Takes in that `run` has ended without a success, while its time was owed.
pub(super) fn on_failed(cx: &mut PhaseContext<'_, '_>, run: &FinishedRun) {
    let journal = &mut cx.drafts.memory.runs.journal;
    let mut at = run.at;
    if run.request.is_none() {
        journal.edit_owed(|owed| {
            at = owed.time_in_minute_of(at).unwrap_or(at);
            owed.remove(&minute_of(at));
        });
    }
    journal.edit_past(|past| past.forget(&TimeSet::from_iter([at])));
    edit_outstanding(cx.inputs, journal, |set| set.add([at], Loss::failed(run.key(), cx.inputs.now)));
}

/// Takes in that `run`, which is scheduled or part of a backfill, has succeeded.
pub(super) fn on_succeeded(cx: &mut PhaseContext<'_, '_>, run: &RunKey) {
    let (at, history) = (run.at, cx.drafts.history());
    let accounted = history.log.owed.as_ref().and_then(|owed| owed.accounted);
    let is_pending = Some(at) > accounted.or(passed_through(cx));
    let is_outstanding = history.log.outstanding.as_ref().is_some_and(|set| set.contains(at));
    let is_wanted = history.log.owed.is_some() || run.request.is_some() || is_outstanding;
    let journal = &mut cx.drafts.memory.runs.journal;
    if is_outstanding {
        edit_outstanding(cx.inputs, journal, |set| set.remove(at));
    }
    if is_wanted {
        journal.edit_past(|past| past.on_succeeded(at));
    }
    journal.settle_backfills(|time| time == at);
    journal.edit_owed(|owed| {
        owed.remove(&minute_of(at));
        owed.succeeded_through = owed.succeeded_through.max(Some(at));
        if is_pending {
            owed.completed.add([at]);
            owed.completed.take_excess(MAX_SERIES);
        }
    });
}

/// The newest time that the schedule has started or passed over.
pub(super) fn passed_through(cx: &PhaseContext<'_, '_>) -> Option<WallTime> {
    cx.drafts.status.last_schedule_time().max(cx.drafts.history().skipped_through(cx.inputs.now))
}

/// The owed times whose scheduled runs have started, and whose Jobs are neither cached nor listed in the status.
pub(super) fn started_without_job(cx: &PhaseContext<'_, '_>) -> Vec<WallTime> {
    let Some(owed) = owed_of(cx).filter(|owed| !owed.started.is_empty()) else { return Vec::new() };
    let listed = cx.drafts.status.active().iter().filter_map(|entry| RunId::minute_in(&cx.inputs.base, &entry.name));
    let cached = cx.drafts.children.iter().filter_map(|job| job.scheduled_time);
    let with_job = BTreeSet::from_iter(listed.chain(cached).map(unix_minutes));
    let is_recorded = |at: &WallTime| Some(*at) <= cx.drafts.status.last_schedule_time();
    owed.started.times().filter(|at| is_recorded(at) && !with_job.contains(&unix_minutes(*at))).collect()
}

/// Makes the times outstanding that were passed over and that nothing is going to run. Call it once the reconcile has
/// decided, so that it is in the same write.
pub(super) fn review_owed(cx: &mut PhaseContext<'_, '_>) {
    let Some(owed) = owed_of(cx) else { return };
    let (mut kept, mut missed) = (Owed::clone(&owed), Vec::new());
    if !owed.passed.is_empty() {
        let prospects = cx.inputs.plan.prospects(cx.drafts.history());
        let unfinished =
            cx.drafts.children.iter().filter(|job| job.finish.is_none()).filter_map(|job| job.scheduled_time);
        let may_have_job = BTreeSet::from_iter(unfinished.chain(cx.drafts.memory.runs.lookups()).map(unix_minutes));
        let will_run = |at: &WallTime| may_have_job.contains(&unix_minutes(*at)) || prospects.is_backfilled(*at);
        let covered: Vec<WallTime>;
        (covered, missed) = owed.passed.times().partition(will_run);
        kept.passed = covered.into_iter().collect();
    }
    missed.extend(kept.passed.take_excess(MAX_SERIES));
    missed.extend(kept.started.take_excess(MAX_SERIES));
    let through = passed_through(cx);
    if let Some(through) = owed.accounted.or(through) {
        kept.completed.remove(&(WallTime::MIN_UTC..=through));
    }

    let journal = &mut cx.drafts.memory.runs.journal;
    if let Some(&last) = missed.iter().max() {
        edit_outstanding(cx.inputs, journal, |set| {
            set.add(missed, Loss::missed(RunKey::scheduled(last), cx.inputs.now))
        });
    }
    let has_debts = !kept.started.is_empty() || !kept.passed.is_empty();
    let kept_by_edit = cx.drafts.memory.schedule.cutoff().and_then(|cutoff| cutoff.pending);
    if !has_debts && kept_by_edit <= through && cx.inputs.plan.outstanding_in(journal.history()).is_empty() {
        kept.former_gap_s = 0;
    }
    // While an annotation is invalid, neither the policy nor an edit of the schedule counts.
    let is_valid = cx.inputs.base.policy().errors.is_empty();
    if is_valid {
        kept.schedule = fingerprint(&cx.inputs.base);
    }
    if is_valid && !cx.inputs.base.needs_every_time() && !has_debts {
        journal.edit_and_flush().log.owed = None;
    } else {
        journal.edit_owed(|owed| *owed = kept);
    }
}

/// Takes in that the backfill `id` starts no run for the time `at`, because `upstream` has lost one of its inputs.
pub(super) fn on_backfill_passed_over(
    cx: &mut PhaseContext<'_, '_>,
    id: &Arc<str>,
    at: WallTime,
    upstream: Option<&Arc<str>>,
) {
    let loss = Loss::missed(RunKey { at, request: Some(id.clone()), job_name: None }, cx.inputs.now);
    let journal = &mut cx.drafts.memory.runs.journal;
    edit_outstanding(cx.inputs, journal, |set| set.add([at], loss));
    if let Some(upstream) = upstream {
        journal.edit_past(|past| past.on_lost_input(upstream, TimeSet::from_iter([at])));
    }
    // It gets no entry, which would keep the schedule from starting earlier times.
    journal.edit_lazily().log.days.count_misses(at, at, 1);
}

/// Remembers the upstream for which the skipped `runs` have waited, so that it outlasts their entry.
fn remember_lacking_upstream(cx: &mut PhaseContext<'_, '_>, runs: &SkippedRuns) {
    let (Some(owed), Some(upstream), Reason::Dependency) = (owed_of(cx), runs.cause.upstream(), runs.cause.reason)
    else {
        return;
    };
    let times = TimeSet::from_iter(owed.passed.times_within(runs.first..=runs.last));
    cx.drafts.memory.runs.journal.edit_past(|past| past.on_lost_input(upstream, times));
}

/// The time that a `request` of `backfill --failed` starts next. `through` is the last one that it has started.
pub(super) fn next_repetition(
    inputs: &Inputs<'_>,
    journal: &Journal,
    request: &RunRequest,
    through: Option<WallTime>,
) -> Option<WallTime> {
    let (from, to) = request.resolved_range(inputs.plan.pending_runs().ok()?.zone())?.into_inner();
    let from = through.map_or(from, |through| from.max(through + TimeDelta::seconds(1)));
    let (set, prospects) = (inputs.plan.outstanding_in(journal.history()), inputs.plan.prospects(journal.history()));
    set.times_within(from..=to).find(|at| prospects.needs_repetition(*at))
}

/// Ends the debt of the outstanding times in `range`, even if a run for them is active.
pub(super) fn dismiss(inputs: &Inputs<'_>, journal: &mut Journal, range: &RangeInclusive<WallTime>) {
    let set = inputs.plan.outstanding_in(journal.history());
    let is_dismissed = |at: WallTime| range.contains(&at) && set.contains(at);
    for request in inputs.base.policy().requests.iter().filter(|request| request.kind == RequestKind::Failed) {
        let prospects = inputs.plan.prospects(journal.history());
        let is_called_off = |at: &WallTime| prospects.of(*at) == Some(Prospect::Repetition(request.id.clone()));
        let count = set.times_within(range.clone()).filter(is_called_off).count() as u32;
        if count > 0 {
            let progress = journal.edit_and_flush().progress_mut(&request.id);
            (progress.hash, progress.left_out) = (request.hash, progress.left_out.saturating_add(count));
        }
    }
    journal.settle_backfills(is_dismissed);
    journal.edit_owed(|owed| {
        for at in Vec::from_iter(owed.times_within(range.clone()).filter(|at| is_dismissed(*at))) {
            owed.remove(&(at..=at));
        }
    });
    edit_outstanding(inputs, journal, |set| set.dismiss(range));
    journal.edit_past(|past| past.on_dismissed(set.times_within(range.clone()).collect()));
}
