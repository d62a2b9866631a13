//! Formats the result of `next` as text, which is its default output.

use std::fmt::Write;

use chrono::TimeDelta;

use super::forecast::{ExcludedDays, Forecast, Start};
use crate::model::{WallTime, timestamp};
use crate::util::escape;

/// Formats all forecasts, separated by empty lines. The column IN is the time from `from` to each start.
pub(super) fn render(forecasts: &[Forecast], from: WallTime) -> String {
    forecasts.iter().map(|forecast| render_one(forecast, from)).collect::<Vec<_>>().join("\n")
}

fn render_one(forecast: &Forecast, from: WallTime) -> String {
    let mut out = String::new();
    if let Some(object) = &forecast.object {
        line(&mut out, "CronJob", &format!("{}/{} ({})", object.namespace, object.name, object.api_version));
    }
    line(&mut out, "Schedule", &format!("{} in {}", forecast.schedule, forecast.time_zone));
    line(&mut out, "Meaning", &forecast.description);
    if let Some(ExcludedDays { whole, partly }) = forecast.excluded_days {
        let partly = if partly > 0 { format!(", and parts of {partly}") } else { String::new() };
        line(&mut out, "Excluded", &format!("{whole} of the next 365 days{partly}"));
    }
    if forecast.suspended {
        line(&mut out, "Suspended", "nothing starts until spec.suspend is false");
    }
    if forecast.never {
        line(&mut out, "Starts", "none within the five years that the controllers look ahead");
    } else {
        starts(&mut out, forecast, from);
    }
    for note in &forecast.notes {
        line(&mut out, "Note", note);
    }
    out
}

fn line(out: &mut String, head: &str, text: &str) {
    out.push_str(&format!("{:<11}{}", format!("{head}:"), escape::line(text)));
    out.push('\n');
}

fn starts(out: &mut String, forecast: &Forecast, from: WallTime) {
    let zone = forecast.time_zone.to_uppercase();
    let rows: Vec<[String; 4]> = std::iter::once([zone, "UTC".to_owned(), "IN".to_owned(), String::new()])
        .chain(forecast.starts.iter().map(|start| row(start, from)))
        .collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();
    let (local, utc, wait) = (width(0), width(1), width(2));
    for [local_time, utc_time, time_until, note] in &rows {
        // Omit the UTC column if it would repeat the local time.
        let utc_time = if forecast.time_zone == "UTC" { String::new() } else { format!("  {utc_time:<utc$}") };
        let text = format!("  {local_time:<local$}{utc_time}  {time_until:<wait$}  {note}");
        // Writing to a String does not fail.
        let _ = writeln!(out, "{}", text.trim_end());
    }
}

fn row(start: &Start, from: WallTime) -> [String; 4] {
    [
        start.local.format("%a %Y-%m-%d %H:%M:%S %:z").to_string(),
        timestamp(start.utc),
        wait(start.utc - from),
        start.note.clone().unwrap_or_default(),
    ]
}

/// Formats a duration with its two largest units: `45s`, `3h20m`, `12d4h`.
fn wait(wait: TimeDelta) -> String {
    let seconds = wait.num_seconds().max(0);
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3600 % 24, seconds / 60 % 60);
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{seconds}s"),
        (0, 0, _) => format!("{minutes}m{}s", seconds % 60),
        (0, ..) => format!("{hours}h{minutes}m"),
        _ => format!("{days}d{hours}h"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_shows_its_two_largest_units() {
        for (seconds, expected) in [(45, "45s"), (61, "1m1s"), (12_000, "3h20m"), (1_051_200, "12d4h"), (-5, "0s")] {
            assert_eq!(wait(TimeDelta::seconds(seconds)), expected);
        }
    }
}
