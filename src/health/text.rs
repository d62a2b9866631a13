//! Formats times, durations and the causes of skipped runs for the messages that users read.

use chrono::TimeDelta;

use crate::model::{Outstanding, Reason, SkipCause, WallTime, rfc3339};
use crate::schedule::Zone;

pub(crate) const NO_LEASE: &str = "No Lease of cronjob-controller was found. Unless it runs without leader election or \
                                   with a Lease that you cannot see, adopted CronJobs start no runs";

pub(crate) const ONLY_SUCCESS_REMEMBERED: &str = "The run history remembers only that this time has succeeded";

pub(crate) const API_SERVER_DOWN: &str = "The API server was down or unreachable";

/// Formats a duration with its two largest units, as in `3h5m`. The sign is ignored.
pub(crate) fn duration(seconds: i64) -> String {
    let s = seconds.unsigned_abs();
    let parts = [(s / 86_400, 'd'), (s / 3600 % 24, 'h'), (s / 60 % 60, 'm'), (s % 60, 's')];
    let Some(largest) = parts.iter().position(|(count, _)| *count > 0) else { return "0s".into() };
    let mut text = String::new();
    for (count, unit) in parts.into_iter().skip(largest).take(2) {
        if count > 0 {
            text += &format!("{count}{unit}");
        }
    }
    text
}

/// Joins the sentences that exist, which have no full stops of their own. Returns `None` if there is none.
pub(crate) fn sentences(parts: impl IntoIterator<Item = Option<String>>) -> Option<String> {
    parts.into_iter().flatten().reduce(|first, second| format!("{first}. {second}"))
}

pub(crate) fn relative(at: WallTime, now: WallTime) -> String {
    let span = duration(at.timestamp() - now.timestamp());
    if at > now { format!("in {span}") } else { format!("{span} ago") }
}

/// Formats a time as in `Mon 2026-03-02 02:00 +01:00`. Seconds appear unless they are zero.
pub(crate) fn time(at: WallTime, zone: Zone) -> String {
    let offset_s = zone.offset_s(at);
    let local = at.checked_add_signed(TimeDelta::seconds(offset_s.into())).unwrap_or(at);
    let local = local.format(if at.timestamp() % 60 == 0 { "%a %F %R" } else { "%a %F %T" });
    let sign = if offset_s < 0 { '-' } else { '+' };
    let minutes = offset_s.abs() / 60;
    if offset_s == 0 {
        format!("{local} UTC")
    } else {
        format!("{local} {sign}{:02}:{:02}", minutes / 60, minutes % 60)
    }
}

/// Formats a time in RFC 3339 with the offset of `zone`, which `--at`, `--from` and `--to` accept.
pub(crate) fn timestamp(at: WallTime, zone: Zone) -> String {
    rfc3339(at, zone.offset_s(at))
}

/// The flags of a command that select the times from `first` to `last`.
pub(crate) fn range_flags(first: WallTime, last: WallTime, zone: Zone) -> String {
    format!("--from {} --to {}", timestamp(first, zone), timestamp(last, zone))
}

/// Names the times in `set`, in a sentence without its full stop.
pub(crate) fn outstanding(set: &Outstanding, zone: Zone) -> String {
    set.describe(|at| timestamp(at, zone))
}

/// Describes a Job that waits for the Job controller in its `spec.managedBy`.
pub(crate) fn needs_job_controller(job: impl std::fmt::Display, manager: &str) -> String {
    format!("{job} is unfinished and only {manager} can run it")
}

/// Describes a controller outage that lasts until `now`.
pub(crate) fn no_leader(since: WallTime, now: WallTime, zone: Zone) -> String {
    let (since, ago) = (time(since, zone), relative(since, now));
    format!(
        "No leader since {since} ({ago}): cronjob-controller is down or only observes, so its CronJobs start no runs"
    )
}

pub(crate) const WAITS_FOR_FREEZE: &str = "The run was due before a change freeze, and starts when that ends";

/// Describes why a run does not start, or did not. `is_current` selects the present tense.
pub(crate) fn cause(cause: &SkipCause, is_current: bool) -> String {
    let is = if is_current { "is" } else { "was" };
    if let Some(since) = cause.no_leader_since {
        let state = if is_current { "is down or only observes" } else { "was down" };
        return format!("cronjob-controller {state}, with no leader since {}", time(since, Zone::UTC));
    }
    let job = cause.job_name.as_ref().map_or_else(|| "Another Job".to_owned(), |name| format!("Job {name}"));
    let upstream = cause.upstream().map_or("", |name| name);
    match cause.reason {
        Reason::Forbid => format!("{job} {is} still active, and concurrencyPolicy {is} Forbid"),
        Reason::Pool if cause.job_name.is_none() => format!("The run {is} waiting for a slot in its pool"),
        Reason::Pool => format!("The run {is} waiting for a slot in its pool, where {job} held one"),
        Reason::Dependency => format!("The run {is} waiting for CronJob {upstream} to succeed"),
        Reason::UpstreamSkipped => format!("A policy or a clock change skipped the run of its upstream {upstream}"),
        Reason::Backlog => {
            format!("The run {is} waiting for the API server to take the requests that were queued before it")
        }
        Reason::MaxActive => format!("{job} {is} still active, and max-active {is} reached"),
        Reason::Suspended => format!("The CronJob {is} suspended"),
        Reason::CreateFailed => "The Job could not be created".to_owned(),
        Reason::NameTaken => format!("{job} of another owner {is} using the run's name"),
        Reason::InvalidAnnotation => format!("A policy annotation {is} invalid"),
        Reason::Deadline => "The controller did not reach the run within its starting deadline".to_owned(),
        Reason::Superseded => "The controller did not reach the run before the next one was due".to_owned(),
        Reason::ScheduleChanged => "The schedule was edited before the run started".to_owned(),
        Reason::Paused => format!("The CronJob {is} paused by the annotation pause-until"),
        Reason::NotBefore => format!("The time {is} earlier than the annotation not-before"),
        Reason::NotAfter => format!("The time {is} later than the annotation not-after"),
        Reason::Excluded => format!("The time {is} listed in the annotation exclude"),
        Reason::Calendar => format!("The run {is} excluded by the CronJob's calendar"),
        Reason::NoCatchUp => format!("The run {is} late, and the annotation missed-runs {is} skip"),
        Reason::Failures => format!("The CronJob {is} paused after repeated failures"),
    }
}
