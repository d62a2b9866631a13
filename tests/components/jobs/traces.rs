//! The exact requests that count Pods: every status write in order, the number of removed finalizers, and the change in
//! the metrics of ended Pods.

use std::sync::Arc;

use cronjob_controller::jobs::MAX_UNCOUNTED;
use cronjob_controller::model::{
    BatchJob, BatchJobStatus, ConditionStatus, ExitCodeOperator, ExitCodes, Pod, PodFailureAction, PodFailureRule,
    PodPhase, PodReplacement, PodTemplate, SuccessRule, UncountedPods,
};

use crate::jobs::objects::{
    at, failed, indexed, job, of_index, pod, running, started, succeeded, terminating, uncounted, untracked,
    with_condition,
};
use crate::jobs::server::failure;
use crate::jobs::world::{Run, World};

/// A Job that wants no more Pods, so that only the accounting acts.
fn paused(completions: i32) -> BatchJob {
    let mut job = started(job(0, Some(completions)));
    job.spec.backoff_limit = i32::MAX;
    job
}

/// Uncounted uids and counters of a write.
fn counts(status: &BatchJobStatus) -> (Vec<&str>, Vec<&str>, i32, i32) {
    let lists = status.uncounted.as_ref().unwrap();
    (
        lists.succeeded.iter().map(|uid| uid.as_str()).collect(),
        lists.failed.iter().map(|uid| uid.as_str()).collect(),
        status.succeeded,
        status.failed,
    )
}

fn trace(run: &Run) -> Vec<(Vec<&str>, Vec<&str>, i32, i32)> {
    run.writes.iter().map(counts).collect()
}

fn metrics(run: &Run) -> (i32, i32) {
    (run.outcome.tally.pods_succeeded, run.outcome.tally.pods_failed)
}

#[test]
fn terminated_pods_are_listed_as_uncounted_in_one_write_and_counted_in_a_second() {
    let pods = vec![
        succeeded("a"),
        failed("b"),
        succeeded("c"),
        failed("d"),
        terminating(running("e")),
        terminating(untracked(running("f"))),
        untracked(succeeded("g")),
    ];
    let run = World::new(paused(9), pods).step();
    assert_eq!(trace(&run), [(vec!["a", "c"], vec!["b", "d", "e"], 0, 0), (vec![], vec![], 2, 3)]);
    assert_eq!((run.number("untrack"), metrics(&run)), (5, (2, 3)));
    assert_eq!((run.calls[0].as_str(), run.calls[6].as_str(), run.calls.len()), ("put", "put", 7));
}

#[test]
fn pods_already_listed_as_uncounted_are_counted_with_or_without_their_finalizer() {
    let job = uncounted(paused(9), &["a", "c"], &["b", "d", "gone"]);
    let pods = vec![succeeded("a"), failed("b"), untracked(succeeded("c")), untracked(failed("d")), succeeded("e")];
    let run = World::new(job, pods).step();
    assert_eq!(trace(&run), [(vec!["a", "e"], vec!["b"], 1, 2), (vec![], vec![], 3, 3)]);
    assert_eq!((run.number("untrack"), metrics(&run)), (3, (3, 3)));
}

#[test]
fn a_pod_counted_from_a_live_list_is_not_counted_again_when_the_cache_catches_up() {
    let mut world = World::restarted(started(job(1, Some(3))), Vec::new());
    world.server.pods.insert("a".to_owned().into(), Arc::new(Pod { resource_version: "2".into(), ..succeeded("a") }));
    world.server.edit(|_| {});
    let between = world.server.history.last().unwrap().clone();
    world.step();
    assert_eq!(world.server.job.status.succeeded, 1);
    world.step();
    world.caches.pods = between;
    world.step();
    assert_eq!(world.server.job.status.succeeded, 1);
}

#[test]
fn a_removed_finalizer_that_the_cache_still_shows_is_treated_as_removed() {
    let mut world = World::new(paused(9), vec![succeeded("a"), failed("b")]);
    world.step();
    let (job, pods) = (world.server.history.last().unwrap().clone(), world.caches.pods.clone());
    world.caches.job = job;
    assert!(pods.pods.values().all(|pod| pod.tracked), "the cache of Pods has seen nothing yet");
    let run = world.step();
    assert_eq!(run.calls, [""; 0]);
    // Their uids settle, should another write have left them there.
    world.server.edit(|job| {
        job.status.uncounted = Some(UncountedPods { succeeded: vec!["a".into()], failed: vec![] });
        job.status.succeeded = 0;
    });
    world.server.counted.clear();
    world.caches.job = world.server.history.last().unwrap().clone();
    let run = world.step();
    assert_eq!((trace(&run), run.number("untrack")), (vec![(vec![], vec![], 1, 1)], 0));
}

#[test]
fn no_finalizer_is_removed_if_the_first_status_write_fails() {
    let mut world = World::new(paused(9), vec![succeeded("a"), failed("b")]);
    world.failing = vec![("put".into(), failure(500, "InternalError"))];
    let run = world.step();
    assert_eq!(run.calls, ["put"]);
    assert_eq!(run.error(), Some("tracking status: adding uncounted pods to status: it is InternalError"));
    assert_eq!(metrics(&run), (0, 0));
    world.failing = vec![("put".into(), failure(409, "Conflict"))];
    assert!(world.step().outcome.error.unwrap().conflict);
}

#[test]
fn pods_stay_uncounted_while_their_finalizers_cannot_be_removed() {
    let mut world = World::new(paused(9), vec![succeeded("a"), failed("b")]);
    world.failing = vec![("untrack".into(), failure(500, "InternalError"))];
    let run = world.step();
    assert_eq!(trace(&run), [(vec!["a"], vec!["b"], 0, 0)]);
    assert_eq!(
        (run.number("untrack"), metrics(&run), run.error()),
        (2, (0, 0), Some("tracking status: it is InternalError"))
    );
    world.failing.clear();
    world.sync();
    assert_eq!(trace(&world.step()), [(vec![], vec![], 1, 1)]);
}

#[test]
fn a_failed_finalizer_removal_does_not_keep_other_pods_from_being_counted() {
    let job = uncounted(paused(9), &["gone"], &["b"]);
    let mut world = World::new(job, vec![untracked(failed("b")), succeeded("c"), failed("d"), failed("e")]);
    world.failing = vec![("untrack d".into(), failure(500, "InternalError"))];
    let run = world.step();
    assert_eq!(
        trace(&run),
        [(vec!["c"], vec!["d", "e"], 1, 1), (vec![], vec!["d"], 2, 2)],
        "the partial result is written"
    );
    assert!(run.error().is_some());
}

#[test]
fn one_reconcile_counts_at_most_500_pods_and_the_job_completes_in_the_next() {
    let many: Vec<Pod> = (0..MAX_UNCOUNTED + 1).map(|at| succeeded(&format!("p{at:03}"))).collect();
    let mut world = World::new(paused(501), many);
    let run = world.step();
    assert_eq!((run.number("untrack"), run.last().succeeded), (500, 500));
    assert_eq!(run.conditions(), ["SuccessCriteriaMet=True"]);
    world.sync();
    let run = world.step();
    assert_eq!((run.number("untrack"), run.last().succeeded), (0, 501));
    assert_eq!(run.conditions(), ["SuccessCriteriaMet=True", "Complete=True"]);

    let left: Vec<String> = (0..499).map(|at| format!("f{at:03}")).collect();
    let names: Vec<&str> = left.iter().map(String::as_str).collect();
    let mut pods: Vec<Pod> = names.iter().map(|name| failed(name)).collect();
    pods.extend(["x", "y", "z"].map(succeeded));
    let mut world = World::new(uncounted(paused(9), &[], &names), pods);
    world.failing = vec![("untrack f".into(), failure(500, "InternalError"))];
    let run = world.step();
    assert_eq!(run.writes[0].uncounted.as_ref().unwrap().succeeded.len(), 1, "they use up the room");
}

#[test]
fn a_pod_listed_as_uncounted_keeps_that_outcome_whatever_its_phase() {
    let job = uncounted(paused(9), &["b"], &["a"]);
    let run = World::new(job, vec![succeeded("a"), failed("b")]).step();
    assert_eq!(trace(&run), [(vec![], vec![], 1, 1)]);
    assert_eq!((run.number("untrack"), metrics(&run)), (2, (1, 1)));
}

#[test]
fn active_pods_count_as_failed_if_the_job_fails_but_not_if_it_succeeds_or_is_deleted() {
    let mut failing = started(job(2, Some(5)));
    failing.spec.backoff_limit = 0;
    let run = World::new(failing, vec![failed("a"), running("b"), pod("c")]).step();
    assert!(run.writes[0].is_true("FailureTarget"), "before anything is deleted");
    assert_eq!(trace(&run)[1..], [(vec![], vec!["a", "b", "c"], 0, 0), (vec![], vec![], 0, 3)]);
    assert_eq!((run.number("delete"), run.number("untrack")), (2, 3));

    let mut early = started(indexed(3, 3));
    early.spec.success_policy = Some(vec![SuccessRule { succeeded_indexes: None, succeeded_count: Some(1) }]);
    let pods = vec![of_index(0, succeeded("a")), of_index(1, running("b"))];
    let run = World::new(early, pods).step();
    assert_eq!((run.last().succeeded, run.last().failed, run.number("untrack")), (1, 0, 2));

    let mut deleted = started(job(2, Some(5)));
    deleted.deletion_time = Some(at(0));
    let run = World::new(deleted, vec![running("a"), succeeded("b")]).step();
    assert_eq!((run.number("untrack"), run.number("delete"), run.last().succeeded, run.last().failed), (2, 0, 1, 0));
}

#[test]
fn the_terminal_condition_waits_for_terminating_pods_that_are_already_counted() {
    for (base, name) in [
        (with_condition(paused(9), "FailureTarget", ConditionStatus::True, "BackoffLimitExceeded"), "Failed"),
        (with_condition(paused(9), "SuccessCriteriaMet", ConditionStatus::True, "SuccessPolicy"), "Complete"),
    ] {
        let mut job = base;
        job.spec.pod_replacement = PodReplacement::Failed;
        let mut world = World::new(job, vec![terminating(untracked(running("a")))]);
        let run = world.step();
        assert_eq!((run.last().is_true(name), run.last().terminating), (false, Some(1)));
        world.server.end(&"a".into(), PodPhase::Failed);
        world.sync();
        let run = world.step();
        assert!(run.last().is_true(name));
        assert_eq!(&*run.last().condition(name).unwrap().message, "told before");
    }
}

#[test]
fn an_index_is_counted_once_and_only_if_it_is_below_completions() {
    let mut job = started(indexed(0, 5));
    job.spec.backoff_limit = i32::MAX;
    job.status.completed_indexes = "2,6-9".into();
    job.status.succeeded = 5;
    let pods = vec![
        of_index(1, succeeded("a")),
        of_index(1, succeeded("b")),
        of_index(2, succeeded("c")),
        of_index(5, succeeded("d")),
        succeeded("e"),
        of_index(7, failed("f")),
        of_index(3, failed("g")),
    ];
    let run = World::new(job.clone(), pods).step();
    let texts: Vec<(&str, i32, i32)> =
        run.writes.iter().map(|write| (&*write.completed_indexes, write.succeeded, write.failed)).collect();
    assert_eq!(texts, [("1,2", 5, 0), ("1,2", 5, 1)], "the number stays where the server would not let it fall");
    assert_eq!(run.number("untrack"), 7);
    let run = World::new(job, vec![]).step();
    assert_eq!((run.writes.len(), &*run.last().completed_indexes), (1, "2"), "cut off without news");
}

#[test]
fn a_failed_pod_keeps_its_finalizer_until_it_is_replaced_or_its_index_fails() {
    let mut job = started(indexed(1, 2));
    job.spec.backoff_limit = i32::MAX;
    job.spec.backoff_limit_per_index = Some(1);
    let first = |pods| World::new(job.clone(), pods).step();
    // Within its back-off: held back, not counted.
    let lately = Pod { containers: vec![], creation_time: Some(at(-1)), ..of_index(0, failed("a")) };
    let run = first(vec![lately.clone()]);
    assert_eq!((run.number("untrack"), run.number("create 0"), run.last().failed), (0, 0, 0));
    assert_eq!(run.last().failed_indexes.as_deref(), Some(""));
    // Replaced: counted.
    let replacement = Pod { failure_count: Some("1".into()), ..of_index(0, running("b")) };
    let run = first(vec![lately, replacement]);
    assert_eq!((run.number("untrack"), run.last().failed), (1, 1));
    // Beyond its limit: the index fails, and it is counted.
    let beyond = Pod { failure_count: Some("1".into()), ..of_index(0, failed("c")) };
    let run = first(vec![beyond, of_index(1, running("d"))]);
    assert_eq!((run.number("untrack"), run.last().failed, run.last().failed_indexes.as_deref()), (1, 1, Some("0")));
    assert_eq!(run.outcome.tally.indexes_failed, 1);
}

#[test]
fn a_pod_that_is_removed_with_its_finalizer_is_not_counted_again_while_the_cache_shows_it() {
    let mut world = World::new(paused(9), vec![terminating(failed("a"))]);
    assert_eq!(world.step().last().failed, 1);
    assert!(world.server.pods.is_empty());
    world.caches.job = world.server.history.last().unwrap().clone();
    assert_eq!(world.step().calls, [""; 0]);
}

#[test]
fn many_indexes_are_written_and_lose_their_finalizers_in_batches() {
    let mut job = started(indexed(1100, 1100));
    job.spec.template = Arc::new(PodTemplate::default());
    let pods: Vec<Pod> = (0..1100).map(|index| of_index(index, succeeded(&format!("p{index:04}")))).collect();
    let mut world = World::new(job, pods);
    let run = world.step();
    assert_eq!((&*run.writes[0].completed_indexes, run.number("untrack")), ("0-1099", 500));
    assert_eq!(run.conditions(), ["SuccessCriteriaMet=True"]);
    let portions = [500, 100].map(|_| {
        world.sync();
        world.step().number("untrack")
    });
    assert_eq!((portions, world.server.job.finished()), ([500, 0], true));
}

#[test]
fn an_outcome_is_written_before_its_pod_is_removed_even_while_the_cache_lacks_a_deletion() {
    let mut strict = started(job(1, Some(2)));
    let codes = ExitCodes { container: None, operator: ExitCodeOperator::In, values: vec![1] };
    let action = PodFailureAction::FailJob;
    let rule = PodFailureRule { action, on_exit_codes: Some(codes), on_pod_conditions: Vec::new() };
    strict.spec.pod_failure_policy = Some(vec![rule]);
    let mut world = World::new(strict, vec![running("a"), running("b")]);
    assert_eq!(world.step().number("delete"), 1);
    let left = world.server.pods.values().find(|pod| pod.tracked).unwrap().clone();
    // The cache shows that this one failed, and the other as it was.
    let mut shown = (*world.caches.pods.pods).clone();
    let failed = Pod { uid: left.uid.clone(), key: left.key.clone(), ..failed("a") };
    world.server.touch(&left.uid, |pod| (pod.phase, pod.containers) = (failed.phase, failed.containers.clone()));
    shown.insert(left.uid.clone(), world.server.pods[&left.uid].clone());
    world.caches.pods.pods = Arc::new(shown);
    let run = world.step();
    assert!(run.writes[0].is_true("FailureTarget"), "{:?}", run.calls);
    assert_eq!(run.calls[0], "put");
}

#[test]
fn a_plain_success_takes_one_write() {
    let run = World::new(started(job(1, Some(1))), vec![succeeded("a")]).step();
    assert_eq!(trace(&run), [(vec![], vec![], 1, 0)]);
    assert!(run.writes[0].is_true("SuccessCriteriaMet"));
    assert_eq!((run.last().completion_time, run.last().is_true("Complete")), (Some(at(0)), true));
    assert_eq!(run.reasons(), ["Completed"]);
    assert_eq!(run.outcome.tally.finished, Some((true, "CompletionsReached".into())));
}

#[test]
fn pods_stopped_by_a_success_policy_never_count_as_failed_even_over_several_reconciles() {
    // In the second case more succeed at once than one step counts.
    for successes in [1, 600] {
        let mut early = started(indexed(700, 700));
        let rule = SuccessRule { succeeded_indexes: None, succeeded_count: Some(successes) };
        early.spec.success_policy = Some(vec![rule]);
        let pod = |index| {
            let name = format!("p{index:03}");
            of_index(index, if index < successes { succeeded(&name) } else { running(&name) })
        };
        let mut world = World::new(early, (0..700).map(pod).collect());
        for _ in 0..2 {
            world.step();
            world.sync();
        }
        let status = &world.server.job.status;
        assert_eq!((status.succeeded, status.failed), (successes, 0));
    }
}

#[test]
fn a_pod_that_a_success_stops_is_deleted_at_once_although_its_finalizer_stays() {
    let mut early = started(indexed(2, 2));
    early.spec.success_policy = Some(vec![SuccessRule { succeeded_indexes: None, succeeded_count: Some(1) }]);
    let mut world = World::new(early, vec![of_index(0, succeeded("a")), of_index(1, running("b"))]);
    world.failing = vec![("untrack b".into(), failure(503, "ServiceUnavailable"))];
    let run = world.step();
    assert_eq!((run.number("delete b"), run.last().is_true("SuccessCriteriaMet")), (1, true), "{:?}", run.calls);
}
