//! `wide-job`: our CPU while the Pods of one Job are created, run and succeed. The benchmark plays its Job controller.

use std::sync::Arc;

use anyhow::Context;
use chrono::{DurationRound, TimeDelta};
use cronjob_controller::api::{pod_path, pods_path};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::PodPhase;
use http::Method;
use serde_json::{Value, json};

use super::args::Args;
use super::figures::ratio;
use super::process::CpuTimer;
use super::report::{Report, Table, title};
use super::server::Server;
use super::subject::Subject;
use super::template::{pod, pod_status};
use super::world::{Extras, JSON, MERGE, Schedule, World, each, send, start};

/// How many times the Pods of the narrower Job the wider one has.
const WIDER: usize = 4;
const IN_FLIGHT: usize = 16;

#[derive(Clone, Copy, PartialEq)]
enum Owner {
    CronJob,
    None,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let (narrow, wide) = (args.length(), WIDER * args.length());
    let mut rows = Vec::new();
    for (name, owner) in [("a Job of a CronJob", Owner::CronJob), ("a Job without an owner", Owner::None)] {
        let (narrow_s, wide_s) = (cpu_s(args, owner, narrow).await?, cpu_s(args, owner, wide).await?);
        rows.push((name.to_owned(), vec![Some(narrow_s), Some(wide_s), ratio(wide_s, narrow_s)]));
    }
    let columns = vec![format!("{narrow} Pods"), format!("{wide} Pods"), "ratio".to_owned()];
    let table = Table { title: "CPU s", columns, rows };
    Ok(Report { title: title(args, "the Pods of one Job"), tables: vec![table], ..Report::default() })
}

async fn cpu_s(args: &Args, owner: Owner, pods: usize) -> anyhow::Result<f64> {
    let server = Server::start(args).await?;
    let (client, clock) = (server.admin_clients().await?.requests, Clock::system());
    // Pods are watched only while there is a CronJob.
    let world = World {
        name: "wide".to_owned(),
        cronjobs: 1,
        namespaces: 1,
        history: 0,
        schedule: Schedule::Far(clock.wall()),
        extras: Extras::of(args),
    };
    world.create(&client, "the CronJob").await?;
    let cronjob = world.stored(&client).await?.pop().context("the CronJob is gone")?;
    let (jobs_path, job) = start(&cronjob, clock.wall().duration_trunc(TimeDelta::minutes(1))?);
    let mut job: Value = serde_json::from_slice(&job)?;
    (job["spec"]["completions"], job["spec"]["parallelism"]) = (pods.into(), pods.into());
    if owner == Owner::None {
        job["metadata"]["ownerReferences"] = Value::Null;
    }
    let job: Value = serde_json::from_slice(&send(&client, Method::POST, &jobs_path, JSON, job.to_string()).await?)?;
    let mut subject = Subject::ours(args, server.kubeconfig())?;
    subject.settled().await?;

    let timer = CpuTimer::start(subject.pids())?;
    let namespace: Arc<str> = world.namespace(0).into();
    let create = |number| {
        let (client, path, body) = (client.clone(), pods_path(&namespace), pod_of(&job, number).to_string());
        async move { send(&client, Method::POST, &path, JSON, body).await.map(drop) }
    };
    each(pods, IN_FLIGHT, create).await?;
    for phase in [PodPhase::Running, PodPhase::Succeeded] {
        let report = |number| {
            let (client, path) = (client.clone(), pod_path(&namespace, &pod_name(number)) + "/status");
            let status = pod_status(phase, clock.wall());
            async move { send(&client, Method::PATCH, &path, MERGE, status).await.map(drop) }
        };
        each(pods, IN_FLIGHT, report).await?;
    }
    subject.calm().await?;
    subject.check()?;
    timer.elapsed_s()
}

fn pod_name(number: usize) -> String {
    format!("wide-{number}")
}

fn pod_of(job: &Value, number: usize) -> Value {
    let (name, uid) = (&job["metadata"]["name"], &job["metadata"]["uid"]);
    let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": uid, "controller": true});
    let labels = &job["spec"]["template"]["metadata"]["labels"];
    let metadata = json!({"name": pod_name(number), "labels": labels, "ownerReferences": [owner]});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod()})
}
