//! The other clients that own a CronJob's fields: who would undo a command's change, and how to give a field back.
//!
//! A patch takes each field that it changes from its field managers, whose next server-side apply then conflicts. So a
//! command notes those managers in an annotation, and the command that undoes the change restores their entries in
//! `metadata.managedFields`. That needs a patch of its own, because changing the value would take the field again.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::{Value, json};

use super::{Client, DryRun, MERGE_PATCH};
use crate::model::{DEADLINE_ANNOTATION, MANAGED_LABEL, PREVIOUS_MANAGERS_ANNOTATION};

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// Helm without server-side apply, which restores the fields that its chart sets.
const HELM: &str = "helm";
/// The typed resources of Terraform's Kubernetes provider, which restore the whole object.
const TERRAFORM: &str = "HashiCorp";

/// A path in a CronJob.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Field(pub(crate) &'static [&'static str]);

impl Field {
    pub(crate) const DEADLINE: Self = Self(&["spec", "startingDeadlineSeconds"]);
    pub(crate) const ANNOTATED_DEADLINE: Self = Self(&["metadata", "annotations", DEADLINE_ANNOTATION]);
    pub(crate) const LABEL: Self = Self(&["metadata", "labels", MANAGED_LABEL]);
    pub(crate) const SUSPEND: Self = Self(&["spec", "suspend"]);
    const NOTE: Self = Self(&["metadata", "annotations", PREVIOUS_MANAGERS_ANNOTATION]);

    pub(crate) fn of(self, object: &Value) -> &Value {
        self.0.iter().fold(object, |value, name| &value[name])
    }

    /// The keys that lead to it in an entry of `managedFields`.
    fn keys(self) -> impl Iterator<Item = String> {
        std::iter::once("fieldsV1".to_owned()).chain(self.0.iter().map(|name| format!("f:{name}")))
    }

    fn is_in(self, entry: &Value) -> bool {
        self.keys().fold(entry, |value, key| &value[key]).is_object()
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("."))
    }
}

/// A client that would undo a change.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Rival {
    /// A field manager that uses server-side apply.
    Applier(String),
    Helm,
    Terraform,
    LastApplied,
    /// The `Kind/name` of the CronJob's controller.
    Operator(String),
}

impl Rival {
    /// A sentence without its full stop. `effect` says what happens if `field` is restored.
    pub(crate) fn describe(&self, field: Field, effect: &str) -> String {
        match self {
            Self::Applier(manager) => format!(
                "{manager} has set {field} by server-side apply. An apply, upgrade or rollback with that field fails with a \
                 conflict or, if forced, {effect}"
            ),
            Self::Helm => format!("if the chart sets {field}, the next helm upgrade or rollback {effect}"),
            Self::Terraform => format!("Terraform restores {field}, so its next apply {effect}"),
            Self::LastApplied => {
                format!("the last applied manifest has another {field}, so the next kubectl apply or sync {effect}")
            }
            Self::Operator(owner) => format!("its owner {owner} may restore {field}, which {effect}"),
        }
    }
}

/// The ownership recorded in one CronJob.
pub(crate) struct Owners<'a>(pub(crate) &'a Value);

impl Owners<'_> {
    /// The clients that would change `field` again if it had `value`.
    pub(crate) fn rivals(&self, field: Field, value: &Value) -> Vec<Rival> {
        let previous = self.previous().remove(&field.to_string()).unwrap_or_default();
        let disagrees = |entry: &Value| match field.is_in(entry) {
            true => field.of(self.0) != value,
            // It lost the field to the current value. Any other value is taken to restore its own.
            false => previous.contains(manager(entry)) && field.of(self.0) == value,
        };
        let rival = |entry: &Value| match manager(entry) {
            name if is_applier(entry) => disagrees(entry).then(|| Rival::Applier(name.to_owned())),
            HELM => disagrees(entry).then_some(Rival::Helm),
            TERRAFORM => Some(Rival::Terraform),
            _ => None,
        };
        let mut rivals: Vec<_> = self.entries().filter_map(rival).collect();
        let metadata = &self.0["metadata"];
        let applied: Option<Value> = metadata["annotations"][LAST_APPLIED].as_str().and_then(|it| it.parse().ok());
        if applied.is_some_and(|applied| ![&Value::Null, value].contains(&field.of(&applied))) {
            rivals.push(Rival::LastApplied);
        }
        let mut references = metadata["ownerReferences"].as_array().into_iter().flatten();
        if let Some(owner) = references.find(|owner| owner["controller"] == true) {
            let [kind, name] = ["kind", "name"].map(|key| owner[key].as_str().unwrap_or_default());
            rivals.push(Rival::Operator(format!("{kind}/{name}")));
        }
        rivals
    }

    pub(crate) fn has_applier(&self) -> bool {
        self.entries().any(is_applier)
    }

    pub(crate) fn is_applied(&self, field: Field) -> bool {
        self.entries().any(|entry| is_applier(entry) && field.is_in(entry))
    }

    /// Adds to a merge patch the note of the managers that it takes `fields` from.
    pub(crate) fn remember(&self, fields: &[Field], mut patch: Value) -> Value {
        let mut previous = self.previous();
        for field in fields.iter().filter(|field| field.of(&patch) != field.of(self.0)) {
            for entry in
                self.entries().filter(|entry| field.is_in(entry) && (is_applier(entry) || manager(entry) == HELM))
            {
                previous.entry(field.to_string()).or_default().insert(manager(entry).to_owned());
            }
        }
        if previous != self.previous() {
            patch["metadata"]["annotations"][PREVIOUS_MANAGERS_ANNOTATION] = json!(previous).to_string().into();
        }
        patch
    }

    /// The merge patch that moves `fields` from the manager `own` to their noted managers, if any. `None` if there is
    /// nothing to move.
    pub(crate) fn give_back(&self, own: &str, fields: &[Field]) -> Option<Value> {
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
            entries.iter_mut().for_each(|entry| _ = remove(entry, &Field::NOTE.keys().collect::<Vec<_>>()));
        }
        let note = (!previous.is_empty()).then(|| json!(previous).to_string());
        (entries != *before || previous != self.previous()).then(
            || json!({"metadata": {"managedFields": entries, "annotations": {PREVIOUS_MANAGERS_ANNOTATION: note}}}),
        )
    }

    /// The entries for the object itself.
    fn entries(&self) -> impl Iterator<Item = &Value> {
        self.0["metadata"]["managedFields"].as_array().into_iter().flatten().filter(|it| it["subresource"].is_null())
    }

    /// The noted managers, by field.
    fn previous(&self) -> BTreeMap<String, BTreeSet<String>> {
        let note = self.0["metadata"]["annotations"][PREVIOUS_MANAGERS_ANNOTATION].as_str();
        note.and_then(|note| serde_json::from_str(note).ok()).unwrap_or_default()
    }
}

fn manager(entry: &Value) -> &str {
    entry["manager"].as_str().unwrap_or_default()
}

fn is_applier(entry: &Value) -> bool {
    entry["operation"] == "Apply"
}

/// Removes a path, and the parents that it leaves empty. Owning those would keep an apply from removing the whole map.
fn remove(set: &mut Value, path: &[String]) -> bool {
    let (Some(set), Some((key, rest))) = (set.as_object_mut(), path.split_first()) else { return false };
    let is_left_empty = |child: &mut Value| remove(child, rest) && [json!({}), json!({".": {}})].contains(child);
    set.get_mut(key).is_some_and(|child| rest.is_empty() || is_left_empty(child)) && set.remove(key).is_some()
}

/// Whether an admission policy keeps the CronJob at `path` adopted when a manifest sets a deadline. Changes nothing.
pub(crate) async fn is_readopted(client: &Client, path: &str) -> bool {
    let client = Client { dry_run: DryRun::Server, ..client.clone() };
    let patch = json!({"spec": {"startingDeadlineSeconds": 1}}).to_string().into_bytes();
    matches!(client.patch(path, MERGE_PATCH, patch).await, Ok(Some(object)) if *Field::DEADLINE.of(&object) == 0)
}
