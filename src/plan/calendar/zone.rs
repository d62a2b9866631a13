//! The time zones of an iCalendar file: those that it names, and those that it defines in a `VTIMEZONE`.

use std::collections::BTreeMap;

use chrono::{NaiveDateTime, TimeDelta};
use windows_timezones::WindowsTimezone;

use super::property::{Component, Property};
use super::recurrence::yearly_days;
use super::stamp::Stamp;
use crate::model::WallTime;
use crate::plan::user_time::resolve_local;
use crate::plan::{list, offset};
use crate::schedule::Zone;

/// How many recurrence rules the zones of one ConfigMap may have. A zone usually has two.
pub(super) const MAX_ZONE_RULES: usize = 64;

/// The time zone of a time in an iCalendar file.
#[derive(Clone, Copy, Debug)]
pub(super) enum EventZone<'a> {
    Named(Zone),
    Defined(&'a DefinedZone),
}

/// The UTC offsets that a `VTIMEZONE` defines.
#[derive(Debug)]
pub(super) struct DefinedZone {
    /// The offset before the first change.
    initial: TimeDelta,
    /// The time of each change with the offset that follows it, in order.
    changes: Vec<(WallTime, TimeDelta)>,
}

/// A `VTIMEZONE` as it is written.
#[derive(Default)]
pub(super) struct Definition<'a> {
    /// Its `TZID`.
    pub(super) name: &'a str,
    /// Its `STANDARD` and `DAYLIGHT` components.
    pub(super) observances: Vec<Component<'a>>,
}

/// The zones that one `VCALENDAR` defines, by their `TZID`.
pub(super) struct Zones(BTreeMap<String, DefinedZone>);

impl EventZone<'_> {
    pub(super) const UTC: Self = Self::Named(Zone::UTC);

    /// The UTC offset at the time `at`.
    pub(super) fn offset(self, at: WallTime) -> TimeDelta {
        match self {
            Self::Named(zone) => offset(zone, at),
            Self::Defined(zone) => {
                let past = &zone.changes[..zone.changes.partition_point(|(time, _)| *time <= at)];
                past.last().map_or(zone.initial, |(_, offset)| *offset)
            }
        }
    }

    /// Converts a time in this zone to UTC.
    pub(super) fn resolve(self, local: NaiveDateTime) -> WallTime {
        resolve_local(local, |at| self.offset(at))
    }
}

impl PartialEq for EventZone<'_> {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Named(zone), Self::Named(other)) => zone == other,
            (Self::Defined(zone), Self::Defined(other)) => std::ptr::eq(*zone, *other),
            _ => false,
        }
    }
}

impl Zones {
    /// Reads the `definitions` whose names are not those of a place, and leaves out those that cannot be read. `rules_left` is
    /// what remains of [`MAX_ZONE_RULES`].
    pub(super) fn read(definitions: &[Definition<'_>], rules_left: &mut usize) -> Self {
        let mut zones = BTreeMap::new();
        for definition in definitions {
            // The value of a property is escaped, and that of a parameter is not.
            let name = definition.name.trim_matches('"').replace('\\', "");
            if !names_place(&name)
                && let Some(zone) = DefinedZone::read(&definition.observances, rules_left)
            {
                zones.insert(name, zone);
            }
        }
        Self(zones)
    }

    /// The zone with this `TZID`.
    pub(super) fn find(&self, name: &str) -> Option<EventZone<'_>> {
        match self.0.get(&name.replace('\\', "")) {
            Some(zone) => Some(EventZone::Defined(zone)),
            None => known_zone(name).map(EventZone::Named),
        }
    }

    /// The zone that the `TZID` parameter of `property` names.
    pub(super) fn of(&self, property: &Property<'_>) -> Option<EventZone<'_>> {
        self.find(property.parameter("TZID")?)
    }

    /// The value of `property` as a date or a date with a time.
    pub(super) fn stamp(&self, property: &Property<'_>) -> Option<Stamp<'_>> {
        Stamp::parse(property.value, self.of(property))
    }
}

impl DefinedZone {
    fn read(observances: &[Component<'_>], rules_left: &mut usize) -> Option<Self> {
        let mut changes = Vec::new();
        for observance in observances {
            let before = utc_offset(observance.value("TZOFFSETFROM"))?;
            let after = utc_offset(observance.value("TZOFFSETTO"))?;
            for local in starts(observance, before, rules_left)? {
                changes.push(((local - before).and_utc(), before, after));
            }
        }
        changes.sort_unstable();
        let (_, initial, _) = *changes.first()?;
        Some(Self { initial, changes: changes.into_iter().map(|(at, _, after)| (at, after)).collect() })
    }
}

/// The local times at which `observance` takes effect. `before` is the UTC offset that they are written in.
fn starts(observance: &Component<'_>, before: TimeDelta, rules_left: &mut usize) -> Option<Vec<NaiveDateTime>> {
    let local = |stamp: Stamp<'_>| if let Stamp::Utc(at) = stamp { at + before } else { stamp.as_written() };
    let first = local(Stamp::parse(observance.value("DTSTART"), None)?);
    let mut starts = vec![first];
    for text in observance.all("RDATE").flat_map(|dates| list::split(dates.value, ',')) {
        starts.push(local(Stamp::parse(text, None)?));
    }
    for rule in observance.all("RRULE") {
        *rules_left = rules_left.checked_sub(1)?;
        let days = yearly_days(rule.value, first.date(), |until| local(until).date())?;
        starts.extend(days.into_iter().map(|day| day.and_time(first.time())));
    }
    Some(starts)
}

/// Parses `-0500`, `+053000` or `+01:00`.
fn utc_offset(text: &str) -> Option<TimeDelta> {
    let (sign, digits) = text.split_at_checked(1)?;
    let Stamp::Local(time, _) = Stamp::parse(&format!("19700101T{digits}"), None)? else { return None };
    let length = time.and_utc() - WallTime::UNIX_EPOCH;
    match sign {
        "+" => Some(length),
        "-" => Some(-length),
        _ => None,
    }
}

/// Whether `name` is a known one that takes precedence over the definition in a file, which may be outdated. An
/// abbreviation is not: files use `EST` for a zone with summer time, which the IANA zone of that name lacks.
fn names_place(name: &str) -> bool {
    let is_abbreviation = name.chars().all(|c| c.is_ascii_uppercase());
    !is_abbreviation && known_zone(name).is_some()
}

/// The zone with an IANA name, which may follow a prefix such as `/example.org/2024/`, or with a Windows name.
fn known_zone(name: &str) -> Option<Zone> {
    let name = name.parse().map_or(name, |zone: WindowsTimezone| zone.tzdb_id());
    let ends = name.rmatch_indices('/').take(3).map(|(index, _)| &name[index + 1..]);
    let zones = ends.chain([name]).filter(|name| !name.is_empty()).filter_map(|name| Zone::load(name, Zone::UTC).ok());
    zones.last()
}
