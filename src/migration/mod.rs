//! Moves CronJobs between the built-in controller and this one, and checks an installation.
//!
//! Everything runs with the user's permissions and needs no running controller. A CronJob changes its controller in one
//! patch with a `resourceVersion`, so an interrupted command can be repeated. A failure on one object is reported and
//! does not stop the others.

mod adopt;
mod client;
mod doctor;
mod installation;
mod marks;
mod objects;
mod policies;
mod record;
mod release;

pub(crate) use adopt::{adopt, adoption_patches};
pub(crate) use client::{Client, DryRun};
pub(crate) use doctor::{check_installation, check_uninstall};
pub(crate) use installation::Installation;
pub(crate) use objects::{Scope, Selection};
pub(crate) use release::release;

/// Number of CronJobs that are changed concurrently.
const CONCURRENCY: usize = 8;

/// Receives the results of a command as they occur.
pub(crate) trait Report {
    fn info(&self, text: String);
    fn warning(&self, text: String);
    /// The command continues, and fails in the end.
    fn error(&self, text: String);
}
