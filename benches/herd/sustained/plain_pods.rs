//! A stream of plain Pods from another client, like those with which Deployments replace their servers. Each is timed
//! from its request until a watch shows it on a node, and is then deleted.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use cronjob_controller::api::{pod_path, pods_path};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use http::Method;
use kube::Client;
use serde_json::json;
use tokio_util::task::TaskTracker;

use super::super::template::pod;
use super::super::world::{JSON, send};

pub(super) const NAMESPACE: &str = "plain";
const EVERY: Duration = Duration::from_millis(500);

pub(super) struct PlainPods {
    client: Client,
    /// By the number that is the Pod's name.
    pods: Mutex<Vec<PlainPod>>,
    error: Mutex<Option<anyhow::Error>>,
}

#[derive(Clone, Copy)]
pub(super) struct PlainPod {
    pub(super) requested: WallTime,
    pub(super) node_s: Option<f64>,
}

impl PlainPods {
    pub(super) fn new(client: Client) -> Self {
        Self { client, pods: Mutex::default(), error: Mutex::default() }
    }

    /// Requests Pods at a fixed rate, however slowly the server responds, until the future is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        loop {
            let mut spec = pod();
            spec["restartPolicy"] = "Always".into();
            let number = self.pods().len();
            self.pods().push(PlainPod { requested: Clock::system().wall(), node_s: None });
            let body = json!({"metadata": {"name": number.to_string()}, "spec": spec});
            self.request(Method::POST, pods_path(NAMESPACE), body.to_string());
            tokio::time::sleep(EVERY).await;
        }
    }

    pub(super) fn on_bound(self: &Arc<Self>, name: &str, now: WallTime) {
        let mut pods = self.pods();
        let pod = name.parse().ok().and_then(|number: usize| pods.get_mut(number));
        if let Some(pod) = pod.filter(|pod| pod.node_s.is_none()) {
            pod.node_s = Some((now - pod.requested).as_seconds_f64());
            self.request(Method::DELETE, pod_path(NAMESPACE, name), json!({"gracePeriodSeconds": 0}).to_string());
        }
    }

    /// The Pods that were requested from `start` until before `end`.
    pub(super) fn requested(&self, start: WallTime, end: WallTime) -> Vec<PlainPod> {
        self.pods().iter().copied().filter(|pod| (start..end).contains(&pod.requested)).collect()
    }

    pub(super) fn take_error(&self) -> Option<anyhow::Error> {
        self.error.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn request(self: &Arc<Self>, method: Method, path: String, body: String) {
        let this = self.clone();
        TaskTracker::new().spawn(async move {
            if let Err(error) = send(&this.client, method, &path, JSON, body).await {
                this.error.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error.context("a plain Pod"));
            }
        });
    }

    fn pods(&self) -> MutexGuard<'_, Vec<PlainPod>> {
        self.pods.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
