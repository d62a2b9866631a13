//! The decision logic of the CronJob controller, for both `batch/v1` and Volcano CronJobs.
//!
//! A reconcile is a state machine without I/O: it returns the next API request, the caller sends that request and
//! passes in the response, and so on until the reconcile is done. Begin reading at `phases` in `step/driver.rs`.
//! [`Step`] is its public wrapper ("step" in a public name means one reconcile), and [`Memory`] is the state that is
//! kept from one reconcile of a CronJob to the next. The functions in `watch.rs`, such as `on_job_updated`,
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
//! - Every deviation from the upstream controllers is a named rule in `docs/parity.md`. Comments cite
//!   them as "rule `some-name`".

mod adapter;
mod cache;
mod call;
mod cleanup;
mod coordinator;
#[cfg(test)]
mod deadline_tests;
mod edits;
pub(crate) mod finalizer;
#[cfg(test)]
mod fixtures;
#[cfg(test)]
mod guard_tests;
mod journal;
mod ledger;
mod margins;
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
pub(crate) use edits::{Edit, ScheduleState};
pub(crate) use margins::CLOCKS_DIFFER_BY;
pub use memory::Memory;
pub(crate) use request::{
    Context, CronJobValidity, Expiry, Failover, Notice, Priority, Protection, ReconcileProgress, ReconcileReport,
    ReconcileRequest, ReconcileResponse,
};
pub use step::Settings;
pub(crate) use step::{HistoryHandle, PORTION, Present, Reconcile, has_unrecorded_run};
pub(crate) use watch::on_name_freed;

for_tests! {
    use margins::WAKE_DELAY;
    use rules::Rule;
    use watch::{edit_warning, on_job_updated, owner_of};
}
