//! The lines and components of an iCalendar file (RFC 5545), as loosely as real programs write them.
//! A line that cannot be read affects only its own event. Components that are not closed are an error.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::event::Event;
use super::omission::{Omission, Omissions};
use crate::plan::{Mistake, list, quoted};
use crate::schedule::Zone;

/// A content line: `NAME;PARAMETERS:VALUE`.
#[derive(Clone, Copy)]
pub(super) struct Property<'a> {
    name: &'a str,
    parameters: &'a str,
    pub(super) value: &'a str,
}

impl<'a> Property<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let line = line.trim_start_matches('\u{feff}').trim();
        let (name, rest) = line.split_at(line.bytes().position(|c| !c.is_ascii_alphanumeric() && c != b'-')?);
        let rest = Some(rest.trim_start()).filter(|rest| rest.starts_with([':', ';']))?;
        // Outlook's zone names contain a colon, as in `(UTC+01:00) Berlin`, and not always in quotes.
        let mut closing = None;
        let colon = rest.bytes().position(|c| {
            closing = match (closing, c) {
                (None, b'"') => Some(b'"'),
                (None, b'(') => Some(b')'),
                _ => closing.filter(|closing| *closing != c),
            };
            c == b':' && closing.is_none()
        });
        let (parameters, value) = rest.split_at(colon.or_else(|| rest.rfind(':'))?);
        Some(Self { name, parameters, value: value[1..].trim_start() })
    }

    pub(super) fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    pub(super) fn parameter(&self, name: &str) -> Option<&'a str> {
        let mut pairs = self.parameters.split(';').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim_matches('"'))
    }
}

pub(super) fn is_icalendar(text: &str) -> bool {
    let first = list::lines(text).find(|line| !line.starts_with('#')).and_then(Property::parse);
    first.is_some_and(|line| {
        line.is("BEGIN") && line.value.get(..9).is_some_and(|name| name.eq_ignore_ascii_case("VCALENDAR"))
    })
}

/// The events that exclude days. It is an error if there are events and a fault leaves out every one.
pub(super) fn read(text: &str, omissions: &mut Omissions) -> Result<Vec<Event>, Mistake> {
    let broken = |what: String| Mistake::new(format!("the iCalendar file {what}"), "export or download it again");
    let lines = unfold(text);
    let (mut open, mut properties, mut events) = (Vec::<&str>::new(), Vec::new(), Vec::new());
    let (mut first, mut zone, mut is_usable) = (0, None, None);
    let mut replaced = BTreeMap::<&str, Rc<BTreeSet<_>>>::new();
    let mut uids = Vec::new();
    // `cat` joins the last line of one file and the first of the next if no line break ends the former.
    let joined = lines.iter().flat_map(|line| match line.strip_prefix("END:VCALENDAR") {
        Some(rest) => ["END:VCALENDAR", rest],
        None => [line, ""],
    });
    for line in joined.filter_map(Property::parse) {
        let is_in_event = matches!(open[..], [.., calendar, event]
            if calendar.eq_ignore_ascii_case("VCALENDAR") && event.eq_ignore_ascii_case("VEVENT"));
        if line.is("BEGIN") {
            if open.is_empty() && !line.value.eq_ignore_ascii_case("VCALENDAR") {
                return Err(broken(format!("is malformed: {} begins in the wrong place", quoted(line.value))));
            }
            let parent = open.last().filter(|parent| !parent.eq_ignore_ascii_case("VCALENDAR"));
            if let Some(parent) = parent.filter(|_| line.value.eq_ignore_ascii_case("VEVENT")) {
                omissions.add(Omission::Nested, || format!("inside {}", quoted(parent)));
            }
            open.push(line.value);
        } else if line.is("END") {
            if !open.pop().is_some_and(|name| name.eq_ignore_ascii_case(line.value)) {
                return Err(broken(format!("is malformed: {} ends in the wrong place", quoted(line.value))));
            }
            if is_in_event {
                let entry = Event::read(&properties, zone, omissions);
                is_usable = is_usable.max(Some(entry.event.is_ok()));
                if let Some(day) = entry.replaces.filter(|_| !entry.uid.is_empty()) {
                    Rc::make_mut(replaced.entry(entry.uid).or_default()).insert(day);
                }
                if let Ok(Some(event)) = entry.event {
                    events.push(event);
                    uids.push(entry.replaces.is_none().then_some(entry.uid));
                }
                properties.clear();
            } else if open.is_empty() {
                // A UID is unique only within its calendar.
                for (event, uid) in events[first..].iter_mut().zip(uids.drain(..)) {
                    event.replaced = uid.and_then(|uid| replaced.get(uid)).cloned();
                }
                (first, zone, replaced) = (events.len(), None, BTreeMap::new());
            }
        } else if is_in_event {
            properties.extend(Some(line).filter(|line| !line.value.is_empty()));
        } else if line.is("X-WR-TIMEZONE") {
            zone = Zone::load(line.value, Zone::UTC).ok();
        }
    }
    if let Some(name) = open.last() {
        return Err(broken(format!("is incomplete: it ends inside {}", quoted(name))));
    }
    match omissions.mistakes().next().filter(|_| is_usable == Some(false)) {
        Some(Mistake { message, fix }) => Err(Mistake::new(format!("no event can be used: {message}"), fix)),
        None => Ok(events),
    }
}

/// Joins each line with the lines after it that start with a space or a tab.
fn unfold(text: &str) -> Vec<Cow<'_, str>> {
    let (mut lines, mut is_indented) = (Vec::<Cow<'_, str>>::new(), false);
    let begins = |line: &str| line.trim_start().get(..6).is_some_and(|start| start.eq_ignore_ascii_case("BEGIN:"));
    for line in text.split(['\r', '\n']).filter(|line| !line.is_empty()) {
        if let (Some(rest), Some(last)) = (line.strip_prefix([' ', '\t']), lines.last_mut()) {
            // An indented property after `BEGIN` shows that the file is indented for reading.
            let is_property = || Property::parse(rest).is_some();
            is_indented = is_indented || (is_property() && begins(last.get(..32).unwrap_or(last)));
            if !(is_indented && is_property()) {
                last.to_mut().push_str(if is_indented { rest.trim_start() } else { rest });
                continue;
            }
        }
        lines.push(line.into());
    }
    lines
}
