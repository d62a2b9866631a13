//! A server fails under a leader that is not idle, or whose watches are old, or behind a balancer that reacts late.

use http::Method;
use serde_json::json;
use tokio::time::sleep;

use super::cluster::Server::{First, Second};
use super::cluster::{Cluster, Controllers, Placement};
use super::runs::Runs;
use super::{BOTH, JOBS_WITHIN, lose_etcd, seconds};
use crate::proxy::Mode;
use crate::support::installed::pod_template;
use crate::support::request::request;

const ONLY_WATCHES_ON_SECOND: Placement = Placement { watches: Second, ..Placement::all_on(First) };

/// Creates runs for five minutes, of which two are due during [`assert_the_watches_move`].
async fn runs_around_the_fault(cluster: &Cluster) -> Runs {
    let mut runs = Runs::from_next_minute().await;
    runs.add_frequent(cluster, 4).await;
    runs.add_daily(cluster, &[2, 2, 3, 3]).await;
    runs
}

/// Makes the second server lose etcd at 115 s, when the watches are older than the 90 s for which a connection pool
/// keeps an unused connection.
async fn assert_the_watches_move(cluster: &Cluster, runs: &Runs) {
    runs.sleep_until(115).await;
    lose_etcd(cluster);
    runs.sleep_until(225).await;
    cluster.repair();
    runs.sleep_until(270).await;
    runs.assert_each_ran_once(cluster);
    assert_eq!(cluster.reconnects(), ["watches"]);
    let [_, pods] = runs.last_job_and_pod(cluster, 120).map(|time| time - 115.0);
    println!("the last Pod was created {pods:.1} s after the fault");
    assert!(pods <= JOBS_WITHIN);
}

/// Changes a Pod once a second. It is outside the namespace whose Pods are counted.
async fn keep_changing_a_pod(cluster: &Cluster) -> ! {
    let pods = "/api/v1/namespaces/kube-system/pods";
    let pod = json!({"metadata": {"name": "busy"}, "spec": pod_template("hang")["spec"]});
    request(&cluster.admin, Method::POST, pods, &pod).await.unwrap();
    let mut changes = 0;
    loop {
        changes += 1;
        let patch = json!({"metadata": {"annotations": {"changes": changes.to_string()}}});
        request(&cluster.admin, Method::PATCH, &format!("{pods}/busy"), &patch).await.unwrap();
        sleep(seconds(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn watches_that_have_long_been_busy_leave_a_failed_server() {
    let cluster = Cluster::start(ONLY_WATCHES_ON_SECOND, Controllers::WithVolcano).await;
    let test = async {
        let runs = runs_around_the_fault(&cluster).await;
        assert_the_watches_move(&cluster, &runs).await;
    };
    tokio::select! {
        biased;
        () = test => {}
        never = keep_changing_a_pod(&cluster) => never,
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_watches_of_a_former_standby_leave_a_failed_server() {
    let cluster = Cluster::start(ONLY_WATCHES_ON_SECOND, Controllers::Kubernetes).await;
    let runs = runs_around_the_fault(&cluster).await;
    runs.sleep_until(95).await;
    cluster.fail_over().await;
    assert_the_watches_move(&cluster, &runs).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn a_burst_leaves_a_server_whose_etcd_responds_six_seconds_late() {
    let cluster = Cluster::start(Placement::all_on(Second), Controllers::Kubernetes).await;
    let mut runs = Runs::from_next_minute().await;
    runs.add_daily(&cluster, &[1; 300]).await;
    runs.sleep_until(60).await;
    while cluster.jobs.of("").len() < 20 {
        assert!(runs.now() < 90.0, "the burst has not begun");
        sleep(seconds(1) / 100).await;
    }
    let failed_at = runs.now();
    cluster.disturb_etcd_of_second(Mode::Slow(seconds(6)));
    runs.sleep_until(180).await;

    runs.assert_each_ran_once(&cluster);
    let [_, pods] = runs.last_job_and_pod(&cluster, 60).map(|time| time - failed_at);
    println!("the last Pod was created {pods:.1} s after the fault");
    assert_eq!(cluster.reconnects(), BOTH);
}

/// kube-proxy chooses at random, and offers a failed server for up to 25 s. Here every choice is the unlucky one.
async fn keep_offering_the_failed_server(placement: Placement) {
    let cluster = Cluster::start(placement, Controllers::Kubernetes).await;
    let mut runs = Runs::from_next_minute().await;
    runs.add_frequent(&cluster, 1).await;
    runs.add_daily(&cluster, &[1, 1]).await;
    runs.sleep_until(45).await;
    lose_etcd(&cluster);
    cluster.route_requests_and_watches_to(Second);
    runs.sleep_until(70).await;
    cluster.route_to(First);
    runs.sleep_until(115).await;

    for connection in BOTH {
        let attempts = cluster.seconds_between_reconnects(connection);
        println!("the attempts of the {connection} took {attempts:?} s");
        assert!(attempts.len() >= 2, "{attempts:?}");
        // Every third attempt gets the usual check.
        let limits = [5.0, 5.0, 15.0].into_iter().cycle();
        assert!(attempts.iter().zip(limits).all(|(seconds, limit)| *seconds <= limit), "{attempts:?}");
    }
    runs.assert_each_ran_once(&cluster);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn two_of_three_new_connections_that_reach_the_failed_server_cost_at_most_five_seconds() {
    keep_offering_the_failed_server(Placement::all_on(Second)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn healthy_watches_that_follow_the_requests_to_the_failed_server_leave_it_again() {
    keep_offering_the_failed_server(Placement { requests: Second, ..Placement::all_on(First) }).await;
}
