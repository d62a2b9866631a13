//! The receivers that the running controller has, and those that CronJobs name.

use anyhow::{Context, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

use super::{Client, CronJobRecord, Installation, Report};
use crate::client::{Leader, collection, encoded};
use crate::notify::Directory;
use crate::plan::PREFIX;

/// The chart keeps the configuration file in this annotation of the Pods.
const CONFIG_ANNOTATION: &str = "cronjob-controller.dev/config";

/// The leader's configuration file; `None` if it runs without one.
pub(crate) async fn leader_config(client: &Client, installation: &Installation) -> anyhow::Result<Option<String>> {
    let (Leader::Elected(holder) | Leader::Observer { holder, .. }) = installation.leader(client).await? else {
        bail!("there is no leader");
    };
    // An identity starts with the host name, which is the Pod's name.
    let name = holder.split('_').next().unwrap_or_default();
    let path = format!("{}/{}", collection::<Pod>(Some(&installation.service_account.namespace)), encoded(name));
    let pod = client.find(&path).await?.with_context(|| format!("the leader's Pod {name} was not found"))?;
    if let Some(text) = pod["metadata"]["annotations"][CONFIG_ANNOTATION].as_str() {
        return Ok(Some(text.to_owned()));
    }
    let mut containers = items(&pod["spec"]["containers"]);
    ensure!(!containers.any(may_have_config), "the configuration file of Pod {name} is not in its annotations");
    Ok(None)
}

fn may_have_config(container: &Value) -> bool {
    let mut words = items(&container["command"]).chain(items(&container["args"])).filter_map(Value::as_str);
    words.any(|word| word.contains("--config"))
        || items(&container["env"]).any(|variable| variable["name"] == "CRONJOB_CONTROLLER_CONFIG")
        || items(&container["envFrom"]).next().is_some()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(super) fn check_receivers(cronjobs: &[CronJobRecord], directory: &anyhow::Result<Directory>, report: &dyn Report) {
    let subscriptions = || cronjobs.iter().map(|entry| (&*entry.key.namespace, entry.subscription()));
    for name in directory.iter().flat_map(|directory| directory.unused(subscriptions())) {
        report.warning(format!(
            "none of these CronJobs reaches the receiver {name}; set default: true on it, or name it in the annotation \
             {PREFIX}notify"
        ));
    }
    for entry in cronjobs.iter().filter(|entry| entry.subscription().receivers.iter().flatten().next().is_some()) {
        match directory {
            Ok(directory) => {
                for unknown in directory.unknown(&entry.key.namespace, entry.subscription()) {
                    report.error(format!("{entry}: {unknown}"));
                }
            }
            Err(error) => return report.warning(format!("cannot check the receivers: {error:#}; pass --config")),
        }
    }
}
