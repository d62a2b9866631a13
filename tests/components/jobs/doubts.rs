//! What a reconcile reads from the API server because its caches may lack a write: one of the previous leader, or its
//! own request that got no response.

use std::sync::Arc;

use chrono::TimeDelta;
use cronjob_controller::jobs::{BELIEVED_FOR, Call, free, sweep_result};
use cronjob_controller::model::{ApiFailure, BatchJob, ClusterText, Labels, Pod, Uid};

use crate::jobs::objects::{at, indexed, job, of_index, running, started, succeeded, terminating, untracked};
use crate::jobs::server::{Server, failure};
use crate::jobs::world::{Fate, World};

#[test]
fn a_new_leader_completes_no_job_whose_pods_its_cache_may_lack() {
    let mut queue = started(job(2, None));
    queue.status.succeeded = 1;
    let mut world = World::restarted(queue, Vec::new());
    world.server.pods.insert("b".to_owned().into(), Arc::new(running("b")));
    assert_eq!(world.step().calls[..2], ["listPods", "getJob"]);
    assert!(!world.server.job.status.is_true("SuccessCriteriaMet"));
}

#[test]
fn a_new_leader_reads_a_job_that_its_caches_show_untouched() {
    let mut world = World::restarted(job(1, Some(1)), Vec::new());
    assert_eq!(world.step().number("create"), 1);
    world.restart(999, 999);
    let run = world.step();
    assert_eq!((&run.calls[..2], run.number("create")), (&["listPods".to_owned(), "getJob".to_owned()][..], 0));
    // One that came into being later was never in other hands.
    let later = BatchJob { creation_time: Some(at(61)), ..job(1, Some(1)) };
    let mut world = World::restarted(later, Vec::new());
    world.memory.on_taken_over(at(0));
    assert_eq!(world.step().calls[0], "create");
}

#[test]
fn a_new_leader_suspends_and_resumes_no_job_whose_pods_its_cache_may_lack() {
    let mut world = World::new(job(2, Some(2)), Vec::new());
    world.step();
    let with_pods = world.server.history.last().unwrap().clone();
    world.server.edit(|job| job.spec.suspend = true);
    world.restart(0, 999);
    let run = world.step();
    assert_eq!((&run.calls[..2], run.number("delete")), (&["listPods".to_owned(), "getJob".to_owned()][..], 2));
    assert!(world.server.job.status.is_true("Suspended"));
    // Resumed, and the watch of Pods has not come to where they were deleted.
    world.server.edit(|job| job.spec.suspend = false);
    world.restart(0, 0);
    world.caches.pods = with_pods;
    let run = world.step();
    assert_eq!((&run.calls[..2], run.number("create")), (&["listPods".to_owned(), "getJob".to_owned()][..], 2));
}

#[test]
fn a_list_of_pods_does_not_confirm_the_cached_job() {
    for refusal in [failure(500, "InternalError"), failure(404, "NotFound")] {
        let mut world = World::new(started(job(1, Some(1))), vec![succeeded("a")]);
        world.step();
        assert!(world.server.job.finished());
        // Who takes over has a late cache of Jobs and a current one of Pods.
        world.restart(999, 0);
        world.failing = vec![("getJob".into(), refusal)];
        for _ in 0..2 {
            assert_eq!(world.step().calls, ["listPods", "getJob"]);
        }
    }
}

#[test]
fn a_new_leader_counts_an_index_that_its_stale_cache_lacks() {
    let mut small = started(indexed(1, 1));
    small.status.active = 1;
    let mut world = World::new(small, vec![of_index(0, running("a"))]);
    world.server.pods.insert("b".to_owned().into(), Arc::new(of_index(1, succeeded("b"))));
    world.server.edit(|job| (job.spec.parallelism, job.spec.completions) = (2, Some(2)));
    world.restart(999, 0);
    world.step();
    assert_eq!(&*world.server.job.status.completed_indexes, "1");
}

#[test]
fn a_write_that_the_cache_lacks_for_minutes_is_looked_up() {
    let mut world = World::new(started(job(1, Some(1))), vec![succeeded("a")]);
    world.step();
    assert!(world.server.job.finished());
    let run = world.step();
    assert_eq!(run.calls, [""; 0], "its end is remembered");
    assert_eq!(run.outcome.requeue, BELIEVED_FOR.to_std().ok(), "nobody else wakes it");
    world.now += TimeDelta::minutes(6);
    assert_eq!(world.step().calls, ["listPods", "getJob"]);
    // A Pod that was made, too: it is not made again.
    let mut world = World::new(started(job(1, Some(1))), Vec::new());
    assert_eq!(world.step().number("create"), 1);
    world.caches.job = world.server.history.last().unwrap().clone();
    world.now += TimeDelta::minutes(6);
    let run = world.step();
    assert_eq!((run.number("listPods"), run.number("create")), (1, 0), "{:?}", run.calls);
    // Even if no status was ever written, and nobody else was there.
    let mut world = World::new(job(1, Some(1)), Vec::new());
    world.failing = vec![("put".into(), failure(403, "Forbidden"))];
    assert_eq!(world.step().number("create"), 1);
    world.now += TimeDelta::minutes(6);
    assert_eq!(world.step().number("create"), 0);
}

#[test]
fn a_new_leader_adopts_no_pod_that_was_counted() {
    let alone = Pod { controller: None, tracked: false, ..succeeded("a") };
    let mut world = World::new(started(job(1, Some(2))), vec![alone]);
    let run = world.step();
    assert_eq!((run.number("adopt a"), run.last().succeeded), (1, 1));
    world.restart(0, 999);
    let run = world.step();
    assert_eq!((&run.calls[..2], run.number("adopt")), (&["listPods".to_owned(), "getJob".to_owned()][..], 0));
    assert_eq!(world.server.job.status.succeeded, 1);
}

#[test]
fn a_pod_whose_create_got_no_response_is_not_created_again() {
    let mut world = World::new(started(job(1, Some(1))), Vec::new());
    let mut lost = |call: &Call| if matches!(call, Call::CreatePod { .. }) { Fate::LostAfter } else { Fate::Answered };
    world.step_with(&mut lost, false);
    let run = world.step();
    assert_eq!((run.number("listPods"), run.number("create")), (1, 0), "{:?}", run.calls);
    world.sync();
    assert_eq!(world.step().calls, [""; 0]);
    // Who gave up waiting, for etcd or for the server, knows no more than that; who refuses has made nothing.
    let webhook = "Internal error occurred: failed calling webhook";
    let of_webhook = ApiFailure { message: ClusterText::own_words(webhook), ..failure(500, "InternalError") };
    let open = [500, 502, 503, 504].map(|code| (failure(code, ""), 1));
    for (answer, asked) in open.into_iter().chain([(failure(403, "Forbidden"), 0), (of_webhook, 0)]) {
        let mut world = World::new(started(job(1, Some(1))), Vec::new());
        world.failing = vec![("create".into(), answer.clone())];
        world.step();
        world.failing.clear();
        let run = world.step();
        assert_eq!((run.number("listPods"), run.number("create")), (asked, 1), "{answer:?}");
    }
}

#[test]
fn a_pod_that_a_list_showed_as_freed_is_not_counted_again_by_an_older_cache() {
    // A connection breaks: no answer tells that "a" is free (and gone, where it was being deleted), nor that "b" is counted, and the watch of
    // Pods falls behind.
    for a in [succeeded("a"), terminating(succeeded("a"))] {
        let mut world = World::new(started(job(0, Some(3))), vec![a, succeeded("b")]);
        let mut fates = [Fate::Answered, Fate::LostAfter, Fate::Answered, Fate::LostAfter].into_iter();
        world.step_with(&mut |_| fates.next().unwrap(), false);
        assert_eq!(world.step().calls, ["put"], "refused, for the Job is another by now");
        assert_eq!(world.step().calls, ["listPods", "getJob", "put"]);
        assert_eq!(world.server.job.status.succeeded, 2);
        world.step();
        assert_eq!((world.server.writes.len(), world.server.job.status.succeeded), (3, 2));
    }
}

#[test]
fn a_cache_must_be_as_new_as_the_last_list_not_the_first() {
    let mut world = World::restarted(started(job(0, Some(3))), vec![succeeded("a")]);
    world.server.edit(|_| {});
    let mut lost = |call: &Call| if matches!(call, Call::PatchPod { .. }) { Fate::LostAfter } else { Fate::Answered };
    world.step_with(&mut lost, false);
    assert_eq!(world.step().calls, ["listPods", "getJob", "put"]);
    // The watch of Pods comes as far as the first list, which "a" had ended before, and not to where its finalizer went.
    world.caches.pods = world.server.history[1].clone();
    world.step();
    assert_eq!((world.server.writes.len(), world.server.job.status.succeeded), (2, 1));
}

/// The Pod with another controller.
fn of_another(mut pod: Pod) -> Pod {
    pod.controller.as_mut().unwrap().uid = "other".into();
    pod
}

#[test]
fn pods_of_another_controller_do_not_count_as_a_change() {
    let mut world = World::new(started(job(0, Some(3))), vec![succeeded("a"), of_another(running("b"))]);
    world.server.edit(|_| {});
    assert_eq!(world.step().calls, ["put"], "refused, for the Job is another by now");
    assert_eq!(world.step().calls[..2], ["listPods", "getJob"]);
    // The watch of Pods stays late.
    world.server.edit(|job| job.spec.parallelism = 1);
    world.caches.job = world.server.history.last().unwrap().clone();
    assert_eq!(world.step().calls[0], "create");
}

#[test]
fn a_pod_is_released_once_and_keeps_the_finalizer_of_its_next_job() {
    let stray = || Pod { labels: Labels::new(), ..running("a") };
    let mut world = World::new(started(job(0, Some(3))), vec![stray(), succeeded("b")]);
    world.server.edit(|_| {});
    assert_eq!(world.step().calls, ["release a", "put"], "refused, for the Job is another by now");
    let uid = Uid::from("a");
    world.server.touch(&uid, |pod| *pod = of_another(stray()));
    let run = world.step();
    assert_eq!((run.number("listPods"), run.number("release")), (1, 0), "{:?}", run.calls);
    assert!(world.server.pods[&uid].tracked);
}

#[test]
fn a_pod_that_was_recreated_under_its_name_is_not_deleted() {
    let mut world = World::new(started(job(0, Some(1))), vec![untracked(running("a"))]);
    let anew = Uid::from("anew");
    world.server.pods.clear();
    world.server.pods.insert(anew.clone(), Arc::new(Pod { uid: anew.clone(), ..of_another(running("a")) }));
    let run = world.step();
    assert_eq!((run.number("delete a"), run.error(), run.reasons()), (1, None, vec![]));
    assert!(!world.server.pods[&anew].deleting());
}

#[test]
fn a_pod_that_was_recreated_under_its_name_keeps_its_finalizer() {
    let mut world = World::new(started(job(0, Some(3))), vec![succeeded("a")]);
    let anew = Uid::from("anew");
    world.server.pods.clear();
    world.server.pods.insert(anew.clone(), Arc::new(Pod { uid: anew.clone(), ..of_another(running("a")) }));
    let run = world.step();
    assert_eq!((run.number("untrack a"), run.error(), run.last().succeeded), (1, None, 1));
    assert!(world.server.pods[&anew].tracked);
    // A policy of the cluster that refuses the patch does not say that the Pod is gone.
    let mut world = World::new(started(job(0, Some(3))), vec![succeeded("a")]);
    world.failing = vec![("untrack".into(), failure(422, "Invalid"))];
    let run = world.step();
    assert_eq!((run.error().is_some(), run.last().succeeded), (true, 0));
}

#[test]
fn a_pod_without_a_controller_that_a_job_has_adopted_since_keeps_its_finalizer() {
    let alone = Pod { controller: None, ..succeeded("a") };
    let mut server = Server::new(started(job(1, Some(1))), vec![alone.clone()]);
    server.touch(&alone.uid, |pod| *pod = of_another(succeeded("a")));
    let answer = server.apply(&free(&alone), at(0));
    assert!(server.pods[&alone.uid].tracked);
    assert!(sweep_result([answer]).is_err(), "it is to be looked at again");
}

#[test]
fn a_deleted_job_gets_no_further_pod() {
    for refusal in [failure(404, "NotFound"), failure(409, "Conflict")] {
        let mut world = World::new(started(job(1, Some(1))), Vec::new());
        world.failing = vec![("put".into(), refusal)];
        assert_eq!(world.step().number("create"), 1);
        // The garbage collector takes the Pod, and another Job has the name; the watch of Jobs says nothing of it.
        world.server.pods.clear();
        world.server.edit(|job| job.uid = "recreated".into());
        world.caches.pods = world.server.history.last().unwrap().clone();
        for _ in 0..3 {
            assert_eq!(world.step().calls, ["listPods", "getJob"]);
        }
    }
}
