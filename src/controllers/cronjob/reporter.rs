//! The events, metrics and log lines of a CronJob controller.

use std::sync::Arc;

use chrono::TimeDelta;

use crate::api::{rfc3339, wire};
use crate::controllers::late_runs::LateRuns;
use crate::controllers::object_recorder::ObjectRecorder;
use crate::controllers::{CronJobScope, Deps, Registration};
use crate::model::{
    CronJob, CronJobGauges, EventContent, EventType, Flavor, Job, JobResult, ObjectKey, RunRecord, StoredHistory, Uid,
    job_name,
};
use crate::plan::{CronJobObject, PREFIX};
use crate::reconcile::{Call, Outcome, Retry};
use crate::schedule::{COUNTED, MissedCount};
use crate::telemetry::{Breach, CronMetrics, RunMetrics};

/// Emits the events, metrics and log lines of one CronJob controller. It is cheap to clone.
#[derive(Clone)]
pub(super) struct Reporter {
    pub(super) controller: &'static str,
    flavor: Flavor,
    recorder: ObjectRecorder,
    job_recorder: ObjectRecorder,
    metrics: CronMetrics,
    runs: RunMetrics,
    pub(super) late_runs: Arc<LateRuns>,
}

impl Reporter {
    pub(super) fn new(registration: &Registration, flavor: Flavor, deps: &Deps) -> Self {
        let component = match flavor {
            _ if deps.options.scope != CronJobScope::All => "cronjob-controller.dev/cronjob-controller",
            Flavor::Kubernetes => "cronjob-controller",
            Flavor::Volcano => "vc-controller-manager",
        };
        let controller = registration.name;
        let recorder = ObjectRecorder::new(controller, component, (wire(flavor).api_version, "CronJob"), deps);
        let job_recorder = ObjectRecorder::new(controller, component, (wire(flavor).api_version, "Job"), deps);
        let runs = deps.metrics.runs.clone();
        runs.add_controller(controller);
        Self {
            controller,
            flavor,
            recorder,
            job_recorder,
            runs,
            late_runs: deps.metrics.late_runs.clone(),
            metrics: deps.metrics.controllers.cron(controller),
        }
    }

    pub(super) fn metrics(&self) -> &CronMetrics {
        &self.metrics
    }

    pub(super) fn set_health(&self, key: &ObjectKey, health: Option<CronJobGauges>) {
        self.runs.set_health(self.controller, key, health);
    }

    /// Clears the gauges about CronJobs when a term ends, because only the leader exports them.
    pub(super) fn reset_gauges(&self) {
        self.metrics.nobody_is_counted();
        self.runs.clear_health(self.controller);
    }

    /// Logs the outcome of a run, and counts it in the metrics unless the previous leader has done so.
    pub(super) fn report_outcome(&self, cronjob: &CronJob, record: &RunRecord, counted_before: bool) {
        self.log_outcome(&cronjob.key, record);
        if !counted_before {
            self.runs.count(self.controller, record);
        }
    }

    fn log_outcome(&self, cronjob: &ObjectKey, record: &RunRecord) {
        match record {
            RunRecord::Finished(run) => tracing::info!(
                controller = self.controller,
                %cronjob,
                scheduled_time = rfc3339(run.at, 0),
                outcome = run.result.as_str(),
                job = if run.request.is_none() {
                    Some(job_name(&cronjob.name, run.at))
                } else {
                    run.job_name.as_deref().map(str::to_owned)
                },
                request = run.request.as_deref(),
                delay_s = run.delay_s,
                duration_s = run.duration_s,
                start_s = run.start_s,
                cause = run.cause.as_ref()
                    .filter(|_| run.result != JobResult::Succeeded)
                    .map(|cause| cause.kind.as_str()),
                detail = run.cause.as_ref().map(ToString::to_string),
                "run finished"
            ),
            RunRecord::Skipped(runs) => tracing::info!(
                controller = self.controller,
                %cronjob,
                scheduled_time = rfc3339(runs.first, 0),
                through = (runs.count > 1).then(|| rfc3339(runs.last, 0)),
                count = runs.count,
                outcome = "skipped",
                reason = runs.cause.reason.as_str(),
                blocking_job = runs.cause.blocking_job().map(|job| &**job),
                upstream = runs.cause.upstream().map(|name| &**name),
                no_leader_since = runs.cause.no_leader_since.map(|since| rfc3339(since, 0)),
                "run skipped"
            ),
        }
    }

    /// Emits `events` on the CronJob.
    pub(super) fn report_events(&self, cronjob: &CronJob, events: &[EventContent]) {
        for event in events {
            let version = cronjob.resource_version.clone();
            self.recorder.record(&cronjob.key, cronjob.uid.clone(), version, event.clone());
        }
    }

    /// Warns of each open run request that an update has removed together with the history. A user who cancels a
    /// request removes only its annotation.
    pub(super) fn report_erased_requests(&self, old: &CronJobObject, new: &CronJobObject) {
        if old.uid != new.uid || old.history == StoredHistory::Missing || new.history != StoredHistory::Missing {
            return;
        }
        for request in old.open_requests().filter(|open| new.policy().requests.iter().all(|kept| kept.id != open.id)) {
            let message = format!(
                "{PREFIX}run.{} starts no further run: another client has replaced the CronJob, and erased that annotation",
                request.id
            );
            let (event_type, reason) = (EventType::Warning, "RequestErased");
            self.report_events(new, &[EventContent { event_type, reason, message, due_minutes: None }]);
        }
    }

    /// Emits a Warning event on `job` and on its CronJob. It is also logged, because a terminating namespace accepts no
    /// events.
    pub(super) fn warn_about_job(&self, job: &Job, owner: Option<&CronJob>, reason: &'static str, message: String) {
        tracing::warn!(controller = self.controller, job = %job.key, reason, "{message}");
        let event = EventContent { event_type: EventType::Warning, reason, message, due_minutes: None };
        self.job_recorder.record(&job.key, job.uid.clone(), job.resource_version.clone(), event.clone());
        if let Some(owner) = owner {
            self.report_events(owner, &[event]);
        }
    }

    /// Emits a Warning on a CronJob that cannot be decoded.
    pub(super) fn report_unreadable(&self, key: &ObjectKey, uid: Uid, error: String) {
        self.recorder.record_unreadable(key, uid, error);
    }

    /// Logs the error of a reconcile, and counts its results in the metrics.
    pub(super) fn report(&self, cronjob: &CronJob, outcome: &Outcome) {
        // Two errors are not logged. A terminating namespace (`NextDue`) needs no action, and may contain thousands of
        // CronJobs. A conflict is routine, because users and the built-in controller write the same object.
        if let Some(error) =
            outcome.error.as_ref().filter(|error| !matches!(error.retry, Retry::NextDue | Retry::Conflict))
        {
            tracing::warn!(
                controller = self.controller,
                cronjob = %cronjob.key,
                %error,
                retry = ?error.retry,
                "reconcile failed"
            );
        }
        for result in &outcome.results {
            self.metrics.run(*result);
        }
        match outcome.missed {
            Some(MissedCount::Exactly(count)) => self.metrics.missed(count),
            Some(MissedCount::More) => self.metrics.missed(COUNTED + 1),
            None => {}
        }
        // This is upstream's metric, which covers `batch/v1` only.
        if let Some(skew_s) = outcome.skew_s.filter(|_| self.flavor == Flavor::Kubernetes) {
            self.metrics.creation_skew(TimeDelta::try_seconds(skew_s).unwrap_or(TimeDelta::MAX));
        }
    }

    /// Logs and counts a request that violates an invariant.
    pub(super) fn report_breach(&self, cronjob: &CronJob, breach: Breach, call: &Call) {
        tracing::error!(
            controller = self.controller,
            cronjob = %cronjob.key,
            breach = breach.as_str(),
            ?call,
            "a request violates an invariant; this is a bug"
        );
        self.metrics.broken(breach);
    }
}
