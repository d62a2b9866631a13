//! One step: the actor checked out, stepped, put back, and woken again, whatever happens in between.
//!
//! Invariants
//! - From the moment a visit exists until it has ended, dropping it (cancellation at any await) puts the state back and arms the key
//!   like a failed step.
//! - What fell due during a step is looked at as soon as it has ended, whatever went wrong in it.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt;

use super::cell::Name;
use super::metrics::StepResult;
use super::place::Place;
use super::reconciler::{Next, Outcome, Reconciler, Retry, StepContext};
use super::supervisor::Engine;
use crate::model::WallTime;
use crate::workqueue::Queue;

/// An actor that a worker has checked out.
struct Visit<'a, K: Reconciler> {
    engine: &'a Engine<K>,
    queue: &'a Queue<Name<K>>,
    key: &'a Name<K>,
    state: Option<Box<K::State>>,
    /// When the step began.
    begun: WallTime,
    ended: bool,
}

impl<K: Reconciler> Engine<K> {
    /// Steps the actor of `key`, which its queue has handed out and which stays in flight meanwhile.
    pub(super) async fn visit(&self, key: &Name<K>, place: Place) {
        let (queue, begun) = (self.queue_of(key), self.clock.wall());
        let mut visit = Visit { engine: self, queue, key, state: None, begun, ended: false };
        let end = AssertUnwindSafe(visit.step(place)).catch_unwind().await;
        match end {
            Ok(Some(next)) => visit.end(next.outcome.into(), next),
            // The key waited when its actor went.
            Ok(None) => visit.ended = true,
            Err(panic) => {
                tracing::error!(%key, panic = text_of(&*panic), "reconcile panicked");
                if let Some(state) = visit.state.take() {
                    self.reconciler.discard(*state);
                }
                visit.end(StepResult::panicked, Next::failed(Retry::Backoff, None));
            }
        }
    }
}

impl<K: Reconciler> Visit<'_, K> {
    async fn step(&mut self, place: Place) -> Option<Next> {
        let reconciler = &self.engine.reconciler;
        let (mail, state) = self.engine.cells.check_out(reconciler, self.key)?;
        // After the mail: what it tells of came before.
        self.begun = self.engine.clock.wall();
        self.state = state;
        let state = self.state.get_or_insert_with(|| Box::new(reconciler.new_state(self.key)));
        let context = StepContext { now: self.begun, place };
        Some(reconciler.step(self.key, state, mail, &context).await)
    }

    fn end(&mut self, result: StepResult, next: Next) {
        self.ended = true;
        self.engine.metrics.as_ref().inspect(|metrics| metrics.on_step(result));
        let cells = &self.engine.cells;
        match next.outcome {
            Outcome::Gone => {
                let was_removed = cells.remove(self.key, self.queue);
                // Something was heard meanwhile: the object may exist again.
                if !was_removed {
                    cells.put_back(self.key, self.state.take(), |_| None, |_| self.queue.add(self.key.clone()));
                }
            }
            Outcome::Done => cells.put_back(self.key, self.state.take(), |_| next.due, |due| self.arm_done(due)),
            Outcome::Failed(retry) => cells.put_back(
                self.key,
                self.state.take(),
                |known| next.due.or(known),
                |due| self.arm_failed(retry, due),
            ),
        }
    }

    /// After a success: the failures before it are forgotten, and what fell due meanwhile steps again at once.
    fn arm_done(&self, due: Option<WallTime>) {
        match due.map(|due| self.engine.clock.until(due)) {
            // It had passed before the step began, and still stands: through the limiter, which counts on, so that nothing runs hot.
            Some(Duration::ZERO) if due <= Some(self.begun) => self.queue.add_rate_limited(self.key.clone()),
            Some(wait) => {
                self.queue.forget(self.key);
                self.queue.add_after(self.key.clone(), wait);
            }
            None => self.queue.forget(self.key),
        }
    }

    /// After a failure: what fell due meanwhile steps again at once, and each instant does that once only.
    fn arm_failed(&self, retry: Retry, due: Option<WallTime>) {
        let wait = due.map(|due| self.engine.clock.until(due));
        let passed = wait == Some(Duration::ZERO);
        match retry {
            _ if passed && due > Some(self.begun) => self.queue.add(self.key.clone()),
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

impl<K: Reconciler> Drop for Visit<'_, K> {
    fn drop(&mut self) {
        if !self.ended {
            self.end(StepResult::cancelled, Next::failed(Retry::Backoff, None));
        }
    }
}

fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no text")
}
