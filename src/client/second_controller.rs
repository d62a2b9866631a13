//! Notices that the built-in CronJob controller is still on, beside an installation that is meant to replace it.
//!
//! No API shows which controllers kube-controller-manager runs, so the evidence is a Job that it has created. Without
//! such evidence there is no finding.

use serde_json::Value;

use super::{Client, CronJobRecord, Leader, UNDER_GITOPS};
use crate::api::rfc3339;
use crate::model::{Flavor, Job, WallTime};

/// The built-in controller's names in `metadata.managedFields`. The name is that of the binary, and k3s and MicroK8s
/// link kube-controller-manager into their own.
const BUILT_IN_MANAGERS: [&str; 3] = ["kube-controller-manager", "k3s", "kubelite"];
const VOLCANO_MANAGER: &str = "vc-controller-manager";

/// Helm's arguments for running only adopted CronJobs. They keep the release's other values, and the alerts of the
/// CronJobs that are not adopted.
const TO_MANAGED: &str = "--reset-then-reuse-values --set cronJobs=marked,rbac.jobs=true,observe=all";

/// A CronJob that both controllers may run.
pub(crate) struct Suspect<'a> {
    cronjob: &'a CronJobRecord,
    /// Its newest scheduled Job. If the built-in controller has created that, the suspicion is confirmed.
    pub(crate) job: &'a Job,
    pub(crate) created: WallTime,
}

impl<'a> Suspect<'a> {
    /// Returns `None` unless `leader` runs `cronjob` without adoption, and the newest scheduled one of its `jobs` was
    /// created in that leader's term.
    pub(crate) fn of(cronjob: &'a CronJobRecord, jobs: impl Iterator<Item = &'a Job>, leader: &Leader) -> Option<Self> {
        let Leader::Elected { since, .. } = *leader else { return None };
        if cronjob.flavor != Flavor::Kubernetes || !cronjob.is_run_unadopted_since(since) {
            return None;
        }
        let job = jobs.filter(|job| job.scheduled_time.is_some()).max_by_key(|job| job.scheduled_time)?;
        let created = job.creation_time.filter(|created| *created >= since)?;
        Some(Self { cronjob, job, created })
    }

    pub(crate) fn cronjob(&self) -> &CronJobRecord {
        self.cronjob
    }

    /// The evidence, what follows from it, and the remedy.
    pub(crate) fn warning(&self, client: &Client) -> String {
        let adopt = client.invocation.own(&format!("adopt {}", self.cronjob.arguments()));
        format!(
            "kube-controller-manager created its Job {} at {}, although cronjob-controller runs this CronJob. The \
             built-in controller ignores pause --until, jitter and all other policies. If it has been turned off \
             since, this is expected. Otherwise change to the mode of values-managed.yaml: add `{TO_MANAGED}` to \
             `helm upgrade`. Also put these values into your values file, or the next upgrade undoes them. \
             {UNDER_GITOPS}. Without Helm, see \"Plain manifests\" in docs/start/install.md. Then adopt each CronJob \
             that has a policy, as with `{adopt}`",
            self.job.key.name,
            rfc3339(self.created, 0)
        )
    }
}

/// Whether the built-in controller has created `job`. As the Job controller it also writes the status of other Jobs.
pub(crate) fn is_created_by_built_in(job: &Value) -> bool {
    is_created_by(job, &BUILT_IN_MANAGERS)
}

/// Whether the built-in controller or Volcano's has created `job`, and not a user.
pub(crate) fn is_created_by_other_controller(job: &Value) -> bool {
    is_created_by_built_in(job) || is_created_by(job, &[VOLCANO_MANAGER])
}

fn is_created_by(job: &Value, managers: &[&str]) -> bool {
    job["metadata"]["managedFields"].as_array().into_iter().flatten().any(|entry| {
        let has_subresource = entry["subresource"].as_str().is_some_and(|name| !name.is_empty());
        let is_named = managers.iter().any(|manager| entry["manager"] == *manager);
        is_named && !has_subresource && entry["fieldsV1"]["f:spec"].is_object()
    })
}
