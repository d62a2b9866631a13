//! One of the two planes, with the CronJobs and what the script does to them.

use std::sync::{Arc, Mutex};

use chrono::{DateTime, SecondsFormat, TimeDelta, Timelike, Utc};
use serde_json::{Value, json};

use super::edits::{self, Edit};
use super::facts::{self, normal};
use crate::side_by_side::plane::{NAMESPACE, Plane, Seen, path};
use crate::side_by_side::record::Record;

pub(crate) struct Stage {
    pub(crate) plane: Plane,
    /// The first minute.
    start: DateTime<Utc>,
    jobs: Arc<Mutex<Seen>>,
}

impl Stage {
    /// Begins to watch the Jobs of `plane`.
    pub(crate) fn begin(mut plane: Plane, start: DateTime<Utc>) -> Self {
        let jobs = plane.watch("jobs");
        Self { plane, start, jobs }
    }

    /// Does one edit for the CronJob `name`.
    pub(crate) async fn apply(&self, name: &str, edit: &Edit) {
        let (cronjobs, jobs) = (path("cronjobs"), path("jobs"));
        let minute = |offset: i64| self.minute(offset);
        let done = match edit {
            Edit::Create(spec) => {
                let object = json!({ "metadata": { "name": name }, "spec": spec });
                self.plane.send("POST", &cronjobs, &self.filled(name, &object).await).await
            }
            Edit::Patch(patch) => self.plane.send("PATCH", &format!("{cronjobs}/{name}"), patch).await,
            Edit::PatchStatus(patch) => {
                self.plane.send("PATCH", &format!("{cronjobs}/{name}/status"), &self.filled(name, patch).await).await
            }
            Edit::Beside(kind, object) => self.plane.send("POST", &path(kind), &self.filled(name, object).await).await,
            Edit::Finish(offset, well) => {
                let job = format!("{jobs}/{name}-{}/status", minute(*offset));
                self.plane.send("PATCH", &job, &finished(*offset, *well)).await
            }
            Edit::DeleteJob(offset) => {
                let options = json!({ "propagationPolicy": "Background" });
                self.plane.send("DELETE", &format!("{jobs}/{name}-{}", minute(*offset)), &options).await
            }
            Edit::Delete(policy) => {
                let options = json!({ "propagationPolicy": policy });
                self.plane.send("DELETE", &format!("{cronjobs}/{name}"), &options).await
            }
            Edit::Refused(spec, text) => {
                let mut full = json!({ "schedule": "* * * * *", "jobTemplate": { "spec": { "template": { "spec": edits::pod() } } } });
                for (field, value) in spec.as_object().unwrap() {
                    full[field] = value.clone();
                }
                let object = json!({ "metadata": { "name": "refused" }, "spec": full });
                let refusal = self.plane.send("POST", &cronjobs, &object).await.unwrap_err();
                assert!(refusal.contains(text), "{name}: {refusal}");
                Ok(Value::Null)
            }
        };
        done.unwrap_or_else(|error| panic!("{name}: {error}"));
    }

    /// All that is to be compared of one CronJob and what is around it.
    pub(crate) async fn record(&self, name: &str) -> Record {
        let cronjob = self.plane.send("GET", &format!("{}/{name}", path("cronjobs")), &Value::Null).await.ok();
        let (events, zero) = (self.plane.list("events").await, self.minute(0));
        let mut record = Record::new(&facts::REPEATED);
        let seen = self.jobs.lock().unwrap();
        for (what, job) in seen.changes.iter().filter(|(_, job)| is_of(job, name)) {
            record.fact(facts::change(what, job, zero));
        }
        seen.now.values().filter(|job| is_of(job, name)).for_each(|job| record.fact(facts::left(job, zero)));
        events.iter().for_each(|event| record.event(event, "CronJob", name, |text| normal(text, zero)));
        facts::status(cronjob.as_ref(), zero).into_iter().for_each(|line| record.fact(line));
        record
    }

    fn minute(&self, offset: i64) -> i64 {
        self.start.timestamp() / 60 + offset
    }

    /// `object` with what stands in angle brackets filled in.
    async fn filled(&self, name: &str, object: &Value) -> Value {
        let mut text = object.to_string();
        while let Some((head, rest)) = text.split_once('<') {
            let (slot, tail) = rest.split_once('>').unwrap();
            let (word, offset) = slot.split_once(' ').unwrap_or(("", slot));
            let number: i64 = offset.trim_start_matches('+').parse().unwrap_or_default();
            let at = self.start + TimeDelta::minutes(number);
            let value = match word {
                "mm" => at.minute().to_string(),
                "time" => at.to_rfc3339_opts(SecondsFormat::Secs, true),
                "uid" => self.plane.uid(&format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{}", &slot[7..])).await,
                _ if slot == "uid" => self.plane.uid(&format!("{}/{name}", path("cronjobs"))).await,
                _ => self.minute(number).to_string(),
            };
            text = format!("{head}{value}{tail}");
        }
        serde_json::from_str(&text).unwrap()
    }
}

/// Whether a Job has to do with the CronJob `name`: by its name.
fn is_of(job: &Value, name: &str) -> bool {
    let rest = job["metadata"]["name"].as_str().and_then(|job| job.strip_prefix(name)?.strip_prefix('-'));
    rest.is_some_and(|rest| {
        rest.bytes().all(|b| b.is_ascii_digit()) || rest.starts_with("by-hand") || rest.starts_with("of-")
    })
}

/// The status of a Job that has ended. Its times are the script's own, in the order of the minutes.
fn finished(offset: i64, well: bool) -> Value {
    let at = |seconds: u32| format!("2020-01-01T00:{offset:02}:{seconds:02}Z");
    let holds =
        |kind: &str| json!({ "type": kind, "status": "True", "lastTransitionTime": at(30), "lastProbeTime": at(30) });
    if well {
        json!({ "status": { "startTime": at(0), "completionTime": at(30), "succeeded": 1,
            "conditions": [holds("SuccessCriteriaMet"), holds("Complete")] } })
    } else {
        json!({ "status": { "startTime": at(0), "failed": 1, "conditions": [holds("FailureTarget"), holds("Failed")] } })
    }
}
