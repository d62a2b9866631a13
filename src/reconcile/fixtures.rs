//! Test objects for the CronJob reconcile, and [`Scenario`], which runs a reconcile against a fake API server.

use std::cmp::Ordering;
use std::sync::Arc;

use chrono::TimeDelta;

use super::call::{Answer, Call, Next, Outcome};
use super::{JobCache, Memory, Settings, Step};
use crate::model::{
    ApiFailure, ClusterText, CronJob, CronJobSpec, CronJobStatus, Finish, Flavor, Job, JobTemplate, ObjectKey,
    ObjectReference, OwnerReference, Policy, Uid, WallTime, compare_versions, job_name,
};
use crate::schedule::Zone;

/// `minutes` after 2024-03-01 10:00 UTC.
pub(super) fn at(minutes: i64) -> WallTime {
    WallTime::from_timestamp(1_709_287_200, 0).unwrap() + TimeDelta::minutes(minutes)
}

/// The CronJob `ns/cj`, created at 09:30, which runs at every full hour with `concurrencyPolicy: Allow`.
pub(super) fn cronjob() -> CronJob {
    CronJob {
        key: ObjectKey::new("ns", "cj"),
        uid: "cj-uid".into(),
        resource_version: "9".into(),
        creation_time: Some(at(-30)),
        deleting: false,
        spec: CronJobSpec {
            schedule: "0 * * * *".into(),
            time_zone: None,
            starting_deadline_s: None,
            policy: Policy::Allow,
            suspend: false,
            successful_limit: None,
            failed_limit: None,
            template: Arc::new(JobTemplate::default()),
        },
        status: CronJobStatus::default(),
    }
}

pub(super) fn api_version(flavor: Flavor) -> &'static str {
    match flavor {
        Flavor::Kubernetes => "batch/v1",
        Flavor::Volcano => "batch.volcano.sh/v1alpha1",
    }
}

/// An unfinished `batch/v1` Job that [`cronjob`] controls, created and started at `minute`. Its uid is its name.
pub(super) fn child(name: &str, minute: i64) -> Job {
    child_of(Flavor::Kubernetes, name, minute)
}

pub(super) fn child_of(flavor: Flavor, name: &str, minute: i64) -> Job {
    Job {
        key: ObjectKey::new("ns", name),
        uid: name.into(),
        resource_version: "5".into(),
        creation_time: Some(at(minute)),
        start_time: Some(at(minute)),
        deleting: false,
        controller: Some(OwnerReference {
            api_version: api_version(flavor).into(),
            kind: "CronJob".into(),
            name: "cj".into(),
            uid: "cj-uid".into(),
        }),
        scheduled_time: None,
        finish: None,
        succeeded: false,
        completion_time: None,
    }
}

/// The same Job, finished.
pub(super) fn finished(finish: Finish, job: Job) -> Job {
    Job { finish: Some(finish), succeeded: finish == Finish::Complete, completion_time: job.start_time, ..job }
}

/// The Job that the controller would create for the run scheduled at `minute`.
pub(super) fn run(flavor: Flavor, minute: i64) -> Job {
    let name = job_name("cj", at(minute));
    Job { scheduled_time: Some(at(minute)), ..child_of(flavor, &name, minute) }
}

pub(super) fn reference(job: &Job) -> ObjectReference {
    ObjectReference {
        namespace: (&*job.key.namespace).into(),
        name: (&*job.key.name).into(),
        uid: job.uid.clone(),
        ..ObjectReference::default()
    }
}

pub(super) fn failure(reason: &str) -> ApiFailure {
    ApiFailure {
        code: 500,
        reason: reason.into(),
        message: ClusterText::own_words(format!("it is {reason}")),
        ..ApiFailure::default()
    }
}

/// The inputs of a reconcile, and the state of the fake API server that responds to its requests.
pub(super) struct Scenario {
    pub flavor: Flavor,
    pub cronjob: CronJob,
    /// What a GET of the CronJob returns. Defaults to `cronjob`, the cached copy.
    pub live: Option<CronJob>,
    /// The cached Jobs. The API server has the same ones, unless `server` is set.
    pub jobs: Vec<Job>,
    /// What [`JobCache::vanished`] returns: the newest run whose Job was deleted before the status recorded it.
    pub vanished: Option<WallTime>,
    /// The resource version up to which the Job cache is complete, or `None` if that is unknown.
    pub cache_version: Option<&'static str>,
    /// The Jobs on the API server, if they differ from the cached ones.
    pub server: Option<Vec<Job>>,
    pub memory: Memory,
    pub now: WallTime,
    /// The requests that fail, in the format of [`text`], each with its error.
    pub failing: Vec<(&'static str, ApiFailure)>,
}

/// What one reconcile did.
pub(super) struct ReconcileResult {
    /// The requests, in the format of [`text`].
    pub calls: Vec<String>,
    pub outcome: Outcome,
    /// The status in the last write.
    pub written: Option<CronJobStatus>,
    /// The `resourceVersion` on which the last write was conditional.
    pub version: Option<Box<str>>,
}

impl ReconcileResult {
    pub(super) fn reasons(&self) -> Vec<&'static str> {
        self.outcome.events.iter().map(|event| event.reason).collect()
    }
}

impl JobCache for Scenario {
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>> {
        let owned = |job: &&Job| job.controller.as_ref().is_some_and(|controller| controller.uid == *owner);
        self.jobs.iter().filter(owned).cloned().map(Arc::new).collect()
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.jobs.iter().find(|job| job.key == *key).cloned().map(Arc::new)
    }

    fn version(&self) -> Option<Box<str>> {
        self.cache_version.map(Into::into)
    }

    fn knows_gone(&self, key: &ObjectKey, uid: &Uid, version: &str) -> bool {
        let is_shown = self
            .cache_version
            .and_then(|cache_version| compare_versions(cache_version, version))
            .is_some_and(Ordering::is_ge);
        is_shown && self.get(key).is_none_or(|job| job.uid != *uid)
    }

    fn vanished(&self, _: &Uid) -> Option<WallTime> {
        self.vanished
    }
}

impl Scenario {
    /// A scenario at 100 ms past `minute`, with the CronJob of [`cronjob`] and no Jobs.
    pub(super) fn new(flavor: Flavor, minute: i64) -> Self {
        Self {
            flavor,
            cronjob: cronjob(),
            live: None,
            jobs: Vec::new(),
            vanished: None,
            cache_version: None,
            server: None,
            memory: Memory::default(),
            now: at(minute) + TimeDelta::milliseconds(100),
            failing: Vec::new(),
        }
    }

    /// Runs one reconcile to its end. It updates `memory`, but neither the cache nor the API server.
    pub(super) fn reconcile(&mut self) -> ReconcileResult {
        let settings = Settings { flavor: self.flavor, local_zone: Zone::UTC };
        let mut memory = std::mem::take(&mut self.memory);
        let mut step = Step::begin(settings, Arc::new(self.cronjob.clone()), &*self, &mut memory, self.now);
        let (mut calls, mut written, mut version) = (Vec::new(), None, None);
        let mut answer = None;
        let outcome = loop {
            match step.advance(answer.take()) {
                Next::Done(outcome) => break *outcome,
                Next::Call(call) => {
                    calls.push(text(&call));
                    if let Call::PatchStatus { base, status } = &call {
                        written = Some(status.clone());
                        version = Some(base.resource_version.clone());
                    }
                    answer = Some(self.respond(&call));
                }
            }
        };
        self.memory = memory;
        ReconcileResult { calls, outcome, written, version }
    }

    fn respond(&self, call: &Call) -> Answer {
        let called = text(call);
        let fault = self.failing.iter().find(|(what, _)| *what == called).map(|(_, failure)| failure.clone());
        let server = self.server.as_ref().unwrap_or(&self.jobs);
        let stored = |key: &ObjectKey| server.iter().find(|job| job.key == *key).cloned().map(Arc::new);
        match call {
            Call::GetCronJob { .. } => {
                let live = self.live.as_ref().unwrap_or(&self.cronjob);
                Answer::CronJob(fault.map_or(Ok(Arc::new(live.clone())), Err))
            }
            Call::GetJob { key } => {
                Answer::Job(fault.map_or_else(|| stored(key).ok_or_else(|| failure("NotFound")), Err))
            }
            Call::CreateJob { at, name, .. } => {
                let key = ObjectKey::new("ns", &**name);
                let taken = stored(&key).map(|_| failure("AlreadyExists"));
                let created = Job {
                    key,
                    scheduled_time: Some(*at),
                    creation_time: Some(self.now),
                    uid: format!("created-{name}").into(),
                    resource_version: "100".into(),
                    ..child_of(self.flavor, "", 0)
                };
                Answer::Job(fault.or(taken).map_or(Ok(Arc::new(created)), Err))
            }
            Call::DeleteJob { key, .. } => {
                let missing = stored(key).is_none().then(|| failure("NotFound"));
                Answer::Deleted(fault.or(missing).map_or(Ok(()), Err))
            }
            Call::PatchStatus { base, status } => {
                let after = CronJob { status: status.clone(), resource_version: "101".into(), ..(**base).clone() };
                Answer::CronJob(fault.map_or(Ok(Arc::new(after)), Err))
            }
        }
    }
}

/// Formats a request as the recorded upstream test vectors do, for example `getJob ns/name`.
pub(super) fn text(call: &Call) -> String {
    match call {
        Call::GetCronJob { key } => format!("getCronJob {key}"),
        Call::GetJob { key } => format!("getJob {key}"),
        Call::CreateJob { cronjob, name, .. } => format!("createJob {}/{name}", cronjob.key.namespace),
        Call::DeleteJob { key, .. } => format!("deleteJob {key}"),
        Call::PatchStatus { base, .. } => format!("updateStatus {}", base.key),
    }
}
