//! What the dashboard and the commands show of a CronJob whose Jobs are all deleted.

use chrono::TimeDelta;
use cronjob_controller::model::job_name;
use cronjob_controller::sandbox::faults::Fault;
use cronjob_controller::sandbox::resources;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::{Cluster, MARKUP};
use crate::dashboard::served::{assert_shows, between};
use crate::support::process::{binary, text};

const PAGE: &str = "/cronjobs/batch/shop/invoices";
const ERROR: &str = "password authentication failed";
const CONFIG_MAPS: &str = "/api/v1/namespaces/cronjob-controller-system/configmaps";

impl Cluster {
    /// Adds `shop/invoices`, with 20 successes, 2 failures and 3 misses. The last run has failed with `output`.
    async fn add_invoices_with(&self, output: Option<String>) -> Value {
        let status = json!({"lastScheduleTime": self.due});
        let mut cronjob = self.add("shop", "invoices", json!({"status": status})).await;
        let ago = |days| self.due - TimeDelta::days(days);
        let mut counts = vec![json!([1, 90]); 19];
        counts.splice(5..5, [json!([0, 30, 1]), json!([]), json!([0, 0, 0, 3])]);
        let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "failures": 1, "trimmed": ago(2),
            "days": {"from": ago(23).date_naive(), "counts": counts},
            "causes": [{"kind": "Error", "container": "work", "exitCode": 1, "terminationMessage": output}],
            "runs": [{"at": ago(1), "result": "succeeded", "delay": 0, "duration": 80},
                {"at": self.due, "result": "failed", "delay": 1, "duration": 9, "cause": 0}]});
        cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/history": history.to_string()});
        self.store(&cronjob);
        cronjob
    }

    pub(crate) async fn add_invoices(&self) -> Value {
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "cronjob-controller-system"}});
        self.send(Method::POST, "/api/v1/namespaces", namespace).await;
        let links = "notifications:\n  links:\n  - {name: logs, url: 'https://logs.example/?job=${job}&to=${toMs}'}\n  \
                     - {name: runbook, url: 'https://wiki.example/${cronJob}'}\n";
        let metadata = json!({"name": "cronjob-controller"});
        let config =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"config.yaml": links}});
        self.send(Method::POST, CONFIG_MAPS, config).await;
        self.add_invoices_with(Some(format!("connecting\n{MARKUP}\n{ERROR}"))).await
    }

    pub(crate) fn store(&self, cronjob: &Value) {
        assert!(self.sandbox.store_unvalidated(resources::find("batch", "v1", "cronjobs").unwrap(), cronjob));
    }

    fn link(&self) -> String {
        format!(
            "https://logs.example/?job={}&to={}",
            job_name("invoices", self.due),
            self.due.timestamp_millis() + 310_000
        )
    }

    /// The standard output and error of a command that exits with `code`.
    pub(crate) fn run(&self, line: &str, code: i32) -> (String, String) {
        let mut command = binary();
        let output = command.args(line.split(' ')).args(["-n", "shop", "--kubeconfig"]).arg(self.kubeconfig.path());
        let output = output.output().unwrap();
        let (out, err) = (text(&output.stdout), text(&output.stderr));
        assert_eq!(output.status.code(), Some(code), "{out}{err}");
        assert!(!out.contains(['\u{1b}', '\u{202e}']), "{out:?}");
        (out, err)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_has_the_output_the_links_and_the_days() {
    let cluster = Cluster::start().await;
    cluster.add_invoices().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let page = served.until(PAGE, 200, "id=\"links\"").await;
    let counts = [">20 succeeded<", ">2 failed<", ">3 missed<"];
    assert_shows(&page, &[&cluster.link().replace('&', "&#38;"), "<b>80%</b> <small>20 of 25 in 30 days"]);
    assert_shows(&page, &counts);
    assert_shows(&served.get_raw(PAGE, 200).await, &[ERROR, "connecting\n&#60;img"]);
    let overview = served.get("/?namespace=shop", 200).await;
    assert_shows(&overview, &counts);
    assert_shows(&overview, &["1 of 5 CronJobs have a run history"]);
    assert!(!served.get("/?namespace=ml", 200).await.contains("Past 30 days"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_row_of_a_run_opens_that_run_after_its_time_has_been_backfilled() {
    const AT: &str = "2026-03-01T08:00:00Z";
    let cluster = Cluster::start().await;
    let failed = json!({"at": AT, "result": "failed", "delay": 0, "duration": 9});
    let skipped = json!({"at": AT, "result": "skipped", "reason": "Deadline"});
    let cases = [("failed", failed, ">Failed<"), ("skipped", skipped, ">Skipped<")];
    for (name, scheduled, _) in &cases {
        let mut cronjob = cluster.add("shop", name, json!({})).await;
        // The Job's name follows from the request's id and the time, and marks the run as a backfill.
        let backfill = json!({"at": AT, "request": "first", "job": format!("{name}-bk5pn5k856"),
            "result": "succeeded", "delay": 600, "duration": 5});
        let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "runs": [scheduled, backfill]});
        cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/history": history.to_string()});
        cluster.store(&cronjob);
    }
    let served = cluster.dashboard(&["-A"]).synced().await;
    for (name, _, outcome) in cases {
        let path = format!("/cronjobs/batch/shop/{name}");
        let mut links = between(&served.get(&path, 200).await, "data-row href=\"", "\"");
        links.retain(|link| link.contains(AT));
        assert_eq!(links.len(), 2, "{links:?}");
        for link in links {
            let page = served.get(&format!("{path}{}", link.replace("&#38;", "&")), 200).await;
            let expected = if link.contains("job=") { ">Succeeded<" } else { outcome };
            assert_shows(&between(&page, "<div id=\"run\">", "</div>")[0], &[expected]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_and_logs_have_the_output_and_the_links() {
    let cluster = Cluster::start().await;
    cluster.add_invoices().await;
    let explained = cluster.run("explain invoices", 0).0;
    assert_shows(&explained, &[&format!("  {ERROR}\n"), &cluster.link(), "runbook: https://wiki.example/invoices"]);
    assert!(!explained.contains("keep-output"), "{explained}");
    let (log, notes) = cluster.run("logs invoices --tail 1", 0);
    assert_eq!(log, format!("{ERROR}\n"));
    assert_shows(&notes, &[&cluster.link(), "The run history has kept this"]);
    let earlier = job_name("invoices", cluster.due - TimeDelta::days(1));
    assert_shows(
        &cluster.run(&format!("logs invoices --job {earlier}"), 1).1,
        &[&format!("job={earlier}&"), "has no Job"],
    );

    let invalid = json!({"data": {"config.yaml": "notifications: {links: [{name: a, url: 'javascript:x'}]}"}});
    cluster.send(Method::PATCH, &format!("{CONFIG_MAPS}/cronjob-controller"), invalid).await;
    assert_shows(
        &cluster.run("explain invoices", 0).1,
        &["cronjob-controller cannot be used: notifications.links[0].url"],
    );
    cluster.sandbox.faults().install(Fault::refuse(403, None).resource("", "configmaps"));
    let (explained, notes) = cluster.run("explain invoices", 0);
    assert!(!explained.contains("Links") && !notes.contains("ConfigMap"), "{explained}{notes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_output_the_advice_says_what_is_missing() {
    let cluster = Cluster::start().await;
    let mut cronjob = cluster.add_invoices_with(None).await;
    let (annotation, line) = ("invoices -n shop cronjob-controller.dev/keep-output=true", "readLogs=true");
    let advised = || [annotation, line].map(|it| cluster.run("explain invoices", 0).0.contains(it));
    assert_eq!(advised(), [true, false]);
    let stored = &mut cronjob["metadata"]["annotations"]["cronjob-controller.dev/history"];
    let mut history: Value = stored.as_str().unwrap().parse().unwrap();
    (history["marked"], history["observed"]) = (true.into(), json!(cluster.due));
    *stored = history.to_string().into();
    cluster.store(&cronjob);
    assert_eq!(advised(), [true, true]);
    cronjob["metadata"]["annotations"]["cronjob-controller.dev/keep-output"] = "true".into();
    cluster.store(&cronjob);
    assert_eq!(advised(), [false, true]);
    history["readsLogs"] = true.into();
    cronjob["metadata"]["annotations"]["cronjob-controller.dev/history"] = history.to_string().into();
    cluster.store(&cronjob);
    assert_eq!(advised(), [false, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unhealthy_list_and_the_overview_have_the_best_stored_line() {
    let cluster = Cluster::start().await;
    cluster.add_invoices_with(Some(format!("connecting\n{ERROR} {MARKUP}\nexport failed\nclosing"))).await;
    let list = cluster.run("list --unhealthy", 0).0;
    assert!(list.contains(ERROR) && !list.contains("closing"), "{list}");
    assert!(!cluster.run("list", 0).0.contains(ERROR));

    let served = cluster.dashboard(&["-A"]).synced().await;
    let overview = served.get_raw("/?namespace=shop", 200).await;
    assert_shows(&overview, &[&format!("{ERROR} &#60;img")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn history_and_list_have_the_days() {
    let cluster = Cluster::start().await;
    cluster.add_invoices().await;
    let summary = "Past 30 days: 80% (20 succeeded, 2 failed, 3 missed; longest 1m30s)";
    assert_shows(&cluster.run("history invoices", 0).1, &[summary, ".+++++X.m+++++++++++++++X"]);
    let history: Value = cluster.run("history invoices -o json", 0).0.parse().unwrap();
    let day = json!({"date": cluster.due.date_naive(), "succeeded": 0, "failed": 1, "missed": 0, "longestSeconds": 9});
    assert!(history["days"].as_array().is_some_and(|days| days.len() == 30 && days.contains(&day)), "{history}");
    let list = cluster.run("list --sort-by success-rate --no-headers", 0).0;
    assert!(list.starts_with("invoices ") && list.matches(" of ").count() == 1 && list.contains("80% of 25"), "{list}");
}

#[tokio::test(flavor = "multi_thread")]
async fn advice_follows_the_failure_that_it_is_about() {
    let cluster = Cluster::start().await;
    let mut cronjob = cluster.add_invoices().await;
    let next = cluster.due + TimeDelta::minutes(119);
    cronjob["status"] = json!({"lastScheduleTime": next, "active": [{"name": job_name("invoices", next), "uid": "j"}]});
    cluster.store(&cronjob);
    let explained = cluster.run("explain invoices", 0).0;
    let positions =
        ["Running", "Last problem:", ERROR, &cluster.link(), "What to do:"].map(|it| explained.find(it).unwrap());
    assert!(positions.is_sorted(), "{explained}");
    let page = cluster.dashboard(&["-A"]).synced().await.until(PAGE, 200, "id=\"advice\"").await;
    assert_shows(&between(&page, "id=\"run\"", "id=\"advice\"")[0], &[&job_name("invoices", cluster.due), "Failed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspension_does_not_hide_the_link_of_the_failure_before_it() {
    let cluster = Cluster::start().await;
    let mut cronjob = cluster.add_invoices().await;
    (cronjob["spec"]["schedule"], cronjob["spec"]["suspend"]) = ("* * * * *".into(), true.into());
    cluster.store(&cronjob);
    assert_shows(&cluster.run("explain invoices", 0).0, &["Suspended", ERROR, &cluster.link(), "resume invoices"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_is_still_listed_after_a_later_run_has_succeeded() {
    let cluster = Cluster::start().await;
    let mut cronjob = cluster.add_invoices().await;
    let next = cluster.due + TimeDelta::minutes(119);
    cronjob["status"] = json!({"lastScheduleTime": next, "lastSuccessfulTime": next + TimeDelta::seconds(10)});
    cluster.store(&cronjob);
    let page = cluster.dashboard(&["-A"]).synced().await.until(PAGE, 200, "id=\"run\"").await;
    assert_shows(&between(&page, "id=\"last-problem\"", "</p>")[0], &["Last problem:", "Failed"]);
}
