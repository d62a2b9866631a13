//! API access for commands, with the user's own credentials and permissions.

mod calendar;
mod lease;
mod ownership;
mod requests;
mod scope;

pub(crate) use calendar::read_calendar;
pub(crate) use lease::{DEFAULT_LEASE, FIELD_MANAGER, Leader, find_leader, list_leases, read_leader};
pub(crate) use ownership::{Field, Owners, Rival, is_readopted};
pub(crate) use requests::{Client, DryRun, Identity, JSON_PATCH, MERGE_PATCH, encoded};
pub(crate) use scope::{Scope, Selection};

/// Receives the results of a command as they occur.
pub(crate) trait Report {
    fn info(&self, text: String);
    fn warning(&self, text: String);
    /// The command continues, and fails in the end.
    fn error(&self, text: String);
}
