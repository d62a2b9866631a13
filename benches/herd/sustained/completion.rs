//! `completion`: on an idle cluster, the time from the request that ends a Job's only Pod until a watch shows the Job
//! as `Complete`.

use std::time::Duration;

use anyhow::Context;
use cronjob_controller::api::{pod_path, pods_path};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::PodPhase;
use http::Method;
use kube::Client;
use serde_json::{Value, json};

use super::super::args::Args;
use super::super::figures::{quantile, sorted};
use super::super::observer::Observer;
use super::super::report::{Report, Table, title};
use super::super::template::{pod_status, realistic_pod};
use super::super::world::{JSON, MERGE, create_namespace, send};
use super::Subject;
use super::cluster::Cluster;

const NAMESPACE: &str = "completion";
const MANAGED_BY: &str = "cronjob-controller.dev/job-controller";
/// Longer than the batch period of either controller, so that no reconcile is queued when a Pod ends.
const REST: Duration = Duration::from_secs(3);
const BETWEEN_PODS: Duration = Duration::from_millis(200);
const PATIENCE: Duration = Duration::from_secs(60);

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let mut rows = Vec::new();
    for &subject in &args.sustained.subjects {
        let seconds = sorted(measure(args, subject).await?);
        let cells = [0.5, 1.0].map(|share| Some(quantile(&seconds, share) * 1e3));
        rows.push((subject.name().to_owned(), cells.into()));
    }
    let table = Table { title: "a Pod's end to Complete", columns: vec!["p50 ms".into(), "max ms".into()], rows };
    let what = format!("{} Jobs, one at a time", args.length());
    Ok(Report { title: title(args, &what), tables: vec![table], ..Report::default() })
}

async fn measure(args: &Args, subject: Subject) -> anyhow::Result<Vec<f64>> {
    let cluster = Cluster::start(args, subject, 0).await?;
    let (clients, clock) = (cluster.clients().await?, Clock::system());
    let pods = start_pods(&clients.requests, subject, args.length()).await?;
    let mut observer = Observer::of_ends(clients.watches.first()).await?;
    let mut seconds = Vec::new();
    for (index, status_path) in pods.iter().enumerate() {
        let ended = observer.clock().wall();
        send(&clients.requests, Method::PATCH, status_path, MERGE, pod_status(PodPhase::Succeeded, clock.wall()))
            .await?;
        observer.wait_for(index + 1, PATIENCE, &indicatif::ProgressBar::hidden()).await?;
        let completed = observer.seen().into_iter().max().context("no Job is Complete")?;
        seconds.push((completed - ended).as_seconds_f64());
        tokio::time::sleep(BETWEEN_PODS).await;
    }
    Ok(seconds)
}

/// Creates `count` Jobs and reports their Pods as running. Returns the paths of the Pods' statuses.
async fn start_pods(client: &Client, subject: Subject, count: usize) -> anyhow::Result<Vec<String>> {
    create_namespace(client, NAMESPACE).await?;
    for number in 0..count {
        let managed_by = subject.is_ours().then_some(MANAGED_BY);
        let spec = json!({"managedBy": managed_by, "template": {"spec": realistic_pod()}});
        let job = json!({"metadata": {"name": format!("work-{number}")}, "spec": spec});
        send(client, Method::POST, &format!("/apis/batch/v1/namespaces/{NAMESPACE}/jobs"), JSON, job.to_string())
            .await?;
    }
    tokio::time::sleep(REST).await;
    let list: Value = serde_json::from_slice(&send(client, Method::GET, &pods_path(NAMESPACE), JSON, "").await?)?;
    let names = list["items"].as_array().into_iter().flatten().filter_map(|pod| pod["metadata"]["name"].as_str());
    let paths = Vec::from_iter(names.map(|name| pod_path(NAMESPACE, name) + "/status"));
    anyhow::ensure!(paths.len() == count, "{} of {count} Jobs have a Pod after {REST:?}", paths.len());
    for path in &paths {
        send(client, Method::PATCH, path, MERGE, pod_status(PodPhase::Running, Clock::system().wall())).await?;
    }
    tokio::time::sleep(REST).await;
    Ok(paths)
}
