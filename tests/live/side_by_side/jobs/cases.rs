//! The Jobs, what happens to each, and which differences are expected under which rule.

use serde_json::{Value, json};

use super::script::Deed::{Delete as DeletePod, Disrupt, Fail, Leave, Relabel, Run, Succeed};
use super::script::Step::{self, Beside, Create, Delete, Gone, Has, Holds, Patch, PatchStatus, Pods, PodsCached, Rest};
use super::script::Which::{Going, Index, Living};

/// One Job with its steps.
pub(crate) type Case = crate::side_by_side::case::Case<Step>;

/// Which cases to play, by the beginnings of their names; all without it.
const ONLY: &str = "CRONJOB_SIDE_BY_SIDE";

pub(crate) fn selected() -> Vec<Case> {
    let only = std::env::var(ONLY).unwrap_or_default();
    let all = [numbers(), indexes(), failures(), policies(), pauses(), ends(), strangers(), by_rule()];
    let mut cases: Vec<Case> = all.into_iter().flatten().collect();
    for name in only.split(',') {
        assert!(cases.iter().any(|case| case.name.starts_with(name)), "{ONLY}: no case begins with {name:?}");
    }
    cases.retain(|case| only.split(',').any(|name| case.name.starts_with(name)));
    cases
}

/// The steps of a Job that completes with its first Pod.
pub(crate) fn shortest_run() -> [Step; 3] {
    [Create(full(json!({}))), Pods(one(), Succeed), Holds("Complete")]
}

/// A case that begins with the Job's creation; `spec` is laid over a minimal one.
fn case(name: &'static str, spec: Value) -> Case {
    Case::new(name, Create(full(spec)))
}

fn full(spec: Value) -> Value {
    let mut full = json!({ "template": template("Never") });
    for (field, value) in spec.as_object().unwrap() {
        full[field] = value.clone();
    }
    full
}

fn template(restart_policy: &str) -> Value {
    json!({
        "metadata": { "labels": { "app": "x" }, "annotations": { "note": "from the template" } },
        "spec": { "restartPolicy": restart_policy, "containers": [{ "name": "c", "image": "i", "env": [{ "name": "A", "value": "b" }] }] },
    })
}

/// On a node, so that Pods that are told to go take their time.
fn placed() -> Value {
    let mut template = template("Never");
    template["spec"]["nodeName"] = "node".into();
    template
}

fn indexed(count: u32, more: Value) -> Value {
    let mut spec = json!({ "completionMode": "Indexed", "completions": count, "parallelism": count });
    for (field, value) in more.as_object().unwrap() {
        spec[field] = value.clone();
    }
    spec
}

fn one() -> super::script::Which {
    Living(1)
}

/// How many Pods a Job has.
fn numbers() -> Vec<Case> {
    vec![
        case("single", json!({}))
            .then(Pods(one(), Run(0)))
            .then(Has(json!({ "ready": 1 })))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case("runs-on", json!({ "parallelism": 2, "completions": 5 }))
            .then(Pods(Living(2), Run(0)))
            .then(Has(json!({ "ready": 2 }))),
        case("five-by-two", json!({ "parallelism": 2, "completions": 5 }))
            .then(Pods(Living(2), Succeed))
            .then(Has(json!({ "succeeded": 2, "active": 2 })))
            .then(Pods(Living(2), Succeed))
            .then(Has(json!({ "succeeded": 4, "active": 1 })))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case("queue", json!({ "parallelism": 3 }))
            .then(Pods(Living(3), Run(0)))
            .then(Pods(one(), Succeed))
            .then(Has(json!({ "succeeded": 1, "active": 2 })))
            .then(Pods(one(), Fail(1)))
            .then(Has(json!({ "failed": 1, "active": 1 })))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case("more-and-fewer", json!({ "parallelism": 2, "completions": 9 }))
            .then(Has(json!({ "active": 2 })))
            .then(Patch(json!({ "spec": { "parallelism": 4 } })))
            .then(Has(json!({ "active": 4 })))
            .then(Patch(json!({ "spec": { "parallelism": 1 } })))
            .then(Has(json!({ "active": 1 })))
            .then(Patch(json!({ "spec": { "parallelism": 0 } })))
            .then(Has(json!({ "active": 0 }))),
        case("fewer-on-a-node", json!({ "parallelism": 3, "completions": 9, "template": placed() }))
            .then(Pods(Living(3), Run(0)))
            .then(Has(json!({ "ready": 3 })))
            .then(Patch(json!({ "spec": { "parallelism": 1 } })))
            .then(Has(json!({ "active": 1, "terminating": 2 })))
            .then(Pods(Going, Leave))
            .then(Has(json!({ "terminating": 0 }))),
        case("nothing-to-do", json!({ "completions": 0 })).then(Holds("Complete")),
    ]
}

/// Indexed Jobs.
fn indexes() -> Vec<Case> {
    vec![
        case("indexed", indexed(4, json!({ "parallelism": 2 })))
            .then(Pods(Index(1), Succeed))
            .then(Pods(Index(2), Succeed))
            .then(Pods(Index(3), Succeed))
            .then(Has(json!({ "completedIndexes": "1-3" })))
            .then(Pods(Index(0), Succeed))
            .then(Holds("Complete")),
        case("index-again", indexed(2, json!({})))
            .then(Pods(Index(1), Fail(1)))
            .then(Has(json!({ "failed": 1 })))
            .then(Pods(Index(0), Succeed))
            .then(Pods(Index(1), Succeed))
            .then(Holds("Complete")),
        case("elastic", indexed(3, json!({})))
            .then(Pods(Index(2), Succeed))
            .then(Has(json!({ "completedIndexes": "2" })))
            .then(Patch(json!({ "spec": { "parallelism": 1, "completions": 1 } })))
            .then(Has(json!({ "active": 1 })))
            .then(Patch(json!({ "spec": { "parallelism": 4, "completions": 4 } })))
            .then(Has(json!({ "active": 4 }))),
        case("elastic-to-none", indexed(2, json!({})))
            .then(Has(json!({ "active": 2 })))
            .then(Patch(json!({ "spec": { "parallelism": 0, "completions": 0 } })))
            .then(Holds("Complete")),
        case("limit-per-index", indexed(3, json!({ "backoffLimitPerIndex": 1 })))
            .then(Pods(Index(0), Fail(1)))
            .then(Pods(Index(1), Succeed))
            .then(Pods(Index(2), Succeed))
            .then(Pods(Index(0), Fail(1)))
            .then(Holds("Failed")),
        case("second-try-per-index", indexed(2, json!({ "backoffLimitPerIndex": 1 })))
            .then(Pods(Index(0), Fail(1)))
            .then(Pods(Index(0), Succeed))
            .then(Pods(Index(1), Succeed))
            .then(Holds("Complete")),
        case("most-failed-indexes", indexed(3, json!({ "backoffLimitPerIndex": 0, "maxFailedIndexes": 0 })))
            .then(Has(json!({ "active": 3 })))
            .then(Pods(Index(1), Fail(1)))
            .then(Holds("Failed")),
    ]
}

/// Limits of failures.
fn failures() -> Vec<Case> {
    let in_place = |limit: u32| json!({ "backoffLimit": limit, "template": template("OnFailure") });
    vec![
        case("two-tries", json!({ "backoffLimit": 1 }))
            .then(Pods(one(), Fail(1)))
            .then(Pods(one(), Fail(1)))
            .then(Holds("Failed")),
        case("no-second-try", json!({ "backoffLimit": 0, "parallelism": 2, "completions": 2 }))
            .then(Has(json!({ "active": 2 })))
            .then(Pods(one(), Fail(1)))
            .then(Holds("Failed")),
        case("restarts-in-place", in_place(2))
            .then(Pods(one(), Run(1)))
            .then(Has(json!({ "ready": 1 })))
            .then(Pods(one(), Run(2)))
            .then(Holds("Failed")),
        case("no-restart-in-place", in_place(0)).then(Pods(one(), Run(1))).then(Holds("Failed")),
        case("good-after-restart", in_place(2))
            .then(Pods(one(), Run(1)))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case("fails-on-a-node", json!({ "backoffLimit": 0, "parallelism": 2, "completions": 2, "template": placed() }))
            .then(Pods(Living(2), Run(0)))
            .then(Has(json!({ "ready": 2 })))
            .then(Pods(one(), Fail(1)))
            .then(Holds("FailureTarget"))
            .then(Pods(Going, Leave))
            .then(Holds("Failed")),
        case("waits-with-one-ready", json!({ "parallelism": 2, "completions": 2 }))
            .then(Pods(Living(2), Run(0)))
            .then(Has(json!({ "ready": 2 })))
            .then(Pods(one(), Fail(1)))
            .then(Has(json!({ "failed": 1, "active": 1, "ready": 1 }))),
        case("deadline", json!({ "activeDeadlineSeconds": 4, "parallelism": 2 })).then(Holds("Failed")),
        case("deadline-at-once", json!({ "activeDeadlineSeconds": 0 })).then(Holds("Failed")),
        case("deadline-later", json!({}))
            .then(Has(json!({ "active": 1 })))
            .then(Patch(json!({ "spec": { "activeDeadlineSeconds": 3 } })))
            .then(Holds("Failed")),
        case(
            "refused-pods",
            json!({ "template": { "spec": {
            "priorityClassName": "none-such", "restartPolicy": "Never", "containers": [{ "name": "c", "image": "i" }],
        } } }),
        )
        // The first status follows the first attempt to create a Pod.
        .then(Has(json!({ "ready": 0 })))
        .then(Rest(5))
        .then(Patch(json!({ "spec": { "suspend": true } }))),
    ]
}

/// What failures, successes and deletions mean by policy.
fn policies() -> Vec<Case> {
    let by_code = |action: &str| json!([{ "action": action, "onExitCodes": { "operator": "In", "values": [7] } }]);
    let mut named = by_code("FailJob");
    named[0]["name"] = "bad-input".into();
    let disrupted =
        json!([{ "action": "Ignore", "onPodConditions": [{ "type": "DisruptionTarget", "status": "True" }] }]);
    let failure = |rules: Value| json!({ "podFailurePolicy": { "rules": rules } });
    let success = |rule: Value| json!({ "successPolicy": { "rules": [rule] } });
    vec![
        case("job-fails-by-code", failure(by_code("FailJob")))
            .then(Pods(one(), Fail(1)))
            .then(Pods(one(), Fail(7)))
            .then(Holds("Failed")),
        // With its default feature gates, the API server drops the name.
        case("job-fails-by-named-rule", failure(named)).then(Pods(one(), Fail(7))).then(Holds("Failed")),
        case("disruption-ignored", json!({ "backoffLimit": 0, "podFailurePolicy": { "rules": disrupted } }))
            .then(Pods(one(), Disrupt))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case(
            "index-fails-by-code",
            indexed(2, json!({ "backoffLimitPerIndex": 3, "podFailurePolicy": { "rules": by_code("FailIndex") } })),
        )
        .then(Pods(Index(0), Fail(7)))
        .then(Has(json!({ "failedIndexes": "0" })))
        .then(Pods(Index(1), Succeed))
        .then(Holds("Failed")),
        case("counted-by-code", failure(by_code("Count")))
            .then(Pods(one(), Fail(7)))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case("enough-indexes", indexed(3, success(json!({ "succeededIndexes": "1" }))))
            .then(Has(json!({ "active": 3 })))
            .then(Pods(Index(1), Succeed))
            .then(Holds("Complete")),
        case("enough-in-number", indexed(3, success(json!({ "succeededIndexes": "0-2", "succeededCount": 2 }))))
            .then(Has(json!({ "active": 3 })))
            .then(Pods(Index(2), Succeed))
            .then(Has(json!({ "succeeded": 1 })))
            .then(Pods(Index(0), Succeed))
            .then(Holds("Complete")),
        case("replaced-at-once", json!({ "template": placed() }))
            .then(Pods(one(), Run(0)))
            .then(Pods(one(), DeletePod))
            .then(Has(json!({ "active": 1, "failed": 1 })))
            .then(Pods(Going, Leave))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case("replaced-when-failed", json!({ "template": placed(), "podReplacementPolicy": "Failed" }))
            .then(Pods(one(), Run(0)))
            .then(Pods(one(), DeletePod))
            .then(Has(json!({ "active": 0, "terminating": 1 })))
            .then(Rest(3))
            .then(Pods(Going, Leave))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
    ]
}

/// Suspended Jobs.
fn pauses() -> Vec<Case> {
    let suspend = |on: bool| Patch(json!({ "spec": { "suspend": on } }));
    vec![
        case("suspended-at-first", json!({ "suspend": true })).then(Holds("Suspended")),
        case("resumed", json!({ "suspend": true }))
            .then(Holds("Suspended"))
            .then(suspend(false))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        case("suspended-later", json!({ "parallelism": 2, "completions": 3, "template": placed() }))
            .then(Pods(Living(2), Run(0)))
            .then(Has(json!({ "ready": 2 })))
            .then(suspend(true))
            .then(Holds("Suspended"))
            .then(Pods(Going, Leave))
            .then(Has(json!({ "terminating": 0 })))
            .then(suspend(false))
            .then(Has(json!({ "active": 2 }))),
        case("other-node-meanwhile", json!({ "suspend": true }))
            .then(Holds("Suspended"))
            .then(Patch(
                json!({ "spec": { "suspend": false, "template": { "spec": { "nodeSelector": { "disk": "fast" } } } } }),
            ))
            .then(Has(json!({ "active": 1 }))),
        case("limit-lowered-while-suspended", json!({}))
            .then(Pods(one(), Fail(1)))
            .then(Has(json!({ "failed": 1 })))
            .then(Patch(json!({ "spec": { "suspend": true } })))
            .then(Holds("Suspended"))
            .then(Patch(json!({ "spec": { "backoffLimit": 0 } })))
            .then(Rest(4)),
        case("suspended-with-nothing-to-do", json!({ "suspend": true, "completions": 0 })).then(Holds("Complete")),
        case("queue-suspended-after-success", json!({ "parallelism": 2 }))
            .then(Has(json!({ "active": 2 })))
            .then(Pods(one(), Succeed))
            .then(Has(json!({ "succeeded": 1 })))
            .then(suspend(true))
            .then(Rest(3)),
    ]
}

/// Jobs that go.
fn ends() -> Vec<Case> {
    let goes = |name, policy| {
        case(name, json!({ "parallelism": 2 }))
            .then(Has(json!({ "active": 2 })))
            .then(Delete(policy))
            .then(Gone)
            .then(Rest(3))
    };
    vec![
        goes("goes-alone", "Orphan"),
        goes("goes-with-pods", "Background"),
        goes("goes-after-pods", "Foreground"),
        case("comes-again", json!({}))
            .then(Pods(one(), Fail(1)))
            .then(Has(json!({ "failed": 1 })))
            .then(Delete("Background"))
            .then(Gone)
            .then(Create(full(json!({ "parallelism": 2 }))))
            .then(Has(json!({ "active": 2 }))),
        case("not-kept", json!({ "ttlSecondsAfterFinished": 2 })).then(Pods(one(), Succeed)).then(Gone).then(Rest(2)),
        case("not-kept-any-more", json!({}))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete"))
            .then(Patch(json!({ "spec": { "ttlSecondsAfterFinished": 0 } })))
            .then(Gone),
        case("of-another", json!({ "managedBy": "example.com/other" })).then(Rest(4)),
    ]
}

/// A Pod that somebody makes for the Job `job`, which has a selector of its own.
fn by_hand(job: &str, name: &str, restart_policy: &str, phase: Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name, "labels": { "team": job } },
        "spec": template(restart_policy)["spec"], "status": { "phase": phase },
    })
}

/// A Job with a selector of its own, and what was there before it that it selects.
fn case_after<const N: usize>(name: &'static str, pods: [Value; N], mut spec: Value) -> Case {
    let labels = json!({ "team": name });
    let mut template = template("Never");
    template["metadata"]["labels"] = labels.clone();
    for (field, value) in
        [("manualSelector", json!(true)), ("selector", json!({ "matchLabels": labels })), ("template", template)]
    {
        spec[field] = value;
    }
    let script = pods.map(Beside).into_iter().chain([PodsCached, Create(spec)]).collect();
    Case { name, script, expected: Vec::new() }
}

fn with_pod(name: &'static str, pod: &str, restart_policy: &str, phase: Value) -> Case {
    case_after(name, [by_hand(name, pod, restart_policy, phase)], json!({}))
}

/// Pods that come from elsewhere, or go there.
fn strangers() -> Vec<Case> {
    vec![
        with_pod("adopts", "adopts-by-hand", "Never", Value::Null)
            .then(Has(json!({ "active": 1 })))
            .then(Pods(one(), Succeed))
            .then(Holds("Complete")),
        with_pod("adopts-what-ended", "adopts-what-ended-by-hand", "Never", "Succeeded".into()).then(Holds("Complete")),
        case("releases", json!({})).then(Has(json!({ "active": 1 }))).then(Pods(one(), Relabel)).then(Rest(3)),
    ]
}

/// The controllers differ, each time under a rule.
fn by_rule() -> Vec<Case> {
    let old_start = json!({ "status": { "startTime": "2020-01-01T00:00:00Z" } });
    let target = json!({ "status": { "conditions": [{ "type": "FailureTarget", "status": "False" }] } });
    vec![
        case("old-start", json!({ "suspend": true, "activeDeadlineSeconds": 600 }))
            .then(Holds("Suspended"))
            .then(PatchStatus(old_start))
            .then(Patch(json!({ "spec": { "suspend": false } })))
            .then(Rest(4))
            .expect(
                "deadline-waits-for-resume",
                &[
                    "condition 0 Suspended True *",
                    "condition 1 FailureTarget True DeadlineExceeded*",
                    "condition 2 Failed *",
                    "status active null",
                    "event Warning DeadlineExceeded *",
                ],
                &[
                    "condition 0 Suspended False *",
                    "status active 1",
                    "created *",
                    "left *",
                    "event Normal Resumed *",
                    "event Normal SuccessfulCreate *",
                ],
            ),
        case("target-by-hand", json!({ "backoffLimit": 0 }))
            .then(Has(json!({ "active": 1 })))
            .then(PatchStatus(target))
            .then(Pods(one(), Fail(1)))
            .then(Rest(4))
            .expect(
                "condition-set-by-type",
                &["condition 0 FailureTarget False *", "condition 1 FailureTarget True *", "condition 2 Failed *"],
                &["condition 0 FailureTarget True *", "condition 1 Failed *"],
            ),
        with_pod("adopts-what-never-ends", "adopts-what-never-ends-by-hand", "Always", Value::Null)
            .then(Rest(4))
            .expect(
                "adopts-only-what-ends",
                &["left \"adopts-what-never-ends-by-hand*"],
                &["created *", "left *", "event Normal SuccessfulCreate *"],
            ),
        case_after(
            "index-both-ways",
            [("index-both-ways-a", "Failed"), ("index-both-ways-b", "Succeeded")].map(|(name, phase)| {
                let mut pod = by_hand("index-both-ways", name, "Never", phase.into());
                pod["metadata"]["annotations"] = json!({ "batch.kubernetes.io/job-completion-index": "0" });
                pod
            }),
            indexed(2, json!({ "backoffLimitPerIndex": 0 })),
        )
        .then(Rest(4))
        .expect(
            "completed-wins",
            &["left *", "status *"],
            &["created *", "left *", "status *", "event Normal SuccessfulCreate *"],
        ),
    ]
}
