//! Tests of the outstanding times, through their stored form.

use std::collections::BTreeSet;

use chrono::TimeDelta;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use crate::api::history::{decode_history, encode_history};
use crate::model::{
    FinishedRun, History, JobResult, Loss, MAX_OUTSTANDING, Outstanding, Reason, Remainder, SkippedRuns, StoredHistory,
    WallTime, timestamp,
};

fn minute(index: i64) -> WallTime {
    "2026-03-01T00:00:00Z".parse::<WallTime>().unwrap() + TimeDelta::minutes(index)
}

fn loss() -> Loss {
    Loss::missed(minute(0), minute(1))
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
            assert!(times.len() == MAX_OUTSTANDING || set.series().len() == 100, "{context}");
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
            full_of_series += usize::from(set.series().len() == 100);
            full_of_times += usize::from(expected.listed.len() == MAX_OUTSTANDING);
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
    for (text, count) in [(with_times, 15), (empty, 0), (dismissed, 0)] {
        let history = decode_history(text, &"u".into());
        assert_eq!(history.get().log.outstanding.as_ref().map(Outstanding::count), Some(count));
        assert_eq!(encode_history(history.get(), &"u".into()), text);
    }
}

#[test]
fn a_set_that_is_inconsistent_or_too_large_makes_the_history_corrupt() {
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
        let text = json!({"v": 1, "uid": "u", "runs": [], "outstanding": {"times": times, "lastLoss": loss}});
        let StoredHistory::Corrupt(why) = decode_history(&text.to_string(), &"u".into()) else { panic!("{times}") };
        assert!(why.contains("the field outstanding"), "{why}");
    }
}

/// The history may have 16 KiB, and its other parts need less than 10.
#[test]
fn the_largest_set_takes_less_than_6_kib() {
    let set = set_of((0..200).flat_map(|day| (0..100).map(move |index| day * 1440 + index)));
    assert_eq!((set.series().len(), set.count()), (100, 20_000));
    assert!(encoded(&set).len() < 6 * 1024, "{}", encoded(&set).len());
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
