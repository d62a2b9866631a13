//! The warnings about events of an iCalendar file that are left out or not read exactly as written. A file gets one
//! warning for each cause, with the number of events and one example.

use std::collections::BTreeMap;

use crate::plan::Mistake;

/// Why an event is left out or not read exactly. The most serious cause comes first. [`Self::words`] explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Omission {
    NoStart,
    NoEnd,
    PartOfDay,
    Cancelled,
    Nested,
    Revised,
    End,
    Zone,
    Rule,
    Ambiguous,
    Budget,
    Exception,
    Title,
    WorkingDay,
}

/// For each cause in one file, the number of affected events and the name of the first.
#[derive(Default)]
pub(super) struct Omissions(BTreeMap<Omission, (usize, String)>);

impl Omissions {
    /// Counts an event. `example` names it, and is called only for the first event with this cause.
    pub(super) fn add(&mut self, omission: Omission, example: impl FnOnce() -> String) {
        self.0.entry(omission).or_insert_with(|| (0, example())).0 += 1;
    }

    /// One warning for each cause, the most serious first.
    pub(super) fn mistakes(&self) -> impl Iterator<Item = (Omission, Mistake)> {
        self.0.iter().map(|(omission, (count, example))| {
            let (problem, fix) = omission.words();
            let others = if *count > 1 { format!(" (and {} more like it)", count - 1) } else { String::new() };
            (*omission, Mistake::new(format!("the event {example} {problem}{others}"), fix))
        })
    }
}

impl Omission {
    /// The text that follows "the event NAME" in the warning, and the advice.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::NoStart => ("is left out because it has no valid DTSTART", "write a date as in DTSTART:20261225"),
            Self::NoEnd => ("is left out because it has no valid DTEND or DURATION", "let it end after its start"),
            Self::PartOfDay => (
                "is left out because it lasts less than a day, and its file has all-day events",
                "if it is a change freeze, move it to a file without all-day events",
            ),
            Self::Cancelled => (
                "is cancelled (METHOD:CANCEL), but still counts if another file has it",
                "remove the cancellation, and in any other file remove the event or add an EXDATE",
            ),
            Self::Nested => ("is left out because it is part of another component", "move it out of that component"),
            Self::Revised => (
                "is left out because an event with another title has its UID and a higher SEQUENCE",
                "remove it, or give it a UID of its own if it is another event",
            ),
            Self::Zone => (
                "has an unknown TZID, so it is read in X-WR-TIMEZONE or else in the time zone of the CronJob",
                "write an IANA name, as in TZID=Europe/Berlin, or define the zone in a VTIMEZONE with yearly rules",
            ),
            Self::Ambiguous => (
                "has an RRULE that calendar programs read differently",
                "check its days with `next`; name the month and the weekday, start on a day that the rule matches, and \
                 do not combine COUNT with UNTIL",
            ),
            Self::End => (
                "counts for one day because its DTEND or DURATION is not valid",
                "set DTEND to the day after its last day",
            ),
            Self::Rule => (
                "does not recur because its RRULE is invalid or not supported",
                "write a daily, weekly, monthly or yearly Gregorian rule that starts in 1900 or later, or list the dates",
            ),
            Self::Budget => (
                "because the calendar has too many recurrences",
                "end the rules with UNTIL or COUNT, start them later, or remove events",
            ),
            Self::Exception => (
                "is read without an invalid RDATE, EXDATE or RECURRENCE-ID, an EXRULE or a RANGE",
                "list single dates as in EXDATE:20261225",
            ),
            Self::Title => (
                "has a title that is not UTF-8, so it counts even if the title marks a working day",
                "save the file as UTF-8",
            ),
            Self::WorkingDay => {
                ("is left out because it marks a working day", "list its date only if runs should be skipped on it")
            }
        }
    }
}
