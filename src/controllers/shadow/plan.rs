//! A dry run for shadow mode: it works out what this controller would do now, by running the real [`Reconcile`] on a
//! copy of the observed objects.
//!
//! Invariants
//! - Only GETs are sent. Each write gets the response that the API server would most likely give, and is applied to the
//!   copy. Writes of the run history are ignored.
//! - The reconcile is repeated until it writes nothing, because the watch events of its own writes would enqueue the
//!   CronJob again in the real controller.

use std::sync::Arc;

use chrono::TimeDelta;

use super::Jobs;
use super::view::{CronJobView, ViewJobCache};
use crate::api::wire;
use crate::cluster::Handover;
use crate::controllers::calendars::Calendars;
use crate::controllers::cronjob::Calls;
use crate::model::{
    ApiFailure, ClusterText, CronJob, CronJobStatus, Cutoff, Job, NewJob, ObjectKey, ObjectReference, OwnerReference,
    Policy, RunResult, WallTime,
};
use crate::reconcile::{
    Context, CronJobValidity, JobCache, Memory, PORTION, Priority, Reconcile, ReconcileReport, ReconcileRequest,
    ReconcileResponse, Settings,
};
use crate::telemetry::InvalidReason;

/// The most reconciles in one plan, not counting those for further batches of history deletions. It covers creating a
/// Job, recording it, deleting old Jobs and a last reconcile without writes.
const MAX_RECONCILES: usize = 6;

/// Where the GETs of a dry run are served from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadFrom {
    /// From the API server.
    ApiServer,
    /// From the view. This is for views of a past state, which the API server can no longer show.
    View,
}

/// What this controller would do about the run that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) enum Action {
    /// Its Job is created.
    Start,
    /// Active Jobs are deleted, then its Job is created.
    Replace,
    /// It is skipped, because `concurrencyPolicy` is `Forbid` and an earlier run is active.
    Skip,
    /// It is past `startingDeadlineSeconds`.
    Missed,
    /// A Job with its name already exists.
    Exists,
    /// The CronJob is suspended.
    Suspended,
    /// The schedule or the time zone is invalid, or the schedule is never due.
    Invalid,
    /// Nothing is due.
    #[default]
    None,
}

impl Action {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Replace => "replace",
            Self::Skip => "skip",
            Self::Missed => "missed",
            Self::Exists => "exists",
            Self::Suspended => "suspended",
            Self::Invalid => "invalid",
            Self::None => "none",
        }
    }
}

/// The result of a dry run: the Job that this controller would create, and those that it would delete.
#[derive(Clone, Debug)]
pub(super) struct ShadowPlan {
    pub(super) action: Action,
    /// The scheduled time of the run to start.
    pub(super) start: Option<WallTime>,
    /// The finished Jobs to delete for the history limits.
    pub(super) history: Vec<Arc<Job>>,
    /// The active Jobs that the run replaces.
    pub(super) replaced: Vec<Arc<Job>>,
    /// The observed state that the plan was made on.
    pub(super) before: CronJobView,
    /// The time that the plan was made for.
    pub(super) now: WallTime,
    pub(super) hints: DeviationHints,
}

/// Situations that came up during a dry run, and in which the upstream controllers are known to decide differently.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct DeviationHints {
    /// A running Job that was missing from `status.active` was added back.
    pub(super) readopted: bool,
    /// A finished run that the status lacked was recorded in `status.lastScheduleTime`.
    pub(super) recorded: bool,
    /// An entry of `status.active` was dropped because a Job with another uid has its name.
    pub(super) other_uid: bool,
    /// The CronJob on the API server listed an active Job that the cached one did not.
    pub(super) live_copy: bool,
    /// The most entries of `status.active` that one reconcile dropped or replaced.
    pub(super) left_active: usize,
}

/// Performs the dry runs for one API.
pub(super) struct Planner {
    pub(super) settings: Settings,
    pub(super) jobs: Jobs,
    pub(super) calendars: Calendars,
    pub(super) calls: Calls,
}

/// The simulated writes of one reconcile.
#[derive(Default)]
struct Writes {
    created: Option<Arc<Job>>,
    deleted: Vec<Arc<Job>>,
    status: Option<CronJobStatus>,
}

impl Writes {
    fn is_empty(&self) -> bool {
        self.created.is_none() && self.deleted.is_empty() && self.status.is_none()
    }
}

impl Planner {
    /// Plans what this controller would do with `view` at `now`. No run scheduled at or before `cutoff` starts.
    pub(super) async fn plan(
        &self,
        view: &CronJobView,
        cutoff: Option<Cutoff>,
        now: WallTime,
        read_from: ReadFrom,
    ) -> ShadowPlan {
        let mut plan = ShadowPlan::nothing(view.clone(), now);
        let mut scratch = view.clone();
        for _ in 0..MAX_RECONCILES + view.jobs.len() / PORTION {
            let (outcome, writes) = self.dry_run(&scratch, cutoff, &mut plan, read_from).await;
            plan.set_action(&scratch.cronjob, &outcome);
            if writes.is_empty() {
                break;
            }
            plan.add_writes(&writes, &scratch);
            for job in &writes.deleted {
                scratch.remove(&job.uid);
            }
            if let Some(job) = writes.created {
                scratch.put(job);
            }
            if let Some(status) = writes.status {
                scratch.set_status(status);
            }
        }
        plan
    }

    /// Runs one reconcile, and returns its writes instead of sending them.
    async fn dry_run(
        &self,
        view: &CronJobView,
        cutoff: Option<Cutoff>,
        plan: &mut ShadowPlan,
        read_from: ReadFrom,
    ) -> (ReconcileReport, Writes) {
        let job_cache = ViewJobCache { view, cache: &self.jobs };
        let mut memory = Memory::default();
        memory.set_cutoff(cutoff);
        let context = Context { calendar: self.calendars.of(&view.cronjob).await, ..Context::default() };
        let mut reconcile =
            Reconcile::begin(self.settings, context, view.cronjob.clone(), &job_cache, &mut memory, plan.now);
        let (mut response, mut writes) = (None, Writes::default());
        while let Some(request) = reconcile.next_request(response.take()) {
            response = Some(self.respond(&request, &job_cache, &mut writes, plan, read_from).await);
        }
        (reconcile.finish(), writes)
    }

    async fn respond(
        &self,
        request: &ReconcileRequest,
        job_cache: &ViewJobCache<'_>,
        writes: &mut Writes,
        plan: &mut ShadowPlan,
        read_from: ReadFrom,
    ) -> ReconcileResponse {
        match request {
            ReconcileRequest::GetCronJob { .. }
            | ReconcileRequest::GetUpstream { .. }
            | ReconcileRequest::GetJob { .. } => self.read(request, job_cache, &mut plan.hints, read_from).await,
            ReconcileRequest::CreateJob(new) => {
                let NewJob { cronjob, name, at, .. } = &**new;
                let job = simulate_create(job_cache, wire(self.settings.flavor).api_version, cronjob, name, *at);
                writes.created = job.as_ref().ok().cloned();
                ReconcileResponse::Job(job)
            }
            ReconcileRequest::DeleteJob { key, .. } => {
                writes.deleted.extend(job_cache.view.jobs.iter().find(|job| job.key == *key).cloned());
                ReconcileResponse::Deleted(Ok(()))
            }
            ReconcileRequest::PatchStatus { status, .. } => {
                writes.status = Some(status.clone());
                ReconcileResponse::CronJob(Ok(Arc::new(job_cache.view.cronjob.with_status(status.clone()))))
            }
            ReconcileRequest::PatchHistory { .. } => response_from_view(request, job_cache),
        }
    }

    /// Serves a GET. A cached Job is returned directly. Other objects come from the API server if `read_from` allows it
    /// and the request works, and otherwise from the view.
    async fn read(
        &self,
        request: &ReconcileRequest,
        job_cache: &ViewJobCache<'_>,
        hints: &mut DeviationHints,
        read_from: ReadFrom,
    ) -> ReconcileResponse {
        let known = match request {
            ReconcileRequest::GetJob { key } => job_cache.get(key).map(|job| ReconcileResponse::Job(Ok(job))),
            _ => None,
        };
        let response = match (known, read_from) {
            (Some(response), _) => response,
            (None, ReadFrom::View) => response_from_view(request, job_cache),
            (None, ReadFrom::ApiServer) => {
                let response = self.calls.perform(request, &Priority::default(), None, &Handover::default()).await;
                if is_definite(&response) { response } else { response_from_view(request, job_cache) }
            }
        };
        hints.note_response(&response, job_cache.view);
        response
    }
}

/// The response according to the view: its CronJob, or 404 for a Job that the caller has not found in it.
fn response_from_view(request: &ReconcileRequest, job_cache: &ViewJobCache<'_>) -> ReconcileResponse {
    match request {
        ReconcileRequest::GetJob { .. } => ReconcileResponse::Job(Err(api_failure(404, "NotFound"))),
        _ => ReconcileResponse::CronJob(Ok(job_cache.view.cronjob.clone())),
    }
}

/// Whether a response is an object or a NotFound, and not some other failure.
fn is_definite(response: &ReconcileResponse) -> bool {
    match response {
        ReconcileResponse::CronJob(Err(failure))
        | ReconcileResponse::Job(Err(failure))
        | ReconcileResponse::Deleted(Err(failure)) => failure.is_not_found(),
        _ => true,
    }
}

/// The response that the API server would give to the creation of a Job. Rejections by quotas, admission webhooks or a
/// terminating namespace are not predicted.
fn simulate_create(
    job_cache: &ViewJobCache<'_>,
    api_version: &str,
    cronjob: &CronJob,
    name: &str,
    at: WallTime,
) -> Result<Arc<Job>, ApiFailure> {
    let key = ObjectKey::new(cronjob.key.namespace.clone(), name);
    if job_cache.get(&key).is_some() {
        return Err(api_failure(409, "AlreadyExists"));
    }
    let owner = OwnerReference {
        api_version: api_version.into(),
        kind: "CronJob".into(),
        name: (&*cronjob.key.name).into(),
        uid: cronjob.uid.clone(),
    };
    Ok(Arc::new(Job {
        uid: format!("planned:{key}").into(),
        key,
        resource_version: Box::default(),
        creation_time: None,
        start_time: None,
        deleting: false,
        controller: Some(owner),
        scheduled_time: Some(at),
        finish: None,
        succeeded: false,
        completion_time: None,
    }))
}

fn api_failure(code: u16, reason: &str) -> ApiFailure {
    ApiFailure { code, reason: reason.into(), message: ClusterText::own_words(reason), ..ApiFailure::default() }
}

impl ShadowPlan {
    /// A plan to do nothing about `before`.
    pub(super) fn nothing(before: CronJobView, now: WallTime) -> Self {
        Self {
            action: Action::None,
            start: None,
            history: Vec::new(),
            replaced: Vec::new(),
            before,
            now,
            hints: DeviationHints::default(),
        }
    }

    /// Every Job that would be deleted.
    pub(super) fn deletions(&self) -> impl Iterator<Item = &Arc<Job>> {
        self.history.iter().chain(&self.replaced)
    }

    /// Sets the action from the report of a reconcile. The first reconcile that has an action determines it.
    fn set_action(&mut self, cronjob: &CronJob, ReconcileReport { outcome, validity, .. }: &ReconcileReport) {
        if self.action != Action::None {
            return;
        }
        let has = |result| outcome.results.contains(&result);
        let is_invalid = |reason: InvalidReason| reason != InvalidReason::LastScheduleTime;
        self.action = if has(RunResult::Replaced) {
            Action::Replace
        } else if has(RunResult::Created) {
            Action::Start
        } else if has(RunResult::SkippedForbid) {
            Action::Skip
        } else if has(RunResult::MissedDeadline) {
            Action::Missed
        } else if has(RunResult::AlreadyExists) {
            Action::Exists
        } else if *validity == CronJobValidity::NeverDue
            || matches!(validity, CronJobValidity::Invalid(reason) if is_invalid(*reason))
        {
            Action::Invalid
        } else if cronjob.spec.suspend {
            Action::Suspended
        } else {
            Action::None
        };
    }

    /// Adds the writes of a reconcile that ran on `view`.
    fn add_writes(&mut self, writes: &Writes, view: &CronJobView) {
        let created = writes.created.as_ref();
        self.start = self.start.or_else(|| created.and_then(|job| job.scheduled_time));
        let (history, replaced): (Vec<_>, Vec<_>) =
            writes.deleted.iter().cloned().partition(|job| job.finish.is_some());
        let active = &view.cronjob.status.active;
        let forgotten = |job: &Arc<Job>| !active.iter().any(|reference| reference.uid == job.uid);
        // Such a Job was added back to `status.active` and replaced within one reconcile.
        self.hints.readopted |= replaced.iter().any(forgotten);
        self.history.extend(history);
        self.replaced.extend(replaced);
        if let Some(status) = &writes.status {
            self.hints.note_status_write(&view.cronjob, status, created);
        }
    }

    /// Whether this plan and `other` start the same run, or start none for the same reason.
    pub(super) fn starts_as(&self, other: &Self) -> bool {
        self.start == other.start && (self.start.is_some() || self.action == other.action)
    }

    pub(super) fn policy(&self) -> Policy {
        self.before.cronjob.spec.policy
    }
}

impl DeviationHints {
    /// Sets the hints that the response to a GET reveals.
    fn note_response(&mut self, response: &ReconcileResponse, view: &CronJobView) {
        match response {
            ReconcileResponse::CronJob(Ok(live)) => {
                let cached = &view.cronjob.status.active;
                let is_newer = |entry: &ObjectReference| !cached.iter().any(|old| old.uid == entry.uid);
                self.live_copy |= live.uid == view.cronjob.uid && live.status.active.iter().any(is_newer);
            }
            ReconcileResponse::Job(Ok(job)) => {
                let active = &view.cronjob.status.active;
                let named = active.iter().find(|reference| *reference.name == *job.key.name);
                self.other_uid |= named.is_some_and(|reference| reference.uid != job.uid);
            }
            _ => {}
        }
    }

    /// Sets the hints that a status write reveals.
    fn note_status_write(&mut self, cronjob: &CronJob, written: &CronJobStatus, created: Option<&Arc<Job>>) {
        let before = &cronjob.status;
        let is_readopted = |entry: &ObjectReference| {
            !before.active.iter().any(|old| old.uid == entry.uid) && created.is_none_or(|job| job.uid != entry.uid)
        };
        let readopted = written.active.iter().any(is_readopted);
        self.readopted |= readopted;
        let raised = written.last_schedule_time > before.last_schedule_time;
        self.recorded |= raised && created.is_none() && !readopted;
        let left = before.active.iter().filter(|entry| !written.active.iter().any(|kept| kept.uid == entry.uid));
        self.left_active = self.left_active.max(left.count());
    }
}

/// If a reconcile comes later than this after a scheduled time, it plans for the current time and not for the scheduled
/// one.
pub(super) const ON_TIME_WITHIN: TimeDelta = TimeDelta::seconds(5);
