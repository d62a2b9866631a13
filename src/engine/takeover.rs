//! Standing by and taking over: a supervisor whose actors are built and told everything, but step only from a moment on.
//!
//! Invariant: every actor that exists at the take-over, or comes about during it, is queued. A message is folded and its wake-up
//! decided under the lock of its cell; the phase changes before the cells are gone through.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::cell::Name;
use super::reconciler::Reconciler;
use super::supervisor::{Engine, Phase, Supervisor};
use crate::model::WallTime;
use crate::workqueue::Class;

impl<K: Reconciler> Supervisor<K> {
    /// From now on messages are folded and nothing more, until [`Supervisor::take_over`]. To be called before the first message.
    pub fn stand_by(&self) {
        self.engine.phase.set(Phase::StandingBy);
    }

    /// Whether it stands by.
    pub fn is_standing_by(&self) -> bool {
        self.engine.phase.get() == Phase::StandingBy
    }

    /// [`Supervisor::send`] for news that the object of `key` is gone. While standing by no step would find that out, so its actor
    /// goes at once; with a take-over in between the step that it brings finds no actor.
    pub fn send_gone(&self, key: K::Key, message: K::Message) {
        if self.is_standing_by() {
            self.engine.cells.discard(&key, |_| true);
        } else {
            self.send(key, message);
        }
    }

    /// [`Supervisor::send`] about an object that was read from a cache. If it is not there any more by the time its actor exists, that goes
    /// again: the news of its end may have come before. `is_there` is asked under the lock of the cell, which whoever makes the object anew
    /// writes to after the cache.
    pub fn send_existing(&self, key: K::Key, message: K::Message, is_there: impl FnOnce(&K::Key) -> bool) {
        self.send(key.clone(), message);
        if self.is_standing_by() {
            self.engine.cells.discard(&key, |key| !is_there(key));
        }
    }

    /// Ends standing by: every actor gets a step. First those that are due by now, the longest due first; those that come due
    /// later when they do, the others meanwhile.
    pub fn take_over(&self) {
        let engine = &*self.engine;
        engine.drift_at_start.set(engine.clock.drift());
        engine.phase.set(Phase::Warming);
        let now = engine.clock.wall();
        let with_due = |key: Name<K>| (engine.first_due(&key, now), key);
        let mut actors: Vec<_> = engine.cells.keys().into_iter().map(with_due).collect();
        // Stable, so that equals stay in the order of keys; those never due last.
        actors.sort_by_key(|(due, _)| (due.is_none(), *due));
        for (due, key) in actors {
            let queue = engine.queue_of(&key);
            match due {
                Some(due) if due <= now => queue.add(key),
                Some(due) => {
                    queue.add_in(key.clone(), Class::Listed);
                    queue.add_after(key, engine.clock.until(due));
                }
                None => queue.add_in(key, Class::Listed),
            }
        }
        self.open();
    }

    /// What the actor of `key` would take into a step now, if there is one: for whoever builds the next supervisor.
    pub fn mail(&self, key: &K::Key) -> Option<K::Mail> {
        self.engine.cells.mail(&self.engine.reconciler, key)
    }
}

impl<K: Reconciler> Engine<K> {
    /// What [`Reconciler::due`] says of an actor. One that makes it panic must not keep the others from being taken over; its step shall look.
    fn first_due(&self, key: &Name<K>, now: WallTime) -> Option<WallTime> {
        let due = || self.reconciler.due(key, &self.cells.mail(&self.reconciler, key)?, now);
        catch_unwind(AssertUnwindSafe(due)).unwrap_or_else(|_| {
            self.metrics.as_ref().inspect(|metrics| metrics.on_panicked_fold());
            tracing::error!(%key, "panic while computing the next scheduled time");
            None
        })
    }
}
