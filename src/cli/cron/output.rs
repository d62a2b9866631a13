//! Output formats, and the cells that several commands show.

use anstyle::AnsiColor;
use clap::ValueEnum;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use serde::Serialize;

use crate::cli::terminal::{self, TableCell};
use crate::query::{Health, Outcome, Run, Source, text};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    Wide,
    Json,
    Yaml,
    #[value(skip)]
    Name,
}

impl Format {
    /// For a command that lists objects.
    pub(super) fn or_name() -> impl TypedValueParser<Value = Self> {
        PossibleValuesParser::new(["wide", "json", "yaml", "name"])
            .map(|text| Self::from_str(&text, false).unwrap_or(Self::Name))
    }
}

/// Prints `data` and returns true if the format is JSON or YAML.
pub(super) fn print_data(format: Option<Format>, data: &impl Serialize) -> anyhow::Result<bool> {
    let text = match format {
        Some(Format::Json) => serde_json::to_string_pretty(data)? + "\n",
        Some(Format::Yaml) => serde_saphyr::to_string(data)?,
        Some(Format::Wide | Format::Name) | None => return Ok(false),
    };
    terminal::print(text.as_bytes())?;
    Ok(true)
}

/// Its header, whether it is shown, and its cell for a row.
pub(super) type Column<'a, T> = (&'static str, bool, &'a dyn Fn(&T) -> TableCell);

pub(super) fn print_table<T>(columns: &[Column<'_, T>], rows: &[T], headers: bool) -> std::io::Result<()> {
    let shown = || columns.iter().filter(|(_, is_shown, _)| *is_shown);
    let header = headers.then(|| shown().map(|(header, ..)| plain(header)).collect());
    terminal::table(header.into_iter().chain(rows.iter().map(|row| shown().map(|(.., cell)| cell(row)).collect())))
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
        Outcome::Succeeded => AnsiColor::Green,
        Outcome::Running | Outcome::Upcoming => AnsiColor::Cyan,
        outcome if outcome.is_failure() => AnsiColor::Red,
        _ => AnsiColor::Yellow,
    };
    (run.outcome_text(), Some(color))
}

/// With a mark if it is inferred; see [`print_legend`].
pub(super) fn marked_outcome(run: &Run) -> TableCell {
    let (text, color) = outcome(run);
    (text + if run.source == Source::Inferred { "*" } else { "" }, color)
}

pub(super) fn print_legend<'a>(mut runs: impl Iterator<Item = &'a Run>) {
    if runs.any(|run| run.source == Source::Inferred) {
        terminal::note("* inferred from the current spec and status");
    }
}

pub(super) fn count(run: &Run) -> String {
    format!("{}{}", run.count, if run.count_is_lower_bound { "+" } else { "" })
}
