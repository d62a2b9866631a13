//! Tests of when alerts are sent to Alertmanager, repeated and resolved, also across outages and failovers.

use super::*;

/// For each alert that was accepted: the second at which it was sent, and the seconds from then until its `endsAt`.
fn timeline(rig: &Rig) -> Vec<(i64, i64)> {
    let mut timeline = Vec::new();
    for attempt in rig.accepted("alertmanager") {
        for alert in attempt.json().as_array().unwrap() {
            let time = |field: &str| alert[field].as_str().unwrap().parse::<WallTime>().unwrap();
            assert!(time("startsAt") <= time("endsAt"), "{alert}");
            let at_s = attempt.at_ms / 1000;
            timeline.push((at_s, (time("endsAt") - start()).num_seconds() - at_s));
        }
    }
    timeline
}

#[tokio::test(start_paused = true)]
async fn an_alert_is_repeated_each_minute_and_its_resolution_for_five() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    for _ in 0..13 {
        rig.set_alert("shop/report", Some(Failed));
        sleep_secs(10).await;
    }
    rig.set_alert("shop/report", None);
    sleep_secs(600).await;
    let resolved = [130, 180, 240, 300, 360, 420].map(|at_s| (at_s, 130 - at_s));
    assert_eq!(timeline(&rig), [&[(0, 300), (60, 300), (120, 300)][..], &resolved].concat());
    assert_eq!(rig.counts("alertmanager"), [2, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_problem_that_ended_while_alertmanager_was_down_does_not_fire() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    rig.reply(|_| status(503));
    rig.set_alert("shop/report", Some(Stuck));
    sleep_secs(600).await;
    rig.set_alert("shop/report", None);
    sleep_secs(600).await;
    rig.reply(|_| status(200));
    sleep_secs(600).await;
    assert_eq!((timeline(&rig), rig.counts("alertmanager")), (vec![], [0; 3]));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_term_resolves_nothing_and_the_next_leader_can() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    rig.set_alert("shop/report", Some(Stuck));
    sleep_secs(10).await;
    rig.notifier.end_term();
    sleep_secs(190).await;
    rig.resolve_inherited("shop/report");
    sleep_secs(10).await;
    assert_eq!(timeline(&rig), [(0, 300), (200, 0)]);
    let attempts = rig.attempts();
    assert_eq!(attempts[0].json()[0]["labels"], attempts[1].json()[0]["labels"]);
}

#[tokio::test(start_paused = true)]
async fn unsubscribing_resolves_an_alert() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    rig.set_alert("shop/report", Some(Behind));
    sleep_secs(20).await;
    let event = rig.event("shop/report", 1, Behind);
    rig.notifier.set_alerts(
        &NotificationRoute::default(),
        &Alerts { firing: &[alert(event.clone())], ..Alerts::none((event.flavor, &event.cronjob)) },
    );
    sleep_secs(10).await;
    assert_eq!(timeline(&rig), [(0, 300), (20, 0)]);
    assert_eq!(rig.attempts()[0].text("/0/labels/alertname"), "CronJobBehind");
}

#[tokio::test(start_paused = true)]
async fn every_alert_reaches_an_alertmanager_that_needs_longer_than_a_minute_for_all() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    let mut attempts = 0;
    rig.reply(move |_| {
        attempts += 1;
        if attempts % 3 == 0 { None } else { status(200) }
    });
    (0..2000).for_each(|index| rig.set_alert(&format!("shop/job-{index}"), Some(Failed)));
    sleep_secs(240).await;
    assert_eq!(rig.counts("alertmanager")[..2], [2000, 0]);
}
