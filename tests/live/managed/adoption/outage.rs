//! While the controller is down, and after it is back.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use chrono::SecondsFormat;
use cronjob_controller::model::WallTime;
use serde_json::{Value, json};

use super::installed::{adopted, install, task};
use crate::managed::cluster::{NAMESPACE, assert_has, marks};
use crate::managed::plugin::minutes_from_now;
use crate::support::controlplane::ControlPlane;
use crate::support::kubelet::OUTCOME;
use crate::support::process::{KillOnDrop, binary, text};
use crate::support::web::get_plain;

/// Makes the Lease look as if its holder had died at `at`.
fn backdate_lease(plane: &ControlPlane, at: WallTime) {
    let patch =
        json!({"spec": {"renewTime": at.to_rfc3339_opts(SecondsFormat::Micros, true), "leaseDurationSeconds": 1}});
    plane.ctl(&format!("patch -n {NAMESPACE} lease/cronjob-controller --type=merge -p {patch}"));
}

fn end_pod(plane: &ControlPlane, pod: &Value, at: WallTime) {
    let state = json!({"terminated": {"exitCode": 0, "finishedAt": at}});
    let container =
        json!({"name": "c", "image": "none", "imageID": "", "ready": false, "restartCount": 0, "state": state});
    let status = json!({"status": {"phase": "Succeeded", "containerStatuses": [container]}});
    let [namespace, name] = ["namespace", "name"].map(|field| pod["metadata"][field].as_str().unwrap());
    plane.ctl(&format!("patch -n {namespace} pod/{name} --subresource=status --type=merge -p {status}"));
}

/// The state of an every-minute CronJob whose run of ten minutes ago has a Pod that succeeded in time, unnoticed.
fn create_stranded(plane: &ControlPlane, namespace: &str, policy: &str) {
    let (mut object, started) = (adopted(task("run")), minutes_from_now(-10));
    (object["spec"]["schedule"], object["spec"]["concurrencyPolicy"]) = ("* * * * *".into(), policy.into());
    plane.create_in(namespace, &object);
    let owner = |kind, object: &Value| {
        let metadata = &object["metadata"];
        json!([{"apiVersion": "batch/v1", "kind": kind, "name": metadata["name"], "uid": metadata["uid"], "controller": true}])
    };
    let (create, name) = (format!("create -n {namespace}"), format!("task-{}", started.timestamp() / 60));
    let mut spec = object["spec"]["jobTemplate"]["spec"].clone();
    (spec["managedBy"], spec["activeDeadlineSeconds"]) = ("cronjob-controller.dev/job-controller".into(), 120.into());
    let metadata = json!({
        "name": name,
        "annotations": {"batch.kubernetes.io/cronjob-scheduled-timestamp": started},
        "ownerReferences": owner("CronJob", &plane.json(&format!("get cronjob/task -n {namespace}"))),
    });
    let job =
        plane.send(&create, &json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}));
    let mut pod = job["spec"]["template"].clone();
    (pod["apiVersion"], pod["kind"], pod["metadata"]["name"]) = ("v1".into(), "Pod".into(), "pod".into());
    pod["metadata"]["ownerReferences"] = owner("Job", &job);
    pod["metadata"]["finalizers"] = json!(["batch.kubernetes.io/job-tracking"]);
    end_pod(plane, &plane.send(&create, &pod), minutes_from_now(-9));
    let active = json!([{"kind": "Job", "namespace": namespace, "name": name, "uid": job["metadata"]["uid"]}]);
    for (object, status) in [
        (format!("job/{name}"), json!({"status": {"startTime": started, "active": 1}})),
        ("cronjob/task".to_owned(), json!({"status": {"lastScheduleTime": started, "active": active}})),
    ] {
        plane.ctl(&format!("patch -n {namespace} {object} --subresource=status --type=merge -p {status}"));
    }
}

async fn dashboard_shows(plane: &ControlPlane, expected: &str) {
    let mut command = binary();
    command.args(["dashboard", "-A", "--port=0"]).env("KUBECONFIG", plane.admin_kubeconfig()).stdout(Stdio::piped());
    let mut process = KillOnDrop::spawn(&mut command);
    let url = BufReader::new(process.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let url: http::Uri = url.parse().unwrap();
    let port = url.port_u16().unwrap();
    for page in ["", "cronjobs/batch/forbid/task"] {
        let path = &format!("{}{page}", url.path());
        let page = || {
            tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(get_plain(port, path))).unwrap().1
        };
        plane.until("the dashboard's notice", || page().contains(expected)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn outage_spares_jobs() {
    let plane = install().await;
    drop(plane.start_leader(&mut plane.controller()).await);
    let since = minutes_from_now(-10) + chrono::TimeDelta::seconds(5);
    backdate_lease(&plane, since);
    create_stranded(&plane, "forbid", "Forbid");
    create_stranded(&plane, "limit", "Allow");
    create_stranded(&plane, "replace", "Replace");
    plane.create_in("idle", &adopted(task("complete")));
    plane.create_in("built-in", &task("complete"));

    assert_eq!(plane.cron_column("list -A", "noLeaderSince"), json!([null, since, since, since, since]));
    assert_eq!(plane.cron_column("list -A", "health"), json!(["Healthy", "Blocked", "Blocked", "Blocked", "Blocked"]));
    for line in ["list -n idle", "explain task -n idle", "history task -n forbid"] {
        assert_has(&plane.cron(0, line), &format!("warning: No leader since {}", since.format("%a %F %T")));
    }
    assert!(!plane.cron(0, "list -n built-in").contains("leader"));
    let explained = plane.cron(0, "explain task -n forbid");
    assert!(
        explained.contains("is down or only observes, with no leader since") && !explained.contains("Forbid"),
        "{explained}"
    );
    assert_has(&plane.cron(0, "list -n idle --lease=a/gone"), "warning: No Lease of cronjob-controller was found");
    dashboard_shows(&plane, "<b>No leader since").await;

    plane.ctl("annotate -n limit cronjob/task cronjob-controller.dev/max-duration=1s");
    let _leader = plane.start_leader(&mut plane.controller()).await;
    for namespace in ["forbid", "limit", "replace"] {
        plane.await_result(namespace, "succeeded").await;
        plane.await_result(namespace, "skipped").await;
        let runs = plane.stored_runs(namespace);
        let skipped = runs.iter().find(|run| run["result"] == "skipped").unwrap();
        assert_eq!((&skipped["reason"], &skipped["noLeaderSince"]), (&json!("Superseded"), &json!(since)));
        assert!(skipped["count"].as_u64() >= Some(9), "{runs:?}");
    }
    assert_has(&plane.cron(0, "explain task -n forbid --at 5m"), "was down, with no leader since");
    assert_has(&plane.cron(0, "history task -n forbid"), "no leader");
    assert_eq!(plane.cron_column("list -n idle", "health"), json!(["Healthy"]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn release_hands_unfinished_jobs_back_without_repeating_a_pod() {
    let plane = install().await;
    let leader = plane.start_leader(&mut plane.controller()).await;
    let mut object = adopted(task("run"));
    object["spec"]["concurrencyPolicy"] = "Forbid".into();
    object["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 600.into();
    for namespace in ["drained", "ended", "interrupted", "released", "running"] {
        plane.create_in(namespace, &object);
        plane.make_due(namespace);
    }
    let pods = plane.await_items("pods -A --field-selector=status.phase=Running", 5).await;
    let folder = tempfile::tempdir().unwrap();
    let hand_back = |flags: &str| {
        let mut command = binary();
        command.current_dir(folder.path()).env("KUBECONFIG", plane.admin_kubeconfig());
        let output = command.args(["release", "--all", "--hand-back-jobs"]).args(flags.split(' ')).output().unwrap();
        (output.status.success(), text(&output.stdout) + &text(&output.stderr))
    };
    assert_has(&hand_back("-A").1, "needs the controller to be down");
    drop(leader);
    backdate_lease(&plane, minutes_from_now(-1));
    pods[..2].iter().for_each(|pod| end_pod(&plane, pod, minutes_from_now(0)));
    plane.ctl("delete pods --all -n drained --wait=false");
    assert_has(&plane.command(1, "release -n released task"), "pass --hand-back-jobs");
    let before = plane.items("jobs -A");
    assert_has(&hand_back("-n running --dry-run=server").1, "handed back (server dry run)");
    assert_eq!(plane.items("jobs -A"), before);

    let no_creation = async |request: Value| {
        let is_creation = request["operation"] == "CREATE" && request["dryRun"] != true;
        if is_creation { Err("not now") } else { Ok(json!([])) }
    };
    plane.add_webhook("closed", "jobs", no_creation).await;
    plane.ctl("label namespace interrupted webhook=closed");
    let (succeeded, output) = hand_back("-A");
    assert!(
        !succeeded && output.contains("would repeat its work") && output.contains("the Job is saved in"),
        "{output}"
    );
    assert_eq!(marks(&plane.json("get cronjob/task -n interrupted"))[0], "true");
    plane.ctl("label namespace interrupted webhook-");
    // Without the saved Job, nothing would show that its Pod still runs.
    for line in ["release -n interrupted task", "release -n interrupted task --hand-back-jobs"] {
        assert_has(&plane.command(1, line), "a hand-back of its Jobs has begun");
    }
    assert_eq!(marks(&plane.json("get cronjob/task -n interrupted"))[0], "true");
    plane.ctl("delete jobs --all -n drained --wait=false --cascade=foreground");
    assert_has(&plane.command(1, "doctor -n drained --before-uninstall"), "is unfinished");
    let (succeeded, output) = hand_back("-A");
    assert!(succeeded && std::fs::read_dir(folder.path()).unwrap().next().is_none(), "{output}");

    for namespace in ["interrupted", "released", "running"] {
        let (task, job) =
            (plane.json(&format!("get cronjob/task -n {namespace}")), &plane.items(&format!("jobs -n {namespace}"))[0]);
        assert_eq!(marks(&task), json!([null, null, null]));
        assert_eq!(task["metadata"]["annotations"]["cronjob-controller.dev/hand-back"], Value::Null);
        assert_eq!(
            Value::from_iter(task["status"]["active"].as_array().unwrap().iter().map(|it| it["uid"].clone())),
            json!([job["metadata"]["uid"]])
        );
        plane.ctl(&format!("annotate -n {namespace} pods --all --overwrite {OUTCOME}=complete"));
    }
    plane.await_items("jobs -A --field-selector=status.successful=1", 4).await;
    let uids = |pods: &[Value]| Value::from_iter(pods.iter().map(|pod| pod["metadata"]["uid"].clone()));
    assert_eq!(uids(&plane.await_items("pods -A", 4).await), uids(&pods[1..]));
    plane.command(0, "doctor -A --before-uninstall");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn a_hand_back_holds_the_lease_and_can_leave_policies_adopted() {
    let plane = install().await;
    drop(plane.start_leader(&mut plane.controller()).await);
    backdate_lease(&plane, minutes_from_now(-10));
    let lease = || plane.json(&format!("get -n {NAMESPACE} lease/cronjob-controller"))["spec"].take();
    let before = lease();
    let mut frozen = adopted(task("complete"));
    frozen["metadata"]["annotations"]["cronjob-controller.dev/exclude"] = "2020-01-01..2099-12-31".into();
    plane.create_in("frozen", &frozen);
    plane.create_in("plain", &adopted(task("complete")));

    let watch =
        ["get", "-n", NAMESPACE, "lease/cronjob-controller", "--watch", "-o=jsonpath={.spec.holderIdentity}{'\\n'}"];
    let mut watch = KillOnDrop::spawn(plane.kubectl_command().args(watch).stdout(Stdio::piped()));
    let mut holders = BufReader::new(watch.0.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(holders.next().unwrap(), before["holderIdentity"]);
    let output = plane.command(0, "release -A --all --without-policies --hand-back-jobs");
    assert!(holders.next().unwrap().ends_with("_hand-back_observer"));
    assert_eq!((&lease()["holderIdentity"], &lease()["renewTime"]), (&json!(""), &before["renewTime"]));

    assert_has(&output, "frozen/task stays adopted");
    let label = |namespace| marks(&plane.json(&format!("get cronjob/task -n {namespace}")))[0].take();
    assert_eq!([label("frozen"), label("plain")], [json!("true"), Value::Null]);
}
