//! The inputs and outputs of a [`Reconcile`](super::Reconcile) of one CronJob. It begins with a [`Context`], exchanges
//! [`ReconcileRequest`]s for [`ReconcileResponse`]s, and ends with a [`ReconcileReport`]. [`Call`] and [`Answer`] are
//! the public subset of the requests and responses.

use std::sync::Arc;
use std::time::Duration;

use chrono::{SubsecRound, TimeDelta};

use super::call::{Answer, Call, Outcome};
use super::coordinator::Coordinator;
use super::edits::Edit;
use crate::model::{
    ApiFailure, Class, CronJob, CronJobSelector, CronJobStatus, EventContent, FinishedRun, Flavor, History,
    InvalidReason, Job, NewJob, NotificationRoute, ObjectKey, RequestGroup, RunRecord, Uid, WallTime,
};
use crate::plan::{Calendar, CronJobObject};

const LONGEST_JOB_STATUS_WAIT: TimeDelta = TimeDelta::seconds(10);

/// Computes the length of the run history annotation for the CronJob with this uid.
pub(crate) type HistorySize = fn(&History, &Uid) -> usize;

/// What a reconcile needs to know about the process that runs it.
#[derive(Debug, Default)]
pub(crate) struct Context {
    /// The last edit of the schedule that the watch showed.
    pub(crate) edit: Option<Arc<Edit>>,
    pub(crate) calendar: Option<Arc<Calendar>>,
    /// Access to other CronJobs. Without it, the annotations `pool` and `after` delay no run.
    pub(crate) coordinator: Option<Box<dyn Coordinator>>,
    pub(crate) failover: Option<Failover>,
    pub(crate) selector: CronJobSelector,
    /// Warning messages about the notification receivers that the CronJob names and that are not configured.
    pub(crate) unknown_receivers: Box<[String]>,
    /// Without it, the run history has no size limit.
    pub(crate) history_size: Option<HistorySize>,
    pub(crate) reads_history: bool,
    pub(crate) writes_history: bool,
    pub(crate) protection: Protection,
    /// The Jobs that are being deleted and whose Pods have ended. Only a finalizer keeps them.
    pub(crate) ended_jobs: Box<[Uid]>,
    /// When the Job controller queued the oldest of its unfinished reconciles for this CronJob's Jobs.
    pub(crate) backlog_since: Option<WallTime>,
    /// For `max-duration`: the Jobs whose first Pod had to wait in this controller's queue, and when that wait ended.
    pub(crate) first_pods_requested_at: Box<[(Uid, WallTime)]>,
    /// For a CronJob that has been released: a Job of ours that its status lacks.
    pub(crate) left_behind: Option<Arc<Job>>,
    /// The CronJob that had this name until a few minutes ago, with its last history.
    pub(crate) predecessor: Option<Arc<CronJobObject>>,
    /// The CronJob's receivers, if its stored history has unaddressed parts.
    pub(crate) route: Option<Box<NotificationRoute>>,
}

/// This replica became the leader after another one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failover {
    pub(crate) at: WallTime,
    /// When the previous leader last renewed the Lease.
    pub(crate) previous_renewal: Option<WallTime>,
    /// The CronJob cache shows everything that the previous leader wrote.
    pub(crate) cache_is_current: bool,
    /// The Job controller failed over too, so the status of Jobs is as old as the outage.
    pub(crate) includes_jobs: bool,
    /// The CronJob has an unfinished Job that only waits for its succeeded Pods to be counted.
    pub(crate) has_uncounted_success: bool,
}

impl Failover {
    /// When the outage began, if the scheduled time `at` falls into it.
    pub(super) fn no_leader_since(&self, at: WallTime) -> Option<WallTime> {
        self.previous_renewal.filter(|since| *since < at && at <= self.at).map(|since| since.trunc_subsecs(0))
    }

    /// Until this time, a Job that looks unfinished may have completed during the outage. The wait grows with the
    /// length of the outage, so that a routine failover causes little delay.
    pub(crate) fn job_status_stale_until(&self) -> Option<WallTime> {
        let outage = self.at.signed_duration_since(self.previous_renewal.filter(|_| self.includes_jobs)?);
        self.at.checked_add_signed((outage / 4).min(LONGEST_JOB_STATUS_WAIT))
    }
}

/// How a run is protected against its Job being deleted before it is recorded (rule `short-ttl-held`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Protection {
    /// The Job stays long enough.
    #[default]
    None,
    /// The Job is created with the run finalizer.
    Finalizer,
    /// The controller may be unable to remove a finalizer, so the status is written ahead of other runs.
    RecordAtOnce,
}

impl Protection {
    /// Whether a Job of `cronjob` could be deleted within `short_ttl`. `beside_built_in` means that the built-in
    /// CronJob controller is running too.
    pub(crate) fn is_needed(cronjob: &CronJobObject, short_ttl: Duration, beside_built_in: bool) -> bool {
        // The built-in controller deletes a finished Job whether or not its run is recorded.
        let keeps_none = [cronjob.spec.successful_limit, cronjob.spec.failed_limit].contains(&Some(0));
        // Replace can delete the Job of a manual run or a backfill at any time.
        let has_request = cronjob.open_requests().next().is_some();
        // The finalizer makes a deletion behave like a foreground one, so the Job keeps its pool slot while it has
        // Pods.
        let is_in_pool = cronjob.policy().pool.is_some();
        // A time whose result is unknown stays outstanding.
        let is_held = has_request || is_in_pool || cronjob.needs_every_time();
        let ttl_s = if is_held || beside_built_in && keeps_none { Some(0) } else { cronjob.job_ttl_s };
        ttl_s.is_some_and(|ttl_s| u64::from(ttl_s) < short_ttl.as_secs())
    }
}

/// Why [`Reconcile::advance`](super::Reconcile::advance) has returned.
#[derive(Debug)]
pub(crate) enum ReconcileProgress {
    /// The caller must send this request and pass in the response.
    Request(ReconcileRequest),
    /// The decisions are made. What the caller adds to the run history now is included in the writes that follow.
    Decided,
    Done,
}

/// A request to the API server. `base` is the version of the CronJob that a patch is based on, and `history` is the new
/// value of the run history annotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReconcileRequest {
    GetCronJob {
        key: ObjectKey,
    },
    /// A CronJob that the annotation `after` names. It may belong to the other API.
    GetUpstream {
        flavor: Flavor,
        key: ObjectKey,
    },
    GetJob {
        key: ObjectKey,
    },
    CreateJob(Box<NewJob>),
    /// With `foreground`, the Job remains until its Pods are gone.
    DeleteJob {
        key: ObjectKey,
        uid: Uid,
        foreground: bool,
    },
    PatchStatus {
        base: Arc<CronJob>,
        status: CronJobStatus,
        history: Option<Arc<History>>,
    },
    PatchHistory {
        base: Arc<CronJob>,
        history: Arc<History>,
    },
}

impl ReconcileRequest {
    pub(super) fn delete(job: &Job, foreground: bool) -> Self {
        Self::DeleteJob { key: job.key.clone(), uid: job.uid.clone(), foreground }
    }

    /// Converts to the public form, without this project's metadata. `None` for a request that has no public form.
    pub(crate) fn into_call(self) -> Option<Call> {
        Some(match self {
            Self::GetCronJob { key } => Call::GetCronJob { key },
            Self::GetJob { key } => Call::GetJob { key },
            Self::CreateJob(job) => {
                let NewJob { cronjob, name, at, offset_s, request: None, .. } = *job else { return None };
                Call::CreateJob { cronjob, name, at, offset_s }
            }
            Self::DeleteJob { key, uid, .. } => Call::DeleteJob { key, uid },
            Self::PatchStatus { base, status, .. } => Call::PatchStatus { base, status },
            Self::GetUpstream { .. } | Self::PatchHistory { .. } => return None,
        })
    }
}

/// When a request is withdrawn, even if it has been sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expiry {
    At(WallTime),
    /// Shortly after the actor has got a message, which may let a run start, and at the latest at this time.
    NextMessage(Option<WallTime>),
    /// Once the watch has delivered another version of the CronJob. It then fails like a conflict.
    NewVersion,
}

/// How urgent a request is, and when it is no longer wanted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Priority {
    /// Whether a run is waiting for the response.
    pub(crate) is_urgent: bool,
    pub(crate) group: RequestGroup,
    /// `None` for upkeep, which follows all runs.
    pub(crate) class: Option<Class>,
    /// Although a run waits for it, the reconcile may give up its worker.
    pub(crate) frees_worker: bool,
    /// It deletes a Job whose replacement must follow without another wait.
    pub(crate) precedes_create: bool,
    /// It is withdrawn if it is still queued at this time.
    pub(crate) send_by: Option<WallTime>,
    pub(crate) expiry: Option<Expiry>,
}

impl Priority {
    pub(crate) fn at_once(class: Class) -> Self {
        Self { is_urgent: true, class: Some(class), ..Self::default() }
    }
}

#[derive(Clone, Debug)]
pub(crate) enum ReconcileResponse {
    CronJob(Result<Arc<CronJobObject>, ApiFailure>),
    Job(Result<Arc<Job>, ApiFailure>),
    Deleted(Result<(), ApiFailure>),
}

impl From<Answer> for ReconcileResponse {
    fn from(answer: Answer) -> Self {
        match answer {
            Answer::CronJob(result) => Self::CronJob(result.map(|cronjob| Arc::new(CronJobObject::plain(cronjob)))),
            Answer::Job(result) => Self::Job(result),
            Answer::Deleted(result) => Self::Deleted(result),
        }
    }
}

/// Something that a reconcile passes to the monitor to report, and that the upstream controllers do not report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    /// The run history has a new entry for `run`. The cause of a failure is not yet filled in.
    Recorded {
        run: FinishedRun,
        job: Arc<Job>,
    },
    /// The entry of `run` is a failure that has no specific cause yet.
    LacksCause {
        run: FinishedRun,
        job: Arc<Job>,
    },
    /// A run has its final outcome. `counted_before` is true if the previous leader has counted it in its metrics.
    Final {
        record: RunRecord,
        counted_before: bool,
        failures_in_a_row: u32,
    },
    Event(EventContent),
}

/// Whether a CronJob can run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum CronJobValidity {
    /// The reconcile failed before it could check.
    #[default]
    Unknown,
    Valid,
    /// Its schedule matches no further date. Upstream treats that as invalid, but users choose it for a CronJob that
    /// they only trigger manually.
    NeverDue,
    Invalid(InvalidReason),
}

/// The result of a reconcile.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReconcileReport {
    pub(crate) outcome: Outcome,
    pub(crate) validity: CronJobValidity,
    /// When to reconcile for another reason than the next scheduled time.
    pub(crate) requeue_at: Option<WallTime>,
    /// Set if a run waits for the Job controller to finish the reconciles that were queued before this time.
    pub(crate) awaits_backlog_before: Option<WallTime>,
}
