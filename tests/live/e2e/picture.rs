//! Everything that users see of a CronJob's runs, or of a Job's, as one value to compare.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};

use crate::e2e::api::Said;
use crate::e2e::objects::rfc3339;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Picture {
    /// Names of the Jobs whose controller is the CronJob.
    pub(crate) jobs: BTreeSet<String>,
    /// Names in `status.active`.
    pub(crate) active: BTreeSet<String>,
    /// `status.lastScheduleTime`.
    pub(crate) last: Option<String>,
    /// Whether there is a `status.lastSuccessfulTime`.
    pub(crate) succeeded: bool,
    /// Every event about the CronJob.
    pub(crate) events: BTreeSet<Said>,
}

impl Picture {
    /// Of a CronJob that was last due at `last`, without Jobs.
    pub(crate) fn last(last: DateTime<Utc>) -> Self {
        Self { last: Some(rfc3339(last)), ..Self::default() }
    }

    pub(crate) fn jobs<N: Into<String>>(self, names: impl IntoIterator<Item = N>) -> Self {
        Self { jobs: names.into_iter().map(Into::into).collect(), ..self }
    }

    /// These Jobs stand, and no others, and all are active.
    pub(crate) fn running<N: Into<String>>(self, names: impl IntoIterator<Item = N>) -> Self {
        let jobs: BTreeSet<String> = names.into_iter().map(Into::into).collect();
        Self { active: jobs.clone(), jobs, ..self }
    }

    pub(crate) fn active<N: Into<String>>(self, names: impl IntoIterator<Item = N>) -> Self {
        Self { active: names.into_iter().map(Into::into).collect(), ..self }
    }

    pub(crate) fn succeeded(self) -> Self {
        Self { succeeded: true, ..self }
    }

    /// These events as well.
    pub(crate) fn said(mut self, events: impl IntoIterator<Item = Said>) -> Self {
        self.events.extend(events);
        self
    }
}

/// Everything that users see of a Job of `batch/v1` that our Job controller looks after.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct JobPicture {
    pub(crate) active: i64,
    pub(crate) ready: i64,
    pub(crate) terminating: i64,
    pub(crate) succeeded: i64,
    pub(crate) failed: i64,
    /// `status.completedIndexes`; empty where there are none.
    pub(crate) completed_indexes: String,
    pub(crate) failed_indexes: Option<String>,
    /// The conditions that are True, in their order, each with its reason.
    pub(crate) conditions: Vec<(String, String)>,
    /// Reasons of the events about it.
    pub(crate) events: BTreeSet<String>,
    /// What must never be so once things have settled: Pods that ended and keep the finalizer, or run without it.
    pub(crate) disorder: Vec<String>,
}

impl JobPicture {
    /// It runs, and so many Pods were created for it.
    pub(crate) fn active(active: i64) -> Self {
        Self { active, ..Self::default() }.said(["SuccessfulCreate"])
    }

    /// These conditions hold, for this reason.
    pub(crate) fn holding<const N: usize>(conditions: [&str; N], reason: &str) -> Self {
        let conditions = conditions.map(|condition| (condition.to_owned(), reason.to_owned())).into();
        Self { conditions, ..Self::default() }
    }

    pub(crate) fn complete(reason: &str, succeeded: i64) -> Self {
        Self { succeeded, ..Self::holding(["SuccessCriteriaMet", "Complete"], reason) }
            .said(["SuccessfulCreate", "Completed"])
    }

    pub(crate) fn failed(reason: &str, failed: i64) -> Self {
        Self { failed, ..Self::holding(["FailureTarget", "Failed"], reason) }.said(["SuccessfulCreate", reason])
    }

    /// Its indexes: the completed, and where they fail by themselves, the failed ones.
    pub(crate) fn indexes(self, completed: &str, failed: Option<&str>) -> Self {
        Self { completed_indexes: completed.to_owned(), failed_indexes: failed.map(str::to_owned), ..self }
    }

    /// These events as well.
    pub(crate) fn said<const N: usize>(mut self, reasons: [&str; N]) -> Self {
        self.events.extend(reasons.map(str::to_owned));
        self
    }
}

/// What was seen of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    CronJob(Picture),
    Job(JobPicture),
}

impl From<Picture> for Seen {
    fn from(picture: Picture) -> Self {
        Self::CronJob(picture)
    }
}

impl From<JobPicture> for Seen {
    fn from(picture: JobPicture) -> Self {
        Self::Job(picture)
    }
}
