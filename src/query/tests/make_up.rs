//! How the advice makes up for a run, in the cases that the table in `tests/commands/advice` does not have.

use super::backfills::{BACKFILL_FAILED, last_step, outstanding};
use super::stuck::{count, lines};
use super::waiting::{first_of, named, oom_killed, started, waiting};
use super::*;

fn advice(case: &Case, now: &str, time: &str) -> Vec<String> {
    lines(case.explain(now, time))
}

fn failed() -> Case {
    Case::run_by(FIELD_MANAGER).job("08:00", Some(("Failed", "08:05")))
}

/// The entry of a run of the backfill `id`.
fn backfilled(id: &str, time: &str, result: &str) -> Value {
    json!({"at": at(time), "request": id, "result": result, "delay": 20_000, "duration": 5})
}

#[test]
fn a_run_that_is_only_scheduled_for_later_does_not_replace_the_trigger() {
    assert_eq!(advice(&failed(), "08:59", "08:00").last().unwrap(), "To run it now: trigger c -n n");
}

#[test]
fn a_later_run_that_has_failed_or_given_up_makes_up_for_nothing() {
    let mut giving_up = started(failed(), "09:00", true);
    giving_up.jobs[1]["status"]["conditions"] = json!([{"type": "FailureTarget", "status": "True"}]);
    let failed_again = started(failed().job("09:00", Some(("Failed", "09:01"))), "09:00", false);
    for case in [giving_up, failed_again] {
        assert_eq!(advice(&case, "09:02", "08:00").last().unwrap(), "To run it now: trigger c -n n");
    }
}

#[test]
fn a_trigger_follows_resume_only_if_that_starts_no_run() {
    let suspended = || failed().spec("suspend", true);
    for (index, (case, starts_run)) in [
        (suspended(), true),
        (suspended().spec("startingDeadlineSeconds", 3600), true),
        (suspended().annotated("pause-until", "2027-01-01"), true),
        (suspended().spec("startingDeadlineSeconds", 60), false),
        (suspended().annotated("missed-runs", "skip").spec("startingDeadlineSeconds", 3600), false),
        (suspended().annotated("exclude", "09:00..09:30"), false),
        (failed().annotated("pause-until", "2027-01-01"), false),
    ]
    .into_iter()
    .enumerate()
    {
        let lines = advice(&case, "09:10", "08:00");
        let [.., resume, last] = &lines[..] else { panic!("{lines:#?}") };
        assert_eq!(resume, "To let runs start again: resume c -n n", "{index}");
        let names_run = last.contains("09:00 UTC is due, and starts by itself once the CronJob is resumed");
        assert_eq!((names_run, last.contains("trigger c")), (starts_run, !starts_run), "{index}: {lines:#?}");
    }
}

#[test]
fn a_missed_range_keeps_its_backfill_until_that_has_been_requested() {
    let missed = Case::ours().history(json!([skipped("09:00", "11:00", "Deadline")]));
    let range = "2026-03-02T09:00:00Z..2026-03-02T11:00:00Z";
    let explain = |case: &Case| lines(case.snapshot().explain(as_of("11:30"), None, &Evidence::default()));
    let backfill = "To make up for these runs: backfill c -n n --from 2026-03-02T09:00:00Z --to 2026-03-02T11:00:00Z";
    assert_eq!(explain(&missed).last().unwrap(), backfill);
    assert_eq!(explain(&missed.clone().spec("suspend", true)).last().unwrap(), backfill);
    let mut requested = missed.annotated("run.again", range);
    let fields = json!({"f:metadata": {"f:annotations": {"f:cronjob-controller.dev/run.again": {}}}});
    let managers = requested.cronjob["metadata"]["managedFields"].as_array_mut().unwrap();
    managers.push(json!({"manager": "kubectl", "fieldsV1": fields}));
    let requested = explain(&requested);
    assert!(requested.last().unwrap().starts_with("The request run.again will start"), "{requested:#?}");
}

#[test]
fn only_a_run_for_the_same_time_makes_up_for_one_time_of_a_backfill() {
    let first = backfilled("first", "03:00", "failed");
    let manual = json!({"at": at("08:20"), "request": "again", "job": "again", "result": "succeeded"});
    let others = Case::ours().history(json!([first, backfilled("first", "04:00", "succeeded"), manual]));
    let expected = "1 scheduled time is outstanding: 2026-03-02T03:00:00Z. To run it once the cause is fixed: \
        backfill c -n n --failed";
    let dismissal = "To give up times instead, narrow the range to those that need no run: \
        dismiss c -n n --from 2026-03-02T03:00:00Z --to 2026-03-02T03:00:00Z";
    assert_eq!(advice(&others, "08:50", "03:00").last_chunk().unwrap(), &[expected, dismissal]);

    let mut second = backfilled("second", "03:00", "succeeded");
    second["delay"] = 20_100.into();
    let repeated = Case::ours().history(json!([first, second])).explain("08:50", "03:00");
    assert_eq!(repeated.run.as_ref().unwrap().request.as_deref(), Some("second"));
    assert_eq!(lines(repeated), [""; 0]);
}

#[test]
fn a_success_from_before_a_backfill_does_not_make_up_for_it() {
    let scheduled = json!({"at": at("03:00"), "result": "succeeded", "delay": 1, "duration": 60});
    let case = Case::ours().history(json!([scheduled, backfilled("again", "03:00", "failed")]));
    assert_eq!(outstanding(&case, "08:50"), ["03:00"]);
    let lines = lines(case.snapshot().explain(as_of("08:50"), None, &Evidence::default()));
    assert!(last_step(&lines).ends_with(BACKFILL_FAILED), "{lines:#?}");
}

#[test]
fn a_later_manual_run_is_mentioned_but_may_have_had_other_variables() {
    let manual = |time, id, result| json!({"at": at(time), "request": id, "job": id, "result": result});
    let case = Case::ours().history(json!([manual("08:10", "trial", "failed"), manual("08:20", "other", "succeeded")]));
    let expected = "Repeat the command that requested this run (Job trial), unless that has been done. \
        Job other (Succeeded) has been requested since.";
    assert_eq!(advice(&case, "08:50", "08:10").last().unwrap(), expected);
}

#[test]
fn an_upstream_is_triggered_only_if_no_run_of_it_releases_the_waiting_one() {
    let mut retried = started(oom_killed(), "09:00", false);
    retried.jobs.push(json!({"metadata": {"name": "by-hand", "uid": "m", "creationTimestamp": at("09:10")},
        "status": {"active": 1, "ready": 1}}));
    let stuck = json!({"stuck": {"at": at("09:00"), "job": job_name("extract", at("09:00")), "cause": 0},
        "causes": [{"kind": "ImagePull"}]});
    let suspended = || named("extract", json!({})).spec("suspend", true);
    for (upstream, expected) in [
        (oom_killed(), "Unless one has started by then: trigger extract -n n"),
        (suspended().spec("startingDeadlineSeconds", 60), "Unless one has started by then: trigger extract -n n"),
        (suspended(), "starts by itself once the CronJob is resumed."),
        (retried.spec("suspend", true), "It has been run on request: Job by-hand (Running)."),
        (started(named("extract", stuck), "09:00", true), "(Running)."),
    ] {
        let snapshot = first_of(&[waiting("load", "extract"), upstream]);
        let lines = lines(snapshot.explain(as_of("09:30"), None, &Evidence::default()));
        assert!(lines.last().is_some_and(|line| line.ends_with(expected)), "{expected}: {lines:#?}");
    }
}

#[test]
fn the_advice_to_raise_a_deadline_names_where_it_is_set() {
    let missed = || Case::ours().history(json!([skipped("09:00", "09:00", "Deadline")]));
    let mut adopted = missed().spec("startingDeadlineSeconds", 0).annotated("missed-runs", "skip");
    adopted.cronjob["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
    let annotation = "in the annotation cronjob-controller.dev/starting-deadline-seconds";
    for (case, field) in [
        (adopted, annotation),
        (missed().annotated("starting-deadline-seconds", "60"), annotation),
        (missed().spec("startingDeadlineSeconds", 60), "in spec.startingDeadlineSeconds"),
    ] {
        let lines = advice(&case, "09:30", "09:00");
        assert_eq!(count(&lines, &format!("Raise the starting deadline {field} ")), 1, "{lines:#?}");
    }
}

#[test]
fn missed_runs_all_is_recommended_with_its_lasting_alert_and_only_if_it_is_not_set() {
    let superseded = Case::ours().history(json!([skipped("06:00", "07:00", "Superseded")]));
    for (case, expected) in [(superseded.clone(), 1), (superseded.annotated("missed-runs", "all"), 0)] {
        let lines = advice(&case, "08:30", "07:00");
        let parts = ["missed-runs=all", "CronJobIncomplete, which stays until that time has run or is dismissed"];
        assert_eq!(parts.map(|part| count(&lines, part)), [expected; 2], "{lines:#?}");
    }
}
