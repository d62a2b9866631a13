//! What a scenario needs from its cluster, besides API requests.

use std::time::Duration;

use cronjob_controller::clock::Clock;
use futures::future::BoxFuture;
use serde_json::Value;

use crate::e2e::api::Api;

/// How a Job ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Complete,
    Fail,
}

/// A cluster with the controllers under test in it.
pub(crate) trait Cluster: Send + Sync {
    /// A user who may do everything.
    fn client(&self) -> kube::Client;

    /// The cluster's time.
    fn clock(&self) -> &Clock;

    /// How long something may take that waits for no due instant.
    fn patience(&self) -> Duration;

    /// Lets a running Job end.
    fn end_job<'a>(
        &'a self,
        api: &'static Api,
        namespace: &'a str,
        job: &'a str,
        ending: Ending,
    ) -> BoxFuture<'a, anyhow::Result<()>>;

    /// Stores `object`, which exists already, as it is: as a server of another release, with other rules, has left it.
    fn store_unvalidated<'a>(&'a self, api: &'static Api, object: &'a Value) -> BoxFuture<'a, anyhow::Result<()>>;

    /// From now on namespaces that are being deleted are emptied; until then they stay as they are.
    fn empty_namespaces(&self);

    /// Whether Pod templates of Volcano's kinds lose fields that the server does not know.
    fn prunes_pod_templates(&self) -> bool;
}
