//! An API server without controllers. Its CronJobs run daily and were last due two hours ago, so their health does not
//! depend on the time of the test.

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::{WallTime, job_name};
use cronjob_controller::sandbox::faults::Fault;
use cronjob_controller::sandbox::{Options, Sandbox, resources, server};
use http::Method;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::dashboard::served::Served;
use crate::support::request::request;

pub(crate) const SECRET: &str = "value-of-a-variable";
pub(crate) const MARKUP: &str = "<img src=x onerror=\"alert(1)\">\u{202e}\u{1b}";

pub(crate) struct Cluster {
    pub(crate) sandbox: Sandbox,
    pub(crate) address: String,
    pub(crate) kubeconfig: NamedTempFile,
    /// The newest scheduled time.
    pub(crate) due: WallTime,
}

impl Cluster {
    pub(crate) async fn start() -> Self {
        Self::with_clock(Clock::system()).await
    }

    pub(crate) async fn with_clock(clock: Clock) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, kubeconfig) = (listener.local_addr().unwrap(), NamedTempFile::new().unwrap());
        std::fs::write(&kubeconfig, server::kubeconfig(address)).unwrap();
        let sandbox = Sandbox::new(clock, 1, Options::default());
        let server = sandbox.clone();
        TaskTracker::new().spawn(async move { server.serve(listener, CancellationToken::new()).await });
        let due = Clock::system().wall().duration_trunc(TimeDelta::minutes(1)).unwrap() - TimeDelta::hours(2);
        let cluster = Self { sandbox, address: address.to_string(), kubeconfig, due };
        cluster.add_samples().await;
        cluster
    }

    pub(crate) fn dashboard(&self, flags: &[&str]) -> Served {
        Served::start(self.kubeconfig.path(), flags)
    }

    pub(crate) fn disconnect(&self) {
        self.sandbox.faults().install(Fault::refuse(503, None));
        self.sandbox.cut_watches();
    }

    pub(crate) async fn send(&self, method: Method, path: &str, body: Value) -> Value {
        request(&self.sandbox.client(), method, path, &body).await.unwrap()
    }

    /// Creates a CronJob that has not been due yet, then applies `patch` without validation.
    pub(crate) async fn add(&self, namespace: &str, name: &str, patch: Value) -> Value {
        let spec = json!({"schedule": daily(self.due), "jobTemplate": {"spec": job_spec()}});
        let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec});
        self.create(namespace, "cronjobs", cronjob, patch).await
    }

    /// Adds `batch-00` to `batch-59` to the namespace `bulk`.
    pub(crate) async fn add_bulk(&self) {
        for index in 0..60 {
            let schedule = daily(self.due - TimeDelta::minutes(index % 20 * 45));
            self.add("bulk", &format!("batch-{index:02}"), json!({"spec": {"schedule": schedule}})).await;
        }
    }

    pub(crate) async fn create(&self, namespace: &str, plural: &str, object: Value, patch: Value) -> Value {
        let path = format!("/apis/batch/v1/namespaces/{namespace}/{plural}");
        let mut object = self.send(Method::POST, &path, object).await;
        json_patch::merge(&mut object, &patch);
        assert!(self.sandbox.store_unvalidated(resources::find("batch", "v1", plural).unwrap(), &object));
        object
    }

    pub(crate) async fn add_job(&self, cronjob: &Value, at: WallTime, condition: Value, minutes: i64) -> Value {
        let Value::String(name) = &cronjob["metadata"]["name"] else { panic!("{cronjob}") };
        let uid = &cronjob["metadata"]["uid"];
        let metadata = json!({
            "name": job_name(name, at),
            "annotations": {"batch.kubernetes.io/cronjob-scheduled-timestamp": at},
            "ownerReferences": [{"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": uid, "controller": true}],
        });
        let end = at + TimeDelta::minutes(minutes);
        let mut finish = json!({"status": "True", "lastTransitionTime": end});
        json_patch::merge(&mut finish, &condition);
        let completed = (finish["type"] == "Complete").then_some(end);
        let status = json!({"startTime": at, "completionTime": completed, "conditions": [finish]});
        let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": job_spec()});
        self.create("shop", "jobs", job, json!({"metadata": {"creationTimestamp": at}, "status": status})).await
    }

    async fn add_samples(&self) {
        for name in ["shop", "ml", "bulk"] {
            let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
            self.send(Method::POST, "/api/v1/namespaces", namespace).await;
        }
        let metadata = json!({"creationTimestamp": self.due - TimeDelta::hours(25), "labels": {"tier": "gold"}});
        self.add("shop", "report", json!({"metadata": metadata})).await;
        let status = json!({"lastScheduleTime": self.due});
        let backup = self.add("shop", "backup", json!({"metadata": metadata, "status": status})).await;
        self.add_job(&backup, self.due - TimeDelta::days(1), json!({"type": "Complete"}), 20).await;
        let failed = json!({"type": "Failed", "reason": "BackoffLimitExceeded", "message": "The disk is full"});
        self.add_job(&backup, self.due, failed, 5).await;
        self.add("shop", "cleanup", json!({"spec": {"suspend": true}})).await;
        let in_kolkata = daily(self.due + TimeDelta::minutes(330 - 60));
        self.add("shop", "archive", json!({"spec": {"schedule": in_kolkata, "timeZone": "Asia/Kolkata"}})).await;
        self.add("ml", "markup", json!({"spec": {"schedule": MARKUP}})).await;

        let task = json!({"name": "work", "replicas": 1, "template": job_spec()["template"]});
        let spec = json!({"schedule": daily(self.due), "jobTemplate": {"spec": {"tasks": [task]}}});
        let api = "batch.volcano.sh/v1alpha1";
        let train = json!({"apiVersion": api, "kind": "CronJob", "metadata": {"name": "train"}, "spec": spec});
        self.send(Method::POST, &format!("/apis/{api}/namespaces/ml/cronjobs"), train).await;
    }
}

fn daily(at: WallTime) -> String {
    at.format("%-M %-H * * *").to_string()
}

pub(crate) fn job_spec() -> Value {
    let container = json!({"name": "work", "image": "busybox", "env": [{"name": "TOKEN", "value": SECRET}]});
    json!({"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}})
}
