//! What the pages show while the API server cannot be reached, and afterwards.

use std::time::Duration;

use cronjob_controller::sandbox::faults::Fault;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::dashboard::cluster::Cluster;
use crate::dashboard::network::Network;
use crate::dashboard::served::{Served, assert_shows, between};
use crate::support::controlplane::{ControlPlane, Options};

const EXPORT: &str = "/cronjobs/batch/shop/export";

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_keeps_the_attempts_and_causes_beside_one_notice() {
    let cluster = Cluster::start().await;
    let job = cluster.add_export().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    served.until("/", 200, "tag kind\">OOMKilled").await;
    served.until(EXPORT, 200, "24Mi").await;
    served.until(EXPORT, 200, "export-b</code>").await;
    cluster.disconnect();

    // The page's clock shows when the reads, which are repeated every ten seconds, have had time to fail.
    let mut stale_seconds = Vec::new();
    while stale_seconds.len() < 12 {
        let (overview, detail) = (served.get("/", 200).await, served.get(EXPORT, 200).await);
        assert_shows(&overview, &["tag kind\">OOMKilled"]);
        assert_shows(&detail, &["export-b</code>", "24Mi", "Probe failed", "log-source"]);
        for page in [&overview, &detail] {
            assert!(!page.contains("could not be read") && !page.contains("fewer namespaces"), "{page}");
            assert_eq!(page.matches("notice warn").count(), usize::from(page.contains(">Stale<")), "{page}");
        }
        if detail.contains(">Stale<") {
            stale_seconds.extend(between(&detail, "id=\"clock\"", "<"));
            stale_seconds.dedup();
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    served.get_raw(&format!("{EXPORT}/logs?job={job}&log=export-b/work/0"), 503).await;
    let unread = served.get("/cronjobs/batch/shop/backup", 200).await;
    assert_shows(&unread, &["will be read when the API server is back"]);
    cluster.sandbox.heal();
    served.until("/cronjobs/batch/shop/backup", 200, "No Pod found").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_and_events_that_cannot_be_read_are_not_said_to_be_gone() {
    let cluster = Cluster::start().await;
    let job = cluster.add_export().await;
    for resource in ["pods", "events"] {
        cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", resource));
    }
    let served = cluster.dashboard(&["-A"]).synced().await;
    let page = served.until(EXPORT, 200, "id=\"attempts\"").await;
    assert_shows(&page, &["Pods could not be read: ", "Events could not be read: "]);
    for claim in ["No Pod found", "the Pods are gone", "None found"] {
        assert!(!page.contains(claim), "{claim}");
    }
    served.get_raw(&format!("{EXPORT}/logs?job={job}&log=export-b/work/0"), 502).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_dropped_traffic_the_page_is_stale_until_it_has_the_changes() {
    let cluster = Cluster::start().await;
    let network = Network::to(&cluster.address).await;
    let served = cluster.dashboard(&["-A", &format!("--server=http://127.0.0.1:{}", network.port)]).synced().await;
    network.drop_traffic();
    cluster.add("shop", "meanwhile", json!({})).await;
    served.until("/", 200, ">Stale<").await;
    network.restore(true);
    assert_shows(&served.until("/", 200, ">Connected<").await, &["<b>meanwhile</b>"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_short_loss_of_the_connections_the_changes_arrive_or_the_page_is_stale() {
    let cluster = Cluster::start().await;
    let network = Network::to(&cluster.address).await;
    let served = cluster.dashboard(&["-A", &format!("--server=http://127.0.0.1:{}", network.port)]).synced().await;
    for (name, resets) in [("with-resets", true), ("without-resets", false)] {
        // Over HTTP/1.1, a watch that has just opened may have taken the probe's connection. Let it open another.
        tokio::time::sleep(Duration::from_secs(5)).await;
        network.drop_traffic();
        cluster.add("shop", name, json!({})).await;
        network.restore(resets);
        assert_is_not_connected_without(&served, name).await;
    }
}

/// Waits until the overview has the CronJob `name`. It must say `Stale` soon if it has not, by its own clock.
async fn assert_is_not_connected_without(served: &Served, name: &str) {
    let mut connected_seconds = Vec::new();
    loop {
        let page = served.get("/", 200).await;
        if page.contains(&format!("<b>{name}</b>")) {
            return;
        }
        if page.contains(">Connected<") {
            connected_seconds.extend(between(&page, "id=\"clock\"", "<"));
            connected_seconds.dedup();
        }
        assert!(connected_seconds.len() <= 15, "Connected without {name} at {connected_seconds:?}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// A dashboard that reaches a real API server through a [`Network`]. The audit log shows its requests.
struct Remote {
    served: Served,
    network: Network,
    plane: ControlPlane,
    audit_log: NamedTempFile,
}

/// The dashboard's requests so far.
#[derive(Clone, Copy, Debug, Default)]
struct Requests {
    probes: usize,
    /// The full lists of CronJobs, streamed or in pages.
    lists: usize,
    /// The watches of CronJobs.
    watches: usize,
}

impl Remote {
    async fn start() -> Self {
        let (policy, audit_log) = (NamedTempFile::new().unwrap(), NamedTempFile::new().unwrap());
        let rule = json!({"level": "Metadata", "users": ["ada"]});
        let text = json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [rule]}).to_string();
        std::fs::write(&policy, text).unwrap();
        let mut options = Options::without_accounts();
        options.apiserver.push(format!("--audit-policy-file={}", policy.path().display()));
        options.apiserver.push(format!("--audit-log-path={}", audit_log.path().display()));
        let plane = ControlPlane::start(options).await;
        let network = Network::to(plane.server.trim_start_matches("https://")).await;
        let server = format!("--server=https://127.0.0.1:{}", network.port);
        let served = Served::start(&plane.kubeconfig("ada", "ada", Some("system:masters")), &[&server]).synced().await;
        Self { served, network, plane, audit_log }
    }

    fn create(&self, name: &str) {
        self.plane.kubectl_ok(&["create", "cronjob", name, "--image=busybox", "--schedule=@yearly"]);
    }

    fn requests(&self) -> Requests {
        let mut requests = Requests::default();
        for line in std::fs::read_to_string(&self.audit_log).unwrap().lines() {
            let event: Value = serde_json::from_str(line).unwrap_or_default();
            let (Some(uri), true) = (event["requestURI"].as_str(), event["stage"] == "RequestReceived") else {
                continue;
            };
            requests.probes += usize::from(uri == "/version");
            if event["objectRef"]["resource"] == "cronjobs" {
                requests.lists += usize::from(uri.contains("sendInitialEvents") || uri.contains("limit=500"));
                requests.watches += usize::from(event["verb"] == "watch");
            }
        }
        requests
    }

    /// Waits until neither a watch nor a connection is opened during this many probes, and returns the requests so far.
    ///
    /// The first requests race to open a connection. If two probes then use different ones, the dashboard reopens its
    /// watches once, and its other client connects again at its next request.
    async fn settle(&self, probes: usize) -> Requests {
        assert_eq!(self.statuses_during(2).await, ["Connected"]);
        let opened = || (self.requests().watches, self.network.connections());
        for _attempt in 0..3 {
            let before = opened();
            assert_eq!(self.statuses_during(probes).await, ["Connected"]);
            if opened() == before {
                return self.requests();
            }
        }
        panic!("the dashboard keeps opening watches or connections: {:?}", opened());
    }

    /// Returns the statuses that the page shows during this many probes, without repetitions.
    async fn statuses_during(&self, probes: usize) -> Vec<&'static str> {
        let (end, mut statuses) = (self.requests().probes + probes, Vec::new());
        while self.requests().probes < end {
            let is_connected = self.served.get("/", 200).await.contains(">Connected<");
            statuses.push(if is_connected { "Connected" } else { "Stale" });
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        statuses.dedup();
        statuses
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_watches_resume_on_a_new_connection_after_dropped_traffic_on_a_real_api_server() {
    let remote = Remote::start().await;
    let before = remote.settle(4).await;
    for (name, resets) in [("with-resets", true), ("without-resets", false)] {
        remote.network.drop_traffic();
        remote.create(name);
        remote.served.until("/", 200, ">Stale<").await;
        remote.network.restore(resets);
        assert_shows(&remote.served.until("/", 200, ">Connected<").await, &[name]);
    }
    let after = remote.requests();
    // After a reset, a watch may have resumed by itself before the probe reopens it.
    assert_eq!(after.lists, before.lists);
    assert!((2..=4).contains(&(after.watches - before.watches)), "{before:?} {after:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn after_a_short_loss_of_the_connection_to_a_real_api_server_the_changes_arrive_or_the_page_is_stale() {
    let remote = Remote::start().await;
    assert_eq!(remote.statuses_during(2).await, ["Connected"]);
    let before = remote.requests();
    for (name, resets) in [("with-resets", true), ("without-resets", false)] {
        remote.network.drop_traffic();
        remote.create(name);
        remote.network.restore(resets);
        assert_is_not_connected_without(&remote.served, name).await;
        remote.served.until("/", 200, ">Connected<").await;
    }
    assert_eq!(remote.requests().lists, before.lists);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_slow_real_api_server_causes_no_list_and_no_flapping() {
    let remote = Remote::start().await;
    let before = remote.settle(2).await;
    remote.network.delay(Duration::from_secs(7));
    remote.served.until("/", 200, ">Stale<").await;
    remote.served.until("/", 200, ">Connected<").await;
    remote.create("meanwhile");
    assert_eq!(remote.statuses_during(10).await, ["Connected"]);
    remote.served.until("/", 200, "<b>meanwhile</b>").await;
    let after = remote.requests();
    assert_eq!((after.lists, after.watches), (before.lists, before.watches));
}
