//! A check of `doctor`: finds the Jobs and Pods that the API server has rejected, from the CronJobs' run histories and
//! from events.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Event;
use kube::api::ListParams;
use serde_json::Value;

use super::jobs::JobEntry;
use super::{Client, CommandReporter, CommandScope, CronJobRecord, Installation};
use crate::api::rfc3339;
use crate::client::collection;
use crate::model::CreateError;

/// Reports each CronJob whose latest attempt to create a Job was rejected. Also reports each Job of the installation's
/// Job controller that is stuck because creating a Pod, or removing a Pod's finalizer, was rejected.
pub(super) async fn check_rejections(
    client: &Client,
    scope: &CommandScope,
    installation: &Installation,
    cronjobs: &[CronJobRecord],
    jobs: &[JobEntry],
    report: &dyn CommandReporter,
) {
    for entry in cronjobs {
        let error = entry.history.get().scheduling.create_error.as_deref();
        if let Some(CreateError { at, message }) =
            error.filter(|error| Some(error.at) > entry.status.last_schedule_time)
        {
            report.error(format!(
                "{entry}: the Job for {} was rejected, and no run has started since: {message}",
                rfc3339(*at, 0)
            ));
        }
    }
    let waiting = jobs.iter().filter(|job| job.depends_on(&installation.job_controller) && !job.has_active_pods);
    let mut waiting: BTreeMap<_, _> = waiting.map(|entry| (entry.job.uid.as_str(), entry)).collect();
    for reason in ["FailedRemoveFinalizer", "FailedCreate"] {
        let selectors = ListParams::default().fields(&format!("involvedObject.kind=Job,reason={reason}"));
        for namespace in &scope.namespaces {
            if waiting.is_empty() {
                return;
            }
            let visit = |text: &str| {
                let event: Value = text.parse().unwrap_or_default();
                if let Some(job) = event["involvedObject"]["uid"].as_str().and_then(|uid| waiting.remove(uid)) {
                    let message = event["message"].as_str().unwrap_or_default();
                    report.error(format!("{job} is unfinished and has no active Pod: {message}"));
                }
            };
            if let Err(failure) = client.list_text(&collection::<Event>(namespace.as_deref()), &selectors, visit).await
            {
                return report.warning(format!("cannot check for rejected Pods: {failure}"));
            }
        }
    }
}
