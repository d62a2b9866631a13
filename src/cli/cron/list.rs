//! `list`: prints one row for each CronJob, with its health, last result and next run.

use std::time::Duration;

use chrono::TimeDelta;
use clap::{Args, ValueEnum};
use serde::Serialize;

use super::error_lines::{READ_WITHIN, ReadLogsArg};
use super::output::{self, Column, Format, optional, plain};
use super::session::{CommonArgs, Session};
use crate::api::wire;
use crate::cli::connection::LeaseArg;
use crate::cli::terminal;
use crate::cli::values::parse_positive_duration;
use crate::client::Selection;
use crate::model::{Flavor, Pause, shortened};
use crate::query::{
    CronJobRecord, CronJobSnapshot, CronJobSummary, Evidence, Results, Run, RunBy, group_by_cause, text,
};
use crate::schedule::Zone;

/// The number of runs at which `--within` stops counting. It is a little more than the minutes of a day.
const MAX_RUNS: usize = 1500;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cronjob-controller list -A --unhealthy\n  cronjob-controller list -A --within 1h")]
pub(in crate::cli) struct ListArgs {
    /// Names of CronJobs. Default: all.
    #[arg(value_name = "NAME", conflicts_with = "selector")]
    names: Vec<String>,
    /// Select CronJobs by label, for example team=shop.
    #[arg(short = 'l', long)]
    selector: Option<String>,
    /// Only CronJobs that start a run within this time, soonest first.
    #[arg(long, value_name = "DURATION", value_parser = parse_positive_duration)]
    within: Option<Duration>,
    /// Only CronJobs that are Invalid, Behind, Overdue, Blocked, Failing or Missed, in this order.
    #[arg(long)]
    unhealthy: bool,
    #[command(flatten)]
    read_logs: ReadLogsArg,
    /// Sort the CronJobs.
    #[arg(long, value_name = "ORDER")]
    sort_by: Option<Order>,
    /// Output format.
    #[arg(short, long, value_name = "FORMAT", value_parser = Format::or_name())]
    output: Option<Format>,
    /// Print no table header.
    #[arg(long)]
    no_headers: bool,
    #[command(flatten)]
    lease: LeaseArg,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Order {
    /// That of the past 30 days, lowest first.
    SuccessRate,
}

#[derive(Serialize)]
struct List<'a> {
    items: &'a [Row],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    #[serde(flatten)]
    summary: CronJobSummary,
    #[serde(skip_serializing_if = "Option::is_none")]
    runs_within: Option<usize>,
    /// Set only if logs were read.
    #[serde(skip_serializing_if = "Option::is_none")]
    error_line: Option<String>,
    /// The same for the CronJobs that share a cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    cause_group: Option<usize>,
    #[serde(skip)]
    zone: Zone,
    #[serde(skip)]
    flavor: Flavor,
}

impl Row {
    /// The totals of the past 30 days, or `None` if they include no run.
    fn results(&self) -> Option<Results> {
        self.summary.last_30_days.as_ref().map(|past| past.total).filter(|results| results.runs() > 0)
    }

    fn pause(&self) -> Option<&Pause> {
        self.summary.pause.as_ref().map(|pause| &pause.origin)
    }

    /// The cause of its health, or else that of its last failure or of a failed attempt.
    fn cause(&self) -> Option<String> {
        let summary = &self.summary;
        if summary.cause.is_some() {
            return summary.cause.clone();
        }
        // A suspension or a pause hides the cause of the last failure from the summary.
        let failed = summary.last_run.as_ref().filter(|run| run.outcome.is_failure());
        if let Some(kind) = failed.and_then(Run::cause_kind) {
            return Some(kind.to_owned());
        }
        summary.attempt_cause()
    }

    /// Whether the last run is waiting for a pool or another CronJob. Only the column MESSAGE can show which.
    fn waits(&self) -> bool {
        self.summary.last_run.as_ref().is_some_and(Run::is_waiting_for_others)
    }
}

pub(super) async fn execute(args: ListArgs) -> anyhow::Result<()> {
    let session = args.common.connect(None).await?;
    let selection = match args.selector {
        Some(labels) => Selection::Labels(labels),
        None if args.names.is_empty() => Selection::All,
        None => Selection::Names(args.names),
    };
    let (mut snapshots, as_of) = (session.snapshots(&selection).await?, session.as_of);
    session.check_leader(&args.lease, &mut snapshots).await?;
    let evidence = Evidence::read_many(&session.client, &snapshots, as_of).await;
    let within = args.within.map(|within| TimeDelta::from_std(within).unwrap_or(TimeDelta::MAX));
    let rows = session.client.progress.count("Checking CronJobs", snapshots.iter()).map(|snapshot| Row {
        summary: snapshot.summary(as_of, &evidence),
        runs_within: within
            .map(|within| snapshot.starts(as_of).take(MAX_RUNS).take_while(|at| *at - as_of.now <= within).count()),
        error_line: None,
        cause_group: None,
        zone: session.zone(snapshot),
        flavor: snapshot.cronjob.flavor,
    });
    let mut rows: Vec<_> = rows
        .filter(|row| row.runs_within != Some(0) && (!args.unhealthy || row.summary.health.is_unhealthy()))
        .collect();
    rows.sort_by_key(|row| args.unhealthy.then_some(row.summary.health));
    if args.read_logs.is_on(args.unhealthy && matches!(args.output, None | Some(Format::Wide))) {
        rows = with_causes(&session, &args.lease, rows).await;
    }
    rows.sort_by_key(|row| within.and(row.summary.next_run));
    if let Some(Order::SuccessRate) = args.sort_by {
        rows.sort_by_key(|row| row.results().and_then(|results| results.success_rate()).unwrap_or(u64::MAX));
    }
    if !output::print_data(args.output, &List { items: &rows })? {
        match (snapshots.len(), rows.len()) {
            (0, _) => terminal::note(format!("No CronJobs found in {}.", session.scope)),
            (count, 0) => terminal::note(format!("No CronJob in {} matches ({count} checked).", session.scope)),
            _ if args.output == Some(Format::Name) => terminal::table(
                rows.iter().map(|row| vec![plain(format!("cronjob.{}/{}", wire(row.flavor).group, row.summary.name))]),
            )?,
            _ => print(&session, &rows, args.output == Some(Format::Wide), args.unhealthy, !args.no_headers)?,
        }
    }
    note_uncertain_forecasts(&snapshots);
    session.warn_of_gaps(&evidence);
    session.report.finish()
}

/// Adds the error lines, and puts equal causes together. Without the permission to read logs, it changes nothing.
async fn with_causes(session: &Session, lease: &LeaseArg, mut rows: Vec<Row>) -> Vec<Row> {
    let problems = rows.iter_mut().filter_map(|row| row.summary.problem.as_mut()).collect();
    if !session.read_outputs(lease, problems, READ_WITHIN).await {
        return rows;
    }
    let grouped = group_by_cause(rows, |row| row.summary.problem.as_ref()).into_iter();
    grouped
        .map(|(row, group)| Row { error_line: row.summary.error_line(), cause_group: group.map(|it| it.number), ..row })
        .collect()
}

/// Prints a note about the CronJobs whose next runs may differ from what the table shows.
fn note_uncertain_forecasts(snapshots: &[CronJobSnapshot]) {
    let note = |what: &str, applies: fn(&CronJobRecord) -> bool| {
        let mut cronjobs = snapshots.iter().map(|snapshot| &snapshot.cronjob).filter(|cronjob| applies(cronjob));
        match (cronjobs.next(), cronjobs.count()) {
            (None, _) => {}
            (Some(first), 0) => terminal::note(format!("{}: {what}", first.key)),
            (Some(first), others) => terminal::note(format!("{} and {others} more: {what}", first.key)),
        }
    };
    note("policy annotations are assumed to apply, which needs cronjob-controller", |cronjob| {
        cronjob.policy().is_set && cronjob.controller == RunBy::Unknown
    });
    note("policy annotations change no run, because another controller is in charge", |cronjob| {
        cronjob.policy().is_set && cronjob.controller == RunBy::Other
    });
    note("a backfill or manual run is open, and starts runs besides the schedule", |cronjob| {
        cronjob.controller != RunBy::Other && cronjob.open_requests().next().is_some()
    });
}

fn print(session: &Session, rows: &[Row], wide: bool, unhealthy: bool, headers: bool) -> std::io::Result<()> {
    let relative = |at: Option<_>| optional(at.map(|at| text::relative(at, session.as_of.now)));
    let within = rows.iter().any(|row| row.runs_within.is_some());
    let runs = |count| format!("{count}{}", if count == MAX_RUNS { "+" } else { "" });
    let has_days = rows.iter().any(|row| row.results().is_some());
    let has_pause = wide && rows.iter().any(|row| row.pause().is_some());
    let has_error_line =
        rows.iter().any(|row| row.error_line.is_some() || (wide || unhealthy) && row.summary.error_line().is_some());
    // As a column it follows the longest message, which is often wider than a terminal.
    let is_line_below = has_error_line && !wide && terminal::is_output_interactive();
    let rate = |results: Results| Some(format!("{} of {}", results.percent()?, results.runs()));
    let columns: [Column<'_, Row>; _] = [
        ("NAMESPACE", !matches!(session.scope.namespaces[..], [Some(_)]), &|row| plain(&row.summary.namespace)),
        ("NAME", true, &|row| plain(&row.summary.name)),
        ("API", rows.iter().any(|row| row.flavor == Flavor::Volcano), &|row| {
            plain(if row.flavor == Flavor::Volcano { "volcano" } else { "kubernetes" })
        }),
        ("SCHEDULE", true, &|row| plain(shortened(row.summary.schedule.clone(), if wide { 200 } else { 40 }))),
        ("HEALTH", true, &|row| output::health(row.summary.health)),
        ("LAST RESULT", true, &|row| row.summary.last_run.as_ref().map_or_else(|| plain("-"), output::marked_outcome)),
        ("LAST RUN", true, &|row| relative(row.summary.last_run.as_ref().map(|run| run.last_time()))),
        ("NEXT RUN", true, &|row| relative(row.summary.next_run)),
        ("NEXT RUN AT", wide || within, &|row| optional(row.summary.next_run.map(|at| text::time(at, row.zone)))),
        ("RUNS", within, &|row| optional(row.runs_within.map(runs))),
        ("TIMEZONE", wide, &|row| plain(&row.summary.time_zone)),
        ("AFTER", wide && rows.iter().any(|row| !row.summary.after.is_empty()), &|row| {
            optional((!row.summary.after.is_empty()).then(|| row.summary.after.join(",")))
        }),
        ("ACTIVE", wide, &|row| plain(row.summary.active)),
        ("LAST SUCCESS", wide || unhealthy, &|row| relative(row.summary.last_successful_time)),
        ("CONTROLLER", wide, &|row| {
            plain(format!("{}{}", row.summary.controller, if row.summary.observed { ",observed" } else { "" }))
        }),
        ("PAUSED", has_pause, &|row| relative(row.pause().and_then(|pause| pause.since))),
        ("PAUSED BY", has_pause, &|row| optional(row.pause().and_then(|pause| pause.by.as_ref()))),
        ("PAUSE REASON", has_pause, &|row| optional(row.pause().and_then(|pause| pause.reason.as_ref()))),
        ("30 DAYS", has_days, &|row| optional(row.results().and_then(rate))),
        ("FAILED", has_days && wide, &|row| optional(row.results().map(|results| results.failed))),
        ("MISSED", has_days && wide, &|row| optional(row.results().map(|results| results.missed))),
        ("GROUP", rows.iter().any(|row| row.cause_group.is_some()), &|row| optional(row.cause_group)),
        ("CAUSE", rows.iter().any(|row| row.cause().is_some()), &|row| optional(row.cause())),
        ("MESSAGE", wide || unhealthy || rows.iter().any(Row::waits), &|row| optional(row.summary.message.as_ref())),
        ("ERROR LINE", has_error_line && !is_line_below, &|row| optional(row.summary.error_line())),
    ];
    let line_below = |row: &Row| if is_line_below { row.summary.error_line() } else { None };
    output::print_table_with_details(&columns, rows, headers, line_below)?;
    output::print_legend(rows.iter().filter_map(|row| row.summary.last_run.as_ref()));
    Ok(())
}
