//! The string constants of the Job API: annotation keys, `managedBy` values, condition types and reasons.

pub(crate) use crate::model::{COMPLETION_INDEX, INDEX_FAILURE_COUNT, INDEX_IGNORED_FAILURE_COUNT};

/// The environment variable that holds a container's completion index.
pub const COMPLETION_INDEX_VARIABLE: &str = "JOB_COMPLETION_INDEX";
/// `spec.managedBy` of the built-in controller. An unset field means the same.
pub const MANAGED_BY_BUILT_IN: &str = "kubernetes.io/job-controller";
/// `spec.managedBy` of this controller, unless it is given another name.
pub const MANAGED_BY_US: &str = crate::model::JOB_CONTROLLER_NAME;
/// `apiVersion` of a Job.
pub const API_VERSION: &str = "batch/v1";
/// `kind` of a Job.
pub const KIND: &str = "Job";

/// The condition types of a Job.
pub mod condition {
    /// The Job is suspended.
    pub const SUSPENDED: &str = "Suspended";
    /// The Job will get the condition Failed once its Pods have terminated.
    pub const FAILURE_TARGET: &str = "FailureTarget";
    /// The Job will get the condition Complete once its Pods have terminated.
    pub const SUCCESS_CRITERIA_MET: &str = "SuccessCriteriaMet";
    /// The Job has failed.
    pub const FAILED: &str = "Failed";
    /// The Job has succeeded.
    pub const COMPLETE: &str = "Complete";
}

/// The reasons of a Job's conditions. The event for a failed Job has the same reason as its condition.
pub mod reason {
    /// A `podFailurePolicy` rule with the action FailJob matched.
    pub const POD_FAILURE_POLICY: &str = "PodFailurePolicy";
    /// The failures exceeded `backoffLimit`.
    pub const BACKOFF_LIMIT_EXCEEDED: &str = "BackoffLimitExceeded";
    /// The Job was active for longer than `activeDeadlineSeconds`.
    pub const DEADLINE_EXCEEDED: &str = "DeadlineExceeded";
    /// More indexes failed than `maxFailedIndexes` allows.
    pub const MAX_FAILED_INDEXES_EXCEEDED: &str = "MaxFailedIndexesExceeded";
    /// All indexes have finished, and some have failed.
    pub const FAILED_INDEXES: &str = "FailedIndexes";
    /// A `successPolicy` rule matched.
    pub const SUCCESS_POLICY: &str = "SuccessPolicy";
    /// As many Pods succeeded as `completions` requires.
    pub const COMPLETIONS_REACHED: &str = "CompletionsReached";
    /// `spec.suspend` was set to true.
    pub const JOB_SUSPENDED: &str = "JobSuspended";
    /// `spec.suspend` was set back to false.
    pub const JOB_RESUMED: &str = "JobResumed";
}
