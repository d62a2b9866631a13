//! Determines how long an iCalendar event lasts: a number of whole days, or an exact period.
//!
//! Calendar programs write all-day events in many ways, including times in UTC, so [`Extent::of`] has to recognize
//! them.

use chrono::{NaiveDate, NaiveTime, TimeDelta};
use jiff::{Span, SpanRelativeTo};

use super::omission::Omission;
use super::stamp::Stamp;
use super::zone::EventZone;
use crate::plan::exclusions::{Rule, midnight_s};

pub(super) const DAY: TimeDelta = TimeDelta::days(1);
/// The length of a day on which the clocks go forward.
const SHORT_DAY: TimeDelta = TimeDelta::hours(23);
/// Limits a `DURATION`, so that date arithmetic cannot overflow.
const MAX_DURATION: TimeDelta = TimeDelta::days(10_000 * 366);

/// What one occurrence of an event excludes, relative to the day on which it starts.
#[derive(Clone, Copy)]
pub(super) enum Extent<'a> {
    /// This many whole days, in the time zone of the CronJob.
    Days(TimeDelta),
    /// A period from the time of day `start`. `start` and `length` are in the local time of `zone`, or of the CronJob
    /// if `zone` is `None`.
    Period { start: NaiveTime, length: TimeDelta, zone: Option<EventZone<'a>> },
}

/// The end of an event: its `DTEND` or its `DURATION`.
#[derive(Clone, Copy)]
pub(super) enum End<'a> {
    At(Stamp<'a>),
    /// A duration. `days` are calendar days, whose length a clock change affects, and `time` is elapsed time.
    After {
        days: TimeDelta,
        time: TimeDelta,
    },
}

impl<'a> End<'a> {
    /// The end of an event that has neither `DTEND` nor `DURATION`.
    pub(super) const AT_START: Self = Self::After { days: TimeDelta::zero(), time: TimeDelta::zero() };

    /// Parses a date, a date with a time, or a duration such as `P2DT16H`.
    pub(super) fn parse(text: &str, zone: Option<EventZone<'a>>) -> Option<Self> {
        Stamp::parse(text, zone).map(Self::At).or_else(|| {
            let span = text.parse::<Span>().ok()?;
            let total = TimeDelta::try_seconds(span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.as_secs())?;
            let days = TimeDelta::try_days(7 * i64::from(span.get_weeks()) + i64::from(span.get_days()))?;
            let [days, time] = [days, total - days].map(|part| part.clamp(-MAX_DURATION, MAX_DURATION));
            Some(Self::After { days, time })
        })
    }

    /// The length of an event from `start` to this end, ignoring clock changes. `None` if it is negative.
    fn nominal_length(self, start: Stamp<'a>, zone: Option<EventZone<'a>>) -> Option<TimeDelta> {
        let from = start.as_written();
        let to = match (start, self) {
            // Only the end is in UTC, so convert it to the local date at whose start the event ends.
            (Stamp::Date(_) | Stamp::Local(..), Self::At(end @ Stamp::Utc(_))) => {
                Stamp::Date(end.day(zone) + TimeDelta::days((end.rounded_up() != end).into()))
            }
            (_, Self::At(end)) => end,
            (_, Self::After { days, time }) => Stamp::Local(from + days + time, None),
        };
        (to.as_written() >= from).then(|| to.rounded_up().as_written() - from)
    }
}

impl<'a> Extent<'a> {
    /// The extent of an event. `end` is `None` if it is invalid, `zone` is the time zone of the event, and `is_flagged`
    /// is whether a vendor's property marks the event as all-day. `is_in_feed` is whether its calendar has all-day
    /// events.
    pub(super) fn of(
        start: Stamp<'a>,
        end: Option<End<'a>>,
        zone: Option<EventZone<'a>>,
        is_flagged: bool,
        is_in_feed: bool,
    ) -> Result<Self, Omission> {
        let in_days = |length: TimeDelta| Ok(Self::Days(TimeDelta::days(length.num_days().max(1))));
        let starts_day = start.as_written().time() == NaiveTime::MIN;
        let length = end.and_then(|end| end.nominal_length(start, zone));
        let has_length = length != Some(TimeDelta::zero());
        // If the file names a zone, times are taken for whole days only in a feed, and only at midnight in that zone.
        // A moment in UTC may stand for a day in any file, but in a feed that has dates for that, it is a reminder.
        let is_timed = zone.is_some() && if is_in_feed { !start.is_midnight(zone) } else { has_length };
        let ends_day = match end {
            Some(End::At(end @ Stamp::Utc(_))) if zone.is_some() && has_length => end.is_midnight(zone),
            _ => true,
        };
        let may_be_days = starts_day && ends_day && !is_timed;
        match (start, length) {
            (_, None) if starts_day || is_flagged => Err(Omission::End),
            (Stamp::Date(_), Some(length)) => in_days(length + DAY - TimeDelta::seconds(1)),
            (_, Some(length)) if is_flagged => in_days(length + DAY / 2),
            (_, Some(length)) if may_be_days && length.num_seconds() % DAY.num_seconds() == 0 => in_days(length),
            _ => Self::period(start, end.ok_or(Omission::NoEnd)?, zone),
        }
    }

    /// The extent of an event that does not consist of whole days.
    fn period(start: Stamp<'a>, end: End<'a>, zone: Option<EventZone<'a>>) -> Result<Self, Omission> {
        let is_utc = matches!(start, Stamp::Utc(_));
        let (from, zone) = (start.as_written(), if is_utc { Some(EventZone::UTC) } else { zone });
        let resolve = |at| zone.unwrap_or(EventZone::UTC).resolve(at);
        let to = match end {
            End::At(end) => end.in_zone(zone),
            End::After { days, time } => Stamp::Utc((resolve(from + days) + time).naive_utc()).in_zone(zone),
        };
        let to = if is_utc { Stamp::Utc(to) } else { Stamp::Local(to, zone) }.rounded_up().as_written();
        let length = to - from;
        if length < TimeDelta::zero() {
            return Err(Omission::NoEnd);
        }
        Ok(Self::Period { start: from.time(), length, zone })
    }

    /// Whether an occurrence that starts on `day` lasts less than a day. In UTC, 23 hours may be a local day with a
    /// clock change.
    pub(super) fn is_short(self, day: NaiveDate) -> bool {
        let Self::Period { start, length, zone } = self else { return false };
        let (from, local) = (day.and_time(start), zone.unwrap_or(EventZone::UTC));
        let elapsed = local.resolve(from + length) - local.resolve(from);
        length.max(elapsed) < DAY && !(zone == Some(EventZone::UTC) && length == SHORT_DAY)
    }

    pub(super) fn is_empty(self) -> bool {
        matches!(self, Self::Period { length, .. } if length.is_zero())
    }

    /// The rule for an occurrence that starts on `day`.
    pub(super) fn on(self, day: NaiveDate) -> Rule {
        match self {
            Self::Days(length) => Rule::Local(midnight_s(day), midnight_s(day) + length.num_seconds()),
            Self::Period { start, length, zone } => {
                let [from, to] = [day.and_time(start), day.and_time(start) + length]
                    .map(|at| zone.unwrap_or(EventZone::UTC).resolve(at).timestamp());
                if zone.is_some() { Rule::Exact(from, to) } else { Rule::Local(from, to) }
            }
        }
    }

    /// The day of the occurrence that starts at `stamp`. `zone` is the time zone of the event.
    pub(super) fn day(self, stamp: Stamp<'a>, zone: Option<EventZone<'a>>) -> NaiveDate {
        match self {
            Self::Days(_) => stamp.day(zone),
            Self::Period { zone, .. } => stamp.in_zone(zone).date(),
        }
    }

    /// The last day on which the `UNTIL` of a recurrence rule lets an occurrence start. `first` is the event's
    /// `DTSTART`.
    pub(super) fn last_day(self, until: Stamp<'a>, first: Stamp<'a>, zone: Option<EventZone<'a>>) -> NaiveDate {
        match (self, first, until) {
            (_, _, Stamp::Date(day)) => day,
            (Self::Period { start, zone, .. }, ..) => (until.in_zone(zone) - (start - NaiveTime::MIN)).date(),
            (_, Stamp::Local(_, own @ Some(_)), _) => until.in_zone(own).date(),
            (_, Stamp::Utc(at), _) if at.time() == NaiveTime::MIN => until.as_written().date(),
            // If `DTSTART` is a date, many programs write the last day with a time of 00:00 or 23:59 in UTC. Only other
            // times are converted to the zone of the event.
            (_, Stamp::Date(_) | Stamp::Local(..), _) if zone.is_some() && !until.is_midnight(None) => {
                until.in_zone(zone).date()
            }
            _ => until.day(zone),
        }
    }
}
