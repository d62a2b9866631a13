//! What the four kinds of receivers, `list` and the metrics say about one CronJob, adopted and observed.

mod backfills;
mod behind;
mod causes;
mod classics;
mod clocks;
mod cluster_messages;
mod crash_loops;
mod delivery;
mod evidence;
mod false_green;
mod false_red;
mod first_histories;
mod first_lists;
mod floods;
mod gaps;
mod half_done;
mod harmless;
mod held;
mod hidden_obstacles;
mod identity;
mod intent;
mod lapse_messages;
mod lapses;
mod late_logs;
mod late_runs;
mod logs;
mod masking;
mod outstanding;
mod owed;
mod queues;
mod receivers;
mod recoveries;
mod recreations;
mod rejections;
mod repairs;
mod rewrites;
mod stranded;
mod stuck_backfills;
mod suspensions;
mod unproven;
mod zero_deadline;

use std::cell::Cell;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::cli::Listing;
use cronjob_controller::controllers::{CronJobScope, Observe};
use cronjob_controller::notify::{Notifier, Request};
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use http::Method;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::controller::apis::{APIS, Api, today};
use crate::controller::world::World;
use crate::transport::status_transport;

const BATCH: Api = APIS[0];
const DAILY: &str = "0 8 * * *";
const MINUTELY: &str = "* * * * *";
const TYPES: [&str; 4] = ["slack", "alertmanager", "healthchecks", "cloudevents"];
const NOTHING: [&str; 0] = [];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Adopted,
    Observed,
}

const MODES: [Mode; 2] = [Mode::Adopted, Mode::Observed];

#[derive(Default)]
struct Accepted {
    requests: Mutex<Vec<Request>>,
    /// The receiver that is down, and how many requests it has rejected.
    down: Mutex<Option<(&'static str, usize)>>,
}

impl Accepted {
    /// Records `request` unless its receiver is down, and returns the HTTP status.
    fn respond(&self, request: Request) -> u16 {
        if let Some((receiver, rejected)) = &mut *self.down.lock().unwrap()
            && *receiver == request.receiver
        {
            *rejected += 1;
            return 503;
        }
        self.requests.lock().unwrap().push(request);
        200
    }
}

/// Default receivers, each named after its type.
fn config(types: &[&str]) -> Value {
    let receiver = |kind| json!({"name": kind, "type": kind, "urlFile": "unused", "default": true});
    json!({"receivers": Vec::from_iter(types.iter().map(receiver))})
}

/// The CronJob `default/c` from 07:59:30 on.
struct Scene {
    world: World,
    api: Api,
    accepted: Arc<Accepted>,
    /// The test has expected silence, so its end has to show that an alarm would have arrived.
    needs_control: Cell<bool>,
}

impl Scene {
    /// No controller runs yet, and nothing runs the Jobs.
    async fn idle(mode: Mode, api: Api, cronjob: Value) -> Self {
        Self::idle_in(World::new(&today("07:59:30")), mode, api, cronjob).await
    }

    async fn idle_in(mut world: World, mode: Mode, api: Api, cronjob: Value) -> Self {
        if mode == Mode::Observed {
            (world.options.scope, world.options.observe) = (CronJobScope::None, Observe::All);
        }
        world.create(&cronjob).await;
        Self { world, api, accepted: Arc::default(), needs_control: Cell::new(false) }
    }

    /// An observed CronJob that can be adopted. The token stops the stand-in for the built-in controller.
    async fn adoptable(api: Api, cronjob: Value) -> (Self, CancellationToken) {
        let mut scene = Self::idle(Mode::Observed, api, cronjob).await;
        scene.world.options.scope = CronJobScope::Marked;
        scene.world.run_jobs_with_pods();
        let built_in = scene.world.start_built_in();
        scene.restart(config(&TYPES)).await;
        (scene, built_in)
    }

    /// Unlike the built-in controller, its stand-in would go on running the CronJob.
    async fn adopt(&self, time: &str, built_in: &CancellationToken) {
        self.until(time).await;
        built_in.cancel();
        self.mark("true", json!(0)).await;
    }

    async fn release(&self, time: &str) -> CancellationToken {
        self.until(time).await;
        self.mark("false", Value::Null).await;
        self.world.start_built_in()
    }

    async fn mark(&self, managed: &str, deadline: Value) {
        let metadata = json!({"labels": {"cronjob-controller.dev/managed": managed}});
        self.api.patch(&self.world, json!({"metadata": metadata, "spec": {"startingDeadlineSeconds": deadline}})).await;
    }

    async fn trigger(&self, time: &str, id: &str) {
        self.until(time).await;
        self.api.annotate(&self.world, json!({format!("cronjob-controller.dev/run.{id}"): "now"})).await;
    }

    fn take_down(&self, receiver: &'static str) {
        *self.accepted.down.lock().unwrap() = Some((receiver, 0));
    }

    fn bring_up(&self) {
        let (receiver, rejected) = self.accepted.down.lock().unwrap().take().unwrap();
        assert!(rejected > 0, "{receiver} got no request while it was down");
    }

    /// The successes, failures and misses of the past 30 days.
    async fn counts(&self) -> [u64; 3] {
        let days = self.listed().await["last30Days"].take();
        ["succeeded", "failed", "missed"].map(|field| days[field].as_u64().unwrap())
    }

    /// The test plays the Job controller and the kubelet.
    async fn without_jobs(mode: Mode, api: Api, cronjob: Value) -> Self {
        let mut scene = Self::idle(mode, api, cronjob).await;
        if mode == Mode::Observed {
            scene.world.start_built_in();
        }
        scene.restart(config(&TYPES)).await;
        scene
    }

    async fn new(mode: Mode, api: Api, cronjob: Value) -> Self {
        let scene = Self::without_jobs(mode, api, cronjob).await;
        scene.world.run_jobs_with_pods();
        scene
    }

    /// Kills the controller, if it runs, and starts one with these `notifications`.
    async fn restart(&mut self, config: Value) {
        self.world.kill().await;
        let (config, clock) = (serde_json::from_value(config).unwrap(), self.world.clock.clone());
        let accepted = self.accepted.clone();
        let transport = status_transport(move |request| Some(accepted.respond(request)));
        self.world.options.notifier = Notifier::with_transport(&config, clock, 1, transport);
        self.world.start();
    }

    async fn until(&self, time: &str) {
        self.world.pass_until(&today(time)).await;
    }

    /// The runs that start from `time` on end like this.
    async fn runs_from(&self, time: &str, outcome: &str, duration: &str) {
        self.until(time).await;
        let annotations = json!({
            "sandbox.cronjob-controller.dev/outcome": outcome,
            "sandbox.cronjob-controller.dev/duration": duration,
        });
        self.api.edit(&self.world, json!({"jobTemplate": {"metadata": {"annotations": annotations}}})).await;
    }

    async fn suspend(&self, time: &str, suspend: bool) {
        self.until(time).await;
        self.api.edit(&self.world, json!({"suspend": suspend})).await;
    }

    /// As Argo CD does it: with an owner reference and without an annotation.
    async fn run_by_hand(&self, name: &str, outcome: &str) {
        self.run_by_hand_for(name, outcome, "5s").await;
    }

    async fn run_by_hand_for(&self, name: &str, outcome: &str, duration: &str) {
        let cronjob = self.world.sandbox.get(self.api.cronjobs(), "default", "c").unwrap();
        let owner = json!({"apiVersion": cronjob["apiVersion"], "kind": "CronJob", "name": "c",
            "uid": cronjob["metadata"]["uid"], "controller": true});
        let annotations = json!({"sandbox.cronjob-controller.dev/duration": duration, "sandbox.cronjob-controller.dev/outcome": outcome});
        let job = json!({"apiVersion": cronjob["apiVersion"], "kind": "Job", "spec": cronjob["spec"]["jobTemplate"]["spec"],
            "metadata": {"name": name, "ownerReferences": [owner], "annotations": annotations}});
        self.world.create(&job).await;
    }

    fn fail_writes(&self, code: u16) {
        self.world.sandbox.faults().install(Fault::refuse(code, None).on(Verb::Patch).resource("batch", "cronjobs"));
    }

    /// Patches the status of the newest Job.
    async fn set_job_status(&self, status: Value) {
        let job = self.world.list(self.api.jobs()).await.pop().unwrap();
        let (version, name) = (self.api.jobs().api_version(), job["metadata"]["name"].as_str().unwrap());
        let path = format!("/apis/{version}/namespaces/default/jobs/{name}/status");
        self.world.request(Method::PATCH, &path, &json!({"status": status})).await.unwrap();
    }

    async fn listed(&self) -> Value {
        let listing = Listing::read(self.world.sandbox.client(), self.world.clock.wall()).await.unwrap();
        listing.items.into_iter().find(|item| item["name"] == "c").unwrap()
    }

    fn requests(&self, receiver: &str) -> Vec<Request> {
        self.accepted.requests.lock().unwrap().iter().filter(|it| it.receiver == receiver).cloned().collect()
    }

    fn bodies(&self, receiver: &str) -> Vec<Value> {
        self.requests(receiver).iter().map(|request| request.body.parse().unwrap()).collect()
    }

    /// Like `failed` or `is stuck`, for each notification in Slack.
    fn chat(&self) -> Vec<String> {
        let predicate = |line: &str| Some(line.split_once("`default/c` *")?.1.split_once('*')?.0.to_owned());
        let texts = self.bodies("slack").into_iter().map(|body| body["text"].as_str().unwrap().to_owned());
        texts.flat_map(|text| Vec::from_iter(text.lines().filter_map(predicate))).collect()
    }

    /// Like `08:00 failed`, for each event about a run.
    fn events(&self) -> Vec<String> {
        let line = |event: &Value| {
            let [time, kind] = ["scheduledTime", "kind"].map(|field| event["data"][field].as_str().unwrap());
            format!("{} {kind}", &time[11..16])
        };
        let is_about_run = |event: &&Value| event["type"].as_str().unwrap().contains(".run.");
        self.bodies("cloudevents").iter().filter(is_about_run).map(line).collect()
    }

    fn pings(&self) -> Vec<&'static str> {
        let state = |request: &Request| if request.suffix.ends_with("/fail") { "down" } else { "up" };
        self.requests("healthchecks").iter().map(state).collect()
    }

    /// The last state of each alert that has not ended.
    fn firing(&self) -> Vec<Value> {
        let mut alerts: Vec<Value> = Vec::new();
        for alert in self.bodies("alertmanager").iter().flat_map(|body| body.as_array().unwrap()) {
            alerts.retain(|old| old["labels"] != alert["labels"]);
            alerts.push(alert.clone());
        }
        alerts.retain(|it| crate::controller::world::at(it["endsAt"].as_str().unwrap()) > self.world.clock.wall());
        alerts.sort_by_key(|it| it["labels"].to_string());
        alerts
    }

    fn alerts(&self) -> Vec<String> {
        self.firing().iter().map(|it| it["labels"]["alertname"].as_str().unwrap().to_owned()).collect()
    }

    /// `list`, the metrics, Alertmanager and Healthchecks all show this health at `time`.
    async fn expect(&self, time: &str, health: &str) {
        self.until(time).await;
        let listed = self.listed().await;
        let context = format!("at {time}: {listed}\n{}", self.api.history(&self.world));
        assert_eq!(listed["health"], health, "{context}");
        let is_unhealthy = !["Healthy", "Waiting", "Suspended", "Paused", "Unknown"].contains(&health);
        assert_eq!(!self.alerts().is_empty(), is_unhealthy, "Alertmanager {context}");
        if health == "Incomplete" {
            // Healthchecks is up again after the next scheduled success.
            assert_eq!(self.alerts(), ["CronJobIncomplete"], "Alertmanager {context}");
        } else if is_unhealthy || ["Healthy", "Waiting"].contains(&health) {
            assert_eq!(self.pings().last() == Some(&"down"), is_unhealthy, "Healthchecks {context}");
        }
        let series = format!("cron_unhealthy{{{}", self.api.labels());
        let metrics = self.world.metrics();
        let exported = metrics.lines().find_map(|line| line.strip_prefix(&series));
        assert_eq!(exported, is_unhealthy.then_some(&*format!(",health=\"{health}\"}} 1")), "the metric {context}");
    }

    fn expect_no_alarm(&self) {
        assert_eq!((self.chat(), self.events(), self.bodies("alertmanager")), Default::default());
        assert!(!self.pings().contains(&"down"));
        self.needs_control.set(true);
    }

    /// A Job that fails is announced.
    async fn run_control(&self) {
        self.world.sandbox.heal();
        self.run_by_hand("z-control", "hang").await;
        self.world.pass(Duration::from_secs(5)).await;
        self.fail_newest_job().await;
        self.world.pass(Duration::from_secs(660)).await;
        let is_control = |event: &Value| event["data"]["job"] == "z-control" && event["data"]["kind"] == "failed";
        assert!(self.bodies("cloudevents").iter().any(is_control), "the control raised no alarm");
    }

    async fn fail_newest_job(&self) {
        if self.api.group == BATCH.group {
            self.set_job_status(json!({"active": 0, "ready": 0})).await;
            let now = self.world.clock.wall().format("%FT%TZ").to_string();
            let holds = |kind| json!({"type": kind, "status": "True", "lastTransitionTime": now});
            let job = self.world.list(self.api.jobs()).await.pop().unwrap();
            let started = job["status"]["startTime"].as_str().unwrap_or(&now);
            self.set_job_status(json!({"startTime": started, "conditions": [holds("FailureTarget"), holds("Failed")]}))
                .await;
        } else {
            let now = self.world.clock.wall().format("%FT%TZ").to_string();
            self.set_job_status(json!({"state": {"phase": "Failed", "lastTransitionTime": now}})).await;
        }
    }

    async fn end(self) {
        if self.needs_control.get() {
            self.run_control().await;
        }
        self.world.end().await;
    }
}

fn annotated(mut cronjob: Value, key: &str, value: &str) -> Value {
    cronjob["metadata"]["annotations"][format!("cronjob-controller.dev/{key}")] = value.into();
    cronjob
}

fn failing(api: Api, schedule: &str) -> Value {
    let mut cronjob = api.cronjob(schedule, "5s", json!({}));
    cronjob["spec"]["jobTemplate"]["metadata"]["annotations"]["sandbox.cronjob-controller.dev/outcome"] = "fail".into();
    cronjob
}

fn every_setting() -> impl Iterator<Item = (Mode, Api)> {
    MODES.into_iter().flat_map(|mode| APIS.map(|api| (mode, api)))
}
