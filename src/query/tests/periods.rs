//! With `missed-runs: all`, the advice makes up for each failed or missed time that the history lists.

use super::backfills::{backfill, backfilled, scheduled};
use super::stuck::{count, lines};
use super::*;

fn with_runs(runs: Value) -> Case {
    Case::ours().annotated("missed-runs", "all").history(runs)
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
fn a_healthy_cronjob_gets_a_backfill_for_each_lost_time_whichever_run_is_explained() {
    let expected = [backfill("01:00", "02:00"), backfill("04:00", "05:00"), backfill("07:00", "07:00")];
    for asked in [None, Some("01:00"), Some("03:00"), Some("04:00"), Some("06:00"), Some("10:00")] {
        let explanation =
            with_runs(lost_times()).snapshot().explain(as_of("08:30"), asked.map(at), &Evidence::default());
        assert_eq!(explanation.cron_job.health, Health::Healthy);
        let lines = lines(explanation);
        assert_eq!(backfills(&lines), expected, "{asked:?}");
        let names =
            ["the runs from Mon 2026-03-02 01:00 UTC to Mon 2026-03-02 02:00 UTC", "the run of Mon 2026-03-02 07:00"];
        assert_eq!(names.map(|name| count(&lines, name)), [1, 1], "{lines:#?}");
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
    assert_eq!(hindrance(&with_policy), "Some(NeedsEveryTime)");
    assert_eq!(hindrance(&with_policy.spec("suspend", true)), "Some(NeedsEveryTime)");
}

#[test]
fn a_time_that_has_left_the_entries_or_was_skipped_on_purpose_gets_no_backfill() {
    let history = json!({"v": 1, "uid": "u", "runs": [skipped("06:00", "07:00", "Paused")],
        "lastFailure": scheduled("01:00", "failed"), "lastMiss": skipped("02:00", "03:00", "Deadline")});
    let case = Case::ours().annotated("missed-runs", "all").annotated("history", &history.to_string());
    let case = case.job("04:00", Some(("Failed", "04:05")));
    assert_eq!(advice(&case, "08:30"), [""; 0]);
    for time in ["01:00", "03:00", "04:00"] {
        assert_eq!(backfills(&lines(case.explain("08:30", time))), [backfill(time, time)]);
    }
}

#[test]
fn a_time_whose_run_or_backfill_may_have_done_its_work_gets_no_backfill() {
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
    let history = json!({"v": 1, "uid": "u", "runs": runs, "causes": [{"kind": "Sidecar"}]});
    let case = Case::ours().annotated("missed-runs", "all").annotated("history", &history.to_string());
    assert_eq!(backfills(&advice(&case, "08:30")), [backfill("07:00", "07:00")]);
}

#[test]
fn the_times_that_start_after_resume_get_no_backfill() {
    let case = with_runs(json!([skipped("09:00", "10:00", "Deadline")])).spec("suspend", true);
    for lines in [advice(&case, "12:30"), lines(case.explain("12:30", "11:00"))] {
        assert_eq!(count(&lines, "resume c"), 1, "{lines:#?}");
        assert_eq!(backfills(&lines), [backfill("09:00", "10:00")], "{lines:#?}");
    }
}

#[test]
fn a_manual_run_is_mentioned_for_the_times_before_it() {
    let manual = json!({"at": at("06:20"), "request": "again", "job": "again", "result": "succeeded"});
    let lines =
        advice(&with_runs(json!([scheduled("05:00", "failed"), manual, scheduled("07:00", "failed")])), "08:30");
    let is_mentioned =
        Vec::from_iter(lines.iter().map(|line| line.contains("the manual Job again has succeeded since")));
    assert_eq!(is_mentioned, [true, false], "{lines:#?}");
}

#[test]
fn times_are_neither_split_nor_joined_beyond_what_a_backfill_takes() {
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
        Vec::from_iter(backfills(&advice(&case, "19:01")).into_iter().map(str::to_owned))
    };
    assert_eq!(commands("12:00", "12:01"), [backfill("01:00", "17:39"), backfill("17:40", "19:00")]);
    assert_eq!(commands("18:00", "18:01"), [backfill("01:00", "18:00"), backfill("18:01", "19:00")]);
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
    assert_eq!(backfills(&lines), [backfill("07:00", "07:00"), backfill("08:00", "08:00")], "{lines:#?}");
    assert!(lines.last().unwrap().starts_with("After the deletion"), "{lines:#?}");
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
    assert_eq!(backfills(&lines), [backfill("02:00", "03:00")]);
    let parts = ["the runs from Mon 2026-03-02 02:00 UTC to", "--env"];
    assert_eq!(parts.map(|part| count(&lines, part)), [1, 1], "{lines:#?}");
}

#[test]
fn a_time_gets_no_backfill_if_a_dropped_entry_may_have_done_it_before_its_run_failed() {
    let runs = json!([scheduled("06:00", "failed"), scheduled("07:00", "failed")]);
    let history = json!({"v": 1, "uid": "u", "runs": runs, "trimmedRequestEnd": at("06:01")});
    let case = Case::ours().annotated("missed-runs", "all").annotated("history", &history.to_string());
    assert_eq!(backfills(&advice(&case, "08:30")), [backfill("07:00", "07:00")]);
}

#[test]
fn explain_notes_that_the_lost_times_may_reach_beyond_the_history() {
    for (oldest, trimmed, has_note) in
        [("failed", Some(at("05:00")), true), ("failed", None, false), ("succeeded", Some(at("05:00")), false)]
    {
        let runs = json!([scheduled("06:00", oldest), scheduled("07:00", "failed")]);
        let history = json!({"v": 1, "uid": "u", "runs": runs, "trimmed": trimmed});
        let case = Case::ours().annotated("missed-runs", "all").annotated("history", &history.to_string());
        let notes = case.explain("08:30", "07:00").notes;
        assert_eq!(count(&notes, "no scheduled run before Mon 2026-03-02 06:00"), usize::from(has_note), "{notes:#?}");
    }
}

#[test]
fn a_failed_backfill_of_a_time_that_starts_after_resume_is_not_added() {
    let runs =
        json!([backfilled("first", "07:00", "09:10", "failed"), backfilled("first", "09:00", "09:10", "failed")]);
    let lines = lines(with_runs(runs).spec("suspend", true).explain("09:30", "08:00"));
    assert_eq!(backfills(&lines), [backfill("07:00", "07:00")]);
}
