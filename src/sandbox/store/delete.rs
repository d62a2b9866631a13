//! Handles delete and `deletecollection` requests, and empties terminating namespaces. The rules for a single object
//! are in `deletion`.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::deletion::{self, Deletion, Propagation};
use super::object::{Object, child_mut};
use super::write::unsaved;
use super::{Answer, ListSource, Store};
use crate::model::WallTime;
use crate::sandbox::call::Call;
use crate::sandbox::options::{Options, unsupported_dry_run};
use crate::sandbox::render::View;
use crate::sandbox::resources::{RESOURCES, Resource, find, stored_as};
use crate::sandbox::status::{Cause, Refusal};

const ORPHAN_WARNING: &str = "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to \
                              remove them or set propagationPolicy=Orphan to suppress this warning";

/// The options of a DELETE, from its body or, if that is empty, from the query.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct DeleteOptions {
    preconditions: Preconditions,
    propagation_policy: Option<String>,
    orphan_dependents: Option<bool>,
    grace_period_seconds: Option<i64>,
    dry_run: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Preconditions {
    uid: Option<String>,
    resource_version: Option<String>,
}

impl DeleteOptions {
    fn parse(call: &Call) -> Result<Self, Refusal> {
        let options: Self = if call.body.is_empty() {
            Self::of_query(&call.options)
        } else {
            serde_json::from_slice(&call.body).map_err(|error| {
                Refusal::bad_request(format!("couldn't get version/kind; json parse error: {error}"))
            })?
        };
        let causes = options.validation_errors();
        if causes.is_empty() { Ok(options) } else { Err(Refusal::invalid_options("DeleteOptions", causes)) }
    }

    fn of_query(query: &Options) -> Self {
        Self {
            preconditions: Preconditions::default(),
            propagation_policy: Some(query.propagation_policy.clone()).filter(|policy| !policy.is_empty()),
            orphan_dependents: query.orphan_dependents,
            grace_period_seconds: query.grace_period_s,
            dry_run: query.dry_run.clone(),
        }
    }

    fn validation_errors(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        if let (Some(policy), Some(_)) = (&self.propagation_policy, self.orphan_dependents) {
            let why = "orphanDependents and deletionPropagation cannot be both set";
            causes.push(Cause::of("propagationPolicy", &format!("Invalid value: \"{policy}\": {why}")));
        }
        if let Some(policy) = self.propagation_policy.as_deref()
            && !matches!(policy, "Foreground" | "Background" | "Orphan")
        {
            let supported = "supported values: \"Foreground\", \"Background\", \"Orphan\", \"nil\"";
            causes.push(Cause::of("propagationPolicy", &format!("Unsupported value: \"{policy}\": {supported}")));
        }
        causes.extend(unsupported_dry_run(&self.dry_run));
        causes
    }

    fn is_dry_run(&self) -> bool {
        self.dry_run.iter().any(|part| part == "All")
    }

    /// Returns the requested propagation policy, or `None` if the request has none.
    fn propagation(&self) -> Option<Propagation> {
        match (self.propagation_policy.as_deref(), self.orphan_dependents) {
            (Some("Foreground"), _) => Some(Propagation::Foreground),
            (Some("Orphan"), _) | (None, Some(true)) => Some(Propagation::Orphan),
            (Some(_), _) | (None, Some(false)) => Some(Propagation::Background),
            (None, None) => None,
        }
    }

    fn check(&self, call: &Call, object: &Object) -> Result<(), Refusal> {
        let conflict = |what: &str, asked: &str, stored: &str, hint: &str| {
            let why = format!(
                "the {what} in the precondition ({asked}) does not match the {what} in record ({stored}). \
                 The object might have been {hint}"
            );
            Err(Refusal::failed_precondition(call.resource, object.name(), &why))
        };
        match (&self.preconditions.uid, &self.preconditions.resource_version) {
            (Some(uid), _) if **uid != *object.uid => conflict("UID", uid, &object.uid, "deleted and then recreated"),
            (_, Some(version)) if *version != object.revision.to_string() => {
                conflict("ResourceVersion", version, &object.revision.to_string(), "modified")
            }
            _ => Ok(()),
        }
    }
}

impl Store {
    pub(super) fn delete(&mut self, call: &Call, now: WallTime) -> Result<Answer, Refusal> {
        let options = DeleteOptions::parse(call)?;
        let object = self.find(call)?;
        options.check(call, &object)?;
        check_not_protected(call)?;
        let asked = options.propagation();
        let propagation = asked.unwrap_or_else(|| implicit_propagation(&object, call.resource));
        let mut warnings = Vec::new();
        if asked.is_none() && Propagation::default_of(call.resource) == Propagation::Orphan {
            warnings.push(ORPHAN_WARNING.to_owned());
        }
        let resource = stored_as(call.resource);
        let deletion = deletion::decide(resource, &object, propagation, options.grace_period_seconds, now);
        let removes = matches!(deletion, Deletion::Removes(_));
        let last = if options.is_dry_run() {
            dry_run_result(resource, &object, deletion)
        } else {
            self.apply_deletion(resource, &object, deletion)
        };
        if removes && !returns_object(call.resource) {
            return Ok(Answer { warnings, ..Answer::json(200, success(call, &last).to_string()) });
        }
        // An object that still exists is signalled with 202 only if the client sent the deprecated
        // `orphanDependents=false`.
        let code = if !removes && options.orphan_dependents == Some(false) { 202 } else { 200 };
        self.object_response(code, call, &last, now, warnings)
    }

    /// Deletes every selected object, and responds with a list of them. If a precondition fails, the objects before it
    /// stay deleted.
    pub(super) fn delete_collection(&mut self, call: &Call, now: WallTime) -> Result<Answer, Refusal> {
        let options = DeleteOptions::parse(call)?;
        let asked = options.propagation();
        let (selected, metadata, _) = self.select(call, ListSource::Current)?;
        for object in &selected {
            options.check(call, object)?;
            if !options.is_dry_run() {
                let propagation = asked.unwrap_or_else(|| implicit_propagation(object, call.resource));
                self.delete_object(stored_as(call.resource), object, propagation, options.grace_period_seconds, now);
            }
        }
        let view = View::of(call, now);
        Ok(Answer::json(200, view.many(&selected, &metadata, self.revision)))
    }

    /// Removes an object, or only marks it for deletion if it has finalizers or a grace period.
    pub(super) fn delete_object(
        &mut self,
        resource: &'static Resource,
        object: &Arc<Object>,
        propagation: Propagation,
        grace_s: Option<i64>,
        now: WallTime,
    ) {
        let deletion = deletion::decide(resource, object, propagation, grace_s, now);
        self.apply_deletion(resource, object, deletion);
    }

    /// Applies `deletion` to the store, and returns the object's last version.
    fn apply_deletion(&mut self, resource: &Resource, object: &Arc<Object>, deletion: Deletion) -> Arc<Object> {
        let (version, removes) = match deletion {
            Deletion::Marks(value) => (Some(value), false),
            Deletion::Removes(value) => (value, true),
        };
        let changed = version.filter(|value| *value != object.value());
        let marked = changed.and_then(|value| self.put(resource, object.key.clone(), &value));
        let last = marked.unwrap_or_else(|| object.clone());
        if !removes {
            return last;
        }
        self.remove(resource, &object.key);
        // The last version, with the revision of the deletion.
        Arc::new(last.restamped(resource, self.revision.max(last.revision)))
    }

    /// Runs one pass of the namespace controller: deletes the contents of terminating namespaces, and removes those
    /// that are empty. Returns how many objects were written or removed.
    pub fn namespace_step(&mut self, now: WallTime) -> usize {
        let Some(resource) = find("", "v1", "namespaces") else { return 0 };
        let terminating: Vec<Arc<Object>> = self
            .collection(resource)
            .into_iter()
            .flat_map(|namespaces| namespaces.range("", None))
            .filter(|namespace| namespace.deleting)
            .cloned()
            .collect();
        terminating.iter().map(|namespace| self.empty_namespace(resource, namespace, now)).sum()
    }

    fn empty_namespace(&mut self, resource: &Resource, namespace: &Object, now: WallTime) -> usize {
        let mut writes = 0;
        for row in RESOURCES.iter().filter(|row| row.namespaced) {
            let content: Vec<Arc<Object>> = self
                .collection(row)
                .into_iter()
                .flat_map(|collection| collection.range(namespace.name(), None))
                .filter(|object| !object.deleting)
                .cloned()
                .collect();
            for object in content {
                self.delete_object(stored_as(row), &object, Propagation::Background, None, now);
                writes += 1;
            }
        }
        let mut left = RESOURCES.iter().filter(|row| row.namespaced).filter_map(|row| self.collection(row));
        if left.any(|collection| collection.range(namespace.name(), None).next().is_some()) {
            return writes;
        }
        let mut value = namespace.value();
        if child_mut(&mut value, "spec").remove("finalizers").is_none() {
            // The namespace was already finalized, and only `metadata.finalizers` keeps it.
            return writes;
        }
        self.put_or_remove(resource, namespace.key.clone(), &value);
        writes + 1
    }
}

/// Rejects the deletion of the `default`, `kube-public` and `kube-system` namespaces with 403.
fn check_not_protected(call: &Call) -> Result<(), Refusal> {
    let protected = ["default", "kube-public", "kube-system"].contains(&call.name.as_str());
    if call.resource.plural == "namespaces" && protected {
        return Err(Refusal::forbidden(call.resource, &call.name, "this namespace may not be deleted"));
    }
    Ok(())
}

/// Returns the object for the response to a dry-run delete.
fn dry_run_result(resource: &Resource, object: &Arc<Object>, deletion: Deletion) -> Arc<Object> {
    match deletion {
        Deletion::Marks(value) | Deletion::Removes(Some(value)) => {
            Arc::new(unsaved(resource, object.key.clone(), Some(object.revision), &value))
        }
        Deletion::Removes(None) => object.clone(),
    }
}

fn implicit_propagation(object: &Object, resource: &Resource) -> Propagation {
    Propagation::from_finalizers(object, Propagation::default_of(resource))
}

/// Whether a DELETE responds with the object instead of a `Status`.
fn returns_object(resource: &Resource) -> bool {
    resource.group.is_empty() && matches!(resource.plural, "pods" | "serviceaccounts" | "resourcequotas")
}

fn success(call: &Call, object: &Object) -> Value {
    let mut details = json!({ "name": object.name(), "kind": call.resource.plural, "uid": &*object.uid });
    if !call.resource.group.is_empty() {
        details["group"] = call.resource.group.into();
    }
    let metadata = json!({ "resourceVersion": object.revision.to_string() });
    json!({ "kind": "Status", "apiVersion": "v1", "metadata": metadata, "status": "Success", "details": details })
}
