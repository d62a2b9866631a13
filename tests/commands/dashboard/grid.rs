//! The grid of the past 90 days, and the reason of a pause.

use chrono::TimeDelta;
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::dashboard::served::{assert_shows, between};

const PAGE: &str = "/cronjobs/batch/bulk/rollup";

impl Cluster {
    /// Adds `bulk/rollup`, which is daily in Tokyo and runs after the hourly `bulk/etl`. Both have an outstanding time three
    /// days ago, and successes on the days after.
    pub(crate) async fn add_periods(&self) {
        for (name, after, schedule) in [("etl", None, "%-M * * * *"), ("rollup", Some("etl"), "%-M %-H * * *")] {
            let schedule = (self.due + TimeDelta::hours(9)).format(schedule).to_string();
            let spec = json!({"schedule": schedule, "timeZone": "Asia/Tokyo", "suspend": true});
            let mut cronjob = self.add("bulk", name, json!({"spec": spec})).await;
            let ago = |days| self.due - TimeDelta::days(days);
            let runs = [2, 1].map(|days| json!({"at": ago(days), "result": "succeeded", "delay": 0, "duration": 80}));
            let outstanding =
                json!({"times": [[ago(3), ago(3), 1]], "lastLoss": {"run": {"at": ago(3)}, "time": ago(3)}});
            let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "runs": runs, "outstanding": outstanding,
                "owed": {"schedule": 0}});
            let mut annotations = json!({"cronjob-controller.dev/history": history.to_string(), "cronjob-controller.dev/missed-runs": "all"});
            if let Some(after) = after {
                annotations["cronjob-controller.dev/after"] = Value::from(after);
            }
            cronjob["metadata"]["annotations"] = annotations;
            self.store(&cronjob);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_day_in_the_cronjobs_zone_has_its_worst_state_and_leads_to_its_times() {
    let cluster = Cluster::start().await;
    cluster.add_periods().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let page = served.get(PAGE, 200).await;
    let day = |days| (cluster.due + TimeDelta::hours(9) - TimeDelta::days(days)).date_naive();
    let caption = |name, days, rest| format!("title=\"{name}, {}: {rest}\"", day(days).format("%a %-d %b"));
    let captions = [
        caption("rollup", 3, "Outstanding"),
        caption("rollup", 2, "Succeeded"),
        caption("rollup", 4, "Unknown"),
        caption("etl", 3, "Outstanding is the worst of its times"),
    ];
    assert_shows(&page, &captions.each_ref().map(String::as_str));
    assert!(!page.contains("Past 30 days"));

    let opened = served.get(&format!("{PAGE}?day={}", day(3)), 200).await;
    let times = between(&between(&opened, "aria-label=\"Times of etl\"", "</nav>")[0], "title=\"", "\"");
    assert_eq!((times.len(), times.iter().filter(|state| *state == "Outstanding").count()), (24, 1));
    let time = (cluster.due - TimeDelta::days(3)).format("%FT%TZ");
    assert_shows(&opened, &[&format!("{PAGE}?time={time}")]);
    let explained = served.get(&format!("{PAGE}?time={time}"), 200).await;
    assert_shows(&between(&explained, "id=\"state\"", "</p>")[0], &["Outstanding"]);
    assert_shows(&served.get(&format!("{PAGE}?day=monday"), 400).await, &["a date such as"]);
    assert!(!served.get("/cronjobs/batch/shop/backup", 200).await.contains("Past 90 days"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_search_finds_the_reason_of_a_pause_and_the_word_unhealthy() {
    let cluster = Cluster::start().await;
    cluster.run("pause archive --reason migration", 0);
    let served = cluster.dashboard(&["-n", "shop"]).synced().await;
    let names =
        async |query: &str| between(&served.get(&format!("/?q={query}"), 200).await, "id=\"row/batch/shop/", "\"");
    assert_eq!(names("migration").await, ["archive"]);
    assert_eq!(names("unhealthy").await, ["backup", "report"]);
    assert_eq!(names("healthy").await, [""; 0]);
    for path in ["/", "/cronjobs/batch/shop/archive"] {
        assert_shows(&served.get(path, 200).await, &[">migration</q>"]);
    }
}
