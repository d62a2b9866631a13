//! The commands on an installation whose objects are named after its Helm release.

use serde_json::json;

use super::installed::task;
use crate::managed::cluster::{NAMESPACE, assert_has};
use crate::support::controlplane::{ControlPlane, Options};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane and Helm"]
async fn the_commands_find_the_account_and_the_watchdog_of_another_release_name() {
    let plane = ControlPlane::start(Options::without_accounts()).await;
    let helm = |arguments: &str| {
        let mut command = std::process::Command::new(crate::support::binaries::find("helm"));
        command.env_clear().env("HOME", plane.path("")).env("KUBECONFIG", plane.admin_kubeconfig());
        let output = command.args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let upgrade = format!("upgrade prod deploy/helm/cronjob-controller -n {NAMESPACE} --reset-then-reuse-values");
    plane.send("create", &task("complete"));
    assert_has(&plane.command(1, "adopt task --dry-run"), "which does not exist");

    let receivers = json!([{"name": "team", "type": "slack", "secretName": "team", "default": true}]);
    helm(&format!(
        "{upgrade} --install --create-namespace --set=cronJobs=none --set-json=notifications.receivers={receivers}"
    ));
    let spec = json!({"holderIdentity": "pod_1_observer", "leaseDurationSeconds": 15, "renewTime": "9000-01-01T00:00:00.000000Z"});
    let metadata = json!({"name": "cronjob-controller", "namespace": NAMESPACE});
    plane.send(
        "create",
        &json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}),
    );
    let advice = plane.command(0, "doctor");

    // That command would replace a chart that has ours as a dependency.
    let parent = plane.path("parent");
    std::fs::create_dir_all(parent.join("charts")).unwrap();
    std::fs::write(parent.join("Chart.yaml"), "{apiVersion: v2, name: parent, version: 1.0.0}").unwrap();
    helm(&format!("package deploy/helm/cronjob-controller -d {}/charts", parent.display()));
    let values = json!({"cronJobs": "none", "notifications": {"receivers": receivers}});
    helm(&format!("upgrade prod {} -n {NAMESPACE} --set-json=cronjob-controller={values}", parent.display()));
    assert_has(&plane.command(0, "doctor"), "to this chart's values in the Helm release prod");
    helm(&format!("rollback prod -n {NAMESPACE}"));

    helm(advice.split('`').find_map(|part| part.strip_prefix("helm ")).expect(&advice));
    plane.ctl(&format!("delete lease cronjob-controller -n {NAMESPACE}"));
    assert_has(&plane.command(0, "adopt task --dry-run"), "adopted CronJobs do not run until one does");
    let findings = plane.command(1, "doctor");
    assert_has(&findings, "permissions: complete");
    assert_has(&findings, "the watchdog prod-cronjob-controller-watchdog has no ready Pod");

    let notes = helm(&format!("{upgrade} --set=serviceAccount.create=false,serviceAccount.name=mine"));
    assert_has(&notes, "There is no watchdog, because serviceAccount.create is false");
    assert_has(&plane.command(1, "doctor"), "there is no watchdog Deployment");
}
