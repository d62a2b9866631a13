//! `logs`.

use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use kube::core::subresource::LogParams;

use super::session::{CommonArgs, Session};
use super::when::{Direction, When};
use crate::cli::terminal;
use crate::cli::values::parse_positive_duration;
use crate::client::Report;
use crate::model::{JobObject, Member};
use crate::query::follow::{Reader, Sink};
use crate::query::logs::{Containers, Log, ReadError};
use crate::query::{Evidence, Subject, text};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cronjob-controller logs backup -f\n  cronjob-controller logs backup --at yesterday --tail 50"
)]
pub(in crate::cli) struct LogsArgs {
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
    common: CommonArgs,
}

pub(super) async fn execute(args: LogsArgs) -> anyhow::Result<()> {
    let session = &args.common.connect(None).await?;
    let subject = session.subject(args.name).await?;
    let job = select(session, &subject, args.job, args.at).with_context(|| subject.cronjob.to_string())?;
    let containers = match args.container {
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
    let created = job.creation_time.map(|at| format!(", created {}", text::time(at, session.zone(&subject))));
    terminal::note(format!("Job {}{}", job.key.name, created.unwrap_or_default()));
    let sink = &Printer { is_raw: args.raw, on_error: &|text| session.report.error(text) };
    let is_following = options.follow;
    let reader = Reader { client: &session.client, cronjob: &subject.cronjob, containers, options, sink };
    match is_following {
        true => reader.follow(job, args.pod_running_timeout).await?,
        false => reader.read(job).await?,
    }
    session.report.finish()
}

/// Writes logs to standard output.
pub(super) struct Printer<'a> {
    pub(super) is_raw: bool,
    pub(super) on_error: &'a dyn Fn(String),
}

impl Sink for Printer<'_> {
    fn on_narrowed(&self, member: &Member) {
        terminal::note(format!("The first to fail: {member}. --all-containers prints the other Pods too"));
    }

    fn on_start(&self, log: &Log) {
        if log.restart > 0 {
            terminal::note(format!("{}: restart {}", log.source(), log.restart));
        }
    }

    fn on_line(&self, log: &Log, is_one_of_many: bool, line: &[u8]) -> bool {
        let prefix = if is_one_of_many { format!("[{}] ", log.source()) } else { String::new() };
        terminal::log_line(&[prefix.as_bytes(), line].concat(), self.is_raw).is_ok()
    }

    fn on_error(&self, log: &Log, error: ReadError) {
        (self.on_error)(format!("{}: {error}", log.source()));
    }
}

fn select<'a>(
    session: &Session,
    subject: &'a Subject,
    name: Option<String>,
    at: Option<When>,
) -> anyhow::Result<&'a JobObject> {
    let mut jobs = subject.jobs.as_ref().context("its Jobs cannot be listed")?.iter().map(|job| &**job);
    let zone = session.zone(subject);
    let name = match (name, at.map(|at| at.period(session.as_of.now, zone, Direction::Past))) {
        (Some(name), _) => name.into(),
        (None, None) => return jobs.max_by_key(|job| job.creation_time).context("it has no Jobs; `explain` says why"),
        (None, period) => {
            let run =
                subject.explain_within(session.as_of, period, &Evidence::default()).run.context("it has no runs")?;
            let Some(name) = run.job else {
                let why = run.message.as_deref().unwrap_or("It is not due yet");
                bail!("the run scheduled for {} has no Job. {why}", text::time(run.scheduled_time, zone));
            };
            name
        }
    };
    jobs.find(|job| job.key.name == name)
        .with_context(|| format!("it has no Job {name}; logs are deleted with their Job"))
}
