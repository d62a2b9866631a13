//! A stored object: its serialized JSON, and the few metadata fields that the store needs without decoding it.
//!
//! Invariants
//! - `bytes` is a JSON object that begins with its resource's [`prefix`], followed by the `resourceVersion` at a fixed
//!   offset. A list can therefore omit `kind` and `apiVersion` from its items by slicing, as kube-apiserver omits them
//!   for built-in kinds.
//! - An `Object` is immutable, and a write creates a new one. Watches, lists and the change log share it.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Map, Value};

use crate::sandbox::resources::Resource;

/// One version of one object.
#[derive(Debug)]
pub struct Object {
    /// `namespace/name`, or `name` for cluster-scoped kinds. Lists are sorted by it, as in etcd.
    pub key: Arc<str>,
    /// The revision of the write that made this version; also in the bytes, as `metadata.resourceVersion`.
    pub revision: u64,
    /// `metadata.uid`.
    pub uid: Arc<str>,
    /// Uids of `metadata.ownerReferences`.
    pub owners: Box<[Arc<str>]>,
    /// Whether `metadata.deletionTimestamp` is set.
    pub deleting: bool,
    /// Whether it has finalizers, in `metadata` or in the `spec` of a Namespace.
    pub finalizers: bool,
    /// The serialized object, as a GET returns it.
    pub bytes: Bytes,
}

impl Object {
    /// Encodes `value` as of `revision`.
    pub fn new(resource: &Resource, key: Arc<str>, revision: u64, value: &Value) -> Self {
        let metadata = &value["metadata"];
        let owners = metadata["ownerReferences"].as_array().map(Vec::as_slice).unwrap_or_default();
        Self {
            key,
            revision,
            uid: metadata["uid"].as_str().unwrap_or_default().into(),
            owners: owners.iter().filter_map(|owner| owner["uid"].as_str()).map(Arc::from).collect(),
            deleting: metadata.get("deletionTimestamp").is_some_and(|at| !at.is_null()),
            finalizers: [metadata, &value["spec"]].iter().any(|part| has_finalizers(part)),
            bytes: encode(resource, Some(revision), value),
        }
    }

    /// Decodes the object. This cannot fail, because the bytes came from [`encode`].
    pub fn value(&self) -> Value {
        serde_json::from_slice(&self.bytes).unwrap_or_default()
    }

    /// Returns a copy with a later `resourceVersion`, as a `DELETED` watch event carries it.
    pub fn restamped(&self, resource: &Resource, revision: u64) -> Self {
        // The revision is at a fixed offset (see `encode`), so nothing needs to be decoded.
        let at = prefix(resource).len() + REVISION_HEAD.len();
        let (head, rest) = self.bytes.split_at(at.min(self.bytes.len()));
        let tail = rest.iter().position(|byte| *byte == b'"').map_or(rest, |end| &rest[end..]);
        let bytes = [head, revision.to_string().as_bytes(), tail].concat();
        Self {
            key: self.key.clone(),
            revision,
            uid: self.uid.clone(),
            owners: self.owners.clone(),
            deleting: self.deleting,
            finalizers: self.finalizers,
            bytes: bytes.into(),
        }
    }

    /// Returns the namespace, which is empty for cluster-scoped kinds.
    pub fn namespace(&self) -> &str {
        self.key.rsplit_once('/').map_or("", |(namespace, _)| namespace)
    }

    /// Returns the object's name.
    pub fn name(&self) -> &str {
        self.key.rsplit_once('/').map_or(&*self.key, |(_, name)| name)
    }
}

fn has_finalizers(part: &Value) -> bool {
    part.get("finalizers").and_then(Value::as_array).is_some_and(|list| !list.is_empty())
}

/// The key of an object.
pub fn key_of(namespace: &str, name: &str) -> String {
    if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") }
}

/// Returns the text with which every serialized object of a resource begins: its `kind` and `apiVersion`. A comma or
/// the closing brace follows.
pub fn prefix(resource: &Resource) -> String {
    format!("{{\"kind\":\"{}\",\"apiVersion\":\"{}\"", resource.kind, resource.api_version())
}

const REVISION_HEAD: &str = ",\"metadata\":{\"resourceVersion\":\"";

/// Serializes an object: `kind`, `apiVersion`, `metadata` with `revision` as its first field, and then the other fields
/// in their order in `value`. Any `resourceVersion` in `value` is ignored.
pub fn encode(resource: &Resource, revision: Option<u64>, value: &Value) -> Bytes {
    let mut out = Vec::with_capacity(2048);
    out.extend_from_slice(prefix(resource).as_bytes());
    let mut members =
        value["metadata"].as_object().into_iter().flatten().filter(|(field, _)| *field != "resourceVersion");
    if let Some(revision) = revision {
        out.extend_from_slice(REVISION_HEAD.as_bytes());
        out.extend_from_slice(revision.to_string().as_bytes());
        out.push(b'"');
    } else {
        out.extend_from_slice(b",\"metadata\":{");
        if let Some((field, content)) = members.next() {
            write_member(&mut out, field, content);
        }
    }
    for (field, content) in members {
        out.push(b',');
        write_member(&mut out, field, content);
    }
    out.push(b'}');
    for (field, content) in value.as_object().into_iter().flatten() {
        if !matches!(field.as_str(), "kind" | "apiVersion" | "metadata") {
            out.push(b',');
            write_member(&mut out, field, content);
        }
    }
    out.push(b'}');
    out.shrink_to_fit();
    Bytes::from(out)
}

/// Appends `"field":content`. Errors are ignored, because serializing a `Value` into memory cannot fail.
fn write_member(out: &mut Vec<u8>, field: &str, content: &Value) {
    let _ = serde_json::to_writer(&mut *out, field);
    out.push(b':');
    let _ = serde_json::to_writer(&mut *out, content);
}

/// Returns the `metadata` map, and creates it if it is missing or not a JSON object.
pub(super) fn metadata_mut(value: &mut Value) -> &mut Map<String, Value> {
    child_mut(value, "metadata")
}

/// Returns the map in `field`. If `value` or the field is not a JSON object, it is replaced by an empty one.
pub(super) fn child_mut<'a>(value: &'a mut Value, field: &str) -> &'a mut Map<String, Value> {
    let child = as_map(value).entry(field).or_insert(Value::Null);
    as_map(child)
}

fn as_map(value: &mut Value) -> &mut Map<String, Value> {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    match value {
        Value::Object(map) => map,
        _ => unreachable!("made an object above"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::resources;
    use serde_json::json;

    #[test]
    fn a_restamped_object_differs_in_its_revision_alone() {
        let events = resources::find("", "v1", "events").unwrap();
        let value = json!({
            "involvedObject": {"resourceVersion": "9"},
            "metadata": {"name": "x", "uid": "u", "labels": {"resourceVersion": "9"}},
        });
        let object = Object::new(events, "ns/x".into(), 9, &value);
        let later = object.restamped(events, 1234);
        let mut expected = object.value();
        expected["metadata"]["resourceVersion"] = "1234".into();
        assert_eq!(later.value(), expected);
        assert_eq!((later.namespace(), later.name(), later.revision), ("ns", "x", 1234));
        assert!(later.bytes.starts_with(prefix(events).as_bytes()));
    }
}
