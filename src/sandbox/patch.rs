//! Applies JSON patches, JSON merge patches and strategic merge patches.
//!
//! Invariant: a patched object is nested no deeper than a request body can be, and is at most a few times as large.
//! Code that reads objects can therefore recurse safely.

use std::slice;

use json_patch::PatchOperation;
use serde_json::Value;

use super::call::Call;
use super::service::MAX_BODY_BYTES;
use super::status::Refusal;
use super::strategic;

const JSON_PATCH: &str = "application/json-patch+json";
const MERGE_PATCH: &str = "application/merge-patch+json";
const STRATEGIC_PATCH: &str = "application/strategic-merge-patch+json";

/// The maximum number of operations in a JSON patch.
const MAX_OPERATIONS: usize = 10_000;
/// The maximum nesting depth of an object. Request bodies are parsed with the same limit.
const MAX_DEPTH: usize = 127;

/// Checks that the resource supports the request's patch format. Server-side apply is never supported.
///
/// # Errors
/// 415 if it does not.
pub fn check_format(call: &Call) -> Result<(), Refusal> {
    let formats: &[&str] =
        if call.resource.custom { &[JSON_PATCH, MERGE_PATCH] } else { &[JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH] };
    match call.content_type.as_str() {
        known if formats.contains(&known) => Ok(()),
        // The server lists the accepted formats only when a custom resource gets a strategic merge patch.
        STRATEGIC_PATCH => Err(Refusal::unsupported_media_type(formats)),
        _ => Err(Refusal::unsupported_patch()),
    }
}

/// Returns `current` with the request's patch applied.
///
/// # Errors
/// 415 for an unsupported format, 400 for a malformed patch, 413 for too many operations, 422 for a JSON patch that
/// cannot be applied, and 500 for a strategic merge patch that cannot be applied.
pub fn apply(call: &Call, current: &Value) -> Result<Value, Refusal> {
    check_format(call)?;
    let mut patched = current.clone();
    match call.content_type.as_str() {
        JSON_PATCH => {
            // Parse in two stages, so that an unknown operation is a 422 and not a 400.
            let operations: Vec<Value> = read(call)?;
            let patch: json_patch::Patch =
                serde_json::from_value(operations.into()).map_err(|_| Refusal::patch_rejected())?;
            apply_operations(&mut patched, &patch)?;
        }
        MERGE_PATCH => json_patch::merge(&mut patched, &Value::Object(read(call)?)),
        _ => strategic::apply(&mut patched, &read(call)?).map_err(|error| Refusal::internal(error.to_string()))?,
    }
    Ok(patched)
}

/// Applies the operations of a JSON patch in order. Fails if they copy too many bytes or nest the object too deeply.
fn apply_operations(target: &mut Value, operations: &[PatchOperation]) -> Result<(), Refusal> {
    if operations.len() > MAX_OPERATIONS {
        let limit = "The allowed maximum operations in a JSON patch is";
        return Err(Refusal::too_large(&format!("{limit} {MAX_OPERATIONS}, got {}", operations.len())));
    }
    let mut copied_bytes = 0;
    for operation in operations {
        if let Some((value, path)) = written_value(target, operation) {
            // Moves count too. They do not enlarge the object, but each moved value is traversed here.
            let is_copy = matches!(operation, PatchOperation::Copy(_) | PatchOperation::Move(_));
            copied_bytes += if is_copy { value.to_string().len() } else { 0 };
            if copied_bytes > MAX_BODY_BYTES || path.matches('/').count() + depth(value) > MAX_DEPTH {
                return Err(Refusal::patch_rejected());
            }
        }
        json_patch::patch_unsafe(target, slice::from_ref(operation)).map_err(|_| Refusal::patch_rejected())?;
    }
    Ok(())
}

/// Returns the value that an operation writes and the destination path, or `None` if it writes nothing.
fn written_value<'a>(target: &'a Value, operation: &'a PatchOperation) -> Option<(&'a Value, &'a str)> {
    match operation {
        PatchOperation::Add(add) => Some((&add.value, add.path.as_str())),
        PatchOperation::Replace(replace) => Some((&replace.value, replace.path.as_str())),
        PatchOperation::Copy(copy) => Some((target.pointer(copy.from.as_str())?, copy.path.as_str())),
        PatchOperation::Move(moved) => Some((target.pointer(moved.from.as_str())?, moved.path.as_str())),
        PatchOperation::Remove(_) | PatchOperation::Test(_) => None,
    }
}

/// Returns the nesting depth of a value; 0 for a scalar.
fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or_default(),
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or_default(),
        _ => 0,
    }
}

/// Returns the text that an error message quotes if the patched object cannot be decoded: the patch itself for a
/// strategic merge patch, otherwise the patched object.
pub fn outcome(call: &Call, patched: &Value) -> String {
    match call.content_type.as_str() {
        STRATEGIC_PATCH => strategic::go_text(&serde_json::from_slice(&call.body).unwrap_or_default()),
        _ => patched.to_string(),
    }
}

fn read<T: serde::de::DeserializeOwned>(call: &Call) -> Result<T, Refusal> {
    serde_json::from_slice(&call.body).map_err(|error| Refusal::bad_request(format!("error decoding patch: {error}")))
}
