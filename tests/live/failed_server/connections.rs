//! A server fails under a leader whose watches have several connections or have got a GOAWAY, or whose new connections
//! open slowly.

use super::cluster::Server::{First, Second};
use super::cluster::{Cluster, Controllers, Placement, Transport};
use super::{BOTH, JOBS_WITHIN, assert_no_run_is_lost, lose_etcd, seconds};

async fn assert_the_watches_follow_the_requests(transport: Transport, reconnects: &[&str]) {
    let cluster = Cluster::start_with(Placement::all_on(Second), Controllers::Kubernetes, transport).await;
    assert_no_run_is_lost(&cluster, JOBS_WITHIN, lose_etcd).await;
    assert_eq!(cluster.reconnects(), reconnects);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_watches_of_eight_namespaces_leave_a_failed_server() {
    assert_the_watches_follow_the_requests(Transport::EightNamespaces, &["requests", "watches", "watches"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_watches_of_eight_namespaces_leave_a_failed_server_that_does_not_have_the_requests() {
    // The Lease begins there too, so that the case also holds for a build whose watches use HTTP/1.1.
    let placement = Placement { requests: First, ..Placement::all_on(Second) };
    let cluster = Cluster::start_with(placement, Controllers::Kubernetes, Transport::EightNamespaces).await;
    assert_no_run_is_lost(&cluster, JOBS_WITHIN, lose_etcd).await;
    assert_eq!(cluster.reconnects(), ["watches"; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn after_a_goaway_the_watches_do_not_stay_on_a_server_that_fails_later() {
    let placement = Placement { watches: Second, ..Placement::all_on(First) };
    let cluster = Cluster::start_with(placement, Controllers::Kubernetes, Transport::SlowShutdown).await;
    cluster.send_goaway_from_second();
    assert_no_run_is_lost(&cluster, JOBS_WITHIN, lose_etcd).await;
    assert_eq!(cluster.reconnects(), [""; 0]);
    assert_eq!(cluster.logged("list or watch interrupted").len(), 0, "the server has closed no watch");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn the_watches_leave_a_failed_server_that_offers_only_http_1() {
    assert_the_watches_follow_the_requests(Transport::Http1, &BOTH).await;
}

/// A connection takes five seconds to open if the first of two addresses of the server's name does not respond.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn a_new_connection_that_takes_five_seconds_to_open_is_kept() {
    let placement = Placement { lease: First, ..Placement::all_on(Second) };
    let cluster = Cluster::start(placement, Controllers::Kubernetes).await;
    let fault = |cluster: &Cluster| {
        lose_etcd(cluster);
        cluster.route_slowly_to(First, seconds(5));
    };
    // Two connections are given up after three seconds each, and the third has to open.
    assert_no_run_is_lost(&cluster, JOBS_WITHIN + 3.0 + 3.0 + 5.0, fault).await;
    assert_eq!(cluster.reconnects(), [["requests"; 3], ["watches"; 3]].concat());
}
