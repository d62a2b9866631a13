//! Expands the recurrence rules (`RRULE`) of iCalendar events into exclusions. Begin with [`expand`].
//!
//! A rule that repeats every week or on one date of the year becomes an exclusion without an end. The `rrule` crate
//! lists the occurrences of the other rules up to a fixed date, because parsing does not know the current time. All
//! rules of a calendar share one budget of work, so that no calendar takes long to parse.

use chrono::{Datelike, NaiveDate, NaiveTime, TimeDelta, Timelike, Weekday};
use rrule::{Frequency, NWeekday, RRule, RRuleSet, Tz, Unvalidated};

use super::event::Event;
use super::extent::{DAY, Extent};
use super::omission::{Omission, Omissions};
use super::property::name;
use super::stamp::Stamp;
use crate::plan::exclusions::{Days, Rule};
use crate::plan::list;

/// The last day for which occurrences are listed.
const HORIZON: NaiveDate = NaiveDate::from_ymd_opt(2099, 12, 31).unwrap();
/// `rrule` searches for the next occurrence up to the year 10000, regardless of `UNTIL`. Moving all dates ahead by this
/// many years shortens a search that finds nothing. It is a multiple of 400, after which the Gregorian calendar
/// repeats.
const SHIFT_YEARS: i32 = 7600;
/// The real date at which a search by `rrule` ends, given [`SHIFT_YEARS`].
const LAST_SEARCHED: NaiveDate = NaiveDate::from_ymd_opt(10_000 - SHIFT_YEARS, 12, 31).unwrap();
/// The work allowed for one calendar. The unit, also of the costs below, is one day that `rrule` tests.
const BUDGET: i64 = 4_000_000;
const RULE_COST: i64 = 400;
const OCCURRENCE_COST: i64 = 40;
const MAX_RULE_BYTES: usize = 400;
const FIRST_YEAR: i32 = 1900;
/// The first year for which the clock changes of a `VTIMEZONE` are listed.
const FIRST_ZONE_YEAR: i32 = 2000;

/// One parsed `RRULE`.
pub(super) struct Recurrence {
    /// The rule without `COUNT`, `UNTIL` and times of day.
    rule: RRule<Unvalidated>,
    count: Option<usize>,
    /// The last day on which an occurrence can start.
    until: Option<NaiveDate>,
    ambiguity: Ambiguity,
}

/// When calendar programs disagree about the occurrences of a rule.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ambiguity {
    Never,
    /// If the rule does not match `DTSTART`.
    UnlessStartMatches,
    Always,
}

/// Why a rule was not expanded completely.
enum Unexpanded {
    /// The rule is invalid or matches no day.
    Invalid,
    /// The budget ran out, so the occurrences after this day are missing.
    After(NaiveDate),
}

impl Recurrence {
    /// Parses the rule of an event that starts on the day `first`. `last_day` converts the value of `UNTIL` to a day.
    /// Returns `None` if the rule is invalid or not supported.
    pub(super) fn parse<'a>(
        text: &str,
        first: NaiveDate,
        extent: Extent<'_>,
        last_day: impl Fn(Stamp<'a>) -> NaiveDate,
    ) -> Option<Self> {
        let text =
            Some(text).filter(|text| text.len() <= MAX_RULE_BYTES)?.to_ascii_uppercase().replace([' ', '\\'], "");
        let (mut kept, mut count, mut until) = (Vec::new(), None, None);
        let start = if let Extent::Period { start, .. } = extent { Some(start) } else { None };
        for part in list::split(&text, ';') {
            match part.split_once('=')? {
                ("BYHOUR", hour) if start.is_some_and(|start| hour.parse() != Ok(start.hour())) => return None,
                ("BYMINUTE", minute) if start.is_some_and(|start| minute.parse() != Ok(start.minute())) => return None,
                (_, "") | ("BYHOUR" | "BYMINUTE" | "BYSECOND", _) | ("RSCALE", "GREGORIAN") | ("SKIP", "OMIT") => {}
                ("COUNT", value) => count = Some(value.parse().ok().filter(|count| *count > 0)?),
                ("UNTIL", value) => until = Some(last_day(Stamp::parse(value, None)?)),
                ("FREQ", "YEARLY" | "MONTHLY" | "WEEKLY" | "DAILY") | ("INTERVAL" | "WKST" | "BYSETPOS", _) => {
                    kept.push(part)
                }
                ("BYMONTH" | "BYWEEKNO" | "BYYEARDAY" | "BYMONTHDAY" | "BYDAY", _) => kept.push(part),
                (name, _) if name.starts_with("X-") => {}
                _ => return None,
            }
        }
        let has = |name: &str| kept.iter().any(|part| part.starts_with(name));
        // Without a month, a yearly day of the month is in the month of DTSTART. `rrule` would take every month.
        let lacks_month = has("FREQ=YEARLY") && has("BYMONTHDAY=") && !has("BYMONTH=") && !has("BYDAY=");
        let month = lacks_month.then(|| format!("BYMONTH={}", first.month()));
        let is_ambiguous = lacks_month
            || (has("BYWEEKNO=") && !has("BYDAY="))
            || (has("FREQ=WEEKLY") && has("BYSETPOS="))
            || (count.is_some() && until.is_some());
        let is_within_year = has("FREQ=YEARLY") && !has("BYMONTH=");
        let is_bare_date = !has("FREQ=") && has("BYMONTH=") && !has("BYDAY=");
        kept.extend(month.as_deref().into_iter().chain(is_bare_date.then_some("FREQ=YEARLY")));
        kept.sort_unstable();
        kept.dedup();
        let rule: RRule<Unvalidated> = Some(kept.join(";")).filter(|text| text.is_ascii())?.parse().ok()?;
        // A rule that mixes weekdays with and without a number, as in `BYDAY=MO,1TU`, is not supported: `rrule` finds
        // only the days that both kinds have in common.
        let weekdays = rule.get_by_weekday();
        let plain = weekdays.iter().filter(|day| matches!(day, NWeekday::Every(_))).count();
        let has_positions = !rule.get_by_set_pos().is_empty();
        let is_valid = rule.get_interval() > 0
            && (plain == 0 || plain == weekdays.len())
            && !(has_positions && rule.get_freq() == Frequency::Daily);
        // Some programs count DTSTART as an occurrence even if the rule does not match it, and some read the fourth
        // Thursday of a year as that of DTSTART's month.
        let ambiguity = if is_ambiguous {
            Ambiguity::Always
        } else if count.is_some() || (is_within_year && plain < weekdays.len()) {
            Ambiguity::UnlessStartMatches
        } else {
            Ambiguity::Never
        };
        is_valid.then_some(Self { rule, count, until, ambiguity })
    }

    /// If the rule has no end and [`Days`] can express it, the days that it excludes and the length of one occurrence.
    fn endless(&self, event: &Event<'_>) -> Option<(Vec<Days>, TimeDelta)> {
        let (rule, first) = (&self.rule, event.first);
        let Extent::Days(length) = event.extent else { return None };
        let is_plain =
            rule.get_by_set_pos().is_empty() && rule.get_by_year_day().is_empty() && rule.get_by_week_no().is_empty();
        if !is_plain || self.count.is_some() || self.until.is_some() || rule.get_interval() != 1 {
            return None;
        }
        let weekly = |day: Weekday| Days::Weekly(day, (1..length.num_days().min(7)).fold(day, |day, _| day.succ()));
        let days = match (rule.get_freq(), rule.get_by_month(), rule.get_by_month_day(), rule.get_by_weekday()) {
            (Frequency::Yearly, months, days, [])
                if months.iter().all(|month| u32::from(*month) == first.month())
                    && days.iter().all(|day| u32::try_from(*day) == Ok(first.day())) =>
            {
                // An event that lasts beyond the end of February covers different dates in a leap year, so a yearly
                // range cannot express it.
                let is_end_of_february = |day: NaiveDate| day.month() == 2 && day.day() >= 28;
                if first
                    .iter_days()
                    .take_while(|day| *day - first < length - TimeDelta::days(1))
                    .any(is_end_of_february)
                {
                    return None;
                }
                vec![Days::Yearly(first, first + length - TimeDelta::days(1))]
            }
            (Frequency::Daily, [], [], []) => vec![Days::Weekly(Weekday::Mon, Weekday::Sun)],
            (Frequency::Weekly, [], [], []) => vec![weekly(first.weekday())],
            (Frequency::Daily | Frequency::Weekly, [], [], weekdays) => {
                let every = |day: &NWeekday| if let NWeekday::Every(day) = day { Some(weekly(*day)) } else { None };
                weekdays.iter().map(every).collect::<Option<_>>()?
            }
            _ => return None,
        };
        Some((days, length))
    }

    /// The estimated work for `rrule` to search through `days` days.
    fn cost(&self, days: i64) -> i64 {
        let rule = &self.rule;
        let period_days = match rule.get_freq() {
            Frequency::Yearly => 365,
            Frequency::Monthly => 30,
            Frequency::Weekly => 7,
            _ => 1,
        };
        let values = rule.get_by_weekday().len() + rule.get_by_month_day().len() + rule.get_by_year_day().len();
        let positions = rule.get_by_set_pos().len() as i64;
        let period_cost = 20 + period_days + period_days * values as i64 / 8 + 20 * positions;
        // Long intervals are skipped month by month.
        days * period_cost / period_days / i64::from(rule.get_interval()) + days / 30
    }

    /// The estimated work to start a search. `rrule` lists a whole month or year at once, even if only one occurrence
    /// is taken.
    fn fixed_cost(&self) -> i64 {
        let rule = &self.rule;
        let months = match (rule.get_freq(), rule.get_by_month().len()) {
            (Frequency::Yearly, 0) => 12,
            (Frequency::Yearly, months) => months,
            _ => 1,
        };
        let monthly = rule.get_by_month_day().len() + 5 * rule.get_by_weekday().len();
        let days = months * monthly + rule.get_by_year_day().len() + 7 * rule.get_by_week_no().len();
        RULE_COST + 2 * OCCURRENCE_COST * days.min(366) as i64
    }

    /// The rule for `rrule`, starting [`SHIFT_YEARS`] after `first`.
    fn build(&self, first: NaiveDate) -> Option<RRuleSet> {
        let first = Some(first).filter(|first| first.year() >= FIRST_YEAR)?;
        let start = first.with_year(first.year() + SHIFT_YEARS)?.and_time(NaiveTime::MIN);
        Some(self.rule.clone().build(start.and_local_timezone(Tz::UTC).single()?).ok()?.limit())
    }

    /// Adds the occurrences after the first to `rules`, and subtracts their cost from `share`, this rule's part of the
    /// budget. The last search may make `share` negative. Returns whether calendar programs disagree about the
    /// occurrences.
    fn expand(&self, event: &Event<'_>, share: &mut i64, rules: &mut Vec<Rule>) -> Result<bool, Unexpanded> {
        let (first, mut last) = (event.first, self.until.map_or(HORIZON, |until| until.min(HORIZON)));
        if let Some((days, length)) = self.endless(event) {
            // The endless exclusion begins after the last exception. The occurrences before that are listed one by one.
            let exception = event.exceptions().filter_map(|days| days.range(..=HORIZON).next_back()).max();
            let since = exception.filter(|day| **day >= first).map_or(first, |day| *day + length);
            rules.extend(days.into_iter().map(|days| Rule::whole(days, since)));
            last = last.min(since - TimeDelta::days(1));
        }
        let mut is_ambiguous = self.ambiguity == Ambiguity::Always;
        if last <= first || self.count == Some(1) {
            return Ok(is_ambiguous);
        } else if *share <= 0 {
            return Err(Unexpanded::After(first));
        }
        *share -= self.fixed_cost();
        let (set, mut reached) = (self.build(first).ok_or(Unexpanded::Invalid)?, first);
        let mut days = days_of(&set).peekable();
        is_ambiguous |= self.ambiguity == Ambiguity::UnlessStartMatches && days.peek() != Some(&first);
        // DTSTART is the first occurrence, whether the rule matches it or not.
        for (count, day) in (2..).zip(days.filter(|day| *day > first)) {
            *share -= OCCURRENCE_COST + self.cost((day - reached).num_days());
            reached = day;
            rules.extend(event.on(day, event.extent).filter(|_| day <= last));
            if day >= last || self.count == Some(count) {
                return Ok(is_ambiguous);
            } else if *share <= 0 {
                return Err(Unexpanded::After(day));
            }
        }
        *share -= self.cost((LAST_SEARCHED - reached).num_days());
        if reached == first { Err(Unexpanded::Invalid) } else { Ok(is_ambiguous) }
    }
}

/// The days of a rule that [`Recurrence::build`] has built.
fn days_of(set: &RRuleSet) -> impl Iterator<Item = NaiveDate> {
    set.into_iter().filter_map(|at| at.date_naive().with_year(at.year() - SHIFT_YEARS))
}

/// The days on which a `VTIMEZONE` changes its clocks by the rule `text`, which starts on the day `first`. `last_day`
/// converts the value of `UNTIL` to a day. Returns `None` unless the rule matches about one day in every year.
pub(super) fn yearly_days<'a>(
    text: &str,
    first: NaiveDate,
    last_day: impl Fn(Stamp<'a>) -> NaiveDate,
) -> Option<Vec<NaiveDate>> {
    let recurrence = Recurrence::parse(text, first, Extent::Days(DAY), last_day)?;
    let rule = &recurrence.rule;
    let values = rule.get_by_weekday().len() + rule.get_by_month_day().len() + rule.get_by_set_pos().len();
    let is_simple = rule.get_by_month().len() <= 1 && rule.get_by_year_day().is_empty() && values <= 8;
    if rule.get_freq() != Frequency::Yearly || rule.get_interval() != 1 || !is_simple {
        return None;
    }
    // Outlook starts its rules in 1601.
    let start = first.with_year(first.year().max(FIRST_ZONE_YEAR))?;
    let last_year = recurrence.count.map_or(HORIZON.year(), |count| first.year() + count.min(10_000) as i32 - 1);
    let last = recurrence.until.map_or(HORIZON, |until| until.min(HORIZON));
    let set = recurrence.build(start)?;
    let mut found = days_of(&set).peekable();
    found.peek()?;
    let mut days: Vec<NaiveDate> = Vec::new();
    for day in found.take_while(|day| *day <= last && day.year() <= last_year) {
        if days.last().is_some_and(|previous| previous.year() == day.year()) {
            return None;
        }
        days.push(day);
    }
    Some(days)
}

/// Fills in the [`occurrences`](Event::occurrences) of all events.
pub(super) fn expand(files: &mut [(Vec<Event<'_>>, Omissions)]) {
    let mut pending = Vec::new();
    for (file, (events, _)) in files.iter_mut().enumerate() {
        for (index, event) in events.iter_mut().enumerate() {
            let listed = [(event.first, event.extent)].into_iter().chain(event.added.iter().copied());
            event.occurrences = listed.filter_map(|(day, extent)| event.on(day, extent)).collect();
            pending.extend(event.rules.iter().enumerate().map(|(number, rule)| {
                let last = rule.until.map_or(HORIZON, |until| until.min(HORIZON));
                let days = rule.count.map_or((last - event.first).num_days(), |count| count.min(1000) as i64 * 366);
                (if rule.endless(event).is_some() { 0 } else { days }, file, index, number)
            }));
        }
    }
    // Short rules go first. The budget that they leave is shared equally, so that an expensive rule cannot cost another
    // rule its nearest years.
    pending.sort_unstable();
    // The work of parsing the rules is deducted too.
    let mut budget = (BUDGET - 2 * RULE_COST * pending.len() as i64).max(BUDGET / 8);
    for (left, (_, file, index, number)) in (1..=pending.len() as i64).rev().zip(pending) {
        let (events, omissions) = &mut files[file];
        let event = &events[index];
        let named = || name(&event.title, Some(event.first));
        let share = (budget / left).max(budget.min(25 * RULE_COST));
        let (mut unspent, mut occurrences) = (share, Vec::new());
        match event.rules[number].expand(event, &mut unspent, &mut occurrences) {
            Ok(false) => {}
            Ok(true) => omissions.add(Omission::Ambiguous, named),
            Err(Unexpanded::Invalid) => omissions.add(Omission::Rule, named),
            Err(Unexpanded::After(day)) => {
                omissions.add(Omission::Budget, || format!("{} lacks occurrences after {day}", named()))
            }
        }
        events[index].occurrences.extend(occurrences);
        budget -= share - unspent;
    }
}
