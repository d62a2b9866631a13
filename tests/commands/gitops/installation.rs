//! The commands on an observing installation that Argo CD syncs.

use serde_json::json;

use super::task;
use crate::dashboard::served::assert_shows;
use crate::support::controlplane::{ControlPlane, Options};

const NAMESPACE: &str = "cronjob-controller-system";
const TRACKING: &str = "argocd.argoproj.io/tracking-id=cron:apps/Deployment:cronjob-controller-system/controller";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn an_observer_under_argo_cd_is_advised_to_change_only_its_application() {
    let plane = ControlPlane::start(Options::without_accounts()).await;
    plane.ctl("create -f deploy/install-observe.yaml");
    plane.send("create", &task());
    let spec = json!({"holderIdentity": "leader_1_observer", "leaseDurationSeconds": 15, "renewTime": "9000-01-01T00:00:00.000000Z"});
    let metadata = json!({"name": "cronjob-controller", "namespace": NAMESPACE});
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec});
    plane.send("create", &lease);
    let deployment = plane.json(&format!("get deployment cronjob-controller -n {NAMESPACE}"));

    // Without the leader's Pod, the commands take the only Deployment.
    assert_advises_helm(&plane);
    plane.ctl(&format!("annotate deployment cronjob-controller -n {NAMESPACE} {TRACKING}"));
    assert_advises_the_application(&plane);

    let template = &deployment["spec"]["template"];
    let metadata = json!({"name": "leader", "namespace": NAMESPACE, "labels": template["metadata"]["labels"]});
    plane.send("create", &json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}));
    assert_advises_the_application(&plane);

    // Argo CD syncs only another installation in the namespace.
    let mut other = deployment.clone();
    other["metadata"] = json!({"name": "another", "namespace": NAMESPACE, "labels": deployment["metadata"]["labels"]});
    other["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/instance"] = json!("another");
    other["spec"]["selector"] = json!({"matchLabels": {"app.kubernetes.io/instance": "another"}});
    plane.send("create", &other);
    plane.ctl(&format!("annotate deployment another -n {NAMESPACE} {TRACKING}"));
    plane.ctl(&format!("annotate deployment cronjob-controller -n {NAMESPACE} argocd.argoproj.io/tracking-id-"));
    assert_advises_helm(&plane);
}

fn outputs_of_doctor_and_adopt(plane: &ControlPlane) -> [String; 2] {
    [plane.command(0, "doctor"), plane.command(1, "adopt task")]
}

#[track_caller]
fn assert_advises_helm(plane: &ControlPlane) {
    for output in outputs_of_doctor_and_adopt(plane) {
        assert_shows(&output, &["Without Helm, apply deploy/install-managed.yaml"]);
        assert!(!output.contains("Argo CD"), "{output}");
    }
}

#[track_caller]
fn assert_advises_the_application(plane: &ControlPlane) {
    for output in outputs_of_doctor_and_adopt(plane) {
        assert_shows(&output, &["Argo CD Application", "cronJobs=marked and rbac.jobs=true", "overlays/managed"]);
        assert!(!output.to_lowercase().contains("helm") && !output.contains("install-managed.yaml"), "{output}");
    }
}
