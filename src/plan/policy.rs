//! [`RunPolicy`]: the parsed annotations of one CronJob. `docs/reference/policies.md` describes them for users.

use std::sync::Arc;

use chrono::TimeDelta;

use super::{Exclusions, Expressions, PolicyProblem, Pool, RunRequest, UserTime};
use crate::model::{JobController, KeepOutput, Subscription};

/// The parsed annotations of one CronJob. Unless its comment says otherwise, a field has the value of the annotation of
/// the same name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunPolicy {
    pub(crate) jitter: Option<Jitter>,
    pub(crate) missed_runs: MissedRuns,
    pub(crate) pause_until: Option<UserTime>,
    pub(crate) not_before: Option<UserTime>,
    pub(crate) not_after: Option<UserTime>,
    pub(crate) exclude: Exclusions,
    /// The name of a ConfigMap in the namespace of the CronJob.
    pub(crate) calendar: Option<Arc<str>>,
    pub(crate) dst: Dst,
    pub(crate) schedules: Option<Expressions>,
    pub(crate) max_active: Option<u32>,
    pub(crate) max_duration: Option<TimeDelta>,
    pub(crate) pause_after_failures: Option<u32>,
    pub(crate) pool: Option<Pool>,
    /// The names of the CronJobs whose runs must succeed before a run of this one starts.
    pub(crate) after: Box<[Arc<str>]>,
    /// The hash of the `resume` annotation. A new value ends a pause after failures.
    pub(crate) resume: Option<u32>,
    /// The hash of the `ping` annotation, which the controller copies into the history.
    pub(crate) ping: Option<u32>,
    /// The annotation `starting-deadline-seconds`.
    pub(crate) starting_deadline_s: Option<i64>,
    pub(crate) job_controller: Option<JobController>,
    /// The valid `run.ID` annotations.
    pub(crate) requests: Vec<RunRequest>,
    /// The annotations `notify` and `notify-on`.
    pub(crate) subscription: Subscription,
    pub(crate) succeed_within: Option<TimeDelta>,
    pub(crate) keep_output: KeepOutput,
    /// Whether a scheduling policy or `resume` has a valid value. Settings such as the starting deadline, requests for
    /// runs and the annotations for reporting do not count.
    pub(crate) is_set: bool,
    /// The invalid values that keep all runs from starting.
    pub(crate) errors: Vec<PolicyProblem>,
    /// The annotations that are ignored or may not mean what their author meant; at most 100.
    pub(crate) warnings: Vec<PolicyProblem>,
}

/// The annotation `missed-runs`: what happens to runs that could not start on time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum MissedRuns {
    /// Only the newest starts, as with the upstream controllers.
    #[default]
    Latest,
    /// None of them starts.
    Skip,
    /// The newest `limit` runs start, oldest first.
    All { limit: u32 },
}

/// The annotation `dst`: what happens to the local times that a clock change skips or repeats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Dst {
    /// A skipped time does not run, and a repeated one runs twice.
    #[default]
    Upstream,
    /// A skipped time runs at the end of the gap, and a repeated one runs only the first time.
    Once,
    /// `Once` for fixed times of the day, and `Upstream` for frequent expressions such as `*/5 * * * *`.
    Auto,
}

impl Dst {
    /// The value of the annotation. It is part of the stored fingerprint of a schedule, so it must not change.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Upstream => "",
            Self::Once => "once",
            Self::Auto => "auto",
        }
    }
}

/// The annotation `jitter`, which delays each run by a stable offset below `max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Jitter {
    pub(crate) max: TimeDelta,
    /// The hash of the CronJob's `namespace/name`, which determines the offset.
    pub(super) hash: u32,
}

impl Jitter {
    /// The delay of a run whose successor is scheduled `gap` later. It ends at least 10 seconds, or half the gap if
    /// that is less, before the successor, so that the run has time to start.
    pub(crate) fn offset(self, gap: Option<TimeDelta>) -> TimeDelta {
        let range = gap.map_or(self.max, |gap| self.max.min(gap - (gap / 2).min(TimeDelta::seconds(10))));
        TimeDelta::milliseconds(i64::from(self.hash) % range.num_milliseconds().max(1))
    }
}
