//! `--namespaces`: one instance of each controller for each namespace.
//!
//! An instance has its own watches, caches and queues. A cache's resourceVersion therefore always comes from a single
//! watch, and a namespace that cannot be listed blocks no other. The API client and the leader election are shared.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use k8s_openapi::api::core::v1::Namespace;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::controller::{Controller, initialize};
use super::readiness::Readiness;
use super::{Counts, Deps, Options, Registration};

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);

/// The namespace and the seed of each instance. Without `namespaces` there is one, for the whole cluster.
pub(super) fn instances(namespaces: &BTreeSet<Arc<str>>, seed: u64) -> Vec<(Option<Arc<str>>, u64)> {
    if namespaces.is_empty() {
        return vec![(None, seed)];
    }
    // With equal seeds, all watches would reconnect at the same moment.
    let seeds = (0_u64..).map(|index| seed.wrapping_add(index << 32));
    namespaces.iter().cloned().map(Some).zip(seeds).collect()
}

/// The name of an instance's cache or supervisor in logs and metrics.
pub(super) fn qualified(name: &str, namespace: Option<&str>) -> String {
    namespace.map_or_else(|| name.to_owned(), |namespace| format!("{name} in {namespace}"))
}

/// Warns about namespaces that do not exist, where a list succeeds if a ClusterRole allows it. The permission to get
/// namespaces is optional: with Roles only, the reflectors report a 403 instead.
pub(super) async fn warn_of_missing(client: kube::Client, namespaces: BTreeSet<Arc<str>>) {
    let api = kube::Api::<Namespace>::all(client);
    for namespace in namespaces {
        if let Ok(Ok(None)) = tokio::time::timeout(LOOKUP_TIMEOUT, api.get_opt(&namespace)).await {
            tracing::warn!(%namespace, "a namespace in --namespaces does not exist; waiting for it to be created");
        }
    }
}

/// All instances of one controller.
pub(super) struct Instances {
    name: &'static str,
    all: Vec<(Deps, Arc<dyn Controller>)>,
}

impl Instances {
    pub(super) fn new(registration: &Registration, deps: &Deps, options: &Options) -> Self {
        let all = instances(&deps.run_options.namespaces, deps.seed).into_iter().map(|(namespace, seed)| {
            let deps = Deps { namespace, seed, ..deps.clone() };
            let controller = initialize(registration, &deps, options);
            (deps, controller)
        });
        Self { name: registration.name, all: all.collect() }
    }
}

impl Controller for Instances {
    fn name(&self) -> &'static str {
        self.name
    }

    fn watch(&self, deps: &Deps, tasks: &TaskTracker, stop: &CancellationToken) -> Readiness {
        Readiness::of_instances(&deps.clock, self.all.iter().map(|(own, it)| it.watch(own, tasks, stop)))
    }

    fn stand_by(&self) {
        self.all.iter().for_each(|(_, it)| it.stand_by());
    }

    fn end_term(&self) {
        self.all.iter().for_each(|(_, it)| it.end_term());
    }

    fn work(&self, stop: CancellationToken, budget: Duration, cut: CancellationToken) -> BoxFuture<'_, ()> {
        join_all(self.all.iter().map(|(_, it)| it.work(stop.clone(), budget, cut.clone()))).map(drop).boxed()
    }

    fn probe(&self) -> Vec<bool> {
        self.all.iter().flat_map(|(_, it)| it.probe()).collect()
    }

    fn counts(&self) -> Counts {
        self.all.iter().map(|(_, it)| it.counts()).fold(Counts::default(), |sum, it| Counts {
            engine: sum.engine + it.engine,
            cronjobs: sum.cronjobs + it.cronjobs,
            jobs: sum.jobs + it.jobs,
            pods: sum.pods + it.pods,
            owners: sum.owners + it.owners,
        })
    }
}
