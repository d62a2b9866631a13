//! [`ManifestObject`]: one Kubernetes object of a manifest, as JSON with the line number of each field.

use std::fmt;
use std::path::Path;

use serde_json::Value;

use super::lines::Lines;
use super::{ManifestProblem, ManifestProblemKind, ManifestSource};
use crate::model::ObjectKey;
use crate::schema::path;

/// An object with `apiVersion` and `kind`. Displays as `Kind namespace/name`.
#[derive(Clone, Debug)]
pub struct ManifestObject {
    /// The file and the line on which the object starts.
    pub(crate) source: ManifestSource,
    /// The object as kubectl parses it.
    pub value: Value,
    lines: Lines,
}

impl ManifestObject {
    pub(super) fn new(path: &Path, value: Value, lines: Lines) -> Self {
        Self { source: ManifestSource::line(path, lines.line), value, lines }
    }

    /// Wraps an object that was read from an API server, and so has no file or line.
    pub(crate) fn stored(value: Value) -> Self {
        Self { source: ManifestSource::file(Path::new("")), value, lines: Lines::default() }
    }

    /// The position of `field`, or of its nearest parent that exists. `None` for an object from an API server.
    pub(crate) fn source_of(&self, field: &str) -> Option<ManifestSource> {
        self.source.line?;
        Some(ManifestSource::line(&self.source.path, self.lines.of(&path::keys(&self.value, field).0)))
    }

    /// The paths of the fields that the manifest sets more than once.
    pub(crate) fn duplicate_fields(&self) -> Vec<String> {
        self.lines.duplicates(&self.value).iter().map(|field| field.trim_start_matches('.').to_owned()).collect()
    }

    /// Whether this is a `List`, or a typed list such as `CronJobList`.
    pub(super) fn is_list(&self) -> bool {
        self.kind().ends_with("List") && !self.api_version().is_empty() && self.value.get("items").is_some()
    }

    /// Returns the items if this is a well-formed list, and otherwise the object itself.
    pub(super) fn into_items(mut self) -> Vec<Self> {
        if !self.is_list() {
            return vec![self];
        }
        let items = match &mut self.value["items"] {
            Value::Array(items) => std::mem::take(items),
            Value::Null => Vec::new(),
            _ => return vec![self],
        };
        let lines = self.lines.children.drain(..).find(|entry| &*entry.key == "items").unwrap_or_default();
        let item_kind = self.kind().strip_suffix("List").unwrap_or_default();
        let objects = items.into_iter().zip(lines.children).flat_map(|(mut item, lines)| {
            // The items of a typed list, such as CronJobList, may omit their type.
            if let Some(fields) = item.as_object_mut().filter(|_| !item_kind.is_empty()) {
                fields.entry("kind").or_insert_with(|| item_kind.into());
                fields.entry("apiVersion").or_insert_with(|| self.api_version().into());
            }
            Self::new(&self.source.path, item, lines).into_items()
        });
        objects.collect()
    }

    pub(crate) fn api_version(&self) -> &str {
        self.text("/apiVersion").unwrap_or_default()
    }

    pub(crate) fn kind(&self) -> &str {
        self.text("/kind").unwrap_or_default()
    }

    /// The namespace, or `default` if the manifest names none.
    pub(crate) fn namespace(&self) -> &str {
        self.text("/metadata/namespace").unwrap_or("default")
    }

    /// Whether the object was exported from a cluster, as by `kubectl get`. That cluster accepted it, and may be newer
    /// than the schemas of this build.
    pub(crate) fn is_exported(&self) -> bool {
        self.text("/metadata/resourceVersion").is_some()
    }

    /// The JSON that `kubectl apply` sends to create the object: keys without a value are omitted.
    pub(crate) fn applied(&self) -> Value {
        let mut value = self.value.clone();
        remove_null_fields(&mut value);
        value
    }

    /// `metadata.name`, or else `metadata.generateName`.
    pub(crate) fn name(&self) -> Option<&str> {
        self.text("/metadata/name").or_else(|| self.text("/metadata/generateName"))
    }

    pub(crate) fn key(&self) -> ObjectKey {
        ObjectKey::new(self.namespace(), self.name().unwrap_or_default())
    }

    /// A problem that names this object and its position.
    pub(crate) fn problem(&self, message: impl fmt::Display) -> ManifestProblem {
        self.source
            .clone()
            .problem(ManifestProblemKind::Invalid { object: self.to_string(), message: message.to_string() })
    }

    /// The string at a JSON pointer, unless it is missing or empty.
    fn text(&self, pointer: &str) -> Option<&str> {
        self.value.pointer(pointer)?.as_str().filter(|text| !text.is_empty())
    }
}

fn remove_null_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_null_fields);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_null_fields),
        _ => {}
    }
}

impl fmt::Display for ManifestObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.name().unwrap_or("?");
        // Other kinds may be cluster-scoped.
        if matches!(self.kind(), "CronJob" | "Job") || self.text("/metadata/namespace").is_some() {
            write!(f, "{} {}/{name}", self.kind(), self.namespace())
        } else {
            write!(f, "{} {name}", self.kind())
        }
    }
}
