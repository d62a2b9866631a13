//! `logs`: prints the container logs of one run of a CronJob. If the run's Pods are deleted, it prints the output that
//! the run history has kept instead.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use kube::core::subresource::LogParams;

use super::session::{CommonArgs, Session};
use super::when::{Direction, When};
use crate::cli::connection::LeaseArg;
use crate::cli::terminal;
use crate::cli::values::parse_positive_duration;
use crate::client::CommandReporter;
use crate::model::{FailureKind, Member};
use crate::query::follow::{LogSink, Reader};
use crate::query::logs::{ContainerLog, Containers, Gone, ReadError};
use crate::query::{CronJobSnapshot, Evidence, Run, text};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cronjob-controller logs backup -f\n  cronjob-controller logs backup --at yesterday --tail 50"
)]
pub(in crate::cli) struct LogsArgs {
    #[command(flatten)]
    choice: Choice,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Debug, Args)]
struct Choice {
    /// Name of the CronJob.
    name: String,
    /// The run nearest to this time, as for explain. Default: the newest Job.
    #[arg(long, value_name = "TIME")]
    at: Option<When>,
    /// The run with this Job.
    #[arg(long, value_name = "NAME", conflicts_with = "at")]
    job: Option<String>,
    /// Container. Default: one that has failed, or else the main one, or the init container that it waits for.
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// All containers of all Pods, including init containers.
    #[arg(long, conflicts_with = "container")]
    all_containers: bool,
    /// Stream the logs, including those of retries, until the Job ends.
    #[arg(short, long)]
    follow: bool,
    /// With --follow, how long to wait for the first container to start.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_positive_duration)]
    pod_running_timeout: Duration,
    /// The logs from before the container's last restart.
    #[arg(short, long)]
    previous: bool,
    /// Only the last lines of each log; -1 means all.
    #[arg(long, value_name = "N", default_value_t = -1, allow_negative_numbers = true)]
    tail: i64,
    /// Only lines that are newer than this.
    #[arg(long, value_name = "DURATION", value_parser = parse_positive_duration)]
    since: Option<Duration>,
    /// Begin each line with its time.
    #[arg(long)]
    timestamps: bool,
    /// Write the bytes unchanged. By default, colors and other control sequences are removed.
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    lease: LeaseArg,
}

pub(super) async fn execute(LogsArgs { choice: args, common }: LogsArgs) -> anyhow::Result<()> {
    let session = &common.connect(None).await?;
    let snapshot = session.snapshot(args.name.clone()).await?;
    let runs = snapshot.runs(session.as_of, &Evidence::default());
    let name = select(session, &snapshot, &runs, &args).with_context(|| snapshot.cronjob.to_string())?;
    let Err(error) = print(session, &snapshot, &name, &args).await else { return session.report.finish() };
    let Some(run) = runs.iter().find(|run| error.is::<Gone>() && run.job_name.as_ref() == Some(&name)) else {
        return Err(error);
    };
    let links = session.settings(&args.lease).await.links;
    for link in snapshot.links(&links, Some(run), session.as_of.now) {
        terminal::note(format!("{}: {}", link.name, link.url));
    }
    let container = run.cause.as_ref().and_then(|cause| cause.container.as_deref());
    // The cause `Sidecar` names the sidecar, but has the output of the container that failed.
    let is_named = run.cause.as_ref().is_none_or(|cause| cause.kind != FailureKind::Sidecar);
    let is_wanted = args.container.as_deref().is_none_or(|wanted| (Some(wanted) == container) == is_named);
    let Some(output) = run.output().filter(|_| is_wanted) else {
        if run.outcome.is_failure() {
            terminal::note("`explain` says how to keep the end of a failed run's log");
        }
        return Err(error);
    };
    let is_older = runs.iter().any(|other| other.job_name.is_some() && other.created() > run.created());
    if is_older && args.job.is_none() && args.at.is_none() {
        let time = text::time(run.scheduled_time, session.zone(&snapshot));
        terminal::note(format!("The newest run has left no log. This is the failure of {time}."));
    }
    let lines = Vec::from_iter(output.lines());
    terminal::note(format!("The Pods of Job {name} are deleted. The run history has kept this:"));
    let shown = usize::try_from(args.tail).map_or(lines.len(), |tail| tail.min(lines.len()));
    Ok(terminal::print(
        String::from_iter(lines[lines.len() - shown..].iter().flat_map(|line| [line, "\n"])).as_bytes(),
    )?)
}

/// Prints or follows the logs of the Job `name`. Fails with [`Gone`] if the Job or its Pods are deleted.
async fn print(session: &Session, snapshot: &CronJobSnapshot, name: &Arc<str>, args: &Choice) -> anyhow::Result<()> {
    let job =
        snapshot.job(name).ok_or_else(|| Gone::Job(name.clone())).with_context(|| snapshot.cronjob.to_string())?;
    let containers = match args.container.clone() {
        Some(name) => Containers::Named(name),
        None if args.all_containers => Containers::All,
        None => Containers::Default,
    };
    let options = LogParams {
        follow: args.follow && !args.previous,
        previous: args.previous,
        timestamps: args.timestamps,
        tail_lines: Some(args.tail).filter(|lines| *lines >= 0),
        since_seconds: args.since.map(|since| since.as_secs().max(1).try_into().unwrap_or(i64::MAX)),
        ..LogParams::default()
    };
    // The reader lists Pods while it prints.
    let _hidden = session.client.progress.hide();
    let created = job.creation_time.map(|at| format!(", created {}", text::time(at, session.zone(snapshot))));
    terminal::note(format!("Job {}{}", job.key.name, created.unwrap_or_default()));
    let sink = &Printer { is_raw: args.raw, on_error: &|text| session.report.error(text) };
    let is_following = options.follow;
    let reader = Reader { client: &session.client, cronjob: &snapshot.cronjob, containers, options, sink };
    match is_following {
        true => reader.follow(job, args.pod_running_timeout).await,
        false => reader.read(job).await,
    }
}

/// Writes logs to standard output.
pub(super) struct Printer<'a> {
    pub(super) is_raw: bool,
    pub(super) on_error: &'a dyn Fn(String),
}

impl LogSink for Printer<'_> {
    fn on_narrowed(&self, member: &Member) {
        terminal::note(format!("The first to fail: {member}. --all-containers prints the other Pods too"));
    }

    fn on_start(&self, log: &ContainerLog) {
        if log.restart > 0 {
            terminal::note(format!("{}: restart {}", log.source(), log.restart));
        }
    }

    fn on_line(&self, log: &ContainerLog, is_one_of_many: bool, line: &[u8]) -> bool {
        let prefix = if is_one_of_many { format!("[{}] ", log.source()) } else { String::new() };
        terminal::log_line(&[prefix.as_bytes(), line].concat(), self.is_raw).is_ok()
    }

    fn on_error(&self, log: &ContainerLog, error: ReadError) {
        (self.on_error)(format!("{}: {error}", log.source()));
    }
}

/// The name of the Job that `--job` or `--at` selects, or else of the newest Job. The Job may no longer exist.
fn select(session: &Session, snapshot: &CronJobSnapshot, runs: &[Run], args: &Choice) -> anyhow::Result<Arc<str>> {
    let (jobs, zone) = (snapshot.jobs.as_ref().context("its Jobs cannot be listed")?, session.zone(snapshot));
    match (&args.job, args.at.as_ref().map(|at| at.period(session.as_of.now, zone, Direction::Past))) {
        (Some(name), _) => Ok(name.as_str().into()),
        (None, None) => {
            let kept = runs.iter().filter(|run| run.output().is_some());
            let kept = kept.filter_map(|run| Some((Some(run.created()), run.job_name.clone()?)));
            let newest = kept
                .chain(jobs.iter().map(|job| (job.creation_time, job.key.name.clone())))
                .max_by_key(|candidate| candidate.0);
            let deleted = || runs.iter().find_map(|run| run.job_name.clone());
            newest.map(|(_, name)| name).or_else(deleted).context("it has no Jobs; `explain` says why")
        }
        (None, period) => {
            let run =
                snapshot.explain_within(session.as_of, period, &Evidence::default()).run.context("it has no runs")?;
            let Some(name) = run.job_name else {
                let why = run.message.as_deref().unwrap_or("It is not due yet");
                bail!("the run scheduled for {} has no Job. {why}", text::time(run.scheduled_time, zone));
            };
            Ok(name)
        }
    }
}
