//! `doctor`, against a sandbox with a leader's Lease and Pod.

use serde_json::{Value, json};

use crate::notifications::{Directory, HEAD, RECEIVERS, cronjob};
use crate::support::process::api_server;

/// Runs `doctor` with `flags`. The leader's Pod has these annotations and arguments.
#[track_caller]
fn doctor(annotations: &Value, args: &[&str], flags: &str, code: i32, expected: &[&str]) -> String {
    doctor_with(&[], annotations, args, flags, code, expected)
}

/// The same in a cluster that has `more` objects.
#[track_caller]
fn doctor_with(
    more: &[Value],
    annotations: &Value,
    args: &[&str],
    flags: &str,
    code: i32,
    expected: &[&str],
) -> String {
    let namespace = "cronjob-controller-system";
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "cronjob-controller", "namespace": namespace},
        "spec": {"holderIdentity": "leader_1", "leaseDurationSeconds": 15, "renewTime": "9000-01-01T00:00:00.000000Z"},
    });
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "leader", "namespace": namespace, "annotations": annotations},
        "spec": {"containers": [{"name": "controller", "image": "controller", "args": args}]},
    });
    let items = [lease, pod, cronjob(Some("shop"), "team"), cronjob(Some("billing"), "team; audit")];
    let items = [&items, more].concat();
    let directory = Directory::new(RECEIVERS);
    directory.write("objects.json", json!({"apiVersion": "v1", "kind": "List", "items": items}));
    directory.write("audit.url", "http://127.0.0.1/");
    let objects = directory.0.path().join("objects.json");
    let (_server, kubeconfig) = api_server(directory.0.path(), &["-f", objects.to_str().unwrap()]);
    directory.check(&format!("doctor -A --kubeconfig={kubeconfig}{flags}"), code, expected)
}

const UNKNOWN: &str = "billing/task: namespace billing has no receiver named \"team\"";

#[test]
fn the_receivers_come_from_the_leaders_pod() {
    let charted = json!({"cronjob-controller.dev/config": format!("{HEAD}{RECEIVERS}")});
    doctor(&charted, &["run", "--config=file"], "", 1, &[UNKNOWN, "receivers: 2", "1 problem remains"]);
    doctor(&json!({}), &["run"], "", 1, &[UNKNOWN, "namespace shop has no receiver", "3 problems remain"]);
}

#[test]
fn a_file_that_doctor_cannot_see_must_be_passed_and_then_its_files_are_checked() {
    let args = ["run", "--config=file"];
    doctor(&json!({}), &args, "", 0, &["cannot check the receivers", "pass --config"]);
    let expected = [UNKNOWN, "receivers[0].urlFile: cannot read \"team.url\"", "2 problems remain"];
    doctor(&json!({}), &args, " --config=config.yaml", 1, &expected);
}

#[test]
fn a_receiver_that_no_cronjob_reaches_is_named() {
    let with =
        |receiver: &str| json!({"cronjob-controller.dev/config": format!("{HEAD}{RECEIVERS}    - {receiver}\n")});
    let warning = "none of these CronJobs reaches the receiver idle";
    let output =
        doctor(&with("{name: idle, type: slack, urlFile: a, namespaces: [shop]}"), &["run"], "", 1, &[warning]);
    assert_eq!(output.matches("reaches the receiver").count(), 1, "{output}");
    let output = doctor(&with("{name: idle, type: slack, urlFile: a, namespaces: [other]}"), &["run"], "", 1, &[]);
    assert!(!output.contains(warning), "no CronJob of its namespaces was checked: {output}");
}

#[test]
fn a_missing_heartbeat_and_a_rejecting_receiver_are_named() {
    let mut adopted = cronjob(Some("etl"), "audit");
    adopted["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    adopted["spec"]["startingDeadlineSeconds"] = 0.into();
    let event = json!({
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": "task.1", "namespace": "shop"},
        "involvedObject": {"kind": "CronJob", "namespace": "shop", "name": "task"},
        "type": "Warning", "reason": "NotificationRejected", "message": "The receiver team rejected a notification",
    });
    let config = |more: &str| json!({"cronjob-controller.dev/config": format!("{HEAD}{RECEIVERS}{more}")});
    let warnings = ["there is no heartbeat", "team rejected a notification"];
    doctor_with(&[adopted.clone(), event], &config(""), &["run"], "", 1, &warnings);

    let output = doctor_with(&[adopted], &config("  heartbeat: {urlFile: a}\n"), &["run"], "", 1, &[]);
    assert!(warnings.iter().all(|warning| !output.contains(warning)), "{output}");
}
