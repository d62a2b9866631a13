//! Decides for how long the notifications of a CronJob wait for the first lists of Pods and events.
//!
//! Without those lists an OOM kill looks like `BackoffLimitExceeded`, and an image that cannot be pulled like `Forbid`.
//! In a large cluster they take minutes, and only an alert whose cause they can still change waits that long.

use crate::health::{Assessment, HealthReason, Incompleteness};
use crate::model::{Health, History, NotificationKind};
use crate::reconcile::HistoryHandle;

/// The stage of the wait for the first lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FirstLists {
    /// The first seconds. All notifications about a CronJob with an unsuccessful Job wait.
    Begun,
    /// The lists take longer, and make progress.
    Prolonged,
    Over,
}

impl FirstLists {
    /// The last stage in which the CronJob's notifications wait, or `None` if they do not wait in this one.
    pub(super) fn holds_through(self, handle: &HistoryHandle<'_, '_>, assessment: &Assessment) -> Option<Self> {
        if self == Self::Over {
            None
        } else if lacks_cause_of_new_problem(handle.history(), assessment) {
            Some(Self::Prolonged)
        } else if self == Self::Begun && has_anything_to_send(handle, assessment) {
            Some(Self::Begun)
        } else {
            None
        }
    }
}

fn has_anything_to_send(handle: &HistoryHandle<'_, '_>, assessment: &Assessment) -> bool {
    let (reports, stored) = (&handle.history().reports, &handle.stored().history.get().reports);
    assessment.reasons().next().is_some()
        || assessment.incomplete.is_some()
        || assessment.suspended_run.is_some()
        || !reports.unsent.is_empty()
        || reports.incident.is_some()
        || stored.incident.is_some()
}

/// Whether a failed or stuck run is about to be announced, and the history lacks its cause.
fn lacks_cause_of_new_problem(history: &History, assessment: &Assessment) -> bool {
    let mut unsent_failures = history.reports.unsent.iter().filter(|unsent| unsent.kind == NotificationKind::Failed);
    unsent_failures.any(|failure| history.lacks_cause_of(&failure.run))
        || assessment.reasons().any(|reason| is_new_and_unexplained(history, reason))
        || assessment.incomplete.as_ref().is_some_and(|incomplete| is_new_loss_without_cause(history, incomplete))
}

fn is_new_loss_without_cause(history: &History, incomplete: &Incompleteness) -> bool {
    let is_known = history.incident().incomplete.is_some();
    !is_known && !incomplete.reason.is_acknowledged && history.lacks_cause_of(&incomplete.reason.run)
}

/// A problem that the incident already has does not count. Its first alert is out, and the repeats must go on.
fn is_new_and_unexplained(history: &History, reason: &HealthReason) -> bool {
    let Some(run) = &reason.culprit else { return false };
    if reason.is_over || reason.is_acknowledged {
        return false;
    }
    match reason.health {
        Health::Blocked => run.job_name.as_ref().is_some_and(|job| history.stuck(job).is_none()),
        Health::Failing => {
            let problem = history.incident().problem.as_ref();
            let is_known = problem.is_some_and(|problem| problem.ended.is_none() && problem.run.at >= reason.run.at);
            !is_known && !run.cause.as_ref().is_some_and(|cause| cause.is_specific())
        }
        _ => false,
    }
}
