//! Tests that the CronJob reconcile records each run in the status, even if a write fails, a response is lost, or the
//! history limits delete the Job.
//!
//! Each test name begins with the rule in `docs/parity.md` that it checks, if there is one. Two rules concern a Job
//! that this controller created and that the status lacks: `own-run-readopted` puts an unfinished one back into
//! `status.active`, and `own-run-recorded` advances `lastScheduleTime` for a finished one.
//!
//! `at(n)` is `n` minutes after 10:00, and the CronJob runs at every full hour.

use chrono::TimeDelta;

use super::fixtures::{Scenario, at, child_of, failure, finished, reference, run};
use super::ledger::Observation;
use super::rule_tests::{BOTH, creates, creation};
use crate::model::{ApiFailure, ClusterText, Finish, Flavor, Job, ObjectKey, Policy};

#[test]
fn own_run_recorded_though_its_job_is_gone() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 1);
        scenario.vanished = Some(at(0));
        let result = scenario.reconcile();
        assert_eq!(
            (result.calls, result.written.unwrap().last_schedule_time),
            (vec!["updateStatus ns/cj".into()], Some(at(0)))
        );

        // The deleted Job has a future scheduled time from a wrong clock, so that run still starts when it is due.
        scenario.vanished = Some(at(60));
        assert_eq!(creates(&scenario.reconcile().calls).len(), 0);
        scenario.now = at(60);
        scenario.vanished = Some(at(0));
        assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
    }
}

#[test]
fn own_run_recorded_though_the_status_write_failed_and_its_job_is_gone() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.failing = vec![("updateStatus ns/cj", failure("InternalError"))];
        assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
        scenario.failing.clear();
        // The cache is as new as the Job, and does not have it.
        (scenario.cache_version, scenario.server) = (Some("1000000"), Some(Vec::new()));
        let result = scenario.reconcile();
        assert_eq!(creates(&result.calls).len(), 0, "{:?}", result.calls);
        assert_eq!(result.written.unwrap().last_schedule_time, Some(at(0)));
    }
}

#[test]
fn own_run_recorded_though_only_a_lookup_found_its_job() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        let lost = ApiFailure { code: 0, message: ClusterText::own_words("connection reset"), ..ApiFailure::default() };
        scenario.failing = vec![(creation(0).leak(), lost)];
        assert_eq!(scenario.reconcile().reasons(), ["FailedCreate"]);
        scenario.failing.clear();
        scenario.server = Some(vec![finished(Finish::Complete, run(flavor, 0))]);
        let result = scenario.reconcile();
        assert_eq!(result.calls, [format!("getJob ns/{}", run(flavor, 0).key.name), "updateStatus ns/cj".into()]);
        assert_eq!(result.written.unwrap().last_schedule_time, Some(at(0)));
    }
}

#[test]
fn own_run_recorded() {
    for flavor in BOTH {
        // The Job for 10:00 has finished, but the status write after its creation was lost. The history limit is 0.
        let mut scenario = Scenario::new(flavor, 1);
        scenario.cronjob.spec.successful_limit = Some(0);
        scenario.jobs = vec![finished(Finish::Complete, run(flavor, 0))];
        let result = scenario.reconcile();
        assert_eq!(result.calls, ["updateStatus ns/cj"]);
        scenario.cronjob.status = result.written.unwrap();
        assert_eq!(scenario.cronjob.status.last_schedule_time, Some(at(0)));
        assert_eq!(scenario.reconcile().calls[0], format!("deleteJob ns/{}", run(flavor, 0).key.name));
    }
}

#[test]
fn own_run_recorded_keeps_only_the_newest_job_while_status_writes_fail() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.successful_limit = Some(0);
        scenario.failing = vec![("updateStatus ns/cj", failure("Forbidden"))];
        for hour in 0..4 {
            scenario.now = at(60 * hour);
            let result = scenario.reconcile();
            let deleted = result.calls.iter().filter(|call| call.starts_with("deleteJob")).count();
            assert_eq!(
                (creates(&result.calls).len(), deleted),
                (1, usize::from(hour > 1)),
                "{flavor:?} {:?}",
                result.calls
            );
            scenario.jobs.retain(|job| !result.calls.contains(&format!("deleteJob {}", job.key)));
            let uid = format!("created-{}", run(flavor, 60 * hour).key.name).into();
            scenario.jobs.push(finished(Finish::Complete, Job { uid, ..run(flavor, 60 * hour) }));
        }
    }
}

#[test]
fn a_successful_job_is_deleted_before_the_status_write_as_upstream_does() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 1);
        scenario.cronjob.status.last_schedule_time = Some(at(0));
        scenario.cronjob.spec.successful_limit = Some(0);
        scenario.jobs = vec![finished(Finish::Complete, run(flavor, 0))];
        let result = scenario.reconcile();
        assert_eq!(result.calls, [format!("deleteJob ns/{}", run(flavor, 0).key.name), "updateStatus ns/cj".into()]);
        assert_eq!(result.written.unwrap().last_successful_time, Some(at(0)));
        // The process crashed between the deletion and the write, so the success is lost with the Job.
        scenario.jobs.clear();
        scenario.memory = super::Memory::default();
        assert!(scenario.reconcile().written.is_none());
    }
}

#[test]
fn the_changes_of_a_failed_status_write_are_in_the_next_one() {
    for flavor in BOTH {
        // The deleted Job is either gone or still held by a finalizer.
        for is_gone in [true, false] {
            let mut scenario = Scenario::new(flavor, 1);
            let job = finished(Finish::Complete, run(flavor, 0));
            (scenario.cronjob.spec.policy, scenario.cronjob.spec.successful_limit) = (Policy::Forbid, Some(0));
            scenario.cronjob.status.last_schedule_time = Some(at(0));
            scenario.cronjob.status.active = vec![reference(&job)];
            scenario.jobs = vec![job];
            scenario.failing = vec![("updateStatus ns/cj", failure("Conflict"))];
            assert!(scenario.reconcile().reasons().contains(&"SuccessfulDelete"));
            scenario.failing.clear();
            scenario.jobs.retain(|_| !is_gone);
            scenario.now = at(60);
            let result = scenario.reconcile();
            assert_eq!(result.calls, [creation(60), "updateStatus ns/cj".into()]);
            assert_eq!(result.reasons(), ["SuccessfulCreate"], "no MissingJob for a Job that we deleted");
            let status = result.written.unwrap();
            assert_eq!((status.last_successful_time, status.active.len()), (Some(at(0)), 1));
        }
    }
}

/// One reconcile deletes at most 50 old Jobs while a run is due.
#[test]
fn history_in_portions() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.status.last_schedule_time = Some(at(-1));
        scenario.cronjob.spec.successful_limit = Some(0);
        let job = |n: i64| {
            let mut job = finished(Finish::Complete, run(flavor, -n));
            job.uid = format!("uid-{n}").into();
            job
        };
        scenario.jobs = (1..=120).map(job).collect();
        let result = scenario.reconcile();
        let deletions = result.calls.iter().filter(|call| call.starts_with("deleteJob")).count();
        assert_eq!(deletions, 50);
        assert_eq!(creates(&result.calls).len(), 1, "the due run starts in the same reconcile");
    }
}

#[test]
fn history_in_portions_continues_past_jobs_that_cannot_be_deleted() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 1);
        scenario.cronjob.status.last_schedule_time = Some(at(0));
        scenario.cronjob.spec.successful_limit = Some(0);
        scenario.jobs = (1..=60).map(|n| finished(Finish::Complete, run(flavor, -n))).collect();
        let deletion = |job: &Job| format!("deleteJob {}", job.key);
        let (newest, oldest) = scenario.jobs.split_at(10);
        let rejected = |job: &Job| -> (&'static str, ApiFailure) {
            (deletion(job).leak(), ApiFailure { code: 403, ..ApiFailure::default() })
        };
        scenario.failing = oldest.iter().map(rejected).collect();
        let newest: Vec<String> = newest.iter().map(deletion).collect();
        scenario.reconcile();
        assert_eq!(scenario.reconcile().calls[..10].iter().filter(|call| newest.contains(call)).count(), 10);
    }
}

/// A failed deletion of an old Job does not fail the reconcile, and is retried unless the error is permanent.
#[test]
fn history_retried() {
    for flavor in BOTH {
        let rejected = |code| ApiFailure { code, ..ApiFailure::default() };
        let failures = [
            (rejected(0), true, 1),
            (rejected(401), true, 1),
            (rejected(409), true, 1),
            (rejected(429), true, 1),
            (rejected(503), true, 1),
            (rejected(403), false, 1),
            (ApiFailure::withheld(), true, 0),
        ];
        for (failure, is_retried, expected_events) in failures {
            let mut scenario = Scenario::new(flavor, 1);
            scenario.cronjob.status.last_schedule_time = Some(at(0));
            scenario.cronjob.spec.successful_limit = Some(0);
            scenario.jobs = vec![finished(Finish::Complete, run(flavor, 0))];
            let deletion: &'static str = format!("deleteJob ns/{}", run(flavor, 0).key.name).leak();
            scenario.failing = vec![(deletion, failure.clone())];
            let outcome = scenario.reconcile().outcome;
            let emitted = outcome.events.iter().filter(|event| event.reason == "FailedDelete").count();
            assert_eq!(
                (outcome.error, outcome.left_over.is_some(), emitted),
                (None, is_retried, expected_events),
                "{failure:?}"
            );
        }
    }
}

#[test]
fn own_run_readopted() {
    for flavor in BOTH {
        // It is 11:00. The Job for 10:00 exists, but the status never recorded it.
        let mut scenario = Scenario::new(flavor, 60);
        scenario.cronjob.spec.policy = Policy::Forbid;
        scenario.jobs = vec![run(flavor, 0)];
        let result = scenario.reconcile();
        let lookup = format!("getJob {}", run(flavor, 0).key);
        assert_eq!(result.calls, ["getCronJob ns/cj".into(), lookup, "updateStatus ns/cj".into()]);
        let status = result.written.unwrap();
        assert_eq!((&*status.active[0].name, status.last_schedule_time), (&*run(flavor, 0).key.name, Some(at(0))));
        let skipped = if flavor == Flavor::Kubernetes { "JobAlreadyActive" } else { "ForbidConcurrent" };
        assert_eq!(result.outcome.events.iter().map(|event| event.reason).collect::<Vec<_>>(), [skipped]);

        // A manually created Job has another name or lacks the annotation with the scheduled time.
        for manual in [Job { scheduled_time: None, ..run(flavor, 0) }, child_of(flavor, "by-hand", 0)] {
            let mut scenario = Scenario::new(flavor, 60);
            scenario.cronjob.spec.policy = Policy::Forbid;
            scenario.jobs = vec![manual];
            assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
        }
    }
}

#[test]
fn own_run_readopted_without_a_get_if_no_status_records_it_yet() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.failing = vec![("updateStatus ns/cj", ApiFailure { code: 504, ..ApiFailure::default() })];
        assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
        // The GET would fail, but none is needed: the status gets `lastScheduleTime` and the active entry together.
        scenario.failing = vec![("getCronJob ns/cj", ApiFailure { code: 504, ..ApiFailure::default() })];
        let result = scenario.reconcile();
        assert_eq!(result.calls, ["updateStatus ns/cj"]);
        let status = result.written.unwrap();
        assert_eq!((status.active.len(), status.last_schedule_time), (1, Some(at(0))));
    }
}

#[test]
fn own_run_readopted_only_while_the_server_has_it_running() {
    for flavor in BOTH {
        for policy in [Policy::Forbid, Policy::Replace] {
            for is_there in [true, false] {
                // The run for 10:00 has ended and left `status.active`, but the Job cache is stale.
                let mut scenario = Scenario::new(flavor, 60);
                (scenario.cronjob.spec.policy, scenario.cronjob.status.last_schedule_time) = (policy, Some(at(0)));
                scenario.jobs = vec![run(flavor, 0)];
                let ended = finished(Finish::Complete, run(flavor, 0));
                scenario.server = Some(if is_there { vec![ended] } else { Vec::new() });
                let result = scenario.reconcile();
                let lookup = format!("getJob {}", run(flavor, 0).key);
                assert_eq!(
                    result.calls,
                    ["getCronJob ns/cj".into(), lookup, creation(60), "updateStatus ns/cj".into()]
                );
                assert_eq!(result.reasons(), ["SuccessfulCreate"]);
                // A Job that is gone is not looked up again.
                assert_eq!(scenario.reconcile().calls.is_empty(), !is_there);
            }
        }
    }
}

#[test]
fn own_run_readopted_not_if_it_has_ended_even_if_the_status_write_fails() {
    for flavor in BOTH {
        // The run for 10:00 has ended and was never recorded. The Job cache is stale, and the status write fails.
        let mut scenario = Scenario::new(flavor, 60);
        scenario.cronjob.spec.policy = Policy::Forbid;
        scenario.jobs = vec![run(flavor, 0)];
        scenario.server = Some(vec![finished(Finish::Complete, run(flavor, 0))]);
        scenario.failing = ["updateStatus ns/cj", creation(60).leak()]
            .map(|call| (call, ApiFailure { code: 503, ..ApiFailure::default() }))
            .to_vec();
        assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
        scenario.failing.clear();
        assert_eq!(creates(&scenario.reconcile().calls).len(), 1, "the finished Job blocks no run");
    }
}

#[test]
fn own_run_readopted_with_the_exact_scheduled_time_of_its_job() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 1);
        (scenario.cronjob.spec.schedule, scenario.cronjob.spec.policy) = ("@every 30s".into(), Policy::Forbid);
        let second = at(0) + TimeDelta::seconds(30);
        scenario.memory.ensure_uid(&scenario.cronjob.uid);
        scenario.memory.runs.apply(at(0), Observation::Unconfirmed);
        scenario.server = Some(vec![Job { scheduled_time: Some(second), ..run(flavor, 0) }]);
        assert_eq!(scenario.reconcile().written.unwrap().last_schedule_time, Some(second));
    }
}

#[test]
fn own_run_readopted_after_a_lost_response() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.policy = Policy::Forbid;
        let lost = ApiFailure { code: 0, message: ClusterText::own_words("connection reset"), ..ApiFailure::default() };
        scenario.failing = vec![(creation(0).leak(), lost)];
        assert_eq!(scenario.reconcile().reasons(), ["FailedCreate"]);

        // An hour later the cache does not show the Job yet, but the server has it.
        scenario.now = at(60);
        scenario.failing.clear();
        scenario.server = Some(vec![run(flavor, 0)]);
        let result = scenario.reconcile();
        assert_eq!(result.calls, [format!("getJob ns/{}", run(flavor, 0).key.name), "updateStatus ns/cj".into()]);
        assert_eq!(result.written.unwrap().active.len(), 1);
    }
}

#[test]
fn own_run_readopted_after_already_exists_and_a_failed_get() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.policy = Policy::Forbid;
        scenario.server = Some(vec![run(flavor, 0)]);
        let lookup: &'static str = format!("getJob ns/{}", run(flavor, 0).key.name).leak();
        scenario.failing = vec![(lookup, ApiFailure { code: 503, ..ApiFailure::default() })];
        assert_eq!(scenario.reconcile().calls, [creation(0), lookup.into()]);
        scenario.now = at(60);
        scenario.failing.clear();
        assert_eq!(creates(&scenario.reconcile().calls).len(), 0, "the earlier Job is still running");
    }
}

#[test]
fn a_run_found_ended_is_not_started_again_once_its_job_is_gone() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.server = Some(vec![finished(Finish::Complete, run(flavor, 0))]);
        assert_eq!(creates(&scenario.reconcile().calls).len(), 1);
        scenario.server = Some(Vec::new());
        assert_eq!(creates(&scenario.reconcile().calls).len(), 0);
    }
}

#[test]
fn own_run_readopted_after_a_lost_response_even_if_a_webhook_renamed_its_job() {
    for (flavor, has_ended) in BOTH.into_iter().flat_map(|flavor| [(flavor, true), (flavor, false)]) {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.policy = Policy::Forbid;
        scenario.cronjob.spec.successful_limit = Some(0);
        let lost = ApiFailure { code: 0, message: ClusterText::own_words("connection reset"), ..ApiFailure::default() };
        scenario.failing = vec![(creation(0).leak(), lost)];
        scenario.reconcile();
        scenario.failing.clear();
        let renamed = Job { key: ObjectKey::new("ns", "renamed"), ..run(flavor, 0) };
        let job = if has_ended { finished(Finish::Complete, renamed) } else { renamed };
        (scenario.jobs, scenario.server) = (vec![job.clone()], Some(vec![job]));
        let result = scenario.reconcile();
        assert_eq!(creates(&result.calls).len(), 0, "{flavor:?} {:?}", result.calls);
        let status = result.written.unwrap();
        assert_eq!((status.last_schedule_time, status.active.len()), (Some(at(0)), usize::from(!has_ended)));
    }
}

#[test]
fn own_run_readopted_after_an_error_that_leaves_the_creation_uncertain() {
    let rejection =
        |code, message: &str| ApiFailure { code, message: ClusterText::own_words(message), ..ApiFailure::default() };
    let open = [500, 502, 503, 504].map(|code| (rejection(code, "timed out"), true));
    let webhook = rejection(500, "Internal error occurred: failed calling webhook");
    let clear =
        [webhook, rejection(429, ""), rejection(403, ""), ApiFailure::withheld()].map(|failure| (failure, false));
    for (failure, is_open) in open.into_iter().chain(clear) {
        for (flavor, was_created) in BOTH.into_iter().flat_map(|flavor| [(flavor, true), (flavor, false)]) {
            let mut scenario = Scenario::new(flavor, 0);
            scenario.cronjob.spec.policy = Policy::Forbid;
            scenario.failing = vec![(creation(0).leak(), failure.clone())];
            scenario.reconcile();
            // An hour later the cache does not show the Job yet, if there is one.
            scenario.now = at(60);
            scenario.failing.clear();
            scenario.server = Some(if was_created { vec![run(flavor, 0)] } else { Vec::new() });
            let calls = scenario.reconcile().calls;
            let is_looked_up = calls.contains(&format!("getJob {}", run(flavor, 0).key));
            let is_held_back = creates(&calls).is_empty();
            assert_eq!((is_looked_up, is_held_back), (is_open, is_open && was_created), "{failure:?} {calls:?}");
        }
    }
}
