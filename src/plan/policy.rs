//! The policy annotations of one CronJob, parsed. `docs/guides/schedules.md` describes them.

use std::sync::Arc;

use chrono::TimeDelta;

use super::{Exclusions, Expressions, Moment, Pool, Problem, RunRequest};
use crate::model::{JobController, KeepOutput, Subscription};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunPolicy {
    pub(crate) jitter: Option<Jitter>,
    pub(crate) missed_runs: MissedRuns,
    pub(crate) pause_until: Option<Moment>,
    pub(crate) not_before: Option<Moment>,
    pub(crate) not_after: Option<Moment>,
    pub(crate) exclude: Exclusions,
    /// The name of a ConfigMap.
    pub(crate) calendar: Option<Arc<str>>,
    pub(crate) dst: Dst,
    pub(crate) schedules: Option<Expressions>,
    pub(crate) max_active: Option<u32>,
    pub(crate) max_duration: Option<TimeDelta>,
    pub(crate) pause_after_failures: Option<u32>,
    pub(crate) pool: Option<Pool>,
    /// The names of its upstreams.
    pub(crate) after: Box<[Arc<str>]>,
    /// The hash of the `resume` annotation. A new value ends a pause after failures.
    pub(crate) resume: Option<u32>,
    /// The hash of the `ping` annotation, which the controller copies into the history.
    pub(crate) ping: Option<u32>,
    pub(crate) starting_deadline_s: Option<i64>,
    pub(crate) job_controller: Option<JobController>,
    pub(crate) requests: Vec<RunRequest>,
    pub(crate) subscription: Subscription,
    pub(crate) succeed_within: Option<TimeDelta>,
    pub(crate) keep_output: KeepOutput,
    /// Whether there is any policy besides the starting deadline, the Job controller and requests.
    pub(crate) is_set: bool,
    /// Invalid values. They hold all runs.
    pub(crate) errors: Vec<Problem>,
    /// Annotations that are ignored or doubtful; at most 100.
    pub(crate) warnings: Vec<Problem>,
}

/// What happens to runs that could not start on time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum MissedRuns {
    #[default]
    Latest,
    Skip,
    /// The newest `limit` runs start, oldest first.
    All {
        limit: u32,
    },
}

/// What happens to the times that a clock change skips or repeats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Dst {
    /// A skipped time does not run, and a repeated one runs twice.
    #[default]
    Upstream,
    Once,
    /// `Once` for fixed times of the day, and `Upstream` for frequent expressions.
    Auto,
}

impl Dst {
    /// Part of the stored fingerprint of a schedule, so it must not change.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Upstream => "",
            Self::Once => "once",
            Self::Auto => "auto",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Jitter {
    pub(crate) max: TimeDelta,
    /// Of `namespace/name`.
    pub(super) hash: u32,
}

impl Jitter {
    /// The offset of a run whose successor is scheduled `gap` later. It ends early enough for the run to start.
    pub(crate) fn offset(self, gap: Option<TimeDelta>) -> TimeDelta {
        let range = gap.map_or(self.max, |gap| self.max.min(gap - (gap / 2).min(TimeDelta::seconds(10))));
        TimeDelta::milliseconds(i64::from(self.hash) % range.num_milliseconds().max(1))
    }
}
