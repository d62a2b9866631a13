//! What the benchmark's watches show of Jobs, Pods and Warning events. The watch of Pods also drives the fake kubelets.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use chrono::TimeDelta;
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use serde::{Deserialize, Serialize};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::super::args::Args;
use super::super::counts::Counts;
use super::super::figures::{quantile, sorted};
use super::super::support::kubelet::Kubelet;
use super::super::watch::{WHOLE, watch};
use super::super::world::create_namespace;
use super::cluster::Cluster;
use super::plain_pods::{self, PlainPod, PlainPods};
use super::record::{Minute, Starts, Stored};

/// The beginning of the names of the CronJobs that are never adopted.
pub(super) const OTHER: &str = "other";
/// The same for the every-minute CronJobs of the subject, and for those that are due once.
pub(super) const LOAD: &str = "load";
pub(super) const DAILY: &str = "daily";
/// The same for a burst, and for the CronJob whose Pod fails.
pub(super) const BURST: &str = "burst";
pub(super) const FAILING: &str = "failing";

/// How long a container runs, except in a burst.
const RUNTIME: Duration = Duration::from_secs(15);

pub(super) struct Observer {
    shared: Arc<Shared>,
    _guards: Vec<DropGuard>,
}

struct Shared {
    ledger: Mutex<Ledger>,
    kubelet: Kubelet,
    /// A real cluster has many kubelets, so the other Pods do not queue behind the writes for a burst.
    burst_kubelet: Kubelet,
    burst_runtime: Duration,
    plain_pods: Arc<PlainPods>,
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
#[derive(Default)]
struct Run {
    job_s: Option<f64>,
    node_s: Option<f64>,
    pod_end_s: Option<f64>,
    job_end_s: Option<f64>,
}

/// Seconds from a scheduled time until the run, or the next one if it was skipped, had a Job and a Pod on a node,
/// and until those had ended.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Wait {
    pub(super) job_s: f64,
    pub(super) node_s: f64,
    pub(super) pod_end_s: Option<f64>,
    pub(super) job_end_s: Option<f64>,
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
    status: Status,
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
struct Status {
    phase: String,
    conditions: Vec<Condition>,
}

#[derive(Deserialize)]
struct Condition {
    r#type: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Series {
    count: u64,
}

type Handler = fn(&Arc<Shared>, &mut Ledger, Frame) -> anyhow::Result<()>;

impl Observer {
    /// Also starts the stream of plain Pods. Must start before there are Jobs or Pods.
    pub(super) async fn start(args: &Args, cluster: &Cluster) -> anyhow::Result<Self> {
        // A watch that shared its connection with a busy kubelet would lag.
        let (clients, for_burst) = (cluster.clients().await?, cluster.clients().await?);
        let stop = CancellationToken::new();
        let mut guards = vec![stop.clone().drop_guard()];
        let shared = Arc::new(Shared {
            ledger: Mutex::default(),
            kubelet: Kubelet::new(clients.requests.clone()),
            burst_kubelet: Kubelet::new(for_burst.requests),
            burst_runtime: Duration::from_secs(args.sustained.pod_seconds.into()),
            plain_pods: Arc::new(PlainPods::new(clients.requests.clone())),
            clock: Clock::system(),
            stop,
        });
        let watches: [(_, Handler); 3] = [
            ("/apis/batch/v1/jobs", on_job),
            ("/api/v1/pods", on_pod),
            ("/api/v1/events?fieldSelector=type%3DWarning", on_warning),
        ];
        for (path, handler) in watches {
            let shared = shared.clone();
            let take = move |lines: Bytes| {
                let mut ledger = shared.ledger();
                for line in lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
                    if let Err(error) = parse(line).and_then(|frame| handler(&shared, &mut ledger, frame)) {
                        ledger.error.get_or_insert(error.context(format!("the watch of {path}")));
                    }
                }
            };
            guards.push(watch(clients.watches.first(), path, WHOLE, take).await?);
        }
        create_namespace(&clients.requests, plain_pods::NAMESPACE).await?;
        TaskTracker::new().spawn(shared.stop.clone().run_until_cancelled_owned(shared.plain_pods.clone().run()));
        Ok(Self { shared, _guards: guards })
    }

    pub(super) fn kubelet_requests(&self) -> Counts {
        Counts(self.shared.kubelet.sent())
    }

    /// The stored objects and the warnings since the last call. Fails if a watch or a request did.
    pub(super) fn end_minute(&self) -> anyhow::Result<Minute> {
        let mut ledger = self.shared.ledger();
        if let Some(error) = ledger.error.take().or(self.shared.plain_pods.take_error()) {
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
                let node_s = sorted(runs.filter_map(|run| run.node_s));
                Starts { started: node_s.len(), node_p99_s: (!node_s.is_empty()).then(|| quantile(&node_s, 0.99)) }
            };
            (minute.load, minute.others, minute.daily) = (starts(LOAD), starts(OTHER), starts(DAILY));
            let start = first + TimeDelta::minutes(scheduled - first.timestamp() / 60);
            let plain_pods = self.plain_pods(start, start + TimeDelta::minutes(1));
            let so_far = |pod: &PlainPod| (self.shared.clock.wall() - pod.requested).as_seconds_f64();
            minute.plain_pod_s = plain_pods.iter().map(|pod| pod.node_s.unwrap_or(so_far(pod))).reduce(f64::max);
        }
    }

    pub(super) fn has_job(&self, cronjob: &str, due: WallTime) -> bool {
        self.shared.ledger().runs.get(&(due.timestamp() / 60)).is_some_and(|runs| runs.contains_key(cronjob))
    }

    /// The wait of the run of `cronjob` at `due`, once its Job has finished.
    pub(super) fn wait(&self, cronjob: &str, due: WallTime) -> Option<Wait> {
        let (ledger, minute) = (self.shared.ledger(), due.timestamp() / 60);
        let mut later_minutes = ledger.runs.range(minute..);
        let (started, run) = later_minutes.find_map(|(started, runs)| Some((started, runs.get(cronjob)?)))?;
        let skipped_s = ((started - minute) * 60) as f64;
        Some(Wait {
            job_s: skipped_s + run.job_s?,
            node_s: skipped_s + run.node_s?,
            pod_end_s: Some(skipped_s + run.pod_end_s?),
            job_end_s: Some(skipped_s + run.job_end_s?),
            is_skipped: *started != minute,
        })
    }

    /// The plain Pods that were requested from `start` until before `end`.
    pub(super) fn plain_pods(&self, start: WallTime, end: WallTime) -> Vec<PlainPod> {
        self.shared.plain_pods.requested(start, end)
    }
}

impl Shared {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse(line: &[u8]) -> anyhow::Result<Frame> {
    // In an error event, `status` is a string.
    serde_json::from_slice(line).with_context(|| String::from_utf8_lossy(line).into_owned())
}

fn count(stored: &mut Stored, frame: &Frame) {
    match frame.r#type.as_str() {
        "ADDED" => stored.end += 1,
        "DELETED" => stored.end = stored.end.saturating_sub(1),
        _ => {}
    }
    stored.peak = stored.peak.max(stored.end);
}

/// The run of the Job with this name, and the seconds since its scheduled time.
fn run_of<'a>(shared: &Shared, ledger: &'a mut Ledger, job: &str) -> anyhow::Result<(&'a mut Run, f64)> {
    let parts = job.rsplit_once('-').and_then(|(cronjob, minute)| Some((cronjob, minute.parse::<i64>().ok()?)));
    let (cronjob, minute) = parts.with_context(|| format!("Job {job} is not named after a run"))?;
    let late_s = (shared.clock.wall().timestamp_millis() - minute * 60_000) as f64 / 1e3;
    Ok((ledger.runs.entry(minute).or_default().entry(cronjob.to_owned()).or_default(), late_s))
}

fn on_job(shared: &Arc<Shared>, ledger: &mut Ledger, frame: Frame) -> anyhow::Result<()> {
    count(&mut ledger.jobs, &frame);
    let (run, late_s) = run_of(shared, ledger, &frame.object.metadata.name)?;
    run.job_s.get_or_insert(late_s);
    if frame.object.status.conditions.iter().any(|condition| matches!(&*condition.r#type, "Complete" | "Failed")) {
        run.job_end_s.get_or_insert(late_s);
    }
    Ok(())
}

fn on_warning(_: &Arc<Shared>, ledger: &mut Ledger, Frame { object, .. }: Frame) -> anyhow::Result<()> {
    let count = object.count.max(object.series.count).max(1);
    let before = ledger.repeats.insert(object.metadata.uid, count).unwrap_or_default();
    *ledger.warnings.entry(object.reason).or_default() += count.saturating_sub(before);
    Ok(())
}

fn on_pod(shared: &Arc<Shared>, ledger: &mut Ledger, frame: Frame) -> anyhow::Result<()> {
    if frame.object.metadata.namespace == plain_pods::NAMESPACE {
        if !frame.object.spec.node_name.is_empty() {
            shared.plain_pods.on_bound(&frame.object.metadata.name, shared.clock.wall());
        }
        return Ok(());
    }
    count(&mut ledger.pods, &frame);
    let Object { metadata, spec, status, .. } = frame.object;
    if frame.r#type == "DELETED" {
        ledger.running.remove(&metadata.uid);
        return Ok(());
    }
    if spec.node_name.is_empty() {
        return Ok(());
    }
    let (run, late_s) = run_of(shared, ledger, metadata.generate_name.trim_end_matches('-'))?;
    run.node_s.get_or_insert(late_s);
    if matches!(&*status.phase, "Succeeded" | "Failed") {
        run.pod_end_s.get_or_insert(late_s);
    }
    let deleted = ledger.running.entry(metadata.uid).or_insert_with(|| {
        let deleted = CancellationToken::new();
        TaskTracker::new().spawn(tend(shared.clone(), metadata.namespace, metadata.name, deleted.clone()));
        deleted
    });
    if metadata.deletion_grace_period_seconds > 0 {
        deleted.cancel();
    }
    Ok(())
}

async fn tend(shared: Arc<Shared>, namespace: String, name: String, deleted: CancellationToken) {
    let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
    let exit_code = u8::from(namespace.starts_with(FAILING));
    let is_burst = name.starts_with(BURST);
    let (kubelet, runtime) =
        if is_burst { (&shared.burst_kubelet, shared.burst_runtime) } else { (&shared.kubelet, RUNTIME) };
    let life = kubelet.run_timed(&path, runtime, exit_code, deleted);
    if let Some(Err(error)) = shared.stop.run_until_cancelled(life).await {
        shared.ledger().error.get_or_insert(error.context("the fake kubelet"));
    }
}
