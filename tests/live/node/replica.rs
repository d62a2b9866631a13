//! The controller's Pods and their processes.

use serde_json::Value;

use crate::node::client::{Node, has_condition, name, string};
use crate::node::installation::{NAME, NAMESPACE};

/// The user and group of deploy/Dockerfile.
pub(crate) const IMAGE_USER: u32 = 65532;

/// The controller's Pods, including those that are terminating.
pub(crate) fn all(node: &Node) -> Vec<Value> {
    node.in_namespace(NAMESPACE).list(&["pods", &format!("--selector=app.kubernetes.io/name={NAME}")])
}

pub(crate) fn is_ready(pod: &Value) -> bool {
    has_condition(pod, "Ready") && pod["metadata"]["deletionTimestamp"].is_null()
}

fn container_id(pod: &Value) -> &str {
    string(&pod["status"]["containerStatuses"][0]["containerID"]).trim_start_matches("containerd://")
}

/// Sends a signal to the Pod's process, and returns the exit code once the kubelet has restarted the container.
pub(crate) fn signal(node: &Node, pod: &Value, signal: &str) -> i64 {
    node.run("ctr", &["tasks", "kill", "--signal", signal, container_id(pod)]);
    let node = node.in_namespace(NAMESPACE);
    node.wait_for(&format!("a restart after {signal}"), || {
        let pod = node.get(&format!("pod/{}", name(pod)));
        pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"].as_i64()
    })
}

/// The Pod has not restarted and passes its liveness probe, and the kernel enforces its security context.
pub(crate) fn assert_live_and_confined(node: &Node, pod: &Value, user: u32) {
    assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0, "{pod}");
    // The kubelet would need half a minute to act on a failing liveness probe.
    let container = &pod["spec"]["containers"][0];
    let probe = &container["livenessProbe"]["httpGet"];
    let port = container["ports"].as_array().unwrap().iter().find(|port| port["name"] == probe["port"]).unwrap();
    let url = format!("http://{}:{}{}", string(&pod["status"]["podIP"]), port["containerPort"], string(&probe["path"]));
    node.run("busybox", &["wget", "-q", "-O", "-", &url]);

    let tasks = node.run("ctr", &["tasks", "list"]);
    let task = tasks.lines().find(|line| line.starts_with(container_id(pod))).unwrap();
    let pid = task.split_whitespace().nth(1).unwrap();
    let status = node.run("cat", &[&format!("/proc/{pid}/status")]);
    let (uid, gid) = (format!("Uid:\t{user}\t"), format!("Gid:\t{IMAGE_USER}\t"));
    for line in [&uid, &gid, "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2"] {
        assert!(status.contains(line), "no {line:?} in {status}");
    }
    let mounts = node.run("cat", &[&format!("/proc/{pid}/mounts")]);
    assert!(mounts.contains(" / overlay ro,"), "the root file system is writable: {mounts}");
}
