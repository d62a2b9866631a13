//! The real kube-scheduler on a test control plane, and Nodes for it that no kubelet serves.

use std::process::Command;

use http::Method;
use kube::Client;
use serde_json::json;

use super::binaries::find;
use super::controlplane::ControlPlane;
use super::request::request;

impl ControlPlane {
    /// Starts kube-scheduler with a rate limit of `qps` and twice that burst. Its own default is 50.
    pub(crate) fn start_scheduler(&mut self, qps: usize) {
        let program = find("kube-scheduler");
        let kubeconfig = self.kubeconfig("scheduler", "system:kube-scheduler", None);
        let configuration = json!({
            "apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
            "leaderElection": {"leaderElect": false},
            "clientConnection": {"kubeconfig": kubeconfig, "qps": qps, "burst": 2 * qps},
        });
        let path = self.path("scheduler.json");
        std::fs::write(&path, configuration.to_string()).unwrap();
        self.spawn("kube-scheduler", Command::new(program).args(["--secure-port=0", "--config"]).arg(path));
    }
}

/// Creates a ready Node with room for 110 Pods.
pub(crate) async fn create_node(client: Client, name: String) {
    let resources = json!({"cpu": "64", "memory": "256Gi", "pods": "110"});
    let node = json!({
        "metadata": {"name": name, "labels": {"kubernetes.io/os": "linux", "kubernetes.io/hostname": name}},
        "status": {"capacity": resources, "allocatable": resources, "conditions": [{"type": "Ready", "status": "True"}]},
    });
    request(&client, Method::POST, "/api/v1/nodes", &node).await.unwrap();
    // Admission taints a new Node as not ready, and no node controller runs.
    let untainted = json!({"spec": {"taints": null}});
    request(&client, Method::PATCH, &format!("/api/v1/nodes/{name}"), &untainted).await.unwrap();
}
