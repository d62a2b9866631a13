//! The labels, annotations and finalizer that this controller adds to Jobs and CronJobs, and the types that carry them:
//! [`JobObject`] for an existing Job and [`NewJob`] for one to create. Also the values of a CronJob's metrics.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use super::{ClusterText, CronJob, Health, Job, ObjectKey, Reason, WallTime, job_name};
use crate::mask::Mask;

/// The annotation that holds the run history of a CronJob.
pub(crate) const HISTORY_ANNOTATION: &str = "cronjob-controller.dev/history";
/// The annotation in which the commands record which field managers owned a field before they changed it.
pub(crate) const PREVIOUS_MANAGERS_ANNOTATION: &str = "cronjob-controller.dev/previous-managers";
/// The label that includes a CronJob in the per-CronJob metrics, or excludes it.
pub(crate) const METRICS_LABEL: &str = "cronjob-controller.dev/metrics";
/// The label with the pool in which a Job holds a slot.
pub(crate) const POOL_LABEL: &str = "cronjob-controller.dev/pool";
/// The label that selects a CronJob of another controller for observation, or excludes it.
pub(crate) const OBSERVED_LABEL: &str = "cronjob-controller.dev/observed";
/// The finalizer that keeps a Job until its CronJob has recorded the run.
pub(crate) const RUN_FINALIZER: &str = "cronjob-controller.dev/record-run";

/// On the Job of a manual run or a backfill: the id of the request, and the scheduled time.
pub(crate) const REQUEST_ANNOTATIONS: [&str; 2] =
    ["cronjob-controller.dev/request", "cronjob-controller.dev/scheduled-time"];

/// A [`Job`] with this controller's own metadata and the state of its Pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobObject {
    pub(crate) job: Arc<Job>,
    /// The index of [`RUN_FINALIZER`] in `metadata.finalizers`.
    pub(crate) finalizer: Option<u32>,
    /// `None` unless it is being deleted.
    pub(crate) deletion: Option<Deletion>,
    /// The value of [`POOL_LABEL`].
    pub(crate) pool: Option<Arc<str>>,
    /// Whether it has [`CREATED_BY_ANNOTATION`](super::CREATED_BY_ANNOTATION).
    pub(crate) is_ours: bool,
    /// The request id and the scheduled time from [`REQUEST_ANNOTATIONS`].
    pub(crate) request: Option<Box<(Arc<str>, WallTime)>>,
    /// `None` if the Job has succeeded.
    pub(crate) progress: Option<Box<JobProgress>>,
    /// Set if the Job has succeeded without making up for all its failed Pods.
    pub(crate) shortfall: Option<Box<Shortfall>>,
    /// The Job in full. It is set only in the cache, if the Job controller or the TTL controller runs and can decode
    /// it.
    pub(crate) batch: Option<Arc<super::BatchJob>>,
}

/// The status of a Job that has succeeded with failed Pods, and with fewer succeeded ones than it has asked for. A work
/// queue, a `successPolicy` and Volcano's `minAvailable` allow that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shortfall {
    pub(crate) succeeded_pods: u32,
    /// `status.completedIndexes`, such as `1,3-5`.
    pub(crate) completed: Box<str>,
}

impl Shortfall {
    /// Returns a function that tests whether an index has succeeded.
    pub(crate) fn completed_indexes(&self) -> impl Fn(u32) -> bool + use<> {
        index_set(&self.completed)
    }
}

/// What the status of a Job shows about its Pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobProgress {
    pub(crate) state: JobState,
    pub(crate) failed_pods: u32,
    pub(crate) succeeded_pods: u32,
    /// Whether its failed Pods are replaced, and its containers restarted, up to a limit that fails the Job. A Volcano
    /// Job does neither without a policy, and its containers restart for ever.
    pub(crate) has_backoff_limit: bool,
    /// Whether a Volcano Job has been `Running`, or was restarted. A restart deletes its Pods and resets their counts.
    pub(crate) has_run: bool,
    /// The reason and the message of the condition behind `state`.
    pub(crate) condition: Option<(Box<str>, ClusterText)>,
    /// When that condition began.
    pub(crate) since: Option<WallTime>,
    /// `status.completedIndexes`, such as `1,3-5`. It is kept only once a Pod has failed.
    pub(crate) completed: Box<str>,
    /// `status.failedIndexes`, in the same form.
    pub(crate) failed_indexes: Box<str>,
    /// The container names in the Job's Pod templates, separated by spaces. They are kept only once it has Pods.
    pub(crate) containers: Box<str>,
    /// The rules of the Job's `podFailurePolicy`. They too are kept only once it has Pods.
    pub(crate) rules: Box<[super::PodFailureRule]>,
    /// `spec.managedBy`, while the Job is unfinished and not suspended, if that may name our Job controller.
    pub(crate) managed_by: Option<Cow<'static, str>>,
}

const BY_POLICY: &str = "PodFailurePolicy";

/// The `reason` of a Job's condition or event, without the name or index of a rule, as in `PodFailurePolicy_fatal`.
/// KEP-4443 proposes that form. Kubernetes 1.38 has the name only at the end of the message.
pub(crate) fn without_rule_name(reason: &str) -> &str {
    match reason.split_once('_') {
        Some((BY_POLICY, _rule)) => BY_POLICY,
        _ => reason,
    }
}

impl JobProgress {
    /// Whether the templates are known to have no container of this name, so that a webhook must have injected it.
    pub(crate) fn lacks_container(&self, name: &str) -> bool {
        !self.containers.is_empty() && self.containers.split(' ').all(|container| container != name)
    }

    /// Whether the Job's condition says that `pod` matched a rule of its `podFailurePolicy` and so failed it.
    pub(crate) fn blames(&self, pod: &ObjectKey) -> bool {
        let message = self.condition.as_ref().filter(|(reason, _)| without_rule_name(reason) == BY_POLICY);
        let is_pod = |word: &str| word.split_once('/') == Some((&pod.namespace, &pod.name));
        message.is_some_and(|(_, message)| message.unmasked().split(' ').any(is_pod))
    }

    /// Returns a function that tests whether an index has succeeded.
    pub(crate) fn completed_indexes(&self) -> impl Fn(u32) -> bool + use<> {
        index_set(&self.completed)
    }

    /// Whether a failed Pod with this completion `index` is replaced, unless the whole Job fails.
    pub(crate) fn replaces_failed_pod(&self, index: Option<u32>) -> bool {
        self.has_backoff_limit && !index.is_some_and(index_set(&self.failed_indexes))
    }
}

/// Returns a function that tests whether `indexes`, such as `1,3-5`, has an index.
fn index_set(indexes: &str) -> impl Fn(u32) -> bool + use<> {
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        first.parse::<u32>().ok().zip(last.parse::<u32>().ok())
    };
    let ranges = Vec::from_iter(indexes.split(',').filter_map(range));
    move |index| ranges.get(ranges.partition_point(|(_, last)| *last < index)).is_some_and(|(first, _)| *first <= index)
}

/// The state of a Job that has not succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobState {
    NoPod,
    /// It has Pods, and none is ready or has succeeded.
    NotReady,
    Running,
    /// Suspended, or waiting in a Volcano queue.
    Held,
    /// Volcano has stopped it until a user resumes it.
    Aborted,
    /// Failed, or about to be once its Pods have ended.
    Failed,
}

/// The state of the Pods of a Job that is being deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deletion {
    /// A background deletion: the Pods run until the last finalizer is removed.
    PodsRunning,
    /// The garbage collector is deleting or orphaning the Pods.
    Propagating,
    /// The Job has finished, or its status shows no active or terminating Pod.
    PodsEnded,
}

/// The Job controller that creates the Pods of a CronJob's runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobController {
    /// The one that `--job-managed-by` names.
    Configured,
    BuiltIn,
}

impl JobObject {
    /// Applies the patterns of `mask` to the message of its condition, besides the built-in rules.
    pub(crate) fn masked_by(mut self, mask: &Mask) -> Self {
        if let Some(progress) = &mut self.progress
            && let Some((_, message)) = &mut progress.condition
        {
            message.set_mask(mask);
        }
        self
    }

    /// If the Job has succeeded, the time that this counts for: its scheduled time, or else its creation time.
    pub(crate) fn succeeded_for(&self) -> Option<WallTime> {
        let requested = self.request.as_deref().map(|(_, at)| *at);
        self.scheduled_time.or(requested).or(self.creation_time).filter(|_| self.succeeded)
    }

    pub(crate) fn state(&self) -> Option<JobState> {
        self.progress.as_ref().map(|progress| progress.state)
    }

    /// See [`JobProgress::managed_by`].
    pub(crate) fn managed_by(&self) -> Option<&str> {
        self.progress.as_ref()?.managed_by.as_deref()
    }

    /// Whether it starts no further attempt, because it has failed, is aborted or is being deleted.
    pub(crate) fn has_given_up(&self) -> bool {
        self.deleting || matches!(self.state(), Some(JobState::Failed | JobState::Aborted))
    }

    /// Whether it is unfinished, and no number of container restarts would fail it.
    pub(crate) fn can_crash_for_ever(&self) -> bool {
        self.finish.is_none() && self.progress.as_ref().is_some_and(|progress| !progress.has_backoff_limit)
    }

    /// Whether it waits in a Volcano queue, or for Volcano to create its Pods.
    pub(crate) fn is_queued(&self) -> bool {
        self.progress.as_ref().is_some_and(|progress| progress.state == JobState::Held && progress.condition.is_none())
    }

    pub(crate) fn may_have_pods(&self) -> bool {
        self.finish.is_none() && self.deletion != Some(Deletion::PodsEnded)
    }
}

impl Deref for JobObject {
    type Target = Job;

    fn deref(&self) -> &Job {
        &self.job
    }
}

/// Environment variables by name.
pub(crate) type Environment = BTreeMap<String, String>;

/// The Job to create for a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NewJob {
    pub(crate) cronjob: Arc<CronJob>,
    pub(crate) name: Box<str>,
    /// The scheduled time.
    pub(crate) at: WallTime,
    /// The UTC offset of the CronJob's time zone at `at`.
    pub(crate) offset_s: i32,
    /// Whether it gets [`RUN_FINALIZER`].
    pub(crate) finalizer: bool,
    /// The Job controller that the CronJob asks for, if any.
    pub(crate) job_controller: Option<JobController>,
    /// Whether it gets [`CREATED_BY_ANNOTATION`](super::CREATED_BY_ANNOTATION).
    pub(crate) signed: bool,
    /// The id of the request, unless it is a scheduled run.
    pub(crate) request: Option<Arc<str>>,
    /// Whether its containers get the scheduled time and `env`.
    pub(crate) exposes_time: bool,
    pub(crate) env: Environment,
    /// Whether a container that fails leaves the end of its log in its Pod's status.
    pub(crate) keeps_output: bool,
    /// The value of its [`POOL_LABEL`].
    pub(crate) pool: Option<Arc<str>>,
}

impl NewJob {
    /// The Job as the upstream controller creates it.
    pub(crate) fn plain(cronjob: Arc<CronJob>, at: WallTime, offset_s: i32) -> Self {
        Self {
            name: job_name(&cronjob.key.name, at).into(),
            cronjob,
            at,
            offset_s,
            finalizer: false,
            job_controller: None,
            signed: false,
            request: None,
            exposes_time: false,
            env: Environment::new(),
            keeps_output: false,
            pool: None,
        }
    }
}

/// The values of the per-CronJob metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CronJobGauges {
    pub(crate) unhealthy: Option<Health>,
    pub(crate) next_run: Option<WallTime>,
    pub(crate) last_success: Option<WallTime>,
    /// The deadline of `succeed-within`, or else the latest time at which the schedule implies another success.
    pub(crate) success_expected: Option<WallTime>,
    pub(crate) has_policy: bool,
    pub(crate) invalid_annotations: bool,
    pub(crate) consecutive_failures: u32,
    pub(crate) outstanding_times: u32,
    pub(crate) blocked: Option<(WallTime, Reason)>,
    /// The pool or the upstream CronJob that it waits for.
    pub(crate) waits_for: Option<Arc<str>>,
}

impl CronJobGauges {
    /// How much the alerting rules that ship with the controller need these values.
    pub(crate) fn priority(&self, now: WallTime) -> GaugePriority {
        if self.unhealthy.is_some() || self.success_expected.is_some_and(|by| by < now) {
            GaugePriority::Alerting
        } else if self.has_policy {
            GaugePriority::HasPolicy
        } else {
            GaugePriority::Other
        }
    }
}

/// The order in which CronJobs get metrics of their own, if there are too many for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GaugePriority {
    /// An alert about the CronJob may be due.
    Alerting,
    /// A policy may delay its runs. Only its metrics keep `CronJobAdoptedNotRunning` from firing then.
    HasPolicy,
    Other,
}

impl GaugePriority {
    pub(crate) const IN_ORDER: [Self; 3] = [Self::Alerting, Self::HasPolicy, Self::Other];
}
