//! `--cronjob-controller=none`: its flags, and the commands against the preset on a real API server.

use serde_json::json;

use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::process::{Running, binary, run, text};

const NAMESPACE: &str = "cronjob-controller-system";

#[test]
fn flags_that_contradict_observing_are_rejected() {
    for (flag, message) in [
        ("--controllers=*,kubernetes-job", "must not include a Job controller"),
        ("--controllers=*,kubernetes-ttl-after-finished", "must not include a Job controller"),
        ("--observe=none", "nothing is run and nothing is observed"),
        ("--shadow", "no CronJob to compare"),
        ("--observe=some", "labelled, all, none"),
    ] {
        let output = run(&["run", "--cronjob-controller=none", flag]);
        assert_eq!(output.status.code(), Some(2), "{flag}");
        assert!(text(&output.stderr).contains(message), "{}", text(&output.stderr));
    }
}

/// Applies the manifest, and returns once a process with its flags and its service account leads.
fn install(plane: &ControlPlane, name: &str) -> Running {
    plane.kubectl_ok(&["apply", "-f", &format!("{}/deploy/install-{name}.yaml", env!("CARGO_MANIFEST_DIR"))]);
    let args = "-o=jsonpath={.spec.template.spec.containers[0].args[*]}";
    let args = plane.kubectl_ok(&["get", "deployment/cronjob-controller", "-n", NAMESPACE, args]);
    let mut command = binary();
    command.args(args.split(' ')).args(["--metrics-bind-address=0", "--health-probe-bind-address=0"]);
    command.args(["--leader-elect-lease-duration=5s", "--leader-elect-renew-deadline=4s"]);
    command.args(["--leader-elect-resource-namespace", NAMESPACE, "--kubeconfig"]);
    let mut running =
        Running::start(command.arg(plane.service_account_kubeconfig(name, NAMESPACE, "cronjob-controller")));
    running.logged("caches have synced; starting workers", |line| line["controller"] == "kubernetes-cronjob");
    running
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn an_observer_allows_no_adoption_until_it_is_upgraded() {
    let plane = ControlPlane::start(Options::without_accounts()).await;
    let command = |line: &str, code: i32, expected: &[&str]| {
        let output = binary().env("KUBECONFIG", plane.admin_kubeconfig()).args(line.split(' ')).output().unwrap();
        let shown = text(&output.stdout) + &text(&output.stderr);
        assert!(output.status.code() == Some(code) && expected.iter().all(|it| shown.contains(it)), "{line}: {shown}");
    };
    let spec = json!({"schedule": "0 0 29 2 *", "jobTemplate": {"spec": {"template": pod_template("complete")}}});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "task"}, "spec": spec});
    std::fs::write(plane.path("task.json"), cronjob.to_string()).unwrap();
    plane.kubectl_ok(&["create", "-f", plane.path("task.json").to_str().unwrap()]);

    let observer = install(&plane, "observe");
    command("doctor -A", 0, &["mode: only observes", "permissions: complete", "no problems found"]);
    command("adopt task", 1, &["only observes", "install-managed.yaml"]);
    command("adopt task --dry-run", 1, &["only observes"]);
    command("release task", 0, &["task unchanged"]);
    command("adopt task --force", 0, &["task adopted"]);
    command("doctor -A", 1, &["task is adopted, but this installation only observes"]);
    command("release task", 0, &["task released"]);
    command("doctor -A --before-uninstall", 0, &["no problems found"]);
    plane.kubectl_ok(&["delete", "clusterrolebinding", "cronjob-controller-diagnosis"]);
    command("doctor -A", 0, &["optional, not granted in all namespaces: list pods (core)"]);

    drop(observer);
    let _leader = install(&plane, "managed");
    command("adopt task", 0, &["task adopted"]);
    command("doctor -A", 0, &["1 of 1 adopted"]);
}
