//! Tests of [`diagnose`] on Pods and events that are written as JSON, and the builders that the submodules share. Times
//! are seconds after the first Pod's creation.

mod first;
mod warnings;

use serde_json::{Value, json};

use super::*;
use crate::api::pod::WirePod;
use crate::model::{COMPLETION_INDEX, ClusterText, Job, ObjectKey};

fn at(second: u32) -> WallTime {
    "2026-03-02T08:00:00Z".parse::<WallTime>().unwrap() + chrono::TimeDelta::seconds(second.into())
}

fn time(second: u32) -> String {
    at(second).format("%FT%TZ").to_string()
}

/// A Job that has failed for this `reason`, or an unfinished one.
fn job(reason: Option<&str>) -> JobObject {
    let job = Job {
        key: ObjectKey::new("n", "j"),
        uid: "job".into(),
        resource_version: "1".into(),
        creation_time: None,
        start_time: None,
        deleting: false,
        controller: None,
        scheduled_time: None,
        finish: None,
        succeeded: false,
        completion_time: None,
    };
    let progress = JobProgress {
        since: None,
        state: if reason.is_some() { JobState::Failed } else { JobState::NoPod },
        failed_pods: 0,
        succeeded_pods: 0,
        has_backoff_limit: true,
        has_run: false,
        completed: "".into(),
        failed_indexes: "".into(),
        containers: "".into(),
        rules: [].into(),
        managed_by: None,
        condition: reason
            .map(|reason| (reason.into(), ClusterText::own_words("Job has reached the specified backoff limit"))),
    };
    let progress = Some(Box::new(progress));
    JobObject {
        batch: None,
        shortfall: None,
        pool: None,
        job: job.into(),
        finalizer: None,
        deletion: None,
        is_ours: false,
        request: None,
        progress,
    }
}

/// A Pod with one container, which is in the state `main`.
fn pod(phase: &str, main: Value) -> Value {
    json!({
        "metadata": {"name": "p", "uid": "pod", "creationTimestamp": time(0)},
        "spec": {"containers": [{"name": "main", "image": "report:v9", "resources": {"limits": {"memory": "24Mi"}}}]},
        "status": {"phase": phase, "containerStatuses": [{"name": "main", "state": main}]},
    })
}

fn with(mut pod: Value, part: &str, field: &str, value: Value) -> Value {
    pod[part][field] = value;
    pod
}

/// Marks `pod` as deleted. The request came at second 40, with a grace period of 2 seconds.
fn deleted(pod: Value) -> Value {
    with(
        with(pod, "metadata", "deletionTimestamp", json!(time(42))),
        "metadata",
        "deletionGracePeriodSeconds",
        json!(2),
    )
}

fn ended(code: i32, reason: &str, second: u32) -> Value {
    json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": time(1), "finishedAt": time(second)}})
}

fn running() -> Value {
    json!({"running": {"startedAt": time(1)}})
}

fn waiting(reason: &str, message: &str) -> Value {
    json!({"waiting": {"reason": reason, "message": message}})
}

fn attempt(pod: &Value) -> PodAttempt {
    PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap()
}

fn event(object: &str, reason: &str, message: &str, count: u32) -> Arc<StoredEvent> {
    let event = json!({"involvedObject": {"uid": object}, "reason": reason, "message": message, "count": count,
        "firstTimestamp": time(1)});
    StoredEvent::decode(&event.to_string(), &Default::default()).unwrap().into()
}

/// The diagnosed cause as users read it, or an empty string.
fn sentence(reason: Option<&str>, pods: &[Value], events: &[Arc<StoredEvent>]) -> String {
    let pods: Vec<_> = pods.iter().map(attempt).map(Arc::new).collect();
    diagnose(&job(reason), &pods, events, at(10)).cause.map(|cause| cause.to_string()).unwrap_or_default()
}

/// The cause for a Job that has reached its backoff limit.
fn failed(pods: &[Value]) -> String {
    sentence(Some("BackoffLimitExceeded"), pods, &[])
}

#[test]
fn a_native_sidecar_is_blamed_only_while_it_keeps_the_pod_from_starting() {
    let sidecar = |pod, status: Value| {
        let pod = with(pod, "spec", "initContainers", json!([{"name": "proxy", "restartPolicy": "Always"}]));
        with(pod, "status", "initContainerStatuses", json!([status]))
    };
    let oom =
        sidecar(pod("Failed", ended(137, "OOMKilled", 5)), json!({"name": "proxy", "state": ended(143, "Error", 4)}));
    assert_eq!(failed(&[oom]), "Container main was OOM-killed, memory limit 24Mi");
    let crashing =
        json!({"name": "proxy", "state": waiting("CrashLoopBackOff", ""), "lastState": ended(2, "Error", 4)});
    let starting = sidecar(pod("Pending", waiting("PodInitializing", "")), crashing.clone());
    assert_eq!(sentence(None, &[starting], &[]), "Container proxy exited with code 2");
    assert_eq!(sentence(None, &[sidecar(pod("Running", running()), crashing)], &[]), "");
}

#[test]
fn restarts_and_pods_count_as_attempts_and_a_deleted_sibling_is_not_the_cause() {
    let status = json!([{"name": "main", "restartCount": 2, "state": ended(137, "Error", 42),
        "lastState": ended(1, "Error", 20)}]);
    let restarted = deleted(with(pod("Failed", json!({})), "status", "containerStatuses", status));
    assert_eq!(failed(&[restarted]), "Container main exited with code 1 (2 failed attempts)");
    let pods = [
        pod("Failed", ended(3, "Error", 5)),
        with(pod("Failed", ended(4, "Error", 9)), "metadata", "creationTimestamp", json!(time(6))),
        with(deleted(pod("Failed", ended(143, "Error", 41))), "metadata", "creationTimestamp", json!(time(19))),
    ];
    assert_eq!(failed(&pods), "Container main exited with code 4 (2 failed attempts)");
    assert_eq!(failed(&pods[2..]), "The Pod was deleted before it finished");
    assert_eq!(failed(&[]), "Job has reached the specified backoff limit");
}

#[test]
fn a_termination_message_stays_out_of_the_sentence_and_a_start_error_keeps_its_end() {
    let mut state = ended(1, "Error", 5);
    state["terminated"]["message"] = format!(
        "{}\n  in main\r\n10%\r100%\nbinary \0\u{7}\u{fffd}\u{1b}]0;open\n\u{1b}[31mFATAL\u{1b}[0m: password é\n\n",
        "é".repeat(400)
    )
    .into();
    let cause = attempt(&pod("Failed", state.clone())).failure(&[]).unwrap();
    assert_eq!(cause.to_string(), "Container main exited with code 1");
    let output = cause.termination_message.unwrap();
    assert_eq!(output.trim_start_matches('é'), "\n  in main\n10%\n100%\nbinary \u{fffd}\nFATAL: password é");
    state["terminated"]["reason"] = "StartError".into();
    state["terminated"]["message"] =
        format!("{}stat /app/run.sh: no such file", "failed to create task: ".repeat(20)).into();
    let text = failed(&[pod("Failed", state)]);
    assert!(
        text.starts_with("Container main could not be started: ...") && text.ends_with("run.sh: no such file"),
        "{text}"
    );
}

#[test]
fn a_disruption_wins_over_the_exit_codes_that_it_causes() {
    let disrupted = |reason: &str| {
        let condition = json!([{"type": "DisruptionTarget", "status": "True", "reason": reason, "message": "why"}]);
        with(pod("Running", ended(137, "Error", 5)), "status", "conditions", condition)
    };
    assert_eq!(failed(&[deleted(disrupted("EvictionByEvictionAPI"))]), "The Pod was evicted: why");
    assert_eq!(failed(&[deleted(disrupted("PreemptionByScheduler"))]), "The Pod was preempted: why");
    assert_eq!(failed(&[disrupted("EvictionByEvictionAPI")]), "Container main exited with code 137");
    assert_eq!(failed(&[with(pod("Failed", json!({})), "status", "reason", json!("Evicted"))]), "The Pod was evicted");
}

#[test]
fn the_status_or_an_event_shows_why_a_pod_does_not_start_or_end() {
    let creating = || pod("Pending", waiting("ContainerCreating", ""));
    let unscheduled = |reason: &str| {
        let message = "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available";
        let condition = json!([{"type": "PodScheduled", "status": "False", "reason": reason, "message": message}]);
        with(pod("Pending", json!({})), "status", "conditions", condition)
    };
    let mount = |message, count| vec![event("pod", "FailedMount", message, count)];
    let rejected =
        |why: &str| vec![event("job", "FailedCreate", &format!("Error creating: pods \"j-\" is forbidden: {why}"), 1)];
    let both = json!([{"name": "main", "state": ended(0, "Completed", 2)}, {"name": "proxy", "state": running()}]);
    let cases = [
        (
            vec![pod("Pending", waiting("ImagePullBackOff", "refused"))],
            vec![],
            "The image report:v9 cannot be pulled: refused",
        ),
        (
            vec![pod("Pending", waiting("CreateContainerConfigError", "configmap \"env\" not found"))],
            vec![],
            "ConfigMap env does not exist",
        ),
        (
            vec![creating()],
            mount("MountVolume.SetUp failed for volume \"s\" : secret \"tls\" not found", 1),
            "Secret tls does not exist",
        ),
        (vec![creating()], mount("timed out", 1), ""),
        (vec![creating()], mount("timed out", 2), "The Pod cannot be set up on its node: timed out"),
        (vec![pod("Running", running())], mount("timed out", 2), ""),
        (
            vec![unscheduled("Unschedulable")],
            vec![],
            "The Pod cannot be scheduled: 0/1 nodes are available: 1 Insufficient cpu",
        ),
        (vec![unscheduled("SchedulingGated")], vec![], ""),
        (
            vec![],
            rejected("error looking up service account n/etl: serviceaccount \"etl\" not found"),
            "Service account etl does not exist",
        ),
        (vec![], rejected("exceeded quota"), "The Pod cannot be created: exceeded quota"),
        (vec![creating()], rejected("exceeded quota"), ""),
        (
            vec![with(pod("Running", json!({})), "status", "containerStatuses", both)],
            vec![],
            "Container proxy keeps the Pod running after the main container has finished",
        ),
    ];
    for (pods, events, expected) in cases {
        assert_eq!(sentence(None, &pods, &events), expected);
    }
}

#[test]
fn a_deadline_names_what_the_job_was_waiting_for() {
    let unknown = json!({"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}});
    let last = WirePod::decode(&deleted(pod("Failed", unknown)).to_string()).unwrap();
    let last = PodAttempt::of(
        &last,
        Some(&attempt(&pod("Pending", waiting("ErrImagePull", "")))),
        at(42),
        &Default::default(),
    );
    let cause = diagnose(&job(Some("DeadlineExceeded")), &[last.into()], &[], at(50)).cause.unwrap();
    assert_eq!(cause.to_string(), "The Job exceeded its deadline. The image report:v9 cannot be pulled");
    let killed = deleted(pod("Failed", ended(137, "Error", 42)));
    assert_eq!(
        sentence(Some("DeadlineExceeded"), &[killed], &[]),
        "The deadline passed while container main was running"
    );
    assert_eq!(sentence(Some("DeadlineExceeded"), &[], &[]), "The Job exceeded its deadline");
}

#[test]
fn a_denial_by_kyverno_keeps_the_policy_and_its_reason_but_not_the_name_of_the_pod() {
    let owner =
        "'validation error: Give each Pod an owner label. rule has-owner-label failed at path /metadata/labels/owner/'";
    for (colon, reason) in [("", owner), (":", owner), ("", "'validation error: Root is forbidden: set runAsUser'")] {
        let message = format!(
            "Error creating: admission webhook \"validate.kyverno.svc-fail\" denied the request: \n\n\
             resource Pod/warehouse-production/nightly-stock-report-29984736-k2x9w was blocked due to the following \
             policies{colon} \n\nneeds-owner:\n  has-owner-label: {reason}\n"
        );
        assert_eq!(
            sentence(None, &[], &[event("job", "FailedCreate", &message, 1)]),
            format!(
                "The Pod cannot be created: webhook validate.kyverno.svc-fail: needs-owner: has-owner-label: {reason}"
            )
        );
    }
}

#[test]
fn a_denial_by_any_webhook_keeps_its_name_and_its_reason() {
    let reason = "Policy needs-owner failed: Give each Pod the label owner, with the name of the team that is on call for \
                  it, and the label cost-centre as well";
    let message =
        format!("Error creating: admission webhook \"vpol.validate.kyverno.svc-fail\" denied the request: {reason}.");
    assert_eq!(
        sentence(None, &[], &[event("job", "FailedCreate", &message, 1)]),
        format!("The Pod cannot be created: webhook vpol.validate.kyverno.svc-fail: {reason}")
    );
}

#[test]
fn a_message_is_classified_before_a_pattern_masks_it() {
    let mask = crate::mask::Mask::new(&["not found|low on".to_owned()]).0;
    let cause = |pod: Value| PodAttempt::decode(&pod.to_string(), &mask).unwrap().problem.unwrap().diagnosis;
    let missing = cause(pod("Pending", waiting("CreateContainerConfigError", "secret \"db\" not found")));
    assert_eq!((missing.kind, missing.object.as_deref()), (FailureKind::MissingSecret, Some("db")));

    let evicted = with(pod("Failed", running()), "status", "reason", json!("Evicted"));
    let evicted = cause(with(evicted, "status", "message", json!("The node was low on resource: memory")));
    assert_eq!(evicted.detail, Some(CauseDetail::NodeMemory));
    assert_eq!(evicted.message.as_deref(), Some("The node was *** resource: memory"));
}
