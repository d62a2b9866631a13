//! `trigger`: chooses the CronJobs to run now, by name or by their failures, and starts a run of each.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures::future::OptionFuture;
use kube::core::subresource::LogParams;

use super::change::{ChangeArgs, Progress, RequestArgs, apply_to};
use super::logs::Printer;
use super::session::Session;
use super::when::{Direction, When};
use crate::actions::{self, Target};
use crate::cli::{terminal, with_causes};
use crate::client::{CommandReporter, DryRun, Selection};
use crate::model::{JobObject, shortened};
use crate::query::follow::Reader;
use crate::query::logs::Containers;
use crate::query::{CronJobSnapshot, Evidence, text};

const MESSAGE_BYTES: usize = 120;

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller trigger backup --env MODE=full --wait --logs
  cronjob-controller trigger --failed -A --since 2h")]
pub(in crate::cli) struct TriggerArgs {
    /// Names of CronJobs. With --failed, it chooses among them.
    #[arg(value_name = "NAME", required_unless_present = "failed", conflicts_with = "all_namespaces")]
    names: Vec<String>,
    /// Choose the CronJobs that have not succeeded since a failed or missed run, unless they are suspended, paused,
    /// frozen or running. It lists them and asks first.
    #[arg(long, conflicts_with = "logs")]
    failed: bool,
    /// With --failed, only CronJobs with these labels, for example team=shop.
    #[arg(short = 'l', long, conflicts_with = "names", requires = "failed")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// With --failed, only runs that failed or were missed since this time: 2h, 'today 02:00', 2026-03-01T02:00Z.
    #[arg(long, value_name = "TIME")]
    since: Option<When>,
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
    change: ChangeArgs,
}

pub(super) async fn execute(args: TriggerArgs) -> anyhow::Result<()> {
    let TriggerArgs { names, failed, selector, since, yes, request, direct, logs, change } = args;
    ensure!(failed || since.is_none(), "--since needs --failed");
    let selection =
        if names.is_empty() { selector.map_or(Selection::All, Selection::Labels) } else { Selection::Names(names) };
    let mut session = change.connect().await?;
    let snapshots = if failed {
        Choice { selection, since }.confirmed(&mut session, yes).await?
    } else {
        session.snapshots(&selection).await?
    };
    ensure!(failed || !snapshots.is_empty(), "no CronJob in {} matches", session.scope);
    let is_single = snapshots.len() == 1;
    ensure!(is_single || !logs, "--logs takes one CronJob");

    let action = async |_: &Session, target: &mut Target<'_>| {
        let job = actions::trigger(target, &request.parameters(), direct).await?;
        let end = async {
            if target.is_dry_run() {
                return Ok(());
            }
            let logs = OptionFuture::from(logs.then(|| stream_logs(target, &job)));
            let (cause, _) =
                futures::future::join(actions::progress(target, &job, |text| terminal::note(text)), logs).await;
            actions::wait(target, actions::Awaited::Job { name: &job, last_cause: cause }).await
        };
        request.wait(end).await
    };
    let progress = if session.client.dry_run == DryRun::None { Progress::Shown } else { Progress::Hidden };
    apply_to(&session, snapshots, progress, action).await
}

/// The flags of `--failed`.
struct Choice {
    selection: Selection,
    since: Option<When>,
}

impl Choice {
    /// Lists the CronJobs to run, and returns them once the user has agreed.
    async fn confirmed(&self, session: &mut Session, yes: bool) -> anyhow::Result<Vec<CronJobSnapshot>> {
        let chosen = self.read(session, |line| session.report.info(line)).await?;
        if chosen.is_empty() {
            terminal::note(format!("No CronJob in {} needs another run.", session.scope));
        }
        if chosen.is_empty() || yes || session.client.dry_run != DryRun::None {
            return Ok(chosen);
        }
        if !terminal::confirm(&format!("Start a run of {} now?", count(chosen.len())))? {
            bail!("nothing was started; --yes skips the question");
        }
        // The answer may have taken minutes, in which a CronJob has run or was suspended.
        session.update_time().await?;
        let agreed: BTreeSet<_> = chosen.iter().map(|snapshot| snapshot.cronjob.uid.clone()).collect();
        let mut current = self.read(session, drop).await?;
        current.retain(|snapshot| agreed.contains(&snapshot.cronjob.uid));
        if current.len() < agreed.len() {
            terminal::note(format!("Leaving out {} that changed meanwhile.", count(agreed.len() - current.len())));
        }
        Ok(current)
    }

    /// The CronJobs to run. `list` gets a line for each of them, and for each that is left out.
    async fn read(&self, session: &Session, list: impl Fn(String)) -> anyhow::Result<Vec<CronJobSnapshot>> {
        let (snapshots, as_of) = (session.snapshots(&self.selection).await?, session.as_of);
        let evidence = Evidence::read_many(&session.client, &snapshots, as_of).await;
        let mut chosen = Vec::new();
        for snapshot in snapshots {
            let since = self.since.map(|since| since.period(as_of.now, session.zone(&snapshot), Direction::Past).0);
            let unrepaired = snapshot.unrepaired(as_of, &evidence);
            let Some(unrepaired) = unrepaired.filter(|unrepaired| Some(unrepaired.at) >= since) else {
                if matches!(self.selection, Selection::Names(_)) {
                    list(format!("{} is left out: it has no failed or missed run to repeat", snapshot.cronjob));
                }
                continue;
            };
            let (cronjob, ago) = (&snapshot.cronjob, text::relative(unrepaired.at, as_of.now));
            if let Some(hindrance) = unrepaired.hindrance {
                list(format!("{cronjob} is left out: {hindrance}"));
            } else {
                list(format!("{cronjob}, {ago}: {}", shortened(unrepaired.message, MESSAGE_BYTES)));
                chosen.push(snapshot);
            }
        }
        Ok(chosen)
    }
}

fn count(cronjobs: usize) -> String {
    if cronjobs == 1 { "1 CronJob".to_owned() } else { format!("{cronjobs} CronJobs") }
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
