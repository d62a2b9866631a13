//! The watch on the wall clock: due instants are wall time, timers are monotonic, and the difference may jump.

use chrono::TimeDelta;
use tokio_util::sync::CancellationToken;

use super::reconciler::Reconciler;
use super::supervisor::{Engine, Phase};
use crate::workqueue::Class;

/// Differences up to this are let be: the clocks are read one after the other.
const TOLERANCE: TimeDelta = TimeDelta::milliseconds(50);

impl<K: Reconciler> Engine<K> {
    /// Compares the clocks until `stop`.
    pub(super) async fn watch_clock(&self, stop: &CancellationToken) {
        let mut armed_at = None;
        let compare = || {
            if self.phase.get() == Phase::StandingBy {
                return;
            }
            let drift = self.clock.drift();
            let step = drift - *armed_at.get_or_insert_with(|| self.drift_at_start.get());
            if step.abs() > TOLERANCE {
                armed_at = Some(drift);
                tracing::warn!(step_ms = step.num_milliseconds(), "the wall clock jumped; resetting timers");
                self.metrics.as_ref().inspect(|metrics| metrics.on_clock_step());
                self.on_clock_step(step > TimeDelta::zero());
            }
        };
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = self.clock.watch_steps(compare) => {}
        }
    }

    fn on_clock_step(&self, forward: bool) {
        for (due, unseen, key) in self.cells.by_due() {
            // Held while it is armed: a delay without an actor would stay until it is over, a year perhaps.
            let Some(_actor) = self.cells.hold(&key) else { continue };
            let queue = self.queue_of(&key);
            match due {
                // News since its last step may have named another instant, with a timer that nobody here can arm anew.
                _ if unseen => queue.add_in(key, Class::Listed),
                // Now nearer, perhaps passed; the earliest wish wins.
                Some(due) if forward => queue.add_after(key, self.clock.until(due)),
                None if forward => {}
                // Instants named under the wrong time may lie beyond the right ones: everybody decides again.
                _ => queue.add_in(key, Class::Listed),
            }
        }
    }
}
