//! The Helm release of the controller.

use serde_json::{Value, json};

use crate::node::client::{Node, name, string};
use crate::node::replica;

pub(crate) const NAMESPACE: &str = "cronjob-controller-system";

/// The name of the release, its Deployment and its Lease.
pub(crate) const NAME: &str = "cronjob-controller";

/// The `spec.managedBy` of the Jobs of adopted CronJobs.
pub(crate) const JOB_CONTROLLER: &str = "cronjob-controller.dev/job-controller";

pub(crate) const CHART: &str = "deploy/helm/cronjob-controller";
pub(crate) const REPOSITORY: &str = "localhost/cronjob-controller";

pub(crate) fn install(node: &Node) {
    let version = node.run("helm", &["version", "--short"]);
    assert!(version.starts_with("v4."), "{version}");
    deploy(node, &["install", "--create-namespace"], "first");
    for pod in replica::all(node) {
        replica::assert_live_and_confined(node, &pod, replica::IMAGE_USER);
    }
}

pub(crate) fn upgrade(node: &Node) {
    deploy(node, &["upgrade"], "second");
}

/// Runs a Helm command with the managed preset, and waits for the replicas.
fn deploy(node: &Node, command: &[&str], tag: &str) {
    let node = node.in_namespace(NAMESPACE);
    let image = format!("{REPOSITORY}:{tag}");
    node.import_controller(&image);
    let preset = format!("--values={CHART}/values-managed.yaml");
    let values = format!("--set-string=image.repository={REPOSITORY},image.tag={tag}");
    node.helm(&[command, &[NAME, CHART, &preset, &values]].concat());
    wait_for_replicas(&node, &image);
}

/// Waits until two replicas have this image, and one of them leads.
pub(crate) fn wait_for_replicas(node: &Node, image: &str) {
    let node = node.in_namespace(NAMESPACE);
    node.wait_until(&format!("two ready replicas of {image}"), || {
        let pods = replica::all(&node);
        pods.len() == 2
            && pods.iter().all(|pod| replica::is_ready(pod) && pod["spec"]["containers"][0]["image"] == image)
    });
    leader(&node);
}

/// The `holderIdentity` of the Lease: a Pod's name, an underscore and an id of the process.
pub(crate) fn lease_holder(node: &Node) -> Option<String> {
    let leases = node.in_namespace(NAMESPACE).list(&["leases"]);
    let holder = leases.iter().find(|lease| name(lease) == NAME)?["spec"]["holderIdentity"].as_str()?;
    (!holder.is_empty()).then(|| holder.to_owned())
}

/// Waits until a replica holds the Lease, and returns its Pod.
pub(crate) fn leader(node: &Node) -> Value {
    node.in_namespace(NAMESPACE).wait_for("a leader", || {
        let holder = lease_holder(node)?;
        replica::all(node).into_iter().find(|pod| holder.starts_with(&format!("{}_", name(pod))))
    })
}

/// Uninstalls the release. Only the namespace and the Lease may remain, as docs/operate/upgrade.md says.
pub(crate) fn uninstall(node: &Node) {
    let node = node.in_namespace(NAMESPACE);
    node.helm(&["uninstall", NAME]);
    node.wait_until("the Completed event of the pre-delete hook", || {
        let selector = format!("--field-selector=reason=Completed,involvedObject.name={NAME}-uninstall-check");
        !node.list(&["events", &selector]).is_empty()
    });

    let kinds = node.kubectl(&["api-resources", "--verbs=list,delete", "--output=name"]);
    let kinds = kinds.lines().filter(|kind| !kind.starts_with("events")).collect::<Vec<_>>().join(",");
    let is_ours = |object: &&Value| {
        let metadata = &object["metadata"];
        // The built-in CronJob controller has a service account and a role of the same name.
        let is_built_in = name(object).starts_with("system:")
            || (object["kind"] == "ServiceAccount" && metadata["namespace"] == "kube-system");
        let has_label = metadata["labels"]["app.kubernetes.io/instance"] == NAME;
        metadata["namespace"] == NAMESPACE || has_label || (name(object).contains(NAME) && !is_built_in)
    };
    let describe = |object: &Value| format!("{}/{}", string(&object["kind"]), name(object));
    node.wait_until("no Pods", || node.list(&["pods"]).is_empty());
    let expected = json!([
        "ConfigMap/kube-root-ca.crt",
        format!("Lease/{NAME}"),
        format!("Namespace/{NAMESPACE}"),
        "ServiceAccount/default",
    ]);
    let mut left: Vec<_> = node.list(&[&kinds, "--all-namespaces"]).iter().filter(is_ours).map(describe).collect();
    left.sort();
    assert_eq!(json!(left), expected);
}
