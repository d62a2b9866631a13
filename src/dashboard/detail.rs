//! The dashboard's page of one CronJob: its health, an explanation of one run with that run's Job, and its past and
//! next runs. [`page`] computes the data for `templates/detail.html`.
//!
//! The page shows nothing of the Job template, whose environment variables and arguments can hold secrets.

use std::sync::Arc;

use askama::Template;
use axum::response::Response;
use chrono::NaiveDate;
use futures::future::OptionFuture;
use http::StatusCode;

use super::app::App;
use super::coordination::{Coordination, namespace_snapshot};
use super::days::DayChart;
use super::filter::{Filter, invalid, parse_time};
use super::frame::Frame;
use super::grid::Grid;
use super::html::{RunText, Tone, cronjob_path, grouped, respond, rfc3339};
use super::job::JobPanel;
use super::trend::{Durations, Figure, caption, figures, series};
use crate::model::{ObjectKey, WallTime};
use crate::query::{CronJobSnapshot, CronJobSummary, CurrentPause, Explanation, Run, RunBy, text};

const NEXT_RUNS: usize = 5;
const MAX_RUNS: usize = 200;
const MAX_LISTED_TIMES: usize = 31;

/// What the URL selects.
pub(super) struct RunSelection {
    /// The parameter `at`, or `time`.
    at: Option<WallTime>,
    /// Whether it was `time`, which selects the newest run for that time. `at` selects the scheduled one.
    is_newest_of_time: bool,
    job: Option<String>,
    /// The day of the grid whose times are listed.
    day: Option<NaiveDate>,
}

impl RunSelection {
    /// `parameter` returns the value of a parameter of the URL. The error is a message for the user.
    pub(super) fn parse(parameter: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        let time = |name: &str| parameter(name).map(|value| parse_time(name, &value)).transpose();
        let date = |value: String| value.parse().map_err(|_| invalid("day", &value, "a date such as 2026-03-01"));
        let (at, newest_of) = (time("at")?, time("time")?);
        let day = parameter("day").map(date).transpose()?;
        Ok(Self { at: newest_of.or(at), is_newest_of_time: newest_of.is_some(), job: parameter("job"), day })
    }
}

#[derive(Template)]
#[template(path = "detail.html")]
struct Detail<'a> {
    frame: Frame,
    path: String,
    /// The filter of the overview that the user came from.
    filter: Filter,
    /// The statistics at the top of the page.
    figures: [Figure; 4],
    coordination: Coordination,
    grid: Option<Grid>,
    days: Option<DayChart>,
    durations: Durations<'a>,
    job: Option<JobPanel<'a>>,
    /// Whether the run had a Job that no longer exists.
    is_job_deleted: bool,
    summary: &'a CronJobSummary,
    explanation: &'a Explanation,
    /// The scheduled time that the URL selects.
    at: Option<WallTime>,
    /// The Job that the URL selects, if no run has it.
    unknown_job: Option<&'a str>,
    /// Whether Pods and Events are still being read.
    awaits_evidence: bool,
    runs: &'a [Run],
    omitted_runs: usize,
    next: Vec<WallTime>,
    /// The oldest outstanding times.
    outstanding_times: Vec<WallTime>,
    /// The labels and values of the "Details" card.
    facts: Vec<(&'static str, String)>,
}

pub(super) async fn page(
    app: &Arc<App>,
    group: &str,
    key: &ObjectKey,
    selection: RunSelection,
    filter: Filter,
) -> Response {
    let mut views = app.cache.views(&app.options);
    let neighbours = namespace_snapshot(&views, Some(&key.namespace), &app.options);
    views.retain(|view| view.covers(group, key));
    let found = views
        .iter()
        .find_map(|view| view.find(key).map(|snapshot| (view.as_of(&snapshot), snapshot.among(&neighbours))));
    let zone = found.as_ref().map_or(app.options.local, |(as_of, snapshot)| snapshot.zone(*as_of));
    let frame = Frame { home: filter.append_to("/"), ..Frame::new(app, &views, zone) };
    if let Some(placeholder) = frame.placeholder() {
        return placeholder;
    }
    let Some((as_of, snapshot)) = found else {
        let text = format!("{key} ({group}) does not exist, or is outside this dashboard’s scope: {}.", frame.scope);
        return frame.message(StatusCode::NOT_FOUND, "CronJob not found", &text);
    };
    let evidence = app.evidence.of_cronjob(app, &snapshot).latest().await;
    let awaits_evidence = evidence.is_none();
    let evidence = evidence.unwrap_or_default();
    let (runs, invocation) = (snapshot.runs(as_of, &evidence), &app.options.client.invocation);
    let selected_job = selection.job.as_deref();
    let selected_run = selected_job.and_then(|name| runs.iter().find(|run| run.job_name.as_deref() == Some(name)));
    let unknown_job = selected_job.filter(|_| selected_run.is_none());
    let at = selected_run.map(|run| run.scheduled_time).or(selection.at);
    // The link to a scheduled run has only its time, which later backfills share.
    let selects_scheduled_run = selected_job.is_none() || selected_run.is_some_and(|run| run.request.is_none());
    let explanation = match at {
        Some(at) if selects_scheduled_run && !selection.is_newest_of_time => {
            snapshot.explain_scheduled(as_of, at, &evidence)
        }
        _ => snapshot.explain(as_of, at, &evidence),
    };
    let mut explanation = explanation.with_invocation(invocation);
    if let Some(run) =
        selected_run.filter(|run| explanation.run.as_ref().is_none_or(|explained| explained.job_name != run.job_name))
    {
        // `explain` chose another run with the same scheduled time, so its advice does not apply to the selected one.
        (explanation.run, explanation.advice) = (Some(run.clone()), Vec::new());
    }
    // If the advice is about an earlier problem, the page shows that run instead of the newest one.
    if std::mem::take(&mut explanation.is_about_last_problem) {
        explanation.run = explanation.last_problem.take();
    }
    match &*app.cache.links() {
        Ok(links) => {
            explanation.links =
                snapshot.links(links, explanation.active.as_ref().or(explanation.run.as_ref()), as_of.now)
        }
        Err(error) => explanation.notes.push(error.clone()),
    }
    let (run, past) = (explanation.run.as_ref(), explanation.cron_job.last_30_days.as_ref());
    let job = run.and_then(|run| snapshot.job(run.job_name.as_ref().or(run.blocked_by.as_ref())?));
    let read = job.map(|job| app.evidence.of_job(app, &snapshot, job));
    let job_evidence = OptionFuture::from(read.as_ref().map(|read| read.latest())).await.flatten();
    let series = series(&snapshot, &runs);
    let figures = figures(&runs, &series, past);
    let (runs, omitted) = runs.split_at(runs.len().min(MAX_RUNS));
    let outstanding = explanation.cron_job.outstanding.iter().flat_map(|outstanding| outstanding.0.times());
    let page = Detail {
        frame,
        path: cronjob_path(group, &explanation.cron_job),
        filter,
        figures,
        grid: Grid::new(&snapshot, as_of, selection.day),
        days: past.filter(|_| !snapshot.tracks_every_time()).and_then(|past| DayChart::new(past, None)),
        coordination: Coordination::new(&snapshot, &neighbours, as_of),
        durations: Durations::new(&series),
        job: job.zip(job_evidence.as_deref()).map(|(job, evidence)| JobPanel::new(job, evidence, as_of.now)),
        is_job_deleted: job.is_none() && snapshot.jobs.is_some() && run.is_some_and(|run| run.job_name.is_some()),
        summary: &explanation.cron_job,
        explanation: &explanation,
        at,
        unknown_job,
        awaits_evidence: awaits_evidence || (job.is_some() && job_evidence.is_none()),
        runs,
        omitted_runs: omitted.len(),
        next: snapshot.starts(as_of).take(NEXT_RUNS).collect(),
        outstanding_times: outstanding.take(MAX_LISTED_TIMES).collect(),
        facts: facts(&snapshot, &explanation.cron_job, as_of.now),
    };
    respond(StatusCode::OK, &page)
}

fn facts(snapshot: &CronJobSnapshot, summary: &CronJobSummary, now: WallTime) -> Vec<(&'static str, String)> {
    let spec = &snapshot.cronjob.spec;
    let controller = match summary.controller {
        _ if summary.observed => "another controller, observed".to_owned(),
        RunBy::Other => "another controller".to_owned(),
        controller => controller.to_string(),
    };
    let mut facts = vec![
        ("Active Jobs", grouped(summary.active)),
        ("Concurrency", format!("{:?}", spec.policy)),
        ("Starting deadline", spec.starting_deadline_s.map_or_else(|| "none".to_owned(), text::duration)),
    ];
    if let Some(CurrentPause { origin, .. }) = &summary.pause {
        facts.extend(origin.since.map(|since| ("Paused", text::relative(since, now))));
        facts.extend(origin.by.as_ref().map(|by| ("Paused by", by.to_string())));
    }
    facts.extend(snapshot.cronjob.calendar().map(|key| ("Calendar", key.name.to_string())));
    facts.extend([("Controller", controller), ("API", summary.api_version.to_owned())]);
    facts
}

impl Detail<'_> {
    /// The URL of the overview of this CronJob's namespace.
    fn namespace_link(&self) -> String {
        let namespace = self.summary.namespace.to_string();
        Filter { namespace, ..self.filter.cleared() }.append_to("/")
    }

    /// The width of a run's bar, relative to the longest run.
    fn width(&self, run: &Run) -> String {
        let longest = self.runs.iter().filter_map(|run| run.duration_seconds).fold(1, u32::max);
        let share = f64::from(run.duration_seconds.unwrap_or_default()) / f64::from(longest);
        format!("{:.1}%", (100.0 * share).max(2.0))
    }

    /// Whether `run` is the run that the page explains, or a range of skipped runs that includes it.
    fn is_shown(&self, run: &Run) -> bool {
        let shown = self.explanation.run.as_ref();
        shown.is_some_and(|shown| {
            shown.job_name == run.job_name && (run.scheduled_time..=run.last_time()).contains(&shown.scheduled_time)
        })
    }

    /// The last container output of `run`, unless the Job's panel shows the same text for one of its Pods.
    fn own_output<'r>(&self, run: &'r Run) -> Option<&'r str> {
        run.output().filter(|output| self.job.as_ref().is_none_or(|job| !job.shows(output)))
    }

    /// Whether the explained run has no Job, so that the Job's panel shows the Job that blocks it.
    fn shows_blocker(&self) -> bool {
        self.explanation.run.as_ref().is_some_and(|run| run.job_name.is_none())
    }

    /// Whether the page explains the newest run, and the CronJob's health message already contains `message`.
    fn repeats_cause(&self, message: &str) -> bool {
        self.at.is_none() && self.summary.message.as_ref().is_some_and(|cause| cause.contains(message))
    }
}
