//! Fills a control plane with the objects of a cluster that has run for days.
//!
//! They are written to etcd directly. The API server would set their creation to the present, and take ten times as
//! long. It only adds the defaults and `managedFields` to one object of each kind, from which the others are copied.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use chrono::{DurationRound, TimeDelta};
use cronjob_controller::api::rfc3339;
use cronjob_controller::clock::Clock;
use cronjob_controller::model::{PodPhase, WallTime, job_name};
use http::Method;
use kube::Client;
use serde_json::{Value, json};

use super::super::progress::bar;
use super::super::support::controlplane::ControlPlane;
use super::super::template::{pod_status, realistic_pod};
use super::super::world::{JSON, create_namespace, each, send};

const CRONJOBS_PER_NAMESPACE: usize = 10;
const PODS_OF_FAILED_JOB: usize = 4;
/// This many more variables make a Job about 9 kB long.
const EXTRA_VARIABLES: usize = 36;

/// How a CronJob is doing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Healthy,
    /// The last run was killed for its memory.
    Failing,
    /// The image of the last run cannot be pulled, and `Forbid` holds up the next.
    Stuck,
}

impl Condition {
    /// One CronJob in 25 is not healthy.
    pub(super) fn of(number: usize) -> Self {
        match number % 50 {
            1 => Self::Failing,
            26 => Self::Stuck,
            _ => Self::Healthy,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Succeeded,
    Failed,
    Pending,
}

/// The outcomes of a CronJob's Jobs, oldest first. Four in five CronJobs keep a failed Job.
fn outcomes(number: usize) -> &'static [Outcome] {
    use Outcome::{Failed, Pending, Succeeded};
    match Condition::of(number) {
        Condition::Failing => &[Succeeded, Succeeded, Succeeded, Failed],
        Condition::Stuck => &[Succeeded, Succeeded, Succeeded, Pending],
        Condition::Healthy if number.is_multiple_of(5) => &[Succeeded; 3],
        Condition::Healthy => &[Failed, Succeeded, Succeeded, Succeeded],
    }
}

pub(super) fn namespace(number: usize) -> String {
    format!("team-{}", number / CRONJOBS_PER_NAMESPACE)
}

pub(super) fn name(number: usize) -> String {
    format!("report-{number:06}")
}

/// One object of each kind, as the API server would store it.
struct Prototypes {
    cronjob: Value,
    job: Value,
    pod: Value,
    /// The last scheduled time of all CronJobs. The next is 18 hours away.
    last_due: WallTime,
}

/// How many objects were stored, and the length of their JSON.
#[derive(Clone, Copy, Default)]
pub(super) struct Amount {
    pub(super) count: usize,
    pub(super) bytes: usize,
}

/// Stores `cronjobs` CronJobs with their Jobs and Pods. Returns the amounts of these three kinds.
pub(super) async fn fill(plane: &ControlPlane, cronjobs: usize) -> anyhow::Result<[Amount; 3]> {
    let admin = plane.client().await;
    for number in (0..cronjobs).step_by(CRONJOBS_PER_NAMESPACE) {
        create_namespace(&admin, &namespace(number)).await?;
    }
    let prototypes = Arc::new(Prototypes::new(&admin).await?);
    let etcd = Client::try_from(kube::Config::new(plane.etcd.parse()?))?;
    let bar = bar("filling etcd", cronjobs);
    let total = Arc::new(tokio::sync::Mutex::new([Amount::default(); 3]));
    let store = |number| {
        let (prototypes, etcd, bar, total) = (prototypes.clone(), etcd.clone(), bar.clone(), total.clone());
        async move {
            let mut puts = Vec::new();
            for (index, objects) in prototypes.objects_of(number).iter().enumerate() {
                for object in objects {
                    let text = object.to_string();
                    let amount = &mut total.lock().await[index];
                    (amount.count, amount.bytes) = (amount.count + 1, amount.bytes + text.len());
                    puts.push(put(RESOURCES[index], object, &text));
                }
            }
            send(&etcd, Method::POST, "/v3/kv/txn", JSON, json!({"success": puts}).to_string()).await?;
            bar.inc(1);
            Ok(())
        }
    };
    each(cronjobs, 2, store).await?;
    bar.finish_and_clear();
    for path in ["/apis/batch/v1/cronjobs", "/apis/batch/v1/jobs", "/api/v1/pods"] {
        wait_for_watch_cache(&admin, path).await?;
    }
    Ok(*total.lock().await)
}

const RESOURCES: [&str; 3] = ["cronjobs", "jobs", "pods"];

fn put(resource: &str, object: &Value, text: &str) -> Value {
    let [namespace, name] = ["namespace", "name"].map(|field| object["metadata"][field].as_str().unwrap_or_default());
    let key = format!("/registry/{resource}/{namespace}/{name}");
    json!({"request_put": {"key": BASE64_STANDARD.encode(key), "value": BASE64_STANDARD.encode(text)}})
}

/// A consistent list succeeds once the API server's cache has caught up with etcd.
async fn wait_for_watch_cache(admin: &Client, path: &str) -> anyhow::Result<()> {
    for _ in 0..200 {
        if send(admin, Method::GET, &format!("{path}?labelSelector=absent"), JSON, "").await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    bail!("the API server's cache of {path} does not catch up")
}

async fn dry_run(admin: &Client, path: &str, object: Value) -> anyhow::Result<Value> {
    let response = send(admin, Method::POST, &format!("{path}?dryRun=All"), JSON, object.to_string()).await?;
    Ok(serde_json::from_slice(&response)?)
}

impl Prototypes {
    async fn new(admin: &Client) -> anyhow::Result<Self> {
        let last_due = Clock::system().wall().duration_trunc(TimeDelta::minutes(1))? - TimeDelta::hours(6);
        let mut pod_spec = realistic_pod();
        if let Some(variables) = pod_spec["containers"][0]["env"].as_array_mut() {
            let variable = |number| json!({"name": format!("REPORT_SETTING_{number}"), "value": "value ".repeat(8)});
            variables.extend((0..EXTRA_VARIABLES).map(variable));
        }
        let metadata = json!({"name": "prototype", "labels": {"app.kubernetes.io/name": "report"}});
        let job_spec = json!({"backoffLimit": PODS_OF_FAILED_JOB - 1, "template": {"spec": pod_spec}});
        let spec = json!({"schedule": last_due.format("%-M %-H * * *").to_string(), "timeZone": "Etc/UTC",
            "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": job_spec}});
        let object = |spec: &Value| json!({"metadata": metadata, "spec": spec});
        Ok(Self {
            cronjob: dry_run(admin, "/apis/batch/v1/namespaces/default/cronjobs", object(&spec)).await?,
            job: dry_run(admin, "/apis/batch/v1/namespaces/default/jobs", object(&job_spec)).await?,
            pod: dry_run(admin, "/api/v1/namespaces/default/pods", object(&pod_spec)).await?,
            last_due,
        })
    }

    /// A CronJob, its Jobs and their Pods.
    fn objects_of(&self, number: usize) -> [Vec<Value>; 3] {
        let created = self.last_due - TimeDelta::days(30);
        let mut cronjob = copy(&self.cronjob, &namespace(number), &name(number), created, None);
        let is_stuck = Condition::of(number) == Condition::Stuck;
        let mut at = self.last_due - TimeDelta::days(outcomes(number).len() as i64 + i64::from(is_stuck));
        let (mut jobs, mut pods, mut status) = (Vec::new(), Vec::new(), json!({}));
        for outcome in outcomes(number) {
            at += TimeDelta::days(1);
            let job = self.job(&cronjob, number, at, *outcome);
            status["lastScheduleTime"] = rfc3339(at, 0).into();
            match outcome {
                Outcome::Succeeded => status["lastSuccessfulTime"] = job["status"]["completionTime"].clone(),
                Outcome::Pending => status["active"] = json!([reference(&job, "namespace", namespace(number).into())]),
                Outcome::Failed => {}
            }
            let attempts = if *outcome == Outcome::Failed { PODS_OF_FAILED_JOB } else { 1 };
            pods.extend((0..attempts).map(|attempt| self.pod(&job, number, attempt, at, *outcome)));
            jobs.push(job);
        }
        cronjob["status"] = status;
        [vec![cronjob], jobs, pods]
    }

    fn job(&self, cronjob: &Value, number: usize, at: WallTime, outcome: Outcome) -> Value {
        let mut job = copy(&self.job, &namespace(number), &job_name(&name(number), at), at, Some(cronjob));
        let (start, end) = (rfc3339(at, 0), rfc3339(at + TimeDelta::minutes(5), 0));
        let labels = pod_labels(&job);
        job["metadata"]["annotations"] = json!({"batch.kubernetes.io/cronjob-scheduled-timestamp": start});
        job["spec"]["selector"] = json!({"matchLabels": {CONTROLLER_UID: labels[CONTROLLER_UID]}});
        job["spec"]["template"]["metadata"]["labels"] = labels;
        let conditions = |kinds: [&str; 2], reason: &str| {
            kinds.map(|kind| json!({"type": kind, "status": "True", "reason": reason, "lastTransitionTime": end}))
        };
        job["status"] = match outcome {
            Outcome::Succeeded => json!({"startTime": start, "completionTime": end, "succeeded": 1, "ready": 0,
                "conditions": conditions(["SuccessCriteriaMet", "Complete"], "CompletionsReached")}),
            Outcome::Failed => json!({"startTime": start, "failed": PODS_OF_FAILED_JOB, "ready": 0,
                "conditions": conditions(["FailureTarget", "Failed"], "BackoffLimitExceeded")}),
            Outcome::Pending => json!({"startTime": start, "active": 1, "ready": 0}),
        };
        job
    }

    fn pod(&self, job: &Value, number: usize, attempt: usize, at: WallTime, outcome: Outcome) -> Value {
        let created = at + TimeDelta::minutes(attempt as i64);
        let name = format!("{}-{attempt}", job["metadata"]["name"].as_str().unwrap_or_default());
        let mut pod = copy(&self.pod, &namespace(number), &name, created, Some(job));
        pod["metadata"]["labels"] = pod_labels(job);
        pod["spec"]["nodeName"] = "node".into();
        let patch: Value = pod_status(PodPhase::Succeeded, created).parse().unwrap_or_default();
        let mut status = patch["status"].clone();
        let state = &mut status["containerStatuses"][0]["state"];
        match outcome {
            Outcome::Succeeded => {}
            Outcome::Failed => {
                (state["terminated"]["exitCode"], state["terminated"]["reason"]) = (137.into(), "OOMKilled".into());
                status["phase"] = "Failed".into();
            }
            Outcome::Pending => {
                *state = json!({"waiting": {"reason": "ImagePullBackOff", "message": "Back-off pulling image"}});
                status["phase"] = "Pending".into();
            }
        }
        pod["status"] = status;
        pod
    }
}

const CONTROLLER_UID: &str = "batch.kubernetes.io/controller-uid";

fn pod_labels(job: &Value) -> Value {
    let (name, uid) = (&job["metadata"]["name"], &job["metadata"]["uid"]);
    json!({"job-name": name, "batch.kubernetes.io/job-name": name, "controller-uid": uid, CONTROLLER_UID: uid})
}

/// A reference to `object`, with one more field.
fn reference(object: &Value, field: &str, value: Value) -> Value {
    let metadata = &object["metadata"];
    json!({"apiVersion": "batch/v1", "kind": object["kind"], "name": metadata["name"], "uid": metadata["uid"], field: value})
}

fn copy(prototype: &Value, namespace: &str, name: &str, created: WallTime, owner: Option<&Value>) -> Value {
    let mut object = prototype.clone();
    let metadata = &mut object["metadata"];
    (metadata["namespace"], metadata["name"]) = (namespace.into(), name.into());
    metadata["uid"] = format!("{name:0>36}").into();
    metadata["creationTimestamp"] = rfc3339(created, 0).into();
    metadata["managedFields"][0]["time"] = rfc3339(created, 0).into();
    if let Some(owner) = owner {
        metadata["ownerReferences"] = json!([reference(owner, "controller", true.into())]);
    }
    object
}
