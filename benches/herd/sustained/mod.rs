//! `sustained`: every-minute CronJobs over the whole life of their runs, with the real garbage collector and scheduler,
//! beside five CronJobs that the built-in controllers run. Each subject and rate gets a new control plane.

pub(crate) mod burst;
mod cluster;
pub(crate) mod completion;
mod ledger;
mod plain_pods;
mod receiver;
pub(crate) mod record;
mod report;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use chrono::{DurationRound, TimeDelta};
use clap::ValueEnum;
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::cluster::Cluster;
use self::ledger::Observer;
use self::record::{OTHERS, Record};
use super::args::{Args, at_least_one};
use super::report::Report;
use super::world::{Extras, Schedule, World};

const MINUTE: TimeDelta = TimeDelta::minutes(1);
/// A minute's figures are read this long before the next runs are due.
const MARGIN: TimeDelta = TimeDelta::seconds(1);
/// A low estimate of the CronJobs created per second.
const CREATE_RATE: usize = 250;

/// Who runs the CronJobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Subject {
    /// The managed install, beside the built-in controllers at their default limits.
    Ours,
    /// The built-in controllers at their default limits.
    Default,
    /// The built-in controllers with 64 workers each and no rate limit.
    Unthrottled,
    /// Like `Ours`, with the binary of `--against`.
    #[value(skip)]
    OtherBuild,
}

impl Subject {
    fn is_ours(self) -> bool {
        matches!(self, Self::Ours | Self::OtherBuild)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Ours => "ours",
            Self::Default => "built-in default",
            Self::Unthrottled => "built-in unthrottled",
            Self::OtherBuild => "other build",
        }
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Options {
    /// In `sustained`, `burst` and `completion`: which controllers run, comma-separated.
    #[arg(long, value_name = "LIST", value_delimiter = ',', default_value = "ours,default,unthrottled")]
    subjects: Vec<Subject>,

    /// In `sustained`: runs per minute, comma-separated. Several are tried upwards until one fails, which ends that run early.
    #[arg(long, value_name = "LIST", value_delimiter = ',', default_value = "1000", value_parser = at_least_one)]
    rates: Vec<usize>,

    /// In `sustained`: the length of a run. In `burst`: the minutes in which single runs are due. Events expire after an hour.
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u8).range(1..=60))]
    minutes: u8,

    /// In `burst`: for how many seconds its Pods run.
    #[arg(long, value_name = "N", default_value_t = 60)]
    pod_seconds: u16,

    /// In `sustained` and `burst`: kube-scheduler's rate limit, with twice as much burst. The default is its own.
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = at_least_one)]
    scheduler_qps: usize,

    /// In `sustained`, `burst` and `completion`: the install that gives our flags and permissions.
    #[arg(long, value_name = "FILE", default_value = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/install-managed.yaml"))]
    manifest: PathBuf,

    /// In `sustained` and `burst`: keep all measurements so far in this JSON file.
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,

    /// In `sustained` and `burst`: report and plot these files of --save instead of measuring.
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["subjects", "rates", "minutes", "scheduler_qps", "manifest", "save", "binary", "against", "pairs", "pod_seconds"])]
    from: Vec<PathBuf>,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let options = &args.sustained;
    let mut records: Vec<Record> = load(options)?;
    if options.from.is_empty() {
        save(options, &records)?;
        let rates: std::collections::BTreeSet<_> = options.rates.iter().copied().collect();
        for &subject in &options.subjects {
            for &rate in &rates {
                let record = measure(args, subject, rate, &records).await?;
                let failure = record.failure();
                eprintln!("{}: {}", record.name(), failure.as_deref().unwrap_or("held"));
                records.push(record);
                if failure.is_some() {
                    break;
                }
            }
        }
    }
    if let Some(path) = &args.plot {
        std::fs::write(path, report::svg(&records))?;
    }
    Ok(report::report(&records))
}

fn load<T: DeserializeOwned>(options: &Options) -> anyhow::Result<Vec<T>> {
    let mut records = Vec::new();
    for path in &options.from {
        let read = || anyhow::Ok(serde_json::from_slice::<Vec<T>>(&std::fs::read(path)?)?);
        records.extend(read().with_context(|| format!("--from {}", path.display()))?);
    }
    Ok(records)
}

fn save(options: &Options, records: &[impl Serialize]) -> anyhow::Result<()> {
    let Some(path) = &options.save else { return Ok(()) };
    std::fs::write(path, serde_json::to_vec_pretty(records)?).with_context(|| format!("--save {}", path.display()))
}

async fn measure(args: &Args, subject: Subject, rate: usize, earlier: &[Record]) -> anyhow::Result<Record> {
    let (options, clock) = (&args.sustained, Clock::system());
    let mut record = Record {
        subject,
        rate,
        setup: super::report::title(args, &format!("{} namespaces", args.namespaces)),
        planned_minutes: options.minutes.into(),
        minutes: Vec::new(),
    };
    eprintln!("{}: starting the control plane", record.name());
    let mut cluster = Cluster::start(args, subject, rate).await?;
    let observer = Observer::start(args, &cluster).await?;
    let first = create_cronjobs(args, &cluster, subject, rate).await?;
    eprintln!("{}: the first runs are due at {first}", record.name());
    tokio::time::sleep(clock.until(first - MARGIN)).await;
    let mut before = cluster.sample(&observer).await?;
    observer.end_minute()?;
    for number in 1..=options.minutes {
        let end = first + MINUTE * number.into() - MARGIN;
        while clock.wall() < end {
            tokio::time::sleep(clock.until(end).min(Duration::from_secs(1))).await;
            cluster.check()?;
        }
        let mut minute = observer.end_minute()?;
        let now = cluster.sample(&observer).await?;
        now.charge(&before, &mut minute);
        before = now;
        minute.alarms = cluster.take_alarms();
        record.minutes.push(minute);
        observer.fill_in_starts(first, &mut record.minutes);
        eprintln!("{}", report::last_minute(&record));
        save(options, &earlier.iter().chain([&record]).collect::<Vec<_>>())?;
        if options.rates.len() > 1 && record.is_hopeless() {
            break;
        }
    }
    if let Some(folder) = &args.logs {
        cluster.keep_logs(&folder.join(record.name().replace(' ', "-")))?;
    }
    Ok(record)
}

/// Creates all CronJobs within one minute of the clock, if possible, and returns the first time at which all are due.
async fn create_cronjobs(args: &Args, cluster: &Cluster, subject: Subject, rate: usize) -> anyhow::Result<WallTime> {
    let clock = Clock::system();
    let next_minute = || anyhow::Ok(clock.wall().duration_trunc(MINUTE)? + MINUTE);
    let needed = Duration::from_secs(3 + (rate / CREATE_RATE) as u64);
    let left = clock.until(next_minute()?);
    if left < needed {
        tokio::time::sleep(left + Duration::from_millis(200)).await;
    }
    let expected = next_minute()?;
    let client = cluster.clients().await?.requests;
    let world = |name: &str, cronjobs, namespaces, marked| World {
        name: name.to_owned(),
        cronjobs,
        namespaces,
        history: 0,
        schedule: Schedule::EveryMinute,
        extras: Extras::of(args).adopted_if(marked),
    };
    world(ledger::LOAD, rate, args.namespaces, subject.is_ours()).create(&client, "load").await?;
    world(ledger::OTHER, OTHERS, 1, false).create(&client, "others").await?;
    let first = next_minute()?;
    if first != expected {
        eprintln!("some CronJobs were due before the last was created; those runs are not counted");
    }
    // The first minute has none, because it may be about to begin.
    for minute in 1..args.sustained.minutes {
        let busy = world(ledger::LOAD, 1, 1, subject.is_ours());
        let daily = World { schedule: Schedule::At(first + MINUTE * minute.into()), ..busy };
        daily.create_named(&client, &format!("{}-{minute}", ledger::DAILY)).await?;
    }
    Ok(first)
}
