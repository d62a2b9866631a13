//! Etcd restored from a backup while the controller runs.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use cronjob_controller::clock::Clock;
use kube::Client;
use serde_json::{Value, json};

use crate::support::controlplane::{ControlPlane, Options};
use crate::support::process::{Running, binary};

async fn post(client: &Client, path: &str, object: Value) {
    let request = http::Request::post(path).header("content-type", "application/json");
    client.request::<Value>(request.body(object.to_string().into()).unwrap()).await.unwrap();
}

/// A CronJob that is due each second.
async fn create(client: &Client, name: &str) {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "work", "image": "example/work"}]});
    let object = json!({
        "apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name},
        "spec": {"schedule": "@every 1s", "jobTemplate": {"spec": {"template": {"spec": pod}}}},
    });
    post(client, "/apis/batch/v1/namespaces/default/cronjobs", object).await;
}

/// Waits for a Job of the CronJob `name`.
async fn runs(client: &Client, name: &str) {
    let clock = Clock::system();
    let until = clock.mono() + Duration::from_secs(60);
    loop {
        let request = http::Request::get("/apis/batch/v1/namespaces/default/jobs").body(Vec::new()).unwrap();
        let list: Value = client.request(request).await.unwrap();
        let is_of = |job: &Value| job["metadata"]["ownerReferences"][0]["name"] == name;
        if list["items"].as_array().unwrap().iter().any(is_of) {
            return;
        }
        assert!(clock.mono() < until, "{name} has not run within a minute");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

fn copy(from: &Path, to: &Path) {
    let _ = std::fs::remove_dir_all(to);
    assert!(Command::new("cp").arg("-r").args([from, to]).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_cronjob_created_right_after_a_restore_runs_although_resource_versions_repeat() {
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    let client = plane.client().await;
    let mut running = Running::start(
        binary()
            .args([
                "run",
                "--cronjob-controller=all",
                "--logging-format=json",
                "--controllers=kubernetes-cronjob",
                "--leader-elect=false",
            ])
            .args(["--metrics-bind-address=0", "--health-probe-bind-address=0", "--kubeconfig"])
            .arg(plane.admin_kubeconfig()),
    );
    running.logged("cache synced", |line| line["resource"] == "cronjobs.batch");
    let backup = plane.path("backup");
    plane.restart(|data| copy(data, &backup)).await;
    for number in 0..30 {
        create(&client, &format!("before-{number}")).await;
    }
    runs(&client, "before-29").await;

    plane.restart(|data| copy(&backup, data)).await;
    create(&client, "after").await;
    // Longer than the controller's longest pause: in a busier server nobody can tell any more that it went back.
    tokio::time::sleep(Duration::from_secs(12)).await;
    for number in 0..500 {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("filler-{number}")}});
        post(&client, "/api/v1/namespaces/default/configmaps", map).await;
    }
    runs(&client, "after").await;
}
