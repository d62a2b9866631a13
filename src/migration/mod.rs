//! Moves CronJobs between the built-in controller and this one, and checks an installation.
//!
//! Everything runs with the user's permissions and needs no running controller. A CronJob changes its controller in one
//! patch with a `resourceVersion`, so an interrupted command can be repeated. A failure on one object is reported and
//! does not stop the others.

mod adopt;
mod creators;
mod difference;
mod doctor;
mod hand_back;
mod held_pods;
mod installation;
mod jobs;
mod logs;
mod owners;
mod permissions;
mod receivers;
mod record;
mod rejections;
mod release;
mod waiters;

pub(crate) use adopt::{adopt, adoption_patches};
pub(crate) use doctor::{check_installation, check_uninstall};
pub(crate) use installation::Installation;
pub(crate) use receivers::leader_config;
pub(crate) use release::{UnfinishedJobs, release};

use crate::client::{Client, CronJobRecord, DryRun, Purpose, Report, Scope, Selection};

/// Number of CronJobs that are changed concurrently.
const CONCURRENCY: usize = 8;
