//! The data for `templates/job.html` and `templates/events.html`: the Pods, Events and container logs of the Job that a
//! CronJob's page shows. Each Pod of the Job is one *attempt*.

use std::sync::Arc;

use super::evidence::JobEvidence;
use crate::model::{Diagnosis, JobObject, WallTime};
use crate::query::logs::{ContainerLog, Containers};
use crate::query::{PodAttempt, PodStage, StoredEvent, text};

const MAX_ATTEMPTS: usize = 20;
const MAX_EVENTS: usize = 30;
const MAX_LOGS: usize = 100;

pub(super) struct JobPanel<'a> {
    job: &'a JobObject,
    now: WallTime,
    pub(super) name: Arc<str>,
    /// The newest attempts, oldest first.
    pub(super) attempts: &'a [Arc<PodAttempt>],
    pub(super) omitted_attempts: usize,
    /// The Events about the Job and its Pods, newest first.
    pub(super) events: Vec<Arc<StoredEvent>>,
    /// The container logs that the user can choose from.
    pub(super) logs: Vec<ContainerLog>,
    /// The log that is selected when the page opens.
    pub(super) default_log: Option<ContainerLog>,
    /// Whether the Pods could be read, so that an empty list means that there are none.
    pub(super) knows_pods: bool,
    /// Messages about the objects that could not be read.
    pub(super) failures: &'a [String],
}

impl<'a> JobPanel<'a> {
    pub(super) fn new(job: &'a JobObject, JobEvidence { evidence, pods }: &'a JobEvidence, now: WallTime) -> Self {
        let attempts = evidence.attempts(job);
        let mut logs = pods.as_ref().map(|pods| pods.logs(&Containers::All)).unwrap_or_default();
        let (omitted, attempts) = attempts.split_at(attempts.len().saturating_sub(MAX_ATTEMPTS));
        logs.drain(..logs.len().saturating_sub(MAX_LOGS));
        let default_log = pods.as_ref().and_then(|pods| pods.default_log(job));
        // The default log stays in the list even if it is older than the newest `MAX_LOGS`.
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
            knows_pods: pods.is_some(),
            failures: &evidence.failures,
        }
    }

    /// The newest Events of type Warning, or the newest of the other types.
    pub(super) fn newest_events(&self, are_warnings: bool) -> Vec<&StoredEvent> {
        self.events
            .iter()
            .map(|event| &**event)
            .filter(|event| event.is_warning == are_warnings)
            .take(MAX_EVENTS)
            .collect()
    }

    /// Whether `output` is the termination message of one of the listed attempts.
    pub(super) fn shows(&self, output: &str) -> bool {
        self.attempts
            .iter()
            .filter_map(|attempt| self.cause(attempt)?.termination_message)
            .any(|message| *message == *output)
    }

    /// What keeps the Pod from starting or ending, or else why it failed.
    pub(super) fn cause(&self, attempt: &PodAttempt) -> Option<Diagnosis> {
        attempt.obstacle(self.job, &self.events, self.now).or_else(|| attempt.failure(&self.events))
    }

    /// The text and the CSS class of the attempt's badge.
    pub(super) fn badge(&self, attempt: &PodAttempt) -> (&'static str, &'static str) {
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

    pub(super) fn duration(&self, attempt: &PodAttempt) -> Option<String> {
        Some(text::duration((attempt.ended? - attempt.started?).num_seconds()))
    }

    pub(super) fn is_default(&self, log: &ContainerLog) -> bool {
        self.default_log.as_ref() == Some(log)
    }

    pub(super) fn label(&self, log: &ContainerLog) -> String {
        let restart = if log.restart > 0 { format!(" · restart {}", log.restart) } else { String::new() };
        format!("{} · {}{restart}", log.container, log.pod)
    }
}
