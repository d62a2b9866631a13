//! Support for `--namespaces`: each listed namespace gets its own caches and controller instances.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;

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

/// Warns about listed namespaces that do not exist. The reflectors would not notice, because listing objects in a
/// missing namespace succeeds if a ClusterRole allows it. The permission to get namespaces is optional: with Roles
/// only, the reflectors report a 403 instead.
pub(super) async fn warn_of_missing(client: kube::Client, namespaces: BTreeSet<Arc<str>>) {
    let api = kube::Api::<Namespace>::all(client);
    for namespace in namespaces {
        if let Ok(Ok(None)) = tokio::time::timeout(LOOKUP_TIMEOUT, api.get_opt(&namespace)).await {
            tracing::warn!(%namespace, "a namespace in --namespaces does not exist; waiting for it to be created");
        }
    }
}
