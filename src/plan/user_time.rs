//! Parses dates and times as users write them in annotations and flags. A spelling is accepted if it has only one
//! meaning. The main type is [`UserTime`].

use std::ops::RangeInclusive;

use chrono::format::{Parsed, StrftimeItems, parse_and_remainder};
use chrono::{Datelike, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta};

use super::{Mistake, quoted};
use crate::model::WallTime;
use crate::schedule::Zone;

/// The accepted years. They are far from the limits of `chrono`, so that date arithmetic cannot overflow.
const YEARS: RangeInclusive<i32> = 1..=9998;
// A space in a format matches any amount of white space, or none.
const DATES: [&str; 7] = ["%Y -%m -%d", "%Y/%m/%d", "%Y.%m.%d", "%d %B %Y", "%d-%B-%Y", "%B %d %Y", "%B %d, %Y"];
const TIMES: [&str; 5] = ["%I:%M:%S %p", "%I:%M %p", "%I %p", "%H :%M :%S%.f", "%H :%M"];

/// A date and time that a user wrote, with or without a time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UserTime {
    /// It was written with a time zone or a UTC offset.
    Exact(WallTime),
    /// It was written without one, so it is in the time zone of the CronJob.
    Local(NaiveDateTime),
}

impl UserTime {
    /// Parses `[WEEKDAY] DATE [TIME] [ZONE]`. A date alone means the start of that day.
    ///
    /// `2027-01-01 22:00-06:00` is read as a time with a UTC offset, so a caller that also accepts time windows must
    /// try those first.
    pub(crate) fn parse(text: &str) -> Result<Self, Mistake> {
        Self::parse_or(text, TimeDelta::zero())
    }

    /// Like [`Self::parse`], for the end of a range: a date alone means the last second of that day.
    pub(crate) fn parse_end(text: &str) -> Result<Self, Mistake> {
        Self::parse_or(text, TimeDelta::days(1) - TimeDelta::seconds(1))
    }

    /// `default_time` is the time after midnight that a date alone means.
    fn parse_or(text: &str, default_time: TimeDelta) -> Result<Self, Mistake> {
        let (day, rest) = leading_day(unquoted(text)).ok_or_else(|| mistake(text))?;
        let midnight = day.and_time(NaiveTime::MIN);
        let rest = rest.trim_start_matches([',', '_', 'T', 't']).trim_start();
        let (local, zone) = match leading_time(rest).or_else(|| compact_time(rest)) {
            Some((time, zone)) => (day.and_time(time), zone.trim_start()),
            None => match rest.strip_prefix("24:00") {
                Some(zone) => (midnight + TimeDelta::days(1), zone.trim_start_matches(":00").trim_start()),
                // After a date alone, `-05:00` could as well be a time.
                None if rest.starts_with(['-', '+']) => return Err(mistake(text)),
                None => (midnight + default_time, rest),
            },
        };
        in_zone(local, zone).ok_or_else(|| {
            if zone.starts_with(|c: char| c.is_ascii_alphabetic()) && !zone.contains(' ') {
                let message = format!("{} is not valid: {} does not identify a time zone", quoted(text), quoted(zone));
                Mistake::new(message, "write Z, an offset such as -06:00 or an IANA name such as America/Chicago")
            } else {
                mistake(text)
            }
        })
    }

    /// Converts to UTC, reading a local time in `zone` as [`resolve_local`] does.
    pub(crate) fn resolve(self, zone: Zone) -> WallTime {
        match self {
            Self::Exact(at) => at,
            Self::Local(local) => resolve_local(local, |at| offset(zone, at)),
        }
    }
}

/// Converts a local time to UTC, given the UTC offset at each time. A local time that a clock change repeats means its
/// first occurrence. One that a clock change skips is read with the offset before the change.
pub(super) fn resolve_local(local: NaiveDateTime, offset_at: impl Fn(WallTime) -> TimeDelta) -> WallTime {
    let local = local.and_utc();
    let with_offset_at = |at| local - offset_at(at);
    let candidates = [-1, 1].map(|days| with_offset_at(local + TimeDelta::days(days)));
    candidates.into_iter().find(|at| with_offset_at(*at) == *at).unwrap_or(candidates[0])
}

/// The UTC offset of `zone` at the time `at`.
pub(super) fn offset(zone: Zone, at: WallTime) -> TimeDelta {
    TimeDelta::seconds(zone.offset_s(at).into())
}

/// Parses a date with a year of four digits: `2027-01-02`, `2027/1/2`, `20270102`, `2 Jan 2027` or `January 2, 2027`.
pub(crate) fn date(text: &str) -> Option<NaiveDate> {
    leading_date(unquoted(text)).filter(|(_, rest)| rest.is_empty()).map(|(date, _)| date)
}

/// Parses `18:00`, `18:00:30`, `6pm` or `6:00 PM`.
pub(crate) fn time_of_day(text: &str) -> Option<NaiveTime> {
    leading_time(text.trim()).filter(|(_, rest)| rest.is_empty()).map(|(time, _)| time)
}

/// Removes the white space, and one pair of quotes, that a shell or a template left around `text`.
pub(crate) fn unquoted(text: &str) -> &str {
    let text = text.trim();
    let pairs = [('"', '"'), ('\'', '\''), ('\u{201c}', '\u{201d}'), ('\u{2018}', '\u{2019}')];
    let inner = |(open, close): (char, char)| {
        text.strip_prefix(open)?.strip_suffix(close).filter(|inner| !inner.contains(close))
    };
    pairs.into_iter().find_map(inner).map_or(text, str::trim)
}

/// Parses the start of `text` with a `strftime` format. Like the other `leading_*` functions, it also returns the rest.
fn leading<'a>(text: &'a str, format: &str) -> Option<(Parsed, &'a str)> {
    let mut parsed = Parsed::new();
    let rest = parse_and_remainder(&mut parsed, text, StrftimeItems::new(format)).ok()?;
    Some((parsed, rest))
}

/// Parses a date. The name of a weekday may precede it, and must then be the right one.
fn leading_day(text: &str) -> Option<(NaiveDate, &str)> {
    let Some((parsed, rest)) = leading(text, "%A") else { return leading_date(text) };
    leading_date(rest.trim_start()).filter(|(date, _)| parsed.weekday() == Some(date.weekday()))
}

fn leading_date(text: &str) -> Option<(NaiveDate, &str)> {
    let compact = (digits(text) == 8).then_some("%Y%m%d");
    DATES.into_iter().chain(compact).find_map(|format| {
        let (date, rest) = NaiveDate::parse_and_remainder(text, format).ok()?;
        let has_full_year = text[..text.len() - rest.len()].contains(&format!("{:04}", date.year()));
        (has_full_year && YEARS.contains(&date.year())).then_some((date, rest))
    })
}

fn leading_time(text: &str) -> Option<(NaiveTime, &str)> {
    TIMES.into_iter().find_map(|format| {
        // The `Am` of `09:00 America/Chicago` must not be read as "am".
        let ends_a_word = |rest: &str| !format.ends_with("%p") || !rest.starts_with(char::is_alphabetic);
        let (mut parsed, rest) = leading(text, format).filter(|(_, rest)| ends_a_word(rest))?;
        parsed.set_minute(parsed.minute().unwrap_or(0).into()).ok()?;
        Some((parsed.to_naive_time().ok()?, rest))
    })
}

/// Parses a time without colons, as in `20270102T090000Z`.
fn compact_time(text: &str) -> Option<(NaiveTime, &str)> {
    NaiveTime::parse_and_remainder(text, "%H%M%S").ok().filter(|_| digits(text) == 6)
}

/// The number of digits at the start of `text`.
fn digits(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

/// Combines `local` with the text `zone` that followed it. `None` if that does not identify one time zone or offset.
fn in_zone(local: NaiveDateTime, zone: &str) -> Option<UserTime> {
    let exact = match &*zone.to_ascii_lowercase() {
        "" => return Some(UserTime::Local(local)),
        "utc" | "gmt" => local.and_utc(),
        // A name without a region, such as EST or CET, is also an abbreviation with other meanings.
        _ if zone.contains('/') => UserTime::Local(local).resolve(Zone::load(zone, Zone::UTC).ok()?),
        _ => {
            let (parsed, _) = leading(zone, "%#z").filter(|(_, rest)| rest.is_empty())?;
            local.and_local_timezone(parsed.to_fixed_offset().ok()?).single()?.to_utc()
        }
    };
    Some(UserTime::Exact(exact))
}

/// The error for an invalid `text`. If it is a date with the year last, the fix lists its possible meanings.
fn mistake(text: &str) -> Mistake {
    let formats = ["%m/%d/%Y", "%d/%m/%Y", "%m-%d-%Y", "%d-%m-%Y", "%d.%m.%Y"];
    let dates = formats.into_iter().filter_map(|format| NaiveDate::parse_and_remainder(unquoted(text), format).ok());
    let mut readings: Vec<_> =
        dates.filter(|(date, _)| date.year() >= 1000).map(|(date, _)| date.to_string()).collect();
    readings.dedup();
    if readings.is_empty() {
        Mistake::expected(text, "2026-12-24, 2026-12-24T18:00 or 2026-12-24T18:00:00Z")
    } else {
        Mistake::expected(text, &format!("the year first: {}", readings.join(" or ")))
    }
}

#[cfg(test)]
mod tests;
