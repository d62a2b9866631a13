//! What the oracle of outstanding times reads from the JSON of CronJobs and Jobs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use chrono::{DateTime, Utc};
use serde::Deserialize;
use serde_json::Value;

use crate::engine::Wall;

pub(super) const PREFIX: &str = "cronjob-controller.dev/";
pub(super) const LABEL: &str = "cronjob-controller.dev/managed";
/// What `backfill --cancel` puts before a request.
pub(super) const CANCELLED: &str = "cancelled ";

type Time = DateTime<Utc>;

pub(super) fn wall(text: &Value) -> Option<Wall> {
    DateTime::parse_from_rfc3339(text.as_str()?).ok().map(|at| at.timestamp_millis())
}

pub(super) fn annotation<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][format!("{PREFIX}{name}")].as_str()
}

/// Whether a CronJob has the label for adoption.
pub(super) fn has_label(cronjob: &Value) -> bool {
    cronjob["metadata"]["labels"][LABEL] == "true"
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Backfill,
    /// `failed A..B`.
    Repetition,
    Dismissal,
}

/// What users have written into one version of a CronJob.
#[derive(Default)]
pub(super) struct Version {
    /// The schedule and the policy annotations.
    pub(super) rules: Vec<Value>,
    /// Whether it has `missed-runs: all`.
    pub(super) wants_all: bool,
    pub(super) allows_overlap: bool,
    pub(super) after: Option<String>,
    /// The requests that have a range, by id.
    pub(super) requests: BTreeMap<String, (Kind, RangeInclusive<Wall>)>,
    /// The ids of those that are cancelled.
    pub(super) cancelled: BTreeSet<String>,
    pub(super) has_history: bool,
    /// `status.lastScheduleTime`, or else its creation.
    pub(super) last_run: Wall,
}

impl Version {
    pub(super) fn read(cronjob: &Value) -> Self {
        let (mut rules, mut requests) = (vec![cronjob["spec"]["schedule"].clone()], BTreeMap::new());
        let mut cancelled = BTreeSet::new();
        for (key, value) in cronjob["metadata"]["annotations"].as_object().into_iter().flatten() {
            let Some(name) = key.strip_prefix(PREFIX).filter(|name| *name != "history") else { continue };
            let Some(id) = name.strip_prefix("run.") else {
                rules.extend([name.into(), value.clone()]);
                continue;
            };
            let mut text = value.as_str().unwrap();
            if let Some(request) = text.strip_prefix(CANCELLED) {
                cancelled.insert(id.to_owned());
                text = request;
            }
            requests.extend(read_request(text).map(|request| (id.to_owned(), request)));
        }
        let created = &cronjob["metadata"]["creationTimestamp"];
        Self {
            rules,
            wants_all: annotation(cronjob, "missed-runs") == Some("all"),
            allows_overlap: cronjob["spec"]["concurrencyPolicy"] == "Allow",
            after: annotation(cronjob, "after").map(str::to_owned),
            requests,
            cancelled,
            has_history: annotation(cronjob, "history").is_some(),
            last_run: wall(&cronjob["status"]["lastScheduleTime"]).or(wall(created)).unwrap(),
        }
    }
}

fn read_request(text: &str) -> Option<(Kind, RangeInclusive<Wall>)> {
    let (kind, range) = match text.split_once(' ') {
        Some(("failed", range)) => (Kind::Repetition, range),
        Some(("dismiss", range)) => (Kind::Dismissal, range),
        _ => (Kind::Backfill, text),
    };
    let (from, to) = range.split_once("..")?;
    Some((kind, wall(&from.into())?..=wall(&to.into())?))
}

/// What the history annotation reports to users. It is never evidence of which times were wanted.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Report {
    /// That of the CronJob for which it was written.
    pub(super) uid: Option<String>,
    outstanding: Outstanding,
    may_be_done: Option<(Time, Time)>,
    pub(super) requests: Vec<Progress>,
    runs: Vec<Entry>,
}

/// Each triple has the first time, the last one and their number.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Outstanding {
    times: Vec<(Time, Time, i64)>,
    remainder: Option<(Time, Time, i64)>,
}

#[derive(Deserialize)]
pub(super) struct Progress {
    pub(super) id: String,
    /// The last time that the request has dealt with.
    pub(super) through: Option<Time>,
    pub(super) done: bool,
}

#[derive(Deserialize)]
struct Entry {
    at: Time,
    result: String,
}

fn is_between(time: Wall, first: Time, last: Time) -> bool {
    (first.timestamp_millis()..=last.timestamp_millis()).contains(&time)
}

impl Report {
    pub(super) fn read(cronjob: &Value) -> Self {
        annotation(cronjob, "history").map(|text| serde_json::from_str(text).unwrap()).unwrap_or_default()
    }

    /// The outstanding times, without those of the remainder.
    pub(super) fn listed(&self) -> BTreeSet<Wall> {
        let mut times = BTreeSet::new();
        for (first, last, count) in &self.outstanding.times {
            let step = (*last - *first).num_milliseconds() / (count - 1).max(1);
            times.extend((0..*count).map(|index| first.timestamp_millis() + index * step));
        }
        times
    }

    pub(super) fn is_in_remainder(&self, time: Wall) -> bool {
        self.outstanding.remainder.is_some_and(|(first, last, _)| is_between(time, first, last))
    }

    pub(super) fn has_remainder_in(&self, range: &RangeInclusive<Wall>) -> bool {
        self.outstanding.remainder.is_some_and(|(first, last, _)| {
            first.timestamp_millis() <= *range.end() && *range.start() <= last.timestamp_millis()
        })
    }

    /// Whether users are told that the work of `time` may be done.
    pub(super) fn is_marked_unknown(&self, time: Wall) -> bool {
        self.runs.iter().any(|entry| entry.result == "unknown" && entry.at.timestamp_millis() == time)
            || self.may_be_done.is_some_and(|(first, last)| is_between(time, first, last))
    }

    /// The times of the runs that it lists as stopped by `max-duration` or `Replace`.
    pub(super) fn stopped(&self) -> impl Iterator<Item = Wall> {
        let entries = self.runs.iter().filter(|entry| entry.result == "timedOut" || entry.result == "replaced");
        entries.map(|entry| entry.at.timestamp_millis())
    }
}

/// One version of the Job of a run.
pub(super) struct JobVersion {
    pub(super) name: String,
    pub(super) owner: String,
    pub(super) time: Wall,
    pub(super) request: Option<String>,
    pub(super) has_finalizer: bool,
    pub(super) has_succeeded: bool,
    pub(super) has_failed: bool,
}

impl JobVersion {
    pub(super) fn has_ended(&self) -> bool {
        self.has_succeeded || self.has_failed
    }

    pub(super) fn read(job: &Value) -> Option<Self> {
        let (metadata, status) = (&job["metadata"], &job["status"]);
        let keys = [
            "cronjob-controller.dev/scheduled-time",
            "batch.kubernetes.io/cronjob-scheduled-timestamp",
            "volcano.sh/cronjob-scheduled-timestamp",
        ];
        let conditions = status["conditions"].as_array().into_iter().flatten().map(|it| &it["type"]);
        let states: Vec<&str> = conditions.chain([&status["state"]["phase"]]).filter_map(Value::as_str).collect();
        let mut finalizers = metadata["finalizers"].as_array().into_iter().flatten();
        Some(Self {
            name: metadata["name"].as_str()?.to_owned(),
            owner: metadata["ownerReferences"][0]["name"].as_str()?.to_owned(),
            time: keys.into_iter().find_map(|key| wall(&metadata["annotations"][key]))?,
            request: annotation(job, "request").map(str::to_owned),
            has_finalizer: finalizers.any(|name| name == "cronjob-controller.dev/record-run"),
            has_succeeded: states.contains(&"Complete") || states.contains(&"Completed"),
            has_failed: states.contains(&"Failed"),
        })
    }
}
