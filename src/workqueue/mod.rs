//! A rate-limited, delaying work queue, modelled on client-go's `util/workqueue`.
//!
//! Begin with [`Queue`]. Producers add keys, at once or after a delay. A worker takes a key with [`Queue::get`], and
//! drops the returned [`Guard`] where client-go calls `Done`. A [`RateLimiter`] sets the backoff of keys that have
//! failed. Unlike in client-go, keys have a priority ([`Class`]) and a *tenant*, such as their namespace, and tenants
//! are served round-robin. `docs/ARCHITECTURE.md` lists all differences.
//!
//! # Example
//!
//! ```
//! use cronjob_controller::clock::Clock;
//! use cronjob_controller::workqueue::{Options, Queue};
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() {
//!     let queue: Queue<&str> = Queue::new(Options::new(Clock::system()));
//!
//!     // Repeated adds of a queued key collapse into one.
//!     queue.add("shop/report");
//!     queue.add("shop/report");
//!     assert_eq!(queue.len(), 1);
//!
//!     // While a worker has the key, no other worker can get it.
//!     let key = queue.get().await.unwrap();
//!     assert_eq!(*key, "shop/report");
//!     queue.add("shop/report");
//!     assert!(queue.is_empty());
//!
//!     // Dropping the guard marks the key as done, and the add above takes effect.
//!     drop(key);
//!     assert_eq!(queue.len(), 1);
//!
//!     // After shutdown, workers get the remaining keys and then `None`.
//!     queue.shut_down();
//!     assert!(queue.get().await.is_some());
//!     assert!(queue.get().await.is_none());
//! }
//! ```
//!
//! # Invariants
//!
//! A key is *dirty* from the time it is added until a worker takes it, and *in flight* while a worker has it.
//!
//! - At most one worker has a key at a time. Any number of adds while it is in flight queue it exactly once more.
//! - A key is ready for a worker if and only if it is dirty and not in flight.
//! - A key has at most one delay, and the earliest deadline wins. An immediate add neither cancels nor postpones it.
//! - No notification is lost, because `get` registers for one before its last check of the queue. One waiting `get` at
//!   a time runs the timer for the earliest delay, and the next takes over when that one returns or is dropped.
//! - All state (`state.rs`) is behind one mutex, which is never held across an await.

mod delays;
mod limiter;
mod metrics;
mod queue;
mod ready;
mod state;

#[cfg(test)]
mod tests;

pub use limiter::{RateLimiter, RateLimiterConfig};
pub use metrics::{Metrics, QueueMetrics};
pub use queue::{Counts, Guard, Options, Queue, QueueKey};

for_tests! {
    use limiter::ItemExponential;
}

/// The priority of a key. Workers get `Listed` keys only when no `Due` key is ready for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// High priority, for watch events, expired delays and retries.
    Due,
    /// Low priority, for objects that were only listed, at startup or in a resync.
    Listed,
}
