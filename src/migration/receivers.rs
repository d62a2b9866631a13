//! The checks of `doctor` about notifications: whether the receivers in the running controller's configuration fit
//! those that the CronJobs name, whether notifications reach them, and whether there is a heartbeat.

use std::collections::BTreeSet;

use anyhow::ensure;
use k8s_openapi::api::core::v1::Event;
use kube::api::ListParams;
use serde_json::Value;

use super::{Client, CommandReporter, CommandScope, CronJobRecord, Installation, Workload};
use crate::client::collection;
use crate::model::{Adoption, FAILING_REASON, REJECTED_REASON};
use crate::notify::{Directory, NotificationConfig};
use crate::plan::PREFIX;

/// The chart keeps the configuration file in this annotation of the Pods.
const CONFIG_ANNOTATION: &str = "cronjob-controller.dev/config";

/// How many events of one reason are reported.
const MAX_FAULTS: usize = 10;

/// What `doctor` needs of the controller's configuration.
#[derive(Default)]
pub(crate) struct Receivers {
    directory: Directory,
    has_heartbeat: bool,
}

impl Receivers {
    pub(crate) fn of(config: &NotificationConfig) -> Self {
        Self { directory: config.directory(), has_heartbeat: config.heartbeat.is_some() }
    }
}

/// Reads the leader's configuration file from an annotation of its Pod. Returns `None` if the leader runs without a
/// file, and fails if it may have one that is not in the annotation.
pub(crate) async fn leader_config(client: &Client, installation: &Installation) -> anyhow::Result<Option<String>> {
    let pod = Workload::of_leader(client, installation).await?;
    if let Some(text) = pod.annotation(CONFIG_ANNOTATION) {
        return Ok(Some(text.to_owned()));
    }
    let name = pod.pod_name().unwrap_or_default();
    ensure!(!pod.containers().any(may_have_config), "the configuration file of Pod {name} is not in its annotations");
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
/// `receivers` holds the configured ones, or the reason why they could not be read.
pub(super) fn check_receivers(
    cronjobs: &[CronJobRecord],
    receivers: &anyhow::Result<Receivers>,
    report: &dyn CommandReporter,
) {
    let directory = receivers.as_ref().map(|receivers| &receivers.directory);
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

/// Warns if CronJobs are adopted, and nothing outside the cluster would notice that the installation is gone.
pub(super) fn check_heartbeat(
    cronjobs: &[CronJobRecord],
    receivers: &anyhow::Result<Receivers>,
    report: &dyn CommandReporter,
) {
    let has_adopted = cronjobs.iter().any(|entry| entry.adoption == Adoption::Marked);
    if has_adopted && receivers.as_ref().is_ok_and(|receivers| !receivers.has_heartbeat) {
        report.warning(
            "CronJobs are adopted, but there is no heartbeat, so they would stop unnoticed if the installation were \
             deleted; set notifications.heartbeat"
                .to_owned(),
        );
    }
}

/// Warns of the receivers that notifications do not reach. The leader repeats its event until a receiver accepts one.
pub(super) async fn check_deliveries(client: &Client, scope: &CommandScope, report: &dyn CommandReporter) {
    for reason in [REJECTED_REASON, FAILING_REASON] {
        let selectors = ListParams::default().fields(&format!("involvedObject.kind=CronJob,reason={reason}"));
        let mut messages = BTreeSet::new();
        for namespace in &scope.namespaces {
            let visit = |text: &str| {
                let event: Option<Event> = serde_json::from_str(text).ok();
                messages.extend(event.and_then(|event| event.message));
            };
            let path = collection::<Event>(namespace.as_deref());
            if let Err(failure) = client.list_text(&path, &selectors, visit).await {
                return report.warning(format!("cannot check whether notifications reach the receivers: {failure}"));
            }
        }
        messages.into_iter().take(MAX_FAULTS).for_each(|message| report.warning(message));
    }
}
