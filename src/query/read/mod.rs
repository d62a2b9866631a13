//! Reads from the API server what the queries need: CronJobs with their Jobs, and Pods, events and logs.

mod details;
mod evidence;
pub(crate) mod follow;
pub(super) mod log_end;
pub(crate) mod logs;
pub(super) mod outputs;
mod pods;
mod record;
pub(super) mod settings;
pub(super) mod snapshots;
