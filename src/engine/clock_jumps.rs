//! Detects jumps of the wall clock and resets the timers. Due times are wall time while timers run on monotonic time,
//! so a jump would make the timers fire early or late.

use chrono::TimeDelta;
use tokio_util::sync::CancellationToken;

use super::reconciler::Reconciler;
use super::supervisor::{Engine, Phase};
use crate::workqueue::Class;

/// Smaller jumps are ignored until they add up, because the two clocks cannot be read at exactly the same time.
const TOLERANCE: TimeDelta = TimeDelta::milliseconds(50);

impl<K: Reconciler> Engine<K> {
    /// Watches for jumps until `stop` is cancelled. Jumps are ignored on standby, when no timer is set.
    pub(super) async fn watch_clock(&self, stop: &CancellationToken) {
        let mut last_drift = None;
        let compare = || {
            if self.phase.get() == Phase::StandingBy {
                return;
            }
            let drift = self.clock.drift();
            let jump = drift - *last_drift.get_or_insert_with(|| self.drift_at_start.get());
            if jump.abs() > TOLERANCE {
                last_drift = Some(drift);
                tracing::warn!(step_ms = jump.num_milliseconds(), "the wall clock jumped; resetting timers");
                self.metrics.as_ref().inspect(|metrics| metrics.on_clock_jump());
                self.on_clock_jump(jump > TimeDelta::zero());
            }
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = self.clock.watch_steps(compare) => {}
        }
    }

    fn on_clock_jump(&self, forward: bool) {
        for (due, has_new_message, key) in self.actors.by_due() {
            // Keep the actor from being removed meanwhile. A delay without an actor would stay in the queue until it
            // expires, which can take a year.
            let Some(_actor) = self.actors.hold(&key) else { continue };
            let queue = self.queue_of(&key);
            match due {
                // A message may have requested a delay that is unknown here, so the reconcile must set the timer again.
                _ if has_new_message => queue.add_in(key, Class::Listed),
                // The due time is closer now, or has passed. The queue keeps the earlier of the two deadlines.
                Some(due) if forward => queue.add_after(key, self.clock.until(due)),
                None if forward => {}
                // After a backward jump, the next due time may be earlier than the stored one. Reconcile every object.
                _ => queue.add_in(key, Class::Listed),
            }
        }
    }
}
