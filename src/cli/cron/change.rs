//! The commands that change CronJobs: `trigger`, `backfill`, `pause` and `resume`. This file has their flags and
//! applies them to each selected CronJob. Their logic is in the `actions` module.

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use futures::future::OptionFuture;
use futures::{StreamExt, stream};
use kube::core::subresource::LogParams;
use tokio::sync::OnceCell;

use super::logs::Printer;
use super::session::{CommonArgs, Session};
use super::when::{Direction, When};
use crate::actions::{self, RunParameters, Target};
use crate::cli::connection::{Targets, WriteArgs};
use crate::cli::process::random_seed;
use crate::cli::values::parse_positive_duration;
use crate::cli::{terminal, with_causes};
use crate::client::{CommandReporter, Selection};
use crate::model::JobObject;
use crate::query::follow::Reader;
use crate::query::logs::Containers;

/// The number of CronJobs that are changed concurrently.
const CONCURRENCY: usize = 32;

#[derive(Debug, Args)]
struct RequestArgs {
    /// Name of the CronJob.
    #[arg(conflicts_with = "all_namespaces")]
    name: String,
    /// Set a variable in all containers; may be repeated. Anyone who can read the CronJob or the Job sees the value.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = parse_variable)]
    env: Vec<(String, String)>,
    /// Ignore the concurrency policy and max-active.
    #[arg(long)]
    force: bool,
    /// Wait for the end, and exit with 1 unless it succeeds.
    #[arg(short, long)]
    wait: bool,
    /// Stop waiting after this long. The runs continue. Default: no limit.
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = parse_positive_duration)]
    timeout: Option<Duration>,
}

#[derive(Debug, Args)]
struct ChangeArgs {
    #[command(flatten)]
    write: WriteArgs,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  cronjob-controller trigger backup --env MODE=full --wait --logs")]
pub(in crate::cli) struct TriggerArgs {
    #[command(flatten)]
    request: RequestArgs,
    /// Create the Job yourself, as is the default without cronjob-controller. A scheduled run can overlap it.
    #[arg(long)]
    direct: bool,
    /// With --wait, stream the logs of all containers, including those of retries.
    #[arg(long, requires = "wait")]
    logs: bool,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  cronjob-controller backfill report --from 2026-03-01 --to 2026-03-07 --dry-run")]
pub(in crate::cli) struct BackfillArgs {
    /// Start of the range: 2026-03-01, 'yesterday 02:00', 3d. Times that have already run are included.
    #[arg(long, value_name = "TIME")]
    from: When,
    /// End of the range. A day is included whole.
    #[arg(long, value_name = "TIME", default_value = "now")]
    to: When,
    #[command(flatten)]
    request: RequestArgs,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cronjob-controller pause backup --until monday\n  cronjob-controller pause -A -l team=shop"
)]
pub(in crate::cli) struct PauseArgs {
    #[command(flatten)]
    targets: Targets,
    /// Skip the runs before this time: monday, 'tomorrow 9am', 2h, 2026-12-24T18:00. Needs cronjob-controller.
    #[arg(long, visible_alias = "for", value_name = "TIME")]
    until: Option<When>,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct ResumeArgs {
    #[command(flatten)]
    targets: Targets,
    #[command(flatten)]
    change: ChangeArgs,
}

fn parse_variable(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned())).ok_or("write NAME=VALUE")
}

impl RequestArgs {
    fn selection(&self) -> Selection {
        Selection::Names(vec![self.name.clone()])
    }

    fn parameters(&self) -> RunParameters {
        RunParameters { force: self.force, env: self.env.iter().cloned().collect() }
    }

    /// With `--wait`, awaits `end` for at most `--timeout`. Otherwise it returns at once.
    async fn wait(&self, end: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
        if !self.wait {
            return Ok(());
        }
        let ended = tokio::time::timeout(self.timeout.unwrap_or(Duration::MAX), end).await;
        ended.map_err(|_elapsed| anyhow!("not finished within --timeout; nothing was stopped"))?
    }
}

impl ChangeArgs {
    /// Connects to the cluster and runs `action` on each selected CronJob. A failure on one CronJob does not stop the
    /// others.
    async fn apply(
        self,
        selection: Selection,
        action: impl AsyncFn(&Session, &mut Target<'_>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let session = &self.common.connect(Some(&self.write)).await?;
        let Session { client, report, as_of, .. } = session;
        let (snapshots, token) =
            (session.snapshots(&selection).await?, &format!("{:010x}", random_seed() & 0xff_ffff_ffff));
        ensure!(!snapshots.is_empty(), "no CronJob in {} matches", session.scope);
        let (is_single, has_no_lease) = (snapshots.len() == 1, &OnceCell::new());
        let results = stream::iter(snapshots).map(async |snapshot| {
            let mut target = Target { client, report, snapshot, as_of: *as_of, token, has_no_lease };
            action(session, &mut target).await.with_context(|| target.snapshot.cronjob.to_string())
        });
        let mut results = results.buffer_unordered(CONCURRENCY);
        while let Some(result) = results.next().await {
            match result {
                Err(error) if !is_single => report.error(with_causes(&error)),
                result => result?,
            }
        }
        report.finish()
    }
}

pub(super) async fn trigger(TriggerArgs { request, direct, logs, change }: TriggerArgs) -> anyhow::Result<()> {
    let action = async |_: &Session, target: &mut Target<'_>| {
        let job = actions::trigger(target, &request.parameters(), direct).await?;
        let end = async {
            if target.is_dry_run() {
                return Ok(());
            }
            let logs = OptionFuture::from(logs.then(|| stream_logs(target, &job)));
            let (cause, _) =
                futures::future::join(actions::progress(target, &job, |text| terminal::note(text)), logs).await;
            actions::wait(target, Some(&job), cause).await
        };
        request.wait(end).await
    };
    change.apply(request.selection(), action).await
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

pub(super) async fn backfill(BackfillArgs { from, to, request, change }: BackfillArgs) -> anyhow::Result<()> {
    let action = async |session: &Session, target: &mut Target<'_>| {
        let zone = session.zone(&target.snapshot);
        let [(from, _), (_, to)] = [from, to].map(|when| when.period(session.as_of.now, zone, Direction::Past));
        ensure!(from <= to.min(session.as_of.now), "--from must be in the past, and not after --to");
        actions::backfill(target, (from, to), &request.parameters()).await?;
        request.wait(actions::wait(target, None, None)).await
    };
    change.apply(request.selection(), action).await
}

pub(super) async fn pause(PauseArgs { targets, until, change }: PauseArgs) -> anyhow::Result<()> {
    let selection = targets.selection();
    let is_named = matches!(selection, Selection::Names(_));
    let action = async |session: &Session, target: &mut Target<'_>| match until
        .map(|until| until.period(session.as_of.now, session.zone(&target.snapshot), Direction::Future))
    {
        Some((until, _)) => actions::pause_until(target, until, is_named).await,
        None => actions::suspend(target).await,
    };
    change.apply(selection, action).await
}

pub(super) async fn resume(ResumeArgs { targets, change }: ResumeArgs) -> anyhow::Result<()> {
    change.apply(targets.selection(), async |_, target| actions::resume(target).await).await
}
