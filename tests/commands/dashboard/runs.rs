//! Causes, attempts, events and logs.

use cronjob_controller::model::job_name;
use cronjob_controller::sandbox::faults::Fault;
use cronjob_controller::sandbox::resources;
use serde_json::json;

use crate::dashboard::cluster::{Cluster, job_spec};
use crate::dashboard::pods::{LAST_WORDS, ended, running, status, waiting};
use crate::dashboard::served::{assert_shows, between};

const EXPORT: &str = "/cronjobs/batch/shop/export";

#[tokio::test(flavor = "multi_thread")]
async fn a_row_has_the_real_cause_and_the_recent_runs() {
    let cluster = Cluster::start().await;
    cluster.add_export().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let page = served.until("/?q=oomkilled", 200, "tag kind\">OOMKilled").await;
    assert_shows(
        &page,
        &["24Mi", "1 of 1 CronJob needs attention", "filtered from 7", "Recent runs: 1 Failed, 3 Succeeded"],
    );
    let strip = between(&page, "class=\"strip\"", "</span>").remove(0);
    assert_eq!(between(&strip, "class=\"", "\""), ["good", "good", "good", "bad"]);
    assert!(!page.contains(LAST_WORDS));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_has_figures_attempts_and_events_but_no_output_without_the_token() {
    let cluster = Cluster::start().await;
    let job = cluster.add_export().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    served.until(EXPORT, 200, "24Mi").await;
    let page = served.until(EXPORT, 200, "id=\"attempts\"").await;
    assert_shows(&page, &["<b>75%</b> <small>3 of 4 finished", "<b>6m</b> <small>longest 10m", "last 4 runs"]);
    let attempts = between(&page, "<li id=\"attempt/", "</li>");
    assert_shows(&attempts[0], &["export-a", "Failed", "code 1", "1m30s"]);
    assert_shows(&attempts[1], &["export-b", "Failed", "24Mi"]);
    assert_shows(&page, &["Probe failed: &#60;img", "#token=", &format!("logs export -n shop --job {job}")]);
    assert!(!page.contains(LAST_WORDS) && !page.contains("exported row") && !page.contains(&served.token));
    assert_shows(&served.get_as(EXPORT, &served.token, 200).await, &["id=\"log-source\"", LAST_WORDS]);

    let earlier = between(&page, "data-row href=\"", "\"").remove(1);
    let page = served.until(&format!("{EXPORT}{earlier}"), 200, "No Pod found").await;
    assert!(!page.contains("export-a</code>"));
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_need_the_token_and_belong_to_the_cronjob() {
    let cluster = Cluster::start().await;
    let job = cluster.add_export().await;
    let other = json!({"metadata": {"name": job, "uid": "another"}});
    cluster.put_pod(&other, "stranger", status("Pending", running(), waiting("PodInitializing"))).await;
    let (served, second) = (cluster.dashboard(&["-A"]).synced().await, cluster.dashboard(&["-A"]));
    let path = format!("{EXPORT}/logs?job={job}&log=export-b/work/0");
    assert_shows(&served.get(&path, 401).await, &["Logs need the token"]);
    served.get(&format!("{path}&token={}", served.token), 401).await;
    for wrong in ["", &served.token[1..], &format!("{}0", served.token), &second.token] {
        served.get_as(&path, wrong, 401).await;
    }

    let log = served.get_as(&path, &served.token, 200).await;
    let lines: Vec<_> = log.lines().collect();
    assert_eq!((lines.len(), lines[1]), (1001, "exported row 202"));
    assert_shows(lines[0], &["Earlier lines are left out"]);
    assert_eq!(lines[1000], "red <img src=x onerror=\"alert(1)\">\\u202e");

    for (path, code) in [
        (format!("{EXPORT}/logs?job={job}&log=stranger/dump/0"), 404),
        (path.replace("shop/export", "shop/backup"), 404),
        (path.replace("shop/export", "shop/gone"), 404),
        (format!("{EXPORT}/logs?job={job}"), 400),
    ] {
        served.get_as(&path, &served.token, code).await;
    }
    cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", "pods").name("export-b"));
    assert_shows(&served.get_as(&path, &served.token, 502).await, &["The log cannot be read"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manual_run_is_distinguished_from_a_scheduled_one_of_the_same_time() {
    let cluster = Cluster::start().await;
    let (name, jobs) = (cluster.add_export().await, resources::find("batch", "v1", "jobs").unwrap());
    let scheduled = cluster.sandbox.get(jobs, "shop", &name).unwrap();
    let metadata = json!({"name": "by-hand", "ownerReferences": scheduled["metadata"]["ownerReferences"]});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": job_spec()});
    cluster.create("shop", "jobs", job, json!({"metadata": {"creationTimestamp": cluster.due}})).await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let links = between(&served.get(EXPORT, 200).await, "data-row href=\"", "\"");
    for link in &links[..2] {
        let page = served.until(&format!("{EXPORT}{}", link.replace("&#38;", "&")), 200, "id=\"job-title\"").await;
        let expected = if link.contains("job=") { "by-hand" } else { &name };
        assert_eq!(between(&page, "id=\"job-title\">Job ", "<"), [expected]);
    }
    assert_ne!(links[0], links[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_observed_cronjob_is_marked() {
    let cluster = Cluster::start().await;
    let mut cronjob = cluster.add("shop", "watched", json!({})).await;
    let history =
        json!({"v": 1, "uid": cronjob["metadata"]["uid"], "marked": true, "observed": cluster.due, "runs": []});
    cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/history": history.to_string()});
    assert!(cluster.sandbox.store_unvalidated(resources::find("batch", "v1", "cronjobs").unwrap(), &cronjob));
    let served = cluster.dashboard(&["-A"]).synced().await;
    for (path, count) in [("/", 1), ("/?q=watched", 1), ("/?q=backup", 0), ("/cronjobs/batch/shop/watched", 1)] {
        assert_eq!(served.get(path, 200).await.matches(">observed</span>").count(), count, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_search_finds_an_error_line_only_with_the_token() {
    let cluster = Cluster::start().await;
    let job =
        cluster.sandbox.get(resources::find("batch", "v1", "jobs").unwrap(), "shop", &job_name("backup", cluster.due));
    cluster.put_pod(&job.unwrap(), "backup-a", status("Failed", ended(0, "Completed"), ended(1, "Error"))).await;
    cluster.sandbox.set_log("shop", "backup-a", "work", "error: the ledger is locked\n");
    let served = cluster.dashboard(&["-A"]).synced().await;
    served.until_as("/", "the ledger is locked").await;
    assert_shows(&served.get_as("/?q=Ledger+locked", &served.token, 200).await, &["<b>backup</b>"]);
    assert_shows(&served.get("/?q=Ledger+locked", 200).await, &["No CronJob matches"]);
}
