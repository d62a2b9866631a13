//! Sends the requests of a reconcile and decodes the responses.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use tokio::time::timeout;

use super::ManagedBy;
use crate::api::{
    decode_cronjob_object, decode_job, decode_job_object, decode_job_page, decode_list_version, delete_body,
    finalizer_patch, history_patch, new_job_body, pool_jobs_query, status_and_history_patch, wire,
};
use crate::clock::Clock;
use crate::cluster::{ApiClient, ApiRequest, Lane, Urgency, WriteKind};
use crate::controllers::requests::{JSON, JSON_PATCH, MERGE_PATCH, answer_about, answer_of, deleted, request};
use crate::model::{ApiFailure, CronJob, Flavor, Job, JobObject, ObjectKey, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::{Priority, Request, Response};

/// The shortest wait in the client's queue, in real time. The sandbox's clock can run much faster.
const SHORTEST_WAIT: Duration = Duration::from_millis(100);

#[derive(Clone)]
pub(in crate::controllers) struct Calls {
    api: ApiClient,
    clock: Clock,
    flavor: Flavor,
    pub(super) managed_by: ManagedBy,
}

impl Calls {
    pub(in crate::controllers) fn new(api: ApiClient, clock: Clock, flavor: Flavor, managed_by: ManagedBy) -> Self {
        Self { api, clock, flavor, managed_by }
    }

    pub(in crate::controllers) async fn perform(
        &self,
        tenant: &Arc<str>,
        priority: Priority,
        request: &Request,
    ) -> Response {
        let (lane, kind) = self.classify(request);
        let is_write = lane != Lane::Read;
        let lane = if priority.run.is_some() { Lane::Create } else { lane };
        let urgency = Urgency { lane, due: priority.run, tenant: tenant.clone() };
        let turn = match priority.give_up_at.map(|at| self.clock.until(at).max(SHORTEST_WAIT)) {
            None => self.api.turn_for(&urgency, is_write, kind).await,
            Some(wait) => Box::pin(timeout(wait, self.api.turn_for(&urgency, is_write, kind)))
                .await
                .unwrap_or_else(|_| Err(ApiFailure::withheld())),
        };
        // The body is built only now: those of a burst would fill the memory while they wait.
        let sent = match turn.and_then(|turn| Ok(turn.send(self.encode(request)?))) {
            Ok(sending) => sending.await,
            Err(failure) => Err(failure),
        };
        self.decode(request, sent)
    }

    pub(super) async fn read_cronjob(&self, key: &ObjectKey) -> Result<Arc<CronJobObject>, ApiFailure> {
        let urgency = Urgency { lane: Lane::Read, due: None, tenant: key.namespace.clone() };
        self.cronjob(&self.api.send(urgency, self.encode(&Request::GetCronJob { key: key.clone() })?).await?, key)
    }

    pub(super) async fn read_job(&self, key: &ObjectKey) -> Result<JobObject, ApiFailure> {
        let urgency = Urgency { lane: Lane::Read, due: None, tenant: key.namespace.clone() };
        let body = self.api.send(urgency, self.encode(&Request::GetJob { key: key.clone() })?).await?;
        answer_about("Job", key, &body, |text| decode_job_object(self.flavor, text))
    }

    /// Makes the garbage collector delete the Pods of a Job that a finalizer keeps.
    pub(super) async fn delete_in_foreground(&self, job: &Job) -> Result<(), ApiFailure> {
        let request = Request::DeleteJob { key: job.key.clone(), uid: job.uid.clone(), foreground: true };
        let priority = Priority { run: job.scheduled_time, give_up_at: None };
        match self.perform(&job.key.namespace, priority, &request).await {
            Response::Deleted(Err(failure)) if !failure.is_not_found() && !failure.is_other_uid() => Err(failure),
            _ => Ok(()),
        }
    }

    pub(super) async fn remove_finalizer(&self, job: &JobObject) -> Result<(), ApiFailure> {
        // The Pods of a replaced Job keep running until the Job is gone.
        let lane = if job.finish.is_none() { Lane::Create } else { Lane::Delete };
        let urgency = Urgency { lane, due: job.scheduled_time, tenant: job.key.namespace.clone() };
        let turn = self.api.turn_for(&urgency, true, Some(WriteKind::PatchJob(self.flavor))).await?;
        let path = wire(self.flavor).job_path(&job.key.namespace, &job.key.name);
        let body = turn.send(request(Method::PATCH, path, JSON_PATCH, finalizer_patch(job))?).await?;
        self.job(&body, &job.key).map(drop)
    }

    /// One page of the Jobs of all pools, and the token of the next.
    pub(super) async fn list_pool_jobs(
        &self,
        namespace: Option<&str>,
        page: Option<&str>,
    ) -> Result<(Vec<JobObject>, Option<String>), ApiFailure> {
        let path = format!("{}?{}", wire(self.flavor).jobs_path(namespace), pool_jobs_query(page));
        let urgency = Urgency { lane: Lane::Create, due: Some(WallTime::UNIX_EPOCH), tenant: "".into() };
        let body = self.api.send(urgency, request(Method::GET, path, JSON, Vec::new())?).await?;
        answer_of("JobList", &body, |text| decode_job_page(self.flavor, text))
    }

    /// The version that the server's CronJobs have by now.
    pub(super) async fn version_of_cronjobs(&self, namespace: Option<&str>) -> Result<Box<str>, ApiFailure> {
        // One object says it as well as all of them.
        let path = wire(self.flavor).cronjobs_path(namespace) + "?limit=1";
        let urgency = Urgency { lane: Lane::Read, due: None, tenant: "".into() };
        let body = self.api.send(urgency, request(Method::GET, path, JSON, Vec::new())?).await?;
        answer_of("CronJobList", &body, decode_list_version)
    }

    /// The lane of a request that no creation waits for, and its kind if admission webhooks commonly see it.
    fn classify(&self, request: &Request) -> (Lane, Option<WriteKind>) {
        match request {
            Request::CreateJob(_) => (Lane::Create, Some(WriteKind::CreateJob(self.flavor))),
            Request::PatchStatus { .. } => (Lane::Status, None),
            Request::DeleteJob { .. } => (Lane::Delete, Some(WriteKind::DeleteJob(self.flavor))),
            Request::PatchHistory { .. } => (Lane::Delete, Some(WriteKind::PatchCronJob(self.flavor))),
            Request::GetCronJob { .. } | Request::GetJob { .. } => (Lane::Read, None),
        }
    }

    fn encode(&self, wanted: &Request) -> Result<ApiRequest, ApiFailure> {
        let wire = wire(self.flavor);
        let cronjob = |key: &ObjectKey| wire.cronjob_path(&key.namespace, &key.name);
        let status_of = |key: &ObjectKey| wire.cronjob_status_path(&key.namespace, &key.name);
        let job = |key: &ObjectKey| wire.job_path(&key.namespace, &key.name);
        match wanted {
            Request::GetCronJob { key } => request(Method::GET, cronjob(key), JSON, Vec::new()),
            Request::GetJob { key } => request(Method::GET, job(key), JSON, Vec::new()),
            Request::CreateJob(new) => {
                let path = wire.jobs_path(Some(&new.cronjob.key.namespace));
                request(Method::POST, path, JSON, new_job_body(self.flavor, new, self.managed_by.of(new)))
            }
            Request::DeleteJob { key, uid, foreground } => {
                let propagation = if *foreground { Some("Foreground") } else { wire.propagation };
                request(Method::DELETE, job(key), JSON, delete_body(uid.as_str(), propagation))
            }
            Request::PatchStatus { base, status, history } => {
                let patch = status_and_history_patch(base, status, history.as_deref());
                request(Method::PATCH, status_of(&base.key), MERGE_PATCH, patch)
            }
            Request::PatchHistory { base, history } => {
                let path = if self.flavor == Flavor::Kubernetes { status_of(&base.key) } else { cronjob(&base.key) };
                request(Method::PATCH, path, MERGE_PATCH, history_patch(base, history))
            }
        }
    }

    fn decode(&self, request: &Request, sent: Result<Bytes, ApiFailure>) -> Response {
        match request {
            Request::GetCronJob { key } => Response::CronJob(sent.and_then(|body| self.cronjob(&body, key))),
            Request::GetJob { key } => Response::Job(sent.and_then(|body| self.job(&body, key))),
            Request::CreateJob(new) if new.request.is_some() => {
                let job = sent.and_then(|body| answer_of("Job", &body, |text| decode_job(self.flavor, text)));
                Response::Job(job.map(Arc::new))
            }
            Request::CreateJob(new) => {
                Response::Job(sent.and_then(|body| self.new_job(&body, &new.cronjob, &new.name, new.at)))
            }
            Request::DeleteJob { .. } => Response::Deleted(sent.and_then(|body| deleted("Job", &body))),
            Request::PatchStatus { base, .. } | Request::PatchHistory { base, .. } => {
                Response::CronJob(sent.and_then(|body| self.cronjob(&body, &base.key)))
            }
        }
    }

    fn cronjob(&self, body: &Bytes, key: &ObjectKey) -> Result<Arc<CronJobObject>, ApiFailure> {
        answer_about("CronJob", key, body, decode_cronjob_object).map(Arc::new)
    }

    /// The Job that was made for the run of `at`. A webhook may have given it another name than `name`, which was asked for: then its
    /// controller and its instant say whose it is.
    fn new_job(&self, body: &Bytes, cronjob: &CronJob, name: &str, at: WallTime) -> Result<Arc<Job>, ApiFailure> {
        let asked = ObjectKey::new(cronjob.key.namespace.clone(), name);
        let is_of_run = |job: &Job| {
            let is_ours = job.controller.as_ref().is_some_and(|owner| owner.uid == cronjob.uid);
            is_ours && job.key.namespace == cronjob.key.namespace && job.scheduled_time == Some(at)
        };
        let renamed = || answer_of("Job", body, |text| decode_job(self.flavor, text)).ok().filter(is_of_run);
        self.job(body, &asked).or_else(|failure| renamed().map(Arc::new).ok_or(failure))
    }

    fn job(&self, body: &Bytes, key: &ObjectKey) -> Result<Arc<Job>, ApiFailure> {
        answer_about("Job", key, body, |text| decode_job(self.flavor, text)).map(Arc::new)
    }
}
