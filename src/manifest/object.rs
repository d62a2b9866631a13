//! One object of a manifest.

use std::fmt;

use serde_json::Value;

use super::{Cause, Problem, Source};

/// An object with `apiVersion` and `kind`. Displays as `Kind namespace/name`.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    /// The file and the line on which the object starts.
    pub(crate) source: Source,
    /// The object as kubectl parses it.
    pub(crate) value: Value,
}

impl Object {
    pub(crate) fn api_version(&self) -> &str {
        self.text("/apiVersion").unwrap_or_default()
    }

    pub(crate) fn kind(&self) -> &str {
        self.text("/kind").unwrap_or_default()
    }

    /// `default` if the manifest names none.
    pub(crate) fn namespace(&self) -> &str {
        self.text("/metadata/namespace").unwrap_or("default")
    }

    /// Whether the object comes from `kubectl get`. Its cluster accepted it, and may be newer than our schemas.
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
    pub(super) fn name(&self) -> Option<&str> {
        self.text("/metadata/name").or_else(|| self.text("/metadata/generateName"))
    }

    /// A problem that names this object and its position.
    pub(crate) fn problem(&self, message: impl fmt::Display) -> Problem {
        self.source.clone().problem(Cause::Invalid { object: self.to_string(), message: message.to_string() })
    }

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

impl fmt::Display for Object {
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
