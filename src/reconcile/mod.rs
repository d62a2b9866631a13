//! Decisions: what a CronJob needs now, as a pure step machine ([`Step`]), and what a watch event means ([`on_cronjob_updated`] and
//! its like). One machine serves both controllers: what differs in a step is data (`profile.rs`). What an event means
//! differs in code, in the branches of `watch.rs`.
//!
//! Invariants
//! - No I/O, no clock, no randomness, no map of random order: the same inputs give the same calls, events and status.
//! - Forbid never creates a Job while `active` holds one; lastScheduleTime never moves back; the name of a Job follows from its due instant.
//! - Every deviation from the peers is a [`Rule`].

mod adapter;
mod cache;
mod call;
mod cleanup;
mod coordinator;
mod due;
mod edits;
pub(crate) mod finalizer;
#[cfg(test)]
mod fixtures;
#[cfg(test)]
mod guard_tests;
mod journal;
mod ledger;
mod memory;
mod profile;
#[cfg(test)]
mod record_tests;
mod request;
#[cfg(test)]
mod rule_tests;
mod rules;
mod step;
pub(crate) mod triggers;
pub(crate) mod unrecorded;
mod watch;
mod writes;

pub use adapter::Step;
pub use cache::JobCache;
pub use call::{Answer, Call, Next, Outcome, Retry, StepError};
pub(crate) use coordinator::{Coordinator, Creation, Full};
pub use due::{CLOCKS_DIFFER_BY, Timetable, WAKE_DELAY};
pub(crate) use edits::{Edit, ScheduleState};
pub use memory::Memory;
pub(crate) use request::{
    Context, Expiry, Failover, Notice, Priority, Progress, Protection, Report, Request, Response, Validity,
};
pub use rules::Rule;
pub(crate) use step::{HistoryHandle, Reconcile};
pub use step::{PORTION, Settings};
pub use watch::{
    Operation, Owners, Reaction, on_cronjob_added, on_cronjob_updated, on_job_added, on_job_deleted, on_job_updated,
    on_name_freed,
};
pub use writes::BELIEVED_FOR;

pub use crate::plan::{can_run, effective_schedule};
