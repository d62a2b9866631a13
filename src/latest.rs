//! A shared value whose changes tasks can wait for: a deterministic replacement for `tokio::sync::watch`.
//!
//! # Invariants
//!
//! - Waiting tasks are notified in the order in which they began to wait. `tokio::sync::watch` spreads them at random
//!   over eight lists and notifies one list after the other, so a simulation would not be repeatable. `clippy.toml`
//!   bans it.
//! - A waiting task misses no change, but it may see several as one, because only the latest value is kept.

use std::sync::Arc;

use parking_lot::RwLock;
use tokio::sync::Notify;

/// A value that can be replaced and waited for. Clones share it.
#[derive(Debug)]
pub struct Latest<T> {
    shared: Arc<Shared<T>>,
}

#[derive(Debug)]
struct Shared<T> {
    state: RwLock<State<T>>,
    changed: Notify,
}

#[derive(Debug)]
struct State<T> {
    value: T,
    /// Incremented by every change.
    version: u64,
}

impl<T> Clone for Latest<T> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared) }
    }
}

impl<T> Latest<T> {
    /// Creates it with an initial value.
    pub fn new(value: T) -> Self {
        let state = RwLock::new(State { value, version: 0 });
        Self { shared: Arc::new(Shared { state, changed: Notify::new() }) }
    }

    /// Replaces the value and notifies all waiters, even if the new value equals the old one.
    pub fn set(&self, value: T) {
        self.update(|old| *old = value);
    }

    /// Changes the value in place and notifies all waiters, even if it stays the same.
    pub fn update(&self, change: impl FnOnce(&mut T)) {
        let mut state = self.shared.state.write();
        change(&mut state.value);
        state.version += 1;
        drop(state);
        self.shared.changed.notify_waiters();
    }

    /// Calls `read` under the read lock. It must be short and must not use this `Latest`.
    fn with<R>(&self, read: impl FnOnce(&State<T>) -> R) -> R {
        read(&self.shared.state.read())
    }

    /// Returns a [`Follower`] that waits for changes made after this call.
    pub fn follow(&self) -> Follower<T> {
        Follower { latest: self.clone(), seen: self.with(|state| state.version) }
    }

    /// Waits until `check` returns `Some`, and returns that value.
    async fn until<R>(&self, mut check: impl FnMut(&State<T>) -> Option<R>) -> R {
        loop {
            // Created before the check, so that a change between the check and the await is not missed.
            let changed = self.shared.changed.notified();
            if let Some(result) = self.with(&mut check) {
                return result;
            }
            changed.await;
        }
    }
}

impl<T: Copy> Latest<T> {
    /// The current value.
    pub fn get(&self) -> T {
        self.with(|state| state.value)
    }

    /// Waits until `wanted` returns true for the value, and returns that value. This is cancel safe.
    pub async fn wait_for(&self, wanted: impl Fn(&T) -> bool) -> T {
        self.until(|state| wanted(&state.value).then_some(state.value)).await
    }
}

/// Waits for changes of a [`Latest`], and remembers which of them it has seen.
#[derive(Debug)]
pub struct Follower<T> {
    latest: Latest<T>,
    seen: u64,
}

impl<T> Follower<T> {
    /// Marks all changes so far as seen.
    #[cfg(feature = "sandbox")]
    pub fn mark_seen(&mut self) {
        self.seen = self.latest.with(|state| state.version);
    }

    /// Waits for a change that has not been seen yet, and marks it as seen. This is cancel safe: dropping the future
    /// loses no change.
    pub async fn changed(&mut self) {
        let seen = self.seen;
        self.seen = self.latest.until(|state| (state.version != seen).then_some(state.version)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use futures::FutureExt;
    use tokio_util::task::TaskTracker;

    use super::*;

    #[tokio::test]
    async fn waiters_are_notified_in_the_order_in_which_they_began_to_wait() {
        let (latest, notified) = (Latest::new(0), Arc::new(Mutex::new(Vec::new())));
        let tasks = TaskTracker::new();
        for number in 0..100 {
            let (latest, notified) = (latest.clone(), notified.clone());
            tasks.spawn(async move {
                latest.wait_for(|value| *value == 1).await;
                notified.lock().unwrap().push(number);
            });
        }
        tasks.close();
        // One yield is not enough, because the runtime returns here before it has polled all tasks.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        latest.set(1);
        tasks.wait().await;
        assert_eq!(*notified.lock().unwrap(), (0..100).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn wait_for_returns_only_a_value_that_matches() {
        let latest = Latest::new(1);
        assert_eq!(latest.wait_for(|value| *value == 1).now_or_never(), Some(1));
        let mut wait = Box::pin(latest.wait_for(|value| *value > 2));
        assert_eq!(wait.as_mut().now_or_never(), None);
        latest.set(2);
        assert_eq!(wait.as_mut().now_or_never(), None);
        latest.update(|value| *value += 1);
        assert_eq!((wait.as_mut().now_or_never(), latest.get()), (Some(3), 3));
    }

    #[tokio::test]
    async fn a_follower_sees_each_change_once_and_several_as_one() {
        let latest = Latest::new(0);
        let mut follower = latest.follow();
        assert_eq!(follower.changed().now_or_never(), None);
        latest.set(0);
        latest.set(0);
        assert_eq!(follower.changed().now_or_never(), Some(()));
        assert_eq!(follower.changed().now_or_never(), None);
        latest.set(0);
        follower.mark_seen();
        assert_eq!(follower.changed().now_or_never(), None);
    }

    #[tokio::test]
    async fn a_change_is_not_lost_when_a_wait_is_cancelled() {
        let latest = Latest::new(0);
        let mut follower = latest.follow();
        let mut cancelled = Box::pin(follower.changed());
        assert_eq!(cancelled.as_mut().now_or_never(), None);
        latest.set(1);
        drop(cancelled);
        assert_eq!(follower.changed().now_or_never(), Some(()));
    }
}
