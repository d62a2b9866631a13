//! The logic of `adopt`, `release` and `doctor`. They move CronJobs between the built-in controller and this one, and
//! check an installation.
//!
//! Begin with `adopt.rs`, `release.rs` or `doctor.rs`; the other files hold their parts. [`Installation`] identifies
//! the installed controller by its Lease and service account, and `JobEntry` in `jobs.rs` is a Job as these commands
//! see it.
//!
//! Everything runs with the user's permissions and needs no running controller. A CronJob changes its controller in a
//! single patch with a `resourceVersion` precondition, so an interrupted command can be repeated. A failure on one
//! object is reported and does not stop the others.

mod adopt;
mod bursts;
mod creators;
mod debts;
mod difference;
mod doctor;
mod hand_back;
mod held_pods;
mod installation;
mod jobs;
mod lease_hold;
mod logs;
mod owners;
mod permissions;
mod receivers;
mod record;
mod rejections;
mod release;
mod second_controller;
mod suspensions;
mod waiters;
mod watchdog;
mod workload;

pub(crate) use adopt::{adopt, adoption_patches};
pub(crate) use doctor::{check_installation, check_uninstall};
pub(crate) use installation::Installation;
pub(crate) use receivers::{Receivers, leader_config};
pub(crate) use release::{ReleaseOptions, UnfinishedJobs, release};
pub(crate) use workload::Workload;

use crate::client::{Client, CommandReporter, CommandScope, CronJobRecord, DryRun, Purpose, Selection};

/// Number of CronJobs that are changed concurrently.
const CONCURRENCY: usize = 8;
