//! [`Reconcile`], which takes a CronJob through its [`phases`]. Nothing else decides which phase comes next.

use std::sync::Arc;

use super::admission::StartScheduled;
use super::limits::EnforceLimits;
use super::observed::RecordLost;
use super::persist::Write;
use super::phase::{Flow, Next, Phase, Purpose, Stop};
use super::recover::Recover;
use super::requested::StartRequested;
use super::upkeep::SyncStatus;
use super::{HistoryHandle, Present, ReconcileState, Settings};
use crate::model::{ApiFailure, EventContent, Reason, Role, WallTime};
use crate::plan::{CronJobObject, RunId};
use crate::reconcile::cache::JobCache;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::{
    Context, Priority, ReconcileProgress, ReconcileReport, ReconcileRequest, ReconcileResponse,
};

/// What a reconcile does, in order.
fn phases(course: Course) -> &'static [PhaseName] {
    use PhaseName::*;
    match course {
        Course::Run => &[Recover, SyncStatus, EnforceLimits, StartRequested, StartScheduled, Assess, Write],
        Course::Report => &[Recover, RecordLost, Assess, WriteHistory],
        Course::NoteLapse => &[Recover, RecordLost, WriteHistory],
        Course::Ignore => &[Recover, RecordLost],
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PhaseName {
    /// Gets a copy of the CronJob that is new enough.
    Recover,
    /// Brings the status in line with the Jobs, and deletes those beyond the history limits.
    SyncStatus,
    /// Deletes the Jobs that exceed `max-duration`.
    EnforceLimits,
    /// Starts a manual run or a run of a backfill.
    StartRequested,
    /// Starts the scheduled run that is due.
    StartScheduled,
    /// Adds a Job to the status that another controller has failed to record.
    RecordLost,
    /// Returns to the caller, whose monitor adds to the run history.
    Assess,
    /// Writes the status and the run history.
    Write,
    WriteHistory,
}

/// Which phases a CronJob gets. That depends on this controller's role, and so is known only after `Recover`.
#[derive(Clone, Copy)]
enum Course {
    Run,
    /// Another controller runs the CronJob, or its adoption has lapsed.
    Report,
    /// Its adoption has lapsed too recently to be reported.
    NoteLapse,
    Ignore,
}

/// A reconcile in progress. Create it with [`begin`](Self::begin), then call [`advance`](Self::advance) repeatedly.
pub(crate) struct Reconcile<'a> {
    state: ReconcileState<'a>,
    course: Course,
    /// The index in [`phases`] of the next phase to begin.
    next: u8,
    /// The phase that has begun and not finished. Between two calls of `advance`, its request is in flight.
    current: Option<Box<dyn Phase>>,
}

impl<'a> Reconcile<'a> {
    /// Begins to reconcile `cached`. Keep `memory` for the next reconcile of the same CronJob.
    pub(crate) fn begin(
        settings: Settings,
        context: Context,
        cached: Arc<CronJobObject>,
        cache: &'a dyn JobCache,
        memory: &'a mut Memory,
        now: WallTime,
    ) -> Self {
        let newest = memory.newest(&cached, now);
        let is_gone = newest.is_none();
        let base = newest.unwrap_or_else(|| cached.clone());
        let state = ReconcileState::new(settings, context, [cached, base], cache, memory, now);
        let mut reconcile = Self { state, course: Course::Run, next: 0, current: None };
        if is_gone {
            reconcile.stop(Stop::Everything);
        }
        reconcile
    }

    /// Takes the response to the previous request, if there was one. After [`ReconcileProgress::Done`], call
    /// [`Self::finish`].
    pub(crate) fn advance(&mut self, response: Option<ReconcileResponse>) -> ReconcileProgress {
        let mut flow = self.pass_on(response);
        loop {
            match flow.and_then(|()| self.work()) {
                Ok(progress) => return progress,
                Err(stop) => self.stop(stop),
            }
            flow = Ok(());
        }
    }

    /// Gives the response to the phase that waits for one.
    fn pass_on(&mut self, response: Option<ReconcileResponse>) -> Flow {
        let Some(phase) = &mut self.current else { return Ok(()) };
        let response = response.unwrap_or_else(|| ReconcileResponse::Deleted(Err(ApiFailure::no_answer())));
        if let ReconcileResponse::Job(Ok(job)) = &response {
            self.state.on_job_read(job);
        }
        phase.on_response(&mut self.state, response)
    }

    /// Goes through the phases until there is something to return to the caller.
    fn work(&mut self) -> Flow<ReconcileProgress> {
        loop {
            if let Some(phase) = &mut self.current {
                if let Next::Request(request) = phase.advance(&mut self.state)? {
                    return Ok(ReconcileProgress::Request(request));
                }
                self.current = None;
                if self.last_begun() == Some(PhaseName::Recover) {
                    self.course = self.choose_course();
                }
            }
            let Some(&name) = self.remaining().first() else { return Ok(ReconcileProgress::Done) };
            self.next += 1;
            let state = &mut self.state;
            self.current = Some(match name {
                PhaseName::Recover => Box::new(Recover::begin(state)),
                PhaseName::SyncStatus => Box::new(SyncStatus::begin(state)?),
                PhaseName::EnforceLimits => Box::new(EnforceLimits::begin(state)),
                PhaseName::StartRequested => Box::new(StartRequested::begin(state)),
                PhaseName::StartScheduled => Box::new(StartScheduled::begin(state)?),
                PhaseName::RecordLost => Box::new(RecordLost::begin(state)),
                PhaseName::Write => Box::new(Write::begin(state)),
                PhaseName::WriteHistory => Box::new(Write::History),
                PhaseName::Assess => {
                    state.store_cutoff();
                    state.store_adoption();
                    return Ok(ReconcileProgress::Decided);
                }
            });
        }
    }

    fn stop(&mut self, stop: Stop) {
        self.current = None;
        while let Some(name) = self.remaining().first() {
            if stop == Stop::Deciding && *name == PhaseName::Assess {
                return;
            }
            self.next += 1;
        }
    }

    fn choose_course(&mut self) -> Course {
        let state = &mut self.state;
        state.check_attendance();
        match state.role() {
            Role::Runs => Course::Run,
            Role::Observes => {
                state.observe_only();
                Course::Report
            }
            Role::Unattended => {
                let has_lasted = state.report_unattended();
                if has_lasted { Course::Report } else { Course::NoteLapse }
            }
            Role::Ignores => {
                state.ignore_cronjob();
                Course::Ignore
            }
        }
    }

    fn remaining(&self) -> &'static [PhaseName] {
        phases(self.course).get(self.next.into()..).unwrap_or_default()
    }

    fn last_begun(&self) -> Option<PhaseName> {
        phases(self.course).get(usize::from(self.next.checked_sub(1)?)).copied()
    }

    /// Like [`Self::advance`], but does not stop once the decisions are made. Returns `None` when the reconcile is
    /// done.
    pub(crate) fn next_request(&mut self, mut response: Option<ReconcileResponse>) -> Option<ReconcileRequest> {
        loop {
            match self.advance(response.take()) {
                ReconcileProgress::Request(request) => return Some(request),
                ReconcileProgress::Decided => {}
                ReconcileProgress::Done => return None,
            }
        }
    }

    /// Returns the result, including when to reconcile again.
    pub(crate) fn finish(&mut self) -> ReconcileReport {
        self.state.report()
    }
}

/// Questions about the request that [`Reconcile::advance`] returned last.
impl Reconcile<'_> {
    fn purpose(&self) -> Option<Purpose<'_>> {
        self.current.as_ref().map(|phase| phase.purpose())
    }

    pub(crate) fn priority(&self) -> Priority {
        self.purpose().map_or_else(Priority::default, |purpose| self.state.priority(purpose, || self.pending_run()))
    }

    /// Whether the decision behind the request still stands.
    pub(crate) fn stands(&self, present: &Present) -> bool {
        self.purpose().is_none_or(|purpose| self.state.stands(purpose, present))
    }
}

/// What the caller may read and change between two requests.
impl<'a> Reconcile<'a> {
    /// The scheduled time for which this reconcile may still create a Job. Until it has chosen among several, this
    /// is the newest.
    pub(crate) fn pending_run(&self) -> Option<WallTime> {
        if self.remaining().contains(&PhaseName::StartScheduled) {
            return self.state.due_run();
        }
        match self.purpose()?.run_to_create()? {
            RunId::Scheduled(at) => Some(*at),
            RunId::Manual(_) | RunId::Backfill(..) => None,
        }
    }

    pub(crate) fn history_handle(&mut self) -> HistoryHandle<'_, 'a> {
        HistoryHandle::new(&mut self.state)
    }

    pub(crate) fn set_time(&mut self, time: WallTime) {
        self.state.time = time;
        self.state.deletion_budget.set_time(time);
    }

    pub(crate) fn base(&self) -> &CronJobObject {
        &self.state.base
    }

    /// The CronJob that this reconcile began with.
    pub(crate) fn cached(&self) -> &CronJobObject {
        &self.state.cached
    }

    /// Whether the concurrency policy, the `pool` annotation or the `after` annotation made the run wait.
    pub(crate) fn was_held_back(&self, at: WallTime) -> bool {
        let reasons = [Reason::Forbid, Reason::MaxActive, Reason::Pool, Reason::Dependency];
        reasons.into_iter().any(|reason| self.state.memory.runs.was_blocked(at, reason))
    }

    /// Everything that has kept the run from starting.
    pub(crate) fn held_by(&self, at: WallTime) -> Vec<Reason> {
        use Reason::*;
        // A hold is recorded only for the first run that it affects, and the previous leader's waits only in the history.
        let stored = self.state.history().scheduling.blocked.as_ref().map(|blocked| blocked.cause.reason);
        let lasting = stored.filter(|reason| reason.is_hold() || reason.is_wait());
        let mut reasons =
            vec![Suspended, InvalidAnnotation, Dependency, Backlog, Forbid, MaxActive, Pool, NameTaken, CreateFailed];
        reasons.retain(|reason| lasting == Some(*reason) || self.state.memory.runs.was_blocked(at, *reason));
        reasons
    }

    /// When the run scheduled at `at` is meant to start, which is later than `at` if the CronJob has jitter.
    pub(crate) fn start_time(&self, at: WallTime) -> WallTime {
        self.state.start_time(at)
    }

    pub(crate) fn take_events(&mut self) -> Vec<EventContent> {
        std::mem::take(&mut self.state.outcome.events)
    }

    pub(crate) fn started(&self) -> Option<WallTime> {
        self.state.memory.started()
    }

    pub(crate) fn can_store_history(&self) -> bool {
        self.state.can_store_history()
    }
}
