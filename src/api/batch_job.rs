//! Decodes the spec and status of a `batch/v1` Job for the Job controller, and applies the API server's defaults. It
//! also finds the spec fields that our Job controller does not implement.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::decode::{DecodeError, Time, decode, decode_field, field_error};
use super::job::{BatchStatus, Condition, WireJob};
use super::job_policy::{FailurePolicy, SuccessPolicy, condition_status};
use super::selector::Selector;
use crate::model::{
    BatchJob, BatchJobSpec, BatchJobStatus, CompletionMode, JobCondition, JobController, JobObject, JobTemplate,
    ObjectKey, PodReplacement, PodTemplate, Uid, UncountedPods,
};

const KIND: &str = "Job";

/// With these, the built-in Job controller puts the Pods into a PodGroup of an existing Workload. While that is missing,
/// it creates no Pod and sets the condition `SchedulingBlocked`.
const WORKLOAD_ANNOTATIONS: [&str; 2] = ["scheduling.k8s.io/workload-name", "scheduling.k8s.io/group-template-name"];

/// The API server's default for `spec.backoffLimit`.
const DEFAULT_BACKOFF_LIMIT: i32 = 6;

/// Decodes one `batch/v1` Job from its JSON text. The Pod template is kept as text.
///
/// # Errors
/// The text is not JSON, a field that is read has the wrong type, the selector is missing (it would select every Pod)
/// or has an unknown operator, or the template is not an object.
pub fn decode_batch_job(text: &str) -> Result<BatchJob, DecodeError> {
    decode::<WholeJob<'_>>(KIND, text)?.into_model()
}

/// Returns the results of both [`decode_job_object`](super::decode_job_object) and [`decode_batch_job`], but parses the
/// text only once.
pub(crate) fn decode_whole_job(text: &str) -> Result<(JobObject, BatchJob), DecodeError> {
    let job = decode::<WholeJob<'_>>(KIND, text)?;
    let mut object = job.to_job_object(job.spec.as_ref().and_then(|spec| spec.template));
    let job = job.into_model()?;
    if let Some(progress) = &mut object.progress {
        progress.rules = job.spec.pod_failure_policy.as_deref().unwrap_or_default().into();
    }
    super::job::set_managed_by(&mut object, job.spec.managed_by.as_deref(), job.spec.suspend);
    super::job::check_shortfall(&mut object, job.spec.completions, job.spec.parallelism);
    Ok((object, job))
}

type WholeJob<'a> = WireJob<Spec<'a>, BatchStatus<'a>>;

impl WholeJob<'_> {
    fn into_model(self) -> Result<BatchJob, DecodeError> {
        let Self { metadata, spec, status } = self;
        let key = metadata.key();
        Ok(BatchJob {
            uid: metadata.uid(),
            resource_version: metadata.resource_version(),
            generation: metadata.generation.unwrap_or_default(),
            creation_time: metadata.creation_time(),
            deletion_time: metadata.deletion_time(),
            spec: spec.unwrap_or_default().into_model(&key)?,
            status: status.into_model(&key)?,
            key,
        })
    }
}

impl JobController {
    /// Chooses the Job controller for a CronJob that does not ask for one, given that `--job-managed-by` names this
    /// installation's own Job controller.
    ///
    /// The built-in controller is chosen in two cases. The first is a template with a field that our Job controller
    /// does not implement and would ignore. The second is a CronJob in the namespace that our controller runs in:
    /// deleting that namespace stops the controller, so the Pods there would keep their tracking finalizer forever.
    pub(crate) fn default_for(template: &JobTemplate, is_own_namespace: bool) -> Self {
        let [annotations, spec] =
            [&template.annotations_json, &template.spec_json].map(|json| json.as_deref().unwrap_or("{}"));
        let job = format!(r#"{{"metadata":{{"annotations":{annotations}}},"spec":{spec}}}"#);
        let is_supported = BatchJobSpec::unsupported_fields(job.as_bytes()).is_empty();
        if is_supported && !is_own_namespace { Self::Configured } else { Self::BuiltIn }
    }
}

impl BatchJobSpec {
    /// Returns the paths of the fields in a Job's `spec` that [`decode_batch_job`] ignores, and of its
    /// [`WORKLOAD_ANNOTATIONS`]. Fields inside the Pod template never count, because it is copied to the Pods whole.
    pub(crate) fn unsupported_fields(job: &[u8]) -> Vec<String> {
        let mut paths = Vec::new();
        // serde_ignored writes `?` for the content of an `Option`.
        let ignored = |path: serde_ignored::Path<'_>| paths.push(path.to_string().replace(".?", ""));
        let decoded: Result<WholeJob<'_>, _> =
            serde_ignored::deserialize(&mut serde_json::Deserializer::from_slice(job), ignored);
        // Only the API server acts on `manualSelector`.
        paths.retain(|path| path.starts_with("spec.") && path != "spec.manualSelector");
        if let Ok(job) = decoded {
            let annotations = WORKLOAD_ANNOTATIONS.into_iter().filter(|key| job.metadata.annotation(key).is_some());
            paths.extend(annotations.map(|key| format!("metadata.annotations.{key}")));
        }
        paths
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec<'a> {
    parallelism: Option<i32>,
    completions: Option<i32>,
    completion_mode: Option<Box<str>>,
    backoff_limit: Option<i32>,
    backoff_limit_per_index: Option<i32>,
    max_failed_indexes: Option<i32>,
    active_deadline_seconds: Option<i64>,
    ttl_seconds_after_finished: Option<i32>,
    suspend: Option<bool>,
    selector: Option<Selector>,
    managed_by: Option<Box<str>>,
    pod_replacement_policy: Option<Box<str>>,
    pod_failure_policy: Option<FailurePolicy>,
    success_policy: Option<SuccessPolicy>,
    #[serde(borrow)]
    template: Option<&'a RawValue>,
}

impl Spec<'_> {
    fn into_model(self, object: &ObjectKey) -> Result<BatchJobSpec, DecodeError> {
        let selector = self.selector.ok_or_else(|| field_error(KIND, object, "spec.selector", "missing"))?;
        // If neither field is set, the Job needs one successful Pod. With only `parallelism`, it is a work queue.
        let completions = self.completions.or_else(|| self.parallelism.is_none().then_some(1));
        let default_backoff_limit =
            if self.backoff_limit_per_index.is_some() { i32::MAX } else { DEFAULT_BACKOFF_LIMIT };
        let default_replacement = if self.pod_failure_policy.is_some() { "Failed" } else { "TerminatingOrFailed" };
        Ok(BatchJobSpec {
            parallelism: self.parallelism.unwrap_or(1),
            completions,
            completion_mode: match self.completion_mode.as_deref() {
                None | Some("" | "NonIndexed") => CompletionMode::NonIndexed,
                Some("Indexed") => CompletionMode::Indexed,
                Some(other) => CompletionMode::Unknown(other.into()),
            },
            backoff_limit: self.backoff_limit.unwrap_or(default_backoff_limit),
            backoff_limit_per_index: self.backoff_limit_per_index,
            max_failed_indexes: self.max_failed_indexes,
            active_deadline_s: self.active_deadline_seconds,
            ttl_after_finished_s: self.ttl_seconds_after_finished,
            suspend: self.suspend.unwrap_or(false),
            selector: selector.into_model(KIND, object, "spec.selector")?,
            managed_by: self.managed_by,
            pod_replacement: match self.pod_replacement_policy.as_deref().unwrap_or(default_replacement) {
                "Failed" => PodReplacement::Failed,
                _ => PodReplacement::TerminatingOrFailed,
            },
            pod_failure_policy: self.pod_failure_policy.map(FailurePolicy::into_model),
            success_policy: self.success_policy.map(SuccessPolicy::into_model),
            template: Arc::new(template(object, self.template)?),
        })
    }
}

/// Keeps `spec.template` as text, and reads its `restartPolicy`, which the Job controller needs.
fn template(object: &ObjectKey, part: Option<&RawValue>) -> Result<PodTemplate, DecodeError> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Template {
        spec: Option<TemplateSpec>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct TemplateSpec {
        restart_policy: Option<Box<str>>,
    }
    const FIELD: &str = "spec.template";
    let Some(text) = part.map(RawValue::get) else { return Err(field_error(KIND, object, FIELD, "missing")) };
    if !text.starts_with('{') {
        return Err(field_error(KIND, object, FIELD, "invalid type, expected an object"));
    }
    let decoded: Template =
        serde_json::from_str(text).map_err(|error| field_error(KIND, object, FIELD, &error.to_string()))?;
    let policy = decoded.spec.unwrap_or_default().restart_policy;
    Ok(PodTemplate { restarts_in_place: policy.as_deref() == Some("OnFailure"), json: text.into() })
}

/// `status.uncountedTerminatedPods`.
#[derive(Deserialize)]
struct Uncounted {
    succeeded: Option<Vec<Box<str>>>,
    failed: Option<Vec<Box<str>>>,
}

impl BatchStatus<'_> {
    fn into_model(self, job: &ObjectKey) -> Result<BatchJobStatus, DecodeError> {
        let uids = |list: Option<Vec<Box<str>>>| list.unwrap_or_default().into_iter().map(Uid::from).collect();
        let decode_condition = |condition: Condition<'_>| {
            Ok::<_, DecodeError>(JobCondition {
                status: condition_status(&condition.status),
                condition_type: condition.kind.into(),
                reason: decode_field(KIND, job, "status.conditions.reason", condition.reason)?.unwrap_or_default(),
                message: decode_field(KIND, job, "status.conditions.message", condition.message)?.unwrap_or_default(),
                last_probe_time: decode_field(KIND, job, "status.conditions.lastProbeTime", condition.last_probe_time)?
                    .map(|time: Time| time.0),
                last_transition_time: condition.last_transition_time.map(|time| time.0),
            })
        };
        // `collect` would reuse the larger allocation of `self.conditions`, and the cache would then keep that memory.
        let mut conditions = Vec::with_capacity(self.conditions.len());
        for condition in self.conditions {
            conditions.push(decode_condition(condition)?);
        }
        Ok(BatchJobStatus {
            conditions,
            start_time: self.start_time.map(|time| time.0),
            completion_time: self.completion_time.map(|time| time.0),
            active: decode_field(KIND, job, "status.active", self.active)?.unwrap_or(0),
            ready: decode_field(KIND, job, "status.ready", self.ready)?,
            terminating: decode_field(KIND, job, "status.terminating", self.terminating)?,
            succeeded: decode_field(KIND, job, "status.succeeded", self.succeeded)?.unwrap_or(0),
            failed: decode_field(KIND, job, "status.failed", self.failed)?.unwrap_or(0),
            completed_indexes: decode_field(KIND, job, "status.completedIndexes", self.completed_indexes)?
                .unwrap_or_default(),
            failed_indexes: decode_field(KIND, job, "status.failedIndexes", self.failed_indexes)?,
            uncounted: decode_field(KIND, job, "status.uncountedTerminatedPods", self.uncounted_terminated_pods)?
                .map(|pods: Uncounted| UncountedPods { succeeded: uids(pods.succeeded), failed: uids(pods.failed) }),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ConditionStatus;
    use serde_json::{Value, json};

    fn with_spec(overrides: Value) -> Result<BatchJob, DecodeError> {
        let mut spec =
            json!({"selector": {"matchLabels": {"a": "b"}}, "template": {"spec": {"restartPolicy": "Never"}}});
        for (field, value) in overrides.as_object().unwrap() {
            spec[field] = value.clone();
        }
        decode_batch_job(&json!({"metadata": {"name": "n", "namespace": "s"}, "spec": spec}).to_string())
    }

    #[test]
    fn absent_fields_get_the_defaults_of_the_api_server() {
        let spec = with_spec(json!({})).unwrap().spec;
        assert_eq!((spec.parallelism, spec.completions, spec.backoff_limit), (1, Some(1), 6));
        assert_eq!(spec.pod_replacement, PodReplacement::TerminatingOrFailed);
        assert_eq!((spec.completion_mode, spec.suspend, spec.managed_by), (CompletionMode::NonIndexed, false, None));
        let queue = with_spec(json!({"parallelism": 3})).unwrap().spec;
        assert_eq!((queue.parallelism, queue.completions), (3, None));
        let indexed = with_spec(json!({"backoffLimitPerIndex": 1, "podFailurePolicy": {"rules": []}})).unwrap().spec;
        assert_eq!((indexed.backoff_limit, indexed.pod_replacement), (i32::MAX, PodReplacement::Failed));
    }

    #[test]
    fn the_pod_template_is_kept_verbatim() {
        let text = r#"{"metadata":{"name":"n","namespace":"s","uid":"u","resourceVersion":"7","generation":3,
            "deletionTimestamp":"2025-01-15T10:30:00Z"},
            "spec":{"selector":{},"template":{ "new": 1.50, "spec":{"restartPolicy":"OnFailure"} }}}"#;
        let job = decode_batch_job(text).unwrap();
        assert_eq!(&*job.spec.template.json, r#"{ "new": 1.50, "spec":{"restartPolicy":"OnFailure"} }"#);
        assert!(job.spec.template.restarts_in_place && job.deleting());
        assert_eq!((job.uid.as_str(), &*job.resource_version, job.generation), ("u", "7", 3));
    }

    #[test]
    fn empty_and_absent_status_fields_are_distinguished() {
        let read = |status: Value| {
            let text = json!({"metadata": {}, "status": status, "spec": {"selector": {}, "template": {}}}).to_string();
            decode_batch_job(&text).unwrap().status
        };
        assert_eq!(read(json!({})), BatchJobStatus::default());
        let status = read(json!({"ready": 0, "terminating": 0, "failedIndexes": "", "uncountedTerminatedPods": {},
            "conditions": [{"type": "Complete", "status": "True", "reason": "r", "lastTransitionTime": "2025-01-15T10:30:00Z"}]}));
        assert_eq!((status.ready, status.terminating, status.failed_indexes.as_deref()), (Some(0), Some(0), Some("")));
        assert_eq!(status.uncounted, Some(UncountedPods::default()));
        assert_eq!(status.conditions[0].status, ConditionStatus::True);
        let uncounted =
            read(json!({"uncountedTerminatedPods": {"succeeded": ["a"], "failed": ["b", "c"]}})).uncounted.unwrap();
        assert_eq!((uncounted.succeeded.len(), uncounted.failed[1].as_str()), (1, "c"));
    }

    #[test]
    fn only_unknown_spec_fields_outside_the_template_are_unsupported() {
        let job = br#"{"kind":"Job","status":{"new":1},"spec":{"manualSelector":false,"template":{"new":1},
            "scheduling":{"a":1},"successPolicy":{"rules":[{"succeededCount":1,"name":"n"}]}}}"#;
        assert_eq!(BatchJobSpec::unsupported_fields(job), ["spec.scheduling", "spec.successPolicy.rules.0.name"]);
    }

    #[test]
    fn an_error_names_the_object_and_the_field() {
        let error_of = |overrides: Value| with_spec(overrides).unwrap_err().told();
        for (overrides, field) in [
            (json!({"parallelism": "2"}), "field spec.parallelism: invalid type"),
            (json!({"selector": null}), "field spec.selector: missing"),
            (json!({"selector": {"matchExpressions": [{"key": "a", "operator": "Near"}]}}), "field spec.selector: "),
            (json!({"template": []}), "field spec.template: invalid type"),
            (json!({"template": null}), "field spec.template: missing"),
            (json!({"template": {"spec": 3}}), "field spec.template: invalid type"),
            (
                json!({"podFailurePolicy": {"rules": [{"onExitCodes": {"values": ["x"]}}]}}),
                "field spec.podFailurePolicy.rules[0]",
            ),
        ] {
            let error = error_of(overrides);
            assert!(error.starts_with("Job s/n: ") && error.contains(field), "{error}");
        }
    }
}
