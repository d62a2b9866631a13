//! The CronJobs and Jobs that users create.

use serde_json::{Value, json};

use crate::deeds::{Api, Named};
use crate::people::CronSpec;

/// The manifest of a CronJob.
pub(crate) fn manifest(cron: &CronSpec) -> Value {
    let api_version = api_version(cron.named.api);
    let mut job = job_spec(cron.named.api, "registry.example.com/c:1");
    // By name, so that the rest of a seed's plan does not depend on it.
    if cron.named.name.starts_with('c') && cron.named.name.ends_with(['1', '4', '7']) {
        job["ttlSecondsAfterFinished"] = json!(if cron.named.name.ends_with('7') { 30 } else { 0 });
    }
    let mut spec = cron.spec.clone();
    let labels = json!({"example.com/of": cron.named.name});
    spec["jobTemplate"] = json!({"metadata": {"labels": labels, "annotations": cron.annotations}, "spec": job});
    let metadata = json!({"namespace": cron.named.namespace, "name": cron.named.name});
    json!({"apiVersion": api_version, "kind": "CronJob", "metadata": metadata, "spec": spec})
}

fn api_version(api: Api) -> &'static str {
    match api {
        Api::Kubernetes => "batch/v1",
        Api::Volcano => "batch.volcano.sh/v1alpha1",
    }
}

/// The spec of a Job whose one container runs this image.
pub(crate) fn job_spec(api: Api, image: &str) -> Value {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": image}]});
    match api {
        Api::Kubernetes => json!({"template": {"spec": pod}}),
        Api::Volcano => json!({"minAvailable": 1, "tasks": [{"name": "t", "replicas": 1, "template": {"spec": pod}}]}),
    }
}

/// The manifest of a Job as users make one; `owner` is the CronJob's uid, if it shall be its controller.
pub(crate) fn job_manifest(cron: &Named, name: &str, owner: Option<&str>) -> Value {
    let (spec, api_version) = (job_spec(cron.api, "registry.example.com/c:1"), api_version(cron.api));
    let mut metadata = json!({"namespace": cron.namespace, "name": name,
        "annotations": {"sandbox.cronjob-controller.dev/duration": "100s"}});
    if let Some(uid) = owner {
        metadata["ownerReferences"] = json!([{"apiVersion": api_version, "kind": "CronJob", "name": cron.name,
            "uid": uid, "controller": true, "blockOwnerDeletion": true}]);
    }
    json!({"apiVersion": api_version, "kind": "Job", "metadata": metadata, "spec": spec})
}
