//! A token bucket on the crate's monotonic clock. This is the only file that uses the `governor` crate.
//!
//! A failed `take` reserves nothing, so the caller must try again after waiting. Callers that need fairness put a queue
//! in front of the bucket. Governor's own waiting functions are not used, because they sleep on a timer that tests
//! cannot pause.

use std::fmt;
use std::num::NonZeroU32;
use std::time::Duration;

use governor::clock::Clock as GovernorClock;
use governor::middleware::NoOpMiddleware;
use governor::state::{InMemoryState, NotKeyed};
use governor::{Quota, RateLimiter};
use tokio::time::Instant;

use crate::clock::Clock;

/// A bucket that starts full.
pub(crate) struct Bucket {
    limiter: RateLimiter<NotKeyed, InMemoryState, MonotonicClock, NoOpMiddleware<Duration>>,
    clock: MonotonicClock,
}

impl Bucket {
    /// A bucket of `burst` tokens that regains one per `period`. A zero burst counts as one, and a zero period as one
    /// nanosecond.
    pub(crate) fn new(clock: &Clock, burst: u32, period: Duration) -> Self {
        let burst = NonZeroU32::new(burst).unwrap_or(NonZeroU32::MIN);
        let quota = Quota::with_period(period.max(Duration::from_nanos(1)))
            .unwrap_or_else(|| Quota::per_second(NonZeroU32::MIN))
            .allow_burst(burst);
        let clock = MonotonicClock { start: clock.mono(), clock: clock.clone() };
        Self { limiter: RateLimiter::direct_with_clock(quota, clock.clone()), clock }
    }

    /// Takes a token.
    ///
    /// # Errors
    /// The bucket is empty. The value is the time until the next token is available, unless another caller takes it
    /// first.
    pub(crate) fn take(&self) -> Result<(), Duration> {
        self.limiter.check().map_err(|rejected| rejected.wait_time_from(self.clock.now()))
    }
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bucket").finish_non_exhaustive()
    }
}

/// Adapts the crate's monotonic clock for governor. It returns the time since the bucket was created.
#[derive(Clone, Debug)]
struct MonotonicClock {
    clock: Clock,
    start: Instant,
}

impl GovernorClock for MonotonicClock {
    type Instant = Duration;

    fn now(&self) -> Duration {
        self.clock.mono().saturating_duration_since(self.start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_full_bucket_gives_its_burst_and_then_one_per_period() {
        let bucket = Bucket::new(&Clock::system(), 25, Duration::from_secs(300));
        for _ in 0..25 {
            assert_eq!(bucket.take(), Ok(()));
        }
        assert_eq!(bucket.take(), Err(Duration::from_secs(300)));
        tokio::time::advance(Duration::from_secs(299)).await;
        assert_eq!(bucket.take(), Err(Duration::from_secs(1)));
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(bucket.take(), Ok(()));
        assert!(bucket.take().is_err());
    }
}
