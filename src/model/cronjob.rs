//! A `batch/v1` or Volcano CronJob, reduced to the fields that the CronJob controller reads.

use std::fmt;
use std::sync::Arc;

use super::{ObjectKey, Uid, WallTime};

/// A CronJob of either API. Fields that the controller does not read are not kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CronJob {
    /// Namespace and name.
    pub key: ObjectKey,
    /// `metadata.uid`.
    pub uid: Uid,
    /// `metadata.resourceVersion`. Status updates send it, so that a stale update fails with 409 Conflict.
    pub resource_version: Box<str>,
    /// `metadata.creationTimestamp`. Only an object that does not come from an API server lacks it.
    pub creation_time: Option<WallTime>,
    /// Whether `metadata.deletionTimestamp` is set.
    pub deleting: bool,
    /// `spec`.
    pub spec: CronJobSpec,
    /// `status`.
    pub status: CronJobStatus,
}

/// `spec` of a CronJob.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CronJobSpec {
    /// `spec.schedule`, exactly as written; empty when missing.
    pub schedule: Box<str>,
    /// `spec.timeZone`; `Some("")` and `None` differ.
    pub time_zone: Option<Box<str>>,
    /// `spec.startingDeadlineSeconds`.
    pub starting_deadline_s: Option<i64>,
    /// `spec.concurrencyPolicy`.
    pub policy: Policy,
    /// `spec.suspend`; absent means false.
    pub suspend: bool,
    /// `spec.successfulJobsHistoryLimit`. Without it, all successful Jobs are kept.
    pub successful_limit: Option<i32>,
    /// `spec.failedJobsHistoryLimit`. Without it, all failed Jobs are kept.
    pub failed_limit: Option<i32>,
    /// `spec.jobTemplate`, shared with the code that builds the requests to create Jobs.
    pub template: Arc<JobTemplate>,
}

/// `spec.concurrencyPolicy`. Any value other than `Forbid` and `Replace` acts as `Allow`, as in the upstream
/// controllers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Policy {
    /// Runs may overlap.
    #[default]
    Allow,
    /// A due run is skipped while an earlier one is active.
    Forbid,
    /// Active runs are deleted before the due one starts.
    Replace,
}

/// `spec.jobTemplate` as JSON text, so that fields unknown to this controller reach the Jobs unchanged.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct JobTemplate {
    /// `metadata.labels`, a JSON object.
    pub labels_json: Option<Box<str>>,
    /// `metadata.annotations`, a JSON object.
    pub annotations_json: Option<Box<str>>,
    /// `spec`, a JSON object.
    pub spec_json: Option<Box<str>>,
}

impl fmt::Debug for JobTemplate {
    /// Prints only the length, because environment variables can hold passwords and this output is logged.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [&self.labels_json, &self.annotations_json, &self.spec_json];
        let length: usize = parts.into_iter().flatten().map(|json| json.len()).sum();
        write!(f, "JobTemplate({length} bytes)")
    }
}

/// `status` of a CronJob.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CronJobStatus {
    /// `status.active`, in order.
    pub active: Vec<ObjectReference>,
    /// `status.lastScheduleTime`: the scheduled time of the newest Job, not the time when that Job was created.
    pub last_schedule_time: Option<WallTime>,
    /// `status.lastSuccessfulTime`.
    pub last_successful_time: Option<WallTime>,
}

/// An entry of `status.active` (a `core/v1` ObjectReference). Absent fields are empty strings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectReference {
    /// `kind`.
    pub kind: Box<str>,
    /// `apiVersion`.
    pub api_version: Box<str>,
    /// `namespace`.
    pub namespace: Box<str>,
    /// `name`.
    pub name: Box<str>,
    /// `uid`.
    pub uid: Uid,
    /// `resourceVersion`.
    pub resource_version: Box<str>,
    /// `fieldPath`. This controller never sets it, but preserves a value that another client has written.
    pub field_path: Box<str>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_has_only_the_length_of_the_template() {
        let spec = r#"{"env":[{"name":"PASSWORD","value":"secret"}]}"#;
        let template = JobTemplate { spec_json: Some(spec.into()), ..JobTemplate::default() };
        assert_eq!(format!("{template:?}"), format!("JobTemplate({} bytes)", spec.len()));
    }
}
