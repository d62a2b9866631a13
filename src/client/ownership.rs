//! Field ownership in a CronJob: finds the clients that would revert a command's change, and returns a field to its
//! previous field managers.
//!
//! A patch takes the ownership of each field that it changes, so the next server-side apply of the previous manager
//! fails with a conflict. A command therefore records the previous managers in an annotation, and the command that
//! undoes the change (`resume` or `release`) restores their entries in `metadata.managedFields`. That needs a separate
//! patch, because a patch that also changed the value would take the ownership again.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::{Value, json};

use super::{Client, DryRun, MERGE_PATCH};
use crate::model::{DEADLINE_ANNOTATION, MANAGED_LABEL, PREVIOUS_MANAGERS_ANNOTATION};
use crate::plan::PREFIX;

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The field manager of Helm without server-side apply. Helm restores the fields that its chart sets.
const HELM: &str = "helm";
/// The field manager of the typed resources of Terraform's Kubernetes provider, which restore the whole object.
const TERRAFORM: &str = "HashiCorp";
/// The annotation by which Argo CD recognizes its objects.
const ARGO_CD_TRACKING: FieldPath = FieldPath(&["metadata", "annotations", "argocd.argoproj.io/tracking-id"]);
/// The labels that Flux gives to the objects of a HelmRelease and of a Kustomization.
const FLUX_LABELS: [&str; 2] = ["helm.toolkit.fluxcd.io/name", "kustomize.toolkit.fluxcd.io/name"];
/// The field manager of Flux's Kustomizations.
const KUSTOMIZE_CONTROLLER: &str = "kustomize-controller";
/// The field manager of Flux's HelmReleases, with or without server-side apply.
const HELM_CONTROLLER: &str = "helm-controller";

/// The path of a field in a CronJob, such as `["spec", "suspend"]`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FieldPath(pub(crate) &'static [&'static str]);

impl FieldPath {
    pub(crate) const DEADLINE: Self = Self(&["spec", "startingDeadlineSeconds"]);
    pub(crate) const ANNOTATED_DEADLINE: Self = Self(&["metadata", "annotations", DEADLINE_ANNOTATION]);
    pub(crate) const LABEL: Self = Self(&["metadata", "labels", MANAGED_LABEL]);
    pub(crate) const SUSPEND: Self = Self(&["spec", "suspend"]);
    const PREVIOUS_MANAGERS: Self = Self(&["metadata", "annotations", PREVIOUS_MANAGERS_ANNOTATION]);

    /// The value of the field in `object`, or `null` if it is not set.
    pub(crate) fn of(self, object: &Value) -> &Value {
        self.0.iter().fold(object, |value, name| &value[name])
    }

    /// The path of the field within an entry of `managedFields`.
    fn keys(self) -> impl Iterator<Item = String> {
        std::iter::once("fieldsV1".to_owned()).chain(self.0.iter().map(|name| format!("f:{name}")))
    }

    /// Whether this entry of `managedFields` owns the field.
    fn is_in(self, entry: &Value) -> bool {
        self.keys().fold(entry, |value, key| &value[key]).is_object()
    }
}

impl fmt::Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("."))
    }
}

/// Another client that manages the CronJob and would revert a command's change.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConflictingOwner {
    /// A field manager that uses server-side apply, other than those of Flux, which always force it.
    Applier(String),
    FluxKustomization,
    FluxHelmRelease,
    Helm,
    Terraform,
    /// Client-side `kubectl apply`, whose `last-applied-configuration` annotation has another value for the field.
    LastApplied,
    /// Argo CD with `Replace=true`, which drops whatever the manifest lacks.
    Replacer,
    /// The `Kind/name` of the owner reference that controls the CronJob.
    Operator(String),
}

impl ConflictingOwner {
    /// The client behind an entry of `managedFields`, if it is known to restore its fields.
    fn of(entry: &Value) -> Option<Self> {
        match manager(entry) {
            KUSTOMIZE_CONTROLLER if is_applier(entry) => Some(Self::FluxKustomization),
            HELM_CONTROLLER => Some(Self::FluxHelmRelease),
            name if is_applier(entry) => Some(Self::Applier(name.to_owned())),
            HELM => Some(Self::Helm),
            TERRAFORM => Some(Self::Terraform),
            _ => None,
        }
    }

    /// The text of a warning, without a final period. `effect` describes the consequence of reverting `field`.
    pub(crate) fn describe(&self, field: FieldPath, effect: &str) -> String {
        match self {
            Self::Applier(manager) => format!(
                "{manager} has set {field} by server-side apply. An apply, upgrade or rollback with that field fails with a \
                 conflict or, if forced, {effect}"
            ),
            Self::FluxKustomization => format!("a Kustomization sets {field}, so at its next interval Flux {effect}"),
            // Without server-side apply, Helm also owns the fields that the API server has defaulted.
            Self::FluxHelmRelease => {
                format!(
                    "if the chart sets {field}, Flux's next drift correction or upgrade of the HelmRelease {effect}"
                )
            }
            Self::Helm => format!("if the chart sets {field}, the next helm upgrade or rollback {effect}"),
            Self::Terraform => format!("Terraform restores {field}, so its next apply {effect}"),
            Self::LastApplied => {
                format!("the last applied manifest has another {field}, so the next kubectl apply or sync {effect}")
            }
            Self::Replacer => format!("Argo CD seems to sync it with Replace=true, so the next sync {effect}"),
            Self::Operator(owner) => format!("its owner {owner} may restore {field}, which {effect}"),
        }
    }
}

/// Reads the ownership information in the JSON of one object, usually a CronJob.
pub(crate) struct FieldOwners<'a>(pub(crate) &'a Value);

impl FieldOwners<'_> {
    /// The clients that would change `field` again if a command set it to `value`.
    pub(crate) fn conflicting_owners(&self, field: FieldPath, value: &Value) -> BTreeSet<ConflictingOwner> {
        // A manager can have two entries, one for its applies and one for its updates.
        let mut displaced = self.previous().remove(&field.to_string()).unwrap_or_default();
        for entry in self.entries().filter(|entry| field.is_in(entry)) {
            displaced.remove(manager(entry));
        }
        let disagrees = |entry: &Value| match field.is_in(entry) {
            true => field.of(self.0) != value,
            // This manager lost the field when an earlier command set the current value, so it disagrees with that
            // value and with a removal. Any other value is assumed to restore the manager's own.
            false => displaced.contains(manager(entry)) && (field.of(self.0) == value || value.is_null()),
        };
        let mut conflicting_owners = BTreeSet::new();
        for entry in self.entries() {
            let Some(owner) = ConflictingOwner::of(entry) else { continue };
            if owner == ConflictingOwner::Terraform || disagrees(entry) {
                conflicting_owners.insert(owner);
            }
        }
        let metadata = &self.0["metadata"];
        let applied: Option<Value> = metadata["annotations"][LAST_APPLIED].as_str().and_then(|text| text.parse().ok());
        if applied.is_some_and(|applied| ![&Value::Null, value].contains(&field.of(&applied))) {
            conflicting_owners.insert(ConflictingOwner::LastApplied);
        }
        if self.is_reverted_by_replace(field, value) {
            conflicting_owners.insert(ConflictingOwner::Replacer);
        }
        let mut references = metadata["ownerReferences"].as_array().into_iter().flatten();
        if let Some(owner) = references.find(|owner| owner["controller"] == true) {
            let [kind, name] = ["kind", "name"].map(|key| owner[key].as_str().unwrap_or_default());
            conflicting_owners.insert(ConflictingOwner::Operator(format!("{kind}/{name}")));
        }
        conflicting_owners
    }

    /// The clients that have set `field`, and would set it again if the command with the field manager `own` removed it.
    pub(crate) fn owners_against_removal(&self, own: &str, field: FieldPath) -> BTreeSet<ConflictingOwner> {
        let setters = Vec::from_iter(self.entries().filter(|entry| field.is_in(entry)).map(manager));
        let mut owners = self.conflicting_owners(field, &Value::Null);
        // These two conflict with any change, so they count here only if they have set the field.
        owners.retain(|owner| match owner {
            ConflictingOwner::Terraform => setters.contains(&TERRAFORM),
            ConflictingOwner::Operator(_) => setters.iter().any(|name| *name != own && !is_kubectl(name)),
            _ => true,
        });
        owners
    }

    pub(crate) fn is_synced_by_argo_cd(&self) -> bool {
        ARGO_CD_TRACKING.of(self.0).is_string()
    }

    /// Whether Argo CD or Flux syncs the object.
    pub(crate) fn is_synced_from_git(&self) -> bool {
        self.is_synced_by_argo_cd() || FLUX_LABELS.iter().any(|label| self.0["metadata"]["labels"][label].is_string())
    }

    /// Whether Argo CD replaces the whole object. Each of its other ways to sync leaves a trace of an apply.
    pub(crate) fn is_replaced_on_sync(&self) -> bool {
        self.is_synced_by_argo_cd() && self.0["metadata"]["annotations"][LAST_APPLIED].is_null() && !self.has_applier()
    }

    fn is_reverted_by_replace(&self, field: FieldPath, value: &Value) -> bool {
        if !self.is_replaced_on_sync() {
            return false;
        }
        let is_in_manifest = self.entries().any(|entry| ARGO_CD_TRACKING.is_in(entry) && field.is_in(entry));
        let is_default = matches!(value, Value::Null | Value::Bool(false));
        if is_in_manifest { field.of(self.0) != value } else { !is_default }
    }

    /// Our labels and annotations that kubectl has set on an object of Flux, which removes them at its next apply.
    pub(crate) fn removed_by_flux(&self) -> Vec<&str> {
        let Some(flux) = self.entries().find(|entry| is_applier(entry) && manager(entry) == KUSTOMIZE_CONTROLLER)
        else {
            return Vec::new();
        };
        let mut removed = Vec::new();
        for map in ["labels", "annotations"] {
            let keys = self.0["metadata"][map].as_object().into_iter().flat_map(|map| map.keys());
            for key in keys.filter(|key| key.starts_with(PREFIX)) {
                let owns =
                    |entry: &Value| entry["fieldsV1"]["f:metadata"][format!("f:{map}")][format!("f:{key}")].is_object();
                if !owns(flux) && self.entries().any(|entry| is_kubectl(manager(entry)) && owns(entry)) {
                    removed.push(key.as_str());
                }
            }
        }
        removed
    }

    /// Whether `field` would stay if a manifest that is applied on the server no longer had it.
    pub(crate) fn outlasts_apply(&self, field: FieldPath) -> bool {
        self.has_applier() && self.entries().any(|entry| !is_applier(entry) && field.is_in(entry))
    }

    /// Whether any field manager uses server-side apply.
    pub(crate) fn has_applier(&self) -> bool {
        self.entries().any(is_applier)
    }

    /// Whether a field manager owns `field` through server-side apply.
    pub(crate) fn is_applied(&self, field: FieldPath) -> bool {
        self.entries().any(|entry| is_applier(entry) && field.is_in(entry))
    }

    /// Extends a merge patch so that it records, in an annotation, the managers that lose one of `fields` by it.
    pub(crate) fn record_previous_managers(&self, fields: &[FieldPath], mut patch: Value) -> Value {
        let mut previous = self.previous();
        for field in fields.iter().filter(|field| field.of(&patch) != field.of(self.0)) {
            for entry in self.entries().filter(|entry| field.is_in(entry) && needs_ownership(entry)) {
                previous.entry(field.to_string()).or_default().insert(manager(entry).to_owned());
            }
        }
        if previous != self.previous() {
            patch["metadata"]["annotations"][PREVIOUS_MANAGERS_ANNOTATION] = json!(previous).to_string().into();
        }
        patch
    }

    /// Builds the merge patch that takes `fields` from the command's field manager `own` and returns them to their
    /// recorded previous managers, if any. Returns `None` if it would change nothing.
    pub(crate) fn restore_managers(&self, own: &str, fields: &[FieldPath]) -> Option<Value> {
        let before = self.0["metadata"]["managedFields"].as_array()?;
        let (mut entries, mut previous) = (before.clone(), self.previous());
        for &field in fields {
            let managers = previous.remove(&field.to_string()).filter(|_| !field.of(self.0).is_null());
            for entry in entries.iter_mut().filter(|entry| entry["subresource"].is_null()) {
                if manager(entry) == own && !is_applier(entry) {
                    remove(entry, &field.keys().collect::<Vec<_>>());
                } else if managers.as_ref().is_some_and(|managers| managers.contains(manager(entry))) {
                    *field.keys().fold(entry, |value, key| &mut value[key]) = json!({});
                }
            }
        }
        if previous.is_empty() {
            entries
                .iter_mut()
                .for_each(|entry| _ = remove(entry, &FieldPath::PREVIOUS_MANAGERS.keys().collect::<Vec<_>>()));
        }
        let recorded = (!previous.is_empty()).then(|| json!(previous).to_string());
        (entries != *before || previous != self.previous()).then(
            || json!({"metadata": {"managedFields": entries, "annotations": {PREVIOUS_MANAGERS_ANNOTATION: recorded}}}),
        )
    }

    /// The entries of `managedFields`, without those for subresources such as `status`.
    fn entries(&self) -> impl Iterator<Item = &Value> {
        self.0["metadata"]["managedFields"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|entry| entry["subresource"].is_null())
    }

    /// The previous managers of each field, as recorded in the annotation.
    fn previous(&self) -> BTreeMap<String, BTreeSet<String>> {
        let annotation = self.0["metadata"]["annotations"][PREVIOUS_MANAGERS_ANNOTATION].as_str();
        annotation.and_then(|annotation| serde_json::from_str(annotation).ok()).unwrap_or_default()
    }
}

fn manager(entry: &Value) -> &str {
    entry["manager"].as_str().unwrap_or_default()
}

fn is_kubectl(manager: &str) -> bool {
    manager.starts_with("kubectl")
}

fn is_applier(entry: &Value) -> bool {
    entry["operation"] == "Apply"
}

/// Whether the manager of `entry` must get a field back. Terraform restores the whole object, whatever it owns.
fn needs_ownership(entry: &Value) -> bool {
    ConflictingOwner::of(entry).is_some_and(|owner| owner != ConflictingOwner::Terraform)
}

/// Removes `path` from a field set, along with the parents that become empty, and returns whether it removed a key of
/// `set` itself. A manager that still owned an empty parent would keep an apply from removing the whole map.
fn remove(set: &mut Value, path: &[String]) -> bool {
    let (Some(set), Some((key, rest))) = (set.as_object_mut(), path.split_first()) else { return false };
    let is_left_empty = |child: &mut Value| remove(child, rest) && [json!({}), json!({".": {}})].contains(child);
    set.get_mut(key).is_some_and(|child| rest.is_empty() || is_left_empty(child)) && set.remove(key).is_some()
}

/// Whether an admission policy resets `spec.startingDeadlineSeconds` to 0, and so keeps the CronJob at `path` adopted,
/// when a manifest sets another deadline. This is tested with a server-side dry run.
pub(crate) async fn is_readopted(client: &Client, path: &str) -> bool {
    let client = Client { dry_run: DryRun::Server, ..client.clone() };
    let patch = json!({"spec": {"startingDeadlineSeconds": 1}}).to_string().into_bytes();
    matches!(client.patch(path, MERGE_PATCH, patch).await, Ok(Some(object)) if *FieldPath::DEADLINE.of(&object) == 0)
}
