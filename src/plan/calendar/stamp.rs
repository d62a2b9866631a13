//! The dates and times of iCalendar.

use chrono::{NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, Timelike};

use crate::plan::offset;
use crate::schedule::Zone;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stamp {
    Date(NaiveDate),
    /// With any `TZID` or none. Whole days apply in the time zone of the CronJob, so the name does not matter.
    Local(NaiveDateTime),
    Utc(NaiveDateTime),
}

impl Stamp {
    /// `20261225`, `20261225T180000` or `20261225T180000Z`, also with dashes and colons or without seconds.
    pub(super) fn parse(text: &str) -> Option<Self> {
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
        Some(if is_utc { Self::Utc(at) } else { Self::Local(at) })
    }

    pub(super) fn as_written(self) -> NaiveDateTime {
        match self {
            Self::Date(date) => date.and_time(NaiveTime::MIN),
            Self::Local(at) | Self::Utc(at) => at,
        }
    }

    /// The day that starts here, or ends here at `:59`. Programs write the midnight of their user in UTC: that is
    /// midnight in `zone` if it fits, or else the nearest one.
    pub(super) fn day(self, zone: Option<Zone>) -> NaiveDate {
        let Self::Utc(at) = self else { return self.as_written().date() };
        let boundary = rounded_up(at);
        let local = zone.map(|zone| boundary + offset(zone, boundary.and_utc()));
        let nearest = boundary + TimeDelta::hours(12) - TimeDelta::seconds(1);
        let starting = local.filter(|local| local.time() == NaiveTime::MIN).unwrap_or(nearest).date();
        starting - TimeDelta::days((boundary != at).into())
    }
}

/// The full hour for a time in its last minute, as many programs end a day at 23:59 or 23:59:59.
pub(super) fn rounded_up(at: NaiveDateTime) -> NaiveDateTime {
    at + TimeDelta::seconds(if at.minute() == 59 { 60 - i64::from(at.second()) } else { 0 })
}

/// The number that up to eight digits make, and how many they are.
fn digits(text: &str, separator: char) -> Option<(u32, usize)> {
    text.chars().filter(|c| *c != separator).try_fold((0, 0), |(number, count), c| {
        Some((Some(number).filter(|_| count < 8)? * 10 + c.to_digit(10)?, count + 1))
    })
}
