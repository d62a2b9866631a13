//! Two replicas reach two real API servers through a TCP balancer, and one of the servers fails. No run may be lost or
//! repeated.
//!
//! `CRONJOB_FAILED_SERVER_BINARY` names another build of the controller to test.

mod balancer;
mod busy;
mod cluster;
mod connections;
mod runs;
mod stored;

use std::sync::Arc;
use std::time::Duration;

use cronjob_controller::jobs::names::MANAGED_BY_US;
use serde_json::json;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use self::cluster::Server::{First, Second};
use self::cluster::{Cluster, Controllers, Placement};
use self::runs::Runs;
use crate::proxy::Mode;
use crate::support::installed::pod_template;
use crate::support::process::signal;
use crate::webhook::LABEL;

/// The promised seconds from a fault until Jobs are created again, and until Pods are whose creates hung.
const JOBS_WITHIN: f64 = 20.0;
const PODS_WITHIN: f64 = 60.0;

const BOTH: [&str; 2] = ["requests", "watches"];

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// Asserts that `fault` costs no run, and delays none for longer than promised. Returns the reconnects.
async fn reconnects_after(placement: Placement, fault: impl FnOnce(&Cluster)) -> Vec<String> {
    let cluster = Cluster::start(placement, Controllers::Kubernetes).await;
    assert_no_run_is_lost(&cluster, JOBS_WITHIN, fault).await;
    cluster.reconnects()
}

/// After one undisturbed minute, `fault` begins five seconds before the next and lasts for three scheduled times. Asserts
/// that all runs start once, without a failover, and that Jobs are created again after `jobs_within` seconds.
async fn assert_no_run_is_lost(cluster: &Cluster, jobs_within: f64, fault: impl FnOnce(&Cluster)) {
    let mut runs = Runs::from_next_minute().await;
    runs.add_frequent(cluster, 4).await;
    runs.add_daily(cluster, &[1, 1, 2, 3]).await;
    runs.sleep_until(55).await;
    let failed_at = runs.now();
    fault(cluster);
    runs.sleep_until(195).await;
    cluster.repair();
    runs.sleep_until(270).await;

    runs.assert_each_ran_once(cluster);
    let [jobs, pods] = runs.last_job_and_pod(cluster, 60).map(|time| time - failed_at);
    println!("the last Job was created {jobs:.1} s after the fault, and the last Pod after {pods:.1} s");
    assert!(jobs <= jobs_within && pods <= PODS_WITHIN);
    assert_eq!(cluster.logged("became leader").len(), 1);
}

fn lose_etcd(cluster: &Cluster) {
    cluster.disturb_etcd_of_second(Mode::Cut);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_leader_leaves_a_server_that_has_lost_etcd() {
    assert_eq!(reconnects_after(Placement::all_on(Second), lose_etcd).await, BOTH);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_leader_leaves_a_failed_server_that_has_only_its_requests() {
    let placement = Placement { requests: Second, ..Placement::all_on(First) };
    assert_eq!(reconnects_after(placement, lose_etcd).await, BOTH);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_leader_leaves_a_failed_server_that_has_only_its_watches() {
    let placement = Placement { watches: Second, ..Placement::all_on(First) };
    assert_eq!(reconnects_after(placement, lose_etcd).await, ["watches"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_leader_leaves_a_server_that_drops_all_packets() {
    let drop_packets = |cluster: &Cluster| {
        cluster.network(Second).set(Mode::Frozen);
        cluster.route_to(First);
    };
    assert_eq!(reconnects_after(Placement::all_on(Second), drop_packets).await, BOTH);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn no_run_is_lost_while_both_servers_are_restarted_in_turn() {
    let mut cluster = Cluster::start(Placement::all_on(Second), Controllers::Kubernetes).await;
    let mut runs = Runs::from_next_minute().await;
    runs.add_frequent(&cluster, 3).await;
    runs.add_daily(&cluster, &[1, 1, 2, 2]).await;
    for (second, server) in [(59, Second), (119, First)] {
        runs.sleep_until(second).await;
        cluster.restart(server).await;
    }
    runs.sleep_until(210).await;
    runs.assert_each_ran_once(&cluster);
}

/// The second server's connection to etcd freezes while a webhook holds the creates of three Pods. It thaws after
/// `frozen_for`, and etcd then gets what was sent to it.
async fn freeze_etcd_during_pod_creates(frozen_for: Duration) {
    let cluster = Cluster::start(Placement::all_on(Second), Controllers::Kubernetes).await;
    let (arrived, admitted) = (Arc::new(Semaphore::new(0)), Arc::new(Semaphore::new(0)));
    let gates = (arrived.clone(), admitted.clone());
    let hold = move |_request| {
        let (arrived, admitted) = gates.clone();
        async move {
            arrived.add_permits(1);
            // This returns once the semaphore is closed.
            _ = admitted.acquire().await;
            Ok(json!([]))
        }
    };
    cluster.plane.add_webhook("holding", "pods", hold).await;
    cluster.plane.ctl(&format!("label namespace default {LABEL}=holding"));
    let mut runs = Runs::from_next_minute().await;
    runs.add_daily(&cluster, &[0, 0, 0]).await;
    runs.sleep_until(0).await;
    // The creates must stay in flight. If the server gives them up, they are sent again, whatever etcd stores later.
    cluster.use_etcd_of_second();
    drop(timeout(seconds(9), arrived.acquire_many(3)).await.expect("three creates are in flight"));
    let failed_at = runs.now();
    cluster.disturb_etcd_of_second(Mode::Frozen);
    admitted.close();
    sleep(frozen_for).await;
    if frozen_for < seconds(60) {
        cluster.repair();
    }
    runs.sleep_until(90).await;

    runs.assert_each_ran_once(&cluster);
    let [_, pods] = runs.last_job_and_pod(&cluster, 0).map(|time| time - failed_at);
    println!("the last Pod was created {pods:.1} s after the fault");
    assert!(pods <= PODS_WITHIN);
    assert_eq!(cluster.reconnects(), BOTH);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn a_pod_that_the_failed_server_stores_after_the_reconnect_is_not_created_again() {
    freeze_etcd_during_pod_creates(seconds(27)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn a_pod_that_the_failed_server_never_stores_is_created_within_a_minute() {
    freeze_etcd_during_pod_creates(seconds(60)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn a_job_that_is_deleted_while_the_watches_are_interrupted_gets_no_new_pod() {
    let mut cluster = Cluster::start(Placement::all_on(Second), Controllers::MarkedJobs).await;
    // The built-in Job controller removes the finalizer from the Pod of a deleted Job, also of one that it does not manage.
    cluster.plane.start_controller_manager("garbage-collector-controller,job-controller", &[]);
    let names: Vec<String> = (0..8).map(|index| format!("job{index}")).collect();
    for name in &names {
        let spec = json!({"managedBy": MANAGED_BY_US, "template": pod_template("hang")});
        let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec});
        cluster.plane.send("create", &job);
    }
    sleep(seconds(20)).await;
    for name in &names {
        cluster.network(Second).set(Mode::Cut);
        sleep(Duration::from_millis(100)).await;
        cluster.repair();
        cluster.plane.ctl(&format!("delete job {name}"));
        // Each watch resumes after a random backoff of up to ten seconds.
        sleep(seconds(12)).await;
    }
    let pods: Vec<usize> = names.iter().map(|name| cluster.pods.of(name).len()).collect();
    assert_eq!(pods, [1; 8]);
    assert_eq!(cluster.plane.items("pods").len(), 0, "the garbage collector has worked");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn faults_that_all_servers_share_cause_no_reconnect() {
    let cluster = Cluster::start(Placement::all_on(Second), Controllers::Kubernetes).await;
    cluster.plane.add_webhook("hanging", "jobs,pods", |_request| std::future::pending()).await;
    cluster.plane.ctl(&format!("label namespace default {LABEL}=hanging"));
    let mut runs = Runs::from_next_minute().await;
    runs.add_daily(&cluster, &[0; 20]).await;
    runs.sleep_until(45).await;
    cluster.plane.ctl(&format!("label namespace default {LABEL}-"));
    assert_eq!(cluster.reconnects(), [""; 0], "a hanging webhook");

    // The leader keeps its Lease through the first freeze, and loses it in the second.
    let etcd = cluster.plane.pids()[0];
    for frozen_for in [6, 25] {
        signal(etcd, "STOP");
        sleep(seconds(frozen_for)).await;
        signal(etcd, "CONT");
        sleep(seconds(25)).await;
    }
    assert_eq!(cluster.reconnects(), [""; 0], "a frozen etcd");

    cluster.network(Second).set(Mode::Slow(seconds(4)));
    sleep(seconds(60)).await;
    cluster.repair();
    sleep(seconds(10)).await;
    assert_eq!(cluster.reconnects(), [""; 0], "a latency of 4 s");
    runs.assert_each_ran_once(&cluster);

    lose_etcd(&cluster);
    sleep(seconds(25)).await;
    assert_eq!(cluster.reconnects(), BOTH, "the check was running");
}
