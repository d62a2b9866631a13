//! Decodes a CronJob of `batch/v1` or of Volcano.
//!
//! [`decode_cronjob`] reads the fields that the upstream controller uses. [`decode_cronjob_object`] also reads this
//! controller's own labels and annotations, including the run history.

use std::cell::LazyCell;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::authorship::Authorship;
use super::decode::{DecodeError, Time, decode, field_error};
use super::history::decode_history;
use super::meta::Meta;
use super::pause::{PauseField, decode_pause};
use crate::model::{
    Adoption, CronJob, CronJobSpec, CronJobStatus, HISTORY_ANNOTATION, JobController, JobTemplate, MANAGED_LABEL,
    METRICS_LABEL, OBSERVED_LABEL, ObjectKey, ObjectReference, Policy, Uid,
};
use crate::plan::{CronJobObject, RunPolicy, needs_short_names};

const KIND: &str = "CronJob";
const KUEUE_QUEUE_LABEL: &str = "kueue.x-k8s.io/queue-name";

/// Decodes one CronJob from its JSON text. The fields that are read have the same shape in both APIs.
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

/// Like [`decode_cronjob`], but also reads this controller's labels and annotations. An invalid value in one of those
/// does not make decoding fail.
pub(crate) fn decode_cronjob_object(text: &str) -> Result<CronJobObject, DecodeError> {
    decode_labelled_cronjob(text, &[])
}

/// Like [`decode_cronjob_object`], but also collects the labels for the CronJob's alerts. Each element of `labels` is
/// the name of an alert label and the key of the CronJob label that gives its value.
pub(crate) fn decode_labelled_cronjob(text: &str, labels: &[(Arc<str>, String)]) -> Result<CronJobObject, DecodeError> {
    let (mut cronjob, metadata) = decode_with_metadata(text)?;
    let adoption = Adoption::of(metadata.label(MANAGED_LABEL), cronjob.spec.starting_deadline_s);
    let annotations = metadata.annotations.iter().flatten().filter_map(|(key, value)| Some((&**key, value.as_str()?)));
    let authorship = LazyCell::new(|| Authorship::of(text));
    let policy = RunPolicy::parse_trusted(&cronjob, annotations, |key| authorship.trusts(key)).map(Arc::new);
    let job_controller = policy.as_ref().and_then(|policy| policy.job_controller);
    let annotated_deadline_s = policy.as_ref().and_then(|policy| policy.starting_deadline_s);
    // An adopted CronJob has `startingDeadlineSeconds: 0` only to stop the built-in controller. Its real deadline, if
    // it has one, is in an annotation.
    if adoption == Adoption::Marked || annotated_deadline_s.is_some() {
        cronjob.spec.starting_deadline_s = annotated_deadline_s;
    }
    let job_spec = JobSpec::of(&cronjob.spec.template);
    let label_value = |key| metadata.label(key).filter(|value| !value.is_empty());
    let has_pause_until = policy.as_ref().is_some_and(|policy| policy.pause_until.is_some());
    let pause_field = if cronjob.spec.suspend {
        Some(PauseField::Suspend)
    } else {
        has_pause_until.then_some(PauseField::PauseUntil)
    };
    Ok(CronJobObject {
        pause: pause_field.map(|field| Arc::new(decode_pause(text, field, metadata.annotation(field.note_key())))),
        adoption,
        alert_labels: labels.iter().filter_map(|(name, key)| Some((name.clone(), label_value(key)?.into()))).collect(),
        // MultiKueue sets `spec.managedBy` itself, and rejects a Job that has another value.
        job_controller: job_controller
            .or_else(|| has_kueue_label(&cronjob.spec.template).then_some(JobController::BuiltIn)),
        policy,
        history: metadata
            .annotation(HISTORY_ANNOTATION)
            .map(|text| decode_history(text, &cronjob.uid))
            .unwrap_or_default(),
        job_ttl_s: job_spec.ttl_seconds_after_finished.and_then(|ttl_s| ttl_s.try_into().ok()),
        replace_grace_s: if cronjob.spec.policy == Policy::Replace {
            grace_period_s(&cronjob.spec.template)
        } else {
            0
        },
        short_names: needs_short_names(&cronjob.key.name, job_spec.pod_suffix_len()),
        metrics: metadata.label(METRICS_LABEL).and_then(|value| value.parse().ok()),
        observed: metadata.label(OBSERVED_LABEL).and_then(|value| value.parse().ok()),
        has_owner: metadata.controller().is_some(),
        cronjob: Arc::new(cronjob),
    })
}

/// Returns the prefix of the Job name `job` with which the names of all its Pods begin. The API server truncates a long
/// `generateName`, which for an Indexed Job must also hold the index. Volcano keeps the whole name.
pub(crate) fn pod_prefix<'a>(template: &JobTemplate, job: &'a str) -> &'a str {
    const MAX_GENERATE_NAME_LEN: usize = 58;
    let spec = JobSpec::of(template);
    let kept = match spec.pod_suffix_len() {
        _ if spec.tasks.is_some() => job.len(),
        0 => MAX_GENERATE_NAME_LEN,
        suffix_len => MAX_GENERATE_NAME_LEN - suffix_len - "-".len(),
    };
    job.get(..kept).unwrap_or(job)
}

/// Whether the Jobs of `template` get Kueue's queue label. The Pod template counts too, because the API server copies
/// its labels to a Job that has none.
fn has_kueue_label(template: &JobTemplate) -> bool {
    let has_label = |json: &Option<Box<str>>, path: &str| {
        let json = json.as_deref().filter(|json| json.contains(KUEUE_QUEUE_LABEL));
        let value = json.and_then(|json| serde_json::from_str::<serde_json::Value>(json).ok());
        value.is_some_and(|value| value.pointer(path).is_some_and(|labels| labels[KUEUE_QUEUE_LABEL].is_string()))
    };
    has_label(&template.labels_json, "") || has_label(&template.spec_json, "/template/metadata/labels")
}

/// The longest `terminationGracePeriodSeconds` of the Pods of `template`. A Volcano Job has one for each task.
fn grace_period_s(template: &JobTemplate) -> u32 {
    const DEFAULT_S: u32 = 30;
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct JobOrTask {
        template: PodTemplate,
        tasks: Vec<JobOrTask>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct PodTemplate {
        spec: PodSpec,
    }
    #[derive(Default, Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct PodSpec {
        termination_grace_period_seconds: Option<u32>,
    }
    let job: JobOrTask = serde_json::from_str(template.spec_json.as_deref().unwrap_or("{}")).unwrap_or_default();
    let period_s = |part: &JobOrTask| part.template.spec.termination_grace_period_seconds.unwrap_or(DEFAULT_S);
    job.tasks.iter().map(period_s).max().unwrap_or_else(|| period_s(&job))
}

/// The fields of `spec.jobTemplate.spec` that the CronJob controller needs. `tasks` exists only in Volcano's API.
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

    /// The length of the longest suffix that admission appends to the Job's name before it checks that the result is a
    /// DNS label. The suffix is the last index of an Indexed Job, or the name and position of a Volcano task.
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

/// Returns the JSON text of an optional part of the Job template, which must be an object if it is present.
fn json_object(object: &ObjectKey, field: &str, part: Option<&RawValue>) -> Result<Option<Box<str>>, DecodeError> {
    match part.map(RawValue::get) {
        None | Some("null") => Ok(None),
        Some(text) if text.starts_with('{') => Ok(Some(text.into())),
        Some(_) => Err(field_error(KIND, object, field, "invalid type, expected an object")),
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
            last_schedule_time: self.last_schedule_time.map(|time| time.0),
            last_successful_time: self.last_successful_time.map(|time| time.0),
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
    fn all_fields_that_the_controller_reads_are_decoded() {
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
    fn the_pod_prefix_is_truncated_to_fit_the_index_and_the_random_suffix() {
        let name = "x".repeat(61);
        let kept = |spec: &str, name| {
            pod_prefix(&JobTemplate { spec_json: Some(spec.into()), ..JobTemplate::default() }, name).len()
        };
        let specs = ["{}", r#"{"completionMode":"Indexed","completions":11}"#, r#"{"tasks":[{"name":"a"}]}"#];
        assert_eq!(specs.map(|spec| kept(spec, &name)), [58, 54, 61]);
        assert_eq!(specs.map(|spec| kept(spec, "a-1")), [3; 3]);
    }

    #[test]
    fn a_list_must_have_a_resource_version() {
        let version =
            decode_list_version(r#"{"metadata":{"resourceVersion":"9","continue":"t"},"items":[{}]}"#).unwrap();
        assert_eq!(&*version, "9");
        assert!(decode_list_version(r#"{"metadata":{},"items":[]}"#).is_err());
    }

    #[test]
    fn missing_and_null_fields_decode_as_zero_values() {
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
