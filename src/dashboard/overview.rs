//! The page of all CronJobs.

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::response::Response;
use chrono::TimeDelta;
use http::StatusCode;

use super::app::App;
use super::chart::{Chart, MINUTES};
use super::coordination::snapshot;
use super::days::DayChart;
use super::filter::{Column, Filter, HealthFilter, Sort};
use super::frame::Frame;
use super::html::{RunText, Tone, cronjob_path, grouped, respond, rfc3339};
use super::trend::{Strip, caption, series};
use crate::model::WallTime;
use crate::query::{AsOf, Evidence, PastDays, Subject, Summary, starts_per_minute};
use crate::schedule::Zone;

const PAGE_SIZE: usize = 50;

#[derive(Template)]
#[template(path = "overview.html")]
struct Overview<'a> {
    frame: Frame,
    filter: Filter,
    total: usize,
    /// The counts of the headline, which follow the same filters as `counts`.
    found: usize,
    unhealthy: usize,
    namespaces: BTreeSet<Arc<str>>,
    local: Zone,
    /// The zones to choose from, besides `local`.
    zones: BTreeSet<&'static str>,
    counts: Vec<Count>,
    chart: Chart,
    days: Option<DayChart>,
    matches: usize,
    rows: Vec<(&'a Row, Strip)>,
}

struct Row {
    group: &'static str,
    subject: Subject,
    as_of: AsOf,
    summary: Summary,
}

/// A link that filters by health.
struct Count {
    label: String,
    tone: Option<&'static str>,
    count: usize,
    link: String,
    is_current: bool,
}

pub(super) fn page(app: &App, mut filter: Filter, evidence: &Evidence) -> Response {
    let (views, local) = (app.cache.views(&app.options), app.options.local);
    let frame = Frame::new(&app.options, &views, filter.zone.unwrap_or(local));
    if let Some(placeholder) = frame.placeholder() {
        return placeholder;
    }
    let (mut all, snapshot) = (Vec::new(), snapshot(&views, None, &app.options));
    for view in &views {
        all.extend(view.subjects().map(|subject| {
            let (as_of, subject) = (view.as_of(&subject), subject.among(&snapshot));
            Row { group: view.group(), summary: subject.summary(as_of, evidence), subject, as_of }
        }));
    }
    if all.is_empty() {
        let text = format!(
            "None found in {}. New ones appear here. To look elsewhere, restart with -n NAMESPACE, -A or another -l.",
            frame.scope
        );
        return frame.message(StatusCode::OK, "No CronJobs", &text);
    }

    // The chart selects the minute and the counts select the health, so each ignores its own filter.
    let as_of = AsOf { now: frame.times.now, local };
    let mut rows: Vec<_> = {
        let is_found = filter.matcher();
        all.iter().filter(|row| is_found(&row.summary)).collect()
    };
    let has_health = |row: &Row| filter.health.is_none_or(|health| health.matches(row.summary.health));
    let charted: Vec<_> = rows.iter().filter(|row| has_health(row)).map(|row| row.subject.clone()).collect();
    let chart = Chart::new(&starts_per_minute(&charted, as_of, MINUTES), frame.times);
    rows.retain(|row| filter.minute.is_none_or(|minute| starts_in(&row.subject, minute, as_of)));
    let counts = counts(&rows, &filter);
    let (found, unhealthy) = (rows.len(), rows.iter().filter(|row| row.summary.health.is_unhealthy()).count());
    rows.retain(|row| has_health(row));
    rows.sort_by(|a, b| filter.sort.compare(&a.summary, &b.summary));
    filter.page = filter.page.min(rows.len().saturating_sub(1) / PAGE_SIZE);

    let chosen = (!filter.namespace.is_empty()).then(|| filter.namespace.as_str().into());
    let zones = all.iter().filter_map(|row| Zone::load(&row.summary.time_zone, local).ok());
    let strip = |row: &Row| Strip::new(&series(&row.subject, &row.subject.runs(row.as_of, evidence)));
    let page = Overview {
        total: all.len(),
        found,
        unhealthy,
        namespaces: all.iter().map(|row| row.summary.namespace.clone()).chain(chosen).collect(),
        local,
        zones: zones
            .chain([Zone::UTC, frame.times.zone])
            .map(Zone::name)
            .filter(|name| *name != local.name())
            .collect(),
        counts,
        chart,
        days: days(&rows, as_of.now),
        matches: rows.len(),
        rows: rows.iter().skip(filter.page * PAGE_SIZE).take(PAGE_SIZE).map(|row| (*row, strip(row))).collect(),
        frame,
        filter,
    };
    respond(StatusCode::OK, &page)
}

fn days(rows: &[&Row], now: WallTime) -> Option<DayChart> {
    let counted = Vec::from_iter(rows.iter().filter_map(|row| row.summary.last_30_days.as_ref()));
    let note = || format!("{} of {} CronJobs have a run history", grouped(counted.len()), grouped(rows.len()));
    DayChart::new(&PastDays::sum(&counted, now), (counted.len() < rows.len()).then(note))
}

fn starts_in(subject: &Subject, minute: WallTime, as_of: AsOf) -> bool {
    let before = AsOf { now: as_of.now.max(minute - TimeDelta::seconds(1)), ..as_of };
    subject.starts(before).find(|start| *start >= minute).is_some_and(|start| start < minute + TimeDelta::minutes(1))
}

fn counts(rows: &[&Row], filter: &Filter) -> Vec<Count> {
    let count = |health: Option<HealthFilter>| Count {
        label: health.map_or_else(|| "All".to_owned(), HealthFilter::label),
        tone: if let Some(HealthFilter::Is(health)) = health { Some(health.tone()) } else { None },
        count: rows.iter().filter(|row| health.is_none_or(|health| health.matches(row.summary.health))).count(),
        link: filter.link(|next| next.health = health),
        is_current: filter.health == health,
    };
    let counts = [None].into_iter().chain(HealthFilter::all().map(Some)).map(count);
    counts.filter(|count| count.count > 0 || count.is_current || count.tone.is_none()).collect()
}

impl Overview<'_> {
    fn sort_link(&self, column: &Column) -> String {
        let ascending = Sort { column: *column, descending: false };
        self.filter.link(|next| next.sort = Sort { descending: next.sort == ascending, ..ascending })
    }

    fn sort_order(&self, column: &Column) -> Option<&'static str> {
        let order = if self.filter.sort.descending { "descending" } else { "ascending" };
        (self.filter.sort.column == *column).then_some(order)
    }

    fn is_minute(&self, at: &WallTime) -> bool {
        self.filter.minute == Some(*at)
    }

    fn has_minute_begun(&self) -> bool {
        self.filter.minute.is_some_and(|minute| minute <= self.frame.times.now)
    }

    /// Selects the minute, or clears it if it is selected.
    fn minute_link(&self, at: &WallTime) -> String {
        self.filter.link(|next| next.minute = (!self.is_minute(at)).then_some(*at))
    }

    fn clear_link(&self) -> String {
        self.filter.link(|next| *next = Filter { zone: next.zone, sort: next.sort, ..Filter::default() })
    }

    fn page_link(&self, step: isize) -> Option<String> {
        let page = self.filter.page.checked_add_signed(step).filter(|page| page * PAGE_SIZE < self.matches)?;
        Some(self.filter.link(|next| next.page = page))
    }

    fn range(&self) -> String {
        let skipped = self.filter.page * PAGE_SIZE;
        format!("{}–{} of {}", grouped(skipped + 1), grouped(skipped + self.rows.len()), grouped(self.matches))
    }
}
