//! One test per rule, named after it; the rules against what is forged or dated wrongly are in `guard_tests.rs`, those about records and history in `record_tests.rs`. What the peers do instead stands in `docs/parity.md`.

use std::sync::Arc;

use chrono::TimeDelta;

use super::call::{Answer, Call, Next, Retry};
use super::fixtures::{Scene, at, child_of, cronjob, failure, finished, reference, run};
use super::memory::Memory;
use super::watch::on_name_freed;
use super::{Settings, Step};
use crate::model::{
    ApiFailure, CronJob, CronJobStatus, Finish, Flavor, Job, ObjectKey, OwnerReference, Policy, RunResult,
};
use crate::schedule::{MissedCount, Zone};

pub(super) const BOTH: [Flavor; 2] = [Flavor::Kubernetes, Flavor::Volcano];
const K: Flavor = Flavor::Kubernetes;
const V: Flavor = Flavor::Volcano;

/// The call that creates the run of a due instant.
pub(super) fn creation(minute: i64) -> String {
    format!("createJob ns/{}", run(K, minute).key.name)
}

pub(super) fn creates(calls: &[String]) -> Vec<&String> {
    calls.iter().filter(|call| call.starts_with("createJob")).collect()
}

#[test]
fn exact_newest() {
    for flavor in BOTH {
        // Last run 00:01, then 00:00 and 00:01 of the next day; the peers expect 00:02 and find nothing.
        let mut scene = Scene::new(flavor, 14 * 60 + 3);
        scene.cronjob.spec.schedule = "0,1 0 * * *".into();
        scene.cronjob.status.last_schedule_time = Some(at(-10 * 60 + 1));
        let ran = scene.step();
        assert_eq!(ran.calls[0], creation(14 * 60 + 1));
        assert_eq!(ran.outcome.missed, Some(MissedCount::Exactly(1)));
    }
}

#[test]
fn get_in_namespace() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        scene.server = Some(vec![run(flavor, 0)]);
        let ran = scene.step();
        let name = run(flavor, 0).key.name;
        assert_eq!(ran.calls, [creation(0), format!("getJob ns/{name}"), "updateStatus ns/cj".into()]);
        assert_eq!(ran.outcome.error, None);
        assert_eq!(ran.written.unwrap().last_schedule_time, Some(at(0)));
    }
}

#[test]
fn freed_name_wakes_nobody_who_never_saw_it_taken() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        let foreign = Job { controller: None, ..run(flavor, 0) };
        scene.server = Some(vec![foreign.clone()]);
        let outcome = scene.step().outcome;
        assert_eq!((outcome.error, outcome.left_over.is_some()), (None, true), "the cache does not show it");
        scene.jobs = vec![foreign];
        assert_eq!(scene.step().outcome.left_over, None);
    }
}

#[test]
fn foreign_requeues() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        scene.server = Some(vec![Job { controller: None, ..run(flavor, 0) }]);
        let ran = scene.step();
        assert_eq!(ran.reasons(), ["ForeignJob"]);
        assert_eq!(ran.outcome.requeue.unwrap().as_secs(), 3600);
        assert_eq!(scene.step().reasons(), [""; 0], "said once for the instant");

        let mut in_active = Scene::new(flavor, 0);
        let job = run(flavor, 0);
        let mut other_name = reference(&job);
        other_name.name = "other".into();
        in_active.cronjob.status.active = vec![other_name];
        in_active.jobs = vec![job];
        assert_eq!(in_active.step().outcome.requeue.unwrap().as_secs(), 3600);
    }
}

#[test]
fn freed_name_wakes() {
    for flavor in BOTH {
        let run = run(flavor, 0);
        let wakes = |job: &Job, uid: Option<&'static str>| {
            !on_name_freed(flavor, job, &|key| uid.filter(|_| *key == cronjob().key).map(Into::into))
                .operations
                .is_empty()
        };
        assert!(wakes(&run, Some("recreated")), "its owner was an earlier one");
        assert!(wakes(&Job { controller: None, scheduled_time: None, ..run.clone() }, Some("cj-uid")));
        let is_disowned = flavor == V;
        assert!(
            wakes(&Job { controller: None, ..run.clone() }, Some("cj-uid")) != is_disowned,
            "we would make it again"
        );
        assert!(!wakes(&run, Some("cj-uid")), "its own wakes it by its owner reference");
        assert!(!wakes(&run, None));
        let elsewhere = ObjectKey::new("ns", "else-1");
        assert!(!wakes(&Job { key: elsewhere, ..run }, Some("recreated")));
    }
}

#[test]
fn owner_by_uid() {
    for flavor in BOTH {
        let owner = run(flavor, 0).controller.unwrap();
        let of_another_kind = OwnerReference { kind: "Workflow".into(), ..owner.clone() };
        let of_another_group = OwnerReference { api_version: "example.com/v1".into(), ..owner.clone() };
        for wrong in [of_another_kind, of_another_group] {
            let mut scene = Scene::new(flavor, -10);
            scene.cronjob.spec.successful_limit = Some(0);
            let job = finished(Finish::Complete, child_of(flavor, "other", 0));
            scene.jobs = vec![Job { controller: Some(wrong.clone()), ..job }];
            assert_eq!(scene.step().calls, [""; 0], "{wrong:?}");
        }
        // An earlier CronJob of the same name has left the Job of this instant.
        let earlier = OwnerReference { uid: "earlier".into(), ..owner };
        let mut scene = Scene::new(flavor, 0);
        scene.server = Some(vec![Job { controller: Some(earlier), ..run(flavor, 0) }]);
        let ran = scene.step();
        assert_eq!((ran.reasons(), ran.written), (vec!["ForeignJob"], None), "{flavor:?}");
    }
}

#[test]
fn consistent_live_copy() {
    for flavor in BOTH {
        let job = child_of(flavor, "running", -20);
        let mut scene = Scene::new(flavor, 0);
        scene.jobs = vec![job.clone()];
        let mut live = CronJob { resource_version: "33".into(), ..cronjob() };
        live.status.active = vec![reference(&job)];
        scene.live = Some(live.clone());
        let ran = scene.step();
        assert_eq!(ran.calls, ["getCronJob ns/cj".into(), creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(ran.version.as_deref(), Some("33"));
        assert_eq!(ran.written.unwrap().active.len(), 2);
        // What the live copy says counts for the decision as well.
        live.spec.suspend = true;
        scene.live = Some(live);
        scene.memory = Memory::default();
        assert_eq!(scene.step().calls, ["getCronJob ns/cj"]);
        // What the step took out of the list before it saw the live copy stays out.
        let done = finished(Finish::Complete, child_of(flavor, "done", -30));
        let mut scene = Scene::new(flavor, -10);
        scene.jobs = vec![done.clone(), job.clone()];
        scene.cronjob.status.active = vec![reference(&done)];
        let mut live = CronJob { resource_version: "33".into(), ..cronjob() };
        live.status.active = vec![reference(&done), reference(&job)];
        scene.live = Some(live);
        assert_eq!(scene.step().written.unwrap().active, [reference(&job)]);
    }
}

#[test]
fn strangers_read_once() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        scene.jobs = (0..2000).map(|n| child_of(flavor, &format!("by-hand-{n}"), -20)).collect();
        let late = child_of(flavor, "known-to-the-server", -20);
        scene.jobs.push(late.clone());
        let mut live = CronJob { resource_version: "33".into(), ..cronjob() };
        live.status.active = vec![reference(&late)];
        scene.live = Some(live.clone());
        let ran = scene.step();
        assert_eq!(ran.calls, ["getCronJob ns/cj".into(), creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(ran.reasons().len(), 2001);
        let written = ran.written.unwrap();
        assert_eq!(written.active[0], reference(&late));

        // Those that were told of cost nothing more; one that is new does.
        scene.cronjob = CronJob { status: written, ..live };
        scene.now = at(1);
        assert_eq!(scene.step().calls, [""; 0]);
        scene.jobs.push(child_of(flavor, "one-more", 1));
        assert_eq!(scene.step().calls, ["getCronJob ns/cj"]);
    }
}

#[test]
fn snapshot_iteration() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, -10);
        let gone: Vec<Job> = ["a", "b", "c"].map(|name| child_of(flavor, name, -20)).into();
        scene.cronjob.status.active = gone.iter().map(reference).collect();
        let ran = scene.step();
        assert_eq!(ran.outcome.events.len(), 3);
        assert_eq!(ran.written, Some(CronJobStatus::default()));
    }
}

#[test]
fn no_parser_panic() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        scene.cronjob.spec.schedule = "TZ=UTC".into();
        let ran = scene.step();
        assert_eq!(ran.reasons(), ["UnsupportedSchedule", "UnparseableSchedule"]);
        assert_eq!(ran.outcome.error.is_some(), flavor == V);
    }
}

#[test]
fn status_always_written() {
    for flavor in BOTH {
        let done = finished(Finish::Failed, child_of(flavor, "done", -20));
        let mut scene = Scene::new(flavor, 0);
        scene.cronjob.status.active = vec![reference(&done)];
        scene.jobs = vec![done];
        let create: &'static str = creation(0).leak();
        scene.failing = vec![(create, failure("Forbidden"))];
        let ran = scene.step();
        assert_eq!(ran.calls, [creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(ran.written, Some(CronJobStatus::default()));
        assert_eq!(&*ran.outcome.error.unwrap().text, "it is Forbidden");

        scene.memory = Memory::default();
        scene.failing = vec![("updateStatus ns/cj", failure("Conflict"))];
        let error = scene.step().outcome.error.unwrap();
        assert_eq!((&*error.text, error.retry), ("it is Conflict", Retry::Conflict));

        // A quota that was being counted: the copy of the CronJob is as good as before.
        scene.memory = Memory::default();
        scene.failing = vec![(create, failure("Conflict"))];
        assert_eq!(scene.step().outcome.error.unwrap().retry, Retry::Backoff);
    }
}

#[test]
fn same_name_other_uid() {
    let mut scene = Scene::new(K, -10);
    let mut stale = reference(&child_of(K, "job", -20));
    stale.uid = "earlier".into();
    scene.cronjob.status.active = vec![stale];
    scene.server = Some(vec![child_of(K, "job", -15)]);
    let ran = scene.step();
    assert_eq!(ran.calls, ["getJob ns/job", "updateStatus ns/cj"]);
    assert_eq!(ran.reasons(), ["MissingJob"]);
    assert_eq!(ran.written, Some(CronJobStatus::default()));
}

#[test]
fn unreadable_job_stays() {
    for flavor in BOTH {
        for (policy, last) in [(Policy::Allow, "createJob"), (Policy::Forbid, "getJob ns/job")] {
            let mut scene = Scene::new(flavor, 60);
            scene.cronjob.spec.policy = policy;
            scene.cronjob.status.active = vec![reference(&child_of(flavor, "job", -20))];
            // The cache does not have the Job, and knows that this does not mean that it is gone.
            scene.shown = Some("1");
            scene.failing = vec![("getJob ns/job", ApiFailure::unreadable("Job ns/job: field status".to_owned()))];
            let ran = scene.step();
            assert!(ran.calls.iter().any(|call| call.starts_with(last)), "{:?}", ran.calls);
            assert_eq!(ran.calls.iter().any(|call| call.starts_with("createJob")), policy == Policy::Allow);
            assert_eq!(
                (ran.reasons()[0], &*ran.outcome.events[0].message),
                ("UnreadableObject", "Job ns/job: field status")
            );
            assert_eq!(ran.outcome.error, None);
            assert!(ran.written.is_none_or(|status| &*status.active[0].name == "job"));
        }
    }
}

#[test]
fn unreadable_job_stays_also_where_it_is_to_be_replaced_or_may_be_an_own_run() {
    let unreadable = || ApiFailure::unreadable("Job ns/job: field status".to_owned());
    let mut scene = Scene::new(K, 60);
    scene.cronjob.spec.policy = Policy::Replace;
    let active = child_of(K, "job", -20);
    scene.cronjob.status.active = vec![reference(&active)];
    scene.jobs = vec![active];
    scene.failing = vec![("getJob ns/job", unreadable())];
    let ran = scene.step();
    assert!(ran.reasons().contains(&"UnreadableObject") && creates(&ran.calls).is_empty(), "{:?}", ran.calls);
    assert_eq!(ran.outcome.error, None);

    for (policy, starts) in [(Policy::Allow, true), (Policy::Forbid, false)] {
        // The creation of the run of 10:00 was not answered, and its Job cannot be read.
        let mut scene = Scene::new(K, 0);
        scene.cronjob.spec.policy = policy;
        let create = scene.step().calls.into_iter().find(|call| call.starts_with("createJob")).unwrap();
        scene.memory = Memory::default();
        scene.failing = vec![(create.clone().leak(), ApiFailure::default())];
        scene.step();
        let name = run(K, 0).key;
        scene.failing = vec![(format!("getJob {name}").leak(), unreadable())];
        scene.now = at(60);
        let ran = scene.step();
        assert!(ran.reasons().contains(&"UnreadableObject"), "{:?}", ran.calls);
        assert_eq!((creates(&ran.calls).len(), ran.outcome.error), (usize::from(starts), None));
    }
}

#[test]
fn deadline_zero() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        scene.cronjob.spec.starting_deadline_s = Some(0);
        assert_eq!(scene.step().calls[0], creation(0));
        scene.now = at(0) + TimeDelta::seconds(1);
        scene.memory = Memory::default();
        assert_eq!(creates(&scene.step().calls).len(), 0, "the window is open at its start");
    }
}

#[test]
fn deadline_saturates() {
    for flavor in BOTH {
        for (seconds, starts) in [(9_223_372_037, 1), (i64::MAX, 1), (-9_223_372_037, 0), (i64::MIN, 0)] {
            let mut scene = Scene::new(flavor, 0);
            scene.cronjob.spec.starting_deadline_s = Some(seconds);
            assert_eq!(creates(&scene.step().calls).len(), starts, "{seconds}");
        }
    }
}

#[test]
fn every_keeps_anchor() {
    for flavor in BOTH {
        // On the grid of 09:45 with a step of 50 minutes lie 10:35, 11:25 and 12:15.
        let mut scene = Scene::new(flavor, 145);
        scene.cronjob.spec.schedule = "@every 50m".into();
        scene.cronjob.spec.starting_deadline_s = Some(660);
        scene.cronjob.status.last_schedule_time = Some(at(-15));
        let ran = scene.step();
        assert_eq!(ran.calls[0], creation(135), "12:15 is ten minutes ago");
        assert_eq!(ran.outcome.next_due, Some(at(185)));
        scene.now = at(147);
        scene.memory = Memory::default();
        assert_eq!(scene.step().reasons(), ["MissSchedule"]);
    }
}

#[test]
fn miss_speaks() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 61);
        scene.cronjob.spec.starting_deadline_s = Some(30);
        let ran = scene.step();
        let event = &ran.outcome.events[0];
        assert_eq!(event.message, "Missed scheduled time to start a job: Fri, 01 Mar 2024 11:00:00 +0000");
        assert_eq!(event.due_minutes, Some(at(60).timestamp() / 60));
        assert_eq!(ran.outcome.results, [RunResult::MissedDeadline]);
        assert_eq!(ran.outcome.missed, Some(MissedCount::Exactly(2)));
        let again = scene.step().outcome;
        assert_eq!((again.events.len(), again.results.len(), again.missed), (0, 0, None));
    }
}

#[test]
fn miss_speaks_again_after_a_change_of_leader_and_is_counted_once() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 61);
        scene.cronjob.spec.starting_deadline_s = Some(30);
        scene.memory.ensure_uid(&scene.cronjob.uid);
        scene.memory.on_counted_before(at(60));
        let ran = scene.step();
        assert_eq!(ran.reasons(), ["MissSchedule"]);
        assert_eq!((ran.outcome.results.len(), ran.outcome.missed), (0, None));
        assert_eq!(scene.step().reasons(), [""; 0]);
    }
}

#[test]
fn miss_speaks_of_forbid_also_where_the_leader_before_saw_it_hold_the_run_back() {
    for flavor in BOTH {
        for finish in [Finish::Complete, Finish::Failed] {
            let mut scene = Scene::new(flavor, 61);
            (scene.cronjob.spec.policy, scene.cronjob.spec.starting_deadline_s) = (Policy::Forbid, Some(30));
            scene.cronjob.status.last_schedule_time = Some(at(0));
            let ended = Some(at(60) + TimeDelta::seconds(20));
            scene.jobs = vec![Job { completion_time: ended, ..finished(finish, run(flavor, 0)) }];
            assert_eq!(scene.step().outcome.results, [RunResult::SkippedForbid]);
        }
    }
}

#[test]
fn why_a_run_is_refused_is_told_of_it_and_repetitions_are_not() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        let full = ApiFailure { code: 403, message: "exceeded quota".into(), ..ApiFailure::default() };
        scene.failing = vec![(creation(0).leak(), full)];
        let mut told =
            || scene.step().outcome.events.iter().map(|said| (said.reason, said.due_minutes)).collect::<Vec<_>>();
        assert_eq!(told(), [("FailedCreate", Some(at(0).timestamp() / 60))]);
        assert_eq!(told(), [("FailedCreate", None)]);
    }
}

#[test]
fn miss_speaks_of_forbid_where_that_holds_the_run_back() {
    for flavor in BOTH {
        // The Job of 10:00 still runs at 11:01, and this process has not seen it hold back the run of 11:00.
        let mut scene = Scene::new(flavor, 61);
        (scene.cronjob.spec.policy, scene.cronjob.spec.starting_deadline_s) = (Policy::Forbid, Some(30));
        let running = run(flavor, 0);
        scene.cronjob.status.last_schedule_time = Some(at(0));
        scene.cronjob.status.active = vec![reference(&running)];
        scene.jobs = vec![running];
        let outcome = scene.step().outcome;
        assert_eq!((outcome.results, outcome.missed), (vec![RunResult::SkippedForbid], None));
        // When it has ended, that run is not missed as well.
        scene.cronjob.status.active.clear();
        scene.jobs.clear();
        let outcome = scene.step().outcome;
        assert_eq!((outcome.events.len(), outcome.results.len(), outcome.missed), (0, 0, None));
    }
}

#[test]
fn each_lost_run_is_counted_once_however_it_was_lost() {
    for flavor in BOTH {
        // Every minute, and from 10:01:40 to 10:03:40 no run can be created.
        let mut scene = Scene::new(flavor, 0);
        (scene.cronjob.spec.schedule, scene.cronjob.spec.starting_deadline_s) = ("* * * * *".into(), Some(30));
        scene.cronjob.creation_time = Some(at(1));
        let missed = [1, 2, 3].map(|minute| {
            scene.now = at(minute) + TimeDelta::seconds(40);
            scene.step().outcome.missed
        });
        assert_eq!(missed, [None, Some(MissedCount::Exactly(1)), Some(MissedCount::Exactly(1))]);
        // At 10:10 there is room again; what lies before the deadline's window counts as well.
        scene.now = at(10);
        assert_eq!(scene.step().outcome.missed, Some(MissedCount::Exactly(6)));
    }
}

#[test]
fn bad_schedule_speaks() {
    let mut scene = Scene::new(V, 0);
    scene.cronjob.spec.schedule = "x".into();
    let ran = scene.step();
    let message = r#"unparseable schedule: "x" : expected exactly 5 fields, found 1: [x]"#;
    assert_eq!(ran.outcome.events[0].message, message);
    assert_eq!(ran.outcome.error.unwrap().retry, Retry::NextEdit);
}

#[test]
fn terminated_is_failed() {
    let mut scene = Scene::new(V, -10);
    scene.cronjob.spec.failed_limit = Some(1);
    scene.jobs =
        (1..=3).map(|minute| finished(Finish::Terminated, child_of(V, &format!("t{minute}"), -minute))).collect();
    assert_eq!(scene.step().calls, ["deleteJob ns/t3", "deleteJob ns/t2", "updateStatus ns/cj"]);
}

#[test]
fn delete_notfound_ok() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, -10);
        scene.cronjob.spec.failed_limit = Some(0);
        scene.jobs = vec![finished(Finish::Failed, child_of(flavor, "old", -20))];
        scene.server = Some(vec![]);
        let ran = scene.step();
        assert_eq!(ran.calls[0], "deleteJob ns/old");
        assert_eq!(ran.reasons(), [""; 0]);
        assert_eq!(scene.step().calls, [""; 0], "not tried again while the cache still shows it");
    }
}

#[test]
fn deleting_job_left() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, -10);
        scene.cronjob.spec.failed_limit = Some(0);
        let failed = |name, minute| finished(Finish::Failed, child_of(flavor, name, minute));
        scene.jobs = vec![Job { deleting: true, ..failed("orphaning", -30) }, failed("old", -20)];
        let calls = scene.step().calls;
        assert_eq!(calls.iter().filter(|call| call.starts_with("deleteJob")).collect::<Vec<_>>(), ["deleteJob ns/old"]);
    }
}

#[test]
fn a_run_that_replaces_several_is_counted_once() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        scene.cronjob.spec.policy = Policy::Replace;
        scene.jobs = vec![child_of(flavor, "a", -20), child_of(flavor, "b", -10)];
        scene.cronjob.status.active = scene.jobs.iter().map(reference).collect();
        assert_eq!(scene.step().outcome.results, [RunResult::Replaced]);
    }
}

#[test]
fn delete_notfound_ok_where_the_job_is_to_be_replaced() {
    for flavor in BOTH {
        let mut scene = Scene::new(flavor, 0);
        scene.cronjob.spec.policy = Policy::Replace;
        let gone = child_of(flavor, "gone", -20);
        scene.cronjob.status.active = vec![reference(&gone)];
        (scene.jobs, scene.server) = (vec![gone], Some(Vec::new()));
        let ran = scene.step();
        assert_eq!(ran.calls, ["getJob ns/gone".into(), creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(ran.written.unwrap().active.len(), 1, "the new one");
    }
}

#[test]
fn stuck_walk() {
    for flavor in BOTH {
        // On that night the search from 14:05Z finds 14:05Z again.
        let mut scene = Scene::new(flavor, 0);
        scene.cronjob.spec.schedule = "50 3 * * *".into();
        scene.cronjob.spec.time_zone = Some("Pacific/Chatham".into());
        scene.cronjob.status.last_schedule_time = Some("2026-04-04T14:05:00Z".parse().unwrap());
        scene.now = "2026-04-06T00:00:00Z".parse().unwrap();
        let ran = scene.step();
        assert_eq!(creates(&ran.calls).len(), 1, "{:?}", ran.outcome);
        assert!(ran.outcome.next_due.unwrap() > scene.now);
    }
}

#[test]
fn edit_floor() {
    for flavor in BOTH {
        // At 16:34 the schedule becomes one that fired at 16:33 already.
        let mut scene = Scene::new(flavor, 395);
        scene.cronjob.spec.schedule = "33 16 * * *".into();
        scene.memory.set_floor(at(394));
        let ran = scene.step();
        assert_eq!(creates(&ran.calls).len(), 0);
        assert_eq!(ran.outcome.next_due, Some(at(393 + 24 * 60)));
        scene.now = at(393 + 24 * 60);
        assert_eq!(scene.step().calls[0], creation(393 + 24 * 60));
        // A copy that shows the edit before the watch tells of it.
        scene.now = at(395 + 24 * 60);
        scene.cronjob.spec.schedule = "34 16 * * *".into();
        scene.cronjob.resource_version = "1000000".into();
        let ran = scene.step();
        assert_eq!((creates(&ran.calls).len(), ran.outcome.next_due), (0, Some(at(394 + 48 * 60))));
    }
}

#[test]
fn never_asleep() {
    for flavor in BOTH {
        let mut suspended = Scene::new(flavor, 0);
        suspended.cronjob.spec.suspend = true;
        let mut refused = Scene::new(flavor, 0);
        refused.failing = vec![(creation(0).leak(), failure("Forbidden"))];
        let mut unwritten = Scene::new(flavor, 0);
        unwritten.failing = vec![("updateStatus ns/cj", failure("InternalError"))];
        for mut scene in [suspended, refused, unwritten] {
            let outcome = scene.step().outcome;
            assert_eq!((outcome.requeue, outcome.next_due), (None, Some(at(60))));
        }
    }
}

#[test]
fn a_step_tells_the_run_that_it_may_still_create() {
    let mut scene = Scene::new(K, 0);
    scene.cronjob.spec.successful_limit = Some(0);
    scene.jobs = vec![finished(Finish::Complete, child_of(K, "old", -20))];
    let settings = Settings { flavor: K, local_zone: Zone::UTC };
    let mut memory = Memory::default();
    let mut step = Step::begin(settings, Arc::new(scene.cronjob.clone()), &scene, &mut memory, scene.now);
    let Next::Call(Call::DeleteJob { .. }) = step.advance(None) else { panic!("history first") };
    assert_eq!(step.pending_run(), Some(at(0)));
    let Next::Call(Call::CreateJob { .. }) = step.advance(Some(Answer::Deleted(Ok(())))) else {
        panic!("then the run")
    };
    assert_eq!(step.pending_run(), Some(at(0)));
    let Next::Call(Call::PatchStatus { .. }) = step.advance(Some(Answer::Job(Err(failure("Forbidden"))))) else {
        panic!("then the status")
    };
    assert_eq!(step.pending_run(), None);
}
