//! The Pod templates of the benchmark's CronJobs and Jobs.

use cronjob_controller::api::rfc3339;
use cronjob_controller::model::{PodPhase, WallTime};
use serde_json::{Value, json};

/// A Pod `spec` with one small container.
pub(crate) fn pod() -> Value {
    let container = json!({
        "name": "work", "image": "registry.example/team/nightly-report:1.4.2", "command": ["/bin/report", "--all"],
        "env": [{"name": "REGION", "value": "eu-central-1"}, {"name": "LOG_LEVEL", "value": "info"}],
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}},
    });
    json!({"restartPolicy": "Never", "containers": [container]})
}

/// [`pod`] with what production workloads add. The API server's cost per write grows with the number of fields.
pub(crate) fn realistic_pod() -> Value {
    let mut spec = pod();
    spec["nodeSelector"] = json!({"kubernetes.io/os": "linux"});
    spec["tolerations"] = json!([{"key": "workload", "value": "batch", "effect": "NoSchedule"}]);
    spec["securityContext"] =
        json!({"runAsNonRoot": true, "runAsUser": 10001, "seccompProfile": {"type": "RuntimeDefault"}});
    spec["volumes"] = json!([{"name": "config", "configMap": {"name": "report"}}, {"name": "tmp", "emptyDir": {}}]);
    let container = &mut spec["containers"][0];
    container["env"] = json!([
        {"name": "REGION", "value": "eu-central-1"},
        {"name": "LOG_LEVEL", "value": "info"},
        {"name": "DATABASE_HOST", "value": "postgres.databases.svc.cluster.local"},
        {"name": "DATABASE_USER", "valueFrom": {"secretKeyRef": {"name": "database", "key": "user"}}},
        {"name": "DATABASE_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "database", "key": "password"}}},
        {"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
    ]);
    container["volumeMounts"] =
        json!([{"name": "config", "mountPath": "/etc/report", "readOnly": true}, {"name": "tmp", "mountPath": "/tmp"}]);
    container["securityContext"] =
        json!({"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}});
    spec
}

/// The patch with which a kubelet reports that such a Pod has succeeded at `at` or, for any other `phase`, that it runs.
pub(crate) fn pod_status(phase: PodPhase, at: WallTime) -> String {
    let (time, is_running) = (rfc3339(at, 0), phase != PodPhase::Succeeded);
    let (phase, ready, state) = if is_running {
        ("Running", "True", json!({"running": {"startedAt": time}}))
    } else {
        let end = json!({"exitCode": 0, "reason": "Completed", "startedAt": time, "finishedAt": time});
        ("Succeeded", "False", json!({"terminated": end}))
    };
    let conditions = [
        ("PodReadyToStartContainers", ready),
        ("Initialized", "True"),
        ("Ready", ready),
        ("ContainersReady", ready),
        ("PodScheduled", "True"),
    ];
    let conditions =
        conditions.map(|(kind, status)| json!({"type": kind, "status": status, "lastTransitionTime": time}));
    let container = json!({"name": "work", "image": "report", "imageID": "", "ready": is_running, "restartCount": 0, "state": state});
    json!({"status": {"phase": phase, "conditions": conditions, "containerStatuses": [container]}}).to_string()
}
