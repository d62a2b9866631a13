//! One reconcile of one CronJob as a state machine: it returns a request, takes the response, and so on until it is done.
//!
//! - It does no I/O and reads no clock. All decisions use the same `now`.
//! - Nothing is in flight between two requests, so a test can interrupt it at each gap.
//! - One copy of the CronJob (`base`) is decided on and written (rule `consistent-live-copy`).
//! - Searches for the one run that it starts have a [`Budget`] of their own. All other searches share one.
//! - It sends at most three requests for each Job and active entry, and a few more.

mod active;
mod admission;
mod backlog;
mod coordination;
mod create;
mod entries;
mod gates;
mod history_handle;
mod limits;
mod observed;
mod outcomes;
mod persist;
mod portion;
mod problems;
mod recover;
mod rehearsal;
mod requested;
mod skips;
mod tasks;
mod upkeep;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use chrono::TimeDelta;

use self::active::ActiveList;
use self::backlog::Backlog;
pub(crate) use self::history_handle::HistoryHandle;
pub(super) use self::observed::GateState;
pub use self::portion::PORTION;
use self::portion::Portion;
use self::tasks::Task;
use super::cache::JobCache;
use super::call::{Outcome, StepError};
use super::coordinator::Coordinator;
use super::due::WAKE_DELAY;
use super::edits::Edit;
use super::ledger::Observation;
use super::memory::Memory;
use super::profile::{Profile, profile};
use super::request::{
    Context, Expiry, Failover, HistorySize, Notice, Priority, Progress, Protection, Report, Request, Response, Validity,
};
use crate::model::{
    ApiFailure, CronJob, CronJobSelector, CronJobStatus, EventContent, EventType, Flavor, History, Job, Reason, Role,
    RunResult, Uid, WallTime, unix_minutes,
};
use crate::plan::{Agenda, Budget, Calendar, CronJobObject, Mistake, Plan, RunId};
use crate::schedule::Zone;

/// How long a request that can be repeated later may keep a run waiting in the client's queue.
const PATIENCE: TimeDelta = TimeDelta::seconds(1);

/// What is the same for every step of one controller.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Which API.
    pub flavor: Flavor,
    /// The zone of schedules and CronJobs that name none, and of the name `Local`.
    pub local_zone: Zone,
}

/// A reconcile in progress. Made by [`begin`](Self::begin), driven by [`advance`](Self::advance).
pub(crate) struct Reconcile<'a> {
    profile: &'static Profile,
    local: Zone,
    now: WallTime,
    /// The latest time that the driver has passed in. Only retry delays use it.
    time: WallTime,
    edit: Option<Arc<Edit>>,
    /// Of `base`.
    plan: Box<Plan>,
    budget: Budget,
    /// The next run of each open request of `base`.
    requested: Box<[RunId]>,
    failover: Option<Failover>,
    ended_jobs: Box<[Uid]>,
    selector: CronJobSelector,
    unknown_receivers: Box<[String]>,
    history_size: Option<HistorySize>,
    backlog: Backlog,
    /// When to reconcile again for work that has to wait.
    revisit_at: Option<WallTime>,
    reads_history: bool,
    writes_history: bool,
    protection: Protection,
    memory: &'a mut Memory,
    coordinator: Option<Box<dyn Coordinator>>,
    cache: &'a dyn JobCache,
    /// The CronJob as the watch shows it.
    cached: Arc<CronJobObject>,
    /// The copy decided on.
    base: Arc<CronJobObject>,
    /// Its status as edited so far, but for `active`, which is the next field.
    status: CronJobStatus,
    /// `status.active` as edited so far.
    active: ActiveList,
    /// Whether `status` is to be written; also set by edits that change nothing, as in the peers.
    changed: bool,
    /// Uids taken out of `active` in this step; they stay out when a live copy is adopted.
    dropped: BTreeSet<Uid>,
    children: Vec<Arc<Job>>,
    /// The CronJob as the server showed it in this step.
    live: Option<Arc<CronJobObject>>,
    /// How much history this step cleans.
    portion: Portion,
    /// Whether an active Job was deleted in favour of the run.
    has_replaced: bool,
    todo: VecDeque<Task>,
    awaiting: Option<Task>,
    /// Whether the peers would arm a timer for the next due instant.
    requeue: bool,
    outcome: Box<Outcome>,
    notices: Vec<Notice>,
    validity: Validity,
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
        } = context;
        let newest = memory.newest(&cached, now);
        let mut todo = VecDeque::new();
        if newest.is_some() {
            todo.extend(failover.filter(|_| !memory.recovered).map(Box::new).map(Task::Recover));
            todo.extend([Task::Refresh, Task::Prepare]);
        }
        let base = newest.unwrap_or_else(|| cached.clone());
        let mut reconcile = Self {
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
            selector,
            unknown_receivers,
            history_size,
            backlog: backlog_since.map_or(Backlog::Empty, Backlog::Since),
            revisit_at: None,
            reads_history,
            writes_history,
            protection,
            coordinator,
            cache,
            active: ActiveList::default(),
            status: CronJobStatus::default(),
            changed: false,
            dropped: BTreeSet::new(),
            children: Vec::new(),
            live: None,
            portion: Portion::new(now),
            has_replaced: false,
            todo,
            awaiting: None,
            requeue: false,
            outcome: Box::default(),
            notices: Vec::new(),
            validity: Validity::Unknown,
            cached,
            base,
            memory,
        };
        reconcile.check_chain();
        reconcile.load_base();
        reconcile
    }

    fn prepare(&mut self) {
        match self.role() {
            Role::Runs => {}
            Role::Observes => return self.observe_only(),
            Role::Ignores => return self.let_go(),
        }
        self.memory.accept_reset(self.base.status.last_schedule_time, self.now);
        if self.base.deleting && !self.profile.upkeep_while_deleting {
            return;
        }
        let lacks_history = self.memory.runs.journal.is_blank();
        let (children, never_shown) = self.memory.writes.children(self.cache, &self.base, self.now);
        // Add what earlier reconciles could not write.
        let (started, success) = (self.memory.started(), self.memory.writes.unwritten_success());
        self.changed = self.status.last_schedule_time < started || self.status.last_successful_time < success;
        self.status.last_schedule_time = self.status.last_schedule_time.max(started);
        self.status.last_successful_time = self.status.last_successful_time.max(success);
        if let Some(at) = never_shown {
            self.observe(at, Observation::Unconfirmed);
        }
        self.children = children.into_iter().filter(|job| is_child(job, &self.base, self.profile)).collect();
        self.list_active();
        self.list_unrecorded();
        self.recover_requests();
        // Before any of them is deleted for the history limits.
        self.children.clone().iter().for_each(|job| self.observe_end(job));
        self.drop_ended_jobs();
        if lacks_history {
            self.report_lost_pause();
        }
        self.todo.extend(self.profile.stages.iter().copied().map(Task::Stage));
        self.todo.extend(self.memory.runs.lookups().map(RunId::Scheduled).map(Task::Lookup));
        self.todo.extend([Task::FindOverdue, Task::Requests, Task::Gates, Task::Assess, Task::Write]);
    }

    /// Takes the response to the previous request, if there was one. After [`Progress::Done`], call [`Self::finish`].
    pub(crate) fn advance(&mut self, response: Option<Response>) -> Progress {
        if let Some(task) = self.awaiting.take() {
            self.on_response(task, response.unwrap_or_else(|| Response::Deleted(Err(ApiFailure::no_answer()))));
        }
        while let Some(task) = self.todo.pop_front() {
            if let Some(request) = self.start(&task) {
                self.awaiting = Some(task);
                return Progress::Request(request);
            }
            if matches!(task, Task::Assess) {
                return Progress::Decided;
            }
        }
        Progress::Done
    }

    /// [`Self::advance`] for callers without a monitor. `None` means done.
    pub(crate) fn next_request(&mut self, mut response: Option<Response>) -> Option<Request> {
        loop {
            match self.advance(response.take()) {
                Progress::Request(request) => return Some(request),
                Progress::Decided => {}
                Progress::Done => return None,
            }
        }
    }

    fn role(&self) -> Role {
        self.base.role(self.selector)
    }

    fn is_beside_built_in(&self) -> bool {
        self.selector.is_beside_built_in()
    }

    fn history(&self) -> &History {
        self.memory.runs.journal.history()
    }

    pub(crate) fn set_time(&mut self, time: WallTime) {
        self.time = time;
        self.portion.tell_time(time);
    }

    pub(crate) fn base(&self) -> &CronJobObject {
        &self.base
    }

    /// The CronJob that this reconcile began with.
    pub(crate) fn cached(&self) -> &CronJobObject {
        &self.cached
    }

    /// Whether the concurrency policy, the pool or an upstream made the run wait.
    pub(crate) fn was_held_back(&self, at: WallTime) -> bool {
        let reasons = [Reason::Forbid, Reason::MaxActive, Reason::Pool, Reason::Dependency];
        reasons.into_iter().any(|reason| self.memory.runs.was_blocked(at, reason))
    }

    /// When the run scheduled at `at` is meant to start.
    pub(crate) fn start_time(&self, at: WallTime) -> WallTime {
        self.plan.timetable().map_or(at, |timetable| timetable.start_time(at))
    }

    pub(crate) fn take_events(&mut self) -> Vec<EventContent> {
        std::mem::take(&mut self.outcome.events)
    }

    pub(crate) fn started(&self) -> Option<WallTime> {
        self.memory.started()
    }

    /// The scheduled time for which this reconcile may still create a Job. Until it has chosen among several, the newest.
    pub(crate) fn pending_run(&self) -> Option<WallTime> {
        // Search from the end: thousands of Jobs may come first.
        for task in self.awaiting.iter().chain(self.todo.iter().rev()) {
            match task {
                Task::Create(RunId::Scheduled(at)) => return Some(*at),
                Task::Prepare | Task::Gates if self.base.deleting || self.base.spec.suspend => return None,
                Task::Prepare | Task::Gates => {
                    return self.timetable()?.newest_due().filter(|at| Some(*at) > self.started());
                }
                _ => {}
            }
        }
        None
    }

    /// The priority of the request that [`Self::advance`] returned last.
    pub(crate) fn priority(&self) -> Priority {
        let soon = self.time.checked_add_signed(PATIENCE);
        let records_start = self.status.last_schedule_time > self.base.status.last_schedule_time;
        let (run, give_up_at) = match self.awaiting {
            Some(Task::WriteStatus(_)) if records_start && self.protection == Protection::RecordAtOnce => {
                (Some(WallTime::UNIX_EPOCH), None)
            }
            Some(Task::RecordLost(_)) => (Some(WallTime::UNIX_EPOCH), None),
            Some(Task::WriteHistory) => (None, soon),
            Some(Task::DeleteOld(_)) => (self.pending_run(), self.end_of_deletion_wait()),
            _ => (self.pending_run(), None),
        };
        let is_last_deletion = || !matches!(self.todo.front(), Some(Task::DeleteOld(_)));
        let relieves_built_in = self.is_beside_built_in()
            && match self.awaiting {
                Some(Task::WriteStatus(_)) => true,
                Some(Task::DeleteOld(_)) => is_last_deletion(),
                _ => false,
            };
        let expiry = match self.awaiting {
            Some(Task::WriteHistory) if self.role() == Role::Observes => {
                Some(Expiry::At(self.time + observed::HORIZON))
            }
            Some(Task::Refresh) => Some(Expiry::NewVersion),
            Some(Task::WriteStatus(_)) if run.is_none() => self.status_write_expiry().map(Expiry::At),
            _ => None,
        };
        let needed_at = match self.awaiting {
            Some(Task::WriteStatus(_)) => self.first_due(),
            // Without this write, nothing shows why the run waits.
            Some(Task::WriteHistory) if self.backlog.awaited().is_some() => Some(self.now),
            _ => None,
        };
        Priority { run, needed_at, give_up_at, expiry, relieves_built_in }
    }

    pub(crate) fn finish(&mut self) -> Report {
        let mut outcome = std::mem::take(&mut *self.outcome);
        let timetable = self.valid_timetable();
        outcome.next_due = timetable.as_ref().and_then(Agenda::next_due);
        if self.requeue && outcome.error.is_none() {
            let wake = outcome.next_due.and_then(|due| due.checked_add_signed(WAKE_DELAY));
            outcome.requeue = wake.map(|wake| wake.signed_duration_since(self.now).to_std().unwrap_or_default());
        }
        let waiting = timetable.as_ref().filter(|timetable| !self.base.spec.suspend && timetable.window().is_some());
        let expiry = waiting.and_then(|timetable| {
            timetable.deadline_of(timetable.candidate(&mut self.budget)?)?.checked_add_signed(WAKE_DELAY)
        });
        let cleanup = self.memory.cleanup.retry_at(outcome.left_over.as_ref(), self.time);
        let retry = self.memory.runs.journal.retry_at();
        let requeue_at = [self.revisit_at, expiry, cleanup, retry].into_iter().flatten().min();
        Report { outcome, validity: self.validity, requeue_at, awaits_backlog_before: self.backlog.awaited() }
    }

    fn valid_timetable(&self) -> Option<Agenda> {
        self.timetable().filter(|_| self.role() == Role::Runs && !self.base.deleting)
    }

    /// The agenda of the controller that runs the CronJob, whichever that is.
    fn effective_timetable(&self) -> Option<Agenda> {
        if self.role() != Role::Observes || self.base.deleting {
            return self.valid_timetable();
        }
        Plan::of(Arc::new(self.base.without_policy()), None, self.local, self.now).agenda().ok()
    }

    fn timetable(&self) -> Option<Agenda> {
        let (cutoff, history) = (self.memory.schedule.cutoff(), self.memory.runs.journal.history());
        self.plan.agenda_after(self.status.last_schedule_time, cutoff, history).ok()
    }

    /// Goes on with another copy of the CronJob.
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

    /// Whether a Job names this CronJob as its controller. Whether its kind and group are right as well is for [`is_child`] to say.
    fn controls(&self, job: &Job) -> bool {
        job.key.namespace == self.base.key.namespace
            && job.controller.as_ref().is_some_and(|owner| owner.uid == self.base.uid)
    }

    /// Ends the step with an error; what the status gained so far is still written (rule `status-always-written`).
    fn fail(&mut self, error: StepError) {
        self.outcome.error = Some(error);
        self.stop();
    }

    /// Ends the step but for the status, where the peers set no timer.
    fn stop(&mut self) {
        self.todo.clear();
        self.todo.extend([Task::Assess, Task::Write]);
    }

    /// The same where the peers set a timer for the next due instant; ours is armed in any case.
    fn stop_with_timer(&mut self) {
        self.requeue = true;
        self.stop();
    }

    fn emit(&mut self, event_type: EventType, reason: &'static str, message: String) {
        self.outcome.events.push(EventContent { event_type, reason, message, due_minutes: None });
    }

    /// Emits an event that the built-in controller also emits if it is running.
    fn emit_upkeep(&mut self, event_type: EventType, reason: &'static str, message: String) {
        if !self.is_beside_built_in() {
            self.emit(event_type, reason, message);
        }
    }

    fn revisit(&mut self, at: Option<WallTime>) {
        self.revisit_at = self.revisit_at.into_iter().chain(at).min();
    }

    fn emit_for_run(&mut self, event_type: EventType, reason: &'static str, message: String, at: WallTime) {
        let due_minutes = Some(unix_minutes(at));
        self.outcome.events.push(EventContent { event_type, reason, message, due_minutes });
    }

    fn note(&mut self, result: RunResult) {
        self.outcome.results.push(result);
    }

    fn is_active(&self, uid: &Uid) -> bool {
        self.active.holds(uid)
    }

    /// Takes a uid out of `active`; the status counts as changed even if it wasn't in, as in the peers.
    fn drop_active(&mut self, uid: &Uid) {
        self.active.remove(uid);
        self.dropped.insert(uid.clone());
        self.changed = true;
    }

    /// Appends a Job to `active`.
    fn list(&mut self, job: &Job) {
        self.changed = true;
        self.active.push(self.profile.reference_to(job));
    }

    /// Lists the Job of a scheduled run as active and raises `lastScheduleTime`.
    fn add_active(&mut self, job: &Job, at: WallTime) {
        self.list(job);
        self.know_run(at);
        if job.finish.is_none() {
            self.observe(at, Observation::Started { running: true });
        }
    }

    /// The run of `at` has, or had, its Job: lastScheduleTime is to say so, and this actor remembers it until the server knows, even if
    /// the Job vanishes before.
    fn know_run(&mut self, at: WallTime) {
        if self.status.last_schedule_time < Some(at) {
            let timetable = self.timetable();
            self.status.last_schedule_time = Some(at);
            if let Some(timetable) = timetable {
                self.skip_before(&timetable, at);
            }
        }
        self.changed = true;
        self.observe(at, Observation::Started { running: false });
    }
}

/// A GET can show a new calendar annotation before the watch does. The runs wait for that calendar.
fn plan_of(cronjob: &Arc<CronJobObject>, loaded: Option<Arc<Calendar>>, local: Zone, now: WallTime) -> Plan {
    let unloaded = |key| Arc::new(Calendar::unusable(key, None, Mistake::new("is not loaded yet", "wait a moment")));
    let calendar = cronjob.calendar().map(|key| loaded.filter(|it| it.key == key).unwrap_or_else(|| unloaded(key)));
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

/// The group in an `apiVersion`; empty for core.
fn group(api_version: &str) -> &str {
    api_version.rsplit_once('/').map_or("", |(group, _)| group)
}

fn cronjob_of(response: Response) -> Result<Arc<CronJobObject>, ApiFailure> {
    if let Response::CronJob(result) = response { result } else { Err(ApiFailure::no_answer()) }
}

fn job_of(response: Response) -> Result<Arc<Job>, ApiFailure> {
    if let Response::Job(result) = response { result } else { Err(ApiFailure::no_answer()) }
}

fn deleted_of(response: Response) -> Result<(), ApiFailure> {
    if let Response::Deleted(result) = response { result } else { Err(ApiFailure::no_answer()) }
}
