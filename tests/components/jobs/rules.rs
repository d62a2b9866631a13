//! Each deviation from the upstream Job controller, by its name.

use std::sync::Arc;

use cronjob_controller::jobs::names::MANAGED_BY_US;
use cronjob_controller::jobs::{
    Answer, BATCH_PERIOD, JobCache, MAX_PODS_PER_STEP, Mandate, Memory, Next, Operation, Orphan, Step, deadline,
    on_job_added, on_pod_added, on_pod_deleted, orphan, sweep_result,
};
use cronjob_controller::model::{
    ApiFailure, BatchJob, ConditionStatus, ContainerStatus, ExitCodeOperator, ExitCodes, Labels, ObjectKey, Pod,
    PodCondition, PodFailureAction, PodFailureRule, PodPhase, SuccessRule, Termination,
};

use crate::jobs::objects::{
    at, failed, indexed, job, of_index, running, started, succeeded, terminating, uncounted, untracked, with_condition,
};
use crate::jobs::server::failure;
use crate::jobs::world::World;

/// A cache with this Job, or with none.
struct Jobs(Option<BatchJob>);

impl JobCache for Jobs {
    fn get(&self, _: &ObjectKey) -> Option<Arc<BatchJob>> {
        self.0.clone().map(Arc::new)
    }
    fn selecting(&self, _: &str, labels: &Labels) -> Vec<ObjectKey> {
        self.0.iter().filter(|job| job.spec.selector.matches(labels)).map(|job| job.key.clone()).collect()
    }
}

/// The Pod, ended a second ago.
fn lately(pod: Pod) -> Pod {
    let terminated = Some(Termination { exit_code: 1, finished_at: Some(at(-1)) });
    Pod { containers: vec![ContainerStatus { terminated, ..ContainerStatus::default() }], ..pod }
}

#[test]
fn active_in_back_off() {
    let mut ready = running("b");
    ready.conditions = vec![PodCondition {
        condition_type: "Ready".into(),
        status: ConditionStatus::True,
        last_transition_time: None,
    }];
    let run = World::new(started(job(2, Some(5))), vec![lately(failed("a")), ready.clone()]).step();
    assert_eq!((run.number("create"), run.last().active, run.last().ready), (0, 1, Some(1)));

    let mut per_index = started(indexed(2, 2));
    per_index.spec.backoff_limit_per_index = Some(3);
    let pods = vec![of_index(0, lately(failed("a"))), of_index(1, ready)];
    let run = World::new(per_index, pods).step();
    assert_eq!((run.number("create"), run.last().active, run.last().ready), (0, 1, Some(1)));
}

#[test]
fn expectations_by_uid() {
    let mut world = World::new(job(1, Some(1)), vec![]);
    assert_eq!(world.step().number("create"), 1);
    world.server.pods.clear();
    world.server.edit(|job| (job.uid, job.status) = ("recreated".into(), Default::default()));
    world.caches.job = world.server.history.last().unwrap().clone();
    assert_eq!(world.step().number("create"), 1, "the Pod of the Job before is not waited for");
}

#[test]
fn first_verdict_holds() {
    let mut paused = started(job(0, Some(9)));
    paused.spec.backoff_limit = i32::MAX;
    let run = World::new(uncounted(paused, &["b"], &["a"]), vec![succeeded("a"), failed("b")]).step();
    assert_eq!((run.last().succeeded, run.last().failed), (1, 1));
}

#[test]
fn completed_wins() {
    let mut both = started(indexed(2, 2));
    both.spec.backoff_limit_per_index = Some(0);
    let pods = vec![of_index(0, failed("a")), of_index(0, succeeded("b")), of_index(1, running("c"))];
    let run = World::new(both, pods).step();
    assert_eq!((&*run.last().completed_indexes, run.last().failed_indexes.as_deref()), ("0", Some("")));
}

#[test]
fn condition_set_by_type() {
    let mut strict = with_condition(started(job(1, Some(1))), "FailureTarget", ConditionStatus::False, "Mine");
    strict.spec.backoff_limit = 0;
    let run = World::new(strict, vec![failed("a")]).step();
    assert_eq!(run.conditions(), ["FailureTarget=True", "Failed=True"]);
}

#[test]
fn completion_waits_for_expectations() {
    let mut world = World::new(started(job(2, Some(2))), vec![succeeded("a")]);
    assert_eq!(world.step().number("create"), 1);
    world.server.edit(|job| job.spec.completions = Some(1));
    world.caches.job = world.server.history.last().unwrap().clone();
    world.step();
    assert!(!world.server.job.status.is_true("SuccessCriteriaMet"), "a Pod that was created is not visible yet");
    world.sync();
    world.step();
    world.sync();
    world.step();
    assert!(world.server.job.status.is_true("Complete"));
}

#[test]
fn no_end_without_start() {
    let mut suspended = with_condition(started(job(2, Some(2))), "Suspended", ConditionStatus::True, "JobSuspended");
    suspended.spec.suspend = true;
    (suspended.status.start_time, suspended.status.succeeded) = (None, 2);
    let mut world = World::new(suspended, vec![]);
    world.step();
    assert!(!world.server.job.finished());
    world.server.edit(|job| job.spec.suspend = false);
    world.sync();
    world.step();
    world.sync();
    world.step();
    assert!(world.server.job.status.is_true("Complete"));
}

#[test]
fn deadline_waits_for_resume() {
    let mut resumed = with_condition(started(job(1, Some(1))), "Suspended", ConditionStatus::True, "JobSuspended");
    resumed.spec.active_deadline_s = Some(10);
    let run = World::new(resumed, vec![]).step();
    assert_eq!((run.conditions(), run.last().start_time), (vec!["Suspended=False".to_owned()], Some(at(0))));
}

#[test]
fn a_reworded_condition_resumes_no_running_job() {
    let put = |job| with_condition(job, "Suspended", ConditionStatus::False, "Mine");
    for foreign in [put(started(job(1, Some(1)))), put(put(started(job(1, Some(1)))))] {
        let run = World::new(foreign, vec![running("a")]).step();
        assert_eq!((run.reasons(), run.conditions()), (vec![], vec!["Suspended=False".to_owned()]));
        assert_eq!(run.last().start_time, Some(at(-100)));
    }
}

#[test]
fn rewording_a_condition_leaves_the_deadline() {
    let mut foreign = with_condition(started(job(1, Some(1))), "Suspended", ConditionStatus::False, "Mine");
    foreign.spec.active_deadline_s = Some(200);
    let mut world = World::new(foreign, vec![running("a")]);
    world.step();
    assert_eq!(deadline(&world.server.job), Some(at(100)));
}

/// `tests/live/versions.rs` covers every fallback on the servers that need it.
#[test]
fn status_fits_server() {
    let mut resumed = with_condition(started(job(1, Some(1))), "Suspended", ConditionStatus::True, "JobSuspended");
    resumed.spec.active_deadline_s = Some(10);
    let mut world = World::new(resumed, vec![]);
    world.server.rejects = |job, new| {
        (job.status.start_time != new.start_time).then_some("startTime cannot be removed for unsuspended job")
    };
    let run = world.step();
    assert_eq!((run.error(), run.last().start_time), (None, Some(at(-100))));
    assert_eq!(run.reasons(), ["SuccessfulCreate", "Resumed"]);
    for (now, exceeded) in [(9, false), (10, true)] {
        world.now = at(now);
        world.restart(0, 0);
        world.step();
        assert_eq!(world.server.job.status.is_true("FailureTarget"), exceeded, "{now} s after the resume");
    }
}

#[test]
fn a_rejected_fallback_is_an_error_and_keeps_the_finalizer() {
    let mut world = World::new(started(job(1, Some(1))), vec![succeeded("a")]);
    world.server.rejects = |_, _| Some("cannot set SuccessCriteriaMet=True for Job without SuccessPolicy");
    let run = world.step();
    assert_eq!(run.calls, ["put", "put"]);
    assert!(run.error().is_some_and(|error| error.contains("SuccessCriteriaMet")));
}

#[test]
fn verdict_before_deletions() {
    let mut early = started(indexed(3, 3));
    early.spec.backoff_limit = 0;
    early.spec.success_policy = Some(vec![SuccessRule { succeeded_indexes: None, succeeded_count: Some(1) }]);
    let pods = vec![of_index(0, succeeded("a")), of_index(1, running("b")), of_index(2, running("c"))];
    let mut world = World::new(early.clone(), pods.clone());
    world.failing = vec![("delete c".into(), failure(500, "InternalError"))];
    assert_eq!(world.step().calls[..5], ["put", "untrack b", "untrack c", "delete b", "delete c"]);
    world.failing.clear();
    for uid in ["b", "c"] {
        world.sync();
        world.step();
        world.server.end(&uid.into(), PodPhase::Failed);
    }
    world.sync();
    world.step();
    let status = &world.server.job.status;
    assert!(status.is_true("Complete") && status.failed == 0, "{status:#?}");
    // A Pod that must not be changed is stopped all the same.
    let mut strict = World::new(early, pods);
    strict.failing = vec![("untrack b".into(), failure(403, "Forbidden"))];
    assert_eq!(strict.step().number("delete b"), 1);
}

#[test]
fn end_not_before_start() {
    let mut world = World::new(started(job(1, Some(1))), vec![succeeded("a")]);
    world.now = at(-3600);
    let start = world.server.job.status.start_time;
    assert!(start > Some(world.now));
    assert_eq!(world.step().last().completion_time, start);
}

#[test]
fn succeeded_falls_in_tandem() {
    for (parallelism, succeeded) in [(7, 5), (4, 3)] {
        let mut shrunk = started(indexed(parallelism, 4));
        (shrunk.status.completed_indexes, shrunk.status.succeeded) = ("0,1,3-5".into(), 5);
        let run = World::new(shrunk, vec![of_index(2, running("a"))]).step();
        assert_eq!((run.last().succeeded, &*run.last().completed_indexes), (succeeded, "0,1,3"));
    }
}

#[test]
fn ending_namespace_creates_nothing() {
    let mut world = World::new(started(job(3, Some(3))), vec![]);
    let refused = ApiFailure { namespace_terminating: true, ..failure(403, "Forbidden") };
    world.failing = vec![("create".into(), refused)];
    let run = world.step();
    assert_eq!((run.error(), run.reasons().len(), run.number("create")), (None, 0, 1));
    assert_eq!(world.server.job.status.active, 0);
}

#[test]
fn failed_creation_is_none() {
    let mut world = World::new(started(job(1, Some(1))), vec![]);
    world.failing = vec![("create".into(), failure(403, "Forbidden"))];
    let tally = world.step().outcome.tally;
    assert_eq!((tally.pods_created, tally.pods_not_created), (0, 1));
}

#[test]
fn deletions_in_portions() {
    let number = MAX_PODS_PER_STEP + 100;
    let ended =
        with_condition(started(job(700, Some(700))), "FailureTarget", ConditionStatus::True, "DeadlineExceeded");
    let pods = (0..number).map(|number| running(&format!("p{number:03}"))).collect();
    let world = World::new(ended, pods);
    let (mandate, mut memory) = (Mandate::all(MANAGED_BY_US), Memory::trusting("job-uid".into()));
    let mut step = Step::begin(&mandate, world.caches.job.job.clone(), &world.caches, &mut memory, at(0));
    let Next::Calls(first) = step.advance() else { panic!("nothing is deleted") };
    (0..first.len()).for_each(|place| step.answer(place, Answer::Deleted(Ok(()))));
    let Next::Calls(second) = step.advance() else { panic!("the rest is not deleted") };
    assert_eq!((first.len(), second.len()), (MAX_PODS_PER_STEP, 100));
}

#[test]
fn fresh_process_asks() {
    let mut world = World::restarted(started(job(1, Some(2))), vec![succeeded("a")]);
    let run = world.step();
    assert_eq!(run.calls[..3], ["listPods", "getJob", "create"]);
    assert_eq!(World::new(started(job(1, Some(2))), vec![succeeded("a")]).step().calls[0], "create");
}

#[test]
fn fresh_process_asks_until_the_server_knows_as_much_as_the_cache() {
    let mut world = World::restarted(started(job(1, Some(2))), vec![succeeded("a")]);
    (world.caches.knows_version, world.caches.pods.version) = (true, 9);
    let run = world.step();
    assert_eq!(run.calls, ["listPods", "getJob"]);
    assert!(run.error().is_some());
}

#[test]
fn a_surplus_pod_that_is_not_as_the_cache_shows_it_is_not_stopped_uncounted() {
    let mut world = World::new(started(job(1, Some(3))), vec![running("a"), running("b")]);
    world.failing = vec![("untrack".into(), failure(409, "Conflict"))];
    assert_eq!(world.step().number("delete"), 0);
    world.failing.clear();
    assert_eq!(world.step().calls[..2], ["listPods", "getJob"]);
}

#[test]
fn a_status_write_that_conflicts_is_not_retried_with_the_same_version() {
    let mut world = World::new(started(job(1, Some(1))), vec![running("a")]);
    world.failing = vec![("put".into(), failure(409, "Conflict"))];
    assert!(world.step().error().is_some());
    world.failing.clear();
    assert_eq!(world.step().calls[..2], ["listPods", "getJob"]);
}

#[test]
fn a_rejected_release_keeps_no_other_pod_from_being_adopted() {
    let stray = Pod { labels: Labels::new(), ..running("a") };
    let orphan = Pod { controller: None, ..running("b") };
    let mut world = World::new(started(job(2, Some(2))), vec![stray, orphan]);
    world.failing = vec![("release".into(), failure(403, "Forbidden"))];
    let run = world.step();
    assert_eq!(run.calls, ["release a", "getJob", "adopt b"]);
    assert!(run.error().is_some());
}

#[test]
fn a_finalizer_that_stays_is_no_deletion_that_failed() {
    let mut world = World::new(started(job(1, Some(2))), vec![running("a"), running("b")]);
    world.failing = vec![("untrack".into(), failure(403, "Forbidden"))];
    let run = world.step();
    assert_eq!((run.number("untrack"), run.number("delete"), run.reasons()), (1, 0, vec!["FailedRemoveFinalizer"]));
    assert!(run.error().unwrap().starts_with("removing completion finalizer: "), "{:?}", run.error());
}

#[test]
fn waiting_index_steps_aside() {
    let mut one_by_one = started(indexed(1, 3));
    one_by_one.spec.backoff_limit_per_index = Some(3);
    let run = World::new(one_by_one, vec![lately(of_index(0, failed("a")))]).step();
    assert_eq!((run.number("create 1"), run.number("create")), (1, 1));
}

#[test]
fn back_off_outlives_process() {
    let mut failing = started(job(1, Some(1)));
    failing.status.failed = 1;
    let run = World::restarted(failing, vec![untracked(lately(failed("a")))]).step();
    assert_eq!(run.number("create"), 0, "{:?}", run.calls);
    assert_eq!(run.outcome.requeue, Some(std::time::Duration::from_secs(9)));
}

#[test]
fn failure_not_ahead() {
    let ended_in = |seconds: i64, pod: Pod| {
        let terminated = Some(Termination { exit_code: 1, finished_at: Some(at(seconds)) });
        Pod { containers: vec![ContainerStatus { terminated, ..ContainerStatus::default() }], ..pod }
    };
    let whole = started(job(1, Some(1)));
    let mut by_index = started(indexed(1, 1));
    by_index.spec.backoff_limit_per_index = Some(3);
    for (job, pod) in [(whole, failed("a")), (by_index, of_index(0, failed("a")))] {
        for mut world in
            [World::new, World::restarted].map(|world| world(job.clone(), vec![ended_in(7200, pod.clone())]))
        {
            // A clock that is set back meanwhile begins the wait anew, and no more.
            for (now_s, created, wait_s) in [(0, 0, Some(10)), (4, 0, Some(6)), (-3600, 0, Some(10)), (-3590, 1, None)]
            {
                world.now = at(now_s);
                let run = world.step();
                assert_eq!(run.number("create"), created, "at {now_s}: {:?}", run.calls);
                if let Some(wait_s) = wait_s {
                    assert_eq!(run.outcome.requeue, Some(std::time::Duration::from_secs(wait_s)), "at {now_s}");
                }
                world.sync();
            }
        }
    }
}

#[test]
fn deadline_never_overflows() {
    for seconds in [9_223_372_037, i64::MAX] {
        let mut patient = started(job(1, Some(1)));
        patient.spec.active_deadline_s = Some(seconds);
        let run = World::new(patient, vec![running("a")]).step();
        assert!(run.writes.iter().all(|status| !status.is_true("FailureTarget")), "{seconds}");
    }
}

#[test]
fn orphan_asks_server() {
    let asked = Orphan::Unless { job: ObjectKey::new("ns", "job"), uid: "job-uid".into() };
    assert_eq!(orphan(&Mandate::all(MANAGED_BY_US), &failed("a"), &Jobs(None)), asked);
}

#[test]
fn sweep_retries() {
    let done = || Answer::Pod(Ok(Arc::new(failed("a"))));
    assert!(sweep_result([done(), Answer::Pod(Err(failure(500, "InternalError")))]).is_err());
    assert!(sweep_result([done(), Answer::Pod(Err(failure(404, "NotFound")))]).is_ok());
}

#[test]
fn finished_swept_at_start() {
    let ended = with_condition(started(job(1, Some(1))), "Complete", ConditionStatus::True, "CompletionsReached");
    let operations = on_job_added(&Mandate::all(MANAGED_BY_US), &ended).operations;
    assert!(matches!(&operations[..], [Operation::Sync(_), Operation::Sweep { uid, .. }] if *uid == ended.uid));
}

#[test]
fn late_pod_freed() {
    let ended = with_condition(started(job(1, Some(1))), "Complete", ConditionStatus::True, "CompletionsReached");
    let late = running("a");
    let freed = [Operation::Orphan(late.key.clone())];
    assert_eq!(on_pod_added(&late, &Jobs(Some(ended))).operations, freed);
}

#[test]
fn going_job_frees_all() {
    let going = BatchJob { deletion_time: Some(at(0)), ..started(job(1, Some(1))) };
    let unlabelled = || Pod { labels: Labels::new(), ..running("a") };
    let run = World::new(going.clone(), vec![unlabelled()]).step();
    assert_eq!(run.number("untrack a"), 1);
    // A process that has just begun asks for the Pods, by their labels.
    let run = World::restarted(going, vec![unlabelled(), succeeded("b")]).step();
    assert_eq!((run.number("listPods"), run.number("untrack a"), run.number("untrack b")), (1, 1, 1));
}

#[test]
fn a_new_leader_counts_no_pod_of_a_terminating_job_that_only_a_stale_cache_shows() {
    let mut going = BatchJob { deletion_time: Some(at(0)), ..started(job(1, Some(1))) };
    going.spec.backoff_limit = 0;
    let mut world = World::restarted(going, vec![Pod { labels: Labels::new(), ..terminating(running("a")) }]);
    for _ in 0..2 {
        assert_eq!(world.step().number("untrack a"), 1);
        world.restart(0, 999);
    }
}

#[test]
fn adopted_pod_missed() {
    let alone = Pod { controller: None, tracked: false, ..running("a") };
    let living = started(job(1, Some(1)));
    let again = [Operation::SyncAfter(living.key.clone(), BATCH_PERIOD)];
    assert_eq!(on_pod_deleted(&alone, &Jobs(Some(living))).operations, again);
}

#[test]
fn uncounted_pod_goes() {
    let mut world = World::new(started(job(2, Some(5))), ["a", "b", "c"].map(running).into());
    world.failing = vec![("delete".into(), failure(500, "InternalError"))];
    assert_eq!(world.step().calls[..2], ["untrack a", "delete a"]);
    world.failing.clear();
    // From now on there are no more than are wanted.
    world.server.end(&"b".into(), PodPhase::Succeeded);
    world.sync();
    let run = world.step();
    assert_eq!((run.number("delete a"), run.number("create")), (1, 0), "{:?}", run.calls);
    world.sync();
    assert_eq!(world.step().number("create"), 1);
}

/// A webhook may strip it from every Pod: to delete them would be to begin anew for ever.
#[test]
fn a_pod_that_lacks_the_finalizer_for_another_reason_runs_on() {
    let run = World::new(started(job(1, Some(1))), vec![untracked(running("a"))]).step();
    assert_eq!((run.number("delete"), run.number("create")), (0, 0), "{:?}", run.calls);
}

#[test]
fn stopped_pod_fails_nobody() {
    let codes = ExitCodes { container: None, operator: ExitCodeOperator::NotIn, values: vec![42] };
    let action = PodFailureAction::FailJob;
    let rule = PodFailureRule { action, on_exit_codes: Some(codes), on_pod_conditions: Vec::new() };
    let mut resumed = started(job(1, Some(1)));
    resumed.spec.pod_failure_policy = Some(vec![rule]);
    // Stopped when the Job was suspended; its node has not taken it away yet.
    let stopped = terminating(untracked(failed("a")));
    let run = World::new(resumed.clone(), vec![stopped]).step();
    assert_eq!((run.number("create"), run.last().conditions.len()), (1, 0));
    assert!(World::new(resumed, vec![failed("a")]).step().last().is_true("FailureTarget"));
}

#[test]
fn success_before_deadline() {
    let ended_at = |pod: Pod, seconds| {
        let terminated = Some(Termination { exit_code: 0, finished_at: Some(at(seconds)) });
        Pod { containers: vec![ContainerStatus { terminated, ..ContainerStatus::default() }], ..pod }
    };
    let (early, late) = (|name| ended_at(succeeded(name), -51), |name| ended_at(succeeded(name), -50));
    let mut leader_only = indexed(2, 2);
    leader_only.spec.success_policy =
        Some(vec![SuccessRule { succeeded_indexes: Some("0".into()), succeeded_count: None }]);
    for (mut job, pods, succeeds) in [
        (job(1, Some(1)), vec![early("a")], true),
        (job(1, Some(1)), vec![late("a")], false),
        (job(1, Some(1)), vec![succeeded("a")], false),
        (job(2, Some(2)), vec![early("a"), early("b")], true),
        (job(2, Some(2)), vec![early("a"), late("b")], false),
        (job(2, None), vec![early("a"), running("b")], false),
        (job(2, None), vec![early("a"), late("b")], false),
        (leader_only.clone(), vec![of_index(0, early("a")), of_index(1, running("b"))], true),
        (leader_only, vec![of_index(0, late("a")), of_index(1, early("b"))], false),
    ] {
        (job.status.start_time, job.spec.active_deadline_s) = (Some(at(-60)), Some(10));
        let conditions = World::new(job, pods.clone()).step().conditions();
        assert_eq!(conditions[0], if succeeds { "SuccessCriteriaMet=True" } else { "FailureTarget=True" }, "{pods:?}");
    }
}
