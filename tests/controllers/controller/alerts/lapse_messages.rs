//! What Slack is told of lapses: when they begin, when they are repaired, and when the observer stops.

use super::evidence::with_evidence;
use super::lapses::adopted;
use super::*;
use crate::controller::replicas::Replicas;

const RELEASE: &str = "kubectl cron release --without-policies --hand-back-jobs";

/// An adopted CronJob that is not due during the test.
fn idle(api: Api, name: &str) -> Value {
    let mut cronjob = adopted(api.cronjob("0 23 * * *", "5s", json!({})));
    cronjob["metadata"]["name"] = name.into();
    cronjob
}

impl Scene {
    fn posts(&self, receiver: &str) -> Vec<String> {
        self.bodies(receiver).iter().map(|body| body["text"].as_str().unwrap().to_owned()).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_is_one_entry_with_its_own_start_and_a_command_for_that_receivers_cronjobs() {
    let payout = annotated(adopted(BATCH.cronjob(DAILY, "1h", json!({}))), "keep-output", "true");
    let mut scene = Scene::idle(Mode::Adopted, BATCH, payout).await;
    for cronjob in ["a", "b", "d", "e"].map(|name| idle(BATCH, name)) {
        scene.world.create(&cronjob).await;
    }
    scene.world.create(&idle(APIS[1], "v")).await;
    scene.world.create(&annotated(idle(BATCH, "theirs"), "notify", "other")).await;
    let mut config = with_evidence();
    config["receivers"].as_array_mut().unwrap().push(json!({"name": "other", "type": "slack", "urlFile": "unused"}));
    scene.world.options.scope = CronJobScope::Marked;
    scene.restart(config.clone()).await;
    scene.fail_with("08:00:05", "KeyError: iban").await;

    scene.until("08:10:00").await;
    scene.world.options.scope = CronJobScope::None;
    scene.restart(config).await;
    scene.until("08:30:00").await;
    let [failure, lapse] = <[String; 2]>::try_from(scene.posts("slack")).unwrap();
    assert!(failure.contains("KeyError") && !lapse.contains("KeyError"), "{failure}\n{lapse}");
    let start = today("08:10:00");
    assert!(lapse.starts_with(&format!("*6 CronJobs are stuck*: `OnlyObserved` (since {start})")), "{lapse}");
    let command = format!("Next: `{RELEASE} a b c d e -n default; {RELEASE} v -n default --api volcano`");
    assert!(lapse.ends_with(&command), "{lapse}");

    let [theirs] = <[String; 1]>::try_from(scene.posts("other")).unwrap();
    assert!(theirs.contains(&format!("Since {start}.")) && theirs.contains("jobs theirs -n default`"), "{theirs}");
    assert!(!json!(scene.firing()).to_string().contains("KeyError"));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_repair_of_a_lapse_says_at_once_that_it_cost_a_run() {
    for is_released in [false, true] {
        let nightly = adopted(BATCH.cronjob("2 8 * * *", "5s", json!({})));
        let mut scene = Scene::managed(BATCH, annotated(nightly, "starting-deadline-seconds", "30")).await;
        scene.world.options.observe = Observe::All;
        scene.switch_to("08:00:30", CronJobScope::None).await;
        if is_released {
            scene.until("08:05:00").await;
            scene.mark("false", json!(30)).await;
            scene.world.start_built_in();
        } else {
            scene.switch_to("08:05:00", CronJobScope::Marked).await;
        }
        for time in ["08:05:30", "10:00:00"] {
            scene.expect(time, "Missed").await;
            assert_eq!(scene.chat(), ["is stuck", "missed a run"], "released: {is_released}");
        }
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_starts_late_after_the_repair_is_not_called_missed() {
    let mut scene = Scene::managed(BATCH, adopted(BATCH.cronjob("2 8 * * *", "5s", json!({})))).await;
    scene.world.options.observe = Observe::All;
    scene.switch_to("08:00:30", CronJobScope::None).await;
    scene.until("08:05:00").await;
    scene.mark("false", Value::Null).await;
    scene.until("08:05:30").await;
    scene.world.start_built_in();
    scene.expect("08:07:00", "Healthy").await;
    assert_eq!(scene.chat(), ["is stuck", "recovered"]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_observer_that_is_uninstalled_announces_each_lapse_once() {
    for stopped_at in ["08:01:00", "08:02:31", "08:05:00"] {
        let mut scene = Scene::managed(BATCH, idle(BATCH, "c")).await;
        let mut suspended = idle(BATCH, "suspended");
        suspended["spec"]["suspend"] = true.into();
        for cronjob in [idle(BATCH, "d"), suspended] {
            scene.world.create(&cronjob).await;
        }
        scene.switch_to("08:00:30", CronJobScope::None).await;
        scene.until(stopped_at).await;
        // Helm deletes the roles together with the Deployment. The observer may need no further request.
        scene.world.fault_guard.tolerated = 1;
        scene.world.sandbox.faults().install(Fault::refuse(403, None));
        scene.world.stop().await;

        let [post] = <[String; 1]>::try_from(scene.posts("slack")).expect(stopped_at);
        assert!(post.starts_with("*2 CronJobs are stuck*") && post.ends_with("jobs c d -n default`"), "{post}");
        assert_eq!((scene.events().len(), scene.alerts().len(), scene.pings()), (2, 2, vec!["down"; 2]));
        scene.world.sandbox.heal();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_observer_leaves_its_pending_lapses_to_a_successor() {
    let (mut replicas, accepted) = (Replicas::new(&today("08:00:00")).await, Arc::new(Accepted::default()));
    replicas.world.create(&idle(BATCH, "c")).await;
    replicas.world.options.scope = CronJobScope::None;
    let mut observers = Vec::new();
    for time in ["08:00:10", "08:00:20"] {
        let (config, accepted) = (serde_json::from_value(config(&["slack"])).unwrap(), accepted.clone());
        let transport = status_transport(move |request| Some(accepted.respond(request)));
        replicas.world.options.notifier = Notifier::with_transport(&config, replicas.world.clock.clone(), 1, transport);
        observers.push(replicas.start());
        replicas.pass_until(&today(time)).await;
    }
    for (observer, posts) in observers.into_iter().zip([0, 1]) {
        observer.stop().await;
        assert_eq!(accepted.requests.lock().unwrap().len(), posts);
        replicas.world.pass(Duration::from_secs(10)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_release_that_ends_the_observation_still_says_that_a_run_was_lost() {
    for (deadline, told) in [(json!(30), &["is stuck", "missed a run"][..]), (Value::Null, &["is stuck"])] {
        let mut scene = Scene::managed(BATCH, adopted(BATCH.cronjob("2 8 * * *", "5s", json!({})))).await;
        scene.switch_to("08:00:30", CronJobScope::None).await;
        scene.until("08:05:00").await;
        scene.mark("false", deadline).await;
        scene.until("08:05:30").await;
        assert_eq!(scene.chat(), told);
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_uninstalled_without_the_hook_says_so_and_one_that_is_replaced_does_not() {
    for (code, is_adopted, posts) in [(403, true, 1), (503, true, 0), (403, false, 0)] {
        let (mut replicas, accepted) = (Replicas::new(&today("08:00:00")).await, Arc::new(Accepted::default()));
        replicas.world.create(&if is_adopted { idle(BATCH, "c") } else { BATCH.cronjob(DAILY, "5s", json!({})) }).await;
        let (config, receiver) = (serde_json::from_value(config(&["slack"])).unwrap(), accepted.clone());
        let transport = status_transport(move |request| Some(receiver.respond(request)));
        replicas.world.options.notifier = Notifier::with_transport(&config, replicas.world.clock.clone(), 1, transport);
        replicas.world.options.scope = CronJobScope::Marked;
        let replica = replicas.start();
        replicas.pass_until(&today("08:00:20")).await;
        replicas.world.sandbox.faults().install(Fault::refuse(code, None));
        replica.stop().await;
        let requests = accepted.requests.lock().unwrap().clone();
        assert_eq!(requests.len(), posts, "{code}, adopted: {is_adopted}");
        assert!(requests.iter().all(|request| request.body.contains("CronJobs that still need it: at least 1.")));
    }
}
