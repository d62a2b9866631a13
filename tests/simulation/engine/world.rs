//! The API server, the replicas and their clocks, and the users' client.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use cronjob_controller::clock::Clock;
use cronjob_controller::cluster::{Concurrency, Election};
use cronjob_controller::controllers::{Counts, Manager, Options, Registration};
use cronjob_controller::notify::Notifier;
use cronjob_controller::sandbox::resources::{Resource, find};
use cronjob_controller::sandbox::service::SandboxService;
use cronjob_controller::sandbox::{self, Sandbox};
use cronjob_controller::telemetry::{Exposition, Registry};
use http::{Method, Request};
use http_body_util::{BodyExt, Full};
use serde_json::{Map, Value, json};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::Service;

use super::history::{Ear, Recorder, What};
use super::line::{Switch, line};
use super::plan::Plan;
use super::{Setting, Subject};
use crate::setup::default_setup;

/// One replica: a place in which one process after the other runs.
pub(crate) struct Replica {
    pub(crate) clock: Clock,
    pub(crate) off_ms: i64,
    /// Processes so far.
    pub(crate) processes: u32,
    pub(crate) running: Option<Running>,
}

/// A process of a replica.
pub(crate) struct Running {
    pub(crate) switch: Switch,
    stop: CancellationToken,
    task: tokio::task::JoinHandle<()>,
    counter: Box<dyn Fn() -> Vec<Counts> + Send + Sync>,
    registry: Registry,
}

pub(crate) struct World {
    pub(crate) sandbox: Sandbox,
    pub(crate) server_clock: Clock,
    pub(crate) replicas: Vec<Replica>,
    pub(crate) recorder: Recorder,
    pub(crate) blown: mpsc::UnboundedSender<(usize, u32)>,
    users: SandboxService,
    background: CancellationToken,
    built_in: CancellationToken,
    tasks: TaskTracker,
    timing: Option<cronjob_controller::cluster::Timing>,
    seed: u64,
    setting: Setting,
    notifier: Box<dyn Fn(Clock, Recorder) -> Notifier>,
}

impl World {
    /// A server, with nobody there yet.
    pub(crate) fn new<S: Subject>(plan: &Plan<S>, blown: mpsc::UnboundedSender<(usize, u32)>) -> Self {
        let server_clock = Clock::starting_at(plan.start);
        let options = sandbox::Options {
            namespaces: plan.namespaces.clone(),
            gc_every: Duration::from_secs(7),
            log_limit: 4000,
            ..Default::default()
        };
        let sandbox = Sandbox::new(server_clock.clone(), plan.seed, options);
        let recorder = Recorder::new::<S>(server_clock.clone());
        assert!(sandbox.listen(Arc::new(recorder.clone())));
        let (background, tasks) = (CancellationToken::new(), TaskTracker::new());
        let (server, cancel) = (sandbox.clone(), background.clone());
        tasks.spawn(async move { server.run_background(cancel).await });
        let (server, cancel, seed) = (sandbox.clone(), background.clone(), plan.seed);
        let setting = S::setting(plan.seed);
        let running = setting.runner;
        tasks.spawn(async move { server.run_jobs(running, seed, cancel).await });
        let (notifier, chaos): (fn(_, _, _, _) -> _, _) = (S::notifier, plan.chaos);
        let replica = |_| Replica { clock: Clock::starting_at(plan.start), off_ms: 0, processes: 0, running: None };
        Self {
            users: sandbox.service_without_faults("users"),
            replicas: (0..plan.replicas).map(replica).collect(),
            sandbox,
            server_clock,
            recorder,
            blown,
            built_in: background.child_token(),
            background,
            tasks,
            timing: plan.timing,
            seed: plan.seed,
            setting,
            notifier: Box::new(move |clock, recorder| notifier(seed, chaos, clock, recorder)),
        }
    }

    /// Starts a process of a replica, unless one runs.
    pub(crate) fn start(&mut self, number: usize) {
        let replica = &mut self.replicas[number];
        if replica.running.is_some() {
            return;
        }
        replica.processes += 1;
        let process = replica.processes;
        let service = self.sandbox.service_of(&format!("r{number}"));
        let (line, switch) = line(service, (number, process), self.blown.clone());
        let client = kube::Client::new(line, "default");
        let election = self.timing.map(|timing| Election {
            namespace: "kube-system".to_owned(),
            name: "cronjob-controller".to_owned(),
            identity: identity(number, process),
            timing,
        });
        let seed = self.seed ^ (number as u64) << 8 ^ u64::from(process);
        let mut setup = default_setup(client, replica.clock.clone(), seed);
        // Fewer requests than reconciles may run at once, as in a cluster, so that reconciles have to wait for each other.
        setup.client_options.concurrency = Concurrency { start: 16, min: 8, max: 24 };
        setup.observer = Some(Arc::new(Ear { recorder: self.recorder.clone(), replica: number, process }));
        setup.election = election;
        let registry = setup.registry.clone();
        let notifier = (self.notifier)(replica.clock.clone(), self.recorder.clone());
        let options = Options { shards: 2, concurrent_syncs: 32, notifier, ..self.setting.options.clone() };
        let manager = Manager::new(setup, options, &self.setting.controllers);
        let counter = Box::new(manager.counter());
        let stop = CancellationToken::new();
        let task = self.tasks.spawn(manager.run(stop.clone()));
        replica.running = Some(Running { switch, stop, task, counter, registry });
        self.recorder.note(What::Started { replica: number, process });
    }

    /// A client that no fault affects.
    pub(crate) fn client(&self, name: &str) -> kube::Client {
        kube::Client::new(self.sandbox.service_without_faults(name), "default")
    }

    /// Starts a controller without a history for one namespace, in place of the built-in one. No fault affects it.
    pub(crate) fn start_built_in(&mut self, namespace: &str) {
        let client = self.client("built-in");
        let setup = default_setup(client, Clock::starting_at(self.server_clock.wall()), self.seed);
        let options = Options {
            shards: 1,
            concurrent_syncs: 8,
            namespaces: [namespace.into()].into(),
            history: false,
            diagnose: false,
            hold_jobs_below_ttl: Duration::ZERO,
            ..Options::default()
        };
        let manager = Manager::new(setup, options, &self.setting.controllers);
        self.built_in = self.background.child_token();
        self.tasks.spawn(manager.run(self.built_in.clone()));
    }

    /// Unlike the built-in controller, its stand-in would go on running a CronJob that is adopted.
    pub(crate) fn stop_built_in(&self) {
        self.built_in.cancel();
    }

    /// Kills the process of a replica in the middle of whatever it does.
    pub(crate) async fn kill(&mut self, number: usize) {
        let replica = &mut self.replicas[number];
        let process = replica.processes;
        if let Some(running) = replica.running.take() {
            running.switch.state.set(super::line::State::Shut);
            running.task.abort();
            let _killed = running.task.await;
            self.recorder.note(What::Ended { replica: number, process });
            if has_reconnected(&running.registry) {
                self.recorder.note(What::Note(RECONNECTED.to_owned()));
            }
            if let Some(line) = breaches(&running.registry, &self.setting.controllers) {
                self.recorder.note(What::Breach(format!("r{number}.{process} {line}")));
            }
        }
    }

    /// Asks the process of a replica to end.
    pub(crate) fn ask_to_end(&self, number: usize) {
        if let Some(running) = &self.replicas[number].running {
            running.stop.cancel();
        }
    }

    /// The replica that leads: as the Lease says, or the only one.
    pub(crate) fn leader(&self) -> usize {
        if self.timing.is_none() {
            return 0;
        }
        let leases = find("coordination.k8s.io", "v1", "leases").unwrap();
        let lease = self.sandbox.get(leases, "kube-system", "cronjob-controller");
        let holder = lease.and_then(|lease| lease["spec"]["holderIdentity"].as_str().map(str::to_owned));
        holder.and_then(|holder| replica_in(&holder)).map_or(0, |(number, _)| number)
    }

    /// Steps a replica's wall clock.
    pub(crate) fn step_clock(&mut self, number: usize, by: TimeDelta) {
        let replica = &mut self.replicas[number];
        replica.off_ms += by.num_milliseconds();
        self.recorder.note(What::Clock { replica: number, off_ms: replica.off_ms });
        replica.clock.step(by);
    }

    /// What is held in memory anywhere, as text; empty if nothing is. A replica that does not run cannot tell: at the end all must.
    pub(crate) fn leftovers(&self) -> String {
        let mut held = Vec::new();
        for (number, replica) in self.replicas.iter().enumerate() {
            match &replica.running {
                Some(running) if !running.task.is_finished() => {
                    let counts = (running.counter)().into_iter().filter(|counts| *counts != Counts::default());
                    held.extend(counts.map(|counts| format!("r{number}: {counts}")));
                }
                _ => held.push(format!("r{number} does not run")),
            }
        }
        held.join("; ")
    }

    pub(crate) fn is_running(&self, number: usize) -> bool {
        self.replicas[number].running.is_some()
    }

    /// Ends everything.
    pub(crate) async fn end(mut self) {
        for number in 0..self.replicas.len() {
            self.kill(number).await;
        }
        self.background.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    // What users do. A refusal is theirs to bear.

    pub(crate) async fn delete(&mut self, resource: &Resource, namespace: &str, name: &str) {
        let path = format!("{}/{name}", collection(resource, namespace));
        let options = json!({"kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": "Background"});
        self.request(Method::DELETE, &path, options).await;
    }

    pub(crate) async fn delete_namespace(&mut self, name: &str) {
        self.request(Method::DELETE, &format!("/api/v1/namespaces/{name}"), json!({})).await;
    }

    /// Lets at most so many objects of each of these kinds, named as a quota names them, stand in a namespace; `None` lifts it.
    pub(crate) async fn set_quota(&mut self, namespace: &str, kinds: &[&str], most: Option<u64>) {
        let quotas = find("", "v1", "resourcequotas").unwrap();
        let Some(most) = most else { return self.delete(quotas, namespace, "jobs").await };
        let hard: Map<String, Value> = kinds.iter().map(|kind| ((*kind).to_owned(), most.to_string().into())).collect();
        let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota",
            "metadata": {"name": "jobs", "namespace": namespace}, "spec": {"hard": hard}});
        self.request(Method::POST, &collection(quotas, namespace), quota).await;
    }

    pub(crate) async fn request(&mut self, method: Method, path: &str, body: Value) {
        let content = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let request = Request::builder().method(method.clone()).uri(path).header("content-type", content);
        let request = request.body(Full::<bytes::Bytes>::from(body.to_string())).unwrap();
        let code = self.users.call(request).await.unwrap();
        let status = code.status().as_u16();
        if !(200..300).contains(&status) {
            let text = code.into_body().collect().await.unwrap().to_bytes();
            let text = serde_json::from_slice::<Value>(&text).unwrap_or_default()["message"].clone();
            assert!(!matches!(status, 400 | 415 | 422), "the script is wrong: {method} {path}: {text}");
            self.recorder.note(What::Note(format!("refused {method} {path} {status}: {text}")));
        }
    }
}

/// What the process itself counted as its mistakes.
///
/// # Panics
/// One of the counters is missing. Only a CronJob controller has `cron_broken_invariants_total`.
fn breaches(registry: &Registry, controllers: &[&Registration]) -> Option<String> {
    let text = registry.encode(Exposition::PrometheusText).unwrap();
    let mut counters = vec!["engine_overlapping_steps_total{", "result=\"panicked\""];
    if controllers.iter().any(|controller| controller.name.ends_with("-cronjob")) {
        counters.push("cron_broken_invariants_total{");
    }
    for counter in &counters {
        assert!(text.contains(counter), "no {counter} in\n{text}");
    }
    let mut lines = text.lines().filter(|line| counters.iter().any(|counter| line.contains(counter)));
    lines.find(|line| !line.ends_with(" 0")).map(str::to_owned)
}

pub(crate) fn identity(replica: usize, process: u32) -> String {
    format!("r{replica}.{process}")
}

/// Replica and process of an identity.
pub(crate) fn replica_in(identity: &str) -> Option<(usize, u32)> {
    let (replica, process) = identity.strip_prefix('r')?.split_once('.')?;
    Some((replica.parse().ok()?, process.parse().ok()?))
}

pub(crate) fn collection(resource: &Resource, namespace: &str) -> String {
    let root = if resource.group.is_empty() { "/api".to_owned() } else { format!("/apis/{}", resource.group) };
    match namespace {
        "" => format!("{root}/{}/{}", resource.version, resource.plural),
        _ => format!("{root}/{}/namespaces/{namespace}/{}", resource.version, resource.plural),
    }
}

/// The note at the end of a process whose connection check has replaced a connection.
pub(super) const RECONNECTED: &str = "reconnected";

fn has_reconnected(registry: &Registry) -> bool {
    let metrics = registry.encode(Exposition::PrometheusText).unwrap();
    metrics.lines().any(|line| line.starts_with("api_reconnects_total{") && !line.ends_with(" 0"))
}
