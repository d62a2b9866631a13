//! The links from a run to log stores and runbooks. The commands read the URL templates from the controller's
//! ConfigMap.

use anyhow::{Context, bail};
use k8s_openapi::api::core::v1::ConfigMap;
use serde::Deserialize;

use super::{CronJobSnapshot, Link, Links, Run};
use crate::api::pod_prefix;
use crate::client::{Client, DEFAULT_LEASE, collection};
use crate::links::LinkConfig;
use crate::model::{JobSpan, ObjectKey, WallTime};
use crate::util::percent;

const KEY: &str = "config.yaml";

/// The part of the configuration file that links need. The rest may be from a newer release.
#[derive(Deserialize)]
struct File {
    notifications: Option<Section>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Section {
    cluster_name: Option<String>,
    links: Option<Vec<LinkConfig>>,
}

impl CronJobSnapshot {
    pub(crate) fn links(&self, links: &Links, run: Option<&Run>, now: WallTime) -> Vec<Link> {
        links.of(&self.cronjob.key, run.and_then(|run| self.job_span(run)).as_ref(), now)
    }

    pub(super) fn job_span(&self, run: &Run) -> Option<JobSpan> {
        let name = run.job.clone()?;
        let pod_prefix_len = pod_prefix(&self.cronjob.spec.template, &name).len();
        Some(JobSpan { name, pod_prefix_len, created: run.created(), ended: run.ended() })
    }
}

/// Reads the link templates from the ConfigMap that has the same name as the controller's Lease. No other Lease is
/// searched for, because a tenant could create one. If the ConfigMap is absent or forbidden, there are no links.
pub(crate) async fn read_links(client: &Client, lease: Option<&ObjectKey>) -> anyhow::Result<Links> {
    let (namespace, name) =
        lease.map(|key| (&*key.namespace, &*key.name)).or(DEFAULT_LEASE.split_once('/')).unwrap_or_default();
    let read = async {
        let object = match client
            .get(&format!("{}/{}", collection::<ConfigMap>(Some(namespace)), percent::encode(name)))
            .await
        {
            Err(failure) if matches!(failure.code, 403 | 404) => return Ok(Links::default()),
            response => response?,
        };
        let Some(text) = object["data"][KEY].as_str() else { return Ok(Links::default()) };
        let file: File = serde_saphyr::from_str(text)
            .ok()
            .with_context(|| format!("{KEY} is not valid; check it with `cronjob-controller config validate`"))?;
        let Section { cluster_name, links } = file.notifications.unwrap_or_default();
        let (links, mistakes) = Links::new(&links.unwrap_or_default(), cluster_name.as_deref());
        if let Some((field, problem)) = mistakes.first() {
            bail!("notifications.{field}: {problem}");
        }
        Ok(links)
    };
    read.await.with_context(|| format!("The links in ConfigMap {namespace}/{name} cannot be used"))
}
