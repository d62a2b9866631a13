//! A receiver that rejects notifications, or accepts none, is reported elsewhere.

use super::*;

impl Scene {
    async fn rejection_events(&self) -> u64 {
        self.warnings("NotificationRejected").await
    }

    /// How often a Warning with this reason has been emitted.
    async fn warnings(&self, reason: &str) -> u64 {
        let events = self.world.request(Method::GET, "/api/v1/events", &Value::Null).await.unwrap();
        let rejections = events["items"].as_array().unwrap().iter().filter(|event| event["reason"] == reason);
        rejections.map(|event| event["count"].as_u64().unwrap()).sum()
    }
}

#[tokio::test(start_paused = true)]
async fn a_revoked_webhook_gets_an_event_until_it_works_and_one_notice() {
    let mut scene = Scene::idle(Mode::Adopted, BATCH, annotated(failing(BATCH, DAILY), "notify", "team")).await;
    let mut config = config(&TYPES);
    let team = json!({"name": "team", "type": "slack", "urlFile": "unused", "default": true});
    let other = json!({"name": "other", "type": "slack", "urlFile": "unused"});
    config["receivers"].as_array_mut().unwrap().extend([team, other]);
    let (accepted, is_revoked) = (scene.accepted.clone(), Arc::new(Mutex::new(true)));
    let revoked = is_revoked.clone();
    let transport = status_transport(move |request| {
        Some(if request.receiver == "team" && *revoked.lock().unwrap() { 404 } else { accepted.respond(request) })
    });
    let (config, clock) = (serde_json::from_value(config).unwrap(), scene.world.clock.clone());
    scene.world.options.notifier = Notifier::with_transport(&config, clock, 1, transport);
    scene.world.run_jobs_with_pods();
    scene.world.start();

    scene.until("08:01:00").await;
    assert_eq!((scene.rejection_events().await, scene.alerts()), (1, vec!["CronJobNotificationsDropped".into()]));
    scene.until("08:40:00").await;
    assert_eq!(scene.rejection_events().await, 2);
    *is_revoked.lock().unwrap() = false;
    scene.run_by_hand("repair", "complete").await;
    scene.until("09:20:00").await;
    assert_eq!(scene.rejection_events().await, 2);

    let counts = ["slack", "alertmanager", "cloudevents", "healthchecks", "other"].map(|it| scene.requests(it).len());
    assert_eq!(counts, [1, 1, 1, 0, 0]);
    let chat = scene.bodies("slack")[0].to_string();
    assert!(chat.contains("The receiver team rejected a notification with HTTP status 404"), "{chat}");
    assert_eq!(scene.bodies("cloudevents")[0]["type"], "dev.cronjob-controller.receiver.rejected");
    scene.end().await;
}

/// A run fails at 08:00:05. Only the receiver `team` is to hear of it, and responds with `status` of the minute.
async fn with_team(status: fn(i64) -> Option<u16>) -> Scene {
    let mut scene = Scene::idle(Mode::Adopted, BATCH, annotated(failing(BATCH, DAILY), "notify", "team")).await;
    let mut config = config(&TYPES);
    config["receivers"].as_array_mut().unwrap().push(json!({"name": "team", "type": "slack", "urlFile": "unused"}));
    let (accepted, clock) = (scene.accepted.clone(), scene.world.clock.clone());
    let transport = status_transport(move |request| {
        let minute = (clock.wall() - crate::controller::world::at(&today("08:00:00"))).num_minutes();
        if request.receiver == "team" && status(minute) != Some(200) {
            return status(minute);
        }
        Some(accepted.respond(request))
    });
    let (config, clock) = (serde_json::from_value(config).unwrap(), scene.world.clock.clone());
    scene.world.options.notifier = Notifier::with_transport(&config, clock, 1, transport);
    scene.world.run_jobs_with_pods();
    scene.world.start();
    scene
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_accepts_nothing_for_five_minutes_is_reported_and_keeps_its_queue() {
    let scene = with_team(|minute| (minute >= 20).then_some(200)).await;
    scene.until("08:05:00").await;
    assert_eq!(scene.requests("slack"), []);
    scene.until("08:06:30").await;
    assert_eq!(scene.alerts(), ["CronJobNotificationsFailing"]);
    scene.assert_told("The receiver team accepted nothing from");
    assert!(!json!(scene.bodies("slack")).to_string().contains("dropped"));
    assert_eq!(scene.bodies("cloudevents")[0]["type"], "dev.cronjob-controller.receiver.failing");

    scene.until("09:00:00").await;
    assert_eq!(["team", "slack"].map(|name| scene.requests(name).len()), [1, 1]);
    assert_eq!((scene.warnings("ReceiverFailing").await, scene.rejection_events().await), (1, 0));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_rejected_alert_is_announced_once_the_receiver_works_even_by_the_next_leader() {
    for has_failover in [false, true] {
        let mut scene = with_team(|minute| Some(if minute < 30 { 404 } else { 200 })).await;
        scene.until("08:20:00").await;
        if has_failover {
            let mut config = config(&TYPES);
            let team = json!({"name": "team", "type": "slack", "urlFile": "unused"});
            config["receivers"].as_array_mut().unwrap().push(team);
            scene.restart(config).await;
        }
        scene.until("08:50:00").await;
        let posts = scene.bodies("team");
        assert!(posts.len() == 1 && posts[0].to_string().contains("`default/c` *failed*"), "{posts:?}");
        assert!(!json!(scene.bodies("slack")).to_string().contains("was dropped"));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_incident_that_has_ended_while_its_alert_was_rejected_is_not_announced() {
    let scene = with_team(|minute| Some(if minute < 30 { 404 } else { 200 })).await;
    scene.until("08:10:00").await;
    scene.run_by_hand("repair", "complete").await;
    scene.until("08:50:00").await;
    assert_eq!(scene.requests("team"), []);
    assert!(scene.api.history(&scene.world)["unsent"].is_null());
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_rejected_alert_outlasts_a_suspension() {
    let scene = with_team(|minute| Some(if minute < 30 { 404 } else { 200 })).await;
    scene.suspend("08:10:00", true).await;
    scene.suspend("08:40:00", false).await;
    scene.until("08:50:00").await;
    let posts = scene.bodies("team");
    assert!(posts.len() == 1 && posts[0].to_string().contains("`default/c` *failed*"), "{posts:?}");
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_time_of_a_rate_limit_does_not_count_as_failing() {
    let scene = with_team(|minute| match minute {
        0 | 20 => Some(503),
        1..20 => Some(429),
        _ => Some(200),
    })
    .await;
    scene.until("08:30:00").await;
    assert_eq!(["team", "slack"].map(|name| scene.requests(name).len()), [1, 0]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_notice_about_an_outage_does_not_silence_a_later_rejection() {
    let scene = with_team(|minute| Some(if minute < 10 { 503 } else { 404 })).await;
    scene.until("08:12:00").await;
    assert_eq!(scene.alerts(), ["CronJobNotificationsDropped", "CronJobNotificationsFailing"]);
    scene.end().await;
}
