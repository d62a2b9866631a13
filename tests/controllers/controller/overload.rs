//! Rule `own-backlog-first` without our Job controller: more runs are due than the API server can take.

use std::time::Duration;

use cronjob_controller::cluster::Concurrency;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::{Value, json};

use crate::controller::world::{World, at, cronjob, cronjobs, jobs};

const COUNT: usize = 100;

/// For how long the status of its CronJob has lacked the end of `job`.
fn unrecorded_for_s(world: &World, job: &Value) -> Option<i64> {
    let status = world.status(cronjobs(), "default", job["metadata"]["ownerReferences"][0]["name"].as_str().unwrap());
    let ended = job["status"]["completionTime"].as_str().map(at)?;
    let is_recorded = status["lastSuccessfulTime"].as_str().map(at) >= Some(ended);
    (!is_recorded).then(|| (world.clock.wall() - ended).num_seconds())
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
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
    for minute in 4..25 {
        world.pass_until(&format!("2026-03-01T08:{minute:02}:00Z")).await;
        let stored = world.list(jobs()).await;
        let age_s = stored.iter().filter_map(|job| unrecorded_for_s(&world, job)).max().unwrap_or(0);
        // At first the writes make way for five minutes of runs, and then they all queue at once.
        let oldest_s = if minute < 20 { 11 * 60 } else { 5 * 60 };
        assert!(age_s <= oldest_s, "minute {minute}: the status of a CronJob is {age_s} s behind");
        assert!(stored.len() <= 7 * COUNT, "minute {minute}: {} Jobs", stored.len());
    }
    assert!(world.created("batch") > 2 * COUNT as u64, "{}", world.created("batch"));
    assert!(world.metric(r#"cron_missed_runs_total{controller="kubernetes-cronjob"}"#) > COUNT as f64);

    world.sandbox.heal();
    world.pass_until("2026-03-01T08:25:30Z").await;
    let before = world.created("batch");
    world.pass_until("2026-03-01T08:26:10Z").await;
    assert_eq!(world.created("batch") - before, COUNT as u64);
    world.end().await;
}
