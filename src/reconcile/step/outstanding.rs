//! Keeps the outstanding times in the run history up to date. Each change is written together with the outcome or the
//! request that causes it. `plan/outstanding.rs` decides which times are outstanding.

use chrono::TimeDelta;

use super::drafts::Drafts;
use super::inputs::Inputs;
use crate::model::{FinishedRun, JobResult, Loss, MAX_OUTSTANDING, Outstanding, Remainder, Role, WallTime};
use crate::plan::RunRequest;
use crate::reconcile::journal::Journal;

/// How many missed times one reconcile examines. The rest of a longer outage is not listed.
const MOST_MISSED: usize = 10 * MAX_OUTSTANDING;

fn edit(inputs: &Inputs<'_>, journal: &mut Journal, change: impl FnOnce(&mut Outstanding)) {
    let mut set = inputs.plan.outstanding_in(journal.history());
    change(&mut set);
    journal.set_outstanding(set);
}

/// Gives a history that stores no outstanding times those that it implies. Call it before outcomes are recorded, so
/// that Jobs from before the history began add none.
pub(super) fn begin_to_track(inputs: &Inputs<'_>, journal: &mut Journal) {
    if journal.history().log.outstanding.is_none() {
        edit(inputs, journal, |_| ());
    }
}

/// Takes in the outcome of `run`, which has just been added to the history or classified.
pub(super) fn on_run_ended(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>, run: &FinishedRun) {
    let is_ours = inputs.role(drafts.memory) == Role::Runs;
    let journal = &mut drafts.memory.runs.journal;
    let history = journal.history();
    if run.result == JobResult::Succeeded {
        let is_outstanding = history.log.outstanding.as_ref().is_some_and(|set| set.contains(run.at));
        if is_outstanding && inputs.base.is_for_its_time(run, history) {
            edit(inputs, journal, |set| set.remove(run.at));
        }
    } else if is_ours && inputs.base.is_lost_by(run, history) {
        edit(inputs, journal, |set| set.add([run.at], Loss::failed(run.key(), inputs.now)));
    }
}

/// The scheduled times that one reconcile has found to be missed.
pub(super) struct MissedTimes {
    listed: Vec<WallTime>,
    unlisted: Option<Remainder>,
}

impl MissedTimes {
    /// Examines the skipped `times`, oldest first, none of which is later than `last`.
    pub(super) fn find(
        mut times: impl Iterator<Item = WallTime>,
        last: WallTime,
        is_missed: impl Fn(WallTime) -> bool,
    ) -> Self {
        let listed: Vec<WallTime> = times.by_ref().take(MOST_MISSED).filter(|at| is_missed(*at)).collect();
        let (Some(&first), Some(next)) = (listed.first(), times.next()) else {
            return Self { listed, unlisted: None };
        };
        // Assume that the rest is as dense as what was examined.
        let spacing_s = ((next - first).num_seconds() / listed.len() as i64).max(1);
        let count = u32::try_from((last - next).num_seconds() / spacing_s + 1).unwrap_or(u32::MAX);
        Self { listed, unlisted: Some(Remainder { first: next, last: last.max(next), count }) }
    }

    pub(super) fn record(self, inputs: &Inputs<'_>, journal: &mut Journal) {
        let mut set = inputs.plan.outstanding_in(journal.history());
        inputs.base.add_missed(&mut set, self.listed, journal.history(), inputs.now);
        if let Some(unlisted) = self.unlisted {
            set.add_unlisted(unlisted, Loss::missed(unlisted.last, inputs.now));
        }
        journal.set_outstanding(set);
    }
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

/// Carries out a `request` of `dismiss`.
pub(super) fn dismiss(inputs: &Inputs<'_>, journal: &mut Journal, request: &RunRequest) {
    let Ok(pending_runs) = inputs.plan.pending_runs() else { return };
    if let Some(range) = request.resolved_range(pending_runs.zone()) {
        edit(inputs, journal, |set| set.dismiss(&range));
    }
}
