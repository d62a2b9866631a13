//! The part of the controller's configuration that the commands share with it. They read it from its ConfigMap.

use anyhow::{Context, bail};
use k8s_openapi::api::core::v1::ConfigMap;
use serde::Deserialize;

use crate::client::{Client, DEFAULT_LEASE, collection};
use crate::links::{LinkConfig, Links};
use crate::mask::Mask;
use crate::model::ObjectKey;
use crate::util::percent;

const KEY: &str = "config.yaml";

#[derive(Default)]
pub(crate) struct SharedSettings {
    pub(crate) links: Links,
    pub(crate) mask: Mask,
    /// The ConfigMap, if the user may not read it.
    pub(crate) forbidden: Option<ObjectKey>,
}

/// The part of the configuration file that is read. The rest may be from a newer release.
#[derive(Deserialize)]
struct File {
    notifications: Option<Section>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Section {
    cluster_name: Option<String>,
    links: Option<Vec<LinkConfig>>,
    mask: Option<Vec<String>>,
}

/// Reads the ConfigMap that has the same name as the controller's Lease. No other Lease is
/// searched for, because a tenant could create one. If the ConfigMap is absent or forbidden, there are no settings.
pub(crate) async fn read_settings(client: &Client, lease: Option<&ObjectKey>) -> anyhow::Result<SharedSettings> {
    let (namespace, name) =
        lease.map(|key| (&*key.namespace, &*key.name)).or(DEFAULT_LEASE.split_once('/')).unwrap_or_default();
    let read = async {
        let object = match client
            .get(&format!("{}/{}", collection::<ConfigMap>(Some(namespace)), percent::encode(name)))
            .await
        {
            Err(failure) if failure.code == 403 => {
                return Ok(SharedSettings {
                    forbidden: Some(ObjectKey::new(namespace, name)),
                    ..SharedSettings::default()
                });
            }
            Err(failure) if failure.code == 404 => return Ok(SharedSettings::default()),
            response => response?,
        };
        let Some(text) = object["data"][KEY].as_str() else { return Ok(SharedSettings::default()) };
        let file: File = serde_saphyr::from_str(text)
            .ok()
            .with_context(|| format!("{KEY} is not valid; check it with `cronjob-controller config validate`"))?;
        let Section { cluster_name, links, mask } = file.notifications.unwrap_or_default();
        let (links, mistakes) = Links::new(&links.unwrap_or_default(), cluster_name.as_deref());
        if let Some((field, problem)) = mistakes.first() {
            bail!("notifications.{field}: {problem}");
        }
        let (mask, mistakes) = Mask::new(&mask.unwrap_or_default());
        if let Some((index, problem)) = mistakes.first() {
            bail!("notifications.mask[{index}]: {problem}");
        }
        Ok(SharedSettings { links, mask, forbidden: None })
    };
    read.await.with_context(|| format!("The settings in ConfigMap {namespace}/{name} cannot be used"))
}
