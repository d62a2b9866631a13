//! Standby and failover. The supervisor of a replica that is not the leader keeps its actors' mailboxes up to date, but
//! reconciles nothing until `Supervisor::take_over`.
//!
//! Invariant: every actor that exists at the failover, or is created during it, is enqueued. This holds because a
//! message is merged and enqueued under its actor's lock, and `take_over` changes the phase before it lists the actors.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::actors::SharedKey;
use super::reconciler::Reconciler;
use super::supervisor::{Engine, Phase, Supervisor};
use crate::model::WallTime;
use crate::workqueue::Class;

impl<K: Reconciler> Supervisor<K> {
    /// Puts the supervisor on standby: until [`Supervisor::take_over`], messages are only merged into mailboxes. Call
    /// it before the first message.
    pub fn stand_by(&self) {
        self.engine.phase.set(Phase::StandingBy);
    }

    /// Whether the supervisor is on standby.
    pub fn is_standing_by(&self) -> bool {
        self.engine.phase.get() == Phase::StandingBy
    }

    /// Like [`Supervisor::send`], for a message that the object was deleted. On standby no reconcile would remove the
    /// actor, so this removes it at once. If a concurrent failover has enqueued the key, the worker finds no actor and
    /// skips it.
    pub fn send_gone(&self, key: K::Key, message: K::Message) {
        if self.is_standing_by() {
            self.engine.actors.discard(&key, |_| true);
        } else {
            self.send(key, message);
        }
    }

    /// Like [`Supervisor::send`], for an object that was read from a cache, whose deletion may have been delivered in
    /// the meantime. On standby, the actor is therefore removed again unless `is_there` still finds the object.
    ///
    /// `is_there` runs under the actor's lock. An object that is created again reaches the cache before its message
    /// takes that lock, so its actor is not lost.
    pub fn send_existing(&self, key: K::Key, message: K::Message, is_there: impl FnOnce(&K::Key) -> bool) {
        self.send(key.clone(), message);
        if self.is_standing_by() {
            self.engine.actors.discard(&key, |key| !is_there(key));
        }
    }

    /// Ends the standby and enqueues every actor. Those that are already due come first, the most overdue at the front.
    /// All others are enqueued with low priority, and again at their due time if they have one.
    pub fn take_over(&self) {
        let engine = &*self.engine;
        engine.drift_at_start.set(engine.clock.drift());
        engine.phase.set(Phase::Syncing);
        let now = engine.clock.wall();
        let with_due = |key: SharedKey<K>| (engine.first_due(&key, now), key);
        let mut actors: Vec<_> = engine.actors.keys().into_iter().map(with_due).collect();
        // The sort is stable, so equal due times stay in key order. Actors without a due time come last.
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

    /// The result of [`Reconciler::collect`] for `key`, if it has an actor. It serves to fill the supervisor of the
    /// next leadership term.
    pub fn mail(&self, key: &K::Key) -> Option<K::Mail> {
        self.engine.actors.mail(&self.engine.reconciler, key)
    }
}

impl<K: Reconciler> Engine<K> {
    /// Calls [`Reconciler::due`] for an actor. A panic counts as no due time, so that one object cannot stop the
    /// failover.
    fn first_due(&self, key: &SharedKey<K>, now: WallTime) -> Option<WallTime> {
        let due = || self.reconciler.due(key, &self.actors.mail(&self.reconciler, key)?, now);
        catch_unwind(AssertUnwindSafe(due)).unwrap_or_else(|_| {
            self.metrics.as_ref().inspect(|metrics| metrics.on_panicked_fold());
            tracing::error!(%key, "panic while computing the next scheduled time");
            None
        })
    }
}
