//! A random combination of scheduling policies, and a brute-force oracle for it. The oracle tests each minute against
//! plain predicates, with its own time zone library, and shares no code with the controller.

use chrono::{DateTime, Datelike, NaiveDateTime, TimeDelta, TimeZone, Timelike, Utc, Weekday};
use chrono_tz::Tz;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Map, Value, json};

pub(crate) type Time = DateTime<Utc>;
type Pattern = (&'static str, fn(NaiveDateTime) -> bool);

const MINUTE: TimeDelta = TimeDelta::minutes(1);
/// Each is due at least once a day.
const STANDARD: [Pattern; 4] = [
    ("30 1,2 * * *", |t| t.minute() == 30 && (1..=2).contains(&t.hour())),
    ("15 * * * *", |t| t.minute() == 15),
    ("*/20 0-3 * * *", |t| t.minute() % 20 == 0 && t.hour() <= 3),
    ("0,1,45 */4 * * *", |t| [0, 1, 45].contains(&t.minute()) && t.hour() % 4 == 0),
];
const EXTENDED: [Pattern; 5] = [
    ("5 */5 L * *", |t| t.minute() == 5 && t.hour() % 5 == 0 && (t + TimeDelta::days(1)).day() == 1),
    ("10 2,9 * * 0#2", |t| {
        t.minute() == 10 && [2, 9].contains(&t.hour()) && t.weekday() == Weekday::Sun && t.day0() / 7 == 1
    }),
    ("50 2 * * 0L", |t| {
        (t.hour(), t.minute(), t.weekday()) == (2, 50, Weekday::Sun) && (t + TimeDelta::days(7)).month() != t.month()
    }),
    ("25 */3 8W * *", |t| {
        let weekday = t.weekday().number_from_monday();
        t.minute() == 25 && t.hour() % 3 == 0 && matches!((t.day(), weekday), (8, 1..=5) | (7, 5) | (9, 1))
    }),
    ("35 */6 * * * 2026", |t| t.minute() == 35 && t.hour() % 6 == 0 && t.year() == 2026),
];
const EXCLUSIONS: [Pattern; 4] = [
    ("Mon,Thu", |t| matches!(t.weekday(), Weekday::Mon | Weekday::Thu)),
    ("01:20..02:40", |t| (80..160).contains(&(t.hour() * 60 + t.minute()))),
    ("Sat 20:00..03:00", |t| {
        t.weekday() == Weekday::Sat && t.hour() >= 20 || t.weekday() == Weekday::Sun && t.hour() < 3
    }),
    ("10-31; 2027-01-01", |t| (t.month(), t.day()) == (10, 31) || (t.year(), t.ordinal()) == (2027, 1)),
];

#[derive(Clone, Debug)]
pub(crate) struct PolicyCase {
    zone: Tz,
    /// The first is also `spec.schedule`.
    schedules: Vec<Pattern>,
    dst_once: bool,
    jitter_s: Option<i64>,
    pub(crate) missed_runs: &'static str,
    pub(crate) limit: usize,
    exclude: Option<Pattern>,
    calendar: Option<Pattern>,
    /// `pause-until`, `not-before` and `not-after`.
    pub(crate) bounds: [Option<Time>; 3],
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    pub(crate) scheduled: Time,
    pub(crate) start: Time,
    pub(crate) is_allowed: bool,
}

impl PolicyCase {
    pub(crate) fn draw(seed: u64, start: Time, zone: Tz) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut schedules = vec![*STANDARD.choose(rng).unwrap()];
        // The upstream search has its own habits at a clock change of half an hour.
        if zone == Tz::Australia__Lord_Howe || rng.random() {
            schedules.extend(EXTENDED.sample(rng, 3));
        }
        let start = start.with_nanosecond(0).unwrap();
        Self {
            zone,
            schedules,
            dst_once: rng.random(),
            jitter_s: *[None, Some(45), Some(600), Some(7200)].choose(rng).unwrap(),
            missed_runs: ["latest", "skip", "all"].choose(rng).unwrap(),
            limit: *[2, 100].choose(rng).unwrap(),
            exclude: EXCLUSIONS.choose(rng).copied().filter(|_| rng.random()),
            calendar: EXCLUSIONS.choose(rng).copied().filter(|_| rng.random_bool(0.3)),
            bounds: [0..600, 0..600, 900..2400]
                .map(|minutes| rng.random_bool(0.25).then(|| start + MINUTE * rng.random_range(minutes))),
        }
    }

    /// The same schedule and calendar with the other policies of `other`.
    #[allow(dead_code, reason = "only the simulation edits policies")]
    pub(crate) fn edited(&self, other: &Self, keeps_exclusions: bool) -> Self {
        let Self { jitter_s, exclude, bounds, .. } = *other;
        // So that some CronJobs catch up in all their versions.
        let Self { missed_runs, limit, .. } = *if self.limit > 2 { self } else { other };
        let exclude = if keeps_exclusions { self.exclude } else { exclude };
        Self { jitter_s, missed_runs, limit, exclude, bounds, ..self.clone() }
    }

    /// Sets schedule and annotations of a manifest, and returns its calendar ConfigMap.
    pub(crate) fn apply(&self, cronjob: &mut Value) -> Value {
        (cronjob["spec"]["schedule"], cronjob["spec"]["timeZone"]) =
            (self.schedules[0].0.into(), self.zone.name().into());
        let metadata = &mut cronjob["metadata"];
        for (key, value) in self.annotations(&metadata["name"]).into_iter().filter(|(_, value)| !value.is_null()) {
            metadata["annotations"][key] = value;
        }
        json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"days": self.calendar.map_or("", |(text, _)| text)},
            "metadata": {"name": metadata["name"], "namespace": metadata["namespace"],
                "labels": {"cronjob-controller.dev/calendar": "true"}}})
    }

    /// As in a merge patch: those that are not set are null.
    pub(crate) fn annotations(&self, name: &Value) -> Map<String, Value> {
        let expressions: Vec<_> = self.schedules.iter().map(|(text, _)| *text).collect();
        let [pause, not_before, not_after] = self.bounds.map(|at| at.map(|at| at.to_rfc3339()));
        let values = json!({
            "schedules": (expressions.len() > 1).then(|| expressions.join("\n")),
            "dst": self.dst_once.then_some("once"),
            "jitter": self.jitter_s.map(|seconds| format!("{seconds}s")),
            "missed-runs": self.missed_runs,
            "missed-runs-limit": (self.missed_runs == "all").then(|| self.limit.to_string()),
            "exclude": self.exclude.map(|(text, _)| text),
            "calendar": self.calendar.map(|_| name),
            "pause-until": pause, "not-before": not_before, "not-after": not_after,
        });
        let values = values.as_object().unwrap().iter();
        values.map(|(key, value)| (format!("cronjob-controller.dev/{key}"), value.clone())).collect()
    }

    /// The scheduled times of the CronJob `namespace/name` after `from`, up to `to`.
    pub(crate) fn slots(&self, key: &str, from: Time, to: Time) -> Vec<Slot> {
        let minutes = from.timestamp() / 60 + 1..to.timestamp() / 60 + 26 * 60;
        let minutes = minutes.map(|minute| Time::from_timestamp(minute * 60, 0).unwrap());
        let times: Vec<Time> = minutes.filter(|at| self.is_scheduled(*at)).collect();
        let hash = key.bytes().fold(2_166_136_261_i64, |hash, byte| (hash ^ i64::from(byte)) * 16_777_619 % (1 << 32));
        let slot = |pair: &[Time]| {
            let (scheduled, [pause, not_before, not_after]) = (pair[0], self.bounds);
            let range_s = self.jitter_s.map(|jitter_s| jitter_s.min((pair[1] - scheduled).num_seconds() - 10));
            let is_within = Some(scheduled) >= pause.max(not_before) && not_after.is_none_or(|end| scheduled <= end);
            let start = scheduled + TimeDelta::milliseconds(range_s.map_or(0, |range_s| hash % (range_s * 1000)));
            Slot { scheduled, start, is_allowed: is_within && !self.is_excluded(scheduled) }
        };
        times.windows(2).map(slot).filter(|slot| slot.scheduled <= to).collect()
    }

    pub(crate) fn is_excluded(&self, at: Time) -> bool {
        self.exclude.iter().chain(&self.calendar).any(|(_, matches)| matches(self.local(at)))
    }

    fn is_scheduled(&self, at: Time) -> bool {
        let matches = |local| self.schedules.iter().any(|(_, matches)| matches(local));
        let local = self.local(at);
        if !self.dst_once {
            return matches(local);
        }
        // All readings since the previous minute, which includes those that a clock change has left out.
        let passed = (local - self.local(at - MINUTE)).num_minutes();
        (0..passed).any(|back| matches(local - TimeDelta::minutes(back)))
            && self.zone.from_local_datetime(&local).earliest().is_some_and(|first| first == at)
    }

    fn local(&self, at: Time) -> NaiveDateTime {
        at.with_timezone(&self.zone).naive_local()
    }
}
