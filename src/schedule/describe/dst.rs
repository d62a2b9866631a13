//! Describes in English how the clock changes of the coming year affect a schedule. It compares the local times that
//! match the fields with the times at which the schedule actually runs.
//!
//! `at` is a time in Unix seconds, and `wall` is a local time, counted in seconds as if it were UTC.

use chrono::{DateTime, Utc};

use super::words::{clock, join};
use crate::schedule::civil::{DAY_S, MINUTE_S, date_of};
use crate::schedule::missed::next_start;
use crate::schedule::zone::{OffsetPeriod, Table};
use crate::schedule::{Fields, Schedule, Zone};

/// How far ahead clock changes are considered.
const AHEAD_S: i64 = 366 * DAY_S;
/// A clock change affects the runs within this distance of it, so those are compared.
const AROUND_S: i64 = 2 * DAY_S;
/// More times than this are counted instead of listed.
const LISTED: usize = 4;

/// A few sentences about the runs that the clock changes in the year after `from` skip, repeat or add.
pub(super) fn effects(schedule: &Schedule, fields: &Fields, zone: Zone, from: DateTime<Utc>) -> String {
    let table = zone.table();
    let changes = changes_from(table, from.timestamp());
    if changes.is_empty() {
        return format!("No offset change in {} within a year: nothing is skipped or repeated.", zone.name());
    }
    let effects: Vec<String> = changes.iter().flat_map(|change| effects_of(change, schedule, fields, zone)).collect();
    if effects.is_empty() {
        let dates: Vec<String> = changes.iter().map(|change| date_text(change.before.offset + change.at)).collect();
        return format!("Daylight saving time (changes on {}) touches no run.", join(&dates));
    }
    effects.join(" ")
}

/// A clock change, with the periods before and after it.
struct Change {
    at: i64,
    before: OffsetPeriod,
    after: OffsetPeriod,
}

fn changes_from(table: &Table, from: i64) -> Vec<Change> {
    let mut changes = Vec::new();
    let mut before = *table.period_at(from);
    while before.end < from.saturating_add(AHEAD_S) {
        let after = *table.period_at(before.end);
        changes.push(Change { at: before.end, before, after });
        before = after;
    }
    changes
}

/// One sentence for each kind of effect that `change` has on the schedule.
fn effects_of(change: &Change, schedule: &Schedule, fields: &Fields, zone: Zone) -> Vec<String> {
    let (old_wall, new_wall) = (change.at + change.before.offset, change.at + change.after.offset);
    let first = change.at - AROUND_S;
    let runs = runs_between(schedule, zone, first, change.at + AROUND_S);
    let expected = matching_between(fields, zone.table(), first, change.at + AROUND_S);
    let how = format!(
        "On {} the clock goes {} from {} to {}",
        date_text(old_wall),
        if old_wall < new_wall { "forward" } else { "back" },
        time_text(old_wall),
        time_text(new_wall),
    );
    let wall_of = |at: &i64| at + zone.table().period_at(*at).offset;

    // The matching local times that the change skips, and those that it repeats.
    let gone: Vec<i64> = matching_readings(fields, old_wall, new_wall);
    let twice: Vec<i64> = runs
        .iter()
        .filter(|at| **at >= change.at)
        .map(wall_of)
        .filter(|wall| (new_wall..old_wall).contains(wall) && fields.matches_reading(*wall))
        .collect();
    // The runs that upstream's search loses or adds near the change, although their local times occur once.
    let missed: Vec<i64> = only_in(&expected, &runs).map(wall_of).collect();
    let extra: Vec<i64> = only_in(&runs, &expected).map(wall_of).collect();

    let sentences = [
        (&gone, "", " doesn't exist and is skipped", " don't exist and are skipped"),
        (&twice, "", " runs twice", " run twice"),
        (&missed, "the run at ", " is lost, as with the peers", " is lost, as with the peers"),
        (&extra, "a run is added at ", ", as with the peers", ", as with the peers"),
    ];
    sentences
        .into_iter()
        .filter(|(walls, ..)| !walls.is_empty())
        .map(|(walls, lead, one, many)| {
            format!("{how}: {lead}{}{}.", list(walls), if walls.len() == 1 { one } else { many })
        })
        .collect()
}

/// The elements of `these` that are not in `others`. Both must be sorted.
fn only_in<'a>(these: &'a [i64], others: &'a [i64]) -> impl Iterator<Item = &'a i64> {
    these.iter().filter(|at| others.binary_search(at).is_err())
}

/// The times in `first..last` at which the schedule actually runs.
fn runs_between(schedule: &Schedule, zone: Zone, first: i64, last: i64) -> Vec<i64> {
    let at = |seconds| DateTime::from_timestamp(seconds, 0);
    std::iter::successors(at(first - 1), |run| next_start(schedule, zone, *run))
        .skip(1)
        .map(|run| run.timestamp())
        .take_while(|run| *run < last)
        .collect()
}

/// The times in `first..last` whose local time matches the fields, which is when a user would expect a run.
fn matching_between(fields: &Fields, table: &Table, first: i64, last: i64) -> Vec<i64> {
    let whole = first + (-first).rem_euclid(MINUTE_S);
    (0..(last - whole) / MINUTE_S)
        .map(|minute| whole + minute * MINUTE_S)
        .filter(|at| fields.matches_reading(at + table.period_at(*at).offset))
        .collect()
}

/// The local times in `first..last` that match the fields. The bounds are local times too.
fn matching_readings(fields: &Fields, first: i64, last: i64) -> Vec<i64> {
    let minutes = (last - first).max(0) / MINUTE_S;
    (0..minutes).map(|minute| first + minute * MINUTE_S).filter(|wall| fields.matches_reading(*wall)).collect()
}

/// Lists local times for a sentence, with their dates unless all are on the same day.
fn list(walls: &[i64]) -> String {
    let same_day =
        walls.iter().all(|wall| wall.div_euclid(DAY_S) == walls.first().map_or(0, |wall| wall.div_euclid(DAY_S)));
    let text =
        |wall: &i64| if same_day { time_text(*wall) } else { format!("{} {}", date_text(*wall), time_text(*wall)) };
    match walls {
        [first, .., last] if walls.len() > LISTED => {
            format!("{} times from {} to {}", walls.len(), text(first), text(last))
        }
        _ => join(&walls.iter().map(text).collect::<Vec<_>>()),
    }
}

fn date_text(wall: i64) -> String {
    let date = date_of(wall.div_euclid(DAY_S));
    format!("{:04}-{:02}-{:02}", date.year, date.month, date.day)
}

fn time_text(wall: i64) -> String {
    clock(u32::try_from(wall.rem_euclid(DAY_S) / MINUTE_S).unwrap_or(0))
}
