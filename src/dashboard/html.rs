//! Escaping and formatting for the templates.

use std::fmt;

use askama::Template;
use axum::response::{Html, IntoResponse, Response};
use chrono::{NaiveDateTime, SecondsFormat, TimeDelta};
use http::StatusCode;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::escape;
use crate::model::WallTime;
use crate::query::{Health, Outcome, Run, Source, Summary, text};
use crate::schedule::Zone;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Escapes HTML, and makes control and bidirectional characters visible. `askama.toml` applies it to every value.
#[derive(Clone, Copy)]
pub(super) struct Escaper;

impl askama::filters::Escaper for Escaper {
    fn write_escaped_str<W: fmt::Write>(&self, dest: W, text: &str) -> fmt::Result {
        askama::filters::Html.write_escaped_str(dest, &escape::lines(text))
    }
}

pub(super) fn respond(status: StatusCode, page: &impl Template) -> Response {
    match page.render() {
        Ok(body) => (status, Html(body)).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("Cannot render the page: {error}\n")).into_response(),
    }
}

/// Presentation of a value that is shown as a badge.
pub(super) trait Tone {
    /// The CSS class that gives it a color and a shape.
    fn tone(&self) -> &'static str;
}

impl Tone for Health {
    fn tone(&self) -> &'static str {
        match self {
            Self::Invalid | Self::Behind | Self::Overdue | Self::Failing => "bad",
            Self::Blocked | Self::Missed => "warn",
            Self::Suspended | Self::Paused | Self::Unknown => "idle",
            Self::Waiting => "busy",
            Self::Healthy => "good",
        }
    }
}

impl Tone for Outcome {
    fn tone(&self) -> &'static str {
        match self {
            Self::Failed | Self::TimedOut => "bad",
            Self::Waiting | Self::Replaced | Self::Skipped => "warn",
            Self::Upcoming | Self::Unknown => "idle",
            Self::Running => "busy",
            Self::Succeeded => "good",
        }
    }
}

pub(super) trait RunText {
    fn is_inferred(&self) -> bool;
    /// The query that selects it on its CronJob's page.
    fn link(&self) -> String;
    fn duration(&self) -> Option<String>;
    fn delay(&self) -> Option<String>;
}

impl RunText for Run {
    fn link(&self) -> String {
        // A requested run can share its time with a scheduled one.
        let job = self
            .job
            .as_ref()
            .filter(|_| self.request.is_some())
            .map(|job| format!("&job={}", utf8_percent_encode(job, RESERVED)));
        format!("?at={}{}", rfc3339(&self.scheduled_time), job.unwrap_or_default())
    }

    fn is_inferred(&self) -> bool {
        self.source == Source::Inferred
    }

    fn duration(&self) -> Option<String> {
        self.duration_seconds.map(|seconds| text::duration(seconds.into()))
    }

    fn delay(&self) -> Option<String> {
        self.delay_seconds.map(|seconds| text::duration(seconds.into()))
    }
}

/// Formats the times of one page.
#[derive(Clone, Copy)]
pub(super) struct Times {
    pub(super) now: WallTime,
    pub(super) zone: Zone,
}

impl Times {
    pub(super) fn absolute(&self, at: &WallTime) -> String {
        text::time(*at, self.zone)
    }

    /// In whole minutes from one minute on, so that the page does not tick everywhere.
    pub(super) fn relative(&self, at: &WallTime) -> String {
        let minutes = (*at - self.now).num_minutes();
        text::relative(if minutes == 0 { *at } else { self.now + TimeDelta::minutes(minutes) }, self.now)
    }

    /// Without the zone, and with the year only if that is not obvious.
    pub(super) fn short(&self, at: &WallTime) -> String {
        let is_near = (*at - self.now).num_days().abs() < 180;
        self.civil(at).format(if is_near { "%a %-d %b %H:%M" } else { "%-d %b %Y %H:%M" }).to_string()
    }

    pub(super) fn civil(&self, at: &WallTime) -> NaiveDateTime {
        at.checked_add_signed(TimeDelta::seconds(self.zone.offset_s(*at).into())).unwrap_or(*at).naive_utc()
    }
}

pub(super) fn cronjob_path(group: &str, summary: &Summary) -> String {
    path_of(group, &summary.namespace, &summary.name)
}

pub(super) fn path_of(group: &str, namespace: &str, name: &str) -> String {
    let [namespace, name] = [namespace, name].map(|it| utf8_percent_encode(it, RESERVED));
    format!("/cronjobs/{group}/{namespace}/{name}")
}

pub(super) fn rfc3339(at: &WallTime) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}

/// `number` with thousands separators.
pub(super) fn grouped(number: impl fmt::Display) -> String {
    let mut digits = number.to_string();
    for index in (1..digits.len().saturating_sub(2)).rev().step_by(3) {
        digits.insert(index, ',');
    }
    digits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_as_short_as_they_can_be() {
        let times = Times { now: "2026-03-01T10:00:00Z".parse().unwrap(), zone: Zone::fixed(3600) };
        let after = |seconds| times.now + TimeDelta::seconds(seconds);
        assert_eq!([-150, 59, 3725].map(|it| times.relative(&after(it))), ["2m ago", "in 59s", "in 1h2m"]);
        assert_eq!([0, 365 * 86_400].map(|it| times.short(&after(it))), ["Sun 1 Mar 11:00", "1 Mar 2027 11:00"]);
    }

    #[test]
    fn digits_are_grouped_in_threes() {
        assert_eq!([0, 999, 1000, 200_000, 1_234_567].map(grouped), ["0", "999", "1,000", "200,000", "1,234,567"]);
    }
}
