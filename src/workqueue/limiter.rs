//! Rate limiters, which decide how long a failed key waits for its next attempt. They follow those of client-go's
//! `util/workqueue`.
//!
//! A limiter reads no clock and has no entropy of its own. The caller supplies the time and the seed, so that the same
//! calls give the same delays.

use std::collections::HashMap;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rustc_hash::FxBuildHasher;

use super::QueueKey;

/// Decides the delay before a retry, and counts the failures of each key.
pub trait RateLimiter<K>: Send {
    /// Counts one failure of `key` and returns its delay. `now` is the time since any fixed starting point.
    fn when(&mut self, key: &K, now: Duration) -> Duration;

    /// Forgets the failures of `key`.
    fn forget(&mut self, key: &K);

    /// Failures of `key` since it was last forgotten.
    fn num_requeues(&self, key: &K) -> u32;

    /// The number of keys with recorded failures. It must be zero once all objects are deleted.
    fn records(&self) -> usize;
}

/// Exponential backoff for each key: `base * 2^failures`, up to `max`.
pub struct ItemExponential<K> {
    base: Duration,
    max: Duration,
    failures: HashMap<K, u32, FxBuildHasher>,
}

impl<K: QueueKey> ItemExponential<K> {
    /// A limiter whose delays start at `base` and double up to `max`.
    pub fn new(base: Duration, max: Duration) -> Self {
        Self { base, max, failures: HashMap::default() }
    }
}

impl<K: QueueKey + Send> RateLimiter<K> for ItemExponential<K> {
    fn when(&mut self, key: &K, _now: Duration) -> Duration {
        let failures = self.failures.entry(key.clone()).or_insert(0);
        let factor = 2_u32.checked_pow(*failures);
        *failures = failures.saturating_add(1);
        factor.and_then(|factor| self.base.checked_mul(factor)).map_or(self.max, |wait| wait.min(self.max))
    }

    fn forget(&mut self, key: &K) {
        if self.failures.remove(key).is_some() {
            super::state::shrink_if_sparse(&mut self.failures);
        }
    }

    fn num_requeues(&self, key: &K) -> u32 {
        self.failures.get(key).copied().unwrap_or(0)
    }

    fn records(&self) -> usize {
        self.failures.len()
    }
}

/// One token bucket for all keys, like client-go's `BucketRateLimiter`. Each call reserves a token, even from an empty
/// bucket, and returns the time until that token is available. In a burst, each delay is therefore longer than the
/// previous one.
pub(super) struct ReservingBucket {
    /// The time to refill one token.
    per_token: Duration,
    /// The time to refill an empty bucket.
    per_burst: Duration,
    /// When the bucket will be full if no more tokens are taken. If that is more than `per_burst` away, tokens are
    /// reserved ahead.
    full_at: Duration,
}

impl ReservingBucket {
    /// A full bucket of `burst` tokens that refills at `per_second` tokens a second. A rate of 0 counts as 1.
    pub(super) fn new(per_second: u32, burst: u32) -> Self {
        let per_token = Duration::from_secs(1) / per_second.max(1);
        Self { per_token, per_burst: per_token.saturating_mul(burst), full_at: Duration::ZERO }
    }
}

impl<K> RateLimiter<K> for ReservingBucket {
    fn when(&mut self, _key: &K, now: Duration) -> Duration {
        self.full_at = self.full_at.max(now).saturating_add(self.per_token);
        self.full_at.saturating_sub(now).saturating_sub(self.per_burst)
    }

    fn forget(&mut self, _key: &K) {}

    fn num_requeues(&self, _key: &K) -> u32 {
        0
    }

    fn records(&self) -> usize {
        0
    }
}

/// Calls all its member limiters for each failure, and returns the longest delay.
pub(super) struct MaxOf<K> {
    members: Vec<Box<dyn RateLimiter<K>>>,
}

impl<K> MaxOf<K> {
    /// Combines `members`. Without members, the delay is zero.
    pub(super) fn new(members: Vec<Box<dyn RateLimiter<K>>>) -> Self {
        Self { members }
    }
}

impl<K> RateLimiter<K> for MaxOf<K> {
    fn when(&mut self, key: &K, now: Duration) -> Duration {
        self.members.iter_mut().map(|member| member.when(key, now)).max().unwrap_or(Duration::ZERO)
    }

    fn forget(&mut self, key: &K) {
        self.members.iter_mut().for_each(|member| member.forget(key));
    }

    fn num_requeues(&self, key: &K) -> u32 {
        self.members.iter().map(|member| member.num_requeues(key)).max().unwrap_or(0)
    }

    fn records(&self) -> usize {
        self.members.iter().map(|member| member.records()).max().unwrap_or(0)
    }
}

/// Shortens each delay of another limiter by a random amount of up to half, so that keys that failed together are not
/// retried together.
pub(super) struct Jittered<L> {
    inner: L,
    rng: StdRng,
}

impl<L> Jittered<L> {
    /// Adds jitter to `inner`, with random numbers from `seed`.
    pub(super) fn new(inner: L, seed: u64) -> Self {
        Self { inner, rng: StdRng::seed_from_u64(seed) }
    }
}

impl<K, L: RateLimiter<K>> RateLimiter<K> for Jittered<L> {
    fn when(&mut self, key: &K, now: Duration) -> Duration {
        let longest = self.inner.when(key, now);
        self.rng.random_range(longest / 2..=longest)
    }

    fn forget(&mut self, key: &K) {
        self.inner.forget(key);
    }

    fn num_requeues(&self, key: &K) -> u32 {
        self.inner.num_requeues(key)
    }

    fn records(&self) -> usize {
        self.inner.records()
    }
}

/// Selects the rate limiter of a controller's queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RateLimiterConfig {
    /// Exponential backoff for each key from 5 ms to 30 s, with jitter. There is no shared token bucket, because with
    /// client-go's, 20,000 keys that fail together would need half an hour for one retry each.
    #[default]
    PerKey,
    /// client-go's default, which the upstream CronJob controller uses. The delay is the longer of an exponential
    /// backoff for each key from 5 ms to 1000 s, and that of a token bucket for all keys with 10 tokens a second and a
    /// burst of 100.
    Peers,
    /// The limiter of the upstream Job controller: exponential backoff for each key from 1 s to 60 s.
    Job,
}

impl RateLimiterConfig {
    /// Creates the limiter. `seed` is used for the jitter.
    pub fn build<K: QueueKey + Send + 'static>(self, seed: u64) -> Box<dyn RateLimiter<K>> {
        const BASE: Duration = Duration::from_millis(5);
        match self {
            Self::PerKey => Box::new(Jittered::new(ItemExponential::new(BASE, Duration::from_secs(30)), seed)),
            Self::Peers => Box::new(MaxOf::new(vec![
                Box::new(ItemExponential::new(BASE, Duration::from_secs(1000))),
                Box::new(ReservingBucket::new(10, 100)),
            ])),
            Self::Job => Box::new(ItemExponential::new(Duration::from_secs(1), Duration::from_secs(60))),
        }
    }
}
