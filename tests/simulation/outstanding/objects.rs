//! What the oracle of outstanding times reads from the JSON of CronJobs and Jobs.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use chrono::{DateTime, Utc};
use serde::Deserialize;
use serde_json::Value;

use crate::engine::Wall;

const PREFIX: &str = "cronjob-controller.dev/";

type Time = DateTime<Utc>;

fn wall(text: &str) -> Option<Wall> {
    DateTime::parse_from_rfc3339(text).ok().map(|at| at.timestamp_millis())
}

fn annotation<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][format!("{PREFIX}{name}")].as_str()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Backfill,
    /// `failed A..B`.
    Repetition,
    Dismissal,
}

/// One version of a CronJob.
#[derive(Default)]
pub(super) struct Version {
    /// Whether it has `missed-runs: all`.
    pub(super) wants_all: bool,
    pub(super) is_suspended: bool,
    pub(super) after: Option<String>,
    /// The requests that have a range, by id.
    pub(super) requests: BTreeMap<String, (Kind, RangeInclusive<Wall>)>,
    pub(super) history: History,
}

impl Version {
    pub(super) fn read(cronjob: &Value) -> Self {
        let annotations = cronjob["metadata"]["annotations"].as_object().into_iter().flatten();
        let requests = annotations.filter_map(|(key, value)| {
            let id = key.strip_prefix(PREFIX)?.strip_prefix("run.")?;
            Some((id.to_owned(), read_request(value.as_str()?)?))
        });
        Self {
            wants_all: annotation(cronjob, "missed-runs") == Some("all"),
            is_suspended: cronjob["spec"]["suspend"] == true,
            after: annotation(cronjob, "after").map(str::to_owned),
            requests: requests.collect(),
            history: annotation(cronjob, "history").map(|text| serde_json::from_str(text).unwrap()).unwrap_or_default(),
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
    Some((kind, wall(from)?..=wall(to)?))
}

/// The history annotation.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct History {
    outstanding: Outstanding,
    requests: Vec<Progress>,
    trimmed: Option<Time>,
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
struct Progress {
    id: String,
    through: Option<Time>,
    done: bool,
}

#[derive(Deserialize)]
struct Entry {
    at: Time,
    to: Option<Time>,
    request: Option<String>,
    result: String,
    reason: Option<String>,
    deleted: Option<String>,
}

impl Entry {
    fn times(&self) -> RangeInclusive<Wall> {
        self.at.timestamp_millis()..=self.to.unwrap_or(self.at).timestamp_millis()
    }
}

impl History {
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
        let Some((first, last, _)) = self.outstanding.remainder else { return false };
        (first.timestamp_millis()..=last.timestamp_millis()).contains(&time)
    }

    pub(super) fn is_done(&self, id: &str) -> bool {
        self.requests.iter().any(|progress| progress.id == id && progress.done)
    }

    /// The last time that the request `id` has started.
    pub(super) fn through(&self, id: &str) -> Option<Wall> {
        let progress = self.requests.iter().find(|progress| progress.id == id)?;
        progress.through.map(|at| at.timestamp_millis())
    }

    /// The newest scheduled time that has an outcome.
    pub(super) fn recorded_through(&self) -> Option<Wall> {
        let listed = self.runs.iter().filter(|entry| entry.request.is_none()).map(|entry| *entry.times().end());
        listed.max().max(self.trimmed.map(|at| at.timestamp_millis()))
    }

    /// The ranges of times that were skipped because of a suspension.
    pub(super) fn suspended(&self) -> impl Iterator<Item = RangeInclusive<Wall>> {
        self.runs.iter().filter(|entry| entry.reason.as_deref() == Some("Suspended")).map(Entry::times)
    }

    /// The time and the request of each run whose result is unknown.
    pub(super) fn unknown(&self) -> impl Iterator<Item = (Wall, Option<String>)> {
        let unknown = self.runs.iter().filter(|entry| entry.result == "unknown" && entry.deleted.is_none());
        unknown.map(|entry| (entry.at.timestamp_millis(), entry.request.clone()))
    }
}

/// One version of a Job that the controller has created.
pub(super) struct JobVersion {
    pub(super) owner: String,
    pub(super) time: Wall,
    pub(super) request: Option<String>,
    /// Its creation and its end by the API server's clock.
    pub(super) stamps: (Wall, Option<Wall>),
    pub(super) has_succeeded: bool,
    pub(super) has_failed: bool,
}

impl JobVersion {
    pub(super) fn read(job: &Value) -> Option<Self> {
        let (annotations, status) = (&job["metadata"]["annotations"], &job["status"]);
        let time = annotation(job, "scheduled-time")
            .or(annotations["batch.kubernetes.io/cronjob-scheduled-timestamp"].as_str())
            .or(annotations["volcano.sh/cronjob-scheduled-timestamp"].as_str());
        let conditions = status["conditions"].as_array().into_iter().flatten().map(|it| &it["type"]);
        let states: Vec<&str> = conditions.chain([&status["state"]["phase"]]).filter_map(Value::as_str).collect();
        let ended = status["completionTime"].as_str().or(status["state"]["lastTransitionTime"].as_str());
        Some(Self {
            stamps: (wall(job["metadata"]["creationTimestamp"].as_str()?)?, ended.and_then(wall)),
            owner: job["metadata"]["ownerReferences"][0]["name"].as_str()?.to_owned(),
            time: wall(time?)?,
            request: annotation(job, "request").map(str::to_owned),
            has_succeeded: states.contains(&"Complete") || states.contains(&"Completed"),
            has_failed: states.contains(&"Failed"),
        })
    }
}
