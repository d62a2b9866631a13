//! The metadata that this controller adds to Jobs and CronJobs.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use super::{CronJob, Job, Reason, WallTime};

/// The annotation that holds the run history of a CronJob.
pub(crate) const HISTORY_ANNOTATION: &str = "cronjob-controller.dev/history";
/// The label that includes a CronJob in the per-CronJob metrics, or excludes it.
pub(crate) const METRICS_LABEL: &str = "cronjob-controller.dev/metrics";
/// The finalizer that keeps a Job until its CronJob has recorded the run.
pub(crate) const RUN_FINALIZER: &str = "cronjob-controller.dev/record-run";

/// On the Job of a manual run or a backfill: the id of the request, and the scheduled time.
pub(crate) const REQUEST_ANNOTATIONS: [&str; 2] =
    ["cronjob-controller.dev/request", "cronjob-controller.dev/scheduled-time"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobObject {
    pub(crate) job: Arc<Job>,
    /// The index of [`RUN_FINALIZER`] in `metadata.finalizers`.
    pub(crate) finalizer: Option<u32>,
    /// Whether it has [`CREATED_BY_ANNOTATION`](super::CREATED_BY_ANNOTATION).
    pub(crate) is_ours: bool,
    /// From [`REQUEST_ANNOTATIONS`].
    pub(crate) request: Option<Box<(Arc<str>, WallTime)>>,
}

impl Deref for JobObject {
    type Target = Job;

    fn deref(&self) -> &Job {
        &self.job
    }
}

/// Environment variables by name.
pub(crate) type Environment = BTreeMap<String, String>;

/// The Job to create for a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NewJob {
    pub(crate) cronjob: Arc<CronJob>,
    pub(crate) name: Box<str>,
    pub(crate) at: WallTime,
    pub(crate) offset_s: i32,
    pub(crate) finalizer: bool,
    /// Whether it gets [`CREATED_BY_ANNOTATION`](super::CREATED_BY_ANNOTATION).
    pub(crate) signed: bool,
    /// The id of the request, unless it is a scheduled run.
    pub(crate) request: Option<Arc<str>>,
    /// Whether its containers get the scheduled time and `env`.
    pub(crate) exposes_time: bool,
    pub(crate) env: Environment,
}

/// The values of the per-CronJob metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CronJobHealth {
    pub(crate) next_run: Option<WallTime>,
    pub(crate) last_success: Option<WallTime>,
    /// When the schedule implies another success at the latest.
    pub(crate) success_expected: Option<WallTime>,
    pub(crate) has_policy: bool,
    pub(crate) invalid_annotations: bool,
    pub(crate) consecutive_failures: u32,
    pub(crate) blocked: Option<(WallTime, Reason)>,
}

impl CronJobHealth {
    pub(crate) fn is_healthy(&self, now: WallTime) -> bool {
        !self.invalid_annotations
            && self.consecutive_failures == 0
            && self.blocked.is_none()
            && self.success_expected.is_none_or(|by| now <= by)
    }
}
