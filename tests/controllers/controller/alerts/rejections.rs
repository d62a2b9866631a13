//! A receiver that rejects notifications is reported elsewhere.

use super::*;

impl Scene {
    /// How often the Warning about a rejection has been emitted.
    async fn rejection_events(&self) -> u64 {
        let events = self.world.request(Method::GET, "/api/v1/events", &Value::Null).await.unwrap();
        let rejections =
            events["items"].as_array().unwrap().iter().filter(|event| event["reason"] == "NotificationRejected");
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
    scene.world.run_options.notifier = Notifier::with_transport(&config, clock, 1, transport);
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
