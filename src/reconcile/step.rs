//! [`Reconcile`], one reconcile of one CronJob as a state machine. It returns an API request, takes the response, and
//! so on until it is done.
//!
//! Begin reading at `phases` in `driver.rs`. Each phase that sends requests is a type at the top of its file, above the
//! methods that it calls. This file has [`ReconcileState`], which they share. A "child" is a Job that the CronJob
//! controls. Comments cite the rules of `docs/parity.md`, which are the deviations from the upstream controllers.
//!
//! Invariants:
//! - It does no I/O and reads no clock. The due runs are found for one `now`.
//! - Nothing is in flight between two requests, so a test can interrupt it at each gap.
//! - It decides on one copy of the CronJob, `base`, and bases its writes on that copy (rule `consistent-live-copy`).
//! - Schedule searches for the one run that it starts have a [`Budget`] of their own. All other searches share one.
//! - It sends at most three requests for each Job and each entry of `status.active`, and a few more.

mod active;
mod admission;
mod backlog;
mod coordination;
mod create;
mod deletion_budget;
mod driver;
mod dry_run;
mod entries;
mod history_handle;
mod lapse;
mod limits;
mod observed;
mod outcomes;
mod persist;
mod phase;
mod preconditions;
mod priority;
mod problems;
mod recheck;
mod recover;
mod requested;
mod skips;
mod status;
mod upkeep;

use std::sync::Arc;

use chrono::TimeDelta;

use self::backlog::Backlog;
use self::deletion_budget::DeletionBudget;
pub use self::deletion_budget::PORTION;
pub(crate) use self::driver::Reconcile;
pub(crate) use self::history_handle::HistoryHandle;
pub(super) use self::lapse::Attendance;
pub(super) use self::observed::GateState;
use self::phase::Stop;
pub(crate) use self::recheck::Present;
use self::status::StatusDraft;
use super::cache::JobCache;
use super::call::{Outcome, StepError};
use super::coordinator::Coordinator;
use super::due::WAKE_DELAY;
use super::edits::Edit;
use super::ledger::Observation;
use super::memory::Memory;
use super::profile::{Profile, profile};
use super::request::{
    Context, CronJobValidity, Failover, HistorySize, Notice, Protection, ReconcileReport, ReconcileResponse,
};
use crate::model::{
    ApiFailure, CronJob, CronJobSelector, EventContent, EventType, Flavor, History, Job, Role, RunResult, Uid,
    WallTime, unix_minutes,
};
use crate::plan::{Budget, Calendar, CronJobObject, Mistake, PendingRuns, Plan, RunId};
use crate::schedule::Zone;

/// How long a request that can be repeated later may keep a run waiting in the client's queue.
const TOLERATED_DELAY: TimeDelta = TimeDelta::seconds(1);

/// The settings that are the same for every reconcile of one controller.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Whether the controller serves the CronJobs of Kubernetes or of Volcano.
    pub flavor: Flavor,
    /// The time zone for CronJobs that specify none, and for the zone name `Local`.
    pub local_zone: Zone,
}

/// What the phases of a reconcile know and record. It has none of their remaining work.
struct ReconcileState<'a> {
    profile: &'static Profile,
    local: Zone,
    now: WallTime,
    /// The latest time that the caller has passed in. It is used for delays and timeouts, not to find due runs.
    time: WallTime,
    edit: Option<Arc<Edit>>,
    /// The parsed schedule and policy annotations of `base`.
    plan: Box<Plan>,
    budget: Budget,
    /// The next run of each open run request (a manual run or a backfill) of `base`.
    requested: Box<[RunId]>,
    failover: Option<Failover>,
    ended_jobs: Box<[Uid]>,
    queued_until: Box<[(Uid, WallTime)]>,
    left_behind: Option<Arc<Job>>,
    selector: CronJobSelector,
    unknown_receivers: Box<[String]>,
    history_size: Option<HistorySize>,
    backlog: Backlog,
    /// When to reconcile again for work that has to wait.
    requeue_at: Option<WallTime>,
    reads_history: bool,
    writes_history: bool,
    protection: Protection,
    memory: &'a mut Memory,
    coordinator: Option<Box<dyn Coordinator>>,
    cache: &'a dyn JobCache,
    /// The CronJob from the watch cache.
    cached: Arc<CronJobObject>,
    /// The copy of the CronJob that is reconciled: `cached`, or a newer one from the API server.
    base: Arc<CronJobObject>,
    status: StatusDraft,
    children: Vec<Arc<Job>>,
    /// The CronJob from a GET, if this reconcile has sent one.
    live: Option<Arc<CronJobObject>>,
    /// Limits how many Jobs beyond the history limits this reconcile deletes.
    deletion_budget: DeletionBudget,
    /// Whether the run was withdrawn by the last reconcile, and goes first.
    keeps_place: bool,
    /// Whether a write was left to a later reconcile.
    has_put_off: bool,
    /// Whether the upstream controller would requeue the CronJob for its next scheduled time.
    upstream_requeues: bool,
    outcome: Box<Outcome>,
    notices: Vec<Notice>,
    validity: CronJobValidity,
}

impl<'a> ReconcileState<'a> {
    fn new(
        settings: Settings,
        context: Context,
        [cached, base]: [Arc<CronJobObject>; 2],
        cache: &'a dyn JobCache,
        memory: &'a mut Memory,
        now: WallTime,
    ) -> Self {
        let Context {
            edit,
            calendar,
            coordinator,
            failover,
            selector,
            unknown_receivers,
            history_size,
            reads_history,
            writes_history,
            protection,
            ended_jobs,
            backlog_since,
            queued_until,
            left_behind,
        } = context;
        let mut state = Self {
            profile: profile(settings.flavor),
            local: settings.local_zone,
            now,
            time: now,
            edit,
            plan: Box::new(plan_of(&base, calendar, settings.local_zone, now)),
            budget: Budget::full(),
            requested: Box::default(),
            failover,
            ended_jobs,
            queued_until,
            left_behind,
            selector,
            unknown_receivers,
            history_size,
            backlog: backlog_since.map_or(Backlog::Empty, Backlog::Since),
            requeue_at: None,
            reads_history,
            writes_history,
            protection,
            coordinator,
            cache,
            status: StatusDraft::default(),
            children: Vec::new(),
            live: None,
            deletion_budget: DeletionBudget::new(now),
            keeps_place: std::mem::take(&mut memory.keeps_place),
            has_put_off: false,
            upstream_requeues: false,
            outcome: Box::default(),
            notices: Vec::new(),
            validity: CronJobValidity::Unknown,
            cached,
            base,
            memory,
        };
        state.check_chain();
        state.load_base();
        state
    }

    fn role(&self) -> Role {
        match self.base.role_with(self.selector, self.history()) {
            Role::Unattended if self.memory.attendance == Attendance::ByAnother => Role::Ignores,
            role => role,
        }
    }

    /// Whether the built-in CronJob controller is running too. It then also updates the status and deletes old Jobs.
    fn is_beside_built_in(&self) -> bool {
        self.selector.is_beside_built_in()
    }

    fn history(&self) -> &History {
        self.memory.runs.journal.history()
    }

    /// When the run scheduled at `at` is meant to start, which is later than `at` if the CronJob has jitter.
    fn start_time(&self, at: WallTime) -> WallTime {
        self.plan.pending_runs().map_or(at, |pending_runs| pending_runs.start_time(at))
    }

    /// The newest scheduled time that is due and has no run yet, unless the CronJob is suspended or being deleted.
    fn due_run(&self) -> Option<WallTime> {
        if self.base.deleting || self.base.spec.suspend {
            return None;
        }
        self.pending_runs()?.newest_due().filter(|at| Some(*at) > self.memory.started())
    }

    fn report(&mut self) -> ReconcileReport {
        self.note_if_caught_up();
        let mut outcome = std::mem::take(&mut *self.outcome);
        let pending_runs = self.valid_pending_runs();
        outcome.next_due = pending_runs.as_ref().and_then(PendingRuns::next_due);
        if self.upstream_requeues && outcome.error.is_none() {
            let timer = outcome.next_due.and_then(|due| due.checked_add_signed(WAKE_DELAY));
            outcome.requeue = timer.map(|timer| timer.signed_duration_since(self.now).to_std().unwrap_or_default());
        }
        let waiting =
            pending_runs.as_ref().filter(|pending_runs| !self.base.spec.suspend && pending_runs.window().is_some());
        let expiry = waiting.and_then(|pending_runs| {
            pending_runs.deadline_of(pending_runs.candidate(&mut self.budget)?)?.checked_add_signed(WAKE_DELAY)
        });
        let cleanup = self.memory.cleanup.retry_at(outcome.left_over.as_ref(), self.time);
        let retry = self.memory.runs.journal.retry_at();
        let requeue_at = [self.requeue_at, expiry, cleanup, retry].into_iter().flatten().min();
        ReconcileReport { outcome, validity: self.validity, requeue_at, awaits_backlog_before: self.backlog.awaited() }
    }

    /// The pending runs, if this controller runs the CronJob and the CronJob is not being deleted.
    fn valid_pending_runs(&self) -> Option<PendingRuns> {
        self.pending_runs().filter(|_| self.role() == Role::Runs && !self.base.deleting)
    }

    /// The pending runs as the controller that runs the CronJob sees them. Another controller ignores our annotations.
    fn effective_pending_runs(&self) -> Option<PendingRuns> {
        if self.role() != Role::Observes || self.base.deleting {
            return self.valid_pending_runs();
        }
        Plan::of(Arc::new(self.base.without_policy()), None, self.local, self.now).stored_pending_runs().ok()
    }

    /// The pending runs according to the status as edited so far. `None` if the schedule or time zone is invalid.
    fn pending_runs(&self) -> Option<PendingRuns> {
        let (cutoff, history) = (self.memory.schedule.cutoff(), self.memory.runs.journal.history());
        self.plan.pending_runs_after(self.status.last_schedule_time(), cutoff, history).ok()
    }

    /// Replaces `base` with another copy of the CronJob, and rebuilds the plan from it.
    fn replan(&mut self, base: Arc<CronJobObject>) {
        *self.plan = plan_of(&base, self.plan.calendar().cloned(), self.local, self.now);
        (self.base, self.requested) = (base, Box::default());
        self.check_chain();
        self.keep_jitter();
    }

    fn keep_jitter(&mut self) {
        if let Some((former, until)) = self.memory.schedule.former_jitter() {
            self.plan.keep_jitter(former, until);
        }
    }

    /// Whether the Job's controller owner reference has this CronJob's uid. [`is_child`] also checks its name, kind and
    /// group.
    fn controls(&self, job: &Job) -> bool {
        job.key.namespace == self.base.key.namespace
            && job.controller.as_ref().is_some_and(|owner| owner.uid == self.base.uid)
    }

    /// Stops deciding, with an error. Changes to the status are still written (rule `status-always-written`).
    fn fail(&mut self, error: StepError) -> Stop {
        self.outcome.error = Some(error);
        Stop::Deciding
    }

    /// [`Stop::Deciding`], for cases in which upstream requeues for the next scheduled time. We requeue in any case.
    fn stop_with_timer(&mut self) -> Stop {
        self.upstream_requeues = true;
        Stop::Deciding
    }

    fn emit(&mut self, event_type: EventType, reason: &'static str, message: String) {
        self.outcome.events.push(EventContent { event_type, reason, message, due_minutes: None });
    }

    /// Emits an event about status upkeep, unless the built-in controller is running and emits it itself.
    fn emit_upkeep(&mut self, event_type: EventType, reason: &'static str, message: String) {
        if !self.is_beside_built_in() {
            self.emit(event_type, reason, message);
        }
    }

    /// Requests another reconcile no later than `at`.
    fn requeue_by(&mut self, at: Option<WallTime>) {
        self.requeue_at = self.requeue_at.into_iter().chain(at).min();
    }

    fn emit_for_run(&mut self, event_type: EventType, reason: &'static str, message: String, at: WallTime) {
        let due_minutes = Some(unix_minutes(at));
        self.outcome.events.push(EventContent { event_type, reason, message, due_minutes });
    }

    fn count_result(&mut self, result: RunResult) {
        self.outcome.results.push(result);
    }

    fn is_active(&self, uid: &Uid) -> bool {
        self.status.active().holds(uid)
    }

    /// Appends a Job to `active`.
    fn push_active(&mut self, job: &Job) {
        self.status.push_active(self.profile.reference_to(job));
    }

    /// Lists the Job of a scheduled run as active and raises `lastScheduleTime`.
    fn add_active(&mut self, job: &Job, at: WallTime) {
        self.push_active(job);
        self.mark_started(at);
        if job.finish.is_none() {
            self.observe(at, Observation::Started { running: true });
        }
    }

    /// Records that the run scheduled at `at` has or had a Job, and advances `lastScheduleTime`. The actor remembers
    /// the run until the API server has stored that status, even if the Job is deleted first.
    fn mark_started(&mut self, at: WallTime) {
        let pending_runs = if self.status.last_schedule_time() < Some(at) { self.pending_runs() } else { None };
        self.status.record_start(at);
        if let Some(pending_runs) = pending_runs {
            self.skip_before(&pending_runs, at);
        }
        self.observe(at, Observation::Started { running: false });
    }
}

/// Builds the plan with the `loaded` calendar. A GET can show a new calendar annotation before the watch does; the runs
/// then wait until that calendar is loaded.
fn plan_of(cronjob: &Arc<CronJobObject>, loaded: Option<Arc<Calendar>>, local: Zone, now: WallTime) -> Plan {
    let unloaded = |key| Arc::new(Calendar::unusable(key, None, Mistake::new("is not loaded yet", "wait a moment")));
    let calendar =
        cronjob.calendar().map(|key| loaded.filter(|calendar| calendar.key == key).unwrap_or_else(|| unloaded(key)));
    Plan::of(cronjob.clone(), calendar, local, now)
}

/// Whether a Job belongs to the CronJob (rule `owner-by-uid`).
fn is_child(job: &Job, cronjob: &CronJob, profile: &Profile) -> bool {
    job.key.namespace == cronjob.key.namespace
        && job.controller.as_ref().is_some_and(|owner| {
            owner.uid == cronjob.uid
                && *owner.name == *cronjob.key.name
                && &*owner.kind == "CronJob"
                && group(&owner.api_version) == group(profile.api_version)
        })
}

/// The API group of an `apiVersion`, which is empty for the core group.
fn group(api_version: &str) -> &str {
    api_version.rsplit_once('/').map_or("", |(group, _)| group)
}

fn cronjob_of(response: ReconcileResponse) -> Result<Arc<CronJobObject>, ApiFailure> {
    if let ReconcileResponse::CronJob(result) = response { result } else { Err(ApiFailure::no_answer()) }
}

fn job_of(response: ReconcileResponse) -> Result<Arc<Job>, ApiFailure> {
    if let ReconcileResponse::Job(result) = response { result } else { Err(ApiFailure::no_answer()) }
}

fn deleted_of(response: ReconcileResponse) -> Result<(), ApiFailure> {
    if let ReconcileResponse::Deleted(result) = response { result } else { Err(ApiFailure::no_answer()) }
}
