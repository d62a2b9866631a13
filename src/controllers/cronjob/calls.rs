//! Sends the API requests of a CronJob reconcile and decodes the responses.

use std::sync::Arc;
use std::time::Duration;

use super::ManagedBy;
use crate::api::{
    ResourceKind, decode_cronjob_object, decode_job, decode_job_object, delete_body, finalizer_patch, history_patch,
    new_job_body, status_and_history_patch, wire,
};
use crate::clock::Clock;
use crate::cluster::{ApiClient, Check, Lane, Objects, Patch, ReadLimit, Received, due};
use crate::model::{ApiFailure, Flavor, Job, JobObject, NewJob, ObjectKey, POOL_LABEL, StoredEvent, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::{Priority, Rank, ReconcileRequest, ReconcileResponse};

/// A request is never given up sooner than this. It is in real time, because the sandbox's clock can run much faster.
pub(super) const SHORTEST_WAIT: Duration = Duration::from_millis(100);

/// How a request of a reconcile waits in the client's queue.
#[derive(Default)]
pub(in crate::controllers) struct Terms<'a> {
    pub(super) priority: Priority,
    pub(super) check: Option<Check<'a>>,
    /// The request deletes a Job whose replacement must follow without another wait.
    pub(super) precedes_create: bool,
}

/// The API client of one CronJob controller.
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

    /// See [`ApiClient::unqueued`].
    pub(super) fn unqueued(&self) -> &kube::Client {
        self.api.unqueued()
    }

    pub(super) fn cronjobs(&self, lane: Lane) -> Objects<'_> {
        self.api.objects(ResourceKind::CronJobs(self.flavor), lane)
    }

    fn jobs(&self, lane: Lane) -> Objects<'_> {
        self.api.objects(ResourceKind::Jobs(self.flavor), lane)
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.api.is_stopping()
    }

    /// A client that queues its request on these `terms`. It waits in `lane` until it is needed.
    fn queued<'a>(&'a self, resource: fn(Flavor) -> ResourceKind, lane: Lane, terms: &Terms<'a>) -> Objects<'a> {
        let Priority { needed_at, rank, send_by, .. } = terms.priority;
        let due = match rank {
            Rank::First => due::FIRST,
            Rank::Run(time) => time,
            Rank::Upkeep if matches!(resource(self.flavor), ResourceKind::Jobs(_)) => due::CLEANUP,
            Rank::Upkeep => due::CRONJOB_STATUS,
        };
        let max_wait = send_by.map(|at| self.clock.until(at).max(SHORTEST_WAIT));
        let objects = self.api.objects(resource(self.flavor), lane).due(Some(due)).needed_at(needed_at);
        let objects = objects.giving_up_after(max_wait).checked_by(terms.check);
        if terms.precedes_create { objects.in_place_of_create(self.flavor) } else { objects }
    }

    pub(in crate::controllers) async fn perform(
        &self,
        terms: &Terms<'_>,
        request: &ReconcileRequest,
    ) -> ReconcileResponse {
        use ResourceKind::{CronJobs, Jobs};
        match request {
            ReconcileRequest::GetCronJob { key } => {
                ReconcileResponse::CronJob(cronjob(self.queued(CronJobs, Lane::Read, terms).get(key).await))
            }
            ReconcileRequest::GetJob { key } => {
                ReconcileResponse::Job(self.job(self.queued(Jobs, Lane::Read, terms).get(key).await))
            }
            ReconcileRequest::CreateJob(new) => {
                let body = move || Ok(new_job_body(self.flavor, new, self.managed_by.of(new)));
                let created = self.queued(Jobs, Lane::Create, terms).create(&new.cronjob.key.namespace, body).await;
                ReconcileResponse::Job(self.job(created).and_then(|job| created_for(new, job)))
            }
            ReconcileRequest::DeleteJob { key, uid, foreground } => {
                let propagation = move || if *foreground { Some("Foreground") } else { wire(self.flavor).propagation };
                let body = move || delete_body(uid.as_str(), propagation());
                ReconcileResponse::Deleted(self.queued(Jobs, Lane::Delete, terms).delete(key, body).await)
            }
            ReconcileRequest::PatchStatus { base, status, history } => {
                let body = move || status_and_history_patch(base, status, history.as_deref());
                let patched = self.queued(CronJobs, Lane::Status, terms).patch(&base.key, Patch::Status, body).await;
                ReconcileResponse::CronJob(cronjob(patched))
            }
            ReconcileRequest::PatchHistory { base, history } => {
                // The status subresource of a built-in kind accepts changes to annotations. That of a CRD does not.
                let patch = if self.flavor == Flavor::Kubernetes { Patch::Status } else { Patch::Merge };
                let body = move || history_patch(base, history);
                ReconcileResponse::CronJob(cronjob(
                    self.queued(CronJobs, Lane::Delete, terms).patch(&base.key, patch, body).await,
                ))
            }
        }
    }

    pub(super) async fn read_cronjob(&self, key: &ObjectKey) -> Result<Arc<CronJobObject>, ApiFailure> {
        cronjob(self.cronjobs(Lane::Read).get(key).await)
    }

    pub(super) async fn read_job(&self, key: &ObjectKey) -> Result<JobObject, ApiFailure> {
        self.jobs(Lane::Read).get(key).await?.decode(|text| decode_job_object(self.flavor, text))
    }

    /// Reads a CronJob for a report, within `limit`.
    pub(super) async fn confirm_cronjob(
        &self,
        key: &ObjectKey,
        limit: &ReadLimit,
        needed_at: WallTime,
    ) -> Result<Arc<CronJobObject>, ApiFailure> {
        cronjob(for_report(self.cronjobs(Lane::Read), limit, needed_at).get(key).await)
    }

    /// Reads a Job for a report, within `limit`.
    pub(super) async fn confirm_job(
        &self,
        key: &ObjectKey,
        limit: &ReadLimit,
        needed_at: WallTime,
    ) -> Result<Arc<Job>, ApiFailure> {
        self.job(for_report(self.jobs(Lane::Read), limit, needed_at).get(key).await)
    }

    /// Deletes the Job with foreground propagation, so that the garbage collector deletes its Pods although a finalizer
    /// keeps the Job itself.
    pub(super) async fn delete_in_foreground(&self, job: &Job) -> Result<(), ApiFailure> {
        let lane = if job.scheduled_time.is_some() { Lane::Create } else { Lane::Delete };
        let jobs = self.jobs(lane).due(job.scheduled_time);
        match jobs.delete(&job.key, || delete_body(job.uid.as_str(), Some("Foreground"))).await {
            Err(failure) if !failure.is_not_found() && !failure.is_other_uid() => Err(failure),
            _ => Ok(()),
        }
    }

    pub(super) async fn remove_finalizer(&self, job: &JobObject) -> Result<(), ApiFailure> {
        // The Pods of a replaced Job keep running until the Job is gone, so that patch is as urgent as a creation.
        let lane = if job.finish.is_none() { Lane::Create } else { Lane::Delete };
        self.jobs(lane).due(job.scheduled_time).patch(&job.key, Patch::Json, || finalizer_patch(job)).await.map(drop)
    }

    /// Lists the Jobs that have the pool label, skipping those that cannot be decoded.
    pub(super) async fn list_pool_jobs(&self, namespace: Option<&str>) -> Result<Vec<JobObject>, ApiFailure> {
        let mut jobs = Vec::new();
        let visit = |text: &str| {
            jobs.extend(decode_job_object(self.flavor, text));
            Ok(())
        };
        self.jobs(Lane::Create).due(Some(due::FIRST)).list(namespace, POOL_LABEL, visit).await?;
        Ok(jobs)
    }

    pub(super) async fn list_pod_group_events(
        &self,
        job: &Job,
        limit: &ReadLimit,
    ) -> Result<Vec<StoredEvent>, ApiFailure> {
        let mut events = Vec::new();
        let visit = |text: &str| {
            events.extend(StoredEvent::decode(text));
            Ok(())
        };
        let objects = self.api.objects(ResourceKind::Events, Lane::Read).limited_by(limit);
        objects.list(Some(&job.key.namespace), &StoredEvent::about_pod_group_of(job), visit).await?;
        Ok(events)
    }

    fn job(&self, received: Result<Received, ApiFailure>) -> Result<Arc<Job>, ApiFailure> {
        received?.decode(|text| decode_job(self.flavor, text)).map(Arc::new)
    }
}

/// A read that is needed goes after the creates of its namespace, but ahead of the status writes that pile up under
/// overload.
fn for_report<'a>(objects: Objects<'a>, limit: &'a ReadLimit, needed_at: WallTime) -> Objects<'a> {
    objects.limited_by(limit).due(Some(due::CLEANUP)).needed_at(Some(needed_at))
}

fn cronjob(received: Result<Received, ApiFailure>) -> Result<Arc<CronJobObject>, ApiFailure> {
    received?.decode(decode_cronjob_object).map(Arc::new)
}

/// Checks that the response to a create request is the Job that was requested. If a webhook has renamed the Job of a
/// scheduled run, its owner and its scheduled time identify it.
fn created_for(new: &NewJob, job: Arc<Job>) -> Result<Arc<Job>, ApiFailure> {
    let is_owned = job.controller.as_ref().is_some_and(|owner| owner.uid == new.cronjob.uid);
    let is_run = *job.key.name == *new.name || is_owned && job.scheduled_time == Some(new.at);
    if new.request.is_none() && !(is_run && job.key.namespace == new.cronjob.key.namespace) {
        return Err(ApiFailure::unusable(format!("requested Job {}, got {}", new.name, job.key)));
    }
    Ok(job)
}
