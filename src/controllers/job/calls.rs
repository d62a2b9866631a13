//! Sends the API requests of a Job's reconcile and decodes the responses.

use std::borrow::Borrow;
use std::sync::Arc;
use std::time::Duration;

use crate::api::{
    NewPod, ResourceKind, adopt_patch, decode_batch_job, decode_pod, delete_body, delete_unchanged_body,
    job_status_patch, pod_body, query_text, release_patch, untrack_patch,
};
use crate::cache::CachedPod;
use crate::cluster::{ApiClient, Cached, Check, Lane, Objects, Patch, Received, Ticket};
use crate::jobs::{Answer, Call, IndexAdditions, PodAdditions, PodList, PodPatch};
use crate::model::{
    ApiFailure, BatchJob, BatchJobStatus, Class, Flavor, LabelSelector, ObjectKey, RequestGroup, WallTime,
};
use crate::waits::{Stage, seconds_field};

/// The API client of the Job controller and the TTL controller.
#[derive(Clone)]
pub(in crate::controllers) struct Calls {
    api: ApiClient,
    group: RequestGroup,
    /// The position of a Pod's create among the creates of its namespace.
    pod_class: Class,
}

impl Calls {
    pub(in crate::controllers) fn new(api: ApiClient) -> Self {
        Self { api, group: RequestGroup::Other, pod_class: Class::Other }
    }

    /// A copy whose requests are in `group`.
    pub(in crate::controllers) fn in_group(&self, group: RequestGroup) -> Self {
        Self { group, ..self.clone() }
    }

    pub(super) fn group(&self) -> RequestGroup {
        self.group
    }

    /// For Pods that have waited for their turn. Their later batches go ahead of the Pods of later turns.
    pub(super) fn with_turn_at(self, now: WallTime) -> Self {
        Self { pod_class: Class::Start(now), ..self }
    }

    pub(in crate::controllers) fn jobs<'a>(&'a self, ticket: Ticket<'a>) -> Objects<'a> {
        self.api.objects(ResourceKind::Jobs(Flavor::Kubernetes), Ticket { group: self.group, ..ticket })
    }

    fn pods<'a>(&'a self, ticket: Ticket<'a>) -> Objects<'a> {
        self.api.objects(ResourceKind::Pods, Ticket { group: self.group, ..ticket })
    }

    /// Reports how long a Job has waited for a turn at the scheduler.
    pub(super) fn on_turn(&self, waited: Duration) {
        tracing::debug!(scheduler_s = seconds_field(waited), "Job has had its turn at the scheduler");
        self.api.on_wait(Stage::Scheduler, waited);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.api.is_stopping()
    }

    /// Describes how a call waits. Reads use the lane of creates, because the creation of Pods waits for them.
    ///
    /// `check` is asked before a Pod is created, and before a surplus Pod loses its finalizer, which commits to its
    /// deletion. Every other deletion follows from an outcome of the Job that is final.
    pub(super) fn ticket<'a>(&self, call: &Call, check: Option<Check<'a>>) -> Ticket<'a> {
        let (purpose, namespace, lane, check) = match call {
            Call::GetJob { key } => ("read Job", &key.namespace, Lane::Create, None),
            Call::ListPods { namespace, .. } => ("list Pods", namespace, Lane::Create, None),
            Call::CreatePod { job, .. } => ("create Pod", &job.key.namespace, Lane::Create, check),
            Call::PatchPod { key, patch: PodPatch::Untrack { version: Some(_), .. } } => {
                ("remove finalizer of surplus Pod", &key.namespace, Lane::Status, check)
            }
            Call::PatchPod { key, .. } => ("patch Pod finalizer or owner", &key.namespace, Lane::Status, None),
            Call::DeletePod { key, .. } => ("delete Pod", &key.namespace, Lane::Delete, None),
            Call::PatchStatus { base, .. } => ("write Job status", &base.key.namespace, Lane::Status, None),
        };
        let class = if lane == Lane::Create { self.pod_class } else { Class::Other };
        Ticket { class, check, ..Ticket::new(purpose, namespace.clone(), lane) }
    }

    /// Sends one call.
    pub(super) async fn perform(&self, call: &Call, check: Option<Check<'_>>) -> Answer {
        let ticket = move || self.ticket(call, check);
        match call {
            Call::GetJob { key } => Answer::Job(self.read(ticket(), key).await),
            // Boxed, because it is rare and would enlarge the future of every call.
            Call::ListPods { namespace, selector } => {
                Answer::Pods(Box::pin(self.list_pods(ticket(), namespace, selector)).await)
            }
            Call::CreatePod { job, additions } => {
                pod(self.pods(ticket()).create(&job.key.namespace, || new_pod(job, additions)).await)
            }
            Call::PatchPod { key, patch } => {
                pod(self.pods(ticket()).patch(key, Patch::Strategic, || pod_patch(patch)).await)
            }
            Call::DeletePod { key, uid } => {
                Answer::Deleted(self.pods(ticket()).delete(key, || delete_body(uid.as_str(), Some("Background"))).await)
            }
            Call::PatchStatus { base, status } => {
                let written = self.write_status(ticket(), base, || &**status).await;
                Answer::Job(written.and_then(|received| received.decode(decode_batch_job)).map(Arc::new))
            }
        }
    }

    /// Patches the status of a Job. `status` is evaluated only when the request leaves the client's queue, so that it
    /// is up to date.
    pub(super) async fn write_status<S: Borrow<BatchJobStatus>>(
        &self,
        ticket: Ticket<'_>,
        base: &BatchJob,
        status: impl FnOnce() -> S,
    ) -> Result<Received, ApiFailure> {
        let body = || job_status_patch(&base.status, status().borrow(), &base.resource_version);
        self.jobs(ticket).patch(&base.key, Patch::Status, body).await
    }

    pub(in crate::controllers) async fn read(
        &self,
        ticket: Ticket<'_>,
        key: &ObjectKey,
    ) -> Result<Arc<BatchJob>, ApiFailure> {
        self.jobs(ticket).get(key).await?.decode(decode_batch_job).map(Arc::new)
    }

    async fn list_pods(
        &self,
        ticket: Ticket<'_>,
        namespace: &str,
        selector: &LabelSelector,
    ) -> Result<PodList, ApiFailure> {
        let mut pods = Vec::new();
        let visit = |text: &str| decode_pod(text).map(|pod| pods.push(Arc::new(pod)));
        let resource_version = self.pods(ticket).list(Some(namespace), &query_text(selector), visit).await?;
        Ok(PodList { resource_version, pods })
    }

    /// Deletes `pod` unless it has changed, as it does when it is orphaned or gets another owner.
    pub(super) async fn delete_if_unchanged(&self, pod: &CachedPod) -> Result<(), ApiFailure> {
        let body = || delete_unchanged_body(pod.uid(), pod.resource_version());
        let ticket = Ticket::new("delete Pod of deleted Job", pod.key().namespace.clone(), Lane::Delete);
        match self.pods(ticket).delete(pod.key(), body).await {
            Err(failure) if !failure.is_not_found() && !failure.is_conflict() => Err(failure),
            _ => Ok(()),
        }
    }
}

fn pod(received: Result<Received, ApiFailure>) -> Answer {
    Answer::Pod(received.and_then(|received| received.decode(decode_pod)).map(Arc::new))
}

fn new_pod(job: &BatchJob, additions: &PodAdditions) -> Result<Vec<u8>, ApiFailure> {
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
    pod_body(&new).map_err(|error| ApiFailure::unusable(format!("the Pod template cannot be read: {error}")))
}

fn pod_patch(patch: &PodPatch) -> Vec<u8> {
    match patch {
        PodPatch::Untrack { uid, version } => untrack_patch(uid.as_str(), version.as_deref()),
        PodPatch::Adopt { owner, uid } => adopt_patch(owner, uid.as_str()),
        PodPatch::Release { job, uid } => release_patch(job.as_str(), uid.as_str()),
    }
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

    /// A client that allows one request in flight, to a server that never responds.
    fn calls() -> Calls {
        let never_respond = |_: Request<Body>| pending::<Result<Response<Body>, Infallible>>();
        let client = kube::Client::new(tower::service_fn(never_respond), "default");
        let concurrency = Concurrency { start: 1, min: 1, max: 1 };
        let options = ApiClientOptions { concurrency, ..ApiClientOptions::default() };
        Calls::new(ApiClient::new(client, Clock::system(), options, RequestMetrics::default()))
    }

    #[tokio::test(start_paused = true)]
    async fn the_body_of_a_pod_is_built_only_when_the_request_can_be_sent() {
        let unusable = r#"{"metadata":{"namespace":"ns","name":"j"},"spec":{"selector":{},"template":{"metadata":7}}}"#;
        let job = Arc::new(decode_batch_job(unusable).unwrap());
        let calls = calls();
        let create = Call::CreatePod { job: job.clone(), additions: PodAdditions::new(&job, None) };
        let response = calls.perform(&create, None).now_or_never();
        assert!(matches!(response, Some(Answer::Pod(Err(_)))), "no body can be built from this template: {response:?}");
        let get = Call::GetJob { key: job.key.clone() };
        let mut holds_the_slot = pin!(calls.perform(&get, None));
        assert!(holds_the_slot.as_mut().now_or_never().is_none());
        assert!(
            calls.perform(&create, None).now_or_never().is_none(),
            "a body was built while the only slot was taken"
        );
    }
}
