//! Resolves the events of one `VCALENDAR` that share a `UID`.
//!
//! An event with a higher `SEQUENCE` is a revision that replaces the earlier one. An event with a `RECURRENCE-ID` moves
//! or cancels one occurrence of a recurring event.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::event::{Event, Surroundings, is_all_day};
use super::omission::{Omission, Omissions};
use super::property::Component;
use super::zone::{EventZone, Zones};

/// Reads each of the `VEVENT` `components` that no revision replaces, with [`Event::read`]. `zone` is the time zone of
/// the calendar.
pub(super) fn read<'a>(
    components: &[Component<'_>],
    zones: &'a Zones,
    zone: Option<EventZone<'a>>,
    omissions: &mut Omissions,
) -> Vec<Result<Option<Event<'a>>, Omission>> {
    let current = last_revisions(components, omissions);
    let has_all_day_events = current.iter().any(|component| is_all_day(component));
    let surroundings = Surroundings { zones, zone, has_all_day_events };
    let mut moved = BTreeMap::<_, Vec<_>>::new();
    for component in current.iter().filter(|component| !component.value("UID").is_empty()) {
        if let Some(start) = component.first("RECURRENCE-ID").and_then(|id| zones.stamp(id)) {
            moved.entry(component.value("UID")).or_default().push(start);
        }
    }
    // The replaced days are computed once for each UID and shared, because a feed may give the same UID to thousands of
    // events.
    let mut replaced = BTreeMap::<_, Rc<BTreeSet<_>>>::new();
    let read = |component: &Component<'_>| {
        let Some(mut event) = Event::read(component, surroundings, omissions)? else { return Ok(None) };
        let series = moved.get_key_value(component.value("UID"));
        if let Some((uid, starts)) = series.filter(|_| component.first("RECURRENCE-ID").is_none()) {
            let days = || Rc::new(starts.iter().map(|start| event.day(*start)).collect());
            event.replaced = Some(replaced.entry(*uid).or_insert_with(days).clone());
        }
        Ok(Some(event))
    };
    current.into_iter().map(read).collect()
}

/// The components that no revision replaces. All that share the highest `SEQUENCE` are kept, because some feeds use one
/// `UID` for different events.
fn last_revisions<'a, 'b>(components: &'b [Component<'a>], omissions: &mut Omissions) -> Vec<&'b Component<'a>> {
    let key = |component: &Component<'a>| (component.value("UID"), component.value("RECURRENCE-ID"));
    let revision =
        |component: &Component<'a>| (component.value("SEQUENCE").parse().unwrap_or(0_u64), component.title());
    let mut last = BTreeMap::new();
    for component in components.iter().filter(|component| !component.value("UID").is_empty()) {
        let (revision, highest) = (revision(component), last.entry(key(component)).or_default());
        *highest = revision.max(*highest);
    }
    let is_current = |component: &&Component<'a>| {
        let (sequence, title) = revision(component);
        let Some((_, newer_title)) = last.get(&key(component)).filter(|(highest, _)| *highest > sequence) else {
            return true;
        };
        if !newer_title.is_empty() && *newer_title != title {
            omissions.add(Omission::Revised, || component.name());
        }
        false
    };
    components.iter().filter(is_current).collect()
}
