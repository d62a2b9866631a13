//! `burst`: many daily CronJobs are due at once, some with a starting deadline. Their neighbours are frequent CronJobs
//! inside their namespaces and in a quiet one, namespaces with one run, CronJobs that stay with the built-in controllers,
//! a run that fails, and the plain Pods of another client.

mod report;

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use kube::Client;
use serde::{Deserialize, Serialize};

use super::super::args::Args;
use super::super::process::Usage;
use super::super::report::Report;
use super::super::world::{Extras, Schedule, World};
use super::cluster::Cluster;
use super::ledger::{BURST, FAILING, OTHER, Observer, Wait};
use super::record::OTHERS;
use super::{CREATE_RATE, MINUTE, Subject, load, save};

/// So many CronJobs run every minute in the quiet namespace, and as many in those of the burst.
const FREQUENT_CRONJOBS: usize = 30;
/// One run in twenty of the burst has this starting deadline.
const DEADLINE_S: u32 = 60;
/// A create that is sent at the deadline has been answered after this time.
const LAST_RESPONSE: Duration = Duration::from_secs(35);
/// How many namespaces with one run are due in each minute.
const SINGLES: usize = 10;
/// A new leader checks the work of its predecessor, which a leader at a real midnight has long finished.
const HEAD_START: Duration = Duration::from_secs(120);
/// How long after the last minute a run may still end.
const PATIENCE_MINUTES: i32 = 30;

/// The measurements of one run of one subject, as --save writes them.
#[derive(Serialize, Deserialize)]
struct Record {
    subject: Subject,
    namespaces: Option<usize>,
    /// The runs that have got a Job.
    burst: Vec<Wait>,
    /// Those of them that have a deadline.
    #[serde(default)]
    with_deadline: Vec<Wait>,
    /// The runs that have got none.
    #[serde(default)]
    past_deadline: usize,
    /// The runs of the frequent CronJobs that were due until the burst's last Job had finished.
    quiet: Vec<Wait>,
    #[serde(default)]
    inside: Vec<Wait>,
    #[serde(default)]
    singles: Vec<Wait>,
    #[serde(default)]
    others: Vec<Wait>,
    /// For each plain Pod that was requested during the burst: the seconds since the scheduled time, and its wait.
    plain_pods: Vec<(f64, f64)>,
    /// From the end of the failing Pod until the receiver had its notification.
    alert_s: Option<f64>,
    /// All other notifications.
    alarms: usize,
    /// The mean wait of our leader's requests, by stage.
    #[serde(default)]
    stage_waits_s: BTreeMap<String, f64>,
    /// By process: its CPU time from the scheduled time until the end. The work is about the same in each run, so this
    /// shows how fast the machine was.
    #[serde(default)]
    cpu_s: BTreeMap<String, f64>,
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<Report> {
    let options = &args.sustained;
    let mut records: Vec<Record> = load(options)?;
    if options.from.is_empty() {
        let mut subjects = options.subjects.clone();
        if args.against.is_some() {
            subjects.push(Subject::OtherBuild);
        }
        save(options, &records)?;
        for round in 1..=args.pairs {
            for &subject in &subjects {
                records.push(measure(args, subject, round).await?);
                save(options, &records)?;
                eprintln!("{}", report::report(args, &records));
            }
            // A machine that slows down over time then favours no subject.
            subjects.reverse();
        }
    }
    if let Some(path) = &args.plot {
        std::fs::write(path, report::svg(&records))?;
    }
    Ok(report::report(args, &records))
}

async fn measure(args: &Args, subject: Subject, round: usize) -> anyhow::Result<Record> {
    let clock = Clock::system();
    let mut cluster = Cluster::start(args, subject, args.cronjobs()).await?;
    let observer = Observer::start(args, &cluster).await?;
    // The controllers have ten seconds to rest after the last CronJob is created.
    let setup = Duration::from_secs(10 + (args.cronjobs() / CREATE_RATE) as u64);
    let due = (clock.wall() + setup.max(HEAD_START)).duration_trunc(MINUTE)? + MINUTE;
    let midnight = Midnight::new(args, subject, due);
    midnight.create(&cluster.clients().await?.requests).await?;
    eprintln!("{}: the burst is due at {due}", subject.name());

    tokio::time::sleep(clock.until(due)).await;
    let usage_before = cluster.usage()?;

    let deadline = due + MINUTE * (i32::from(args.sustained.minutes) + PATIENCE_MINUTES);
    loop {
        tokio::time::sleep(Duration::from_secs(2)).await;
        cluster.check()?;
        observer.end_minute()?;
        if let Some(record) = midnight.record(&observer, &cluster) {
            if let Some(folder) = &args.logs {
                cluster.keep_logs(&folder.join(format!("{}-{round}", subject.name().replace(' ', "-"))))?;
            }
            let spent = |(name, usage): (String, Usage)| {
                let cpu_s = usage.cpu_s - usage_before[&name].cpu_s;
                (name, cpu_s)
            };
            let cpu_s = cluster.usage()?.into_iter().map(spent).collect();
            return Ok(Record { stage_waits_s: cluster.mean_stage_waits().await?, cpu_s, ..record });
        }
        let name = subject.name();
        anyhow::ensure!(clock.wall() < deadline, "{name}: a run is unfinished or the alert is missing at {deadline}");
    }
}

/// See the fields of [`Record`].
#[derive(Default)]
struct BurstRuns {
    started: Vec<Wait>,
    with_deadline: Vec<Wait>,
    past_deadline: usize,
}

/// The CronJobs of one run.
struct Midnight {
    subject: Subject,
    due: WallTime,
    /// The minutes in which single runs are due.
    minutes: Vec<WallTime>,
    burst: World,
    quiet: World,
    inside: World,
    /// One for each of `minutes`.
    singles: Vec<World>,
    others: World,
    failing: World,
}

impl Midnight {
    fn new(args: &Args, subject: Subject, due: WallTime) -> Self {
        let extras = Extras::of(args).adopted_if(subject.is_ours());
        let world = |name: &str, cronjobs, namespaces, schedule| World {
            name: name.to_owned(),
            cronjobs,
            namespaces,
            history: 0,
            schedule,
            extras,
        };
        let minutes = Vec::from_iter((0..args.sustained.minutes).map(|minute| due + MINUTE * minute.into()));
        let singles_at = |(index, at)| world(&format!("single{index}"), SINGLES, SINGLES, Schedule::At(at));
        Self {
            subject,
            due,
            burst: World {
                extras: extras.with_rare_deadline(DEADLINE_S),
                ..world(BURST, args.cronjobs(), args.namespaces, Schedule::At(due))
            },
            quiet: world("quiet", FREQUENT_CRONJOBS, 1, Schedule::EveryMinute),
            inside: world("inside", FREQUENT_CRONJOBS, args.namespaces, Schedule::EveryMinute),
            singles: minutes.iter().copied().enumerate().map(singles_at).collect(),
            others: World { extras: extras.adopted_if(false), ..world(OTHER, OTHERS, 1, Schedule::EveryMinute) },
            failing: World { extras: extras.without_retries(), ..world(FAILING, 1, 1, Schedule::At(due)) },
            minutes,
        }
    }

    /// Returns shortly before the burst is due.
    async fn create(&self, client: &Client) -> anyhow::Result<()> {
        let clock = Clock::system();
        for daily in [&self.burst, &self.failing].into_iter().chain(&self.singles) {
            daily.create(client, &daily.name).await?;
        }
        // An earlier run of these could still be active at the burst, and `Forbid` would delay the next.
        tokio::time::sleep(clock.until(self.due - TimeDelta::seconds(10))).await;
        for frequent in [&self.quiet, &self.others] {
            frequent.create(client, &frequent.name).await?;
        }
        self.inside.create_inside(client, &self.burst).await?;
        anyhow::ensure!(clock.wall() < self.due, "the CronJobs were not created before they were due");
        Ok(())
    }

    /// Returns `None` while anything that is timed has yet to happen.
    fn record(&self, observer: &Observer, cluster: &Cluster) -> Option<Record> {
        let BurstRuns { started: burst, with_deadline, past_deadline } = self.burst_runs(observer)?;
        let length_s = burst.iter().filter_map(|wait| wait.job_end_s).fold(0.0, f64::max);
        let until_the_end = Vec::from_iter((0..=length_s as i32 / 60).map(|minute| self.due + MINUTE * minute));
        let mut singles = Vec::new();
        for (world, due) in self.singles.iter().zip(&self.minutes) {
            singles.extend(waits(observer, world, &[*due])?);
        }
        let alert_s = if self.subject.is_ours() { Some(self.alert_s(observer, cluster)?) } else { None };
        Some(Record {
            subject: self.subject,
            namespaces: Some(self.burst.namespaces),
            quiet: waits(observer, &self.quiet, &until_the_end)?,
            inside: waits(observer, &self.inside, &until_the_end)?,
            others: waits(observer, &self.others, &until_the_end)?,
            plain_pods: plain_pods_beside(observer, &burst, self.due)?,
            burst,
            with_deadline,
            past_deadline,
            singles,
            alert_s,
            alarms: cluster.take_alarms(),
            stage_waits_s: BTreeMap::new(),
            cpu_s: BTreeMap::new(),
        })
    }

    /// Returns `None` until each run has finished or is lost.
    fn burst_runs(&self, observer: &Observer) -> Option<BurstRuns> {
        let is_too_late = Clock::system().wall() > self.due + Duration::from_secs(DEADLINE_S.into()) + LAST_RESPONSE;
        let mut runs = BurstRuns::default();
        for number in 0..self.burst.cronjobs {
            let (name, has_deadline) = (self.burst.cronjob_name(number), self.burst.deadline_s(number).is_some());
            if has_deadline && is_too_late && !observer.has_job(&name, self.due) {
                runs.past_deadline += 1;
                continue;
            }
            let wait = observer.wait(&name, self.due)?;
            runs.started.push(wait);
            if has_deadline {
                runs.with_deadline.push(wait);
            }
        }
        Some(runs)
    }

    fn alert_s(&self, observer: &Observer, cluster: &Cluster) -> Option<f64> {
        let failed = observer.wait(&self.failing.cronjob_name(0), self.due)?;
        let received_s = (cluster.failure_received_at()? - self.due).as_seconds_f64();
        Some(received_s - failed.pod_end_s?)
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
