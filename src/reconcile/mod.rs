//! The decision logic of the CronJob controller, for both `batch/v1` and Volcano CronJobs.
//!
//! A reconcile is a state machine without I/O: it returns the next API request, the caller sends that request and
//! passes in the response, and so on until the reconcile is done. Begin reading at `phases` in `step/driver.rs`.
//! [`Step`] is its public wrapper ("step" in a public name means one reconcile), and [`Memory`] is the state that is
//! kept from one reconcile of a CronJob to the next. The functions in `watch.rs`, such as [`on_cronjob_updated`],
//! decide which keys a watch event enqueues.
//!
//! The "upstream controllers" are the CronJob controllers of Kubernetes and of Volcano, which this one replaces. Where
//! the two reconcile differently, the difference is data in `profile.rs`. Where they handle watch events differently,
//! `watch.rs` branches.
//!
//! Invariants:
//! - Nothing here does I/O, reads a clock, draws random numbers or iterates in random order. The same inputs give the
//!   same requests, events and status.
//! - Under `concurrencyPolicy: Forbid`, no Job is created while `status.active` lists one, unless a request forces it.
//! - `status.lastScheduleTime` never decreases.
//! - The name of a scheduled Job is derived from its scheduled time.
//! - Every deviation from the upstream controllers is a named rule in `docs/parity.md`; see [`Rule`]. Comments cite
//!   them as "rule `some-name`".

mod adapter;
mod cache;
mod call;
mod cleanup;
mod coordinator;
#[cfg(test)]
mod deadline_tests;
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
pub(crate) use coordinator::{Coordinator, Creation, PoolFull};
pub use due::{CLOCKS_DIFFER_BY, Timetable, WAKE_DELAY};
pub(crate) use edits::{Edit, ScheduleState};
pub use memory::Memory;
pub(crate) use request::{
    Context, CronJobValidity, Expiry, Failover, Notice, Priority, Protection, ReconcileProgress, ReconcileReport,
    ReconcileRequest, ReconcileResponse,
};
pub use rules::Rule;
pub(crate) use step::{HistoryHandle, Present, Reconcile};
pub use step::{PORTION, Settings};
pub use watch::{
    Operation, Owners, Reaction, on_cronjob_added, on_cronjob_updated, on_job_added, on_job_deleted, on_job_updated,
    on_name_freed,
};
pub use writes::BELIEVED_FOR;

pub use crate::plan::{can_run, effective_schedule};
