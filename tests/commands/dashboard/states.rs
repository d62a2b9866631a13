//! What the pages show when objects cannot be read.

use std::time::Duration;

use chrono::TimeDelta;
use cronjob_controller::clock::Clock;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::json;

use crate::dashboard::cluster::Cluster;
use crate::dashboard::served::{Served, assert_shows, between};
use crate::support::controlplane::{ControlPlane, Options};

pub(crate) fn hang() -> Fault {
    Fault::new(Action::Delay(Duration::from_secs(3600)))
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_judged_before_the_jobs_are_listed() {
    let cluster = Cluster::start().await;
    cluster.sandbox.faults().install(hang().resource("batch", "jobs"));
    let served = cluster.dashboard(&["-A"]);
    served.until("/", 503, "Objects received so far: 6").await;
    served.get("/cronjobs/batch/shop/backup", 503).await;
    served.get("/readyz", 503).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_does_not_wait_for_slow_events() {
    let cluster = Cluster::start().await;
    cluster.sandbox.faults().install(hang().resource("", "events"));
    let served = cluster.dashboard(&["-A"]).synced().await;
    served.until("/cronjobs/batch/shop/backup", 200, "still being read").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_freezes_the_health_until_the_server_is_back() {
    let cluster = Cluster::start().await;
    // Its message counts the seconds for which it is overdue.
    let metadata = json!({"creationTimestamp": Clock::system().wall() - TimeDelta::minutes(5)});
    cluster.add("default", "late", json!({"metadata": metadata, "spec": {"schedule": "* * * * *"}})).await;
    let served = cluster.dashboard(&["--api=kubernetes"]).synced().await;
    cluster.disconnect();
    let first = served.until("/", 200, "Stale since").await;
    served.get("/readyz", 503).await;
    let (clock, cause) = ("id=\"clock\"", "class=\"cause\"");
    let mut later = first.clone();
    while between(&later, clock, "<") == between(&first, clock, "<") {
        tokio::time::sleep(Duration::from_millis(100)).await;
        later = served.get("/", 200).await;
    }
    assert_shows(&between(&first, cause, "<")[0], &[" ago"]);
    assert_eq!(between(&later, cause, "<"), between(&first, cause, "<"));
    cluster.sandbox.heal();
    served.until("/", 200, ">Connected<").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_follows_a_server_whose_clock_runs_ahead() {
    let clock = Clock::scaled(1);
    let cluster = Cluster::with_clock(clock.clone()).await;
    let served = cluster.dashboard(&[]).synced().await;
    clock.step(TimeDelta::days(1));
    cluster.add("default", "fresh", json!({"status": {"lastScheduleTime": clock.wall()}})).await;
    assert_shows(&served.until("/", 200, "1 CronJob, no problems found").await, &[">Connected<"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_namespace_or_a_broken_object_does_not_hide_the_others() {
    let cluster = Cluster::start().await;
    cluster.add("ml", "broken", json!({"spec": {"suspend": "yes"}})).await;
    let served = cluster.dashboard(&["-n", "shop,ml"]).synced().await;
    cluster.sandbox.faults().install(Fault::refuse(403, None).namespace("shop"));
    cluster.sandbox.cut_watches();
    let page = served.until("/", 200, "Cannot read cronjobs.batch in namespace shop").await;
    assert_shows(&page, &["CronJob ml/broken"]);
    assert_eq!(served.names("/").await, ["markup", "train"]);
    served.get("/cronjobs/batch/shop/backup", 403).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_page_follows_the_users_permissions_on_a_real_api_server() {
    let plane = ControlPlane::start(Options::without_accounts()).await;
    plane.kubectl_ok(&["create", "cronjob", "backup", "--image=busybox", "--schedule=@yearly"]);
    let grant = |resource: &str| {
        plane.kubectl_ok(&["create", "role", resource, "--verb=list,watch", "--resource", resource]);
        plane.kubectl_ok(&["create", "rolebinding", resource, "--user=ada", "--role", resource]);
    };
    let served = Served::start(&plane.kubeconfig("ada", "ada", None), &["-n", "default"]);
    assert_shows(&served.until("/", 403, "No permission").await, &["-n NAMESPACE", "ada"]);
    served.get("/readyz", 503).await;

    grant("cronjobs.batch");
    let served = served.synced().await;
    assert_eq!(served.names("/").await, ["backup"]);
    let page = served.until("/cronjobs/batch/default/backup", 200, "Events could not be read").await;
    assert_shows(&page, &["Cannot read jobs.batch in namespace default"]);
}
