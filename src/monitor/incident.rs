//! Keeps the incident and the suspension in the history in line with the assessment.

use chrono::{SubsecRound, TimeDelta};

use super::Monitor;
use crate::health::{Assessment, Change, advance};
use crate::model::{Announcement, Incident, Role, Route, Suspension, WallTime};
use crate::reconcile::HistoryHandle;

/// How long a change of the incident waits to be stored before it is announced anyway.
const STORED_WITHIN: TimeDelta = TimeDelta::minutes(1);
/// The same for an observed CronJob, whose write may wait for its own controller indefinitely.
const OBSERVED_STORED_WITHIN: TimeDelta = TimeDelta::seconds(5);

/// The notifications that may be sent now.
pub(crate) fn announcements<'h>(handle: &'h HistoryHandle<'_, '_>) -> &'h [Announcement] {
    if unstored_until(handle).is_some() { &[] } else { &handle.history().unsent }
}

/// Until when the notifications wait for a write. A new leader cannot announce the end of what it does not know.
pub(super) fn unstored_until(handle: &HistoryHandle<'_, '_>) -> Option<WallTime> {
    let (history, stored) = (handle.history(), handle.stored().history.get());
    let changes = history.unsent.iter().filter(|change| change.to.is_some() && !stored.unsent.contains(change));
    let since = changes.filter_map(|change| change.time).min()?;
    if !handle.can_be_stored() || !history.has_room_for_unsent() {
        return None;
    }
    let limit = if handle.role() == Role::Observes { OBSERVED_STORED_WITHIN } else { STORED_WITHIN };
    ((handle.time() - since).abs() < limit).then(|| since + limit)
}

/// A suspension is worth a request only while a delay is being counted.
pub(super) fn follow_suspension(handle: &mut HistoryHandle<'_, '_>, assessment: &Assessment, now: WallTime) {
    let (known, now) = (handle.history().suspension, now.trunc_subsecs(0));
    let is_open = |suspension: &Suspension| suspension.until.is_none();
    let current = match (known.filter(is_open), assessment.is_acknowledged()) {
        (None, true) => Some(Suspension { since: now, until: None }),
        (Some(open), false) => Some(Suspension { until: Some(now), ..open }),
        _ => known,
    };
    let stored = handle.stored().history.get().suspension;
    if current != stored && (assessment.has_delay || stored.as_ref().is_some_and(is_open)) {
        handle.edit_and_flush().suspension = current;
    } else if current != known {
        handle.edit_lazily().suspension = current;
    }
}

impl Monitor<'_> {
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
