//! Adopted CronJobs beside twins of the built-in controllers, each side behind its own slow webhook.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Timelike, Utc};
use cronjob_controller::clock::Clock;
use futures::future::join_all;
use http::Method;
use kube::Client;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde_json::{Value, json};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::script::{self, wait_until};
use super::servers::controller;
use super::{UNTHROTTLED, seed};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet::{self, OUTCOME};
use crate::support::request::request;
use crate::support::turns::{self, Load};
use crate::support::watch::{Seen, follow};
use crate::webhook::LABEL;

const OURS: &str = "ours";
const BUILT_IN: &str = "built-in";
const MANAGED: &str = "cronjob-controller.dev/managed";
/// How long a change may take to reach a controller, plus the way of its request to the webhook.
const IN_TRANSIT: TimeDelta = TimeDelta::seconds(2);
const DEADLINE_S: i64 = 10;

/// A create request as the webhook received it.
struct Arrival {
    at: DateTime<Utc>,
    object: Value,
}

/// One namespace, its webhook, and what its watches have shown.
struct Side {
    namespace: &'static str,
    client: Client,
    arrivals: Arc<Mutex<Vec<Arrival>>>,
    jobs: Arc<Mutex<Seen>>,
    pods: Arc<Mutex<Seen>>,
    _watches: Vec<AbortOnDropHandle<()>>,
}

impl Side {
    /// The webhook holds each create of `resource` for `delay`. The API server gives up on it after 10 s.
    async fn new(plane: &ControlPlane, namespace: &'static str, resource: &str, delay: Duration) -> Self {
        let arrivals = Arc::<Mutex<Vec<Arrival>>>::default();
        let received = arrivals.clone();
        let admit = move |mut request: Value| {
            let is_create = request["operation"] == "CREATE";
            if is_create {
                let arrival = Arrival { at: Clock::system().wall(), object: request["object"].take() };
                received.lock().unwrap().push(arrival);
            }
            async move {
                tokio::time::sleep(if is_create { delay } else { Duration::ZERO }).await;
                Ok(json!([]))
            }
        };
        plane.add_webhook(namespace, resource, admit).await;
        let client = plane.client().await;
        let metadata = json!({"metadata": {"name": namespace, "labels": {LABEL: namespace}}});
        request(&client, Method::POST, "/api/v1/namespaces", &metadata).await.unwrap();
        let (jobs, pods) = (Arc::<Mutex<Seen>>::default(), Arc::<Mutex<Seen>>::default());
        let watch = |path, seen| AbortOnDropHandle::new(TaskTracker::new().spawn(follow(client.clone(), path, seen)));
        let watches = vec![
            watch(format!("/apis/batch/v1/namespaces/{namespace}/jobs"), jobs.clone()),
            watch(format!("/api/v1/namespaces/{namespace}/pods"), pods.clone()),
        ];
        Self { namespace, client, arrivals, jobs, pods, _watches: watches }
    }

    async fn send(&self, method: Method, rest: &str, body: Value) {
        let path = format!("/apis/batch/v1/namespaces/{}/{rest}", self.namespace);
        request(&self.client, method, &path, &body).await.unwrap();
    }

    /// Creates a CronJob that is due once, at `due`. On our side it is adopted.
    async fn create(&self, name: &str, due: DateTime<Utc>, deadline_s: Option<i64>, job: Value) {
        let mut cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": {
            "schedule": format!("{} {} * * *", due.minute(), due.hour()), "timeZone": "Etc/UTC",
            "startingDeadlineSeconds": deadline_s, "jobTemplate": {"spec": job},
        }});
        if self.namespace == OURS {
            cronjob["metadata"]["labels"] = json!({MANAGED: "true"});
            cronjob["spec"]["startingDeadlineSeconds"] = 0.into();
            if let Some(seconds) = deadline_s {
                cronjob["metadata"]["annotations"] =
                    json!({"cronjob-controller.dev/starting-deadline-seconds": seconds.to_string()});
            }
        }
        self.send(Method::POST, "cronjobs", cronjob).await;
    }

    /// How many Jobs each CronJob has got.
    fn runs(&self) -> BTreeMap<String, usize> {
        let mut runs = BTreeMap::new();
        for (_, job) in self.jobs.lock().unwrap().changes.iter().filter(|(change, _)| *change == "came") {
            *runs.entry(owner_of(job).to_owned()).or_default() += 1;
        }
        runs
    }
}

fn owner_of(object: &Value) -> &str {
    object["metadata"]["ownerReferences"][0]["name"].as_str().unwrap()
}

fn start_ours(plane: &mut ControlPlane, name: &str) -> u32 {
    let flags = [
        "--cronjob-controller=marked",
        "--controllers=kubernetes-cronjob,kubernetes-job",
        "--job-managed-by=cronjob-controller.dev/job-controller",
        "--namespaces=ours",
    ];
    plane.spawn(name, &mut controller(&plane.admin_kubeconfig(), &flags))
}

/// What a user does to a CronJob two seconds after its run is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Deed {
    Nothing,
    /// Nothing, but the CronJob has a starting deadline.
    Deadline,
    Suspend,
    Delete,
    EditTemplate,
    /// This and the next apply only to our side.
    Release,
    Trigger,
}

impl Deed {
    const ALL: [Self; 7] =
        [Self::Nothing, Self::Deadline, Self::Suspend, Self::Delete, Self::EditTemplate, Self::Release, Self::Trigger];

    async fn apply(self, side: &Side, name: &str) {
        let path = format!("cronjobs/{name}");
        let patch = match self {
            Self::Delete => return side.send(Method::DELETE, &path, Value::Null).await,
            Self::Suspend => json!({"spec": {"suspend": true}}),
            Self::EditTemplate => json!({"spec": {"jobTemplate": {"metadata": {"labels": {"edited": "true"}}}}}),
            Self::Release if side.namespace == OURS => {
                json!({"metadata": {"labels": {MANAGED: null}}, "spec": {"startingDeadlineSeconds": null}})
            }
            Self::Trigger if side.namespace == OURS => {
                json!({"metadata": {"annotations": {"cronjob-controller.dev/run.once": "now"}}})
            }
            Self::Nothing | Self::Deadline | Self::Release | Self::Trigger => return,
        };
        side.send(Method::PATCH, &path, patch).await;
    }

    /// Whether the CronJob still asked for this Job when its request arrived.
    fn allows(self, arrival: &Arrival, due: DateTime<Utc>, done_at: DateTime<Utc>) -> bool {
        let is_before = arrival.at <= done_at + IN_TRANSIT;
        match self {
            Self::Nothing | Self::Trigger => true,
            Self::Deadline => arrival.at <= due + TimeDelta::seconds(DEADLINE_S) + IN_TRANSIT,
            Self::Suspend | Self::Delete => is_before,
            Self::EditTemplate => is_before || arrival.object["metadata"]["labels"]["edited"] == "true",
            // Only our Jobs have `managedBy`.
            Self::Release => is_before || arrival.object["spec"]["managedBy"].is_null(),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn behind_a_slow_webhook_on_jobs_no_run_is_lost_repeated_or_requested_against_its_cronjob() {
    const EACH: usize = 4;
    turns::take(Load::Timed);
    let seed = seed();
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    plane.start_controller_manager("cronjob-controller", &UNTHROTTLED);
    let delay = Duration::from_secs(6);
    let sides = [Side::new(&plane, OURS, "jobs", delay).await, Side::new(&plane, BUILT_IN, "jobs", delay).await];
    let leader = start_ours(&mut plane, OURS);
    let mut deeds = Deed::ALL.repeat(EACH);
    deeds.shuffle(&mut StdRng::seed_from_u64(seed));
    let deeds = BTreeMap::from_iter(deeds.into_iter().enumerate().map(|(number, deed)| (format!("c{number}"), deed)));

    let due = script::start().await + TimeDelta::minutes(1);
    for (side, (name, deed)) in sides.iter().flat_map(|side| deeds.iter().map(move |entry| (side, entry))) {
        let deadline_s = (*deed == Deed::Deadline).then_some(DEADLINE_S);
        side.create(name, due, deadline_s, json!({"template": pod_template("run")})).await;
    }
    wait_until(due + TimeDelta::seconds(2)).await;
    join_all(sides.iter().flat_map(|side| deeds.iter().map(move |(name, deed)| deed.apply(side, name)))).await;
    let done_at = Clock::system().wall();
    wait_until(due + TimeDelta::seconds(20)).await;
    assert!(Command::new("kill").arg(leader.to_string()).status().unwrap().success());
    let stopped_at = Clock::system().wall();
    while !plane.has_ended(leader) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let ended_at = Clock::system().wall();
    start_ours(&mut plane, "next");
    wait_until(due + TimeDelta::seconds(100)).await;

    let [ours, built_in] = sides.each_ref().map(Side::runs);
    let mut faults = Vec::new();
    for arrival in sides[0].arrivals.lock().unwrap().iter() {
        let (name, after) = (owner_of(&arrival.object), (arrival.at - due).num_seconds());
        let is_by_stopped_leader = arrival.object["spec"]["managedBy"].is_string()
            && (stopped_at + IN_TRANSIT..ended_at).contains(&arrival.at);
        if !deeds[name].allows(arrival, due, done_at) {
            faults.push(format!("{name}: a Job was requested after {after} s, despite {:?}", deeds[name]));
        } else if is_by_stopped_leader {
            faults.push(format!("{name}: a Job was requested after {after} s, by a leader that was stopping"));
        }
    }
    for (name, deed) in &deeds {
        let count = |runs: &BTreeMap<String, usize>| runs.get(name).copied().unwrap_or(0);
        let expected = match deed {
            Deed::Nothing | Deed::EditTemplate | Deed::Release => 1..=1,
            Deed::Trigger => 2..=2,
            Deed::Deadline => count(&built_in)..=1,
            Deed::Suspend | Deed::Delete => 0..=1,
        };
        if !expected.contains(&count(&ours)) {
            faults.push(format!("{name} ({deed:?}): {} Jobs, and its twin has {}", count(&ours), count(&built_in)));
        }
    }
    println!("slow Jobs, seed {seed}: {} faults; {} and {} CronJobs ran", faults.len(), ours.len(), built_in.len());
    assert!(faults.is_empty(), "{}\n{}", faults.join("\n"), plane.logged(OURS));
    assert!(built_in.len() >= 4 * EACH, "too little has happened: {built_in:?}");
}

/// Ends each Pod five seconds after it has appeared. Returns how many succeeded, and how many were deleted before that.
async fn work_until(side: &Side, end: DateTime<Utc>) -> (usize, usize) {
    let (mut appeared, mut ended, mut killed) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
    while Clock::system().wall() < end {
        tokio::time::sleep(Duration::from_millis(250)).await;
        let now = Clock::system().wall();
        let (pods, changes) = {
            let seen = side.pods.lock().unwrap();
            (seen.now.clone(), seen.changes.clone())
        };
        let gone = changes.into_iter().filter(|(change, _)| *change == "went").map(|(_, pod)| pod);
        for pod in pods.into_values().chain(gone) {
            let name = pod["metadata"]["name"].as_str().unwrap().to_owned();
            let since = *appeared.entry(name.clone()).or_insert(now);
            if pod["status"]["phase"] == "Succeeded" {
                ended.insert(name);
            } else if pod["metadata"]["deletionTimestamp"].is_string() {
                killed.insert(name);
            } else if now - since >= TimeDelta::seconds(5) {
                let path = format!("/api/v1/namespaces/{}/pods/{name}", side.namespace);
                let patch = json!({"metadata": {"annotations": {OUTCOME: "complete"}}});
                // The Pod may have been deleted in the meantime, which the next round shows.
                _ = request(&side.client, Method::PATCH, &path, &patch).await;
            }
        }
    }
    (ended.len(), killed.len())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn behind_a_hanging_webhook_on_pods_the_queue_uses_up_no_active_deadline() {
    const COUNT: usize = 20;
    turns::take(Load::Timed);
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    plane.start_controller_manager("cronjob-controller,job-controller", &UNTHROTTLED);
    let hang = Duration::from_secs(3600);
    let sides = [Side::new(&plane, OURS, "pods", hang).await, Side::new(&plane, BUILT_IN, "pods", hang).await];
    start_ours(&mut plane, OURS);
    let _kubelet = AbortOnDropHandle::new(TaskTracker::new().spawn(kubelet::run(plane.client().await)));

    let due = script::start().await + TimeDelta::minutes(1);
    for (side, number) in sides.iter().flat_map(|side| (0..COUNT).map(move |number| (side, number))) {
        let job = json!({"activeDeadlineSeconds": 30, "backoffLimit": 0, "template": pod_template("run")});
        side.create(&format!("c{number}"), due, None, job).await;
    }
    let end = due + TimeDelta::seconds(80);
    let (ours, built_in) = tokio::join!(work_until(&sides[0], end), work_until(&sides[1], end));

    println!("hanging Pods: {ours:?} succeeded and were killed here, {built_in:?} under the built-in controllers");
    assert_eq!(sides.each_ref().map(|side| side.runs().len()), [COUNT; 2]);
    assert_eq!(ours, (COUNT, 0), "built-in: {built_in:?}\n{}", plane.logged(OURS));
}
