//! The APIs, namespaces and CronJobs that a command applies to.

use std::fmt;

use anyhow::Context;
use serde_json::Value;

use super::Client;
use crate::api::wire;
use crate::model::Flavor;

/// Where a command looks.
#[derive(Clone)]
pub(crate) struct Scope {
    /// `None` selects every API that the server has.
    pub(crate) api: Option<Flavor>,
    /// An entry of `None` stands for all namespaces.
    pub(crate) namespaces: Vec<Option<String>>,
}

pub(crate) enum Selection {
    All,
    Names(Vec<String>),
    Labels(String),
}

impl Scope {
    pub(crate) async fn flavors(&self, client: &Client) -> anyhow::Result<Vec<Flavor>> {
        if let Some(flavor) = self.api {
            return Ok(vec![flavor]);
        }
        // Discovery is open to every user. A list could get 403 even though Volcano is not installed.
        let discovery = match client.get(&format!("/apis/{}", wire(Flavor::Volcano).api_version)).await {
            Err(failure) if failure.code == 404 => Value::Null,
            response => response.context("cannot discover the server's APIs")?,
        };
        let served = discovery["resources"].as_array().into_iter().flatten().any(|it| it["name"] == "cronjobs");
        Ok([Flavor::Kubernetes].into_iter().chain(served.then_some(Flavor::Volcano)).collect())
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespaces.iter().map(Option::as_deref).collect::<Option<Vec<_>>>() {
            Some(names) => write!(f, "namespace {}", names.join(", ")),
            None => f.write_str("any namespace"),
        }
    }
}
