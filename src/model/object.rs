//! CronJobs and Jobs together with the metadata that only this controller reads.

use std::ops::Deref;
use std::sync::Arc;

use super::{Adoption, CronJob, CronJobStatus, Job, Reason, StoredHistory, WallTime};

/// The annotation that holds the run history of a CronJob.
pub(crate) const HISTORY_ANNOTATION: &str = "cronjob-controller.dev/history";
/// The label that includes a CronJob in the per-CronJob metrics, or excludes it.
pub(crate) const METRICS_LABEL: &str = "cronjob-controller.dev/metrics";
/// The finalizer that keeps a Job until its CronJob has recorded the run.
pub(crate) const RUN_FINALIZER: &str = "cronjob-controller.dev/record-run";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CronJobObject {
    /// Its starting deadline is the effective one, which may come from an annotation.
    pub(crate) cronjob: Arc<CronJob>,
    pub(crate) adoption: Adoption,
    /// What is wrong with one of our annotations. No run starts until it is fixed.
    pub(crate) invalid: Option<Box<str>>,
    pub(crate) history: StoredHistory,
    /// `ttlSecondsAfterFinished` of the Job template.
    pub(crate) job_ttl_s: Option<u32>,
    /// The value of [`METRICS_LABEL`].
    pub(crate) metrics: Option<bool>,
}

impl CronJobObject {
    /// A CronJob without any of our metadata.
    pub(crate) fn plain(cronjob: Arc<CronJob>) -> Self {
        Self {
            cronjob,
            adoption: Adoption::Unmarked,
            invalid: None,
            history: StoredHistory::Missing,
            job_ttl_s: None,
            metrics: None,
        }
    }

    pub(crate) fn with_status(&self, status: CronJobStatus) -> Self {
        Self { cronjob: Arc::new(CronJob { status, ..CronJob::clone(self) }), ..self.clone() }
    }
}

impl Deref for CronJobObject {
    type Target = CronJob;

    fn deref(&self) -> &CronJob {
        &self.cronjob
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobObject {
    pub(crate) job: Arc<Job>,
    /// The index of [`RUN_FINALIZER`] in `metadata.finalizers`.
    pub(crate) finalizer: Option<u32>,
    /// Whether it has [`CREATED_BY_ANNOTATION`](super::CREATED_BY_ANNOTATION).
    pub(crate) is_ours: bool,
}

impl Deref for JobObject {
    type Target = Job;

    fn deref(&self) -> &Job {
        &self.job
    }
}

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
}

/// The values of the per-CronJob metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CronJobHealth {
    pub(crate) next_run: Option<WallTime>,
    pub(crate) last_success: Option<WallTime>,
    /// When the schedule implies another success at the latest.
    pub(crate) success_expected: Option<WallTime>,
    pub(crate) consecutive_failures: u32,
    pub(crate) blocked: Option<(WallTime, Reason)>,
}

impl CronJobHealth {
    pub(crate) fn is_healthy(&self, now: WallTime) -> bool {
        self.consecutive_failures == 0 && self.blocked.is_none() && self.success_expected.is_none_or(|by| now <= by)
    }
}
