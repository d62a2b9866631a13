//! The output of shadow mode: one [`Record`] for each scheduled time, and a [`Summary`] at the end. The JSON form is a
//! public interface, and `docs/reference/shadow.md` explains each field.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use crate::api::rfc3339;
use crate::model::WallTime;

/// The `apiVersion` of records and of the summary.
pub const API_VERSION: &str = "cronjob-controller.shadow/v1alpha1";

/// The value of `rule` for a difference that no deviation rule explains.
pub const UNEXPLAINED: &str = "unexplained";

/// How the active controller's action differed from what this controller would have done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Difference {
    /// The active controller did the same.
    None,
    /// It did the same, but more than 30 s late.
    Late,
    /// It did not start a run that this controller would have started.
    NotStarted,
    /// It started the run of a different scheduled time than this controller would have.
    Elsewhere,
    /// It started a run that this controller would not have started.
    Started,
    /// It kept a Job that this controller would have deleted.
    Kept,
    /// A Job was deleted that this controller would have kept.
    Deleted,
}

impl Difference {
    /// All differences, in the order of the documentation.
    pub const ALL: [Self; 7] =
        [Self::None, Self::Late, Self::NotStarted, Self::Elsewhere, Self::Started, Self::Kept, Self::Deleted];

    /// Its name in records and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Late => "late",
            Self::NotStarted => "not-started",
            Self::Elsewhere => "elsewhere",
            Self::Started => "started",
            Self::Kept => "kept",
            Self::Deleted => "deleted",
        }
    }

    /// Whether the controllers decided differently. Being late does not count as a different decision.
    pub fn is_decision(self) -> bool {
        !matches!(self, Self::None | Self::Late)
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The planned and the observed actions for one scheduled time of one CronJob.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// Always [`API_VERSION`].
    pub api_version: &'static str,
    /// Always `Instant`, which stands for a scheduled time.
    pub kind: &'static str,
    /// Whose decisions are compared: `kubernetes-cronjob` or `volcano-cronjob`.
    pub controller: &'static str,
    /// The namespace of the CronJob.
    pub namespace: String,
    /// The name of the CronJob.
    pub name: String,
    /// The uid of the CronJob.
    pub uid: String,
    /// The scheduled time, as RFC 3339 in UTC.
    pub due: String,
    /// What this controller would have done.
    pub planned: Planned,
    /// What the active controller did.
    pub seen: Seen,
    /// How the two differ.
    pub difference: Difference,
    /// The deviation rule that explains the difference, or `unexplained`. It is absent if the decisions agree.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<&'static str>,
    /// The result as a human-readable sentence.
    pub message: String,
}

/// What this controller would have done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Planned {
    /// The action for the run: `start`, `replace`, `skip`, `missed`, `exists`, `suspended`, `invalid` or `none`.
    pub action: &'static str,
    /// The name of the Job to create.
    pub job: Option<String>,
    /// The names of the Jobs to delete, for the history limits or for `concurrencyPolicy: Replace`.
    pub deletions: Vec<String>,
}

/// What the active controller was observed to do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Seen {
    /// The name of the Job that was created.
    pub job: Option<String>,
    /// The uid of that Job.
    pub uid: Option<String>,
    /// The `creationTimestamp` of that Job, as RFC 3339.
    pub at: Option<String>,
    /// The names of the Jobs that were deleted.
    pub deletions: Vec<String>,
}

/// The totals that are reported when shadow mode stops.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// Always [`API_VERSION`].
    pub api_version: &'static str,
    /// Always `Summary`.
    pub kind: &'static str,
    /// When shadow mode started.
    pub from: String,
    /// When shadow mode stopped.
    pub to: String,
    /// The total number of records.
    pub records: u64,
    /// The number of records for each difference that occurred.
    pub differences: BTreeMap<&'static str, u64>,
    /// The number of differing decisions for each rule that occurred.
    pub rules: BTreeMap<&'static str, u64>,
    /// The number of scheduled times that were still being compared at the end.
    pub open: usize,
}

/// The consumer of shadow mode's output. Its methods must not block.
pub trait Report: Send + Sync {
    /// Called for each record.
    fn on_record(&self, record: &Record);
    /// Called once, when shadow mode stops.
    fn on_summary(&self, summary: &Summary);
}

/// Formats a time for a record.
pub(super) fn time(at: WallTime) -> String {
    rfc3339(at, 0)
}
