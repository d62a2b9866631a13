//! The limits on nesting and on aliases, which keep a YAML file from exhausting the stack or the memory.

use std::fmt;

use serde_json::{Map, Value};

use crate::model::shortened;

/// The maximum depth of nesting, also through aliases. It protects the stack: values are cloned and dropped
/// recursively.
const MAX_DEPTH: usize = 128;
/// How many bytes the anchors and aliases of a file may copy, in addition to one node for each byte of the file. This
/// stops a small file from expanding exponentially.
const COPY_BYTES: usize = 16 << 20;
/// How many bytes they may copy however large the file is. A copy takes several times the memory that it is charged.
const MAX_COPY_BYTES: usize = 64 << 20;
/// What one copied node is charged against the copy budget, in addition to its text.
const NODE_BYTES: usize = 32;
/// The object and the field in a message are truncated to this length.
const MAX_LOCATION_BYTES: usize = 200;

#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Limit {
    #[error("more than {MAX_DEPTH} levels of nesting")]
    Depth,
    #[error("aliases expand to too much data")]
    Copies,
}

impl Limit {
    pub(super) fn fix(self) -> Option<&'static str> {
        match self {
            Self::Depth => None,
            Self::Copies => Some("use fewer aliases, or split the file"),
        }
    }
}

/// An exceeded limit and its location. Each list and mapping around the value adds itself, from the inside out.
pub(super) struct Excess {
    pub(super) limit: Limit,
    /// The kind and name of the innermost object, if they come before the value.
    object: Option<String>,
    /// The path from that object, or else from the document.
    field: String,
}

impl Excess {
    pub(super) fn new(limit: Limit) -> Self {
        Self { limit, object: None, field: String::new() }
    }

    pub(super) fn in_item(&mut self, index: usize) {
        if self.object.is_none() {
            self.field.insert_str(0, &format!("[{index}]"));
        }
    }

    /// `earlier` has the fields of the mapping that come before `key`.
    pub(super) fn in_field(&mut self, key: &str, earlier: &Map<String, Value>) {
        if self.object.is_some() {
            return;
        }
        self.field.insert_str(0, &format!(".{key}"));
        if let Some(kind) = earlier.get("kind").and_then(Value::as_str)
            && let Some(name) = earlier.get("metadata").and_then(|metadata| metadata["name"].as_str())
        {
            self.object = Some(format!("{kind} {name}"));
        }
    }
}

impl fmt::Display for Excess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(object) = &self.object {
            write!(f, "{}, ", shortened(object.clone(), MAX_LOCATION_BYTES))?;
        }
        if !self.field.is_empty() {
            let field = self.field.strip_prefix('.').unwrap_or(&self.field);
            write!(f, "field {}: ", shortened(field.to_owned(), MAX_LOCATION_BYTES))?;
        }
        self.limit.fmt(f)
    }
}

/// How many bytes the anchors and aliases of a file of `file_bytes` may copy.
pub(super) fn copy_budget(file_bytes: usize) -> usize {
    file_bytes.saturating_mul(NODE_BYTES).saturating_add(COPY_BYTES).min(MAX_COPY_BYTES)
}

pub(super) fn check_depth(depth: usize) -> Result<(), Limit> {
    if depth > MAX_DEPTH { Err(Limit::Depth) } else { Ok(()) }
}

/// Deducts the size of `value`, which is about to be copied to `depth`, from `budget`.
pub(super) fn charge_copy(value: &Value, depth: usize, budget: &mut usize) -> Result<(), Limit> {
    check_depth(depth)?;
    let text_bytes = match value {
        Value::String(text) => text.len(),
        Value::Object(fields) => fields.keys().map(|key| NODE_BYTES + key.len()).sum(),
        _ => 0,
    };
    *budget = budget.checked_sub(NODE_BYTES + text_bytes).ok_or(Limit::Copies)?;
    let mut children =
        value.as_array().into_iter().flatten().chain(value.as_object().into_iter().flat_map(Map::values));
    children.try_for_each(|child| charge_copy(child, depth + 1, budget))
}
