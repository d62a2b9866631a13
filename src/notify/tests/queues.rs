//! Tests of the receivers' queues and workers: retries, fairness, overflow, failover, shutdown and the heartbeat.
//!
//! A notification is *settled* once each of its receivers has accepted it, or it was dropped for that receiver.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::notify::queue::CAPACITY;

fn ids(rig: &Rig) -> Vec<String> {
    rig.accepted("cloudevents").iter().map(|attempt| attempt.text("/id")).collect()
}

#[tokio::test(start_paused = true)]
async fn a_notification_settles_once_when_all_its_receivers_have_it() {
    let rig = Rig::new(receivers(&["cloudevents", "slack"]));
    rig.reply(|request| if request.receiver == "slack" { None } else { status(202) });
    assert!(!rig.send("shop/report", 1, Failed));
    assert!(!rig.send("shop/report", 1, Failed));
    sleep_secs(100).await;
    assert_eq!(rig.accepted("cloudevents").iter().map(|attempt| attempt.at_ms).collect::<Vec<_>>(), [0]);
    assert!(!rig.notifier.is_settled("shop/report/1/failed"));
    assert_eq!(rig.notifier.settled_receivers("shop/report/1/failed"), ["cloudevents".into()]);

    rig.reply(|_| status(200));
    sleep_secs(100).await;
    assert!(rig.notifier.is_settled("shop/report/1/failed") && rig.send("shop/report", 1, Failed));
    sleep_secs(100).await;
    assert_eq!((rig.callbacks(), rig.counts("slack"), rig.counts("cloudevents")), (2, [1, 0, 0], [1, 0, 0]));
}

#[tokio::test(start_paused = true)]
async fn a_notification_without_receivers_is_settled_at_once() {
    for value in [receivers(&["slack"]), json!({})] {
        let rig = Rig::new(value);
        assert!(rig.send("shop/report", 1, Succeeded));
        sleep_secs(60).await;
        assert_eq!((rig.attempts().len(), rig.callbacks()), (0, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn failures_are_retried_for_a_day() {
    let reset = Some(Err(DeliveryError::Connection("reset".into())));
    for reply in [302, 401, 404, 408, 409, 429, 500, 503].map(status).into_iter().chain([reset, None]) {
        let rig = Rig::new(receivers(&["cloudevents"]));
        rig.reply(move |_| reply.clone());
        rig.send("shop/report", 1, Failed);
        sleep_secs(24 * 3600).await;
        assert_eq!(rig.counts("cloudevents"), [0, 0, 1]);
        assert!((1200..2000).contains(&rig.errors("cloudevents")), "{}", rig.errors("cloudevents"));
        sleep_secs(2 * 3600).await;
        assert_eq!((rig.counts("cloudevents"), rig.callbacks()), ([0, 1, 0], 1));
    }
}

#[tokio::test(start_paused = true)]
async fn retry_after_pauses_the_whole_receiver_for_at_most_an_hour() {
    for (asked, expected_ms) in [(Duration::from_secs(90), 90_000), (Duration::MAX, 3_600_000)] {
        let rig = Rig::new(receivers(&["cloudevents"]));
        rig.reply(move |_| Some(Ok(Response { retry_after: Some(asked), ..Response::new(429, "") })));
        rig.send("shop/a", 1, Failed);
        sleep_secs(1).await;
        rig.reply(|_| status(200));
        rig.send("shop/b", 1, Failed);
        sleep_secs(4000).await;
        assert_eq!(
            rig.attempts().iter().map(|attempt| attempt.at_ms).collect::<Vec<_>>(),
            [0, expected_ms, expected_ms]
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_burst_is_not_dropped_and_does_not_hold_up_another_namespace() {
    let rig = Rig::new(receivers(&["cloudevents"]));
    for index in 0..10_000 {
        rig.send(&format!("busy/job-{index}"), 1, Failed);
    }
    rig.send("quiet/report", 1, Failed);
    sleep_secs(1).await;
    assert_eq!(rig.attempts()[1].text("/subject"), "quiet/report");
    assert_eq!((rig.counts("cloudevents"), rig.callbacks()), ([10_001, 0, 0], 10_001));
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_drops_the_oldest_of_the_cronjob_that_fills_it() {
    let rig = Rig::new(receivers(&["cloudevents"]));
    rig.reply(|_| None);
    rig.send("busy/quiet", 1, Failed);
    for run in 1..=CAPACITY as u32 {
        rig.send("busy/noisy", run, Failed);
    }
    assert!(!rig.send("quiet/report", 1, Failed));
    assert_eq!((rig.counts("cloudevents"), rig.callbacks()), ([0, 2, CAPACITY], 2));
    let settled = ["busy/noisy/1", "busy/noisy/2", "busy/noisy/3", "busy/quiet/1"];
    assert_eq!(settled.map(|run| rig.notifier.is_settled(&format!("{run}/failed"))), [true, true, false, false]);
}

#[tokio::test(start_paused = true)]
async fn a_notification_that_always_fails_holds_up_only_its_own_cronjob() {
    let rig = Rig::new(receivers(&["cloudevents"]));
    rig.reply(|request| status(if request.body.contains("shop/bad/1/") { 500 } else { 200 }));
    rig.send("shop/bad", 1, Failed);
    rig.send("shop/bad", 2, Recovered);
    sleep_secs(600).await;
    for index in 0..100 {
        rig.send(&format!("shop/good-{index}"), 1, Failed);
        sleep_secs(2).await;
        assert_eq!(rig.counts("cloudevents"), [index + 1, 0, 2]);
    }
    assert!(rig.errors("cloudevents") < 25, "{} attempts", rig.errors("cloudevents"));
}

#[tokio::test(start_paused = true)]
async fn random_faults_lose_and_reorder_nothing_and_a_seed_repeats_them() {
    let mut histories = Vec::new();
    for _ in 0..2 {
        let rig = Rig::new(receivers(&["cloudevents"]));
        let mut random = StdRng::seed_from_u64(1);
        rig.reply(move |_| {
            [status(200), status(200), status(429), status(502), None][random.random_range(0..5)].clone()
        });
        let cronjobs: Vec<String> = (0..12).map(|index| format!("team-{}/job-{index}", index % 3)).collect();
        for run in 1..=30 {
            cronjobs.iter().for_each(|cronjob| _ = rig.send(cronjob, run, Failed));
            sleep_secs(30).await;
        }
        sleep_secs(3600).await;
        let ids = ids(&rig);
        for cronjob in &cronjobs {
            let received = ids.iter().filter(|id| id.starts_with(&format!("{cronjob}/"))).cloned();
            assert!(received.eq((1..=30).map(|run| format!("{cronjob}/{run}/failed"))), "{cronjob}: {ids:?}");
        }
        histories.push(rig.attempts());
    }
    assert!(histories[0] == histories[1]);
}

#[tokio::test(start_paused = true)]
async fn the_next_leadership_term_can_send_what_the_previous_one_discarded() {
    let rig = Rig::new(receivers(&["cloudevents", "slack"]));
    rig.reply(|_| None);
    rig.send("shop/report", 1, Missed);
    sleep_secs(1).await;
    rig.notifier.end_term();
    rig.reply(|_| status(200));
    sleep_secs(600).await;
    assert_eq!((rig.counts("slack"), rig.counts("cloudevents"), rig.callbacks()), ([0; 3], [0; 3], 0));
    assert!(!rig.send("shop/report", 1, Missed));
    sleep_secs(1).await;
    assert_eq!((rig.counts("slack"), rig.counts("cloudevents"), rig.callbacks()), ([1, 0, 0], [1, 0, 0], 2));
}

#[tokio::test(start_paused = true)]
async fn shutdown_flushes_and_does_not_wait_for_a_hanging_receiver() {
    let mut rig = Rig::new(receivers(&["cloudevents", "slack"]));
    rig.reply(|request| if request.receiver == "slack" { status(200) } else { None });
    rig.send("shop/a", 1, Failed);
    sleep_secs(3).await;
    rig.send("shop/b", 1, Failed);
    rig.stop.cancel();
    (&mut rig.task).await.unwrap();
    assert_eq!((rig.counts("slack"), (rig.clock.wall() - start()).num_seconds()), ([2, 0, 0], 5));
}

#[tokio::test(start_paused = true)]
async fn the_heartbeat_url_is_pinged_at_most_once_a_minute_and_only_after_a_beat() {
    let rig = Rig::new(json!({"heartbeat": {"urlFile": "/unused"}}));
    sleep_secs(100).await;
    for beat in 0..15 {
        rig.reply(move |_| status(if beat == 6 { 500 } else { 200 }));
        rig.notifier.beat();
        sleep_secs(10).await;
    }
    sleep_secs(600).await;
    rig.notifier.beat();
    rig.notifier.end_term();
    sleep_secs(600).await;
    assert_eq!(rig.attempts().iter().map(|attempt| attempt.at_ms / 1000).collect::<Vec<_>>(), [100, 160, 220]);
    assert_eq!(rig.accepted(HEARTBEAT).len(), 2);
    assert_eq!(rig.metric(r#"cron_heartbeats_total{result="failed"}"#), 1);
}
