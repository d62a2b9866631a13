//! Sends what a step asks for and turns the answers into what the step expects. Nothing is decided here.

use std::sync::Arc;

use bytes::Bytes;
use http::Method;

use crate::api::{decode_cronjob, decode_job, decode_list_version, delete_body, job_body, status_patch, wire};
use crate::cluster::{ApiClient, ApiRequest, Lane, Urgency, WriteKind};
use crate::controllers::requests::{JSON, MERGE_PATCH, answer_about, answer_of, deleted, request};
use crate::model::{ApiFailure, CronJob, CronJobStatus, Flavor, Job, ObjectKey, Uid, WallTime};
use crate::reconcile::{Answer, Call};

/// The requests of one CronJob's steps.
#[derive(Clone)]
pub(in crate::controllers) struct Calls {
    api: ApiClient,
    flavor: Flavor,
    /// `spec.managedBy` of the Jobs made, where their template has none.
    managed_by: Option<Arc<str>>,
}

impl Calls {
    /// `managed_by` counts for `batch/v1` only: Jobs of Volcano have no such field.
    pub(in crate::controllers) fn new(api: ApiClient, flavor: Flavor, managed_by: Option<Arc<str>>) -> Self {
        Self { api, flavor, managed_by: managed_by.filter(|_| flavor == Flavor::Kubernetes) }
    }

    /// Sends one call. `pending` is the due instant for which this step may still create a Job: until then its requests travel
    /// as urgently as that creation.
    pub(in crate::controllers) async fn perform(
        &self,
        tenant: &Arc<str>,
        pending: Option<WallTime>,
        call: &Call,
    ) -> Answer {
        let lane = if pending.is_some() { Lane::Create } else { own_lane(call) };
        let urgency = Urgency { lane, due: pending, tenant: tenant.clone() };
        let is_write = own_lane(call) != Lane::Read;
        // The request is made once it can go: those of a herd would fill the memory while they wait.
        let kind = matches!(call, Call::CreateJob { .. }).then_some(WriteKind::CreateJob(self.flavor));
        let turn = self.api.turn_for(&urgency, is_write, kind).await;
        let sent = match turn.and_then(|turn| Ok(turn.send(self.request(call)?))) {
            Ok(sending) => sending.await,
            Err(failure) => Err(failure),
        };
        self.answer(call, sent)
    }

    /// The version that the server's CronJobs have by now.
    pub(super) async fn version_of_cronjobs(&self) -> Result<Box<str>, ApiFailure> {
        // One object says it as well as all of them.
        let path = wire(self.flavor).cronjobs_path(None) + "?limit=1";
        let urgency = Urgency { lane: Lane::Read, due: None, tenant: "".into() };
        let body = self.api.send(urgency, request(Method::GET, path, JSON, Vec::new())?).await?;
        answer_of("CronJobList", &body, decode_list_version)
    }

    fn request(&self, call: &Call) -> Result<ApiRequest, ApiFailure> {
        match call {
            Call::GetCronJob { key } => self.get_cronjob(key),
            Call::GetJob { key } => self.get_job(key),
            Call::CreateJob { cronjob, at, offset_s, .. } => self.create_job(cronjob, *at, *offset_s),
            Call::DeleteJob { key, uid } => self.delete_job(key, uid),
            Call::PatchStatus { base, status } => self.patch_status(base, status),
        }
    }

    fn answer(&self, call: &Call, sent: Result<Bytes, ApiFailure>) -> Answer {
        match call {
            Call::GetCronJob { key } => Answer::CronJob(sent.and_then(|body| self.cronjob(&body, key))),
            Call::GetJob { key } => Answer::Job(sent.and_then(|body| self.job(&body, key))),
            Call::CreateJob { cronjob, name, at, .. } => {
                Answer::Job(sent.and_then(|body| self.new_job(&body, cronjob, name, *at)))
            }
            Call::DeleteJob { .. } => Answer::Deleted(sent.and_then(|body| deleted("Job", &body))),
            Call::PatchStatus { base, .. } => Answer::CronJob(sent.and_then(|body| self.cronjob(&body, &base.key))),
        }
    }

    fn get_cronjob(&self, key: &ObjectKey) -> Result<ApiRequest, ApiFailure> {
        request(Method::GET, wire(self.flavor).cronjob_path(&key.namespace, &key.name), JSON, Vec::new())
    }

    fn get_job(&self, key: &ObjectKey) -> Result<ApiRequest, ApiFailure> {
        request(Method::GET, wire(self.flavor).job_path(&key.namespace, &key.name), JSON, Vec::new())
    }

    fn delete_job(&self, key: &ObjectKey, uid: &Uid) -> Result<ApiRequest, ApiFailure> {
        let wire = wire(self.flavor);
        let path = wire.job_path(&key.namespace, &key.name);
        request(Method::DELETE, path, JSON, delete_body(uid.as_str(), wire.propagation))
    }

    fn create_job(&self, cronjob: &CronJob, at: WallTime, offset_s: i32) -> Result<ApiRequest, ApiFailure> {
        let path = wire(self.flavor).jobs_path(Some(&cronjob.key.namespace));
        request(Method::POST, path, JSON, job_body(self.flavor, cronjob, at, offset_s, self.managed_by.as_deref()))
    }

    fn patch_status(&self, base: &CronJob, status: &CronJobStatus) -> Result<ApiRequest, ApiFailure> {
        let path = wire(self.flavor).cronjob_status_path(&base.key.namespace, &base.key.name);
        request(Method::PATCH, path, MERGE_PATCH, status_patch(&base.status, status, &base.resource_version))
    }

    fn cronjob(&self, body: &Bytes, key: &ObjectKey) -> Result<Arc<CronJob>, ApiFailure> {
        answer_about("CronJob", key, body, decode_cronjob).map(Arc::new)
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

/// The lane of a call that no creation waits for.
fn own_lane(call: &Call) -> Lane {
    match call {
        Call::CreateJob { .. } => Lane::Create,
        Call::PatchStatus { .. } => Lane::Status,
        Call::DeleteJob { .. } => Lane::Delete,
        Call::GetCronJob { .. } | Call::GetJob { .. } => Lane::Read,
    }
}
