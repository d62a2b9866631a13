//! Tests of the annotation `after`. An upstream is a CronJob that another one, the dependent, waits for.

use super::*;
use crate::model::{
    CronJob, CronJobSpec, CronJobStatus, Cutoff, FinishedRun, History, JobResult, ObjectKey, SkippedRuns, StoredHistory,
};
use crate::plan::{CronJobObject, RunPolicy};
use crate::schedule::Zone;

/// A time in March 2026, written as `DDTHH:MM`.
fn at(time: &str) -> WallTime {
    format!("2026-03-{time}:00Z").parse().unwrap()
}

/// The plan of an upstream that was created on 1 March, as of 20 March.
fn plan(schedule: &str, exclude: Option<&str>, last_run: Option<&str>, history: History) -> Plan {
    let spec = CronJobSpec {
        schedule: schedule.into(),
        time_zone: None,
        starting_deadline_s: None,
        policy: Default::default(),
        suspend: false,
        successful_limit: None,
        failed_limit: None,
        template: Arc::default(),
    };
    let cronjob = CronJob {
        key: ObjectKey::new("ns", "extract"),
        uid: "u".into(),
        resource_version: "1".into(),
        creation_time: Some(at("01T00:07")),
        deleting: false,
        spec,
        status: CronJobStatus { last_schedule_time: last_run.map(at), ..CronJobStatus::default() },
    };
    let policy = RunPolicy::parse(&cronjob, exclude.map(|value| ("cronjob-controller.dev/exclude", value)).into_iter());
    let (policy, history) = (policy.map(Arc::new), StoredHistory::Valid(history.into()));
    Plan::of(
        CronJobObject { policy, history, ..CronJobObject::plain(cronjob.into()) }.into(),
        None,
        Zone::UTC,
        at("20T00:00"),
    )
}

impl Plan {
    /// The state for the run at `time` of a dependent without `missed-runs: all`.
    fn state_at(&self, time: &str) -> UpstreamState {
        let upstream = Upstream { flavor: Flavor::Kubernetes, plan: self.clone(), jobs: Vec::new() };
        upstream.state(&self.need(at(time), None), &|_, _| None)
    }
}

/// A history of finished runs, each given as its time, the id of its request if it has one, and its result.
fn finished(runs: &[(&str, Option<&str>, JobResult)]) -> History {
    let mut history = History::default();
    for (time, request, result) in runs {
        let run = FinishedRun::new(at(time), *result, None, None);
        history.add_finished(FinishedRun { request: request.map(Arc::from), ..run });
    }
    history
}

#[test]
fn the_needed_time_is_the_newest_scheduled_time_up_to_the_dependent_run() {
    for schedule in ["* * * * *", "0 2 * * *", "*/7 3-5 * * MON", "* * 1 * *", "0 0 29 2 *"] {
        let plan = plan(schedule, None, None, History::default());
        for time in ["02T02:00", "02T01:59", "09T04:31", "19T23:59"].map(at) {
            let from = time - TimeDelta::days(if schedule.contains("29") { 1500 } else { 20 });
            let walked = plan.pending_runs().unwrap().times_after(from).take_while(|next| *next <= time).last();
            assert_eq!(plan.needed_for(time), walked, "{schedule} {time}");
        }
    }
    let every = plan("@every 1h", None, Some("05T10:07"), History::default());
    assert_eq!(every.needed_for(at("05T09:00")), Some(at("05T08:07")));
}

#[test]
fn only_a_success_for_the_needed_time_or_a_later_one_counts() {
    use JobResult::{Failed, Succeeded};
    let upstream_state = |history| plan("0 2 * * *", None, Some("05T02:00"), history).state_at("05T03:00");
    assert_eq!(
        upstream_state(finished(&[("05T02:00", None, Failed), ("04T02:00", None, Succeeded)])),
        UpstreamState::Awaited
    );
    assert_eq!(upstream_state(finished(&[("05T01:59", Some("early"), Succeeded)])), UpstreamState::Awaited);
    for run in [("05T02:00", None), ("06T02:00", None), ("05T02:30", Some("repair"))] {
        let mut history = finished(&[(run.0, run.1, Succeeded), ("07T02:00", None, Failed)]);
        assert_eq!(upstream_state(history.clone()), UpstreamState::Succeeded);
        history.trim(1);
        assert_eq!(upstream_state(history), UpstreamState::Succeeded, "after its entry was dropped");
    }
}

#[test]
fn a_skip_by_policy_skips_the_dependent_and_any_other_makes_it_wait() {
    let skipped = |reason: Reason| {
        let mut history = History::default();
        history.add_skipped(SkippedRuns::one(at("05T02:00"), reason.into()), None);
        plan("0 2 * * *", None, None, history).state_at("05T03:00")
    };
    assert_eq!([Reason::Calendar, Reason::UpstreamSkipped].map(skipped), [UpstreamState::Skipped; 2]);
    assert_eq!([Reason::Failures, Reason::Forbid, Reason::Dependency].map(skipped), [UpstreamState::Awaited; 3]);
    let excluded = |last| plan("0 2 * * *", Some("2026-03-05"), last, History::default()).state_at("05T03:00");
    assert_eq!([None, Some("05T02:00")].map(excluded), [UpstreamState::Skipped, UpstreamState::Awaited]);
}

#[test]
fn an_edit_of_the_schedule_needs_no_run_that_can_never_start() {
    let cutoff = Some((Cutoff { at: at("05T10:00"), pending: None }, 0));
    let mut history = History::default();
    history.scheduling.cutoff = cutoff;
    let plan = plan("0 3 * * *", None, Some("05T02:00"), history);
    assert_eq!(plan.needed_for(at("05T11:00")), Some(at("05T02:00")));
    assert_eq!(plan.needed_for(at("06T11:00")), Some(at("06T03:00")));
}

#[test]
fn a_cycle_is_found_only_from_within_and_at_a_bounded_cost() {
    let upstreams = |node: &u32| [vec![1], vec![4, 2], vec![3], vec![1], vec![], vec![5]][*node as usize].clone();
    let cycles = [0, 1, 3, 4, 5].map(|start| cycle_through(&start, upstreams));
    assert_eq!(cycles, [None, Some(vec![1, 2, 3]), Some(vec![3, 1, 2]), None, Some(vec![5])]);
    assert_eq!(cycle_through(&0_u64, |node| vec![node + 1, node + 2]), None);
}

#[test]
fn names_are_listed_once_and_anything_else_is_rejected() {
    assert_eq!(*parse("extract; clean, extract # why\nload").unwrap(), ["extract", "clean", "load"].map(Arc::from));
    let many = (0..21).map(|n| format!("c{n};")).collect::<String>();
    for value in ["", "other/extract", "a b", "Extract", "a && b", &many] {
        assert!(parse(value).is_err(), "{value}");
    }
}
