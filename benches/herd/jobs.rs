//! `jobs`: Jobs whose Pods end as soon as they are there. Many small ones, then a large one with indexes; we and the peer in turns, each
//! on a server of its own.

use std::time::Duration;

use anyhow::Context;
use clap::Args as Flags;
use http::Method;
use serde_json::{Value, json};

use super::args::{Args, at_least_one};
use super::herd::{Row, Run, Tally, alternate};
use super::kubelet;
use super::observer::Observer;
use super::progress::bar;
use super::report::Report;
use super::server::Server;
use super::subject::Subject;
use super::template::pod;
use super::turns::jobs_report;
use super::world::{JSON, create_namespace, each, send};

/// Time without a finished Job after which something is wrong.
const PATIENCE: Duration = Duration::from_secs(900);
/// What the benchmark itself sends.
const OF_OTHERS: [&str; 2] = ["PATCH pods/status", "POST jobs"];
/// POSTs of Jobs in flight.
const IN_FLIGHT: usize = 32;

/// How much there is to do.
#[derive(Clone, Debug, Flags)]
pub(crate) struct Sizes {
    /// In `jobs`: small Jobs; 0 leaves them out.
    #[arg(long, value_name = "N", default_value_t = 1_000)]
    jobs: usize,

    /// In `jobs`: Pods of each small one, all at once.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = at_least_one)]
    pods: usize,

    /// In `jobs`: completions of the Indexed one; 0 leaves it out.
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    completions: usize,

    /// In `jobs`: how many of its Pods may run at a time.
    #[arg(long, value_name = "N", default_value_t = 500, value_parser = at_least_one)]
    parallelism: usize,
}

/// Jobs of one sort, and everyone who ran them.
pub(crate) struct Load {
    pub(crate) name: String,
    jobs: usize,
    /// Of all of them together.
    pub(crate) pods: usize,
    spec: Value,
    pub(crate) rows: Vec<Row>,
}

impl Sizes {
    pub(crate) fn are_none(&self) -> bool {
        self.jobs == 0 && self.completions == 0
    }

    fn loads(&self) -> Vec<Load> {
        let Self { jobs, pods, completions, parallelism } = *self;
        let small = Load {
            name: format!("{jobs} Jobs of {pods}"),
            jobs,
            pods: jobs * pods,
            spec: json!({ "completions": pods, "parallelism": pods }),
            rows: Vec::new(),
        };
        let large = Load {
            name: format!("1 Job of {completions}"),
            jobs: 1,
            pods: completions,
            spec: json!({ "completions": completions, "parallelism": parallelism, "completionMode": "Indexed" }),
            rows: Vec::new(),
        };
        [small, large].into_iter().filter(|load| load.pods > 0).collect()
    }
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let names: Vec<_> = ["ours"].into_iter().chain(args.peer.as_ref().map(|_| "peer")).collect();
    let mut loads = args.sizes.loads();
    for load in &mut loads {
        let rows = alternate(args, &names, async |name| load.measure(args, name).await).await;
        load.rows = rows.with_context(|| load.name.clone())?;
    }
    Ok(jobs_report(args, &loads))
}

impl Load {
    async fn measure(&self, args: &Args, name: &str) -> anyhow::Result<Run> {
        let server = Server::start(args).await?;
        let admin = server.admin_clients().await?;
        let namespace = server.own_name("work");
        create_namespace(&admin.requests, &namespace).await?;
        let mut subject = Subject::start(args, name, &server)?;
        subject.settled().await?;
        let _kubelet = kubelet::start(&server).await?;
        let mut observer = Observer::of_ends(&admin.watches).await?;
        let tally = Tally::begin(&server, &subject.pids(), &admin.requests).await?;
        let begun = observer.clock().wall();
        let path = format!("/apis/batch/v1/namespaces/{namespace}/jobs");
        let created = each(self.jobs, IN_FLIGHT, |number| {
            let (client, path, body) = (admin.requests.clone(), path.clone(), self.job(number).to_string());
            async move { send(&client, Method::POST, &path, JSON, body).await.map(drop) }
        });
        created.await?;
        let progress = bar(&format!("{name}: {}", self.name), self.jobs);
        observer.wait_for(self.jobs, PATIENCE, &progress).await?;
        progress.finish_and_clear();
        subject.check()?;
        subject.keep_logs(args)?;
        let lags_s = observer.seen().into_iter().map(|seen| (seen - begun).as_seconds_f64());
        let run = tally.end(&server, &admin.requests, lags_s).await?;
        Ok(Run { requests: run.requests.without(&OF_OTHERS), ..run })
    }

    fn job(&self, number: usize) -> Value {
        let mut spec = self.spec.clone();
        spec["template"] = json!({ "spec": pod() });
        json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": format!("work-{number:06}") }, "spec": spec })
    }
}
