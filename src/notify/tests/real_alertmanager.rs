//! A test against a real Alertmanager process on the loopback interface, which forwards its alerts to a webhook that
//! the test serves.

use std::process::Stdio;

use tokio::process::Command;

use super::loopback::{Secret, Server};
use super::*;

const PROGRAM: &str = "prometheus-alertmanager";

/// Link templates that Go's URL parser, and so Alertmanager, would reject if they were sent as written.
const ODD_LINKS: [&str; 3] =
    ["https://wiki.example#${cronJob}", "https://wiki.example/100%", "https://wiki.example:x/"];

/// The alert with this name and status, if Alertmanager has forwarded it. The sample alert of `notify test` is ignored.
fn forwarded(webhook: &Server, name: &str, status: &str) -> Option<Value> {
    let alerts = |request: String| {
        let body: Value = serde_json::from_str(request.split_once("\r\n\r\n").unwrap().1).unwrap();
        body["alerts"].as_array().unwrap().clone()
    };
    let alerts = webhook.requests().into_iter().flat_map(alerts);
    let mut alerts = alerts.filter(|alert| alert["labels"]["cronjob"] != "cronjob-controller-test");
    alerts.find(|alert| alert["labels"]["alertname"] == name && alert["status"] == status)
}

#[tokio::test]
#[ignore = "needs Alertmanager"]
async fn an_alert_fires_with_its_cause_and_the_next_leader_resolves_it() {
    let (webhook, folder) = (Server::accepting().await, Secret::new());
    let routing = json!({
        "route": {"receiver": "test", "group_by": ["..."], "group_wait": "0s", "group_interval": "1s"},
        "receivers": [{"name": "test", "webhook_configs": [{"url": format!("http://127.0.0.1:{}/", webhook.port)}]}],
    });
    let mut command = Command::new(PROGRAM);
    command.arg("--config.file").arg(folder.write("config.yml", &routing.to_string()));
    command.arg("--storage.path").arg(folder.path("data"));
    command.args(["--web.listen-address=127.0.0.1:0", "--cluster.listen-address="]).stdout(Stdio::null());
    let process = command.stderr(std::fs::File::create(folder.path("log")).unwrap()).kill_on_drop(true).spawn();
    let _process = process.unwrap_or_else(|error| panic!("cannot start {PROGRAM}: {error}"));
    eventually("Alertmanager listens", async || {
        let log = std::fs::read_to_string(folder.path("log")).unwrap();
        assert!(!log.to_lowercase().contains("level=error"), "{log}");
        let port = log.split_once("address=127.0.0.1:").and_then(|(_, rest)| rest.split_once(char::is_whitespace));
        port.map(|(port, _)| folder.write("url", &format!("http://127.0.0.1:{port}"))).is_some()
    })
    .await;

    let leader = folder.rig("alertmanager", &["url"]);
    assert_eq!(leader.notifier.send_sample("team", &Sample::default(), leader.clock.wall()).await.unwrap().status, 200);
    eventually("the test alert fires", async || forwarded(&webhook, "CronJobControllerTest", "firing").is_some()).await;
    for url in ODD_LINKS {
        let receiver = json!({"name": "team", "type": "alertmanager", "urlFile": folder.path("url")});
        let rig = Rig::over_http(json!({"receivers": [receiver], "links": [{"name": "runbook", "url": url}]}));
        assert_eq!(
            rig.notifier.send_sample("team", &Sample::default(), rig.clock.wall()).await.unwrap().status,
            200,
            "{url}"
        );
    }

    leader.set_alert("shop/report", Some(Failed));
    eventually("the alert fires", async || forwarded(&webhook, "CronJobUnhealthy", "firing").is_some()).await;
    let alert = forwarded(&webhook, "CronJobUnhealthy", "firing").unwrap();
    assert_eq!([&alert["labels"]["namespace"], &alert["labels"]["cronjob"]], ["shop", "report"]);
    assert_eq!(alert["annotations"]["summary"], "CronJob shop/report failed: OOMKilled");
    assert_eq!(alert["annotations"]["cause"], "OOMKilled");
    assert_eq!(forwarded(&webhook, "CronJobUnhealthy", "resolved"), None);

    leader.notifier.end_term();
    let next = folder.rig("alertmanager", &["url"]);
    next.resolve_inherited("shop/report");
    eventually("the alert resolves", async || forwarded(&webhook, "CronJobUnhealthy", "resolved").is_some()).await;
    assert_eq!((leader.errors("team"), next.errors("team")), (0, 0));
}
