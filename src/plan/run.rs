//! The identity of a run. The name of its Job follows from it, which keeps the run from starting twice.

use std::sync::Arc;

use super::{CronJobObject, stable_hash};
use crate::model::{FinishedRun, History, Progress, WallTime, job_name, unix_minutes};

/// Of a Job name, and of the host names and Pod names that are made from it.
const LONGEST_NAME: usize = 63;
/// The digits of the hash in the name of a requested Job. A CronJob name may have 52 characters.
const DIGITS: usize = 9;
/// With these, the name is as long as that of a scheduled Job.
const SHORT_DIGITS: usize = 7;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RunId {
    Scheduled(WallTime),
    /// Has the id of its request.
    Manual(Arc<str>),
    Backfill(Arc<str>, WallTime),
}

/// Whether the usual name of a requested Job leaves no room for the `suffix` characters that its Pods add.
pub(crate) fn needs_short_names(cronjob: &str, suffix: usize) -> bool {
    cronjob.len() + "-m".len() + DIGITS + suffix > LONGEST_NAME
}

impl RunId {
    fn requested(id: &Arc<str>, is_backfill: bool, at: WallTime) -> Self {
        if is_backfill { Self::Backfill(id.clone(), at) } else { Self::Manual(id.clone()) }
    }

    /// The requested runs that have started and have no outcome, with the times that the history lists them under.
    pub(crate) fn open_in(history: &History) -> impl Iterator<Item = (Self, WallTime)> {
        history.requests.iter().flat_map(|Progress { id, is_backfill, active, .. }| {
            active.iter().map(|at| (Self::requested(id, *is_backfill, *at), *at))
        })
    }

    pub(crate) fn of_finished(run: &FinishedRun, history: &History) -> Self {
        let Some(id) = &run.request else { return Self::Scheduled(run.at) };
        // A manual run is scheduled for the creation of its Job.
        Self::requested(id, history.progress(id).map_or(run.delay_s > Some(0), |it| it.is_backfill), run.at)
    }

    /// The minute in the name of a scheduled Job.
    pub(crate) fn minute_in(cronjob: &CronJobObject, job: &str) -> Option<WallTime> {
        let minutes: u32 = job.strip_prefix(&*cronjob.key.name)?.strip_prefix('-')?.parse().ok()?;
        WallTime::from_timestamp(i64::from(minutes) * 60, 0)
    }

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

    /// Both lengths count, because the Job template may have changed since the Job was created.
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
    fn the_names_that_users_have_stored_do_not_change() {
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
