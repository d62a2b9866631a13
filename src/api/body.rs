//! The request bodies of the CronJob controller: a new Job, a patch of a CronJob's status, and `DeleteOptions`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use serde_json::value::RawValue;

use super::containers::{with_environment, with_output_policy};
use super::history::encode_history;
use super::pool::labels_with_pool;
use super::time::rfc3339;
use super::volcano_defaults::without_zero_values;
use super::wire::wire;
use crate::model::{
    CREATED_BY_ANNOTATION, CronJob, CronJobStatus, Flavor, HISTORY_ANNOTATION, History, NewJob, ObjectReference,
    REQUEST_ANNOTATIONS, RUN_FINALIZER, Uid, WallTime,
};

/// Builds the Job that `cronjob` starts for the scheduled time `at`, for a POST to [`super::Wire::jobs_path`].
///
/// `offset_s` is the UTC offset of `spec.timeZone` at that time, in seconds east of Greenwich. The Job's annotation
/// gives the scheduled time with this offset. `managed_by` becomes `spec.managedBy` unless the template sets that
/// field. The body has no `metadata.namespace`.
///
/// A part of the template that is not valid JSON is left out. A decoded CronJob never has such a part.
pub fn job_body(flavor: Flavor, cronjob: &CronJob, at: WallTime, offset_s: i32, managed_by: Option<&str>) -> Vec<u8> {
    new_job_body(flavor, &NewJob::plain(Arc::new(cronjob.clone()), at, offset_s), managed_by)
}

/// Like [`job_body`], but with the name, the metadata and the container settings that the reconcile chose in `job`.
pub(crate) fn new_job_body(flavor: Flavor, job: &NewJob, managed_by: Option<&str>) -> Vec<u8> {
    let NewJob { ref cronjob, ref name, at, offset_s, finalizer, signed, ref request, exposes_time, ref env, .. } =
        *job;
    let wire = wire(flavor);
    let template = &cronjob.spec.template;
    let scheduled_time = serde_json::value::to_raw_value(&rfc3339(at, offset_s)).ok();
    let mut annotations: BTreeMap<String, &RawValue> =
        template.annotations_json.as_deref().and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    let request_id = request.as_ref().and_then(|id| serde_json::value::to_raw_value(id).ok());
    // Only scheduled runs get the upstream controller's annotation, because it advances `status.lastScheduleTime`. A
    // manual run or a backfill has its time in one of our own annotations.
    annotations.remove(wire.scheduled_annotation);
    let [id_key, request_time_key] = REQUEST_ANNOTATIONS;
    let time_key = if request_id.is_some() { request_time_key } else { wire.scheduled_annotation };
    let added = [(id_key, &request_id), (time_key, &scheduled_time)];
    annotations.extend(added.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value.as_deref()?))));
    let creator = raw(signed.then_some(r#""cronjob-controller""#));
    annotations.extend(creator.map(|creator| (CREATED_BY_ANNOTATION.to_owned(), creator)));

    // Each edit of the spec gives `None` if it does not apply, and the previous text is then kept.
    let spec = template.spec_json.as_deref();
    let spec_without_zeros = spec.filter(|_| flavor == Flavor::Volcano).and_then(without_zero_values);
    let spec = spec_without_zeros.as_deref().or(spec);
    let spec_with_env =
        spec.filter(|_| exposes_time).and_then(|spec| with_environment(spec, &rfc3339(at, offset_s), env));
    let spec = spec_with_env.as_deref().or(spec);
    let spec_with_policy = spec.filter(|_| job.keeps_output).and_then(with_output_policy);
    let spec = spec_with_policy.as_deref().or(spec);
    let spec_with_manager = managed_by.and_then(|name| with_manager(spec?, name));

    let labels = job.pool.as_ref().and_then(|pool| labels_with_pool(template, pool));
    let body = JobBody {
        api_version: wire.api_version,
        kind: "Job",
        metadata: JobMeta {
            name,
            finalizers: finalizer.then_some([RUN_FINALIZER]),
            creation_timestamp: wire.sends_creation_time.then(|| rfc3339(at, 0)),
            labels: raw(labels.as_deref().or(template.labels_json.as_deref())),
            annotations,
            owner_references: [Owner {
                api_version: wire.api_version,
                kind: "CronJob",
                name: &cronjob.key.name,
                uid: cronjob.uid.as_str(),
                controller: true,
                block_owner_deletion: true,
            }],
        },
        spec: raw(spec_with_manager.as_deref().or(spec)),
    };
    to_vec(&body)
}

/// Returns the Job spec with `managedBy` set to `name`, or `None` if the spec has that field already.
fn with_manager(spec_json: &str, name: &str) -> Option<String> {
    const FIELD: &str = "managedBy";
    let name = serde_json::value::to_raw_value(name).ok()?;
    let mut spec: BTreeMap<String, &RawValue> = serde_json::from_str(spec_json).ok()?;
    if spec.contains_key(FIELD) {
        return None;
    }
    spec.insert(FIELD.to_owned(), &name);
    serde_json::to_string(&spec).ok()
}

/// Wraps JSON text so that it is serialized verbatim. Returns `None` if it is not valid JSON.
fn raw(text: Option<&str>) -> Option<&RawValue> {
    text.and_then(|text| serde_json::from_str(text).ok())
}

/// Serializing plain structs to memory cannot fail. If it did, the API server would reject the empty body.
fn to_vec(body: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(body).unwrap_or_default()
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JobBody<'a> {
    api_version: &'a str,
    kind: &'a str,
    metadata: JobMeta<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    spec: Option<&'a RawValue>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JobMeta<'a> {
    name: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    finalizers: Option<[&'a str; 1]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    creation_timestamp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    labels: Option<&'a RawValue>,
    annotations: BTreeMap<String, &'a RawValue>,
    owner_references: [Owner<'a>; 1],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Owner<'a> {
    api_version: &'a str,
    kind: &'a str,
    name: &'a str,
    uid: &'a str,
    controller: bool,
    block_owner_deletion: bool,
}

/// Builds the JSON merge patch that changes a CronJob's status from `before`, its value at `resource_version`, to
/// `after`.
///
/// The patch includes the resource version, so the API server responds with 409 Conflict if the CronJob has changed
/// since. It has only the fields that differ. A field that has become empty is set to `null`, which removes it.
pub fn status_patch(before: &CronJobStatus, after: &CronJobStatus, resource_version: &str) -> Vec<u8> {
    patch(before, after, PatchMeta { resource_version, annotations: None })
}

/// Like [`status_patch`] from the status of `base` to `status`, but also writes `history` to the run history
/// annotation.
pub(crate) fn status_and_history_patch(base: &CronJob, status: &CronJobStatus, history: Option<&History>) -> Vec<u8> {
    let annotations = history.map(|history| [(HISTORY_ANNOTATION, encode_history(history, &base.uid))].into());
    patch(&base.status, status, PatchMeta { resource_version: &base.resource_version, annotations })
}

fn patch(before: &CronJobStatus, after: &CronJobStatus, metadata: PatchMeta<'_>) -> Vec<u8> {
    let time = |at: Option<WallTime>| at.map(|at| rfc3339(at, 0));
    let active = || (!after.active.is_empty()).then(|| after.active.iter().map(Reference::of).collect());
    to_vec(&StatusPatch {
        metadata,
        status: PatchStatus {
            active: (before.active != after.active).then(active),
            last_schedule_time: (before.last_schedule_time != after.last_schedule_time)
                .then(|| time(after.last_schedule_time)),
            last_successful_time: (before.last_successful_time != after.last_successful_time)
                .then(|| time(after.last_successful_time)),
        },
    })
}

#[derive(Serialize)]
struct StatusPatch<'a> {
    metadata: PatchMeta<'a>,
    status: PatchStatus<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PatchMeta<'a> {
    resource_version: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    annotations: Option<BTreeMap<&'a str, String>>,
}

/// A field that is `None` is left out of the patch. `Some(None)` is written as `null`, which removes the field.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PatchStatus<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    active: Option<Option<Vec<Reference<'a>>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_schedule_time: Option<Option<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_successful_time: Option<Option<String>>,
}

/// An element of `status.active`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Reference<'a> {
    #[serde(skip_serializing_if = "str::is_empty")]
    kind: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    namespace: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    name: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    uid: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    api_version: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    resource_version: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    field_path: &'a str,
}

impl<'a> Reference<'a> {
    fn of(reference: &'a ObjectReference) -> Self {
        Self {
            kind: &reference.kind,
            namespace: &reference.namespace,
            name: &reference.name,
            uid: reference.uid.as_str(),
            api_version: &reference.api_version,
            resource_version: &reference.resource_version,
            field_path: &reference.field_path,
        }
    }
}

/// Builds the `DeleteOptions` for the object with this `uid`. If another object has its name by then, the API server
/// responds with 409 Conflict.
///
/// `propagation` is the `propagationPolicy`. With `None`, the default of the object's kind applies.
pub fn delete_body(uid: &str, propagation: Option<&str>) -> Vec<u8> {
    let mut options = serde_json::json!({"kind": "DeleteOptions", "apiVersion": "v1", "preconditions": {"uid": uid}});
    if let Some(policy) = propagation {
        options["propagationPolicy"] = policy.into();
    }
    options.to_string().into_bytes()
}

/// Builds the `DeleteOptions` that delete an object only if it still has this uid and resource version.
pub(crate) fn delete_unchanged_body(uid: &Uid, version: &str) -> Vec<u8> {
    let preconditions = serde_json::json!({"uid": uid.as_str(), "resourceVersion": version});
    let options = serde_json::json!({"kind": "DeleteOptions", "apiVersion": "v1", "preconditions": preconditions});
    options.to_string().into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::decode_cronjob;
    use chrono::TimeZone;
    use serde_json::{Value, json};

    fn at() -> WallTime {
        chrono::Utc.timestamp_opt(1_736_937_000, 0).unwrap()
    }

    fn body(flavor: Flavor, template: Value) -> Value {
        managed_body(flavor, template, None)
    }

    fn managed_body(flavor: Flavor, template: Value, managed_by: Option<&str>) -> Value {
        let text =
            json!({"metadata": {"name": "train", "namespace": "ml", "uid": "u"}, "spec": {"jobTemplate": template}});
        let cronjob = decode_cronjob(&text.to_string()).unwrap();
        serde_json::from_slice(&job_body(flavor, &cronjob, at(), 28_800, managed_by)).unwrap()
    }

    #[test]
    fn a_job_gets_its_owner_and_only_the_labels_annotations_and_spec_of_the_template() {
        let template = json!({
            "metadata": {"name": "x", "finalizers": ["f"], "labels": {"a": "b"},
                "annotations": {"k": "v", "batch.kubernetes.io/cronjob-scheduled-timestamp": "old"}},
            "spec": {"unknown": [1, {"deep": null}]},
        });
        let owner = json!({"apiVersion": "batch/v1", "kind": "CronJob", "name": "train", "uid": "u", "controller": true,
            "blockOwnerDeletion": true});
        assert_eq!(
            body(Flavor::Kubernetes, template),
            json!({"apiVersion": "batch/v1", "kind": "Job",
                "metadata": {"name": "train-28948950", "creationTimestamp": "2025-01-15T10:30:00Z", "labels": {"a": "b"},
                    "annotations": {"k": "v", "batch.kubernetes.io/cronjob-scheduled-timestamp": "2025-01-15T18:30:00+08:00"},
                    "ownerReferences": [owner]},
                "spec": {"unknown": [1, {"deep": null}]}})
        );
    }

    #[test]
    fn managed_by_is_set_unless_the_template_sets_it() {
        let managed =
            |spec: Value| managed_body(Flavor::Kubernetes, json!({ "spec": spec }), Some("a/b"))["spec"].clone();
        assert_eq!(managed(json!({"x": 1.5})), json!({"x": 1.5, "managedBy": "a/b"}));
        assert_eq!(managed(json!({"managedBy": "c/d"})), json!({"managedBy": "c/d"}));
    }

    #[test]
    fn a_volcano_job_has_no_creation_time_and_uses_the_volcano_annotation() {
        let body = body(Flavor::Volcano, json!({"spec": {"queue": "q"}}));
        assert_eq!(body["metadata"]["creationTimestamp"], Value::Null);
        assert_eq!(
            body["metadata"]["annotations"],
            json!({"volcano.sh/cronjob-scheduled-timestamp": "2025-01-15T18:30:00+08:00"})
        );
    }

    #[test]
    fn a_volcano_job_omits_zero_values_only_where_the_crd_has_a_default() {
        let containers = |port: Value| json!([{"ports": [{"protocol": "UDP"}, port], "env": [{"value": ""}]}]);
        let tasks = |topology: Value, containers: Value, volumes: Value| {
            json!([{}, {"partitionPolicy": {"networkTopology": topology}, "template": {
                "metadata": {"labels": {"protocol": "", "queue": ""}},
                "spec": {"containers": containers, "initContainers": containers, "ephemeralContainers": containers,
                    "volumes": volumes}}}])
        };
        let volumes = json!([{"rbd": {"pool": "", "user": "", "keyring": ""}}, {"iscsi": {"iscsiInterface": ""}},
            {"scaleIO": {"fsType": "", "storageMode": ""}}, {"azureDisk": {"fsType": ""}}]);
        let template = json!({"spec": {"queue": "", "maxRetry": 0, "networkTopology": {"mode": ""},
            "tasks": tasks(json!({"mode": ""}), containers(json!({"protocol": ""})), volumes)}});
        let volumes = json!([{"rbd": {}}, {"iscsi": {}}, {"scaleIO": {}}, {"azureDisk": {"fsType": ""}}]);
        let expected = json!({"networkTopology": {}, "tasks": tasks(json!({}), containers(json!({})), volumes)});
        assert_eq!(body(Flavor::Volcano, template.clone())["spec"], expected);
        assert_eq!(body(Flavor::Kubernetes, template.clone())["spec"], template["spec"]);
    }

    #[test]
    fn a_status_patch_has_only_changed_fields_and_removes_empty_ones() {
        let one = ObjectReference { name: "a".into(), uid: "1".into(), ..ObjectReference::default() };
        let before =
            CronJobStatus { active: vec![one.clone()], last_schedule_time: Some(at()), last_successful_time: None };
        let after = CronJobStatus { active: vec![], last_successful_time: Some(at()), ..before.clone() };
        let patch: Value = serde_json::from_slice(&status_patch(&before, &after, "7")).unwrap();
        assert_eq!(
            patch,
            json!({"metadata": {"resourceVersion": "7"},
                "status": {"active": null, "lastSuccessfulTime": "2025-01-15T10:30:00Z"}})
        );
        let back: Value = serde_json::from_slice(&status_patch(&after, &before, "8")).unwrap();
        assert_eq!(back["status"], json!({"active": [{"name": "a", "uid": "1"}], "lastSuccessfulTime": null}));
    }

    #[test]
    fn delete_options_have_a_uid_precondition_and_an_optional_propagation_policy() {
        let body = |propagation| serde_json::from_slice::<Value>(&delete_body("u", propagation)).unwrap();
        let mut options = json!({"kind": "DeleteOptions", "apiVersion": "v1", "preconditions": {"uid": "u"}});
        assert_eq!(body(None), options);
        options["propagationPolicy"] = "Foreground".into();
        assert_eq!(body(Some("Foreground")), options);
    }
}
