//! Tests of the run history annotation: what any release has written is read whole, the size stays within its
//! limit, and dropping old entries loses nothing that the controller still needs.

use serde_json::{Value, json};

use super::*;
use crate::model::{Health, Kinds, NotificationKind, NotificationRoute, Recipient};

/// A history as users have it stored in their clusters. Fields may be added to it, but existing ones must never change.
const VERSION_1: &str = concat!(
    r#"{"v":1,"uid":"u","next":"2026-03-01T15:00:00Z","#,
    r#""cutoff":{"at":"2026-03-01T09:10:11Z","pending":"2026-03-01T09:00:00Z","schedule":7},"#,
    r#""blocked":{"at":"2026-03-01T11:00:00Z","reason":"Forbid","job":"c-1"},"failures":2,"#,
    r#""lastFailure":{"at":"2026-03-01T09:00:00Z","result":"failed","delay":1,"duration":2},"#,
    r#""lastMiss":{"at":"2026-03-01T07:00:00Z","result":"skipped","reason":"CreateFailed"},"#,
    r#""trimmed":"2026-03-01T07:00:00Z","closed":"2026-03-01T06:00:00Z","paused":"2026-03-01T09:00:03Z","#,
    r#""resume":5,"ping":6,"marked":true,"createError":{"at":"2026-03-01T07:00:00Z","message":"quota"},"#,
    r#""requests":[{"id":"r","hash":3,"backfill":true,"through":"2026-03-01T09:00:00Z","done":false,"#,
    r#""active":["2026-03-01T09:00:00Z"]}],"#,
    r#""runs":[{"at":"2026-03-01T08:00:00Z","request":"r","result":"unknown"},"#,
    r#"{"at":"2026-03-01T09:00:00Z","result":"failed","delay":1,"duration":2},"#,
    r#"{"at":"2026-03-01T11:00:00Z","to":"2026-03-01T13:00:00Z","count":3,"atLeast":true,"#,
    r#""result":"skipped","reason":"Forbid","job":"c-1"}]}"#,
);

fn time(text: &str) -> crate::model::WallTime {
    format!("2026-03-01T{text}Z").parse().unwrap()
}

/// Decodes `text`, and checks that the value holds each field: encoding it gives them back. `alarm` has become
/// `problem`, and a field may have been added.
fn decode_whole(text: &str) -> Arc<History> {
    let mut fields: serde_json::Map<String, Value> = serde_json::from_str(text).unwrap();
    let uid = fields["uid"].as_str().unwrap().into();
    let StoredHistory::Valid(history) = decode_history(text, &uid) else { panic!("{text} is not valid") };
    if let Some(alarm) = fields.remove("alarm") {
        let problem = history.incident().problem.as_ref().unwrap();
        assert_eq!(
            [json!(problem.health.kind().as_str()), json!(Time(problem.run.at))],
            alarm.as_array().unwrap()[..2]
        );
    }
    let mut written: serde_json::Map<String, Value> = serde_json::from_str(&encode_history(&history, &uid)).unwrap();
    let Unaddressed { problem, unsent } = history.reports.unaddressed;
    let estimates_ends = !fields.contains_key("trimmedEnd") && !fields.contains_key("trimmedRequestEnd");
    written.retain(|name, _| match name.as_str() {
        "problem" => !problem,
        "deliveries" => !unsent,
        "trimmedEnd" | "trimmedRequestEnd" => !estimates_ends,
        _ => true,
    });
    assert_eq!(written, fields);
    history
}

#[test]
fn version_1_is_read_whole_and_the_end_of_its_dropped_entries_is_estimated() {
    let oldest = Some(time("08:00:00"));
    assert_eq!(decode_whole(VERSION_1).log.trimmed_ends, TrimmedEnds { scheduled: oldest, requested: oldest });
}

#[test]
fn no_leader_since_of_a_skip_is_read_and_written_without_loss() {
    let text = concat!(
        r#"{"v":1,"uid":"u","runs":[{"at":"2026-03-01T11:00:00Z","result":"skipped","reason":"Superseded","#,
        r#""noLeaderSince":"2026-03-01T10:30:07Z"}]}"#,
    );
    assert_eq!(encode_history(decode_history(text, &"u".into()).get(), &"u".into()), text);
}

/// A history with two failed runs, a stuck run, their causes and an undelivered notification.
const WITH_CAUSES: &str = concat!(
    r#"{"v":1,"uid":"u","failures":2,"observed":"2026-03-01T07:00:00Z","#,
    r#""stuck":{"at":"2026-03-01T10:00:00Z","job":"c-2","cause":1},"alarm":["stuck","2026-03-01T10:00:00Z",2],"#,
    r#""unsent":[["failed","2026-03-01T09:00:00Z",2,"r"]],"#,
    r#""causes":[{"kind":"OOMKilled","jobReason":"BackoffLimitExceeded","container":"main","exitCode":137,"#,
    r#""memoryLimit":"24Mi","attempts":1,"terminationMessage":"bye"},{"kind":"ImagePull","object":"a:1","message":"no"}],"#,
    r#""runs":[{"at":"2026-03-01T08:00:00Z","result":"failed","start":2,"cause":0},"#,
    r#"{"at":"2026-03-01T09:00:00Z","result":"failed","cause":0}]}"#,
);

#[test]
fn an_alarm_and_a_notification_without_receivers_are_for_all_that_subscribe_to_their_kind() {
    let mut reports = decode_whole(WITH_CAUSES).reports.clone();
    let recipient =
        |name: &str, kind| Recipient { changes: Kinds::default().with(kind), ..Recipient::of_nothing(name.into()) };
    let route = vec![recipient("a", NotificationKind::Stuck), recipient("b", NotificationKind::Failed)];
    reports.address(&NotificationRoute(route), time("11:00:00"));
    let problem = reports.incident.unwrap().problem.unwrap();
    assert_eq!(
        (problem.health, problem.since, problem.notified),
        (Health::Blocked, time("10:00:00"), vec!["a".into()])
    );
    assert_eq!((&reports.unsent[0].to, reports.unsent[0].time), (&Some(vec!["b".into()]), time("11:00:00")));
    assert_eq!(reports.unaddressed, Unaddressed::NONE);
}

#[test]
fn an_incident_is_read_whole() {
    let text = concat!(
        r#"{"v":1,"uid":"u","wrongZone":7,"suspended":"2026-03-01T06:00:00Z","resumed":"2026-03-01T07:00:00Z","#,
        r#""problem":{"health":"Failing","since":"2026-03-01T08:00:09Z","at":"2026-03-01T09:00:00Z","request":"r","#,
        r#""kinds":["failed","stuck"],"needs":3,"notified":["team"],"notifiedAt":"2026-03-01T09:00:09Z","news":true},"#,
        r#""behind":{"health":"Behind","since":"2026-03-01T08:30:00Z","ended":"2026-03-01T08:40:00Z","#,
        r#""at":"2026-03-01T08:00:00Z","kinds":["behind"]},"alarm":["failed","2026-03-01T09:00:00Z",0,"r"],"#,
        r#""unsent":[["missed","2026-03-01T08:00:00Z",0],["failed","2026-03-01T09:00:00Z",0,"r"]],"#,
        r#""deliveries":[[3600],[9,["team"]]],"runs":[]}"#,
    );
    assert_eq!(decode_whole(text).reports.unaddressed, Unaddressed::NONE);
}

#[test]
fn distinct_long_causes_and_ten_unsent_notifications_fit_into_two_kibibytes() {
    let uid = "8f0c6d5e-52ad-4b0c-9a77-0d3d5e000001".into();
    let mut history = decode_history(WITH_CAUSES, &"u".into()).get().clone();
    let first = history.finished().next().unwrap().clone();
    for index in 2..30 {
        let text = || Some(format!("{index}{}", "x".repeat(198)).into());
        let cause =
            Diagnosis { message: text(), termination_message: text(), ..(*first.cause.clone().unwrap()).clone() };
        let at = first.at + chrono::TimeDelta::hours(index);
        let run =
            FinishedRun { at, cause: Some(cause.into()), delay_s: Some(1), duration_s: Some(9999), ..first.clone() };
        history.add_finished(run.clone());
        history.reports.unsent.extend(crate::model::Announcement::of(&RunRecord::Finished(run), 1, at));
    }
    let newest = history.log.last_failure.clone();
    history.trim(History::KEPT);
    history.fit(|candidate| history_size(candidate, &uid));
    history.log.days = crate::model::Days::NONE;
    assert!(history_size(&history, &uid) <= 2048, "{}", encode_history(&history, &uid));
    assert_eq!((history.finished().next_back(), history.reports.unsent.len()), (newest.as_ref(), 10));
    assert!(history.finished().all(|run| run.cause.is_some()));
}

#[test]
fn a_skip_for_a_pool_or_an_upstream_has_a_general_reason_too() {
    let text = concat!(
        r#"{"v":1,"uid":"u","queued":"2026-03-01T14:00:07Z","lastSuccess":"2026-03-01T01:00:00Z","runs":["#,
        r#"{"at":"2026-03-01T11:00:00Z","result":"skipped","reason":"Superseded","job":"b-1","waited":"Pool"},"#,
        r#"{"at":"2026-03-01T12:00:00Z","result":"skipped","reason":"Superseded","waited":"Dependency","after":"a"},"#,
        r#"{"at":"2026-03-01T13:00:00Z","result":"skipped","reason":"Excluded","waited":"UpstreamSkipped","after":"a"}]}"#,
    );
    let history = decode_history(text, &"u".into());
    let reasons: Vec<_> = history.get().skipped().map(|runs| runs.cause.reason).collect();
    assert_eq!(reasons, [Reason::Pool, Reason::Dependency, Reason::UpstreamSkipped]);
    assert_eq!(encode_history(history.get(), &"u".into()), text);
}

#[test]
fn the_last_miss_is_kept_after_its_entry_is_dropped() {
    let mut history = decode_history(VERSION_1, &"u".into()).get().clone();
    let missed = history.skipped().next().unwrap().clone();
    history.add_skipped(SkippedRuns::one(history.scheduling.next.unwrap(), Reason::Paused.into()), None);
    history.trim(0);
    assert_eq!(history.log.last_miss.as_deref(), Some(&missed));
}

#[test]
fn copied_newer_and_corrupt_histories_are_distinguished() {
    let decode = |text: &str| decode_history(text, &"other".into());
    assert_eq!(decode(VERSION_1), StoredHistory::Copied(None));
    assert_eq!(decode(r#"{"v":2,"uid":"other","runs":"anything"}"#), StoredHistory::Newer);
    for text in ["", "null", "{}", r#"{"v":1,"uid":"other","runs":[{"result":"failed"}]}"#] {
        assert!(matches!(decode(text), StoredHistory::Corrupt(_)), "{text}");
    }
}

#[test]
fn dropped_entries_are_counted_in_days_which_are_read_and_written_without_loss() {
    let mut history = decode_history(VERSION_1, &"u".into()).get().clone();
    let failed = history.log.last_failure.clone().unwrap();
    let later = FinishedRun { at: failed.at + chrono::TimeDelta::days(2), result: JobResult::Succeeded, ..failed };
    history.add_finished(later);
    history.trim(0);
    let text = encode_history(&history, &"u".into());
    assert!(text.ends_with(r#""days":{"from":"2026-03-01","counts":[[0,2,1,3],[],[1,2]]},"runs":[]}"#), "{text}");
    assert_eq!(decode_history(&text, &"u".into()).get(), &history);
}

#[test]
fn the_output_of_the_last_failure_and_the_days_do_not_count_toward_the_size_limit() {
    let (uid, mut history) = (Uid::from("u"), History::default());
    let first = decode_history(WITH_CAUSES, &uid).get().finished().next().unwrap().clone();
    for index in 0..40 {
        let termination_message = Some(format!("{} run {index}", "\"".repeat(1000)).into());
        let cause = Diagnosis { termination_message, ..(*first.cause.clone().unwrap()).clone() };
        let at = first.at + chrono::TimeDelta::days(index);
        history.add_finished(FinishedRun { at, cause: Some(cause.into()), ..first.clone() });
    }
    // Returns how many bytes of container output each run keeps.
    let stored = |keeps_output, stores_all| {
        let keep_output = if keeps_output { crate::model::KeepOutput::Yes } else { crate::model::KeepOutput::Unset };
        let limits = crate::model::OutputLimits::new(keep_output, stores_all);
        let mut history = history.with_output_within(limits).unwrap();
        history.trim(History::KEPT);
        history.fit(|candidate| history_size(candidate, &uid));
        assert_eq!((history.with_output_within(limits), history.log.days.iter().count()), (None, 30));
        Vec::from_iter(history.finished().map(|run| run.cause.as_ref().unwrap().output_bytes()))
    };
    assert_eq!(stored(false, false), [0; 10]);
    assert_eq!(stored(true, false), [0, 0, 0, 0, 0, 0, 0, 0, 0, 1007]);
    assert_eq!(stored(false, true)[9], 197);
}

#[test]
fn a_manual_run_that_an_unconfirmed_write_has_dropped_is_not_added_again() {
    let failed = decode_history(VERSION_1, &"u".into()).get().log.last_failure.clone().unwrap();
    let mut local = History::default();
    local.add_finished(FinishedRun {
        request: Some("manual".into()),
        job_name: Some("by-hand".into()),
        ..failed.clone()
    });
    for minutes in 1..=10 {
        local.add_finished(FinishedRun { at: failed.at + chrono::TimeDelta::minutes(minutes), ..failed.clone() });
    }
    let mut written = local.clone();
    written.trim(History::KEPT);
    let mut merged = written.clone();
    merged.merge(&local);
    assert_eq!(merged, written);
}

#[test]
fn the_histories_of_releases_0_3_and_0_4_are_read_whole() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/histories");
    for name in ["0.3.0-failed", "0.3.0-unsent", "0.3.0-stuck", "0.4.0-observed", "0.4.0-adopted", "0.4.0-days"] {
        let history = decode_whole(&std::fs::read_to_string(format!("{folder}/{name}.json")).unwrap());
        assert_eq!(history.reports.unaddressed.problem, name.starts_with("0.3.0"), "{name}");
    }
}

#[test]
fn the_fields_of_0_5_are_read_and_written_without_loss() {
    let text = concat!(
        r#"{"v":1,"uid":"u","trimmedEnd":"2026-03-01T07:00:09Z","trimmedRequestEnd":"2026-03-01T06:00:09Z","#,
        r#""succeedWithin":{"after":"2026-03-01T00:00:00Z","owed":"2026-03-01T08:00:00Z","paused":60},"#,
        r#""stuck":{"at":"2026-03-01T10:00:00Z","job":"c-2","since":"2026-03-01T10:00:03Z"},"#,
        r#""unsent":[["missed","2026-03-01T08:00:00Z",0],["failed","2026-03-01T09:00:00Z",0,"manual"]],"#,
        r#""deliveries":[[3600],[9,["team","log"]]],"unsentDetails":[{},{"job":"first","settled":["team"]}],"runs":["#,
        r#"{"at":"2026-03-01T08:00:00Z","result":"skipped","reason":"Deadline","apiServerDown":true},"#,
        r#"{"at":"2026-03-01T09:00:00Z","request":"manual","result":"unknown","job":"first","stuck":true}]}"#,
    );
    assert_eq!(encode_history(decode_history(text, &"u".into()).get(), &"u".into()), text);
}

#[test]
fn the_fields_of_0_6_are_read_whole() {
    let text = concat!(
        r#"{"v":1,"uid":"u","readsLogs":true,"problem":{"health":"Failing","since":"2026-03-01T08:00:09Z","#,
        r#""at":"2026-03-01T08:00:00Z","kinds":["failed"],"notified":["team","shop"],"withoutOutput":["shop"]},"#,
        r#""alarm":["failed","2026-03-01T08:00:00Z",0],"unsent":[["failed","2026-03-01T08:00:00Z",0]],"#,
        r#""deliveries":[[30,["team"]]],"unsentDetails":[{"followUp":true}],"runs":[]}"#,
    );
    assert!(decode_whole(text).reports.unsent[0].is_follow_up);
}

#[test]
fn the_replacing_run_of_0_7_is_read_and_written_without_loss() {
    let text = r#"{"v":1,"uid":"u","replacing":"2026-03-01T08:00:00Z","runs":[]}"#;
    assert_eq!(encode_history(decode_history(text, &"u".into()).get(), &"u".into()), text);
}

#[test]
fn a_manual_run_is_new_until_its_own_entry_is_dropped() {
    let failed = decode_history(VERSION_1, &"u".into()).get().log.last_failure.clone().unwrap();
    let manual = FinishedRun { request: Some("manual".into()), job_name: Some("by-hand".into()), ..failed.clone() };
    let mut history = History::default();
    for minutes in 1..=15 {
        history.add_finished(FinishedRun { at: failed.at + chrono::TimeDelta::minutes(minutes), ..failed.clone() });
    }
    history.trim(History::KEPT);
    assert!(history.was_never_trimmed(&manual));
    history.add_finished(manual.clone());
    history.trim(0);
    assert!(!history.was_never_trimmed(&manual));
}

#[test]
fn the_cronjobs_that_releases_have_written_are_read_whole() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/histories");
    let read = |release| std::fs::read_to_string(format!("{folder}/{release}-cronjobs.jsonl")).unwrap();
    let objects = read("0.6.0") + &read("0.7.0");
    assert_eq!(objects.lines().count(), 46 + 31);
    for text in objects.lines() {
        let cronjob = crate::api::decode_cronjob_object(text).unwrap();
        let object: serde_json::Value = text.parse().unwrap();
        let stored = &object["metadata"]["annotations"][crate::model::HISTORY_ANNOTATION];
        assert_eq!(*cronjob.history.get(), *decode_whole(stored.as_str().unwrap()));
    }
}

#[test]
fn the_histories_of_releases_0_8_to_0_11_are_read_whole() {
    #[derive(serde::Deserialize)]
    struct Line {
        history: Box<serde_json::value::RawValue>,
    }
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/histories");
    let read = |release| std::fs::read_to_string(format!("{folder}/{release}-histories.jsonl")).unwrap();
    let lines = ["0.8.0", "0.9.0", "0.9.1", "0.9.2", "0.9.3", "0.9.4", "0.10.0", "0.11.0"].map(read).concat();
    assert_eq!(lines.lines().count(), 5 + 5 + 5 + 6 + 5 + 9 + 12 + 11);
    for line in lines.lines() {
        let Line { history } = serde_json::from_str(line).unwrap();
        assert_eq!(decode_whole(history.get()).reports.unaddressed, Unaddressed::NONE);
    }
}
