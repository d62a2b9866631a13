//! What a reconcile learns beyond CronJobs and Jobs: causes from Pods, the runs of another controller, and who listens.

use std::fmt;
use std::sync::Arc;

use crate::model::{Blocked, FinishedRun, History, Job, Kinds, SkippedRuns, Stuck, WallTime};
use crate::plan::{CronJobObject, Plan};

/// Answers from caches, without I/O. Nothing that it says decides whether a run starts.
pub(crate) trait Witness: fmt::Debug + Send + Sync {
    /// `run` with the cause and the start time that the Pods of its `job` show.
    fn complete(&self, run: FinishedRun, job: &Job) -> FinishedRun;

    /// `current` makes the CronJob with the status and the history that this reconcile is about to write.
    fn review(&self, plan: &Plan, history: &History, current: &dyn Fn() -> CronJobObject, now: WallTime) -> Review;

    /// The kinds of notifications that some receiver wants.
    fn wanted(&self, cronjob: &CronJobObject) -> Kinds;

    /// What is wrong with the receivers that `cronjob` names.
    fn unknown_receivers(&self, cronjob: &CronJobObject) -> Vec<String>;

    /// Whether all receivers are done with the notification.
    fn is_settled(&self, id: &str) -> bool;

    /// The length of the annotation.
    fn size(&self, cronjob: &CronJobObject, history: &History) -> usize;
}

/// An outcome of a run that another controller was in charge of.
#[derive(Clone, Debug)]
pub(crate) enum Observed {
    Finished(FinishedRun, Arc<Job>),
    /// With the scheduled time before them.
    Skipped(SkippedRuns, Option<WallTime>),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Review {
    /// Only of an observed CronJob, like `blocked`.
    pub(crate) outcomes: Vec<Observed>,
    pub(crate) blocked: Option<Blocked>,
    pub(crate) stuck: Option<Stuck>,
    /// When the review may change without a watch event.
    pub(crate) revisit_at: Option<WallTime>,
}

impl Review {
    pub(crate) fn revisit(&mut self, at: WallTime) {
        self.revisit_at = self.revisit_at.into_iter().chain([at]).min();
    }
}
