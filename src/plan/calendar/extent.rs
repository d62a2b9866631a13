//! How long an event lasts: whole days, or a period of a day or more.

use chrono::{NaiveDate, NaiveTime, TimeDelta};
use jiff::{Span, SpanRelativeTo};

use super::omission::Omission;
use super::stamp::Stamp;
use crate::plan::Moment;
use crate::plan::exclusions::{Rule, midnight_s};
use crate::schedule::Zone;

pub(super) const DAY: TimeDelta = TimeDelta::days(1);
/// A day with a clock change, as UTC shows it.
const SHORT_DAY: TimeDelta = TimeDelta::hours(23);
const LONGEST: TimeDelta = TimeDelta::days(10_000 * 366);

/// What an occurrence excludes, from the day on which it starts.
#[derive(Clone, Copy)]
pub(super) enum Extent {
    /// These dates, in the time zone of the CronJob.
    Days(TimeDelta),
    /// `start` and `length` are by the clocks of `zone`, or else by those of the CronJob.
    Period { start: NaiveTime, length: TimeDelta, zone: Option<Zone> },
}

#[derive(Clone, Copy)]
pub(super) enum End {
    At(Stamp),
    /// The days follow the clock, and the time elapses.
    After {
        days: TimeDelta,
        time: TimeDelta,
    },
}

impl End {
    pub(super) const AT_START: Self = Self::After { days: TimeDelta::zero(), time: TimeDelta::zero() };

    /// A time or a duration.
    pub(super) fn parse(text: &str, zone: Option<Zone>) -> Option<Self> {
        Stamp::parse(text, zone).map(Self::At).or_else(|| {
            let span = text.parse::<Span>().ok()?;
            let total = TimeDelta::try_seconds(span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.as_secs())?;
            let days = TimeDelta::try_days(7 * i64::from(span.get_weeks()) + i64::from(span.get_days()))?;
            let [days, time] = [days, total - days].map(|part| part.clamp(-LONGEST, LONGEST));
            Some(Self::After { days, time })
        })
    }

    /// The length without regard to clock changes, unless it is negative.
    fn nominal_length(self, start: Stamp, zone: Option<Zone>) -> Option<TimeDelta> {
        let from = start.as_written();
        let to = match (start, self) {
            // Only the end is in UTC.
            (Stamp::Date(_) | Stamp::Local(..), Self::At(end @ Stamp::Utc(_))) => {
                Stamp::Date(end.day(zone) + TimeDelta::days((end.rounded_up() != end).into()))
            }
            (_, Self::At(end)) => end,
            (_, Self::After { days, time }) => Stamp::Local(from + days + time, None),
        };
        (to.as_written() >= from).then(|| to.rounded_up().as_written() - from)
    }
}

impl Extent {
    /// `zone` is that of the event, and `is_flagged` whether it is marked as all-day.
    pub(super) fn of(start: Stamp, end: Option<End>, zone: Option<Zone>, is_flagged: bool) -> Result<Self, Omission> {
        let in_days = |length: TimeDelta| Ok(Self::Days(TimeDelta::days(length.num_days().max(1))));
        let starts_day = start.as_written().time() == NaiveTime::MIN;
        let ends_day = match end {
            Some(End::At(end @ Stamp::Utc(_))) if zone.is_some() => end.is_midnight(zone),
            _ => true,
        };
        match (start, end.and_then(|end| end.nominal_length(start, zone))) {
            (_, None) if starts_day || is_flagged => Err(Omission::End),
            (Stamp::Date(_), Some(length)) => in_days(length + DAY - TimeDelta::seconds(1)),
            (_, Some(length)) if is_flagged => in_days(length + DAY / 2),
            (_, Some(length)) if starts_day && ends_day && length.num_seconds() % DAY.num_seconds() == 0 => {
                in_days(length)
            }
            _ => Self::period(start, end.ok_or(Omission::NoEnd)?, zone),
        }
    }

    fn period(start: Stamp, end: End, zone: Option<Zone>) -> Result<Self, Omission> {
        let is_utc = matches!(start, Stamp::Utc(_));
        let (from, zone) = (start.as_written(), if is_utc { Some(Zone::UTC) } else { zone });
        let resolve = |at| Moment::Local(at).resolve(zone.unwrap_or(Zone::UTC));
        let to = match end {
            End::At(end) => end.in_zone(zone),
            End::After { days, time } => Stamp::Utc((resolve(from + days) + time).naive_utc()).in_zone(zone),
        };
        let to = if is_utc { Stamp::Utc(to) } else { Stamp::Local(to, zone) }.rounded_up().as_written();
        let length = to - from;
        if length < TimeDelta::zero() {
            Err(Omission::NoEnd)
        } else if length.max(resolve(to) - resolve(from)) >= DAY || (is_utc && length == SHORT_DAY) {
            Ok(Self::Period { start: from.time(), length, zone })
        } else {
            Err(Omission::PartOfDay)
        }
    }

    /// The rule for an occurrence that starts on `day`.
    pub(super) fn on(self, day: NaiveDate) -> Rule {
        match self {
            Self::Days(length) => Rule::Local(midnight_s(day), midnight_s(day) + length.num_seconds()),
            Self::Period { start, length, zone } => {
                let [from, to] = [day.and_time(start), day.and_time(start) + length]
                    .map(|at| Moment::Local(at).resolve(zone.unwrap_or(Zone::UTC)).timestamp());
                if zone.is_some() { Rule::Exact(from, to) } else { Rule::Local(from, to) }
            }
        }
    }

    /// The day of the occurrence that starts at `stamp`. `zone` is that of the event.
    pub(super) fn day(self, stamp: Stamp, zone: Option<Zone>) -> NaiveDate {
        match self {
            Self::Days(_) => stamp.day(zone),
            Self::Period { zone, .. } => stamp.in_zone(zone).date(),
        }
    }

    /// The last day on which `UNTIL` lets an occurrence start. `first` is `DTSTART`.
    pub(super) fn last_day(self, until: Stamp, first: Stamp, zone: Option<Zone>) -> NaiveDate {
        match (self, first, until) {
            (_, _, Stamp::Date(day)) => day,
            (Self::Period { start, zone, .. }, ..) => (until.in_zone(zone) - (start - NaiveTime::MIN)).date(),
            (_, Stamp::Local(_, own @ Some(_)), _) => until.in_zone(own).date(),
            (_, Stamp::Utc(at), _) if at.time() == NaiveTime::MIN => until.as_written().date(),
            // After a date, many programs write the last day with a time of 00:00 or 23:59 in UTC.
            (_, Stamp::Date(_) | Stamp::Local(..), _) if zone.is_some() && !until.is_midnight(None) => {
                until.in_zone(zone).date()
            }
            _ => until.day(zone),
        }
    }
}
