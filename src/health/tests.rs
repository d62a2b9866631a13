//! Table tests of [`assess`]. Each row has a name, a CronJob with its runs, the current time and the expected health.
//! The CronJob is hourly, and was created at 00:30.

use serde_json::{Value, json};

use super::*;
use crate::api::decode_cronjob_object;
use crate::model::{FailureKind, Reason};

fn at(time: &str) -> WallTime {
    let seconds = if time.len() == 5 { ":00" } else { "" };
    format!("2026-03-02T{time}{seconds}Z").parse().unwrap()
}

/// Builds a CronJob, its stored run history and its runs.
#[derive(Clone)]
struct Case {
    spec: Value,
    annotations: Value,
    history: Value,
    /// The runs, newest first, each with the time at which it got stuck.
    runs: Vec<(Run, Option<WallTime>)>,
    outage_end: Option<WallTime>,
}

impl Case {
    /// A CronJob whose run of 07:00 has succeeded.
    fn new() -> Self {
        let history = json!({"v": 1, "uid": "u", "runs": []});
        let spec = json!({"schedule": "0 * * * *"});
        Self { spec, annotations: json!({}), history, runs: Vec::new(), outage_end: None }
            .run("07:00", RunOutcome::Succeeded)
    }

    /// Adds a run that takes five minutes.
    fn run(mut self, time: &str, outcome: RunOutcome) -> Self {
        let (job, duration_seconds) = (Some(format!("c-{time}").into()), Some(300));
        self.runs
            .insert(0, (Run { job_name: job, duration_seconds, ..Run::new(at(time), outcome, RunSource::Job) }, None));
        self
    }

    /// Adds a manual run.
    fn by_hand(self, time: &str, outcome: RunOutcome) -> Self {
        let mut case = self.run(time, outcome);
        case.runs[0].0.request = Some("manual".into());
        case
    }

    /// Makes the newest run stuck from `time` on, for a cause of this `kind`.
    fn held(mut self, kind: FailureKind, time: &str) -> Self {
        self.runs[0].0.cause = Some(kind.into());
        self.runs[0].1 = Some(at(time));
        self
    }

    fn skip(mut self, time: &str, reason: Reason) -> Self {
        let reason = Some(reason.as_str().to_owned());
        self.runs.insert(0, (Run { reason, ..Run::new(at(time), RunOutcome::Skipped, RunSource::History) }, None));
        self
    }

    fn schedule(mut self, schedule: &str) -> Self {
        self.spec["schedule"] = schedule.into();
        self
    }

    fn within(mut self, value: &str) -> Self {
        self.annotations["cronjob-controller.dev/succeed-within"] = value.into();
        self
    }

    /// Sets a field of the history annotation.
    fn stored(mut self, field: &str, value: Value) -> Self {
        self.history[field] = value;
        self
    }

    fn suspended(mut self, since: &str) -> Self {
        self.spec["suspend"] = true.into();
        self.stored("suspended", json!(at(since)))
    }

    fn was_suspended(self, since: &str, until: &str) -> Self {
        self.stored("suspended", json!(at(since))).stored("resumed", json!(at(until)))
    }

    fn after_outage(self, end: &str) -> Self {
        Self { outage_end: Some(at(end)), ..self }
    }

    fn assess(&self, now: &str) -> Assessment {
        let mut annotations = self.annotations.clone();
        annotations["cronjob-controller.dev/history"] = self.history.to_string().into();
        let metadata = json!({"namespace": "n", "name": "c", "uid": "u", "creationTimestamp": at("00:30"),
            "annotations": annotations});
        let cronjob = decode_cronjob_object(&json!({"metadata": metadata, "spec": self.spec}).to_string()).unwrap();
        let plan = Plan::of(Arc::new(cronjob.clone()), None, Zone::UTC, at(now));
        let runs: Vec<_> = self.runs.iter().map(|(run, _)| run.clone()).collect();
        let running = self.runs.iter().rev().filter(|(run, _)| run.outcome == RunOutcome::Running);
        let active = running.map(|(run, held_since)| Active {
            run,
            job: None,
            pods: None,
            is_run_by_us: false,
            held_since: *held_since,
            expiry: None,
            queued: None,
        });
        assess(&Facts {
            cronjob: &cronjob,
            plan: &plan,
            pending_runs: plan.pending_runs(),
            runs: &runs,
            unrecorded: None,
            active: active.collect(),
            held_backfills: Vec::new(),
            passed_over: None,
            queue_moved: None,
            succeeded: None,
            outstanding: &plan.outstanding(),
            is_ours: true,
            is_observed: false,
            has_other_times: false,
            has_zero_deadline: false,
            lapse: None,
            suspended_by: None,
            suspended_at: None,
            spec_written_at: None,
            no_leader_since: None,
            outage_end: self.outage_end,
            zone: Zone::UTC,
            now: at(now),
        })
    }
}

fn expect_health(table: &[(&str, Case, &str, Health)]) {
    for (name, case, now, health) in table {
        let assessment = case.assess(now);
        assert_eq!(assessment.health(), *health, "{name}: {:?}", assessment.shown);
    }
}

fn failed() -> Case {
    Case::new().run("08:00", RunOutcome::Failed)
}

fn running() -> Case {
    Case::new().run("08:00", RunOutcome::Running)
}

#[test]
fn the_newest_result_decides() {
    expect_health(&[
        ("a success", Case::new(), "07:30", Health::Healthy),
        ("a failure", failed(), "08:30", Health::Failing),
        ("a repair by hand", failed().by_hand("08:10", RunOutcome::Succeeded), "08:30", Health::Healthy),
        ("a repair that still runs", failed().by_hand("08:10", RunOutcome::Running), "08:12", Health::Failing),
        ("a miss", Case::new().skip("08:00", Reason::Deadline), "08:30", Health::Missed),
        ("a skip by policy", Case::new().skip("08:00", Reason::Calendar), "08:30", Health::Healthy),
        ("a skip after a failure", failed().skip("09:00", Reason::Calendar), "09:30", Health::Failing),
        ("a deleted Job", Case::new().run("08:00", RunOutcome::Unknown), "08:30", Health::Unknown),
        ("an invalid schedule", Case::new().schedule("soon"), "08:30", Health::Invalid),
        ("31 February", Case::new().schedule("0 0 31 2 *"), "08:30", Health::Healthy),
    ]);
}

#[test]
fn a_suspension_silences_only_problems_that_began_before_it() {
    let stuck = || running().held(FailureKind::ImagePull, "08:00");
    let stuck_again = stuck().by_hand("08:20", RunOutcome::Running).held(FailureKind::MissingSecret, "08:20");
    expect_health(&[
        ("an earlier failure", failed().suspended("08:06"), "08:30", Health::Suspended),
        ("a run that fails later", failed().suspended("08:02"), "08:30", Health::Failing),
        (
            "a manual failure",
            failed().suspended("08:06").by_hand("08:10", RunOutcome::Failed),
            "08:30",
            Health::Failing,
        ),
        (
            "a manual repair",
            failed().suspended("08:02").by_hand("08:10", RunOutcome::Succeeded),
            "08:30",
            Health::Suspended,
        ),
        ("an earlier obstacle", stuck().suspended("08:00:20"), "08:30", Health::Suspended),
        ("a later one beside it", stuck_again.suspended("08:10"), "08:30", Health::Blocked),
        ("being behind", failed().within("10m").suspended("08:20"), "08:30", Health::Suspended),
        ("an invalid schedule", Case::new().schedule("soon").suspended("06:00"), "08:30", Health::Suspended),
        ("the resumption", failed().was_suspended("08:06", "08:20"), "08:30", Health::Failing),
    ]);
}

#[test]
fn the_time_limit_of_a_stuck_pod_counts_from_when_it_got_stuck() {
    let no_image = || running().held(FailureKind::ImagePull, "08:01:10");
    let no_node = || running().held(FailureKind::Unschedulable, "08:10");
    expect_health(&[
        ("a new failure to pull", no_image(), "08:01:54", Health::Healthy),
        ("one that lasts", no_image(), "08:01:55", Health::Blocked),
        ("a wait for a node", no_node(), "08:14:59", Health::Waiting),
        ("one that lasts", no_node(), "08:15", Health::Blocked),
    ]);
}

#[test]
fn a_suspension_extends_the_succeed_within_deadline_and_nothing_restarts_it() {
    let owing = || failed().within("20m");
    let twice = || {
        let clock = json!({"after": at("00:30"), "owed": at("08:00"), "paused": 240});
        owing().was_suspended("08:15", "08:20").stored("succeedWithin", clock)
    };
    let edited = || owing().schedule("0 12 * * *").stored("cutoff", json!({"at": at("08:10"), "schedule": 1}));
    let released =
        || owing().stored("observed", json!(at("08:10"))).stored("succeedWithin", json!({"after": at("00:30")}));
    expect_health(&[
        ("before the deadline", owing(), "08:19:59", Health::Failing),
        ("at the deadline", owing(), "08:20", Health::Behind),
        ("none", failed().within("none"), "08:59", Health::Failing),
        ("a suspension", owing().was_suspended("08:10", "08:15"), "08:24:59", Health::Failing),
        ("a suspension", owing().was_suspended("08:10", "08:15"), "08:25", Health::Behind),
        ("an earlier suspension", owing().was_suspended("07:10", "07:50"), "08:20", Health::Behind),
        ("two suspensions", twice(), "08:28:59", Health::Failing),
        ("two suspensions", twice(), "08:29", Health::Behind),
        ("an edit", edited(), "08:20", Health::Behind),
        ("a release", released(), "08:20", Health::Behind),
        ("a failure before the observation", owing().stored("observed", json!(at("08:10"))), "08:30", Health::Failing),
    ]);
    let mut again = owing().was_suspended("08:06", "08:10");
    again.spec["suspend"] = true.into();
    assert_eq!(again.assess("08:15").success_clock.unwrap().paused_s, 240);
    assert_eq!(twice().by_hand("08:21", RunOutcome::Succeeded).assess("08:30").success_clock.unwrap().paused_s, 0);
}

#[test]
fn flapping_ends_with_three_successes_or_an_hour_after_one() {
    let condition =
        json!({"health": "Failing", "since": at("08:05"), "at": at("08:00"), "kinds": ["failed"], "needs": 3});
    let flapping = || failed().schedule("0 8 * * *").stored("problem", condition.clone());
    let repaired = || flapping().by_hand("08:10", RunOutcome::Succeeded);
    let thrice = repaired().by_hand("08:20", RunOutcome::Succeeded).by_hand("08:30", RunOutcome::Succeeded);
    let at_once = || repaired().by_hand("08:10", RunOutcome::Failed);
    expect_health(&[
        ("no success", flapping(), "12:00", Health::Failing),
        ("a success and a failure of the same second", at_once(), "09:14:59", Health::Failing),
        ("an hour after them", at_once(), "09:15", Health::Healthy),
        ("one success", repaired(), "09:14:59", Health::Failing),
        ("an hour after it", repaired(), "09:15", Health::Healthy),
        ("three successes", thrice, "08:35", Health::Healthy),
    ]);
    assert_eq!(repaired().assess("08:30").look_again_at, Some(at("09:15")));
}

#[test]
fn a_new_timeout_is_reported_only_a_minute_after_a_control_plane_outage() {
    let slow = || running().within("90s").after_outage("08:02:10");
    let stuck = || running().held(FailureKind::ImagePull, "08:00").after_outage("08:02:10");
    let raised = json!({"health": "Behind", "since": at("08:01:30"), "at": at("08:00"), "kinds": ["behind"]});
    expect_health(&[
        ("behind", slow(), "08:03:09", Health::Healthy),
        ("behind", slow(), "08:03:10", Health::Behind),
        ("stuck", stuck(), "08:03:09", Health::Healthy),
        ("stuck", stuck(), "08:03:10", Health::Blocked),
        ("an alarm that is raised", slow().stored("behind", raised), "08:02:11", Health::Behind),
        ("a failure", failed().after_outage("08:06"), "08:06:01", Health::Failing),
    ]);
}
