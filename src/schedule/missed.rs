//! Finds the scheduled times that have passed since the last run of a CronJob. Begin with [`missed_since`].
//!
//! The upstream controllers estimate the newest of them by assuming that all intervals are as long as the first. This
//! module finds the true newest one (rule `exact-newest` in `docs/parity.md`), and uses upstream's estimate only for
//! the warning about too many missed times.
//!
//! # Invariants
//!
//! - The *sequence* of a schedule is what results from applying [`next_start`] repeatedly, beginning at `start`. It
//!   always advances.
//! - The cost is bounded, however long ago `start` is. At most [`COUNTED`] times are visited from the start, and then
//!   the sequence is resumed close to `now`.

use chrono::{DateTime, Utc};
use thiserror::Error;

use super::civil::{DAY_S, HOUR_S, MINUTE_S, date_of, day_number};
use super::zone::{IrregularChange, Table};
use super::{Schedule, Timing, Zone};

/// Missed scheduled times are counted exactly up to this number.
pub(crate) const COUNTED: u32 = 100;

/// The upstream controllers emit a warning if they estimate more missed times than this.
const MANY: i64 = 100;
/// The largest whole number of seconds in Go's `Duration`, which has 63 bits of nanoseconds. In the upstream
/// controllers, the difference of two times saturates at this value, and converting more seconds to a `Duration`
/// overflows.
pub(crate) const GO_DURATION_MAX_S: i64 = 9_223_372_036;
/// How many times [`next_start`] retries, each time a minute later. [`Schedule::next`] has not been seen to be stuck
/// for as long as an hour, and no clock change is by more than a day.
const STUCK_MINUTES: i64 = 26 * 60;

/// The scheduled times that have passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Missed {
    /// The newest scheduled time at or before now.
    pub newest: Option<DateTime<Utc>>,
    /// How the upstream controllers would classify them, by their estimate.
    pub kind: MissedKind,
    /// How many scheduled times have passed, including the newest.
    pub count: MissedCount,
}

/// How the upstream controllers classify the number of missed times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissedKind {
    /// At most one scheduled time has passed.
    None,
    /// Several have passed, but at most 100 by upstream's estimate.
    Few,
    /// More than 100 have passed by upstream's estimate, which assumes that all intervals are as long as the first.
    Many,
}

/// How many scheduled times have passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissedCount {
    /// This many, which is at most [`COUNTED`].
    Exactly(u32),
    /// More than [`COUNTED`].
    More,
}

/// The schedule has no further scheduled time, or only one. The message is that of the upstream controllers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("time difference between two schedules is less than 1 second")]
pub struct NeverTwice;

/// The next scheduled time after `base`, or `None` if there is none within five years. `local` is the zone for a
/// schedule without one.
///
/// Unlike that of [`Schedule::next`], the result is always after `base`. Where upstream's search does not advance, it
/// is repeated from a minute later until it does (rule `stuck-walk` in `docs/parity.md`).
pub fn next_start(schedule: &Schedule, local: Zone, base: DateTime<Utc>) -> Option<DateTime<Utc>> {
    DateTime::from_timestamp(next_s(schedule, local, base.timestamp())?, 0)
}

/// The scheduled times after `start`, which is the last run or the creation of the CronJob, up to and including `now`.
///
/// # Errors
///
/// Returns [`NeverTwice`] where the upstream controllers do: there is no next scheduled time, or the first one has
/// passed and there is no second.
pub fn missed_since(
    schedule: &Schedule,
    local: Zone,
    start: DateTime<Utc>,
    now: DateTime<Utc>,
) -> Result<Missed, NeverTwice> {
    let sequence = Sequence { schedule, local };
    let now_s = now.timestamp();
    let first = sequence.next(start.timestamp()).ok_or(NeverTwice)?;
    if now_s < first {
        return Ok(Missed { newest: None, kind: MissedKind::None, count: MissedCount::Exactly(0) });
    }
    let second = sequence.next(first).ok_or(NeverTwice)?;
    let (newest, count) = match schedule.timing() {
        Timing::Every { delay_s } => newest_of_every(first, delay_s, now_s),
        Timing::Fields(_) => sequence.newest(first, now_s),
    };
    let kind = if now_s < second { MissedKind::None } else { estimate(first, second, now) };
    Ok(Missed { newest: DateTime::from_timestamp(newest, 0), kind, count })
}

/// Upstream's classification when at least the scheduled times `first` and `second` have passed.
fn estimate(first: i64, second: i64, now: DateTime<Utc>) -> MissedKind {
    let gap = second.saturating_sub(first).clamp(1, GO_DURATION_MAX_S);
    let elapsed = now.timestamp().saturating_sub(first).min(GO_DURATION_MAX_S);
    if elapsed / gap + 1 > MANY { MissedKind::Many } else { MissedKind::Few }
}

/// The newest time up to `now` of an `@every` whose first time is `first`, and the number of its times.
fn newest_of_every(first: i64, delay_s: i64, now: i64) -> (i64, MissedCount) {
    let further = now.saturating_sub(first) / delay_s.max(1);
    (first + further * delay_s, MissedCount::of(further.saturating_add(1)))
}

impl MissedCount {
    fn of(count: i64) -> Self {
        match u32::try_from(count) {
            Ok(count) if count <= COUNTED => Self::Exactly(count),
            _ => Self::More,
        }
    }
}

/// Like [`next_start`], with times in Unix seconds.
fn next_s(schedule: &Schedule, local: Zone, base: i64) -> Option<i64> {
    (0..STUCK_MINUTES)
        .map(|minutes| schedule.next_s(base.checked_add(minutes * MINUTE_S)?, local))
        .find(|next| next.is_none_or(|next| next > base))
        .flatten()
}

/// The sequence of the scheduled times of a schedule, in Unix seconds. Each time in it is called a member.
struct Sequence<'a> {
    schedule: &'a Schedule,
    local: Zone,
}

impl Sequence<'_> {
    fn next(&self, base: i64) -> Option<i64> {
        next_s(self.schedule, self.local, base)
    }

    /// The last member up to `now`, and the number of members from `first` up to it.
    fn newest(&self, first: i64, now: i64) -> (i64, MissedCount) {
        let mut newest = first;
        for count in 1..=COUNTED {
            match self.next(newest) {
                Some(next) if next <= now => newest = next,
                _ => return (newest, MissedCount::Exactly(count)),
            }
        }
        (self.resume_near(newest, now), MissedCount::More)
    }

    /// The last member up to `now`, without visiting all members since the known member `floor`.
    ///
    /// It resumes the sequence at a [safe](Self::safe_before) time shortly before `now`, and goes further back until it
    /// finds a member. If the sequence ends at a day that the zone skipped (Apia, 2011), this finds the times after
    /// that day.
    fn resume_near(&self, floor: i64, now: i64) -> i64 {
        for back in [2 * HOUR_S, 2 * DAY_S, 40 * DAY_S, 400 * DAY_S, 3_300 * DAY_S] {
            let from = self.safe_before(now.saturating_sub(back), floor);
            if let Some(next) = self.next(from).filter(|next| *next <= now) {
                return self.last_up_to(next, now);
            }
            if from == floor {
                return floor;
            }
        }
        self.last_up_to(floor, now)
    }

    fn last_up_to(&self, member: i64, now: i64) -> i64 {
        let mut newest = member;
        while let Some(next) = self.next(newest).filter(|next| *next <= now) {
            newest = next;
        }
        newest
    }

    /// A time at or before `at` from which upstream's search finds the same members as the sequence from `floor` does.
    /// Returns `floor` if there is no such time after it.
    ///
    /// The result of upstream's search depends on where it started in only three cases:
    /// - Within a day of any clock change. So the returned time is at least two days from every change.
    /// - After an [`IrregularChange`], the search can be left with a wrong time of day, which it keeps until it reaches
    ///   a matching day.
    /// - After such a change around the first of a month, it can also be left with a wrong day of the month. Advancing
    ///   by months, it then enters the next matching month late, or skips a short one (30 January plus a month is 2
    ///   March). It is correct again in the month after that.
    ///
    /// So there must be enough matching days or months between an irregular change and the returned time. Otherwise
    /// that time is moved to before the change.
    fn safe_before(&self, at: i64, floor: i64) -> i64 {
        let zone = self.schedule.zone_or(self.local).table();
        let mut at = away_from_changes(zone, at);
        while at > floor {
            let unsettled_day = zone.irregular_change_before(at).filter(|change| !self.days_settle(*change, zone, at));
            let unsettled = unsettled_day
                .or_else(|| zone.month_start_change_before(at).filter(|change| !self.months_settle(*change, zone, at)));
            match unsettled {
                Some(change) => at = away_from_changes(zone, change.at),
                None => return at,
            }
        }
        floor
    }

    /// Whether at least two days match between `change` and `at`, after which the search has the right time of day
    /// again.
    fn days_settle(&self, change: IrregularChange, zone: &Table, at: i64) -> bool {
        let one = self.next(clear_of(change, zone)).filter(|one| *one < at);
        let other_day = one.and_then(|one| self.next(one + DAY_S + 2 * HOUR_S));
        other_day.is_some_and(|other| other < at)
    }

    /// Whether days match in at least three months between `change` and `at`, after which the search has the right day
    /// of the month again.
    fn months_settle(&self, change: IrregularChange, zone: &Table, at: i64) -> bool {
        let later_month = |member: i64| self.next(month_after(member, zone)).filter(|next| *next < at);
        let one = self.next(clear_of(change, zone)).filter(|one| *one < at);
        one.and_then(later_month).and_then(later_month).is_some()
    }
}

/// The last time at or before `at` that is at least two days from every clock change.
fn away_from_changes(zone: &Table, at: i64) -> i64 {
    let mut at = at;
    loop {
        let period = zone.period_at(at);
        if at.saturating_sub(period.start) < 2 * DAY_S {
            at = period.start.saturating_sub(2 * DAY_S);
        } else if period.end.saturating_sub(at) < 2 * DAY_S {
            at = period.end - 2 * DAY_S;
        } else {
            return at;
        }
    }
}

/// A time after the direct effects of `change`, which is normally two days later. For a change around the first of a
/// month it is two days into the next month: the search may have entered a month without checking that it matches, and
/// checks the month again only there.
fn clear_of(change: IrregularChange, zone: &Table) -> i64 {
    let two_days_on = change.at + 2 * DAY_S;
    if change.at_month_start { month_after(two_days_on, zone) } else { two_days_on }
}

/// Two days into the month that follows the month of `at`.
fn month_after(at: i64, zone: &Table) -> i64 {
    let date = date_of((at + zone.period_at(at).offset).div_euclid(DAY_S));
    day_number(date.year, date.month + 1, 3) * DAY_S
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> DateTime<Utc> {
        text.parse().unwrap()
    }

    fn missed_in(zone: &str, text: &str, start: &str, now: &str) -> Result<Missed, NeverTwice> {
        let zone = Zone::load(zone, Zone::UTC).unwrap();
        missed_since(&Schedule::parse(text).unwrap(), zone, at(start), at(now))
    }

    fn missed(text: &str, start: &str, now: &str) -> Missed {
        missed_in("UTC", text, start, now).unwrap()
    }

    #[test]
    fn a_single_pending_time_does_not_count_as_missed() {
        let none = missed("0 * * * *", "2026-01-01T00:00:00Z", "2026-01-01T00:59:59.999Z");
        assert_eq!(none, Missed { newest: None, kind: MissedKind::None, count: MissedCount::Exactly(0) });
        let one = missed("0 * * * *", "2026-01-01T00:00:00Z", "2026-01-01T01:00:00Z");
        let newest = Some(at("2026-01-01T01:00:00Z"));
        assert_eq!(one, Missed { newest, kind: MissedKind::None, count: MissedCount::Exactly(1) });
    }

    #[test]
    fn up_to_100_times_are_counted_and_more_are_many() {
        let hundred = missed("* * * * *", "2026-01-01T00:00:00Z", "2026-01-01T01:40:59Z");
        assert_eq!((hundred.kind, hundred.count), (MissedKind::Few, MissedCount::Exactly(100)));
        let more = missed("* * * * *", "2026-01-01T00:00:00Z", "2026-01-01T01:41:00Z");
        assert_eq!((more.kind, more.count), (MissedKind::Many, MissedCount::More));
        assert_eq!(more.newest, Some(at("2026-01-01T01:41:00Z")));
    }

    #[test]
    fn the_newest_is_found_where_the_upstream_estimate_jumps_past_it() {
        let pair = missed("0,1 0 * * *", "2026-01-01T00:01:00Z", "2026-01-02T00:03:00Z");
        assert_eq!((pair.newest, pair.count), (Some(at("2026-01-02T00:01:00Z")), MissedCount::Exactly(2)));
    }

    #[test]
    fn the_kind_follows_the_upstream_estimate_even_if_few_were_missed() {
        // The schedule has two times a day, a minute apart. The estimate assumes that every interval is a minute.
        let two_days = missed("0,1 0 * * *", "2026-01-01T00:01:00Z", "2026-01-03T12:00:00Z");
        assert_eq!((two_days.kind, two_days.count), (MissedKind::Many, MissedCount::Exactly(4)));
    }

    #[test]
    fn a_schedule_with_fewer_than_two_further_times_is_an_error() {
        for (text, start, now) in [
            ("0 0 30 2 *", "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"),
            (", * * * *", "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"),
            ("0 0 29 2 *", "2095-06-01T00:00:00Z", "2097-01-01T00:00:00Z"),
        ] {
            assert_eq!(missed_in("UTC", text, start, now), Err(NeverTwice), "{text}");
        }
        assert_eq!(NeverTwice.to_string(), "time difference between two schedules is less than 1 second");
        let before_the_last = missed("0 0 29 2 *", "2095-06-01T00:00:00Z", "2096-01-01T00:00:00Z");
        assert_eq!(before_the_last.newest, None, "not due yet: no error");
    }

    #[test]
    fn two_thousand_years_of_minutes_take_no_longer_than_a_hundred() {
        for zone in ["UTC", "America/New_York", "Asia/Beirut", "Australia/Lord_Howe"] {
            let ages = missed_in(zone, "* * * * *", "0001-01-01T00:00:00Z", "2026-05-01T12:34:56Z").unwrap();
            let newest = Some(at("2026-05-01T12:34:00Z"));
            assert_eq!(ages, Missed { newest, kind: MissedKind::Many, count: MissedCount::More }, "{zone}");
        }
    }

    #[test]
    fn a_month_that_upstream_skips_after_a_clock_change_has_no_missed_times() {
        // The zone skipped midnight on 1965-12-01. The search from March 1965 therefore reaches 30 November 23:00
        // instead of 1 December, and advancing by months takes it to "30 February", past all of February 1966. So the
        // hours of that February are not scheduled times, although they match the fields.
        let (start, now) = ("1965-02-24T21:59:59Z", "1966-03-01T03:00:00Z");
        let missed = missed_in("America/Boa_Vista", "0 * * 2 *", start, now).unwrap();
        assert_eq!((missed.newest, missed.count), (Some(at("1965-03-01T02:00:00Z")), MissedCount::More));
    }

    #[test]
    fn every_keeps_its_phase_over_any_distance() {
        let every = missed("@every 7s", "1970-01-01T00:00:00Z", "2026-01-01T00:00:00Z");
        let newest = every.newest.unwrap();
        assert_eq!(newest.timestamp() % 7, 0);
        assert!(at("2026-01-01T00:00:00Z") - newest < chrono::TimeDelta::seconds(7));
        assert_eq!((every.kind, every.count), (MissedKind::Many, MissedCount::More));
    }

    #[test]
    fn next_start_advances_where_the_upstream_search_is_stuck() {
        let chatham = Zone::load("Pacific/Chatham", Zone::UTC).unwrap();
        let schedule = Schedule::parse("50 3 * * *").unwrap();
        let stuck = at("2026-04-04T14:05:00Z");
        assert_eq!(schedule.next(stuck, chatham), Some(stuck), "the upstream search is stuck");
        let onwards = next_start(&schedule, chatham, stuck).unwrap();
        assert!(onwards > stuck && onwards < at("2026-04-06T00:00:00Z"), "{onwards}");
        let missed =
            missed_in("Pacific/Chatham", "5,55 3 * * *", "2026-04-03T00:00:00Z", "2026-04-30T00:00:00Z").unwrap();
        assert_eq!(missed.newest, Some(at("2026-04-29T15:10:00Z")));
    }
}
