//! The APIs, namespaces and CronJobs that a command applies to.

use std::fmt;

use anyhow::Context;
use serde_json::Value;

use super::Client;
use crate::api::wire;
use crate::model::Flavor;

/// The CronJob APIs and the namespaces that a command reads, from `--api`, `--namespace` and `--all-namespaces`.
#[derive(Clone)]
pub(crate) struct CommandScope {
    /// `None` selects every API that the server has.
    pub(crate) api: Option<Flavor>,
    /// An entry of `None` stands for all namespaces.
    pub(crate) namespaces: Vec<Option<String>>,
}

/// Which CronJobs in the scope a command applies to.
pub(crate) enum Selection {
    All,
    Names(Vec<String>),
    /// Names from an earlier report. One that has been deleted since is an error that does not stop the others.
    EarlierNames(Vec<String>),
    /// A label selector.
    Labels(String),
}

impl CommandScope {
    /// The CronJob APIs to read: the one given with `--api`, or else `batch/v1` and, if the server has it, Volcano's.
    pub(crate) async fn flavors(&self, client: &Client) -> anyhow::Result<Vec<Flavor>> {
        if let Some(flavor) = self.api {
            return Ok(vec![flavor]);
        }
        // This uses discovery, which every user may read. A list request could get a 403 even if Volcano is not
        // installed.
        let discovery = match client.get(&format!("/apis/{}", wire(Flavor::Volcano).api_version)).await {
            Err(failure) if failure.code == 404 => Value::Null,
            response => response.context("cannot discover the server's APIs")?,
        };
        let served =
            discovery["resources"].as_array().into_iter().flatten().any(|resource| resource["name"] == "cronjobs");
        Ok([Flavor::Kubernetes].into_iter().chain(served.then_some(Flavor::Volcano)).collect())
    }
}

impl fmt::Display for CommandScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespaces.iter().map(Option::as_deref).collect::<Option<Vec<_>>>() {
            Some(names) => write!(f, "namespace {}", names.join(", ")),
            None => f.write_str("any namespace"),
        }
    }
}
