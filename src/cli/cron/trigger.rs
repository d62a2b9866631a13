//! `trigger`: chooses the CronJobs to run now, by name or by their failures, and starts a run of each.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures::future::OptionFuture;
use kube::core::subresource::LogParams;
use tokio::sync::Semaphore;

use super::batch::{Batch, DoneLines};
use super::change::{ChangeArgs, RequestArgs};
use super::error_lines::ReadLogsArg;
use super::failed::{Choice, Chosen};
use super::logs::Printer;
use super::repetitions::Repetitions;
use super::session::Session;
use super::when::When;
use crate::actions::{self, Target, TriggerOptions, Triggered};
use crate::cli::connection::LeaseArg;
use crate::cli::exit::with_causes;
use crate::cli::terminal;
use crate::cli::values::parse_key;
use crate::client::{CommandReporter, DryRun, Selection};
use crate::model::{JobObject, ObjectKey, Uid};
use crate::query::CronJobSnapshot;
use crate::query::follow::Reader;
use crate::query::logs::Containers;

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller trigger backup --env MODE=full --wait --logs
  cronjob-controller trigger --failed -A --since 2h --like shop/report")]
pub(in crate::cli) struct TriggerArgs {
    /// Names of CronJobs. With --failed, it chooses among them.
    #[arg(value_name = "NAME", required_unless_present = "failed", conflicts_with = "all_namespaces")]
    names: Vec<String>,
    /// Make up for the runs that failed or were missed: with one manual run, or with a run for each outstanding time and
    /// for those of the dependents that need it. It leaves out what is running or about to, is held by a suspension or a
    /// policy, or may be done. It lists the CronJobs and asks first. Behind a full pool, their runs stay queued.
    #[arg(long, conflicts_with = "logs")]
    failed: bool,
    /// With --failed, only CronJobs with these labels, for example team=shop.
    #[arg(short = 'l', long, conflicts_with = "names", requires = "failed")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// With --failed, only runs and times that failed or were missed since this time: 2h, 'today 02:00', 2026-03-01T02:00Z.
    #[arg(long, value_name = "TIME")]
    since: Option<When>,
    /// With --failed, only CronJobs and times that failed for the same cause as this one. It reads their logs.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = parse_key, conflicts_with = "read_logs")]
    like: Option<ObjectKey>,
    #[command(flatten)]
    read_logs: ReadLogsArg,
    /// With --failed, do not ask.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    request: RequestArgs,
    /// Create the Job yourself, as is the default without cronjob-controller. A scheduled run can overlap it.
    #[arg(long)]
    direct: bool,
    /// With --wait and one CronJob, stream the logs of all containers, including those of retries.
    #[arg(long, requires = "wait")]
    logs: bool,
    #[command(flatten)]
    lease: LeaseArg,
    #[command(flatten)]
    change: ChangeArgs,
}

pub(super) async fn execute(args: TriggerArgs) -> anyhow::Result<()> {
    let TriggerArgs { names, failed, selector, since, like, read_logs, yes, request, direct, logs, lease, change } =
        args;
    ensure!(failed || since.is_none(), "--since needs --failed");
    ensure!(failed || like.is_none(), "--like needs --failed");
    ensure!(failed || !read_logs.is_on(false), "--read-logs needs --failed; --logs streams the log of the new run");
    let selection = if names.is_empty() {
        selector.map_or(Selection::All, Selection::Labels)
    } else if failed {
        Selection::EarlierNames(names)
    } else {
        Selection::Names(names)
    };
    let mut session = change.connect().await?;
    let Chosen { manual: mut snapshots, repetitions } = if failed {
        let (reads_logs, given) = (read_logs.is_on(true), request.parameters().env);
        let choice = Choice { selection, since, like, reads_logs, lease, given, is_direct: direct };
        choice.confirmed(&mut session, yes).await?
    } else {
        Chosen { manual: session.snapshots_for_repair(&selection).await?, ..Chosen::default() }
    };
    ensure!(failed || !snapshots.is_empty(), "no CronJob in {} matches", session.scope);
    let is_single = snapshots.len() == 1;
    ensure!(is_single || !logs, "--logs takes one CronJob");
    // With --wait, a queued run keeps one of the limited workers. The CronJobs without a pool must not wait for that.
    snapshots.sort_by_key(|snapshot| snapshot.pool_key().is_some());
    let members_ahead = members_ahead(&snapshots);

    // The Job of an outstanding time would block the manual run of the same CronJob, so that has to start first.
    let has_times = BTreeSet::from_iter(repetitions.times.keys().cloned());
    snapshots.sort_by_key(|snapshot| !has_times.contains(&snapshot.cronjob.uid));
    let blocked_count = snapshots.iter().filter(|snapshot| has_times.contains(&snapshot.cronjob.uid)).count();
    let blocked_starts = Semaphore::new(0);

    let action = async |target: &mut Target<'_>| {
        let members_ahead = members_ahead.get(&target.snapshot.cronjob.uid).copied().unwrap_or_default();
        let options = TriggerOptions { parameters: request.parameters(), direct, is_rerun: failed, members_ahead };
        let triggered = actions::trigger(target, &options).await;
        blocked_starts.add_permits(has_times.contains(&target.snapshot.cronjob.uid).into());
        let triggered = triggered?;
        let end = async {
            let job = match triggered {
                _ if target.is_dry_run() => return Ok(()),
                Triggered::LeftOut => return Ok(()),
                Triggered::Job(job) => job,
                Triggered::Queued => actions::await_slot(target).await?,
            };
            let logs = OptionFuture::from(logs.then(|| stream_logs(target, &job)));
            let (cause, _) =
                futures::future::join(actions::progress(target, &job, |text| terminal::note(text)), logs).await;
            actions::wait(target, actions::Awaited::Job { name: &job, last_cause: cause }).await
        };
        request.wait(&session, end).await
    };
    let done_lines = if session.client.dry_run == DryRun::None { DoneLines::Shown } else { DoneLines::Hidden };
    let batch = Batch::new(&session, snapshots.len(), done_lines);
    let times = async {
        let _started = blocked_starts.acquire_many(blocked_count.try_into()?).await?;
        run_times(&session, repetitions, &request).await
    };
    let (manual, times) = futures::future::join(batch.run(snapshots, action), times).await;
    if let (Err(error), Err(_)) = (&times, &manual) {
        session.report.error(with_causes(error));
    }
    manual.and(times)?;
    session.report.finish()
}

async fn run_times(session: &Session, mut repetitions: Repetitions, request: &RequestArgs) -> anyhow::Result<()> {
    if repetitions.chosen.is_empty() {
        return Ok(());
    }
    let ranges = repetitions.ranges();
    repetitions.add_waiting_runs(session);
    repetitions.request(session, request.parameters(), |snapshot| Ok(ranges[&snapshot.cronjob.uid].clone())).await?;
    request.wait(session, repetitions.wait(session)).await
}

/// For each member of a pool, how many of `snapshots` before it are in the same pool.
fn members_ahead(snapshots: &[CronJobSnapshot]) -> BTreeMap<Uid, usize> {
    let (mut members, mut ahead) = (BTreeMap::<ObjectKey, usize>::new(), BTreeMap::new());
    for snapshot in snapshots {
        let Some(pool) = snapshot.pool_key() else { continue };
        let count = members.entry(pool).or_default();
        ahead.insert(snapshot.cronjob.uid.clone(), *count);
        *count += 1;
    }
    ahead
}

/// Streams the logs of the Job for `trigger --logs`. Only the run's outcome decides the exit code, so a log that cannot
/// be read is a warning.
async fn stream_logs(target: &Target<'_>, job: &str) {
    let (client, cronjob, warn) = (target.client, &*target.snapshot.cronjob, |text| target.report.warning(text));
    let (options, sink) =
        (LogParams { follow: true, ..LogParams::default() }, &Printer { is_raw: false, on_error: &warn });
    let follow = async {
        let job = JobObject::read(client, cronjob, job).await?.context("the Job was deleted")?;
        Reader { client, cronjob, containers: Containers::All, options, sink }.follow(&job, Duration::MAX).await
    };
    if let Err(error) = follow.await {
        warn(format!("no logs: {}", with_causes(&error)));
    }
}
