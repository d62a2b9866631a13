//! The actor that shadows one CronJob: it compares what this controller would do with what the active controller does.
//!
//! Each reconcile has four phases:
//!
//! - Open a comparison for each scheduled time that has come, using the state from before the new watch events.
//! - Apply those events.
//! - Plan again, leaving out what the active controller did for the run that is being compared.
//! - Report the comparisons whose deadline has passed.
//!
//! While a watch is broken, or events may have been missed, a reconcile only applies the events.

use std::sync::Arc;

use chrono::TimeDelta;

use super::comparator::Comparator;
use super::comparison::{LATE_AFTER, WATCH_SKEW};
use super::events::{EventBatch, EventMailbox, WatchEvent, urgency_of};
use super::plan::{ON_TIME_WITHIN, Planner, ReadFrom, ShadowPlan};
use super::state::ShadowState;
use super::view::CronJobView;
use crate::cluster::{Phase, ReflectorHealth, Store};
use crate::engine::{Next, Reconciler, StepContext, Wake, stable_hash};
use crate::model::{ObjectKey, WallTime};
use crate::plan::{self, CronJobObject, PendingRuns};
use crate::reconcile::WAKE_DELAY;

/// A comparison is opened this long before its scheduled time, so that its first plan cannot see what the active
/// controller does for that run.
const OPEN_AHEAD: TimeDelta = TimeDelta::seconds(1);

/// How soon to requeue a CronJob while nothing can be compared, for example because a watch is broken.
const RECHECK_AFTER: TimeDelta = TimeDelta::seconds(5);

/// Comparisons stay paused for this long after a reconcile has found a broken watch, a relist or dropped events. A
/// watch that resumes first delivers the events that it has missed.
const PAUSE_AFTER_GAP: TimeDelta = TimeDelta::seconds(10);

/// The reconciler for the shadow actors of one API.
pub(super) struct ShadowReconciler {
    pub(super) planner: Planner,
    pub(super) comparator: Comparator,
    pub(super) cronjobs: Store<CronJobObject>,
    pub(super) watches: [ReflectorHealth; 2],
}

/// The state that the actor of one CronJob keeps between reconciles.
#[derive(Default)]
pub(super) struct Actor {
    /// `None` before the first reconcile.
    state: Option<Box<ShadowState>>,
}

impl Reconciler for ShadowReconciler {
    type Key = ObjectKey;
    type Message = WatchEvent;
    type Mailbox = EventMailbox;
    type Mail = EventBatch;
    type State = Actor;

    fn tenant(key: &ObjectKey) -> u64 {
        stable_hash(&*key.namespace)
    }

    fn fold(&self, _key: &ObjectKey, mailbox: &mut EventMailbox, event: WatchEvent, now: WallTime) -> Wake {
        let wake = urgency_of(&event);
        mailbox.put(event, now);
        wake
    }

    fn collect(&self, _key: &ObjectKey, mailbox: &EventMailbox) -> EventBatch {
        mailbox.collect()
    }

    /// Shadow mode has no leader election, so there is no failover for which to estimate a due time.
    fn due(&self, _key: &ObjectKey, _batch: &EventBatch, _now: WallTime) -> Option<WallTime> {
        None
    }

    fn new_state(&self, _key: &ObjectKey) -> Actor {
        Actor::default()
    }

    async fn step(&self, key: &ObjectKey, actor: &mut Actor, batch: EventBatch, context: &StepContext) -> Next {
        let now = context.now;
        let Some(cached) = self.cronjobs.get(key) else {
            self.comparator.forget(actor.state.take().map_or(0, |state| state.comparisons.len()));
            batch.done();
            return Next::gone();
        };
        if batch.incomplete {
            tracing::warn!(cronjob = %key, "too many watch events to follow; restarting from the cache");
            self.comparator.forget(actor.state.take().map_or(0, |state| state.comparisons.len()));
        }
        let begun = actor.state.take();
        let mut state = begun.unwrap_or_else(|| Box::new(ShadowState::begin(self.first_view(cached, &batch), &batch)));
        let before = state.comparisons.len();
        let missed_events =
            batch.incomplete || batch.events.iter().any(|received| matches!(received.event, WatchEvent::Relisted));
        if missed_events || !self.watches_are_healthy() {
            state.paused_until = Some(now + PAUSE_AFTER_GAP);
        }
        let requeue_at = if state.paused_until > Some(now) {
            state.apply_while_paused(&batch.events, self.planner.settings);
            // A kind that reappears gets an initial list, which sends no Job events to the actors. So the Jobs are
            // reloaded from the cache.
            state.view.jobs = self.planner.jobs.children(&state.view.cronjob.uid);
            state.paused_until.min(Some(now + RECHECK_AFTER))
        } else {
            self.compare(&mut state, &batch, now).await
        };
        self.comparator.count_open(before, state.comparisons.len());
        batch.done();
        actor.state = Some(state);
        Next::done(requeue_at)
    }
}

impl ShadowReconciler {
    /// Reconciles while both watches are healthy. Returns when to requeue.
    async fn compare(&self, state: &mut ShadowState, batch: &EventBatch, now: WallTime) -> Option<WallTime> {
        self.open_due(state, now).await;
        if state.apply_events(&batch.events, self.planner.settings) {
            self.replan(state, now).await;
        }
        self.open_overdue(state, now).await;
        self.comparator.close(state, &self.planner, now);
        self.next_requeue(state, now)
    }

    /// The CronJob as it was before the first batch of events, with its cached Jobs.
    fn first_view(&self, cached: Arc<CronJobObject>, batch: &EventBatch) -> CronJobView {
        let first = batch.events.iter().find_map(|received| match &received.event {
            WatchEvent::CronJob { old, new, .. } => Some(old.clone().unwrap_or_else(|| new.clone())),
            _ => None,
        });
        CronJobView::of(first.unwrap_or(cached), &self.planner.jobs)
    }

    /// Opens a comparison for each scheduled time within [`OPEN_AHEAD`], planned on the state before the active
    /// controller acts on it.
    async fn open_due(&self, state: &mut ShadowState, now: WallTime) {
        while let Some(due) = state.next_due.filter(|due| *due <= now + OPEN_AHEAD) {
            let late = now > due + ON_TIME_WITHIN;
            let at = if late { now } else { now.max(self.decision_time(state, due)) + WAKE_DELAY };
            state.next_due = self.next_due(state, now.max(due));
            if state.is_covered(due) {
                continue;
            }
            let plan = self.planner.plan(&state.view, state.schedule.cutoff(), at, ReadFrom::ApiServer).await;
            // After a clock jump, the run to compare is the newest one whose scheduled time has passed.
            let due = if late { plan.start.unwrap_or(due) } else { due };
            state.open(due, plan, now);
        }
    }

    /// Recomputes the next scheduled time. After an edit, or in the first reconcile, it may already be within
    /// [`OPEN_AHEAD`].
    async fn open_overdue(&self, state: &mut ShadowState, now: WallTime) {
        let after = state.opened.map_or(now, |opened| opened.max(now));
        state.next_due = self.next_due(state, after);
        self.open_due(state, now).await;
    }

    /// The first scheduled time after `now` and after the last edit of the schedule.
    fn next_due(&self, state: &ShadowState, now: WallTime) -> Option<WallTime> {
        let pending_runs = self.pending_runs(state, now).filter(|_| !state.view.cronjob.deleting)?;
        pending_runs.closed(state.last_edit()).until(now).next_scheduled()
    }

    /// When this controller would decide about the run scheduled at `due`. With jitter, that is later than the active
    /// controller does.
    fn decision_time(&self, state: &ShadowState, due: WallTime) -> WallTime {
        self.pending_runs(state, due).map_or(due, |pending_runs| pending_runs.start_time(due))
    }

    fn pending_runs(&self, state: &ShadowState, now: WallTime) -> Option<PendingRuns> {
        let cronjob = state.view.cronjob.clone();
        plan::Plan::of(cronjob, None, self.planner.settings.local_zone, now).pending_runs().ok().cloned()
    }

    /// Plans again after the CronJob or one of its Jobs has changed, and matches the observed deletions against the
    /// plans.
    async fn replan(&self, state: &mut ShadowState, now: WallTime) {
        state.match_replaced_jobs();
        for index in 0..state.comparisons.len() {
            if state.needs_new_plan(index) {
                let (due, view) = state.view_for_comparison(index);
                let when = if due <= now + ON_TIME_WITHIN {
                    now.max(self.decision_time(state, due) + WAKE_DELAY)
                } else {
                    now
                };
                let plan = self.plan(state, &view, when).await;
                state.update_excess_jobs(&plan, now);
                state.update(index, plan, now);
            }
        }
        state.match_replaced_jobs();
        if !state.unmatched_deletions.is_empty() {
            let plan = self.plan(state, &state.view_with_deleted(), now).await;
            state.match_deletions(&plan);
        }
        state.drop_edited();
        if state.comparisons.iter().all(|comparison| !comparison.is_missing() && !comparison.is_unmatched()) {
            let plan = self.plan(state, &state.view, now).await;
            state.update_excess_jobs(&plan, now);
            if let Some(due) = plan.start.filter(|due| !state.is_covered(*due)) {
                state.open(due, plan, now);
            }
        }
    }

    async fn plan(&self, state: &ShadowState, view: &CronJobView, now: WallTime) -> ShadowPlan {
        self.planner.plan(view, state.schedule.cutoff(), now, ReadFrom::View).await
    }

    /// Whether both watches are running on a complete list. Otherwise, the absence of an event proves nothing.
    fn watches_are_healthy(&self) -> bool {
        let runs = |health: &ReflectorHealth| health.report().phase == Phase::Watching;
        self.watches.iter().all(runs)
    }

    /// The earliest time at which a comparison has to be opened or a result reported.
    fn next_requeue(&self, state: &ShadowState, now: WallTime) -> Option<WallTime> {
        let opens = state.next_due.and_then(|due| due.checked_sub_signed(OPEN_AHEAD));
        let comparisons = (0..state.comparisons.len()).map(|index| state.deadline(index));
        let kept = state.excess_jobs.iter().filter(|kept| !kept.reported).map(|kept| kept.since + LATE_AFTER);
        let deleted = state.unmatched_deletions.iter().map(|deleted| deleted.received_at + WATCH_SKEW);
        let earliest = comparisons.chain(kept).chain(deleted).chain(opens).min()?;
        // Only a CronJob that is being deleted has overdue deadlines, because its deletions are not reported.
        Some(if earliest <= now { now + RECHECK_AFTER } else { earliest })
    }
}
