//! A Job as stored, read again from its JSON for the oracle alone.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::rc::Rc;

use cronjob_controller::sandbox::store::Object;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::pod::{Condition, Meta, Phase, Pod, Time, wall};
use crate::job_simulation::OURS;
use crate::job_simulation::engine::Wall;

/// A version of a Job.
#[derive(Clone, Debug)]
pub(super) struct Job {
    pub(super) uid: String,
    pub(super) deleting: bool,
    /// The whole of it, as stored.
    spec_text: Rc<str>,
    pub(super) spec: Spec,
    pub(super) status: Status,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    pub(super) parallelism: usize,
    pub(super) completions: Option<usize>,
    completion_mode: String,
    pub(super) backoff_limit: usize,
    pub(super) backoff_limit_per_index: Option<usize>,
    pub(super) max_failed_indexes: Option<usize>,
    pub(super) active_deadline_seconds: Option<i64>,
    pub(super) ttl_seconds_after_finished: Option<i64>,
    #[serde(default)]
    pub(super) suspend: bool,
    managed_by: Option<String>,
    pod_replacement_policy: String,
    pub(super) pod_failure_policy: Option<Rules<FailureRule>>,
    pub(super) success_policy: Option<Rules<SuccessRule>>,
    template: Template,
}

#[derive(Clone, Debug, Deserialize)]
struct Template {
    spec: TemplateSpec,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct TemplateSpec {
    restart_policy: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Rules<T> {
    pub(super) rules: Vec<T>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FailureRule {
    action: String,
    on_exit_codes: Option<ExitCodes>,
    #[serde(default)]
    on_pod_conditions: Vec<Condition>,
}

#[derive(Clone, Debug, Deserialize)]
struct ExitCodes {
    operator: String,
    values: Vec<i64>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SuccessRule {
    pub(super) succeeded_indexes: Option<String>,
    pub(super) succeeded_count: Option<usize>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Status {
    pub(super) active: usize,
    pub(super) ready: usize,
    pub(super) terminating: usize,
    pub(super) succeeded: usize,
    pub(super) failed: usize,
    pub(super) uncounted_terminated_pods: Uncounted,
    completed_indexes: String,
    failed_indexes: Option<String>,
    start_time: Option<Time>,
    completion_time: Option<Time>,
    conditions: Vec<Condition>,
}

/// Uids of Pods that ended and are not in the counters yet.
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[serde(default)]
pub(super) struct Uncounted {
    pub(super) succeeded: Vec<String>,
    pub(super) failed: Vec<String>,
}

#[derive(Deserialize)]
struct WireJob {
    metadata: Meta,
    spec: Box<RawValue>,
    #[serde(default)]
    status: Status,
}

impl Job {
    pub(super) fn read(object: &Object) -> Self {
        let WireJob { metadata, spec, status } = serde_json::from_slice(&object.bytes).unwrap();
        Self {
            uid: metadata.uid,
            deleting: metadata.deletion_timestamp.is_some(),
            spec_text: spec.get().into(),
            spec: serde_json::from_str(spec.get()).unwrap(),
            status,
        }
    }

    pub(super) fn has_spec_of(&self, other: &Self) -> bool {
        let value = |job: &Self| serde_json::from_str::<Value>(&job.spec_text).unwrap();
        self.spec_text == other.spec_text || value(self) == value(other)
    }

    pub(super) fn is_ours(&self) -> bool {
        self.spec.managed_by.as_deref().is_none_or(|by| by == OURS || by == "kubernetes.io/job-controller")
    }

    pub(super) fn is_indexed(&self) -> bool {
        self.spec.completion_mode == "Indexed"
    }

    /// Whether a Pod is replaced only once it has ended.
    pub(super) fn is_patient(&self) -> bool {
        self.spec.pod_replacement_policy == "Failed" || self.spec.pod_failure_policy.is_some()
    }

    pub(super) fn restarts_in_place(&self) -> bool {
        self.spec.template.spec.restart_policy == "OnFailure"
    }

    /// What the status tells of successes.
    pub(super) fn successes(&self) -> usize {
        if self.is_indexed() { self.status.completed().len() } else { self.status.succeeded }
    }

    /// Whether the Job has this index.
    pub(super) fn has_index(&self, index: Option<usize>) -> bool {
        index.is_some_and(|index| index < self.spec.completions.unwrap_or(0))
    }

    /// How many Pods may be active at once after so many successes.
    pub(super) fn room(&self, succeeded: usize) -> usize {
        match self.spec.completions {
            _ if self.spec.suspend || self.deleting || self.status.end().is_some() => 0,
            None if succeeded > 0 => 0,
            None => self.spec.parallelism,
            Some(completions) => completions.saturating_sub(succeeded).min(self.spec.parallelism),
        }
    }

    /// What the failure policy says about a Pod that failed; empty if nothing.
    pub(super) fn action(&self, pod: &Pod) -> &str {
        let rules = self.spec.pod_failure_policy.iter().flat_map(|policy| &policy.rules);
        let mut fitting = rules.filter(|rule| match &rule.on_exit_codes {
            Some(codes) => {
                pod.exit_codes.iter().any(|code| *code != 0 && codes.values.contains(code) == (codes.operator == "In"))
            }
            None => rule.on_pod_conditions.iter().any(|pattern| pod.has(&pattern.r#type, &pattern.status)),
        });
        fitting.next().filter(|_| pod.phase == Phase::Failed).map_or("", |rule| &rule.action)
    }
}

impl Status {
    pub(super) fn condition(&self, name: &str) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.r#type == name && condition.status == "True")
    }

    /// The condition that ended the Job.
    pub(super) fn end(&self) -> Option<&Condition> {
        self.condition("Complete").or_else(|| self.condition("Failed"))
    }

    /// When it ended.
    pub(super) fn ended(&self) -> Option<Wall> {
        wall(self.end()?.last_transition_time)
    }

    pub(super) fn started(&self) -> Option<Wall> {
        wall(self.start_time)
    }

    pub(super) fn completed(&self) -> BTreeSet<usize> {
        indexes(&self.completed_indexes)
    }

    pub(super) fn failed_indexes(&self) -> BTreeSet<usize> {
        indexes(self.failed_indexes.as_deref().unwrap_or_default())
    }

    /// The types of the conditions that are True.
    fn conditions(&self) -> String {
        let holding = self.conditions.iter().filter(|condition| condition.status == "True");
        holding.map(|condition| format!("{}:{}", condition.r#type, condition.reason)).collect::<Vec<_>>().join(",")
    }
}

/// `1,3-5` as a set.
pub(super) fn indexes(text: &str) -> BTreeSet<usize> {
    let number = |text: &str| text.parse::<usize>().unwrap();
    let ends = |part: &'_ str| part.split_once('-').map(|(first, last)| (number(first), number(last)));
    let parts = text.split(',').filter(|part| !part.is_empty());
    parts.map(|part| ends(part).unwrap_or_else(|| (number(part), number(part)))).flat_map(|(a, b)| a..=b).collect()
}

/// What a trace shows of a Job.
pub(crate) fn job_facts(value: &Value) -> String {
    let (spec, status) = (&value["spec"], &value["status"]);
    let mut text = format!("{}/{}", spec["parallelism"], spec["completions"]);
    for (label, field) in [
        ("indexed", &json!(spec["completionMode"] == "Indexed")),
        ("suspend", &spec["suspend"]),
        ("going", &value["metadata"]["deletionTimestamp"]),
        ("active", &status["active"]),
        ("terminating", &status["terminating"]),
        ("succeeded", &status["succeeded"]),
        ("failed", &status["failed"]),
        ("indexes", &status["completedIndexes"]),
        ("failedIndexes", &status["failedIndexes"]),
    ] {
        if !field.is_null() && *field != false && *field != 0 {
            let _ = write!(text, " {label}={field}");
        }
    }
    for (sign, list) in [('+', "succeeded"), ('-', "failed")] {
        for uid in status["uncountedTerminatedPods"][list].as_array().into_iter().flatten() {
            let _ = write!(text, " {sign}{}", uid.as_str().and_then(|uid| uid.get(..6)).unwrap_or_default());
        }
    }
    let status: Status = serde_json::from_value(status.clone()).unwrap_or_default();
    format!("{text} {}", status.conditions())
}
