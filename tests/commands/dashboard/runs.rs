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
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_has_figures_attempts_events_and_output() {
    let cluster = Cluster::start().await;
    let job = cluster.add_export().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    served.until(EXPORT, 200, "24Mi").await;
    let page = served.until(EXPORT, 200, "id=\"attempts\"").await;
    assert_shows(&page, &["<b>75%</b> <small>3 of 4 finished", "<b>6m</b> <small>longest 10m", "last 4 runs"]);
    let attempts = between(&page, "<li id=\"attempt/", "</li>");
    assert_shows(&attempts[0], &["export-a", "Failed", "code 1", "1m30s"]);
    assert_shows(&attempts[1], &["export-b", "Failed", "24Mi"]);
    assert_shows(&page, &["Probe failed: &#60;img", &job, "id=\"log-source\"", LAST_WORDS]);

    let earlier = between(&page, "data-row href=\"", "\"").remove(1);
    let page = served.until(&format!("{EXPORT}{earlier}"), 200, "No Pod found").await;
    assert!(!page.contains("export-a</code>"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_is_cut_and_belongs_to_the_cronjob() {
    let cluster = Cluster::start().await;
    let job = cluster.add_export().await;
    let other = json!({"metadata": {"name": job, "uid": "another"}});
    cluster.put_pod(&other, "stranger", status("Pending", running(), waiting("PodInitializing"))).await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let path = format!("{EXPORT}/logs?job={job}&log=export-b/work/0");
    let log = served.get_raw(&path, 200).await;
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
        served.get_raw(&path, code).await;
    }
    cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", "pods").name("export-b"));
    assert_shows(&served.get_raw(&path, 502).await, &["The log cannot be read"]);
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
async fn the_search_finds_an_error_line_until_another_has_been_read() {
    let cluster = Cluster::start().await;
    let job =
        cluster.sandbox.get(resources::find("batch", "v1", "jobs").unwrap(), "shop", &job_name("backup", cluster.due));
    let failed = || status("Failed", ended(0, "Completed"), ended(1, "Error"));
    cluster.put_pod(&job.unwrap(), "backup-a", failed()).await;
    cluster.sandbox.set_log("shop", "backup-a", "work", "error: the ledger is locked\n");
    let served = cluster.dashboard(&["-A"]).synced().await;
    let search = "/?q=Ledger+locked";
    served.until(search, 200, "the ledger is locked").await;

    let cronjob = cluster.sandbox.get(resources::find("batch", "v1", "cronjobs").unwrap(), "shop", "backup").unwrap();
    let condition = json!({"type": "Failed", "reason": "BackoffLimitExceeded"});
    let job = cluster.add_job(&cronjob, cluster.due + chrono::TimeDelta::hours(1), condition, 5).await;
    cluster.put_pod(&job, "backup-b", failed()).await;
    cluster.sandbox.set_log("shop", "backup-b", "work", "error: the ledger is locked again\n");
    for attempt in 0.. {
        let page = served.get(search, 200).await;
        assert!(page.contains("<samp class=\"quote\">error: the ledger is locked") && attempt < 900, "{page}");
        if page.contains("locked again") {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }

    let condition = json!({"type": "Failed", "reason": "BackoffLimitExceeded"});
    let job = cluster.add_job(&cronjob, cluster.due + chrono::TimeDelta::minutes(90), condition, 5).await;
    cluster.sandbox.set_log("shop", "backup-c", "work", "error: no route to host\n");
    cluster.put_pod(&job, "backup-c", failed()).await;
    served.until(search, 200, "No CronJob matches").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_search_finds_the_health_the_name_of_the_cause_and_the_api() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    for (words, name) in
        [("failing", "backup"), ("overdue", "report"), ("BackoffLimitExceeded", "backup"), ("Volcano", "train")]
    {
        assert_eq!(served.names(&format!("/?q={words}")).await, [name], "{words}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn advised_commands_name_the_api_if_both_have_a_cronjob_of_that_name() {
    let cluster = Cluster::start().await;
    let (backup, flag) = ("/cronjobs/batch/shop/backup", "backup -n shop --api kubernetes");
    let served = cluster.dashboard(&["-A"]).synced().await;
    assert!(!served.until(backup, 200, "backup -n shop").await.contains("--api"));
    assert!(!cluster.run("explain backup", 0).0.contains("--api"));

    let volcano = resources::find("batch.volcano.sh", "v1alpha1", "cronjobs").unwrap();
    let mut namesake = cluster.sandbox.get(volcano, "ml", "train").unwrap();
    namesake["metadata"] = json!({"name": "backup"});
    cluster.send(http::Method::POST, "/apis/batch.volcano.sh/v1alpha1/namespaces/shop/cronjobs", namesake).await;
    served.until(backup, 200, flag).await;
    for command in ["explain backup --api kubernetes", "explain cronjob.batch/backup"] {
        assert_shows(&cluster.run(command, 0).0, &[flag]);
    }
}
