//! A check of `doctor`: whether an installation that runs adopted CronJobs has a working watchdog.

use k8s_openapi::api::apps::v1::Deployment;
use serde_json::Value;

use super::{Client, CommandReporter, Installation};
use crate::client::collection;

pub(super) async fn check_watchdog(client: &Client, installation: &Installation, report: &dyn CommandReporter) {
    let Some(workload) = installation.workload.as_ref().filter(|workload| workload.runs_adopted_cronjobs()) else {
        return;
    };
    let namespace = &installation.service_account.namespace;
    let mut selector = "app.kubernetes.io/component=watchdog".to_owned();
    if let Some(release) = workload.release() {
        selector += &format!(",app.kubernetes.io/instance={release}");
    }
    let mut found: Option<Value> = None;
    let path = collection::<Deployment>(Some(namespace));
    if let Err(error) = client.list(&path, &selector, |object| found = Some(object.clone())).await {
        return report.info(format!("watchdog: not checked; {error:#}"));
    }
    let Some(deployment) = found else {
        if workload.version().is_some_and(|version| version.starts_with("0.6.")) {
            return report.info("watchdog: not checked, because it is a CronJob in 0.6".to_owned());
        }
        return report.warning(
            "there is no watchdog Deployment, which would tell the receivers when the controller is down. The chart \
             adds it with a default receiver other than Healthchecks, leader election, rbac.create, \
             serviceAccount.create and watchdog.create; kustomize has the component watchdog"
                .to_owned(),
        );
    };
    let name = deployment["metadata"]["name"].as_str().unwrap_or_default();
    if deployment["status"]["readyReplicas"].as_u64() > Some(0) {
        report.info(format!("watchdog: {name} is ready"));
    } else {
        let describe = client.invocation.kubectl(&format!("describe deployments,pods -n {namespace} -l {selector}"));
        report.warning(format!("the watchdog {name} has no ready Pod; see `{describe}`"));
    }
}
