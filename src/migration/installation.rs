//! Identifies an installation of the controller, lists the RBAC permissions that its service account needs, and checks
//! them with access reviews.

use std::fmt;

use k8s_openapi::api::core::v1::ServiceAccount;
use serde_json::json;

use super::Workload;
use crate::api::wire;
use crate::client::{Client, DEFAULT_LEASE, Leader, UNDER_GITOPS, collection, read_leader};
use crate::clock::Clock;
use crate::model::{ApiFailure, Flavor, JOB_CONTROLLER_NAME, ObjectKey};
use crate::util::percent;

/// The installed controller that a command works with.
pub(crate) struct Installation {
    pub(crate) lease: ObjectKey,
    pub(crate) service_account: ObjectKey,
    /// The `spec.managedBy` of its Job controller.
    pub(crate) job_controller: String,
    pub(crate) clock: Clock,
    /// `None` if it was not looked up, or not found.
    pub(crate) workload: Option<Workload>,
}

impl Installation {
    pub(super) async fn leader(&self, client: &Client) -> Result<Leader, ApiFailure> {
        read_leader(client, &self.lease, self.clock.wall()).await
    }

    /// Whether the service account is known not to exist.
    pub(super) async fn lacks_account(&self, client: &Client) -> bool {
        let ObjectKey { namespace, name } = &self.service_account;
        let path = format!("{}/{}", collection::<ServiceAccount>(Some(namespace)), percent::encode(name));
        matches!(client.find(&path).await, Ok(None))
    }

    /// Names the service account for a message about its permissions.
    pub(super) async fn describe_account(&self, client: &Client) -> String {
        let remark = if self.lacks_account(client).await { "which does not exist; " } else { "" };
        let advice = match self.workload {
            Some(_) => "see --service-account",
            None => "no installation was found; see --lease and --service-account",
        };
        format!("service account {} ({remark}{advice})", self.service_account)
    }

    /// The command that releases a CronJob and waits for the Jobs of this installation's Job controller.
    pub(super) fn release_and_wait(&self) -> String {
        let mut command = "release --wait=1h".to_owned();
        for (flag, value, default) in [
            ("lease", &self.lease.to_string(), DEFAULT_LEASE),
            ("job-controller-name", &self.job_controller, JOB_CONTROLLER_NAME),
        ] {
            if value != default {
                command += &format!(" --{flag}={}", shlex::try_quote(value).unwrap_or_default());
            }
        }
        command
    }

    /// How to turn an installation that only observes CronJobs into one that runs them, and keep its other settings.
    pub(super) async fn upgrade_advice(&self, client: &Client) -> String {
        const WITHOUT_HELM: &str =
            "Without Helm, apply deploy/install-managed.yaml, or base your overlay on overlays/managed";
        // A sync would undo a change that is made by hand, or part of it, and the adopted CronJobs would then stop.
        if let Some(workload) = &self.workload
            && workload.is_synced_from_git(client, self).await
        {
            return "change the controller in Git, from where Argo CD or Flux syncs it: set the chart values \
                    cronJobs=marked and rbac.jobs=true, or base your overlay on overlays/managed"
                .to_owned();
        }
        let release = self.workload.as_ref().and_then(Workload::release).unwrap_or("cronjob-controller");
        if self.workload.as_ref().is_some_and(|workload| !workload.has_this_chart()) {
            return format!(
                "add cronJobs=marked and rbac.jobs=true to this chart's values in the Helm release {release}, and \
                 upgrade it as you usually do. {UNDER_GITOPS}. {WITHOUT_HELM}"
            );
        }
        let helm = client.invocation.helm(&format!(
            "upgrade {release} deploy/helm/cronjob-controller -n {} --reset-then-reuse-values \
             --set cronJobs=marked,rbac.jobs=true",
            self.service_account.namespace
        ));
        format!("run `{helm}` and add both values to your values file. {UNDER_GITOPS}. {WITHOUT_HELM}")
    }
}

/// The user name that a service account authenticates as.
pub(super) fn user_name(account: &ObjectKey) -> String {
    format!("system:serviceaccount:{}:{}", account.namespace, account.name)
}

/// An RBAC rule: the API group, the resource and the verbs.
pub(super) type Rule = (&'static str, &'static str, &'static [&'static str]);

pub(super) const EVENT_RULE: Rule = ("", "events", &["create", "patch"]);

pub(super) const CALENDAR_RULE: Rule = ("", "configmaps", &["list", "watch"]);

pub(super) const DIAGNOSIS_RULES: [Rule; 2] = [("", "pods", &["list", "watch"]), ("", "events", &["list", "watch"])];

pub(super) const LOG_RULE: Rule = ("", "pods/log", &["get"]);

pub(super) const JOB_CONTROLLER_RULES: [Rule; 3] = [
    ("batch", "jobs/status", &["patch"]),
    ("batch", "jobs/finalizers", &["update"]),
    ("", "pods", &["list", "watch", "create", "patch", "delete"]),
];

/// The permissions needed to run the CronJobs of one API.
pub(super) fn cronjob_rules(flavor: Flavor) -> [Rule; 4] {
    let group = wire(flavor).group;
    [
        match flavor {
            Flavor::Kubernetes => (group, "cronjobs", &["get", "list", "watch"]),
            Flavor::Volcano => (group, "cronjobs", &["get", "list", "watch", "patch"]),
        },
        (group, "cronjobs/status", &["patch"]),
        (group, "cronjobs/finalizers", &["update"]),
        (group, "jobs", &["get", "list", "watch", "create", "patch", "delete"]),
    ]
}

/// The permissions that an installation needs if it only observes CronJobs.
pub(super) fn observer_rules(flavor: Flavor) -> [Rule; 2] {
    ["cronjobs", "jobs"].map(|resource| -> Rule { (wire(flavor).group, resource, &["get", "list", "watch"]) })
}

/// The optional permissions with which an observing installation stores run histories, and adds to the status a Job
/// that the built-in controller failed to record (`lost-job-recorded` in `docs/parity.md`).
pub(super) fn history_rules(flavor: Flavor) -> Vec<Rule> {
    let resources: &[&str] = match flavor {
        Flavor::Kubernetes => &["cronjobs/status"],
        Flavor::Volcano => &["cronjobs", "cronjobs/status"],
    };
    resources.iter().map(|resource| (wire(flavor).group, *resource, &["patch"][..])).collect()
}

/// A clause that names the chart value which grants `rules`. It is empty unless they include that for calendars.
pub(super) fn remedy<'a>(rules: impl IntoIterator<Item = &'a Rule>) -> &'static str {
    let has_calendars = rules.into_iter().any(|rule| *rule == CALENDAR_RULE);
    if has_calendars { "; calendars need the chart value rbac.calendars" } else { "" }
}

/// Permissions that a service account lacks. They are displayed as a list.
#[derive(Default)]
pub(super) struct MissingPermissions(Vec<(Rule, &'static str)>);

impl MissingPermissions {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn remedy(&self) -> &'static str {
        remedy(self.0.iter().map(|(rule, _)| rule))
    }
}

impl fmt::Display for MissingPermissions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut permissions = Vec::new();
        for ((group, target, _), verb) in &self.0 {
            permissions.push(format!("{verb} {target} ({})", if group.is_empty() { "core" } else { group }));
        }
        formatter.write_str(&permissions.join(", "))
    }
}

/// The permissions in `rules` that a service account lacks, in one namespace or cluster-wide.
pub(super) async fn missing_permissions(
    client: &Client,
    account: &ObjectKey,
    namespace: Option<&str>,
    rules: &[Rule],
) -> Result<MissingPermissions, ApiFailure> {
    const API: &str = "/apis/authorization.k8s.io/v1";
    // A namespace administrator may create a LocalSubjectAccessReview, but not a SubjectAccessReview.
    let path = match namespace {
        Some(namespace) => format!("{API}/namespaces/{}/localsubjectaccessreviews", percent::encode(namespace)),
        None => format!("{API}/subjectaccessreviews"),
    };
    let user = user_name(account);
    let own_group = format!("system:serviceaccounts:{}", account.namespace);
    let groups = ["system:authenticated", "system:serviceaccounts", &own_group];
    let mut missing = Vec::new();
    for rule @ &(group, target, verbs) in rules {
        let (resource, subresource) = target.split_once('/').unwrap_or((target, ""));
        for verb in verbs {
            let attributes = json!({
                "namespace": namespace, "group": group, "resource": resource, "subresource": subresource, "verb": verb,
            });
            let spec = json!({"user": user, "groups": groups, "resourceAttributes": attributes});
            let review = json!({"metadata": {"namespace": namespace}, "spec": spec});
            if client.review(&path, &review).await?["status"]["allowed"] != true {
                missing.push((*rule, *verb));
            }
        }
    }
    Ok(MissingPermissions(missing))
}
