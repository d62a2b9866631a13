//! Tells chat of outstanding times and of their end, and keeps [`Incomplete`], the record of what it has been told.

use std::sync::Arc;

use super::{IncidentChange, REMINDER_AFTER};
use crate::health::Incompleteness;
use crate::model::{
    Health, History, Incident, IncidentCondition, Incomplete, JobResult, NotificationKind, NotificationRoute,
    Recipient, RunKey,
};

/// A success for the last outstanding time.
pub(super) struct Completion {
    pub(super) run: RunKey,
    /// The receivers that were notified of the outstanding times.
    pub(super) notified: Vec<Arc<str>>,
}

impl Incomplete {
    fn add_notified(&mut self, receivers: &[Arc<str>]) {
        for receiver in receivers {
            if !self.notified.contains(receiver) {
                self.notified.push(receiver.clone());
            }
        }
    }
}

impl IncidentChange {
    /// Ends the record of the outstanding times if none is left. A dismissal is announced here. A success is returned,
    /// because it shares its `recovered` with the conditions that it ends.
    pub(super) fn end_incomplete(
        &mut self,
        incident: &mut Incident,
        history: &History,
        route: &NotificationRoute,
    ) -> Option<Completion> {
        let set = history.log.outstanding.as_ref().filter(|set| set.is_empty())?;
        let notified = incident.incomplete.take()?.notified;
        if set.was_dismissed() {
            let (recovered, dismissed) = (NotificationKind::Recovered, NotificationKind::Dismissed);
            let is_told =
                |recipient: &&Recipient| recipient.is_chat_for(recovered) || recipient.changes.contains(dismissed);
            let to =
                route.of(recovered, Some(&notified)).filter(is_told).map(|recipient| recipient.name.clone()).collect();
            self.send(self.announcement(dismissed, RunKey::scheduled(self.now)), dismissed, to, route);
            return None;
        }
        let last_success = history.finished().rfind(|run| run.result == JobResult::Succeeded);
        Some(Completion { run: last_success.map_or(RunKey::scheduled(self.now), |run| run.key()), notified })
    }

    /// Opens or updates the record of the outstanding times, and posts to chat if that is due. `former_problem` is a
    /// condition about a backfill, which the outstanding times have just replaced.
    pub(super) fn announce_incomplete(
        &mut self,
        incident: &mut Incident,
        current: &Incompleteness,
        former_problem: Option<IncidentCondition>,
        route: &NotificationRoute,
    ) {
        if current.reason.is_acknowledged && former_problem.is_none() {
            return;
        }
        let stored = incident.incomplete.get_or_insert_with(|| Incomplete::new(self.now));
        stored.kinds = stored.kinds.with(current.kind);
        // A stored time in the future comes from a wrong clock.
        stored.since = stored.since.min(self.now);
        stored.posted_at = stored.posted_at.min(Some(self.now));
        if let Some(problem) = former_problem {
            stored.add_notified(&problem.notified);
            if problem.health == Health::Failing {
                stored.reported = Some(current.last_loss.clone());
            }
        }
        if current.reason.is_acknowledged {
            return;
        }
        // The notifications of an open problem are about the scheduled runs, and name the outstanding times too.
        if current.last_loss.request.is_none()
            && let Some(problem) = incident.problem.as_ref().filter(|problem| problem.is_open(self.now))
        {
            stored.add_notified(&problem.notified);
            stored.reported = Some(current.last_loss.clone());
            return;
        }

        let is_due = self.is_post_due(stored, current);
        let chats = route.0.iter().filter(|recipient| recipient.is_chat_for(current.kind));
        let to = chats.map(|recipient| recipient.name.clone()).filter(|name| is_due || !stored.notified.contains(name));
        self.send(self.announcement(current.kind, current.reason.run.clone()), current.kind, to.collect(), route);
        stored.add_notified(&route.subscribers(current.kind));
        if is_due {
            (stored.reported, stored.posted_at) = (Some(current.last_loss.clone()), Some(self.now));
            stored.backfills.extend(current.last_loss.request.clone().filter(|id| !stored.backfills.contains(id)));
        }
        stored.backfills.retain(|id| current.unfinished_requests.contains(id));
    }

    /// Whether chat is to be told now of a loss that it does not know. That is so for the first failure of a backfill
    /// and at its end, and otherwise once an hour.
    fn is_post_due(&mut self, stored: &Incomplete, current: &Incompleteness) -> bool {
        if stored.reported.as_ref() == Some(&current.last_loss) {
            return false;
        }
        let is_first_of_backfill = current.last_loss.request.as_ref().is_some_and(|id| !stored.backfills.contains(id));
        let has_backfill_ended = stored.backfills.iter().any(|id| !current.unfinished_requests.contains(id));
        match stored.posted_at.map(|posted_at| posted_at + REMINDER_AFTER) {
            Some(next_post) if next_post > self.now && !is_first_of_backfill && !has_backfill_ended => {
                self.look_again(next_post);
                false
            }
            _ => true,
        }
    }
}
