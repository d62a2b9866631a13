//! The sandbox with the controllers and CronJobs in the namespace `default`, in virtual time. Most tests have one,
//! `task`. This file also stands in for the Job controller and the kubelet, because the sandbox's own cannot keep a
//! container from starting.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use chrono::{SubsecRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{CronJobScope, Manager, Observe, Options, Registration};
use cronjob_controller::model::WallTime;
use cronjob_controller::sandbox::resources::{Resource, find};
use cronjob_controller::sandbox::store::Store;
use cronjob_controller::sandbox::{self, Sandbox, server};
use http::Method;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::rows::{MissedRuns, Mode};
use crate::support::request::request;
use crate::support::setup::default_setup;

/// The times of a backfill. They lie before the creation of the CronJob.
pub(super) const BACKFILLED: [&str; 3] = ["06:10:00", "06:20:00", "06:50:00"];
const CRONJOBS: &str = "/apis/batch/v1/namespaces/default/cronjobs";
const TICK: Duration = Duration::from_secs(5);
const JOB_DURATION: TimeDelta = TimeDelta::seconds(45);

pub(super) fn at(time: &str) -> WallTime {
    format!("2026-03-02T{time}Z").parse().unwrap()
}

/// What is wrong with the Job template. The container's image stands for it.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    None,
    /// The container exits with 1. Of a backfill, only the time in the middle does.
    Exits,
    CannotStart,
}

impl Fault {
    fn image(self) -> &'static str {
        match self {
            Self::None => "busybox",
            Self::Exits => "exits",
            Self::CannotStart => "runs-as-root",
        }
    }
}

/// What a Job does, judged by its variables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Work {
    Scheduled,
    /// With `missed-runs: all`, that of one scheduled time.
    Period(WallTime),
    Trial,
    Backfill(WallTime),
    BackfillWithoutVariable(WallTime),
}

impl Work {
    fn of(job: &Value, missed_runs: MissedRuns) -> Self {
        let variables = container(job)["env"].as_array().cloned().unwrap_or_default();
        let variable = |name: &str| variables.iter().find(|variable| variable["name"] == name);
        let time = scheduled_time(job);
        if let (MissedRuns::All, Some(time)) = (missed_runs, time) {
            return Self::Period(time);
        }
        let backfilled = time.filter(|time| BACKFILLED.map(at).contains(time));
        match (backfilled, variable("MODE").is_some()) {
            (Some(time), true) => Self::Backfill(time),
            (Some(time), false) => Self::BackfillWithoutVariable(time),
            (None, true) => Self::Trial,
            (None, false) => Self::Scheduled,
        }
    }
}

fn container(job: &Value) -> &Value {
    &job["spec"]["template"]["spec"]["containers"][0]
}

fn scheduled_time(job: &Value) -> Option<WallTime> {
    let variable = container(job)["env"].as_array()?.iter().find(|it| it["name"] == "CRONJOB_SCHEDULED_TIME")?;
    Some(time_in(&variable["value"]))
}

/// Whether the scheduled time of `job` is among the arguments of its container, which makes it fail.
fn has_bad_time(job: &Value) -> bool {
    let mut bad_times = container(job)["args"].as_array().into_iter().flatten();
    bad_times.any(|time| Some(time_in(time)) == scheduled_time(job))
}

/// A Job that has succeeded for a scheduled time.
#[derive(Clone, Debug)]
pub(super) struct Success {
    pub(super) cronjob: String,
    pub(super) time: WallTime,
    pub(super) start: WallTime,
    pub(super) end: WallTime,
    /// As in `NAME=value`, without the scheduled time.
    pub(super) variables: Vec<String>,
}

fn time_in(value: &Value) -> WallTime {
    value.as_str().unwrap().parse().unwrap()
}

fn jobs() -> &'static Resource {
    find("batch", "v1", "jobs").unwrap()
}

fn pods() -> &'static Resource {
    find("", "v1", "pods").unwrap()
}

pub(super) struct Cluster {
    sandbox: Sandbox,
    clock: Clock,
    mode: Mode,
    missed_runs: MissedRuns,
    kubeconfig: NamedTempFile,
    tasks: TaskTracker,
    shutdown: CancellationToken,
    /// The controller that starts the runs.
    scheduler: Option<(CancellationToken, JoinHandle<()>)>,
    /// The revision at which the Jobs were last looked at, and when the next of them ends.
    seen: (u64, Option<WallTime>),
    successes: BTreeMap<Work, usize>,
    succeeded_jobs: Vec<Success>,
}

impl Cluster {
    /// Returns once the run of 07:50 has succeeded. That success is not counted.
    pub(super) async fn start(mode: Mode, missed_runs: MissedRuns, cronjob: Value) -> Self {
        let mut cluster = Self::with_cronjobs(mode, missed_runs, [cronjob]).await;
        cluster.pass_until("07:52:00").await;
        assert_eq!(Vec::from_iter(std::mem::take(&mut cluster.successes).into_values()), [1]);
        cluster
    }

    /// Returns at 07:49:50, when the `cronjobs` have just been created.
    pub(super) async fn with_cronjobs(
        mode: Mode,
        missed_runs: MissedRuns,
        cronjobs: impl IntoIterator<Item = Value>,
    ) -> Self {
        let clock = Clock::starting_at(at("07:49:50"));
        let sandbox = Sandbox::new(clock.clone(), 1, sandbox::Options { gc_every: TICK, ..Default::default() });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let kubeconfig = NamedTempFile::new().unwrap();
        std::fs::write(&kubeconfig, server::kubeconfig(listener.local_addr().unwrap())).unwrap();
        let (tasks, shutdown) = (TaskTracker::new(), CancellationToken::new());
        let (server, stop) = (sandbox.clone(), shutdown.clone());
        tasks.spawn(async move { tokio::join!(server.serve(listener, stop.clone()), server.run_background(stop)) });

        let (scheduler, seen, successes, succeeded_jobs) = Default::default();
        let mut cluster = Self {
            sandbox,
            clock,
            mode,
            missed_runs,
            kubeconfig,
            tasks,
            shutdown,
            scheduler,
            seen,
            successes,
            succeeded_jobs,
        };
        for cronjob in cronjobs {
            cluster.send(Method::POST, CRONJOBS, cronjob).await.unwrap();
        }
        if mode == Mode::Observed {
            cluster.start_controller(Self::installed(), cluster.shutdown.clone());
        }
        cluster.start_scheduling();
        cluster
    }

    /// The options of an installation beside the built-in controller.
    fn installed() -> Options {
        Options { scope: CronJobScope::Marked, observe: Observe::All, ..Options::default() }
    }

    /// Without a run history, this controller stands in for the built-in one.
    fn built_in() -> Options {
        Options { history: false, diagnose: false, hold_jobs_below_ttl: Duration::ZERO, ..Options::default() }
    }

    fn start_controller(&self, options: Options, stop: CancellationToken) -> JoinHandle<()> {
        let setup = default_setup(self.sandbox.client(), self.clock.clone(), 1);
        let mut controllers = Registration::by_default();
        controllers.retain(|controller| controller.answers_to("kubernetes-cronjob"));
        self.tasks.spawn(Manager::new(setup, options, &controllers).run(stop))
    }

    pub(super) fn start_scheduling(&mut self) {
        let options = if self.mode == Mode::Adopted { Self::installed() } else { Self::built_in() };
        let stop = self.shutdown.child_token();
        self.scheduler = Some((stop.clone(), self.start_controller(options, stop)));
    }

    pub(super) async fn stop_scheduling(&mut self) {
        let (stop, task) = self.scheduler.take().unwrap();
        stop.cancel();
        task.await.unwrap();
    }

    pub(super) async fn end(self) {
        self.shutdown.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    pub(super) fn kubeconfig(&self) -> &Path {
        self.kubeconfig.path()
    }

    pub(super) fn now(&self) -> WallTime {
        self.clock.wall().trunc_subsecs(0)
    }

    pub(super) fn successes(&self) -> BTreeMap<Work, usize> {
        self.successes.clone()
    }

    /// The successes of `cronjob`, by their scheduled time.
    pub(super) fn successes_of(&self, cronjob: &str) -> Vec<Success> {
        let mut successes = Vec::from_iter(self.succeeded_jobs.iter().filter(|it| it.cronjob == cronjob).cloned());
        successes.sort_by_key(|success| success.time);
        successes
    }

    pub(super) fn annotations(&self) -> Value {
        self.cronjob("task")["metadata"]["annotations"].take()
    }

    pub(super) fn cronjob(&self, name: &str) -> Value {
        self.sandbox.get(find("batch", "v1", "cronjobs").unwrap(), "default", name).unwrap()
    }

    pub(super) fn sandbox(&self) -> &Sandbox {
        &self.sandbox
    }

    async fn send(&self, method: Method, path: &str, body: Value) -> Result<Value, Value> {
        request(&self.sandbox.client(), method, path, &body).await
    }

    pub(super) async fn patch(&self, patch: Value) {
        self.patch_cronjob("task", patch).await;
    }

    pub(super) async fn patch_cronjob(&self, name: &str, patch: Value) {
        self.send(Method::PATCH, &format!("{CRONJOBS}/{name}"), patch).await.unwrap();
    }

    /// Lets the new Jobs of `cronjob` fail for these scheduled `times` only.
    pub(super) async fn set_bad_times(&self, cronjob: &str, times: &[WallTime]) {
        let pod = json!({"containers": [{"name": "work", "image": Fault::None.image(), "args": times}]});
        let patch = json!({"spec": {"jobTemplate": {"spec": {"template": {"spec": pod}}}}});
        self.send(Method::PATCH, &format!("{CRONJOBS}/{cronjob}"), patch).await.unwrap();
    }

    pub(super) async fn set_fault(&self, fault: Fault) {
        let pod = json!({"containers": [{"name": "work", "image": fault.image()}]});
        self.patch(json!({"spec": {"jobTemplate": {"spec": {"template": {"spec": pod}}}}})).await;
    }

    /// Deletes a Job as kubectl does.
    pub(super) async fn delete_job(&self, name: &str) -> Result<(), String> {
        let options = json!({"kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": "Background"});
        let path = format!("/apis/batch/v1/namespaces/default/jobs/{name}");
        self.send(Method::DELETE, &path, options).await.map(drop).map_err(|status| status["message"].to_string())
    }

    fn all_jobs(&self) -> Vec<Value> {
        self.sandbox.with_store(|store| {
            let stored = store.collection(jobs()).into_iter().flat_map(|jobs| jobs.range("default", None));
            stored.map(|job| job.value()).collect()
        })
    }

    pub(super) fn newest_job_creation(&self) -> String {
        let jobs = self.all_jobs();
        jobs.iter().filter_map(|job| job["metadata"]["creationTimestamp"].as_str()).max().unwrap().to_owned()
    }

    pub(super) async fn pass_until(&mut self, time: &str) {
        while self.now() < at(time) {
            self.tick().await;
        }
    }

    pub(super) async fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds.div_ceil(TICK.as_secs()) {
            self.tick().await;
        }
    }

    /// Lets time pass until no Job is working, and none has followed the last one.
    pub(super) async fn pass_until_idle(&mut self) {
        let mut idle_ticks = 0;
        while idle_ticks < 3 {
            self.tick().await;
            idle_ticks = if self.seen.1.is_some() { 0 } else { idle_ticks + 1 };
        }
    }

    /// Whether a Job is working, or an object has changed since the Jobs were last looked at.
    pub(super) fn is_busy(&self) -> bool {
        self.seen.1.is_some() || self.sandbox.with_store(Store::revision) != self.seen.0
    }

    pub(super) async fn tick(&mut self) {
        tokio::time::sleep(TICK / 2).await;
        let revision = self.sandbox.with_store(Store::revision);
        let (seen_revision, next_end) = self.seen;
        if revision != seen_revision || next_end.is_some_and(|end| end <= self.now()) {
            let mut ends = Vec::new();
            for job in self.all_jobs() {
                ends.extend(self.advance(job).await);
            }
            self.seen = (revision, ends.into_iter().min());
        }
        tokio::time::sleep(TICK / 2).await;
    }

    /// Starts or ends `job` if it is time to. Returns when it will end, if it is working.
    async fn advance(&mut self, job: Value) -> Option<WallTime> {
        let status = &job["status"];
        if status["conditions"].is_array() || job["metadata"]["deletionTimestamp"].is_string() {
            return None;
        }
        if status["startTime"].is_null() {
            return self.start_job(job).await;
        }
        if status["ready"] == 0 {
            return None;
        }
        let end = time_in(&status["startTime"]) + JOB_DURATION;
        if end > self.now() {
            return Some(end);
        }
        self.end_job(job);
        None
    }

    async fn start_job(&self, job: Value) -> Option<WallTime> {
        let (name, now) = (job["metadata"]["name"].as_str().unwrap(), self.now());
        let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": job["metadata"]["uid"],
            "controller": true});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": job["spec"]["template"]["spec"],
            "metadata": {"name": format!("{name}-x7k2p"), "labels": {"job-name": name}, "ownerReferences": [owner]}});
        let pod = self.send(Method::POST, "/api/v1/namespaces/default/pods", pod).await.unwrap();
        if container(&job)["image"] == Fault::CannotStart.image() {
            let message = format!(
                "container has runAsNonRoot and image will run as root (pod: \"{name}-x7k2p_default({})\", container: work)",
                pod["metadata"]["uid"].as_str().unwrap()
            );
            let waiting = json!({"waiting": {"reason": "CreateContainerConfigError", "message": message}});
            self.store_statuses(job, json!({"startTime": now, "active": 1, "ready": 0}), "Pending", waiting);
            return None;
        }
        let running = json!({"running": {"startedAt": now}});
        self.store_statuses(job, json!({"startTime": now, "active": 1, "ready": 1}), "Running", running);
        Some(now + JOB_DURATION)
    }

    fn end_job(&mut self, job: Value) {
        let (work, start, now) = (Work::of(&job, self.missed_runs), job["status"]["startTime"].clone(), self.now());
        let is_spared = matches!(work, Work::Backfill(time) if time != at(BACKFILLED[1]));
        let exit = |code: i32, reason: &str| json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": start, "finishedAt": now}});
        if container(&job)["image"] == Fault::Exits.image() && !is_spared || has_bad_time(&job) {
            let failed = json!({"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded", "lastTransitionTime": now});
            let status = json!({"startTime": start, "failed": 1, "conditions": [failed]});
            self.store_statuses(job, status, "Failed", exit(1, "Error"));
            return;
        }
        *self.successes.entry(work).or_default() += 1;
        if let Some(time) = scheduled_time(&job) {
            let cronjob = job["metadata"]["ownerReferences"][0]["name"].as_str().unwrap().to_owned();
            let variables = container(&job)["env"].as_array().unwrap().iter();
            let variables =
                variables.map(|it| [&it["name"], &it["value"]].map(|part| part.as_str().unwrap()).join("="));
            let variables = variables.filter(|variable| !variable.starts_with("CRONJOB_")).collect();
            self.succeeded_jobs.push(Success { cronjob, time, start: time_in(&start), end: now, variables });
        }
        let complete = json!({"type": "Complete", "status": "True", "lastTransitionTime": now});
        let status = json!({"startTime": start, "completionTime": now, "succeeded": 1, "conditions": [complete]});
        self.store_statuses(job, status, "Succeeded", exit(0, "Completed"));
    }

    /// Stores the `status` of `job`, and the `phase` of its Pod with the `state` of the container.
    fn store_statuses(&self, mut job: Value, status: Value, phase: &str, state: Value) {
        let name = format!("{}-x7k2p", job["metadata"]["name"].as_str().unwrap());
        let mut pod = self.sandbox.get(pods(), "default", &name).unwrap();
        pod["status"] = json!({"phase": phase, "containerStatuses": [{"name": "work", "state": state}]});
        job["status"] = status;
        assert!(self.sandbox.store_unvalidated(pods(), &pod) && self.sandbox.store_unvalidated(jobs(), &job));
    }
}
