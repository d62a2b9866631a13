//! `query`: `list -A` beside `kubectl get cronjobs,jobs -A`, and the pages of a synced dashboard. No controller runs.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};
use cronjob_controller::clock::Clock;

use super::args::Args;
use super::figures::{median, ratio};
use super::report::{Report, Table, title};
use super::server::{BINARY, Server};
use super::support::controlplane::free_ports;
use super::support::process::{KillOnDrop, text};
use super::support::{binaries, web};
use super::target::{Bound, Target};
use super::world::{Extras, Schedule, World};

/// Long enough for the dashboard to have to compute each page anew.
const BETWEEN_PAGES: Duration = Duration::from_secs(3);
const SYNC_TIMEOUT: Duration = Duration::from_secs(600);

/// A name and times in seconds.
type Series = (&'static str, Vec<f64>);

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let kubectl = binaries::find("query benchmark", "kubectl").context("kubectl is needed")?;
    let server = Server::start(args).await?;
    let world = World {
        name: server.own_name("query"),
        cronjobs: args.cronjobs(),
        namespaces: args.namespaces,
        history: args.history(),
        schedule: Schedule::Varied,
        extras: Extras::of(args),
    };
    world.create(&server.admin_clients().await?.requests, "CronJobs").await?;
    let command = |program: &Path, line: &str| {
        let mut command = Command::new(program);
        command.args(line.split(' ')).arg("--kubeconfig").arg(server.kubeconfig());
        command
    };
    let ours = args.binary.as_deref().unwrap_or(Path::new(BINARY));
    let mut commands = [command(ours, "list -A"), command(&kubectl, "get cronjobs,jobs -A")];
    let mut lists: [Series; 2] = [("list -A", Vec::new()), ("kubectl get cronjobs,jobs -A", Vec::new())];
    for index in (0..args.pairs).flat_map(|pair| [pair % 2, 1 - pair % 2]) {
        lists[index].1.push(time_list(&mut commands[index], world.cronjobs)?);
    }
    let pages = time_pages(command(ours, "dashboard -A"), &world, args.pairs).await?;
    Ok(report(args, &lists, &pages))
}

fn time_list(command: &mut Command, cronjobs: usize) -> anyhow::Result<f64> {
    let begun = Clock::system().mono();
    let output = command.output()?;
    let seconds = begun.elapsed().as_secs_f64();
    ensure!(
        output.status.success() && output.stdout.lines().count() > cronjobs,
        "{command:?}: {}",
        text(&output.stderr)
    );
    Ok(seconds)
}

async fn time_pages(mut command: Command, world: &World, repeats: usize) -> anyhow::Result<Vec<Series>> {
    let [port] = free_ports();
    let mut dashboard = KillOnDrop::spawn(command.arg(format!("--port={port}")).stdout(Stdio::piped()));
    let mut output = BufReader::new(dashboard.0.stdout.take().context("no standard output")?);
    output.read_line(&mut String::new())?;
    let begun = Clock::system().mono();
    while web::get_plain(port, "/readyz").await?.0 != 200 {
        ensure!(begun.elapsed() < SYNC_TIMEOUT, "the dashboard did not sync");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let name = world.cronjob_name(0);
    let pages = [
        ("overview page", "/".to_owned()),
        ("search page", format!("/?q={name}")),
        ("CronJob page", format!("/cronjobs/batch/{}/{name}", world.namespace(0))),
    ];
    let mut series = Vec::new();
    for (what, path) in pages {
        let mut times = Vec::new();
        for _ in 0..repeats {
            let begun = Clock::system().mono();
            let (code, body) = web::get_plain(port, &path).await?;
            times.push(begun.elapsed().as_secs_f64());
            ensure!(code == 200 && body.contains(&world.name), "{path}: {code} {body}");
            tokio::time::sleep(BETWEEN_PAGES).await;
        }
        series.push((what, times));
    }
    Ok(series)
}

fn report(args: &Args, lists: &[Series; 2], pages: &[Series]) -> Report {
    let [(_, ours), (_, kubectl)] = lists;
    let (middle, longest) =
        (|times: &[f64]| median(times.to_vec()), |times: &[f64]| times.iter().copied().reduce(f64::max));
    let bound = Bound::AtMost(1.0).only_if(args.cronjobs() >= 20_000);
    let mut list = Target::new("list / kubectl", ratio(middle(ours), middle(kubectl)), bound);
    ours.iter().zip(kubectl).filter_map(|(ours, kubectl)| ratio(*ours, *kubectl)).for_each(|value| list.saw(value));
    let page =
        Target::new("slowest page, s", pages.iter().filter_map(|(_, times)| longest(times)).reduce(f64::max), bound);
    let rows =
        lists.iter().chain(pages).map(|(name, times)| ((*name).to_owned(), vec![Some(middle(times)), longest(times)]));
    let table = Table { title: "query", columns: vec!["median, s".into(), "longest, s".into()], rows: rows.collect() };
    let what =
        format!("query: {} CronJobs, {} finished Jobs each, {} pairs", args.cronjobs(), args.history(), args.pairs);
    Report { title: title(args, &what), tables: vec![table], targets: vec![list, page], curves: Vec::new() }
}
