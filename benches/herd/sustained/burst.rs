//! `burst`: many daily CronJobs of one namespace are due at once, while a quiet namespace has a few that run every minute
//! and another client creates plain Pods. All are timed until their Pod has a node.

use std::time::Duration;

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use serde::{Deserialize, Serialize};

use super::super::args::Args;
use super::super::figures::{quantile, sorted};
use super::super::plot::{Panel, panels};
use super::super::report::{Report, Table, strings, title};
use super::super::world::{Extras, Schedule, World};
use super::cluster::Cluster;
use super::ledger::{BURST, Observer, Wait};
use super::{CREATE_RATE, MINUTE, Subject, load, save};

const QUIET_CRONJOBS: usize = 30;
/// How long after the last minute a run may still get its node.
const PATIENCE_MINUTES: i32 = 30;

/// The measurements of one subject, as --save writes them.
#[derive(Serialize, Deserialize)]
struct Record {
    subject: Subject,
    quiet: Vec<Wait>,
    burst: Vec<Wait>,
    /// For each plain Pod that was requested during the burst: the seconds since the scheduled time, and its wait.
    plain_pods: Vec<(f64, f64)>,
    alarms: usize,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let options = &args.sustained;
    let mut records: Vec<Record> = load(options)?;
    if options.from.is_empty() {
        for &subject in &options.subjects {
            save(options, &records)?;
            records.push(measure(args, subject).await?);
            eprintln!("{}", report(args, &records));
        }
        save(options, &records)?;
    }
    if let Some(path) = &args.plot {
        std::fs::write(path, svg(&records))?;
    }
    Ok(report(args, &records))
}

async fn measure(args: &Args, subject: Subject) -> anyhow::Result<Record> {
    let clock = Clock::system();
    let mut cluster = Cluster::start(args, subject, args.cronjobs()).await?;
    let clients = cluster.clients().await?;
    let observer = Observer::start(&cluster).await?;
    // The controllers have ten seconds to rest after the last CronJob is created.
    let setup = Duration::from_secs(10 + (args.cronjobs() / CREATE_RATE) as u64);
    let due = (clock.wall() + setup).duration_trunc(MINUTE)? + MINUTE;
    let world = |name: &str, cronjobs, schedule| World {
        name: name.to_owned(),
        cronjobs,
        namespaces: 1,
        history: 0,
        schedule,
        extras: Extras::of(args).adopted_if(subject == Subject::Ours),
    };
    let quiet = world("quiet", QUIET_CRONJOBS, Schedule::EveryMinute);
    let burst = world(BURST, args.cronjobs(), Schedule::At(due));
    burst.create(&clients.requests, "burst").await?;
    // An earlier run of the quiet CronJobs could still be active at the burst, and `Forbid` would delay the next.
    tokio::time::sleep(clock.until(due - TimeDelta::seconds(5))).await;
    quiet.create(&clients.requests, "quiet").await?;
    anyhow::ensure!(clock.wall() < due, "the CronJobs were not created before they were due");
    eprintln!("{}: the burst is due at {due}", subject.name());

    let quiet_times = Vec::from_iter((0..args.sustained.minutes).map(|minute| due + MINUTE * minute.into()));
    let deadline = due + MINUTE * (i32::from(args.sustained.minutes) + PATIENCE_MINUTES);
    loop {
        tokio::time::sleep(Duration::from_secs(2)).await;
        cluster.check()?;
        observer.end_minute()?;
        if let Some(quiet) = waits(&observer, &quiet, &quiet_times)
            && let Some(burst) = waits(&observer, &burst, &[due])
            && let Some(plain_pods) = plain_pods_beside(&observer, &burst, due)
        {
            if let Some(folder) = &args.logs {
                cluster.keep_logs(&folder.join(subject.name().replace(' ', "-")))?;
            }
            return Ok(Record { subject, quiet, burst, plain_pods, alarms: cluster.take_alarms() });
        }
        anyhow::ensure!(clock.wall() < deadline, "{}: some Pods have no node at {deadline}", subject.name());
    }
}

/// The wait of each CronJob of `world` for each of `times`, once all have ended.
fn waits(observer: &Observer, world: &World, times: &[WallTime]) -> Option<Vec<Wait>> {
    let mut waits = Vec::new();
    for number in 0..world.cronjobs {
        for due in times {
            waits.push(observer.wait(&world.cronjob_name(number), *due)?);
        }
    }
    Some(waits)
}

/// See [`Record::plain_pods`]. Returns `None` until all have a node.
fn plain_pods_beside(observer: &Observer, burst: &[Wait], due: WallTime) -> Option<Vec<(f64, f64)>> {
    let length_s = burst.iter().map(|wait| wait.node_s).fold(0.0, f64::max);
    let pods = observer.plain_pods(due, due + Duration::from_secs_f64(length_s));
    pods.iter().map(|pod| Some(((pod.requested - due).as_seconds_f64(), pod.node_s?))).collect()
}

fn report(args: &Args, records: &[Record]) -> Report {
    let table = |title, columns: &[&str], cells: &dyn Fn(&Record) -> Vec<f64>| {
        let row = |record: &Record| (record.subject.name().to_owned(), cells(record).into_iter().map(Some).collect());
        Table { title, columns: strings(columns), rows: records.iter().map(row).collect() }
    };
    let of_runs = ["runs", "lost", "Job p99 s", "node p50 s", "node p99 s", "node max s"];
    let plain_pods = |record: &Record| {
        let node_s = sorted(record.plain_pods.iter().map(|(_, node_s)| *node_s));
        [&[node_s.len() as f64][..], &spread(&node_s)].concat()
    };
    let tables = vec![
        table("plain Pods", &["Pods", "node p50 s", "node p99 s", "node max s"], &plain_pods),
        table("the quiet namespace", &of_runs, &|record| figures(&record.quiet)),
        table("the burst", &of_runs, &|record| figures(&record.burst)),
        table("the receiver", &["alarms"], &|record| vec![record.alarms as f64]),
    ];
    Report { title: title(args, &headline(records)), tables, ..Report::default() }
}

fn headline(records: &[Record]) -> String {
    format!("{} CronJobs due at once", records.first().map_or(0, |record| record.burst.len()))
}

fn figures(waits: &[Wait]) -> Vec<f64> {
    let lost = waits.iter().filter(|wait| wait.is_skipped).count();
    let job_p99_s = quantile(&sorted(waits.iter().map(|wait| wait.job_s)), 0.99);
    let node_s = sorted(waits.iter().map(|wait| wait.node_s));
    [[waits.len() as f64, lost as f64, job_p99_s], spread(&node_s)].concat()
}

/// The median, the p99 and the maximum.
fn spread(sorted: &[f64]) -> [f64; 3] {
    [0.5, 0.99, 1.0].map(|share| quantile(sorted, share))
}

fn svg(records: &[Record]) -> String {
    let on_nodes = |record: &Record| {
        let node_s = sorted(record.burst.iter().map(|wait| wait.node_s));
        node_s.into_iter().zip((1..).map(f64::from)).collect()
    };
    let both = [
        Panel { title: "Runs whose Pod has a node", series: records.iter().map(on_nodes).collect() },
        Panel {
            title: "Seconds for which a plain Pod of another namespace waits for a node",
            series: records.iter().map(|record| record.plain_pods.clone()).collect(),
        },
    ];
    let names = Vec::from_iter(records.iter().map(|record| record.subject.name().to_owned()));
    panels(&headline(records), "s", &names, &both)
}
