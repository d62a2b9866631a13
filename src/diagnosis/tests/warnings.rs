//! Tests of the causes and notes that only a Warning event shows, and not the Pod's status.

use super::*;

const MULTI_ATTACH: &str = "Multi-Attach error for volume \"pvc-1\" Volume is already used by pod(s) backup-1";

fn warning(kind: &str, reason: &str, message: &str, second: u32) -> Arc<StoredEvent> {
    let object = json!({"kind": kind, "uid": kind.to_lowercase()});
    let event = json!({"involvedObject": object, "type": "Warning", "reason": reason, "message": message,
        "firstTimestamp": time(second)});
    StoredEvent::decode(&event.to_string(), &Default::default()).unwrap().into()
}

fn creating() -> Value {
    pod("Pending", waiting("ContainerCreating", ""))
}

/// Diagnoses an unfinished Job one hour after its Pods were created.
fn findings(pods: &[Value], events: &[Arc<StoredEvent>]) -> JobFindings {
    assert!(events.iter().all(|event| event.can_explain()));
    let pods: Vec<_> = pods.iter().map(attempt).map(Arc::new).collect();
    diagnose(&job(None), &pods, events, at(3600))
}

#[test]
fn a_multi_attach_error_is_the_cause_although_it_is_reported_only_once() {
    let attach = warning("Pod", "FailedAttachVolume", MULTI_ATTACH, 1);
    let timeout = warning("Pod", "FailedMount", "Unable to attach or mount volumes: timed out", 3590);
    for events in [vec![attach.clone()], vec![timeout, attach.clone()]] {
        let cause = findings(&[creating()], &events).cause.unwrap();
        assert_eq!((cause.kind, cause.message.as_deref()), (FailureKind::PodSetup, Some(MULTI_ATTACH)));
    }
    let started = json!({"running": {"startedAt": time(60)}});
    let findings = findings(&[pod("Running", started)], &[attach]);
    assert_eq!((findings.cause, findings.warning), (None, None));
}

#[test]
fn without_a_cause_the_last_warning_that_no_progress_has_followed_is_quoted() {
    let plugin = || warning("Job", "PluginError", "Execute plugin when job add failed", 5);
    let later_pod = with(creating(), "metadata", "creationTimestamp", json!(time(6)));
    let cases = [
        (vec![], plugin(), Some("Last Warning: PluginError: Execute plugin when job add failed")),
        (vec![later_pod], plugin(), None),
        (vec![creating()], warning("Pod", "NoDevice", "none is free", 5), Some("Last Warning: NoDevice: none is free")),
        (
            vec![pod("Running", running())],
            warning("Pod", "Unhealthy", "Readiness probe failed: password=1", 5),
            Some("Last Warning: Unhealthy"),
        ),
    ];
    for (pods, event, expected) in cases {
        assert_eq!(findings(&pods, &[event]).warning.as_deref(), expected);
    }
}

#[test]
fn a_failed_job_without_a_pod_quotes_its_last_warning() {
    let events = [
        warning("Job", "BackoffLimitExceeded", "Job has reached the specified backoff limit", 6),
        warning("Job", "PodGroupError", "queue is closed", 5),
    ];
    assert_eq!(
        sentence(Some("BackoffLimitExceeded"), &[], &events),
        "Job has reached the specified backoff limit. Last Warning: PodGroupError: queue is closed"
    );
}

#[test]
fn a_failed_pull_names_its_image_once_and_keeps_the_reason() {
    let error = "rpc error: code = NotFound desc = failed to pull and unpack image \"docker.io/library/report:v9\": \
        failed to resolve reference \"docker.io/library/report:v9\": docker.io/library/report:v9: not found";
    let back_off = "Back-off pulling image \"report:v9\"";
    let event = warning("Pod", "Failed", &format!("Failed to pull image \"report:v9\": {error}"), 5);
    for (state, events) in [
        (waiting("ErrImagePull", error), vec![]),
        (waiting("ImagePullBackOff", &format!("{back_off}: ErrImagePull: {error}")), vec![]),
        (waiting("ImagePullBackOff", back_off), vec![event]),
    ] {
        assert_eq!(
            sentence(None, &[pod("Pending", state)], &events),
            "The image report:v9 cannot be pulled: not found"
        );
    }
}

#[test]
fn the_event_of_a_named_rule_only_repeats_the_state_of_its_job() {
    assert!(warning("Job", "PodFailurePolicy_fatal", "Container main failed", 1).repeats_job_state());
    assert!(!warning("Job", "SchedulingDependencyNotFound", "Workload n/w not found", 1).repeats_job_state());
}
