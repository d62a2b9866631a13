//! The page of one CronJob. It shows nothing of the Job template, whose variables and arguments can hold secrets.

use askama::Template;
use axum::response::Response;
use http::StatusCode;

use super::app::App;
use super::frame::Frame;
use super::html::{RunText, Tone, grouped, respond, rfc3339};
use crate::model::{ObjectKey, WallTime};
use crate::query::{Controller, Explanation, Run, Subject, Summary, text};

const NEXT_RUNS: usize = 5;
const MAX_RUNS: usize = 200;

#[derive(Template)]
#[template(path = "detail.html")]
struct Detail<'a> {
    frame: Frame,
    summary: &'a Summary,
    explanation: &'a Explanation,
    /// The time that the URL asks about.
    at: Option<WallTime>,
    awaits_evidence: bool,
    runs: &'a [Run],
    omitted_runs: usize,
    next: Vec<WallTime>,
    facts: Vec<(&'static str, String)>,
}

pub(super) async fn page(app: &App, group: &str, key: &ObjectKey, at: Option<WallTime>) -> Response {
    let mut views = app.cache.views(&app.options);
    views.retain(|view| view.group() == group && view.namespace().is_none_or(|name| *name == *key.namespace));
    let found = views.iter().find_map(|view| view.find(key).map(|subject| (view.as_of(&subject), subject)));
    let zone = found.as_ref().map_or(app.options.local, |(as_of, subject)| subject.zone(*as_of));
    let frame = Frame::new(&app.options, &views, zone);
    if let Some(placeholder) = frame.placeholder() {
        return placeholder;
    }
    let Some((as_of, subject)) = found else {
        let text = format!("{key} ({group}) does not exist, or is outside this dashboard’s scope: {}.", frame.scope);
        return frame.message(StatusCode::NOT_FOUND, "CronJob not found", &text);
    };
    let evidence = app.evidence.get(&app.options, &subject).await;
    let awaits_evidence = evidence.is_none();
    let evidence = evidence.unwrap_or_default();
    let explanation = subject.explain(as_of, at, &evidence).with_invocation(&app.options.client.invocation);
    let runs = subject.runs(as_of, &evidence);
    let (runs, omitted) = runs.split_at(runs.len().min(MAX_RUNS));
    let page = Detail {
        frame,
        summary: &explanation.cron_job,
        explanation: &explanation,
        at,
        awaits_evidence,
        runs,
        omitted_runs: omitted.len(),
        next: subject.starts(as_of).take(NEXT_RUNS).collect(),
        facts: facts(&subject, &explanation.cron_job),
    };
    respond(StatusCode::OK, &page)
}

fn facts(subject: &Subject, summary: &Summary) -> Vec<(&'static str, String)> {
    let spec = &subject.cronjob.spec;
    let controller = match summary.controller {
        Controller::Other => "another controller".to_owned(),
        controller => controller.to_string(),
    };
    let mut facts = vec![
        ("Active Jobs", grouped(summary.active)),
        ("Concurrency", format!("{:?}", spec.policy)),
        ("Starting deadline", spec.starting_deadline_s.map_or_else(|| "none".to_owned(), text::duration)),
    ];
    facts.extend(subject.cronjob.calendar().map(|key| ("Calendar", key.name.to_string())));
    facts.extend([("Controller", controller), ("API", summary.api_version.to_owned())]);
    facts
}

impl Detail<'_> {
    /// The width of a run's bar, relative to the longest run.
    fn width(&self, run: &Run) -> String {
        let longest = self.runs.iter().filter_map(|run| run.duration_seconds).fold(1, u32::max);
        let share = f64::from(run.duration_seconds.unwrap_or_default()) / f64::from(longest);
        format!("{:.1}%", (100.0 * share).max(2.0))
    }

    fn is_selected(&self, run: &Run) -> bool {
        self.at == Some(run.scheduled_time)
    }

    /// Whether the cause of the health already says this about the newest run.
    fn repeats_cause(&self, message: &str) -> bool {
        self.at.is_none() && self.summary.message.as_ref().is_some_and(|cause| cause.contains(message))
    }
}
