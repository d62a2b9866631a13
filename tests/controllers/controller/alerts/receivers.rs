//! Receivers that come later, labels for routing, and upgrades.

use super::*;
use crate::controller::apis::HISTORY;
use crate::controller::causes::{create_pod, no_image};

#[tokio::test(start_paused = true)]
async fn an_open_incident_reaches_each_receiver_that_is_added_later() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::new(mode, api, failing(api, DAILY)).await;
        for (time, types) in [("07:59:40", &[][..]), ("08:10:00", &TYPES[..1]), ("08:20:00", &TYPES)] {
            scene.until(time).await;
            scene.restart(config(types)).await;
        }
        scene.expect("08:21:00", "Failing").await;
        assert_eq!((scene.chat(), scene.events()), (vec!["failed".into()], vec!["08:00 failed".into()]));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_resolves_an_alert_whose_problem_ended_during_the_failover() {
    for mode in MODES {
        let mut scene = Scene::new(mode, BATCH, failing(BATCH, DAILY)).await;
        scene.expect("08:01:00", "Failing").await;
        scene.world.kill().await;
        scene.run_by_hand("repair", "complete").await;
        scene.until("08:01:20").await;
        scene.restart(config(&TYPES)).await;
        scene.expect("08:01:25", "Healthy").await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn chosen_labels_reach_alertmanager_and_cloudevents_and_a_changed_one_makes_another_alert() {
    let mut cronjob = failing(BATCH, DAILY);
    cronjob["metadata"]["labels"] = json!({"example.com/team": "shop", "example.com/severity": "page", "other": "x"});
    let mut scene = Scene::new(Mode::Observed, BATCH, cronjob).await;
    let mut config = config(&TYPES);
    config["labels"] = json!({"team": "example.com/team", "severity": "example.com/severity", "tier": "tier"});
    scene.restart(config).await;
    scene.expect("08:01:00", "Failing").await;
    assert_eq!(scene.bodies("cloudevents")[0]["data"]["labels"], json!({"team": "shop", "severity": "page"}));
    let mut labels = json!({"alertname": "CronJobUnhealthy", "api_version": "batch/v1", "namespace": "default",
        "cronjob": "c", "severity": "page", "team": "shop"});
    let firing = || Vec::from_iter(scene.firing().into_iter().map(|mut alert| alert["labels"].take()));
    assert_eq!(firing(), [labels.clone()]);

    let edit = json!({"metadata": {"labels": {"example.com/team": "billing", "example.com/severity": null}}});
    BATCH.patch(&scene.world, edit).await;
    (labels["team"], labels["severity"]) = ("billing".into(), "warning".into());
    assert_eq!((firing(), scene.chat().len()), (vec![labels], 1));
    scene.world.delete(BATCH.cronjobs(), "default", "c").await;
    scene.until("08:01:10").await;
    assert_eq!(scene.alerts(), NOTHING);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_from_0_3_neither_repeats_nor_loses_an_alarm() {
    let [failed, unsent, stuck] = [
        include_str!("../../../fixtures/histories/0.3.0-failed.json"),
        include_str!("../../../fixtures/histories/0.3.0-unsent.json"),
        include_str!("../../../fixtures/histories/0.3.0-stuck.json"),
    ];
    for (mode, text, sent) in [(Mode::Observed, failed, 0), (Mode::Adopted, unsent, 1), (Mode::Adopted, stuck, 0)] {
        let mut scene = Scene::idle(mode, BATCH, failing(BATCH, DAILY)).await;
        let built_in = scene.world.start_built_in();
        scene.until("08:00:02").await;
        if text == stuck {
            create_pod(&scene.world, BATCH, "Pending", no_image()).await;
        } else {
            scene.world.run_jobs();
        }
        scene.until("08:01:00").await;
        built_in.cancel();
        let mut old: Value = text.parse().unwrap();
        old["uid"] = scene.world.sandbox.get(BATCH.cronjobs(), "default", "c").unwrap()["metadata"]["uid"].take();
        BATCH.annotate(&scene.world, json!({HISTORY: old.to_string()})).await;
        scene.restart(config(&TYPES)).await;
        scene.until("10:30:00").await;
        assert_eq!(scene.alerts(), ["CronJobUnhealthy"]);
        assert_eq!([scene.chat().len(), scene.events().len(), scene.pings().len()], [sent; 3], "{text}");
        let new = BATCH.history(&scene.world);
        for field in ["runs", "causes", "lastFailure", "failures", "observed", "stuck"] {
            assert_eq!(new[field], old[field], "{field}");
        }

        if text == stuck {
            scene.world.finish("default", &crate::controller::world::run_of("c", &today("08:00:00")), "Complete").await;
        } else {
            scene.run_by_hand("repair", "complete").await;
        }
        scene.expect("10:31:00", "Healthy").await;
        assert_eq!(scene.chat()[sent..], ["recovered"]);
        // An observer's write waits for the built-in controller, which has stopped.
        assert!(mode == Mode::Observed || BATCH.history(&scene.world)["alarm"].is_null(), "{text}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_resent_event_keeps_its_id_and_its_time() {
    let cronjob = BATCH.cronjob("0,1 8 * * *", "1h", json!({"concurrencyPolicy": "Forbid"}));
    let mut scene = Scene::idle(Mode::Adopted, BATCH, cronjob).await;
    let (events, clock) = (config(&["cloudevents"]), scene.world.clock.clone());
    let (typed, accepted) = (serde_json::from_value(events.clone()).unwrap(), scene.accepted.clone());
    // The receiver accepts the request, but its response never arrives.
    let lost = status_transport(move |request| {
        accepted.respond(request);
        None
    });
    scene.world.options.notifier = Notifier::with_transport(&typed, clock, 1, lost);
    scene.world.run_jobs();
    scene.world.start();
    scene.until("08:02:05").await;
    scene.restart(events).await;
    scene.until("08:03:00").await;
    let sent = Vec::from_iter(scene.bodies("cloudevents").iter().map(|it| [it["id"].clone(), it["time"].clone()]));
    assert_eq!((sent.len(), &sent[0]), (2, &sent[1]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn after_a_restart_an_announcement_waits_for_the_pods_and_a_run_does_not() {
    use cronjob_controller::sandbox::faults::Action;

    use crate::controller::causes::{create_pod, oom_killed};

    for (mode, delay_s, cause) in
        [(Mode::Adopted, 5, "OOMKilled"), (Mode::Observed, 5, "OOMKilled"), (Mode::Adopted, 25, "JobFailed")]
    {
        let mut scene = Scene::without_jobs(mode, BATCH, BATCH.cronjob(MINUTELY, "5s", json!({}))).await;
        scene.until("08:00:05").await;
        scene.world.kill().await;
        create_pod(&scene.world, BATCH, "Failed", oom_killed()).await;
        scene.world.finish("default", &crate::controller::world::run_of("c", &today("08:00:00")), "Failed").await;
        scene.until("08:00:59").await;
        let slow = Fault::new(Action::Delay(std::time::Duration::from_secs(delay_s)));
        scene.world.sandbox.faults().install(slow.on(Verb::Watch).resource("", "pods"));
        scene.restart(config(&TYPES)).await;
        scene.until("08:01:01").await;
        assert_eq!(scene.world.created("batch"), 2);
        scene.until("08:01:18").await;
        let causes = Vec::from_iter(scene.bodies("cloudevents").iter().map(|it| it["data"]["cause"].clone()));
        assert_eq!(
            (causes, scene.chat()),
            (vec![json!(cause.replace("Job", ""))], vec!["failed".to_owned()]),
            "{mode:?}"
        );
        let series = format!(r#"cron_run_failures_total{{controller="kubernetes-cronjob",cause="{cause}"}}"#);
        assert_eq!(scene.world.metric(&series), 1.0);
        scene.end().await;
    }
}
