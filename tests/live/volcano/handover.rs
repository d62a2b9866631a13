//! A CronJob passes from Volcano's controller to ours and back.

use serde_json::{Value, json};

use crate::node::client::{Node, name, string};
use crate::node::workload;

const JOBS: &str = "jobs.batch.volcano.sh";

pub(super) fn cronjob(name: &str, schedule: &str, script: &str) -> Value {
    let mut cronjob = workload::cronjob(name, script);
    let template = cronjob["spec"]["jobTemplate"]["spec"]["template"].take();
    let job = json!({"schedulerName": "volcano", "minAvailable": 1, "tasks": [{"name": "main", "replicas": 1, "template": template}]});
    cronjob["apiVersion"] = "batch.volcano.sh/v1alpha1".into();
    cronjob["spec"] = json!({"schedule": schedule, "successfulJobsHistoryLimit": 20, "jobTemplate": {"spec": job}});
    cronjob
}

/// The scheduled minute of each completed Job, and whether our controller created it.
fn completed(node: &Node) -> Vec<(i64, bool)> {
    let jobs = node.list(&[JOBS]).into_iter().filter(|job| job["status"]["state"]["phase"] == "Completed");
    let run = |job: Value| {
        let is_ours = job["metadata"]["annotations"]["cronjob-controller.dev/created-by"].is_string();
        (name(&job).rsplit_once('-').unwrap().1.parse().unwrap(), is_ours)
    };
    jobs.map(run).collect()
}

fn last_is(node: &Node, is_ours: bool) -> bool {
    completed(node).last().is_some_and(|run| run.1 == is_ours)
}

pub(super) fn each_time_runs_once_while_observed_adopted_and_released(node: &Node) {
    node.create(&cronjob("report", "* * * * *", "true"));
    node.wait_until("a run of Volcano", || last_is(node, false));
    node.controller(&["adopt", "report"]);
    node.wait_until("a run of ours", || last_is(node, true));
    node.controller(&["release", "report"]);
    node.wait_until("a run of Volcano again", || last_is(node, false));

    let runs = completed(node);
    assert!(runs.windows(2).all(|pair| pair[1].0 == pair[0].0 + 1), "{runs:?}");
    node.wait_until("each run in the history", || {
        let history: Value = serde_json::from_str(&node.cron(&["history", "report", "--output=json"]).0).unwrap();
        let stored = node.get("cronjobs.batch.volcano.sh/report")["metadata"]["annotations"].take();
        let stored = stored["cronjob-controller.dev/history"].as_str().unwrap_or_default();
        let is_clean = !history.to_string().contains("Skipped");
        is_clean && stored.matches(r#""result":"succeeded""#).count() >= runs.len()
    });
    let filter = std::fs::read_to_string("deploy/monitoring/event-filter.yaml").unwrap();
    let warnings = node.list(&["events", "--field-selector=type=Warning,involvedObject.kind=CronJob"]);
    for warning in warnings.iter().filter(|it| it["source"]["component"] == "vc-controller-manager") {
        assert!(filter.contains(string(&warning["reason"])), "the event filter lacks {warning}");
    }
}
