//! Sets and removes a CronJob's adoption marks, and warns about the other clients, such as Helm or a GitOps tool, that
//! would revert the change.
//!
//! The marks are the label `cronjob-controller.dev/managed=true`, `spec.startingDeadlineSeconds: 0`, and an annotation
//! that keeps the real deadline.

use std::collections::BTreeSet;

use futures::{StreamExt, stream};
use serde_json::Value;

use super::{CONCURRENCY, Client, CommandReporter, CronJobRecord};
use crate::client::{ConflictingOwner, FieldOwners, FieldPath, Marks, is_readopted};
use crate::model::{Adoption, HAND_BACK_ANNOTATION};
use crate::plan::PREFIX;
use crate::util::percent;

/// Warns about each client that would revert the adoption of one of `entries`.
pub(super) async fn warn_of_conflicting_owners(
    client: &Client,
    entries: impl IntoIterator<Item = &CronJobRecord>,
    report: &dyn CommandReporter,
) {
    let entries = Vec::from_iter(entries);
    let namespaces = BTreeSet::from_iter(entries.iter().map(|entry| &*entry.key.namespace));
    let of_namespaces = stream::iter(namespaces).map(|name| namespace_warning(client, name)).buffered(CONCURRENCY);
    let of_cronjobs = stream::iter(&entries).map(|entry| entry.adoption_warnings(client)).buffered(CONCURRENCY);
    let of_namespaces = client.progress.count_stream("Checking namespaces", of_namespaces);
    let mut warnings: Vec<String> = of_namespaces.filter_map(std::future::ready).collect().await;
    warnings.extend(client.progress.count_stream("Checking field managers", of_cronjobs).concat().await);
    warnings.extend(entries.iter().filter_map(|entry| flux_warning(&entry.to_string(), &entry.json())));
    warnings.into_iter().for_each(|warning| report.warning(warning));
    advise_on_compare_options(client, &entries, report).await;
}

/// Names the option that Argo CD needs where an admission policy moves a deadline from the manifest into the
/// annotation. The Application is not read, so this is no warning.
async fn advise_on_compare_options(client: &Client, entries: &[&CronJobRecord], report: &dyn CommandReporter) {
    let mut tried_namespaces = BTreeSet::new();
    for entry in client.progress.count("Checking field managers", entries.iter()) {
        let has_deadline = matches!(entry.marks().deadline_s(), Ok(Some(_)));
        if has_deadline
            && FieldOwners(&entry.json()).is_synced_by_argo_cd()
            && tried_namespaces.insert(&entry.key.namespace)
            && is_readopted(client, &entry.path()).await
        {
            return report.info(format!(
                "Argo CD: an admission policy moves the deadline of CronJobs such as {entry}. Their Applications stay \
                 OutOfSync without the annotation argocd.argoproj.io/compare-options: \
                 ServerSideDiff=true,IncludeMutationWebhook=true"
            ));
        }
    }
}

/// The permission to read the namespace is optional.
async fn namespace_warning(client: &Client, name: &str) -> Option<String> {
    let namespace = client.get(&format!("/api/v1/namespaces/{}", percent::encode(name))).await.ok()?;
    flux_warning(&format!("namespace {name}"), &namespace)
}

fn flux_warning(name: &str, object: &Value) -> Option<String> {
    let keys = FieldOwners(object).removed_by_flux().join(", ");
    (!keys.is_empty()).then(|| format!("{name}: Flux removes what kubectl has set, so put this into Git: {keys}"))
}

impl CronJobRecord {
    async fn adoption_warnings(&self, client: &Client) -> Vec<String> {
        let conflicting_owners = FieldOwners(&self.json()).conflicting_owners(FieldPath::DEADLINE, &0.into());
        if conflicting_owners.is_empty() || is_readopted(client, &self.path()).await {
            return Vec::new();
        }
        let warning = |owner: &ConflictingOwner| {
            let remedy = match owner {
                ConflictingOwner::Terraform => {
                    "Use a kubernetes_manifest resource with the fields that `adopt -o patch` prints"
                }
                ConflictingOwner::Operator(_) => "Set the fields that `adopt -o patch` prints through that owner",
                _ => "Add the fields that `adopt -o patch` prints to the manifest",
            };
            format!(
                "{self}: {}. {remedy}",
                owner.describe(FieldPath::DEADLINE, "returns the CronJob to the built-in controller")
            )
        };
        conflicting_owners.iter().map(warning).collect()
    }

    /// Warnings about the clients that would undo the release. Call it while the CronJob is adopted.
    pub(super) fn release_warnings(&self) -> Vec<String> {
        let object = self.json();
        let is_adopter =
            |owner: &ConflictingOwner| !matches!(owner, ConflictingOwner::Terraform | ConflictingOwner::Operator(_));
        let conflicting_owners =
            FieldOwners(&object).conflicting_owners(FieldPath::LABEL, &Value::Null).into_iter().filter(is_adopter);
        let warning = |owner: ConflictingOwner| {
            let manifest = match owner {
                ConflictingOwner::Applier(manager) => format!("the manifest that {manager} applies"),
                ConflictingOwner::Helm => "its chart".to_owned(),
                ConflictingOwner::FluxHelmRelease => "its chart or its HelmRelease".to_owned(),
                ConflictingOwner::FluxKustomization | ConflictingOwner::Replacer => "its manifest in Git".to_owned(),
                _ => "the last applied manifest".to_owned(),
            };
            format!(
                "{self}: remove the adoption marks from {manifest}. Otherwise the next apply adopts it again or, if it \
                 restores only the deadline of 0, stops its runs"
            )
        };
        conflicting_owners.map(warning).collect()
    }

    /// Gives up the command's ownership of the marks after an adoption, so that a manager that uses server-side apply
    /// can change them without a conflict.
    ///
    /// The command keeps the label and the deadline until such a manager applies both, or an admission policy restores
    /// them. An apply that pruned only the label would leave the CronJob without a controller.
    pub(super) async fn share_marks(&mut self, client: &Client) -> anyhow::Result<()> {
        let object = self.json();
        let owners = FieldOwners(&object);
        if !owners.has_applier() {
            return Ok(());
        }
        let all = [FieldPath::ANNOTATED_DEADLINE, FieldPath::DEADLINE, FieldPath::LABEL];
        let is_applied = owners.is_applied(FieldPath::DEADLINE) && owners.is_applied(FieldPath::LABEL);
        let is_safe = is_applied || is_readopted(client, &self.path()).await;
        self.restore_managers(client, if is_safe { &all } else { &all[..1] }).await
    }

    /// The annotations that only this controller acts on, as a comma-separated list of keys: the CronJob's policies and
    /// its open run requests. `None` if there are none.
    pub(super) fn policy_keys(&self) -> Option<String> {
        let requests = self.open_requests().map(|request| format!("{PREFIX}run.{}", request.id));
        let keys: Vec<_> = self.marks().policies.iter().cloned().chain(requests).collect();
        (!keys.is_empty()).then(|| keys.join(", "))
    }

    /// Patches the marks to the result of `change`, and returns whether a patch was needed.
    pub(super) async fn set_marks(
        &mut self,
        client: &Client,
        change: fn(&Marks) -> anyhow::Result<Marks>,
    ) -> anyhow::Result<bool> {
        let make_patch = |live: &Self| {
            let target = change(live.marks())?;
            if target == *live.marks() {
                return Ok(None);
            }
            let mut patch = FieldOwners(&live.json()).record_previous_managers(&[FieldPath::DEADLINE], target.patch());
            // A release ends a hand-back. A separate write could conflict with the built-in controller's next run.
            if target.is_being_handed_back && target.adoption() != Adoption::Marked {
                patch["metadata"]["annotations"][HAND_BACK_ANNOTATION] = Value::Null;
            }
            Ok(Some(patch))
        };
        self.update(client, "", make_patch).await
    }
}
