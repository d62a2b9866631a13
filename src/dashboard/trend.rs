//! Statistics and small charts of a CronJob's past runs: the strip of recent runs in a row of the overview, and the
//! figures and the chart of durations on the CronJob's own page.

use std::collections::BTreeMap;

use super::html::Times;
use crate::query::{CronJobSnapshot, PastDays, Results, Run, RunOutcome, text};

const STRIP_RUNS: usize = 12;
const CHARTED_RUNS: usize = 60;

/// Returns the most recent `runs`, newest first, back to where the run history has dropped entries. `runs` can also
/// have an older failure, which the history keeps separately and which would skew the statistics.
pub(super) fn series<'a>(snapshot: &CronJobSnapshot, runs: &'a [Run]) -> Vec<&'a Run> {
    let trimmed = snapshot.cronjob.history.get().log.trimmed_through;
    // A backfill runs long after its scheduled time, so for it and for a manual run the creation time counts.
    let time = |run: &Run| if run.request.is_some() { run.created() } else { run.last_time() };
    runs.iter().filter(|run| Some(time(run)) > trimmed).collect()
}

/// The newest runs, oldest first, which the overview draws as a row of small marks.
pub(super) struct Strip(pub(super) Vec<Run>);

impl Strip {
    pub(super) fn new(series: &[&Run]) -> Self {
        Self(series.iter().take(STRIP_RUNS).rev().map(|run| Run::clone(run)).collect())
    }

    /// The text for screen readers, such as `Recent runs: 1 Failed, 9 Succeeded`.
    pub(super) fn label(&self) -> String {
        let mut counts = BTreeMap::<String, u64>::new();
        for run in &self.0 {
            *counts.entry(run.outcome.to_string()).or_default() += u64::from(run.count);
        }
        let counts: Vec<_> = counts.iter().map(|(outcome, count)| format!("{count} {outcome}")).collect();
        format!("Recent runs: {}", counts.join(", "))
    }
}

/// The tooltip of a run in a chart.
pub(super) fn caption(run: &Run, times: &Times) -> String {
    let count = if run.count > 1 { format!(" ×{}", run.count) } else { String::new() };
    let took = run.duration_seconds.map(|seconds| format!(", {}", text::duration(seconds.into()))).unwrap_or_default();
    let why = run.message.as_ref().map(|message| format!("\n{message}")).unwrap_or_default();
    format!("{}: {}{count}{took}{why}", times.short(&run.scheduled_time), run.outcome_text())
}

/// One statistic at the top of a CronJob's page.
pub(super) struct Figure {
    pub(super) label: &'static str,
    pub(super) value: Option<String>,
    pub(super) detail: String,
}

/// Computes the statistics. The counts are taken from `runs`, so that they agree with the page's table of runs, and the
/// medians from `series`. The success rate covers the past 30 days if `past` is known.
pub(super) fn figures(runs: &[Run], series: &[&Run], past: Option<&PastDays>) -> [Figure; 4] {
    let count = |is_counted: fn(RunOutcome) -> bool| -> u64 {
        runs.iter().filter(|run| is_counted(run.outcome)).map(|run| u64::from(run.count)).sum()
    };
    let succeeded = count(|outcome| outcome == RunOutcome::Succeeded);
    let unknown = count(|outcome| outcome == RunOutcome::Unknown);
    let listed = Results { succeeded, failed: count(RunOutcome::is_failure), ..Results::default() };
    let unknown = if unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
    let successes = series.iter().filter(|run| run.outcome == RunOutcome::Succeeded);
    [
        Figure {
            label: "Success rate",
            value: past.map_or(listed, |past| past.total).percent(),
            detail: match past {
                Some(PastDays { total, .. }) => format!("{} of {} in 30 days", total.succeeded, total.runs()),
                None => format!("{succeeded} of {} finished{unknown}", listed.runs()),
            },
        },
        median("Median duration", successes.filter_map(|run| run.duration_seconds)),
        median("Median startup", series.iter().filter_map(|run| run.start_seconds)),
        Figure {
            label: "Skipped",
            value: Some(count(|outcome| outcome == RunOutcome::Skipped).to_string()),
            detail: format!("of {} on record", count(|_| true)),
        },
    ]
}

fn median(label: &'static str, seconds: impl Iterator<Item = u32>) -> Figure {
    let mut seconds: Vec<_> = seconds.map(i64::from).collect();
    seconds.sort_unstable();
    let middle = seconds.get(seconds.len().saturating_sub(1) / 2).zip(seconds.get(seconds.len() / 2));
    Figure {
        label,
        value: middle.map(|(lower, upper)| text::duration((lower + upper) / 2)),
        detail: seconds
            .last()
            .map_or_else(|| "none on record".to_owned(), |longest| format!("longest {}", text::duration(*longest))),
    }
}

/// The chart of durations. It has a bar for each recent run whose duration is known, oldest first.
pub(super) struct Durations<'a> {
    pub(super) bars: Vec<Bar<'a>>,
    pub(super) longest: String,
}

/// The bar of one run. Its position and size are in percent of the chart.
pub(super) struct Bar<'a> {
    pub(super) run: &'a Run,
    pub(super) x: f64,
    pub(super) width: f64,
    pub(super) height: f64,
}

impl<'a> Durations<'a> {
    pub(super) fn new(series: &[&'a Run]) -> Self {
        let runs: Vec<_> =
            series.iter().filter_map(|run| Some((*run, run.duration_seconds?))).take(CHARTED_RUNS).collect();
        let longest = runs.iter().map(|(_, seconds)| *seconds).fold(1, u32::max);
        let slot = 100.0 / runs.len().max(1) as f64;
        let width = (0.7 * slot).min(8.0);
        let bar = |(index, (run, seconds)): (usize, (&'a Run, u32))| Bar {
            run,
            x: slot * (index as f64 + 0.5) - width / 2.0,
            width,
            height: (100.0 * f64::from(seconds) / f64::from(longest)).max(3.0),
        };
        Self { bars: runs.into_iter().rev().enumerate().map(bar).collect(), longest: text::duration(longest.into()) }
    }
}
