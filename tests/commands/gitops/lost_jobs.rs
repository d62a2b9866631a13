//! `resume` and `release` cannot know the zone of the built-in controller, so their second write can make it lose a Job.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::{WallTime, job_name};
use serde_json::{Value, json};

use super::managers_of;
use crate::dashboard::served::assert_shows;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::process::{binary, text};

fn hours_ago(hours: i64) -> WallTime {
    Clock::system().wall().duration_trunc(TimeDelta::minutes(1)).unwrap() - TimeDelta::hours(hours)
}

/// Applies, as Helm, daily CronJobs without a zone. Their last run, ten hours ago, is on their schedule in UTC.
fn create(plane: &ControlPlane, names: &[String]) {
    let last_run = hours_ago(10);
    let spec = json!({"schedule": last_run.format("%-M %-H * * *").to_string(), "suspend": false,
        "startingDeadlineSeconds": 86_400, "concurrencyPolicy": "Forbid",
        "jobTemplate": {"spec": {"template": pod_template("complete")}}});
    for name in names {
        let object = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec});
        plane.send("apply --server-side --field-manager=helm", &object);
        plane.patch_status(&format!("cronjob/{name}"), &json!({"lastScheduleTime": last_run}));
    }
}

/// Creates a Job of the CronJob `task` that looks like a scheduled run, as the field manager `creator`.
fn create_job(plane: &ControlPlane, creator: &str, at: WallTime) -> String {
    let (name, uid) = (job_name("task", at), plane.json("get cronjob task")["metadata"]["uid"].take());
    let owner = json!({"apiVersion": "batch/v1", "kind": "CronJob", "name": "task", "uid": uid, "controller": true});
    let annotations = json!({"batch.kubernetes.io/cronjob-scheduled-timestamp": at});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"template": pod_template("complete")},
        "metadata": {"name": name, "annotations": annotations, "ownerReferences": [owner]}});
    plane.send(&format!("create --field-manager={creator}"), &job);
    name
}

/// Runs `resume task` with `kubeconfig`, and calls `meanwhile` once it has made its second write. Returns its output.
async fn resume_while(plane: &ControlPlane, kubeconfig: &Path, meanwhile: impl AsyncFnOnce()) -> String {
    plane.command(0, "pause task");
    let mut command = binary();
    command.env("KUBECONFIG", kubeconfig).args(["resume", "task"]).stdout(Stdio::piped()).stderr(Stdio::piped());
    let child = command.spawn().unwrap();
    let is_restored = || managers_of(plane, "task", "suspend").contains(&json!("helm")).then_some(());
    plane.eventually("kube-apiserver", "the second write", is_restored).await;
    meanwhile().await;
    let output = child.wait_with_output().unwrap();
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert!(output.status.success(), "{printed}");
    printed
}

fn active_jobs(cronjob: &Value) -> Vec<&str> {
    cronjob["status"]["active"].as_array().into_iter().flatten().map(|job| job["name"].as_str().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn beside_a_controller_in_another_zone_every_job_is_recorded() {
    let mut plane = ControlPlane::start(Options::default()).await;
    let commands = [("resume", "pause"), ("release", "adopt --force")];
    let names = |command: &str| Vec::from_iter((0..30).map(|number| format!("{command}-{number}")));
    for (command, before) in commands {
        create(&plane, &names(command));
        plane.command(0, &format!("{before} {}", names(command).join(" ")));
    }
    // Five hours west of UTC, the next run was due five hours after the last one.
    let (first_job, _) = plane.create_overdue_cronjob("first");
    let mut built_in = plane.controller_manager("cronjob-controller");
    plane.spawn("kube-controller-manager", built_in.env("TZ", "Etc/GMT+5").args(["--kube-api-burst=1"]));
    plane.eventually("kube-controller-manager", "its first Job", || plane.object(&first_job)).await;

    for (command, _) in commands {
        plane.command(0, &format!("{command} {}", names(command).join(" ")));
    }
    let all_recorded = || {
        let cronjobs = plane.json("get cronjobs");
        cronjobs["items"].as_array().unwrap().iter().all(|cronjob| active_jobs(cronjob).len() == 1).then_some(())
    };
    plane.eventually("kube-controller-manager", "an entry in each status.active", all_recorded).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_job_that_a_slow_webhook_has_held_is_recorded_and_one_of_a_user_is_not() {
    let plane = ControlPlane::start(Options::default()).await;
    create(&plane, &["task".to_owned()]);
    // With a second run four hours before it, the last run also fits a zone in which the next one is due.
    let last_run: WallTime =
        serde_json::from_value(plane.json("get cronjob task")["status"]["lastScheduleTime"].take()).unwrap();
    let earlier_hour = (last_run - TimeDelta::hours(4)).format("%-H");
    let schedule = json!({"spec": {"schedule": format!("{},{earlier_hour} * * *", last_run.format("%-M %-H"))}});
    plane.kubectl_ok(&["patch", "cronjob/task", "-p", &schedule.to_string()]);
    let mut lost = String::new();
    let output = resume_while(&plane, &plane.admin_kubeconfig(), async || {
        tokio::time::sleep(Duration::from_secs(5)).await;
        create_job(&plane, "kubectl-create", hours_ago(1));
        lost = create_job(&plane, "kube-controller-manager", hours_ago(5));
    })
    .await;
    assert_shows(&output, &[&format!("Job {lost} is added to its status")]);
    assert_eq!(active_jobs(&plane.json("get cronjob task")), [lost]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_user_who_may_not_write_the_status_is_told_the_name_of_the_job() {
    let plane = ControlPlane::start(Options::default()).await;
    create(&plane, &["task".to_owned()]);
    plane.ctl("create role oncall --verb=get,list,patch --resource=cronjobs,jobs");
    plane.ctl("create rolebinding oncall --role=oncall --user=oncall");
    let lost = create_job(&plane, "kube-controller-manager", hours_ago(5));
    let output = resume_while(&plane, &plane.kubeconfig("oncall", "oncall", None), async || {}).await;
    assert_shows(&output, &[&format!("has not recorded Job {lost}"), "cronjobs/status", "can overlap"]);
}
