//! `release` of CronJobs whose runs wait, while the test plays the controller.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use cronjob_controller::clock::Clock;
use cronjob_controller::sandbox::resources::find;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::support::process::{KillOnDrop, binary, text};

const MANAGED: &str = "cronjob-controller.dev/managed";

/// `second` waits for a slot, and `load` for `extract`.
async fn busy() -> Cluster {
    let cluster = Cluster::start().await;
    for (name, key, value) in
        [("first", "pool", "db"), ("second", "pool", "db"), ("extract", "jitter", "1s"), ("load", "after", "extract")]
    {
        let annotations = json!({format!("cronjob-controller.dev/{key}"): value});
        let metadata = json!({"labels": {MANAGED: "true"}, "annotations": annotations});
        cluster.add("bulk", name, json!({"metadata": metadata, "spec": {"startingDeadlineSeconds": 0}})).await;
    }
    set_blocked(&cluster, "second", json!({"at": cluster.due, "reason": "Pool"}));
    set_blocked(&cluster, "load", json!({"at": cluster.due, "reason": "Dependency"}));
    let renewed = Clock::system().wall().format("%Y-%m-%dT%H:%M:%S%.6fZ").to_string();
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "leader"},
        "spec": {"holderIdentity": "a", "renewTime": renewed, "leaseDurationSeconds": 3600}});
    cluster.send(Method::POST, "/apis/coordination.k8s.io/v1/namespaces/bulk/leases", lease).await;
    cluster
}

fn get(cluster: &Cluster, name: &str) -> Value {
    cluster.sandbox.get(find("batch", "v1", "cronjobs").unwrap(), "bulk", name).unwrap()
}

fn set_blocked(cluster: &Cluster, name: &str, blocked: Value) {
    let mut cronjob = get(cluster, name);
    let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "blocked": blocked, "runs": []});
    cronjob["metadata"]["annotations"]["cronjob-controller.dev/history"] = history.to_string().into();
    assert!(cluster.sandbox.store_unvalidated(find("batch", "v1", "cronjobs").unwrap(), &cronjob));
}

fn adopted(cluster: &Cluster) -> Vec<&'static str> {
    let is_adopted = |name: &&str| get(cluster, name)["metadata"]["labels"][MANAGED] == "true";
    ["extract", "first", "load", "second"].into_iter().filter(is_adopted).collect()
}

fn release(cluster: &Cluster, flags: &[&str]) -> Command {
    let mut command = binary();
    command.args(["release", "-n", "bulk", "--lease", "bulk/leader"]).args(flags);
    command.arg("--kubeconfig").arg(cluster.kubeconfig.path());
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn without_wait_the_waiting_runs_are_named_first() {
    let cluster = busy().await;
    let output = release(&cluster, &["--all"]).output().unwrap();
    let warnings = text(&output.stderr);
    let first: Vec<_> = warnings.lines().filter(|line| !line.contains("ignores")).take(2).collect();
    assert!(first[0].contains("bulk/load") && first[0].contains("waits for its upstream"), "{warnings}");
    assert!(first[1].contains("bulk/second") && first[1].contains("pool db") && first[1].contains("--wait"));
    assert_eq!((output.status.code(), adopted(&cluster)), (Some(0), vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_policies_are_named_before_the_release_and_only_what_changes_is_listed() {
    let cluster = busy().await;
    cluster.add("bulk", "bystander", json!({})).await;
    let output = release(&cluster, &["--all", "--wait", "1s"]).output().unwrap();
    let warnings = text(&output.stderr);
    assert_eq!(adopted(&cluster).len(), 4);
    assert!(warnings.contains("bulk/extract: the built-in controller ignores"), "{warnings}");

    let output = text(&release(&cluster, &["--all"]).output().unwrap().stdout);
    assert!(output.contains("bulk/first released") && !output.contains("bystander"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_named_cronjob_that_without_policies_keeps_is_an_error_that_says_what_to_do() {
    let cluster = busy().await;
    let output = release(&cluster, &["extract", "--without-policies"]).output().unwrap();
    let errors = text(&output.stderr);
    assert_eq!((output.status.code(), adopted(&cluster).len()), (Some(1), 4), "{errors}");
    assert!(
        errors.contains("bulk/extract stays adopted") && errors.contains("leave out --without-policies"),
        "{errors}"
    );

    let annotations =
        json!({"cronjob-controller.dev/jitter": "1s", "cronjob-controller.dev/starting-deadline-seconds": "60"});
    let half = json!({"metadata": {"annotations": annotations}, "spec": {"startingDeadlineSeconds": 0}});
    cluster.add("bulk", "half", half).await;
    let output = release(&cluster, &["--all", "--without-policies"]).output().unwrap();
    let warnings = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{warnings}");
    assert!(warnings.contains("bulk/half stays half adopted, and no controller runs it"), "{warnings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn with_wait_a_pool_or_a_chain_is_released_once_no_run_in_it_waits() {
    let cluster = busy().await;
    let output = release(&cluster, &["--all", "--wait", "1s"]).output().unwrap();
    assert_eq!((output.status.code(), adopted(&cluster)), (Some(1), vec!["extract", "first", "load", "second"]));
    assert!(text(&output.stderr).contains("bulk/second is not released"), "{}", text(&output.stderr));

    let mut process = KillOnDrop::spawn(release(&cluster, &["--all", "--wait", "5m"]).stdout(Stdio::piped()));
    let mut lines = BufReader::new(process.0.stdout.take().unwrap()).lines().map(Result::unwrap);
    lines.find(|line| line.contains("waiting for")).unwrap();
    set_blocked(&cluster, "second", Value::Null);
    lines.find(|line| line.contains("bulk/second released")).unwrap();
    assert_eq!(adopted(&cluster), ["extract", "load"]);
    set_blocked(&cluster, "load", Value::Null);
    assert_eq!((process.0.wait().unwrap().code(), adopted(&cluster)), (Some(0), vec![]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_waiters_and_dependents_that_stay_adopted_count_too() {
    let cluster = busy().await;
    let output = release(&cluster, &["first", "extract", "--wait", "1s"]).output().unwrap();
    let errors = text(&output.stderr);
    assert_eq!((output.status.code(), adopted(&cluster).len()), (Some(1), 4), "{errors}");
    assert!(errors.contains("bulk/first is not released: a run of second still waits"), "{errors}");

    let output = release(&cluster, &["extract"]).output().unwrap();
    let warnings = text(&output.stderr);
    assert!(warnings.contains("bulk/load stays adopted and runs after extract"), "{warnings}");
    assert!(!warnings.contains("second"), "{warnings}");

    set_blocked(&cluster, "load", json!({"at": cluster.due, "reason": "InvalidAnnotation"}));
    let mut doctor = binary();
    doctor.args(["doctor", "-n", "bulk", "--lease", "bulk/leader", "--kubeconfig"]).arg(cluster.kubeconfig.path());
    let findings = text(&doctor.output().unwrap().stderr);
    assert!(findings.contains("CronJob extract is neither adopted nor observed"), "{findings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lost_variable_is_named_only_if_the_containers_had_it() {
    let cluster = busy().await;
    let plain = json!({"metadata": {"labels": {MANAGED: "true"}}, "spec": {"startingDeadlineSeconds": 0}});
    cluster.add("bulk", "plain", plain).await;
    let observed = json!({"metadata": {"annotations": {"cronjob-controller.dev/jitter": "1s"}}});
    cluster.add("bulk", "observed", observed).await;
    for (name, is_named) in [("extract", true), ("plain", false), ("observed", false)] {
        let warnings = text(&release(&cluster, &[name, "--dry-run"]).output().unwrap().stderr);
        assert_eq!(warnings.contains("CRONJOB_SCHEDULED_TIME"), is_named, "{name}: {warnings}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_release_that_explain_prints_during_an_outage_works() {
    let cluster = busy().await;
    for (name, annotations) in [("plain", json!({})), ("invalid", json!({"cronjob-controller.dev/jitter": "soon"}))] {
        let metadata = json!({"labels": {MANAGED: "true"}, "annotations": annotations});
        cluster.add("bulk", name, json!({"metadata": metadata, "spec": {"startingDeadlineSeconds": 0}})).await;
    }
    let expired =
        json!({"spec": {"renewTime": cluster.due.format("%FT%T%.6fZ").to_string(), "leaseDurationSeconds": 1}});
    let lease = "/apis/coordination.k8s.io/v1/namespaces/bulk/leases/leader";
    for (name, has_policy) in [("extract", true), ("invalid", true), ("plain", false)] {
        cluster.send(Method::PATCH, lease, expired.clone()).await;
        let mut explain = binary();
        explain.args(["explain", name, "-n", "bulk", "-o", "json", "--lease", "bulk/leader", "--kubeconfig"]);
        let output = explain.arg(cluster.kubeconfig.path()).output().unwrap();
        let explanation: Value = text(&output.stdout).parse().unwrap();
        let advice = &explanation["advice"][1];
        let (sentence, command) = (advice["text"].as_str().unwrap(), advice["command"].as_str().unwrap());
        assert_eq!(command.contains("--without-policies"), !has_policy, "{command}");
        assert_eq!(sentence.contains("give up this CronJob's policies"), has_policy, "{sentence}");

        let directory = tempfile::tempdir().unwrap();
        let mut pasted = binary();
        pasted.args(command.split(' ').skip(1)).args(["--lease", "bulk/leader"]).current_dir(&directory);
        let output = pasted.output().unwrap();
        assert!(output.status.success(), "{command}: {}", text(&output.stderr));
        assert!(get(&cluster, name)["metadata"]["labels"][MANAGED].is_null());
    }
}
