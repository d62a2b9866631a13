//! What a hanging receiver costs a burst of 2,000 runs.
//!
//! The controller and the sandbox share one thread, in virtual time. Every run fails, so each CronJob has unsent
//! notifications when the burst begins. The figure is the real time until all Jobs exist and are recorded.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it measures real time")]

#[path = "../tests/support/setup.rs"]
mod setup;
#[path = "../tests/support/transport.rs"]
mod transport;

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{Manager, Options, Registration};
use cronjob_controller::notify::Notifier;
use cronjob_controller::sandbox::resources::find;
use cronjob_controller::sandbox::runner::RunnerOptions;
use cronjob_controller::sandbox::{self, Sandbox};
use serde_json::json;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::setup::default_setup;
use crate::transport::status_transport;

const CRONJOBS: usize = 2000;
const ROUNDS: usize = 9;
const BURST: &str = "2026-12-25T00:02:00Z";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Receiver {
    None,
    Healthy,
    Hanging,
}

async fn measure(receiver: Receiver) -> anyhow::Result<Duration> {
    let clock = Clock::starting_at("2026-12-25T00:00:30Z".parse()?);
    let (sandbox, stop) = (Sandbox::new(clock.clone(), 1, sandbox::Options::default()), CancellationToken::new());
    let client = sandbox.client();
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "busybox"}]});
    for index in 0..CRONJOBS {
        let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": format!("c{index}")},
            "spec": {"schedule": "* * * * *", "jobTemplate": {"spec": {"backoffLimit": 0, "template": {"spec": pod}}}}});
        let request = http::Request::post("/apis/batch/v1/namespaces/default/cronjobs");
        client
            .request_text(request.header("content-type", "application/json").body(serde_json::to_vec(&cronjob)?)?)
            .await?;
    }
    let mut options = Options::default();
    if receiver != Receiver::None {
        let config =
            json!({"receivers": [{"name": "team", "type": "cloudevents", "urlFile": "unused", "default": true}]});
        let status = if receiver == Receiver::Hanging { None } else { Some(200) };
        let transport = status_transport(move |_request| status);
        options.notifier = Notifier::with_transport(&serde_json::from_value(config)?, clock.clone(), 1, transport);
    }
    let setup = default_setup(client, clock.clone(), 1);
    let manager = Manager::new(setup, options, &Registration::by_default());
    tokio::spawn(manager.run(stop.clone()));
    let (server, cancel) = (sandbox.clone(), stop.clone());
    let runner = RunnerOptions { duration: Duration::from_secs(20), failure_percent: 100, ..RunnerOptions::default() };
    tokio::spawn(async move { server.run_jobs(runner, 1, cancel).await });

    sleep(clock.until(BURST.parse()?)).await;
    let began = Instant::now();
    sleep(Duration::from_secs(1)).await;
    let elapsed = began.elapsed();
    stop.cancel();
    let cronjobs = find("batch", "v1", "cronjobs").context("cronjobs")?;
    for index in 0..CRONJOBS {
        let cronjob = sandbox.get(cronjobs, "default", &format!("c{index}")).context("a CronJob")?;
        let history = cronjob["metadata"]["annotations"]["cronjob-controller.dev/history"].as_str().unwrap_or_default();
        ensure!(cronjob["status"]["lastScheduleTime"] == BURST, "c{index} has not started within a second");
        ensure!(
            history.contains("failed") && history.contains("unsent") == (receiver == Receiver::Hanging),
            "{history}"
        );
    }
    Ok(elapsed)
}

fn main() -> anyhow::Result<()> {
    let mut cases = [Receiver::None, Receiver::Healthy, Receiver::Hanging].map(|receiver| (receiver, Vec::new()));
    for _ in 0..ROUNDS {
        for (receiver, times) in &mut cases {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
            times.push(runtime.block_on(measure(*receiver))?);
        }
    }
    println!("receiver  median of {ROUNDS}  against none");
    let mut baseline = None;
    for (receiver, mut times) in cases {
        times.sort();
        let median = times[ROUNDS / 2];
        let ratio = median.div_duration_f64(*baseline.get_or_insert(median));
        println!("{:<10}{:>8.0} ms{ratio:>12.3} x", format!("{receiver:?}"), median.as_secs_f64() * 1000.0);
    }
    Ok(())
}
