//! A cache for the results of TokenReviews and SubjectAccessReviews, which also limits how many reviews are sent.
//!
//! Any client that reaches the metrics port can cause a review, so the cache protects the API server from a flood of
//! made-up tokens. A decision is *positive* if the token is valid or the access is allowed.
//!
//! Invariants
//! - The cache is bounded. When it is full, negative decisions are evicted first, and then the decision that expires
//!   soonest. If every entry is a review in flight, no further review is sent.
//! - New reviews are rate limited by a token bucket, and only a few run concurrently. The refresh of a positive
//!   decision bypasses the bucket and has reserved permits, so a flood cannot lock out a client that was accepted
//!   before.
//! - Concurrent requests with the same key share one review. It runs on its own task, so its decision is cached even if
//!   all callers have gone away.
//! - Errors are not cached.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::TaskTracker;

use crate::clock::Clock;
use crate::model::{ApiFailure, ClusterText};
use crate::util::bucket::Bucket;

/// Maximum number of entries, including reviews in flight.
const MAX_ENTRIES: usize = 1024;
/// Maximum number of concurrent reviews, apart from those in `RESERVED_FOR_REFRESH`.
const MAX_CONCURRENT: usize = 8;
/// Additional concurrent reviews that only the refresh of a positive decision may use.
const RESERVED_FOR_REFRESH: usize = 2;
/// Size of the token bucket that limits new reviews.
const BURST: u32 = 50;
/// The bucket gains one token in each such interval.
const REFILL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a positive decision is cached, as in controller-runtime. A revoked RBAC permission stays effective for up
/// to this long.
const POSITIVE_TTL: Duration = Duration::from_secs(60);
/// How long a negative decision is cached. It is short because the operator's next action is usually to grant the
/// missing permission.
const NEGATIVE_TTL: Duration = Duration::from_secs(10);
/// Time limit for one review, including the wait for a permit. A scrape needs two reviews, and Prometheus gives up on a
/// scrape after 10 s.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(4);

/// The cache key of a review: a SHA-256 hash of its request, so that the cache holds no bearer tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ReviewKey([u8; 32]);

impl ReviewKey {
    pub(super) fn of(request: &[u8]) -> Self {
        let mut key = [0; 32];
        key.copy_from_slice(digest(&SHA256, request).as_ref());
        Self(key)
    }
}

type ReviewResult<V> = Result<V, ApiFailure>;

/// The result of a review that the API server has completed.
pub(super) trait Decision: Clone + Send + Sync + 'static {
    /// Whether the token is valid, or the access is allowed.
    fn is_positive(&self) -> bool;
}

/// Why a review gave no decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ReviewError {
    /// The rate limit was exceeded, so the review was not sent. The value is the time until one may be sent.
    RateLimited(Duration),
    /// The review failed or timed out, or the cache had no capacity for it.
    Failed(ApiFailure),
}

impl From<ApiFailure> for ReviewError {
    fn from(failure: ApiFailure) -> Self {
        Self::Failed(failure)
    }
}

enum Entry<V: Clone> {
    InFlight(Shared<BoxFuture<'static, ReviewResult<V>>>),
    Cached { decision: V, expires_at: Instant },
}

/// The cache for one kind of review. Cheap to clone; clones share the entries.
pub(super) struct ReviewCache<V: Clone> {
    inner: Arc<Inner<V>>,
}

struct Inner<V: Clone> {
    clock: Clock,
    entries: Mutex<HashMap<ReviewKey, Entry<V>>>,
    /// Limits the rate of all reviews except refreshes of positive decisions.
    bucket: Bucket,
    /// Limits the number of concurrent reviews.
    permits: Semaphore,
    /// Additional permits for refreshes of positive decisions.
    reserved_permits: Semaphore,
    tasks: TaskTracker,
}

impl<V: Clone> Clone for ReviewCache<V> {
    fn clone(&self) -> Self {
        Self { inner: self.inner.clone() }
    }
}

impl<V: Decision> ReviewCache<V> {
    pub(super) fn new(clock: &Clock) -> Self {
        let inner = Inner {
            clock: clock.clone(),
            entries: Mutex::default(),
            bucket: Bucket::new(clock, BURST, REFILL_INTERVAL),
            permits: Semaphore::new(MAX_CONCURRENT),
            reserved_permits: Semaphore::new(RESERVED_FOR_REFRESH),
            tasks: TaskTracker::new(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Returns the cached decision for `key`. If there is none or it has expired, waits for the review in flight, or
    /// calls `review` to start one.
    ///
    /// # Errors
    /// The rate limit is exceeded, or the review failed. The failure has code 0 if the review timed out or the cache
    /// had no capacity for it.
    pub(super) async fn get<F>(&self, key: ReviewKey, review: impl FnOnce() -> F) -> Result<V, ReviewError>
    where
        F: Future<Output = ReviewResult<V>> + Send + 'static,
    {
        let in_flight = {
            let now = self.inner.clock.mono();
            let mut entries = self.inner.lock();
            match entries.get(&key) {
                Some(Entry::Cached { decision, expires_at }) if now < *expires_at => return Ok(decision.clone()),
                Some(Entry::InFlight(in_flight)) => in_flight.clone(),
                previous => {
                    let expired_positive = match previous {
                        Some(Entry::Cached { decision, .. }) if decision.is_positive() => Some(decision.clone()),
                        _ => None,
                    };
                    if expired_positive.is_none() {
                        self.inner.bucket.take().map_err(ReviewError::RateLimited)?;
                        evict_if_full(&mut entries, now)?;
                    }
                    let in_flight = run_review(self.inner.clone(), key, review(), expired_positive).boxed().shared();
                    entries.insert(key, Entry::InFlight(in_flight.clone()));
                    self.inner.tasks.spawn(in_flight.clone());
                    in_flight
                }
            }
        };
        Ok(in_flight.await?)
    }
}

/// Waits for a permit, runs `review` and caches its decision.
///
/// `expired_positive` is the decision that is being refreshed, if any. It is put back if the review fails, so that the
/// next attempt also counts as a refresh.
async fn run_review<V: Decision>(
    inner: Arc<Inner<V>>,
    key: ReviewKey,
    review: impl Future<Output = ReviewResult<V>>,
    expired_positive: Option<V>,
) -> ReviewResult<V> {
    let deadline = inner.clock.mono() + REVIEW_TIMEOUT;
    let is_refresh = expired_positive.is_some();
    let attempt = async {
        // The semaphores are never closed, so `acquire` cannot fail.
        let _permit = tokio::select! {
            biased;
            permit = inner.permits.acquire() => permit.ok(),
            permit = inner.reserved_permits.acquire(), if is_refresh => permit.ok(),
        };
        // If the permit came only at the deadline, the review would load the API server for nothing.
        if inner.clock.mono() >= deadline {
            return Err(failed("timed out in the review queue"));
        }
        // An uncaught panic would leave the entry in flight, and every later request for the key would panic too.
        AssertUnwindSafe(review).catch_unwind().await.unwrap_or_else(|_panic| Err(failed("the review panicked")))
    };
    let result = timeout_at(deadline, attempt).await.unwrap_or_else(|_elapsed| Err(failed("the review timed out")));
    let mut entries = inner.lock();
    let now = inner.clock.mono();
    let to_cache = match (&result, expired_positive) {
        (Ok(decision), _) => Some((decision.clone(), now + ttl(decision.is_positive()))),
        // The entry is stored as expired, so it grants no access.
        (Err(_), Some(expired_positive)) => Some((expired_positive, now)),
        (Err(_), None) => None,
    };
    match to_cache {
        Some((decision, expires_at)) => entries.insert(key, Entry::Cached { decision, expires_at }),
        None => entries.remove(&key),
    };
    result
}

fn ttl(is_positive: bool) -> Duration {
    if is_positive { POSITIVE_TTL } else { NEGATIVE_TTL }
}

/// Frees an entry if the cache is full. Positive decisions are evicted last, even expired ones, because they let a
/// client bypass the rate limit during a flood.
fn evict_if_full<V: Decision>(entries: &mut HashMap<ReviewKey, Entry<V>>, now: Instant) -> Result<(), ApiFailure> {
    if entries.len() < MAX_ENTRIES {
        return Ok(());
    }
    entries.retain(|_, entry| match entry {
        Entry::Cached { decision, expires_at } => *expires_at > now || decision.is_positive(),
        Entry::InFlight(_) => true,
    });
    if entries.len() < MAX_ENTRIES {
        return Ok(());
    }
    let candidates = entries.iter().filter_map(|(key, entry)| match entry {
        Entry::Cached { decision, expires_at } => Some(((decision.is_positive(), *expires_at), *key)),
        Entry::InFlight(_) => None,
    });
    let (_, victim) = candidates.min_by_key(|(rank, _)| *rank).ok_or_else(|| failed("too many concurrent reviews"))?;
    entries.remove(&victim);
    Ok(())
}

fn failed(message: &str) -> ApiFailure {
    ApiFailure { message: ClusterText::own_words(message), ..ApiFailure::default() }
}

impl<V: Clone> Inner<V> {
    fn lock(&self) -> MutexGuard<'_, HashMap<ReviewKey, Entry<V>>> {
        self.entries.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::time::{advance, sleep, timeout};

    /// In these tests, zero is a negative decision and any other number is a positive one.
    impl Decision for u32 {
        fn is_positive(&self) -> bool {
            *self > 0
        }
    }

    /// A cache, and the number of reviews that it has started.
    struct Fixture {
        cache: ReviewCache<u32>,
        reviews: Arc<AtomicUsize>,
    }

    impl Fixture {
        fn new() -> Self {
            Self { cache: ReviewCache::new(&Clock::system()), reviews: Arc::default() }
        }

        /// Looks up `request`. If that starts a review, the review takes half a second and returns `result`.
        async fn get(&self, request: &str, result: ReviewResult<u32>) -> Result<u32, ReviewError> {
            let reviews = self.reviews.clone();
            let review = || async move {
                reviews.fetch_add(1, Ordering::Relaxed);
                sleep(Duration::from_millis(500)).await;
                result
            };
            self.cache.get(ReviewKey::of(request.as_bytes()), review).await
        }

        fn reviews(&self) -> usize {
            self.reviews.load(Ordering::Relaxed)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_decision_is_cached_until_it_expires() {
        let fixture = Fixture::new();
        assert_eq!(fixture.get("a", Ok(1)).await, Ok(1));
        advance(Duration::from_secs(59)).await;
        assert_eq!(fixture.get("a", Ok(2)).await, Ok(1));
        advance(Duration::from_secs(1)).await;
        assert_eq!(fixture.get("a", Ok(2)).await, Ok(2));
        assert_eq!(fixture.reviews(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_requests_for_one_key_share_one_review() {
        let fixture = Fixture::new();
        let all = futures::future::join_all((0..100).map(|_| fixture.get("a", Ok(1)))).await;
        assert!(all.iter().all(|decision| *decision == Ok(1)));
        assert_eq!(fixture.reviews(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_decision_is_cached_even_if_the_caller_has_gone() {
        let fixture = Fixture::new();
        assert!(timeout(Duration::from_millis(10), fixture.get("a", Ok(1))).await.is_err());
        sleep(Duration::from_secs(30)).await;
        assert_eq!(fixture.get("a", Ok(2)).await, Ok(1));
    }

    #[tokio::test(start_paused = true)]
    async fn an_error_is_returned_and_not_cached() {
        let fixture = Fixture::new();
        let failure = ApiFailure { code: 503, ..ApiFailure::default() };
        assert_eq!(fixture.get("a", Err(failure.clone())).await, Err(ReviewError::Failed(failure)));
        assert_eq!(fixture.get("a", Ok(2)).await, Ok(2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_review_that_panics_can_be_retried() {
        let fixture = Fixture::new();
        let panics = || async { panic!("on purpose") };
        assert!(matches!(fixture.cache.get(ReviewKey::of(b"a"), panics).await, Err(ReviewError::Failed(_))));
        assert_eq!(fixture.get("a", Ok(1)).await, Ok(1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_review_without_a_response_times_out() {
        let fixture = Fixture::new();
        let never = || std::future::pending::<ReviewResult<u32>>();
        let failure = fixture.cache.get(ReviewKey::of(b"a"), never).await.unwrap_err();
        assert!(matches!(failure, ReviewError::Failed(failure) if failure.is_ambiguous()));
        assert_eq!(fixture.get("a", Ok(1)).await, Ok(1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_reviews_is_rate_limited() {
        let fixture = Fixture::new();
        let requests: Vec<String> = (0..2 * MAX_ENTRIES).map(|n| n.to_string()).collect();
        let all = futures::future::join_all(requests.iter().map(|request| fixture.get(request, Ok(1)))).await;
        // Only the burst of 50 is sent. At half a second each and 8 at a time, all of them end before the timeout.
        assert_eq!((fixture.reviews(), all.iter().filter(|decision| decision.is_ok()).count()), (50, 50));
        let rate_limited = all.iter().filter(|decision| **decision == Err(ReviewError::RateLimited(REFILL_INTERVAL)));
        assert_eq!(rate_limited.count(), requests.len() - 50);
        assert!(fixture.cache.inner.lock().len() <= MAX_ENTRIES);
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_bypasses_the_rate_limit_even_after_errors() {
        let fixture = Fixture::new();
        assert_eq!(fixture.get("known", Ok(1)).await, Ok(1));
        assert_eq!(fixture.get("unknown", Ok(0)).await, Ok(0));
        advance(POSITIVE_TTL).await;
        while fixture.cache.inner.bucket.take().is_ok() {}
        assert!(matches!(fixture.get("unknown", Ok(0)).await, Err(ReviewError::RateLimited(_))));
        let failure = ApiFailure { code: 503, ..ApiFailure::default() };
        for _ in 0..2 {
            assert_eq!(fixture.get("known", Err(failure.clone())).await, Err(ReviewError::Failed(failure.clone())));
            while fixture.cache.inner.bucket.take().is_ok() {}
        }
        assert_eq!(fixture.get("known", Ok(2)).await, Ok(2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_does_not_wait_behind_a_flood_of_slow_reviews() {
        let fixture = Fixture::new();
        assert_eq!(fixture.get("known", Ok(1)).await, Ok(1));
        advance(POSITIVE_TTL).await;
        let slow = || async {
            sleep(Duration::from_secs(2)).await;
            Ok::<_, ApiFailure>(0)
        };
        let flood = (0..BURST).map(|n| fixture.cache.get(ReviewKey::of(&n.to_be_bytes()), slow));
        let (_flood, known) = tokio::join!(futures::future::join_all(flood), fixture.get("known", Ok(2)));
        assert_eq!(known, Ok(2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_negative_decisions_evicts_no_positive_one() {
        let fixture = Fixture::new();
        assert_eq!(fixture.get("known", Ok(1)).await, Ok(1));
        advance(POSITIVE_TTL).await;
        // Fill the cache twice: with negative decisions that are still valid, then with expired ones.
        for (request, ttl_left) in [("a", NEGATIVE_TTL), ("b", Duration::ZERO)] {
            let expires_at = fixture.cache.inner.clock.mono() + ttl_left;
            for n in 0..MAX_ENTRIES {
                let entry = Entry::Cached { decision: 0, expires_at };
                fixture.cache.inner.lock().insert(ReviewKey::of(&n.to_be_bytes()), entry);
            }
            assert_eq!(fixture.get(request, Ok(0)).await, Ok(0));
        }
        while fixture.cache.inner.bucket.take().is_ok() {}
        assert_eq!(fixture.get("known", Ok(2)).await, Ok(2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_cache_evicts_the_decision_that_expires_soonest() {
        let fixture = Fixture::new();
        for n in 0..MAX_ENTRIES {
            let expires_at = fixture.cache.inner.clock.mono() + POSITIVE_TTL;
            let entry = Entry::Cached { decision: 1, expires_at };
            fixture.cache.inner.lock().insert(ReviewKey::of(&n.to_be_bytes()), entry);
            advance(Duration::from_millis(1)).await;
        }
        assert_eq!(fixture.get("one more", Ok(7)).await, Ok(7));
        let entries = fixture.cache.inner.lock();
        assert_eq!(entries.len(), MAX_ENTRIES);
        assert!(!entries.contains_key(&ReviewKey::of(&0_usize.to_be_bytes())));
        assert!(entries.contains_key(&ReviewKey::of(&1_usize.to_be_bytes())));
    }
}
