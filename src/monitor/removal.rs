//! Decides whether a run counts as failed whose Job the controller has seen deleted before it finished.

use crate::model::{Diagnosis, FailureKind, FinishedRun, History, Job, Removal};
use crate::reconcile::HistoryHandle;

/// Returns `run` with its [`Removal`]. If the run before it was deleted unfinished too, both have failed.
pub(super) fn classified(handle: &mut HistoryHandle<'_, '_>, run: FinishedRun, job: &Job) -> FinishedRun {
    if let Some(stuck) = as_stuck(handle.history(), &run, job) {
        return stuck;
    }
    // Its Jobs go with the CronJob.
    if handle.stored().deleting {
        return run;
    }
    let earlier = handle.history().finished().take_while(|entry| !entry.is_same(&run));
    let deleted_before = earlier.last().filter(|previous| previous.removal != Removal::Unseen).cloned();
    let has_failed = deleted_before.is_some() || run.cause.as_deref().is_some_and(is_failed_attempt);
    if let Some(previous) = deleted_before {
        handle.amend(&FinishedRun { removal: Removal::Failed, ..previous });
    }
    FinishedRun { removal: if has_failed { Removal::Failed } else { Removal::Unfinished }, ..run }
}

/// The deletion of the Job deletes its Pods, so that cause shows no failure.
fn is_failed_attempt(cause: &Diagnosis) -> bool {
    cause.is_specific() && !cause.kind.is_obstacle() && cause.kind != FailureKind::PodDeleted
}

/// Returns `run` as stuck if its `job` was. The incident names only the oldest stuck Job, but also covers the others
/// with the same cause.
fn as_stuck(history: &History, run: &FinishedRun, job: &Job) -> Option<FinishedRun> {
    let stuck = history.incident().stuck.as_ref()?;
    let removal = Removal::Stuck;
    if stuck.job_name.as_ref() == Some(&job.key.name) {
        return Some(FinishedRun { removal, cause: stuck.cause.clone().or(run.cause.clone()), ..run.clone() });
    }
    let (announced, own) = (stuck.cause.as_ref()?, run.cause.as_ref()?);
    (own.kind == announced.kind && own.kind.is_obstacle()).then(|| FinishedRun { removal, ..run.clone() })
}
