//! Assesses the health of the CronJob and stores its incident. Nothing here decides whether a run starts.

use std::sync::Arc;

use chrono::{SubsecRound, TimeDelta};

use super::{Reconcile, Task, cronjob_of, job_of};
use crate::health::{Assessment, Change, advance};
use crate::model::{Announcement, Incident, ObjectKey, Route, Suspension, WallTime, job_name};
use crate::reconcile::request::Response;
use crate::reconcile::witness::{Observed, Witness};

/// When to look again after the API server has not confirmed the caches. The watch event usually comes first.
const CONFIRM_AGAIN_AFTER: TimeDelta = TimeDelta::seconds(20);
const LOOK_FOR_PODS_AFTER: TimeDelta = TimeDelta::seconds(1);
/// How long a change of the incident waits to be stored before it is announced anyway.
const STORED_WITHIN: TimeDelta = TimeDelta::minutes(1);

impl Reconcile<'_> {
    /// A stale cache looks like a run that does not start or end. So before such a run is recorded or announced, or a
    /// success that no Job shows ends an incident, the objects are read from the API server.
    pub(super) fn assess(&mut self, is_confirmed: bool) {
        self.store_cutoff();
        let Some(witness) = self.witness.clone() else { return };
        let Some(mut review) = witness.review(self.current(), self.calendar(), self.now) else { return };
        let route = witness.route(&self.base);
        let is_miss = |it: &Observed| matches!(it, Observed::Skipped(runs, _) if !runs.cause.reason.is_wanted());
        let is_guess = review.wrong_zone.is_some()
            || review.outcomes.iter().any(is_miss)
            || !route.0.is_empty() && !self.awaits_pods && review.assessment.suspects(self.history().incident());
        if is_guess && !is_confirmed {
            self.todo.push_front(Task::Assess { is_confirmed: true });
            // A create without a response may have made a Job.
            let unconfirmed = self.memory.runs.lookups().next().map(|at| job_name(&self.base.key.name, at).into());
            for job in review.assessment.decisive_jobs.into_iter().chain(unconfirmed) {
                self.todo.push_front(Task::ConfirmJob(job));
            }
            return self.todo.push_front(Task::ConfirmCronJob);
        }
        if self.record_review(&mut review) {
            let Some(again) = witness.review(self.current(), self.calendar(), self.now) else { return };
            review = again;
        }
        self.revisit(review.revisit_at);
        self.follow_suspension(&review.assessment);
        if self.awaits_pods {
            if !route.0.is_empty() || self.history().last_failure.is_some() {
                review.assessment.look_again_at = Some(self.time + LOOK_FOR_PODS_AFTER);
            }
        } else if !review.is_ahead {
            self.follow_incident(&mut review.assessment, &route, &*witness);
        }
        self.assessment = Some(Box::new(review.assessment));
    }

    pub(crate) fn assessment(&self) -> Option<&Assessment> {
        self.assessment.as_deref()
    }

    /// The notifications that may be sent now.
    pub(crate) fn announcements(&self) -> &[Announcement] {
        if self.unstored_until().is_some() { &[] } else { &self.history().unsent }
    }

    /// Until when the notifications wait for a write. A new leader cannot announce the end of what it does not know.
    pub(super) fn unstored_until(&self) -> Option<WallTime> {
        let (history, stored) = (self.history(), self.base.history.get());
        let changes = history.unsent.iter().filter(|it| it.to.is_some() && !stored.unsent.contains(it));
        let since = changes.filter_map(|it| it.time).min()?;
        let can_wait = self.can_store_history() && history.has_room_for_unsent();
        (can_wait && (self.time - since).abs() < STORED_WITHIN).then(|| since + STORED_WITHIN)
    }

    pub(super) fn sibling(&self, name: &Arc<str>) -> ObjectKey {
        ObjectKey::new(self.base.key.namespace.clone(), name.clone())
    }

    pub(super) fn on_cronjob_confirmed(&mut self, response: Response) {
        if !cronjob_of(response).is_ok_and(|live| live.resource_version == self.base.resource_version) {
            self.postpone_assessment();
        }
    }

    pub(super) fn on_job_confirmed(&mut self, name: &Arc<str>, response: Response) {
        let cached = self.cache.get(&self.sibling(name));
        let is_current = match job_of(response) {
            // The status of a Job with many Pods changes all the time, and its end is what matters.
            Ok(live) => cached
                .is_some_and(|it| (&it.uid, it.finish, it.start_time) == (&live.uid, live.finish, live.start_time)),
            Err(failure) => failure.is_unreadable() || failure.is_not_found() && cached.is_none(),
        };
        if !is_current {
            self.postpone_assessment();
        }
    }

    fn postpone_assessment(&mut self) {
        self.todo.retain(|task| !matches!(task, Task::ConfirmJob(_) | Task::Assess { .. }));
        self.revisit(Some(self.time + CONFIRM_AGAIN_AFTER));
    }

    /// A suspension is worth a request only while a delay is being counted.
    fn follow_suspension(&mut self, assessment: &Assessment) {
        let (journal, now) = (&mut self.memory.runs.journal, self.now.trunc_subsecs(0));
        let known = journal.history().suspension;
        let current = match (known.filter(|it| it.until.is_none()), assessment.is_acknowledged()) {
            (None, true) => Some(Suspension { since: now, until: None }),
            (Some(open), false) => Some(Suspension { until: Some(now), ..open }),
            _ => known,
        };
        let stored = self.base.history.get().suspension;
        if current != stored && (assessment.has_delay || stored.is_some_and(|it| it.until.is_none())) {
            journal.change().suspension = current;
        } else if current != known {
            journal.edit().suspension = current;
        }
    }

    fn follow_incident(&mut self, assessment: &mut Assessment, route: &Route, witness: &dyn Witness) {
        let (uid, journal) = (&self.base.uid, &mut self.memory.runs.journal);
        let history = journal.history();
        if history.incident.is_none() && history.unsent.is_empty() && assessment.concerns().next().is_none() {
            return;
        }
        let Change { incident, mut unsent, look_again_at, .. } = advance(history, assessment, route, self.now);
        unsent.retain(|it| !witness.is_settled(&it.key(uid)));
        let look_again_at = look_again_at.filter(|_| !route.0.is_empty());
        assessment.look_again_at = assessment.look_again_at.into_iter().chain(look_again_at).min();
        // Without receivers, the incident can wait for the next write. The commands need a stuck Job's cause at once.
        let has_cause = |it: &Incident| it.stuck.as_ref().is_some_and(|stuck| stuck.cause.is_some());
        let is_needed = !route.0.is_empty() || has_cause(&incident) || has_cause(history.incident());
        let needs_write = unsent != history.unsent || is_needed && incident != *history.incident();
        let incident = incident.without_old(self.now);
        if needs_write || incident != *history.incident() {
            let history = if needs_write { journal.change() } else { journal.edit() };
            (history.incident, history.unsent) = ((incident != Incident::NONE).then(|| Box::new(incident)), unsent);
        }
    }
}
