//! What the commands say about a failed backfill, and about the lost runs of a CronJob with `missed-runs: all`.

use super::stuck::{count, lines};
use super::waiting::{first_of, named, oom_killed, started, waiting};
use super::*;
use crate::plan::RunId;

/// The entry of a run of the backfill `id`, whose Job was `created` at that time.
pub(super) fn backfilled(id: &str, time: &str, created: &str, result: &str) -> Value {
    let job = RunId::Backfill(id.into(), at(time)).job_name(&Case::ours().snapshot().cronjob);
    let delay = (at(created) - at(time)).num_seconds();
    json!({"at": at(time), "request": id, "job": job, "result": result, "delay": delay, "duration": 5})
}

pub(super) fn scheduled(time: &str, result: &str) -> Value {
    json!({"at": at(time), "result": result, "delay": 0, "duration": 60})
}

pub(super) fn backfill(from: &str, to: &str) -> String {
    format!("backfill c -n n --from 2026-03-02T{from}:00Z --to 2026-03-02T{to}:00Z")
}

fn failed_backfill() -> Case {
    Case::ours().history(json!([scheduled("03:00", "succeeded"), backfilled("first", "03:00", "08:10", "failed")]))
}

#[test]
fn explain_shows_the_newest_run_of_a_time() {
    let repaired = json!([scheduled("03:00", "failed"), backfilled("first", "03:00", "08:10", "succeeded")]);
    for (case, outcome) in
        [(failed_backfill(), RunOutcome::Failed), (Case::ours().history(repaired), RunOutcome::Succeeded)]
    {
        for period in [(at("03:00"), at("03:00")), (at("02:30"), at("03:30"))] {
            let run = case.snapshot().explain_within(as_of("08:30"), Some(period), &Evidence::default()).run.unwrap();
            assert_eq!((run.request.as_deref(), run.outcome), (Some("first"), outcome));
        }
    }
}

#[test]
fn explain_advises_on_the_backfill_that_makes_the_cronjob_fail_even_if_only_the_incident_knows_it() {
    let mut problem = backfilled("first", "08:00", "08:10", "failed");
    (problem["health"], problem["since"], problem["kinds"]) = (json!("Failing"), json!(at("08:10")), json!(["failed"]));
    let forgotten =
        Case::ours().annotated("history", &json!({"v": 1, "uid": "u", "runs": [], "problem": problem}).to_string());
    for (case, time) in [(failed_backfill(), "03:00"), (forgotten.clone(), "08:00")] {
        for asked in [None, Some(at(time))] {
            let explanation = case.snapshot().explain(as_of("08:30"), asked, &Evidence::default());
            assert_eq!(explanation.cron_job.health, Health::Failing);
            let lines = lines(explanation);
            assert!(lines.last().is_some_and(|line| line.ends_with(&backfill(time, time))), "{lines:#?}");
        }
    }
    let listed = forgotten.snapshot().runs_of_request("first", as_of("08:30"), &Evidence::default());
    assert_eq!(Vec::from_iter(listed.iter().map(|run| run.outcome)), [RunOutcome::Failed]);
    // Nothing updates the history of a CronJob that has been released.
    let later = forgotten.job("09:00", Some(("Complete", "09:05")));
    assert_eq!(later.snapshot().summary(as_of("09:30"), &Evidence::default()).health, Health::Healthy);
}

#[test]
fn trigger_failed_leaves_out_a_failed_backfill_but_not_the_scheduled_failure_beside_it() {
    let unrepaired = |case: Case| case.snapshot().unrepaired(as_of("08:30"), &Evidence::default()).unwrap();
    assert_eq!(unrepaired(failed_backfill()).hindrance, Some(Hindrance::Outstanding));
    let both = json!([scheduled("08:00", "failed"), backfilled("first", "03:00", "08:10", "failed")]);
    assert_eq!(unrepaired(Case::run_by(FIELD_MANAGER).history(both)).hindrance, None);
}

#[test]
fn trigger_failed_knows_a_backfill_of_which_only_the_last_failure_is_left() {
    let history =
        json!({"v": 1, "uid": "u", "runs": [], "lastFailure": backfilled("first", "03:00", "08:10", "failed")});
    let mut case =
        Case::run_by(FIELD_MANAGER).spec("schedule", "0 12 * * *").annotated("history", &history.to_string());
    case.cronjob["status"] = json!({});
    let unrepaired = case.snapshot().unrepaired(as_of("08:30"), &Evidence::default()).unwrap();
    assert_eq!(unrepaired.hindrance, Some(Hindrance::Outstanding));
}

#[test]
fn a_failure_that_has_left_the_history_may_have_been_repaired_unseen() {
    let history =
        json!({"v": 1, "uid": "u", "runs": [], "lastFailure": backfilled("first", "03:00", "08:10", "failed")});
    let dropped = Case::ours().annotated("history", &history.to_string());
    for (case, has_condition) in [(dropped, true), (failed_backfill(), false)] {
        let last = lines(case.explain("08:30", "03:00")).pop().unwrap();
        assert!(last.ends_with(&backfill("03:00", "03:00")), "{last}");
        assert_eq!(last.contains("unless that has been done"), has_condition, "{last}");
    }
}

#[test]
fn a_failed_backfill_does_not_hide_a_pause_after_failures() {
    let runs = json!([scheduled("08:00", "failed"), backfilled("first", "08:00", "08:10", "failed")]);
    let history = json!({"v": 1, "uid": "u", "runs": runs, "failures": 1, "paused": at("08:01")});
    let case =
        Case::run_by(FIELD_MANAGER).annotated("pause-after-failures", "1").annotated("history", &history.to_string());
    let message = case.snapshot().summary(as_of("08:30"), &Evidence::default()).message.unwrap();
    assert!(message.contains("paused after repeated failures"), "{message}");
}

#[test]
fn explain_names_a_manual_run_without_claiming_that_it_came_after_the_failed_job() {
    let manual = json!({"at": at("09:10"), "request": "again", "job": "again", "result": "succeeded"});
    // The failed Job was created before the manual one, after it, or at an unknown time.
    for delay_s in [Some(0), Some(1200), None] {
        let failed = json!({"at": at("09:00"), "result": "failed", "delay": delay_s, "duration": 60});
        let lines = lines(Case::ours().history(json!([failed, manual])).explain("09:30", "09:00"));
        assert_eq!(count(&lines, "It has been run on request: Job again (Succeeded)."), 1, "{lines:#?}");
    }
}

#[test]
fn with_missed_runs_all_only_a_run_for_the_same_time_makes_up_for_a_run() {
    let manual = json!({"at": at("08:20"), "request": "again", "job": "again", "result": "succeeded"});
    let advice =
        |runs: Value| lines(Case::ours().annotated("missed-runs", "all").history(runs).explain("08:50", "03:00"));
    for (lost, from, to, other_times) in [
        (scheduled("03:00", "failed"), "03:00", "03:00", &[][..]),
        (skipped("02:00", "04:00", "Deadline"), "02:00", "04:00", &["02:00", "04:00"][..]),
    ] {
        let lines = advice(json!([lost, manual]));
        assert!(lines.last().unwrap().ends_with(&backfill(from, to)), "{lines:#?}");
        let lines = advice(json!([lost, backfilled("first", "03:00", "08:10", "succeeded")]));
        assert_eq!(count(&lines, "backfill c"), other_times.len(), "{lines:#?}");
        assert!(other_times.iter().all(|time| count(&lines, &backfill(time, time)) == 1), "{lines:#?}");
    }
}

#[test]
fn with_missed_runs_all_a_manual_run_does_not_make_up_for_a_missed_range() {
    let manual = json!({"at": at("11:20"), "request": "again", "job": "again", "result": "succeeded"});
    let case =
        Case::ours().annotated("missed-runs", "all").history(json!([skipped("09:00", "11:00", "Deadline"), manual]));
    let lines = lines(case.snapshot().explain(as_of("11:30"), None, &Evidence::default()));
    assert!(lines.last().unwrap().ends_with(&backfill("09:00", "11:00")), "{lines:#?}");
}

#[test]
fn consecutive_times_that_each_need_a_run_get_one_backfill() {
    let mut case = Case::run_by(FIELD_MANAGER).annotated("missed-runs", "all");
    let mut evidence = Evidence::default();
    for time in ["03:00", "04:00", "05:00", "07:00"] {
        case = case.job(time, None);
        case.jobs.last_mut().unwrap()["status"] = json!({"active": 1, "ready": 0});
        let container = json!({"name": "main", "state": {"waiting": {"reason": "ErrImagePull"}}});
        let pod = json!({"metadata": {"name": "p", "creationTimestamp": at(time)},
            "status": {"phase": "Pending", "containerStatuses": [container]}});
        let pod = PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap();
        evidence.add_pods(&time.into(), vec![pod.into()]);
    }
    let case = case.job("06:00", Some(("Complete", "06:05"))).job("08:00", Some(("Complete", "08:05")));
    let lines = lines(case.snapshot().explain(as_of("08:30"), None, &evidence));
    let found =
        [&backfill("03:00", "05:00"), &backfill("07:00", "07:00"), "backfill c", "--env", "trigger", "its place"];
    assert_eq!(found.map(|part| count(&lines, part)), [1, 1, 2, 0, 0, 0], "{lines:#?}");
}

#[test]
fn an_upstream_with_missed_runs_all_gets_no_backfill_of_a_time_that_starts_by_itself() {
    let suspended = named("extract", json!({})).spec("suspend", true);
    let running = started(named("extract", json!({})), "09:00", true).spec("suspend", true);
    for (upstream, expected) in [
        (oom_killed(), "backfill extract -n n --from 2026-03-02T09:00:00Z --to 2026-03-02T09:00:00Z"),
        (suspended, "starts by itself once the CronJob is resumed."),
        (running, "(Running)."),
    ] {
        let snapshot = first_of(&[waiting("load", "extract"), upstream.annotated("missed-runs", "all")]);
        let lines = lines(snapshot.explain(as_of("09:30"), None, &Evidence::default()));
        assert!(lines.last().is_some_and(|line| line.ends_with(expected)), "{expected}: {lines:#?}");
    }
}
