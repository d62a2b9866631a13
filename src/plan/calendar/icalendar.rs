//! Reads the events of an iCalendar file (RFC 5545), and tolerates the deviations that real programs write.
//!
//! A line that cannot be parsed affects only its own event. A component that is not closed makes the whole file
//! invalid.

use std::borrow::Cow;

use super::event::Event;
use super::omission::{Omission, Omissions};
use super::property::{Component, Property};
use super::series;
use super::stamp::zone_named;
use crate::plan::{Mistake, list, quoted};

/// Whether the first line that is not blank or a comment is `BEGIN:VCALENDAR`.
pub(super) fn is_icalendar(text: &str) -> bool {
    let first = list::lines(text).find(|line| !line.starts_with('#')).and_then(Property::parse);
    first.is_some_and(|line| {
        line.is("BEGIN") && line.value.get(..9).is_some_and(|name| name.eq_ignore_ascii_case("VCALENDAR"))
    })
}

/// Returns the events that exclude something, and adds the warnings to `omissions`. It is an error if the file has
/// events and every one of them is left out because it cannot be used.
pub(super) fn read(text: &str, omissions: &mut Omissions) -> Result<Vec<Event>, Mistake> {
    let broken = |what: String| Mistake::new(format!("the iCalendar file {what}"), "export or download it again");
    let lines = unfold(text);
    let (mut open, mut component, mut components) = (Vec::<&str>::new(), Component::default(), Vec::new());
    let (mut zone, mut events) = (None, Vec::new());
    // If files were concatenated and one lacks its final line break, its last line is joined with the first line of the
    // next. Separate them again.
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
                components.push(std::mem::take(&mut component));
            } else if open.is_empty() {
                // A UID is unique only within its calendar.
                events.extend(series::read(&std::mem::take(&mut components), zone.take(), omissions));
            }
        } else if is_in_event {
            component.0.extend(Some(line).filter(|line| !line.value.is_empty()));
        } else if line.is("X-WR-TIMEZONE") {
            zone = zone_named(line.value);
        } else if line.is("X-CALENDAR-TYPE") && line.value.eq_ignore_ascii_case("DEFAULT_CLOSED") {
            return Err(Mistake::new(
                "the calendar is closed by default (X-CALENDAR-TYPE), so its events are the open times",
                "use a calendar that is open by default, or list the closed times, as in Sat,Sun; 18:00..08:00",
            ));
        }
    }
    if let Some(name) = open.last() {
        return Err(broken(format!("is incomplete: it ends inside {}", quoted(name))));
    }
    let is_unusable = !events.is_empty() && events.iter().all(Result::is_err);
    match omissions.mistakes().next().filter(|_| is_unusable) {
        Some((_, Mistake { message, fix })) => Err(Mistake::new(format!("no event can be used: {message}"), fix)),
        None => Ok(events.into_iter().flatten().flatten().collect()),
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
