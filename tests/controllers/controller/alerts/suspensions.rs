//! The two reminders of a suspension that has no end.

use super::*;

const STILL: &str = "is still suspended";

impl Scene {
    /// Lets time pass until this `day` of March at `time`.
    async fn until_day(&self, day: u32, time: &str) {
        self.world.pass_until(&format!("2026-03-{day:02}T{time}Z")).await;
    }

    /// A scene that lasts for days, so the sandbox collects its garbage rarely.
    async fn slow(mode: Mode, api: Api, cronjob: Value) -> Self {
        let mut scene =
            Self::idle_in(World::tidied_every(&today("07:59:30"), Duration::from_secs(3600)), mode, api, cronjob).await;
        scene.world.run_jobs();
        if mode == Mode::Observed {
            scene.world.start_built_in();
        }
        scene.restart(config(&TYPES)).await;
        scene
    }

    fn reminders(&self) -> Vec<Value> {
        let events = self.bodies("cloudevents").into_iter();
        events.filter(|event| event["type"] == "dev.cronjob-controller.run.suspended").collect()
    }
}

fn daily(api: Api, spec: Value) -> Value {
    api.cronjob(DAILY, "5s", spec)
}

#[tokio::test(start_paused = true)]
async fn a_suspension_gets_one_reminder_after_a_day_and_one_a_week_later_across_failovers() {
    for (mode, api) in [(Mode::Adopted, APIS[1]), (Mode::Observed, BATCH)] {
        let mut scene = Scene::slow(mode, api, daily(api, json!({}))).await;
        scene.until("09:00:00").await;
        let note = json!({"by": "ops", "reason": "<!channel> `disk`"}).to_string();
        let metadata = json!({"annotations": {"cronjob-controller.dev/suspend-note": note}});
        api.patch(&scene.world, json!({"metadata": metadata, "spec": {"suspend": true}})).await;
        for (day, time, count) in
            [(2, "08:59:00", 0), (2, "09:05:00", 1), (9, "08:59:00", 1), (9, "09:05:00", 2), (17, "10:00:00", 2)]
        {
            scene.until_day(day, time).await;
            assert_eq!((scene.chat(), scene.reminders().len()), (vec![STILL.to_owned(); count], count), "{day} {time}");
            scene.restart(config(&TYPES)).await;
        }
        let post = scene.last_post();
        for part in [
            "since 2026-03-01T09:00:00Z by ops: &lt;!channel&gt; 'disk'",
            "Last success: 2026-03-01T08:00",
            "cron resume c -n default",
        ] {
            assert!(post.contains(part), "{post}");
        }
        let [first, second] = &scene.reminders()[..] else { panic!() };
        assert_ne!(first["id"], second["id"]);
        assert_eq!(
            first["data"]["pause"],
            json!({"since": today("09:00:00"), "by": "ops", "reason": "<!channel> `disk`"})
        );
        assert_eq!(scene.listed().await["health"], "Suspended");
        assert!(scene.bodies("alertmanager").is_empty() && !scene.pings().contains(&"down"));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_reminder_waits_for_a_skipped_run_and_each_suspension_counts_by_itself() {
    let scene = Scene::slow(Mode::Adopted, BATCH, BATCH.cronjob("0 8 1,4,6 * *", "5s", json!({}))).await;
    scene.suspend("09:00:00", true).await;
    scene.until_day(4, "07:59:00").await;
    assert_eq!(scene.chat(), NOTHING);
    scene.until_day(4, "08:05:00").await;
    assert_eq!(scene.chat(), [STILL]);
    for suspend in [false, true] {
        scene.api.edit(&scene.world, json!({"suspend": suspend})).await;
    }
    scene.until_day(6, "08:05:00").await;
    assert_eq!(scene.chat(), [STILL; 2]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_suspension_that_begins_while_no_replica_runs_gets_its_reminder() {
    let mut scene = Scene::slow(Mode::Adopted, BATCH, daily(BATCH, json!({}))).await;
    scene.until("09:00:00").await;
    scene.world.kill().await;
    scene.suspend("09:01:00", true).await;
    scene.restart(config(&TYPES)).await;
    scene.until_day(2, "10:00:00").await;
    assert_eq!(scene.chat(), [STILL]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_template_an_older_suspension_a_pause_with_an_end_and_other_subscriptions_get_no_reminder() {
    for case in ["template", "observed template", "upgrade", "until", "notify-on"] {
        let mode = if case == "observed template" { Mode::Observed } else { Mode::Adopted };
        let mut scene = Scene::slow(mode, BATCH, daily(BATCH, json!({"suspend": case.contains("template")}))).await;
        scene.until("09:00:00").await;
        match case {
            "until" => {
                scene.api.annotate(&scene.world, json!({"cronjob-controller.dev/pause-until": "2026-04-01"})).await
            }
            "notify-on" => {
                scene.api.annotate(&scene.world, json!({"cronjob-controller.dev/notify-on": "failed"})).await
            }
            _ => {}
        }
        scene.suspend("09:01:00", case != "until").await;
        if case == "upgrade" {
            scene.restart_with(|history| assert!(history.remove("reminders").is_some())).await;
        }
        scene.until_day(3, "10:00:00").await;
        scene.expect_no_alarm();
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_freeze_gives_one_post_each_time_and_delays_no_alert() {
    let mut scene = Scene::slow(Mode::Adopted, BATCH, failing(BATCH, "2 9 2 3 *")).await;
    let names = Vec::from_iter((0..300).map(|index| format!("frozen-{index}")));
    for name in &names {
        let mut cronjob = BATCH.cronjob("0 2 * * *", "5s", json!({}));
        cronjob["metadata"]["name"] = name.as_str().into();
        scene.world.create(&cronjob).await;
    }
    scene.until("09:00:00").await;
    let note = json!({"by": "ops", "reason": "migration", "selector": true}).to_string();
    let metadata = json!({"annotations": {"cronjob-controller.dev/suspend-note": note}});
    for name in &names {
        scene
            .world
            .patch(BATCH.cronjobs(), "default", name, &json!({"metadata": metadata, "spec": {"suspend": true}}))
            .await;
        scene.world.pass(Duration::from_millis(500)).await;
    }
    scene.until_day(2, "09:02:30").await;
    assert_eq!((scene.chat(), scene.bodies("slack").len()), (vec!["failed".to_owned()], 1));

    // The reminders that the old leader was gathering are sent by the new one.
    for (day, posts) in [(2, 2), (9, 3)] {
        scene.until_day(day, "09:03:00").await;
        scene.restart(config(&TYPES)).await;
        scene.until_day(day, "09:30:00").await;
        let post = scene.last_post();
        for part in ["*300 CronJobs are still suspended*", "by ops: migration", "kubectl cron resume --all -n default"]
        {
            assert!(post.contains(part), "{post}");
        }
        assert_eq!((scene.bodies("slack").len(), scene.reminders().len()), (posts, 300 * (posts - 1)));
    }
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_reminder_has_no_secret_and_is_not_posted_after_the_resumption() {
    let scene = Scene::slow(Mode::Adopted, BATCH, daily(BATCH, json!({}))).await;
    scene.until("09:00:00").await;
    let note = json!({"by": "ops", "reason": "rotating password=hunter2hunter2"}).to_string();
    let metadata = json!({"annotations": {"cronjob-controller.dev/suspend-note": note}});
    BATCH.patch(&scene.world, json!({"metadata": metadata, "spec": {"suspend": true}})).await;
    scene.until_day(2, "09:01:00").await;
    let event = json!(scene.reminders()).to_string();
    assert!(event.contains("rotating") && !event.contains("hunter2"), "{event}");
    scene.api.edit(&scene.world, json!({"suspend": false})).await;
    scene.until_day(2, "09:30:00").await;
    assert_eq!(scene.chat(), NOTHING);
    scene.end().await;
}
