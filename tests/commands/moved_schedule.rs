//! A schedule is moved to a time that has passed today. The built-in controller then starts that run at the next change
//! of the CronJob or of its Jobs, so the commands must reckon with it.

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::{WallTime, job_name};
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::dashboard::served::assert_shows;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::process::binary;

const HISTORY: &str = "cronjob-controller.dev/history";
const STILL_DUE: &str = "is still due";
const NOTE: &str = "is due, although the schedule was edited";

fn daily(at: WallTime) -> String {
    at.format("%-M %-H * * *").to_string()
}

/// Adds the CronJob `shop/task`, which the built-in controller ran an hour before the time that its schedule has.
/// The run has failed. Its spec was last written an hour after that time.
async fn add_task(cluster: &Cluster, mut spec: Value) -> Value {
    let (last_run, written) = (cluster.due - TimeDelta::hours(1), cluster.due + TimeDelta::hours(1));
    let managers = json!([
        {"manager": "kubectl", "operation": "Update", "time": written, "fieldsV1": {"f:spec": {"f:schedule": {}}}},
        {"manager": "kube-controller-manager", "operation": "Update", "subresource": "status", "time": last_run,
            "fieldsV1": {"f:status": {"f:lastScheduleTime": {}}}},
    ]);
    let metadata = json!({"creationTimestamp": last_run - TimeDelta::hours(1), "managedFields": managers});
    spec["concurrencyPolicy"] = "Forbid".into();
    let patch = json!({"metadata": metadata, "spec": spec, "status": {"lastScheduleTime": last_run}});
    let cronjob = cluster.add("shop", "task", patch).await;
    cluster.add_job(&cronjob, last_run, json!({"type": "Failed", "reason": "BackoffLimitExceeded"}), 1).await;
    cronjob
}

/// Stores the history that an observer has written under the former schedule.
fn observe(cluster: &Cluster, mut cronjob: Value) {
    let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "marked": true, "schedule": 1, "runs": [],
        "observed": cluster.due - TimeDelta::hours(2), "next": cluster.due + TimeDelta::hours(23)});
    cronjob["metadata"]["annotations"] = json!({HISTORY: history.to_string()});
    cronjob["metadata"]["labels"] = json!({"cronjob-controller.dev/observed": "true"});
    cluster.store(&cronjob);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_run_is_named_and_no_second_one_is_advised_or_started() {
    for zone in [json!("Etc/UTC"), Value::Null] {
        let cluster = Cluster::start().await;
        observe(&cluster, add_task(&cluster, json!({"timeZone": zone})).await);
        let explanation = cluster.run("explain task", 0).0;
        assert_shows(&explanation, &["Failing", NOTE, "Start no other run", "annotate cronjob.batch task"]);
        assert!(!explanation.contains("trigger task"), "{explanation}");
        assert_shows(&cluster.run("trigger task --direct", 1).1, &[STILL_DUE]);
        assert_shows(&cluster.run("trigger --failed task --yes", 0).0, &["left out", "is due"]);

        cluster.run("pause task", 0);
        assert_shows(&cluster.run("explain task", 0).0, &["starts by itself once the CronJob is resumed"]);
        assert_shows(&cluster.run("resume task --dry-run", 0).1, &["is still due and would start now"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deploy_is_no_edit_so_a_run_off_the_schedule_shows_another_zone_and_nothing_is_due() {
    let cluster = Cluster::start().await;
    add_task(&cluster, json!({})).await;
    let explanation = cluster.run("explain task", 0).0;
    assert!(explanation.contains("trigger task") && !explanation.contains(NOTE), "{explanation}");
    assert_shows(&cluster.run("trigger task --direct", 0).0, &["created"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_an_observer_the_run_is_due_if_the_cronjob_names_its_zone() {
    let cluster = Cluster::start().await;
    add_task(&cluster, json!({"timeZone": "Etc/UTC"})).await;
    assert_shows(&cluster.run("trigger task --direct", 1).1, &[STILL_DUE]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_beyond_its_starting_deadline_is_not_due() {
    let cluster = Cluster::start().await;
    let spec = json!({"timeZone": "Etc/UTC", "startingDeadlineSeconds": 600});
    observe(&cluster, add_task(&cluster, spec).await);
    assert_shows(&cluster.run("trigger task --direct", 0).0, &["created"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_refused_command_makes_the_built_in_controller_start_no_job() {
    let mut plane = ControlPlane::start(Options::default()).await;
    let now = Clock::system().wall().duration_trunc(TimeDelta::minutes(1)).unwrap();
    let (last_run, moved_to) = (now - TimeDelta::hours(3), now - TimeDelta::hours(2));
    let spec = json!({"schedule": daily(last_run), "timeZone": "Etc/UTC", "concurrencyPolicy": "Forbid",
        "jobTemplate": {"spec": {"template": pod_template("complete")}}});
    plane.create_batch("CronJob", "task", &spec);
    plane.patch_status("cronjob/task", &json!({"lastScheduleTime": last_run, "lastSuccessfulTime": last_run}));
    let mut observer = binary();
    observer.args(["run", "--cronjob-controller=marked", "--observe=all", "--metrics-bind-address=0"]);
    observer.args(["--health-probe-bind-address=0", "--leader-elect-resource-namespace=default", "--kubeconfig"]);
    plane.spawn("ours", observer.arg(plane.admin_kubeconfig()));
    let history = || plane.json("get cronjob task")["metadata"]["annotations"][HISTORY].as_str().map(drop);
    plane.eventually("ours", "the run history", history).await;

    let (first_job, _) = plane.create_overdue_cronjob("first");
    plane.start_controller_manager("cronjob-controller", &[]);
    plane.eventually("kube-controller-manager", "its first Job", || plane.object(&first_job)).await;
    plane.kubectl_ok(&["patch", "cronjob/task", "-p", &json!({"spec": {"schedule": daily(moved_to)}}).to_string()]);

    let hidden_job = format!("job/{}", job_name("task", moved_to));
    for command in ["pause task --until 2d", "backfill task --from 3d"] {
        assert_shows(&plane.command(1, command), &["Nothing was changed"]);
    }
    for command in ["trigger task", "trigger task --direct"] {
        assert_shows(&plane.command(1, command), &[STILL_DUE]);
    }
    assert_eq!(plane.object(&hidden_job), None);
    assert_shows(&plane.command(0, "explain task"), &["Healthy", NOTE]);

    plane.ctl("annotate cronjob/task cronjob-controller.dev/ping=1");
    plane.eventually("kube-controller-manager", "the run", || plane.object(&hidden_job)).await;
}
