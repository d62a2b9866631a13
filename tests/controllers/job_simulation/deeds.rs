//! What users do to Jobs and their Pods.

use cronjob_controller::sandbox::resources::{Resource, find};
use http::Method;
use serde_json::{Value, json};

use crate::job_simulation::engine::{World, collection};
use crate::job_simulation::people::{JobSpec, manifest, pod_spec};
use crate::job_simulation::{CONTROLLER_UID, TRACKING};

/// A Job of the plan.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Named {
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// Something that somebody does. Of several Pods it is the `pick`-th.
#[derive(Clone, Debug)]
pub(crate) enum Deed {
    /// Creates this Job.
    Create(JobSpec),
    /// Edits the spec of a Job: a merge patch.
    Edit { job: Named, patch: Value },
    /// Deletes a Job; `how` says what becomes of its Pods.
    Delete { job: Named, how: &'static str },
    /// Deletes one of its Pods; one that is evicted has the condition that says so.
    DeletePod { job: Named, pick: u64, evicts: bool },
    /// Creates a Pod without a controller that looks like one of the Job.
    StrayPod { job: Named, number: u64 },
    /// Takes off a Pod what makes it one of the Job.
    ReleasePod { job: Named, pick: u64 },
    /// Creates a Pod that another controller looks after, though it looks like one of a Job.
    ForeignPod { namespace: String, number: u64 },
    /// That controller lets it go.
    EndForeignPod { namespace: String, number: u64 },
    /// Sets a quota on the number of Pods in a namespace; `None` lifts it.
    Quota { namespace: String, pods: Option<u64> },
    /// Deletes a namespace.
    DeleteNamespace(String),
}

impl Deed {
    /// The Job that it is about.
    pub(crate) fn job(&self) -> Option<&Named> {
        match self {
            Self::Create(job) => Some(&job.named),
            Self::Edit { job, .. }
            | Self::Delete { job, .. }
            | Self::DeletePod { job, .. }
            | Self::StrayPod { job, .. }
            | Self::ReleasePod { job, .. } => Some(job),
            _ => None,
        }
    }

    /// Somebody does it.
    pub(crate) async fn act(self, world: &mut World) {
        match self {
            Self::Create(job) => {
                world.request(Method::POST, &collection(jobs(), &job.named.namespace), manifest(&job)).await;
            }
            Self::Edit { job, patch } => world.request(Method::PATCH, &path(jobs(), &job), patch).await,
            Self::Delete { job, how } => {
                let options = json!({"kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": how});
                world.request(Method::DELETE, &path(jobs(), &job), options).await;
            }
            Self::DeletePod { job, pick, evicts } => {
                let Some(pod) = pick_pod(world, &job, pick) else { return };
                if evicts {
                    evict(world, &pod).await;
                }
                world.request(Method::DELETE, &path(pods(), &pod), json!({})).await;
            }
            Self::StrayPod { job, number } => {
                let Some(uid) = uid_of(world, jobs(), &job) else { return };
                let metadata = json!({"name": format!("{}-stray-{number}", job.name), "labels": {CONTROLLER_UID: uid}});
                create_pod(world, &job.namespace, metadata).await;
            }
            Self::ReleasePod { job, pick } => {
                let Some(pod) = pick_pod(world, &job, pick) else { return };
                let patch = json!({"metadata": {"labels": {CONTROLLER_UID: null}}});
                world.request(Method::PATCH, &path(pods(), &pod), patch).await;
            }
            Self::ForeignPod { namespace, number } => {
                let theirs = Named { namespace, name: format!("theirs-{number}") };
                let owner = create_volcano_job(world, &theirs).await;
                let metadata = json!({"name": theirs.name, "finalizers": [TRACKING], "ownerReferences": [owner]});
                create_pod(world, &theirs.namespace, metadata).await;
            }
            Self::EndForeignPod { namespace, number } => {
                let pod = Named { namespace, name: format!("theirs-{number}") };
                world.request(Method::PATCH, &path(pods(), &pod), json!({"metadata": {"finalizers": null}})).await;
                world.request(Method::DELETE, &path(pods(), &pod), json!({})).await;
            }
            Self::Quota { namespace, pods } => world.set_quota(&namespace, &["pods"], pods).await,
            Self::DeleteNamespace(name) => world.delete_namespace(&name).await,
        }
    }
}

fn jobs() -> &'static Resource {
    find("batch", "v1", "jobs").unwrap()
}

fn pods() -> &'static Resource {
    find("", "v1", "pods").unwrap()
}

fn path(resource: &Resource, of: &Named) -> String {
    format!("{}/{}", collection(resource, &of.namespace), of.name)
}

async fn create_pod(world: &mut World, namespace: &str, metadata: Value) {
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec(&json!({}))});
    world.request(Method::POST, &collection(pods(), namespace), pod).await;
}

/// A Job of another API; the reference to it as a controller.
async fn create_volcano_job(world: &mut World, named: &Named) -> Value {
    let volcano = find("batch.volcano.sh", "v1alpha1", "jobs").unwrap();
    let tasks = json!([{"name": "t", "replicas": 1, "template": {"spec": pod_spec(&json!({}))}}]);
    let job = json!({"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job", "metadata": {"name": named.name},
        "spec": {"minAvailable": 1, "tasks": tasks}});
    world.request(Method::POST, &collection(volcano, &named.namespace), job).await;
    let uid = uid_of(world, volcano, named).unwrap_or_default();
    json!({"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job", "name": named.name, "uid": uid, "controller": true})
}

fn uid_of(world: &World, resource: &Resource, named: &Named) -> Option<String> {
    let job = world.sandbox.get(resource, &named.namespace, &named.name)?;
    job["metadata"]["uid"].as_str().map(str::to_owned)
}

/// One of the Pods named after a Job.
fn pick_pod(world: &World, job: &Named, pick: u64) -> Option<Named> {
    let prefix = format!("{}-", job.name);
    let names: Vec<String> = world.sandbox.with_store(|store| {
        let all = store.collection(pods()).unwrap().range(&job.namespace, None);
        all.map(|pod| pod.name().to_owned()).filter(|name| name.starts_with(&prefix)).collect()
    });
    let name = names.get(usize::try_from(pick).unwrap().checked_rem(names.len())?)?.clone();
    Some(Named { namespace: job.namespace.clone(), name })
}

/// Says in the Pod's status that it will go for somebody else's sake, as the eviction API does.
async fn evict(world: &mut World, pod: &Named) {
    let Some(now) = world.sandbox.get(pods(), &pod.namespace, &pod.name) else { return };
    let mut conditions = now["status"]["conditions"].as_array().cloned().unwrap_or_default();
    conditions.push(json!({"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI"}));
    let patch = json!({"status": {"conditions": conditions}});
    world.request(Method::PATCH, &format!("{}/status", path(pods(), pod)), patch).await;
}
