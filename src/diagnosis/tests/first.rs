//! Tests that the diagnosis names what went wrong first, both across the versions of one Pod and among the Pods of a
//! Job. Times are seconds after the first Pod's creation.

use super::*;

/// The state of a Pod after the cache has seen each of its `versions` in turn.
fn followed(versions: &[Value]) -> Arc<PodAttempt> {
    let follow = |earlier: Option<PodAttempt>, pod: &Value| {
        Some(PodAttempt::of(&WirePod::decode(&pod.to_string()).unwrap(), earlier.as_ref(), at(0), &Default::default()))
    };
    versions.iter().fold(None, follow).unwrap().into()
}

/// The Pod after the kubelet's final DELETE, which has no grace period.
fn removed(pod: Value, second: u32) -> Value {
    let pod = with(pod, "metadata", "deletionTimestamp", json!(time(second)));
    with(pod, "metadata", "deletionGracePeriodSeconds", json!(0))
}

fn restarted(phase: &str, state: Value, last: Value) -> Value {
    let status = json!([{"name": "main", "restartCount": 2, "state": state, "lastState": last}]);
    with(pod(phase, json!({})), "status", "containerStatuses", status)
}

/// Makes `pod` a Pod of an Indexed Job, created at the second `created`.
fn indexed(index: u32, created: u32, pod: Value) -> Value {
    let pod = with(pod, "metadata", "annotations", json!({COMPLETION_INDEX: index.to_string()}));
    let pod = with(pod, "metadata", "name", json!(format!("p-{index}-{created}")));
    with(
        with(pod, "metadata", "uid", json!(format!("{index}-{created}"))),
        "metadata",
        "creationTimestamp",
        json!(time(created)),
    )
}

fn disrupted(pod: Value, reason: &str, message: &str) -> Value {
    let condition = json!({"type": "DisruptionTarget", "status": "True", "reason": reason, "message": message});
    with(pod, "status", "conditions", json!([condition]))
}

fn cause(job: &JobObject, pods: &[Arc<PodAttempt>]) -> Diagnosis {
    diagnose(job, pods, &[], at(50)).cause.unwrap()
}

fn each(pods: &[Value]) -> Vec<Arc<PodAttempt>> {
    pods.iter().map(attempt).map(Arc::new).collect()
}

fn backoff() -> JobObject {
    job(Some("BackoffLimitExceeded"))
}

#[test]
fn the_exit_that_a_deletion_causes_does_not_replace_an_earlier_failure() {
    let oom = || ended(137, "OOMKilled", 30);
    let stopping = deleted(restarted("Running", running(), oom()));
    // A container that handles SIGTERM may exit with any code.
    for (code, phase) in [(143, "Failed"), (1, "Failed"), (0, "Succeeded")] {
        let last = removed(restarted(phase, ended(code, "Error", 41), oom()), 55);
        let cause = cause(&backoff(), &[followed(&[stopping.clone(), last])]);
        assert_eq!(cause.to_string(), "Container main was OOM-killed, memory limit 24Mi (2 failed attempts)");
    }
    let only_last = removed(restarted("Failed", ended(137, "Error", 41), ended(3, "Error", 30)), 43);
    assert_eq!(failed(&[only_last]), "Container main exited with code 3 (2 failed attempts)");
}

#[test]
fn a_failure_is_remembered_after_the_kubelet_clears_the_last_state() {
    let crashed = restarted("Running", waiting("CrashLoopBackOff", ""), ended(137, "OOMKilled", 30));
    let without_last_state = restarted("Running", running(), json!({}));
    let versions = [crashed, without_last_state.clone(), deleted(without_last_state)];
    let message = |versions: &[Value]| cause(&backoff(), &[followed(versions)]).to_string();
    assert_eq!(message(&versions), "Container main was OOM-killed, memory limit 24Mi (2 failed attempts)");
    assert_eq!(message(&versions[1..]), "The Pod was deleted before it finished (2 failed attempts)");
}

#[test]
fn a_pod_that_had_ended_is_not_changed_by_its_deletion() {
    let killed = pod("Failed", ended(137, "Error", 41));
    let pods = [followed(&[killed.clone(), removed(killed, 41)])];
    assert_eq!(cause(&backoff(), &pods).to_string(), "Container main exited with code 137");
    assert!(attempt(&removed(pod("Succeeded", ended(0, "Completed", 41)), 41)).has_succeeded());
}

#[test]
fn the_last_attempt_of_the_index_that_failed_first_counts() {
    let exit = |index, created, code, second| indexed(index, created, pod("Failed", ended(code, "Error", second)));
    let oom = indexed(1, 0, pod("Failed", ended(137, "OOMKilled", 3)));
    let siblings = [exit(0, 0, 1, 12), oom.clone(), exit(2, 0, 1, 12)];
    assert_eq!(failed(&siblings), "Container main was OOM-killed, memory limit 24Mi (index 1)");
    let retried = [exit(0, 0, 1, 12), oom.clone(), exit(1, 13, 7, 40), exit(0, 22, 1, 30)];
    assert_eq!(failed(&retried), "Container main exited with code 7 (index 1, 2 failed attempts)");
    let stopped = [deleted(exit(0, 0, 137, 42)), exit(1, 0, 5, 41)];
    assert_eq!(failed(&stopped), "Container main exited with code 5 (index 1)");
    let by_hand = [deleted(exit(0, 0, 137, 42)), exit(1, 0, 1, 55)];
    assert_eq!(failed(&by_hand), "The Pod was deleted before it finished (index 0)");
}

#[test]
fn an_index_that_has_recovered_is_not_the_cause() {
    let first = || indexed(0, 0, pod("Failed", ended(137, "OOMKilled", 3)));
    let second = || indexed(1, 0, pod("Failed", ended(5, "Error", 200)));
    let retry = |phase, state| indexed(0, 13, pod(phase, state));
    let right = "Container main exited with code 5 (index 1)";
    assert_eq!(failed(&[first(), second(), retry("Succeeded", ended(0, "Completed", 20))]), right);
    assert_eq!(failed(&[first(), second(), retry("Running", json!({"running": {"startedAt": time(14)}}))]), right);
    let in_place = restarted("Running", json!({"running": {"startedAt": time(4)}}), ended(1, "Error", 3));
    assert_eq!(failed(&[indexed(0, 0, in_place), second()]), right);

    // The successful retry is not cached, or the Job names the Pod.
    let (mut completed, mut policy) = (backoff(), job(Some("PodFailurePolicy")));
    completed.progress.as_mut().unwrap().completed = "0,2-9".into();
    policy.progress.as_mut().unwrap().condition.as_mut().unwrap().1 =
        ClusterText::own_words("Container main for pod /p-1-0 failed");
    for job in [completed, policy] {
        assert_eq!(cause(&job, &each(&[first(), second()])).to_string(), right);
    }
}

#[test]
fn a_reason_with_the_name_or_index_of_a_rule_leads_to_the_same_pod() {
    let first = indexed(0, 0, pod("Failed", ended(137, "OOMKilled", 3)));
    let pods = [first, indexed(1, 0, pod("Failed", ended(5, "Error", 200)))];
    for reason in ["PodFailurePolicy", "PodFailurePolicy_fatal", "PodFailurePolicy_0"] {
        let mut job = job(Some(reason));
        job.progress.as_mut().unwrap().condition.as_mut().unwrap().1 = ClusterText::own_words(
            "Container main for pod /p-1-0 failed with exit code 5 matching FailJob rule at index 0 (fatal)",
        );
        let cause = cause(&job, &each(&pods));
        assert_eq!(cause.to_string(), "Container main exited with code 5 (index 1)");
        assert_eq!(cause.job_reason.as_deref(), Some(reason));
    }
}

#[test]
fn the_first_failure_is_remembered_among_many_deleted_pods() {
    let mut former = FormerPods::default();
    for index in 0..50 {
        let end = if index == 7 { ended(5, "Error", 9) } else { ended(1, "Error", 20) };
        former.remember(attempt(&deleted(indexed(index, 0, pod("Failed", end)))).into());
    }
    let pods = former.with(Vec::new());
    assert_eq!((pods.len(), cause(&backoff(), &pods).member.index), (8, Some(7)));
}

#[test]
fn the_retry_of_a_failed_pod_that_still_exists_is_remembered_among_many_successes() {
    let failed = Arc::new(attempt(&indexed(7, 0, pod("Failed", ended(5, "Error", 9)))));
    let mut former = FormerPods::default();
    former.follow_failures(&failed);
    for index in 0..50 {
        let created_s = if index == 7 { 15 } else { 0 };
        former.remember(attempt(&indexed(index, created_s, pod("Succeeded", ended(0, "Completed", 20)))).into());
    }
    assert!(former.with(Vec::new()).iter().any(|pod| pod.replaces(&failed)));
}

#[test]
fn a_drained_pod_that_exits_with_0_is_evicted() {
    let drained = |phase, state| disrupted(pod(phase, state), "EvictionByEvictionAPI", "drain");
    let versions =
        [deleted(drained("Running", running())), removed(drained("Succeeded", ended(0, "Completed", 40)), 42)];
    for pods in [[followed(&versions)], [followed(&versions[1..])]] {
        assert_eq!(cause(&backoff(), &pods).to_string(), "The Pod was evicted: drain");
    }
}

#[test]
fn a_successful_job_reports_the_oom_kill_or_disruption_that_it_survived() {
    let (done, succeeded) = (|| pod("Succeeded", ended(0, "Completed", 9)), JobObject { progress: None, ..job(None) });
    let cases = [
        (
            vec![disrupted(done(), "TerminationByKubelet", "The node was low on resource: memory")],
            Some(FailureKind::Evicted),
        ),
        (vec![pod("Succeeded", ended(0, "OOMKilled", 9))], Some(FailureKind::OomKilled)),
        (vec![pod("Failed", ended(137, "OOMKilled", 3)), done()], Some(FailureKind::OomKilled)),
        (vec![pod("Failed", ended(1, "Error", 3)), done()], None),
        (vec![disrupted(done(), "EvictionByEvictionAPI", "did not take place")], None),
    ];
    for (pods, kind) in cases {
        let findings = diagnose(&succeeded, &each(&pods), &[], at(50));
        assert_eq!((findings.cause, findings.survived_failure.map(|cause| cause.kind)), (None, kind), "{pods:?}");
    }
}

#[test]
fn what_the_node_did_is_not_blamed_on_the_container() {
    use CauseDetail::{Disruption, NodeMemory, NodeStorage, PodMemoryLimit, StorageLimit};
    use FailureKind::{Evicted, OomKilled, PodFailed};
    let killed = || pod("Failed", ended(137, "Error", 5));
    let evicted =
        |message: &str| with(with(killed(), "status", "reason", json!("Evicted")), "status", "message", json!(message));
    let shared = with(pod("Failed", ended(137, "OOMKilled", 5)), "spec", "containers", json!([{"name": "main"}]));
    let shared = with(shared, "spec", "resources", json!({"limits": {"memory": "1Gi"}}));
    assert_eq!(failed(std::slice::from_ref(&shared)), "Container main was OOM-killed, the Pod's memory limit 1Gi");
    let cases = [
        (pod("Failed", ended(255, "Unknown", 5)), PodFailed, None),
        (pod("Failed", json!({"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}})), PodFailed, None),
        (
            evicted("Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. "),
            Evicted,
            Some(StorageLimit),
        ),
        (evicted("Container main exceeded its local ephemeral storage limit \"1Mi\". "), Evicted, Some(StorageLimit)),
        (evicted("The node was low on resource: ephemeral-storage. "), Evicted, Some(NodeStorage)),
        (
            disrupted(killed(), "TerminationByKubelet", "The node was low on resource: memory. "),
            Evicted,
            Some(NodeMemory),
        ),
        (evicted("The node was low on resource: pids. "), Evicted, None),
        (disrupted(killed(), "TerminationByKubelet", "imminent node shutdown"), PodFailed, Some(Disruption)),
        (disrupted(killed(), "DeletionByPodGC", "node no longer exists"), PodFailed, Some(Disruption)),
        (disrupted(killed(), "DeletionByDeviceTaintManager", "taint"), Evicted, None),
        (shared, OomKilled, Some(PodMemoryLimit)),
    ];
    for (pod, kind, detail) in cases {
        let cause = cause(&backoff(), &each(std::slice::from_ref(&pod)));
        assert_eq!((cause.kind, cause.detail), (kind, detail), "{pod}");
    }
    let lost = restarted("Failed", ended(137, "ContainerStatusUnknown", 5), ended(137, "ContainerStatusUnknown", 5));
    assert_eq!(attempt(&lost).failures, 2);
    let innocent = restarted("Running", running(), ended(137, "RestartingAllContainers", 5));
    assert_eq!((attempt(&innocent).failures, sentence(None, &[innocent], &[])), (0, String::new()));
}

#[test]
fn a_probe_is_the_cause_only_if_it_can_have_stopped_the_container() {
    let probed = |probe: &str, action: &str, code, second| {
        let container = json!([{"name": "main", probe: {"failureThreshold": 5, action: {}}}]);
        with(pod("Failed", ended(code, "Error", second)), "spec", "containers", container)
    };
    let text = |pod, message: &str, count| {
        sentence(Some("BackoffLimitExceeded"), &[pod], &[event("pod", "Unhealthy", message, count)])
    };
    let (liveness, startup) = ("Liveness probe failed: refused", "Startup probe failed: refused");
    let cases = [
        (probed("livenessProbe", "httpGet", 137, 31), liveness, 1, "was stopped by its liveness probe: refused"),
        (probed("livenessProbe", "exec", 137, 31), liveness, 5, "was stopped by its liveness probe"),
        (probed("startupProbe", "httpGet", 2, 5), startup, 5, "was stopped by its startup probe: refused"),
        (probed("startupProbe", "httpGet", 2, 5), startup, 4, "exited with code 2"),
        (probed("livenessProbe", "httpGet", 137, 50), liveness, 5, "exited with code 137"),
        (probed("livenessProbe", "httpGet", 137, 5), "Readiness probe failed: refused", 9, "exited with code 137"),
    ];
    for (pod, message, count, expected) in cases {
        assert_eq!(text(pod, message, count), format!("Container main {expected}"));
    }
}

#[test]
fn a_warning_about_pod_setup_expires_unless_it_is_repeated() {
    let creating = pod("Pending", waiting("ContainerCreating", ""));
    let ready = json!([{"type": "PodReadyToStartContainers", "status": "True"}]);
    let kind = |pod: &Value, event: Arc<StoredEvent>, second| {
        diagnose(&job(None), &each(std::slice::from_ref(pod)), &[event], at(second)).cause.map(|cause| cause.kind)
    };
    let missing = || event("pod", "FailedMount", "secret \"tls\" not found", 1);
    assert_eq!(kind(&creating, missing(), 20), Some(FailureKind::MissingSecret));
    assert_eq!(kind(&creating, missing(), 40), None);
    assert_eq!(kind(&with(creating.clone(), "status", "conditions", ready), missing(), 2), None);
    for reason in ["NetworkNotReady", "FailedPrepareDynamicResources", "FailedCreatePodContainer"] {
        let throttled = || event("pod", reason, "why", 25);
        assert_eq!([300, 700].map(|second| kind(&creating, throttled(), second)), [Some(FailureKind::PodSetup), None]);
    }
    let hook = pod("Pending", waiting("PreCreateHookError", "no CPUs"));
    assert_eq!(sentence(None, &[hook], &[]), "Container main cannot be created: no CPUs");
}

#[test]
fn only_a_proxy_an_agent_or_an_injected_container_is_a_sidecar() {
    let both = |finished: &str, code, other: &str| {
        let statuses = json!([{"name": finished, "state": ended(code, "", 2)}, {"name": other, "state": running()}]);
        let pod = with(pod("Running", json!({})), "status", "containerStatuses", statuses);
        with(pod, "spec", "restartPolicy", json!("Never"))
    };
    let text = |pod: Value, template: &str| {
        let mut job = job(None);
        job.progress.as_mut().unwrap().containers = template.into();
        diagnose(&job, &each(&[pod]), &[], at(50)).cause.map(|cause| cause.to_string()).unwrap_or_default()
    };
    let lingers = |name| format!("Container {name} keeps the Pod running after the main container has finished");
    assert_eq!(text(both("prepare", 0, "work"), "prepare work"), "");
    assert_eq!(text(both("istio-proxy", 0, "work"), "work"), "");
    assert_eq!(text(both("work", 0, "shipper"), "work"), lingers("shipper"));
    let annotated = with(both("work", 0, "shipper"), "metadata", "annotations", json!({DEFAULT_CONTAINER: "work"}));
    assert_eq!(text(annotated, "shipper work"), lingers("shipper"));
    let expected = lingers("linkerd-proxy") + ": Container work exited with code 1";
    assert_eq!(text(both("work", 1, "linkerd-proxy"), "linkerd-proxy work"), expected);
}

#[test]
fn the_pod_that_does_not_fit_is_the_cause_for_its_whole_gang() {
    let unscheduled = |index, message: &str| {
        let condition = json!([{"type": "PodScheduled", "status": "False", "message": message}]);
        indexed(index, 0, with(pod("Pending", json!({})), "status", "conditions", condition))
    };
    let mut gang = [
        unscheduled(0, "Pod n/p can possibly be assigned to node, once minAvailable is satisfied"),
        unscheduled(1, "pod group is not ready, 3 Pending, 3 minAvailable"),
        unscheduled(2, "1 Insufficient cpu."),
    ];
    for _ in 0..3 {
        gang.rotate_left(1);
        assert_eq!(sentence(None, &gang, &[]), "The Pod cannot be scheduled: 1 Insufficient cpu (index 2)");
    }
    let rejected = [event("job", "FailedCreate", "pods \"p\" is forbidden: exceeded quota", 1)];
    assert_eq!(sentence(None, &gang[..2], &rejected), "The Pod cannot be created: exceeded quota");
}

#[test]
fn a_failure_that_the_job_ignores_is_not_the_cause() {
    let rule = json!({"action": "Ignore", "onExitCodes": {"operator": "In", "values": [75]}});
    let disruption = json!({"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]});
    let text = json!({"metadata": {"uid": "job"},
        "spec": {"podFailurePolicy": {"rules": [rule, disruption]}, "selector": {}, "template": {}},
        "status": {"conditions": [{"type": "Failed", "status": "True"}]}})
    .to_string();
    let exit = |code, second| pod("Failed", ended(code, "Error", second));
    let drained = disrupted(exit(143, 4), "EvictionByEvictionAPI", "");
    let pods = each(&[indexed(0, 0, exit(75, 2)), indexed(1, 0, exit(2, 20)), indexed(2, 0, drained)]);
    let summary = crate::api::decode_job_object(crate::model::Flavor::Kubernetes, &text).unwrap();
    for job in [summary, crate::api::decode_whole_job(&text).unwrap().0] {
        assert_eq!(cause(&job, &pods).to_string(), "Container main exited with code 2 (index 1)");
    }
}

#[test]
fn a_survived_failure_is_reported_although_the_last_status_lacks_it() {
    let survived_failure = |pod, events: &[Arc<StoredEvent>]| {
        diagnose(&JobObject { progress: None, ..job(None) }, &[pod], events, at(50))
            .survived_failure
            .map(|cause| cause.kind)
    };
    let done = pod("Succeeded", ended(0, "Completed", 9));
    let mut former = FormerPods::default();
    former.remember(followed(&[restarted("Running", running(), ended(137, "OOMKilled", 3)), done.clone()]));
    former.remember(followed(std::slice::from_ref(&done)));
    assert_eq!(survived_failure(former.with(Vec::new()).remove(0), &[]), Some(FailureKind::OomKilled));

    let probed =
        || followed(&[with(done.clone(), "spec", "containers", json!([{"name": "main", "livenessProbe": {}}]))]);
    let failures = |count| [event("pod", "Unhealthy", "Liveness probe failed: refused", count)];
    assert_eq!(
        [2, 3].map(|count| survived_failure(probed(), &failures(count))),
        [None, Some(FailureKind::ProbeFailed)]
    );
    assert_eq!(probed().failure(&[]), None);
}

#[test]
fn a_failed_hook_or_an_earlier_exit_takes_precedence_over_later_failures() {
    let container = json!([{"name": "main", "lifecycle": {"postStart": {"exec": {}}}}]);
    let hooked = with(pod("Failed", ended(1, "Error", 3)), "spec", "containers", container);
    let text = sentence(Some("Failed"), &[hooked], &[event("pod", "FailedPostStartHook", "PostStartHook failed", 1)]);
    assert_eq!(text, "Container main was stopped because its postStart hook failed");
    for (second, kind) in [(5, FailureKind::OomKilled), (25, FailureKind::Exit)] {
        let both = json!([{"name": "a", "state": ended(3, "Error", 3)},
            {"name": "b", "state": ended(137, "OOMKilled", second)}]);
        assert_eq!(attempt(&with(pod("Failed", json!({})), "status", "containerStatuses", both)).kind(), Some(kind));
    }
}

#[test]
fn the_first_container_of_the_template_is_a_sidecar_only_once_its_job_was_stopped() {
    let kind = |order: &[&str], template: &str, reason| {
        let statuses = order.iter().map(|name| {
            let state = if *name == "upload" { ended(0, "", 2) } else { running() };
            json!({"name": name, "state": state})
        });
        let pod = with(pod("Running", json!({})), "status", "containerStatuses", statuses.collect());
        let pod = with(pod, "spec", "containers", order.iter().map(|name| json!({"name": name})).collect());
        let mut job = job(reason);
        job.progress.as_mut().unwrap().containers = template.into();
        diagnose(&job, &each(&[pod]), &[], at(50)).cause.map(|cause| cause.kind)
    };
    let sidecar = Some(FailureKind::Sidecar);
    assert_eq!(kind(&["backup-agent", "upload"], "backup-agent upload", None), None);
    assert_eq!(kind(&["istio-proxy", "backup-agent", "upload"], "backup-agent upload", None), None);
    assert_eq!(kind(&["upload", "backup-agent"], "upload backup-agent", None), sidecar);
    assert_eq!(kind(&["istio-proxy", "upload"], "upload", None), sidecar);
    assert_eq!(kind(&["backup-agent", "upload"], "backup-agent upload", Some("DeadlineExceeded")), sidecar);
}

#[test]
fn a_pod_is_stuck_from_when_the_watch_or_a_warning_first_shows_it() {
    let scheduled = |status: &str, reason: &str, second| {
        let condition =
            json!({"type": "PodScheduled", "status": status, "reason": reason, "lastTransitionTime": time(second)});
        with(pod("Pending", json!({})), "status", "conditions", json!([condition]))
    };
    let pulling = |reason: &str| pod("Pending", waiting(reason, ""));
    let since = |versions: &[(u32, Value)]| {
        let mut attempt = None;
        for (second, pod) in versions {
            attempt = Some(PodAttempt::of(
                &WirePod::decode(&pod.to_string()).unwrap(),
                attempt.as_ref(),
                at(*second),
                &Default::default(),
            ));
        }
        attempt.unwrap().since.unwrap()
    };
    let (gated, no_node) = (scheduled("False", "SchedulingGated", 0), scheduled("False", "Unschedulable", 0));
    assert_eq!(since(&[(0, gated), (600, no_node.clone()), (700, no_node.clone())]), at(600));
    assert_eq!(since(&[(900, scheduled("True", "", 70))]), at(70));
    let retried = [
        (0, no_node),
        (75, pulling("ErrImagePull")),
        (90, pulling("ContainerCreating")),
        (95, pulling("ImagePullBackOff")),
    ];
    assert_eq!(since(&retried), at(75));

    let warning =
        StoredEvent { first: at(80), last: at(85), ..Arc::into_inner(event("pod", "Failed", "", 1)).unwrap() };
    let findings = diagnose(&job(None), &each(&[pulling("ErrImagePull")]), &[warning.into()], at(90));
    assert_eq!(findings.held_since, Some(at(80)));
}
