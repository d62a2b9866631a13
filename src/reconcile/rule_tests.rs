//! Tests of the CronJob reconcile's deviations from the upstream controllers.
//!
//! Each test name begins with the rule that it checks, if there is one; `docs/parity.md` describes the rules and what
//! upstream does instead. The other rules are tested in `deadline_tests.rs`, `guard_tests.rs` and `record_tests.rs`.
//! `at(n)` is `n` minutes after 10:00, and the CronJob runs at every full hour.

use std::sync::Arc;

use super::call::{Answer, Call, Next, Retry};
use super::fixtures::{Scenario, at, child_of, cronjob, failure, finished, reference, run};
use super::memory::Memory;
use super::watch::on_name_freed;
use super::{Settings, Step};
use crate::model::{
    ApiFailure, ClusterText, CronJob, CronJobStatus, Cutoff, Finish, Flavor, Job, ObjectKey, OwnerReference, Policy,
    RunResult,
};
use crate::schedule::{MissedCount, Zone};

pub(super) const BOTH: [Flavor; 2] = [Flavor::Kubernetes, Flavor::Volcano];
const K: Flavor = Flavor::Kubernetes;
const V: Flavor = Flavor::Volcano;

/// The request that creates the Job for the run scheduled at `minute`.
pub(super) fn creation(minute: i64) -> String {
    format!("createJob ns/{}", run(K, minute).key.name)
}

pub(super) fn creates(calls: &[String]) -> Vec<&String> {
    calls.iter().filter(|call| call.starts_with("createJob")).collect()
}

/// The newest pending run starts even if the schedule's intervals are uneven.
#[test]
fn exact_newest() {
    for flavor in BOTH {
        // The last run was at 00:01, and 00:00 and 00:01 of the next day are pending. Upstream estimates 00:02 from the
        // first interval, and finds no run.
        let mut scenario = Scenario::new(flavor, 14 * 60 + 3);
        scenario.cronjob.spec.schedule = "0,1 0 * * *".into();
        scenario.cronjob.status.last_schedule_time = Some(at(-10 * 60 + 1));
        let result = scenario.reconcile();
        assert_eq!(result.calls[0], creation(14 * 60 + 1));
        assert_eq!(result.outcome.missed, Some(MissedCount::Exactly(1)));
    }
}

/// After `AlreadyExists`, the existing Job is read from the CronJob's namespace.
#[test]
fn get_in_namespace() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.server = Some(vec![run(flavor, 0)]);
        let result = scenario.reconcile();
        let name = run(flavor, 0).key.name;
        assert_eq!(result.calls, [creation(0), format!("getJob ns/{name}"), "updateStatus ns/cj".into()]);
        assert_eq!(result.outcome.error, None);
        assert_eq!(result.written.unwrap().last_schedule_time, Some(at(0)));
    }
}

#[test]
fn freed_name_wakes_retries_if_the_cache_lacks_the_job_with_the_name() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        let foreign = Job { controller: None, ..run(flavor, 0) };
        scenario.server = Some(vec![foreign.clone()]);
        let outcome = scenario.reconcile().outcome;
        assert_eq!((outcome.error, outcome.left_over.is_some()), (None, true), "the cache does not show it");
        scenario.jobs = vec![foreign];
        assert_eq!(scenario.reconcile().outcome.left_over, None);
    }
}

/// If a Job of another owner has the run's name, the CronJob gets a Warning and is still requeued.
#[test]
fn foreign_requeues() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.server = Some(vec![Job { controller: None, ..run(flavor, 0) }]);
        let result = scenario.reconcile();
        assert_eq!(result.reasons(), ["ForeignJob"]);
        assert_eq!(result.outcome.requeue.unwrap().as_secs(), 3600);
        assert_eq!(scenario.reconcile().reasons(), [""; 0], "emitted once for each scheduled time");

        let mut in_active = Scenario::new(flavor, 0);
        let job = run(flavor, 0);
        let mut other_name = reference(&job);
        other_name.name = "other".into();
        in_active.cronjob.status.active = vec![other_name];
        in_active.jobs = vec![job];
        assert_eq!(in_active.reconcile().outcome.requeue.unwrap().as_secs(), 3600);
    }
}

/// The deletion of another owner's Job enqueues the CronJob whose run may be waiting for that name.
#[test]
fn freed_name_wakes() {
    for flavor in BOTH {
        let run = run(flavor, 0);
        let enqueues = |job: &Job, uid: Option<&'static str>| {
            on_name_freed(flavor, job, &|key| uid.filter(|_| *key == cronjob().key).map(Into::into)).is_some()
        };
        assert!(enqueues(&run, Some("recreated")), "its owner was an earlier one");
        assert!(enqueues(&Job { controller: None, scheduled_time: None, ..run.clone() }, Some("cj-uid")));
        let is_disowned = flavor == V;
        assert!(
            enqueues(&Job { controller: None, ..run.clone() }, Some("cj-uid")) != is_disowned,
            "we would make it again"
        );
        assert!(!enqueues(&run, Some("cj-uid")), "its owner reference already enqueues the CronJob");
        assert!(!enqueues(&run, None));
        let elsewhere = ObjectKey::new("ns", "else-1");
        assert!(!enqueues(&Job { key: elsewhere, ..run }, Some("recreated")));
    }
}

/// A Job belongs to a CronJob only if the kind, group and uid of its owner reference match.
#[test]
fn owner_by_uid() {
    for flavor in BOTH {
        let owner = run(flavor, 0).controller.unwrap();
        let of_another_kind = OwnerReference { kind: "Workflow".into(), ..owner.clone() };
        let of_another_group = OwnerReference { api_version: "example.com/v1".into(), ..owner.clone() };
        for wrong in [of_another_kind, of_another_group] {
            let mut scenario = Scenario::new(flavor, -10);
            scenario.cronjob.spec.successful_limit = Some(0);
            let job = finished(Finish::Complete, child_of(flavor, "other", 0));
            scenario.jobs = vec![Job { controller: Some(wrong.clone()), ..job }];
            assert_eq!(scenario.reconcile().calls, [""; 0], "{wrong:?}");
        }
        // An earlier CronJob with the same name has left a Job for this scheduled time.
        let earlier = OwnerReference { uid: "earlier".into(), ..owner };
        let mut scenario = Scenario::new(flavor, 0);
        scenario.server = Some(vec![Job { controller: Some(earlier), ..run(flavor, 0) }]);
        let result = scenario.reconcile();
        assert_eq!((result.reasons(), result.written), (vec!["ForeignJob"], None), "{flavor:?}");
    }
}

/// Once a reconcile switches to the CronJob from a GET, it decides on that copy and bases its write on it.
#[test]
fn consistent_live_copy() {
    for flavor in BOTH {
        let job = child_of(flavor, "running", -20);
        let mut scenario = Scenario::new(flavor, 0);
        scenario.jobs = vec![job.clone()];
        let mut live = CronJob { resource_version: "33".into(), ..cronjob() };
        live.status.active = vec![reference(&job)];
        scenario.live = Some(live.clone());
        let result = scenario.reconcile();
        assert_eq!(result.calls, ["getCronJob ns/cj".into(), creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(result.version.as_deref(), Some("33"));
        assert_eq!(result.written.unwrap().active.len(), 2);
        // The spec of the live copy is used for the decision too.
        live.spec.suspend = true;
        scenario.live = Some(live);
        scenario.memory = Memory::default();
        assert_eq!(scenario.reconcile().calls, ["getCronJob ns/cj"]);
        // An entry that the reconcile removed from `status.active` before the GET stays removed.
        let done = finished(Finish::Complete, child_of(flavor, "done", -30));
        let mut scenario = Scenario::new(flavor, -10);
        scenario.jobs = vec![done.clone(), job.clone()];
        scenario.cronjob.status.active = vec![reference(&done)];
        let mut live = CronJob { resource_version: "33".into(), ..cronjob() };
        live.status.active = vec![reference(&done), reference(&job)];
        scenario.live = Some(live);
        assert_eq!(scenario.reconcile().written.unwrap().active, [reference(&job)]);
    }
}

/// One GET of the CronJob serves all unfinished Jobs that `status.active` does not list.
#[test]
fn strangers_read_once() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.jobs = (0..2000).map(|n| child_of(flavor, &format!("by-hand-{n}"), -20)).collect();
        let late = child_of(flavor, "known-to-the-server", -20);
        scenario.jobs.push(late.clone());
        let mut live = CronJob { resource_version: "33".into(), ..cronjob() };
        live.status.active = vec![reference(&late)];
        scenario.live = Some(live.clone());
        let result = scenario.reconcile();
        assert_eq!(result.calls, ["getCronJob ns/cj".into(), creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(result.reasons().len(), 2001);
        let written = result.written.unwrap();
        assert_eq!(written.active[0], reference(&late));

        // Jobs that were already reported cause no further GET, but a new one does.
        scenario.cronjob = CronJob { status: written, ..live };
        scenario.now = at(1);
        assert_eq!(scenario.reconcile().calls, [""; 0]);
        scenario.jobs.push(child_of(flavor, "one-more", 1));
        assert_eq!(scenario.reconcile().calls, ["getCronJob ns/cj"]);
    }
}

/// Removing entries from `status.active` while iterating over it skips none of them.
#[test]
fn snapshot_iteration() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, -10);
        let gone: Vec<Job> = ["a", "b", "c"].map(|name| child_of(flavor, name, -20)).into();
        scenario.cronjob.status.active = gone.iter().map(reference).collect();
        let result = scenario.reconcile();
        assert_eq!(result.outcome.events.len(), 3);
        assert_eq!(result.written, Some(CronJobStatus::default()));
    }
}

#[test]
fn no_parser_panic() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.schedule = "TZ=UTC".into();
        let result = scenario.reconcile();
        assert_eq!(result.reasons(), ["UnsupportedSchedule", "UnparseableSchedule"]);
        assert_eq!(result.outcome.error.is_some(), flavor == V);
    }
}

/// A changed status is written even if the creation failed, and a failed write is an error.
#[test]
fn status_always_written() {
    for flavor in BOTH {
        let done = finished(Finish::Failed, child_of(flavor, "done", -20));
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.status.active = vec![reference(&done)];
        scenario.jobs = vec![done];
        let create: &'static str = creation(0).leak();
        scenario.failing = vec![(create, failure("Forbidden"))];
        let result = scenario.reconcile();
        assert_eq!(result.calls, [creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(result.written, Some(CronJobStatus::default()));
        assert_eq!(&*result.outcome.error.unwrap().text, "it is Forbidden");

        scenario.memory = Memory::default();
        scenario.failing = vec![("updateStatus ns/cj", failure("Conflict"))];
        let error = scenario.reconcile().outcome.error.unwrap();
        assert_eq!((&*error.text, error.retry), ("it is Conflict", Retry::Conflict));

        // This conflict is about a ResourceQuota, so it does not mean that the cached CronJob is stale.
        scenario.memory = Memory::default();
        scenario.failing = vec![(create, failure("Conflict"))];
        assert_eq!(scenario.reconcile().outcome.error.unwrap().retry, Retry::Backoff);
    }
}

#[test]
fn same_name_other_uid() {
    let mut scenario = Scenario::new(K, -10);
    let mut stale = reference(&child_of(K, "job", -20));
    stale.uid = "earlier".into();
    scenario.cronjob.status.active = vec![stale];
    scenario.server = Some(vec![child_of(K, "job", -15)]);
    let result = scenario.reconcile();
    assert_eq!(result.calls, ["getJob ns/job", "updateStatus ns/cj"]);
    assert_eq!(result.reasons(), ["MissingJob"]);
    assert_eq!(result.written, Some(CronJobStatus::default()));
}

#[test]
fn unreadable_job_stays() {
    for flavor in BOTH {
        for (policy, last) in [(Policy::Allow, "createJob"), (Policy::Forbid, "getJob ns/job")] {
            let mut scenario = Scenario::new(flavor, 60);
            scenario.cronjob.spec.policy = policy;
            scenario.cronjob.status.active = vec![reference(&child_of(flavor, "job", -20))];
            // The cache lacks the Job, but is too old to prove that it is gone.
            scenario.cache_version = Some("1");
            scenario.failing = vec![("getJob ns/job", ApiFailure::unreadable("Job ns/job: field status".to_owned()))];
            let result = scenario.reconcile();
            assert!(result.calls.iter().any(|call| call.starts_with(last)), "{:?}", result.calls);
            assert_eq!(result.calls.iter().any(|call| call.starts_with("createJob")), policy == Policy::Allow);
            assert_eq!(
                (result.reasons()[0], &*result.outcome.events[0].message),
                ("UnreadableObject", "Job ns/job: field status")
            );
            assert_eq!(result.outcome.error, None);
            assert!(result.written.is_none_or(|status| &*status.active[0].name == "job"));
        }
    }
}

#[test]
fn unreadable_job_stays_also_where_it_is_to_be_replaced_or_may_be_an_own_run() {
    let unreadable = || ApiFailure::unreadable("Job ns/job: field status".to_owned());
    let mut scenario = Scenario::new(K, 60);
    scenario.cronjob.spec.policy = Policy::Replace;
    let active = child_of(K, "job", -20);
    scenario.cronjob.status.active = vec![reference(&active)];
    scenario.jobs = vec![active];
    scenario.failing = vec![("getJob ns/job", unreadable())];
    let result = scenario.reconcile();
    assert!(result.reasons().contains(&"UnreadableObject") && creates(&result.calls).is_empty(), "{:?}", result.calls);
    assert_eq!(result.outcome.error, None);

    for (policy, starts) in [(Policy::Allow, true), (Policy::Forbid, false)] {
        // The create request for 10:00 got no response, and its Job cannot be decoded.
        let mut scenario = Scenario::new(K, 0);
        scenario.cronjob.spec.policy = policy;
        let create = scenario.reconcile().calls.into_iter().find(|call| call.starts_with("createJob")).unwrap();
        scenario.memory = Memory::default();
        scenario.failing = vec![(create.clone().leak(), ApiFailure::default())];
        scenario.reconcile();
        let name = run(K, 0).key;
        scenario.failing = vec![(format!("getJob {name}").leak(), unreadable())];
        scenario.now = at(60);
        let result = scenario.reconcile();
        assert!(result.reasons().contains(&"UnreadableObject"), "{:?}", result.calls);
        assert_eq!((creates(&result.calls).len(), result.outcome.error), (usize::from(starts), None));
    }
}

#[test]
fn only_the_first_failed_create_event_is_tied_to_its_run() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        let full = ApiFailure { code: 403, message: ClusterText::own_words("exceeded quota"), ..ApiFailure::default() };
        scenario.failing = vec![(creation(0).leak(), full)];
        let mut emitted = || {
            scenario
                .reconcile()
                .outcome
                .events
                .iter()
                .map(|event| (event.reason, event.due_minutes))
                .collect::<Vec<_>>()
        };
        assert_eq!(emitted(), [("FailedCreate", Some(at(0).timestamp() / 60))]);
        assert_eq!(emitted(), [("FailedCreate", None)]);
    }
}

/// A Volcano CronJob with an unparseable schedule gets an event too.
#[test]
fn bad_schedule_speaks() {
    let mut scenario = Scenario::new(V, 0);
    scenario.cronjob.spec.schedule = "x".into();
    let result = scenario.reconcile();
    let message = r#"unparseable schedule: "x" : expected exactly 5 fields, found 1: [x]"#;
    assert_eq!(result.outcome.events[0].message, message);
    assert_eq!(result.outcome.error.unwrap().retry, Retry::NextEdit);
}

#[test]
fn terminated_is_failed() {
    let mut scenario = Scenario::new(V, -10);
    scenario.cronjob.spec.failed_limit = Some(1);
    scenario.jobs =
        (1..=3).map(|minute| finished(Finish::Terminated, child_of(V, &format!("t{minute}"), -minute))).collect();
    assert_eq!(scenario.reconcile().calls, ["deleteJob ns/t3", "deleteJob ns/t2", "updateStatus ns/cj"]);
}

#[test]
fn delete_notfound_ok() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, -10);
        scenario.cronjob.spec.failed_limit = Some(0);
        scenario.jobs = vec![finished(Finish::Failed, child_of(flavor, "old", -20))];
        scenario.server = Some(vec![]);
        let result = scenario.reconcile();
        assert_eq!(result.calls[0], "deleteJob ns/old");
        assert_eq!(result.reasons(), [""; 0]);
        assert_eq!(scenario.reconcile().calls, [""; 0], "not tried again while the cache still shows it");
    }
}

/// A Job that is already being deleted is not deleted again for the history limits.
#[test]
fn deleting_job_left() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, -10);
        scenario.cronjob.spec.failed_limit = Some(0);
        let failed = |name, minute| finished(Finish::Failed, child_of(flavor, name, minute));
        scenario.jobs = vec![Job { deleting: true, ..failed("orphaning", -30) }, failed("old", -20)];
        let calls = scenario.reconcile().calls;
        assert_eq!(calls.iter().filter(|call| call.starts_with("deleteJob")).collect::<Vec<_>>(), ["deleteJob ns/old"]);
    }
}

#[test]
fn a_run_that_replaces_several_is_counted_once() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.policy = Policy::Replace;
        scenario.jobs = vec![child_of(flavor, "a", -20), child_of(flavor, "b", -10)];
        scenario.cronjob.status.active = scenario.jobs.iter().map(reference).collect();
        assert_eq!(scenario.reconcile().outcome.results, [RunResult::Replaced]);
    }
}

#[test]
fn delete_notfound_ok_where_the_job_is_to_be_replaced() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.policy = Policy::Replace;
        let gone = child_of(flavor, "gone", -20);
        scenario.cronjob.status.active = vec![reference(&gone)];
        (scenario.jobs, scenario.server) = (vec![gone], Some(Vec::new()));
        let result = scenario.reconcile();
        assert_eq!(result.calls, ["getJob ns/gone".into(), creation(0), "updateStatus ns/cj".into()]);
        assert_eq!(result.written.unwrap().active.len(), 1, "the new one");
    }
}

/// The search for the next scheduled time makes progress across a daylight saving change.
#[test]
fn stuck_walk() {
    for flavor in BOTH {
        // On that night, upstream's search for the time after 14:05Z returns 14:05Z again.
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.schedule = "50 3 * * *".into();
        scenario.cronjob.spec.time_zone = Some("Pacific/Chatham".into());
        scenario.cronjob.status.last_schedule_time = Some("2026-04-04T14:05:00Z".parse().unwrap());
        scenario.now = "2026-04-06T00:00:00Z".parse().unwrap();
        let result = scenario.reconcile();
        assert_eq!(creates(&result.calls).len(), 1, "{:?}", result.outcome);
        assert!(result.outcome.next_due.unwrap() > scenario.now);
    }
}

/// No run starts that was scheduled before the schedule was edited.
#[test]
fn edit_floor() {
    for flavor in BOTH {
        // At 16:34 the schedule is changed to one that would have fired at 16:33.
        let mut scenario = Scenario::new(flavor, 395);
        scenario.cronjob.spec.schedule = "33 16 * * *".into();
        scenario.memory.set_cutoff(Some(Cutoff { at: at(394), pending: None }));
        let result = scenario.reconcile();
        assert_eq!(creates(&result.calls).len(), 0);
        assert_eq!(result.outcome.next_due, Some(at(393 + 24 * 60)));
        scenario.now = at(393 + 24 * 60);
        assert_eq!(scenario.reconcile().calls[0], creation(393 + 24 * 60));
        // The reconcile sees a second edit before the watch event for it is handled.
        scenario.now = at(395 + 24 * 60);
        scenario.cronjob.spec.schedule = "34 16 * * *".into();
        scenario.cronjob.resource_version = "1000000".into();
        let result = scenario.reconcile();
        assert_eq!((creates(&result.calls).len(), result.outcome.next_due), (0, Some(at(394 + 48 * 60))));
    }
}

/// The outcome has the next scheduled time even if the CronJob is suspended or the reconcile failed.
#[test]
fn never_asleep() {
    for flavor in BOTH {
        let mut suspended = Scenario::new(flavor, 0);
        suspended.cronjob.spec.suspend = true;
        let mut rejected = Scenario::new(flavor, 0);
        rejected.failing = vec![(creation(0).leak(), failure("Forbidden"))];
        let mut unwritten = Scenario::new(flavor, 0);
        unwritten.failing = vec![("updateStatus ns/cj", failure("InternalError"))];
        for mut scenario in [suspended, rejected, unwritten] {
            let outcome = scenario.reconcile().outcome;
            assert_eq!((outcome.requeue, outcome.next_due), (None, Some(at(60))));
        }
    }
}

#[test]
fn pending_run_is_set_until_the_create_request_has_its_response() {
    let mut scenario = Scenario::new(K, 0);
    scenario.cronjob.spec.successful_limit = Some(0);
    scenario.jobs = vec![finished(Finish::Complete, child_of(K, "old", -20))];
    let settings = Settings { flavor: K, local_zone: Zone::UTC };
    let mut memory = Memory::default();
    let mut step = Step::begin(settings, Arc::new(scenario.cronjob.clone()), &scenario, &mut memory, scenario.now);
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
