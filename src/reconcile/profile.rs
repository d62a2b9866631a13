//! The differences between the upstream CronJob controllers of Kubernetes and Volcano, as one [`Profile`] for each. The
//! reconcile reads the profile and never branches on the API itself.

use crate::model::{EventType, Finish, Flavor, Job, ObjectReference, WallTime};
use crate::schedule::quote;

/// A part of the status upkeep that precedes the decision whether to start a run. The profile gives their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Check each Job that the CronJob controls (its "children"), for one or both of the following.
    Children {
        /// Remove finished Jobs from `status.active`, and update `lastSuccessfulTime`.
        finished: bool,
        /// Investigate unfinished Jobs that `status.active` does not list.
        unknown: bool,
    },
    /// Delete finished Jobs beyond the history limits.
    History,
    /// Check the entries of `status.active` that match none of the CronJob's cached Jobs.
    ActiveList,
}

/// How one upstream controller behaves, and how it words its events. Where it formats with Go's `%q`, the texts use
/// [`quote`].
pub(super) struct Profile {
    pub flavor: Flavor,
    /// `apiVersion` of CronJob and Job.
    pub api_version: &'static str,
    /// The upkeep stages, in the order in which they run.
    pub stages: &'static [Stage],
    /// Whether a CronJob that is being deleted still has its old Jobs deleted and its status updated. If not, its
    /// reconcile does nothing.
    pub upkeep_while_deleting: bool,
    /// Whether the time zone is checked before `spec.suspend`, so that a suspended CronJob also gets the Warning for an
    /// invalid one.
    pub zone_before_suspend: bool,
    /// Whether an invalid time zone or schedule fails the reconcile, in addition to the event.
    pub bad_input_is_error: bool,
    /// Whether an entry of `status.active` without a cached child is looked up on the API server. If not, it is looked
    /// up by name in the Job cache.
    pub gets_active_jobs_live: bool,
    /// Whether a created Job is deleted again if the response lacks the CronJob's owner reference.
    pub checks_returned_owner: bool,
    /// Whether a Job of this CronJob that is found after `AlreadyExists` is added to `status.active` even if it has
    /// finished.
    pub adopts_finished: bool,
    /// Whether a patch of the status subresource also stores annotations. Custom resources drop them.
    pub status_takes_annotations: bool,
    /// The time by which Jobs are sorted for the history limits. A Job without it counts as the newest.
    pub history_key: fn(&Job) -> Option<WallTime>,
    pub texts: EventTexts,
}

impl Profile {
    /// The entry of `status.active` for `job`.
    pub(super) fn reference_to(&self, job: &Job) -> ObjectReference {
        ObjectReference {
            kind: "Job".into(),
            api_version: self.api_version.into(),
            namespace: (&*job.key.namespace).into(),
            name: (&*job.key.name).into(),
            uid: job.uid.clone(),
            resource_version: job.resource_version.clone(),
            field_path: Box::default(),
        }
    }
}

/// The reason and the message of an event.
pub(super) type ReasonAndMessage = (&'static str, String);

/// The texts of the events that differ between the two controllers. Identical texts are written where they are emitted.
pub(super) struct EventTexts {
    pub saw_completed: fn(&Job, Finish) -> String,
    pub unknown_job: fn(&Job) -> ReasonAndMessage,
    /// The type and reason of the event for an entry that is dropped from `status.active`.
    pub stale_entry: (EventType, &'static str),
    pub gone_from_active: fn(&ObjectReference) -> String,
    pub deleted: fn(name: &str) -> String,
    pub failed_delete: fn(name: &str, error: &str) -> String,
    pub bad_zone: fn(zone: &str, error: &str) -> ReasonAndMessage,
    pub never_fires: fn(schedule: &str, error: &str) -> String,
    pub unsupported_schedule: fn(schedule: &str) -> String,
    /// The type, reason and message of the event for a run that Forbid blocks.
    pub forbidden: (EventType, &'static str, &'static str),
    /// The reason and message of the event that precedes the deletions for Replace, if the controller emits one.
    pub replacing: Option<(&'static str, &'static str)>,
    pub created: fn(namespace: &str, cronjob: &str, job: &str) -> String,
    pub failed_create: fn(error: &str) -> String,
    /// The event for a terminating namespace, if the controller emits one.
    pub namespace_terminating: Option<fn(namespace: &str) -> ReasonAndMessage>,
    /// The error message for a failed GET of the existing Job after `AlreadyExists`.
    pub existing_not_fetched: fn(not_found: bool, error: &str) -> String,
}

/// The profile of the upstream controller for `flavor`.
pub(super) fn profile(flavor: Flavor) -> &'static Profile {
    match flavor {
        Flavor::Kubernetes => &KUBERNETES,
        Flavor::Volcano => &VOLCANO,
    }
}

static KUBERNETES: Profile = Profile {
    flavor: Flavor::Kubernetes,
    api_version: "batch/v1",
    stages: &[Stage::History, Stage::Children { finished: true, unknown: true }, Stage::ActiveList],
    upkeep_while_deleting: true,
    zone_before_suspend: true,
    bad_input_is_error: false,
    gets_active_jobs_live: true,
    checks_returned_owner: false,
    adopts_finished: true,
    status_takes_annotations: true,
    history_key: |job| job.start_time,
    texts: EventTexts {
        saw_completed: |job, finish| {
            let condition = if finish == Finish::Complete { "Complete" } else { "Failed" };
            format!("Saw completed job: {}, condition: {condition}", job.key.name)
        },
        unknown_job: |job| {
            ("UnexpectedJob", format!("Saw a job that the controller did not create or forgot: {}", job.key.name))
        },
        stale_entry: (EventType::Normal, "MissingJob"),
        gone_from_active: |reference| format!("Active job went missing: {}", reference.name),
        deleted: |name| format!("Deleted job {name}"),
        failed_delete: |_, error| format!("Deleted job: {error}"),
        bad_zone: |zone, error| ("UnknownTimeZone", format!("invalid timeZone: {}: {error}", quote(zone))),
        never_fires: |schedule, error| format!("invalid schedule: {schedule} : {error}"),
        unsupported_schedule: |schedule| {
            format!(
                "CRON_TZ or TZ used in schedule {} is not officially supported, see \
                 https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details",
                quote(schedule)
            )
        },
        forbidden: (
            EventType::Normal,
            "JobAlreadyActive",
            "Not starting job because prior execution is running and concurrency policy is Forbid",
        ),
        replacing: None,
        created: |_, _, job| format!("Created job {job}"),
        failed_create: |error| format!("Error creating job: {error}"),
        namespace_terminating: None,
        existing_not_fetched: |_, error| error.to_owned(),
    },
};

static VOLCANO: Profile = Profile {
    flavor: Flavor::Volcano,
    api_version: "batch.volcano.sh/v1alpha1",
    stages: &[
        Stage::Children { finished: true, unknown: false },
        Stage::History,
        Stage::Children { finished: false, unknown: true },
        Stage::ActiveList,
    ],
    upkeep_while_deleting: false,
    zone_before_suspend: false,
    bad_input_is_error: true,
    gets_active_jobs_live: false,
    checks_returned_owner: true,
    adopts_finished: false,
    status_takes_annotations: false,
    history_key: |job| job.creation_time,
    texts: EventTexts {
        saw_completed: |job, _| format!("Saw completed job: {} in active, remove", job.key.name),
        unknown_job: |job| {
            let message = format!(
                "Detected orphaned job forgotten or not managed by controller: {} (UID: {})",
                job.key.name, job.uid
            );
            ("OrphanedJob", message)
        },
        stale_entry: (EventType::Warning, "StaleReference"),
        gone_from_active: |reference| {
            format!("Active job {} no longer exists (UID: {})", quote(&reference.name), reference.uid)
        },
        deleted: |name| format!("Deleted job {}", quote(name)),
        failed_delete: |name, error| format!("Error deleting job {}: {error}", quote(name)),
        bad_zone: |zone, error| ("InvalidTimeZone", format!("Invalid time zone {}: {error}", quote(zone))),
        never_fires: |_, error| format!("Error getting schedule time: {error}"),
        unsupported_schedule: |schedule| {
            format!(
                "CRON_TZ or TZ in the schedule {} is not officially supported. If set, the TimeZone field will be \
                 ignored during execution.",
                quote(schedule)
            )
        },
        forbidden: (
            EventType::Warning,
            "ForbidConcurrent",
            "Skipping job creation because another job is already running",
        ),
        replacing: Some(("ReplaceConcurrent", "Replacing active job for CronJob")),
        created: |namespace, cronjob, job| format!("Created job {job} for CronJob {namespace}/{cronjob}"),
        failed_create: |error| format!("Failed to create job: {error}"),
        namespace_terminating: Some(|namespace| {
            ("NamespaceTerminating", format!("Namespace {namespace} is terminating, skipping job creation"))
        }),
        existing_not_fetched: |not_found, error| {
            if not_found { error.to_owned() } else { format!("failed to fetch conflicting job: {error}") }
        },
    },
};
