//! Runs one reconcile: checks out the actor's state, calls the reconciler, puts the state back and requeues the key.
//!
//! # Invariants
//!
//! - If the reconcile is cancelled at any await, dropping its `Checkout` puts the state back and requeues the key as
//!   after a failure.
//! - If the due time arrives during a reconcile, the next one follows at once, whether this one succeeded or not.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt;
use tracing::Instrument;

use super::actors::SharedKey;
use super::metrics::ReconcileResult;
use super::permits::Permit;
use super::reconciler::{Next, Outcome, Reconciler, Retry, StepContext};
use super::supervisor::Engine;
use crate::model::WallTime;
use crate::waits::{Progress, seconds_field};
use crate::workqueue::Queue;

/// The state of an actor while it is being reconciled.
struct Checkout<'a, K: Reconciler> {
    engine: &'a Engine<K>,
    queue: &'a Queue<SharedKey<K>>,
    key: &'a SharedKey<K>,
    state: Option<Box<K::State>>,
    /// When the reconcile started.
    started: WallTime,
    /// See [`StepContext::keep_backoff`].
    only_waits: bool,
    /// Once this is set, `Drop` has nothing left to do.
    ended: bool,
}

impl<K: Reconciler> Engine<K> {
    /// Reconciles `key`. The caller must hold the key's guard from the work queue until this ends.
    pub(super) async fn reconcile_key(&self, key: &SharedKey<K>, permit: Permit) -> Outcome {
        let (queue, started) = (self.queue_of(key), self.clock.wall());
        let mut checkout = Checkout { engine: self, queue, key, state: None, started, only_waits: false, ended: false };
        let span = tracing::debug_span!("reconcile", controller = %self.name, object = %key);
        let progress = Progress::new(self.clock.mono());
        let _listed = self.running.add(progress.clone());
        let end = AssertUnwindSafe(progress.follow(checkout.reconcile(permit)).instrument(span)).catch_unwind().await;
        match end {
            Ok(Some(next)) => {
                checkout.end(next.outcome.into(), next);
                next.outcome
            }
            // The actor was removed while its key was queued.
            Ok(None) => {
                checkout.ended = true;
                Outcome::Gone
            }
            Err(panic) => {
                tracing::error!(%key, panic = panic_message(&*panic), "reconcile panicked");
                if let Some(state) = checkout.state.take() {
                    self.reconciler.discard(*state);
                }
                checkout.end(ReconcileResult::panicked, Next::failed(Retry::Backoff, None));
                Outcome::Failed(Retry::Backoff)
            }
        }
    }
}

impl<K: Reconciler> Checkout<'_, K> {
    async fn reconcile(&mut self, permit: Permit) -> Option<Next> {
        let reconciler = &self.engine.reconciler;
        let (mail, state, next_message) = self.engine.actors.check_out(reconciler, self.key)?;
        // Read the time after the mailbox, so that it is not earlier than any message in there.
        self.started = self.engine.clock.wall();
        self.state = state;
        let state = self.state.get_or_insert_with(|| Box::new(reconciler.new_state(self.key)));
        let context = StepContext { now: self.started, permit, next_message, only_waits: false.into() };
        let next = reconciler.step(self.key, state, mail, &context).await;
        self.only_waits = context.only_waits.into_inner();
        tracing::debug!(
        outcome = ?next.outcome,
        took_s = (self.engine.clock.wall() - self.started).to_std().ok().and_then(seconds_field),
        next = next.due.map(tracing::field::debug),
        "reconcile ended"
        );
        Some(next)
    }

    fn end(&mut self, result: ReconcileResult, next: Next) {
        self.ended = true;
        self.engine.metrics.as_ref().inspect(|metrics| metrics.on_reconcile(result));
        let actors = &self.engine.actors;
        match next.outcome {
            Outcome::Gone => {
                let was_removed = actors.remove(self.key, self.queue);
                // A message has arrived in the meantime, so the object may exist again.
                if !was_removed {
                    actors.put_back(self.key, self.state.take(), |_| None, |_| self.queue.add(self.key.clone()));
                }
            }
            Outcome::Done => {
                actors.put_back(self.key, self.state.take(), |_| next.due, |due| self.requeue_after_success(due))
            }
            Outcome::Failed(retry) => actors.put_back(
                self.key,
                self.state.take(),
                |known| next.due.or(known),
                |due| self.requeue_after_failure(retry, due),
            ),
        }
    }

    /// Resets the backoff and requeues the key for `due`, at once if that arrived during the reconcile.
    fn requeue_after_success(&self, due: Option<WallTime>) {
        match due.map(|due| self.engine.clock.until(due)) {
            // The due time had passed before the reconcile started. Keep backing off, to avoid a hot loop.
            Some(Duration::ZERO) if due <= Some(self.started) => self.queue.add_rate_limited(self.key.clone()),
            Some(wait) => {
                self.reset_backoff();
                self.queue.add_after(self.key.clone(), wait);
            }
            None => self.reset_backoff(),
        }
    }

    fn reset_backoff(&self) {
        if !self.only_waits {
            self.queue.forget(self.key);
        }
    }

    /// Requeues the key as `retry` requests, and also for a future `due`. If `due` arrived during the reconcile, the
    /// retry is immediate, which can happen only once for each due time.
    fn requeue_after_failure(&self, retry: Retry, due: Option<WallTime>) {
        let wait = due.map(|due| self.engine.clock.until(due));
        let passed = wait == Some(Duration::ZERO);
        match retry {
            _ if passed && due > Some(self.started) => self.queue.add(self.key.clone()),
            Retry::After(delay) if !delay.is_zero() => {
                self.queue.add_after(self.key.clone(), self.engine.clock.lasting(delay));
            }
            Retry::AtNextDue if !passed => {}
            Retry::Backoff | Retry::Conflict | Retry::After(_) | Retry::AtNextDue => {
                self.queue.add_rate_limited(self.key.clone());
            }
        }
        if let Some(wait) = wait.filter(|wait| !wait.is_zero()) {
            self.queue.add_after(self.key.clone(), wait);
        }
    }
}

impl<K: Reconciler> Drop for Checkout<'_, K> {
    fn drop(&mut self) {
        if !self.ended {
            self.end(ReconcileResult::cancelled, Next::failed(Retry::Backoff, None));
        }
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no text")
}
