//! Merges the exclusions that repeat from day to day, such as `Sat,Sun` or `Mon..Fri 22:00..06:00`, for fast look-up.
//!
//! The rules are kept in three tables: by date, by day of the year and by weekday. The starts and ends of all windows
//! divide a day into *slots*. A *row* of a table has one bit for each slot, and applies to a range of days in which no
//! rule starts or ends. What is excluded on a day is the union of its three rows, plus the windows of the day before
//! that last past midnight.
//!
//! Times are local, in seconds since 1970, and a `day` is a number of days since 1970.

use chrono::{Datelike, NaiveDate};

use super::FOREVER;
use super::rule::{DAY_S, Days, Part, date_of, day_of, day_of_year, midnight_s};

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Recurring {
    /// The second at which each slot starts, and the end of the day.
    slots: Box<[i64]>,
    dated: Table,
    yearly: Table,
    weekly: Table,
}

/// Rows, each with the first day that it applies to. The first row starts at `-FOREVER`, and adjacent rows differ.
#[derive(Debug, PartialEq, Eq)]
struct Table(Box<[(i64, Row)]>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Row {
    /// One bit for each slot, set if the slot is excluded. There are no trailing zero words.
    bits: Vec<u64>,
    /// The seconds that are excluded at the start of the following day.
    overnight_s: i64,
    /// From this day on, the days of the row are excluded entirely. [`FOREVER`] if they never are.
    whole_since: i64,
}

/// A rule within one table: its first day, the day after its last, and what it excludes of each.
type Entry = (i64, i64, Part);

const EMPTY: Row = Row { bits: Vec::new(), overnight_s: 0, whole_since: FOREVER };

impl Recurring {
    pub(super) fn new(rules: Vec<(Days, Part)>) -> Self {
        let mut slots = vec![0, DAY_S];
        let [mut dated, mut yearly, mut weekly] = [const { Vec::new() }; 3];
        for (days, part) in rules {
            if let Part::Window(from, to) = part {
                slots.extend([from, to.min(DAY_S)]);
            }
            let (entries, length, [first, last]) = match days {
                Days::Dates(first, last) => (&mut dated, 0, [first, last].map(|date| day_of(midnight_s(date)))),
                Days::Yearly(first, last) => (&mut yearly, 366, [first, last].map(day_of_year)),
                Days::Weekly(first, last) => (&mut weekly, 7, [first, last].map(|day| day as i64)),
            };
            // A range that touches the start or end of the week or year is left open there, so that a rule for all days
            // results in a single row.
            let first_or_open = if length > 0 && first == 0 { -FOREVER } else { first };
            let end_or_open = if length > 0 && last + 1 == length { FOREVER } else { last + 1 };
            if first <= last {
                entries.push((first_or_open, end_or_open, part));
            } else {
                entries.extend([(first, FOREVER, part), (-FOREVER, end_or_open, part)]);
            }
        }
        slots.sort_unstable();
        slots.dedup();
        let [dated, yearly, weekly] = [dated, yearly, weekly].map(|entries| Table::new(entries, &slots));
        Self { slots: slots.into(), dated, yearly, weekly }
    }

    /// If the time `local` is excluded, a later time up to which everything is. Each further day that the search
    /// examines uses up one of `steps`.
    pub(super) fn end_after(&self, local: i64, steps: &mut usize) -> Option<i64> {
        let first = day_of(local);
        let (mut day, mut end_s) = (first, self.end_within(first, local - first * DAY_S)?);
        while end_s == DAY_S && *steps > 0 {
            *steps -= 1;
            // A whole week is excluded. Until the dated or the yearly row changes, each week excludes at least what the
            // week before did, so the search can skip to that change.
            if day == first + 7
                && let Some(change) = self.next_change(first).filter(|change| *change > day + 1)
            {
                return Some(change.checked_mul(DAY_S).map_or(FOREVER, |end| end.min(FOREVER)));
            }
            day += 1;
            end_s = self.end_within(day, 0).unwrap_or(0);
            if day > first + 7 {
                break;
            }
        }
        Some(day * DAY_S + end_s).filter(|end| *end > local)
    }

    /// Whether any part of `date` is excluded.
    pub(super) fn touches(&self, date: NaiveDate) -> bool {
        let day = day_of(midnight_s(date));
        self.overnight_s(day) > 0 || self.rows(date).iter().any(|row| row.whole_since <= day || !row.bits.is_empty())
    }

    /// Whether there is a weekly or yearly rule.
    pub(super) fn is_endless(&self) -> bool {
        self.yearly.0.iter().chain(&self.weekly.0).any(|(_, row)| *row != EMPTY)
    }

    /// A second in the first day, and one in the last day, that the rules with dates exclude.
    pub(super) fn bounds(&self) -> Option<(i64, i64)> {
        let [.., (_, last), (end, _)] = &*self.dated.0 else { return None };
        Some((self.dated.0.get(1)?.0 * DAY_S, end * DAY_S + last.overnight_s - 1))
    }

    /// The first second of `day` from `from_s` on that is not excluded, counted from midnight. It is [`DAY_S`] if the
    /// rest of the day is excluded.
    fn end_within(&self, day: i64, from_s: i64) -> Option<i64> {
        let rows = self.rows(date_of(day)?);
        let from_s = from_s.max(self.overnight_s(day));
        if from_s >= DAY_S || rows.iter().any(|row| row.whole_since <= day) {
            return Some(DAY_S);
        }
        let first = self.slots.partition_point(|start| *start <= from_s) - 1;
        let free = (first / 64..).find_map(|word| {
            let set = rows.iter().filter_map(|row| row.bits.get(word)).fold(0, |all, bits| all | bits);
            let free = !set & mask(word, first, usize::MAX);
            (free != 0).then(|| word * 64 + free.trailing_zeros() as usize)
        })?;
        Some(from_s.max(*self.slots.get(free)?))
    }

    /// How many seconds at the start of `day` are excluded by windows of the day before.
    fn overnight_s(&self, day: i64) -> i64 {
        let rows = date_of(day - 1).into_iter().flat_map(|date| self.rows(date));
        rows.map(|row| row.overnight_s).max().unwrap_or(0)
    }

    fn rows(&self, date: NaiveDate) -> [&Row; 3] {
        let (day, weekday) = (day_of(midnight_s(date)), date.weekday() as i64);
        [self.dated.find(day).0, self.yearly.find(day_of_year(date)).0, self.weekly.find(weekday).0]
    }

    /// A day up to which the dated and the yearly row of `day` stay the same.
    fn next_change(&self, day: i64) -> Option<i64> {
        let position = day_of_year(date_of(day)?);
        // One day less, since the year may lack 29 February.
        let yearly = day + self.yearly.find(position).1.min(366) - position - 1;
        Some(self.dated.find(day).1.min(if self.yearly.0.len() == 1 { FOREVER } else { yearly }))
    }
}

impl Table {
    fn new(mut entries: Vec<Entry>, slots: &[i64]) -> Self {
        entries.sort_unstable();
        entries.dedup();
        let mut bounds = vec![-FOREVER, FOREVER];
        bounds.extend(entries.iter().flat_map(|(from, to, _)| [from, to]));
        bounds.sort_unstable();
        bounds.dedup();
        let mut rows = Vec::new();
        fill(&mut rows, &bounds, &entries, EMPTY, slots);
        Self(rows.into())
    }

    /// The row of `day`, and the day on which the next row starts.
    fn find(&self, day: i64) -> (&Row, i64) {
        let next = self.0.partition_point(|(start, _)| *start <= day);
        (&self.0[next - 1].1, self.0.get(next).map_or(FOREVER, |(start, _)| *start))
    }
}

/// Appends a row for each range of days between two adjacent `bounds`. `row` has the entries that cover all of them.
/// The bounds are halved recursively, so an entry is added to O(log n) rows instead of to each row that it covers.
fn fill(rows: &mut Vec<(i64, Row)>, bounds: &[i64], entries: &[Entry], mut row: Row, slots: &[i64]) {
    let [first, .., end] = *bounds else { return };
    let mut partial = Vec::new();
    for entry @ (from, to, part) in entries.iter().copied().filter(|(from, to, _)| *from < end && first < *to) {
        if from <= first && end <= to { row.add(part, slots) } else { partial.push(entry) }
    }
    if !partial.is_empty() {
        let middle = bounds.len() / 2;
        fill(rows, &bounds[..=middle], &partial, row.clone(), slots);
        fill(rows, &bounds[middle..], &partial, row, slots);
    } else if rows.last().is_none_or(|(_, last)| *last != row) {
        row.bits.shrink_to_fit();
        rows.push((first, row));
    }
}

impl Row {
    fn add(&mut self, part: Part, slots: &[i64]) {
        match part {
            Part::Whole { since } => self.whole_since = self.whole_since.min(since),
            Part::Window(from, to) => {
                self.overnight_s = self.overnight_s.max(to - DAY_S);
                let [first, end] = [from, to.min(DAY_S)].map(|time| slots.partition_point(|start| *start < time));
                if first < end {
                    self.bits.resize(self.bits.len().max(end.div_ceil(64)), 0);
                    (first / 64..end.div_ceil(64)).for_each(|word| self.bits[word] |= mask(word, first, end));
                }
            }
        }
    }
}

/// The bits that stand for the slots `first..end` in the 64-bit word with the index `word`.
fn mask(word: usize, first: usize, end: usize) -> u64 {
    let from = |slot: usize| u64::MAX.unbounded_shl(slot.saturating_sub(word * 64).min(64) as u32);
    from(first) & !from(end)
}
