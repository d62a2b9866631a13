//! Runs a controller as one actor per object. It is generic, and does not depend on Kubernetes.
//!
//! Begin with [`Reconciler`], the trait that a controller implements, and then [`Supervisor`], which runs it. A
//! message, usually a watch event, is merged into the mailbox of its object's actor, and the key is added to a [work
//! queue](crate::workqueue). A worker then reconciles the object, and the result ([`Next`]) decides when the key is
//! requeued. In the names of this API, a *step* is one reconcile, and to *wake* an actor is to enqueue its key.
//!
//! # Example
//!
//! ```
//! use std::time::Duration;
//!
//! use cronjob_controller::clock::Clock;
//! use cronjob_controller::engine::{Next, Options, Reconciler, StepContext, Supervisor, Wake};
//! use cronjob_controller::model::WallTime;
//! use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
//! use tokio_util::sync::CancellationToken;
//!
//! /// Reports the generation of each object that it reconciles.
//! struct Reporter(UnboundedSender<u32>);
//!
//! impl Reconciler for Reporter {
//!     type Key = String;
//!     type Message = u32;
//!     type Mailbox = u32;
//!     type Mail = u32;
//!     type State = ();
//!
//!     fn tenant(_key: &String) -> u64 {
//!         0
//!     }
//!
//!     fn fold(&self, _key: &String, latest: &mut u32, generation: u32, _now: WallTime) -> Wake {
//!         *latest = generation;
//!         Wake::Now
//!     }
//!
//!     fn collect(&self, _key: &String, latest: &u32) -> u32 {
//!         *latest
//!     }
//!
//!     fn due(&self, _key: &String, _generation: &u32, _now: WallTime) -> Option<WallTime> {
//!         None
//!     }
//!
//!     fn new_state(&self, _key: &String) {}
//!
//!     async fn step(&self, _key: &String, _state: &mut (), generation: u32, _context: &StepContext) -> Next {
//!         self.0.send(generation).unwrap();
//!         Next::done(None)
//!     }
//! }
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() {
//!     let (sender, mut reconciled) = unbounded_channel();
//!     let supervisor = Supervisor::new(Reporter(sender), Options::new(Clock::system()));
//!     supervisor.send("shop/report".to_owned(), 1);
//!     supervisor.send("shop/report".to_owned(), 2);
//!     supervisor.open();
//!
//!     let stop = CancellationToken::new();
//!     let check = async {
//!         // Both messages cause a single reconcile, which sees the later one.
//!         assert_eq!(reconciled.recv().await, Some(2));
//!         stop.cancel();
//!     };
//!     let (aborted, ()) = tokio::join!(supervisor.run(stop.clone(), Duration::from_secs(30)), check);
//!     assert_eq!(aborted, 0);
//!     assert!(reconciled.is_empty());
//! }
//! ```
//!
//! # Invariants
//!
//! - An idle actor is a map entry of a few hundred bytes and at most one delayed queue entry. It has no task.
//! - At most one reconcile runs for a key at a time. A key always maps to the same shard, whose queue gives it to one
//!   worker.
//! - No reconcile is lost. A message is merged and its key enqueued under the actor's lock. However a reconcile ends
//!   (success, error, panic or cancellation), the key is requeued for its next due time before the worker releases it.
//! - A retry is immediate only if the due time arrived during the reconcile, and only once for each due time. Any other
//!   retry waits for the rate limiter or for the server's `Retry-After` ([`Retry::After`]), so there are no hot loops.
//! - When an object is deleted, its actor, its delay and its rate limiter record are removed in one critical section. A
//!   message that races with this either keeps the actor or creates a new one.
//! - Locks are taken in the order actor, queue, permits. None is held across an await.
//! - No reconcile starts before the caches have synced ([`Supervisor::open`]) or, on a standby, before the replica has
//!   become the leader ([`Supervisor::take_over`]).

mod actors;
mod checkout;
mod clock_jumps;
mod failover;
mod metrics;
mod permits;
mod reconciler;
mod stalls;
mod supervisor;

#[cfg(test)]
mod tests;

pub use metrics::{EngineMetrics, Metrics};
pub use reconciler::{Next, Outcome, Reconciler, Retry, StepContext, Wake};
pub use supervisor::{Counts, Options, Supervisor};

use std::hash::{BuildHasher, Hash};

use rustc_hash::FxBuildHasher;

/// A hash that is the same in every process on one CPU architecture. It assigns keys to shards and tenants.
pub fn stable_hash<T: Hash + ?Sized>(value: &T) -> u64 {
    FxBuildHasher.hash_one(value)
}
