//! One side of a comparison with the built-in controllers: a namespace behind its own webhook.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Timelike, Utc};
use cronjob_controller::clock::Clock;
use http::Method;
use kube::Client;
use serde_json::{Value, json};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use crate::support::controlplane::ControlPlane;
use crate::support::request::request;
use crate::support::watch::{Seen, follow};
use crate::webhook::{Decision, LABEL};

pub(super) const OURS: &str = "ours";
pub(super) const BUILT_IN: &str = "built-in";
pub(super) const MANAGED: &str = "cronjob-controller.dev/managed";
/// How long a change may take to reach a controller, plus the way of its request to the webhook.
pub(super) const IN_TRANSIT: TimeDelta = TimeDelta::seconds(2);
/// With these, our controllers run the CronJobs and Jobs of [`OURS`].
pub(super) const OUR_FLAGS: [&str; 4] = [
    "--cronjob-controller=marked",
    "--controllers=kubernetes-cronjob,kubernetes-job",
    "--job-managed-by=cronjob-controller.dev/job-controller",
    "--namespaces=ours",
];

/// A create request as the webhook received it.
pub(super) struct Arrival {
    pub(super) at: DateTime<Utc>,
    pub(super) object: Value,
}

/// One namespace, its webhook, and what its watches have shown.
pub(super) struct Side {
    pub(super) namespace: &'static str,
    pub(super) client: Client,
    pub(super) arrivals: Arc<Mutex<Vec<Arrival>>>,
    pub(super) jobs: Arc<Mutex<Seen>>,
    pub(super) pods: Arc<Mutex<Seen>>,
    _watches: Vec<AbortOnDropHandle<()>>,
}

impl Side {
    /// The webhook gets each create of `resources`, and `decide` returns its delay and its decision. The
    /// API server gives up on it after 10 s.
    pub(super) async fn new(
        plane: &ControlPlane,
        namespace: &'static str,
        resources: &str,
        decide: impl Fn(&Value) -> (Duration, Decision) + Send + Sync + 'static,
    ) -> Self {
        let arrivals = Arc::<Mutex<Vec<Arrival>>>::default();
        let received = arrivals.clone();
        let admit = move |mut request: Value| {
            let (mut delay, mut decision) = (Duration::ZERO, Ok(json!([])));
            if request["operation"] == "CREATE" {
                (delay, decision) = decide(&request["object"]);
                let arrival = Arrival { at: Clock::system().wall(), object: request["object"].take() };
                received.lock().unwrap().push(arrival);
            }
            async move {
                tokio::time::sleep(delay).await;
                decision
            }
        };
        plane.add_webhook(namespace, resources, admit).await;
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

    pub(super) async fn send(&self, method: Method, rest: &str, body: Value) -> Value {
        let path = format!("/apis/batch/v1/namespaces/{}/{rest}", self.namespace);
        request(&self.client, method, &path, &body).await.unwrap()
    }

    /// Creates a CronJob that is due once, at `due`. On our side it is adopted.
    pub(super) async fn create(&self, name: &str, due: DateTime<Utc>, deadline_s: Option<i64>, job: Value) -> Value {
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
        self.send(Method::POST, "cronjobs", cronjob).await
    }

    /// How many Jobs each CronJob has got.
    pub(super) fn runs(&self) -> BTreeMap<String, usize> {
        let mut runs = BTreeMap::new();
        for (_, job) in self.jobs.lock().unwrap().changes.iter().filter(|(change, _)| *change == "came") {
            *runs.entry(owner_of(job).to_owned()).or_default() += 1;
        }
        runs
    }
}

pub(super) fn owner_of(object: &Value) -> &str {
    object["metadata"]["ownerReferences"][0]["name"].as_str().unwrap()
}
