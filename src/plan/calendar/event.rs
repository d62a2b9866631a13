//! Reads one `VEVENT` of an iCalendar file into an [`Event`], which says on which days it occurs and how long it lasts.

use std::collections::BTreeSet;
use std::rc::Rc;

use chrono::NaiveDate;

use super::extent::{DAY, End, Extent};
use super::omission::{Omission, Omissions};
use super::property::{Component, Property};
use super::recurrence::Recurrence;
use super::stamp::Stamp;
use super::working_day;
use super::zone::{EventZone, Zones};
use crate::plan::exclusions::Rule;
use crate::plan::list;

/// The properties with which some vendors mark an event that has times as an all-day event.
const ALL_DAY_FLAGS: [&str; 3] =
    ["X-MICROSOFT-CDO-ALLDAYEVENT", "X-MICROSOFT-MSNCALENDAR-ALLDAYEVENT", "X-FUNAMBOL-ALLDAY"];
/// How many `RRULE`s of one event are read. RFC 5545 advises against having more than one.
const MAX_RULES: usize = 2;

pub(super) struct Event<'a> {
    pub(super) title: String,
    /// The day of the first occurrence, from `DTSTART`.
    pub(super) first: NaiveDate,
    pub(super) extent: Extent<'a>,
    /// The time zone of `DTSTART`, or else that of the calendar.
    zone: Option<EventZone<'a>>,
    /// The recurrence rules, from `RRULE`.
    pub(super) rules: Vec<Recurrence>,
    /// Additional occurrences, from `RDATE`.
    pub(super) added: Vec<(NaiveDate, Extent<'a>)>,
    /// The days without an occurrence, from `EXDATE`.
    removed: BTreeSet<NaiveDate>,
    /// The days whose occurrence is moved or cancelled by another event with the same `UID` and a `RECURRENCE-ID`.
    pub(super) replaced: Option<Rc<BTreeSet<NaiveDate>>>,
    /// What its occurrences exclude. [`expand`](super::recurrence::expand) fills this in.
    pub(super) occurrences: Vec<Rule>,
}

/// What reading an event depends on in the rest of its `VCALENDAR`.
#[derive(Clone, Copy)]
pub(super) struct Surroundings<'a> {
    pub(super) zones: &'a Zones,
    /// The zone that `X-WR-TIMEZONE` names.
    pub(super) zone: Option<EventZone<'a>>,
    /// Whether any event [is an all-day one](is_all_day), as in a holiday feed. Events of less than a day are then
    /// taken for reminders.
    pub(super) has_all_day_events: bool,
}

/// The state while one event is read.
struct Reader<'a, 'b> {
    component: &'b Component<'b>,
    surroundings: Surroundings<'a>,
    /// The time zone of `DTSTART`, or else that of the calendar.
    zone: Option<EventZone<'a>>,
    omitted: BTreeSet<Omission>,
}

/// Whether `component` is written as an all-day event, and is not cancelled.
pub(super) fn is_all_day(component: &Component<'_>) -> bool {
    let has_date = matches!(Stamp::parse(component.value("DTSTART"), None), Some(Stamp::Date(_)));
    (has_date || is_flagged(component)) && !is_cancelled(component)
}

fn is_flagged(component: &Component<'_>) -> bool {
    ALL_DAY_FLAGS.iter().any(|flag| component.has(flag, "TRUE") || component.has(flag, "1"))
}

fn is_cancelled(component: &Component<'_>) -> bool {
    component.has("STATUS", "CANCELLED") || component.has("STATUS", "CANCELED")
}

impl<'a> Event<'a> {
    /// Reads an event, and adds its warnings to `omissions`. Returns `Ok(None)` if the event is not meant to exclude
    /// anything, because it is cancelled or marks a working day.
    pub(super) fn read(
        component: &Component<'_>,
        surroundings: Surroundings<'a>,
        omissions: &mut Omissions,
    ) -> Result<Option<Self>, Omission> {
        let zones = surroundings.zones;
        let zone = component.first("DTSTART").and_then(|start| zones.of(start)).or(surroundings.zone);
        let mut reader = Reader { component, surroundings, zone, omitted: BTreeSet::new() };
        let event = reader.event();
        let is_unreadable = |id: &Property<'_>| zones.stamp(id).is_none() || id.parameter("RANGE").is_some();
        reader.note(Omission::Exception, component.first("RECURRENCE-ID").is_some_and(is_unreadable));
        for omission in reader.omitted.iter().chain(event.as_ref().err()) {
            omissions.add(*omission, || component.name());
        }
        event
    }

    /// The day of the occurrence that starts at `stamp`.
    pub(super) fn day(&self, stamp: Stamp<'a>) -> NaiveDate {
        self.extent.day(stamp, self.zone)
    }

    /// The exclusion for the occurrence on `day`, or `None` if that day is one of the [`Self::exceptions`].
    pub(super) fn on(&self, day: NaiveDate, extent: Extent<'a>) -> Option<Rule> {
        (!self.exceptions().any(|days| days.contains(&day))).then(|| extent.on(day))
    }

    /// The sets of days on which the event does not occur, even if a rule matches them.
    pub(super) fn exceptions(&self) -> impl Iterator<Item = &BTreeSet<NaiveDate>> {
        [&self.removed].into_iter().chain(self.replaced.as_deref())
    }
}

impl<'a> Reader<'a, '_> {
    fn event(&mut self) -> Result<Option<Event<'a>>, Omission> {
        let (component, zone, zones) = (self.component, self.zone, self.surroundings.zones);
        if is_cancelled(component) {
            return Ok(None);
        }
        let start = component.first("DTSTART").and_then(|start| zones.stamp(start)).ok_or(Omission::NoStart)?;
        let end = component.first("DTEND").or_else(|| component.first("DURATION"));
        let extent = self.extent(start, end.map_or(Some(End::AT_START), |end| End::parse(end.value, zones.of(end))))?;
        let (first, title) = (extent.day(start, zone), component.title().to_owned());
        if self.marks_working_day(first, extent) {
            self.omitted.insert(Omission::WorkingDay);
            return Ok(None);
        }
        self.check_length(first, extent)?;
        let has_unknown_zone = |time: &Property<'_>| {
            matches!(zones.stamp(time), Some(Stamp::Local(_, None))) && time.parameter("TZID").is_some()
        };
        let is_period = matches!(extent, Extent::Period { .. });
        self.note(Omission::Zone, is_period && component.first("DTSTART").into_iter().chain(end).any(has_unknown_zone));
        self.note(Omission::Title, !is_period && title.contains(char::REPLACEMENT_CHARACTER));
        self.note(Omission::Exception, component.first("EXRULE").is_some());
        self.note(Omission::Rule, component.all("RRULE").nth(MAX_RULES).is_some());
        let (rules, added, removed, occurrences) = Default::default();
        let mut event = Event { title, first, extent, zone, rules, added, removed, replaced: None, occurrences };
        for rule in component.all("RRULE").take(MAX_RULES) {
            match Recurrence::parse(rule.value, first, extent, |until| extent.last_day(until, start, zone)) {
                Some(rule) => event.rules.push(rule),
                None => _ = self.omitted.insert(Omission::Rule),
            }
        }
        let listed = |name| {
            let lists = component.all(name).map(|dates| (dates.value, zones.of(dates)));
            lists.flat_map(|(dates, zone)| list::split(dates, ',').map(move |text| (text, zone)))
        };
        for (text, own_zone) in listed("EXDATE") {
            match Stamp::parse(text, own_zone) {
                Some(stamp) => _ = event.removed.insert(event.day(stamp)),
                None => _ = self.omitted.insert(Omission::Exception),
            }
        }
        for (text, own_zone) in listed("RDATE") {
            match self.added(text, own_zone, extent) {
                Some(added) => event.added.push(added),
                None => _ = self.omitted.insert(Omission::Exception),
            }
        }
        Ok(Some(event))
    }

    /// Whether the event marks a make-up working day. The title counts only for whole days and for reminders, so that
    /// it cannot lift a change freeze.
    fn marks_working_day(&self, day: NaiveDate, extent: Extent<'a>) -> bool {
        let is_special = |kind| self.component.has("X-APPLE-SPECIAL-DAY", kind);
        if is_special("ALTERNATE-WORKDAY") {
            return true;
        }
        let is_freeze = matches!(extent, Extent::Period { .. }) && !self.is_reminder(day, extent);
        !is_freeze && !is_special("WORK-HOLIDAY") && working_day::is_marked(self.component.title())
    }

    fn is_reminder(&self, day: NaiveDate, extent: Extent<'a>) -> bool {
        self.surroundings.has_all_day_events && extent.is_short(day)
    }

    /// Rejects an occurrence on `day` that is too short to count.
    fn check_length(&self, day: NaiveDate, extent: Extent<'a>) -> Result<(), Omission> {
        if self.is_reminder(day, extent) {
            return Err(Omission::PartOfDay);
        }
        if extent.is_empty() { Err(Omission::NoEnd) } else { Ok(()) }
    }

    /// Parses one value of `RDATE`: a date, or a period written as `START/END` or `START/DURATION`.
    fn added(
        &mut self,
        text: &str,
        own_zone: Option<EventZone<'a>>,
        extent: Extent<'a>,
    ) -> Option<(NaiveDate, Extent<'a>)> {
        let (start, end) = text.split_once('/').map_or((text, None), |(start, end)| (start, Some(end)));
        let start = Stamp::parse(start, own_zone)?;
        let extent = match (end, extent, start) {
            (Some(end), ..) => self.extent(start, End::parse(end, own_zone)).ok()?,
            (None, Extent::Period { length, zone, .. }, Stamp::Local(..) | Stamp::Utc(_)) => {
                Extent::Period { start: start.in_zone(zone).time(), length, zone }
            }
            (None, ..) => extent,
        };
        let day = extent.day(start, self.zone);
        if end.is_some() {
            self.check_length(day, extent).ok()?;
        }
        Some((day, extent))
    }

    /// Like [`Extent::of`], but an all-day event with an invalid end lasts one day and gets a warning.
    fn extent(&mut self, start: Stamp<'a>, end: Option<End<'a>>) -> Result<Extent<'a>, Omission> {
        let zone = if let Stamp::Local(_, own) = start { own.or(self.zone) } else { self.zone };
        match Extent::of(start, end, zone, is_flagged(self.component), self.surroundings.has_all_day_events) {
            Err(Omission::End) => {
                self.omitted.insert(Omission::End);
                Ok(Extent::Days(DAY))
            }
            result => result,
        }
    }

    /// Records the warning `omission` if `applies` is true.
    fn note(&mut self, omission: Omission, applies: bool) {
        self.omitted.extend(applies.then_some(omission));
    }
}
