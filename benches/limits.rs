//! What the costliest policies within the stated limits cost the controller.
//!
//! The controller and the sandbox share one thread, in virtual time. Each case resumes a CronJob after an outage and runs
//! for five minutes. Requests take no virtual time and watches lag, so the real time of a 10 ms step bounds each
//! reconcile in it. The real time of a virtual second bounds the delay of other CronJobs and of the Lease on one CPU.
//!
//! The case `outstanding` compares three CronJobs that differ only in their outstanding times. That word as an argument
//! runs it alone.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it measures real time")]

#[path = "../tests/support/setup.rs"]
mod setup;

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{Manager, Options, Registration};
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::sandbox::resources::find;
use cronjob_controller::sandbox::runner::RunnerOptions;
use cronjob_controller::sandbox::{self, Sandbox};
use http::{Method, Request};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::setup::default_setup;

const CRONJOB: &str = "/apis/batch/v1/namespaces/default/cronjobs";
const HISTORY: &str = "cronjob-controller.dev/history";
const STEP: Duration = Duration::from_millis(10);
const TARGET: Duration = Duration::from_millis(50);

struct Case {
    name: &'static str,
    calendar: String,
    annotations: Value,
}

fn cases() -> Vec<Case> {
    let window = |at: usize| format!("{:02}:{:02}..{:02}:{:02}\n", at / 60, at % 60, (at + 1) / 60, (at + 1) % 60);
    // No two of them merge, and they leave one even minute a day.
    let separate = || (2..1440).step_by(2).map(window).collect::<String>();
    let dense = vec!["*/2 * * * * 2000-2199"; 20].join(";");
    let sparse = format!("*/2 * * * *;{}", vec!["0 0 LW 12 * 2199"; 19].join(";"));
    let catch_up = |schedules: &str| json!({"schedules": schedules, "dst": "once", "jitter": "168h", "missed-runs": "all", "missed-runs-limit": "1000", "starting-deadline-seconds": "999999999"});
    let backfills = |mut annotations: Value, range: &str| {
        (0..10).for_each(|id| annotations[format!("run.b{id}")] = range.into());
        annotations
    };
    let adjacent = "2001-01-01\n".repeat(1040) + &(1..960).map(window).collect::<String>();
    let days = (1..=12).flat_map(|month| (1..=28).step_by(2).map(move |day| format!("{month:02}-{day:02}\n")));
    let alternating = days.collect::<String>() + "Mon..Sun";
    let years = "2024-03-07..2026-12-01";
    let case = |name, calendar, annotations| Case { name, calendar, annotations };
    vec![
        case("no policy", String::new(), json!({})),
        case(
            "1,000 backfilled days, 959 adjacent windows",
            adjacent,
            json!({"schedules": "* 0-15 * * *", "run.b": years}),
        ),
        case("catch-up of 1,000, 20 dense expressions", String::new(), catch_up(&dense)),
        case("catch-up, 719 separate windows", separate(), catch_up("*/2 * * * *")),
        case(
            "10 backfills, 719 separate windows",
            separate(),
            backfills(json!({"schedules": "*/2 * * * *"}), "2026-11-12..2026-12-01"),
        ),
        case("every day excluded, by other rules each day", alternating, json!({"missed-runs": "all"})),
        case("all at once, 20 dense expressions", separate(), backfills(catch_up(&dense), years)),
        case("all at once, 19 expressions for 2199", separate(), backfills(catch_up(&sparse), years)),
    ]
}

async fn send(client: &kube::Client, method: Method, path: &str, body: &Value) -> anyhow::Result<()> {
    let kind = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
    let request = Request::builder().method(method).uri(path).header("content-type", kind);
    client.request_text(request.body(serde_json::to_vec(body)?)?).await?;
    Ok(())
}

/// The real time of the longest step and of the longest second.
async fn measure(case: &Case) -> anyhow::Result<[Duration; 2]> {
    let clock = Clock::starting_at("2026-12-25T00:00:30Z".parse()?);
    let (sandbox, stop) = (Sandbox::new(clock.clone(), 1, sandbox::Options::default()), CancellationToken::new());
    sandbox.faults().install(Fault::new(Action::LagWatch(3 * STEP)));
    let client = kube::Client::new(sandbox.service(), "default");
    let calendar = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"days": case.calendar},
        "metadata": {"name": "days", "labels": {"cronjob-controller.dev/calendar": "true"}}});
    send(&client, Method::POST, "/api/v1/namespaces/default/configmaps", &calendar).await?;
    let annotations = case.annotations.as_object().context("annotations")?;
    let annotations = annotations.iter().map(|(key, value)| (key.as_str(), value.clone()));
    let annotations = annotations.chain((!case.calendar.is_empty()).then(|| ("calendar", "days".into())));
    let (requests, policies): (Vec<_>, Vec<_>) = annotations.partition(|(key, _)| key.starts_with("run."));
    let [requests, policies]: [Value; 2] = [requests, policies]
        .map(|it| it.into_iter().map(|(key, value)| (format!("cronjob-controller.dev/{key}"), value)).collect());
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "busybox"}]});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "c", "annotations": policies},
        "spec": {"schedule": "*/2 * * * *", "timeZone": "Europe/Berlin", "suspend": true, "concurrencyPolicy": "Forbid",
            "jobTemplate": {"spec": {"template": {"spec": pod}}}}});
    send(&client, Method::POST, CRONJOB, &cronjob).await?;
    let status = json!({"status": {"lastScheduleTime": "2020-01-01T00:00:00Z"}});
    send(&client, Method::PATCH, &format!("{CRONJOB}/c/status"), &status).await?;

    let setup = default_setup(client.clone(), clock, 1);
    tokio::spawn(Manager::new(setup, Options::default(), &Registration::by_default()).run(stop.clone()));
    let (server, cancel) = (sandbox.clone(), stop.clone());
    tokio::spawn(async move { server.run_jobs(RunnerOptions::default(), 1, cancel).await });
    tokio::time::sleep(Duration::from_secs(5)).await;

    let resume = json!({"metadata": {"annotations": requests}, "spec": {"suspend": false}});
    send(&client, Method::PATCH, &format!("{CRONJOB}/c"), &resume).await?;
    let mut steps = Vec::new();
    for _ in 0..30_000 {
        let began = Instant::now();
        tokio::time::sleep(STEP).await;
        steps.push(began.elapsed());
    }
    stop.cancel();
    let stored =
        sandbox.get(find("batch", "v1", "cronjobs").context("cronjobs")?, "default", "c").context("the CronJob")?;
    let history = stored["metadata"]["annotations"][HISTORY].as_str().unwrap_or_default();
    ensure!(history.contains(r#""runs":[{"#) && !history.contains("InvalidAnnotation"), "{}: {history}", case.name);
    Ok([1, 100].map(|length| steps.windows(length).map(|steps| steps.iter().sum()).max().unwrap_or_default()))
}

/// 10,000 times, the most that a history lists, in this many series.
fn largest_set(count: i64) -> anyhow::Result<Value> {
    let start: DateTime<Utc> = "2026-01-01T00:00:00Z".parse()?;
    let text = |minutes: i64| (start + TimeDelta::minutes(minutes)).to_rfc3339_opts(SecondsFormat::Secs, true);
    let length = 10_000 / count;
    let series = |index: i64| json!([text(index * (length + 1)), text(index * (length + 1) + length - 1), length]);
    let times: Vec<Value> = (0..count).map(series).collect();
    let last = text(count * (length + 1) - 2);
    Ok(json!({"times": times, "lastLoss": {"run": {"at": last}, "time": last}}))
}

/// The real time per run of a CronJob that is due every minute, succeeds, and has this `set` of outstanding times.
async fn measure_run_with(set: &Value) -> anyhow::Result<Duration> {
    const RUNS: u32 = 300;
    let clock = Clock::starting_at("2026-12-25T00:00:30Z".parse()?);
    let (sandbox, stop) = (Sandbox::new(clock.clone(), 1, sandbox::Options::default()), CancellationToken::new());
    let client = kube::Client::new(sandbox.service(), "default");
    let cronjobs = find("batch", "v1", "cronjobs").context("cronjobs")?;
    let stored = || sandbox.get(cronjobs, "default", "c").context("the CronJob");
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "busybox"}]});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob",
        "metadata": {"name": "c", "annotations": {"cronjob-controller.dev/missed-runs": "all"}},
        "spec": {"schedule": "* * * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}});
    send(&client, Method::POST, CRONJOB, &cronjob).await?;
    let history = json!({"v": 1, "uid": stored()?["metadata"]["uid"], "outstanding": set, "runs": []});
    let patch = json!({"metadata": {"annotations": {HISTORY: history.to_string()}}});
    send(&client, Method::PATCH, &format!("{CRONJOB}/c"), &patch).await?;

    let setup = default_setup(client.clone(), clock, 1);
    tokio::spawn(Manager::new(setup, Options::default(), &Registration::by_default()).run(stop.clone()));
    let (server, cancel) = (sandbox.clone(), stop.clone());
    tokio::spawn(async move { server.run_jobs(RunnerOptions::default(), 1, cancel).await });
    // After this the history has all its entries.
    tokio::time::sleep(Duration::from_secs(20 * 60)).await;
    let began = Instant::now();
    tokio::time::sleep(Duration::from_secs(60) * RUNS).await;
    let elapsed = began.elapsed();
    stop.cancel();

    let stored = stored()?;
    let history: Value = serde_json::from_str(stored["metadata"]["annotations"][HISTORY].as_str().context(HISTORY)?)?;
    ensure!(history["outstanding"]["times"] == set["times"], "the set has changed: {history}");
    ensure!(stored["status"]["lastScheduleTime"] == "2026-12-25T05:20:00Z", "runs are missing: {}", stored["status"]);
    Ok(elapsed / RUNS)
}

fn paused_runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()
}

fn compare_outstanding() -> anyhow::Result<()> {
    let sets = [json!({}), largest_set(1)?, largest_set(100)?];
    let mut runs = [Vec::new(), Vec::new(), Vec::new()];
    // In turn, so that a change of the machine's load affects all.
    for _ in 0..5 {
        for (set, runs) in sets.iter().zip(&mut runs) {
            runs.push(paused_runtime()?.block_on(measure_run_with(set))?);
        }
    }
    let [none, regular, scattered] = runs.map(|mut runs| {
        runs.sort();
        runs[2]
    });
    println!("{:<48}{:>20}", "median of 5", "per run");
    for (name, time) in [
        ("no outstanding time", none),
        ("10,000 outstanding times in one series", regular),
        ("10,000 outstanding times in 100 series", scattered),
    ] {
        println!("{name:<48}{:>8.2} ms{:>7.2} x", time.as_secs_f64() * 1000.0, time.div_duration_f64(none));
    }
    Ok(())
}

fn main() -> anyhow::Result<()> {
    if !std::env::args().any(|argument| argument == "outstanding") {
        compare_policies()?;
    }
    compare_outstanding()
}

fn compare_policies() -> anyhow::Result<()> {
    let mut plain = None;
    println!("{:<48}{:>20}{:>11}", "median of 5", "reconcile", "second");
    for case in cases() {
        let mut runs = Vec::new();
        for _ in 0..5 {
            runs.push(paused_runtime()?.block_on(measure(&case))?);
        }
        let [step, second] = [0, 1].map(|column| {
            runs.sort_by_key(|run| run[column]);
            runs[2][column]
        });
        let (ratio, verdict) =
            (step.div_duration_f64(*plain.get_or_insert(step)), if step < TARGET { "" } else { "  over" });
        let [step, second] = [step, second].map(|time| time.as_secs_f64() * 1000.0);
        println!("{:<48}{step:>8.1} ms{ratio:>7.1} x{second:>8.1} ms{verdict}", case.name);
    }
    Ok(())
}
