//! What a run costs in a long queue or chain, as a ratio to a short one.
//!
//! The controller and the sandbox share one thread, in virtual time, so the real time is their CPU time. All CronJobs
//! are due at once, and each Job takes 10 s.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it measures real time")]

#[path = "../tests/support/setup.rs"]
mod setup;

use std::time::{Duration, Instant};

use anyhow::ensure;
use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{Manager, Options, Registration};
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::runner::RunnerOptions;
use cronjob_controller::sandbox::{self, Sandbox};
use http::Request;
use serde_json::{Value, json};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::setup::default_setup;

const JOB: Duration = Duration::from_secs(10);
const ROUNDS: usize = 5;

struct Case {
    name: &'static str,
    cronjobs: u64,
    annotations: fn(u64) -> Value,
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

const CASES: [Case; 6] = [
    Case { name: "200 without a pool", cronjobs: 200, annotations: |_| json!({}), baseline: 0 },
    Case { name: "2,000 without a pool", cronjobs: 2000, annotations: |_| json!({}), baseline: 0 },
    Case { name: "200 in a pool of 50", cronjobs: 200, annotations: pool, baseline: 2 },
    Case { name: "2,000 in a pool of 50", cronjobs: 2000, annotations: pool, baseline: 2 },
    Case { name: "10 chains of 5", cronjobs: 50, annotations: chain::<5>, baseline: 4 },
    Case { name: "a chain of 50", cronjobs: 50, annotations: chain::<50>, baseline: 4 },
];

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
        let request =
            Request::post("/apis/batch/v1/namespaces/default/cronjobs").header("content-type", "application/json");
        client.request_text(request.body(serde_json::to_vec(&cronjob)?)?).await?;
    }
    let setup = default_setup(client, clock, 1);
    tokio::spawn(Manager::new(setup, Options::default(), &Registration::by_default()).run(stop.clone()));
    let (server, cancel) = (sandbox.clone(), stop.clone());
    let runner = RunnerOptions { duration: JOB, ..RunnerOptions::default() };
    tokio::spawn(async move { server.run_jobs(runner, 1, cancel).await });
    sleep(Duration::from_secs(59)).await;

    let created = || sandbox.requests().sum(|key| key.verb == Verb::Create && key.resource == "jobs");
    let (requests, began) = (sandbox.requests().sum(|_| true), Instant::now());
    for waited in 0.. {
        ensure!(waited < 1000, "{}: only {} runs started", case.name, created());
        let is_last = created() == case.cronjobs;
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
