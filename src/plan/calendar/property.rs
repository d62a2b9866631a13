//! The building blocks of an iCalendar file: a [`Property`] is one content line, and a [`Component`] has the properties
//! of one event or observance.

use chrono::NaiveDate;

use super::stamp::Stamp;
use crate::plan::quoted;

/// A content line: `NAME;PARAMETERS:VALUE`.
#[derive(Clone, Copy)]
pub(super) struct Property<'a> {
    name: &'a str,
    parameters: &'a str,
    pub(super) value: &'a str,
}

impl<'a> Property<'a> {
    /// Returns `None` if `line` is not a content line.
    pub(super) fn parse(line: &'a str) -> Option<Self> {
        let line = line.trim_start_matches('\u{feff}').trim();
        let (name, rest) = line.split_at(line.bytes().position(|c| !c.is_ascii_alphanumeric() && c != b'-')?);
        let rest = Some(rest.trim_start()).filter(|rest| rest.starts_with([':', ';']))?;
        // Find the colon before the value, skipping those in quotes or parentheses. Outlook's zone names contain a
        // colon, as in `(UTC+01:00) Berlin`, and are not always quoted.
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

/// The properties of one `VEVENT`, or of one observance in a `VTIMEZONE`.
#[derive(Default)]
pub(super) struct Component<'a>(pub(super) Vec<Property<'a>>);

impl<'a> Component<'a> {
    pub(super) fn all(&self, name: &'static str) -> impl Iterator<Item = &Property<'a>> {
        self.0.iter().filter(move |property| property.is(name))
    }

    pub(super) fn first(&self, name: &'static str) -> Option<&Property<'a>> {
        self.all(name).next()
    }

    /// The value of the first property called `name`, or an empty string if there is none.
    pub(super) fn value(&self, name: &'static str) -> &'a str {
        self.first(name).map_or("", |property| property.value)
    }

    pub(super) fn has(&self, name: &'static str, value: &str) -> bool {
        self.value(name).eq_ignore_ascii_case(value)
    }

    pub(super) fn title(&self) -> &'a str {
        self.value("SUMMARY")
    }

    pub(super) fn name(&self) -> String {
        let start = Stamp::parse(self.value("DTSTART"), None);
        name(self.title(), start.map(|start| start.as_written().date()))
    }
}

/// Names an event in a message, by its title and its first day as far as they are known.
pub(super) fn name(title: &str, start: Option<NaiveDate>) -> String {
    match (title, start) {
        ("", None) => "without a title".to_owned(),
        ("", Some(date)) => format!("of {date}"),
        (_, None) => quoted(title),
        (_, Some(date)) => format!("{} of {date}", quoted(title)),
    }
}
