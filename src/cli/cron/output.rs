//! The output formats (`-o`) of `list`, `history` and `explain`, and the table cells that they share.

use anstyle::AnsiColor;
use clap::ValueEnum;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use serde::Serialize;

use crate::cli::terminal::{self, TableCell};
use crate::query::{Health, Run, RunOutcome, RunSource, TimeState, text};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    Wide,
    Json,
    Yaml,
    #[value(skip)]
    Name,
}

impl Format {
    /// A parser that also accepts `name`, for a command that lists objects.
    pub(super) fn or_name() -> impl TypedValueParser<Value = Self> {
        PossibleValuesParser::new(["wide", "json", "yaml", "name"])
            .map(|text| Self::from_str(&text, false).unwrap_or(Self::Name))
    }
}

/// If the format is JSON or YAML, prints `data` and returns true. Otherwise it prints nothing.
pub(super) fn print_data(format: Option<Format>, data: &impl Serialize) -> anyhow::Result<bool> {
    let text = match format {
        Some(Format::Json) => serde_json::to_string_pretty(data)? + "\n",
        Some(Format::Yaml) => serde_saphyr::to_string(data)?,
        Some(Format::Wide | Format::Name) | None => return Ok(false),
    };
    terminal::print(text.as_bytes())?;
    Ok(true)
}

/// A table column: its header, whether it is shown, and the function that makes its cell for a row.
pub(super) type Column<'a, T> = (&'static str, bool, &'a dyn Fn(&T) -> TableCell);

pub(super) fn print_table<T>(columns: &[Column<'_, T>], rows: &[T], headers: bool) -> std::io::Result<()> {
    print_table_with_details(columns, rows, headers, |_| None)
}

/// Like [`print_table`], with the `detail` of each row on a line below it.
pub(super) fn print_table_with_details<T>(
    columns: &[Column<'_, T>],
    rows: &[T],
    headers: bool,
    detail: impl Fn(&T) -> Option<String>,
) -> std::io::Result<()> {
    let shown = || columns.iter().filter(|(_, is_shown, _)| *is_shown);
    let header = headers.then(|| shown().map(|(header, ..)| plain(header)).collect());
    let cells = rows.iter().map(|row| shown().map(|(.., cell)| cell(row)).collect());
    let details = headers.then_some(None).into_iter().chain(rows.iter().map(detail));
    terminal::table_with_details(header.into_iter().chain(cells), details)
}

pub(super) fn plain(text: impl ToString) -> TableCell {
    (text.to_string(), None)
}

pub(super) fn optional(text: Option<impl ToString>) -> TableCell {
    text.map_or_else(|| plain("-"), plain)
}

pub(super) fn seconds(seconds: Option<u32>) -> TableCell {
    optional(seconds.map(|seconds| text::duration(seconds.into())))
}

pub(super) fn health(health: Health) -> TableCell {
    let color = match health {
        Health::Healthy => AnsiColor::Green,
        _ if health.is_unhealthy() => AnsiColor::Red,
        _ => AnsiColor::Yellow,
    };
    (health.to_string(), Some(color))
}

pub(super) fn outcome(run: &Run) -> TableCell {
    let color = match run.outcome {
        RunOutcome::Succeeded => AnsiColor::Green,
        RunOutcome::Running | RunOutcome::Upcoming => AnsiColor::Cyan,
        outcome if outcome.is_failure() => AnsiColor::Red,
        _ => AnsiColor::Yellow,
    };
    (run.outcome_text(), Some(color))
}

pub(super) fn state(state: TimeState) -> TableCell {
    let color = match state {
        TimeState::Succeeded => AnsiColor::Green,
        TimeState::Running | TimeState::Waiting => AnsiColor::Cyan,
        TimeState::Outstanding | TimeState::Failed => AnsiColor::Red,
        TimeState::Skipped | TimeState::Dismissed | TimeState::Unknown => AnsiColor::Yellow,
    };
    (state.to_string(), Some(color))
}

/// Like [`outcome`], with a `*` if the outcome is inferred rather than recorded; see [`print_legend`].
pub(super) fn marked_outcome(run: &Run) -> TableCell {
    let (text, color) = outcome(run);
    (text + if run.source == RunSource::Inferred { "*" } else { "" }, color)
}

/// Explains the `*` on standard error, if any of `runs` has one.
pub(super) fn print_legend<'a>(mut runs: impl Iterator<Item = &'a Run>) {
    if runs.any(|run| run.source == RunSource::Inferred) {
        terminal::note("* inferred from the current spec and status");
    }
}

/// The number of scheduled times that `run` covers, with a `+` if it is a lower bound.
pub(super) fn count(run: &Run) -> String {
    format!("{}{}", run.count, if run.count_is_lower_bound { "+" } else { "" })
}
