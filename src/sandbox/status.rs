//! Error responses, as `metav1.Status` objects with kube-apiserver's messages. The main type is [`Refusal`].

use rustc_hash::FxHashSet;
use serde_json::{Map, Value, json};

use super::admission::Invalid;
use super::resources::Resource;
use crate::schedule::quote;

/// An API error: the reason why a request was rejected. It is sent as a `Status` object with an HTTP status code.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("{message}")]
pub struct Refusal {
    /// HTTP status code, repeated in the object.
    pub code: u16,
    /// Machine-readable reason (`NotFound`, `Conflict`, ...); empty for an unknown one.
    pub reason: &'static str,
    /// The human-readable message.
    pub message: String,
    /// The object that `details` refers to. If `None`, `details` is omitted unless there are causes or a retry delay.
    pub about: Option<Box<About>>,
    /// `details.causes`.
    pub causes: Vec<Cause>,
    /// `details.retryAfterSeconds` and the header `Retry-After`, in seconds.
    pub retry_after_s: Option<u32>,
}

/// The object that an error refers to. Empty fields are omitted. If all are empty, `details` is `{}`, as in the
/// response for an unknown path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct About {
    /// `details.name`.
    pub name: String,
    /// `details.group`.
    pub group: &'static str,
    /// `details.kind`: the object's kind in most validation errors and in failed delete preconditions, otherwise the
    /// plural name of the resource.
    pub kind: String,
}

/// One entry of `details.causes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// `FieldValueInvalid`, `NamespaceTerminating`, ...
    pub reason: &'static str,
    /// What is wrong, without the field: `Invalid value: -1: must be greater than or equal to 0`.
    pub message: String,
    /// Path of the field, as in `spec.schedule`; may be empty.
    pub field: String,
}

impl Refusal {
    /// Creates an error without details or causes.
    pub fn new(code: u16, reason: &'static str, message: impl Into<String>) -> Self {
        Self { code, reason, message: message.into(), about: None, causes: Vec::new(), retry_after_s: None }
    }

    fn about(self, resource: &'static Resource, name: &str) -> Self {
        let about = About { name: name.to_owned(), group: resource.group, kind: resource.plural.to_owned() };
        Self { about: Some(Box::new(about)), ..self }
    }

    fn about_kind(self, resource: &'static Resource, name: &str) -> Self {
        let about = About { name: name.to_owned(), group: resource.group, kind: resource.kind.to_owned() };
        Self { about: Some(Box::new(about)), ..self }
    }

    /// Adds an empty `details` object.
    fn with_empty_details(self) -> Self {
        Self { about: Some(Box::default()), ..self }
    }

    /// 404 for one object.
    pub fn not_found(resource: &'static Resource, name: &str) -> Self {
        Self::new(404, "NotFound", format!("{} \"{name}\" not found", resource.qualified())).about(resource, name)
    }

    /// 404 for an unknown path.
    pub fn no_such_path() -> Self {
        Self::new(404, "NotFound", "the server could not find the requested resource").with_empty_details()
    }

    /// 405: the resource exists, but not with this verb.
    pub fn method_not_allowed() -> Self {
        Self::new(405, "MethodNotAllowed", "the server does not allow this method on the requested resource")
            .with_empty_details()
    }

    /// 406 if the server supports none of the media types in `Accept`.
    pub fn not_acceptable() -> Self {
        let message = "406: Not Acceptable\n\nAvailable representations: application/json";
        Self::new(406, "NotAcceptable", message).with_empty_details()
    }

    /// 406 if `Accept` names JSON, but only in representations (`as=`) that the server does not support.
    pub fn no_such_form() -> Self {
        Self::new(406, "NotAcceptable", "only the following media types are accepted: application/json")
    }

    /// 406 if a single object is requested as a `PartialObjectMetadataList`.
    pub fn not_a_list(resource: &Resource) -> Self {
        let package =
            if resource.group.is_empty() { "core" } else { resource.group.split('.').next().unwrap_or_default() };
        let kind = resource.kind;
        let message = format!(
            "you requested PartialObjectMetadataList, but the requested object is not a list (*{package}.{kind})"
        );
        Self::new(406, "NotAcceptable", message)
    }

    /// 415, listing the accepted media types.
    pub fn unsupported_media_type(accepted: &[&str]) -> Self {
        let message = format!(
            "the body of the request was in an unknown format - accepted media types include: {}",
            accepted.join(", ")
        );
        Self::new(415, "UnsupportedMediaType", message)
    }

    /// 415 for a protobuf body, which kubectl sends for objects that it generates itself. The message gives a
    /// workaround.
    pub fn protobuf() -> Self {
        let message = "the sandbox reads JSON, and this is protobuf; with kubectl, put `--dry-run=client -o yaml | kubectl create -f -` behind the command";
        Self::new(415, "UnsupportedMediaType", message)
    }

    /// 415 for a patch format that the resource does not support.
    pub fn unsupported_patch() -> Self {
        Self::new(415, "UnsupportedMediaType", "415: Unsupported Media Type").with_empty_details()
    }

    /// 500 without a reason, for cases in which kube-apiserver also returns an internal error.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(500, "", message)
    }

    /// 400 with the given message.
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, "BadRequest", message)
    }

    /// 413 for a request that exceeds a size limit.
    pub fn too_large(limit: &str) -> Self {
        Self::new(413, "RequestEntityTooLarge", format!("Request entity too large: {limit}"))
    }

    /// 409 because the name is taken.
    pub fn already_exists(resource: &'static Resource, name: &str) -> Self {
        let message = format!("{} \"{name}\" already exists", resource.qualified());
        Self::new(409, "AlreadyExists", message).about(resource, name)
    }

    /// 409 because the stored object is not in the state that the request expects.
    pub fn conflict(resource: &'static Resource, name: &str, why: &str) -> Self {
        let message = format!("Operation cannot be fulfilled on {} \"{name}\": {why}", resource.qualified());
        Self::new(409, "Conflict", message).about(resource, name)
    }

    /// 409 because the resourceVersion of a write is not the stored one.
    pub fn stale(resource: &'static Resource, name: &str) -> Self {
        let why = "the object has been modified; please apply your changes to the latest version and try again";
        Self::conflict(resource, name, why)
    }

    /// 409 because a precondition of a delete failed. Unlike other conflicts, it names the kind and not the resource.
    pub fn failed_precondition(resource: &'static Resource, name: &str, why: &str) -> Self {
        let message = format!("Operation cannot be fulfilled on {} \"{name}\": {why}", resource.qualified_kind());
        Self::new(409, "Conflict", message).about_kind(resource, name)
    }

    /// 403; `why` follows `is forbidden: ` in the message.
    pub fn forbidden(resource: &'static Resource, name: &str, why: &str) -> Self {
        let message = format!("{} \"{name}\" is forbidden: {why}", resource.qualified());
        Self::new(403, "Forbidden", message).about(resource, name)
    }

    /// 403 for a create in a terminating namespace.
    pub fn namespace_terminating(resource: &'static Resource, name: &str, namespace: &str) -> Self {
        let why = format!("unable to create new content in namespace {namespace} because it is being terminated");
        let cause = Cause {
            reason: "NamespaceTerminating",
            message: format!("namespace {namespace} is being terminated"),
            field: "metadata.namespace".to_owned(),
        };
        Self { causes: vec![cause], ..Self::forbidden(resource, name, &why) }
    }

    /// 422 with one cause per bad field.
    pub fn invalid(resource: &'static Resource, name: &str, causes: Vec<Cause>) -> Self {
        let message = format!("{} \"{name}\" is invalid: {}", resource.qualified_kind(), joined(&causes));
        Self { causes, ..Self::new(422, "Invalid", message) }.about_kind(resource, name)
    }

    /// 422 for one field.
    pub fn invalid_field(resource: &'static Resource, name: &str, field: &str, message: &str) -> Self {
        Self::invalid(resource, name, vec![Cause::of(field, message)])
    }

    /// 422 if the body for a custom resource has the wrong kind, `given`.
    pub fn other_kind(resource: &'static Resource, given: &str, name: &str) -> Self {
        let causes = vec![Cause::of("kind", &format!("Invalid value: {}: must be {}", quote(given), resource.kind))];
        let message = format!("{given}.{} \"{name}\" is invalid: {}", resource.group, joined(&causes));
        let about = About { name: name.to_owned(), group: resource.group, kind: given.to_owned() };
        Self { causes, about: Some(Box::new(about)), ..Self::new(422, "Invalid", message) }
    }

    /// 422 for a PUT without the `resourceVersion` that its resource requires.
    pub fn version_required(resource: &'static Resource, name: &str) -> Self {
        let message = "Invalid value: 0: must be specified for an update";
        Self::invalid_version(resource, name, "metadata.resourceVersion", message)
    }

    /// 422 for the resource version in `field`. It names the resource and not the kind.
    pub fn invalid_version(resource: &'static Resource, name: &str, field: &str, message: &str) -> Self {
        let causes = vec![Cause::of(field, message)];
        let message = format!("{} \"{name}\" is invalid: {}", resource.qualified(), joined(&causes));
        Self { causes, ..Self::new(422, "Invalid", message) }.about(resource, name)
    }

    /// 422 for invalid request options. `kind` is their type, such as `ListOptions` or `DeleteOptions`.
    pub fn invalid_options(kind: &'static str, causes: Vec<Cause>) -> Self {
        let message = format!("{kind}.meta.k8s.io \"\" is invalid: {}", joined(&causes));
        let about = About { name: String::new(), group: "meta.k8s.io", kind: kind.to_owned() };
        Self { causes, about: Some(Box::new(about)), ..Self::new(422, "Invalid", message) }
    }

    /// 422 for a patch whose result, `patched`, cannot be decoded as the resource's kind.
    pub fn invalid_patch(patched: &str, why: &str) -> Self {
        let causes = vec![Cause::of("patch", &format!("Invalid value: {}: {why}", quote(patched)))];
        let message = format!(" \"\" is invalid: {}", joined(&causes));
        Self { causes, ..Self::new(422, "Invalid", message) }
    }

    /// 422 for a JSON patch that cannot be applied. Like kube-apiserver's, the message does not say why.
    pub fn patch_rejected() -> Self {
        Self::new(422, "Invalid", "the server rejected our request due to an error in our request").with_empty_details()
    }

    /// 410 for a watch from the resource version `asked`, which is older than `oldest`, the start of the change log.
    pub fn expired(asked: u64, oldest: u64) -> Self {
        Self::new(410, "Expired", format!("too old resource version: {asked} ({oldest})"))
    }

    /// 410 for a list at an expired resource version or, if `continues` is true, with an expired continue token.
    pub fn expired_list(continues: bool) -> Self {
        let message = if continues {
            "The provided continue parameter is too old to display a consistent list result. You can start a new list \
             without the continue parameter."
        } else {
            "The resourceVersion for the provided list is too old."
        };
        Self::new(410, "Expired", message)
    }

    /// 504 for a read of a resource version that is newer than the store's.
    pub fn ahead(asked: u64, current: u64) -> Self {
        let cause = Cause {
            reason: "ResourceVersionTooLarge",
            message: "Too large resource version".to_owned(),
            field: String::new(),
        };
        let message = format!("Timeout: Too large resource version: {asked}, current: {current}");
        Self { causes: vec![cause], retry_after_s: Some(1), ..Self::new(504, "Timeout", message) }
    }

    /// Converts an admission error. If it is a validation error, the object's kind and name are added as details.
    pub fn from_admission(invalid: Invalid, resource: &'static Resource, name: &str) -> Self {
        let refusal = Self::new(invalid.code, invalid.reason, invalid.message);
        if invalid.reason != "Invalid" {
            return refusal;
        }
        Self { causes: invalid.causes, ..refusal }.about_kind(resource, name)
    }

    /// Builds the `Status` object.
    pub fn to_value(&self) -> Value {
        let mut status = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": self.message, "reason": self.reason, "code": self.code,
        });
        if self.reason.is_empty()
            && let Some(map) = status.as_object_mut()
        {
            map.remove("reason");
        }
        if self.about.is_some() || !self.causes.is_empty() || self.retry_after_s.is_some() {
            status["details"] = self.details();
        }
        status
    }

    fn details(&self) -> Value {
        let mut details = Map::new();
        if let Some(about) = &self.about {
            let texts = [("name", about.name.as_str()), ("group", about.group), ("kind", about.kind.as_str())];
            for (key, text) in texts.into_iter().filter(|(_, text)| !text.is_empty()) {
                details.insert(key.to_owned(), text.into());
            }
        }
        if !self.causes.is_empty() {
            details.insert("causes".to_owned(), self.causes.iter().map(Cause::to_value).collect());
        }
        if let Some(after_s) = self.retry_after_s {
            details.insert("retryAfterSeconds".to_owned(), after_s.into());
        }
        Value::Object(details)
    }
}

impl Cause {
    /// Creates a cause, and derives its reason from the first word of `message`.
    pub fn of(field: &str, message: &str) -> Self {
        let reason = match message.split([' ', ':']).next() {
            Some("Required") => "FieldValueRequired",
            Some("Forbidden") => "FieldValueForbidden",
            Some("Unsupported") => "FieldValueNotSupported",
            _ => "FieldValueInvalid",
        };
        Self { reason, message: message.to_owned(), field: field.to_owned() }
    }

    fn to_value(&self) -> Value {
        let mut cause = json!({ "reason": self.reason, "message": self.message });
        if !self.field.is_empty() {
            cause["field"] = self.field.as_str().into();
        }
        cause
    }
}

/// Joins the causes into one line, without duplicates.
fn joined(causes: &[Cause]) -> String {
    join_unique(causes.iter().map(|cause| format!("{}: {}", cause.field, cause.message)))
}

/// Removes duplicates and keeps the order.
pub(super) fn deduplicate(texts: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut seen = FxHashSet::default();
    texts.into_iter().filter(|text| seen.insert(text.clone())).collect()
}

/// Joins texts without duplicates. A single text is returned as it is, and several are put in brackets.
pub(super) fn join_unique(texts: impl Iterator<Item = String>) -> String {
    let unique = deduplicate(texts);
    if let [only] = unique.as_slice() { only.clone() } else { format!("[{}]", unique.join(", ")) }
}
