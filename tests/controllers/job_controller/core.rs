//! Creating, counting and deleting Pods. Each is counted once, wherever the process crashes.

use std::sync::{Arc, Mutex};

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::sandbox::store::Store;
use cronjob_controller::sandbox::tap::{Served, Tap};
use serde_json::{Value, json};

use crate::job_controller::world::*;

#[tokio::test(start_paused = true)]
async fn a_job_runs_its_pod_and_completes() {
    let world = World::new();
    let job = world.create("one", json!({})).await;
    world.settle().await;
    let pods = world.active("one").await;
    assert_eq!((pods.len(), world.numbers("one")), (1, [1, 0, 0, 0]));
    assert!(is_tracked(&pods[0]) && name_of(&pods[0]).starts_with("one-"));
    assert_eq!(pods[0]["metadata"]["ownerReferences"][0]["uid"], job["metadata"]["uid"]);
    world.run(&pods[0]).await;
    world.settle().await;
    assert_eq!(world.status("one")["ready"], 1);
    world.succeed(&pods[0]).await;
    world.settle().await;
    assert_eq!(
        (world.numbers("one"), world.conditions("one")),
        ([0, 1, 0, 0], vec!["SuccessCriteriaMet".into(), "Complete".into()])
    );
    assert!(world.status("one")["completionTime"].is_string());
    world.check_finalizers().await;
    let mut reasons = world.events(&job).await;
    reasons.sort();
    assert_eq!(reasons, ["Completed", "SuccessfulCreate"]);
    let of = "completion_mode=\"NonIndexed\",result=\"succeeded\"";
    assert_eq!(world.metric(&format!("job_controller_job_pods_finished_total{{{of}}}")), 1.0);
    let finished = format!("job_controller_jobs_finished_total{{{of},reason=\"CompletionsReached\"}}");
    assert_eq!(world.metric(&finished), 1.0);
    let tracked = "job_controller_terminated_pods_tracking_finalizer_total{event=\"add\"}";
    assert_eq!(world.metric(tracked), 1.0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_controller_that_restarts_between_all_reconciles_counts_each_pod_once() {
    let mut world = World::new();
    world.create("one", json!({"backoffLimit": 1})).await;
    world.settle().await;
    world.restart().await;
    world.settle().await;
    let pods = world.active("one").await;
    assert_eq!(pods.len(), 1);
    world.kill().await;
    world.fail(&pods[0], 1).await;
    world.start();
    world.pass(30).await;
    assert_eq!(world.numbers("one"), [1, 0, 1, 0]);
    world.restart().await;
    world.settle().await;
    let pods = world.active("one").await;
    world.kill().await;
    world.succeed(&pods[0]).await;
    world.start();
    world.settle().await;
    assert_eq!((world.numbers("one"), world.conditions("one").len()), ([0, 1, 1, 0], 2));
    world.restart().await;
    world.settle().await;
    assert_eq!(world.numbers("one"), [0, 1, 1, 0]);
    world.check_finalizers().await;
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_work_queue_replaces_failures_until_the_first_success() {
    let world = World::new();
    world.create("queue", json!({"parallelism": 2})).await;
    world.settle().await;
    world.fail(&world.active("queue").await[0], 1).await;
    world.pass(30).await;
    assert_eq!(world.numbers("queue"), [2, 0, 1, 0]);
    world.succeed(&world.active("queue").await[0]).await;
    world.settle().await;
    assert_eq!(world.numbers("queue"), [1, 1, 1, 0]);
    world.fail(&world.active("queue").await[0], 1).await;
    world.pass(30).await;
    assert_eq!((world.numbers("queue"), world.conditions("queue").len()), ([0, 1, 2, 0], 2));
    world.check_finalizers().await;
    world.end().await;
}

/// As the peer.
#[tokio::test(start_paused = true)]
async fn a_work_queue_that_had_a_success_is_complete_when_it_is_suspended() {
    let world = World::new();
    world.create("queue", json!({"parallelism": 3})).await;
    world.settle().await;
    world.succeed(&world.active("queue").await[0]).await;
    world.settle().await;
    world.patch("queue", json!({"spec": {"suspend": true}})).await;
    world.settle().await;
    assert_eq!((world.conditions("queue").len(), world.numbers("queue")), (2, [0, 1, 0, 0]));
    world.check_finalizers().await;
    world.end().await;
}

/// More than may be created or recorded in one step.
#[tokio::test(start_paused = true)]
async fn a_job_with_more_pods_than_one_reconcile_handles_converges() {
    let world = World::without_wait_for_scheduler().await;
    world.create("many", json!({"parallelism": 700, "completions": 700, "backoffLimit": 100})).await;
    world.pass(20).await;
    let pods = world.active("many").await;
    assert_eq!(pods.len(), 700);
    for (at, pod) in pods.iter().enumerate() {
        if at < 2 { world.fail(pod, 1).await } else { world.succeed(pod).await }
    }
    world.pass(60).await;
    assert_eq!(world.numbers("many"), [2, 698, 2, 0]);
    for pod in world.active("many").await {
        world.succeed(&pod).await;
    }
    world.pass(30).await;
    assert_eq!((world.numbers("many"), world.conditions("many").len()), ([0, 700, 2, 0], 2));
    let finished = |result: &str| {
        let of = format!("completion_mode=\"NonIndexed\",result=\"{result}\"");
        world.metric(&format!("job_controller_job_pods_finished_total{{{of}}}"))
    };
    assert_eq!((finished("succeeded"), finished("failed")), (700.0, 2.0));
    world.check_finalizers().await;
    world.end().await;
}

/// How many objects each list by a label asked for.
#[derive(Default)]
struct Pages(Mutex<Vec<usize>>);

impl Tap for Pages {
    fn on_written(&self, _store: &Store) {}

    fn on_served(&self, served: &Served<'_>) {
        let options = &served.call.options;
        if served.call.verb == Verb::List && !options.label_selector.is_empty() {
            self.0.lock().unwrap().push(options.limit);
        }
    }
}

/// The Pods of a Job can be more than a process has memory for as the server tells them.
#[tokio::test(start_paused = true)]
async fn a_new_leader_lists_many_pods_page_by_page() {
    let mut world = World::without_wait_for_scheduler().await;
    world.create("many", json!({"parallelism": 600, "completions": 600})).await;
    world.pass(20).await;
    world.kill().await;
    world.succeed(&world.active("many").await[0]).await;
    let pages = Arc::new(Pages::default());
    assert!(world.sandbox.listen(pages.clone()));
    world.start();
    world.settle().await;
    assert_eq!(*pages.0.lock().unwrap(), [500, 500]);
    assert_eq!((world.numbers("many"), world.pods_of("many").await.len()), ([599, 1, 0, 0], 600));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn surplus_pods_do_not_count_as_failures() {
    let world = World::new();
    world.create("wide", json!({"parallelism": 5, "completions": 10, "backoffLimit": 2})).await;
    world.settle().await;
    world.patch("wide", json!({"spec": {"parallelism": 2}})).await;
    world.settle().await;
    assert_eq!((world.active("wide").await.len(), world.numbers("wide")), (2, [2, 0, 0, 0]));
    world.patch("wide", json!({"spec": {"parallelism": 4}})).await;
    world.settle().await;
    assert_eq!(world.numbers("wide"), [4, 0, 0, 0]);
    world.check_finalizers().await;
    world.end().await;
}

/// The controller dies half way through the finalizers.
#[tokio::test(start_paused = true)]
async fn one_failure_among_successes_fails_the_job_whichever_process_counts_them() {
    let mut world = World::new();
    world.create("strict", json!({"parallelism": 10, "completions": 10, "backoffLimit": 0})).await;
    world.settle().await;
    let pods = world.active("strict").await;
    world.kill().await;
    world.fail(&pods[0], 1).await;
    for pod in &pods[1..] {
        world.succeed(pod).await;
    }
    let half = Fault::refuse(500, None).on(Verb::Patch).resource("", "pods").skip(5).times(5);
    world.sandbox.faults().install(half);
    world.start();
    while world.status("strict")["failed"].is_null() && world.status("strict")["succeeded"].is_null() {
        tokio::task::yield_now().await;
    }
    world.restart().await;
    world.settle().await;
    assert_eq!((world.conditions("strict").len(), world.numbers("strict")), (2, [0, 9, 1, 0]));
    assert_eq!(world.why("strict", "Failed").0, "BackoffLimitExceeded");
    world.check_finalizers().await;
    world.end().await;
}

/// More Pods than one step frees.
#[tokio::test(start_paused = true)]
async fn a_job_that_fails_early_leaves_no_pod_with_a_finalizer() {
    let mut world = World::new();
    let spec = json!({"completionMode": "Indexed", "parallelism": 600, "completions": 600, "backoffLimit": 0});
    world.create("strict", spec).await;
    while world.active("strict").await.is_empty() {
        world.pass(1).await;
    }
    world.fail(&world.active("strict").await[0], 1).await;
    world.pass(2).await;
    world.restart().await;
    world.pass(60).await;
    assert_eq!(world.conditions("strict"), ["FailureTarget", "Failed"]);
    let expected = ("BackoffLimitExceeded".to_owned(), "Job has reached the specified backoff limit".to_owned());
    assert_eq!(world.why("strict", "Failed"), expected);
    assert_eq!(world.active("strict").await.len(), 0);
    assert!(!world.all_pods().await.iter().any(is_tracked));
    world.end().await;
}

/// Whichever way a Job is deleted.
#[tokio::test(start_paused = true)]
async fn pods_of_a_deleted_job_keep_no_finalizer() {
    for propagation in ["Orphan", "Background", "Foreground"] {
        let world = World::new();
        world.create("gone", json!({"parallelism": 3})).await;
        world.settle().await;
        for pod in world.active("gone").await {
            world.run(&pod).await;
        }
        world.delete("gone", propagation).await;
        world.pass(20).await;
        assert_eq!(world.job("gone"), Value::Null, "{propagation}");
        let left = world.all_pods().await;
        assert!(!left.iter().any(is_tracked), "{propagation}: {left:#?}");
        assert_eq!(left.len(), if propagation == "Orphan" { 3 } else { 0 }, "{propagation}");
        let counts = world.counts();
        assert_eq!((counts[0].engine.cells, counts[0].engine.queues.delayed), (0, 0), "{propagation}");
        world.end().await;
    }
}

/// A Pod that the built-in controller adopted, or whose restartPolicy an admission policy wrote (ADR 0074).
#[tokio::test(start_paused = true)]
async fn a_pod_of_a_job_counts_though_it_never_ends() {
    let world = World::new();
    let job = world.create("has", json!({"suspend": true})).await;
    let pod = world
        .create_pod(&json!({
            "metadata": {"name": "always", "labels": job["spec"]["template"]["metadata"]["labels"],
                "finalizers": ["batch.kubernetes.io/job-tracking"], "ownerReferences": [{"apiVersion": "batch/v1",
                    "kind": "Job", "name": "has", "uid": job["metadata"]["uid"], "controller": true}]},
            "spec": {"restartPolicy": "Always", "containers": [{"name": "c", "image": "i"}]},
        }))
        .await;
    world.patch("has", json!({"spec": {"suspend": false}})).await;
    world.settle().await;
    assert_eq!(world.active("has").await.iter().map(name_of).collect::<Vec<_>>(), ["always"], "no second one");
    world.run(&pod).await;
    world.delete("has", "Foreground").await;
    world.pass(20).await;
    assert_eq!((world.job("has"), world.all_pods().await.len()), (Value::Null, 0));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_deleted_while_no_controller_runs_frees_its_pods_later() {
    let mut world = World::new();
    world.create("gone", json!({"parallelism": 3})).await;
    world.settle().await;
    world.kill().await;
    world.delete("gone", "Background").await;
    world.pass(10).await;
    assert_eq!(world.all_pods().await.iter().filter(|pod| is_tracked(pod)).count(), 3);
    world.start();
    world.pass(10).await;
    assert_eq!(world.all_pods().await.len(), 0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_that_is_recreated_under_its_name_starts_from_zero() {
    let world = World::new();
    for round in 0..3 {
        world.create("again", json!({"backoffLimit": 5})).await;
        world.settle().await;
        let pods = world.active("again").await;
        assert_eq!((pods.len(), world.numbers("again")), (1, [1, 0, 0, 0]), "{round}");
        world.fail(&pods[0], 1).await;
        world.pass(2).await;
        world.delete("again", "Background").await;
    }
    world.end().await;
}

/// A Pod of the Job before was on its way when its name was taken anew.
#[tokio::test(start_paused = true)]
async fn a_job_waits_for_no_pod_of_an_earlier_job_of_its_name() {
    let world = World::new();
    let slow = Fault::new(Action::DelayAnswer(seconds(4))).on(Verb::Create).resource("", "pods").times(1);
    world.sandbox.faults().install(slow);
    world.create("again", json!({})).await;
    world.pass(2).await;
    assert_eq!(world.pods_of("again").await.len(), 1, "it is there, and its controller does not know");
    world.delete("again", "Background").await;
    let job = world.create("again", json!({})).await;
    world.pass(10).await;
    let pods = world.active("again").await;
    assert_eq!((pods.len(), world.numbers("again")), (1, [1, 0, 0, 0]));
    assert_eq!(pods[0]["metadata"]["ownerReferences"][0]["uid"], job["metadata"]["uid"]);
    world.end().await;
}

/// The second Pod after ten seconds, the third after twenty more.
#[tokio::test(start_paused = true)]
async fn pods_that_fail_are_replaced_after_growing_waits() {
    let world = World::new();
    world.create("slow", json!({"backoffLimit": 6})).await;
    world.settle().await;
    for wait in [10, 20, 40] {
        world.fail(&world.active("slow").await[0], 1).await;
        world.pass(wait - 1).await;
        assert_eq!(world.active("slow").await.len(), 0, "{wait}");
        world.pass(3).await;
        assert_eq!(world.active("slow").await.len(), 1, "{wait}");
    }
    world.end().await;
}

/// A Pod that something else holds keeps the Job from ending. `tests/live/e2e` has the same for success.
#[tokio::test(start_paused = true)]
async fn a_job_ends_only_once_its_pods_are_gone() {
    let world = World::new();
    let held = json!({"metadata": {"finalizers": ["acme.io/held"]}, "spec": {"restartPolicy": "Never",
        "containers": [{"name": "c", "image": "i"}]}});
    world.create("held", json!({"parallelism": 2, "backoffLimit": 0, "template": held})).await;
    world.settle().await;
    let pods = world.active("held").await;
    world.fail(&pods[0], 1).await;
    world.settle().await;
    assert_eq!((world.conditions("held"), world.numbers("held")), (vec!["FailureTarget".into()], [0, 0, 2, 1]));
    world.patch_pod(&pods[1], json!({"metadata": {"finalizers": null}})).await;
    world.settle().await;
    assert_eq!((world.conditions("held").len(), world.numbers("held")), (2, [0, 0, 2, 0]));
    world.end().await;
}
