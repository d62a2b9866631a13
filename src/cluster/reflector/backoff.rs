//! The reflector's backoff between attempts to list and watch. This is the only file that uses the `backoff` crate.
//!
//! The crate provides only the doubling. Its jitter is turned off, because it cannot be seeded, and is added here. The
//! reset after a period without failures is done here too. The crate's own clock has no effect, because no time limit
//! is set.

use std::time::Duration;

use backoff::backoff::Backoff;
use backoff::{ExponentialBackoff, ExponentialBackoffBuilder};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::Instant;

/// The first pause. Jitter extends each pause by up to 100 %, so that clients do not retry at the same time.
const FIRST: Duration = Duration::from_millis(800);
/// The longest pause, before jitter, when a request is retried from the same `resourceVersion`. A leader keeps acting
/// on its stale cache in the meantime, so it must notice within seconds that the API server is back. Resuming a watch
/// is cheap: 20 replicas with four collections each send about ten requests a second.
const LONGEST_TO_RESUME: Duration = Duration::from_secs(5);
/// The longest pause, before jitter, ahead of a relist. It is longer because lists are expensive for the API server.
/// The value is client-go's.
const LONGEST_TO_RELIST: Duration = Duration::from_secs(30);
/// The backoff is reset after this long without a failure, as in client-go.
const RESET_AFTER: Duration = Duration::from_secs(120);

/// Two independent exponential backoffs, one for resuming and one for relisting. However long an outage lasted, the
/// first relist after it waits at most 1.6 s. Only repeated relists wait longer.
///
/// So a server that has come back gets a request within 10 s. If the `resourceVersion` has expired, the relist starts
/// at most 1.6 s later.
#[derive(Debug)]
pub(crate) struct Pauses {
    resume: DoublingPause,
    relist: DoublingPause,
    rng: StdRng,
}

/// One exponential backoff, without jitter.
#[derive(Debug)]
struct DoublingPause {
    doubling: ExponentialBackoff,
    longest: Duration,
    last_failure: Option<Instant>,
}

impl Pauses {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            resume: DoublingPause::up_to(LONGEST_TO_RESUME),
            relist: DoublingPause::up_to(LONGEST_TO_RELIST),
            rng: StdRng::seed_from_u64(seed),
        }
    }

    /// The pause after a failure at `now`, before the same request is retried.
    pub(crate) fn before_resuming(&mut self, now: Instant) -> Duration {
        let base = self.resume.after_failure(now);
        self.with_jitter(base)
    }

    /// The pause after a failure at `now` that requires a relist.
    pub(crate) fn before_relisting(&mut self, now: Instant) -> Duration {
        let base = self.relist.after_failure(now);
        self.with_jitter(base)
    }

    fn with_jitter(&mut self, base: Duration) -> Duration {
        base.mul_f64(1.0 + self.rng.random::<f64>())
    }

    /// A random `timeoutSeconds` for a watch, uniform between `shortest` and `longest`, so that the watches of many
    /// clients do not end together.
    pub(crate) fn draw(&mut self, shortest: Duration, longest: Duration) -> Duration {
        let shortest = shortest.as_secs().max(1);
        Duration::from_secs(self.rng.random_range(shortest..=longest.as_secs().max(shortest)))
    }
}

impl DoublingPause {
    fn up_to(longest: Duration) -> Self {
        let doubling = ExponentialBackoffBuilder::new()
            .with_initial_interval(FIRST)
            .with_max_interval(longest)
            .with_multiplier(2.0)
            .with_randomization_factor(0.0)
            .with_max_elapsed_time(None)
            .build();
        Self { doubling, longest, last_failure: None }
    }

    fn after_failure(&mut self, now: Instant) -> Duration {
        let quiet =
            self.last_failure.replace(now).is_some_and(|last| now.saturating_duration_since(last) > RESET_AFTER);
        if quiet {
            self.doubling.reset();
        }
        self.doubling.next_backoff().unwrap_or(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn pauses_double_with_jitter_and_reset_after_two_minutes_without_a_failure() {
        type Pause = fn(&mut Pauses, Instant) -> Duration;
        let kinds: [(Pause, [f64; 8]); 2] = [
            (Pauses::before_resuming, [0.8, 1.6, 3.2, 5.0, 5.0, 5.0, 5.0, 5.0]),
            (Pauses::before_relisting, [0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 30.0, 30.0]),
        ];
        let clock = crate::clock::Clock::system();
        for (pause_of, bases) in kinds {
            let mut pauses = Pauses::new(7);
            for base in bases {
                let pause = pause_of(&mut pauses, clock.mono()).as_secs_f64();
                assert!((base..=2.0 * base).contains(&pause), "{pause} for {base}");
                tokio::time::advance(Duration::from_secs_f64(pause)).await;
            }
            tokio::time::advance(Duration::from_secs(121)).await;
            assert!(pause_of(&mut pauses, clock.mono()).as_secs_f64() <= 1.6);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_list_after_a_long_outage_waits_the_first_pause_only() {
        let now = crate::clock::Clock::system().mono();
        let mut pauses = Pauses::new(7);
        for _ in 0..10 {
            pauses.before_resuming(now);
        }
        assert!(pauses.before_relisting(now).as_secs_f64() <= 1.6);
    }

    #[tokio::test(start_paused = true)]
    async fn the_seed_decides_the_jitter() {
        let now = crate::clock::Clock::system().mono();
        let [first, second, third] = [1, 1, 2].map(|seed| Pauses::new(seed).before_resuming(now));
        assert_eq!(first, second);
        assert_ne!(first, third);
    }

    #[test]
    fn watch_timeouts_stay_in_their_range() {
        let mut pauses = Pauses::new(3);
        let (low, high) = (Duration::from_secs(300), Duration::from_secs(600));
        assert!((0..200).map(|_| pauses.draw(low, high)).all(|t| (low..=high).contains(&t)));
        assert_eq!(pauses.draw(low, low), low);
    }
}
