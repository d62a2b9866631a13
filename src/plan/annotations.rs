//! From annotations to a [`RunPolicy`]. Each message names the annotation and says what to write.

use std::ops::RangeInclusive;

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta};

use super::{
    Exclusions, Expressions, Jitter, MissedRuns, Mistake, Moment, ProblemKind, RunPolicy, RunRequest, quoted,
    stable_hash,
};
use crate::model::{CronJob, HISTORY_ANNOTATION, JobController, PREVIOUS_MANAGERS_ANNOTATION, Policy};
use crate::schedule::{Zone, parse_duration_ns};

pub(crate) const PREFIX: &str = "cronjob-controller.dev/";
const KEYS: [&str; 18] = [
    "jitter",
    "missed-runs",
    "missed-runs-limit",
    "pause-until",
    "not-before",
    "not-after",
    "exclude",
    "calendar",
    "dst",
    "schedules",
    "max-active",
    "max-duration",
    "pause-after-failures",
    "resume",
    "run.ID",
    "lint-ignore",
    "starting-deadline-seconds",
    "job-controller",
];
/// Our annotations that users do not write.
const RECORDS: [&str; 2] = [HISTORY_ANNOTATION, PREVIOUS_MANAGERS_ANNOTATION];
pub(super) const LONGEST_VALUE_BYTES: usize = 4096;
pub(crate) const MOST_REQUESTS: usize = 10;
const MOST_WARNINGS: usize = 5;
const DEFAULT_MISSED_RUNS: u32 = 100;
const YEARS: RangeInclusive<i32> = 1970..=9998;

impl RunPolicy {
    /// `None` if `cronjob` has no policy annotation.
    pub(crate) fn parse<'a>(cronjob: &CronJob, annotations: impl Iterator<Item = (&'a str, &'a str)>) -> Option<Self> {
        Self::parse_trusted(cronjob, annotations, |_| true)
    }

    /// Ignores, with a warning, the annotations whose key is not trusted.
    pub(crate) fn parse_trusted<'a>(
        cronjob: &CronJob,
        annotations: impl Iterator<Item = (&'a str, &'a str)>,
        is_trusted: impl Fn(&str) -> bool,
    ) -> Option<Self> {
        let ours = annotations.filter(|(key, _)| key.starts_with("cronjob-controller") && !RECORDS.contains(key));
        let mut ours = ours.filter_map(|(full, value)| Some((full, full.split_once('/')?.1, value.trim()))).peekable();
        ours.peek()?;
        let (mut policy, mut limit) = (Self::default(), None);
        for (full, key, value) in ours {
            if !full.starts_with(PREFIX) {
                policy.warn(
                    Mistake::new("the prefix is misspelled", format!("rename it to {PREFIX}{key}"))
                        .of(full, ProblemKind::Ignored),
                );
                continue;
            }
            if !is_trusted(full) {
                let why = "metadata.managedFields does not show that it was set on the CronJob itself, rather than \
                           through its status subresource. If you want it, remove it and set it again";
                policy.ignore(key, why);
                continue;
            }
            let result = match key.strip_prefix("run.") {
                Some(id) => {
                    policy.add_request(id, value).unwrap_or_else(|error| policy.ignore(key, &error));
                    Ok(())
                }
                None if key == "missed-runs-limit" => number(value).map(|value| limit = Some(value)),
                None => policy.set(cronjob, key, value),
            };
            policy
                .errors
                .extend(result.err().map(|error| Mistake::new(error, "correct it").of(full, ProblemKind::Invalid)));
        }
        policy.check_combinations(cronjob, limit);
        Some(policy)
    }

    fn set(&mut self, cronjob: &CronJob, key: &str, value: &str) -> Result<(), String> {
        let expected = |what: &str| format!("{} is not valid; write {what}", quoted(value));
        match key {
            _ if value.len() > LONGEST_VALUE_BYTES && KEYS.contains(&key) => {
                return Err(format!("longer than {LONGEST_VALUE_BYTES} bytes; put long lists of dates in a calendar"));
            }
            "jitter" => {
                let max = duration(value).filter(|max| *max <= TimeDelta::days(7));
                let max = max.ok_or_else(|| expected("a duration such as 90s or 10m, at most 168h"))?;
                self.jitter =
                    Some(Jitter { max, hash: stable_hash([&*cronjob.key.namespace, "/", &cronjob.key.name]) });
            }
            "missed-runs" => {
                self.missed_runs = match &*value.to_ascii_lowercase() {
                    "latest" => MissedRuns::Latest,
                    "skip" => MissedRuns::Skip,
                    "all" => MissedRuns::All { limit: DEFAULT_MISSED_RUNS },
                    _ => return Err(expected("latest, skip or all")),
                }
            }
            "pause-until" => self.pause_until = Some(start_moment(value)?),
            "not-before" => self.not_before = Some(start_moment(value)?),
            "not-after" => self.not_after = Some(end_moment(value)?),
            "exclude" => self.exclude = Exclusions::parse(value).map_err(|mistake| mistake.to_string())?.0,
            "calendar" if is_name(value, 253) => self.calendar = Some(value.into()),
            "calendar" => return Err(expected("the name of one ConfigMap in the namespace of the CronJob")),
            "dst" if value.eq_ignore_ascii_case("once") => self.dst_once = true,
            "dst" => return Err(expected("once, or remove the annotation")),
            "schedules" => self.schedules = Some(Expressions::parse(value)?),
            "max-active" => self.max_active = Some(number(value)?),
            "max-duration" => {
                let max = duration(value).filter(|max| max.num_seconds() > 0);
                self.max_duration = Some(max.ok_or_else(|| expected("a duration such as 30m or 48h"))?);
            }
            "pause-after-failures" => self.pause_after_failures = Some(number(value)?),
            "resume" => self.resume = Some(stable_hash([value])),
            "ping" => {
                self.ping = Some(stable_hash([value]));
                return Ok(());
            }
            "lint-ignore" => return Ok(()),
            "job-controller" => {
                self.job_controller = Some(match &*value.to_ascii_lowercase() {
                    "built-in" => JobController::BuiltIn,
                    "cronjob-controller" => JobController::Configured,
                    _ => return Err(expected("built-in or cronjob-controller")),
                });
                return Ok(());
            }
            "starting-deadline-seconds" => {
                let seconds = value.parse().ok().filter(|seconds| *seconds >= 0);
                self.starting_deadline_s = Some(seconds.ok_or_else(|| expected("a number of seconds"))?);
                return Ok(());
            }
            _ => {
                self.ignore(key, &suggestion(key));
                return Ok(());
            }
        }
        self.is_set = true;
        Ok(())
    }

    fn add_request(&mut self, id: &str, value: &str) -> Result<(), String> {
        if self.requests.len() == MOST_REQUESTS {
            return Err(format!("a CronJob takes {MOST_REQUESTS} requests; remove those that are done"));
        }
        self.requests.push(RunRequest::parse(id, value)?);
        Ok(())
    }

    fn check_combinations(&mut self, cronjob: &CronJob, limit: Option<u32>) {
        match (&mut self.missed_runs, limit) {
            (MissedRuns::All { limit }, Some(given)) => *limit = given,
            (_, Some(_)) => self.ignore("missed-runs-limit", "it needs missed-runs: all"),
            (_, None) => {}
        }
        if cronjob.spec.policy != Policy::Allow && self.max_active.take().is_some() {
            self.ignore("max-active", "it needs concurrencyPolicy: Allow");
        }
        let zone =
            cronjob.spec.time_zone.as_deref().and_then(|name| Zone::load(name, Zone::UTC).ok()).unwrap_or(Zone::UTC);
        if self.not_before.zip(self.not_after).is_some_and(|(from, to)| from.resolve(zone) > to.resolve(zone)) {
            self.errors.push(
                Mistake::new("it is earlier than not-before", "correct one of them")
                    .of(&format!("{PREFIX}not-after"), ProblemKind::Invalid),
            );
        }
    }

    fn ignore(&mut self, key: &str, why: &str) {
        self.warn(Mistake::new(why, "correct or remove it").of(&format!("{PREFIX}{key}"), ProblemKind::Ignored));
    }

    fn warn(&mut self, text: super::Problem) {
        if self.warnings.len() < MOST_WARNINGS {
            self.warnings.push(text);
        }
    }
}

/// Whether the annotation sets a policy that the built-in controller lacks. Requests are not policies.
pub(crate) fn is_policy_key(key: &str) -> bool {
    let others = ["resume", "run.ID", "lint-ignore", "starting-deadline-seconds", "job-controller"];
    key.strip_prefix(PREFIX).is_some_and(|key| KEYS.contains(&key) && !others.contains(&key))
}

pub(crate) fn is_request_key(key: &str) -> bool {
    key.strip_prefix(PREFIX).is_some_and(|key| key.starts_with("run."))
}

fn suggestion(key: &str) -> String {
    if matches!(key, "managed" | "metrics") {
        return "set it as a label".to_owned();
    }
    let similarity = |known: &&str| strsim::jaro_winkler(&key.to_ascii_lowercase(), known);
    let nearest = KEYS.into_iter().max_by(|one, other| similarity(one).total_cmp(&similarity(other)));
    format!("unknown annotation; did you mean {PREFIX}{}?", nearest.unwrap_or_default())
}

pub(super) fn is_name(text: &str, longest: usize) -> bool {
    (1..=longest).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
}

fn number(text: &str) -> Result<u32, String> {
    let number = text.parse().ok().filter(|number| (1..=1000).contains(number));
    number.ok_or_else(|| format!("{} is not valid; write a number from 1 to 1000", quoted(text)))
}

fn duration(text: &str) -> Option<TimeDelta> {
    parse_duration_ns(text).ok().filter(|ns| *ns >= 0).map(TimeDelta::nanoseconds)
}

pub(super) fn date(text: &str) -> Option<NaiveDate> {
    NaiveDate::parse_from_str(text, "%Y-%m-%d").ok().filter(|date| YEARS.contains(&date.year()))
}

pub(super) fn local_time(text: &str) -> Option<NaiveDateTime> {
    let (day, time) = text.split_once(['T', ' '])?;
    Some(date(day)?.and_time(time.parse().ok()?))
}

/// A date alone means the start of that day.
pub(super) fn start_moment(text: &str) -> Result<Moment, String> {
    let exact = DateTime::parse_from_rfc3339(text).ok().filter(|at| YEARS.contains(&at.year()));
    let local = || local_time(text).or(date(text).map(|date| date.and_time(NaiveTime::MIN))).map(Moment::Local);
    exact.map(|at| Moment::Exact(at.to_utc())).or_else(local).ok_or_else(|| {
        format!("{} is not valid; write 2026-12-24, 2026-12-24T18:00 or 2026-12-24T18:00:00Z", quoted(text))
    })
}

/// A date alone includes that whole day.
pub(super) fn end_moment(text: &str) -> Result<Moment, String> {
    date(text)
        .and_then(|date| date.and_hms_opt(23, 59, 59))
        .map_or_else(|| start_moment(text), |at| Ok(Moment::Local(at)))
}

#[cfg(test)]
mod tests;
