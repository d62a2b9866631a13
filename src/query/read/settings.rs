//! The part of the controller's configuration that the commands share with it. They read it from its ConfigMap.

use anyhow::Context;
use k8s_openapi::api::core::v1::ConfigMap;
use serde::Deserialize;

use crate::client::{Client, CommandScope, DEFAULT_LEASE, Leader, collection, find_leader};
use crate::links::{LinkConfig, Links};
use crate::mask::Mask;
use crate::model::{ObjectKey, WallTime};
use crate::util::percent;

const KEY: &str = "config.yaml";

#[derive(Default)]
pub(crate) struct SharedSettings {
    pub(crate) links: Links,
    pub(crate) mask: Mask,
    pub(crate) gap: Option<SettingsGap>,
}

/// Why settings of the administrator may be missing.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingsGap {
    #[error("you may not read the ConfigMap {0}")]
    Forbidden(ObjectKey),
    #[error("there is no installation with the ConfigMap {0} (name yours with --lease)")]
    Absent(ObjectKey),
    /// There are no links then, but the valid patterns apply.
    #[error("The settings in ConfigMap {config_map} cannot be used: notifications.{field}: {problem}")]
    Invalid { config_map: ObjectKey, field: String, problem: String },
}

impl SharedSettings {
    pub(crate) fn mistake(&self) -> Option<String> {
        self.gap.as_ref().filter(|gap| matches!(gap, SettingsGap::Invalid { .. })).map(ToString::to_string)
    }

    /// The warning for error lines, if there may be patterns that could not be read.
    pub(crate) async fn unread_patterns(&self, client: &Client, scope: &CommandScope, now: WallTime) -> Option<String> {
        let gap = self.gap.as_ref()?;
        let may_have_patterns = match gap {
            SettingsGap::Forbidden(_) => true,
            SettingsGap::Invalid { .. } => false,
            // An installation without settings has no ConfigMap, and a cluster without an installation no Lease.
            SettingsGap::Absent(key) => {
                let exists = |leader| leader != Leader::NoLease;
                !find_leader(client, scope, Some(key), now).await.is_ok_and(exists)
                    && find_leader(client, scope, None, now).await.is_ok_and(exists)
            }
        };
        may_have_patterns
            .then(|| format!("{gap}, so any masking patterns of your administrator are not applied to the error lines"))
    }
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
    let config_map = ObjectKey::new(namespace, name);
    let nothing = |gap| SharedSettings { gap: Some(gap), ..SharedSettings::default() };
    let read = async {
        let object = match client
            .get(&format!("{}/{}", collection::<ConfigMap>(Some(namespace)), percent::encode(name)))
            .await
        {
            Err(failure) if failure.code == 403 => return Ok(nothing(SettingsGap::Forbidden(config_map))),
            Err(failure) if failure.code == 404 => return Ok(nothing(SettingsGap::Absent(config_map))),
            response => response?,
        };
        let Some(text) = object["data"][KEY].as_str() else { return Ok(SharedSettings::default()) };
        let file: File = serde_saphyr::from_str(text)
            .ok()
            .with_context(|| format!("{KEY} is not valid; check it with `cronjob-controller config validate`"))?;
        let Section { cluster_name, links, mask } = file.notifications.unwrap_or_default();
        let (links, bad_links) = Links::new(&links.unwrap_or_default(), cluster_name.as_deref());
        let (mask, bad_patterns) = Mask::new(&mask.unwrap_or_default());
        let (field, problem) = match (bad_patterns.first(), bad_links.first()) {
            (Some((index, problem)), _) => (format!("mask[{index}]"), problem.to_string()),
            (None, Some((field, problem))) => (field.clone(), problem.to_string()),
            (None, None) => return Ok(SharedSettings { links, mask, gap: None }),
        };
        anyhow::Ok(SharedSettings { mask, ..nothing(SettingsGap::Invalid { config_map, field, problem }) })
    };
    read.await.with_context(|| format!("The settings in ConfigMap {namespace}/{name} cannot be used"))
}
