//! What users do to CronJobs.

use std::time::Duration;

use chrono::TimeDelta;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::sandbox::resources::{RESOURCES, Resource, find};
use http::Method;
use serde_json::{Value, json};

use crate::engine::{World, collection};
use crate::manifests::{job_manifest, manifest};
use crate::people::CronSpec;

/// The namespace of a herd. Nobody judges what becomes of it; nobody else may feel it.
pub(crate) const HERD: &str = "herd";
/// More than may wait for the first try of their events, by as many as take longer than an event may.
const HERD_SIZE: u64 = 300;
/// What the webhook takes.
const SLOW: Duration = Duration::from_secs(25);

/// Which of the APIs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Api {
    Kubernetes,
    Volcano,
}

/// A CronJob of the plan.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Named {
    pub(crate) api: Api,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// Something that somebody does.
#[derive(Clone, Debug)]
pub(crate) enum Deed {
    /// Creates this CronJob.
    Create(CronSpec),
    /// Creates these objects, in order.
    Apply(Vec<Value>),
    /// Edits the spec of a CronJob: a merge patch.
    Edit { cron: Named, patch: Value },
    /// Deletes a CronJob; its Jobs go too.
    Delete(Named),
    /// Deletes one of the Jobs of a CronJob, the `pick`-th of those that stand.
    DeleteJob { cron: Named, pick: u64 },
    /// Creates a Job by hand whose controller is the CronJob.
    ManualJob { cron: Named, number: u64 },
    /// Creates a Job of their own whose name is that of the run due in so many minutes from now.
    ForeignJob { cron: Named, minutes_ahead: u64 },
    /// Deletes what Jobs of their own have names like those of its runs.
    FreeNames(Named),
    /// Puts a finalizer of their own on its Jobs, so that whoever deletes one waits for them; or takes it off again.
    Hold { cron: Named, held: bool },
    /// Sets a quota on the number of Jobs of both kinds in a namespace; `None` lifts it.
    Quota { namespace: String, jobs: Option<u64> },
    /// Hundreds of CronJobs of others come, all due in two minutes, where a webhook is slow.
    Herd,
    /// Deletes a namespace.
    DeleteNamespace(String),
}

impl Deed {
    /// The CronJob that it is about.
    pub(crate) fn cron(&self) -> Option<&Named> {
        match self {
            Self::Create(cron) => Some(&cron.named),
            Self::Edit { cron, .. }
            | Self::Delete(cron)
            | Self::FreeNames(cron)
            | Self::DeleteJob { cron, .. }
            | Self::Hold { cron, .. }
            | Self::ManualJob { cron, .. }
            | Self::ForeignJob { cron, .. } => Some(cron),
            Self::Apply(_) | Self::Herd | Self::Quota { .. } | Self::DeleteNamespace(_) => None,
        }
    }

    /// Somebody does it.
    pub(crate) async fn act(self, world: &mut World) {
        match self {
            Self::Create(cron) => {
                let path = collection(cronjobs(cron.named.api), &cron.named.namespace);
                world.request(Method::POST, &path, manifest(&cron)).await;
            }
            Self::Apply(objects) => {
                for object in objects {
                    let is_its = |it: &&Resource| object["kind"] == it.kind && object["apiVersion"] == it.api_version();
                    let resource = RESOURCES.iter().find(is_its).unwrap();
                    let namespace = object["metadata"]["namespace"].as_str();
                    let path =
                        namespace.map_or("/api/v1/namespaces".to_owned(), |namespace| collection(resource, namespace));
                    world.request(Method::POST, &path, object).await;
                }
            }
            Self::Edit { cron, patch } => {
                let path = format!("{}/{}", collection(cronjobs(cron.api), &cron.namespace), cron.name);
                world.request(Method::PATCH, &path, patch).await;
            }
            Self::Delete(cron) => world.delete(cronjobs(cron.api), &cron.namespace, &cron.name).await,
            Self::DeleteJob { cron, pick } => {
                let names = jobs_named_after(world, &cron, |_| true);
                if !names.is_empty() {
                    let name = &names[usize::try_from(pick % names.len() as u64).unwrap()];
                    world.delete(jobs(cron.api), &cron.namespace, name).await;
                }
            }
            Self::FreeNames(cron) => {
                let foreign = |job: &Value| job["metadata"]["ownerReferences"].is_null();
                for name in jobs_named_after(world, &cron, foreign) {
                    world.delete(jobs(cron.api), &cron.namespace, &name).await;
                }
            }
            Self::Hold { cron, held } => {
                // What is being deleted gets no more finalizers.
                let fits = |job: &Value| !held || job["metadata"]["deletionTimestamp"].is_null();
                for name in jobs_named_after(world, &cron, fits) {
                    let Some(job) = world.sandbox.get(jobs(cron.api), &cron.namespace, &name) else { continue };
                    let own = json!("example.com/archived");
                    let others =
                        job["metadata"]["finalizers"].as_array().into_iter().flatten().filter(|name| **name != own);
                    let finalizers: Vec<_> = others.chain(held.then_some(&own)).collect();
                    let path = format!("{}/{name}", collection(jobs(cron.api), &cron.namespace));
                    world.request(Method::PATCH, &path, json!({"metadata": {"finalizers": finalizers}})).await;
                }
            }
            Self::ManualJob { cron, number } => {
                let name = format!("{}-by-hand-{number}", cron.name);
                create_job(world, &cron, &name, true).await;
            }
            Self::ForeignJob { cron, minutes_ahead } => {
                let minutes = world.server_clock.wall().timestamp() / 60 + i64::try_from(minutes_ahead).unwrap();
                let name = format!("{}-{minutes}", cron.name);
                create_job(world, &cron, &name, false).await;
            }
            Self::Quota { namespace, jobs } => {
                world.set_quota(&namespace, &["count/jobs.batch", "count/jobs.batch.volcano.sh"], jobs).await;
            }
            Self::Herd => make_herd(world).await,
            Self::DeleteNamespace(name) => world.delete_namespace(&name).await,
        }
    }
}

pub(crate) fn cronjobs(api: Api) -> &'static Resource {
    match api {
        Api::Kubernetes => find("batch", "v1", "cronjobs").unwrap(),
        Api::Volcano => find("batch.volcano.sh", "v1alpha1", "cronjobs").unwrap(),
    }
}

pub(crate) fn jobs(api: Api) -> &'static Resource {
    match api {
        Api::Kubernetes => find("batch", "v1", "jobs").unwrap(),
        Api::Volcano => find("batch.volcano.sh", "v1alpha1", "jobs").unwrap(),
    }
}

/// The Jobs of `wanted` sort whose names begin with that of a CronJob.
fn jobs_named_after(world: &World, cron: &Named, wanted: impl Fn(&Value) -> bool) -> Vec<String> {
    let prefix = format!("{}-", cron.name);
    world.sandbox.with_store(|store| {
        let all = store.collection(jobs(cron.api)).unwrap().range(&cron.namespace, None);
        let named = all.filter(|job| job.name().starts_with(&prefix) && wanted(&job.value()));
        named.map(|job| job.name().to_owned()).collect()
    })
}

async fn create_job(world: &mut World, cron: &Named, name: &str, owned: bool) {
    let uid = world.sandbox.get(cronjobs(cron.api), &cron.namespace, &cron.name);
    let uid = uid.and_then(|cron| cron["metadata"]["uid"].as_str().map(str::to_owned));
    if uid.is_some() {
        let job = job_manifest(cron, name, uid.as_deref().filter(|_| owned));
        world.request(Method::POST, &collection(jobs(cron.api), &cron.namespace), job).await;
    }
}

async fn make_herd(world: &mut World) {
    let slow = Fault::new(Action::Delay(SLOW)).on(Verb::Create).resource("batch", "jobs").namespace(HERD);
    world.sandbox.faults().install(slow);
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": HERD}});
    world.request(Method::POST, "/api/v1/namespaces", namespace).await;
    let due = world.server_clock.wall() + TimeDelta::minutes(2);
    let spec = json!({"schedule": due.format("%-M %-H * * *").to_string(), "successfulJobsHistoryLimit": 0});
    for number in 0..HERD_SIZE {
        let named = Named { api: Api::Kubernetes, namespace: HERD.to_owned(), name: format!("h{number}") };
        let cron = CronSpec { at: 0, named, spec: spec.clone(), annotations: json!({}), daily: 1 };
        world.request(Method::POST, &collection(cronjobs(Api::Kubernetes), HERD), manifest(&cron)).await;
    }
}
