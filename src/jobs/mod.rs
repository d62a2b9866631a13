//! Decisions about a batch/v1 Job: which Pods it needs now and how it stands, as a pure step machine ([`Step`]); what a watch event
//! means; and what becomes of Pods that lost their Job.
//!
//! Invariants
//! - No I/O, no clock, no randomness, no map of random order: the same inputs give the same calls, events and status.
//! - A Pod that ended is counted once, whatever is cut off and however late the caches are ([`accounting`]).
//! - Every deviation from the peer is a named rule.

mod accounting;
mod call;
mod census;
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
mod manage;
mod mandate;
mod memory;
pub mod names;
mod new_pod;
mod order;
mod orphans;
mod per_index;
mod rules;
mod step;
mod success_policy;
mod ttl;
mod verdict;
mod watch;

pub use accounting::MAX_UNCOUNTED;
pub(crate) use accounting::with_ready_pods;
pub(crate) use call::target_is_gone;
pub use call::{Action, Answer, Call, CreationReason, Next, Outcome, PodList, PodPatch, StepError, Tally};
pub(crate) use held::held_pods;
pub use index_set::IndexSet;
pub use manage::MAX_PODS_PER_STEP;
pub use mandate::Mandate;
pub use memory::{BELIEVED_FOR, Memory, PodCache};
pub use new_pod::{IndexAdditions, PodAdditions};
pub(crate) use orphans::kept_finalizer;
pub use orphans::{Orphan, free, is_gone, orphan, sweep_result};
pub use per_index::IndexFailures;
pub use rules::Rule;
pub use step::{BATCH_PERIOD, Step};
pub use ttl::{NoFinishTime, expires_at};
pub use verdict::deadline;
pub use watch::{
    JobCache, Operation, Reaction, Tracking, on_job_added, on_job_deleted, on_job_updated, on_pod_added,
    on_pod_deleted, on_pod_updated,
};
