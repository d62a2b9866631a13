//! Tests that a receiver gets the current state after an outage, and not notifications that later ones have replaced.

use super::*;

/// The verb of each notification that Slack has accepted, such as `failed` or `is stuck`.
fn slack_verbs(rig: &Rig) -> Vec<String> {
    let mut words = Vec::new();
    for attempt in rig.accepted("slack") {
        let text = attempt.text("/text");
        let headings = text.lines().filter_map(|line| line.split_once("` *"));
        words.extend(headings.map(|(_, rest)| rest.split('*').next().unwrap().to_owned()));
    }
    words
}

/// The state that each accepted Healthchecks ping gave its check.
fn pings(rig: &Rig) -> Vec<&'static str> {
    let state = |attempt: &SentRequest| if attempt.request.suffix.ends_with("/fail") { "down" } else { "up" };
    rig.accepted("healthchecks").iter().map(state).collect()
}

#[tokio::test(start_paused = true)]
async fn after_an_outage_slack_and_healthchecks_get_the_current_state_and_cloudevents_gets_everything() {
    let table: [(&[NotificationKind], &[&str], &str); 4] = [
        (&[Failed, Recovered, Stuck], &["is stuck"], "down"),
        (&[Failed, Recovered, Failed, Recovered], &["recovered"], "up"),
        (&[Failed, Behind, Missed], &["is behind", "missed a run"], "down"),
        (&[Behind, Recovered, Succeeded], &["recovered"], "up"),
    ];
    for (kinds, verbs, check) in table {
        let rig = Rig::new(receivers(&["slack", "healthchecks", "cloudevents"]));
        rig.reply(|_| status(408));
        for (run, kind) in (1..).zip(kinds) {
            rig.send("shop/report", run, *kind);
            sleep_secs(400).await;
        }
        rig.reply(|_| status(200));
        sleep_secs(120).await;
        assert_eq!(slack_verbs(&rig), verbs);
        assert_eq!(pings(&rig), [check]);
        assert_eq!(rig.counts("slack")[1..], [0, 0]);
        assert_eq!(rig.accepted("cloudevents").len(), kinds.iter().filter(|kind| !kind.is_routine()).count());
    }
}

#[tokio::test(start_paused = true)]
async fn slack_gets_both_changes_of_a_short_incident_while_it_is_up() {
    let rig = Rig::new(receivers(&["slack"]));
    rig.send("shop/other", 1, Stuck);
    for kind in [Failed, Recovered] {
        sleep_secs(5).await;
        rig.send("shop/report", 1, kind);
    }
    sleep_secs(30).await;
    assert_eq!(slack_verbs(&rig), ["is stuck", "failed", "recovered"]);
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_of_the_other_api_replaces_nothing() {
    let rig = Rig::new(receivers(&["slack", "healthchecks"]));
    rig.reply(|_| status(503));
    rig.send("shop/report", 1, Failed);
    let same_name = rig.event("shop/report", 2, Recovered);
    rig.submit(Notification { flavor: Flavor::Volcano, uid: "other".into(), ..same_name });
    sleep_secs(400).await;
    rig.reply(|_| status(200));
    sleep_secs(120).await;
    assert_eq!(slack_verbs(&rig), ["failed", "recovered"]);
    assert_eq!(pings(&rig), ["down", "up"]);
}

#[tokio::test(start_paused = true)]
async fn a_check_gets_five_pings_a_minute_and_then_its_newest_state() {
    let rig = Rig::new(receivers(&["healthchecks"]));
    for run in 1..=9 {
        rig.send("shop/report", run, if run < 9 { Failed } else { Recovered });
        sleep_secs(1).await;
    }
    rig.send("shop/other", 1, Failed);
    sleep_secs(120).await;
    let seconds: Vec<_> = rig.attempts().iter().map(|attempt| attempt.at_ms / 1000).collect();
    assert_eq!(seconds, [0, 1, 2, 3, 4, 9, 60]);
    assert_eq!(pings(&rig).last(), Some(&"up"));
}

#[tokio::test(start_paused = true)]
async fn a_receiver_does_not_get_again_what_the_previous_leader_delivered() {
    let rig = Rig::new(receivers(&["slack", "cloudevents"]));
    rig.submit(Notification { settled: vec!["slack".into()], ..rig.event("shop/report", 1, Failed) });
    sleep_secs(30).await;
    assert_eq!((rig.accepted("slack").len(), rig.accepted("cloudevents").len()), (0, 1));
}
