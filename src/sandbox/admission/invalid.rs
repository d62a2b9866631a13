//! Admission errors. [`Causes`] collects field errors with kube-apiserver's wording, and [`Invalid`] holds the content
//! of the resulting `Status` response.

use serde_json::Value;

use crate::sandbox::resources::Resource;
use crate::sandbox::status::{Cause, join_unique};
use crate::schedule::quote;

/// Why admission rejected a write. `Display` prints the `message` of the `Status`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Invalid {
    /// The HTTP status: 422 for an invalid object, and 400 for one that cannot be decoded or that a webhook denied.
    pub code: u16,
    /// `Status.reason`: `Invalid`, `BadRequest`, or empty (a webhook gives none).
    pub reason: &'static str,
    /// `Status.message`.
    pub message: String,
    /// `Status.details.causes`.
    pub causes: Vec<Cause>,
}

impl Invalid {
    /// A 400 with reason `BadRequest`.
    pub fn bad_request(message: String) -> Self {
        Self { code: 400, reason: "BadRequest", message, causes: Vec::new() }
    }

    /// The error for an admission webhook that denied the request with a message but no status code.
    pub(super) fn denied(webhook: &str, message: &str) -> Self {
        let message = format!("admission webhook \"{webhook}\" denied the request: {message}");
        Self { code: 400, reason: "", message, causes: Vec::new() }
    }
}

/// The maximum number of causes reported. One object can violate a rule a million times, and each cause holds the full
/// path of its field.
const MAX_CAUSES: usize = 1_000;

/// The field errors found so far, in the order of the checks. It corresponds to upstream's `field.ErrorList`.
#[derive(Debug, Default)]
pub struct Causes(Vec<Cause>);

impl Causes {
    /// Records that a required field is missing.
    pub(super) fn required(&mut self, field: impl Into<String>, detail: &str) {
        self.push("FieldValueRequired", field, join("Required value", detail));
    }

    /// Records an invalid value.
    pub(super) fn invalid(&mut self, field: impl Into<String>, value: &Value, detail: &str) {
        self.push("FieldValueInvalid", field, join(&format!("Invalid value: {}", go_value(value)), detail));
    }

    /// Records a value whose type differs from the schema's.
    pub(super) fn wrong_type(&mut self, field: impl Into<String>, value: &Value, detail: &str) {
        self.push("FieldValueTypeInvalid", field, join(&format!("Invalid value: {}", go_value(value)), detail));
    }

    /// Records an invalid value that the caller has already formatted as kube-apiserver would print it.
    pub(super) fn invalid_text(&mut self, field: impl Into<String>, value: &str, detail: &str) {
        self.push("FieldValueInvalid", field, join(&format!("Invalid value: {value}"), detail));
    }

    /// Records a violated rule without quoting a value.
    pub(super) fn invalid_without_value(&mut self, field: impl Into<String>, detail: &str) {
        self.push("FieldValueInvalid", field, join("Invalid value", detail));
    }

    /// Records a forbidden field or change.
    pub(super) fn forbidden(&mut self, field: impl Into<String>, detail: &str) {
        self.push("FieldValueForbidden", field, join("Forbidden", detail));
    }

    /// Records a value that is not one of `allowed`.
    pub(super) fn unsupported(&mut self, field: impl Into<String>, value: &Value, allowed: &[&str]) {
        let allowed: Vec<String> = allowed.iter().map(|name| quote(name)).collect();
        let detail = format!("supported values: {}", allowed.join(", "));
        self.push("FieldValueNotSupported", field, join(&format!("Unsupported value: {}", go_value(value)), &detail));
    }

    /// Records a duplicate in a list whose items must be unique.
    pub(super) fn duplicate(&mut self, field: impl Into<String>, value: &Value) {
        self.push("FieldValueDuplicate", field, format!("Duplicate value: {}", go_value(value)));
    }

    /// Records a reference to something that does not exist.
    pub(super) fn not_found(&mut self, field: impl Into<String>, value: &Value) {
        self.push("FieldValueNotFound", field, format!("Not found: {}", go_value(value)));
    }

    /// Records a string or map that is longer than `max` bytes.
    pub(super) fn too_long(&mut self, field: impl Into<String>, max: usize) {
        self.push("FieldValueTooLong", field, format!("Too long: may not be more than {max} bytes"));
    }

    /// Records a list with more than `max` items.
    pub(super) fn too_many(&mut self, field: impl Into<String>, count: usize, max: usize) {
        self.push("FieldValueTooMany", field, format!("Too many: {count}: must have at most {max} items"));
    }

    /// Whether no error has been recorded.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records an error if `value` is a negative number. A missing value is accepted.
    pub(super) fn non_negative(&mut self, field: impl Into<String>, value: &Value) {
        if value.as_i64().is_some_and(|number| number < 0) {
            self.invalid(field, value, "must be greater than or equal to 0");
        }
    }

    fn push(&mut self, reason: &'static str, field: impl Into<String>, message: String) {
        let cause = Cause { reason, message, field: field.into() };
        if self.0.len() < MAX_CAUSES && !self.0.contains(&cause) {
            self.0.push(cause);
        }
    }

    /// Takes the recorded errors and returns a 422 that lists them, or `Ok` if there are none.
    pub(super) fn reject_if_any(&mut self, resource: &Resource, object: &Value) -> Result<(), Invalid> {
        let causes = std::mem::take(&mut self.0);
        if causes.is_empty() {
            return Ok(());
        }
        let joined = join_unique(causes.iter().map(|cause| format!("{}: {}", cause.field, cause.message)));
        let name = super::text(object, &["metadata", "name"]);
        let message = format!("{} {} is invalid: {joined}", resource.qualified_kind(), quote(name));
        Err(Invalid { code: 422, reason: "Invalid", message, causes })
    }
}

fn join(head: &str, detail: &str) -> String {
    if detail.is_empty() { head.to_owned() } else { format!("{head}: {detail}") }
}

/// Formats a value as kube-apiserver does in messages: strings quoted as in Go, and everything else as JSON.
fn go_value(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), quote)
}
