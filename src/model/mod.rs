//! The plain values that every room speaks: a CronJob as it is decided on, a summary of each of its Jobs, a Job as it is decided
//! on with its Pods, references, events and answers of the API server. Nothing here does I/O, reads a clock or knows a wire format.
//!
//! Invariants
//! - Every time is an instant in UTC ([`WallTime`]); zones exist only inside `schedule/`.
//! - Uids and resource versions are opaque texts, except for [`compare_versions`], which orders two versions of one resource.
//! - A Job's name follows from its CronJob's name and its due instant alone ([`job_name`]); it is the last lock against a double start.

mod adoption;
mod batch_job;
mod cronjob;
mod days;
mod diagnosis;
mod event;
mod excerpt;
mod failure;
mod history;
mod incident;
mod invalid;
mod job;
mod job_policy;
mod key;
mod labels;
mod notification;
mod object;
mod output;
mod pod;
pub(crate) mod role;
mod rules;
mod run;
mod run_result;

pub(crate) use adoption::{Adoption, CREATED_BY_ANNOTATION, DEADLINE_ANNOTATION, MANAGED_LABEL};
pub use batch_job::{
    BatchJob, BatchJobSpec, BatchJobStatus, CompletionMode, JobCondition, PodReplacement, PodTemplate, UncountedPods,
};
pub use cronjob::{CronJob, CronJobSpec, CronJobStatus, JobTemplate, ObjectReference, Policy};
pub(crate) use days::{Counts, Day, Days};
pub(crate) use diagnosis::{Circumstance, Diagnosis, FailureKind, Member};
pub(crate) use event::Event;
pub use event::{EventContent, EventType, LONGEST_MESSAGE_BYTES, shortened};
pub(crate) use excerpt::excerpt;
pub use failure::ApiFailure;
pub(crate) use history::{Blocked, CreateError, Cutoff, History, Progress, StoredHistory, TrimmedEnds};
pub(crate) use incident::{Condition, Health, Incident, Stuck, SuccessClock, Suspension};
pub use invalid::InvalidReason;
pub use job::{Finish, Job, OwnerReference};
pub use job_policy::{ExitCodeOperator, ExitCodes, PodConditionPattern, PodFailureAction, PodFailureRule, SuccessRule};
pub use key::{Flavor, ObjectKey, Uid, compare_versions, is_newer_than_cached, job_name, unix_minutes};
pub use labels::{LabelOperator, LabelRequirement, LabelSelector, Labels};
pub(crate) use notification::{
    AlertLabels, Announcement, JobSpan, Kinds, Notification, NotificationKind, Recipient, Route, Subscription,
};
pub(crate) use object::{
    CronJobGauges, Deletion, Environment, HISTORY_ANNOTATION, JobController, JobObject, JobProgress, JobState,
    METRICS_LABEL, NewJob, OBSERVED_LABEL, POOL_LABEL, PREVIOUS_MANAGERS_ANNOTATION, REQUEST_ANNOTATIONS,
    RUN_FINALIZER,
};
pub(crate) use output::{KeepOutput, OutputLimits, UnreadLog};
pub use pod::{
    COMPLETION_INDEX, ConditionStatus, ContainerStatus, INDEX_FAILURE_COUNT, INDEX_IGNORED_FAILURE_COUNT, Pod,
    PodCondition, PodPhase, TRACKING_FINALIZER, Termination,
};
pub(crate) use role::{CronJobSelector, Role};
pub(crate) use rules::named_rules;
pub(crate) use run::{Cause, FinishedRun, JobResult, Reason, RunKey, RunRecord, SkippedRuns, seconds_between};
pub use run_result::RunResult;

/// An instant on the wall clock, in UTC.
pub type WallTime = chrono::DateTime<chrono::Utc>;
