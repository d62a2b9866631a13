//! `notify test`, against a receiver on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::thread::JoinHandle;

use serde_json::{Value, json};

use crate::notifications::{Directory, RECEIVERS, check};

/// Writes the URL to `file` and responds to one request, which it returns.
fn receiver(directory: &Directory, file: &str, status: u16, body: &'static str) -> JoinHandle<String> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    directory.write(file, format!("http://{}/hook/secret", listener.local_addr().unwrap()));
    std::thread::spawn(move || {
        let (mut stream, mut request) = (BufReader::new(listener.accept().unwrap().0), String::new());
        while !request.ends_with("\r\n\r\n") && stream.read_line(&mut request).unwrap() > 0 {}
        let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap().parse().unwrap();
        stream.by_ref().take(length).read_to_string(&mut request).unwrap();
        write!(stream.get_mut(), "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
        request
    })
}

#[test]
fn an_accepted_message_succeeds_and_the_file_may_come_from_the_environment() {
    let directory = Directory::new(RECEIVERS);
    let request = receiver(&directory, "audit.url", 202, "thanks");
    let mut command = directory.command("notify test audit");
    check(
        command.env("CRONJOB_CONTROLLER_CONFIG", "config.yaml"),
        0,
        &["HTTP 202\nthanks\n", "audit accepted", "No CronJob reaches audit unless"],
    );
    let request = request.join().unwrap();
    assert!(request.starts_with("POST /hook/secret ") && request.contains("dev.cronjob-controller.test"), "{request}");
}

#[test]
fn a_rejected_message_fails_and_prints_the_response_as_text() {
    let directory = Directory::new(RECEIVERS);
    let request = receiver(&directory, "team.url", 404, "\u{1b}[31mchannel_not_found at /hook/secret");
    let expected = ["HTTP 404", "channel_not_found", "team did not accept"];
    assert!(!directory.check("notify test team --config config.yaml", 1, &expected).contains("secret"));
    assert!(request.join().unwrap().contains("\"text\""));
}

#[test]
fn the_test_alert_has_the_labels_and_the_links_that_route_a_real_one() {
    let directory = Directory::new(
        "  receivers: [{name: am, type: alertmanager, urlFile: am.url, namespaces: [shop, ml]}]
  labels: {team: example.com/team, tier: example.com/tier}
  links: [{name: logs, url: 'https://logs.example/${namespace}/${cronJob}'}]
",
    );
    for (flags, namespace, team) in [("", "shop", "test"), (" -n ml --label team=data", "ml", "data")] {
        let request = receiver(&directory, "am.url", 200, "");
        directory.check(&format!("notify test am --config config.yaml{flags}"), 0, &["HTTP 200"]);
        let alerts: Value = request.join().unwrap().split_once("\r\n\r\n").unwrap().1.parse().unwrap();
        let labels = json!({"alertname": "CronJobUnhealthy", "severity": "warning", "namespace": namespace,
            "cronjob": "cronjob-controller-test", "api_version": "batch/v1", "team": team, "tier": "test"});
        assert_eq!(alerts[0]["labels"]["alertname"], "CronJobControllerTest");
        assert_eq!(alerts[1]["labels"], labels);
        assert_eq!(alerts[1]["generatorURL"], format!("https://logs.example/{namespace}/cronjob-controller-test"));
    }
    directory.check("notify test am --config config.yaml --label taem=data", 2, &["--label taem", "no such label"]);
}

#[test]
fn the_heartbeat_can_be_tested() {
    let directory = Directory::new("  heartbeat: {urlFile: beat.url}\n");
    let request = receiver(&directory, "beat.url", 200, "");
    directory.check("notify test heartbeat --config config.yaml", 0, &["HTTP 200"]);
    assert!(request.join().unwrap().starts_with("POST "));
}

#[test]
fn a_monitor_that_has_no_such_check_fails_the_test_of_the_heartbeat() {
    let directory = Directory::new("  heartbeat: {urlFile: beat.url}\n");
    let request = receiver(&directory, "beat.url", 200, "OK (not found)");
    directory.check("notify test heartbeat --config config.yaml", 1, &["OK (not found)", "did not accept"]);
    request.join().unwrap();
}

#[test]
fn what_prevents_sending_is_named() {
    let directory = Directory::new(RECEIVERS);
    directory.check("notify test taem --config config.yaml", 2, &["no receiver is named \"taem\"", "has team, audit"]);
    directory.check("notify test team --config config.yaml", 1, &["cannot send to team", "team.url"]);
    directory.check("notify test team --config other.yaml", 1, &["cannot read other.yaml"]);
}
