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

pub(super) const BACKFILL_FAILED: &str = "backfill c -n n --failed";

/// The field `outstanding` of a history, with these `times`. A history without that field is an old one, whose set is
/// derived from its entries.
pub(super) fn stored_set(times: &[&str]) -> Value {
    let Some(last) = times.last() else { return json!({}) };
    let series = Vec::from_iter(times.iter().map(|time| json!([at(time), at(time), 1])));
    json!({"times": series, "lastLoss": {"run": {"at": at(last)}, "time": at("08:10")}})
}

/// The outstanding times that the commands report.
pub(super) fn outstanding(case: &Case, now: &str) -> Vec<String> {
    let set = case.snapshot().summary(as_of(now), &Evidence::default()).outstanding;
    set.iter().flat_map(|set| set.0.times()).map(|time| time.format("%R").to_string()).collect()
}

/// A history whose entry of a failed backfill of 03:00 has been dropped. `set` is null for an old one.
fn with_last_failure(set: Value) -> String {
    let last_failure = backfilled("first", "03:00", "08:10", "failed");
    json!({"v": 1, "uid": "u", "runs": [], "lastFailure": last_failure, "outstanding": set}).to_string()
}

fn failed_backfill() -> Case {
    Case::ours().history(json!([scheduled("03:00", "succeeded"), backfilled("first", "03:00", "08:10", "failed")]))
}

/// The last of the `lines` of advice, apart from the hint at `dismiss` that follows a repair.
pub(super) fn last_step(lines: &[String]) -> &str {
    lines.iter().rfind(|line| !line.starts_with("To give up times instead")).unwrap()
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
fn a_failed_backfill_is_outstanding_even_if_only_the_incident_or_the_set_knows_it() {
    let mut problem = backfilled("first", "08:00", "08:10", "failed");
    (problem["health"], problem["since"], problem["kinds"]) = (json!("Failing"), json!(at("08:10")), json!(["failed"]));
    let in_incident = json!({"v": 1, "uid": "u", "runs": [], "problem": problem}).to_string();
    let in_set = json!({"v": 1, "uid": "u", "runs": [], "outstanding": stored_set(&["08:00"])}).to_string();
    let with_history = |history: &str| Case::ours().annotated("history", history);
    for (case, time) in
        [(failed_backfill(), "03:00"), (with_history(&in_incident), "08:00"), (with_history(&in_set), "08:00")]
    {
        assert_eq!(outstanding(&case, "08:30"), [time]);
        for asked in [None, Some(at(time))] {
            let explanation = case.snapshot().explain(as_of("08:30"), asked, &Evidence::default());
            assert_eq!(explanation.cron_job.health, Health::Incomplete);
            let lines = lines(explanation);
            assert!(last_step(&lines).ends_with(BACKFILL_FAILED), "{lines:#?}");
        }
    }
    for history in [in_incident, in_set] {
        let health_after_success = |case: Case| {
            let case = case.annotated("history", &history).job("09:00", Some(("Complete", "09:05")));
            (case.snapshot().summary(as_of("09:30"), &Evidence::default()).health, outstanding(&case, "09:30").len())
        };
        assert_eq!(health_after_success(Case::ours()), (Health::Incomplete, 1));
        let released = Case::built_in().job("08:00", Some(("Complete", "08:05")));
        assert_eq!(health_after_success(released), (Health::Healthy, 0));
    }
}

#[test]
fn a_stored_set_counts_instead_of_the_entries() {
    let runs = json!([backfilled("first", "03:00", "08:10", "failed")]);
    for times in [&[][..], &["02:00", "05:00"]] {
        let history = json!({"v": 1, "uid": "u", "runs": runs, "outstanding": stored_set(times)});
        let case = Case::ours().annotated("history", &history.to_string());
        assert_eq!(outstanding(&case, "08:30"), times);
        let lines = lines(case.explain("08:30", "03:00"));
        let found = ["Its scheduled time is not outstanding", BACKFILL_FAILED].map(|part| count(&lines, part));
        assert_eq!(found, [1, usize::from(!times.is_empty())], "{lines:#?}");
    }
}

#[test]
fn trigger_failed_leaves_out_a_failed_backfill_but_not_the_scheduled_failure_beside_it() {
    let unrepaired = |case: Case| case.snapshot().unrepaired(as_of("08:30"), &Evidence::default()).unwrap();
    assert_eq!(unrepaired(failed_backfill()).hindrance, Some(Hindrance::Outstanding));
    let both = json!([scheduled("08:00", "failed"), backfilled("first", "03:00", "08:10", "failed")]);
    assert_eq!(unrepaired(Case::run_by(FIELD_MANAGER).history(both)).hindrance, None);
}

#[test]
fn trigger_failed_knows_a_backfill_of_which_only_the_last_failure_is_left_if_its_time_is_outstanding() {
    let hindrance = |set: Value| {
        let case = Case::run_by(FIELD_MANAGER).spec("schedule", "0 12 * * *");
        let mut case = case.annotated("history", &with_last_failure(set));
        case.cronjob["status"] = json!({});
        case.snapshot().unrepaired(as_of("08:30"), &Evidence::default()).map(|unrepaired| unrepaired.hindrance)
    };
    assert_eq!(hindrance(stored_set(&["03:00"])), Some(Some(Hindrance::Outstanding)));
    assert_eq!([hindrance(stored_set(&[])), hindrance(Value::Null)], [None, None]);
}

#[test]
fn a_failure_that_has_left_the_history_gets_a_command_only_if_the_set_has_its_time() {
    for (set, expected) in [(stored_set(&["03:00"]), [1, 0]), (stored_set(&[]), [0, 1]), (Value::Null, [0, 1])] {
        let lines = lines(Case::ours().annotated("history", &with_last_failure(set)).explain("08:30", "03:00"));
        assert_eq!(["backfill c", "is not outstanding"].map(|part| count(&lines, part)), expected, "{lines:#?}");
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
    let with_runs = |runs: Value| Case::ours().annotated("missed-runs", "all").history(runs);
    for (lost, times, other_times) in [
        (scheduled("03:00", "failed"), &["03:00"][..], &[][..]),
        (skipped("02:00", "04:00", "Deadline"), &["02:00", "03:00", "04:00"], &["02:00", "04:00"]),
    ] {
        for (success, left) in
            [(manual.clone(), times), (backfilled("first", "03:00", "08:10", "succeeded"), other_times)]
        {
            let case = with_runs(json!([lost, success]));
            assert_eq!(outstanding(&case, "08:50"), left);
            let lines = lines(case.explain("08:50", "03:00"));
            let commands = ["backfill c", BACKFILL_FAILED].map(|part| count(&lines, part));
            assert_eq!(commands, [usize::from(!left.is_empty()); 2], "{lines:#?}");
        }
    }
}

#[test]
fn with_missed_runs_all_a_manual_run_does_not_make_up_for_a_missed_range() {
    let manual = json!({"at": at("11:20"), "request": "again", "job": "again", "result": "succeeded"});
    let case =
        Case::ours().annotated("missed-runs", "all").history(json!([skipped("09:00", "11:00", "Deadline"), manual]));
    let lines = lines(case.snapshot().explain(as_of("11:30"), None, &Evidence::default()));
    assert!(last_step(&lines).ends_with(BACKFILL_FAILED), "{lines:#?}");
    assert_eq!(outstanding(&case, "11:30"), ["09:00", "10:00", "11:00"]);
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
        (oom_killed(), "backfill extract -n n --failed --with-dependents"),
        (suspended, "To let extract catch up, which releases this run: resume extract -n n"),
        (running, "Start no other run. A success of extract for Mon 2026-03-02 09:00 UTC releases this one."),
    ] {
        let snapshot = first_of(&[waiting("load", "extract"), upstream.annotated("missed-runs", "all")]);
        let lines = lines(snapshot.explain(as_of("09:30"), None, &Evidence::default()));
        assert!(last_step(&lines).ends_with(expected), "{expected}: {lines:#?}");
    }
}

#[test]
fn a_dependent_with_missed_runs_all_is_told_of_the_oldest_time_that_it_waits_for() {
    let stuck = json!({"at": at("09:00"), "job": job_name("extract", at("09:00")), "cause": 0});
    let runs = [scheduled("10:00", "succeeded"), scheduled("11:00", "succeeded")];
    let history = json!({"runs": runs, "stuck": stuck, "causes": [{"kind": "ImagePull"}]});
    let mut extract = started(named("extract", history).annotated("missed-runs", "all"), "09:00", true);
    extract.cronjob["status"]["lastScheduleTime"] = json!(at("11:00"));
    extract.jobs[0]["status"] = json!({"startTime": at("09:00"), "active": 1, "ready": 0});
    let snapshot = first_of(&[waiting("load", "extract").annotated("missed-runs", "all"), extract]);
    let lines = lines(snapshot.explain(as_of("11:30"), None, &Evidence::default()));
    let expected = "A success of extract for Mon 2026-03-02 09:00 UTC releases this one.";
    assert!(lines.last().is_some_and(|line| line.ends_with(expected)), "{lines:#?}");
}
