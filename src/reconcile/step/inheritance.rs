//! What a CronJob that has no history of its own takes over from an earlier one with its name: the *predecessor*, which
//! was deleted a few minutes ago, or of which this one is a restored copy.
//!
//! All that the predecessor owed or had yet to start becomes outstanding, so none of it starts by itself.

use std::sync::Arc;

use chrono::SubsecRound;

use super::gaps::make_outstanding;
use super::owed::{edit_outstanding, excluded_by_upstreams};
use super::phase::PhaseContext;
use super::requested::reject;
use crate::model::{History, Loss, Outstanding, Owed, RunRequestProgress, StoredHistory, WallTime};
use crate::plan::{CronJobObject, Plan, RunId, Unsettled};

/// Prepares the first history of a CronJob, so that its first write has all of this.
pub(super) fn begin_history(cx: &mut PhaseContext<'_, '_>) {
    if cx.drafts.memory.runs.journal.is_stored() || !cx.inputs.reads_history || cx.inputs.base.deleting {
        return;
    }
    if cx.drafts.history().log.inherited_since.is_none() {
        inherit(cx);
    }
    if cx.inputs.writes_history
        && matches!(cx.inputs.base.history, StoredHistory::Copied(_) | StoredHistory::Corrupt(_))
    {
        close_requests(cx);
    }
}

/// Closes the requests that came with a history that is not the CronJob's own.
fn close_requests(cx: &mut PhaseContext<'_, '_>) {
    let why = "the history annotation was copied or is unreadable, so it may have run already";
    for request in cx.inputs.base.open_requests() {
        if cx.drafts.history().progress(&request.id).is_none_or(|progress| !progress.done) {
            reject(cx.inputs, cx.drafts.memory, cx.outputs, &RunId::Manual(request.id.clone()), why);
        }
    }
}

fn inherit(cx: &mut PhaseContext<'_, '_>) {
    let base = &cx.inputs.base;
    let created = base.creation_time.unwrap_or(cx.inputs.now);
    // The schedule has the times after this one.
    let until = base.status.last_schedule_time.unwrap_or(created);
    // The API server's clock may be ahead of ours.
    let now = cx.inputs.now.max(created);
    let plan_of = |cronjob: &Arc<CronJobObject>| {
        Plan::of(cronjob.clone(), cx.inputs.plan.calendar().cloned(), cx.inputs.local, now)
    };
    if let Some(predecessor) = &cx.inputs.predecessor {
        let plan = plan_of(predecessor);
        let history = predecessor.history.get();
        let unsettled =
            without_excluded(cx, history, plan.unsettled(history, predecessor.status.last_schedule_time, until));
        let since = history.log.inherited_since.or(predecessor.creation_time).unwrap_or(created);
        take_over(cx, history, plan.outstanding(), unsettled, since);
    } else if let Some(history) = base.restored_history() {
        // The original may have gone on after the backup.
        let outstanding = cx.inputs.plan.outstanding_in(history);
        let mut unsettled = without_excluded(cx, history, plan_of(base).unsettled(history, Some(until), until));
        unsettled.doubtful.append(&mut unsettled.unstarted);
        unsettled.doubtful.extend(outstanding.times());
        // When the original was created is not stored. Its record is complete as far as its dependents can ask.
        take_over(cx, history, outstanding, unsettled, history.log.inherited_since.unwrap_or(WallTime::UNIX_EPOCH));
    }
}

/// Leaves out the times that an upstream excludes, unless the predecessor's `history` shows that they were started.
fn without_excluded(cx: &PhaseContext<'_, '_>, history: &History, mut unsettled: Unsettled) -> Unsettled {
    let accounted = history.log.owed.as_ref().and_then(|owed| owed.accounted);
    let unrecorded = unsettled.doubtful.iter().filter(|at| accounted.is_some_and(|accounted| **at > accounted));
    let excluded = excluded_by_upstreams(cx, &Vec::from_iter(unrecorded.chain(&unsettled.unstarted).copied()), None);
    unsettled.unstarted.retain(|at| !excluded.contains(at));
    unsettled.doubtful.retain(|at| !excluded.contains(at));
    unsettled
}

/// `history` is that of the predecessor, whose record began at `since`.
fn take_over(
    cx: &mut PhaseContext<'_, '_>,
    history: &History,
    outstanding: Outstanding,
    mut unsettled: Unsettled,
    since: WallTime,
) {
    cx.drafts.memory.runs.journal.edit_lazily().log.past.clone_from(&history.log.past);
    let doubtful_entries = history.finished().filter(|run| run.may_have_done_work() || run.has_unseen_end());
    unsettled.doubtful.extend(doubtful_entries.map(|run| run.at).filter(|at| outstanding.contains(*at)));
    if let Some(&(first, last)) = history.log.may_be_done.as_deref() {
        unsettled.doubtful.extend(outstanding.times_within(first..=last));
    }
    if let Some(last_loss) = outstanding.last_loss() {
        let loss = Loss { time: cx.inputs.now.trunc_subsecs(0), ..last_loss.clone() };
        let inherited = Outstanding::new(outstanding.listed().clone(), outstanding.remainder(), loss);
        edit_outstanding(cx.inputs, &mut cx.drafts.memory.runs.journal, |set| *set = inherited);
    }
    make_outstanding(cx, &unsettled);

    let with_variables = Vec::from_iter(history.scheduling.requests.iter().filter_map(|it| variables_of(cx, it)));
    let owed = cx.inputs.plan.owed_in(cx.drafts.history());
    let own = cx.drafts.memory.runs.journal.edit_and_flush();
    own.scheduling.requests.extend(with_variables);
    own.log.inherited_since = Some(since);
    // Its dependents have to know which of the earlier times have succeeded or were skipped.
    if let (Some(first), Some(earlier)) = (owed, &history.log.owed) {
        let Owed { succeeded_through, ref excluded, former_gap_s, .. } = **earlier;
        let mut owed = Owed { succeeded_through, excluded: excluded.clone(), former_gap_s, ..Owed::clone(&first) };
        // No skip was recorded between the two.
        if let Some(created) = cx.inputs.base.creation_time {
            owed.excluded.forget_through(created);
        }
        own.log.owed = Some(Arc::new(owed));
    }
}

/// What has to stay of the predecessor's backfill with this `progress`, so that none of its outstanding times is repeated
/// without its variables.
fn variables_of(cx: &PhaseContext<'_, '_>, progress: &RunRequestProgress) -> Option<RunRequestProgress> {
    let base = &cx.inputs.base;
    let runs_again = base.history == StoredHistory::Missing && base.open_requests().any(|it| it.id == progress.id);
    let first = progress.variables_from.filter(|_| !runs_again)?;
    let end_of_range = progress.open.as_ref().and_then(|open| open.range).map(|(_, last)| last);
    let last = end_of_range.or(progress.through)?;
    let outstanding = cx.drafts.history().log.outstanding.as_ref()?;
    outstanding.times_within(first..=last).next()?;
    let (id, hash, variables_from) = (progress.id.clone(), progress.hash, Some(first));
    Some(RunRequestProgress {
        id,
        hash,
        is_backfill: true,
        through: Some(last),
        variables_from,
        done: true,
        ..Default::default()
    })
}
