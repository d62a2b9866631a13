//! What a reconcile learns beyond CronJobs and Jobs: causes from Pods, the runs of another controller, and who listens.

use std::fmt;
use std::sync::Arc;

use crate::health::Assessment;
use crate::model::{Blocked, CreateError, FinishedRun, History, Job, OutputLimits, Route, SkippedRuns, WallTime};
use crate::plan::{Calendar, CronJobObject};

/// Answers from caches, without I/O. Nothing that it says decides whether a run starts.
pub(crate) trait Witness: fmt::Debug + Send + Sync {
    /// `run` with the cause and the start time that the Pods of its `job` show.
    fn complete(&self, run: FinishedRun, job: &Job) -> FinishedRun;

    /// Whether it has a Job that may need a cause, while Pods and events are still being listed for the first time.
    fn awaits_pods(&self, cronjob: &CronJobObject) -> bool;

    /// `cronjob` has the status and the history that this reconcile is about to write. `None` while its Jobs are
    /// unknown.
    fn review(&self, cronjob: CronJobObject, calendar: Option<Arc<Calendar>>, now: WallTime) -> Option<Review>;

    fn output_limits(&self, cronjob: &CronJobObject) -> OutputLimits;

    fn route(&self, cronjob: &CronJobObject) -> Route;

    /// What is wrong with the receivers that `cronjob` names.
    fn unknown_receivers(&self, cronjob: &CronJobObject) -> Vec<String>;

    /// Whether all receivers are done with the notification.
    fn is_settled(&self, key: &str) -> bool;

    /// The length of the annotation.
    fn size(&self, cronjob: &CronJobObject, history: &History) -> usize;
}

/// An outcome of a run that a user or another controller was in charge of.
#[derive(Clone, Debug)]
pub(crate) enum Observed {
    Finished(FinishedRun, Arc<Job>),
    /// With the scheduled time before them.
    Skipped(SkippedRuns, Option<WallTime>),
}

#[derive(Clone, Debug)]
pub(crate) struct Review {
    /// It does not reflect the skips among `outcomes`, nor the runs whose Jobs were deleted unfinished.
    pub(crate) assessment: Assessment,
    /// What the history lacks.
    pub(crate) outcomes: Vec<Observed>,
    /// Only of an observed CronJob, like `create_error` and `wrong_zone`.
    pub(crate) blocked: Option<Blocked>,
    pub(crate) create_error: Option<CreateError>,
    /// A new value of [`History::wrong_zone`], and the Warning about it.
    pub(crate) wrong_zone: Option<(u32, String)>,
    /// The assessment reflects an outcome that is about to be recorded. The incident waits for its event.
    pub(crate) is_ahead: bool,
    /// When there may be more outcomes without a watch event.
    pub(crate) revisit_at: Option<WallTime>,
}

impl Review {
    pub(crate) fn of(assessment: Assessment) -> Self {
        let (outcomes, blocked, create_error, wrong_zone, is_ahead, revisit_at) = Default::default();
        Self { assessment, outcomes, blocked, create_error, wrong_zone, is_ahead, revisit_at }
    }

    pub(crate) fn revisit(&mut self, at: WallTime) {
        self.revisit_at = self.revisit_at.into_iter().chain([at]).min();
    }
}
