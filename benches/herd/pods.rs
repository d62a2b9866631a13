//! `pods`: the time from a burst's scheduled time until each Pod exists, for a bare client, this controller and
//! kube-controller-manager. Each run gets a new server.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use chrono::{SubsecRound, TimeDelta};
use cronjob_controller::api::{NewPod, decode_batch_job, pod_body, pods_path};
use cronjob_controller::clock::Clock;
use cronjob_controller::jobs::PodAdditions;
use cronjob_controller::model::WallTime;
use futures::TryFutureExt;
use http::Method;
use kube::Client;
use serde_json::Value;

use super::args::Args;
use super::counts::Counts;
use super::figures::{ratio, sorted};
use super::herd::{BEFORE, Row, Run, alternate, fill, with_enough_lead};
use super::observer::Observer;
use super::process::CpuTimer;
use super::progress::bar;
use super::report::{Report, Table, strings, title};
use super::server::Server;
use super::subject::Subject;
use super::target::{Bound, Target, with_spread};
use super::world::{JSON, Schedule, World, each, send, start};

const BARE: &str = "bare client";
const OURS: &str = "cronjob-controller";
const BUILT_IN: &str = "kube-controller-manager";

/// Concurrent requests of the bare client.
const IN_FLIGHT: usize = 64;
/// The longest wait for the next Pod.
const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let names: Vec<_> = [BARE, OURS].into_iter().chain(args.peer.as_ref().map(|_| BUILT_IN)).collect();
    let attempt = async |name: &str, lead_s| match name {
        BARE => bare_client(args, lead_s).await,
        _ => controllers(args, name, lead_s).await,
    };
    let measure = async |name: &str| with_enough_lead(args, async |lead_s| attempt(name, lead_s).await).await;
    Ok(report(args, &alternate(args, &names, measure).await?))
}

/// Waits for the scheduled time like a controller, so that the server has been idle equally long.
async fn bare_client(args: &Args, lead_s: i64) -> anyhow::Result<Option<Run>> {
    let server = Server::start(args).await?;
    let admin = server.admin_clients().await?.requests;
    let clock = Clock::system();
    let due = clock.wall().trunc_subsecs(0) + TimeDelta::seconds(lead_s);
    let world = fill(args, &admin, Schedule::Hourly(due), BARE).await?;
    let jobs: Arc<[_]> = world.stored(&admin).await?.iter().map(|cronjob| start(cronjob, due)).collect();
    let client = server.admin_clients().await?.requests;
    let Some(mut burst) = Burst::begin(&server, &world, Vec::new(), due).await? else { return Ok(None) };
    tokio::time::sleep(clock.until(due)).await;
    each(jobs.len(), IN_FLIGHT, |number| create_job_and_pod(client.clone(), jobs[number].clone()).map_ok(drop)).await?;
    burst.measure(BARE, due).await.map(Some)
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

/// Returns `None` if the setup took longer than `lead_s`.
async fn controllers(args: &Args, name: &str, lead_s: i64) -> anyhow::Result<Option<Run>> {
    let server = Server::start(args).await?;
    let admin = server.admin_clients().await?.requests;
    let (clock, is_ours) = (Clock::system(), name == OURS);
    let due = clock.wall().trunc_subsecs(0) + TimeDelta::seconds(lead_s);
    let setup = Args { marked: args.marked && is_ours, ..args.clone() };
    let world = fill(&setup, &admin, Schedule::Hourly(due), name).await?;
    let mut subjects = Vec::new();
    if is_ours {
        subjects.push(Subject::ours(args, server.kubeconfig())?);
    }
    if let Some(program) = &args.peer {
        subjects.push(Subject::peer(program, &server)?);
    }
    for subject in &mut subjects {
        subject.settled().await?;
    }
    let Some(mut burst) = Burst::begin(&server, &world, subjects[0].pids(), due).await? else { return Ok(None) };
    let mut run = subjects[0].while_alive(burst.measure(name, due)).await?;
    if is_ours {
        server.quiet(&admin, TIMEOUT).await?;
        ensure!(burst.pods.count() == world.cronjobs, "{} Pods for {} runs", burst.pods.count(), world.cronjobs);
    }
    if args.marked {
        run.false_warnings = unexpected_job_warnings(&admin).await?;
    }
    for subject in &mut subjects {
        subject.check()?;
        subject.keep_logs(args)?;
    }
    Ok(Some(run))
}

async fn unexpected_job_warnings(client: &Client) -> anyhow::Result<usize> {
    let list = send(client, Method::GET, "/api/v1/events?fieldSelector=reason%3DUnexpectedJob", JSON, "").await?;
    Ok(serde_json::from_slice::<Value>(&list)?["items"].as_array().context("an EventList without items")?.len())
}

/// Observes the Pods and requests of one burst.
struct Burst {
    size: usize,
    pods: Observer,
    client: Client,
    before: Counts,
    controller_cpu: CpuTimer,
    server_cpu: CpuTimer,
}

impl Burst {
    /// Returns shortly before `due`, or `None` if it is too late for that.
    async fn begin(server: &Server, world: &World, pids: Vec<u32>, due: WallTime) -> anyhow::Result<Option<Self>> {
        let admin = server.admin_clients().await?;
        let pods = Observer::of_new(&admin.watches, "/api/v1/pods", std::slice::from_ref(&world.name)).await?;
        if pods.clock().wall() + BEFORE > due {
            return Ok(None);
        }
        tokio::time::sleep(pods.clock().until(due - BEFORE)).await;
        let before = Counts::of(&admin.requests).await?;
        let (controller_cpu, server_cpu) = (CpuTimer::start(pids)?, CpuTimer::start(server.pids())?);
        Ok(Some(Self { size: world.cronjobs, pods, client: admin.requests, before, controller_cpu, server_cpu }))
    }

    /// Waits for the last Pod.
    async fn measure(&mut self, name: &str, due: WallTime) -> anyhow::Result<Run> {
        let progress = bar(&format!("{name}: Pods"), self.size);
        self.pods.wait_for(self.size, TIMEOUT + self.pods.clock().until(due), &progress).await?;
        progress.finish_and_clear();
        let (cpu_s, server_cpu_s) = (self.controller_cpu.elapsed_s()?, self.server_cpu.elapsed_s()?);
        let requests_by_then = Counts::of(&self.client).await?.since(&self.before);
        let lags_s = sorted(self.pods.seen().into_iter().map(|seen| (seen - due).as_seconds_f64()));
        Ok(Run {
            span_s: lags_s.last().copied().unwrap_or_default(),
            lags_s,
            requests_by_then,
            cpu_s,
            server_cpu_s,
            ..Run::default()
        })
    }
}

fn report(args: &Args, rows: &[Row]) -> Report {
    let kinds = ["POST jobs", "POST pods", "PATCH", "PUT", "POST events", "GET", "LIST"];
    let counts = |row: &Row| kinds.map(|kind| Some(row.median(|run| run.requests_by_then.sum(&[kind]) as f64))).into();
    let requests = Table {
        title: "requests until the last Pod",
        columns: strings(&kinds),
        rows: rows.iter().map(|row| (row.name.clone(), counts(row))).collect(),
    };
    let seconds = |row: &Row| {
        vec![(row.name != BARE).then(|| row.median(|run| run.cpu_s)), Some(row.median(|run| run.server_cpu_s))]
    };
    let cpu = Table {
        title: "CPU until the last Pod",
        columns: strings(&["controller s", "server s"]),
        rows: rows.iter().map(|row| (row.name.clone(), seconds(row))).collect(),
    };
    let mode = if args.marked { ", marked mode" } else { "" };
    let what = format!("Pods created since the scheduled time: {} CronJobs due at once{mode}", args.cronjobs());
    Report {
        title: title(args, &format!("{what}; namespaces: {}; median of {}", args.namespaces, args.pairs)),
        tables: vec![Row::lag_table("time to Pod", rows), requests, cpu],
        targets: with_spread(rows, |rows| targets(args, rows)),
        curves: rows.iter().map(Row::curve).collect(),
    }
}

fn targets(args: &Args, rows: &[Row]) -> Vec<Target> {
    let [bare, ours, built_in @ ..] = rows else { return Vec::new() };
    let (size, overhead) = if args.marked { (500, Bound::Open) } else { (2_000, Bound::AtMost(1.3)) };
    let target = |what, a: &Row, b: &Row, bound: Bound| {
        Target::new(what, ratio(a.lag(0.99), b.lag(0.99)), bound.only_if(args.cronjobs() == size))
    };
    let mut targets = vec![target("p99 / the bare client's", ours, bare, overhead)];
    targets.extend(built_in.iter().map(|row| target("speedup at p99", row, ours, Bound::AtLeast(20.0))));
    if args.marked {
        let per_100 = ours.median(|run| 100.0 * run.false_warnings as f64 / run.lags_s.len() as f64);
        targets.push(Target::new("UnexpectedJob warnings per 100 runs", per_100, Bound::Open));
    }
    targets
}
