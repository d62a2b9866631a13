//! What a server is filled with: namespaces, CronJobs, and the Jobs that they have finished.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::Context;
use bytes::Bytes;
use chrono::TimeDelta;
use cronjob_controller::api::{self, NewPod, decode_batch_job, pod_body, pods_path, rfc3339};
use cronjob_controller::jobs::PodAdditions;
use cronjob_controller::model::{CronJob, Flavor, PodPhase, WallTime, job_name};
use http::Method;
use http_body_util::BodyExt;
use kube::Client;
use kube::client::Body;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio_util::task::TaskTracker;

use super::args::{Args, Scenario};
use super::progress::bar;
use super::template::{pod, pod_status, realistic_pod};

/// Requests in flight while a server is filled.
const IN_FLIGHT: usize = 64;
const DEADLINE_ANNOTATION: &str = "cronjob-controller.dev/starting-deadline-seconds";

/// CronJobs of one kind.
#[derive(Clone, Debug)]
pub(crate) struct World {
    /// Beginning of their names and of those of their namespaces.
    pub(crate) name: String,
    pub(crate) cronjobs: usize,
    pub(crate) namespaces: usize,
    /// Finished Jobs of each.
    pub(crate) history: usize,
    pub(crate) schedule: Schedule,
    pub(crate) extras: Extras,
}

/// What some scenarios add to a plain CronJob.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extras {
    realistic_template: bool,
    marked: bool,
    run_history: bool,
    finished_pods: bool,
    backoff_limit: u32,
    /// The starting deadline of one CronJob in twenty.
    rare_deadline_s: Option<u32>,
}

impl Extras {
    pub(crate) fn of(args: &Args) -> Self {
        let realistic_template = matches!(args.scenario, Scenario::Sustained | Scenario::Burst);
        Self {
            realistic_template,
            marked: false,
            run_history: args.run_history,
            finished_pods: args.job_controller,
            backoff_limit: 2,
            rare_deadline_s: None,
        }
    }

    /// With the marks of adoption, if `marked`.
    pub(crate) fn adopted_if(self, marked: bool) -> Self {
        Self { marked, ..self }
    }

    pub(crate) fn with_rare_deadline(self, deadline_s: u32) -> Self {
        Self { rare_deadline_s: Some(deadline_s), ..self }
    }

    pub(crate) fn without_retries(self) -> Self {
        Self { backoff_limit: 0, ..self }
    }
}

/// When the CronJobs of a world are due.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Schedule {
    /// All at this minute of this day, and then not for a year.
    At(WallTime),
    /// All at this second: `@every 1h`, last scheduled an hour earlier. This needs no wait for a full minute.
    Hourly(WallTime),
    /// Each minute, with `Forbid` and history limits of 1.
    EveryMinute,
    /// Each so many seconds after its creation, and so on.
    EverySeconds(u32),
    /// In half a year.
    Far(WallTime),
}

impl World {
    /// Creates all of it; `bar` says what for.
    pub(crate) async fn create(&self, client: &Client, what: &str) -> anyhow::Result<()> {
        self.create_namespaces(client).await?;
        let bar = bar(&format!("{what}: filling the server"), self.cronjobs);
        let created = each(self.cronjobs, IN_FLIGHT, |number| {
            let (world, client, bar) = (self.clone(), client.clone(), bar.clone());
            async move {
                world.create_one(&client, number).await?;
                bar.inc(1);
                Ok(())
            }
        });
        created.await?;
        bar.finish_and_clear();
        Ok(())
    }

    async fn create_namespaces(&self, client: &Client) -> anyhow::Result<()> {
        for number in 0..self.namespaces {
            create_namespace(client, &self.namespace(number)).await?;
        }
        Ok(())
    }

    pub(crate) fn namespace(&self, number: usize) -> String {
        format!("{}-{}", self.name, number % self.namespaces)
    }

    /// Its CronJobs as the server shows them, with the defaults that it added. By name, so that namespaces take turns.
    pub(crate) async fn stored(&self, client: &Client) -> anyhow::Result<Vec<CronJob>> {
        let mut cronjobs = Vec::new();
        for number in 0..self.namespaces {
            let list = send(client, Method::GET, &self.cronjobs_path(number), JSON, "").await?;
            let List { items } = serde_json::from_slice(&list)?;
            for item in items {
                cronjobs.push(api::decode_cronjob(item.get())?);
            }
        }
        cronjobs.sort_by(|a, b| a.key.name.cmp(&b.key.name));
        Ok(cronjobs)
    }

    fn cronjobs_path(&self, number: usize) -> String {
        format!("/apis/batch/v1/namespaces/{}/cronjobs", self.namespace(number))
    }

    fn cronjob(&self, number: usize) -> Value {
        let schedule = match self.schedule {
            Schedule::At(at) => at.format("%-M %-H %-d %-m *").to_string(),
            Schedule::Far(now) => (now + TimeDelta::days(182)).format("%-M %-H %-d %-m *").to_string(),
            Schedule::EverySeconds(seconds) => format!("@every {seconds}s"),
            Schedule::EveryMinute => "* * * * *".to_owned(),
            Schedule::Hourly(_) => "@every 1h".to_owned(),
        };
        let name = self.cronjob_name(number);
        let labels = json!({"app.kubernetes.io/name": "report", "app.kubernetes.io/instance": name});
        let pod = if self.extras.realistic_template { realistic_pod() } else { pod() };
        let mut cronjob = json!({
            "apiVersion": "batch/v1", "kind": "CronJob",
            "metadata": {"name": name, "namespace": self.namespace(number), "labels": labels},
            "spec": {
                "schedule": schedule,
                "successfulJobsHistoryLimit": 10,
                "jobTemplate": {
                    "metadata": {"labels": labels},
                    "spec": {"backoffLimit": self.extras.backoff_limit, "template": {
                        "metadata": {"labels": labels},
                        "spec": pod,
                    }},
                },
            },
        });
        if matches!(self.schedule, Schedule::EveryMinute) {
            cronjob["spec"]["concurrencyPolicy"] = "Forbid".into();
            cronjob["spec"]["successfulJobsHistoryLimit"] = 1.into();
            cronjob["spec"]["failedJobsHistoryLimit"] = 1.into();
        }
        let deadline_s = self.deadline_s(number);
        if self.extras.marked {
            cronjob["metadata"]["labels"]["cronjob-controller.dev/managed"] = "true".into();
            cronjob["spec"]["startingDeadlineSeconds"] = 0.into();
            if let Some(deadline_s) = deadline_s {
                cronjob["metadata"]["annotations"] = json!({DEADLINE_ANNOTATION: deadline_s.to_string()});
            }
        } else if let Some(deadline_s) = deadline_s {
            cronjob["spec"]["startingDeadlineSeconds"] = deadline_s.into();
        }
        cronjob
    }

    /// The starting deadline of a CronJob. Which of each twenty has one varies, so that they spread over the namespaces.
    pub(crate) fn deadline_s(&self, number: usize) -> Option<u32> {
        self.extras.rare_deadline_s.filter(|_| number % 20 == number / 20 % 19)
    }

    pub(crate) fn cronjob_name(&self, number: usize) -> String {
        format!("{}-{number:06}", self.name)
    }

    /// Creates its first CronJob under another name.
    pub(crate) async fn create_named(&self, client: &Client, name: &str) -> anyhow::Result<()> {
        let mut cronjob = self.cronjob(0);
        cronjob["metadata"]["name"] = name.into();
        send(client, Method::POST, &self.cronjobs_path(0), JSON, cronjob.to_string()).await.map(drop)
    }

    /// Creates its CronJobs in the namespaces of `host`, which exist.
    pub(crate) async fn create_inside(&self, client: &Client, host: &Self) -> anyhow::Result<()> {
        for number in 0..self.cronjobs {
            let mut cronjob = self.cronjob(number);
            cronjob["metadata"]["namespace"] = host.namespace(number).into();
            send(client, Method::POST, &host.cronjobs_path(number), JSON, cronjob.to_string()).await?;
        }
        Ok(())
    }

    async fn create_one(&self, client: &Client, number: usize) -> anyhow::Result<()> {
        let path = self.cronjobs_path(number);
        let created = send(client, Method::POST, &path, JSON, self.cronjob(number).to_string()).await?;
        let has_run = matches!(self.schedule, Schedule::Hourly(_));
        if self.history == 0 && !has_run {
            return Ok(());
        }
        let created = api::decode_cronjob(std::str::from_utf8(&created)?)?;
        let last = match self.schedule {
            Schedule::Hourly(due) => due - TimeDelta::hours(1),
            _ => created.creation_time.context("a CronJob without its creation")? - TimeDelta::hours(3),
        };
        for back in 0..self.history {
            create_finished(client, &created, last - TimeDelta::hours(back as i64), self.extras.finished_pods).await?;
        }
        let status = json!({"status": {"lastScheduleTime": rfc3339(last, 0), "lastSuccessfulTime": rfc3339(last, 0)}});
        let path = format!("{path}/{}", self.cronjob_name(number));
        send(client, Method::PATCH, &format!("{path}/status"), MERGE, status.to_string()).await?;
        if self.extras.run_history {
            let annotations = json!({"cronjob-controller.dev/history": full_history(&created, last)});
            let patch = json!({"metadata": {"annotations": annotations}});
            send(client, Method::PATCH, &path, MERGE, patch.to_string()).await?;
        }
        Ok(())
    }
}

#[derive(Deserialize)]
struct List<'a> {
    #[serde(borrow)]
    items: Vec<&'a RawValue>,
}

/// What is POSTed to start the run at `at`: path and body, as the controller makes them.
pub(crate) fn start(cronjob: &CronJob, at: WallTime) -> (String, Bytes) {
    let path = api::wire(Flavor::Kubernetes).jobs_path(Some(&cronjob.key.namespace));
    (path, api::job_body(Flavor::Kubernetes, cronjob, at, 0, None).into())
}

/// Returns the Pod.
pub(crate) async fn create_job_and_pod(client: Client, (path, body): (String, Bytes)) -> anyhow::Result<Bytes> {
    let job = send(&client, Method::POST, &path, JSON, body).await?;
    let job = decode_batch_job(std::str::from_utf8(&job)?)?;
    let PodAdditions { generate_name, owner, .. } = PodAdditions::new(&job, None);
    let pod = pod_body(&NewPod {
        template_json: &job.spec.template.json,
        generate_name: &generate_name,
        owner: &owner,
        labels: Vec::new(),
        annotations: Vec::new(),
        hostname: None,
        variable: None,
    })?;
    send(&client, Method::POST, &pods_path(&job.key.namespace), JSON, pod).await
}

/// A Job that ended well at `at`.
async fn create_finished(client: &Client, cronjob: &CronJob, at: WallTime, with_pod: bool) -> anyhow::Result<()> {
    let (path, body) = start(cronjob, at);
    if with_pod {
        let pod: Value = serde_json::from_slice(&create_job_and_pod(client.clone(), (path.clone(), body)).await?)?;
        let pod =
            api::pod_path(&cronjob.key.namespace, pod["metadata"]["name"].as_str().context("a Pod without a name")?);
        send(client, Method::PATCH, &format!("{pod}/status"), MERGE, pod_status(PodPhase::Succeeded, at)).await?;
        send(client, Method::PATCH, &pod, MERGE, r#"{"metadata":{"finalizers":null}}"#).await?;
    } else {
        send(client, Method::POST, &path, JSON, body).await?;
    }
    let time = rfc3339(at, 0);
    let condition = |kind: &str| json!({"type": kind, "status": "True", "reason": "CompletionsReached", "lastProbeTime": time, "lastTransitionTime": time});
    let status = json!({"status": {
        "startTime": time, "completionTime": time, "succeeded": 1, "ready": 0, "terminating": 0, "uncountedTerminatedPods": {},
        "conditions": [condition("SuccessCriteriaMet"), condition("Complete")],
    }});
    let path = format!("{path}/{}/status", job_name(&cronjob.key.name, at));
    send(client, Method::PATCH, &path, MERGE, status.to_string()).await.map(drop)
}

/// The history annotation after ten hourly runs up to `last`.
fn full_history(cronjob: &CronJob, last: WallTime) -> String {
    let at = |back| rfc3339(last - TimeDelta::hours(back), 0);
    let run = |back| json!({"at": at(back), "result": "succeeded", "delay": 0, "duration": 0});
    let runs: Vec<_> = (0..10).rev().map(run).collect();
    json!({"v": 1, "uid": cronjob.uid.as_str(), "trimmed": at(10), "runs": runs}).to_string()
}

pub(crate) const JSON: &str = "application/json";
pub(crate) const MERGE: &str = "application/merge-patch+json";

pub(crate) async fn create_namespace(client: &Client, name: &str) -> anyhow::Result<()> {
    let body = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    send(client, Method::POST, "/api/v1/namespaces", JSON, body.to_string()).await.map(drop)
}

/// Sends one request and returns the whole answer.
pub(crate) async fn send(
    client: &Client,
    method: Method,
    path: &str,
    content: &str,
    body: impl Into<Bytes>,
) -> anyhow::Result<Bytes> {
    let request = http::Request::builder().method(method).uri(path).header("content-type", content);
    let response = client.send(request.body(Body::from(body.into()))?).await?;
    let code = response.status();
    let body = response.into_body().collect().await?.to_bytes();
    anyhow::ensure!(code.is_success(), "{path}: {code}: {}", String::from_utf8_lossy(&body));
    Ok(body)
}

/// Does `work` for the numbers below `count`, so many at a time; ends with the first failure.
pub(crate) async fn each<F, W>(count: usize, at_a_time: usize, work: W) -> anyhow::Result<()>
where
    F: Future<Output = anyhow::Result<()>> + Send + 'static,
    W: Fn(usize) -> F + Send + Sync,
{
    let next = Arc::new(AtomicUsize::new(0));
    let lines = (0..at_a_time).map(|_| async {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= count {
                return Ok(());
            }
            // On a task of its own, so that all cores work.
            TaskTracker::new().spawn(work(number)).await.context("a worker panicked")??;
        }
    });
    futures::future::try_join_all(lines).await.map(drop)
}
