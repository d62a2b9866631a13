use super::*;

/// For each accepted alert: the second at which it was sent, and for how many more it fires.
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
async fn an_alert_is_repeated_each_minute_until_it_is_resolved() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    assert!(rig.send("shop/report", 1, Failed));
    for _ in 0..13 {
        rig.set_alert("shop/report", Some(Failed));
        pass(10).await;
    }
    rig.set_alert("shop/report", None);
    pass(600).await;
    assert_eq!(timeline(&rig), [(0, 300), (60, 300), (120, 300), (130, 0)]);
    assert_eq!(rig.counts("alertmanager"), [2, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_problem_that_ended_before_it_was_sent_still_fires_for_a_minute() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    rig.send("shop/report", 1, Failed);
    rig.send("shop/report", 2, Recovered);
    rig.set_alert("shop/report", None);
    pass(600).await;
    assert_eq!(timeline(&rig), [(0, 300), (60, 0)]);

    let rig = Rig::new(receivers(&["alertmanager"]));
    rig.reply(|_| status(503));
    rig.send("shop/report", 0, Recovered);
    rig.set_alert("shop/report", Some(Stuck));
    pass(600).await;
    rig.set_alert("shop/report", None);
    pass(600).await;
    rig.reply(|_| status(200));
    pass(600).await;
    let timeline = timeline(&rig);
    let (first, last) = (timeline[0], timeline[timeline.len() - 1]);
    assert!(first.1 == 300 && last.1 == 0 && (60..=120).contains(&(last.0 - first.0)), "{timeline:?}");
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_term_resolves_nothing_and_a_recovery_resolves_the_alert_of_the_last_leader() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    rig.set_alert("shop/report", Some(Stuck));
    pass(10).await;
    rig.notifier.end_term();
    pass(190).await;
    assert!(rig.send("shop/report", 2, Recovered));
    pass(600).await;
    assert_eq!(timeline(&rig), [(0, 300), (200, 0)]);
    let attempts = rig.attempts();
    assert_eq!(attempts[0].json()[0]["labels"], attempts[1].json()[0]["labels"]);
}

#[tokio::test(start_paused = true)]
async fn an_older_recovery_does_not_resolve_an_alert_but_unsubscribing_does() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    let recovery = rig.event("shop/report", 1, Recovered);
    pass(10).await;
    rig.set_alert("shop/report", Some(Failed));
    pass(10).await;
    rig.submit(recovery);
    pass(10).await;
    let problem = Arc::new(rig.event("shop/report", 1, Failed));
    rig.notifier.set_alert(&Route::default(), problem.flavor, &problem.cronjob, Some(Arc::clone(&problem)));
    pass(600).await;
    assert_eq!(timeline(&rig), [(10, 300), (30, 0)]);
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
    pass(240).await;
    assert_eq!(rig.counts("alertmanager")[..2], [2000, 0]);
}

#[tokio::test(start_paused = true)]
async fn ended_alerts_that_cannot_be_sent_are_bounded_in_number_and_age() {
    let rig = Rig::new(receivers(&["alertmanager"]));
    rig.reply(|_| Some(Ok(Response { retry_after: Some(Duration::from_secs(3600)), ..Response::new(503, "") })));
    (0..queue::CAPACITY + 5).for_each(|index| _ = rig.send(&format!("shop/job-{index}"), 1, Failed));
    assert_eq!(rig.counts("alertmanager"), [0, 5, queue::CAPACITY]);
    pass(27 * 3600).await;
    assert_eq!(rig.counts("alertmanager"), [0, queue::CAPACITY + 5, 0]);
}
