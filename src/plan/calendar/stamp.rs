//! Parses the `DATE` and `DATE-TIME` values of iCalendar, and converts them between time zones.

use chrono::{NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, Timelike};

use super::zone::EventZone;

/// The UTC offset of the Chatham Islands in summer, which is the largest one assumed when a UTC time stands for the
/// midnight of an unknown zone. Midnight there and in New Zealand is also midnight, one day earlier, in sparsely
/// populated zones east of the date line. The former zones are assumed.
const LARGEST_OFFSET: TimeDelta = TimeDelta::minutes(13 * 60 + 45);

/// A `DATE` or `DATE-TIME` value, such as that of `DTSTART`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Stamp<'a> {
    Date(NaiveDate),
    /// A local time, with the zone of its `TZID` parameter if that names a known zone.
    Local(NaiveDateTime, Option<EventZone<'a>>),
    Utc(NaiveDateTime),
}

impl<'a> Stamp<'a> {
    /// Parses `20261225`, `20261225T180000` or `20261225T180000Z`, also with dashes and colons or without seconds.
    /// `zone` is the zone of the `TZID` parameter.
    pub(super) fn parse(text: &str, zone: Option<EventZone<'a>>) -> Option<Self> {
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

    /// The date and time without any conversion between zones. A date alone means its midnight.
    pub(super) fn as_written(self) -> NaiveDateTime {
        match self {
            Self::Date(date) => date.and_time(NaiveTime::MIN),
            Self::Local(at, _) | Self::Utc(at) => at,
        }
    }

    /// The local time in `zone`. If the value's own zone or `zone` is unknown, it is the time as written.
    pub(super) fn in_zone(self, zone: Option<EventZone<'a>>) -> NaiveDateTime {
        let (at, zone) = match (self, zone) {
            (Self::Utc(at), Some(zone)) => (at.and_utc(), zone),
            (Self::Local(at, Some(own)), Some(zone)) if own != zone => (own.resolve(at), zone),
            _ => return self.as_written(),
        };
        at.naive_utc() + zone.offset(at)
    }

    /// Many programs end a day at 23:59 or 23:59:59. This rounds a time that could be such an end up to the next
    /// minute. In UTC that can be the minute before any quarter of an hour, depending on the offset of the author's
    /// zone.
    pub(super) fn rounded_up(self) -> Self {
        let rounded = |at: NaiveDateTime| at + TimeDelta::seconds(60 - i64::from(at.second()));
        match self {
            Self::Local(at, zone) if at.minute() == 59 => Self::Local(rounded(at), zone),
            Self::Utc(at) if at.minute() % 15 == 14 => Self::Utc(rounded(at)),
            _ => self,
        }
    }

    /// Whether a day starts or ends at this time, in `zone` if that is known and otherwise as written.
    pub(super) fn is_midnight(self, zone: Option<EventZone<'a>>) -> bool {
        self.rounded_up().in_zone(zone).time() == NaiveTime::MIN
    }

    /// The day that starts at this time, or that ends at it if it is a time such as 23:59.
    ///
    /// Programs write their user's midnight in UTC. Such a time is read in `zone` if it is midnight there, and
    /// otherwise in the zone where it is midnight.
    pub(super) fn day(self, zone: Option<EventZone<'a>>) -> NaiveDate {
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

/// Parses up to eight digits, ignoring `separator`. Returns their value and their count.
fn digits(text: &str, separator: char) -> Option<(u32, usize)> {
    text.chars().filter(|c| *c != separator).try_fold((0, 0), |(number, count), c| {
        let digit = c.to_digit(10)?;
        (count < 8).then(|| (number * 10 + digit, count + 1))
    })
}
