//! `burst`: many daily CronJobs of one namespace are due at once, while a quiet namespace has a few that run every minute.

use std::time::Duration;

use chrono::DurationRound;
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;

use super::super::args::Args;
use super::super::figures::{quantile, sorted};
use super::super::report::{Report, Table, title};
use super::super::world::{Extras, Schedule, World};
use super::cluster::Cluster;
use super::ledger::{BURST, Observer, Wait};
use super::{CREATE_RATE, MINUTE, Subject};

const QUIET_CRONJOBS: usize = 30;
/// How long after the last minute a run may still get its Pod.
const PATIENCE_MINUTES: i32 = 10;

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let mut tables = ["the quiet namespace", "the burst"].map(|title| Table {
        title,
        columns: ["runs", "lost", "Pod p50 s", "Pod p99 s", "Pod max s"].map(str::to_owned).into(),
        rows: Vec::new(),
    });
    for &subject in &args.sustained.subjects {
        for (table, waits) in tables.iter_mut().zip(measure(args, subject).await?) {
            table.rows.push((subject.name().to_owned(), figures(&waits)));
            eprintln!("{table}");
        }
    }
    let what = format!("{} CronJobs due at once, {} minutes", args.cronjobs(), args.sustained.minutes);
    Ok(Report { title: title(args, &what), tables: tables.into(), ..Report::default() })
}

fn figures(waits: &[Wait]) -> Vec<Option<f64>> {
    let lost = waits.iter().filter(|wait| wait.is_skipped).count();
    let seconds = sorted(waits.iter().map(|wait| wait.seconds));
    let counts = [waits.len() as f64, lost as f64];
    counts.into_iter().chain([0.5, 0.99, 1.0].map(|share| quantile(&seconds, share))).map(Some).collect()
}

/// The waits of the quiet runs and of those of the burst.
async fn measure(args: &Args, subject: Subject) -> anyhow::Result<[Vec<Wait>; 2]> {
    let clock = Clock::system();
    let mut cluster = Cluster::start(args, subject, args.cronjobs()).await?;
    let clients = cluster.clients().await?;
    let observer = Observer::start(&clients, false).await?;
    // The controllers have ten seconds to rest after the last CronJob is created.
    let setup = Duration::from_secs(10 + (args.cronjobs() / CREATE_RATE) as u64);
    let due = (clock.wall() + setup).duration_trunc(MINUTE)? + MINUTE;
    let world = |name: &str, cronjobs, schedule| World {
        name: name.to_owned(),
        cronjobs,
        namespaces: 1,
        history: 0,
        schedule,
        extras: Extras::of(&Args { marked: subject == Subject::Ours, ..args.clone() }),
    };
    let quiet = world("quiet", QUIET_CRONJOBS, Schedule::EveryMinute);
    let burst = world(BURST, args.cronjobs(), Schedule::At(due));
    burst.create(&clients.requests, "burst").await?;
    quiet.create(&clients.requests, "quiet").await?;
    anyhow::ensure!(clock.wall() < due, "the CronJobs were not created before they were due");
    eprintln!("{}: the burst is due at {due}", subject.name());

    let quiet_times = Vec::from_iter((0..args.sustained.minutes).map(|minute| due + MINUTE * minute.into()));
    let deadline = due + MINUTE * (i32::from(args.sustained.minutes) + PATIENCE_MINUTES);
    loop {
        tokio::time::sleep(Duration::from_secs(2)).await;
        cluster.check()?;
        observer.end_minute()?;
        if let Some(quiet_waits) = waits(&observer, &quiet, &quiet_times)
            && let Some(burst_waits) = waits(&observer, &burst, &[due])
        {
            if let Some(folder) = &args.logs {
                cluster.keep_logs(&folder.join(subject.name().replace(' ', "-")))?;
            }
            return Ok([quiet_waits, burst_waits]);
        }
        anyhow::ensure!(clock.wall() < deadline, "{}: some runs have no Pod at {deadline}", subject.name());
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
