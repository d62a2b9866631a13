//! `history`: prints the recent runs of one CronJob as a table, followed by its outstanding times and a summary of the
//! past 30 days. With `--from`, it prints the states of the scheduled times instead.

use clap::Args;
use serde::Serialize;

use super::output::{self, Column, Format, optional, plain};
use super::outstanding::PastRange;
use super::session::{CommonArgs, Session};
use super::when::When;
use crate::cli::connection::LeaseArg;
use crate::cli::terminal;
use crate::query::{
    CronJobSnapshot, DayResults, Evidence, OutstandingTimes, PastDays, Results, Run, StateRange, TimeState, text,
};

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller history backup -n shop -o wide
  cronjob-controller history report --from 2026-03-01 --to 2026-03-31")]
pub(in crate::cli) struct HistoryArgs {
    /// Name of the CronJob.
    name: String,
    /// Show the state of each scheduled time from this one on, instead of the runs: 2026-03-01, monday, 90d.
    #[arg(long, value_name = "TIME")]
    from: Option<When>,
    /// With --from, the end of the range. A day is included whole.
    #[arg(long, value_name = "TIME", default_value = "now", requires = "from")]
    to: When,
    /// Output format.
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<Format>,
    /// Print no table header.
    #[arg(long)]
    no_headers: bool,
    #[command(flatten)]
    lease: LeaseArg,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Serialize)]
struct History<'a> {
    items: &'a [Run],
    #[serde(skip_serializing_if = "Option::is_none")]
    days: Option<&'a [DayResults]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    outstanding: Option<&'a OutstandingTimes>,
    notes: &'a [String],
}

#[derive(Serialize)]
struct States<'a> {
    ranges: &'a [StateRange],
    notes: &'a [String],
}

pub(super) async fn execute(args: HistoryArgs) -> anyhow::Result<()> {
    let session = args.common.connect(None).await?;
    let mut snapshot = session.snapshot(args.name).await?;
    session.check_leader(&args.lease, std::slice::from_mut(&mut snapshot)).await?;
    if args.from.is_some() {
        return print_states(
            &session,
            &snapshot,
            PastRange { from: args.from, to: args.to },
            args.output,
            !args.no_headers,
        );
    }
    let evidence = Evidence::read(&session.client, &snapshot).await;
    let (runs, notes) = (snapshot.runs(session.as_of, &evidence), snapshot.notes(session.as_of, &evidence));
    let summary = snapshot.summary(session.as_of, &evidence);
    let (past, outstanding) = (summary.last_30_days, summary.outstanding.as_ref());
    let days = past.as_ref().map(|past| &past.days[..]);
    if output::print_data(args.output, &History { items: &runs, days, outstanding, notes: &notes })? {
        return Ok(());
    }
    let (wide, zone) = (args.output == Some(Format::Wide), session.zone(&snapshot));
    let has_ranges = runs.iter().any(|run| run.through.is_some());
    let columns: [Column<'_, Run>; _] = [
        ("SCHEDULED", true, &|run| plain(text::time(run.scheduled_time, zone))),
        ("THROUGH", has_ranges, &|run| optional(run.through.map(|at| text::time(at, zone)))),
        ("RUNS", has_ranges, &|run| plain(output::count(run))),
        ("OUTCOME", true, &output::marked_outcome),
        ("REASON", true, &|run| optional(run.no_leader_since.map(|_| "no leader").or(run.label()))),
        ("OUTSTANDING", runs.iter().any(|run| run.outstanding.is_some()), &|run| optional(outstanding_part(run))),
        ("WAITS FOR", runs.iter().any(|run| !run.waits_for.is_empty()), &|run| optional(chain(run))),
        ("DELAY", true, &|run| output::seconds(run.delay_seconds)),
        ("START", wide, &|run| output::seconds(run.start_seconds)),
        ("DURATION", true, &|run| output::seconds(run.duration_seconds)),
        ("JOB", true, &|run| optional(run.job_name.as_ref())),
        ("REQUEST", runs.iter().any(|run| run.request.is_some()), &|run| optional(run.request.as_ref())),
        ("SOURCE", wide, &|run| plain(run.source)),
        ("MESSAGE", wide, &|run| optional(run.message.as_ref())),
    ];
    if runs.is_empty() {
        terminal::note(format!("No runs found for {}.", snapshot.cronjob));
    } else {
        output::print_table(&columns, &runs, !args.no_headers)?;
        output::print_legend(runs.iter());
    }
    if let Some(OutstandingTimes(set)) = outstanding {
        terminal::note(format!("{}.", text::outstanding(set, zone)));
    }
    past.iter().for_each(print_days);
    notes.iter().for_each(terminal::note);
    Ok(())
}

fn print_states(
    session: &Session,
    snapshot: &CronJobSnapshot,
    range: PastRange,
    format: Option<Format>,
    headers: bool,
) -> anyhow::Result<()> {
    let ranges = snapshot.state_ranges(session.as_of, &range.of(session, snapshot)?)?;
    let notes = snapshot.notes(session.as_of, &Evidence::default());
    if output::print_data(format, &States { ranges: &ranges, notes: &notes })? {
        return Ok(());
    }
    let zone = session.zone(snapshot);
    let columns: [Column<'_, StateRange>; _] = [
        ("FROM", true, &|range| plain(text::time(range.from, zone))),
        ("TO", true, &|range| plain(text::time(range.to, zone))),
        ("TIMES", true, &|range| plain(range.count)),
        ("STATE", true, &|range| output::state(range.state)),
    ];
    if ranges.is_empty() {
        terminal::note(format!("{} has no scheduled time in that range.", snapshot.cronjob));
    } else {
        output::print_table(&columns, &ranges, headers)?;
    }
    if ranges.iter().any(|range| range.state == TimeState::Unknown) && !snapshot.cronjob.needs_every_time() {
        terminal::note("Without missed-runs: all, only the last runs and the times of backfills are recorded.");
    }
    notes.iter().for_each(terminal::note);
    Ok(())
}

/// Prints the success rate of the past 30 days and one character for each day. This goes to standard error, so that
/// only the table is piped.
fn print_days(PastDays { total, days }: &PastDays) {
    let Some(percent) = total.percent() else { return };
    let mark = |day: &DayResults| match day.results {
        Results { failed: 1.., .. } => 'X',
        Results { missed: 1.., .. } => 'm',
        Results { succeeded: 1.., .. } => '+',
        _ => '.',
    };
    terminal::note(format!("Past 30 days: {percent} ({})", total.text()));
    terminal::note(format!(
        "{} today (UTC); X a failure, m a miss, + only successes",
        String::from_iter(days.iter().map(mark))
    ));
}

/// Whether the time of `run` is outstanding, or how many of its times are.
fn outstanding_part(run: &Run) -> Option<String> {
    Some(match run.outstanding? {
        0 => "no".to_owned(),
        count if count >= run.count => "yes".to_owned(),
        count => format!("{count} of {}", output::count(run)),
    })
}

/// The chain of CronJobs that the run is waiting for, with the root cause, as in `clean > ... > extract (OOMKilled)`.
fn chain(run: &Run) -> Option<String> {
    let chain = match &run.waits_for[..] {
        [] => return None,
        [first, _, _, .., last] => format!("{first} > ... > {last}"),
        all => all.join(" > "),
    };
    Some(run.root_cause.iter().fold(chain, |chain, cause| format!("{chain} ({cause})")))
}
