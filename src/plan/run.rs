//! [`RunId`], the identity of a run, and the name of the run's Job.
//!
//! The name depends only on the identity. So the API server rejects a second Job for the same run, which keeps the run
//! from starting twice. A *requested* run is one that a `run.ID` annotation asks for: a manual run or part of a
//! backfill.

use std::sync::Arc;

use super::{CronJobObject, stable_hash};
use crate::model::{FinishedRun, History, RunKey, RunRequestProgress, WallTime, job_name, unix_minutes};

/// The length limit of a Job name, and of the host names and Pod names that are derived from it.
const MAX_NAME_LEN: usize = 63;
/// The number of hash digits in the Job name of a requested run. They fit after the longest CronJob name, which has 52
/// characters.
const DIGITS: usize = 9;
/// With this many digits, the Job name of a requested run is as long as that of a scheduled run.
const SHORT_DIGITS: usize = 7;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RunId {
    /// A run of the schedule, with its scheduled time.
    Scheduled(WallTime),
    /// A manual run, with the id of its request.
    Manual(Arc<str>),
    /// A run of a backfill, with the id of its request and its scheduled time.
    Backfill(Arc<str>, WallTime),
}

/// Whether the usual Job name of a requested run would be too long once `suffix` characters are appended for the names
/// of its Pods.
pub(crate) fn needs_short_names(cronjob: &str, suffix: usize) -> bool {
    cronjob.len() + "-m".len() + DIGITS + suffix > MAX_NAME_LEN
}

impl RunId {
    fn requested(id: &Arc<str>, is_backfill: bool, at: WallTime) -> Self {
        if is_backfill { Self::Backfill(id.clone(), at) } else { Self::Manual(id.clone()) }
    }

    /// The requested runs that have started and have no outcome yet, each with the time under which `history` lists it.
    pub(crate) fn open_in(history: &History) -> impl Iterator<Item = (Self, WallTime)> {
        history.scheduling.requests.iter().flat_map(|RunRequestProgress { id, is_backfill, active, .. }| {
            active.iter().map(|at| (Self::requested(id, *is_backfill, *at), *at))
        })
    }

    /// The identity of a finished `run` in `history`.
    pub(crate) fn of_finished(run: &FinishedRun, history: &History) -> Self {
        let Some(id) = &run.request else { return Self::Scheduled(run.at) };
        // If the history has dropped the request, the delay distinguishes the two kinds: a manual run has none, because
        // its time is the creation of its Job.
        let is_backfill = history.progress(id).map_or(run.delay_s > Some(0), |progress| progress.is_backfill);
        Self::requested(id, is_backfill, run.at)
    }

    /// The scheduled minute that the name `job` encodes, if it is the name of a scheduled Job of `cronjob`.
    pub(crate) fn minute_in(cronjob: &CronJobObject, job: &str) -> Option<WallTime> {
        let minutes: u32 = job.strip_prefix(&*cronjob.key.name)?.strip_prefix('-')?.parse().ok()?;
        WallTime::from_timestamp(i64::from(minutes) * 60, 0)
    }

    /// Whether the run with this `key` is part of a backfill. The name of its Job shows that even after the history has
    /// dropped the request.
    pub(crate) fn is_backfill(cronjob: &CronJobObject, key: &RunKey) -> bool {
        let (Some(id), Some(job)) = (&key.request, &key.job_name) else { return false };
        Self::Backfill(id.clone(), key.at).names(cronjob).iter().any(|name| **name == **job)
    }

    /// The id of the request. A scheduled run has none.
    pub(crate) fn request(&self) -> Option<&Arc<str>> {
        match self {
            Self::Scheduled(_) => None,
            Self::Manual(id) | Self::Backfill(id, _) => Some(id),
        }
    }

    /// The scheduled time. A manual run has none.
    pub(crate) fn time(&self) -> Option<WallTime> {
        match self {
            Self::Manual(_) => None,
            Self::Scheduled(at) | Self::Backfill(_, at) => Some(*at),
        }
    }

    pub(crate) fn job_name(&self, cronjob: &CronJobObject) -> String {
        self.name(&cronjob.key.name, if cronjob.short_names { SHORT_DIGITS } else { DIGITS })
    }

    /// The long and the short name that the Job of this run can have. Both must be looked for, because the Job
    /// template, which decides the length, may have changed since the Job was created.
    pub(crate) fn names(&self, cronjob: &CronJobObject) -> [String; 2] {
        [DIGITS, SHORT_DIGITS].map(|digits| self.name(&cronjob.key.name, digits))
    }

    fn name(&self, cronjob: &str, digits: usize) -> String {
        let (kind, id, minute) = match self {
            Self::Scheduled(at) => return job_name(cronjob, *at),
            Self::Manual(id) => ('m', id, String::new()),
            Self::Backfill(id, at) => ('b', id, unix_minutes(*at).to_string()),
        };
        let hash = u64::from(stable_hash([&*minute, "/", id])) << 32 | u64::from(stable_hash([id, "/", &*minute]));
        let digits = (0..digits).filter_map(|index| char::from_digit((hash >> (5 * index) & 31) as u32, 32));
        format!("{cronjob}-{kind}{}", digits.collect::<String>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_job_names_of_requested_runs_do_not_change() {
        let at = "2026-03-01T08:00:00Z".parse().unwrap();
        assert_eq!(RunId::Manual("first".into()).name("c", DIGITS), "c-ma9df69i3l");
        assert_eq!(RunId::Backfill("first".into(), at).name("c", DIGITS), "c-bk5pn5k856");
        assert_eq!(RunId::Manual("first".into()).name("c", SHORT_DIGITS).len(), job_name("c", at).len());
        assert_eq!(
            [(52, 0), (50, 2), (51, 2)].map(|(name, pod)| needs_short_names(&"c".repeat(name), pod)),
            [false, false, true]
        );
    }
}
