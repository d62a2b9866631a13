//! The page of one CronJob. It shows nothing of the Job template, whose variables and arguments can hold secrets.

use askama::Template;
use axum::response::Response;
use futures::future::OptionFuture;
use http::StatusCode;

use super::app::App;
use super::coordination::{Coordination, snapshot};
use super::days::DayChart;
use super::frame::Frame;
use super::html::{RunText, Tone, cronjob_path, grouped, respond, rfc3339};
use super::job::JobPanel;
use super::trend::{Durations, Figure, caption, figures, series};
use crate::client::Invocation;
use crate::model::{ObjectKey, WallTime};
use crate::query::{Controller, Explanation, Run, Subject, Summary, text};

const NEXT_RUNS: usize = 5;
const MAX_RUNS: usize = 200;

/// The run that the URL asks about.
pub(super) struct Choice {
    pub(super) at: Option<WallTime>,
    pub(super) job: Option<String>,
}

#[derive(Template)]
#[template(path = "detail.html")]
struct Detail<'a> {
    frame: Frame,
    path: String,
    invocation: &'a Invocation,
    has_token: bool,
    figures: [Figure; 4],
    coordination: Coordination,
    days: Option<DayChart>,
    durations: Durations<'a>,
    job: Option<JobPanel<'a>>,
    /// Whether the run had a Job that no longer exists.
    is_job_deleted: bool,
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

pub(super) async fn page(app: &App, group: &str, key: &ObjectKey, choice: Choice, has_token: bool) -> Response {
    let mut views = app.cache.views(&app.options);
    let snapshot = snapshot(&views, Some(&key.namespace), &app.options);
    views.retain(|view| view.covers(group, key));
    let found =
        views.iter().find_map(|view| view.find(key).map(|subject| (view.as_of(&subject), subject.among(&snapshot))));
    let zone = found.as_ref().map_or(app.options.local, |(as_of, subject)| subject.zone(*as_of));
    let frame = Frame::new(&app.options, &views, zone);
    if let Some(placeholder) = frame.placeholder() {
        return placeholder;
    }
    let Some((as_of, subject)) = found else {
        let text = format!("{key} ({group}) does not exist, or is outside this dashboard’s scope: {}.", frame.scope);
        return frame.message(StatusCode::NOT_FOUND, "CronJob not found", &text);
    };
    let evidence = app.evidence.of_cronjob(&app.options, &subject).latest().await;
    let awaits_evidence = evidence.is_none();
    let evidence = evidence.unwrap_or_default();
    let (runs, invocation) = (subject.runs(as_of, &evidence), &app.options.client.invocation);
    let named = choice.job.and_then(|name| runs.iter().find(|run| run.job.as_deref() == Some(&name)));
    let at = named.map(|run| run.scheduled_time).or(choice.at);
    let mut explanation = subject.explain(as_of, at, &evidence).with_invocation(invocation);
    if let Some(run) = named.filter(|run| explanation.run.as_ref().is_none_or(|it| it.job != run.job)) {
        // The advice is about another run of the same time.
        (explanation.run, explanation.advice) = (Some(run.clone()), Vec::new());
    }
    if std::mem::take(&mut explanation.is_about_last_problem) {
        explanation.run = explanation.last_problem.take();
    }
    match &*app.cache.links() {
        Ok(links) => {
            explanation.links =
                subject.links(links, explanation.active.as_ref().or(explanation.run.as_ref()), as_of.now)
        }
        Err(error) => explanation.notes.push(error.clone()),
    }
    let (run, past) = (explanation.run.as_ref(), explanation.cron_job.last_30_days.as_ref());
    let job = run.and_then(|run| subject.job(run.job.as_ref().or(run.blocked_by.as_ref())?));
    let read = job.map(|job| app.evidence.of_job(&app.options, &subject, job));
    let job_facts = OptionFuture::from(read.as_ref().map(|read| read.latest())).await.flatten();
    let series = series(&subject, &runs);
    let figures = figures(&runs, &series, past);
    let (runs, omitted) = runs.split_at(runs.len().min(MAX_RUNS));
    let page = Detail {
        frame,
        path: cronjob_path(group, &explanation.cron_job),
        invocation,
        has_token,
        figures,
        days: past.and_then(|past| DayChart::new(past, None)),
        coordination: Coordination::new(&subject, &snapshot, as_of),
        durations: Durations::new(&series),
        job: job.zip(job_facts.as_deref()).map(|(job, facts)| JobPanel::new(job, facts, as_of.now)),
        is_job_deleted: job.is_none() && subject.jobs.is_some() && run.is_some_and(|run| run.job.is_some()),
        summary: &explanation.cron_job,
        explanation: &explanation,
        at,
        awaits_evidence: awaits_evidence || (job.is_some() && job_facts.is_none()),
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
        _ if summary.observed => "another controller, observed".to_owned(),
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

    fn is_shown(&self, run: &Run) -> bool {
        let shown = self.explanation.run.as_ref();
        shown.is_some_and(|it| it.job == run.job && (run.scheduled_time..=run.last_time()).contains(&it.scheduled_time))
    }

    /// The output of `run`, unless one of its attempts shows the same.
    fn own_output<'r>(&self, run: &'r Run) -> Option<&'r str> {
        run.output().filter(|output| !self.has_token || self.job.as_ref().is_none_or(|job| !job.shows(output)))
    }

    fn shows_blocker(&self) -> bool {
        self.explanation.run.as_ref().is_some_and(|run| run.job.is_none())
    }

    fn logs_command(&self, job: &str) -> String {
        let Summary { namespace, name, api_version, .. } = self.summary;
        let api = if *api_version == "batch/v1" { "" } else { " --api volcano" };
        self.invocation.own(&format!("logs {name} -n {namespace}{api} --job {job}"))
    }

    /// Whether the cause of the health already says this about the newest run.
    fn repeats_cause(&self, message: &str) -> bool {
        self.at.is_none() && self.summary.message.as_ref().is_some_and(|cause| cause.contains(message))
    }
}
