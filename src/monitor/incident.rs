//! Keeps the incident, its clocks and its deliveries in the history in line with the assessment.

use chrono::TimeDelta;

use super::Monitor;
use crate::health::{Assessment, Change, advance};
use crate::model::{Announcement, Incident, Role, Route, WallTime};
use crate::reconcile::HistoryHandle;

/// How long a change of the incident waits to be stored before it is announced anyway.
const STORED_WITHIN: TimeDelta = TimeDelta::minutes(1);
/// The same for an observed CronJob, whose write may wait for its own controller indefinitely.
const OBSERVED_STORED_WITHIN: TimeDelta = TimeDelta::seconds(5);
/// Most deliveries end sooner, and then need no write for each receiver.
const STORE_DELIVERY_AFTER: TimeDelta = TimeDelta::seconds(5);

/// The notifications that may be sent now.
pub(crate) fn announcements<'h>(handle: &'h HistoryHandle<'_, '_>) -> &'h [Announcement] {
    if unstored_until(handle).is_some() { &[] } else { &handle.history().unsent }
}

/// Until when the notifications wait for a write. A new leader cannot announce the end of what it does not know.
pub(super) fn unstored_until(handle: &HistoryHandle<'_, '_>) -> Option<WallTime> {
    let (history, stored) = (handle.history(), handle.stored().history.get());
    let is_stored = |change: &Announcement| stored.unsent.iter().any(|known| known.is_same(change));
    let changes = history.unsent.iter().filter(|change| change.to.is_some() && !is_stored(change));
    let since = changes.filter_map(|change| change.time).min()?;
    if !handle.can_be_stored() || !history.has_room_for_unsent() {
        return None;
    }
    let limit = if handle.role() == Role::Observes { OBSERVED_STORED_WITHIN } else { STORED_WITHIN };
    ((handle.time() - since).abs() < limit).then(|| since + limit)
}

/// A suspension needs a write, because its time decides what it acknowledges. The clock of `succeed-within` changes with
/// each run, and whatever it has to outlast causes a write.
pub(super) fn follow_clocks(handle: &mut HistoryHandle<'_, '_>, assessment: &Assessment) {
    if !handle.is_followed() {
        return;
    }
    if handle.history().suspension != assessment.suspension {
        handle.edit_and_flush().suspension = assessment.suspension;
    }
    if handle.history().success_clock.as_deref() != assessment.success_clock.as_ref() {
        handle.edit_lazily().success_clock = assessment.success_clock.map(Box::new);
    }
}

impl Monitor<'_> {
    /// Stores which receivers are done with each notification, so that the next leader sends it only to the others.
    /// Returns when that will need a write.
    pub(super) fn follow_deliveries(&self, handle: &mut HistoryHandle<'_, '_>) -> Option<WallTime> {
        let mut unsent = handle.history().unsent.clone();
        let mut oldest_unstored = None;
        for announcement in &mut unsent {
            announcement.add_settled(&self.sources.settled_receivers(&announcement.key(&handle.stored().uid)));
            let stored = handle.stored().history.get().unsent.iter().find(|stored| stored.is_same(announcement));
            if stored.is_some_and(|stored| stored.settled != announcement.settled) {
                oldest_unstored = oldest_unstored.or(announcement.time);
            }
        }
        if unsent != handle.history().unsent {
            handle.edit_lazily().unsent = unsent;
        }
        let since = oldest_unstored?;
        if (handle.time() - since).abs() < STORE_DELIVERY_AFTER {
            return Some(since + STORE_DELIVERY_AFTER);
        }
        handle.edit_and_flush();
        None
    }

    pub(super) fn follow_incident(
        &self,
        handle: &mut HistoryHandle<'_, '_>,
        assessment: &mut Assessment,
        route: &Route,
        now: WallTime,
    ) {
        let history = handle.history();
        if history.incident.is_none() && history.unsent.is_empty() && assessment.concerns().next().is_none() {
            return;
        }
        let has_receivers = !route.0.is_empty();
        let Change { incident, mut unsent, look_again_at, .. } = advance(history, assessment, route, now);
        unsent.retain(|announcement| !self.sources.is_settled(&announcement.key(&handle.stored().uid)));
        if has_receivers {
            assessment.look_again_at = assessment.look_again_at.into_iter().chain(look_again_at).min();
        }
        // Without receivers, the incident can wait for the next write. The commands need a stuck Job's cause at once.
        let is_needed = has_receivers || has_stuck_cause(&incident) || has_stuck_cause(history.incident());
        let needs_write = unsent != history.unsent || is_needed && incident != *history.incident();
        let incident = incident.without_old(now);
        if needs_write || incident != *history.incident() {
            let history = if needs_write { handle.edit_and_flush() } else { handle.edit_lazily() };
            history.incident = (incident != Incident::NONE).then(|| Box::new(incident));
            history.unsent = unsent;
        }
    }
}

fn has_stuck_cause(incident: &Incident) -> bool {
    incident.stuck.as_ref().is_some_and(|stuck| stuck.cause.is_some())
}
