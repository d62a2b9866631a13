//! The commands on an observing installation that Argo CD or Flux syncs.

use serde_json::json;

use super::task;
use crate::dashboard::served::assert_shows;
use crate::support::controlplane::{ControlPlane, Options};

const NAMESPACE: &str = "cronjob-controller-system";
const TRACKING: &str = "argocd.argoproj.io/tracking-id=cron:apps/Deployment:cronjob-controller-system/controller";
const UNDER_GITOPS: &str = "Under a GitOps tool, change the values in Git instead";
const FLUX_LABELS: [&str; 2] = ["helm.toolkit.fluxcd.io/name", "kustomize.toolkit.fluxcd.io/name"];

/// Creates the observing installation and the CronJob `task`. No controller runs.
async fn install_observer() -> ControlPlane {
    let plane = ControlPlane::start(Options::without_accounts()).await;
    plane.ctl("create -f deploy/install-observe.yaml");
    plane.send("create", &task());
    plane
}

/// Stores a Lease that does not expire. With an empty `holder`, it has been released.
fn set_leader(plane: &ControlPlane, holder: &str) {
    let spec =
        json!({"holderIdentity": holder, "leaseDurationSeconds": 15, "renewTime": "9000-01-01T00:00:00.000000Z"});
    let metadata = json!({"name": "cronjob-controller", "namespace": NAMESPACE});
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec});
    plane.send("apply", &lease);
}

/// Creates a user who may read CronJobs, Jobs and Leases, but no Deployments or Pods. Returns the flag to act as that
/// user.
async fn add_restricted_user(plane: &ControlPlane) -> String {
    plane.ctl("create clusterrole reader --verb=get,list --resource=cronjobs.batch,jobs.batch,leases");
    plane.ctl("create clusterrolebinding reader --clusterrole=reader --user=reader");
    let may_read = || plane.kubectl(&["auth", "can-i", "list", "jobs.batch", "--as=reader"]).status.success();
    plane.eventually("kube-apiserver", "the new role", || may_read().then_some(())).await;
    format!("--kubeconfig={}", plane.kubeconfig("reader", "reader", None).display())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn an_observer_under_flux_is_advised_to_change_only_git() {
    let plane = install_observer().await;
    set_leader(&plane, "leader_1_observer");
    for label in FLUX_LABELS {
        plane.ctl(&format!("label deployment cronjob-controller -n {NAMESPACE} {label}=cronjob-controller"));
        assert_advises_git(&plane);
        plane.ctl(&format!("label deployment cronjob-controller -n {NAMESPACE} {label}-"));
    }
    assert_advises_helm(&plane);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_user_who_may_not_read_deployments_gets_the_advice_for_helm_and_for_git() {
    let plane = install_observer().await;
    set_leader(&plane, "leader_1_observer");
    plane.ctl(&format!("label deployment cronjob-controller -n {NAMESPACE} {}=cronjob-controller", FLUX_LABELS[0]));
    let as_user = add_restricted_user(&plane).await;
    for (code, line) in [(0, "doctor"), (1, "adopt task")] {
        assert_shows(&plane.command(code, &format!("{line} {as_user}")), &["run `helm upgrade", UNDER_GITOPS]);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn an_observer_under_argo_cd_is_advised_to_change_only_git() {
    let plane = install_observer().await;
    set_leader(&plane, "leader_1_observer");
    let deployment = plane.json(&format!("get deployment cronjob-controller -n {NAMESPACE}"));

    // Without the leader's Pod, the commands take the only Deployment.
    assert_advises_helm(&plane);
    plane.ctl(&format!("annotate deployment cronjob-controller -n {NAMESPACE} {TRACKING}"));
    assert_advises_git(&plane);

    let template = &deployment["spec"]["template"];
    let metadata = json!({"name": "leader", "namespace": NAMESPACE, "labels": template["metadata"]["labels"]});
    plane.send("create", &json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}));
    assert_advises_git(&plane);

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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn without_a_leader_doctor_takes_the_mode_from_the_deployment() {
    let plane = install_observer().await;
    let before_first_leader = plane.command(1, "doctor -A");
    set_leader(&plane, "");
    for findings in [before_first_leader, plane.command(1, "doctor -A"), plane.command(1, "doctor -n default")] {
        assert_shows(&findings, &["no controller holds the Lease", "permissions: complete", "mode: only observes"]);
        assert!(!findings.contains("create jobs"), "{findings}");
    }

    // The observer's roles are too few for a Deployment that runs CronJobs, and for a leader that does.
    let assert_demands_more = || {
        let findings = plane.command(1, "doctor -A");
        assert!(findings.contains("create jobs") && !findings.contains("only observes"), "{findings}");
    };
    set_leader(&plane, "leader_1");
    assert_demands_more();
    set_leader(&plane, "");
    for args in [json!(["run", "--cronjob-controller=marked"]), json!(["run"])] {
        let patch = json!([{"op": "replace", "path": "/spec/template/spec/containers/0/args", "value": args}]);
        plane.ctl(&format!("patch deployment cronjob-controller -n {NAMESPACE} --type=json -p {patch}"));
        assert_demands_more();
    }
}

fn outputs_of_doctor_and_adopt(plane: &ControlPlane) -> [String; 2] {
    [plane.command(0, "doctor"), plane.command(1, "adopt task")]
}

#[track_caller]
fn assert_advises_helm(plane: &ControlPlane) {
    for output in outputs_of_doctor_and_adopt(plane) {
        assert_shows(&output, &[UNDER_GITOPS, "Without Helm, apply deploy/install-managed.yaml"]);
        assert!(!output.contains("Argo CD"), "{output}");
    }
}

#[track_caller]
fn assert_advises_git(plane: &ControlPlane) {
    for output in outputs_of_doctor_and_adopt(plane) {
        assert_shows(&output, &["in Git", "Argo CD or Flux", "cronJobs=marked and rbac.jobs=true", "overlays/managed"]);
        assert!(!output.to_lowercase().contains("helm") && !output.contains("install-managed.yaml"), "{output}");
    }
}
