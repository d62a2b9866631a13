//! Reads the events of an iCalendar file (RFC 5545), and tolerates the deviations that real programs write.
//!
//! A line that cannot be parsed affects only its own event. A component that is not closed makes the whole file
//! invalid.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::mem::take;

use super::event::Event;
use super::omission::{Omission, Omissions};
use super::property::{Component, Property};
use super::series;
use super::zone::{Definition, Zones};
use crate::plan::{Mistake, list, quoted};

/// One `VCALENDAR`. A file has several if it was made by concatenating files.
#[derive(Default)]
struct Part<'a> {
    events: Vec<Component<'a>>,
    definitions: Vec<Definition<'a>>,
    /// The value of `X-WR-TIMEZONE`.
    zone: &'a str,
    /// Whether it has `METHOD:CANCEL`, which withdraws its events (RFC 5546).
    is_cancellation: bool,
}

/// The zones that each `VCALENDAR` of a file defines. The file's events refer to them.
#[derive(Default)]
pub(super) struct FileZones(OnceCell<Vec<Zones>>);

/// Whether the first line that is not blank or a comment is `BEGIN:VCALENDAR`.
pub(super) fn is_icalendar(text: &str) -> bool {
    let first = list::lines(text).find(|line| !line.starts_with('#')).and_then(Property::parse);
    first.is_some_and(|line| {
        line.is("BEGIN") && line.value.get(..9).is_some_and(|name| name.eq_ignore_ascii_case("VCALENDAR"))
    })
}

/// Returns the events that exclude something, and adds the warnings to `omissions`. It is an error if the file has
/// events and every one of them is left out because it cannot be used. The zones that it defines are stored in `zones`,
/// and their rules are deducted from `zone_rules_left`.
pub(super) fn read<'a>(
    text: &str,
    zones: &'a FileZones,
    zone_rules_left: &mut usize,
    omissions: &mut Omissions,
) -> Result<Vec<Event<'a>>, Mistake> {
    let lines = unfold(text);
    let parts = split(&lines, omissions)?;
    let read_zones = |part: &Part<'_>| Zones::read(&part.definitions, zone_rules_left);
    let zones = zones.0.get_or_init(|| parts.iter().map(read_zones).collect());
    let mut events = Vec::new();
    // A UID and a TZID are unique only within their calendar.
    for (part, zones) in parts.iter().zip(zones) {
        if part.is_cancellation {
            part.events.iter().for_each(|event| omissions.add(Omission::Cancelled, || event.name()));
        } else {
            events.extend(series::read(&part.events, zones, zones.find(part.zone), omissions));
        }
    }
    let is_unusable = !events.is_empty() && events.iter().all(Result::is_err);
    match omissions.mistakes().next().filter(|_| is_unusable) {
        Some((_, Mistake { message, fix })) => Err(Mistake::new(format!("no event can be used: {message}"), fix)),
        None => Ok(events.into_iter().flatten().flatten().collect()),
    }
}

/// Groups the content lines into their components.
fn split<'a>(lines: &'a [Cow<'_, str>], omissions: &mut Omissions) -> Result<Vec<Part<'a>>, Mistake> {
    let broken = |what: String| Mistake::new(format!("the iCalendar file {what}"), "export or download it again");
    let (mut open, mut parts) = (Vec::<&str>::new(), Vec::new());
    let (mut part, mut definition, mut component) = (Part::default(), Definition::default(), Component::default());
    // If files were concatenated and one lacks its final line break, its last line is joined with the first line of the
    // next. Separate them again.
    let joined = lines.iter().flat_map(|line| match line.strip_prefix("END:VCALENDAR") {
        Some(rest) => ["END:VCALENDAR", rest],
        None => [line, ""],
    });
    for line in joined.filter_map(Property::parse) {
        let place = Place::of(&open);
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
            match place {
                Place::Event => part.events.push(take(&mut component)),
                Place::Observance => definition.observances.push(take(&mut component)),
                Place::Zone => part.definitions.push(take(&mut definition)),
                Place::Other if open.is_empty() => parts.push(take(&mut part)),
                Place::Other => {}
            }
        } else if matches!(place, Place::Event | Place::Observance) {
            component.0.extend(Some(line).filter(|line| !line.value.is_empty()));
        } else if place == Place::Zone && line.is("TZID") {
            definition.name = line.value;
        } else if line.is("X-WR-TIMEZONE") {
            part.zone = line.value;
        } else if line.is("METHOD") && open.len() == 1 {
            part.is_cancellation = line.value.eq_ignore_ascii_case("CANCEL");
        } else if line.is("X-CALENDAR-TYPE") && line.value.eq_ignore_ascii_case("DEFAULT_CLOSED") {
            return Err(Mistake::new(
                "the calendar is closed by default (X-CALENDAR-TYPE), so its events are the open times",
                "use a calendar that is open by default, or list the closed times, as in Sat,Sun; 18:00..08:00",
            ));
        }
    }
    match open.last() {
        Some(name) => Err(broken(format!("is incomplete: it ends inside {}", quoted(name)))),
        None => Ok(parts),
    }
}

/// The kind of component that a line belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Event,
    Zone,
    Observance,
    Other,
}

impl Place {
    /// `open` has the names of the components that have begun and not ended, the outermost first.
    fn of(open: &[&str]) -> Self {
        let is = |name: &str, expected: &str| name.eq_ignore_ascii_case(expected);
        match open {
            [.., parent, name] if is(parent, "VCALENDAR") && is(name, "VEVENT") => Self::Event,
            [_, name] if is(name, "VTIMEZONE") => Self::Zone,
            [_, parent, name] if is(parent, "VTIMEZONE") && (is(name, "STANDARD") || is(name, "DAYLIGHT")) => {
                Self::Observance
            }
            _ => Self::Other,
        }
    }
}

/// Undoes the line folding of iCalendar: a line that starts with a space or a tab continues the previous line.
fn unfold(text: &str) -> Vec<Cow<'_, str>> {
    let (mut lines, mut is_indented) = (Vec::<Cow<'_, str>>::new(), false);
    let begins = |line: &str| line.trim_start().get(..6).is_some_and(|start| start.eq_ignore_ascii_case("BEGIN:"));
    for line in text.split(['\r', '\n']).filter(|line| !line.is_empty()) {
        if let (Some(rest), Some(last)) = (line.strip_prefix([' ', '\t']), lines.last_mut()) {
            // An indented property right after `BEGIN` shows that the file is indented for readability. From then on,
            // an indented line that is a property is not a continuation.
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
