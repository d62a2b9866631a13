//! The dates and times of iCalendar.

use chrono::{NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, Timelike};
use windows_timezones::WindowsTimezone;

use crate::plan::{Moment, offset};
use crate::schedule::Zone;

/// The Chatham Islands in summer. Midnight there and in New Zealand is also midnight in thinly settled zones to the
/// east of the date line, and the former are assumed.
const LARGEST_OFFSET: TimeDelta = TimeDelta::minutes(13 * 60 + 45);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stamp {
    Date(NaiveDate),
    /// With the zone of its `TZID`, if it has a known one.
    Local(NaiveDateTime, Option<Zone>),
    Utc(NaiveDateTime),
}

impl Stamp {
    /// `20261225`, `20261225T180000` or `20261225T180000Z`, also with dashes and colons or without seconds.
    pub(super) fn parse(text: &str, zone: Option<Zone>) -> Option<Self> {
        let text = text.trim();
        let (rest, is_utc) = text.strip_suffix(['Z', 'z']).map_or((text, false), |rest| (rest, true));
        let (date, time) = rest.split_once(['T', 't']).unwrap_or((rest, ""));
        let date = match digits(date, '-')? {
            (date, 8) => NaiveDate::from_ymd_opt((date / 10_000).try_into().ok()?, date / 100 % 100, date % 100)?,
            (_, 6 | 7) => NaiveDate::parse_from_str(date, "%Y%m%d").ok()?,
            _ => return None,
        };
        let time = match digits(time, ':')? {
            (_, 0) => return Some(Self::Date(date)),
            (time, 4) => time * 100,
            (time, 6) => time,
            _ => return None,
        };
        let at = match time {
            240_000 => date.succ_opt()?.and_time(NaiveTime::MIN),
            _ => date.and_hms_opt(time / 10_000, time / 100 % 100, time % 100)?,
        };
        Some(if is_utc { Self::Utc(at) } else { Self::Local(at, zone) })
    }

    pub(super) fn as_written(self) -> NaiveDateTime {
        match self {
            Self::Date(date) => date.and_time(NaiveTime::MIN),
            Self::Local(at, _) | Self::Utc(at) => at,
        }
    }

    /// What the clocks in `zone` show. As written, if either zone is unknown.
    pub(super) fn in_zone(self, zone: Option<Zone>) -> NaiveDateTime {
        let (at, zone) = match (self, zone) {
            (Self::Utc(at), Some(zone)) => (at.and_utc(), zone),
            (Self::Local(at, Some(own)), Some(zone)) if own != zone => (Moment::Local(at).resolve(own), zone),
            _ => return self.as_written(),
        };
        at.naive_utc() + offset(zone, at)
    }

    /// The next minute for a time that may be 23:59 or 23:59:59, with which many programs end a day.
    pub(super) fn rounded_up(self) -> Self {
        let rounded = |at: NaiveDateTime| at + TimeDelta::seconds(60 - i64::from(at.second()));
        match self {
            Self::Local(at, zone) if at.minute() == 59 => Self::Local(rounded(at), zone),
            Self::Utc(at) if at.minute() % 15 == 14 => Self::Utc(rounded(at)),
            _ => self,
        }
    }

    /// Whether a day starts or ends here, as written or in `zone`.
    pub(super) fn is_midnight(self, zone: Option<Zone>) -> bool {
        let boundary = self.rounded_up();
        [boundary.as_written(), boundary.in_zone(zone)].iter().any(|at| at.time() == NaiveTime::MIN)
    }

    /// The day that starts here, or ends here at `:59`. Programs write the midnight of their user in UTC: that is
    /// midnight in `zone` if it fits, or else in the zone where it does.
    pub(super) fn day(self, zone: Option<Zone>) -> NaiveDate {
        let Self::Utc(at) = self else { return self.as_written().date() };
        let boundary = self.rounded_up();
        let (utc, local) = (boundary.as_written(), boundary.in_zone(zone));
        if utc.minute() % 15 != 0 || utc.second() != 0 {
            return self.in_zone(zone).date();
        }
        let starting = if local.time() == NaiveTime::MIN { local } else { utc + LARGEST_OFFSET };
        starting.date() - TimeDelta::days((utc != at).into())
    }
}

/// The zone of a `TZID`: an IANA name, also after a prefix such as `/example.org/2024/`, or a name of Windows.
pub(super) fn zone_named(name: &str) -> Option<Zone> {
    let name = name.parse().map_or(name, |zone: WindowsTimezone| zone.tzdb_id());
    let ends = name.rmatch_indices('/').take(3).map(|(index, _)| &name[index + 1..]);
    let zones = ends.chain([name]).filter(|name| !name.is_empty()).filter_map(|name| Zone::load(name, Zone::UTC).ok());
    zones.last()
}

/// The number that up to eight digits make, and how many they are.
fn digits(text: &str, separator: char) -> Option<(u32, usize)> {
    text.chars().filter(|c| *c != separator).try_fold((0, 0), |(number, count), c| {
        Some((Some(number).filter(|_| count < 8)? * 10 + c.to_digit(10)?, count + 1))
    })
}
