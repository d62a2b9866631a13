//! CronJob of either API, from JSON to model.

use std::cell::LazyCell;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::authorship::Authorship;
use super::decode::{DecodeError, Time, decode, wrong};
use super::history::decode_history;
use super::meta::Meta;
use crate::model::{
    Adoption, CronJob, CronJobSpec, CronJobStatus, HISTORY_ANNOTATION, JobController, JobTemplate, MANAGED_LABEL,
    METRICS_LABEL, OBSERVED_LABEL, ObjectKey, ObjectReference, Policy, Uid,
};
use crate::plan::{CronJobObject, RunPolicy, needs_short_names};

const KIND: &str = "CronJob";
const KUEUE_QUEUE_LABEL: &str = "kueue.x-k8s.io/queue-name";

/// Reads one CronJob from its JSON text (also `RawValue::get`). Both APIs have the same shape here.
///
/// # Errors
/// The text is not JSON, a field has the wrong type, or a part of the Job template is not an object.
pub fn decode_cronjob(text: &str) -> Result<CronJob, DecodeError> {
    decode_with_metadata(text).map(|(cronjob, _)| cronjob)
}

fn decode_with_metadata(text: &str) -> Result<(CronJob, Meta), DecodeError> {
    let WireCronJob { metadata, spec, status } = decode(KIND, text)?;
    let metadata = metadata.unwrap_or_default();
    let key = metadata.key();
    let cronjob = CronJob {
        uid: metadata.uid(),
        resource_version: metadata.resource_version(),
        creation_time: metadata.creation_time(),
        deleting: metadata.deleting(),
        spec: spec.unwrap_or_default().into_model(&key)?,
        status: status.unwrap_or_default().into_model(),
        key,
    };
    Ok((cronjob, metadata))
}

/// Like [`decode_cronjob`], with our labels and annotations. A bad value in one of those is not an error here.
pub(crate) fn decode_cronjob_object(text: &str) -> Result<CronJobObject, DecodeError> {
    decode_labelled_cronjob(text, &[])
}

/// Like [`decode_cronjob_object`]. `labels` has the name of each alert label, and the key that its value is read from.
pub(crate) fn decode_labelled_cronjob(text: &str, labels: &[(Arc<str>, String)]) -> Result<CronJobObject, DecodeError> {
    let (mut cronjob, metadata) = decode_with_metadata(text)?;
    let adoption = Adoption::of(metadata.label(MANAGED_LABEL), cronjob.spec.starting_deadline_s);
    let annotations = metadata.annotations.iter().flatten().filter_map(|(key, value)| Some((&**key, value.as_str()?)));
    let authorship = LazyCell::new(|| Authorship::of(text));
    let policy = RunPolicy::parse_trusted(&cronjob, annotations, |key| authorship.trusts(key)).map(Arc::new);
    let job_controller = policy.as_ref().and_then(|policy| policy.job_controller);
    let annotated = policy.as_ref().and_then(|policy| policy.starting_deadline_s);
    if adoption == Adoption::Marked || annotated.is_some() {
        cronjob.spec.starting_deadline_s = annotated;
    }
    let job_spec = JobSpec::of(&cronjob.spec.template);
    let value = |key| metadata.label(key).filter(|value| !value.is_empty());
    Ok(CronJobObject {
        adoption,
        alert_labels: labels.iter().filter_map(|(name, key)| Some((name.clone(), value(key)?.into()))).collect(),
        // MultiKueue sets `spec.managedBy` itself, and rejects a Job that has another value.
        job_controller: job_controller.or_else(|| is_queued(&cronjob.spec.template).then_some(JobController::BuiltIn)),
        policy,
        history: metadata
            .annotation(HISTORY_ANNOTATION)
            .map(|text| decode_history(text, &cronjob.uid))
            .unwrap_or_default(),
        job_ttl_s: job_spec.ttl_seconds_after_finished.and_then(|ttl_s| ttl_s.try_into().ok()),
        short_names: needs_short_names(&cronjob.key.name, job_spec.pod_suffix_len()),
        metrics: metadata.label(METRICS_LABEL).and_then(|value| value.parse().ok()),
        observed: metadata.label(OBSERVED_LABEL).and_then(|value| value.parse().ok()),
        cronjob: Arc::new(cronjob),
    })
}

/// As much of the name of a `job` of `template` as the names of all its Pods keep. Volcano keeps all of it.
pub(crate) fn pod_prefix<'a>(template: &JobTemplate, job: &'a str) -> &'a str {
    const LONGEST_GENERATE_NAME: usize = 58;
    let spec = JobSpec::of(template);
    let kept = match spec.pod_suffix_len() {
        _ if spec.tasks.is_some() => job.len(),
        0 => LONGEST_GENERATE_NAME,
        index => LONGEST_GENERATE_NAME - index - "-".len(),
    };
    job.get(..kept).unwrap_or(job)
}

/// Whether the Jobs get Kueue's queue label. A Job without labels takes those of its Pod template.
fn is_queued(template: &JobTemplate) -> bool {
    let has_label = |json: &Option<Box<str>>, path: &str| {
        let json = json.as_deref().filter(|json| json.contains(KUEUE_QUEUE_LABEL));
        let value = json.and_then(|json| serde_json::from_str::<serde_json::Value>(json).ok());
        value.is_some_and(|value| value.pointer(path).is_some_and(|labels| labels[KUEUE_QUEUE_LABEL].is_string()))
    };
    has_label(&template.labels_json, "") || has_label(&template.spec_json, "/template/metadata/labels")
}

/// What decisions need of the Job template, in either API.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct JobSpec {
    ttl_seconds_after_finished: Option<i64>,
    completion_mode: Option<String>,
    completions: Option<i64>,
    tasks: Option<Vec<JobTask>>,
}

#[derive(Deserialize)]
struct JobTask {
    name: Option<String>,
}

impl JobSpec {
    fn of(template: &JobTemplate) -> Self {
        template.spec_json.as_deref().and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
    }

    /// The length of what admission appends to the Job's name and then limits to a DNS label: the last index of an Indexed
    /// Job, or the name and position of a Volcano task.
    fn pod_suffix_len(&self) -> usize {
        let indexed = self.completions.filter(|_| self.completion_mode.as_deref() == Some("Indexed"));
        let tasks = self.tasks.iter().flatten().enumerate().map(|(index, task)| match task.name.as_deref() {
            None | Some("") => format!("-default{index}-{index}"),
            Some(name) => format!("-{name}-{index}"),
        });
        let last_index = indexed.filter(|count| *count > 0).map(|count| format!("-{}", count - 1));
        tasks.chain(last_index).map(|suffix| suffix.len()).max().unwrap_or(0)
    }
}

#[derive(Deserialize)]
struct WireCronJob<'a> {
    metadata: Option<Meta>,
    #[serde(borrow)]
    spec: Option<Spec<'a>>,
    status: Option<Status>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec<'a> {
    schedule: Option<Box<str>>,
    time_zone: Option<Box<str>>,
    starting_deadline_seconds: Option<i64>,
    concurrency_policy: Option<Box<str>>,
    suspend: Option<bool>,
    successful_jobs_history_limit: Option<i32>,
    failed_jobs_history_limit: Option<i32>,
    #[serde(borrow)]
    job_template: Option<Template<'a>>,
}

impl Spec<'_> {
    fn into_model(self, object: &ObjectKey) -> Result<CronJobSpec, DecodeError> {
        Ok(CronJobSpec {
            schedule: self.schedule.unwrap_or_default(),
            time_zone: self.time_zone,
            starting_deadline_s: self.starting_deadline_seconds,
            policy: match self.concurrency_policy.as_deref() {
                Some("Forbid") => Policy::Forbid,
                Some("Replace") => Policy::Replace,
                _ => Policy::Allow,
            },
            suspend: self.suspend.unwrap_or(false),
            successful_limit: self.successful_jobs_history_limit,
            failed_limit: self.failed_jobs_history_limit,
            template: Arc::new(self.job_template.unwrap_or_default().into_model(object)?),
        })
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Template<'a> {
    #[serde(borrow)]
    metadata: Option<TemplateMeta<'a>>,
    #[serde(borrow)]
    spec: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct TemplateMeta<'a> {
    #[serde(borrow)]
    labels: Option<&'a RawValue>,
    #[serde(borrow)]
    annotations: Option<&'a RawValue>,
}

impl Template<'_> {
    fn into_model(self, object: &ObjectKey) -> Result<JobTemplate, DecodeError> {
        let metadata = self.metadata.unwrap_or_default();
        Ok(JobTemplate {
            labels_json: json_object(object, "spec.jobTemplate.metadata.labels", metadata.labels)?,
            annotations_json: json_object(object, "spec.jobTemplate.metadata.annotations", metadata.annotations)?,
            spec_json: json_object(object, "spec.jobTemplate.spec", self.spec)?,
        })
    }
}

/// The text of a part that must be an object when it is there.
fn json_object(object: &ObjectKey, field: &str, part: Option<&RawValue>) -> Result<Option<Box<str>>, DecodeError> {
    match part.map(RawValue::get) {
        None | Some("null") => Ok(None),
        Some(text) if text.starts_with('{') => Ok(Some(text.into())),
        Some(_) => Err(wrong(KIND, object, field, "invalid type, expected an object")),
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    active: Option<Vec<Reference>>,
    last_schedule_time: Option<Time>,
    last_successful_time: Option<Time>,
}

impl Status {
    fn into_model(self) -> CronJobStatus {
        CronJobStatus {
            active: self.active.unwrap_or_default().into_iter().map(Reference::into_model).collect(),
            last_schedule_time: self.last_schedule_time.map(|t| t.0),
            last_successful_time: self.last_successful_time.map(|t| t.0),
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Reference {
    kind: Option<Box<str>>,
    api_version: Option<Box<str>>,
    namespace: Option<Box<str>>,
    name: Option<Box<str>>,
    uid: Option<Box<str>>,
    resource_version: Option<Box<str>>,
    field_path: Option<Box<str>>,
}

impl Reference {
    fn into_model(self) -> ObjectReference {
        ObjectReference {
            kind: self.kind.unwrap_or_default(),
            api_version: self.api_version.unwrap_or_default(),
            namespace: self.namespace.unwrap_or_default(),
            name: self.name.unwrap_or_default(),
            uid: Uid::from(self.uid.as_deref().unwrap_or_default()),
            resource_version: self.resource_version.unwrap_or_default(),
            field_path: self.field_path.unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::decode_list_version;

    fn read(text: &str) -> Result<CronJob, DecodeError> {
        decode_cronjob(text)
    }

    #[test]
    fn everything_that_a_decision_reads_is_kept() {
        let cronjob = read(
            r#"{"kind":"CronJob","metadata":{"name":"n","namespace":"s","uid":"u","resourceVersion":"7",
            "creationTimestamp":"2024-03-01T09:59:59Z","deletionTimestamp":"2024-03-01T10:00:00Z"},
            "spec":{"schedule":"0 * * * *","timeZone":"","startingDeadlineSeconds":-3,"concurrencyPolicy":"Forbid",
            "suspend":true,"successfulJobsHistoryLimit":3,"jobTemplate":{"metadata":{"labels":{"a":"b"},"finalizers":["x"]},
            "spec":{"new":{ "field" : 1e2}}}},
            "status":{"active":[{"kind":"Job","name":"n-1","uid":"j"}],"lastScheduleTime":"2024-03-01T10:00:00+01:00"}}"#,
        )
        .unwrap();
        assert_eq!(cronjob.key.to_string(), "s/n");
        assert_eq!(cronjob.uid.as_str(), "u");
        assert!(cronjob.deleting && cronjob.spec.suspend);
        assert_eq!(cronjob.spec.time_zone.as_deref(), Some(""));
        assert_eq!(cronjob.spec.starting_deadline_s, Some(-3));
        assert_eq!(cronjob.spec.policy, Policy::Forbid);
        assert_eq!((cronjob.spec.successful_limit, cronjob.spec.failed_limit), (Some(3), None));
        assert_eq!(cronjob.spec.template.labels_json.as_deref(), Some(r#"{"a":"b"}"#));
        assert_eq!(cronjob.spec.template.spec_json.as_deref(), Some(r#"{"new":{ "field" : 1e2}}"#));
        assert_eq!(cronjob.status.active[0].uid.as_str(), "j");
        assert_eq!(cronjob.status.last_schedule_time.unwrap().to_rfc3339(), "2024-03-01T09:00:00+00:00");
    }

    #[test]
    fn the_prefix_of_pods_leaves_room_for_the_index_and_the_random_suffix() {
        let name = "x".repeat(61);
        let kept = |spec: &str, name| {
            pod_prefix(&JobTemplate { spec_json: Some(spec.into()), ..JobTemplate::default() }, name).len()
        };
        let specs = ["{}", r#"{"completionMode":"Indexed","completions":11}"#, r#"{"tasks":[{"name":"a"}]}"#];
        assert_eq!(specs.map(|spec| kept(spec, &name)), [58, 54, 61]);
        assert_eq!(specs.map(|spec| kept(spec, "a-1")), [3; 3]);
    }

    #[test]
    fn a_list_tells_its_version() {
        let version =
            decode_list_version(r#"{"metadata":{"resourceVersion":"9","continue":"t"},"items":[{}]}"#).unwrap();
        assert_eq!(&*version, "9");
        assert!(decode_list_version(r#"{"metadata":{},"items":[]}"#).is_err());
    }

    #[test]
    fn whatever_is_missing_or_null_is_the_zero_value() {
        let empty = read("{}").unwrap();
        assert_eq!(&*empty.spec.schedule, "");
        let nulls =
            read(r#"{"metadata":null,"spec":{"schedule":null,"jobTemplate":null},"status":{"active":null}}"#).unwrap();
        assert_eq!(nulls, empty);
    }

    #[test]
    fn an_error_names_object_and_field() {
        let error =
            read(r#"{"metadata":{"name":"n","namespace":"s"},"spec":{"startingDeadlineSeconds":"5"}}"#).unwrap_err();
        assert_eq!(error.to_string(), "CronJob s/n: field spec.startingDeadlineSeconds");
        let error =
            read(r#"{"metadata":{"name":"n","namespace":"s"},"spec":{"jobTemplate":{"spec":[]}}}"#).unwrap_err();
        assert_eq!(error.to_string(), "CronJob s/n: field spec.jobTemplate.spec");
        let error = read(r#"{"metadata":{"name":"n"},"status":{"active":[{"uid":1}]}}"#).unwrap_err();
        assert_eq!(error.to_string(), "CronJob ?/n: field status.active[0].uid");
        assert_eq!(read("nonsense").unwrap_err().to_string(), "CronJob ?/?: field .");
        assert_eq!(read(r#"{"":n}"#).unwrap_err().to_string(), "CronJob ?/?: field .");
    }
}
