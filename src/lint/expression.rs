//! Lint rules for cron expressions and time zone names: invalid ones, and valid ones that probably do not mean what
//! their author intended.

use chrono::Month;

use super::finding::{Check, annotation_field, quoted};
use super::suggest::nearest;
use super::{LintFinding, LintRule, Severity};
use crate::model::masked_error;
use crate::plan::{CronJobObject, Expressions, PREFIX, schedule_fix};
use crate::schedule::{STAR, Schedule, Zone};

const SCHEDULE: &str = "spec.schedule";

/// The path of the field that decides when `cronjob` runs: the annotation `schedules` if set, otherwise
/// `spec.schedule`.
pub(super) fn schedule_field(cronjob: &CronJobObject) -> String {
    if cronjob.policy().schedules.is_some() {
        annotation_field(&format!("{PREFIX}schedules"))
    } else {
        SCHEDULE.to_owned()
    }
}

/// Splits a schedule with a `TZ=` or `CRON_TZ=` prefix into the time zone and the cron expression.
pub(super) fn split_zone(schedule: &str) -> Option<(&str, &str)> {
    let (zone, rest) = schedule.trim_start_matches("CRON_").strip_prefix("TZ=")?.split_once(' ')?;
    Some((zone, rest.trim()))
}

pub(super) fn check(check: &mut Check<'_>, cronjob: &CronJobObject) {
    if let Some(name) = cronjob.spec.time_zone.as_deref() {
        check_zone(check, "spec.timeZone", name);
    }
    let mut schedule = &*cronjob.spec.schedule;
    if let Some((zone, rest)) = split_zone(schedule) {
        let fix = format!("write `schedule: {}` and `timeZone: {zone}`", quoted(rest));
        let finding = LintFinding::new(
            LintRule::TimeZoneInSchedule,
            "the API server rejects TZ= and CRON_TZ= in new CronJobs",
            fix,
        );
        let severity = if check.object.is_exported() { Severity::Warning } else { Severity::Error };
        check.add(SCHEDULE, LintFinding { severity, ..finding });
        check_zone(check, SCHEDULE, zone);
        schedule = rest;
    }
    let parsed = Schedule::parse(schedule);
    if let Some(error) = parsed.as_ref().err().filter(|_| !cronjob.spec.schedule.is_empty()) {
        let fix = match schedule_fix(error) {
            Some(fix) => fix,
            None if schedule.starts_with('@') => {
                "write @hourly, @daily, @weekly, @monthly, @yearly, or @every with h, m or s, as in `@every 24h`"
                    .to_owned()
            }
            None => {
                "write minute (0-59), hour (0-23), day of month (1-31), month (1-12) and day of week (0-6)".to_owned()
            }
        };
        check.report(
            LintRule::InvalidSchedule,
            SCHEDULE,
            format!("{} is not valid: {}", quoted(schedule), masked_error(schedule, error)),
            fix,
        );
    }
    let effective = cronjob.policy().schedules.as_ref().map(Expressions::text).or(parsed.ok().map(|_| schedule));
    for expression in effective.into_iter().flat_map(|text| text.split("; ")).filter_map(Expression::parse) {
        // An impossible date is a common way to write a CronJob that is only started by hand.
        let dates = expression
            .missing_dates()
            .filter(|finding| finding.id != LintRule::ImpossibleDate || !cronjob.spec.suspend);
        let steps = (0..UNITS.len()).map(|index| expression.uneven_step(index));
        for finding in [dates, expression.both_days(), expression.every_minute()].into_iter().chain(steps).flatten() {
            check.add(&schedule_field(cronjob), finding);
        }
    }
}

/// Reports `name` unless it is an IANA time zone, and suggests the zone that was probably meant.
fn check_zone(check: &mut Check<'_>, field: &str, name: &str) {
    if !matches!(name, "" | "Local") && Zone::load(name, Zone::UTC).is_ok() {
        return;
    }
    let city = |zone: &str| zone.rsplit('/').next().unwrap_or_default().trim().replace(' ', "_").to_lowercase();
    // Only geographic names are candidates for a typing error. An abbreviation or an offset that differs by one
    // character is simply another zone.
    let geographic = Zone::names().filter(|zone| zone.contains('/') && !zone.starts_with("Etc/"));
    let meant = Zone::names().filter(|zone| !zone.contains("GMT")).find(|zone| city(zone) == city(name));
    let fix = match meant.or_else(|| nearest(name, geographic).filter(|_| name.contains('/'))) {
        Some(zone) => format!("did you mean {zone}?"),
        None => "write an IANA name such as Europe/Berlin or Etc/UTC".to_owned(),
    };
    check.report(LintRule::InvalidTimeZone, field, format!("{} is not a time zone", quoted(name)), fix);
}

/// For each cron field: its unit, the period after which it restarts, and its number of values.
const UNITS: [(&str, &str, u32); 5] =
    [("minute", "hour", 60), ("hour", "day", 24), ("day", "month", 31), ("month", "year", 12), ("day", "week", 7)];
// The indexes of the cron fields.
const MINUTE: usize = 0;
const HOUR: usize = 1;
const DAY: usize = 2;
const MONTH: usize = 3;
const WEEKDAY: usize = 4;

/// A valid expression with five fields.
struct Expression<'a> {
    text: &'a str,
    words: [&'a str; 5],
    /// The values that each field matches, as a bit set; `None` if the field uses `L`, `W` or `#`.
    sets: [Option<u64>; 5],
}

impl<'a> Expression<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let words: [&str; 5] = text.split_whitespace().take(5).collect::<Vec<_>>().try_into().ok()?;
        let sets = std::array::from_fn(|index| Expressions::field_set(index, words[index]));
        Some(Self { text, words, sets })
    }

    fn is_star(&self, index: usize) -> bool {
        self.sets[index].is_some_and(|set| set & STAR != 0)
    }

    fn values(&self, index: usize) -> Vec<u8> {
        (0..60).filter(|value| self.sets[index].is_some_and(|set| set & 1 << value != 0)).collect()
    }

    /// The expression with some fields replaced, in quotes.
    fn with(&self, changes: &[(usize, &str)]) -> String {
        let mut words: Vec<&str> = self.text.split_whitespace().collect();
        changes.iter().for_each(|(index, word)| words[*index] = word);
        format!("{:?}", words.join(" "))
    }

    /// The rule `both-day-fields`. If both day fields are restricted, cron runs when either matches, not when both do.
    fn both_days(&self) -> Option<LintFinding> {
        let is_and = self.is_star(DAY) || self.is_star(WEEKDAY) || Expressions::requires_both_days(self.words[WEEKDAY]);
        if is_and || self.values(DAY).len() + self.values(WEEKDAY).len() == 31 + 7 {
            return None;
        }
        let (text, day, weekday) = (self.text, self.words[DAY], self.words[WEEKDAY]);
        let message =
            format!("{text:?} runs when the day of the month is {day} and also when the day of the week is {weekday}");
        let week = ["1-7", "8-14", "15-21", "22-28"].iter().position(|week| *week == day);
        let finding = |fix: String| LintFinding::new(LintRule::BothDayFields, message, fix);
        Some(match (week, &self.values(WEEKDAY)[..]) {
            _ if weekday.starts_with('+') => {
                let fix =
                    format!("to require both, write + before a name in the annotation {PREFIX}schedules, as in +MON");
                finding(fix).needing_adoption()
            }
            (Some(week), [weekday]) => {
                let both = self.with(&[(DAY, "*"), (WEEKDAY, &format!("{weekday}#{}", week + 1))]);
                finding(format!("to require both, set the annotation {PREFIX}schedules: {both}")).needing_adoption()
            }
            _ => finding(format!("write {} or {}", self.with(&[(WEEKDAY, "*")]), self.with(&[(DAY, "*")]))),
        })
    }

    /// The rule `uneven-step` for the field at `index`. A step such as `*/7` restarts with each period, so its
    /// intervals are equal only if it divides the period.
    fn uneven_step(&self, index: usize) -> Option<LintFinding> {
        let (word, (unit, period, size)) = (self.words[index], UNITS[index]);
        let (range, step) = word.split_once('/').filter(|_| !word.contains(','))?;
        let (step, values) = (step.parse::<u32>().ok()?, self.values(index));
        let (first, last) = (u32::from(*values.first()?), u32::from(*values.last()?));
        // A range is a deliberate window, unless it only shifts the step within the hour or the day.
        let is_shift = index <= HOUR && first < step && range.ends_with(&format!("-{}", size - 1));
        if size.is_multiple_of(step) || range.contains('-') && !is_shift {
            return None;
        }
        let effect = if first == last {
            format!("it matches once per {period}, not every {step} {unit}s")
        } else if index == DAY {
            format!("the interval across the end of a month is not always {step} days")
        } else {
            format!("the interval from {unit} {last} to {unit} {first} is {} instead of {step}", size + first - last)
        };
        let divisor = (2..size)
            .filter(|divisor| step < size && size.is_multiple_of(*divisor))
            .min_by_key(|divisor| divisor.abs_diff(step));
        let fix = match (divisor, index) {
            (Some(divisor), _) => format!(
                "use a step that divides {size}, as in {}",
                self.with(&[(index, &format!("{range}/{divisor}"))])
            ),
            (None, MINUTE) => format!("for a fixed interval, write \"@every {step}m\""),
            (None, HOUR) => format!("for a fixed interval, write \"@every {step}h\""),
            (None, MONTH) => "list the months".to_owned(),
            (None, _) => format!("list the days, or write \"@every {}h\" for a fixed interval", u64::from(step) * 24),
        };
        Some(LintFinding::new(LintRule::UnevenStep, format!("{word} restarts every {period}, so {effect}"), fix))
    }

    /// The rule `every-minute`. `* 3 * * *` runs 60 times, where its author usually meant `0 3 * * *`.
    fn every_minute(&self) -> Option<LintFinding> {
        // A range of hours is a deliberate window, and so is `*/1`.
        let has_single_hours = !self.is_star(HOUR) && self.values(HOUR).windows(2).all(|pair| pair[1] - pair[0] > 1);
        (self.words[MINUTE] == "*" && has_single_hours).then(|| {
            let fix =
                format!("write {} to run once, or 0-59 as the minute if this is intended", self.with(&[(MINUTE, "0")]));
            LintFinding::new(LintRule::EveryMinute, format!("{:?} runs 60 times in each matching hour", self.text), fix)
        })
    }

    /// The rules `impossible-date` (such as February 30) and `short-month` (such as day 31 of every month).
    fn missing_dates(&self) -> Option<LintFinding> {
        const LEAP_YEAR: i32 = 2000;
        // `Schedule::next` searches five years, which include a leap day.
        if Schedule::parse(self.text).is_ok_and(|schedule| schedule.next(Default::default(), Zone::UTC).is_none()) {
            let fix = "choose a day that the month has, or set `suspend: true` if it is only started by hand";
            return Some(LintFinding::new(
                LintRule::ImpossibleDate,
                format!("{:?} matches no date, so it never runs", self.text),
                fix,
            ));
        }
        let days = self.values(DAY);
        let last = *days.last().filter(|_| self.is_star(WEEKDAY) && !self.words[DAY].contains('/'))?;
        // With `28-31`, the last day of a short month stands in for the missing ones.
        let lacks =
            |month: &Month, year| month.num_days(year).is_some_and(|length| length < last && !days.contains(&length));
        let months = self.values(MONTH).into_iter().filter_map(|month| Month::try_from(month).ok());
        let name = |month: Month| if lacks(&month, LEAP_YEAR) { month.name() } else { "February outside leap years" };
        let short: Vec<&str> = months.filter(|month| lacks(month, LEAP_YEAR + 1)).map(name).collect();
        (!short.is_empty()).then(|| {
            let message = format!("the run on day {last} is skipped in {}", short.join(", "));
            let fix = format!("use a day up to 28, or L for the last day in the annotation {PREFIX}schedules");
            LintFinding::new(LintRule::ShortMonth, message, fix).needing_adoption()
        })
    }
}
