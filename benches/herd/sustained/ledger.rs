//! What the benchmark's watches show of Jobs, Pods and Warning events. The watch of Pods also drives the fake kubelet.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Context;
use bytes::Bytes;
use cronjob_controller::clock::Clock;
use cronjob_controller::cluster::Clients;
use cronjob_controller::model::WallTime;
use serde::Deserialize;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::super::counts::Counts;
use super::super::figures::{quantile, sorted};
use super::super::support::kubelet::Kubelet;
use super::super::watch::{METADATA, WHOLE, watch};
use super::record::{Minute, Starts, Stored};

/// The beginning of the names of the CronJobs that are never adopted.
pub(super) const OTHER: &str = "other";
/// The same for the every-minute CronJobs of the subject, and for those that are due once.
pub(super) const LOAD: &str = "load";
pub(super) const DAILY: &str = "daily";
/// The same for a burst, whose Pods stay pending. The one kubelet would queue all other Pods behind them.
pub(super) const BURST: &str = "burst";

pub(super) struct Observer {
    shared: Arc<Shared>,
    _guards: Vec<DropGuard>,
}

struct Shared {
    ledger: Mutex<Ledger>,
    kubelet: Kubelet,
    scheduler: bool,
    clock: Clock,
    stop: CancellationToken,
}

#[derive(Default)]
struct Ledger {
    jobs: Stored,
    pods: Stored,
    /// By the scheduled minute since the epoch, then by CronJob.
    runs: BTreeMap<i64, HashMap<String, Run>>,
    /// The Pods given to the kubelet, by uid. A token is cancelled when its Pod is deleted gracefully.
    running: HashMap<String, CancellationToken>,
    /// The last count of each Warning event, by uid.
    repeats: HashMap<String, u64>,
    /// In this minute, by reason.
    warnings: BTreeMap<String, u64>,
    error: Option<anyhow::Error>,
}

/// Seconds from the scheduled time.
struct Run {
    pod_s: f64,
    bound_s: Option<f64>,
}

pub(super) struct Wait {
    pub(super) seconds: f64,
    pub(super) is_skipped: bool,
}

/// The fields that are read of any watch event.
#[derive(Deserialize)]
struct Frame {
    r#type: String,
    object: Object,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Object {
    metadata: Metadata,
    spec: Spec,
    reason: String,
    count: u64,
    series: Series,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    name: String,
    namespace: String,
    uid: String,
    generate_name: String,
    deletion_grace_period_seconds: u64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    node_name: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Series {
    count: u64,
}

type Handler = fn(&Arc<Shared>, &mut Ledger, Frame) -> anyhow::Result<()>;

impl Observer {
    /// Must start before there are Jobs or Pods.
    pub(super) async fn start(clients: &Clients, scheduler: bool) -> anyhow::Result<Self> {
        let (kubelet, stop) = (Kubelet::new(clients.requests.clone()), CancellationToken::new());
        let mut guards = vec![stop.clone().drop_guard()];
        let shared = Arc::new(Shared { ledger: Mutex::default(), kubelet, scheduler, clock: Clock::system(), stop });
        let watches: [(_, _, Handler); 3] = [
            ("/apis/batch/v1/jobs", METADATA, on_job),
            ("/api/v1/pods", if scheduler { WHOLE } else { METADATA }, on_pod),
            ("/api/v1/events?fieldSelector=type%3DWarning", WHOLE, on_warning),
        ];
        for (path, accept, handler) in watches {
            let shared = shared.clone();
            let take = move |lines: Bytes| {
                let mut ledger = shared.ledger();
                for line in lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
                    if let Err(error) = parse(line).and_then(|frame| handler(&shared, &mut ledger, frame)) {
                        ledger.error.get_or_insert(error.context(format!("the watch of {path}")));
                    }
                }
            };
            guards.push(watch(&clients.watches, path, accept, take).await?);
        }
        Ok(Self { shared, _guards: guards })
    }

    pub(super) fn kubelet_requests(&self) -> Counts {
        Counts(self.shared.kubelet.sent())
    }

    /// The stored objects and the warnings since the last call. Fails if a watch or the kubelet did.
    pub(super) fn end_minute(&self) -> anyhow::Result<Minute> {
        let mut ledger = self.shared.ledger();
        if let Some(error) = ledger.error.take() {
            return Err(error);
        }
        let warnings = std::mem::take(&mut ledger.warnings);
        let minute = Minute { jobs: ledger.jobs, pods: ledger.pods, warnings, ..Minute::default() };
        (ledger.jobs.peak, ledger.pods.peak) = (minute.jobs.end, minute.pods.end);
        Ok(minute)
    }

    /// Updates all `minutes` from `first` on, because a run counts for its scheduled minute however late it starts.
    pub(super) fn fill_in_starts(&self, first: WallTime, minutes: &mut [Minute]) {
        let ledger = self.shared.ledger();
        for (minute, scheduled) in minutes.iter_mut().zip(first.timestamp() / 60..) {
            let starts = |prefix: &str| {
                let runs = ledger.runs.get(&scheduled).into_iter().flatten();
                let runs = runs.filter(|(name, _)| name.starts_with(prefix)).map(|(_, run)| run);
                let pod_s = sorted(runs.clone().map(|run| run.pod_s));
                let bound_s = sorted(runs.filter_map(|run| run.bound_s));
                let at = |times: &[f64], q| (!times.is_empty()).then(|| quantile(times, q));
                Starts {
                    started: pod_s.len(),
                    bound: bound_s.len(),
                    pod_p50_s: at(&pod_s, 0.5),
                    pod_p99_s: at(&pod_s, 0.99),
                    bound_p99_s: at(&bound_s, 0.99),
                }
            };
            (minute.load, minute.others, minute.daily) = (starts(LOAD), starts(OTHER), starts(DAILY));
        }
    }

    /// The time from `due` until `cronjob` had a Pod for that run or, if it skipped it, for a later one.
    pub(super) fn wait(&self, cronjob: &str, due: WallTime) -> Option<Wait> {
        let (ledger, minute) = (self.shared.ledger(), due.timestamp() / 60);
        let mut later_minutes = ledger.runs.range(minute..);
        let (started, run) = later_minutes.find_map(|(started, runs)| Some((started, runs.get(cronjob)?)))?;
        Some(Wait { seconds: ((started - minute) * 60) as f64 + run.pod_s, is_skipped: *started != minute })
    }
}

impl Shared {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse(line: &[u8]) -> anyhow::Result<Frame> {
    let frame: Frame = serde_json::from_slice(line)?;
    anyhow::ensure!(frame.r#type != "ERROR", "{}", String::from_utf8_lossy(line));
    Ok(frame)
}

fn count(stored: &mut Stored, frame: &Frame) {
    match frame.r#type.as_str() {
        "ADDED" => stored.end += 1,
        "DELETED" => stored.end = stored.end.saturating_sub(1),
        _ => {}
    }
    stored.peak = stored.peak.max(stored.end);
}

fn on_job(_: &Arc<Shared>, ledger: &mut Ledger, frame: Frame) -> anyhow::Result<()> {
    count(&mut ledger.jobs, &frame);
    Ok(())
}

fn on_warning(_: &Arc<Shared>, ledger: &mut Ledger, Frame { object, .. }: Frame) -> anyhow::Result<()> {
    let count = object.count.max(object.series.count).max(1);
    let before = ledger.repeats.insert(object.metadata.uid, count).unwrap_or_default();
    *ledger.warnings.entry(object.reason).or_default() += count.saturating_sub(before);
    Ok(())
}

fn on_pod(shared: &Arc<Shared>, ledger: &mut Ledger, frame: Frame) -> anyhow::Result<()> {
    count(&mut ledger.pods, &frame);
    let Object { metadata, spec, .. } = frame.object;
    if frame.r#type == "DELETED" {
        ledger.running.remove(&metadata.uid);
        return Ok(());
    }
    let job = metadata.generate_name.trim_end_matches('-').rsplit_once('-');
    let job = job.and_then(|(cronjob, minute)| Some((cronjob, minute.parse::<i64>().ok()?)));
    let (cronjob, minute) = job.with_context(|| format!("Pod {} is not named after a run", metadata.name))?;
    let late_s = (shared.clock.wall().timestamp_millis() - minute * 60_000) as f64 / 1e3;
    let runs = ledger.runs.entry(minute).or_default();
    let run = runs.entry(cronjob.to_owned()).or_insert(Run { pod_s: late_s, bound_s: None });
    if !spec.node_name.is_empty() {
        run.bound_s.get_or_insert(late_s);
    } else if shared.scheduler {
        return Ok(());
    }
    if cronjob.starts_with(BURST) {
        return Ok(());
    }
    let deleted = ledger.running.entry(metadata.uid).or_insert_with(|| {
        let path = format!("/api/v1/namespaces/{}/pods/{}", metadata.namespace, metadata.name);
        let deleted = CancellationToken::new();
        TaskTracker::new().spawn(tend(shared.clone(), path, deleted.clone()));
        deleted
    });
    if metadata.deletion_grace_period_seconds > 0 {
        deleted.cancel();
    }
    Ok(())
}

async fn tend(shared: Arc<Shared>, path: String, deleted: CancellationToken) {
    let life = shared.kubelet.run_timed(&path, deleted);
    if let Some(Err(error)) = shared.stop.run_until_cancelled(life).await {
        shared.ledger().error.get_or_insert(error.context("the fake kubelet"));
    }
}
