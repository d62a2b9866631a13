//! The actor of one CronJob: it collects the inputs of a reconcile, sends the reconcile's requests and reports the
//! result.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::checks::breach_of;
use super::coordination::TableCoordinator;
use super::failover::FailoverState;
use super::monitor_io::{HistoryPermit, Notified, Reported};
use super::permissions::Patch;
use super::shared::Shared;
use crate::api::history_size;
use crate::cluster::{Handover, Leadership};
use crate::controllers::CronJobScope;
use crate::controllers::late_runs::{LATE_AFTER, LateRun};
use crate::controllers::term::TermReconciler;
use crate::engine::{Next, Reconciler, Retry, StepContext, Supervisor, Wake, stable_hash};
use crate::model::{Flavor, InvalidReason, Job, NewJob, ObjectKey, Role, Unaddressed, WallTime};
use crate::monitor::{AlertHold, Monitor, MonitorSummary, Sources};
use crate::plan::{CronJobObject, PendingRuns, Plan};
use crate::reconcile::{
    self, Context, CronJobValidity, Edit, JobCache, Memory, Outcome, Protection, Reconcile, ReconcileProgress,
    ReconcileReport, ReconcileRequest, ReconcileResponse, WAKE_DELAY,
};
use crate::telemetry::{CROWD, CronMetrics};
use crate::waits::Progress;

/// The reconciler for all CronJobs of one API (Kubernetes' or Volcano's) during one leadership term.
pub(super) struct CronJobs {
    pub(super) shared: Arc<Shared>,
    pub(super) failover: FailoverState,
}

/// A message to the actor of a CronJob.
pub(super) enum Message {
    /// The CronJob or one of its Jobs changed.
    Changed(Wake),
    /// The schedule or the time zone was edited.
    Edited(Box<Edit>),
    /// The last edit that the actor's mailbox held in the previous term.
    Inherited(Option<Arc<Edit>>),
}

/// The state that the actor of one CronJob keeps between reconciles.
#[derive(Default)]
pub(super) struct Actor {
    memory: Memory,
    /// The reason under which the `cron_invalid` metric counts this CronJob.
    invalid: Option<InvalidReason>,
    /// Whether the `cron_crowded` metric counts this CronJob, for having too many active Jobs.
    crowded: bool,
    reported: Reported,
}

impl Actor {
    /// Updates this CronJob's contribution to the `cron_invalid` and `cron_crowded` gauges.
    fn recount(&mut self, metrics: &CronMetrics, invalid: Option<InvalidReason>, crowded: bool) {
        metrics.validity_changed(std::mem::replace(&mut self.invalid, invalid), invalid);
        metrics.crowding_changed(std::mem::replace(&mut self.crowded, crowded), crowded);
    }
}

impl CronJobs {
    /// Collects everything that a reconcile needs besides the CronJob and its Jobs.
    async fn context(&self, cronjob: &CronJobObject, edit: Option<Arc<Edit>>, cache_is_current: bool) -> Context {
        let Shared { options, permissions, settings, .. } = &*self.shared;
        let selector = options.selector();
        let is_own_namespace = options.own_namespace.as_ref() == Some(&cronjob.key.namespace);
        let creates = options.scope != CronJobScope::None;
        let protection = match creates
            && Protection::is_needed(cronjob, options.hold_jobs_below_ttl, selector.is_beside_built_in())
        {
            false => Protection::None,
            true if !is_own_namespace && permissions.allows(Patch::Jobs).await => Protection::Finalizer,
            true => Protection::RecordAtOnce,
        };
        let writes_history =
            options.history && (settings.flavor == Flavor::Kubernetes || permissions.allows(Patch::CronJobs).await);
        let calendar = self.shared.calendars.of(cronjob).await;
        let failover = self.failover.describe(&self.shared, &cronjob.uid, cache_is_current);
        let backlog_since = self.shared.backlogs.as_ref().and_then(|backlogs| backlogs.since(&cronjob.key));
        let may_be_released = creates && self.shared.role(cronjob) != Role::Runs;
        let now_if_backlogged = backlog_since.map(|_| self.shared.clock.wall());
        let job_scope = self.shared.job_scope.as_ref();
        let is_unaddressed = cronjob.history.get().reports.unaddressed != Unaddressed::NONE;
        Context {
            route: is_unaddressed.then(|| Box::new(self.shared.route(cronjob))),
            predecessor: self.shared.table.debts(settings.flavor).predecessor(cronjob),
            edit,
            calendar,
            coordinator: TableCoordinator::begin(&self.shared, cronjob),
            failover,
            selector,
            unknown_receivers: self.shared.unknown_receivers(cronjob),
            history_size: Some(history_size),
            reads_history: options.history,
            writes_history,
            protection,
            ended_jobs: self.shared.jobs.ended(cronjob),
            backlog_since,
            left_behind: if may_be_released { self.shared.jobs.left_behind(cronjob) } else { None },
            first_pods_requested_at: self.shared.jobs.first_pods_requested_at(cronjob, job_scope, now_if_backlogged),
        }
    }

    /// Runs `reconcile` to its end and sends its requests. The monitor assesses the CronJob's health between the
    /// decision and the writes, and its notifications are then passed to the notifier. `turn` is that for a first history.
    async fn drive(
        &self,
        reconcile: &mut Reconcile<'_>,
        monitor: &mut Monitor<'_>,
        notified: &mut Notified,
        turn: &mut Option<Box<HistoryPermit>>,
        engine: &StepContext,
    ) {
        let shared = &self.shared;
        let (mut started, mut response) = (reconcile.started(), None);
        let handover = Handover::default();
        loop {
            reconcile.set_time(shared.clock.wall());
            let progress = reconcile.advance(response.take());
            self.report_progress(reconcile, monitor);
            match &progress {
                ReconcileProgress::Decided => {
                    let effects = monitor.assess(&mut reconcile.history_handle());
                    shared.apply(reconcile.base(), effects);
                    self.pace_first_history(reconcile, monitor, turn);
                }
                ReconcileProgress::Request(request) => {
                    // Notify first, because a write drops unsent notifications if the history annotation is full.
                    if matches!(request, ReconcileRequest::PatchStatus { .. } | ReconcileRequest::PatchHistory { .. }) {
                        shared.notify(monitor, &reconcile.history_handle(), notified);
                    }
                    if let (ReconcileRequest::PatchHistory { .. }, Some(turn)) = (request, &mut *turn) {
                        turn.on_write();
                    }
                    self.check(request, reconcile, engine.now, started);
                    let received = response.insert(shared.send(reconcile, request, &handover, engine).await);
                    match (request, &*received) {
                        (ReconcileRequest::CreateJob(new), ReconcileResponse::Job(Ok(job))) => {
                            self.on_created(reconcile, new, job, engine.now)
                        }
                        (_, ReconcileResponse::CronJob(Ok(live))) => {
                            started = started.max(live.status.last_schedule_time)
                        }
                        _ => {}
                    }
                }
                ReconcileProgress::Done => return shared.notify(monitor, &reconcile.history_handle(), notified),
            }
        }
    }

    /// Postpones a history that may wait, unless the reconcile has a `turn` or gets one at once.
    fn pace_first_history(
        &self,
        reconcile: &mut Reconcile<'_>,
        monitor: &Monitor<'_>,
        turn: &mut Option<Box<HistoryPermit>>,
    ) {
        if turn.is_some() || !monitor.may_delay_history(&reconcile.history_handle()) {
            return;
        }
        *turn = self.shared.monitor_io.first_histories.take_turn_or_sleep(&reconcile.base().key);
        if turn.is_none() {
            reconcile.postpone_history();
        }
    }

    fn report_progress(&self, reconcile: &mut Reconcile<'_>, monitor: &mut Monitor<'_>) {
        let events = reconcile.take_events();
        let effects = monitor.handle_notices(&mut reconcile.history_handle());
        self.shared.apply(reconcile.base(), effects);
        self.shared.reporter.report_events(reconcile.base(), &events);
    }

    fn on_created(&self, reconcile: &Reconcile<'_>, new: &NewJob, job: &Job, began: WallTime) {
        let shared = &*self.shared;
        if shared.calls.managed_by.is_own && shared.leadership.is_some() {
            shared.created_jobs.add(&job.uid);
        }
        if new.request.is_some() {
            return;
        }
        let now = shared.clock.wall();
        let since = |time: WallTime| (now - time).to_std().unwrap_or_default();
        let delay = since(reconcile.start_time(new.at));
        if !reconcile.was_held_back(new.at) {
            shared.reporter.metrics().lag(delay);
        }
        if delay > LATE_AFTER {
            self.report_late(reconcile, new.at, delay, since(began));
        }
    }

    /// Reports a run that has started after `delay`, of which this reconcile has taken `reconciling`.
    fn report_late(&self, reconcile: &Reconcile<'_>, at: WallTime, delay: Duration, reconciling: Duration) {
        let reporter = &self.shared.reporter;
        let before_term = delay.saturating_sub(self.failover.working_for(&self.shared));
        let renewed = self.shared.leadership.as_ref().and_then(Leadership::previous_renewal);
        let until_renewal = renewed.and_then(|renewed| (renewed - reconcile.start_time(at)).to_std().ok());
        let previous_leader = until_renewal.unwrap_or_default().min(before_term);
        reporter.late_runs.report(LateRun {
            controller: reporter.controller,
            cronjob: reconcile.base().key.clone(),
            scheduled_time: at,
            delay,
            previous_leader,
            no_leader: before_term.saturating_sub(previous_leader),
            before_reconcile: delay.saturating_sub(before_term + reconciling),
            held_by: reconcile.held_by(at),
            waits: Progress::current().map(|progress| progress.waits()).unwrap_or_default(),
        });
    }

    /// Reports a request that violates an invariant of `checks`. The request is sent regardless.
    fn check(&self, request: &ReconcileRequest, reconcile: &Reconcile<'_>, now: WallTime, started: Option<WallTime>) {
        let Some(call) = request.clone().into_call() else { return };
        let (base, newest) = (reconcile.base(), reconcile.started().max(reconcile.pending_run()));
        // A Job that has exceeded `max-duration` may be deleted unfinished.
        let expired = base.policy().max_duration.and_then(|limit| now.checked_sub_signed(limit));
        let is_checked = |job: &Arc<Job>| job.finish.is_some() || job.creation_time >= expired;
        if let Some(breach) =
            breach_of(&call, base, |key| self.shared.jobs.get(key).filter(is_checked), now, started, newest)
        {
            self.shared.reporter.report_breach(base, breach, &call);
        }
    }

    /// Reports the result of a reconcile, and decides when to requeue the CronJob.
    fn conclude(
        &self,
        cronjob: &CronJobObject,
        actor: &mut Actor,
        report: ReconcileReport,
        summary: MonitorSummary,
    ) -> Next {
        let reporter = &self.shared.reporter;
        let invalid = match report.validity {
            CronJobValidity::Unknown => actor.invalid,
            CronJobValidity::Valid | CronJobValidity::NeverDue => None,
            CronJobValidity::Invalid(reason) => Some(reason),
        };
        actor.recount(reporter.metrics(), invalid, cronjob.status.active.len() > CROWD);
        reporter.report(cronjob, &report.outcome);
        if let (Some(backlogs), Some(time)) = (&self.shared.backlogs, report.awaits_backlog_before) {
            backlogs.enqueue_when_done(&cronjob.key, time);
        }
        let requeue_at = [report.requeue_at, summary.revisit_at, summary.assess_at].into_iter().flatten().min();
        next_of(&report.outcome, requeue_at, summary.assess_at)
    }

    /// Estimates the pending runs from the cached CronJob alone, to set a timer without reconciling.
    fn pending_runs(&self, key: &ObjectKey, edit: Option<&Edit>, now: WallTime) -> Option<PendingRuns> {
        let plan = Plan::of(self.shared.cronjobs.get(key)?, None, self.shared.settings.local_zone, now);
        Some(plan.pending_runs_unless_held()?.closed(edit.map(|edit| edit.at).filter(|at| *at <= now)))
    }
}

impl TermReconciler for CronJobs {
    fn for_next_term(&self) -> Self {
        Self { shared: self.shared.clone(), failover: FailoverState::default() }
    }

    /// The recorded edits of schedules are carried over, because they do not depend on which replica leads.
    fn refill(&self, last: &Supervisor<Self>, next: &Supervisor<Self>) {
        self.shared.reporter.reset_gauges();
        for cronjob in self.shared.cronjobs.list() {
            let message = Message::Inherited(last.mail(&cronjob.key).flatten());
            next.send_existing(cronjob.key.clone(), message, |key| self.shared.cronjobs.get(key).is_some());
        }
    }

    fn on_failover(&self) {
        self.failover.begin(&self.shared);
        self.shared.note_failover();
    }
}

impl Reconciler for CronJobs {
    type Key = ObjectKey;
    type Message = Message;
    type Mailbox = Option<Arc<Edit>>;
    type Mail = Option<Arc<Edit>>;
    type State = Actor;

    fn tenant(key: &ObjectKey) -> u64 {
        stable_hash(&*key.namespace)
    }

    fn fold(&self, _key: &ObjectKey, last: &mut Self::Mailbox, message: Message, _now: WallTime) -> Wake {
        match message {
            Message::Changed(wake) => wake,
            Message::Edited(mut edit) => {
                edit.previous = last.as_ref().map(|last| last.at);
                *last = Some(edit.into());
                Wake::Now
            }
            Message::Inherited(edit) => {
                *last = last.take().or(edit);
                Wake::Listed
            }
        }
    }

    fn collect(&self, _key: &ObjectKey, last: &Self::Mailbox) -> Self::Mail {
        last.clone()
    }

    fn due(&self, key: &ObjectKey, edit: &Self::Mail, now: WallTime) -> Option<WallTime> {
        self.pending_runs(key, edit.as_deref(), now)?.first_due()?.checked_add_signed(WAKE_DELAY)
    }

    fn new_state(&self, _key: &ObjectKey) -> Actor {
        Actor::default()
    }

    fn discard(&self, mut actor: Actor) {
        actor.recount(self.shared.reporter.metrics(), None, false);
    }

    async fn step(&self, key: &ObjectKey, actor: &mut Actor, edit: Self::Mail, engine: &StepContext) -> Next {
        let shared = &*self.shared;
        let mut turn = shared.monitor_io.first_histories.on_reconcile(key);
        // Checked before the CronJob is read from the cache, so that the result holds for that copy.
        let cache_is_current = self.failover.cache_is_current(shared);
        let Some(cronjob) = shared.cronjobs.get(key) else {
            actor.recount(shared.reporter.metrics(), None, false);
            shared.reporter.set_health(key, None);
            shared.notify_of_deletion(&mut actor.reported.notified, None);
            shared.resolve(key);
            shared.forget_hold(key);
            shared.without_history.remove(key);
            shared.table.debts(shared.settings.flavor).on_gone(key);
            // The heartbeat's probe is the only key with an empty name.
            shared.probed.fetch_or(key.name.is_empty(), Ordering::Relaxed);
            return Next::gone();
        };
        shared.notify_of_deletion(&mut actor.reported.notified, Some(&cronjob.uid));
        shared.track_start(&cronjob);
        if !shared.jobs.store.has_synced() {
            shared.track_hold(key, Some(AlertHold::JobsNotSynced));
            // The API server no longer serves Jobs, so the active ones are unknown. Dropping a coordinator passes a
            // pool slot that was granted to this CronJob on to the next waiter.
            drop(TableCoordinator::begin(&self.shared, &cronjob));
            let next =
                self.pending_runs(key, edit.as_deref(), engine.now).and_then(|pending_runs| pending_runs.next_due());
            return Next::failed(Retry::Backoff, next.and_then(|next| next.checked_add_signed(WAKE_DELAY)));
        }
        if shared.settings.flavor == Flavor::Volcano {
            let first_due = || self.pending_runs(key, edit.as_deref(), engine.now)?.first_due();
            shared.request_admissions(&cronjob, || first_due().is_some_and(|at| at <= engine.now), engine.now);
        }
        let context = self.context(&cronjob, edit, cache_is_current).await;
        let mut reconcile =
            Reconcile::begin(shared.settings, context, cronjob.clone(), &shared.jobs, &mut actor.memory, engine.now);
        let mut monitor = Monitor::begin(shared, &mut actor.reported.monitor, reconcile.base());
        shared.apply(&cronjob, monitor.request_logs(&cronjob, engine.now));
        self.drive(&mut reconcile, &mut monitor, &mut actor.reported.notified, &mut turn, engine).await;
        if reconcile.can_store_history() {
            shared.without_history.remove(key);
        } else if shared.options.history {
            shared.without_history.insert(key.clone());
        }
        shared.table.on_reconciled(shared.settings.flavor, reconcile.base(), reconcile.history_with_debts());
        let report = reconcile.finish();
        let summary = shared.export(&monitor, &mut reconcile.history_handle());
        self.conclude(&cronjob, actor, report, summary)
    }
}

/// Translates the outcome into a requeue. The timer for the next scheduled time is always set. An error that only an
/// edit of the CronJob can fix counts as success, which resets the key's backoff.
fn next_of(outcome: &Outcome, requeue_at: Option<WallTime>, assess_at: Option<WallTime>) -> Next {
    let due = outcome.next_due.and_then(|due| due.checked_add_signed(WAKE_DELAY));
    match outcome.error.as_ref().map(|error| (error.retry, error.retry_after)) {
        None | Some((reconcile::Retry::NextEdit, _)) => Next::done(due.into_iter().chain(requeue_at).min()),
        Some((reconcile::Retry::NextDue, _)) => Next::failed(Retry::AtNextDue, due),
        Some((reconcile::Retry::Conflict, _)) => Next::failed(Retry::Conflict, due),
        Some((reconcile::Retry::Backoff, retry_after)) => {
            Next::failed(Retry::after_or_backoff(retry_after), due.into_iter().chain(assess_at).min())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reconcile::StepError;

    #[test]
    fn the_reconcile_future_stays_small_because_thousands_can_be_in_flight() {
        fn size<A, F: Future>(_: impl FnOnce(A) -> F) -> usize {
            size_of::<F>()
        }
        type Arguments = (&'static CronJobs, &'static ObjectKey, &'static mut Actor, &'static StepContext);
        let bytes = size(|(cronjobs, key, actor, context): Arguments| cronjobs.step(key, actor, None, context));
        assert!(bytes <= 1520, "{bytes} bytes");
    }

    #[test]
    fn a_requested_requeue_is_kept_after_an_error_that_only_an_edit_can_fix() {
        let requeue_at = Some(WallTime::UNIX_EPOCH);
        let after = |retry: Option<reconcile::Retry>, requeue_at| {
            let error = retry.map(|retry| StepError { text: Default::default(), retry, retry_after: None });
            next_of(&Outcome { error, ..Outcome::default() }, requeue_at, None)
        };
        assert_eq!(after(Some(reconcile::Retry::NextEdit), None), Next::done(None));
        assert_eq!(after(Some(reconcile::Retry::NextEdit), requeue_at), Next::done(requeue_at));
        assert_eq!(after(None, requeue_at), Next::done(requeue_at));
        assert_eq!(after(Some(reconcile::Retry::Backoff), requeue_at), Next::failed(Retry::Backoff, None));
    }
}
