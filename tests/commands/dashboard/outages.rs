//! What the pages show while the API server cannot be reached, and afterwards.

use std::time::Duration;

use cronjob_controller::sandbox::faults::Fault;

use crate::dashboard::cluster::Cluster;
use crate::dashboard::served::{assert_shows, between};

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
        assert_shows(&detail, &["export-b</code>", "24Mi", "Probe failed", "Logs are locked"]);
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
    served.get_as(&format!("{EXPORT}/logs?job={job}&log=export-b/work/0"), &served.token, 503).await;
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
    served.get_as(&format!("{EXPORT}/logs?job={job}&log=export-b/work/0"), &served.token, 502).await;
}
