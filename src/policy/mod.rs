//! Scheduling policies: the annotations under `cronjob-controller.dev/`, parsed once into a [`RunPolicy`].
//! `docs/policies.md` describes them.

mod calendar;
mod exclusions;
mod object;
mod parse;
mod request;
mod times;

use std::sync::Arc;

use chrono::{NaiveDateTime, TimeDelta};

pub(crate) use self::calendar::{CALENDAR_LABEL, Calendar};
pub(crate) use self::exclusions::Exclusions;
pub(crate) use self::object::CronJobObject;
pub(crate) use self::parse::{MOST_REQUESTS, PREFIX, is_policy_key, is_request_key};
pub(crate) use self::request::{RunRequest, requested_job_name};
pub(crate) use self::times::{Expressions, Times};
use crate::model::{JobController, WallTime};
use crate::schedule::Zone;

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
    pub(crate) dst_once: bool,
    pub(crate) schedules: Option<Expressions>,
    pub(crate) max_active: Option<u32>,
    pub(crate) max_duration: Option<TimeDelta>,
    pub(crate) pause_after_failures: Option<u32>,
    /// The hash of the `resume` annotation. A new value ends a pause after failures.
    pub(crate) resume: Option<u32>,
    /// The hash of the `ping` annotation, which the controller copies into the history.
    pub(crate) ping: Option<u32>,
    pub(crate) starting_deadline_s: Option<i64>,
    pub(crate) job_controller: Option<JobController>,
    pub(crate) requests: Vec<RunRequest>,
    /// Whether there is any policy besides the starting deadline, the Job controller and requests.
    pub(crate) is_set: bool,
    /// Invalid values. They hold all runs.
    pub(crate) errors: Vec<String>,
    /// Annotations that are ignored.
    pub(crate) warnings: Vec<String>,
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Jitter {
    pub(crate) max: TimeDelta,
    /// Of `namespace/name`.
    hash: u32,
}

impl Jitter {
    /// The offset of a run whose successor is scheduled `gap` later. It ends early enough for the run to start.
    pub(crate) fn offset(self, gap: Option<TimeDelta>) -> TimeDelta {
        let range = gap.map_or(self.max, |gap| self.max.min(gap - (gap / 2).min(TimeDelta::seconds(10))));
        TimeDelta::milliseconds(i64::from(self.hash) % range.num_milliseconds().max(1))
    }
}

/// A time in an annotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    Exact(WallTime),
    /// In the time zone of the CronJob.
    Local(NaiveDateTime),
}

impl Moment {
    /// A repeated local time means its first occurrence. One in a gap uses the offset before the gap.
    pub(crate) fn resolve(self, zone: Zone) -> WallTime {
        let local = match self {
            Self::Exact(at) => return at,
            Self::Local(local) => local.and_utc(),
        };
        let with_offset_at = |at| local - offset(zone, at);
        let candidates = [-1, 1].map(|days| with_offset_at(local + TimeDelta::days(days)));
        candidates.into_iter().find(|at| with_offset_at(*at) == *at).unwrap_or(candidates[0])
    }
}

fn offset(zone: Zone, at: WallTime) -> TimeDelta {
    TimeDelta::seconds(zone.offset_s(at).into())
}

/// 32-bit FNV-1a. Start times, Job names and stored records depend on it, so it must never change.
pub(crate) fn stable_hash<'a>(parts: impl IntoIterator<Item = &'a str>) -> u32 {
    let bytes = parts.into_iter().flat_map(str::bytes);
    bytes.fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

/// A user's value in a message: quoted, and cut if it is long.
fn quoted(text: &str) -> String {
    format!("{:?}", crate::model::shortened(text.to_owned(), 80))
}

/// The entries of a list: separated by line breaks or semicolons. A line or a word that starts with `#` is a comment.
fn entries(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.trim_start_matches('\u{feff}').split(['\n', '\r']).map(str::trim);
    let lines = lines.filter(|line| !line.starts_with('#')).filter_map(|line| line.split(" #").next());
    lines.flat_map(|line| line.split(';')).map(str::trim).filter(|entry| !entry.is_empty())
}

#[cfg(test)]
mod tests;
