//! What one `VEVENT` excludes.

use std::collections::BTreeSet;
use std::rc::Rc;

use chrono::{NaiveDate, NaiveDateTime, NaiveTime, TimeDelta};
use jiff::{Span, SpanRelativeTo};

use super::icalendar::Property;
use super::omission::{Omission, Omissions};
use super::recurrence::Recurrence;
use super::stamp::{Stamp, rounded_up};
use crate::plan::exclusions::{Rule, midnight_s};
use crate::plan::{list, quoted};
use crate::schedule::Zone;

const ALL_DAY_FLAGS: [&str; 3] =
    ["X-MICROSOFT-CDO-ALLDAYEVENT", "X-MICROSOFT-MSNCALENDAR-ALLDAYEVENT", "X-FUNAMBOL-ALLDAY"];
/// How the titles in Chinese calendars mark a weekend day that is worked to make up for a holiday.
const WORKING_DAY_TITLES: [&str; 8] = ["补班", "補班", "(班)", "（班）", "上班(补", "上班（补", "调休上班", "補行上班"];
/// How such titles begin in English, in lower case.
const WORKING_DAY_NAMES: [&str; 6] = [
    "special working day",
    "working day for",
    "make-up work",
    "makeup work",
    "substitute working day",
    "compensatory working day",
];
/// RFC 5545 advises against more than one.
const MOST_RULES: usize = 2;
const DAY: TimeDelta = TimeDelta::days(1);
const LONGEST: TimeDelta = TimeDelta::days(10_000 * 366);

pub(super) struct Event {
    pub(super) title: String,
    pub(super) first: NaiveDate,
    pub(super) extent: Extent,
    pub(super) rules: Vec<Recurrence>,
    /// `RDATE`.
    pub(super) added: Vec<(NaiveDate, Extent)>,
    /// `EXDATE`.
    removed: BTreeSet<NaiveDate>,
    /// The `RECURRENCE-ID`s of the other events with its `UID`.
    pub(super) replaced: Option<Rc<BTreeSet<NaiveDate>>>,
}

/// What an occurrence excludes, from the day on which it starts.
#[derive(Clone, Copy)]
pub(super) enum Extent {
    Days(TimeDelta),
    /// The whole days of an unknown time zone, written in UTC.
    Utc(NaiveTime, TimeDelta),
}

pub(super) struct Entry<'a> {
    pub(super) uid: &'a str,
    pub(super) replaces: Option<NaiveDate>,
    /// `None` if it is meant to exclude nothing.
    pub(super) event: Result<Option<Event>, Omission>,
}

struct Reader<'a, 'b> {
    properties: &'b [Property<'a>],
    zone: Option<Zone>,
    is_flagged: bool,
    omitted: BTreeSet<Omission>,
}

impl Event {
    /// `zone` is that of the calendar.
    pub(super) fn read<'a>(properties: &[Property<'a>], zone: Option<Zone>, omissions: &mut Omissions) -> Entry<'a> {
        let mut reader = Reader { properties, zone, is_flagged: false, omitted: BTreeSet::new() };
        let own_zone = reader.all("DTSTART").next().and_then(|start| start.parameter("TZID"));
        reader.zone = own_zone.and_then(|name| Zone::load(name, Zone::UTC).ok()).or(zone);
        reader.is_flagged = ALL_DAY_FLAGS.iter().any(|flag| reader.has(flag, "TRUE") || reader.has(flag, "1"));
        let event = reader.event();
        let extent = if let Ok(Some(event)) = &event { event.extent } else { Extent::Days(DAY) };
        let replaces = reader.all("RECURRENCE-ID").next().and_then(|id| {
            let day = Stamp::parse(id.value).map(|stamp| reader.day(stamp, extent));
            reader.omitted.extend((day.is_none() || id.parameter("RANGE").is_some()).then_some(Omission::Exception));
            day
        });
        for omission in reader.omitted.iter().chain(event.as_ref().err()) {
            omissions.add(*omission, || name(reader.title(), reader.value("DTSTART").and_then(Stamp::parse)));
        }
        Entry { uid: reader.value("UID").unwrap_or_default(), replaces, event }
    }

    /// The rule for the occurrence on `day`, unless that is an exception.
    pub(super) fn on(&self, day: NaiveDate, extent: Extent) -> Option<Rule> {
        let start = midnight_s(day);
        (!self.exceptions().any(|days| days.contains(&day))).then(|| match extent {
            Extent::Days(length) => Rule::Local(start, start + length.num_seconds()),
            Extent::Utc(time, length) => {
                let start = start + (time - NaiveTime::MIN).num_seconds();
                Rule::Exact(start, start + length.num_seconds())
            }
        })
    }

    pub(super) fn exceptions(&self) -> impl Iterator<Item = &BTreeSet<NaiveDate>> {
        [&self.removed].into_iter().chain(self.replaced.as_deref())
    }
}

/// How a message names an event.
pub(super) fn name(title: &str, start: Option<Stamp>) -> String {
    match (title, start.map(|start| start.as_written().date())) {
        ("", None) => "without a title".to_owned(),
        ("", Some(date)) => format!("of {date}"),
        (_, None) => quoted(title),
        (_, Some(date)) => format!("{} of {date}", quoted(title)),
    }
}

impl<'a, 'b> Reader<'a, 'b> {
    fn event(&mut self) -> Result<Option<Event>, Omission> {
        if self.has("STATUS", "CANCELLED") || self.has("STATUS", "CANCELED") {
            return Ok(None);
        }
        let begins_with = |name: &&str| self.title().get(..name.len()).is_some_and(|it| it.eq_ignore_ascii_case(name));
        let is_marked = WORKING_DAY_TITLES.iter().any(|mark| self.title().contains(mark))
            || WORKING_DAY_NAMES.iter().any(begins_with);
        let special = |kind| self.has("X-APPLE-SPECIAL-DAY", kind);
        if special("ALTERNATE-WORKDAY") || (is_marked && !special("WORK-HOLIDAY")) {
            self.omitted.insert(Omission::WorkingDay);
            return Ok(None);
        }
        let start = self.value("DTSTART").and_then(Stamp::parse).ok_or(Omission::NoStart)?;
        let extent = self.extent(start, self.value("DTEND").or_else(|| self.value("DURATION")))?;
        let (first, title) = (self.day(start, extent), self.title().to_owned());
        self.omitted.extend(title.contains(char::REPLACEMENT_CHARACTER).then_some(Omission::Title));
        self.omitted.extend(self.value("EXRULE").map(|_| Omission::Exception));
        let mut event = Event {
            title,
            first,
            extent,
            rules: Vec::new(),
            added: Vec::new(),
            removed: BTreeSet::new(),
            replaced: None,
        };
        self.omitted.extend(self.all("RRULE").nth(MOST_RULES).map(|_| Omission::Rule));
        for rule in self.all("RRULE").take(MOST_RULES) {
            let last_day = |until: Stamp| match extent {
                Extent::Utc(time, _) if matches!(until, Stamp::Utc(_)) => {
                    (until.as_written() - (time - NaiveTime::MIN)).date()
                }
                _ => until.day(self.zone),
            };
            match Recurrence::parse(rule.value, first, last_day) {
                Some(rule) => event.rules.push(rule),
                None => _ = self.omitted.insert(Omission::Rule),
            }
        }
        for text in self.all("EXDATE").flat_map(|dates| list::split(dates.value, ',')) {
            match Stamp::parse(text) {
                Some(stamp) => _ = event.removed.insert(self.day(stamp, extent)),
                None => _ = self.omitted.insert(Omission::Exception),
            }
        }
        for text in self.all("RDATE").flat_map(|dates| list::split(dates.value, ',')) {
            match self.added(text, extent) {
                Some(added) => event.added.push(added),
                None => _ = self.omitted.insert(Omission::Exception),
            }
        }
        Ok(Some(event))
    }

    /// A date, or a period: `START/END` or `START/DURATION`.
    fn added(&mut self, text: &str, extent: Extent) -> Option<(NaiveDate, Extent)> {
        let (start, end) = text.split_once('/').map_or((text, None), |(start, end)| (start, Some(end)));
        let start = Stamp::parse(start)?;
        let extent = if end.is_some() { self.extent(start, end).ok()? } else { extent };
        Some((self.day(start, extent), extent))
    }

    /// `end` is a time or a duration.
    fn extent(&mut self, start: Stamp, end: Option<&str>) -> Result<Extent, Omission> {
        let from = start.as_written();
        let stamp = end.and_then(Stamp::parse);
        let to = match (start, stamp) {
            // Only the end is in UTC.
            (Stamp::Date(_) | Stamp::Local(_), Some(end @ Stamp::Utc(at))) => {
                Some((end.day(self.zone) + TimeDelta::days((rounded_up(at) != at).into())).and_time(NaiveTime::MIN))
            }
            (_, Some(end)) => Some(end.as_written()),
            (_, None) => end.map_or(Some(from), |text| after(from, text)),
        };
        let length = to.filter(|to| *to >= from).map(|to| rounded_up(to) - from);
        let in_days = |length: TimeDelta| Extent::Days(TimeDelta::days(length.num_days().max(1)));
        let is_midnight = from.time() == NaiveTime::MIN;
        match (start, length) {
            (_, None) if is_midnight || self.is_flagged => {
                self.omitted.insert(Omission::End);
                Ok(Extent::Days(DAY))
            }
            (Stamp::Date(_), Some(length)) => Ok(in_days(length + DAY - TimeDelta::seconds(1))),
            (_, Some(length)) if self.is_flagged => Ok(in_days(length + DAY / 2)),
            (_, Some(length)) if is_midnight && length.num_seconds() % DAY.num_seconds() == 0 => Ok(in_days(length)),
            // A day with a clock change has 23 or 25 hours.
            (Stamp::Utc(_), Some(length))
                if length > DAY / 2 && [0, 3600, 23 * 3600].contains(&(length.num_seconds() % DAY.num_seconds())) =>
            {
                Ok(Extent::Utc(from.time(), length))
            }
            _ => Err(Omission::PartOfDay),
        }
    }

    fn day(&self, stamp: Stamp, extent: Extent) -> NaiveDate {
        match extent {
            Extent::Days(_) => stamp.day(self.zone),
            Extent::Utc(..) => stamp.as_written().date(),
        }
    }

    fn all<'n>(&self, name: &'n str) -> impl Iterator<Item = &'b Property<'a>> + use<'a, 'b, 'n> {
        self.properties.iter().filter(move |property| property.is(name))
    }

    fn value(&self, name: &str) -> Option<&'a str> {
        self.all(name).next().map(|property| property.value)
    }

    fn has(&self, name: &str, value: &str) -> bool {
        self.value(name).is_some_and(|text| text.eq_ignore_ascii_case(value))
    }

    fn title(&self) -> &'a str {
        self.value("SUMMARY").unwrap_or_default()
    }
}

fn after(start: NaiveDateTime, duration: &str) -> Option<NaiveDateTime> {
    let duration = duration.parse::<Span>().ok()?.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Some(start + TimeDelta::try_seconds(duration.as_secs())?.clamp(-LONGEST, LONGEST))
}
