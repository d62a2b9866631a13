//! What a run costs in a long queue or chain, as a ratio to a short one.
//!
//! The controller and the sandbox share one thread, in virtual time, so the real time is their CPU time. All CronJobs
//! are due at once, and each Job takes 10 s. Every notification goes to a Slack receiver in the same process.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it measures real time")]

#[path = "../tests/support/setup.rs"]
mod setup;
#[path = "../tests/support/transport.rs"]
mod transport;

use std::time::{Duration, Instant};

use anyhow::ensure;
use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{Manager, Options, Registration};
use cronjob_controller::notify::Notifier;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::runner::RunnerOptions;
use cronjob_controller::sandbox::{self, Sandbox};
use http::Request;
use serde_json::{Value, json};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::setup::default_setup;
use crate::transport::status_transport;

const JOB: Duration = Duration::from_secs(10);
const ROUNDS: usize = 5;
const CRONJOBS: &str = "/apis/batch/v1/namespaces/default/cronjobs";
const OUTCOME: &str = "sandbox.cronjob-controller.dev/outcome";
const DAY: Duration = Duration::from_hours(24);

struct Case {
    name: &'static str,
    cronjobs: u64,
    annotations: fn(u64) -> Value,
    /// On how many days before the measured runs the first CronJob of each chain fails. Those days are measured too.
    lost_days: u32,
    /// The index of the case that it is compared with.
    baseline: usize,
}

fn pool(_: u64) -> Value {
    json!({"cronjob-controller.dev/pool": "db=50"})
}

/// Each CronJob runs after the one before it, in chains of `LENGTH`.
fn chain<const LENGTH: u64>(index: u64) -> Value {
    match index % LENGTH {
        0 => json!({}),
        _ => json!({"cronjob-controller.dev/after": format!("c{}", index - 1)}),
    }
}

/// A chain in which each scheduled time counts.
fn periods<const LENGTH: u64>(index: u64) -> Value {
    let mut annotations = chain::<LENGTH>(index);
    annotations["cronjob-controller.dev/missed-runs"] = "all".into();
    annotations
}

const CASES: [Case; 8] = [
    Case { name: "200 without a pool", cronjobs: 200, annotations: |_| json!({}), lost_days: 0, baseline: 0 },
    Case { name: "2,000 without a pool", cronjobs: 2000, annotations: |_| json!({}), lost_days: 0, baseline: 0 },
    Case { name: "200 in a pool of 50", cronjobs: 200, annotations: pool, lost_days: 0, baseline: 2 },
    Case { name: "2,000 in a pool of 50", cronjobs: 2000, annotations: pool, lost_days: 0, baseline: 2 },
    Case { name: "10 chains of 5", cronjobs: 50, annotations: chain::<5>, lost_days: 0, baseline: 4 },
    Case { name: "a chain of 50", cronjobs: 50, annotations: chain::<50>, lost_days: 0, baseline: 4 },
    Case { name: "10 chains of 10 lose 3", cronjobs: 100, annotations: periods::<10>, lost_days: 3, baseline: 6 },
    Case { name: "a chain of 100 loses 3", cronjobs: 100, annotations: periods::<100>, lost_days: 3, baseline: 6 },
];

/// Sets how the Jobs of the CronJobs that run after no other end from now on.
async fn set_outcome_of_roots(client: &kube::Client, case: &Case, outcome: &str) -> anyhow::Result<u64> {
    let is_root = |index: &u64| (case.annotations)(*index)["cronjob-controller.dev/after"].is_null();
    let patch = json!({"spec": {"jobTemplate": {"metadata": {"annotations": {OUTCOME: outcome}}}}});
    let mut roots = 0;
    for index in (0..case.cronjobs).filter(is_root) {
        let request =
            Request::patch(format!("{CRONJOBS}/c{index}")).header("content-type", "application/merge-patch+json");
        client.request_text(request.body(serde_json::to_vec(&patch)?)?).await?;
        roots += 1;
    }
    Ok(roots)
}

/// The microseconds and the requests for each run.
async fn measure(case: &Case) -> anyhow::Result<(f64, f64)> {
    let clock = Clock::starting_at("2026-12-25T02:59:00Z".parse()?);
    let (sandbox, stop) = (Sandbox::new(clock.clone(), 1, sandbox::Options::default()), CancellationToken::new());
    let client = kube::Client::new(sandbox.service(), "default");
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "busybox"}]});
    for index in 0..case.cronjobs {
        let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob",
            "metadata": {"name": format!("c{index}"), "annotations": (case.annotations)(index)},
            "spec": {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}});
        let request = Request::post(CRONJOBS).header("content-type", "application/json");
        client.request_text(request.body(serde_json::to_vec(&cronjob)?)?).await?;
    }
    let receivers = json!({"receivers": [{"name": "team", "type": "slack", "urlFile": "unused", "default": true}]});
    let transport = status_transport(|_| Some(200));
    let notifier = Notifier::with_transport(&serde_json::from_value(receivers)?, clock.clone(), 1, transport);
    let (setup, options) = (default_setup(client.clone(), clock, 1), Options { notifier, ..Options::default() });
    tokio::spawn(Manager::new(setup, options, &Registration::by_default()).run(stop.clone()));
    let (server, cancel) = (sandbox.clone(), stop.clone());
    let runner = RunnerOptions { duration: JOB, ..RunnerOptions::default() };
    tokio::spawn(async move { server.run_jobs(runner, 1, cancel).await });
    sleep(Duration::from_secs(59)).await;

    let created = || sandbox.requests().sum(|key| key.verb == Verb::Create && key.resource == "jobs");
    let (requests, began) = (sandbox.requests().sum(|_| true), Instant::now());
    let mut expected = case.cronjobs;
    if case.lost_days > 0 {
        expected += set_outcome_of_roots(&client, case, "fail").await? * u64::from(case.lost_days);
        sleep(DAY * case.lost_days).await;
        set_outcome_of_roots(&client, case, "complete").await?;
    }
    for waited in 0.. {
        ensure!(waited < 1000, "{}: only {} runs started", case.name, created());
        let is_last = created() == expected;
        sleep(JOB * 2).await;
        if is_last {
            break;
        }
    }
    let (spent, requests) = (began.elapsed(), sandbox.requests().sum(|_| true) - requests);
    stop.cancel();
    Ok((spent.as_secs_f64() * 1e6 / case.cronjobs as f64, requests as f64 / case.cronjobs as f64))
}

fn main() -> anyhow::Result<()> {
    let mut results = CASES.map(|_| Vec::new());
    for _ in 0..ROUNDS {
        for (case, results) in CASES.iter().zip(&mut results) {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
            results.push(runtime.block_on(measure(case))?);
        }
    }
    let medians = results.map(|mut results| {
        results.sort_by(|one, other| one.0.total_cmp(&other.0));
        results[ROUNDS / 2]
    });
    println!("{:<26}{:>12}{:>9}{:>18}", format!("median of {ROUNDS}"), "CPU per run", "ratio", "requests per run");
    for (case, (micros, requests)) in CASES.iter().zip(medians) {
        println!("{:<26}{micros:>9.0} µs{:>7.2} x{requests:>18.1}", case.name, micros / medians[case.baseline].0);
    }
    Ok(())
}
