//! Finds the iCalendar event that excludes a time, so that a message can name it.

use super::Calendar;
use super::event::Event;
use super::extent::Extent;
use crate::model::WallTime;
use crate::plan::exclusions::Rule;
use crate::plan::{Exclusions, quoted};
use crate::schedule::Zone;

/// What a [`Calendar`] keeps of an iCalendar event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// Quoted and shortened.
    title: Option<Box<str>>,
    pub(super) is_freeze: bool,
    /// They are merged only when a message needs them, because that takes more memory.
    occurrences: Box<[Rule]>,
}

/// One occurrence of an iCalendar event.
pub(crate) struct CalendarEvent<'a> {
    /// Quoted and shortened.
    pub(crate) title: Option<&'a str>,
    /// `None` if the event goes on for longer than a search looks.
    pub(crate) end: Option<WallTime>,
}

impl Entry {
    pub(super) fn of(event: &Event<'_>) -> Self {
        let title = event.title.replace("\\,", ",").replace("\\;", ";");
        Self {
            title: (!title.is_empty()).then(|| quoted(&title).into()),
            is_freeze: matches!(event.extent, Extent::Period { .. }),
            occurrences: event.occurrences.as_slice().into(),
        }
    }

    /// The occurrence that includes `at`.
    fn occurrence(&self, at: WallTime, zone: Zone) -> Option<CalendarEvent<'_>> {
        let occurrences = Exclusions::merge(&self.occurrences);
        let end = occurrences.excluded_until(at, zone)?;
        let is_end = end < WallTime::MAX_UTC && !occurrences.contains(end, zone);
        Some(CalendarEvent { title: self.title.as_deref(), end: is_end.then_some(end) })
    }
}

impl Calendar {
    /// The event that excludes `at` for a CronJob in `zone`. Of several, it is the one that ends last.
    pub(crate) fn event_at(&self, at: WallTime, zone: Zone) -> Option<CalendarEvent<'_>> {
        longest(self.entries.iter(), at, zone)
    }

    /// Like [`Self::event_at`], for change freezes only.
    pub(crate) fn freeze_at(&self, at: WallTime, zone: Zone) -> Option<CalendarEvent<'_>> {
        longest(self.entries.iter().filter(|entry| entry.is_freeze), at, zone)
    }

    /// The change freeze that begins after `from` and no later than `to`, if exactly one does.
    pub(crate) fn only_freeze_within(&self, from: WallTime, to: WallTime, zone: Zone) -> Option<CalendarEvent<'_>> {
        let freezes = self.exclusions.as_ref().ok()?.freezes()?;
        let start = freezes.next_start(from, zone).filter(|start| *start <= to)?;
        let has_second = freezes.next_start(start, zone).is_some_and(|second| second <= to);
        if has_second { None } else { self.freeze_at(start, zone) }
    }
}

fn longest<'a>(entries: impl Iterator<Item = &'a Entry>, at: WallTime, zone: Zone) -> Option<CalendarEvent<'a>> {
    let events = entries.filter_map(|entry| entry.occurrence(at, zone));
    events.max_by_key(|event| event.end.unwrap_or(WallTime::MAX_UTC))
}
