//! Calendar arithmetic on day numbers, which count days since 1970-01-01 in the proleptic Gregorian calendar. It is
//! valid for the years ±1,000,000, which is more than the range of `chrono`.

/// The seconds in a day.
pub(super) const DAY_S: i64 = 86_400;

/// The seconds in an hour.
pub(super) const HOUR_S: i64 = 3_600;
/// The seconds in a minute.
pub(super) const MINUTE_S: i64 = 60;

/// Years are shifted by this many 400-year cycles, so that the computation needs no negative numbers.
const CYCLES: i64 = 3_000;
/// The days in 400 years.
const CYCLE_DAYS: i64 = 146_097;
/// The days from 0000-03-01 to 1970-01-01. The computations use years that start in March.
const MARCH_ZERO: i64 = 719_468;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Date {
    pub(super) year: i64,
    /// 1-12.
    pub(super) month: u32,
    /// 1-31.
    pub(super) day: u32,
}

/// The date of a day number, by the method of Neri and Schneider, which replaces divisions with multiplications.
pub(super) fn date_of(day_number: i64) -> Date {
    let shifted = (day_number + MARCH_ZERO + CYCLE_DAYS * CYCLES) as u32;
    let in_quarter_days = 4 * u64::from(shifted) + 3;
    let century = in_quarter_days / 146_097;
    let day_of_century = (in_quarter_days % 146_097) as u32 / 4;
    let scaled = 2_939_745 * u64::from(4 * day_of_century + 3);
    let year_of_century = (scaled >> 32) as i64;
    let day_of_year = (scaled as u32) / 2_939_745 / 4;
    let scaled = 2_141 * day_of_year + 197_913;
    let (month, day) = (scaled >> 16, (scaled & 0xffff) / 2_141 + 1);
    let past_december = day_of_year >= 306;
    Date {
        year: 100 * century as i64 + year_of_century - 400 * CYCLES + i64::from(past_december),
        month: if past_december { month - 12 } else { month },
        day,
    }
}

/// The day number of a date. A day or month that is out of range carries over, so 31 April is 1 May.
pub(super) fn day_number(year: i64, month: u32, day: u32) -> i64 {
    // Years start in March, so that the leap day is the last.
    let (year, month) = (year + i64::from(month / 13), if month > 12 { month - 12 } else { month });
    let (year, month) = if month <= 2 { (year - 1, month + 12) } else { (year, month) };
    let century = year.div_euclid(100);
    let days_of_years =
        1461 * year.rem_euclid(100) / 4 + CYCLE_DAYS * century.rem_euclid(4) / 4 + CYCLE_DAYS * century.div_euclid(4);
    days_of_years + i64::from((979 * month - 2919) / 32) + i64::from(day) - 1 - MARCH_ZERO
}

/// The day of the week, where 0 is Sunday.
pub(super) fn weekday(day_number: i64) -> u32 {
    (day_number + 4).rem_euclid(7) as u32
}

pub(super) fn days_in_month(year: i64, month: u32) -> u32 {
    match month {
        2 if year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) => 29,
        2 => 28,
        // Months of 31 and 30 days alternate, and the pattern starts again in August.
        _ => 30 + ((month + (month >> 3)) & 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::{Datelike, NaiveDate};

    #[test]
    fn every_day_of_eight_centuries_agrees_with_chrono() {
        let first = NaiveDate::from_ymd_opt(1600, 1, 1).unwrap();
        let epoch = NaiveDate::from_ymd_opt(1970, 1, 1).unwrap();
        for date in first.iter_days().take(146_097 * 2) {
            let number = (date - epoch).num_days();
            let got = date_of(number);
            assert_eq!((got.year, got.month, got.day), (i64::from(date.year()), date.month(), date.day()));
            assert_eq!(day_number(got.year, got.month, got.day), number);
            assert_eq!(weekday(number), date.weekday().num_days_from_sunday());
            assert!(got.day <= days_in_month(got.year, got.month));
        }
    }

    #[test]
    fn the_ends_of_chronos_range_agree() {
        for date in [NaiveDate::MIN, NaiveDate::MAX, NaiveDate::from_ymd_opt(-1, 2, 28).unwrap()] {
            let number = (date - NaiveDate::from_ymd_opt(1970, 1, 1).unwrap()).num_days();
            let got = date_of(number);
            assert_eq!((got.year, got.month, got.day), (i64::from(date.year()), date.month(), date.day()));
            assert_eq!(day_number(got.year, got.month, got.day), number);
        }
    }

    #[test]
    fn a_day_or_month_past_its_end_runs_over() {
        assert_eq!(day_number(2026, 4, 31), day_number(2026, 5, 1));
        assert_eq!(day_number(2026, 2, 31), day_number(2026, 3, 3));
        assert_eq!(day_number(2026, 13, 1), day_number(2027, 1, 1));
        assert_eq!(days_in_month(2000, 2) + days_in_month(1900, 2) + days_in_month(2024, 2), 29 + 28 + 29);
    }
}
