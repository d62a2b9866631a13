//! The UTC offsets of one time zone, as a table of periods with a constant offset. It is built once from TZif data (RFC
//! 9636).
//!
//! `at` is always a time in Unix seconds. `wall` is a local time, counted in seconds as if it were UTC, and a *day
//! number* counts days since 1970. A date has an *irregular midnight* if a clock change skips its 00:00, so that
//! converting that local time to UTC and back gives another time.
//!
//! # Invariants
//!
//! - The periods are sorted and cover all of time without gaps. Adjacent periods have different offsets.
//! - The zone's last daylight saving rule applies until [`END_S`]. After that, the offset stays the same.

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

use crate::schedule::civil::{DAY_S, HOUR_S, date_of};

/// 2500-01-01. The Gregorian calendar repeats every 400 years, so the table covers a whole cycle of the current rules.
const END_S: i64 = 16_725_225_600;

/// Each bucket of the index spans 2^24 s, about half a year.
const BUCKET_BITS: u32 = 24;

/// A period in which the UTC offset of a zone is constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::schedule) struct OffsetPeriod {
    /// The first second, in Unix time. It is `i64::MIN` for the first period.
    pub(in crate::schedule) start: i64,
    /// The first second after the period, in Unix time. It is `i64::MAX` for the last period.
    pub(in crate::schedule) end: i64,
    /// Seconds east of UTC.
    pub(in crate::schedule) offset: i64,
}

impl OffsetPeriod {
    const fn always(offset: i64) -> Self {
        Self { start: i64::MIN, end: i64::MAX, offset }
    }

    pub(in crate::schedule) fn contains(&self, at: i64) -> bool {
        self.start <= at && at < self.end
    }
}

/// A clock change that causes an irregular midnight, or is not by whole hours. It can affect the result of upstream's
/// search long after the change; `Sequence::safe_before` in `schedule::missed` explains how.
#[derive(Clone, Copy, Debug)]
pub(in crate::schedule) struct IrregularChange {
    /// The time of the change, in Unix seconds.
    pub(in crate::schedule) at: i64,
    /// Whether the first of a month lies within two days of it.
    pub(in crate::schedule) at_month_start: bool,
}

/// The offsets of one zone, with indexes for fast look-up.
#[derive(Debug)]
pub(in crate::schedule) struct Table {
    name: &'static str,
    /// The period before the first clock change, or the only period.
    first: OffsetPeriod,
    /// The period that each clock change begins, oldest first.
    rest: Vec<OffsetPeriod>,
    /// The day numbers of the dates with an irregular midnight, sorted.
    irregular: Vec<i64>,
    /// Oldest first. A zone has at most a few hundred.
    irregular_changes: Vec<IrregularChange>,
    /// An index into `rest`. Time is divided into buckets from the first change on, and each element is the number of
    /// changes up to the start of its bucket.
    buckets: Vec<u16>,
}

impl Table {
    pub(super) fn has_offsets_of(&self, other: &Self) -> bool {
        self.first == other.first && self.rest == other.rest
    }

    pub(super) const fn utc() -> Self {
        Self::single("UTC", 0)
    }

    pub(super) const fn fixed(name: &'static str, offset_s: i32) -> Self {
        // `i64::from` cannot be called in a `const fn`.
        Self::single(name, offset_s as i64)
    }

    const fn single(name: &'static str, offset: i64) -> Self {
        let first = OffsetPeriod::always(offset);
        Self {
            name,
            first,
            rest: Vec::new(),
            buckets: Vec::new(),
            irregular: Vec::new(),
            irregular_changes: Vec::new(),
        }
    }

    /// Reads a zone's changes; `None` if `tzif` is not valid.
    pub(super) fn read(name: &'static str, tzif: &[u8]) -> Option<Self> {
        let zone = TimeZone::tzif(name, tzif).ok()?;
        let mut first = OffsetPeriod::always(seconds(zone.to_offset(Timestamp::MIN)));
        let mut rest: Vec<OffsetPeriod> = Vec::new();
        for change in zone.following(Timestamp::MIN) {
            let (at, offset) = (change.timestamp().as_second(), seconds(change.offset()));
            if at >= END_S {
                break;
            }
            let last = rest.last_mut().unwrap_or(&mut first);
            // Some transitions only change the abbreviation of the zone.
            if offset != last.offset {
                last.end = at;
                rest.push(OffsetPeriod { start: at, end: i64::MAX, offset });
            }
        }
        let buckets = index(&rest);
        let mut table = Self { name, first, rest, buckets, irregular: Vec::new(), irregular_changes: Vec::new() };
        table.find_irregularities();
        Some(table)
    }

    /// Fills in `irregular` and `irregular_changes`.
    fn find_irregularities(&mut self) {
        let (mut irregular, mut irregular_changes) = (Vec::new(), Vec::new());
        let mut before = self.first;
        for change in &self.rest {
            let day = change.start.div_euclid(DAY_S);
            let midnights = (day - 2..=day + 2).filter(|day| self.is_irregular(*day));
            let known = irregular.len();
            irregular.extend(midnights);
            if irregular.len() > known || (change.offset - before.offset) % HOUR_S != 0 {
                let at_month_start = (day - 2..=day + 2).any(|day| date_of(day).day == 1);
                irregular_changes.push(IrregularChange { at: change.start, at_month_start });
            }
            before = *change;
        }
        irregular.dedup();
        (self.irregular, self.irregular_changes) = (irregular, irregular_changes);
    }

    fn is_irregular(&self, day: i64) -> bool {
        let wall = day * DAY_S;
        let at = self.resolve(wall);
        at + self.period_at(at).offset != wall
    }

    /// Whether a date of `first..=last` (day numbers) has an irregular midnight.
    #[inline]
    pub(in crate::schedule) fn has_irregular(&self, first: i64, last: i64) -> bool {
        !self.irregular.is_empty() && {
            let index = self.irregular.partition_point(|day| *day < first);
            self.irregular.get(index).is_some_and(|day| *day <= last)
        }
    }

    /// The last irregular change before `at`.
    pub(in crate::schedule) fn irregular_change_before(&self, at: i64) -> Option<IrregularChange> {
        self.irregular_changes.iter().rfind(|change| change.at < at).copied()
    }

    /// The last irregular change before `at` that is within two days of the first of a month.
    pub(in crate::schedule) fn month_start_change_before(&self, at: i64) -> Option<IrregularChange> {
        self.irregular_changes.iter().rfind(|change| change.at < at && change.at_month_start).copied()
    }

    pub(super) fn name(&self) -> &'static str {
        self.name
    }

    /// All clock changes, oldest first, each as the period that it begins.
    #[cfg(test)]
    pub(in crate::schedule) fn changes(&self) -> &[OffsetPeriod] {
        &self.rest
    }

    /// The period that contains `at`.
    #[inline]
    pub(in crate::schedule) fn period_at(&self, at: i64) -> &OffsetPeriod {
        let mut count = self.changes_at_bucket(at);
        while let Some(period) = self.rest.get(count) {
            if at < period.start {
                break;
            }
            count += 1;
        }
        match count.checked_sub(1) {
            Some(index) => self.rest.get(index).unwrap_or(&self.first),
            None => &self.first,
        }
    }

    /// The number of clock changes up to the start of the bucket that contains `at`.
    fn changes_at_bucket(&self, at: i64) -> usize {
        let Some(change) = self.rest.first() else { return 0 };
        if at < change.start {
            return 0;
        }
        let bucket = usize::try_from(at.abs_diff(change.start) >> BUCKET_BITS).unwrap_or(usize::MAX);
        self.buckets.get(bucket).map_or(self.rest.len(), |count| usize::from(*count))
    }

    /// Converts the local time `wall` to Unix time as Go's `time.Date` does, and also returns the period of the result.
    ///
    /// In a zone behind UTC, a skipped local time resolves to a time before the gap, and a repeated one to its first
    /// occurrence. In a zone ahead of UTC, they resolve to a time after the gap and to the second occurrence.
    #[inline]
    pub(in crate::schedule) fn resolve_with_period(&self, wall: i64) -> (i64, &OffsetPeriod) {
        let guess = self.period_at(wall);
        let at = wall - guess.offset;
        if guess.contains(at) {
            return (at, guess);
        }
        let at = wall - self.period_at(at).offset;
        (at, self.period_at(at))
    }

    /// Like [`Self::resolve_with_period`], without the period.
    pub(in crate::schedule) fn resolve(&self, wall: i64) -> i64 {
        self.resolve_with_period(wall).0
    }
}

/// For each bucket from the first change to the last: how many changes lie at or before its start.
fn index(rest: &[OffsetPeriod]) -> Vec<u16> {
    let (Some(first), Some(last)) = (rest.first(), rest.last()) else { return Vec::new() };
    let count = (last.start - first.start) >> BUCKET_BITS;
    (0..=count)
        .map(|bucket| {
            let start = first.start + (bucket << BUCKET_BITS);
            u16::try_from(rest.partition_point(|period| period.start <= start)).unwrap_or(u16::MAX)
        })
        .collect()
}

fn seconds(offset: Offset) -> i64 {
    i64::from(offset.seconds())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::civil::day_number;
    use crate::schedule::zone::Zone;
    use chrono::{DateTime, Offset as _, TimeZone as _};
    use chrono_tz::TZ_VARIANTS;

    fn table(name: &str) -> &'static Table {
        Zone::load(name, Zone::UTC).unwrap().table()
    }

    /// The zones whose offsets after 1970 differ from those of chrono-tz, which has the data of 2025.
    const CHANGED: [&str; 22] = [
        "Africa/Casablanca",
        "Africa/El_Aaiun",
        "America/Bogota",
        "America/Edmonton",
        "America/Ensenada",
        "America/Havana",
        "America/Inuvik",
        "America/Rainy_River",
        "America/Santa_Isabel",
        "America/Tijuana",
        "America/Vancouver",
        "America/Winnipeg",
        "America/Yellowknife",
        "Asia/Tehran",
        "Canada/Central",
        "Canada/Mountain",
        "Canada/Pacific",
        "Cuba",
        "Europe/Chisinau",
        "Europe/Tiraspol",
        "Iran",
        "Mexico/BajaNorte",
    ];

    /// chrono-tz is an independent check, because it compiles the IANA source files itself.
    #[test]
    #[ignore = "slow"]
    fn offsets_from_1970_to_2099_are_those_of_chrono_tz() {
        let differ = |tz: &chrono_tz::Tz| {
            let table = table(tz.name());
            let mut times = (0..day_number(2099, 12, 31) * DAY_S).step_by(6 * 3_600);
            times.any(|at| {
                let theirs = tz.offset_from_utc_datetime(&DateTime::from_timestamp(at, 0).unwrap().naive_utc());
                table.period_at(at).offset != i64::from(theirs.fix().local_minus_utc())
            })
        };
        let changed: Vec<_> = TZ_VARIANTS.iter().filter(|tz| differ(tz)).map(|tz| tz.name()).collect();
        assert_eq!(changed, CHANGED);
    }

    #[test]
    fn each_period_lasts_longer_than_any_offset() {
        for zone in Zone::names() {
            for period in &table(zone).rest {
                assert!(period.end.saturating_sub(period.start) > 6 * DAY_S, "{zone} {period:?}");
            }
        }
    }

    #[test]
    fn the_last_rule_goes_on_for_a_cycle_of_the_calendar() {
        let changes_in = |name, year| {
            let start = |year| day_number(year, 1, 1) * DAY_S;
            table(name).rest.iter().filter(|change| (start(year)..start(year + 1)).contains(&change.start)).count()
        };
        for year in [2038, 2099, 2100, 2499] {
            assert_eq!((changes_in("America/New_York", year), changes_in("Asia/Tokyo", year)), (2, 0), "{year}");
        }
        assert_eq!(changes_in("America/New_York", 2500), 0);
    }

    #[test]
    fn the_zone_data_has_the_rule_changes_of_2026() {
        let offset_h = |name, at: &str| {
            table(name).period_at(at.parse::<DateTime<chrono::Utc>>().unwrap().timestamp()).offset / HOUR_S
        };
        // These zones keep one offset from 2026 on.
        assert_eq!(offset_h("America/Vancouver", "2026-12-23T12:00:00Z"), -7);
        assert_eq!(offset_h("America/Edmonton", "2026-12-23T12:00:00Z"), -6);
        assert_eq!(offset_h("Africa/Casablanca", "2026-12-23T12:00:00Z"), 0);
    }

    #[test]
    fn each_clock_change_begins_a_period() {
        let table = table("America/New_York");
        assert!(table.rest.len() > 300);
        for period in &table.rest {
            assert_eq!(table.period_at(period.start).start, period.start);
            assert_eq!(table.period_at(period.start - 1).end, period.start);
        }
        assert_eq!(table.period_at(i64::MIN).start, i64::MIN);
        assert_eq!(table.period_at(i64::MAX - 1).end, i64::MAX);
    }

    #[test]
    fn skipped_and_repeated_local_times_resolve_as_in_go() {
        let wall = |text: &str| text.parse::<DateTime<chrono::Utc>>().unwrap().timestamp();
        let new_york = table("America/New_York");
        assert_eq!(new_york.resolve(wall("2026-03-08T02:30:00Z")), wall("2026-03-08T06:30:00Z"), "gap: an hour before");
        assert_eq!(new_york.resolve(wall("2026-11-01T01:30:00Z")), wall("2026-11-01T05:30:00Z"), "repeat: the first");
        let berlin = table("Europe/Berlin");
        assert_eq!(berlin.resolve(wall("2026-03-29T02:30:00Z")), wall("2026-03-29T01:30:00Z"), "gap: an hour after");
        assert_eq!(berlin.resolve(wall("2026-10-25T02:30:00Z")), wall("2026-10-25T01:30:00Z"), "repeat: the second");
        let apia = table("Pacific/Apia");
        assert_eq!(
            apia.resolve(wall("2011-12-30T05:00:00Z")),
            wall("2011-12-29T15:00:00Z"),
            "a missing day: the day before"
        );
    }
}
