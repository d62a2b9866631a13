//! Limits the rate of Normal events, which are a quarter of the requests of a run. `docs/parity.md` lists this
//! difference from upstream as rule `event-budget`.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use lru::LruCache;
use parking_lot::Mutex;

use crate::clock::Clock;
use crate::util::bucket::Bucket;

/// The number of namespaces whose buckets are remembered.
const NAMESPACES: NonZeroUsize = NonZeroUsize::new(4096).unwrap();

/// Token buckets for Normal events. Each namespace has a small one of its own besides the shared one, so that a busy
/// namespace cannot use up the budget of the others.
#[derive(Debug)]
pub(super) struct Budget {
    clock: Clock,
    own: Mutex<LruCache<Arc<str>, Bucket>>,
    shared: Bucket,
}

impl Budget {
    pub(super) fn new(clock: &Clock) -> Self {
        let shared = Bucket::new(clock, 2000, Duration::from_millis(250));
        Self { clock: clock.clone(), own: Mutex::new(LruCache::sparse(NAMESPACES)), shared }
    }

    /// Takes a token from the namespace's bucket or else from the shared one. Returns false if both are empty.
    pub(super) fn take(&self, namespace: &str) -> bool {
        let mut own = self.own.lock();
        let own = own.get_or_insert_mut(namespace.into(), || Bucket::new(&self.clock, 60, Duration::from_secs(3)));
        own.take().is_ok() || self.shared.take().is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn sixty_runs_a_minute_fit_and_a_busy_namespace_leaves_the_others_their_share() {
        let budget = Budget::new(&Clock::system());
        let granted = |namespace, wanted| (0..wanted).filter(|_| budget.take(namespace)).count();
        for _ in 0..100 {
            assert_eq!(granted("small", 240), 240);
            tokio::time::advance(Duration::from_secs(60)).await;
        }
        assert_eq!((granted("busy", 10_000), granted("quiet", 100)), (2060, 60));
    }
}
