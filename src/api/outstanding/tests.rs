//! Tests of the outstanding times, through their stored form.

use std::collections::BTreeSet;

use chrono::TimeDelta;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use crate::api::history::{decode_history, encode_history};
use crate::model::{
    FinishedRun, History, JobResult, Loss, MAX_LISTED, Outstanding, Reason, Remainder, RunKey, SkippedRuns,
    UnreadableField, WallTime, timestamp,
};

fn minute(index: i64) -> WallTime {
    "2026-03-01T00:00:00Z".parse::<WallTime>().unwrap() + TimeDelta::minutes(index)
}

fn loss() -> Loss {
    Loss::missed(RunKey::scheduled(minute(0)), minute(1))
}

fn set_of(minutes: impl IntoIterator<Item = i64>) -> Outstanding {
    let mut set = Outstanding::default();
    set.add(minutes.into_iter().map(minute), loss());
    set
}

fn encoded(set: &Outstanding) -> String {
    let mut history = History::default();
    history.log.outstanding = Some(set.clone());
    encode_history(&history, &"u".into())
}

fn round_trip(set: &Outstanding) -> Outstanding {
    decode_history(&encoded(set), &"u".into()).get().log.outstanding.clone().unwrap()
}

/// What the set must hold: the times that it lists, and those that it has moved to its remainder.
#[derive(Default)]
struct Expected {
    listed: BTreeSet<WallTime>,
    overflowed: Vec<WallTime>,
}

impl Expected {
    /// Checks `set`, which may have moved its oldest times to the remainder only if it is full.
    fn check(&mut self, set: &Outstanding, context: &str) {
        let times = Vec::from_iter(set.times());
        if times.len() < self.listed.len() {
            assert!(times.len() == MAX_LISTED || set.listed().series().len() == 500, "{context}");
            let kept = self.listed.split_off(&times[0]);
            self.overflowed.extend(std::mem::replace(&mut self.listed, kept));
        }
        assert!(times.iter().eq(&self.listed), "{context}");
        let bounds = self.overflowed.iter().min().zip(self.overflowed.iter().max());
        let count = self.overflowed.len() as u32;
        let remainder = bounds.map(|(first, last)| Remainder { first: *first, last: *last, count });
        assert_eq!(set.remainder(), remainder, "{context}");
        assert_eq!(set.count() as usize, self.listed.len() + self.overflowed.len(), "{context}");
        assert_eq!(set.is_empty(), set.count() == 0, "{context}");
    }
}

#[test]
fn the_set_agrees_with_a_plain_one_through_encoding_and_overflow() {
    let (mut full_of_series, mut full_of_times, mut emptied) = (0, 0, 0);
    for seed in 0..30 {
        let mut rng = StdRng::seed_from_u64(seed);
        let span = [50, 3_000, 40_000][seed as usize % 3];
        let (mut set, mut expected) = (Outstanding::default(), Expected::default());
        for step in 0..40 {
            let start = rng.random_range(0..span);
            let range = minute(start)..=minute(start + rng.random_range(0..span));
            match rng.random_range(0..10) {
                0..3 => {
                    let (every, count) = (rng.random_range(1..4), rng.random_range(1..span / 2));
                    let times = Vec::from_iter((0..count).map(|index| minute(start + index * every)));
                    set.add(times.clone(), loss());
                    expected.listed.extend(times);
                }
                3..5 => {
                    let times = Vec::from_iter((0..span.min(90)).map(|_| minute(rng.random_range(0..span))));
                    set.add(times.clone(), loss());
                    expected.listed.extend(times);
                }
                5..8 => {
                    let at = expected.listed.range(minute(start)..).next().copied().unwrap_or(minute(start));
                    set.remove(at);
                    expected.listed.remove(&at);
                }
                choice => {
                    let range = if choice == 8 { range.clone() } else { minute(0)..=minute(3 * span) };
                    set.dismiss(&range);
                    expected.listed.retain(|at| !range.contains(at));
                    if expected.overflowed.iter().all(|at| range.contains(at)) {
                        expected.overflowed.clear();
                    }
                }
            }
            let context = format!("seed {seed}, step {step}");
            assert_eq!(round_trip(&set), set, "{context}");
            expected.check(&set, &context);
            assert!(set.times_within(range.clone()).eq(expected.listed.range(range).copied()), "{context}");
            for at in
                [minute(start), minute(start) + TimeDelta::seconds(30), minute(start) + TimeDelta::milliseconds(1)]
            {
                assert_eq!(set.contains(at), expected.listed.contains(&at), "{context}");
            }
            assert!(expected.overflowed.iter().step_by(97).all(|at| set.may_contain(*at)), "{context}");
            full_of_series += usize::from(set.listed().series().len() == 500);
            full_of_times += usize::from(expected.listed.len() == MAX_LISTED);
            emptied += usize::from(set.was_dismissed());
        }
    }
    assert!(full_of_series > 0 && full_of_times > 0 && emptied > 0, "{full_of_series} {full_of_times} {emptied}");
}

/// As users have it stored. Fields may be added to it, but existing ones must never change.
#[test]
fn the_stored_form_is_read_and_written_without_loss() {
    let with_times = concat!(
        r#"{"v":1,"uid":"u","outstanding":{"times":[["2026-02-03T08:00:00Z","2026-02-09T08:00:00Z",3]],"#,
        r#""remainder":["2026-01-01T08:00:00Z","2026-01-31T08:00:00Z",12],"#,
        r#""lastLoss":{"run":{"at":"2026-02-09T08:00:00Z","request":"r","job":"c-b1"},"time":"2026-03-01T09:00:00Z"}},"#,
        r#""incomplete":{"since":"2026-03-01T08:00:00Z","kinds":["failed","missed"],"notified":["team"],"#,
        r#""reported":{"at":"2026-02-03T08:00:00Z"},"postedAt":"2026-03-01T08:00:00Z","backfills":["r"]},"runs":[]}"#,
    );
    let empty = r#"{"v":1,"uid":"u","outstanding":{},"runs":[]}"#;
    let dismissed = r#"{"v":1,"uid":"u","outstanding":{"dismissed":true},"runs":[]}"#;
    let with_owed = concat!(
        r#"{"v":1,"uid":"u","requests":[{"id":"r","hash":1,"backfill":true,"done":true,"active":["2026-02-03T08:00:00Z"],"#,
        r#""settled":["2026-02-03T08:00:00Z"],"leftOut":2}],"outstanding":{"remainder":["2026-03-01T00:00:00Z","#,
        r#""2026-03-01T00:00:00Z",1],"lastLoss":{"run":{"at":"2026-03-01T00:00:00Z"},"time":"2026-03-01T00:00:00Z"}},"#,
        r#""owed":{"started":"PKDzig4CAw","through":"2026-03-01T00:02:00Z","passed":"PKDzig4AAQ","completed":"PKDzig4AAQ","#,
        r#""succeeded":"2026-03-01T00:00:00Z","excluded":"PKDzig4FAA","excludedAfter":"2026-02-01T00:00:00Z","#,
        r#""formerGap":3600,"pause":["2026-03-01T00:00:00Z","2026-03-02T00:00:00Z"],"schedule":7},"runs":[]}"#,
    );
    for (text, count) in [(with_times, 15), (with_owed, 1), (empty, 0), (dismissed, 0)] {
        let history = decode_history(text, &"u".into());
        assert_eq!(history.get().log.outstanding.as_ref().map(Outstanding::count), Some(count));
        assert_eq!(encode_history(history.get(), &"u".into()), text);
    }
}

#[test]
fn a_set_that_is_inconsistent_or_too_large_becomes_a_remainder_and_leaves_the_rest_readable() {
    for times in [
        json!([[minute(0), minute(1), 0]]),
        json!([[minute(1), minute(0), 2]]),
        json!([[minute(0), minute(1), 1]]),
        json!([[minute(0), minute(0), 2]]),
        json!([[minute(0), minute(1), 8]]),
        json!([[minute(0), minute(9), 2], [minute(5), minute(5), 1]]),
        json!([[minute(0), minute(10_000), 10_001]]),
        json!([[minute(0), minute(1), u32::MAX]]),
    ] {
        let loss = json!({"run": {"at": minute(0)}, "time": minute(0)});
        let text =
            json!({"v": 1, "uid": "u", "failures": 2, "runs": [], "outstanding": {"times": times, "lastLoss": loss}});
        let stored = decode_history(&text.to_string(), &"u".into());
        let History { scheduling, log, .. } = stored.get();
        assert_eq!((scheduling.consecutive_failures, log.unreadable_field), (2, Some(UnreadableField::Outstanding)));
        let set = log.outstanding.as_ref().unwrap();
        assert!(set.listed().is_empty() && set.may_contain(minute(0)), "{times}");
    }
}

#[test]
fn unreadable_owed_times_leave_the_rest_readable() {
    let huge = "PP///////////wD///////////8AAQ";
    for owed in [json!(7), json!({"started": "?"}), json!({"started": "PAEB"}), json!({"passed": huge})] {
        let text = json!({"v": 1, "uid": "u", "failures": 2, "runs": [], "owed": owed});
        let stored = decode_history(&text.to_string(), &"u".into());
        let History { scheduling, log, .. } = stored.get();
        let read = (scheduling.consecutive_failures, &log.owed, log.unreadable_field);
        assert_eq!(read, (2, &None, Some(UnreadableField::Owed)), "{owed}");
    }
}

/// 1,000 times at random seconds of this many days.
fn scattered(days: i64) -> Outstanding {
    let mut rng = StdRng::seed_from_u64(1);
    let mut set = Outstanding::default();
    let second = |index: i64| index * days * 86 + rng.random_range(0..days * 86);
    set.add((0..1000).map(second).map(|second| minute(0) + TimeDelta::seconds(second)), loss());
    set
}

#[test]
fn any_1000_times_stay_listed_in_less_than_8_kib() {
    let mut rng = StdRng::seed_from_u64(1);
    let failures = set_of((0..1000).filter(|_| rng.random_bool(0.28)));
    for set in [failures, scattered(1), scattered(50 * 365)] {
        assert!(set.remainder().is_none() && set.listed().series().len() > 100);
        assert_eq!(round_trip(&set), set);
        assert!(encoded(&set).len() < 8 * 1024, "{}", encoded(&set).len());
    }
}

/// That release knows only `times`, with at most 100 series, and `remainder`.
#[test]
fn release_0_10_0_reads_the_overflow_as_a_remainder() {
    for set in [scattered(1), scattered(50 * 365), set_of((0..1000).filter(|minute| minute % 7 < 3))] {
        let mut record: serde_json::Value = encoded(&set).parse().unwrap();
        assert!(record["outstanding"]["times"].as_array().map_or(0, Vec::len) <= 100);
        record["outstanding"].as_object_mut().unwrap().remove("overflow").unwrap();
        let old = decode_history(&record.to_string(), &"u".into()).get().log.outstanding.clone().unwrap();
        assert_eq!(old.count(), set.count());
        assert!(set.times().all(|at| old.may_contain(at)));
    }
}

#[test]
fn a_history_that_would_be_too_long_to_read_lists_fewer_times() {
    let mut history = History::default();
    history.log.outstanding = Some(scattered(50 * 365));
    let size = |history: &History| encode_history(history, &"u".into()).len() + 12 * 1024;
    history.fit(size);
    let set = history.log.outstanding.as_ref().unwrap();
    assert!(size(&history) <= History::MAX_BYTES && !set.listed().is_empty() && set.count() == 1000);
}

#[test]
fn past_times_are_forgotten_before_an_outstanding_time_is_unlisted() {
    let mut history = History::default();
    history.log.outstanding = Some(scattered(50 * 365));
    let succeeded = Vec::from_iter((1..=200).map(|index| minute(0) - TimeDelta::days(index * index)).rev());
    history.edit_past(|past| succeeded.iter().for_each(|at| past.on_succeeded(*at)));
    let padding = History::MAX_BYTES + 1 - encode_history(&history, &"u".into()).len();
    history.fit(|history| encode_history(history, &"u".into()).len() + padding);

    let stored = decode_history(&encode_history(&history, &"u".into()), &"u".into()).get().clone();
    assert_eq!(stored.log.outstanding, Some(scattered(50 * 365)));
    let kept = Vec::from_iter(stored.past().succeeded.times());
    assert!((1..200).contains(&kept.len()) && succeeded.ends_with(&kept), "{kept:?}");
}

#[test]
fn a_message_names_the_oldest_times_and_counts_the_others() {
    assert_eq!(set_of([0]).describe(timestamp), "1 scheduled time is outstanding: 2026-03-01T00:00:00Z");
    let mut many = set_of(0..7);
    assert!(many.describe(timestamp).ends_with("T00:04:00Z, 2 more up to 2026-03-01T00:06:00Z"), "{many:?}");
    many.add_unlisted(Remainder { first: minute(-60), last: minute(-30), count: 4 }, loss());
    let unlisted = "about 4 between 2026-02-28T23:00:00Z and 2026-02-28T23:30:00Z that are not listed";
    assert!(
        many.describe(timestamp).starts_with("11 scheduled")
            && many.describe(timestamp).ends_with(&format!(", and {unlisted}"))
    );
    many.dismiss(&(minute(-45)..=minute(9)));
    assert_eq!(many.describe(timestamp), format!("4 scheduled times are outstanding: {unlisted}"));
}

#[test]
fn a_merge_takes_the_times_of_the_outcomes_that_only_the_local_copy_has() {
    let entry = |index, result| FinishedRun::new(minute(index), result, Some(minute(index)), Some(minute(index + 1)));
    let mut stored = History::default();
    stored.add_finished(entry(1, JobResult::Failed));
    let mut local = stored.clone();
    local.add_finished(entry(2, JobResult::Succeeded));
    local.add_skipped(SkippedRuns::one(minute(3), Reason::Deadline.into()), None);
    // Another leader has dismissed minute 1, and a backfill of minute 0 has failed there.
    (stored.log.outstanding, local.log.outstanding) = (Some(set_of([0, 2])), Some(set_of([1, 3])));

    stored.merge(&local);
    assert_eq!(stored.log.outstanding, Some(set_of([0, 3])));
}
