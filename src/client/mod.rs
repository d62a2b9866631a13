//! API access for commands, with the user's own credentials and permissions.

mod calendar;
mod cronjobs;
mod invocation;
mod lease;
mod marks;
mod ownership;
mod record;
mod requests;
mod scope;

pub(crate) use calendar::{read_calendars, read_config_maps};
pub(crate) use cronjobs::Purpose;
pub(crate) use invocation::Invocation;
pub(crate) use lease::{DEFAULT_LEASE, FIELD_MANAGER, Leader, OBSERVER_SUFFIX, find_leader, list_leases, read_leader};
pub(crate) use marks::Marks;
pub(crate) use ownership::{Field, Owners, Rival, is_readopted};
pub(crate) use record::{Controller, CronJobRecord};
pub(crate) use requests::{Client, DryRun, Identity, JSON_PATCH, MERGE_PATCH, collection, encoded};
pub(crate) use scope::{Scope, Selection};

/// Receives the results of a command as they occur.
pub(crate) trait Report {
    fn info(&self, text: String);
    fn warning(&self, text: String);
    /// The command continues, and fails in the end.
    fn error(&self, text: String);
}
