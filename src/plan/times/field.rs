//! Parses one field of a cron expression in the annotation `schedules`, which extends the syntax of `spec.schedule`.
//!
//! A field is a comma-separated list of items. Each item is first given to the parser of `spec.schedule`, so that an
//! ordinary item has the same meaning whether or not the field also uses an extension.

use crate::schedule::{FIELDS, parse_field};

// The indexes of the fields in an expression. The minute is 0 and the hour is 1.
pub(super) const DAY: usize = 2;
pub(super) const MONTH: usize = 3;
pub(super) const WEEKDAY: usize = 4;
pub(super) const MONTHS: [&str; 12] = [
    "JANUARY",
    "FEBRUARY",
    "MARCH",
    "APRIL",
    "MAY",
    "JUNE",
    "JULY",
    "AUGUST",
    "SEPTEMBER",
    "OCTOBER",
    "NOVEMBER",
    "DECEMBER",
];
pub(super) const WEEKDAYS: [&str; 7] = ["SUNDAY", "MONDAY", "TUESDAY", "WEDNESDAY", "THURSDAY", "FRIDAY", "SATURDAY"];

#[derive(Default)]
pub(super) struct Field {
    /// The values of the ordinary items, as a bit set like those of `schedule::Fields`, including the flag for `*`.
    pub(super) set: u64,
    pub(super) relative: Vec<Relative>,
}

/// An item whose days differ from month to month.
#[derive(Clone, Copy)]
pub(super) enum Relative {
    /// `15W`: the day from Monday to Friday that is nearest to this day of the month.
    NearestWeekday(u32),
    /// `L`, `L-2`, `LW` and `L-2W`: the last day of the month or a number of days before it, optionally moved to the
    /// nearest day from Monday to Friday.
    BeforeLast { days: u32, nearest_weekday: bool },
    /// `1#2` is the second Monday of the month. `1L`, for which `week` is `None`, is the last Monday.
    InWeek { weekdays: u64, week: Option<u32> },
}

impl Relative {
    /// The matching days as bits 1 to 31, in a month of `length` days that starts on the weekday `first` (0 is Sunday).
    pub(super) fn days(self, first: u32, length: u32) -> u64 {
        let nearest = |day: u32| match (first + day + 6) % 7 {
            _ if !(1..=length).contains(&day) => 0,
            6 if day == 1 => 1 << 3,
            6 => 1 << (day - 1),
            0 if day == length => 1 << (day - 2),
            0 => 1 << (day + 1),
            _ => 1 << day,
        };
        match self {
            Self::NearestWeekday(day) => nearest(day),
            Self::BeforeLast { days, nearest_weekday: true } => nearest(length.saturating_sub(days)),
            Self::BeforeLast { days, nearest_weekday: false } => 1 << length.saturating_sub(days),
            Self::InWeek { weekdays, week } => {
                on_weekdays(weekdays, first) & 0x7f << week.map_or(length - 6, |week| 7 * week - 6)
            }
        }
    }
}

/// The days that fall on the set `weekdays`, as bits 1 to 31, in a month that starts on the weekday `first`.
pub(super) fn on_weekdays(weekdays: u64, first: u32) -> u64 {
    (1..=31).filter(|day| weekdays & 1 << ((first + day - 1) % 7) != 0).map(|day| 1 << day).sum()
}

/// If a day-of-week field starts with the `+` that requires both day fields to match, returns the rest of it. The `+`
/// of `+1` does not count, because the upstream parser reads that as the number 1.
pub(super) fn without_plus(weekdays: &str) -> Option<&str> {
    let first = weekdays.split(',').next()?;
    weekdays.strip_prefix('+').filter(|_| parse_field(first, &FIELDS[WEEKDAY]).is_err())
}

/// Parses the field at `index`. The error is the first invalid item.
pub(super) fn parse(index: usize, text: &str) -> Result<Field, &str> {
    let mut field = Field::default();
    for item in without_plus(text).filter(|_| index == WEEKDAY).unwrap_or(text).split(',') {
        match set(index, item) {
            Some(set) => field.set |= set,
            None => field.relative.push(relative(index, &item.to_ascii_uppercase()).ok_or(item)?),
        }
    }
    Ok(field)
}

/// Parses an item into a bit set. Beyond the syntax of `spec.schedule`, it accepts full names, 7 for Sunday, a range
/// that wraps around and a step without a range.
fn set(index: usize, item: &str) -> Option<u64> {
    let bounds = &FIELDS[index];
    parse_field(item, bounds).ok().or_else(|| {
        let is_weekday = index == WEEKDAY;
        let max = bounds.max + u64::from(is_weekday);
        let value =
            |text: &str| named(index, text).or_else(|| number(text)).filter(|value| (bounds.min..=max).contains(value));
        let (start, end, step) = span(item, (bounds.min, bounds.max), value)?;
        let size = bounds.max - bounds.min + 1;
        let end = match end {
            _ if start <= end => end,
            // Where a step would continue after the wrap is unclear, unless the range only reaches Sunday.
            _ if step == 1 || is_weekday && (end == 0 || start == 7) => end + size,
            _ => return None,
        };
        let values = (start..=end).step_by(step).map(|value| (value - bounds.min) % size + bounds.min);
        Some(values.fold(0, |set, value| set | 1 << value))
    })
}

/// Parses `A`, `A-B`, `A/STEP`, `A-B/STEP`, `*/STEP` or `/STEP` into start, end and step. `all` is the range that `*`
/// stands for, and `value` parses `A` and `B`.
pub(super) fn span(item: &str, all: (u64, u64), value: impl Fn(&str) -> Option<u64>) -> Option<(u64, u64, usize)> {
    let (range, step) = match item.split_once('/') {
        Some((range, step)) => (range, Some(usize::try_from(number(step)?).ok().filter(|step| *step > 0)?)),
        None => (item, None),
    };
    let (start, end) = match range.split_once('-') {
        Some((start, end)) => (value(start)?, value(end)?),
        None if matches!(range, "" | "*") => all,
        None => value(range).map(|start| (start, if step.is_some() { start.max(all.1) } else { start }))?,
    };
    Some((start, end, step.unwrap_or(1)))
}

pub(super) fn number(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

/// The number of a month or weekday, given at least the first three letters of its name.
fn named(index: usize, text: &str) -> Option<u64> {
    let names: &[&str] = match index {
        MONTH => &MONTHS,
        WEEKDAY => &WEEKDAYS,
        _ => return None,
    };
    let is_meant = |name: &str| name.get(..text.len().max(3)).is_some_and(|start| start.eq_ignore_ascii_case(text));
    names.iter().zip(FIELDS[index].min..).find(|(name, _)| is_meant(name)).map(|(_, value)| value)
}

/// Parses an upper-case item that uses `L`, `W` or `#`.
fn relative(index: usize, item: &str) -> Option<Relative> {
    let within = |text, min, max| number(text).filter(|value| (min..=max).contains(value)).map(|value| value as u32);
    match index {
        DAY => {
            let (day, nearest_weekday) = item.strip_suffix('W').map_or((item, false), |day| (day, true));
            match day.strip_prefix('L') {
                Some("") => Some(Relative::BeforeLast { days: 0, nearest_weekday }),
                Some(days) => {
                    Some(Relative::BeforeLast { days: within(days.strip_prefix('-')?, 0, 30)?, nearest_weekday })
                }
                None => within(day, 1, 31).map(Relative::NearestWeekday),
            }
        }
        WEEKDAY => {
            let (days, week) = item.split_once('#').or_else(|| Some((item.strip_suffix('L')?, "L")))?;
            let week = if week == "L" { None } else { Some(within(week, 1, 5)?) };
            Some(Relative::InWeek { weekdays: set(index, days).filter(|set| *set != 0)?, week })
        }
        _ => None,
    }
}
