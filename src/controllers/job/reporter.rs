//! The events, metrics and log lines of the Job controller.

use std::time::Duration;

use crate::controllers::Deps;
use crate::controllers::object_recorder::ObjectRecorder;
use crate::jobs::names::{API_VERSION, KIND};
use crate::jobs::{Outcome, Reaction, Tally, Tracking};
use crate::model::{BatchJob, EventContent, EventType, ObjectKey, Pod, PodFailureAction, Uid};
use crate::telemetry::JobMetrics;

/// `source.component` of the events, the same as upstream's.
const COMPONENT: &str = "job-controller";

/// Emits the events and metrics of the Job controller. It is cheap to clone.
#[derive(Clone)]
pub(super) struct Reporter {
    controller: &'static str,
    recorder: ObjectRecorder,
    metrics: JobMetrics,
}

impl Reporter {
    pub(super) fn new(controller: &'static str, deps: &Deps) -> Self {
        let recorder = ObjectRecorder::new(controller, COMPONENT, (API_VERSION, KIND), deps);
        Self { controller, recorder, metrics: deps.metrics.jobs.clone() }
    }

    /// Emits `events` on the Job.
    pub(super) fn report_events(&self, job: &BatchJob, events: Vec<EventContent>) {
        for event in events {
            self.recorder.record(&job.key, job.uid.clone(), job.resource_version.clone(), event);
        }
    }

    /// Emits `event` on the Job of `pod`, which may be gone.
    pub(super) fn report_to_owner(&self, pod: &Pod, event: EventContent) {
        if let Some(job) = &pod.controller {
            self.recorder.record(
                &ObjectKey::new(pod.key.namespace.clone(), &*job.name),
                job.uid.clone(),
                "".into(),
                event,
            );
        }
    }

    /// Emits a Warning if a Job sets `fields` that have no effect here.
    pub(super) fn report_unsupported(&self, job: &BatchJob, fields: &[String]) {
        if fields.is_empty() {
            return;
        }
        let message = format!("Ignoring fields that this Job controller does not implement: {}", fields.join(", "));
        let (event_type, reason) = (EventType::Warning, "UnsupportedField");
        self.report_events(job, vec![EventContent { event_type, reason, message, due_minutes: None }]);
    }

    /// Emits a Warning on a Job that cannot be decoded.
    pub(super) fn report_unreadable(&self, key: &ObjectKey, uid: Uid, error: String) {
        self.recorder.record_unreadable(key, uid, error);
    }

    /// Logs a failed reconcile, which will be retried.
    pub(super) fn report_failed(&self, about: &dyn std::fmt::Display, error: &dyn std::fmt::Display) {
        tracing::warn!(controller = self.controller, %about, %error, "reconcile failed");
    }

    pub(super) fn recount_held_pods(&self, before: usize, now: usize) {
        self.metrics.recount_held_pods(before, now);
    }

    /// Updates the metrics for a watch event: Pods with the tracking finalizer, and Jobs of other controllers.
    pub(super) fn count(&self, reaction: &Reaction) {
        match reaction.tracking {
            Some(Tracking::Add) => self.metrics.tracking(true),
            Some(Tracking::Delete) => self.metrics.tracking(false),
            None => {}
        }
        if let Some(manager) = &reaction.external {
            let named = if manager.is_empty() { crate::jobs::names::MANAGED_BY_BUILT_IN } else { manager };
            self.metrics.external(named);
        }
    }

    /// Logs the error of a reconcile, and records its results and its duration in the metrics.
    pub(super) fn report(&self, job: &BatchJob, outcome: &Outcome, took: Duration) {
        if let Some(error) = &outcome.error {
            self.report_failed(&job.key, error);
        }
        let mode = if job.indexed() { "Indexed" } else { "NonIndexed" };
        let Tally { action, finished, .. } = &outcome.tally;
        let Some(action) = action else { return };
        self.metrics.synced(mode, outcome.error.is_none(), action.as_str(), took);
        if let Some((complete, reason)) = finished {
            self.metrics.finished(mode, *complete, reason);
        }
        self.count_pods(job, mode, &outcome.tally);
    }

    fn count_pods(&self, job: &BatchJob, mode: &'static str, tally: &Tally) {
        self.metrics.pods_finished(mode, non_negative(tally.pods_succeeded), non_negative(tally.pods_failed));
        let limit = if job.spec.backoff_limit_per_index.is_some() { "perIndex" } else { "global" };
        self.metrics.finished_indexes(limit, non_negative(tally.indexes_succeeded), non_negative(tally.indexes_failed));
        for (action, number) in &tally.failures_by_action {
            let action = match action {
                PodFailureAction::FailJob => "FailJob",
                PodFailureAction::FailIndex => "FailIndex",
                PodFailureAction::Ignore => "Ignore",
                PodFailureAction::Count => "Count",
                PodFailureAction::Unknown => continue,
            };
            self.metrics.failures_by_policy(action, (*number).into());
        }
        if let Some(reason) = tally.creation_reason {
            let (created, not_created) = (tally.pods_created.into(), tally.pods_not_created.into());
            self.metrics.pods_created(reason.as_str(), created, not_created);
        }
    }
}

/// Converts a count for a counter. A negative value becomes zero.
fn non_negative(count: i32) -> u64 {
    u64::try_from(count).unwrap_or_default()
}
