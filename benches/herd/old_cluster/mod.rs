//! `old-cluster`: the first minutes of an observing install on a large cluster that has run for days. It is measured at
//! a tenth of the size too, to show how the work grows.

mod objects;

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use dashmap::DashMap;
use serde_json::Value;
use tokio::time::sleep;

use self::objects::{Amount, Condition};
use super::args::Args;
use super::figures::ratio;
use super::observer::Observer;
use super::process::{Usage, usage};
use super::progress::bar;
use super::report::{Report, Table, title};
use super::server::{ACCOUNT, BINARY, SYSTEM};
use super::support::controlplane::{ControlPlane, Options, free_ports};
use super::support::web::get_plain;
use super::target::{Bound, Target};
use super::webhook::Webhook;

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/install-observe.yaml");
const OURS: &str = "ours";
/// The longest wait for the next history, or for the alerts after the last one.
const PATIENCE: Duration = Duration::from_secs(300);

/// The first alert about a CronJob.
struct Alert {
    cause: String,
    received_at: WallTime,
}

/// The figures of one size. Times are in seconds after the start of the process.
struct Measured {
    amounts: [Amount; 3],
    unhealthy: usize,
    wrong_alerts: usize,
    listed_s: f64,
    last_alert_s: f64,
    last_history_s: f64,
    reconciles: f64,
    terms: usize,
    usage: Usage,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let sizes = [args.cronjobs().div_ceil(10), args.cronjobs()];
    let (small, large) = (measure(args, sizes[0]).await?, measure(args, sizes[1]).await?);
    let both = [&small, &large];
    let row = |name: &str, figure: fn(&Measured) -> f64| (name.to_owned(), both.map(|one| Some(figure(one))).to_vec());
    let rows = vec![
        row("Jobs", |one| one.amounts[1].count as f64),
        row("Pods", |one| one.amounts[2].count as f64),
        row("a CronJob, kB", |one| one.kilobytes(0)),
        row("a Job, kB", |one| one.kilobytes(1)),
        row("a Pod, kB", |one| one.kilobytes(2)),
        row("failing or stuck", |one| one.unhealthy as f64),
        row("wrong first alerts", |one| one.wrong_alerts as f64),
        row("all listed, s", |one| one.listed_s),
        row("last first alert, s", |one| one.last_alert_s),
        row("last history, s", |one| one.last_history_s),
        row("reconciles of a CronJob", Measured::reconciles_each),
        row("leadership terms", |one| one.terms as f64),
        row("CPU, s", |one| one.usage.cpu_s),
        row("own memory, MiB", |one| one.usage.own_mib),
        row("peak resident memory, MiB", |one| one.usage.peak_mib),
    ];
    let worst = |figure: fn(&Measured) -> f64| figure(&small).max(figure(&large));
    let targets = vec![
        Target::new("wrong first alerts", worst(|one| one.wrong_alerts as f64), Bound::AtMost(0.0)),
        Target::new("reconciles of a CronJob", worst(Measured::reconciles_each), Bound::AtMost(4.0)),
        Target::new("CPU for ten times the size", ratio(large.usage.cpu_s, small.usage.cpu_s), Bound::AtMost(15.0)),
        Target::new(
            "from the lists to the last history, s",
            worst(|one| one.last_history_s - one.listed_s),
            Bound::AtMost(300.0),
        ),
    ];
    let columns = sizes.map(|size| format!("{size} CronJobs")).to_vec();
    let tables = vec![Table { title: "the first minutes", columns, rows }];
    Ok(Report { title: title(args, "an observing install on an old cluster"), tables, targets })
}

impl Measured {
    fn kilobytes(&self, kind: usize) -> f64 {
        self.amounts[kind].bytes as f64 / self.amounts[kind].count as f64 / 1000.0
    }

    fn reconciles_each(&self) -> f64 {
        self.reconciles / self.amounts[0].count as f64
    }
}

async fn measure(args: &Args, cronjobs: usize) -> anyhow::Result<Measured> {
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    let amounts = objects::fill(&plane, cronjobs).await?;
    let mut histories = Observer::of_histories(&plane.client().await).await?;
    let (webhook, alerts) = receive_first_alerts().await?;
    let [metrics_port] = free_ports();
    let mut command = install(args, &plane, &webhook, metrics_port)?;

    let started_at = Clock::system().wall();
    let pid = plane.spawn(OURS, &mut command);
    let bar = bar("waiting for the histories", cronjobs);
    histories.wait_for(cronjobs, PATIENCE, &bar).await.with_context(|| plane.logged(OURS))?;
    bar.finish_and_clear();
    let unhealthy = (0..cronjobs).filter(|number| Condition::of(*number) != Condition::Healthy).count();
    for _ in 0..PATIENCE.as_secs() {
        if alerts.len() >= unhealthy && log_times(&plane, "cache synced").len() >= 4 {
            break;
        }
        sleep(Duration::from_secs(1)).await;
    }
    // The last writes cause reconciles too.
    sleep(Duration::from_secs(10)).await;
    ensure!(!plane.has_ended(pid), "the controller has ended: {}", plane.logged(OURS));
    if let Some(folder) = &args.logs {
        std::fs::copy(plane.log(OURS), folder.join(format!("{OURS}-{cronjobs}.log")))?;
    }

    let seconds = |time: Option<WallTime>| (time.unwrap_or(started_at) - started_at).as_seconds_f64();
    Ok(Measured {
        amounts,
        unhealthy,
        wrong_alerts: (0..cronjobs).filter(|number| !has_right_alert(&alerts, *number)).count(),
        listed_s: seconds(log_times(&plane, "cache synced").pop()),
        last_alert_s: seconds(alerts.iter().map(|alert| alert.received_at).max()),
        last_history_s: seconds(histories.seen().pop()),
        reconciles: count_reconciles(metrics_port).await?,
        terms: log_times(&plane, "became leader").len(),
        usage: usage(&[pid])?,
    })
}

/// Starts a receiver that keeps the first alert about each `namespace/name`.
async fn receive_first_alerts() -> anyhow::Result<(Webhook, Arc<DashMap<String, Alert>>)> {
    let alerts = Arc::new(DashMap::new());
    let received = alerts.clone();
    let keep = move |event: Value| {
        let [subject, cause] = [&event["subject"], &event["data"]["cause"]].map(|it| it.as_str().unwrap_or_default());
        let alert = Alert { cause: cause.to_owned(), received_at: Clock::system().wall() };
        received.entry(subject.to_owned()).or_insert(alert);
    };
    Ok((Webhook::start(keep).await?, alerts))
}

/// Whether the first alert about a CronJob has its Pod's cause. A healthy one must have no alert.
fn has_right_alert(alerts: &DashMap<String, Alert>, number: usize) -> bool {
    let expected = match Condition::of(number) {
        Condition::Healthy => None,
        Condition::Failing => Some("OOMKilled"),
        Condition::Stuck => Some("ImagePull"),
    };
    let alert = alerts.get(&format!("{}/{}", objects::namespace(number), objects::name(number)));
    alert.as_ref().map(|alert| &*alert.cause) == expected
}

/// Applies the observing manifest with the permission to read logs. Returns the command of its container.
fn install(args: &Args, plane: &ControlPlane, webhook: &Webhook, metrics_port: u16) -> anyhow::Result<Command> {
    let account = format!("--serviceaccount={SYSTEM}:{ACCOUNT}");
    plane.kubectl_ok(&["create", "--validate=false", "-f", MANIFEST]);
    plane.kubectl_ok(&["create", "clusterrole", "logs", "--verb=get", "--resource=pods/log"]);
    plane.kubectl_ok(&["create", "clusterrolebinding", "logs", "--clusterrole=logs", &account]);
    let only_args = "jsonpath={.spec.template.spec.containers[0].args}";
    let flags = plane.kubectl_ok(&["get", "deployment", ACCOUNT, "-n", SYSTEM, "-o", only_args]);
    let configuration = plane.path("configuration.json");
    std::fs::write(&configuration, webhook.configuration(&plane.path("url"))?.to_string())?;
    let mut command = Command::new(args.binary.as_deref().unwrap_or(Path::new(BINARY)));
    command.args(serde_json::from_str::<Vec<String>>(&flags)?).args([
        format!("--kubeconfig={}", plane.service_account_kubeconfig("account", SYSTEM, ACCOUNT).display()),
        format!("--config={}", configuration.display()),
        format!("--leader-elect-resource-namespace={SYSTEM}"),
        format!("--metrics-bind-address=127.0.0.1:{metrics_port}"),
    ]);
    command.args(["--metrics-secure=false", "--health-probe-bind-address=0", "--read-logs"]);
    Ok(command)
}

/// When the controller has logged `message`.
fn log_times(plane: &ControlPlane, message: &str) -> Vec<WallTime> {
    let log = plane.logged(OURS);
    let lines = log.lines().filter_map(|line| line.parse::<Value>().ok()).filter(|line| line["message"] == message);
    lines.filter_map(|line| line["timestamp"].as_str()?.parse().ok()).collect()
}

async fn count_reconciles(metrics_port: u16) -> anyhow::Result<f64> {
    let (code, metrics) = get_plain(metrics_port, "/metrics").await?;
    ensure!(code == 200, "the controller's metrics: {code}");
    let series = metrics.lines().filter(|line| line.starts_with("engine_steps_total{name=\"kubernetes-cronjob\","));
    let reconciles = series.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum();
    ensure!(reconciles > 0.0, "the controller's metrics count no reconcile");
    Ok(reconciles)
}
