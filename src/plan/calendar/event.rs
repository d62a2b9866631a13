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
use crate::plan::exclusions::Rule;
use crate::plan::list;
use crate::schedule::Zone;

/// The properties with which some vendors mark an event that has times as an all-day event.
const ALL_DAY_FLAGS: [&str; 3] =
    ["X-MICROSOFT-CDO-ALLDAYEVENT", "X-MICROSOFT-MSNCALENDAR-ALLDAYEVENT", "X-FUNAMBOL-ALLDAY"];
/// How many `RRULE`s of one event are read. RFC 5545 advises against having more than one.
const MAX_RULES: usize = 2;

pub(super) struct Event {
    pub(super) title: String,
    /// The day of the first occurrence, from `DTSTART`.
    pub(super) first: NaiveDate,
    pub(super) extent: Extent,
    /// The time zone of `DTSTART`, or else that of the calendar.
    zone: Option<Zone>,
    /// The recurrence rules, from `RRULE`.
    pub(super) rules: Vec<Recurrence>,
    /// Additional occurrences, from `RDATE`.
    pub(super) added: Vec<(NaiveDate, Extent)>,
    /// The days without an occurrence, from `EXDATE`.
    removed: BTreeSet<NaiveDate>,
    /// The days whose occurrence is moved or cancelled by another event with the same `UID` and a `RECURRENCE-ID`.
    pub(super) replaced: Option<Rc<BTreeSet<NaiveDate>>>,
}

/// The state while one event is read.
struct Reader<'a, 'b> {
    component: &'b Component<'a>,
    zone: Option<Zone>,
    /// Whether one of [`ALL_DAY_FLAGS`] is set.
    is_flagged: bool,
    omitted: BTreeSet<Omission>,
}

impl Event {
    /// Reads an event, and adds its warnings to `omissions`. `zone` is the time zone of the calendar. Returns
    /// `Ok(None)` if the event is not meant to exclude anything, because it is cancelled or marks a working day.
    pub(super) fn read(
        component: &Component<'_>,
        zone: Option<Zone>,
        omissions: &mut Omissions,
    ) -> Result<Option<Self>, Omission> {
        let zone = component.first("DTSTART").and_then(Property::zone).or(zone);
        let is_flagged = ALL_DAY_FLAGS.iter().any(|flag| component.has(flag, "TRUE") || component.has(flag, "1"));
        let mut reader = Reader { component, zone, is_flagged, omitted: BTreeSet::new() };
        let event = reader.event();
        let is_unreadable = |id: &Property<'_>| id.stamp().is_none() || id.parameter("RANGE").is_some();
        reader.note(Omission::Exception, component.first("RECURRENCE-ID").is_some_and(is_unreadable));
        for omission in reader.omitted.iter().chain(event.as_ref().err()) {
            omissions.add(*omission, || component.name());
        }
        event
    }

    /// The day of the occurrence that starts at `stamp`.
    pub(super) fn day(&self, stamp: Stamp) -> NaiveDate {
        self.extent.day(stamp, self.zone)
    }

    /// The exclusion for the occurrence on `day`, or `None` if that day is one of the [`Self::exceptions`].
    pub(super) fn on(&self, day: NaiveDate, extent: Extent) -> Option<Rule> {
        (!self.exceptions().any(|days| days.contains(&day))).then(|| extent.on(day))
    }

    /// The sets of days on which the event does not occur, even if a rule matches them.
    pub(super) fn exceptions(&self) -> impl Iterator<Item = &BTreeSet<NaiveDate>> {
        [&self.removed].into_iter().chain(self.replaced.as_deref())
    }
}

impl Reader<'_, '_> {
    fn event(&mut self) -> Result<Option<Event>, Omission> {
        let (component, zone) = (self.component, self.zone);
        if component.has("STATUS", "CANCELLED") || component.has("STATUS", "CANCELED") {
            return Ok(None);
        }
        let special = |kind| component.has("X-APPLE-SPECIAL-DAY", kind);
        if special("ALTERNATE-WORKDAY") || (working_day::is_marked(component.title()) && !special("WORK-HOLIDAY")) {
            self.omitted.insert(Omission::WorkingDay);
            return Ok(None);
        }
        let start = component.first("DTSTART").and_then(Property::stamp).ok_or(Omission::NoStart)?;
        let end = component.first("DTEND").or_else(|| component.first("DURATION"));
        let extent = self.extent(start, end.map_or(Some(End::AT_START), |end| End::parse(end.value, end.zone())))?;
        let (first, title) = (extent.day(start, zone), component.title().to_owned());
        let has_unknown_zone = |time: &Property<'_>| {
            matches!(time.stamp(), Some(Stamp::Local(_, None))) && time.parameter("TZID").is_some()
        };
        let is_period = matches!(extent, Extent::Period { .. });
        self.note(Omission::Zone, is_period && component.first("DTSTART").into_iter().chain(end).any(has_unknown_zone));
        self.note(Omission::Title, title.contains(char::REPLACEMENT_CHARACTER));
        self.note(Omission::Exception, component.first("EXRULE").is_some());
        self.note(Omission::Rule, component.all("RRULE").nth(MAX_RULES).is_some());
        let (rules, added, removed) = Default::default();
        let mut event = Event { title, first, extent, zone, rules, added, removed, replaced: None };
        for rule in component.all("RRULE").take(MAX_RULES) {
            match Recurrence::parse(rule.value, first, extent, |until| extent.last_day(until, start, zone)) {
                Some(rule) => event.rules.push(rule),
                None => _ = self.omitted.insert(Omission::Rule),
            }
        }
        let listed = |name| {
            let lists = component.all(name).map(|dates| (dates.value, dates.zone()));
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

    /// Parses one value of `RDATE`: a date, or a period written as `START/END` or `START/DURATION`.
    fn added(&mut self, text: &str, own_zone: Option<Zone>, extent: Extent) -> Option<(NaiveDate, Extent)> {
        let (start, end) = text.split_once('/').map_or((text, None), |(start, end)| (start, Some(end)));
        let start = Stamp::parse(start, own_zone)?;
        let extent = match (end, extent, start) {
            (Some(end), ..) => self.extent(start, End::parse(end, own_zone)).ok()?,
            (None, Extent::Period { length, zone, .. }, Stamp::Local(..) | Stamp::Utc(_)) => {
                Extent::Period { start: start.in_zone(zone).time(), length, zone }
            }
            (None, ..) => extent,
        };
        Some((extent.day(start, self.zone), extent))
    }

    /// Like [`Extent::of`], but an all-day event with an invalid end lasts one day and gets a warning.
    fn extent(&mut self, start: Stamp, end: Option<End>) -> Result<Extent, Omission> {
        let zone = if let Stamp::Local(_, own) = start { own.or(self.zone) } else { self.zone };
        match Extent::of(start, end, zone, self.is_flagged) {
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
