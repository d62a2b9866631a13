//! Sends what a step of a Job asks for and turns the answers into what the step expects. Nothing is decided here.

use std::borrow::Borrow;
use std::sync::Arc;

use bytes::Bytes;
use http::Method;

use crate::api::{
    NewPod, adopt_patch, decode_batch_job, decode_pod, decode_pod_list, delete_body, delete_unchanged_body,
    job_status_patch, pod_body, pod_path, pods_path, pods_query, release_patch, untrack_patch, wire,
};
use crate::cluster::{ApiClient, ApiRequest, Lane, Urgency, WriteKind};
use crate::controllers::requests::{
    JSON, MERGE_PATCH, STRATEGIC_MERGE_PATCH, answer_about, answer_of, deleted, request, unusable,
};
use crate::jobs::{Answer, Call, IndexAdditions, PodAdditions, PodList, PodPatch};
use crate::model::{ApiFailure, BatchJob, BatchJobStatus, Flavor, LabelSelector, ObjectKey, Pod, Uid};

/// The requests of the steps of Jobs. Cheap to clone.
#[derive(Clone)]
pub(in crate::controllers) struct Calls {
    api: ApiClient,
}

impl Calls {
    pub(in crate::controllers) fn new(api: ApiClient) -> Self {
        Self { api }
    }

    /// Sends one call of an object in the namespace `tenant`.
    pub(super) async fn perform(&self, tenant: &Arc<str>, call: &Call) -> Answer {
        let lane = lane(call);
        match call {
            Call::GetJob { key } => Answer::Job(self.read(lane, key).await),
            Call::ListPods { namespace, selector } => Answer::Pods(self.list_pods(lane, namespace, selector).await),
            Call::CreatePod { job, additions } => {
                let sent = self.write(lane, Some(WriteKind::CreatePod), tenant, || create_pod(job, additions)).await;
                Answer::Pod(sent.and_then(|body| pod(&body)))
            }
            Call::PatchPod { key, patch } => {
                let sent = self.write(lane, Some(WriteKind::PatchPod), tenant, || patch_pod(key, patch)).await;
                Answer::Pod(sent.and_then(|body| patched(&body, key)))
            }
            Call::DeletePod { key, uid } => {
                let sent = self.write(lane, Some(WriteKind::DeletePod), tenant, || delete_pod(key, uid)).await;
                Answer::Deleted(sent.and_then(|body| deleted("Pod", &body)))
            }
            Call::PatchStatus { base, status } => {
                Answer::Job(self.write_status(base, || &**status).await.map(|(job, _)| job))
            }
        }
    }

    /// Writes the `status` that a Job has when the request can be sent. Returns the stored Job, decoded and as JSON.
    pub(super) async fn write_status<S: Borrow<BatchJobStatus>>(
        &self,
        base: &BatchJob,
        status: impl FnOnce() -> S,
    ) -> Result<(Arc<BatchJob>, Bytes), ApiFailure> {
        let body =
            self.write(Lane::Status, None, &base.key.namespace, || patch_status(base, status().borrow())).await?;
        Ok((job(&body, &base.key)?, body))
    }

    /// Sends a write. Its request is made once it can go: the Pods of a single Job would fill the memory while they wait.
    async fn write(
        &self,
        lane: Lane,
        kind: Option<WriteKind>,
        tenant: &Arc<str>,
        make: impl FnOnce() -> Result<ApiRequest, ApiFailure>,
    ) -> Result<Bytes, ApiFailure> {
        let urgency = Urgency { lane, due: None, tenant: tenant.clone() };
        let turn = self.api.turn_for(&urgency, true, kind).await?;
        turn.send(make()?).await
    }

    /// The Job as the server has it.
    pub(in crate::controllers) async fn read(&self, lane: Lane, key: &ObjectKey) -> Result<Arc<BatchJob>, ApiFailure> {
        let path = wire(Flavor::Kubernetes).job_path(&key.namespace, &key.name);
        let urgency = Urgency { lane, due: None, tenant: key.namespace.clone() };
        self.api.send(urgency, request(Method::GET, path, JSON, Vec::new())?).await.and_then(|body| job(&body, key))
    }

    /// The Pods that the selector selects, page by page: a Job may have more than fit into memory as the server tells them.
    async fn list_pods(
        &self,
        lane: Lane,
        namespace: &Arc<str>,
        selector: &LabelSelector,
    ) -> Result<PodList, ApiFailure> {
        let mut all = PodList::default();
        let mut next: Option<Box<str>> = None;
        loop {
            let urgency = Urgency { lane, due: None, tenant: namespace.clone() };
            let query = pods_query(namespace, selector, next.as_deref());
            let body = self.api.send(urgency, request(Method::GET, query, JSON, Vec::new())?).await?;
            let page = answer_of("PodList", &body, decode_pod_list)?;
            all.resource_version = page.resource_version;
            all.pods.extend(page.pods);
            next = page.next;
            if next.is_none() {
                return Ok(all);
            }
        }
    }

    /// Deletes `pod` unless it has changed, as it does when it is orphaned or gets another owner.
    pub(super) async fn delete_if_unchanged(&self, pod: &Pod) -> Result<(), ApiFailure> {
        let ObjectKey { namespace, name } = &pod.key;
        let body = || delete_unchanged_body(&pod.uid, &pod.resource_version);
        let delete = || request(Method::DELETE, pod_path(namespace, name), JSON, body());
        match self.write(Lane::Delete, Some(WriteKind::DeletePod), namespace, delete).await {
            Err(failure) if !failure.is_not_found() && !failure.is_conflict() => Err(failure),
            _ => Ok(()),
        }
    }

    /// Deletes a Job with this body.
    pub(in crate::controllers) async fn delete_job(&self, key: &ObjectKey, body: Vec<u8>) -> Result<(), ApiFailure> {
        let path = wire(Flavor::Kubernetes).job_path(&key.namespace, &key.name);
        let kind = Some(WriteKind::DeleteJob(Flavor::Kubernetes));
        let sent = self.write(Lane::Delete, kind, &key.namespace, || request(Method::DELETE, path, JSON, body)).await;
        deleted("Job", &sent?)
    }
}

/// Without a due instant: among the requests of its lane and namespace, what a CronJob is due for goes first.
fn lane(call: &Call) -> Lane {
    match call {
        // What a step reads, Pods wait for.
        Call::CreatePod { .. } | Call::GetJob { .. } | Call::ListPods { .. } => Lane::Create,
        Call::PatchStatus { .. } | Call::PatchPod { .. } => Lane::Status,
        Call::DeletePod { .. } => Lane::Delete,
    }
}

fn create_pod(job: &BatchJob, additions: &PodAdditions) -> Result<ApiRequest, ApiFailure> {
    let index = additions.index.as_ref();
    let new = NewPod {
        template_json: &job.spec.template.json,
        generate_name: &additions.generate_name,
        owner: &additions.owner,
        labels: index.map(IndexAdditions::labels).unwrap_or_default(),
        annotations: index.map(IndexAdditions::annotations).unwrap_or_default(),
        hostname: index.map(|index| &*index.hostname),
        variable: index.map(|_| IndexAdditions::variable()),
    };
    let body = pod_body(&new).map_err(|error| unusable(format!("the Pod template cannot be read: {error}")))?;
    request(Method::POST, pods_path(&job.key.namespace), JSON, body)
}

fn patch_pod(key: &ObjectKey, patch: &PodPatch) -> Result<ApiRequest, ApiFailure> {
    let body = match patch {
        PodPatch::Untrack { uid, version } => untrack_patch(uid.as_str(), version.as_deref()),
        PodPatch::Adopt { owner, uid } => adopt_patch(owner, uid.as_str()),
        PodPatch::Release { job, uid } => release_patch(job.as_str(), uid.as_str()),
    };
    request(Method::PATCH, pod_path(&key.namespace, &key.name), STRATEGIC_MERGE_PATCH, body)
}

fn delete_pod(key: &ObjectKey, uid: &Uid) -> Result<ApiRequest, ApiFailure> {
    let body = delete_body(uid.as_str(), Some("Background"));
    request(Method::DELETE, pod_path(&key.namespace, &key.name), JSON, body)
}

fn patch_status(base: &BatchJob, status: &BatchJobStatus) -> Result<ApiRequest, ApiFailure> {
    let path = wire(Flavor::Kubernetes).job_status_path(&base.key.namespace, &base.key.name);
    request(Method::PATCH, path, MERGE_PATCH, job_status_patch(&base.status, status, &base.resource_version))
}

fn job(body: &Bytes, key: &ObjectKey) -> Result<Arc<BatchJob>, ApiFailure> {
    answer_about("Job", key, body, decode_batch_job).map(Arc::new)
}

fn patched(body: &Bytes, key: &ObjectKey) -> Result<Arc<Pod>, ApiFailure> {
    answer_about("Pod", key, body, decode_pod).map(Arc::new)
}

fn pod(body: &Bytes) -> Result<Arc<Pod>, ApiFailure> {
    answer_of("Pod", body, decode_pod).map(Arc::new)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::future::pending;
    use std::pin::pin;

    use futures::FutureExt;
    use http::{Request, Response};
    use kube::client::Body;

    use super::*;
    use crate::clock::Clock;
    use crate::cluster::{ApiClientOptions, Concurrency, RequestMetrics};

    /// With one slot, and a server that never answers.
    fn calls() -> Calls {
        let silence = |_: Request<Body>| pending::<Result<Response<Body>, Infallible>>();
        let client = kube::Client::new(tower::service_fn(silence), "default");
        let concurrency = Concurrency { start: 1, min: 1, max: 1 };
        let options = ApiClientOptions { concurrency, ..ApiClientOptions::default() };
        Calls::new(ApiClient::new(client, Clock::system(), options, RequestMetrics::default()))
    }

    #[tokio::test(start_paused = true)]
    async fn the_body_of_a_pod_is_made_once_it_can_be_sent() {
        let unusable = r#"{"metadata":{"namespace":"ns","name":"j"},"spec":{"selector":{},"template":{"metadata":7}}}"#;
        let job = Arc::new(decode_batch_job(unusable).unwrap());
        let (tenant, calls) = (job.key.namespace.clone(), calls());
        let create = Call::CreatePod { job: job.clone(), additions: PodAdditions::new(&job, None) };
        let refused = calls.perform(&tenant, &create).now_or_never();
        assert!(matches!(refused, Some(Answer::Pod(Err(_)))), "this template makes no body: {refused:?}");
        let get = Call::GetJob { key: job.key.clone() };
        let mut holds_the_slot = pin!(calls.perform(&tenant, &get));
        assert!(holds_the_slot.as_mut().now_or_never().is_none());
        assert!(calls.perform(&tenant, &create).now_or_never().is_none(), "a body was made while others are sent");
    }
}
