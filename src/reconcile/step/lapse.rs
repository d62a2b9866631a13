//! Keeps track of adoptions that have stopped working (see [`Lapse`]), so that the monitor can report them.
//!
//! The run history notes that a CronJob is adopted, and since when it has had a lapse. An installation that only
//! observes cannot know whether another one runs an adopted CronJob. Its note of the lapse is therefore also a
//! question, which an installation that runs the CronJob answers by clearing it.

use chrono::{SubsecRound, TimeDelta};

use super::drafts::Drafts;
use super::inputs::Inputs;
use super::phase::PhaseContext;
use super::problems::report_problems;
use crate::model::{Adoption, Lapse, Role, WallTime};
use crate::reconcile::journal::Journal;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::CronJobValidity;

/// How much later than a lapse a time must be to show that another installation is at work. The clock of the previous
/// leader may have been ahead.
const CLOCK_SKEW: TimeDelta = TimeDelta::seconds(30);

/// What an installation that only observes knows about the controller of an adopted CronJob.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::reconcile) enum Attendance {
    #[default]
    Unknown,
    /// The history notes a lapse, and no other installation has answered.
    Questioned,
    ByAnother,
}

/// Looks for signs that another installation runs the CronJob. Call it before the role is acted on.
pub(super) fn check_attendance(inputs: &Inputs<'_>, memory: &mut Memory) {
    if inputs.base.adoption != Adoption::Marked || inputs.role(memory) == Role::Runs {
        memory.attendance = Attendance::Unknown;
        return;
    }
    let is_answered =
        memory.history().scheduling.lapsed.is_some_and(|since| has_been_run_after(inputs, &memory.runs.journal, since));
    match memory.attendance {
        Attendance::Unknown => {
            // The stored lapse is an earlier one, which a release has ended.
            if is_answered {
                memory.runs.journal.edit_lazily().scheduling.lapsed = None;
            }
            memory.attendance = Attendance::Questioned;
        }
        Attendance::Questioned if is_answered => memory.attendance = Attendance::ByAnother,
        Attendance::Questioned | Attendance::ByAnother => {}
    }
}

/// A controller with `--run-history=false` does not answer, so a run that has started counts too. A time in the future shows nothing.
fn has_been_run_after(inputs: &Inputs<'_>, journal: &Journal, since: WallTime) -> bool {
    let mut signs = journal.history().scheduling.adopted.into_iter().chain(inputs.base.status.last_schedule_time);
    signs.any(|time| since + CLOCK_SKEW <= time && time <= inputs.now + CLOCK_SKEW * 2)
}

/// Prepares the reconcile of a CronJob whose runs no controller starts. The monitor sees it only once the lapse has
/// lasted, so that neither a brief lapse nor another installation's CronJob changes an incident.
/// Returns whether it has.
pub(super) fn report_unattended(cx: &mut PhaseContext<'_, '_>) -> bool {
    report_problems(cx);
    cx.drafts.memory.runs.forget_open();
    cx.outputs.validity = CronJobValidity::Valid;
    cx.drafts.status.load_active(cx.inputs.base.status.active.clone(), false);
    let announced_at = note_lapse(cx.inputs, &mut cx.drafts.memory.runs.journal) + Lapse::ANNOUNCED_AFTER;
    if cx.inputs.now < announced_at {
        cx.outputs.requeue_by(Some(announced_at));
    }
    cx.inputs.now >= announced_at
}

/// Returns when the lapse began, and stores that if it is new.
fn note_lapse(inputs: &Inputs<'_>, journal: &mut Journal) -> WallTime {
    if let Some(since) = journal.history().scheduling.lapsed.filter(|since| *since <= inputs.now + CLOCK_SKEW) {
        return since;
    }
    let since = inputs.now.trunc_subsecs(0);
    journal.edit_and_flush().scheduling.lapsed = Some(since);
    since
}

/// Updates [`SchedulingState::adopted`](crate::model::SchedulingState::adopted) and the lapse, at the end of the
/// decision.
pub(super) fn store_adoption(inputs: &Inputs<'_>, drafts: &mut Drafts<'_>) {
    let adopted = match inputs.role(drafts.memory) {
        Role::Runs => adopted_through(inputs, drafts),
        Role::Observes if inputs.base.half_adoption(drafts.history()).is_some() => {
            note_lapse(inputs, &mut drafts.memory.runs.journal);
            return;
        }
        // A CronJob that keeps the label may get policies later.
        Role::Observes => drafts.history().scheduling.adopted.filter(|_| inputs.base.adoption == Adoption::LabelOnly),
        Role::Unattended | Role::Ignores => return,
    };
    let journal = &mut drafts.memory.runs.journal;
    let has_ended = adopted.is_none() && journal.history().scheduling.adopted.is_some();
    if has_ended || journal.history().scheduling.lapsed.is_some() {
        journal.edit_and_flush().scheduling.lapsed = None;
    }
    if journal.history().scheduling.adopted != adopted {
        journal.edit_lazily().scheduling.adopted = adopted;
    }
}

/// The new value of `adopted` for a CronJob that this controller runs.
fn adopted_through(inputs: &Inputs<'_>, drafts: &Drafts<'_>) -> Option<WallTime> {
    // With a real deadline of 0, a release leaves the same fields as a lost label.
    if !inputs.is_beside_built_in() || inputs.base.spec.starting_deadline_s == Some(0) {
        return None;
    }
    let answer = drafts.history().scheduling.lapsed.map(|since| since + CLOCK_SKEW);
    let unconfirmed_run = drafts.memory.runs.lookups().next();
    let newest_run = drafts.status.last_schedule_time().max(unconfirmed_run).or(inputs.base.creation_time);
    drafts.history().scheduling.adopted.max(newest_run).max(answer).map(|time| time.trunc_subsecs(0))
}
