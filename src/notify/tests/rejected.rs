//! What a receiver is sent after it has rejected messages.

use super::*;

fn rejecting(code: u16) -> Rig {
    let rig = Rig::new(receivers(&["slack"]));
    rig.reply(move |_| status(code));
    rig
}

fn posts(rig: &Rig) -> String {
    Vec::from_iter(rig.attempts().iter().filter(|it| it.accepted).map(|it| it.text("/text"))).join("\n")
}

#[tokio::test(start_paused = true)]
async fn an_open_incident_is_tried_slowly_and_announced_once_even_after_days() {
    let responses =
        [(302, ""), (400, "invalid_token"), (400, ""), (401, ""), (403, ""), (404, ""), (405, ""), (410, "")];
    for (code, body) in responses {
        let rig = rejecting(code);
        rig.reply(move |_| Some(Ok(Response::new(code, body))));
        rig.send("shop/report", 1, Failed);
        sleep_secs(3 * 24 * 3600).await;
        assert!((900..1200).contains(&rig.attempts().len()), "{}", rig.attempts().len());
        assert_eq!((rig.counts("slack"), rig.callbacks()), ([0, 0, 1], 0));

        rig.reply(|_| status(200));
        sleep_secs(3600).await;
        assert_eq!(posts(&rig).matches("`shop/report` *failed*").count(), 1);
        assert_eq!((rig.counts("slack"), rig.callbacks()), ([1, 0, 0], 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_is_dropped_if_the_response_blames_it() {
    for (receiver, code, body) in [
        ("slack", 400, "invalid_payload"),
        ("slack", 413, ""),
        ("cloudevents", 400, ""),
        ("cloudevents", 422, ""),
        ("healthchecks", 404, "not found"),
        ("healthchecks", 200, "OK (not found)"),
    ] {
        let rig = Rig::new(receivers(&[receiver]));
        rig.reply(move |_| Some(Ok(Response::new(code, body))));
        rig.send("shop/report", 1, Failed);
        sleep_secs(600).await;
        assert_eq!((rig.attempts().len(), rig.counts(receiver)), (1, [0, 1, 0]), "{receiver} {code}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_other_receivers_get_what_they_have_rejected_once_they_work_again() {
    for (receiver, expected) in [("cloudevents", 1000), ("healthchecks", 500)] {
        for code in [302, 401, 410] {
            let rig = Rig::new(receivers(&[receiver]));
            rig.reply(move |_| status(code));
            for (run, number) in (1..=2).flat_map(|run| (0..500).map(move |number| (run, number))) {
                rig.send(&format!("shop/report-{number}"), run, Failed);
            }
            sleep_secs(100).await;
            assert!(rig.attempts().len() < 1200, "{receiver} {code}: {} requests", rig.attempts().len());
            rig.reply(|_| status(200));
            sleep_secs(120).await;
            assert_eq!(rig.counts(receiver), [expected, 0, 0], "{receiver} {code}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_event_that_a_firewall_forbids_holds_up_no_later_alert_of_its_cronjob() {
    for code in [403, 406, 418, 451] {
        let rig = Rig::new(receivers(&["cloudevents"]));
        rig.reply(move |request| status(if request.body.contains("report-1") { code } else { 200 }));
        rig.send("shop/report", 1, Failed);
        sleep_secs(600).await;
        assert_eq!(rig.counts("cloudevents"), [0, 0, 1], "{code}");
        rig.send("shop/report", 2, Recovered);
        sleep_secs(65).await;
        assert_eq!(rig.counts("cloudevents"), [1, 1, 0], "{code}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_present_state_is_announced() {
    let rig = Rig::new(receivers(&["slack"]));
    rig.send("shop/known", 1, Failed);
    sleep_secs(60).await;
    rig.reply(|_| status(404));
    let backlog = [
        ("shop/known", Failed),
        ("shop/known", Recovered),
        ("shop/over", Failed),
        ("shop/over", Recovered),
        ("shop/open", Missed),
        ("shop/open", Behind),
        ("shop/open", Failed),
    ];
    for (run, (cronjob, kind)) in (2..).zip(backlog) {
        rig.send(cronjob, run, kind);
        sleep_secs(45).await;
    }
    rig.reply(|_| status(200));
    sleep_secs(600).await;
    let posts = posts(&rig);
    for told in ["`shop/known` *recovered*", "`shop/open` *is behind*", "`shop/open` *failed*"] {
        assert_eq!(posts.matches(told).count(), 1, "{told}: {posts}");
    }
    assert!(!posts.contains("shop/over") && !posts.contains("missed"), "{posts}");
    assert_eq!((rig.counts("slack"), rig.callbacks()), ([4, 0, 0], 8));
}

#[tokio::test(start_paused = true)]
async fn a_message_that_is_always_rejected_holds_up_no_other() {
    let rig = Rig::new(receivers(&["slack"]));
    rig.reply(|request| status(if request.body.contains("a/blocked") { 403 } else { 200 }));
    for cronjob in ["a/blocked", "b/one", "c/two", "d/three"] {
        rig.submit(Notification { cause: Some(cronjob.to_owned()), ..rig.event(cronjob, 1, Failed) });
    }
    sleep_secs(1800).await;
    assert_eq!(rig.counts("slack"), [3, 0, 1]);

    rig.send("e/later", 1, Failed);
    sleep_secs(21).await;
    assert!(posts(&rig).contains("e/later"));
}

#[tokio::test(start_paused = true)]
async fn a_new_url_is_tried_at_once() {
    let rig = rejecting(404);
    rig.send("shop/one", 1, Failed);
    rig.send("shop/two", 1, Stuck);
    sleep_secs(3600).await;
    // Go to 30 seconds after the next retry, so that none is due for long.
    let last_s = rig.attempts().last().unwrap().at_ms as u64 / 1000;
    sleep_secs((last_s + 240 + 30).saturating_sub(3600)).await;
    rig.reply(|_| status(200));
    rig.fake.url.fetch_add(1, Ordering::Relaxed);
    sleep_secs(6).await;
    assert_eq!(rig.counts("slack"), [2, 0, 0]);
}
