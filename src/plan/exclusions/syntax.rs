//! Parses the lists of the annotation `exclude` and of calendars into [`Rule`]s. Begin with [`ListReader::read`].
//!
//! A list has *entries*, separated by semicolons or line breaks, and an entry has *items*, separated by commas. A
//! *window* is a range of times of the day, such as `22:00..06:00`. A spelling is accepted if it has only one meaning.

use std::mem::discriminant;

use chrono::{NaiveDate, NaiveTime, TimeDelta, Weekday};

use super::rule::{DAY_S, Days, Part, Rule};
use crate::model::WallTime;
use crate::plan::list::{lines, split};
use crate::plan::{Mistake, UserTime, quoted, user_time};
use crate::schedule::Zone;

const MAX_ENTRIES: usize = 10_000;
/// The size of the merged tables grows with the square of this number.
const MAX_WINDOWS: usize = 2000;
/// How many pieces of comments are checked for whether they were meant as entries.
const MAX_SUSPECTS: usize = 500;
pub(in crate::plan) const MAX_WARNINGS: usize = 5;
const EXAMPLES: &str = "entries such as 2026-12-25; 2026-12-24..2027-01-02; 12-25; Sat,Sun; Mon..Fri 22:00..06:00";

/// Collects the rules of one or more lists. The limits apply to all of them together.
#[derive(Default)]
pub(in crate::plan) struct ListReader {
    pub(in crate::plan) rules: Vec<Rule>,
    /// The number of recurring windows in `rules`.
    windows: usize,
    /// The number of pieces of comments that have been checked.
    suspects: usize,
}

/// One comma-separated part of an entry. A window is a pair of seconds from midnight.
#[derive(Clone, Copy)]
enum Item {
    /// `2026-12-24T18:00..2026-12-25T06:00`.
    Period(Rule),
    /// `Mon..Fri`, `12-25` or `2026-12-24..2027-01-02`.
    Days(Days),
    /// `22:00..06:00`.
    Window((i64, i64)),
    /// `Mon..Fri 22:00..06:00`.
    Both(Days, (i64, i64)),
    /// `Fri 18:00..Mon 06:00`. The seconds count from the start of the first weekday, and span less than a week.
    InWeek(Weekday, (i64, i64)),
}

impl ListReader {
    /// Adds the rules of the list `text`, and returns the warnings about it.
    pub(in crate::plan) fn read(&mut self, text: &str) -> Result<Vec<Mistake>, Mistake> {
        let lines = || lines(text).map(|line| line.split_once('#').unwrap_or((line, "")));
        let mut warnings = Vec::new();
        for (entries, comment) in lines() {
            for entry in split(entries, ';') {
                warnings.extend(self.read_entry(entry)?.filter(|_| warnings.len() < MAX_WARNINGS));
            }
            if !entries.is_empty() {
                warnings.extend(self.entry_in_comment(comment));
            }
        }
        // A line that is only a comment is deliberate, unless it is the only line: then YAML may have folded the whole
        // list into it.
        if let (Some(("", comment)), None) = (lines().next(), lines().nth(1))
            && let Some((_, rest)) = comment.trim().split_once(' ')
        {
            warnings.extend(self.entry_in_comment(rest));
        }
        warnings.truncate(MAX_WARNINGS);
        Ok(warnings)
    }

    /// Adds the rules of one entry. Returns a warning if the entry may not mean what its author meant.
    fn read_entry(&mut self, entry: &str) -> Result<Option<Mistake>, Mistake> {
        if self.rules.len() + split(entry, ',').count() > MAX_ENTRIES {
            let message = format!("the lists have more than {MAX_ENTRIES} entries");
            return Err(Mistake::new(message, "remove those in the past, or join days into ranges"));
        }
        let items = items(entry).ok_or_else(|| invalid(entry))?;
        // In `Fri, Sat 22:00..06:00`, the window of the last item applies to all the days.
        let shared = match items.split_last() {
            Some((Item::Both(_, window), rest)) if rest.iter().all(|item| matches!(item, Item::Days(_))) => {
                Some(*window)
            }
            _ => None,
        };
        let shape = |item: &Item| (matches!(item, Item::Window(_)), matches!(item, Item::Both(..)));
        if shared.is_none() && items.windows(2).any(|pair| shape(&pair[0]) != shape(&pair[1])) {
            let message = format!("{} does not say on which days each window applies", quoted(entry));
            return Err(Mistake::new(message, "separate entries by semicolons, as in Sat,Sun; Mon..Fri 22:00..06:00"));
        }
        for item in &items {
            match (*item, shared) {
                (Item::Period(rule), _) => self.add(rule),
                (Item::Days(days), None) => self.add(Rule::whole(days, NaiveDate::MIN)),
                (Item::Days(days), Some(window)) | (Item::Both(days, window), _) => {
                    self.add(Rule::window(days, window))
                }
                (Item::Window(window), _) => self.add(Rule::window(Days::Weekly(Weekday::Mon, Weekday::Sun), window)),
                (Item::InWeek(mut day, (mut from, mut to)), _) => {
                    while to > 0 {
                        self.add(Rule::window(Days::Weekly(day, day), (from, to.min(DAY_S))));
                        (day, from, to) = (day.succ(), 0, to - DAY_S);
                    }
                }
            }
        }
        if self.windows > MAX_WINDOWS {
            let message = format!("the lists have more than {MAX_WINDOWS} recurring windows");
            return Err(Mistake::new(message, "join windows that touch, or remove those in the past"));
        }
        Ok((shared.is_some() && looks_joined(entry, &items)).then(|| joined(entry)).or_else(|| reversed(entry, &items)))
    }

    fn add(&mut self, rule: Rule) {
        self.windows += usize::from(matches!(rule, Rule::Recurring(_, Part::Window(..))));
        self.rules.push(rule);
    }

    /// A warning if `comment` contains an entry, as it does after YAML has folded two lines into one.
    fn entry_in_comment(&mut self, comment: &str) -> Option<Mistake> {
        let words = comment.split_whitespace().map(|word| word.trim_end_matches([',', ';']));
        let words = words.filter(|word| word.len() >= 5 && (word.contains(['-', ',']) || word.contains("..")));
        let suspects = comment.split(';').skip(1).map(str::trim).chain(words).filter(|text| text.len() <= 80);
        let mut suspects = suspects.take(MAX_SUSPECTS - self.suspects).inspect(|_| self.suspects += 1);
        let entry = suspects.find(|text| items(text).is_some_and(|items| !items.is_empty()))?;
        Some(Mistake::new(
            format!("{} is inside a comment, so it is not excluded", quoted(entry)),
            "put it on a line of its own (in YAML, use | and not >), or reword the comment",
        ))
    }
}

/// Whether an entry whose days share one window looks like separate entries that were joined by a comma.
/// `Sat,Sun, Mon..Fri 22:00..06:00` does. `Fri, Sat 22:00..06:00` and `12-24,12-31 12:00..24:00` do not.
fn looks_joined(entry: &str, items: &[Item]) -> bool {
    let days = || {
        items
            .iter()
            .filter_map(|item| if let Item::Days(days) | Item::Both(days, _) = item { Some(days) } else { None })
    };
    let spaced = entry.split(',').skip(1).filter(|item| item.starts_with(char::is_whitespace)).count();
    let are_weekdays = days().all(|days| matches!(days, Days::Weekly(first, last) if first == last));
    let is_mixed = days().zip(days().skip(1)).any(|(one, other)| discriminant(one) != discriminant(other));
    is_mixed || (spaced > 0 && items.len() > 1 && !(are_weekdays && spaced + 1 >= items.len()))
}

/// A warning about a yearly range such as `12-29..12-27`. Wrapping around the year is allowed, but if that leaves less
/// than a month, the ends were probably swapped.
fn reversed(entry: &str, items: &[Item]) -> Option<Mistake> {
    let is_reversed = |item: &Item| {
        matches!(item, Item::Days(Days::Yearly(first, last)) | Item::Both(Days::Yearly(first, last), _)
            if (2..=31).contains(&(*first - *last).num_days()))
    };
    let message = || format!("{} wraps around the year, so it excludes nearly every day", quoted(entry));
    items.iter().any(is_reversed).then(|| Mistake::new(message(), "write the earlier day first, or split it at 12-31"))
}

/// The error for an entry that cannot be parsed, with specific advice for common mistakes.
fn invalid(entry: &str) -> Mistake {
    let ends = range(entry, |text| Some(UserTime::parse(text).ok()?.resolve(Zone::UTC)));
    match &*entry.to_ascii_lowercase() {
        _ if ends.is_some_and(|(from, to)| from > to) => Mistake::expected(entry, "the earlier date first"),
        // Which days these words mean differs from country to country.
        "weekend" | "weekends" | "weekdays" | "workdays" => {
            Mistake::expected(entry, "the days, as in Sat,Sun or Mon..Fri")
        }
        _ => Mistake::expected(entry, EXAMPLES),
    }
}

/// The warning for an entry to which [`looks_joined`] applies.
fn joined(entry: &str) -> Mistake {
    Mistake::new(
        format!("in {}, the window applies to every listed day, so none is excluded as a whole", quoted(entry)),
        "separate the entries by semicolons, and repeat the window wherever it should apply",
    )
}

/// Parses the items of an entry. Typographic dashes and the ellipsis character are read as `-` and `..`.
fn items(entry: &str) -> Option<Vec<Item>> {
    let entry = entry.replace(['\u{2010}', '\u{2011}', '\u{2013}', '\u{2014}', '\u{2212}'], "-");
    split(user_time::unquoted(&entry.replace('\u{2026}', "..")), ',').map(user_time::unquoted).map(item).collect()
}

/// Parses `DAYS`, `WINDOW`, `DAYS WINDOW` or `TIME..TIME`.
fn item(text: &str) -> Option<Item> {
    if !text.contains(':') && !text.ends_with(['m', 'M']) {
        return days(text).map(Item::Days);
    }
    let both = || {
        let splits = text.rmatch_indices(|c: char| c.is_whitespace() || c == 'T');
        let splits = splits.map(|(index, separator)| (&text[..index], &text[index + separator.len()..]));
        let mut splits = splits.filter(|(_, rest)| rest.starts_with(|c: char| c.is_ascii_digit())).take(4);
        splits.find_map(|(before, rest)| window(rest).and_then(|window| Some(Item::Both(days(before.trim())?, window))))
    };
    window(text).map(Item::Window).or_else(both).or_else(|| period(text).map(Item::Period)).or_else(|| in_week(text))
}

/// Parses a weekly period such as `Fri 18:00..Mon 06:00`.
fn in_week(text: &str) -> Option<Item> {
    let ((first, from), (last, to)) = range(text, |text| {
        let (day, time) = text.split_once(' ')?;
        Some((weekday(day)?, (user_time::time_of_day(time)? - NaiveTime::MIN).num_seconds().min(DAY_S - 1)))
    })?;
    let length = (i64::from(last.days_since(first)) * DAY_S + to - from).rem_euclid(7 * DAY_S);
    (length > 0).then_some(Item::InWeek(first, (from, from + length)))
}

/// Parses a weekday, a day of the year or a date, or a range of one of these.
fn days(text: &str) -> Option<Days> {
    fn one_or_range<T: Copy>(text: &str, parse: impl Fn(&str) -> Option<T>) -> Option<(T, T)> {
        let one = || parse(text).map(|day| (day, day));
        if text.contains("..") { range(text, &parse) } else { one().or_else(|| range(text, &parse)) }
    }
    let yearly = || one_or_range(text, month_and_day).map(|(first, last)| Days::Yearly(first, last));
    let dates = || one_or_range(text, user_time::date).filter(|(first, last)| first <= last);
    let weekly = one_or_range(text, weekday).map(|(first, last)| Days::Weekly(first, last));
    weekly.or_else(yearly).or_else(|| dates().map(|(first, last)| Days::Dates(first, last)))
}

/// Parses `Dec 27` or `12-27`. Both numbers need two digits, so that a range of days such as `1-5` is not read as 5
/// January.
fn month_and_day(text: &str) -> Option<NaiveDate> {
    if text.contains(char::is_alphabetic) {
        return user_time::date(&format!("{text} 1972"));
    }
    let (month, day) = Some(text).filter(|text| text.len() == 5)?.split_once('-')?;
    // The year does not matter, but it must be a leap year, so that `02-29` is valid.
    NaiveDate::from_ymd_opt(1972, month.parse().ok()?, day.trim().parse().ok()?)
}

/// Parses at least the first three letters of the name of a weekday, or its plural.
fn weekday(text: &str) -> Option<Weekday> {
    const NAMES: [&str; 7] = ["mondays", "tuesdays", "wednesdays", "thursdays", "fridays", "saturdays", "sundays"];
    let is_start = |name: &&str| name.get(..text.len()).is_some_and(|start| start.eq_ignore_ascii_case(text));
    NAMES.iter().any(is_start).then(|| text.get(..3)?.parse().ok())?
}

/// Parses a window into seconds from midnight. If it lasts past midnight, its end is more than [`DAY_S`].
fn window(text: &str) -> Option<(i64, i64)> {
    let time = |text: &str| match text {
        "24:00" | "24:00:00" => Some(TimeDelta::days(1)),
        _ if !text.starts_with(|c: char| c.is_ascii_digit()) || text.contains('-') => None,
        _ => Some(user_time::time_of_day(text)? - NaiveTime::MIN),
    };
    let (from, to) = range(text, time).filter(|(from, to)| from != to)?;
    let [from_s, to_s] = [from, to].map(|time| seconds(WallTime::UNIX_EPOCH + time).min(DAY_S));
    Some((from_s, if to < from { to_s + DAY_S } else { to_s }))
}

/// Parses a range between two dates with times. Either both ends have a UTC offset or neither has. The end must have a
/// time, because a date alone leaves open whether that day is included.
fn period(text: &str) -> Option<Rule> {
    splits(text).filter(|(_, to)| to.contains(':')).find_map(|(from, to)| {
        match (UserTime::parse(to).ok()?, UserTime::parse(from).ok()?) {
            (UserTime::Exact(to), UserTime::Exact(from)) if from < to => Some(Rule::Exact(seconds(from), seconds(to))),
            (UserTime::Local(to), UserTime::Local(from)) if from < to => {
                Some(Rule::Local(seconds(from.and_utc()), seconds(to.and_utc())))
            }
            _ => None,
        }
    })
}

/// The seconds since 1970, rounded up. The rounding does not affect scheduled times, which are whole seconds.
fn seconds(at: WallTime) -> i64 {
    at.timestamp() + i64::from(at.timestamp_subsec_nanos() > 0)
}

fn range<T>(text: &str, parse: impl Fn(&str) -> Option<T>) -> Option<(T, T)> {
    splits(text).find_map(|(from, to)| Some((parse(from)?, parse(to)?)))
}

/// The ways to split `text` into the two ends of a range. Dates contain dashes or slashes themselves, so only the
/// middle one of those can be the separator.
fn splits(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let middle = |separator: char| {
        let count = text.matches(separator).count();
        let (index, _) = text.match_indices(separator).nth(count / 2).filter(|_| count % 2 == 1)?;
        Some((&text[..index], &text[index + 1..]))
    };
    let plain = text.split_once("..").or_else(|| text.split_once(" - ")).or_else(|| text.split_once(" to "));
    let others = ['-', '/'].into_iter().filter(move |_| plain.is_none()).filter_map(middle);
    plain.into_iter().chain(others).map(|(from, to)| (from.trim(), to.trim()))
}
