//! Decodes a Job of `batch/v1` or of Volcano into what the CronJob controller needs: its metadata, whether and how it
//! has finished, and the state of its Pods. The Job controller needs the whole spec and status, and uses `batch_job`
//! instead.

use std::borrow::Cow;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::decode::{DecodeError, Time, decode, or_default};
use super::job_policy::FailurePolicy;
use super::meta::Meta;
use super::time::parse_rfc3339;
use super::wire::wire;
use crate::model::{
    CREATED_BY_ANNOTATION, ClusterText, Deletion, Finish, Flavor, JOB_CONTROLLER_NAME, Job, JobObject, JobProgress,
    JobState, POOL_LABEL, REQUEST_ANNOTATIONS, RUN_FINALIZER, Shortfall, WallTime, shortened,
};

const MAX_REASON_BYTES: usize = 64;
const MAX_MESSAGE_BYTES: usize = 600;

/// Decodes one Job from its JSON text.
///
/// # Errors
/// The text is not JSON, or a field that is read has the wrong type.
pub fn decode_job(flavor: Flavor, text: &str) -> Result<Job, DecodeError> {
    decode_job_object(flavor, text).map(|object| Arc::unwrap_or_clone(object.job))
}

/// Like [`decode_job`], but also reads this controller's own metadata and the state of the Job's Pods.
pub(crate) fn decode_job_object(flavor: Flavor, text: &str) -> Result<JobObject, DecodeError> {
    Ok(match flavor {
        Flavor::Kubernetes => {
            let job = decode::<WireJob<&RawValue, BatchStatus<'_>>>("Job", text)?;
            let mut object = job.to_job_object(job.spec);
            if let Some(spec) = job.spec.filter(|spec| object.finish.is_none() && spec.get().contains("managedBy")) {
                let spec: Management = serde_json::from_str(spec.get()).unwrap_or_default();
                set_managed_by(&mut object, spec.managed_by.as_deref(), spec.suspend == Some(true));
            }
            if let Some(spec) = job.spec.filter(|_| object.shortfall.is_some()) {
                let spec: Size = serde_json::from_str(spec.get()).unwrap_or_default();
                check_shortfall(&mut object, spec.completions, spec.parallelism.unwrap_or(1));
            }
            object
        }
        Flavor::Volcano => {
            let WireJob::<&RawValue, _> { metadata, status, spec } = decode("Job", text)?;
            job_object(flavor, &metadata, spec, StatusSummary::from_phase(status))
        }
    })
}

/// The fields of a Job's spec that say which controller runs it, and whether it should now.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Management {
    managed_by: Option<String>,
    suspend: Option<bool>,
}

/// The fields of a Job's spec that say how many Pods should succeed.
#[derive(Default, Deserialize)]
struct Size {
    completions: Option<i32>,
    parallelism: Option<i32>,
}

/// Removes [`JobObject::shortfall`] if as many Pods have succeeded as the Job has asked for. A work queue has no
/// `completions`, and asks for one Pod for each of its workers.
pub(super) fn check_shortfall(object: &mut JobObject, completions: Option<i32>, parallelism: i32) {
    let wanted = completions.unwrap_or(parallelism).unsigned_abs();
    object.shortfall.take_if(|shortfall| shortfall.succeeded_pods >= wanted);
}

/// Sets [`JobProgress::managed_by`]. Our Job controller can have any name in a Job that we have created.
pub(super) fn set_managed_by(object: &mut JobObject, name: Option<&str>, is_suspended: bool) {
    if is_suspended || object.finish.is_some() {
        return;
    }
    let (Some(progress), Some(name)) = (&mut object.progress, name) else { return };
    if name == JOB_CONTROLLER_NAME {
        progress.managed_by = Some(Cow::Borrowed(JOB_CONTROLLER_NAME));
    } else if object.is_ours && !name.starts_with("kubernetes.io/") {
        progress.managed_by = Some(name.to_owned().into());
    }
}

/// Any level of a Job's spec on the way to its containers: the spec itself, a Volcano task, a Pod template or a Pod
/// spec. One recursive type thus reads both APIs.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct SpecPart {
    pod_failure_policy: Option<FailurePolicy>,
    tasks: Vec<Self>,
    template: Option<Box<Self>>,
    spec: Option<Box<Self>>,
    containers: Vec<NamedContainer>,
}

#[derive(Deserialize)]
struct NamedContainer {
    name: Box<str>,
}

impl SpecPart {
    /// The names of the containers at this level and below it.
    fn containers(&self) -> Vec<&str> {
        let below = self.tasks.iter().chain(self.template.as_deref()).chain(self.spec.as_deref());
        self.containers.iter().map(|container| &*container.name).chain(below.flat_map(Self::containers)).collect()
    }
}

/// `templates` is the Job's spec or its Pod template, and is read as a [`SpecPart`]. If that fails, the Job is still
/// decoded, without container names and failure rules.
fn job_object(flavor: Flavor, metadata: &Meta, templates: Option<&RawValue>, mut status: StatusSummary) -> JobObject {
    if let Some(progress) = status.progress.as_mut().filter(|progress| progress.state != JobState::NoPod) {
        let part: Option<SpecPart> = templates.and_then(|part| serde_json::from_str(part.get()).ok());
        let part = part.unwrap_or_default();
        progress.containers = part.containers().join(" ").into();
        progress.rules = part.pod_failure_policy.map(FailurePolicy::into_model).unwrap_or_default().into();
    }
    let scheduled = metadata.annotation(wire(flavor).scheduled_annotation);
    let job = Job {
        scheduled_time: scheduled.and_then(parse_rfc3339),
        key: metadata.key(),
        uid: metadata.uid(),
        resource_version: metadata.resource_version(),
        creation_time: metadata.creation_time(),
        start_time: status.start_time,
        deleting: metadata.deleting(),
        controller: metadata.controller(),
        finish: status.finish,
        succeeded: status.succeeded,
        completion_time: status.completion_time,
    };
    let is_ours = metadata.annotation(CREATED_BY_ANNOTATION).is_some();
    let [id, at] = REQUEST_ANNOTATIONS.map(|key| metadata.annotation(key));
    let request = id.map(Arc::from).zip(at.and_then(parse_rfc3339)).map(Box::new);
    let deletion = job.deleting.then(|| {
        if job.finish.is_some() || status.has_no_pods {
            Deletion::PodsEnded
        } else if ["foregroundDeletion", "orphan"].iter().any(|name| metadata.finalizer_index(name).is_some()) {
            Deletion::Propagating
        } else {
            Deletion::PodsRunning
        }
    });
    let pool = metadata.label(POOL_LABEL).map(Arc::from);
    let finalizer = metadata.finalizer_index(RUN_FINALIZER);
    let progress = status.progress.map(Box::new);
    let shortfall = status.shortfall.map(Box::new);
    JobObject { job: Arc::new(job), request, pool, is_ours, deletion, finalizer, progress, shortfall, batch: None }
}

/// A Job of either API. The type parameters select how much of the spec is decoded, and the shape of the status.
#[derive(Deserialize)]
#[serde(bound = "Spec: Deserialize<'de>, Status: Default + Deserialize<'de>")]
pub(super) struct WireJob<Spec, Status> {
    #[serde(default, deserialize_with = "or_default")]
    pub(super) metadata: Meta,
    pub(super) spec: Option<Spec>,
    #[serde(default, deserialize_with = "or_default")]
    pub(super) status: Status,
}

impl<Spec> WireJob<Spec, BatchStatus<'_>> {
    pub(super) fn to_job_object(&self, templates: Option<&RawValue>) -> JobObject {
        job_object(Flavor::Kubernetes, &self.metadata, templates, StatusSummary::from_conditions(&self.status))
    }
}

/// The `status` of a `batch/v1` Job. Some fields are kept as `Value`s, so that a wrong type in them makes the Job
/// undecodable only for the Job controller.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct BatchStatus<'a> {
    pub(super) start_time: Option<Time>,
    pub(super) completion_time: Option<Time>,
    #[serde(borrow, deserialize_with = "or_default")]
    pub(super) conditions: Vec<Condition<'a>>,
    pub(super) active: Value,
    pub(super) ready: Value,
    pub(super) terminating: Value,
    pub(super) succeeded: Value,
    pub(super) failed: Value,
    pub(super) completed_indexes: Value,
    pub(super) failed_indexes: Value,
    pub(super) uncounted_terminated_pods: Value,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Condition<'a> {
    #[serde(rename = "type", borrow)]
    pub(super) kind: Cow<'a, str>,
    #[serde(borrow)]
    pub(super) status: Cow<'a, str>,
    pub(super) reason: Value,
    pub(super) message: Value,
    pub(super) last_probe_time: Value,
    pub(super) last_transition_time: Option<Time>,
}

/// `status` of a Volcano Job.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PhaseStatus {
    state: Option<State>,
    /// One item for each phase that it has had.
    conditions: Value,
    retry_count: Value,
    pending: Value,
    running: Value,
    succeeded: Value,
    failed: Value,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct State {
    phase: Option<Box<str>>,
    reason: Value,
    message: Value,
    last_transition_time: Option<Time>,
}

/// What a Job's status shows about its progress and its result, in the same form for both APIs.
struct StatusSummary {
    start_time: Option<WallTime>,
    finish: Option<Finish>,
    succeeded: bool,
    completion_time: Option<WallTime>,
    progress: Option<JobProgress>,
    /// Set if the Job has succeeded and has failed Pods. Only its spec shows whether retries have made up for them.
    shortfall: Option<Shortfall>,
    /// Whether the Job has started and has neither active nor terminating Pods. It is always false for Volcano, whose
    /// status does not show this.
    has_no_pods: bool,
}

/// Reads a Pod count. It is 0 if the field is absent or invalid.
fn count(value: &Value) -> u32 {
    value.as_u64().and_then(|count| count.try_into().ok()).unwrap_or(0)
}

/// Returns the truncated reason and message of a condition or a Volcano phase named `kind`. An empty one is derived
/// from `kind`.
fn reason_and_message(kind: &str, reason: &Value, message: &Value) -> (Box<str>, ClusterText) {
    let text = |value: &Value| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
    let message = match text(message) {
        Some(message) => ClusterText::received(&message, MAX_MESSAGE_BYTES),
        None => ClusterText::own_words(format!("The Job is {kind}")),
    };
    let reason = text(reason).unwrap_or_else(|| kind.to_owned());
    (shortened(reason, MAX_REASON_BYTES).into(), message)
}

impl StatusSummary {
    /// Summarizes the status of a `batch/v1` Job.
    ///
    /// The first `Complete` or `Failed` condition with status `True` determines `finish`. Any such `Complete` condition
    /// sets `succeeded`, even if a `Failed` one precedes it. A failed Job has no `completionTime`, so the
    /// `lastTransitionTime` of its condition is used.
    fn from_conditions(status: &BatchStatus<'_>) -> Self {
        let conditions = &status.conditions;
        let outcome = |condition: &Condition<'_>| match (&*condition.kind, &*condition.status) {
            ("Complete", "True") => Some(Finish::Complete),
            ("Failed", "True") => Some(Finish::Failed),
            _ => None,
        };
        let first = conditions.iter().find(|condition| outcome(condition).is_some());
        let succeeded = conditions.iter().filter_map(outcome).any(|finish| finish == Finish::Complete);
        let failed_at = first.filter(|_| !succeeded).and_then(|condition| condition.last_transition_time);
        let true_condition =
            |kind| conditions.iter().find(|condition| condition.kind == kind && condition.status == "True");
        let condition = ["Failed", "FailureTarget", "Suspended"].into_iter().find_map(true_condition);
        let progress = || JobProgress {
            state: match condition {
                Some(condition) if condition.kind == "Suspended" => JobState::Held,
                Some(_) => JobState::Failed,
                None if count(&status.ready) > 0 || count(&status.succeeded) > 0 => JobState::Running,
                None if count(&status.active) > 0 => JobState::NotReady,
                None => JobState::NoPod,
            },
            failed_pods: count(&status.failed),
            succeeded_pods: count(&status.succeeded),
            has_backoff_limit: true,
            has_run: false,
            condition: condition
                .map(|condition| reason_and_message(&condition.kind, &condition.reason, &condition.message)),
            since: condition.and_then(|condition| condition.last_transition_time).map(|time| time.0),
            completed: status
                .completed_indexes
                .as_str()
                .filter(|_| count(&status.failed) > 0)
                .unwrap_or_default()
                .into(),
            failed_indexes: status.failed_indexes.as_str().unwrap_or_default().into(),
            containers: Box::default(),
            rules: Box::default(),
            managed_by: None,
        };
        Self {
            progress: (first.and_then(outcome) != Some(Finish::Complete)).then(progress),
            shortfall: (succeeded && count(&status.failed) > 0).then(|| Shortfall {
                succeeded_pods: count(&status.succeeded),
                completed: status.completed_indexes.as_str().unwrap_or_default().into(),
            }),
            has_no_pods: status.start_time.is_some() && count(&status.active) == 0 && status.terminating == 0,
            start_time: status.start_time.map(|time| time.0),
            finish: first.and_then(outcome),
            succeeded,
            completion_time: status.completion_time.or(failed_at).map(|time| time.0),
        }
    }

    /// Summarizes the status of a Volcano Job, mainly from `status.state.phase`.
    fn from_phase(status: PhaseStatus) -> Self {
        let state = status.state.unwrap_or_default();
        let finish = match state.phase.as_deref() {
            Some("Completed") => Some(Finish::Complete),
            Some("Failed") => Some(Finish::Failed),
            Some("Terminated") => Some(Finish::Terminated),
            _ => None,
        };
        let phase = state.phase.as_deref().filter(|phase| !matches!(*phase, "Pending" | "Running"));
        let is_running = state.phase.as_deref() == Some("Running") || count(&status.running) > 0;
        let has_been_running =
            || status.conditions.as_array().is_some_and(|all| all.iter().any(|it| it["status"] == "Running"));
        let progress = || JobProgress {
            state: match phase {
                Some("Failed" | "Terminating" | "Terminated") => JobState::Failed,
                Some("Aborting" | "Aborted") => JobState::Aborted,
                Some(_) => JobState::Running,
                None if is_running || count(&status.succeeded) > 0 => JobState::Running,
                None if count(&status.pending) > 0 => JobState::NotReady,
                None if state.phase.is_some() => JobState::Held,
                None => JobState::NoPod,
            },
            failed_pods: count(&status.failed),
            succeeded_pods: count(&status.succeeded),
            has_backoff_limit: false,
            has_run: count(&status.retry_count) > 0 || has_been_running(),
            condition: phase.map(|phase| reason_and_message(phase, &state.reason, &state.message)),
            since: phase.and(state.last_transition_time).map(|time| time.0),
            completed: Box::default(),
            failed_indexes: Box::default(),
            containers: Box::default(),
            rules: Box::default(),
            managed_by: None,
        };
        Self {
            progress: (finish != Some(Finish::Complete)).then(progress),
            // Volcano deletes the Pods that it retries, so they are not counted.
            shortfall: (finish == Some(Finish::Complete) && count(&status.failed) > 0)
                .then(|| Shortfall { succeeded_pods: count(&status.succeeded), completed: Box::default() }),
            has_no_pods: false,
            start_time: None,
            finish,
            succeeded: finish == Some(Finish::Complete),
            completion_time: state.last_transition_time.map(|time| time.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kubernetes(status: &str) -> Job {
        decode_job(Flavor::Kubernetes, &format!(r#"{{"metadata":{{"name":"j"}},"status":{status}}}"#)).unwrap()
    }

    #[test]
    fn the_first_true_condition_is_the_outcome_and_any_complete_one_is_success() {
        let both = kubernetes(
            r#"{"conditions":[{"type":"SuccessCriteriaMet","status":"True"},{"type":"Failed","status":"True"},{"type":"Complete","status":"True"}]}"#,
        );
        assert_eq!((both.finish, both.succeeded), (Some(Finish::Failed), true));
        let not_yet = kubernetes(
            r#"{"conditions":[{"type":"Failed","status":"False"},{"type":"FailureTarget","status":"True"}]}"#,
        );
        assert_eq!((not_yet.finish, not_yet.succeeded), (None, false));
    }

    #[test]
    fn only_a_failed_job_takes_its_completion_time_from_its_condition() {
        let failed = r#"{"type":"Failed","status":"True","lastTransitionTime":"2025-01-15T10:30:00Z"}"#;
        let complete = r#"{"type":"Complete","status":"True","lastTransitionTime":"2025-01-15T10:31:00Z"}"#;
        let ended = |conditions: &str| {
            let job = kubernetes(&format!(r#"{{"conditions":[{conditions}]}}"#));
            job.completion_time.map(|at| at.timestamp())
        };
        assert_eq!(ended(failed), Some(1_736_937_000));
        assert_eq!((ended(complete), ended(&format!("{failed},{complete}"))), (None, None));
    }

    #[test]
    fn a_volcano_job_ends_by_its_phase() {
        let phase = |phase: &str| {
            let text = format!(r#"{{"status":{{"state":{{"phase":"{phase}","lastTransitionTime":null}}}}}}"#);
            decode_job(Flavor::Volcano, &text).unwrap().finish
        };
        assert_eq!(phase("Completed"), Some(Finish::Complete));
        assert_eq!(phase("Terminated"), Some(Finish::Terminated));
        assert_eq!(phase("Aborted"), None);
    }

    #[test]
    fn only_the_owner_marked_as_controller_counts() {
        let job = decode_job(
            Flavor::Kubernetes,
            r#"{"metadata":{"ownerReferences":[{"name":"a","uid":"1"},{"name":"b","uid":"2","controller":true}]}}"#,
        )
        .unwrap();
        assert_eq!(&*job.controller.unwrap().name, "b");
    }

    #[test]
    fn the_scheduled_time_is_read_only_from_the_annotation_of_the_jobs_api() {
        let text =
            r#"{"metadata":{"annotations":{"volcano.sh/cronjob-scheduled-timestamp":"2025-01-15T18:30:00+08:00"}}}"#;
        assert_eq!(decode_job(Flavor::Volcano, text).unwrap().scheduled_time.unwrap().timestamp(), 1_736_937_000);
        assert_eq!(decode_job(Flavor::Kubernetes, text).unwrap().scheduled_time, None);
    }

    #[test]
    fn an_error_names_object_and_field() {
        let error =
            decode_job(Flavor::Volcano, r#"{"metadata":{"namespace":"s","name":"j"},"status":{"state":{"phase":1}}}"#);
        assert_eq!(error.unwrap_err().to_string(), "Job s/j: field status.state.phase");
    }
}
