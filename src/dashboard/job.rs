//! The attempts, events and logs of the Job that a CronJob's page shows.

use std::sync::Arc;

use super::evidence::JobFacts;
use crate::model::{Diagnosis, JobObject, WallTime};
use crate::query::logs::{Containers, Log};
use crate::query::{Attempt, Event, PodStage, text};

const MOST_ATTEMPTS: usize = 20;
const MOST_EVENTS: usize = 30;
const MOST_LOGS: usize = 100;

pub(super) struct JobPanel<'a> {
    job: &'a JobObject,
    now: WallTime,
    pub(super) name: Arc<str>,
    /// The newest ones, oldest first.
    pub(super) attempts: &'a [Arc<Attempt>],
    pub(super) omitted_attempts: usize,
    /// Newest first.
    pub(super) events: Vec<Arc<Event>>,
    pub(super) logs: Vec<Log>,
    /// The one that is open at first.
    pub(super) default_log: Option<Log>,
    /// What could not be read.
    pub(super) failures: &'a [String],
}

impl<'a> JobPanel<'a> {
    pub(super) fn new(job: &'a JobObject, JobFacts { evidence, pods }: &'a JobFacts, now: WallTime) -> Self {
        let (attempts, mut logs) = (evidence.attempts(job), pods.logs(&Containers::All));
        let (omitted, attempts) = attempts.split_at(attempts.len().saturating_sub(MOST_ATTEMPTS));
        logs.drain(..logs.len().saturating_sub(MOST_LOGS));
        let default_log = pods.default_log(job);
        logs.splice(..0, default_log.clone().filter(|log| !logs.contains(log)));
        Self {
            job,
            now,
            name: job.key.name.clone(),
            attempts,
            omitted_attempts: omitted.len(),
            events: evidence.events_of(job),
            logs,
            default_log,
            failures: &evidence.failures,
        }
    }

    /// The newest Warnings, or the newest other events.
    pub(super) fn newest_events(&self, are_warnings: bool) -> Vec<&Event> {
        self.events.iter().map(|event| &**event).filter(|it| it.is_warning == are_warnings).take(MOST_EVENTS).collect()
    }

    pub(super) fn shows(&self, output: &str) -> bool {
        self.attempts.iter().filter_map(|it| self.cause(it)?.termination_message).any(|own| *own == *output)
    }

    pub(super) fn cause(&self, attempt: &Attempt) -> Option<Diagnosis> {
        attempt.obstacle(self.job, &self.events, self.now).or_else(|| attempt.failure(&self.events))
    }

    /// The label and the tone.
    pub(super) fn badge(&self, attempt: &Attempt) -> (&'static str, &'static str) {
        match (attempt.stage, self.cause(attempt)) {
            _ if attempt.has_succeeded() => ("Succeeded", "good"),
            (PodStage::Succeeded | PodStage::Failed, _) => ("Failed", "bad"),
            _ if attempt.is_deleting() => ("Stopping", "idle"),
            (_, Some(cause)) if cause.kind.is_obstacle() => ("Stuck", "warn"),
            (_, Some(_)) => ("Retrying", "warn"),
            (PodStage::Started, None) => ("Running", "busy"),
            (PodStage::Starting, None) => ("Starting", "idle"),
            (PodStage::Queued, None) => ("Queued", "idle"),
        }
    }

    pub(super) fn duration(&self, attempt: &Attempt) -> Option<String> {
        Some(text::duration((attempt.ended? - attempt.started?).num_seconds()))
    }

    pub(super) fn is_default(&self, log: &Log) -> bool {
        self.default_log.as_ref() == Some(log)
    }

    pub(super) fn label(&self, log: &Log) -> String {
        let restart = if log.restart > 0 { format!(" · restart {}", log.restart) } else { String::new() };
        format!("{} · {}{restart}", log.container, log.pod)
    }
}
