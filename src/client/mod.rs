//! API access for the commands and the dashboard, with the user's own credentials and RBAC permissions.
//!
//! Begin with [`Client`] in `requests.rs`, which sends the requests. [`CommandScope`] and [`Selection`] determine which
//! CronJobs a command reads, and each of those becomes a [`CronJobRecord`]. [`Leader`] is the state of the controller's
//! Lease. [`Marks`] holds the fields that adopt a CronJob, and [`FieldOwners`] interprets its `metadata.managedFields`.

mod calendar;
mod cronjobs;
mod invocation;
mod lease;
mod marks;
mod ownership;
mod progress;
mod record;
mod requests;
mod scope;
mod second_controller;

pub(crate) use calendar::{read_calendars, read_config_maps};
pub(crate) use cronjobs::Purpose;
pub(crate) use invocation::{Invocation, UNDER_GITOPS};
pub(crate) use lease::{
    DEFAULT_LEASE, FIELD_MANAGER, HAND_BACK_SUFFIX, Leader, LeaseState, OBSERVER_SUFFIX, find_leader, lease_path,
    list_leases, read_leader, read_lease,
};
pub(crate) use marks::Marks;
pub(crate) use ownership::{ConflictingOwner, FieldOwners, FieldPath, is_readopted};
pub(crate) use progress::{Progress, ProgressView, Step, StepCount};
pub(crate) use record::{CronJobRecord, RunBy};
pub(crate) use requests::{Client, DryRun, JSON_PATCH, MERGE_PATCH, RequestIdentity, collection};
pub(crate) use scope::{CommandScope, Selection};
pub(crate) use second_controller::{Suspect, is_created_by_built_in, is_created_by_other_controller};

/// Receives the messages of a command as they occur.
pub(crate) trait CommandReporter {
    fn info(&self, text: String);
    fn warning(&self, text: String);
    /// Reports an error that does not stop the command. The command fails when it has finished its other work.
    fn error(&self, text: String);
}
