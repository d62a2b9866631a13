//! The decision logic of the Job controller for `batch/v1` Jobs.
//!
//! A reconcile is a state machine without I/O: it returns a batch of API requests, the caller sends them and passes in
//! the responses, and so on until it is done. Begin reading at [`Step`] in `step.rs` ("step" in a public name means one
//! reconcile). [`Memory`] is the state that is kept between the reconciles of a Job, and [`Mandate`] selects the Jobs
//! to reconcile. The functions in `watch.rs`, such as [`on_pod_updated`], decide what a watch event enqueues, and
//! [`orphan`] finds Pods that have outlived their Job.
//!
//! Invariants:
//! - Nothing here does I/O, reads a clock, draws random numbers or iterates in random order. The same inputs give the
//!   same requests, events and status.
//! - A terminated Pod is counted exactly once, wherever a reconcile is interrupted and however stale the caches are
//!   (see `accounting.rs`).
//! - Every deviation from Kubernetes' Job controller is a named rule in `docs/parity.md`. Comments cite
//!   them as "rule `some-name`".

mod accounting;
mod call;
mod claim;
mod classify;
mod conditions;
mod delay;
mod failure_policy;
mod fallback;
#[cfg(test)]
mod fixtures;
mod held;
mod index_set;
mod job_outcome;
mod manage;
mod mandate;
mod memory;
pub mod names;
mod new_pod;
mod order;
mod orphans;
mod outdated_status;
mod per_index;
mod pod_counts;
mod step;
mod success_policy;
mod ttl;
mod watch;

pub use accounting::MAX_UNCOUNTED;
pub(crate) use accounting::with_ready_pods;
pub(crate) use call::target_is_gone;
pub use call::{Action, Answer, Call, CreationReason, Next, Outcome, PodList, PodPatch, StepError, Tally};
pub(crate) use held::held_pods;
pub use index_set::IndexSet;
pub use job_outcome::deadline;
pub use manage::MAX_PODS_PER_STEP;
pub use mandate::Mandate;
pub use memory::{BELIEVED_FOR, Memory, PodCache};
pub use new_pod::{IndexAdditions, PodAdditions};
pub(crate) use orphans::kept_finalizer;
pub use orphans::{Orphan, free, is_gone, orphan, sweep_result};
pub(crate) use outdated_status::is_outdated;
pub use per_index::IndexFailures;
pub use step::{BATCH_PERIOD, Step};
pub use ttl::{NoFinishTime, expires_at};
pub use watch::{
    JobCache, Operation, Reaction, Tracking, on_job_added, on_job_deleted, on_job_updated, on_pod_added,
    on_pod_deleted, on_pod_updated,
};
