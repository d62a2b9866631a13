//! With `missed-runs: all`, each failed or missed time is outstanding, and one command runs them all.

use super::backfills::{BACKFILL_FAILED, backfill, backfilled, last_step, outstanding, scheduled, stored_set};
use super::stuck::{count, lines};
use super::*;

fn with_runs(runs: Value) -> Case {
    Case::ours().annotated("missed-runs", "all").history(runs)
}

fn with_history(mut history: Value) -> Case {
    (history["v"], history["uid"]) = (1.into(), "u".into());
    Case::ours().annotated("missed-runs", "all").annotated("history", &history.to_string())
}

fn advice(case: &Case, now: &str) -> Vec<String> {
    lines(case.snapshot().explain(as_of(now), None, &Evidence::default()))
}

/// The `backfill` commands among `lines`.
fn backfills(lines: &[String]) -> Vec<&str> {
    lines.iter().filter_map(|line| Some(&line[line.find("backfill c")?..])).collect()
}

fn lost_times() -> Value {
    json!([
        scheduled("01:00", "failed"),
        skipped("02:00", "05:00", "Deadline"),
        scheduled("06:00", "succeeded"),
        scheduled("07:00", "failed"),
        backfilled("part", "03:00", "08:10", "succeeded"),
    ])
}

#[test]
fn a_later_success_leaves_one_command_for_all_lost_times_whichever_run_is_explained() {
    let times = ["01:00", "02:00", "04:00", "05:00", "07:00"];
    let stored = with_history(json!({"runs": lost_times(), "outstanding": stored_set(&times)}));
    for case in [with_runs(lost_times()), stored] {
        assert_eq!(outstanding(&case, "08:30"), times);
        for asked in [None, Some("01:00"), Some("03:00"), Some("04:00"), Some("06:00"), Some("10:00")] {
            let explanation = case.snapshot().explain(as_of("08:30"), asked.map(at), &Evidence::default());
            assert_eq!(explanation.cron_job.health, Health::Incomplete);
            let lines = lines(explanation);
            assert_eq!(backfills(&lines), [BACKFILL_FAILED], "{asked:?}");
            assert!(times.iter().all(|time| last_step(&lines).contains(&format!("T{time}:00Z"))), "{lines:#?}");
        }
    }
}

#[test]
fn without_the_policy_or_with_another_controller_nothing_changes() {
    let failed = json!([scheduled("07:00", "failed"), scheduled("08:00", "failed")]);
    let hindrance = |case: &Case| {
        format!("{:?}", case.snapshot().unrepaired(as_of("08:30"), &Evidence::default()).unwrap().hindrance)
    };
    let ours = Case::run_by(FIELD_MANAGER).history(failed.clone());
    for case in [ours.clone(), Case::built_in().annotated("missed-runs", "all").history(failed)] {
        let lines = advice(&case, "08:30");
        assert_eq!(["backfill c", "trigger c"].map(|part| count(&lines, part)), [0, 1], "{lines:#?}");
        assert_eq!(hindrance(&case), "None");
    }
    let with_policy = ours.annotated("missed-runs", "all");
    assert_eq!(hindrance(&with_policy), "Some(Outstanding)");
    assert_eq!(hindrance(&with_policy.clone().spec("suspend", true)), "Some(Outstanding)");
    let dismissed = json!({"v": 1, "uid": "u", "runs": [scheduled("08:00", "failed")], "outstanding": stored_set(&[])});
    assert_eq!(hindrance(&with_policy.annotated("history", &dismissed.to_string())), "Some(NeedsEveryTime)");
}

#[test]
fn a_time_that_has_left_the_entries_of_an_old_history_or_was_skipped_on_purpose_gets_no_backfill() {
    let history = json!({"v": 1, "uid": "u", "runs": [skipped("06:00", "07:00", "Paused")],
        "lastFailure": scheduled("01:00", "failed"), "lastMiss": skipped("02:00", "03:00", "Deadline")});
    let case = Case::ours().annotated("missed-runs", "all").annotated("history", &history.to_string());
    let case = case.job("04:00", Some(("Failed", "04:05")));
    assert_eq!(advice(&case, "08:30"), [""; 0]);
    for time in ["01:00", "03:00", "04:00"] {
        let lines = lines(case.explain("08:30", time));
        assert_eq!(["backfill c", "is not outstanding"].map(|part| count(&lines, part)), [0, 1], "{lines:#?}");
    }
}

#[test]
fn no_command_is_advised_while_a_failed_run_or_backfill_may_have_done_its_work() {
    let with_sidecar = |mut entry: Value| {
        entry["cause"] = 0.into();
        entry
    };
    let runs = json!([
        with_sidecar(scheduled("05:00", "failed")),
        scheduled("06:00", "failed"),
        scheduled("07:00", "failed"),
        with_sidecar(backfilled("again", "06:00", "07:30", "failed")),
    ]);
    for (set, doubtful) in [
        (Value::Null, Some("05:00")),
        (stored_set(&["06:00", "07:00"]), Some("06:00")),
        (stored_set(&["05:00", "07:00"]), Some("05:00")),
        (stored_set(&["07:00"]), None),
    ] {
        let case = with_history(json!({"runs": runs, "causes": [{"kind": "Sidecar"}], "outstanding": set}));
        let lines = advice(&case, "08:30");
        let may_be_done = case.snapshot().times_that_may_be_done(as_of("08:30"), at("00:00")..=at("08:30"));
        assert_eq!(may_be_done.first().copied(), doubtful.map(at));
        if let Some(time) = doubtful {
            assert_eq!(backfills(&lines), [""; 0]);
            assert_eq!(
                count(&lines, &format!("{time} UTC had finished, so it may have done its work")),
                1,
                "{lines:#?}"
            );
        } else {
            assert_eq!(backfills(&lines), [BACKFILL_FAILED]);
        }
    }
}

#[test]
fn the_times_that_start_after_resume_get_no_backfill() {
    let case = with_runs(json!([skipped("09:00", "10:00", "Deadline")])).spec("suspend", true);
    for lines in [advice(&case, "12:30"), lines(case.explain("12:30", "11:00"))] {
        assert_eq!(count(&lines, "resume c"), 1, "{lines:#?}");
        assert_eq!(backfills(&lines), [BACKFILL_FAILED], "{lines:#?}");
    }
    assert_eq!(outstanding(&case, "12:30"), ["09:00", "10:00"]);
}

#[test]
fn a_manual_run_leaves_the_times_before_it_outstanding() {
    let manual = json!({"at": at("06:20"), "request": "again", "job": "again", "result": "succeeded"});
    let case = with_runs(json!([scheduled("05:00", "failed"), manual, scheduled("07:00", "failed")]));
    assert_eq!(outstanding(&case, "08:30"), ["05:00", "07:00"]);
}

#[test]
fn more_times_than_a_range_may_have_get_one_command() {
    let range = |first: &str, last: &str, reason: &str| {
        let count = (at(last) - at(first)).num_minutes() + 1;
        json!({"at": at(first), "to": at(last), "count": count, "result": "skipped", "reason": reason})
    };
    let commands = |first_range_end: &str, second_range_start: &str| {
        let runs =
            json!([range("01:00", first_range_end, "Superseded"), range(second_range_start, "19:00", "Deadline")]);
        let case = with_runs(runs).spec("schedule", "* * * * *").job("19:01", Some(("Complete", "19:01")));
        let mut case = Case { jobs: case.jobs[1..].to_vec(), ..case };
        case.cronjob["status"]["lastScheduleTime"] = json!(at("19:01"));
        assert_eq!(outstanding(&case, "19:01").len(), 18 * 60 + 1);
        Vec::from_iter(backfills(&advice(&case, "19:01")).into_iter().map(str::to_owned))
    };
    assert_eq!(commands("12:00", "12:01"), [BACKFILL_FAILED]);
    assert_eq!(commands("18:00", "18:01"), [BACKFILL_FAILED]);
}

#[test]
fn a_failed_time_is_not_joined_with_one_whose_job_may_still_start() {
    let mut case = Case::run_by(FIELD_MANAGER).annotated("missed-runs", "all").job("08:00", None);
    case.jobs[0]["status"] = json!({"active": 1, "ready": 0});
    let container = json!({"name": "main", "state": {"waiting": {"reason": "ErrImagePull"}}});
    let pod = json!({"metadata": {"name": "p", "creationTimestamp": at("08:00")},
        "status": {"phase": "Pending", "containerStatuses": [container]}});
    let mut evidence = Evidence::default();
    evidence.add_pods(&"08:00".into(), vec![PodAttempt::decode(&pod.to_string(), &Default::default()).unwrap().into()]);

    let case = case.history(json!([scheduled("07:00", "failed")]));
    let lines = lines(case.snapshot().explain(as_of("08:30"), None, &evidence));
    assert_eq!(backfills(&lines), [&backfill("08:00", "08:00"), BACKFILL_FAILED], "{lines:#?}");
    assert_eq!(count(&lines, "After the deletion, make up for the run of Mon 2026-03-02 08:00"), 1, "{lines:#?}");
    assert_eq!(outstanding(&case, "08:30"), ["07:00"]);
}

#[test]
fn a_time_of_which_only_a_failed_backfill_is_listed_is_still_made_up_for() {
    let mut called_off = backfilled("first", "05:00", "07:10", "unknown");
    called_off["deleted"] = "failed".into();
    let case = with_runs(json!([
        backfilled("first", "02:00", "07:10", "failed"),
        backfilled("first", "03:00", "07:10", "failed"),
        backfilled("first", "04:00", "07:10", "failed"),
        called_off,
        backfilled("second", "04:00", "07:20", "succeeded"),
    ]));
    let runs = case.snapshot().runs(as_of("08:30"), &Evidence::default());
    assert!(runs.iter().any(Run::was_deleted_unfinished));
    let lines = advice(&case, "08:30");
    assert_eq!(backfills(&lines), [BACKFILL_FAILED]);
    assert_eq!(count(&lines, "--env"), 0, "{lines:#?}");
    assert_eq!(outstanding(&case, "08:30"), ["02:00", "03:00"]);
}

#[test]
fn a_time_gets_no_backfill_if_a_dropped_entry_may_have_done_it_before_its_run_failed() {
    let runs = json!([scheduled("06:00", "failed"), scheduled("07:00", "failed")]);
    let history = json!({"v": 1, "uid": "u", "runs": runs, "trimmedRequestEnd": at("06:01")});
    let case = Case::ours().annotated("missed-runs", "all").annotated("history", &history.to_string());
    assert_eq!(outstanding(&case, "08:30"), ["07:00"]);
}

#[test]
fn a_stored_set_reaches_beyond_the_entries() {
    let runs = json!([scheduled("06:00", "failed"), scheduled("07:00", "failed")]);
    let set = stored_set(&["00:00", "02:00", "06:00", "07:00"]);
    let case = with_history(json!({"runs": runs, "trimmed": at("05:00"), "outstanding": set}));
    // The first is from before the CronJob's creation.
    for time in ["00:00", "02:00"] {
        let explanation = case.explain("08:30", time);
        let run = explanation.run.as_ref().unwrap();
        assert_eq!((run.scheduled_time, run.reason.as_deref()), (at(time), Some(Run::OUTSTANDING)));
        assert_eq!(backfills(&lines(explanation)), [BACKFILL_FAILED]);
    }
}

#[test]
fn a_failed_backfill_of_a_time_that_starts_after_resume_gets_no_command() {
    let [past, pending] = ["07:00", "09:00"].map(|time| backfilled("first", time, "09:10", "failed"));
    let advice = |runs: Value| lines(with_runs(runs).spec("suspend", true).explain("09:30", "08:00"));
    assert_eq!(backfills(&advice(json!([past, pending]))), [BACKFILL_FAILED]);
    let lines = advice(json!([pending]));
    assert_eq!(["backfill c", "Start no other run"].map(|part| count(&lines, part)), [0, 1], "{lines:#?}");
}
