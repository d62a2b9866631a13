//! `herd`: many CronJobs due at one instant. This build and the one of --against take turns, each on a server of its own.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use chrono::{SubsecRound, TimeDelta};
use cronjob_controller::clock::Clock;
use kube::Client;

use super::args::{Args, Choice};
use super::counts::Counts;
use super::figures::{median, quantile, ratio, sorted};
use super::observer::Observer;
use super::process::Usage;
use super::progress::{bar, spinner, tell};
use super::report::{Report, Table, strings, title};
use super::server::Server;
use super::subject::Subject;
use super::target::{Bound, Target, with_spread};
use super::world::{Extras, Schedule, World};

/// The controller waits this long after a scheduled time before it starts the run.
const DELTA: TimeDelta = TimeDelta::milliseconds(100);

/// How long before the instant counting begins. Ready must be a little sooner.
pub(crate) const BEFORE: TimeDelta = TimeDelta::seconds(2);

/// Time without a Job after which something is wrong.
const PATIENCE: Duration = Duration::from_secs(120);

/// How often a server is filled anew, with more time each, because the instant came before everything was ready.
const ATTEMPTS: i32 = 4;

/// What one measurement of one subject found.
#[derive(Clone, Debug, Default)]
pub(crate) struct Run {
    /// Seconds from the instant (and the delta) until each Job was seen, sorted.
    pub(crate) lags_s: Vec<f64>,
    /// Requests, from just before the instant until nothing happened any more.
    pub(crate) requests: Counts,
    /// Of the subject in the same time.
    pub(crate) cpu_s: f64,
    /// Of the server in the same time.
    pub(crate) server_cpu_s: f64,
    /// Of the subject since its start.
    pub(crate) peak_mib: f64,
    /// Of the subject before the instant.
    pub(crate) steady_mib: f64,
}

/// Who was measured, and each of its runs.
pub(crate) struct Row {
    pub(crate) name: String,
    pub(crate) runs: Vec<Run>,
}

impl Row {
    /// Median over the runs.
    pub(crate) fn median(&self, of: impl Fn(&Run) -> f64) -> f64 {
        median(self.runs.iter().map(of))
    }

    /// With one of its runs.
    pub(crate) fn only(&self, run: usize) -> Self {
        Self { name: self.name.clone(), runs: self.runs.get(run).cloned().into_iter().collect() }
    }

    pub(crate) fn lag(&self, q: f64) -> f64 {
        self.median(|run| quantile(&run.lags_s, q))
    }

    pub(crate) fn lag_table(title: &'static str, rows: &[Self]) -> Table {
        let cells = |row: &Self| {
            let p99 = sorted(row.runs.iter().map(|run| quantile(&run.lags_s, 0.99)));
            [row.lag(0.5), row.lag(0.99), row.lag(1.0), quantile(&p99, 0.0), quantile(&p99, 1.0)].map(Some).into()
        };
        let columns = strings(&["p50 s", "p99 s", "max s", "lowest p99", "highest p99"]);
        Table { title, columns, rows: rows.iter().map(|row| (row.name.clone(), cells(row))).collect() }
    }
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let names: Vec<_> = ["ours"].into_iter().chain(args.against.as_ref().map(|_| "other")).collect();
    let other = Args { binary: args.against.clone(), ..args.clone() };
    let measure = async |name: &str| herd(if name == "ours" { args } else { &other }, name).await;
    let rows = alternate(args, &names, measure).await?;
    let what = format!("herd: {} CronJobs; namespaces: {}; median of {}", args.cronjobs(), args.namespaces, args.pairs);
    let lags = Row::lag_table("Job seen after scheduled time + 100 ms", &rows);
    Ok(Report {
        title: title(args, &what),
        tables: vec![lags, cost_table(&rows), request_table(&rows)],
        targets: with_spread(&rows, targets),
    })
}

fn targets(rows: &[Row]) -> Vec<Target> {
    let [ours, other] = rows else { return Vec::new() };
    vec![Target::new("p99 / the other build's", ratio(ours.lag(0.99), other.lag(0.99)), Bound::AtMost(1.1))]
}

fn cost_table(rows: &[Row]) -> Table {
    let cells = |row: &Row| {
        vec![
            Some(row.median(|run| run.cpu_s)),
            Some(row.median(|run| run.server_cpu_s)),
            Some(row.median(|run| run.steady_mib)),
            Some(row.median(|run| run.peak_mib)),
        ]
    };
    Table {
        title: "cost until the requests end",
        columns: strings(&["CPU s", "server s", "MiB", "peak MiB"]),
        rows: rows.iter().map(|row| (row.name.clone(), cells(row))).collect(),
    }
}

/// The requests of each build's last run, by verb, resource and status code.
fn request_table(rows: &[Row]) -> Table {
    let last_runs: Vec<&Run> = rows.iter().filter_map(|row| row.runs.last()).collect();
    let kinds: BTreeSet<&String> = last_runs.iter().flat_map(|run| run.requests.0.keys()).collect();
    let columns = rows.iter().map(|row| row.name.clone()).collect();
    let mut table = Table { title: "requests, counted by the server", columns, rows: Vec::new() };
    for kind in kinds {
        let counts = last_runs.iter().map(|run| run.requests.0.get(kind).copied().unwrap_or_default());
        table.rows.push((kind.clone(), counts.map(|count| Some(count as f64)).collect()));
    }
    table
}

/// Measures each of `names` once per pair, rotating the order.
pub(crate) async fn alternate(
    args: &Args,
    names: &[&str],
    measure: impl AsyncFn(&str) -> anyhow::Result<Run>,
) -> anyhow::Result<Vec<Row>> {
    let mut rows: Vec<_> = names.iter().map(|name| Row { name: (*name).to_owned(), runs: Vec::new() }).collect();
    for pair in 0..args.pairs {
        for turn in 0..names.len() {
            let row = &mut rows[(turn + pair) % names.len()];
            let run = measure(&row.name).await.with_context(|| row.name.clone())?;
            tell(&format!("{}: p99 {:.3} s", row.name, quantile(&run.lags_s, 0.99)));
            row.runs.push(run);
        }
    }
    Ok(rows)
}

/// Fills the server with the CronJobs of the herd, which it returns.
pub(crate) async fn fill(args: &Args, client: &Client, schedule: Schedule, what: &str) -> anyhow::Result<World> {
    let world = World {
        name: "herd".to_owned(),
        cronjobs: args.cronjobs(),
        namespaces: args.namespaces,
        history: args.history(),
        schedule: args.every.map_or(schedule, Schedule::EverySeconds),
        extras: Extras::of(args),
    };
    world.create(client, what).await?;
    Ok(world)
}

/// One herd of the build that `args` names.
async fn herd(args: &Args, name: &str) -> anyhow::Result<Run> {
    with_enough_lead(args, async |lead_s| try_herd(args, name, lead_s).await).await
}

/// Repeats `attempt` with more seconds for its setup until it returns a run.
pub(crate) async fn with_enough_lead(
    args: &Args,
    attempt: impl AsyncFn(i64) -> anyhow::Result<Option<Run>>,
) -> anyhow::Result<Run> {
    let mut lead_s = lead_s(args);
    for _ in 1..ATTEMPTS {
        if let Some(run) = attempt(lead_s).await? {
            return Ok(run);
        }
        lead_s *= 2;
    }
    attempt(lead_s).await?.context("the server is not filled and the subject not ready in time")
}

/// Guess of the time to fill the server and to start the subject: 10 s, and a second for every 4,000 requests to the sandbox or 400 to a
/// real server.
fn lead_s(args: &Args) -> i64 {
    let requests = args.cronjobs() * (2 + 2 * args.history());
    let per_s = if args.server == Choice::Sandbox { 4000 } else { 400 };
    10 + (requests / per_s) as i64
}

/// `None` when the instant came too early.
async fn try_herd(args: &Args, name: &str, lead_s: i64) -> anyhow::Result<Option<Run>> {
    let server = Server::start(args).await?;
    let admin = server.admin_clients().await?;
    let clock = Clock::system();
    let due = clock.wall().trunc_subsecs(0) + TimeDelta::seconds(lead_s);
    let world = fill(args, &admin.requests, Schedule::Hourly(due), name).await?;
    let mut subject = Subject::ours(args, server.kubeconfig())?;
    if args.every.is_none() {
        let waiting = spinner(&format!("{name}: caches fill"));
        subject.settled().await?;
        waiting.finish_and_clear();
        if clock.wall() + BEFORE + TimeDelta::seconds(1) > due {
            return Ok(None);
        }
    }
    let mut observer = Observer::start(admin.watches.first(), std::slice::from_ref(&world.name)).await?;
    if args.every.is_none() {
        let waiting = spinner(&format!("{name}: waiting for {}, when all are due", due.format("%H:%M:%S UTC")));
        tokio::time::sleep(clock.until(due - BEFORE)).await;
        waiting.finish_and_clear();
    }
    let tally = Tally::begin(&server, &subject.pids(), &admin.requests).await?;
    let progress = bar(&format!("{name}: Jobs"), world.cronjobs);
    subject.while_alive(observer.wait_for(world.cronjobs, PATIENCE + clock.until(due), &progress)).await?;
    progress.finish_and_clear();
    let mut arrivals = observer.arrivals()?;
    arrivals.truncate(world.cronjobs);
    subject.check()?;
    subject.keep_logs(args)?;
    let lags_s = arrivals.iter().map(|arrival| arrival.after(arrival.due + DELTA));
    tally.end(&server, &admin.requests, lags_s).await.map(Some)
}

/// The counts before something is measured.
struct Tally {
    pids: Vec<u32>,
    requests: Counts,
    subject: Usage,
    server: Usage,
}

impl Tally {
    /// From here on it counts.
    async fn begin(server: &Server, pids: &[u32], client: &Client) -> anyhow::Result<Self> {
        let requests = Counts::of(client).await?;
        Ok(Self { pids: pids.to_vec(), requests, subject: super::process::usage(pids)?, server: server.usage()? })
    }

    /// Waits until nothing happens any more, and says what happened. `lags_s` is how long each took.
    async fn end(self, server: &Server, client: &Client, lags_s: impl Iterator<Item = f64>) -> anyhow::Result<Run> {
        let requests = server.quiet(client, Duration::from_secs(600)).await?;
        let (subject, served) = (super::process::usage(&self.pids)?, server.usage()?);
        let lags_s = sorted(lags_s);
        Ok(Run {
            lags_s,
            requests: requests.since(&self.requests),
            cpu_s: subject.cpu_s - self.subject.cpu_s,
            server_cpu_s: served.cpu_s - self.server.cpu_s,
            peak_mib: subject.peak_mib,
            steady_mib: self.subject.resident_mib,
        })
    }
}
