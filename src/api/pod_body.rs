//! The request bodies with which the Job controller creates, adopts and releases Pods, and removes their tracking
//! finalizer (`batch.kubernetes.io/job-tracking`).

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use crate::model::{OwnerReference, TRACKING_FINALIZER};

/// A Pod to create: the Job's Pod template, and what the Job controller adds to it besides the tracking finalizer.
///
/// Of the template's metadata, only labels, annotations and finalizers are copied. An added label, annotation or
/// hostname replaces that of the template, but an added environment variable does not.
///
/// This type does not implement `Debug`, because a template must never appear in a log.
#[derive(Clone)]
pub struct NewPod<'a> {
    /// The template, a JSON object.
    pub template_json: &'a str,
    /// `metadata.generateName`.
    pub generate_name: &'a str,
    /// The Job, which becomes the Pod's only owner and its controller.
    pub owner: &'a OwnerReference,
    /// Added labels.
    pub labels: Vec<(&'static str, String)>,
    /// Added annotations.
    pub annotations: Vec<(&'static str, String)>,
    /// The value for `spec.hostname`. With `None`, that of the template is kept.
    pub hostname: Option<&'a str>,
    /// An environment variable for each container that does not define it: its name, and the `fieldRef.fieldPath` that
    /// gives its value.
    pub variable: Option<(&'static str, String)>,
}

/// Builds the Pod for a POST to [`super::pods_path`].
///
/// # Errors
/// A part of the template has the wrong type. The error names it.
pub fn pod_body(new: &NewPod<'_>) -> Result<Vec<u8>, serde_json::Error> {
    let template: Template<'_> = serde_json::from_str(new.template_json)?;
    let metadata = template.metadata.unwrap_or_default();
    let mut finalizers = metadata.finalizers.unwrap_or_default();
    if !finalizers.iter().any(|finalizer| finalizer == TRACKING_FINALIZER) {
        finalizers.push(TRACKING_FINALIZER.to_owned());
    }
    let merged = |base: Option<BTreeMap<String, String>>, added: &[(&'static str, String)]| {
        let mut all = base.unwrap_or_default();
        all.extend(added.iter().map(|(name, value)| ((*name).to_owned(), value.clone())));
        all
    };
    let body = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "generateName": new.generate_name,
            "labels": merged(metadata.labels, &new.labels),
            "annotations": merged(metadata.annotations, &new.annotations),
            "finalizers": finalizers,
            "ownerReferences": [controller_reference(new.owner)],
        },
        "spec": spec(template.spec, new)?,
    });
    serde_json::to_vec(&body)
}

/// The scheduler in whose queue a new Pod of this template waits. There is none if the template names a node, has a
/// scheduling gate or cannot be read.
pub(crate) fn scheduler_name(template_json: &str) -> Option<Arc<str>> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Placement {
        scheduler_name: Option<String>,
        node_name: Option<String>,
        scheduling_gates: Option<Vec<IgnoredAny>>,
    }
    #[derive(Deserialize)]
    struct Placed {
        spec: Placement,
    }
    let Placed { spec } = serde_json::from_str(template_json).ok()?;
    let has_node = spec.node_name.is_some_and(|node| !node.is_empty());
    let is_gated = spec.scheduling_gates.is_some_and(|gates| !gates.is_empty());
    if has_node || is_gated {
        return None;
    }
    let name = spec.scheduler_name.as_deref().filter(|name| !name.is_empty());
    Some(name.unwrap_or("default-scheduler").into())
}

#[derive(Deserialize)]
struct Template<'a> {
    metadata: Option<Metadata>,
    #[serde(borrow)]
    spec: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Metadata {
    labels: Option<BTreeMap<String, String>>,
    annotations: Option<BTreeMap<String, String>>,
    finalizers: Option<Vec<String>>,
}

fn spec(template: Option<&RawValue>, new: &NewPod<'_>) -> Result<Map<String, Value>, serde_json::Error> {
    let mut spec: Map<String, Value> = match template {
        Some(spec) => serde_json::from_str(spec.get())?,
        None => Map::new(),
    };
    if let Some(hostname) = new.hostname {
        spec.insert("hostname".to_owned(), hostname.into());
    }
    if let Some((name, field)) = &new.variable {
        for list in ["containers", "initContainers"] {
            let containers = spec.get_mut(list).and_then(Value::as_array_mut);
            containers.into_iter().flatten().filter_map(Value::as_object_mut).for_each(|container| {
                add_variable(container, name, field);
            });
        }
    }
    Ok(spec)
}

fn add_variable(container: &mut Map<String, Value>, name: &str, field: &str) {
    let variables = container.entry("env").or_insert(Value::Null);
    if variables.is_null() {
        *variables = Value::Array(Vec::new());
    }
    if let Some(variables) = variables.as_array_mut()
        && !variables.iter().any(|variable| variable["name"] == name)
    {
        variables.push(json!({"name": name, "valueFrom": {"fieldRef": {"fieldPath": field}}}));
    }
}

fn controller_reference(owner: &OwnerReference) -> Value {
    json!({
        "apiVersion": owner.api_version,
        "kind": owner.kind,
        "name": owner.name,
        "uid": owner.uid.as_str(),
        "controller": true,
        "blockOwnerDeletion": true,
    })
}

/// Builds the strategic merge patch that removes the tracking finalizer from a Pod and keeps its other finalizers.
///
/// The API server responds with 422 if the Pod's uid is not `uid`. If `version` is given, it responds with 409 if the
/// Pod has another resource version.
pub(crate) fn untrack_patch(uid: &str, version: Option<&str>) -> Vec<u8> {
    let mut metadata = json!({"uid": uid, "$deleteFromPrimitiveList/finalizers": [TRACKING_FINALIZER]});
    if let Some(version) = version {
        metadata["resourceVersion"] = version.into();
    }
    json!({ "metadata": metadata }).to_string().into_bytes()
}

/// Builds the strategic merge patch that makes `owner` the controller of a Pod and adds the tracking finalizer. The API
/// server rejects it if the Pod's uid is not `uid`.
pub(crate) fn adopt_patch(owner: &OwnerReference, uid: &str) -> Vec<u8> {
    let owners = [controller_reference(owner)];
    let metadata = json!({"uid": uid, "ownerReferences": owners, "finalizers": [TRACKING_FINALIZER]});
    json!({ "metadata": metadata }).to_string().into_bytes()
}

/// Builds the strategic merge patch that removes the owner reference with `owner_uid` and the tracking finalizer from
/// the Pod with `uid`.
pub(crate) fn release_patch(owner_uid: &str, uid: &str) -> Vec<u8> {
    json!({"metadata": {
        "uid": uid,
        "ownerReferences": [{"$patch": "delete", "uid": owner_uid}],
        "$deleteFromPrimitiveList/finalizers": [TRACKING_FINALIZER],
    }})
    .to_string()
    .into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner() -> OwnerReference {
        OwnerReference { api_version: "batch/v1".into(), kind: "Job".into(), name: "j".into(), uid: "ju".into() }
    }

    fn body(template: Value, indexed: bool) -> Value {
        let (text, owner) = (template.to_string(), owner());
        let index = |yes: bool| if yes { vec![("index", "3".to_owned())] } else { Vec::new() };
        let new = NewPod {
            template_json: &text,
            generate_name: "j-",
            owner: &owner,
            labels: index(indexed),
            annotations: index(indexed),
            hostname: indexed.then_some("j-3"),
            variable: indexed.then(|| ("INDEX", "metadata.labels['index']".to_owned())),
        };
        serde_json::from_slice(&pod_body(&new).unwrap()).unwrap()
    }

    #[test]
    fn a_pod_gets_its_owner_and_only_the_labels_annotations_finalizers_and_spec_of_the_template() {
        let template = json!({"metadata": {"name": "x", "ownerReferences": [{}], "labels": {"a": "b"}, "finalizers": ["o/o"]},
            "spec": {"unknown": [1, {"deep": null}]}});
        let reference = json!({"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": "ju", "controller": true,
            "blockOwnerDeletion": true});
        assert_eq!(
            body(template, false),
            json!({"apiVersion": "v1", "kind": "Pod",
                "metadata": {"generateName": "j-", "labels": {"a": "b"}, "annotations": {},
                    "finalizers": ["o/o", TRACKING_FINALIZER], "ownerReferences": [reference]},
                "spec": {"unknown": [1, {"deep": null}]}})
        );
        let twice = body(json!({"metadata": {"finalizers": [TRACKING_FINALIZER]}}), false);
        assert_eq!(twice["metadata"]["finalizers"], json!([TRACKING_FINALIZER]));
    }

    #[test]
    fn additions_override_the_template_except_for_an_existing_variable() {
        let template = json!({"metadata": {"annotations": {"index": "old", "k": "v"}}, "spec": {"hostname": "old",
            "initContainers": [{"name": "i"}],
            "containers": [{"name": "a", "env": null}, {"name": "b", "env": [{"name": "INDEX", "value": "mine"}]}]}});
        let body = body(template, true);
        assert_eq!(body["metadata"]["annotations"], json!({"index": "3", "k": "v"}));
        assert_eq!((&body["metadata"]["labels"]["index"], &body["spec"]["hostname"]), (&json!("3"), &json!("j-3")));
        let added = json!([{"name": "INDEX", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['index']"}}}]);
        assert_eq!(
            (&body["spec"]["initContainers"][0]["env"], &body["spec"]["containers"][0]["env"]),
            (&added, &added)
        );
        assert_eq!(body["spec"]["containers"][1]["env"], json!([{"name": "INDEX", "value": "mine"}]));
    }

    #[test]
    fn patches_have_the_pod_uid_and_change_only_one_owner_reference_and_one_finalizer() {
        let read = |patch: Vec<u8>| serde_json::from_slice::<Value>(&patch).unwrap()["metadata"].clone();
        let mut untracked = json!({"uid": "pu", "$deleteFromPrimitiveList/finalizers": [TRACKING_FINALIZER]});
        assert_eq!(read(untrack_patch("pu", None)), untracked);
        untracked["resourceVersion"] = "7".into();
        assert_eq!(read(untrack_patch("pu", Some("7"))), untracked);
        let adopted = read(adopt_patch(&owner(), "pu"));
        assert_eq!((&adopted["uid"], &adopted["finalizers"]), (&json!("pu"), &json!([TRACKING_FINALIZER])));
        assert_eq!(adopted["ownerReferences"][0]["controller"], true);
        assert_eq!(
            read(release_patch("ju", "pu")),
            json!({"uid": "pu", "ownerReferences": [{"$patch": "delete", "uid": "ju"}],
                "$deleteFromPrimitiveList/finalizers": [TRACKING_FINALIZER]})
        );
    }
}
