//! `trigger`: chooses the CronJobs to run now, by name or by their failures, and starts a run of each.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures::future::OptionFuture;
use kube::core::subresource::LogParams;

use super::batch::{DoneLines, apply_to};
use super::change::{ChangeArgs, RequestArgs};
use super::error_lines::ReadLogsArg;
use super::failed::Choice;
use super::logs::Printer;
use super::session::Session;
use super::when::When;
use crate::actions::{self, Target, TriggerOptions, Triggered};
use crate::cli::connection::LeaseArg;
use crate::cli::exit::with_causes;
use crate::cli::terminal;
use crate::cli::values::parse_key;
use crate::client::{DryRun, Selection};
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
    /// Choose the CronJobs that have not succeeded since a scheduled run failed or was missed, unless they are running
    /// or about to, a suspension or a policy holds them, their work may be done, or they need a backfill. It lists them and
    /// asks first. Behind a full pool, their runs stay queued.
    #[arg(long, conflicts_with = "logs")]
    failed: bool,
    /// With --failed, only CronJobs with these labels, for example team=shop.
    #[arg(short = 'l', long, conflicts_with = "names", requires = "failed")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// With --failed, only runs that failed or were missed since this time: 2h, 'today 02:00', 2026-03-01T02:00Z.
    #[arg(long, value_name = "TIME")]
    since: Option<When>,
    /// With --failed, only CronJobs that failed for the same cause as this one. It reads their logs.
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
    let mut snapshots = if failed {
        Choice { selection, since, like, reads_logs: read_logs.is_on(true), lease }.confirmed(&mut session, yes).await?
    } else {
        session.snapshots_for_repair(&selection).await?
    };
    ensure!(failed || !snapshots.is_empty(), "no CronJob in {} matches", session.scope);
    let is_single = snapshots.len() == 1;
    ensure!(is_single || !logs, "--logs takes one CronJob");
    // With --wait, a queued run keeps one of the limited workers. The CronJobs without a pool must not wait for that.
    snapshots.sort_by_key(|snapshot| snapshot.pool_key().is_some());
    let members_ahead = members_ahead(&snapshots);

    let action = async |session: &Session, target: &mut Target<'_>| {
        let members_ahead = members_ahead.get(&target.snapshot.cronjob.uid).copied().unwrap_or_default();
        let options = TriggerOptions { parameters: request.parameters(), direct, is_rerun: failed, members_ahead };
        let triggered = actions::trigger(target, &options).await?;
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
        request.wait(session, end).await
    };
    let done_lines = if session.client.dry_run == DryRun::None { DoneLines::Shown } else { DoneLines::Hidden };
    apply_to(&session, snapshots, done_lines, action).await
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
