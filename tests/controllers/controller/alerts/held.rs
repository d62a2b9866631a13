//! An alert that waits for the API server is sent in the end, or a notice says that it is held.

use std::collections::BTreeSet;

use cronjob_controller::cluster::RateLimit;
use cronjob_controller::sandbox::faults::Action;

use super::*;
use crate::controller::replicas::Replicas;

fn delay(verb: Verb, seconds: u64) -> Fault {
    Fault::new(Action::Delay(Duration::from_secs(seconds))).on(verb)
}

/// It is behind from 08:00:10 on.
fn never_done() -> Value {
    annotated(BATCH.cronjob(MINUTELY, "9000s", json!({})), "succeed-within", "10s")
}

impl Scene {
    /// `count` adopted copies of `cronjob`. The controller has not started.
    async fn with_copies(count: usize, mut cronjob: Value) -> Self {
        let scene = Self::idle(Mode::Adopted, BATCH, cronjob.clone()).await;
        for number in 1..count {
            cronjob["metadata"]["name"] = format!("c{number}").into();
            scene.world.create(&cronjob).await;
        }
        scene.world.run_jobs_with_pods();
        scene
    }

    /// Returns once the alert of `c` has been held for five minutes.
    async fn with_held_alert(cronjob: Value, config: Value) -> Self {
        let mut scene = Self::with_copies(1, cronjob).await;
        scene.restart(config).await;
        scene.world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get));
        scene.until("08:05:10").await;
        scene
    }

    /// How many CronJobs the events name.
    fn announced(&self) -> usize {
        let events = self.bodies("cloudevents");
        BTreeSet::from_iter(events.iter().filter_map(|event| event["data"]["cronJob"].as_str())).len()
    }

    /// `held` or `resumed`, for each notice.
    fn hold_notices(&self) -> Vec<String> {
        let events = self.bodies("cloudevents");
        let types = events.iter().map(|event| event["type"].as_str().unwrap());
        types.filter_map(|name| name.strip_prefix("dev.cronjob-controller.alerts.")).map(str::to_owned).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn new_jobs_do_not_restart_a_slow_confirmation() {
    for (count, read_s) in [(50, 2), (1, 31)] {
        let mut scene = Scene::with_copies(count, never_done()).await;
        scene.restart(config(&TYPES)).await;
        scene.world.sandbox.faults().install(delay(Verb::Get, read_s));
        scene.until("08:02:40").await;
        assert_eq!(scene.announced(), count);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_pause_after_a_failed_confirmation_counts_from_its_response() {
    let mut scene = Scene::with_copies(1, never_done()).await;
    scene.restart(config(&TYPES)).await;
    for fault in [delay(Verb::Get, 30), Fault::refuse(500, None).on(Verb::Get)] {
        scene.world.sandbox.faults().install(fault.times(1));
    }
    for (time, announced) in [("08:00:55", 0), ("08:01:15", 1)] {
        scene.until(time).await;
        assert_eq!(scene.announced(), announced, "{time}");
    }
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_dead_webhook_on_jobs_causes_the_alerts_or_the_notice() {
    for timeout_s in [10, 30] {
        let mut scene = Scene::with_copies(24, BATCH.cronjob(DAILY, "1s", json!({}))).await;
        scene.restart(config(&TYPES)).await;
        for fault in [delay(Verb::Create, timeout_s), Fault::refuse(500, None).on(Verb::Create)] {
            scene.world.sandbox.faults().install(fault.resource("batch", "jobs"));
        }
        if timeout_s == 10 {
            scene.until("08:04:00").await;
            assert_eq!(scene.announced(), 24);
        } else {
            scene.until("08:05:30").await;
            assert_eq!(scene.hold_notices(), ["held"]);
        }
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_reads_cause_the_notice_and_no_unconfirmed_alert() {
    let mut cronjob = failing(BATCH, MINUTELY);
    cronjob["spec"]["startingDeadlineSeconds"] = 15.into();
    let mut scene = Scene::idle(Mode::Observed, BATCH, cronjob).await;
    scene.world.run_jobs_with_pods();
    scene.restart(config(&TYPES)).await;
    scene.world.sandbox.faults().install(Fault::refuse(429, Some(1)).on(Verb::Get));
    scene.until("08:00:30").await;
    scene.world.start_built_in();
    scene.until("08:05:30").await;
    assert_eq!((scene.hold_notices(), scene.announced()), (vec!["held".to_owned()], 0));
    assert_eq!((scene.alerts(), scene.pings()), (vec!["CronJobAlertsHeld".to_owned()], vec![]));
    scene.assert_told("the API server has not confirmed");
    scene.assert_told("`default/c`");

    scene.world.sandbox.heal();
    scene.until("08:10:00").await;
    assert!(scene.events().contains(&"08:06 failed".to_owned()), "{:?}", scene.events());
    assert_eq!(scene.hold_notices(), ["held"]);
    scene.until("08:11:30").await;
    assert_eq!(scene.hold_notices(), ["held", "resumed"]);
    assert_eq!(scene.alerts(), ["CronJobUnhealthy"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn runs_that_a_low_rate_limit_costs_cause_their_alerts_or_the_notice() {
    let spec = json!({"concurrencyPolicy": "Forbid", "startingDeadlineSeconds": 20});
    let mut scene = Scene::with_copies(30, BATCH.cronjob(MINUTELY, "2s", spec)).await;
    scene.world.client_options.rate = Some(RateLimit { qps: 1.0, burst: 5 });
    scene.restart(config(&TYPES)).await;
    scene.until("08:00:50").await;
    let mut lost = scene.world.list(BATCH.cronjobs()).await;
    for job in scene.world.list(BATCH.jobs()).await {
        lost.retain(|cronjob| cronjob["metadata"]["uid"] != job["metadata"]["ownerReferences"][0]["uid"]);
    }
    assert!(!lost.is_empty());
    scene.until("08:05:30").await;
    for event in scene.bodies("cloudevents") {
        lost.retain(|cronjob| cronjob["metadata"]["uid"] != event["data"]["uid"]);
    }
    assert!(lost.is_empty() || scene.hold_notices() == ["held"], "{} are not announced", lost.len());
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_receiver_of_another_namespace_hears_only_of_its_own_cronjobs() {
    let mut config = config(&TYPES);
    config["receivers"][0]["namespaces"] = json!(["shop"]);
    let scene = Scene::with_held_alert(never_done(), config).await;
    assert_eq!((scene.hold_notices().len(), scene.requests("slack").len()), (1, 0));

    let mut own = never_done();
    own["metadata"]["namespace"] = "shop".into();
    scene.world.create(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})).await;
    scene.world.create(&own).await;
    scene.until("08:11:00").await;
    let notice = &scene.requests("slack")[0].body;
    assert!(notice.contains("shop/c") && !notice.contains("default/c"), "{notice}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_that_is_deleted_or_has_no_receiver_holds_no_alert() {
    for is_deleted in [true, false] {
        let scene = Scene::with_held_alert(never_done(), config(&TYPES)).await;
        if is_deleted {
            scene.world.delete(BATCH.cronjobs(), "default", "c").await;
        } else {
            BATCH.annotate(&scene.world, json!({"cronjob-controller.dev/notify": "none"})).await;
        }
        scene.until("08:11:00").await;
        assert_eq!(scene.hold_notices(), ["held", "resumed"]);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_ignored_cronjob_causes_no_notice() {
    let mut scene = Scene::with_copies(1, never_done()).await;
    scene.world.options.scope = CronJobScope::Marked;
    scene.restart(config(&TYPES)).await;
    scene.until("08:10:00").await;
    assert_eq!(scene.hold_notices(), NOTHING);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_loses_its_lease_sends_neither_a_reminder_nor_the_all_clear() {
    let (mut replicas, accepted) = (Replicas::new(&today("07:59:00")).await, Arc::new(Accepted::default()));
    replicas.world.create(&never_done()).await;
    let (config, receiver) = (serde_json::from_value(config(&["slack"])).unwrap(), accepted.clone());
    let transport = status_transport(move |request| Some(receiver.respond(request)));
    replicas.world.options.notifier = Notifier::with_transport(&config, replicas.world.clock.clone(), 1, transport);
    let replica = replicas.start();
    replicas.pass_until(&today("08:00:05")).await;
    let faults = replicas.world.sandbox.faults();
    faults.install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "cronjobs"));
    replicas.pass_until(&today("08:05:00")).await;
    faults.install(Fault::refuse(500, None).resource("coordination.k8s.io", "leases"));
    replicas.pass_until(&today("09:10:00")).await;
    let requests = accepted.requests.lock().unwrap().clone();
    assert!(matches!(&requests[..], [notice] if notice.body.contains("are held")), "{requests:?}");
    replica.stop().await;
}
