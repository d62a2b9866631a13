//! Parses durations as users write them in annotations and flags. A spelling is accepted if it has only one meaning.

use std::time::Duration;

use super::user_time::unquoted;
use crate::schedule::parse_duration_ns;

const SECOND_NS: u128 = 1_000_000_000;

/// Why a text is not accepted as a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DurationSyntaxError {
    Invalid,
    /// A number without a unit.
    NoUnit(u32),
    /// A capital `M`, which could mean minutes or months.
    MinutesOrMonths,
    /// Months and years, whose lengths vary.
    CalendarUnit,
    /// `1:30` may be hours or minutes.
    Colon,
}

impl DurationSyntaxError {
    /// Specific advice for this error. If there is none, the caller should show an example of a valid value.
    pub(crate) fn fix(self) -> Option<String> {
        Some(match self {
            Self::Invalid => return None,
            Self::NoUnit(number) => format!("add a unit, as in {number}s or {number}m"),
            Self::MinutesOrMonths => "write m for minutes, or days such as 30d for a month".to_owned(),
            Self::CalendarUnit => "write days such as 30d or 365d, since months and years vary in length".to_owned(),
            Self::Colon => "write units, as in 1h30m or 1m30s".to_owned(),
        })
    }
}

/// Parses a duration such as `1h30m`, `1.5d`, `2 weeks, 1 day`, `PT30M`, `01:30:00` or `0`. A day has 24 hours.
pub(crate) fn parse(text: &str) -> Result<Duration, DurationSyntaxError> {
    let text = unquoted(text);
    // Go's syntax comes first, because jitter offsets depend on the exact value and so on how Go rounds fractions.
    if let Ok(ns) = parse_duration_ns(text) {
        return u64::try_from(ns).map(Duration::from_nanos).map_err(|_| DurationSyntaxError::Invalid);
    }
    if let Ok(number) = text.parse() {
        return Err(DurationSyntaxError::NoUnit(number));
    }
    let ns = if let Some(iso) = text.strip_prefix(['P', 'p']) {
        match iso.split_once(['T', 't']).unwrap_or((iso, "0s")) {
            ("", time) if !iso.is_empty() => sum_ns(&time.to_ascii_lowercase())?,
            (days, _) if days.contains(['M', 'm']) => return Err(DurationSyntaxError::CalendarUnit),
            (days, time) => sum_ns(days)?.saturating_add(sum_ns(&time.to_ascii_lowercase())?),
        }
    } else {
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        match text.split(':').collect::<Vec<_>>()[..] {
            [one, other] if is_number(one) && is_number(other) => return Err(DurationSyntaxError::Colon),
            [h, m, s] if [h, m, s].into_iter().all(is_number) => sum_ns(&format!("{h}h{m}m{s}s"))?,
            _ => sum_ns(text.strip_prefix('+').unwrap_or(text))?,
        }
    };
    let seconds = u64::try_from(ns / SECOND_NS).map_err(|_| DurationSyntaxError::Invalid)?;
    Ok(Duration::new(seconds, (ns % SECOND_NS) as u32))
}

/// Parses one or more numbers, each with a unit, and returns their sum in nanoseconds.
fn sum_ns(text: &str) -> Result<u128, DurationSyntaxError> {
    let (mut rest, mut total) = (text, 0u128);
    loop {
        let (number, after) = split_while(rest, |c| c.is_ascii_digit() || c == '.');
        let (unit, after) = split_while(after.trim_start(), char::is_alphabetic);
        let number: f64 = number.parse().map_err(|_| DurationSyntaxError::Invalid)?;
        // Beside hours or seconds, a capital M can only be minutes.
        if unit == "M" && !text.contains(['H', 'h']) && !after.ends_with(['S', 's']) {
            return Err(DurationSyntaxError::MinutesOrMonths);
        }
        let unit_ns = unit_ns(&unit.to_ascii_lowercase())?;
        let fraction_ns = (number.fract() * unit_ns as f64).round() as u128;
        total = total.saturating_add((number as u128).saturating_mul(unit_ns)).saturating_add(fraction_ns);
        if after.is_empty() {
            return Ok(total);
        }
        rest = after.strip_prefix(',').unwrap_or(after).trim_start();
        rest = rest.strip_prefix("and ").unwrap_or(rest);
    }
}

fn split_while(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !belongs(c)).unwrap_or(text.len()))
}

fn unit_ns(unit: &str) -> Result<u128, DurationSyntaxError> {
    // Remove a plural `s`, except from a unit of two letters: `ms` is not the plural of `m`.
    let singular = unit.strip_suffix('s').filter(|singular| singular.chars().count() > 1);
    Ok(match singular.unwrap_or(unit) {
        "ns" | "nanosecond" => 1,
        "us" | "\u{b5}s" | "\u{3bc}s" | "microsecond" => 1_000,
        "ms" | "msec" | "millisecond" => 1_000_000,
        "s" | "sec" | "second" => SECOND_NS,
        "m" | "min" | "minute" => 60 * SECOND_NS,
        "h" | "hr" | "hour" => 3_600 * SECOND_NS,
        "d" | "day" => 86_400 * SECOND_NS,
        "w" | "wk" | "week" => 604_800 * SECOND_NS,
        "mo" | "month" | "y" | "yr" | "year" => return Err(DurationSyntaxError::CalendarUnit),
        _ => return Err(DurationSyntaxError::Invalid),
    })
}

#[cfg(test)]
mod tests {
    use super::DurationSyntaxError::*;
    use super::*;

    #[test]
    fn spellings_with_one_meaning_are_accepted() {
        for (seconds, texts) in [
            (5400, &["1h30m", "1h 30m", "1H30M", "30m1h", "1.5 hours", "90 mins", "1 hr, 30 min", "PT1H30M"][..]),
            (5400, &["1 hour and 30 minutes", " '90m' ", "+90MIN", "01:30:00", "pt90m", "5400000 MS"]),
            (90, &["1M30S", "90 Seconds", "P0DT1.5M"]),
            (8640, &["0.1d", ".1 day"]),
            (1_209_600, &["2w", "14D", "2 weeks", "1w7d", "P2W", "P13DT24H"]),
            (0, &["0", "0d", "-0s", "PT0S"]),
            (86_400_000_000, &["1000000d"]),
        ] {
            for text in texts {
                assert_eq!(parse(text), Ok(Duration::from_secs(seconds)), "{text}");
            }
        }
    }

    #[test]
    fn ambiguous_spellings_get_another_error_than_invalid_ones() {
        for (error, texts) in [
            (NoUnit(60), &["60", "\"60\""][..]),
            (MinutesOrMonths, &["1M", "1 M", "1M2D"]),
            (CalendarUnit, &["1 month", "2y", "P1M", "p1y", "3mo"]),
            (Colon, &["1:30"]),
            (Invalid, &["", "d", "-1d", "-1s", "1h30", "1,5h", "1..5s", "1e3s", "P", "PT", "1d,", "::", "1 fortnight"]),
            (Invalid, &[&format!("{}w", "9".repeat(400))]),
        ] {
            for text in texts {
                assert_eq!(parse(text), Err(error), "{text}");
            }
        }
    }
}
