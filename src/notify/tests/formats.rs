//! Tests of what each receiver type sends: the content and size of its requests, Slack's digests, and test messages.

use super::*;

fn messages(rig: &Rig) -> Vec<String> {
    rig.accepted("slack").iter().map(|attempt| attempt.text("/text")).collect()
}

fn with_termination_messages(types: &[&str]) -> Value {
    let mut value = receivers(types);
    for receiver in value["receivers"].as_array_mut().unwrap() {
        receiver["terminationMessages"] = true.into();
    }
    value["clusterName"] = "prod".into();
    value
}

#[tokio::test(start_paused = true)]
async fn every_format_is_enough_to_act_on_and_has_the_termination_message_only_if_asked() {
    let types = ["slack", "alertmanager", "healthchecks", "cloudevents"];
    for (value, asked) in [(receivers(&types), false), (with_termination_messages(&types), true)] {
        let rig = Rig::new(value);
        let event = rig.event("shop/report", 4711, Failed);
        rig.notifier.set_alerts(
            &rig.route(&event),
            &Alerts { firing: &[alert(event.clone())], ..Alerts::none((event.flavor, &event.cronjob)) },
        );
        rig.submit(event);
        sleep_secs(1).await;
        for receiver in types {
            let body = &rig.accepted(receiver)[0].request.body;
            let facts = ["shop/report", "2026-03-01T02:00:00Z", "Failed", "OOMKilled", "ran out of memory"];
            for fact in facts.into_iter().chain(["kubectl cron logs report -n shop"]) {
                assert!(body.contains(fact), "{receiver} lacks {fact}: {body}");
            }
            assert!(body.contains("in a row: 4711") || body.contains("InARow\":4711"), "{body}");
            assert_eq!((body.contains("hunter2"), body.contains("prod")), (asked, asked), "{body}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cloudevent_has_the_required_attributes() {
    let rig = Rig::new(receivers(&["cloudevents"]));
    rig.submit(Notification { flavor: Flavor::Volcano, ..rig.event("shop/report", 3, Failed) });
    sleep_secs(1).await;
    let attempt = &rig.attempts()[0];
    assert_eq!(attempt.request.content_type, "application/cloudevents+json; charset=utf-8");
    let expected = json!({
        "specversion": "1.0", "id": "shop/report/3/failed", "type": "dev.cronjob-controller.run.failed",
        "source": "/apis/batch.volcano.sh/v1alpha1/namespaces/shop/cronjobs/report", "subject": "shop/report",
        "time": "2026-03-01T02:00:00Z", "datacontenttype": "application/json",
        "data": {
            "kind": "failed", "apiVersion": "batch.volcano.sh/v1alpha1", "namespace": "shop", "cronJob": "report",
            "uid": "uid-shop-report", "scheduledTime": "2026-03-01T02:00:00Z", "job": "report-3", "outcome": "Failed",
            "cause": "OOMKilled", "message": "container main ran out of memory", "exitCode": 137, "durationSeconds": 12,
            "failuresInARow": 3, "command": "kubectl cron logs report -n shop",
        },
    });
    assert_eq!(attempt.json(), expected);
}

/// Submits a failure of which only the exit code is known, so that it shares its cause with no other.
fn send_exit(rig: &Rig, cronjob: &str) {
    let (cause, message) = (Some("Error".to_owned()), Some("container main exited with code 1".to_owned()));
    rig.submit(Notification { cause, message, ..rig.event(cronjob, 1, Failed) });
}

#[tokio::test(start_paused = true)]
async fn a_thousand_failures_in_a_minute_give_a_few_digests() {
    let rig = Rig::new(receivers(&["slack"]));
    for index in 0..1000 {
        send_exit(&rig, &format!("team-{}/job-{index}", index % 50));
        tokio::time::sleep(Duration::from_millis(59)).await;
    }
    rig.send("quiet/report", 1, Stuck);
    sleep_secs(600).await;
    let messages = messages(&rig);
    let first = "CronJob `team-0/job-0` *failed*: `Error`\n\
        Scheduled time: 2026-03-01T02:00:00Z. Outcome: Failed. Failures in a row: 1.\n\
        `container main exited with code 1`\nNext: `kubectl cron logs job-0 -n team-0`";
    assert_eq!((messages.len(), messages[0].as_str(), rig.attempts()[0].at_ms), (4, first, 0));
    let covered = |text: &String| text[1..].split_once(' ').unwrap().0.parse::<usize>().unwrap();
    assert_eq!(messages[1..].iter().map(covered).sum::<usize>(), 1000);
    assert!(messages.iter().all(|text| text.len() <= 2000));
    assert_eq!((rig.counts("slack"), rig.callbacks()), ([1001, 0, 0], 1001));
}

#[tokio::test(start_paused = true)]
async fn a_small_backlog_is_listed_in_full_and_a_storm_does_not_hide_another_namespace() {
    let rig = Rig::new(receivers(&["slack"]));
    (0..25).for_each(|index| send_exit(&rig, &format!("shop/job-{index}")));
    sleep_secs(600).await;
    let all = messages(&rig).concat();
    assert!((0..25).all(|index| all.contains(&format!("`shop/job-{index}` *failed*"))), "{all}");

    (0..500).for_each(|index| send_exit(&rig, &format!("busy/job-{index}")));
    rig.send("quiet/report", 1, Stuck);
    sleep_secs(600).await;
    let last = messages(&rig).pop().unwrap();
    assert!(last.contains("`quiet/report` *is stuck*") && last.contains(" failed in `busy`: `Error`"), "{last}");
}

#[tokio::test(start_paused = true)]
async fn slack_gets_a_repeated_skip_once_an_hour() {
    let rig = Rig::new(receivers(&["slack"]));
    let skip = |run| Notification { to: Some(vec!["slack".into()]), ..rig.event("shop/report", run, Skipped) };
    for run in 1..=90 {
        assert_eq!(rig.submit(skip(run)), run != 1 && run != 61, "run {run}");
        sleep_secs(60).await;
    }
    assert!(!rig.submit(Notification { cause: Some("Calendar".into()), ..skip(91) }));
}

#[tokio::test(start_paused = true)]
async fn text_of_users_stays_text_in_slack_and_within_the_limits_everywhere() {
    let rig = Rig::new(with_termination_messages(&["slack", "cloudevents", "healthchecks"]));
    let markup = "``` <!channel> <https://example.com|click> &amp; `\n*x*\u{1b}é";
    for (run, text) in [markup.to_owned(), markup.repeat(2000), "\u{1}".repeat(9000)].into_iter().enumerate() {
        let event = rig.event(&format!("{}/{}{run}", "n".repeat(63), "j".repeat(252)), 1, Failed);
        let cause = Some(text.chars().take(200).collect());
        rig.submit(Notification { cause, message: Some(text.clone()), termination_message: Some(text), ..event });
        sleep_secs(30).await;
    }
    let messages = messages(&rig);
    assert!(messages[0].contains("''' &lt;!channel&gt; &lt;https://example.com|click&gt; &amp;amp; '\\n*x*\\u001b"));
    for text in &messages {
        // The cluster, name, cause, message and command in code spans, and one code block.
        assert_eq!(text.matches('`').count(), 5 * 2 + 6, "{text}");
        assert!(text.len() <= 2000 && !text.contains(['<', '>', '\u{1b}']), "{text}");
    }
    for (receiver, limit) in [("cloudevents", 64 * 1024), ("healthchecks", 10_000)] {
        assert_eq!(rig.accepted(receiver).iter().filter(|attempt| attempt.request.body.len() < limit).count(), 3);
    }
}

#[tokio::test(start_paused = true)]
async fn check_ins_report_problems_as_failures_and_deliberate_skips_as_success() {
    let rig = Rig::new(receivers(&["healthchecks"]));
    for kind in [Failed, Missed, Stuck, Recovered, Succeeded, Skipped] {
        rig.send("shop/report", 1, kind);
        sleep_secs(20).await;
    }
    // printf shop/report | sha256sum
    let slug = "/shop_report-1d7479ffb5cd35e0";
    let suffixes: Vec<String> = rig.attempts().into_iter().map(|attempt| attempt.request.suffix).collect();
    assert_eq!(suffixes, ["/fail", "/fail", "/fail", "", "", ""].map(|signal| format!("{slug}{signal}")));

    let long = |last: char| rig.event(&format!("{}/a.{last}", "n".repeat(63)), 1, Failed);
    let events = [long('a'), long('b'), Notification { flavor: Flavor::Volcano, ..long('a') }];
    let slugs: std::collections::BTreeSet<String> = events.iter().map(healthchecks::slug).collect();
    assert_eq!(slugs.iter().map(String::len).collect::<Vec<_>>(), [50; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_late_check_in_is_dropped_unless_it_changes_the_state() {
    let rig = Rig::new(receivers(&["healthchecks"]));
    rig.reply(|_| status(503));
    let from_the_last_leader = rig.event("shop/old", 1, Succeeded);
    rig.send("shop/a", 1, Succeeded);
    rig.send("shop/b", 2, Failed);
    rig.send("shop/c", 3, Recovered);
    sleep_secs(290).await;
    assert_eq!(rig.counts("healthchecks"), [0, 0, 3]);
    sleep_secs(20).await;
    rig.reply(|_| status(200));
    assert!(rig.submit(from_the_last_leader));
    sleep_secs(600).await;
    assert_eq!(rig.counts("healthchecks"), [2, 2, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_test_message_is_one_attempt_and_its_response_is_safe_to_print() {
    let mut value = receivers(&["slack", "alertmanager", "healthchecks", "cloudevents"]);
    value["heartbeat"] = json!({"urlFile": "/unused"});
    let rig = Rig::new(value);
    rig.reply(|_| Some(Ok(Response::new(500, "\u{1b}[2Jno"))));
    for receiver in ["slack", "alertmanager", "healthchecks", "cloudevents", "heartbeat"] {
        assert_eq!(
            rig.notifier.send_sample(receiver, &Sample::default(), start()).await,
            Ok(Response::new(500, "\\u001b[2Jno"))
        );
    }
    let suffixes: Vec<String> = rig.attempts().into_iter().map(|attempt| attempt.request.suffix).collect();
    assert_eq!(suffixes, ["", "/api/v2/alerts", "/cronjob-controller-test/log?create=1", "", ""]);
    rig.reply(|_| None);
    assert_eq!(rig.notifier.send_sample("slack", &Sample::default(), start()).await, Err(DeliveryError::Timeout));
    assert_eq!(
        rig.notifier.send_sample("x", &Sample::default(), start()).await,
        Err(DeliveryError::UnknownReceiver("x".into()))
    );
}

#[tokio::test(start_paused = true)]
async fn slack_drops_a_link_that_does_not_fit_and_keeps_the_others() {
    let mut value = receivers(&["slack"]);
    let link = |name: &str, length| json!({"name": name, "url": format!("https://h/{}?${{job}}", "x".repeat(length))});
    value["links"] = json!([link("first", 1), link("long", 1500), link("last", 2)]);
    let rig = Rig::new(value);
    rig.send("shop/report", 3, Failed);
    sleep_secs(1).await;
    rig.send("shop/report", 4, Recovered);
    sleep_secs(30).await;
    let messages = messages(&rig);
    assert!(messages[0].ends_with("`\n<https://h/x?report-3|first> · <https://h/xx?report-3|last>"), "{messages:?}");
    assert!(!messages[1].contains("https://"), "{messages:?}");
}
