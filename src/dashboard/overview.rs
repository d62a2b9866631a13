//! The dashboard's overview page: a table of all CronJobs with their health, which can be filtered, sorted and paged,
//! and charts of past and upcoming runs. [`page`] computes the data for `templates/overview.html`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::response::Response;
use chrono::TimeDelta;
use http::StatusCode;

use super::app::App;
use super::chart::{Chart, MINUTES};
use super::coordination::namespace_snapshot;
use super::days::DayChart;
use super::filter::{Column, Filter, HealthFilter, Sort};
use super::frame::{Banner, Frame};
use super::html::{RunText, Tone, cronjob_path, grouped, respond, rfc3339};
use super::search::RecentCause;
use super::trend::{Strip, caption, series};
use crate::model::WallTime;
use crate::query::{
    AsOf, CauseGroup, CronJobSnapshot, CronJobSummary, Evidence, PastDays, Run, group_by_cause, starts_per_minute, text,
};
use crate::schedule::Zone;

const PAGE_SIZE: usize = 50;

#[derive(Template)]
#[template(path = "overview.html")]
struct Overview<'a> {
    frame: Frame,
    filter: Filter,
    /// The number of CronJobs before any filter is applied.
    total: usize,
    /// The number of CronJobs that match all filters but that for health. The headline shows it with `unhealthy`.
    found: usize,
    /// How many of `found` are unhealthy.
    unhealthy: usize,
    namespaces: BTreeSet<Arc<str>>,
    local: Zone,
    /// The time zones that the user can choose, besides `local`.
    zones: BTreeSet<&'static str>,
    counts: Vec<HealthCount>,
    chart: Chart,
    days: Option<DayChart>,
    /// The number of CronJobs that match all filters, on all pages.
    matches: usize,
    /// The rows of the current page, each with its group and its recent runs.
    rows: Vec<(&'a Row, Option<CauseGroup>, Strip)>,
}

struct Row {
    group: &'static str,
    snapshot: CronJobSnapshot,
    as_of: AsOf,
    summary: CronJobSummary,
    recent: RecentCause,
}

/// A link that filters by one health state, with the number of CronJobs in that state.
struct HealthCount {
    label: String,
    /// The CSS class of the state. The links "All" and "Unhealthy" have none.
    tone: Option<&'static str>,
    count: usize,
    link: String,
    is_current: bool,
}

pub(super) fn page(app: &App, mut filter: Filter, evidence: &Evidence) -> Response {
    let (views, local) = (app.cache.views(&app.options), app.options.local);
    let mut frame = Frame::new(app, &views, filter.zone.unwrap_or(local));
    if let Some(placeholder) = frame.placeholder() {
        return placeholder;
    }
    let neighbours = namespace_snapshot(&views, None, &app.options);
    let mut all = Vec::new();
    for view in &views {
        all.extend(view.snapshots().map(|snapshot| {
            let (as_of, snapshot) = (view.as_of(&snapshot), snapshot.among(&neighbours));
            let summary = snapshot.summary(as_of, evidence);
            Row { group: view.group(), summary, snapshot, as_of, recent: RecentCause::default() }
        }));
    }
    if all.is_empty() {
        let text = format!(
            "None found in {}. New ones appear here. To look elsewhere, restart with -n NAMESPACE, -A or another -l.",
            frame.scope
        );
        return frame.message(StatusCode::OK, "No CronJobs", &text);
    }

    // In an outage nothing is read, whatever the namespaces, and the notice of the outage says so.
    if !frame.status.is_stale() {
        let title = "Causes may be missing.";
        for failure in &evidence.failures {
            frame.notices.push(Banner { title: title.to_owned(), text: failure.clone(), error: None });
        }
        frame.notices.extend(age_notice(app.evidence.overview_interval()));
    }
    let patterns = app.cache.patterns().clone();
    if let Some(text) = patterns.warning.filter(|_| all.iter().any(|row| row.summary.problem.is_some())) {
        frame.notices.push(Banner { title: "Masking:".to_owned(), text, error: None });
    }
    if let Some(mask) = patterns.mask {
        let problems = all.iter_mut().filter_map(|row| row.summary.problem.as_mut()).collect();
        app.evidence.add_outputs(app, mask, problems);
    }

    // The user selects a minute in the chart and a health state in the counts. Each of the two ignores its own filter,
    // so that it keeps showing the other choices.
    let as_of = AsOf { now: frame.times.now, local };
    let summaries = all.iter().map(|row| (&row.snapshot.cronjob.uid, &row.summary));
    let causes = app.recent_causes.update(summaries, |problem| app.evidence.awaits_output(problem));
    all.iter_mut().zip(causes).for_each(|(row, recent)| row.recent = recent);
    let mut rows = {
        let is_found = filter.matcher();
        Vec::from_iter(all.iter().filter(|row| is_found(&row.summary, &row.recent.text)))
    };
    let has_health = |row: &Row| filter.health.is_none_or(|health| health.matches(&row.summary));
    let charted: Vec<_> = rows.iter().filter(|row| has_health(row)).map(|row| row.snapshot.clone()).collect();
    let chart = Chart::new(&starts_per_minute(&charted, as_of, MINUTES), frame.times);
    rows.retain(|row| filter.minute.is_none_or(|minute| starts_in(&row.snapshot, minute, as_of)));
    let counts = counts(&rows, &filter);
    let (found, unhealthy) = (rows.len(), rows.iter().filter(|row| row.summary.health.is_unhealthy()).count());
    rows.retain(|row| has_health(row));
    rows.sort_by(|a, b| filter.sort.compare(&a.summary, &b.summary));
    let mut listed = group_by_cause(rows.clone(), |row| row.summary.problem.as_ref());
    if filter.sort.column != Column::Health {
        listed.sort_by(|(a, _), (b, _)| filter.sort.compare(&a.summary, &b.summary));
    }
    filter.page = filter.page.min(rows.len().saturating_sub(1) / PAGE_SIZE);

    let selected_namespace = (!filter.namespace.is_empty()).then(|| filter.namespace.as_str().into());
    let zones = all.iter().filter_map(|row| Zone::load(&row.summary.time_zone, local).ok());
    let strip = |row: &Row| Strip::new(&series(&row.snapshot, &row.snapshot.runs(row.as_of, evidence)));
    let page = Overview {
        total: all.len(),
        found,
        unhealthy,
        namespaces: all.iter().map(|row| row.summary.namespace.clone()).chain(selected_namespace).collect(),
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
        rows: listed
            .into_iter()
            .skip(filter.page * PAGE_SIZE)
            .take(PAGE_SIZE)
            .map(|(row, group)| (row, group, strip(row)))
            .collect(),
        frame,
        filter,
    };
    respond(StatusCode::OK, &page)
}

/// Says how old the causes can be, if Pods and events are read less than once a minute.
fn age_notice(interval: Duration) -> Option<Banner> {
    if interval <= Duration::from_secs(60) {
        return None;
    }
    let age = text::duration(interval.as_secs().try_into().unwrap_or(i64::MAX));
    Some(Banner {
        title: format!("Pods and events are read every {age},"),
        text: "because many runs need them. A CronJob's own page is more recent. Use -n to choose fewer namespaces."
            .to_owned(),
        error: None,
    })
}

/// The chart of the past 30 days, summed over those `rows` that have a run history.
fn days(rows: &[&Row], now: WallTime) -> Option<DayChart> {
    let counted = Vec::from_iter(rows.iter().filter_map(|row| row.summary.last_30_days.as_ref()));
    let note = || format!("{} of {} CronJobs have a run history", grouped(counted.len()), grouped(rows.len()));
    DayChart::new(&PastDays::sum(&counted, now), (counted.len() < rows.len()).then(note))
}

/// Whether the CronJob has a future start within the minute that begins at `minute`.
fn starts_in(snapshot: &CronJobSnapshot, minute: WallTime, as_of: AsOf) -> bool {
    let before = AsOf { now: as_of.now.max(minute - TimeDelta::seconds(1)), ..as_of };
    snapshot.starts(before).find(|start| *start >= minute).is_some_and(|start| start < minute + TimeDelta::minutes(1))
}

/// The health filter links. A state without CronJobs is left out unless it is selected.
fn counts(rows: &[&Row], filter: &Filter) -> Vec<HealthCount> {
    let count = |health: Option<HealthFilter>| HealthCount {
        label: health.map_or_else(|| "All".to_owned(), HealthFilter::label),
        tone: if let Some(HealthFilter::Is(health)) = health { Some(health.tone()) } else { None },
        count: rows.iter().filter(|row| health.is_none_or(|health| health.matches(&row.summary))).count(),
        link: filter.link(|next| next.health = health),
        is_current: filter.health == health,
    };
    let counts = [None].into_iter().chain(HealthFilter::all().map(Some)).map(count);
    counts.filter(|count| count.count > 0 || count.is_current || count.tone.is_none()).collect()
}

impl Overview<'_> {
    /// The URL that sorts by `column`, in descending order if the table is in its ascending order already.
    fn sort_link(&self, column: &Column) -> String {
        let ascending = Sort { column: *column, descending: false };
        self.filter.link(|next| next.sort = Sort { descending: next.sort == ascending, ..ascending })
    }

    /// The value of `aria-sort` for the header of `column`.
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

    /// The URL that filters by the minute `at`, or that clears this filter if the minute is selected already.
    fn minute_link(&self, at: &WallTime) -> String {
        self.filter.link(|next| next.minute = (!self.is_minute(at)).then_some(*at))
    }

    fn run_link(&self, path: &str, run: &Run) -> String {
        self.filter.append_to(format!("{path}{}", run.link()))
    }

    fn clear_link(&self) -> String {
        self.filter.link(|next| *next = Filter { sort: next.sort, ..next.cleared() })
    }

    fn page_link(&self, offset: isize) -> Option<String> {
        let page = self.filter.page.checked_add_signed(offset).filter(|page| page * PAGE_SIZE < self.matches)?;
        Some(self.filter.link(|next| next.page = page))
    }

    fn range(&self) -> String {
        let skipped = self.filter.page * PAGE_SIZE;
        format!("{}–{} of {}", grouped(skipped + 1), grouped(skipped + self.rows.len()), grouped(self.matches))
    }
}
