//! The content of the pages.

use chrono::TimeDelta;
use cronjob_controller::model::job_name;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::{Cluster, SECRET};
use crate::dashboard::served::{assert_shows, between};

#[tokio::test(flavor = "multi_thread")]
async fn the_overview_lists_unhealthy_cronjobs_first_and_filters_by_its_url() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let page = served.get("/", 200).await;
    assert_shows(&page, &["3 of 6 CronJobs need attention", "The disk is full", &cluster.address, "all namespaces"]);
    for (query, names) in [
        ("", "backup markup report cleanup train archive"),
        ("health=unhealthy", "backup markup report"),
        ("health=suspended", "cleanup"),
        ("namespace=ml&q=&tz=", "markup train"),
        ("q=SHOP/+disk", "backup"),
        ("q=backup&namespace=ml", ""),
        ("sort=-name", "report cleanup backup archive train markup"),
        ("sort=next", "archive train backup report markup cleanup"),
        ("sort=-next", "train backup report archive markup cleanup"),
    ] {
        assert_eq!(served.names(&format!("/?{query}")).await.join(" "), names, "{query}");
    }
    let page = served.get("/?namespace=shop&health=failing", 200).await;
    assert_shows(
        &page,
        &["2 of 4 CronJobs need attention", "All</span> <b>4<", "Unhealthy</span> <b>2<", "Healthy</span> <b>1<"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_busiest_minutes_link_to_their_cronjobs_in_any_time_zone() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let page = served.get("/?tz=Asia/Tokyo", 200).await;
    let peak = (cluster.due + TimeDelta::hours(9)).format("%R <b>×3<").to_string();
    assert_shows(&page, &["4 in the next 24 hours · Asia/Tokyo", &peak]);
    let minutes = between(&page, "minute=", "\"");
    assert_eq!(served.names(&format!("/?minute={}", minutes[0])).await, ["backup", "report", "train"]);
    assert_eq!(served.names(&format!("/?minute={}", minutes[1])).await, ["archive"]);
    assert_shows(&served.get("/?minute=2020-01-01T00:00:00Z", 200).await, &["That time has passed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_hold_each_cronjob_once() {
    let cluster = Cluster::start().await;
    cluster.add_bulk().await;
    let served = cluster.dashboard(&["-n", "bulk"]).synced().await;
    let names: Vec<_> = (0..60).map(|index| format!("batch-{index:02}")).collect();
    assert_eq!(served.names("/").await, names[..50]);
    assert_eq!(served.names("/?page=2").await, names[50..]);
    assert_eq!(served.names(&format!("/?page={}", usize::MAX)).await, names[50..]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_a_cronjob_explains_its_runs_until_it_is_deleted() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let path = "/cronjobs/batch/shop/backup";
    let page = served.get(path, 200).await;
    let next = (cluster.due + TimeDelta::days(5)).format("%FT%TZ").to_string();
    assert_shows(
        &page,
        &["Failing", "BackoffLimitExceeded", "/cronjob-controller trigger backup", " --kubeconfig=", &next],
    );
    assert_eq!(between(&page, "<rect width=\"", "\""), ["25.0%", "100.0%"]);
    assert!(!page.contains("tag inferred"));
    let earlier = between(&page, "data-row href=\"", "\"").remove(1);
    let page = served.get(&format!("{path}{earlier}"), 200).await;
    assert_shows(&between(&page, "id=\"run\"", "</div>")[0], &["Succeeded"]);

    assert_shows(&served.get("/cronjobs/batch/shop/report", 200).await, &["Overdue", "tag inferred"]);
    assert_shows(&served.get("/cronjobs/batch/shop/archive", 200).await, &["newest first · Asia/Kolkata"]);
    served.get("/cronjobs/batch/ml/train", 404).await;
    served.get("/cronjobs/apps/shop/backup", 404).await;
    cluster.send(Method::DELETE, "/apis/batch/v1/namespaces/shop/cronjobs/backup", Value::Null).await;
    served.until(path, 404, "CronJob not found").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calendars_are_watched() {
    let cluster = Cluster::start().await;
    let key = "cronjob-controller.dev/calendar";
    cluster.add("default", "pay", json!({"metadata": {"annotations": {key: "holidays"}}})).await;
    let served = cluster.dashboard(&[]).synced().await;
    assert_eq!(served.names("/?health=invalid").await, ["pay"]);
    let metadata = json!({"name": "holidays", "labels": {key: "true"}});
    let data = json!({"days": (cluster.due + TimeDelta::days(1)).date_naive()});
    let calendar = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data});
    cluster.send(Method::POST, "/api/v1/namespaces/default/configmaps", calendar).await;
    let page = served.until("/", 200, "1 CronJob, no problems found").await;
    assert_shows(&page, &[&(cluster.due + TimeDelta::days(2)).format("%FT%TZ").to_string()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn text_stays_text_and_variables_are_never_shown() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let markup = "%22%3E%3Cimg%20src=x%3E%E2%80%AE%1B";
    for (path, code) in [
        ("/".to_owned(), 200),
        ("/cronjobs/batch/ml/markup".to_owned(), 200),
        (format!("/?q={markup}&namespace={markup}"), 200),
        (format!("/?sort={markup}"), 400),
        (format!("/cronjobs/batch/ml/{markup}"), 404),
    ] {
        let page = served.get(&path, code).await;
        assert_shows(&page, &["&#60;img src=x", r"\u202e\u001b"]);
        assert!(!page.contains("<img src=x") && !page.contains(['\u{202e}', '\u{1b}']), "{page}");
    }
    for path in ["/", "/cronjobs/batch/shop/backup", "/cronjobs/batch.volcano.sh/ml/train"] {
        assert!(!served.get(path, 200).await.contains(SECRET), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_parameter_is_named() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    for name in ["health", "minute", "sort", "tz", "page"] {
        assert_shows(&served.get(&format!("/?{name}=0"), 400).await, &[&format!("The parameter {name} is “0”")]);
    }
    assert_shows(&served.get("/cronjobs/batch/shop/backup?at=noon", 400).await, &["The parameter at is"]);
    for time in ["1970-01-01T00:00:00Z", "9998-12-31T23:59:60Z"] {
        served.get(&format!("/?minute={time}"), 200).await;
        served.get(&format!("/cronjobs/batch/shop/archive?at={time}"), 200).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_search_finds_a_zone_and_tells_schedules_apart() {
    let cluster = Cluster::start().await;
    for (name, schedule) in [("at-0200", "0 2 * * *"), ("at-0002", "2 0 * * *"), ("at-0230", "30 2 * * *")] {
        cluster.add("bulk", name, json!({"spec": {"schedule": schedule}})).await;
    }
    let served = cluster.dashboard(&["-A"]).synced().await;
    assert_eq!(served.names("/?q=bulk+0+2+*+*+*").await, ["at-0200"]);
    assert_eq!(served.names("/?q=kolkata").await, ["archive"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_job_is_named() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let path = "/cronjobs/batch/shop/backup";
    assert_shows(&served.get(&format!("{path}?job=backup-1"), 200).await, &["No run with the Job backup-1 is known"]);
    let known = job_name("backup", cluster.due);
    assert!(!served.get(&format!("{path}?job={known}"), 200).await.contains("No run with the Job"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_way_back_to_the_overview_keeps_its_filters_and_its_zone() {
    let cluster = Cluster::start().await;
    let served = cluster.dashboard(&["-A"]).synced().await;
    let query = "q=disk&namespace=shop&tz=Asia%2FTokyo&health=failing&sort=-name";
    let home = format!("href=\"{}/?{}\">All CronJobs", served.root, query.replace('&', "&#38;"));
    let last_link = |page: &str| between(page, "data-row href=\"", "\"").pop().unwrap().replace("&#38;", "&");
    let link = last_link(&served.get(&format!("/?{query}"), 200).await);
    let page = served.get(link.strip_prefix(&served.root).unwrap(), 200).await;
    assert_shows(&page, &[&home]);
    assert_shows(&served.get(&format!("/cronjobs/batch/shop/backup{}", last_link(&page)), 200).await, &[&home]);
    assert_shows(&served.get(&format!("/cronjobs/batch/shop/gone?{query}"), 404).await, &[&home]);
}
