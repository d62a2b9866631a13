//! A check of `doctor`: compares the notification receivers in the running controller's configuration with those that
//! the CronJobs name in their `notify` annotation.

use anyhow::{Context, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

use super::{Client, CommandReporter, CronJobRecord, Installation};
use crate::client::{Leader, collection};
use crate::notify::Directory;
use crate::plan::PREFIX;
use crate::util::percent;

/// The chart keeps the configuration file in this annotation of the Pods.
const CONFIG_ANNOTATION: &str = "cronjob-controller.dev/config";

/// Reads the leader's configuration file from an annotation of its Pod. Returns `None` if the leader runs without a
/// file, and fails if it may have one that is not in the annotation.
pub(crate) async fn leader_config(client: &Client, installation: &Installation) -> anyhow::Result<Option<String>> {
    let (Leader::Elected(holder) | Leader::Observer { holder, .. }) = installation.leader(client).await? else {
        bail!("there is no leader");
    };
    // The Lease's `holderIdentity` starts with the host name, which is the Pod's name.
    let name = holder.split('_').next().unwrap_or_default();
    let path =
        format!("{}/{}", collection::<Pod>(Some(&installation.service_account.namespace)), percent::encode(name));
    let pod = client.find(&path).await?.with_context(|| format!("the leader's Pod {name} was not found"))?;
    if let Some(text) = pod["metadata"]["annotations"][CONFIG_ANNOTATION].as_str() {
        return Ok(Some(text.to_owned()));
    }
    let mut containers = items(&pod["spec"]["containers"]);
    ensure!(!containers.any(may_have_config), "the configuration file of Pod {name} is not in its annotations");
    Ok(None)
}

/// Whether a flag or an environment variable of the container may name a configuration file.
fn may_have_config(container: &Value) -> bool {
    let mut words = items(&container["command"]).chain(items(&container["args"])).filter_map(Value::as_str);
    words.any(|word| word.contains("--config"))
        || items(&container["env"]).any(|variable| variable["name"] == "CRONJOB_CONTROLLER_CONFIG")
        || items(&container["envFrom"]).next().is_some()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Warns about each receiver that no CronJob uses, and reports an error for each unknown receiver that a CronJob names.
/// `directory` holds the configured receivers, or the reason why they could not be read.
pub(super) fn check_receivers(
    cronjobs: &[CronJobRecord],
    directory: &anyhow::Result<Directory>,
    report: &dyn CommandReporter,
) {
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
