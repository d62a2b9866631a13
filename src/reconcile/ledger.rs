//! [`RunLedger`], the state of each run of one CronJob. A run is one scheduled time, whether or not it gets a Job.
//!
//! A reconcile passes what it learns about a run as an [`Observation`] to [`RunLedger::apply`], which is the only way
//! to change a run. Events, metrics, logs and the run history derive from the [`Transition`] that it returns. Without
//! policy annotations, the stored outcomes never decide whether a run starts.

use super::journal::Journal;
use crate::model::{Blocked, FinishedRun, Reason, RunRecord, SkipCause, SkippedRuns, WallTime, unix_minutes};
use crate::plan::RunRequest;

/// A new leader emits `MissSchedule` again for this many minutes before the failover, because the previous leader may
/// not have sent it. The event has the same name, so it is stored once.
const REPORTED_WITHIN_MIN: i64 = 30;

/// Identifies a scheduled run, as the name of its Job does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Minute(i64);

impl Minute {
    fn of(at: WallTime) -> Self {
        Self(unix_minutes(at))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum RunState {
    Pending,
    /// The run is waiting, and can still start.
    Blocked(SkipCause),
    Active,
    /// The run has or had a Job, which is not known to be running.
    Finished,
    Skipped,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Run {
    /// The scheduled time.
    at: WallTime,
    state: RunState,
    /// The run may have a Job that is not in the cache. No other run starts before a GET has checked that.
    needs_lookup: bool,
    /// `status.lastScheduleTime` on the API server covers the run.
    persisted: bool,
    /// The events that were emitted: one bit for each [`Reason`], and [`MANY_MISSED`].
    emitted: u32,
}

const MANY_MISSED: u32 = 1 << 31;

/// Something that a reconcile has learned about one run. "It" in the variants is that run.
#[derive(Clone, Debug)]
pub(super) enum Observation {
    /// Its Job may exist: the create request got no response, or the previous leader may have sent one.
    Unconfirmed,
    /// The GET for its Job is done.
    LookedUp,
    /// The GET found its Job. This makes all other lookups unnecessary: where runs must not overlap, the earlier ones
    /// have ended.
    Found,
    /// It is the newest of more than 100 pending runs.
    ManyMissed,
    /// It cannot start yet.
    Blocked(SkipCause),
    /// It has a starting deadline, and has deleted an active Job under Replace.
    Replacing,
    /// It has, or had, a Job.
    Started { running: bool },
    /// Its Job has ended. `is_reportable` is false for a Job that ended before the run history began.
    Ended { run: FinishedRun, is_reportable: bool },
    /// It is the last of `runs`, which were skipped. `previous` is the scheduled time before them.
    Skipped { runs: SkippedRuns, previous: Option<WallTime> },
    /// It was recorded as skipped and has a Job after all. `rest` is what remains of its range.
    NotSkipped { rest: Vec<SkippedRuns> },
    /// It was skipped by policy. No run up to it starts, even if the policy is removed.
    Closed,
    /// It belongs to a run request (a manual run or a backfill), and has a Job.
    RequestStarted { request: RunRequest, is_last: bool },
    /// It belongs to a backfill, and gets no Job because of an upstream.
    RequestLeftOut(RunRequest),
    /// The run request starts no further run.
    RequestClosed(RunRequest),
    /// It is the newest pending run, and its starting deadline has passed.
    Expired,
    /// `status.lastScheduleTime` on the API server covers it.
    Persisted,
    /// The API server may have lost the status that covered it.
    Unpersisted,
    /// It started under a clock that was ahead, and a user has reset the status to let runs start again.
    Revoked,
}

/// A change that is reported to users, once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Transition {
    ManyMissed,
    Blocked(Reason),
    Expired,
    /// The run has its final outcome.
    Final(RunRecord),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RunLedger {
    /// The last started run and the runs whose outcome is still open, oldest first.
    open: Vec<Run>,
    /// The previous leader counted the missed runs up to this one.
    counted_through: Minute,
    /// Runs up to this one need no `MissSchedule`.
    reported_through: Minute,
    /// The run history, which holds the final outcomes.
    pub(super) journal: Journal,
}

impl Run {
    fn id(&self) -> Minute {
        Minute::of(self.at)
    }

    fn has_started(&self) -> bool {
        matches!(self.state, RunState::Active | RunState::Finished)
    }

    /// Marks the bit `event` as emitted. Returns true the first time.
    fn emit(&mut self, event: u32) -> bool {
        let is_first = self.emitted & event == 0;
        self.emitted |= event;
        is_first
    }
}

impl RunLedger {
    /// Applies an observation about the run that is scheduled at `at`.
    pub(super) fn apply(&mut self, at: WallTime, observation: Observation) -> Option<Transition> {
        let id = Minute::of(at);
        let mut transition = None;
        match observation {
            Observation::Unconfirmed => self.entry(at).needs_lookup = true,
            Observation::LookedUp => self.entry(at).needs_lookup = false,
            Observation::Found => self.open.iter_mut().for_each(|run| run.needs_lookup = false),
            Observation::ManyMissed => transition = self.entry(at).emit(MANY_MISSED).then_some(Transition::ManyMissed),
            Observation::Blocked(cause) => transition = self.block(at, cause),
            Observation::Replacing => self.journal.edit_and_flush().scheduling.replacing = Some(at),
            Observation::Started { running } => self.start(at, running),
            Observation::Ended { run, is_reportable } => {
                if run.request.is_none() && self.get(at).is_some_and(Run::has_started) {
                    self.entry(at).state = RunState::Finished;
                }
                let is_added = self.journal.add_finished(&run, is_reportable);
                transition = (is_added && is_reportable).then_some(Transition::Final(RunRecord::Finished(run)));
            }
            Observation::Skipped { runs, previous } => {
                let lost = self.open.iter_mut().filter(|run| run.at <= at && !run.has_started());
                lost.for_each(|run| run.state = RunState::Skipped);
                self.open.retain(|run| run.state != RunState::Skipped || run.id() == id || run.needs_lookup);
                self.journal.edit_and_flush().add_skipped(runs.clone(), previous);
                transition = Some(Transition::Final(RunRecord::Skipped(runs)));
            }
            Observation::NotSkipped { rest } => self.journal.edit_and_flush().split_skipped(at, rest),
            Observation::Closed => self.journal.edit_and_flush().scheduling.closed_through = Some(at),
            Observation::RequestStarted { request, is_last } => {
                let progress = self.journal.edit_and_flush().progress_mut(&request.id);
                (progress.hash, progress.is_backfill) = (request.hash, request.range.is_some());
                progress.advance_to(at);
                if is_last {
                    progress.close();
                }
                progress.active.push(at);
                if progress.is_backfill && !request.env.is_empty() {
                    progress.variables_from.get_or_insert(at);
                }
            }
            Observation::RequestLeftOut(request) => {
                let progress = self.journal.edit_and_flush().progress_mut(&request.id);
                (progress.hash, progress.is_backfill) = (request.hash, true);
                progress.advance_to(at);
                progress.left_out = progress.left_out.saturating_add(1);
                if !request.env.is_empty() {
                    progress.variables_from.get_or_insert(at);
                }
            }
            Observation::RequestClosed(request) => {
                let progress = self.journal.edit_and_flush().progress_mut(&request.id);
                progress.hash = request.hash;
                progress.close();
            }
            Observation::Expired if self.reported_through < id => {
                self.reported_through = id;
                transition = Some(Transition::Expired);
            }
            Observation::Expired => {}
            Observation::Persisted => {
                self.open.iter_mut().filter(|run| run.at <= at).for_each(|run| run.persisted = run.has_started());
            }
            Observation::Unpersisted => self.entry(at).persisted = false,
            Observation::Revoked => self.open.retain(|run| run.id() != id),
        }
        self.drop_settled();
        transition
    }

    /// Like [`Self::apply`], for an observation that never causes a transition, so that there is nothing to report.
    pub(super) fn note(&mut self, at: WallTime, observation: Observation) {
        let transition = self.apply(at, observation);
        debug_assert_eq!(transition, None);
    }

    fn block(&mut self, at: WallTime, cause: SkipCause) -> Option<Transition> {
        let reason = cause.reason;
        if reason.is_concurrency() {
            self.reported_through = Minute::of(at);
        }
        let earlier =
            self.journal.history().scheduling.blocked.as_ref().filter(|blocked| blocked.cause.reason == reason);
        let since = earlier.map_or(at, |blocked| blocked.since.min(at));
        self.journal.set_blocked(Some(Blocked { since, cause: cause.clone() }));
        let run = self.entry(at);
        if matches!(run.state, RunState::Pending | RunState::Blocked(_)) {
            run.state = RunState::Blocked(cause);
        }
        run.emit(1 << reason as u32).then_some(Transition::Blocked(reason))
    }

    fn start(&mut self, at: WallTime, running: bool) {
        let run = self.entry(at);
        if !run.has_started() || run.at < at {
            (run.at, run.state, run.persisted) = (at, RunState::Finished, false);
        }
        if running {
            run.state = RunState::Active;
        }
        if self.journal.history().scheduling.blocked.as_ref().is_some_and(|blocked| blocked.since <= at) {
            self.journal.set_blocked(None);
        }
        if self.journal.history().scheduling.replacing.is_some_and(|replacing| replacing <= at) {
            self.journal.edit_lazily().scheduling.replacing = None;
        }
    }

    fn entry(&mut self, at: WallTime) -> &mut Run {
        let index = self.open.binary_search_by_key(&Minute::of(at), Run::id).unwrap_or_else(|index| {
            let run = Run { at, state: RunState::Pending, needs_lookup: false, persisted: false, emitted: 0 };
            self.open.reserve_exact(1);
            self.open.insert(index, run);
            index
        });
        &mut self.open[index]
    }

    /// Drops the runs about which there is nothing left to look up, write or report.
    fn drop_settled(&mut self) {
        let last_started = self.last_started();
        self.open.retain(|run| {
            let is_current = Some(run.at) >= last_started;
            run.needs_lookup
                || match run.state {
                    RunState::Active => is_current || !run.persisted,
                    RunState::Finished => is_current,
                    _ => is_current && run.emitted != 0,
                }
        });
    }

    /// Forgets the open runs. Another controller starts the runs from here on, so their state would become outdated.
    pub(super) fn forget_open(&mut self) {
        self.open = Vec::new();
    }

    /// Records that the starting deadline of the runs up to `at` passed under the previous leader.
    pub(super) fn on_failover(&mut self, at: WallTime) {
        self.counted_through = Minute::of(at);
        self.reported_through = self.reported_through.max(Minute(unix_minutes(at) - REPORTED_WITHIN_MIN));
    }

    /// Forgets what was reported under a clock that was ahead: those scheduled times are still to come.
    pub(super) fn forget_future(&mut self, now: WallTime, last_schedule_time: Option<WallTime>) {
        for through in [&mut self.counted_through, &mut self.reported_through] {
            if *through > Minute::of(now) {
                *through = Minute::default();
            }
        }
        self.journal.forget_future(now, last_schedule_time.max(self.last_started()));
    }

    fn get(&self, at: WallTime) -> Option<&Run> {
        self.open.iter().find(|run| run.id() == Minute::of(at))
    }

    fn last(&self) -> Option<&Run> {
        self.open.iter().rfind(|run| run.has_started())
    }

    /// The newest run that is known to have started. It never starts again, even if its Job is deleted.
    pub(super) fn last_started(&self) -> Option<WallTime> {
        self.last().map(|run| run.at)
    }

    /// The last started run, if the status on the API server covers it.
    pub(super) fn last_persisted(&self) -> Option<WallTime> {
        self.last().filter(|run| run.persisted).map(|run| run.at)
    }

    /// The last started run, if it is active and the status on the API server does not cover it.
    pub(super) fn unpersisted_active(&self) -> Option<WallTime> {
        self.last().filter(|run| run.state == RunState::Active && !run.persisted).map(|run| run.at)
    }

    /// Whether the run may have a Job that the status does not cover.
    pub(super) fn may_be_unrecorded(&self, at: WallTime) -> bool {
        self.get(at).is_some_and(|run| run.needs_lookup || run.has_started() && !run.persisted)
    }

    pub(super) fn active(&self) -> impl Iterator<Item = WallTime> {
        self.open.iter().filter(|run| run.state == RunState::Active).map(|run| run.at)
    }

    /// The runs to look up, newest first.
    pub(super) fn lookups(&self) -> impl Iterator<Item = WallTime> {
        self.open.iter().rev().filter(|run| run.needs_lookup).map(|run| run.at)
    }

    pub(super) fn needs_lookup(&self, at: WallTime) -> bool {
        self.get(at).is_some_and(|run| run.needs_lookup)
    }

    pub(super) fn blocked_by(&self, at: WallTime) -> Option<&SkipCause> {
        if let RunState::Blocked(cause) = &self.get(at)?.state { Some(cause) } else { None }
    }

    /// Whether the run has ever been blocked for `reason`.
    pub(super) fn was_blocked(&self, at: WallTime, reason: Reason) -> bool {
        self.get(at).is_some_and(|run| run.emitted & 1 << reason as u32 != 0)
    }

    /// Whether the previous leader has already counted this run as missed in its metrics.
    pub(super) fn was_counted_before(&self, at: WallTime) -> bool {
        Minute::of(at) <= self.counted_through
    }
}
