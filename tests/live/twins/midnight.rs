//! Observes CronJobs that are all due at once, which the real kube-controller-manager needs minutes to start.
//!
//! By default there are 100, and its rate limit is a tenth of the default. `CRONJOB_TWINS_MIDNIGHT=1000` has the defaults.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use http::Method;
use serde_json::{Value, json};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::servers::{Server, controller};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet;
use crate::support::request::request;
use crate::support::turns::{self, Load};

struct Midnight {
    plane: ControlPlane,
    cronjobs: usize,
    due: WallTime,
    controller_manager: u32,
    bodies: Arc<Mutex<Vec<Value>>>,
    _receiver: Server,
    _kubelet: AbortOnDropHandle<()>,
}

impl Midnight {
    async fn start() -> Self {
        turns::take(Load::Timed);
        let cronjobs: usize = std::env::var("CRONJOB_TWINS_MIDNIGHT").map_or(100, |count| count.parse().unwrap());
        let mut plane = ControlPlane::start(Options::without_accounts()).await;
        let limits = [format!("--kube-api-qps={}", cronjobs / 50), format!("--kube-api-burst={}", cronjobs * 3 / 100)];
        plane.start_controller_manager("cronjob,job", &limits.each_ref().map(String::as_str));
        let controller_manager = *plane.pids().last().unwrap();
        let kubelet = AbortOnDropHandle::new(TaskTracker::new().spawn(kubelet::run(plane.client().await)));
        let bodies = Arc::<Mutex<Vec<Value>>>::default();
        let receiver = Server::recorder(bodies.clone()).await;
        let configuration = format!("--config={}", receiver.configuration(&plane).display());
        let flags = ["--cronjob-controller=none", "--observe=all", &configuration];
        plane.spawn("ours", &mut controller(&plane.admin_kubeconfig(), &flags));

        let soon = Clock::system().wall() + TimeDelta::seconds(15 + cronjobs as i64 / 10);
        let due = soon.duration_round_up(TimeDelta::minutes(1)).unwrap();
        Self { plane, cronjobs, due, controller_manager, bodies, _receiver: receiver, _kubelet: kubelet }
    }

    async fn create(&self, namespace: &str, names: impl IntoIterator<Item = String>, outcome: &str) {
        let (client, path) = (self.plane.client().await, format!("/apis/batch/v1/namespaces/{namespace}/cronjobs"));
        let job = json!({"spec": {"backoffLimit": 0, "template": pod_template(outcome)}});
        let spec =
            json!({"schedule": self.due.format("%M %H * * *").to_string(), "timeZone": "Etc/UTC", "jobTemplate": job});
        for name in names {
            request(&client, Method::POST, &path, &json!({"metadata": {"name": name}, "spec": spec})).await.unwrap();
        }
    }

    async fn create_healthy(&self) {
        self.create("default", (0..self.cronjobs).map(|number| format!("healthy-{number}")), "complete").await;
        assert!(Clock::system().wall() < self.due, "the CronJobs were created too late");
    }

    /// Creates a namespace in which the API server rejects every `resource`.
    fn create_namespace_without(&self, namespace: &str, resource: &str) {
        self.plane.ctl(&format!("create namespace {namespace}"));
        self.plane.ctl(&format!("create -n {namespace} quota none --hard={resource}=0"));
        let status = json!({"status": {"hard": {resource: "0"}, "used": {resource: "0"}}});
        self.plane.ctl(&format!("patch -n {namespace} quota/none --subresource=status -p {status}"));
    }

    /// Polls until `holds`, for at most this many minutes.
    async fn wait(&self, minutes: i64, what: &str, holds: impl Fn() -> bool) {
        let limit = Clock::system().wall() + TimeDelta::minutes(minutes);
        while !holds() {
            assert!(Clock::system().wall() < limit, "waited in vain for {what}: {:#?}", self.posts());
            tokio::time::sleep(Duration::from_secs(3)).await;
        }
        println!("{what}: {} s after the scheduled time", (Clock::system().wall() - self.due).num_seconds());
    }

    /// How many CronJobs of the namespace `default` have this field in their status.
    fn with_status(&self, field: &str) -> usize {
        self.plane.ctl(&format!("get cronjobs -o jsonpath={{.items[*].status.{field}}}")).split_whitespace().count()
    }

    fn posts(&self) -> Vec<String> {
        self.bodies.lock().unwrap().iter().filter_map(|body| Some(body["text"].as_str()?.to_owned())).collect()
    }

    /// The CronJobs about which the sink has got anything but a success.
    fn reported(&self) -> BTreeSet<String> {
        let bodies = self.bodies.lock().unwrap();
        let problems =
            bodies.iter().filter(|body| body["data"]["kind"].as_str().is_some_and(|kind| kind != "succeeded"));
        problems.map(|body| body["subject"].as_str().unwrap().to_owned()).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_midnight_reports_exactly_its_broken_cronjobs() {
    let midnight = Midnight::start().await;
    midnight.create_namespace_without("no-jobs", "count/jobs.batch");
    midnight.create_namespace_without("no-pods", "pods");
    for namespace in ["default", "no-jobs", "no-pods"] {
        midnight.create(namespace, ["broken".to_owned()], "fail").await;
    }
    midnight.create_healthy().await;

    midnight.wait(15, "all Jobs", || midnight.with_status("lastScheduleTime") > midnight.cronjobs).await;
    let delay = Clock::system().wall() - midnight.due;
    assert!(delay > TimeDelta::seconds(90), "a queue of {delay} tests nothing");
    midnight.wait(15, "all successes", || midnight.with_status("lastSuccessfulTime") == midnight.cronjobs).await;
    midnight.wait(6, "three reports", || midnight.reported().len() >= 3).await;
    assert_eq!(Vec::from_iter(midnight.reported()), ["default/broken", "no-jobs/broken", "no-pods/broken"]);
    assert!(midnight.posts().iter().all(|post| !post.contains("healthy")), "{:#?}", midnight.posts());
    let findings = midnight.plane.command(1, "doctor -A");
    assert!(findings.contains("burst: the built-in controller started"), "{findings}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_controller_manager_that_stops_in_a_midnight_is_reported_as_one_cause() {
    let midnight = Midnight::start().await;
    midnight.create_healthy().await;
    midnight.wait(10, "half of the Jobs", || midnight.with_status("lastScheduleTime") > midnight.cronjobs / 2).await;
    assert_eq!(midnight.posts(), [""; 0]);
    let stopped = std::process::Command::new("kill").args(["-9", &midnight.controller_manager.to_string()]).status();
    assert!(stopped.unwrap().success());

    let is_grouped = || midnight.posts().iter().any(|post| post.contains(" CronJobs are stuck*"));
    midnight.wait(3, "the report", is_grouped).await;
    let posts = midnight.posts();
    println!("{}", posts.join("\n---\n"));
    assert!(posts.len() <= 2, "{posts:#?}");
}
