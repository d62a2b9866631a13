//! Tests of the CronJob reconcile with forged or malformed objects, and with timestamps from a wrong clock.
//!
//! Each test name begins with the rule in `docs/parity.md` that it checks, if there is one. `at(n)` is `n` minutes
//! after 10:00, and the CronJob runs at every full hour.

use std::time::Duration;

use chrono::TimeDelta;

use super::call::Retry;
use super::fixtures::{Scenario, at, child_of, failure, finished, reference, run};
use super::rule_tests::{BOTH, creates, creation};
use crate::model::{ApiFailure, ClusterText, Finish, Flavor, Job, ObjectKey, ObjectReference, Policy};

#[test]
fn own_run_readopted_not_if_it_is_scheduled_far_in_the_future() {
    for flavor in BOTH {
        let centuries = 176 * 365 * 24 * 60;
        for minute in [centuries, 181] {
            for finish in [None, Some(Finish::Complete)] {
                let mut scenario = Scenario::new(flavor, 0);
                scenario.jobs = vec![Job { finish, succeeded: finish.is_some(), ..run(flavor, minute) }];
                let result = scenario.reconcile();
                assert_eq!(creates(&result.calls), [&creation(0)]);
                let status = result.written.as_ref().unwrap();
                assert_eq!((status.last_schedule_time, status.active.len()), (Some(at(0)), 1));
                let unexpected = if flavor == Flavor::Kubernetes { "UnexpectedJob" } else { "OrphanedJob" };
                assert_eq!(result.reasons().contains(&unexpected), finish.is_none(), "{:?}", result.reasons());
            }
        }
    }
}

#[test]
fn own_run_readopted_once_due_if_a_leader_with_a_fast_clock_started_it() {
    for flavor in BOTH {
        for finish in [None, Some(Finish::Complete)] {
            // A leader whose clock was four hours ahead started a run; its status write was lost.
            let mut scenario = Scenario::new(flavor, 35);
            scenario.cronjob.status.last_schedule_time = Some(at(0));
            scenario.cronjob.spec.successful_limit = Some(0);
            scenario.jobs = vec![Job { finish, ..run(flavor, 300) }];
            let result = scenario.reconcile();
            assert!(
                !result.calls.iter().any(|call| call.starts_with("deleteJob")),
                "the Job keeps the name taken: {:?}",
                result.calls
            );
            scenario.now = at(300);
            let result = scenario.reconcile();
            assert_eq!((creates(&result.calls).len(), result.written.unwrap().last_schedule_time), (0, Some(at(300))));
        }
    }
}

#[test]
fn own_run_readopted_though_the_clock_went_back_since_it_was_started() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 60);
        scenario.failing = vec![("updateStatus ns/cj", failure("InternalError"))];
        assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
        let job = run(flavor, 60);
        scenario.server = Some(vec![Job { uid: format!("created-{}", job.key.name).into(), ..job }]);
        scenario.now = at(10);
        scenario.failing.clear();
        let status = scenario.reconcile().written.unwrap();
        assert_eq!((status.last_schedule_time, status.active.len()), (Some(at(60)), 1));
    }
}

/// A `lastScheduleTime` more than a minute in the future gives a Warning, unless the CronJob is suspended.
#[test]
fn ahead_speaks() {
    for flavor in BOTH {
        for (minutes, events) in [(1, 0), (2, 1), (90 * 365 * 24 * 60, 1)] {
            let mut scenario = Scenario::new(flavor, 0);
            scenario.cronjob.status.last_schedule_time = Some(at(minutes));
            let result = scenario.reconcile();
            assert_eq!((result.calls.len(), result.outcome.events.len()), (0, events));
            scenario.cronjob.spec.suspend = true;
            assert_eq!(scenario.reconcile().reasons(), [""; 0], "a suspended CronJob gets no Warning");
        }
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.status.last_schedule_time = Some(at(60));
        let event = &scenario.reconcile().outcome.events[0];
        let message =
            "Nothing starts before status.lastScheduleTime, which lies ahead of the clock: 2024-03-01T11:00:00Z";
        assert_eq!((event.reason, &*event.message), ("LastScheduleTimeAhead", message));
    }
}

/// An entry of `status.active` without a name or a uid is dropped without a request.
#[test]
fn nameless_entry_dropped() {
    for flavor in BOTH {
        for policy in [Policy::Allow, Policy::Forbid, Policy::Replace] {
            let mut scenario = Scenario::new(flavor, 0);
            scenario.cronjob.spec.policy = policy;
            let running = child_of(flavor, "x", -20);
            let named = ObjectReference { name: "x".into(), ..ObjectReference::default() };
            let of_a_child = ObjectReference { uid: running.uid.clone(), ..ObjectReference::default() };
            scenario.cronjob.status.active = vec![ObjectReference::default(), named, of_a_child];
            let result = scenario.reconcile();
            assert_eq!(result.calls, [creation(0), "updateStatus ns/cj".into()], "{policy:?}");
            let dropped = if flavor == Flavor::Kubernetes { "MissingJob" } else { "StaleReference" };
            assert_eq!(result.reasons().iter().filter(|reason| **reason == dropped).count(), 3);
            assert_eq!(result.written.unwrap().active.len(), 1, "the new one");

            // The entry does not come back with the CronJob from a GET, and the valid entry next to it stays.
            let mut scenario = Scenario::new(flavor, -10);
            scenario.jobs = vec![running.clone()];
            let mut live = scenario.cronjob.clone();
            live.status.active = vec![ObjectReference::default(), reference(&running)];
            scenario.live = Some(live);
            let status = scenario.reconcile().written.unwrap();
            assert_eq!(status.active, [reference(&running)]);

            // An entry without a name is still valid if it has the uid of one of the CronJob's Jobs.
            let mut scenario = Scenario::new(flavor, 0);
            scenario.cronjob.spec.policy = policy;
            scenario.jobs = vec![running.clone()];
            scenario.cronjob.status.active = vec![ObjectReference { name: Box::default(), ..reference(&running) }];
            let result = scenario.reconcile();
            assert_eq!(result.calls.contains(&creation(0)), policy != Policy::Forbid, "{policy:?}");
            let is_named = result.written.unwrap().active.contains(&reference(&running));
            assert_eq!(is_named, policy != Policy::Replace, "{policy:?}");
        }
    }
}

/// An active Job is read from the API server if the cache lacks it and is older than its entry in `status.active`.
#[test]
fn late_cache_asks() {
    let running = child_of(Flavor::Volcano, "before", -20);
    for (cache_version, on_server, expects_get) in [("8", true, true), ("8", false, true), ("9", true, false)] {
        let mut scenario = Scenario::new(Flavor::Volcano, 0);
        scenario.cronjob.spec.policy = Policy::Forbid;
        scenario.cronjob.status.active = vec![ObjectReference { resource_version: "9".into(), ..reference(&running) }];
        (scenario.cache_version, scenario.server) =
            (Some(cache_version), Some(if on_server { vec![running.clone()] } else { Vec::new() }));
        let result = scenario.reconcile();
        assert_eq!(
            result.calls.iter().any(|call| call.contains("before")),
            expects_get,
            "{cache_version}: {:?}",
            result.calls
        );
        assert_eq!(
            result.calls.contains(&creation(0)),
            !(expects_get && on_server),
            "{cache_version}: {:?}",
            result.calls
        );
    }
}

#[test]
fn late_cache_asks_also_if_the_cache_has_an_earlier_job_of_that_name() {
    let running = child_of(Flavor::Volcano, "before", -20);
    let earlier = Job { uid: "earlier".into(), resource_version: "3".into(), controller: None, ..running.clone() };
    for (cache_version, is_late) in [("8", true), ("9", false)] {
        let mut scenario = Scenario::new(Flavor::Volcano, 0);
        scenario.cronjob.spec.policy = Policy::Forbid;
        scenario.cronjob.status.active = vec![ObjectReference { resource_version: "9".into(), ..reference(&running) }];
        (scenario.cache_version, scenario.jobs, scenario.server) =
            (Some(cache_version), vec![earlier.clone()], Some(vec![running.clone()]));
        let result = scenario.reconcile();
        assert_eq!(result.calls.contains(&"getJob ns/before".into()), is_late, "{cache_version}: {:?}", result.calls);
        assert_eq!(result.calls.contains(&creation(0)), !is_late, "{cache_version}: {:?}", result.calls);
        assert_eq!(result.reasons().contains(&"StaleReference"), !is_late, "{cache_version}: {:?}", result.reasons());
    }
}

#[test]
fn a_throttled_deletion_for_replace_honors_retry_after() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.policy = Policy::Replace;
        let running = child_of(flavor, "running", -20);
        scenario.cronjob.status.active = vec![reference(&running)];
        scenario.jobs = vec![running];
        let wait = Some(Duration::from_secs(20));
        scenario.failing =
            vec![("deleteJob ns/running", ApiFailure { code: 429, retry_after: wait, ..ApiFailure::default() })];
        let error = scenario.reconcile().outcome.error.unwrap();
        assert_eq!((error.retry, error.retry_after), (Retry::Backoff, wait));
    }
}

/// Replace does not delete a Job of another owner or namespace, even if `status.active` lists it.
#[test]
fn only_own_deleted() {
    for flavor in BOTH {
        let of_others = Job { controller: None, ..child_of(flavor, "victim", -20) };
        let elsewhere = Job { key: ObjectKey::new("data", "victim"), ..child_of(flavor, "victim", -20) };
        for victim in [of_others, elsewhere] {
            let mut scenario = Scenario::new(flavor, 0);
            scenario.cronjob.spec.policy = Policy::Replace;
            scenario.cronjob.status.active = vec![reference(&victim)];
            scenario.jobs = vec![victim.clone()];
            let result = scenario.reconcile();
            let key = &victim.key;
            assert!(result.calls.iter().all(|call| !call.starts_with("deleteJob")), "{:?}", result.calls);
            assert_eq!(creates(&result.calls).len(), 1);
            let message = format!("Active job {key} is not of this CronJob, and not replaced");
            assert!(result.outcome.events.iter().any(|event| event.message == message));
            assert_eq!(result.written.unwrap().active.len(), 1, "the new one");
        }
    }
}

#[test]
fn only_own_deleted_treats_a_failed_uid_precondition_as_deleted() {
    // The API server's messages when the uid precondition fails as it reads the Job, and as it deletes it.
    let found = [
        "the UID in the precondition (a) does not match the UID in record (b).",
        "Precondition failed: UID in precondition: a, UID in object meta: b",
    ];
    for (flavor, message) in BOTH.into_iter().flat_map(|flavor| found.map(|message| (flavor, message))) {
        let mut scenario = Scenario::new(flavor, 1);
        scenario.cronjob.status.last_schedule_time = Some(at(0));
        scenario.cronjob.spec.successful_limit = Some(0);
        scenario.jobs = vec![finished(Finish::Complete, run(flavor, 0))];
        let deletion: &'static str = format!("deleteJob ns/{}", run(flavor, 0).key.name).leak();
        scenario.failing =
            vec![(deletion, ApiFailure { message: ClusterText::own_words(message), ..failure("Conflict") })];
        let outcome = scenario.reconcile().outcome;
        assert_eq!((outcome.error, outcome.left_over, outcome.events.len()), (None, None, 0));
    }
}

/// A schedule that fires several times a minute starts one run a minute, because Job names contain only the minute.
#[test]
fn minute_taken() {
    for flavor in BOTH {
        for schedule in ["@every 1s", "@every 1ns", "@every 0s", "@every -5s", "@every 7s"] {
            let mut scenario = Scenario::new(flavor, 0);
            scenario.cronjob.spec.schedule = schedule.into();
            scenario.cronjob.status.last_schedule_time = Some(at(-1));
            scenario.now = at(0) + TimeDelta::milliseconds(3100);
            let result = scenario.reconcile();
            assert_eq!(result.reasons(), ["MinuteTaken", "SuccessfulCreate"], "{schedule}");
            let status = result.written.unwrap();
            let due = result.outcome.next_due.unwrap();
            assert!(due >= at(1) && due < at(1) + TimeDelta::seconds(7), "{schedule}: {due}");
            // The run has ended; the rest of its minute passes without a request.
            scenario.cronjob.status = status;
            scenario.cronjob.status.active.clear();
            for second in [4, 8, 30, 59] {
                scenario.now = at(0) + TimeDelta::seconds(second);
                let result = scenario.reconcile();
                assert_eq!((result.calls.len(), result.reasons().len()), (0, 0), "{schedule}");
                assert_eq!(result.outcome.next_due, Some(due), "the scheduled times do not shift");
            }
            scenario.now = due;
            assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
        }
        let mut minutely = Scenario::new(flavor, 0);
        minutely.cronjob.spec.schedule = "@every 60s".into();
        assert!(!minutely.reconcile().reasons().contains(&"MinuteTaken"));
    }
}

#[test]
fn minute_taken_is_no_miss() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        (scenario.cronjob.spec.schedule, scenario.cronjob.spec.starting_deadline_s) = ("@every 30s".into(), Some(10));
        scenario.cronjob.status.last_schedule_time = Some(at(0));
        // The scheduled time 10:00:30 is skipped because its Job name is taken, and its deadline has passed too.
        scenario.now = at(0) + TimeDelta::seconds(45);
        let result = scenario.reconcile();
        assert_eq!((result.reasons(), result.outcome.results.len()), (vec!["MinuteTaken"], 0));
    }
}
