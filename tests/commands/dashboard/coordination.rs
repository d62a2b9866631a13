//! Chains and pools, on the pages and in the commands.

use chrono::TimeDelta;
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::dashboard::served::{assert_shows, between};
use crate::support::process::binary;

const ROOT_CAUSE: &str = "publish waits for load, which waits for backup, which failed: The disk is full";

impl Cluster {
    /// A CronJob in `shop` whose newest run has not started, unless `status` says so.
    async fn add_pending(&self, name: &str, policy: Value, status: Value) -> Value {
        let annotations = policy.as_object().unwrap().iter();
        let annotations: Value =
            annotations.map(|(key, it)| (format!("cronjob-controller.dev/{key}"), it.clone())).collect();
        let metadata = json!({"creationTimestamp": self.due - TimeDelta::hours(1), "annotations": annotations});
        self.add("shop", name, json!({"metadata": metadata, "status": status})).await
    }

    /// `backup` has failed. `vacuum` holds the pool that `load` is in, and `reindex` waits for it.
    pub(crate) async fn add_chain(&self) {
        self.add_pending("load", json!({"after": "backup", "pool": "db"}), json!({})).await;
        self.add_pending("publish", json!({"after": "load"}), json!({})).await;
        self.add_pending("reindex", json!({"pool": "db"}), json!({})).await;
        let vacuum = self.add_pending("vacuum", json!({"pool": "db"}), json!({"lastScheduleTime": self.due})).await;
        self.add_job(&vacuum, self.due, json!({"type": "Suspended"}), 0).await;
    }

    fn output(&self, arguments: &[&str]) -> String {
        let output = binary().args(arguments).args(["-n", "shop", "--kubeconfig"]).arg(self.kubeconfig.path()).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_draws_the_upstreams_the_dependents_and_the_pool() {
    let cluster = Cluster::start().await;
    cluster.add_chain().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    served.until("/", 200, ROOT_CAUSE).await;
    let page = served.get("/cronjobs/batch/shop/load", 200).await;
    let nodes = between(&between(&page, "id=\"chain\"", "</section>")[0], "<li class=\"node", "</li>");
    assert_shows(&nodes[0], &["/cronjobs/batch/shop/backup\"", "Failing"]);
    assert_shows(&nodes[1], &["aria-current", "<b>load</b>", "Blocked"]);
    assert_shows(&nodes[2], &[">publish</a>", "after load"]);
    assert_shows(&between(&page, "id=\"pool\"", "</section>")[0], &["Pool db", "1 of 1 slots held", ">vacuum-"]);
    assert_shows(&served.get("/cronjobs/batch/shop/backup", 200).await, &[">load</a>", ">publish</a>"]);
    assert!(!served.get("/cronjobs/batch/shop/report", 200).await.contains("id=\"chain\""));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_say_what_a_run_waits_for() {
    let cluster = Cluster::start().await;
    cluster.add_chain().await;
    assert_shows(
        &cluster.output(&["list"]),
        &[ROOT_CAUSE, "reindex waits for a slot in pool db (limit 1), held by Job vacuum-"],
    );
    assert_shows(&cluster.output(&["explain", "publish"]), &[ROOT_CAUSE, "Blocked", "trigger backup"]);
    assert_shows(&cluster.output(&["history", "publish"]), &["Waiting", "load > backup (BackoffLimitExceeded)"]);
    let explanation: Value = cluster.output(&["explain", "publish", "-o", "json"]).parse().unwrap();
    assert_eq!(explanation["run"]["waitsFor"], json!(["load", "backup"]));
    assert!(!cluster.output(&["list", "--unhealthy"]).contains("reindex"));
}
