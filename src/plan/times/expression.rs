//! Parses one cron expression of the annotation `schedules`: five fields or a descriptor such as `@daily`, and
//! optionally a sixth field for the years. It also warns about spellings that mean something else in other cron
//! dialects.

use super::field::{self, DAY, Field, MONTH, MONTHS, WEEKDAY, WEEKDAYS, number, on_weekdays, span, without_plus};
use crate::plan::{Mistake, PREFIX, quoted};
use crate::schedule::pattern::{CronPattern, YEARS};
use crate::schedule::{Fields, STAR, descriptor_fields, is_frequent};

/// The index of the optional field for the years.
const YEAR: usize = 5;
/// For each field: its name, and what to write in it.
const ADVICE: [(&str, &str); 6] = [
    ("minute", "0-59, as in 30, 0,30 or */15"),
    ("hour", "0-23, as in 9, 9-17 or */2"),
    ("day of the month", "1-31, L (the last day), L-2, LW (the last weekday) or 15W (the nearest weekday)"),
    ("month", "1-12 or a name, as in 1, JAN-MAR or */3"),
    ("day of the week", "0-7 or a name, as in MON-FRI, TUE#1 (the first, up to #5) or FRIL (the last)"),
    ("year", "a year up to 2199, as in 2027 or 2027-2030"),
];

/// Compiles the expression. Also returns a warning if it may not mean what its author meant.
pub(super) fn parse(text: &str) -> Result<(CronPattern, Option<Mistake>), Mistake> {
    let invalid = |why: &str, fix: &str| Mistake::new(format!("{} is not valid: {why}", quoted(text)), fix);
    let mut words: Vec<&str> = text.split_whitespace().collect();
    if text.contains("TZ=") {
        return Err(invalid("it sets a time zone", "use spec.timeZone for the time zone"));
    }
    if let Some(descriptor) = words.first().filter(|word| word.starts_with('@')).map(|word| word.to_ascii_lowercase()) {
        let fields = descriptor_fields(&descriptor).ok_or_else(|| match &*descriptor {
            "@every" => invalid("it is an interval", "use spec.schedule for @every"),
            _ => invalid("the descriptor is unknown", "write @hourly, @daily, @weekly, @monthly or @yearly"),
        })?;
        words.splice(..1, fields.split(' '));
    }
    // A year must start with its digits, so that an expression with seconds in front is not misread.
    let is_year = |word: &str| word.get(..4).and_then(number).is_some();
    if words.len() != 5 && !(words.len() == 6 && is_year(words[YEAR])) {
        let why = match words.len() {
            6 => "its sixth field is not a year, and there is no field for seconds".to_owned(),
            7 => "there is no field for seconds".to_owned(),
            count => format!("it has {count} fields"),
        };
        let fix = match words.len() {
            10.. => "separate expressions by semicolons or line breaks",
            _ => "write minute, hour, day of month, month, day of week and optionally a year such as 2027",
        };
        return Err(invalid(&why, fix));
    }
    // An expression that is only valid after `repaired` is accepted with a warning, so that it keeps running.
    let (pattern, warning) = compile(&words).map(|pattern| (pattern, None)).or_else(|(index, item)| {
        let repaired: Vec<String> = words.iter().enumerate().map(|(index, word)| repaired(index, word)).collect();
        let pattern = compile(&repaired.iter().map(String::as_str).collect::<Vec<_>>()).ok();
        let why = format!("{} is not a valid {}", quoted(item), ADVICE[index].0);
        let fix = match item.split(['(', '/']).next() {
            Some("H") => format!("write a number, and set the annotation {PREFIX}jitter to spread the runs"),
            _ => format!("write {}", ADVICE[index].1),
        };
        let pattern = pattern.ok_or_else(|| invalid(&why, &fix))?;
        let message = format!("{why}, so {} is read as {}", quoted(text), quoted(&repaired.join(" ")));
        Ok((pattern, Some(Mistake::new(message, fix))))
    })?;
    if pattern.never_matches() {
        return Err(invalid("it matches no date", "choose a day that the month has, in a year from 1970 to 2199"));
    }
    Ok((pattern, warning.or_else(|| signed_weekday(words[WEEKDAY])).or_else(|| foreign_weekday(&words))))
}

/// A warning about a day-of-week field that its author probably meant differently: a range with `#` or `L`, or a number
/// in an expression that looks as if it came from Quartz or EventBridge.
fn foreign_weekday(words: &[&str]) -> Option<Mistake> {
    let (word, is_relative) = (words[WEEKDAY], |item: &str| item.contains('#') || item.ends_with(['L', 'l']));
    if let Some(item) = word.split(',').find(|item| is_relative(item) && item.contains('-')) {
        let message = format!("{} runs on each of these weekdays, so several times a month", quoted(item));
        return Some(Mistake::new(
            message,
            "for the first or last working day, write 1W or LW as the day of the month; or list the days",
        ));
    }
    // Only Quartz and EventBridge need the question mark beside these extensions.
    let is_quartz = words[DAY] == "?" && (word.split(',').any(is_relative) || words.len() > YEAR);
    (is_quartz && word.starts_with(|c: char| ('1'..='7').contains(&c))).then(|| {
        let message = format!("in {}, 1 is Monday, whereas in Quartz and EventBridge it is Sunday", quoted(word));
        Mistake::new(message, "write the name of the day, as in FRI#3")
    })
}

/// A warning if `line` has a space before the `#` of a week, as in `MON #1`, where the `#` begins a comment.
pub(super) fn detached_week(line: &str) -> Option<Mistake> {
    let is_week = |word: &&str| matches!(word.trim_end_matches(';').as_bytes(), [b'#', b'1'..=b'5' | b'L']);
    let word = line
        .split_whitespace()
        .find(|word| word.starts_with('#'))
        .filter(is_week)
        .filter(|_| !line.starts_with('#'))?;
    Some(Mistake::new(
        format!("{} begins a comment, because a space is before it", quoted(word)),
        "remove the space, or reword the comment",
    ))
}

/// A warning about a day-of-week field such as `+1`. Other dialects read it like `+MON`, but here the `+` is a sign.
fn signed_weekday(word: &str) -> Option<Mistake> {
    (word.starts_with('+') && without_plus(word).is_none()).then(|| {
        let message =
            format!("the + in {} is the sign of a number, as in spec.schedule, and has no effect", quoted(word));
        Mistake::new(message, "remove it, or write a name such as +MON to require both day fields")
    })
}

/// Compiles the five or six fields in `words`. The error is the index of a field and its invalid item.
fn compile<'a>(words: &[&'a str]) -> Result<CronPattern, (usize, &'a str)> {
    let parse = |index| field::parse(index, words[index]).map_err(|item| (index, item));
    let (minute, hour, day, month, weekday) = (parse(0)?, parse(1)?, parse(DAY)?, parse(MONTH)?, parse(WEEKDAY)?);
    let years = words.get(YEAR).map(|word| years(word)).transpose().map_err(|item| (YEAR, item))?;
    let requires_both = (day.set | weekday.set) & STAR != 0 || without_plus(words[WEEKDAY]).is_some();
    let days = |first, length| {
        let with = |field: &Field, set| field.relative.iter().fold(set, |set, item| set | item.days(first, length));
        let (by_day, by_weekday) = (with(&day, day.set), with(&weekday, on_weekdays(weekday.set, first)));
        if requires_both { by_day & by_weekday } else { by_day | by_weekday }
    };
    let fields = Fields { minute: minute.set, hour: hour.set, day_of_month: 0, month: month.set, day_of_week: 0 };
    let has_year = |year| years.as_ref().is_none_or(|years| years[(year - YEARS.start()) as usize]);
    Ok(CronPattern::new(fields, is_frequent(words[0], words[1]), days, has_year))
}

/// Parses the field for the years into one flag for each of [`YEARS`]. The error is the first invalid item.
fn years(text: &str) -> Result<Vec<bool>, &str> {
    let mut years = vec![false; YEARS.count()];
    for item in text.split(',').filter(|item| !item.is_empty()) {
        let span = span(item, (1, 9999), |text| number(text).filter(|year| *year <= 9999));
        let (start, end, step) = span.filter(|(start, end, _)| start <= end).ok_or(item)?;
        for (year, has) in (*YEARS.start() as u64..).zip(&mut years) {
            *has |= (start..=end).contains(&year) && (year - start).is_multiple_of(step as u64);
        }
    }
    Ok(years)
}

/// Rewrites a field to what release 0.2.0 understood by it. That release replaced any name by its number, in whichever
/// field it stood, and ignored stray letters.
fn repaired(index: usize, word: &str) -> String {
    if index < DAY {
        return word.to_owned();
    }
    let names = MONTHS.iter().zip(1..).chain(WEEKDAYS.iter().zip(0..));
    let start = word.to_ascii_uppercase().replace("-SUN", "-7");
    let numbers = names.fold(start, |word, (name, number)| word.replace(&name[..3], &number.to_string()));
    let (plus, numbers) = match without_plus(word).and(numbers.strip_prefix('+')) {
        Some(rest) if index == WEEKDAY => ("+", rest),
        _ => ("", &*numbers),
    };
    let item = |item: &str| match index {
        DAY => item.split_inclusive('W').next().unwrap_or(item).to_owned(),
        WEEKDAY if item.ends_with('L') => match item.split(['#', 'L']).next().unwrap_or(item) {
            "" => String::new(),
            days => format!("{days}L"),
        },
        _ => item.to_owned(),
    };
    let items = numbers.split(',').map(item).collect::<Vec<_>>().join(",");
    // After a comma, the plus cannot be read as the sign of a number.
    let comma =
        if items.is_empty() || !plus.is_empty() && without_plus(&format!("+{items}")).is_none() { "," } else { "" };
    format!("{plus}{comma}{items}")
}
