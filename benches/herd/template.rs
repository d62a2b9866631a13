//! The Pod templates of the benchmark's CronJobs and Jobs.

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
