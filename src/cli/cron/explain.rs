//! `explain`: prints the health of one CronJob, what happened to one of its runs and why, and what to do about it. The
//! `query` module builds the [`Explanation`]; this file formats it.

use anyhow::Context;
use clap::Args;

use super::output::{self, Format, plain};
use super::session::CommonArgs;
use super::when::{Direction, When};
use crate::cli::connection::LeaseArg;
use crate::cli::terminal::{self, TableCell};
use crate::client::Selection;
use crate::query::{Advice, Evidence, Explanation, Run, RunOutcome, RunSource, SharedSettings, text};

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cronjob-controller explain backup\n  cronjob-controller explain backup --at 'yesterday 02:00'"
)]
pub(in crate::cli) struct ExplainArgs {
    /// Name of the CronJob.
    name: String,
    /// Explain the run nearest to this time: 02:00, yesterday, 'mon 9am', 3h, 2026-12-24T18:00. Default: the newest
    /// scheduled run.
    #[arg(long, value_name = "TIME")]
    at: Option<When>,
    /// Output format.
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<Format>,
    #[command(flatten)]
    lease: LeaseArg,
    #[command(flatten)]
    common: CommonArgs,
}

pub(super) async fn execute(args: ExplainArgs) -> anyhow::Result<()> {
    let mut session = args.common.connect(None).await?;
    let snapshots = session.snapshots_for_repair(&Selection::Names(vec![args.name])).await?;
    let mut snapshot = snapshots.into_iter().next().context("CronJob not found")?;
    session.check_leader(&args.lease, std::slice::from_mut(&mut snapshot)).await?;
    let SharedSettings { links, mask, .. } = session.settings(&args.lease).await;
    session.client.mask = mask;
    let (client, zone, now) = (&session.client, session.zone(&snapshot), session.as_of.now);
    let period = args.at.map(|at| at.period(now, zone, Direction::Past));
    let mut evidence = Evidence::read(client, &snapshot).await;
    evidence.read_pods_of_pile(client, &snapshot).await;
    evidence.read_queues(client, &snapshot, session.as_of).await;
    evidence.find_outdated_jobs(client, &snapshot, now).await;
    // Explain twice: the first explanation determines the runs whose logs are needed, and the second includes those
    // logs.
    let first = snapshot.explain_within(session.as_of, period, &evidence);
    let runs: Vec<&Run> = [&first.run, &first.active, &first.last_problem].into_iter().flatten().collect();
    evidence.read_logs(client, &snapshot, &runs, now).await;
    let mut explanation = snapshot.explain_within(session.as_of, period, &evidence).with_invocation(&client.invocation);
    let linked = explanation.active.as_ref().or(explanation.advised_run());
    explanation.links = snapshot.links(&links, linked, now);
    if output::print_data(args.output, &explanation)? {
        return Ok(());
    }
    let Explanation {
        cron_job: summary,
        run,
        state,
        last_problem,
        is_about_last_problem,
        active,
        advice,
        links,
        notes,
    } = explanation;
    let time = |at| format!("{} ({})", text::time(at, zone), text::relative(at, now));
    let times = |run: &Run| match run.through {
        Some(last) => {
            format!("{} runs from {} to {}", output::count(run), text::time(run.scheduled_time, zone), time(last))
        }
        None => time(run.scheduled_time),
    };
    let mut fields = Fields::default();
    fields.add("CronJob", [format!("{} ({})", snapshot.cronjob.key, summary.api_version)]);
    fields.add("Schedule", [format!("{} ({})", summary.schedule, summary.time_zone)]);
    fields.add("Runs after", (!summary.after.is_empty()).then(|| summary.after.join(", ")));
    fields.add_cell("Health", output::health(summary.health));
    fields.add(
        "",
        summary.message.as_ref().filter(|message| run.as_ref().is_none_or(|run| run.message.as_ref() != Some(message))),
    );
    fields.add("Paused", summary.pause.map(|pause| pause.origin.describe(time)));
    fields.add("Last success", summary.last_successful_time.map(time));
    fields.add("Next run", [summary.next_run.map_or_else(|| "none".to_owned(), time)]);
    fields.add("", [""]);
    fields.add("Run", [run.as_ref().map_or_else(|| "none so far".to_owned(), times)]);
    state.into_iter().for_each(|state| fields.add_cell("State", output::state(state)));
    run.iter().for_each(|run| fields.add_run(run));
    if let Some(active) = active.filter(|active| active.output().is_some()) {
        fields.add("Active Job", &active.job_name);
        fields.add_output(&active);
    }
    let line =
        |Advice { text, command, .. }| command.into_iter().fold(text, |text, command| format!("{text}: {command}"));
    let add_problem = |fields: &mut Fields, run: &Run| {
        fields.add(
            "Last problem",
            [format!("{}: {}{}", run.outcome, times(run), settled_note(run))].into_iter().chain(run.message.clone()),
        );
        fields.add_output(run);
    };
    last_problem.iter().filter(|_| is_about_last_problem).for_each(|run| add_problem(&mut fields, run));
    fields.add("Links", links.iter().map(|link| format!("{}: {}", link.name, link.url)));
    fields.add("What to do", advice.into_iter().map(line));
    last_problem.iter().filter(|_| !is_about_last_problem).for_each(|run| add_problem(&mut fields, run));
    fields.add("Notes", notes);
    Ok(terminal::table(fields.0)?)
}

/// What to add to the outcome of `run` if its time is not owed.
fn settled_note(run: &Run) -> &'static str {
    if run.outstanding == Some(0) { "; its time is not outstanding" } else { "" }
}

/// The rows of the output, each with a label and a value.
#[derive(Default)]
struct Fields(Vec<Vec<TableCell>>);

impl Fields {
    fn add_cell(&mut self, label: &str, cell: TableCell) {
        self.0.push(vec![plain(if label.is_empty() { String::new() } else { format!("{label}:") }), cell]);
    }

    /// Adds a row for each of `lines`. Only the first row gets the label.
    fn add(&mut self, mut label: &str, lines: impl IntoIterator<Item = impl ToString>) {
        lines.into_iter().for_each(|line| self.add_cell(std::mem::take(&mut label), plain(line)));
    }

    fn add_output(&mut self, run: &Run) {
        self.add("Last output", run.output().into_iter().flat_map(str::lines).map(|line| line.replace('\t', "    ")));
    }

    fn add_run(&mut self, run: &Run) {
        let (outcome, color) = output::outcome(run);
        let detail = match (run.outcome, run.duration_seconds.map(|seconds| text::duration(seconds.into()))) {
            (RunOutcome::Running, Some(duration)) => format!(" for {duration}"),
            (_, Some(duration)) => format!(" after {duration}"),
            (RunOutcome::Waiting, _) => "; it has not started, but still can".to_owned(),
            (RunOutcome::Upcoming, _) if run.reason.is_some() => "; as things stand, it will not start".to_owned(),
            _ => String::new(),
        };
        self.add_cell("Outcome", (outcome + &detail + settled_note(run), color));
        self.add("Cause", &run.message);
        self.add_output(run);
        self.add("Job", &run.job_name);
        self.add("Request", &run.request);
        let source = match run.source {
            RunSource::History => "the controller's run history",
            RunSource::Job => "the Job",
            RunSource::Event => "an event",
            RunSource::Inferred => "inferred from the current spec, the status and other runs",
        };
        self.add("Source", [source]);
    }
}
