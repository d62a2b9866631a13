//! Tests of how the CronJob reconcile applies `startingDeadlineSeconds`, and how it reports and counts missed runs.
//!
//! Each test name begins with the rule in `docs/parity.md` that it checks, if there is one. `at(n)` is `n` minutes
//! after 10:00, and the CronJob runs at every full hour.

use chrono::TimeDelta;

use super::fixtures::{Scenario, at, finished, reference, run};
use super::memory::Memory;
use super::rule_tests::{BOTH, creates, creation};
use crate::model::{Finish, Job, Policy, RunResult};
use crate::schedule::MissedCount;

/// `startingDeadlineSeconds: 0` allows a start within the first second.
#[test]
fn deadline_zero() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 0);
        scenario.cronjob.spec.starting_deadline_s = Some(0);
        assert_eq!(scenario.reconcile().calls[0], creation(0));
        scenario.now = at(0) + TimeDelta::seconds(1);
        scenario.memory = Memory::default();
        assert_eq!(creates(&scenario.reconcile().calls).len(), 0, "one second late is too late");
    }
}

/// A deadline that overflows Go's `Duration` does not wrap around.
#[test]
fn deadline_saturates() {
    for flavor in BOTH {
        for (seconds, starts) in [(9_223_372_037, 1), (i64::MAX, 1), (-9_223_372_037, 0), (i64::MIN, 0)] {
            let mut scenario = Scenario::new(flavor, 0);
            scenario.cronjob.spec.starting_deadline_s = Some(seconds);
            assert_eq!(creates(&scenario.reconcile().calls).len(), starts, "{seconds}");
        }
    }
}

/// A starting deadline does not shift the scheduled times of an `@every` schedule.
#[test]
fn every_keeps_anchor() {
    for flavor in BOTH {
        // Every 50 minutes from the last run at 09:45 gives 10:35, 11:25 and 12:15.
        let mut scenario = Scenario::new(flavor, 145);
        scenario.cronjob.spec.schedule = "@every 50m".into();
        scenario.cronjob.spec.starting_deadline_s = Some(660);
        scenario.cronjob.status.last_schedule_time = Some(at(-15));
        let result = scenario.reconcile();
        assert_eq!(result.calls[0], creation(135), "12:15 is ten minutes ago");
        assert_eq!(result.outcome.next_due, Some(at(185)));
        scenario.now = at(147);
        scenario.memory = Memory::default();
        assert_eq!(scenario.reconcile().reasons(), ["MissSchedule"]);
    }
}

/// Runs that are past their deadline give one `MissSchedule` event, for the newest, and are counted once.
#[test]
fn miss_speaks() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 61);
        scenario.cronjob.spec.starting_deadline_s = Some(30);
        let result = scenario.reconcile();
        let event = &result.outcome.events[0];
        assert_eq!(event.message, "Missed scheduled time to start a job: Fri, 01 Mar 2024 11:00:00 +0000");
        assert_eq!(event.due_minutes, Some(at(60).timestamp() / 60));
        assert_eq!(result.outcome.results, [RunResult::MissedDeadline]);
        assert_eq!(result.outcome.missed, Some(MissedCount::Exactly(2)));
        let again = scenario.reconcile().outcome;
        assert_eq!((again.events.len(), again.results.len(), again.missed), (0, 0, None));
    }
}

#[test]
fn miss_speaks_again_after_a_change_of_leader_and_is_counted_once() {
    for flavor in BOTH {
        let mut scenario = Scenario::new(flavor, 61);
        scenario.cronjob.spec.starting_deadline_s = Some(30);
        scenario.memory.ensure_uid(&scenario.cronjob.uid);
        scenario.memory.runs.on_failover(at(60));
        let result = scenario.reconcile();
        assert_eq!(result.reasons(), ["MissSchedule"]);
        assert_eq!((result.outcome.results.len(), result.outcome.missed), (0, None));
        assert_eq!(scenario.reconcile().reasons(), [""; 0]);
    }
}

#[test]
fn miss_speaks_reports_forbid_even_if_the_blocking_job_has_ended() {
    for flavor in BOTH {
        for finish in [Finish::Complete, Finish::Failed] {
            let mut scenario = Scenario::new(flavor, 61);
            (scenario.cronjob.spec.policy, scenario.cronjob.spec.starting_deadline_s) = (Policy::Forbid, Some(30));
            scenario.cronjob.status.last_schedule_time = Some(at(0));
            let ended = Some(at(60) + TimeDelta::seconds(20));
            scenario.jobs = vec![Job { completion_time: ended, ..finished(finish, run(flavor, 0)) }];
            assert_eq!(scenario.reconcile().outcome.results, [RunResult::SkippedForbid]);
        }
    }
}

#[test]
fn miss_speaks_reports_forbid_if_an_active_job_blocks_the_run() {
    for flavor in BOTH {
        // The Job for 10:00 is still running at 11:01, and this process has not seen it block the run for 11:00.
        let mut scenario = Scenario::new(flavor, 61);
        (scenario.cronjob.spec.policy, scenario.cronjob.spec.starting_deadline_s) = (Policy::Forbid, Some(30));
        let running = run(flavor, 0);
        scenario.cronjob.status.last_schedule_time = Some(at(0));
        scenario.cronjob.status.active = vec![reference(&running)];
        scenario.jobs = vec![running];
        let outcome = scenario.reconcile().outcome;
        assert_eq!((outcome.results, outcome.missed), (vec![RunResult::SkippedForbid], None));
        // Once the Job has ended, the blocked run is not counted again as missed.
        scenario.cronjob.status.active.clear();
        scenario.jobs.clear();
        let outcome = scenario.reconcile().outcome;
        assert_eq!((outcome.events.len(), outcome.results.len(), outcome.missed), (0, 0, None));
    }
}

#[test]
fn each_lost_run_is_counted_once_however_it_was_lost() {
    for flavor in BOTH {
        // The CronJob runs every minute, and each of the next three reconciles comes 10 s after the deadline.
        let mut scenario = Scenario::new(flavor, 0);
        (scenario.cronjob.spec.schedule, scenario.cronjob.spec.starting_deadline_s) = ("* * * * *".into(), Some(30));
        scenario.cronjob.creation_time = Some(at(1));
        let missed = [1, 2, 3].map(|minute| {
            scenario.now = at(minute) + TimeDelta::seconds(40);
            scenario.reconcile().outcome.missed
        });
        assert_eq!(missed, [None, Some(MissedCount::Exactly(1)), Some(MissedCount::Exactly(1))]);
        // The run for 10:10 starts in time. The six since 10:03 are counted, although they are past their deadline.
        scenario.now = at(10);
        assert_eq!(scenario.reconcile().outcome.missed, Some(MissedCount::Exactly(6)));
    }
}
