//! The one command that Slack advises for the outstanding times of a chain, or of an outbreak.

use super::*;

impl Scene {
    /// Creates a CronJob with `missed-runs: all` that is due at 08:00 and 08:10.
    async fn add_period(&self, name: &str, after: Option<&str>, outcome: &str) {
        let mut cronjob = annotated(BATCH.cronjob("0,10 8 * * *", "5s", json!({})), "missed-runs", "all");
        if let Some(after) = after {
            cronjob = annotated(cronjob, "after", after);
        }
        cronjob["metadata"]["name"] = name.into();
        cronjob["spec"]["jobTemplate"]["metadata"] = job_metadata(outcome);
        self.world.create(&cronjob).await;
    }

    async fn fix(&self, name: &str) {
        let patch = json!({"spec": {"jobTemplate": {"metadata": job_metadata("complete")}}});
        self.world.patch(BATCH.cronjobs(), "default", name, &patch).await;
    }

    fn all_posts(&self) -> String {
        Vec::from_iter(self.bodies("slack").iter().map(|body| body["text"].as_str().unwrap().to_owned())).join("\n\n")
    }
}

fn job_metadata(outcome: &str) -> Value {
    json!({"annotations": {"sandbox.cronjob-controller.dev/outcome": outcome}})
}

#[tokio::test(start_paused = true)]
async fn each_cronjob_of_a_chain_runs_again_and_names_the_repair_from_the_root() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob("0 0 1 1 *", "5s", json!({}))).await;
    scene.add_period("etl", None, "fail").await;
    scene.add_period("report", Some("etl"), "complete").await;
    scene.add_period("publish", Some("report"), "complete").await;
    scene.until("08:05:00").await;
    scene.fix("etl").await;
    scene.until("08:20:00").await;

    let posts = scene.all_posts();
    assert!(posts.contains("`default/etl` *runs again*") && !posts.contains("*recovered*"), "{posts}");
    let mut repairs = posts.lines().filter(|line| line.contains("backfill")).peekable();
    assert!(repairs.peek().is_some(), "{posts}");
    assert!(
        repairs.all(|line| line == "Next: `kubectl cron backfill etl -n default --failed --with-dependents`"),
        "{posts}"
    );
    assert!(scene.bodies("cloudevents").iter().any(|event| event["data"]["kind"] == "recovered"));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_outbreak_gets_one_command_for_all_its_victims() {
    let cases = [
        (6, "trigger --failed -n default sync-0 sync-1 sync-2 sync-3 sync-4 sync-5`"),
        (90, " --since 2026-03-01T08:00:00Z`"),
    ];
    for (victims, command) in cases {
        let mut scene = Scene::idle(Mode::Adopted, BATCH, BATCH.cronjob("0 0 1 1 *", "5s", json!({}))).await;
        for index in 0..victims {
            // The first one is still broken when the others run again.
            let schedule = if index == 0 { DAILY } else { "0,10 8 * * *" };
            let mut cronjob = BATCH.cronjob(schedule, "5s", json!({"startingDeadlineSeconds": 10}));
            cronjob["metadata"]["name"] = format!("sync-{index}").into();
            scene.world.create(&annotated(cronjob, "missed-runs", "all")).await;
        }
        scene.world.run_jobs();
        scene.until("08:01:00").await;
        scene.restart(config(&TYPES)).await;
        scene.until("08:08:00").await;
        assert!(scene.last_post().contains(command), "{}", scene.all_posts());
        scene.until("08:20:00").await;
        let post = scene.last_post();
        assert!(post.contains(&format!("*{} CronJobs run again*", victims - 1)) && post.contains(command), "{post}");
        assert!(!scene.all_posts().contains("backfill --failed"), "{}", scene.all_posts());
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn failures_without_a_known_cause_get_one_command_that_covers_earlier_messages() {
    for victims in [8, 40] {
        let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob("0 0 1 1 *", "5s", json!({}))).await;
        for index in 0..victims {
            scene.add_period(&format!("sync-{index}"), None, "fail").await;
        }
        scene.until("08:02:00").await;
        assert!(scene.all_posts().contains("`kubectl cron trigger --failed -n default`"), "{}", scene.all_posts());
        assert!(scene.bodies("slack").iter().all(|body| body["text"].as_str().unwrap().len() <= 1890));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_time_that_a_backfill_passes_over_is_posted_with_its_upstream() {
    let scene = Scene::new(Mode::Adopted, BATCH, BATCH.cronjob("0 0 1 1 *", "5s", json!({}))).await;
    scene.add_period("etl", None, "fail").await;
    scene.add_period("report", Some("etl"), "complete").await;
    let backfill = async |name: &str, id: &str, range: &str| {
        let patch = json!({"metadata": {"annotations": {format!("cronjob-controller.dev/run.{id}"): range}}});
        scene.world.patch(BATCH.cronjobs(), "default", name, &patch).await;
        tokio::time::sleep(std::time::Duration::from_secs(15)).await;
    };
    backfill("etl", "bad", "2026-02-01T08:00..2026-02-01T08:00").await;
    scene.fix("etl").await;
    backfill("etl", "good", "2026-02-01T08:10..2026-02-01T08:10").await;
    backfill("report", "both", "2026-02-01T08:00..2026-02-01T08:10").await;
    scene.until("08:05:00").await;
    let posts = scene.all_posts();
    assert!(posts.contains("report waited for etl, which"), "{posts}");
    scene.end().await;
}
