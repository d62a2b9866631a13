//! [`Reconcile`], one reconcile of one CronJob as a state machine. It returns an API request, takes the response, and
//! so on until it is done.
//!
//! Begin reading at `phases` in `driver.rs`. Each phase that sends requests is a type at the top of its file, above the
//! functions that it calls. A "child" is a Job that the CronJob controls. Comments cite the rules of `docs/parity.md`,
//! which are the deviations from the upstream controllers.
//!
//! The state of a reconcile has three parts. A function takes only the parts that it needs, or one field of them:
//! - [`Inputs`](inputs::Inputs) is what the reconcile is given. The phases only read it.
//! - [`Drafts`](drafts::Drafts) is what it edits and reads back, such as the status and the run history.
//! - [`Outputs`](outputs::Outputs) is what it returns to the caller: events, errors and when to reconcile again.
//!
//! Invariants:
//! - It does no I/O and reads no clock. The due runs are found for one `now`.
//! - Nothing is in flight between two requests, so a test can interrupt it at each gap.
//! - It decides on one copy of the CronJob, `base`, and bases its writes on that copy (rule `consistent-live-copy`).
//! - Schedule searches for the one run that it starts have a [`Budget`](crate::plan::Budget) of their own. All other
//!   searches share one.
//! - It sends at most three requests for each Job and each entry of `status.active`, and a few more.

mod active;
mod admission;
mod backfills;
mod backlog;
mod base;
mod children;
mod coordination;
mod create;
mod deletion_budget;
mod drafts;
mod driver;
mod dry_run;
mod entries;
mod gaps;
mod history_handle;
mod inheritance;
mod inputs;
mod lapse;
mod limits;
mod lookups;
mod observed;
mod old_jobs;
mod outcomes;
mod outputs;
mod owed;
mod persist;
mod phase;
mod preconditions;
mod priority;
mod problems;
mod recheck;
mod recover;
mod report;
mod requested;
mod skips;
mod status;
mod upkeep;
mod upstream_reads;

use std::sync::Arc;

use chrono::TimeDelta;

pub(crate) use self::deletion_budget::PORTION;
pub(crate) use self::driver::Reconcile;
pub(crate) use self::dry_run::has_unrecorded_run;
pub(crate) use self::history_handle::HistoryHandle;
pub(super) use self::lapse::Attendance;
pub(super) use self::observed::GateState;
pub(crate) use self::recheck::Present;
use super::request::ReconcileResponse;
use crate::model::{ApiFailure, Flavor, Job};
use crate::plan::CronJobObject;
use crate::schedule::Zone;

/// How long a request that can be repeated later may keep a run waiting in the client's queue.
const TOLERATED_DELAY: TimeDelta = TimeDelta::seconds(1);

/// The settings that are the same for every reconcile of one controller.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Whether the controller serves the CronJobs of Kubernetes or of Volcano.
    pub flavor: Flavor,
    /// The time zone for CronJobs that specify none, and for the zone name `Local`.
    pub local_zone: Zone,
}

fn cronjob_of(response: ReconcileResponse) -> Result<Arc<CronJobObject>, ApiFailure> {
    if let ReconcileResponse::CronJob(result) = response { result } else { Err(ApiFailure::no_answer()) }
}

fn job_of(response: ReconcileResponse) -> Result<Arc<Job>, ApiFailure> {
    if let ReconcileResponse::Job(result) = response { result } else { Err(ApiFailure::no_answer()) }
}

fn deleted_of(response: ReconcileResponse) -> Result<(), ApiFailure> {
    if let ReconcileResponse::Deleted(result) = response { result } else { Err(ApiFailure::no_answer()) }
}
