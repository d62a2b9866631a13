//! A model of the API server with one CronJob and its Jobs, for tests. It asserts that no Job is created twice or
//! beyond the concurrency limit, and that `lastScheduleTime` never moves back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::{failed, failure, patch};
use crate::api::{decode_cronjob_object, decode_job_object, new_job_body};
use crate::model::{Finish, Flavor, Job, JobObject, NewJob, ObjectKey, Policy, Uid, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::finalizer::can_release_run;
use crate::reconcile::{JobCache, ReconcileRequest, ReconcileResponse};

pub(super) struct Server {
    pub(super) flavor: Flavor,
    json: Value,
    pub(super) cronjob: Arc<CronJobObject>,
    jobs: BTreeMap<Arc<str>, JobObject>,
    /// The names of all Jobs that ever existed.
    pub(super) created: BTreeSet<Box<str>>,
    version: u64,
}

/// A snapshot of the server's objects, which stands in for the controller's caches.
pub(super) struct CacheSnapshot {
    pub(super) cronjob: Arc<CronJobObject>,
    pub(super) jobs: Vec<Arc<JobObject>>,
    version: u64,
}

impl Server {
    pub(super) fn new(flavor: Flavor, json: Value) -> Self {
        let cronjob = Arc::new(decode_cronjob_object(&json.to_string()).unwrap());
        Self { flavor, json, cronjob, jobs: BTreeMap::new(), created: BTreeSet::new(), version: 1 }
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &JobObject> {
        self.jobs.values().filter(|job| job.finish.is_none() && !job.deleting)
    }

    /// Completes the first running Job, if there is one.
    pub(super) fn finish_one(&mut self, now: WallTime) {
        let Some(name) = self.running().next().map(|job| job.key.name.clone()) else { return };
        let job = self.change(&name).unwrap();
        (job.finish, job.succeeded, job.completion_time) = (Some(Finish::Complete), true, Some(now));
    }

    /// Gives the Job a new `resourceVersion`, and returns it for modification.
    fn change(&mut self, name: &str) -> Option<&mut Job> {
        let job = Arc::make_mut(&mut self.jobs.get_mut(name)?.job);
        self.version += 1;
        job.resource_version = self.version.to_string().into();
        Some(job)
    }

    /// Serves one request. Deleted Jobs then disappear, unless the run finalizer still has to keep them.
    pub(super) fn apply(&mut self, request: &ReconcileRequest, now: WallTime) -> ReconcileResponse {
        let missing = || failure(404, "NotFound");
        let response = match request {
            ReconcileRequest::GetCronJob { .. } | ReconcileRequest::GetUpstream { .. } => {
                ReconcileResponse::CronJob(Ok(self.cronjob.clone()))
            }
            ReconcileRequest::GetJob { key } => {
                ReconcileResponse::Job(self.jobs.get(&key.name).map(|object| object.job.clone()).ok_or_else(missing))
            }
            ReconcileRequest::DeleteJob { key, .. } => {
                ReconcileResponse::Deleted(self.change(&key.name).map(|job| job.deleting = true).ok_or_else(missing))
            }
            ReconcileRequest::CreateJob(job) if self.jobs.contains_key(&*job.name) => {
                failed(request, failure(409, "AlreadyExists"))
            }
            ReconcileRequest::CreateJob(job) => ReconcileResponse::Job(Ok(self.create(job, now))),
            ReconcileRequest::PatchStatus { base, .. } | ReconcileRequest::PatchHistory { base, .. } => {
                if base.resource_version != self.cronjob.resource_version {
                    return failed(request, failure(409, "Conflict"));
                }
                ReconcileResponse::CronJob(Ok(self.patch(request)))
            }
        };
        self.jobs
            .retain(|_, job| !job.deleting || job.finalizer.is_some() && !can_release_run(job, Some(&self.cronjob)));
        response
    }

    fn create(&mut self, new: &NewJob, now: WallTime) -> Arc<Job> {
        assert!(self.created.insert(new.name.clone()), "{} was created twice", new.name);
        let limit = if self.cronjob.spec.policy == Policy::Forbid { Some(1) } else { self.cronjob.policy().max_active };
        assert!(limit.is_none_or(|limit| self.running().count() < limit as usize), "{} exceeds the limit", new.name);
        let body = String::from_utf8(new_job_body(self.flavor, new, None)).unwrap();
        self.jobs.insert((*new.name).into(), decode_job_object(self.flavor, &body).unwrap());
        let job = self.change(&new.name).unwrap();
        job.key.namespace = new.cronjob.key.namespace.clone();
        (job.uid, job.creation_time) =
            (format!("uid-of-{}", new.name).into(), WallTime::from_timestamp(now.timestamp(), 0));
        Arc::new(job.clone())
    }

    fn patch(&mut self, request: &ReconcileRequest) -> Arc<CronJobObject> {
        let (before, last) = (self.json.clone(), self.cronjob.status.last_schedule_time);
        patch(&mut self.json, request);
        if self.json != before {
            self.version += 1;
            self.json["metadata"]["resourceVersion"] = self.version.to_string().into();
            self.cronjob = Arc::new(decode_cronjob_object(&self.json.to_string()).unwrap());
        }
        assert!(self.cronjob.status.last_schedule_time >= last, "lastScheduleTime moved back");
        self.cronjob.clone()
    }

    pub(super) fn cache(&self) -> CacheSnapshot {
        let jobs = self.jobs.values().map(|job| Arc::new(job.clone())).collect();
        CacheSnapshot { cronjob: self.cronjob.clone(), jobs, version: self.version }
    }
}

impl JobCache for CacheSnapshot {
    fn children(&self, _: &Uid) -> Vec<Arc<Job>> {
        self.jobs.iter().map(|object| object.job.clone()).collect()
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.jobs.iter().find(|job| job.key == *key).map(|object| object.job.clone())
    }

    fn version(&self) -> Option<Box<str>> {
        Some(self.version.to_string().into())
    }
}
