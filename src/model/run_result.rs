//! The result of an attempt to start a scheduled run, as the metrics report it.

/// The result of one scheduled time, or of an attempt to create its Job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunResult {
    /// Its Job was created.
    Created,
    /// Its Job was created after the same reconcile had deleted the active ones (`concurrencyPolicy: Replace`).
    Replaced,
    /// It was skipped because an earlier Job is active (`concurrencyPolicy: Forbid`).
    SkippedForbid,
    /// Not started within `startingDeadlineSeconds`.
    MissedDeadline,
    /// A Job with its name already existed.
    AlreadyExists,
    /// The API server rejected the Job, did not respond, or returned the Job without the CronJob's owner reference.
    Failed,
}

impl RunResult {
    /// All variants, in the order of their declaration.
    pub const ALL: [Self; 6] =
        [Self::Created, Self::Replaced, Self::SkippedForbid, Self::MissedDeadline, Self::AlreadyExists, Self::Failed];

    /// The value of the metrics' label `result`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Replaced => "replaced",
            Self::SkippedForbid => "skipped_forbid",
            Self::MissedDeadline => "missed_deadline",
            Self::AlreadyExists => "already_exists",
            Self::Failed => "failed",
        }
    }
}
