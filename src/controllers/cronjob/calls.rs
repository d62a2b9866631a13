//! Sends the API requests of a CronJob reconcile and decodes the responses.

use std::sync::Arc;

use super::ManagedBy;
use crate::api::{
    ResourceKind, decode_cronjob_object, decode_job, decode_job_object, delete_body, finalizer_patch, history_patch,
    new_job_body, plain_variables, status_and_history_patch, wire,
};
use crate::cluster::{ApiClient, Check, Handover, Lane, Objects, Patch, Received, RequestKind, Ticket};
use crate::model::{
    ApiFailure, Class, Flavor, Job, JobObject, NewJob, ObjectKey, POOL_LABEL, RequestGroup, StoredEvent,
};
use crate::plan::CronJobObject;
use crate::reconcile::{Priority, ReconcileRequest, ReconcileResponse};

/// The API client of one CronJob controller.
#[derive(Clone)]
pub(in crate::controllers) struct Calls {
    api: ApiClient,
    flavor: Flavor,
    pub(super) managed_by: ManagedBy,
}

impl Calls {
    pub(in crate::controllers) fn new(api: ApiClient, flavor: Flavor, managed_by: ManagedBy) -> Self {
        Self { api, flavor, managed_by }
    }

    /// See [`ApiClient::unqueued`].
    pub(super) fn unqueued(&self) -> &kube::Client {
        self.api.unqueued()
    }

    fn cronjobs<'a>(&'a self, ticket: Ticket<'a>) -> Objects<'a> {
        self.api.objects(ResourceKind::CronJobs(self.flavor), ticket)
    }

    fn jobs<'a>(&'a self, ticket: Ticket<'a>) -> Objects<'a> {
        self.api.objects(ResourceKind::Jobs(self.flavor), ticket)
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.api.is_stopping()
    }

    /// Describes how a request of a reconcile waits in the client.
    fn ticket<'a>(&self, request: &ReconcileRequest, priority: &Priority, check: Option<Check<'a>>) -> Ticket<'a> {
        let (purpose, key, lane) = match request {
            ReconcileRequest::GetCronJob { key } => ("read CronJob", key, Lane::Read),
            ReconcileRequest::GetUpstream { key, .. } => ("read upstream CronJob", key, Lane::Read),
            ReconcileRequest::GetJob { key } => ("read Job", key, Lane::Read),
            ReconcileRequest::CreateJob(new) => ("create Job", &new.cronjob.key, Lane::Create),
            ReconcileRequest::DeleteJob { key, .. } if priority.precedes_create => {
                ("delete replaced Job", key, Lane::Delete)
            }
            ReconcileRequest::DeleteJob { key, .. } => ("delete Job", key, Lane::Delete),
            ReconcileRequest::PatchStatus { base, .. } => ("write CronJob status", &base.key, Lane::Status),
            ReconcileRequest::PatchHistory { base, .. } => ("write history", &base.key, Lane::Delete),
        };
        Ticket {
            purpose,
            namespace: key.namespace.clone(),
            lane: if priority.is_urgent { Lane::Create } else { lane },
            group: priority.group,
            class: priority.class.unwrap_or(Class::Other),
            kind: priority.precedes_create.then_some(RequestKind::CreateJob(self.flavor)),
            precedes_create: priority.precedes_create,
            send_by: priority.send_by,
            check,
        }
    }

    pub(in crate::controllers) async fn perform(
        &self,
        request: &ReconcileRequest,
        priority: &Priority,
        check: Option<Check<'_>>,
        handover: &Handover,
    ) -> ReconcileResponse {
        use ResourceKind::{CronJobs, Jobs};
        let flavor = if let ReconcileRequest::GetUpstream { flavor, .. } = request { *flavor } else { self.flavor };
        let objects = move |resource: fn(Flavor) -> ResourceKind| {
            self.api.objects(resource(flavor), self.ticket(request, priority, check)).with_handover(handover)
        };
        match request {
            ReconcileRequest::GetCronJob { key } | ReconcileRequest::GetUpstream { key, .. } => {
                ReconcileResponse::CronJob(cronjob(objects(CronJobs).get(key).await))
            }
            ReconcileRequest::GetJob { key } => ReconcileResponse::Job(self.job(objects(Jobs).get(key).await)),
            ReconcileRequest::CreateJob(new) => {
                let body = move || Ok(new_job_body(self.flavor, new, self.managed_by.of(new)));
                let created = objects(Jobs).create(&new.cronjob.key.namespace, body).await;
                let created = created.map_err(|failure| without_secrets_of(new, failure));
                ReconcileResponse::Job(self.job(created).and_then(|job| created_for(new, job)))
            }
            ReconcileRequest::DeleteJob { key, uid, foreground } => {
                let propagation = move || if *foreground { Some("Foreground") } else { wire(self.flavor).propagation };
                let body = move || delete_body(uid.as_str(), propagation());
                ReconcileResponse::Deleted(objects(Jobs).delete(key, body).await)
            }
            ReconcileRequest::PatchStatus { base, status, history } => {
                let body = move || status_and_history_patch(base, status, history.as_deref());
                let patched = objects(CronJobs).patch(&base.key, Patch::Status, body).await;
                ReconcileResponse::CronJob(cronjob(patched))
            }
            ReconcileRequest::PatchHistory { base, history } => {
                // The status subresource of a built-in kind accepts changes to annotations. That of a CRD does not.
                let patch = if self.flavor == Flavor::Kubernetes { Patch::Status } else { Patch::Merge };
                let body = move || history_patch(base, history);
                ReconcileResponse::CronJob(cronjob(objects(CronJobs).patch(&base.key, patch, body).await))
            }
        }
    }

    /// The current `resourceVersion` of the CronJob list.
    pub(super) async fn cronjobs_version(&self, namespace: Option<&str>) -> Result<Box<str>, ApiFailure> {
        self.cronjobs(Ticket::new("check cache after failover", namespace.unwrap_or_default().into(), Lane::Read))
            .version(namespace)
            .await
    }

    pub(super) async fn read_cronjob(&self, key: &ObjectKey) -> Result<Arc<CronJobObject>, ApiFailure> {
        cronjob(self.cronjobs(Ticket::new("read CronJob", key.namespace.clone(), Lane::Read)).get(key).await)
    }

    pub(super) async fn read_job(&self, key: &ObjectKey) -> Result<JobObject, ApiFailure> {
        self.jobs(Ticket::new("read Job", key.namespace.clone(), Lane::Read))
            .get(key)
            .await?
            .decode(|text| Ok(decode_job_object(self.flavor, text)?.masked_by(self.api.mask())))
    }

    /// Reads a CronJob for a report.
    pub(super) async fn confirm_cronjob(&self, key: &ObjectKey) -> Result<Arc<CronJobObject>, ApiFailure> {
        cronjob(self.cronjobs(for_report("confirm report", key)).get(key).await)
    }

    /// Reads a Job for a report.
    pub(super) async fn confirm_job(&self, key: &ObjectKey) -> Result<Arc<Job>, ApiFailure> {
        self.job(self.jobs(for_report("confirm report", key)).get(key).await)
    }

    /// Deletes the Job with foreground propagation, so that the garbage collector deletes its Pods although a finalizer
    /// keeps the Job itself.
    pub(super) async fn delete_in_foreground(&self, job: &Job, group: RequestGroup) -> Result<(), ApiFailure> {
        let lane = if job.scheduled_time.is_some() { Lane::Create } else { Lane::Delete };
        let jobs = self.jobs(for_run_of(job, "stop Pods of deleted Job", lane, group));
        match jobs.delete(&job.key, || delete_body(job.uid.as_str(), Some("Foreground"))).await {
            Err(failure) if !failure.is_not_found() && !failure.is_other_uid() => Err(failure),
            _ => Ok(()),
        }
    }

    pub(super) async fn remove_finalizer(&self, job: &JobObject, group: RequestGroup) -> Result<(), ApiFailure> {
        // The Pods of a replaced Job keep running until the Job is gone, so that patch is as urgent as a creation.
        let lane = if job.finish.is_none() { Lane::Create } else { Lane::Delete };
        self.jobs(for_run_of(job, "remove Job finalizer", lane, group))
            .patch(&job.key, Patch::Json, || finalizer_patch(job))
            .await
            .map(drop)
    }

    /// Lists the Jobs that have the pool label, skipping those that cannot be decoded.
    pub(super) async fn list_pool_jobs(&self, namespace: Option<&str>) -> Result<Vec<JobObject>, ApiFailure> {
        let mut jobs = Vec::new();
        let visit = |text: &str| {
            jobs.extend(decode_job_object(self.flavor, text));
            Ok(())
        };
        let ticket = Ticket::new("list Jobs of pools", namespace.unwrap_or_default().into(), Lane::Create);
        self.jobs(Ticket { class: Class::First, ..ticket }).list(namespace, POOL_LABEL, visit).await?;
        Ok(jobs)
    }

    pub(super) async fn list_pod_group_events(&self, job: &Job) -> Result<Vec<StoredEvent>, ApiFailure> {
        let mut events = Vec::new();
        let visit = |text: &str| {
            events.extend(StoredEvent::decode(text, self.api.mask()));
            Ok(())
        };
        let ticket = for_report("list events of PodGroup", &job.key);
        let objects = self.api.objects(ResourceKind::Events, ticket);
        objects.list(Some(&job.key.namespace), &StoredEvent::about_pod_group_of(job), visit).await?;
        Ok(events)
    }

    fn job(&self, received: Result<Received, ApiFailure>) -> Result<Arc<Job>, ApiFailure> {
        received?.decode(|text| decode_job(self.flavor, text)).map(Arc::new)
    }
}

fn for_report(purpose: &'static str, key: &ObjectKey) -> Ticket<'static> {
    Ticket { kind: Some(RequestKind::ReportRead), ..Ticket::new(purpose, key.namespace.clone(), Lane::Read) }
}

fn for_run_of(job: &Job, purpose: &'static str, lane: Lane, group: RequestGroup) -> Ticket<'static> {
    let class = job.scheduled_time.map_or(Class::Other, Class::Start);
    Ticket { group, class, ..Ticket::new(purpose, job.key.namespace.clone(), lane) }
}

fn cronjob(received: Result<Received, ApiFailure>) -> Result<Arc<CronJobObject>, ApiFailure> {
    received?.decode(decode_cronjob_object).map(Arc::new)
}

/// An admission policy may quote the value of a variable of `new` without its name.
fn without_secrets_of(new: &NewJob, mut failure: ApiFailure) -> ApiFailure {
    for (name, value) in &new.env {
        failure.message.mask_variable(name, value);
    }
    for (name, value) in plain_variables(&new.cronjob.spec.template) {
        failure.message.mask_variable(&name, &value);
    }
    failure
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
