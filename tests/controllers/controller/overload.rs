//! Rule `own-backlog-first` without our Job controller: more runs are due than the API server can take.

use std::time::Duration;

use cronjob_controller::cluster::Concurrency;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::json;

use crate::controller::world::{World, cronjob, cronjobs, jobs};

const COUNT: usize = 100;

#[tokio::test(start_paused = true)]
async fn under_overload_runs_are_skipped_but_statuses_and_deletions_keep_up() {
    let mut world = World::new("2026-03-01T07:59:30Z");
    // Two requests a second are enough for the creates alone, and a run needs four.
    world.client_options.concurrency = Concurrency { start: 2, min: 2, max: 2 };
    for number in 0..COUNT {
        let mut object = cronjob(&format!("c{number}"), "* * * * *", json!({"successfulJobsHistoryLimit": 1}));
        object["spec"]["jobTemplate"]["metadata"] =
            json!({"annotations": {"sandbox.cronjob-controller.dev/duration": "5s"}});
        world.create(&object).await;
    }
    world.run_jobs();
    world.start();
    world.pass_until("2026-03-01T07:59:50Z").await;
    for verb in [Verb::Create, Verb::Patch, Verb::Delete] {
        world.sandbox.faults().install(Fault::new(Action::DelayAnswer(Duration::from_secs(1))).on(verb));
    }
    for minute in 4..10 {
        world.pass_until(&format!("2026-03-01T08:0{minute}:00Z")).await;
        let stored = world.list(jobs()).await;
        let is_listed = |job: &&serde_json::Value| {
            let owner = job["metadata"]["ownerReferences"][0]["name"].as_str().unwrap();
            world.status(cronjobs(), "default", owner)["active"]
                .to_string()
                .contains(job["metadata"]["uid"].as_str().unwrap())
        };
        let stale = stored.iter().filter(|job| job["status"]["succeeded"] == 1).filter(is_listed).count();
        // Each CronJob may have the writes of one run queued.
        assert!(stale <= COUNT && stored.len() <= 2 * COUNT, "minute {minute}: {stale} of {}", stored.len());
    }
    assert!(world.created("batch") > 2 * COUNT as u64, "{}", world.created("batch"));
    assert!(world.metric(r#"cron_missed_runs_total{controller="kubernetes-cronjob"}"#) > COUNT as f64);

    world.sandbox.heal();
    world.pass_until("2026-03-01T08:10:30Z").await;
    let before = world.created("batch");
    world.pass_until("2026-03-01T08:11:10Z").await;
    assert_eq!(world.created("batch") - before, COUNT as u64);
    world.end().await;
}
