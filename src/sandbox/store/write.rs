//! Handles create, update and patch requests: decodes the body, checks preconditions, runs admission and stores the
//! result.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::Value;

use super::object::{Object, encode, key_of, metadata_mut};
use super::{Answer, Moment, Store, meta};
use crate::model::WallTime;
use crate::sandbox::admission::{Operation, Undecodable, admit, decode, duplicate_fields};
use crate::sandbox::call::{Call, Subresource, Verb};
use crate::sandbox::events;
use crate::sandbox::patch;
use crate::sandbox::resources::{Resource, stored_as};
use crate::sandbox::service::MAX_BODY_BYTES;
use crate::sandbox::status::{Cause, Refusal};

/// How many names are generated from `generateName` at most, while each is already taken.
const NAME_TRIES: usize = 8;

/// `metadata.generateName` is truncated to this length for every kind, so that with the suffix it fits a DNS label.
const LONGEST_BASE: usize = 58;

const FINALIZER_RULE: &str =
    "Forbidden: no new finalizers can be added if the object is being deleted, found new finalizers";

/// The maximum size of a stored object, in bytes. A create is limited by the size of its request instead.
const LARGEST_OBJECT: usize = MAX_BODY_BYTES;

impl Store {
    pub(super) fn create(&mut self, call: &Call, moment: &mut Moment<'_>) -> Result<Answer, Refusal> {
        let mut object = read_body(call)?;
        if object["metadata"]["resourceVersion"].as_str().is_some_and(|version| !version.is_empty()) {
            return Err(Refusal::new(500, "", "resourceVersion should not be set on objects to be created"));
        }
        check_namespace_and_name(call, &object)?;
        let name = self.name_for_create(call, &object, moment)?;
        self.check_namespace(call, &name)?;
        let mut warnings = decode_object(call, &mut object, None)?;
        let mut object = events::to_stored(call.resource, object);
        let resource = stored_as(call.resource);
        meta::on_create(resource, &mut object, &call.namespace, &name, moment.ids.uid(), moment.now);
        warnings.extend(run_admission(call, Operation::Create, &mut object, None)?);
        // Quotas are checked during admission, so an exhausted quota is reported in preference to a name conflict.
        self.check_quota(call, &name)?;
        let key: Arc<str> = key_of(&call.namespace, &name).into();
        if self.collection(resource).is_some_and(|collection| collection.get(&key).is_some()) {
            return Err(Refusal::already_exists(call.resource, &name));
        }
        let stored = if call.options.is_dry_run() { None } else { self.put(resource, key.clone(), &object) };
        let stored = stored.unwrap_or_else(|| Arc::new(unsaved(resource, key, None, &object)));
        self.object_response(201, call, &stored, moment.now, warnings)
    }

    pub(super) fn update(&mut self, call: &Call, moment: &mut Moment<'_>) -> Result<Answer, Refusal> {
        let mut object = read_body(call)?;
        check_namespace_and_name(call, &object)?;
        let found = self.find(call);
        check_uid(call, &object, found.as_ref().map_or("", |current| &*current.uid))?;
        let current = match found {
            Ok(current) => current,
            Err(_) if creates_on_update(call) => {
                metadata_mut(&mut object).remove("resourceVersion");
                let body = serde_json::to_vec(&object).unwrap_or_default().into();
                return self.create(&Call { body, ..call.clone() }, moment);
            }
            Err(missing) => return Err(missing),
        };
        let version = object["metadata"]["resourceVersion"].as_str().unwrap_or_default();
        if (version.is_empty() || version == "0") && needs_version(call.resource) {
            return Err(Refusal::version_required(call.resource, &call.name));
        }
        meta::keep_status_parts(call.subresource, &mut object);
        self.replace(call, &current, current.value(), object, moment.now)
    }

    pub(super) fn patch(&mut self, call: &Call, moment: &mut Moment<'_>) -> Result<Answer, Refusal> {
        patch::check_format(call)?;
        let current = self.find(call)?;
        let stored = current.value();
        let patched = patched(call, &stored)?;
        check_namespace_and_name(call, &patched)?;
        self.replace(call, &current, stored, patched, moment.now)
    }

    /// Validates `new` and stores it in place of `current`, whose decoded form is `old`. If nothing would change,
    /// responds with `current` and writes nothing.
    fn replace(
        &mut self,
        call: &Call,
        current: &Arc<Object>,
        mut old: Value,
        mut new: Value,
        now: WallTime,
    ) -> Result<Answer, Refusal> {
        let resource = stored_as(call.resource);
        check_version(call, current, &new)?;
        let mut warnings = decode_object(call, &mut new, Some(&old))?;
        let mut new = events::to_stored(call.resource, new);
        metadata_mut(&mut old).remove("resourceVersion");
        let operation = if call.subresource == Subresource::Status {
            meta::on_status_update(resource, &old, &mut new);
            Operation::UpdateStatus
        } else {
            meta::on_update(resource, &old, &mut new);
            Operation::Update
        };
        warnings.extend(run_admission(call, operation, &mut new, Some(&old))?);
        check_finalizers(call, current, &old, &new)?;
        meta::raise_generation(resource, &old, &mut new);
        if new == old {
            return self.object_response(200, call, current, now, warnings);
        }
        check_size(call, current, &new)?;
        let stored =
            if call.options.is_dry_run() { None } else { self.put_or_remove(resource, current.key.clone(), &new) };
        let stored =
            stored.unwrap_or_else(|| Arc::new(unsaved(resource, current.key.clone(), Some(current.revision), &new)));
        self.object_response(200, call, &stored, now, warnings)
    }

    /// Stores a new version of an object. If the object is being deleted and has no finalizers left, removes it instead
    /// and returns `None`. An object with a positive `deletionGracePeriodSeconds` stays until it is deleted again.
    pub(super) fn put_or_remove(&mut self, resource: &Resource, key: Arc<str>, value: &Value) -> Option<Arc<Object>> {
        let metadata = &value["metadata"];
        let granted = metadata["deletionGracePeriodSeconds"].as_i64().is_some_and(|period| period > 0);
        let due = !metadata["deletionTimestamp"].is_null() && !granted;
        if due && meta::has_no_finalizers(resource, value) {
            self.remove(resource, &key);
            return None;
        }
        self.put(resource, key, value)
    }

    fn name_for_create(&self, call: &Call, object: &Value, moment: &mut Moment<'_>) -> Result<String, Refusal> {
        let metadata = &object["metadata"];
        let given = metadata["name"].as_str().unwrap_or(&call.name);
        if !given.is_empty() {
            return Ok(given.to_owned());
        }
        let base = metadata["generateName"].as_str().unwrap_or_default();
        if base.is_empty() {
            let why = "Required value: name or generateName is required";
            return Err(Refusal::invalid_field(call.resource, "", "metadata.name", why));
        }
        // If the cut falls inside a multi-byte character, the base is kept whole. Such a name is invalid either way.
        let base = base.get(..LONGEST_BASE).unwrap_or(base);
        let taken = |name: &str| {
            let collection = self.collection(call.resource);
            collection.is_some_and(|collection| collection.get(&key_of(&call.namespace, name)).is_some())
        };
        let mut name = String::new();
        for _ in 0..NAME_TRIES {
            name = format!("{base}{}", moment.ids.suffix());
            if !taken(&name) {
                break;
            }
        }
        Ok(name)
    }
}

/// Parses the request body, and checks that its `kind` and `apiVersion` match the path. Built-in kinds may omit them.
fn read_body(call: &Call) -> Result<Value, Refusal> {
    match call.content_type.as_str() {
        "" | "application/json" => {}
        "application/vnd.kubernetes.protobuf" => return Err(Refusal::protobuf()),
        _ => return Err(Refusal::unsupported_media_type(&["application/json"])),
    }
    let kind = call.resource.kind;
    let unrecognized = |why: String| {
        Refusal::bad_request(format!(
            "the object provided is unrecognized (must be of type {kind}): couldn't get version/kind; json parse error: {why}"
        ))
    };
    let mut object: Value = serde_json::from_slice(&call.body).map_err(|error| unrecognized(error.to_string()))?;
    let expected = [("kind", call.resource.kind.to_owned()), ("apiVersion", call.resource.api_version())];
    let Some(fields) = object.as_object_mut() else {
        return Err(unrecognized("not an object".to_owned()));
    };
    for (field, expected) in expected {
        match fields.get(field).and_then(Value::as_str) {
            Some(given) if given == expected => {}
            None if !call.resource.custom => {
                fields.insert(field.to_owned(), expected.into());
            }
            None => return Err(missing(call, if field == "kind" { "Kind" } else { field })),
            Some(given) if call.resource.custom && field == "kind" => {
                let name = fields.get("metadata").and_then(|metadata| metadata["name"].as_str());
                return Err(Refusal::other_kind(call.resource, given, name.unwrap_or_default()));
            }
            Some(given) => {
                let version = call.resource.version;
                let text = format!("{kind} in version \"{version}\" cannot be handled as a {kind}: {field} is {given}");
                return Err(Refusal::bad_request(text));
            }
        }
    }
    Ok(object)
}

/// 400 for a custom resource whose body lacks `kind` or `apiVersion`.
fn missing(call: &Call, field: &str) -> Refusal {
    let body = String::from_utf8_lossy(&call.body);
    Refusal::bad_request(format!(
        "the object provided is unrecognized (must be of type {}): Object '{field}' is missing in '{body}'",
        call.resource.kind
    ))
}

/// Checks that the namespace and name in the object match those in the path.
fn check_namespace_and_name(call: &Call, object: &Value) -> Result<(), Refusal> {
    let namespace = object["metadata"]["namespace"].as_str().unwrap_or_default();
    if !namespace.is_empty() && namespace != call.namespace {
        let text = "the namespace of the provided object does not match the namespace sent on the request";
        return Err(Refusal::bad_request(text));
    }
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    if !call.name.is_empty() && name != call.name {
        if name.is_empty() {
            let text = "was undeterminable: name must be provided";
            return Err(Refusal::bad_request(format!("the name of the object ({} based on URL) {text}", call.name)));
        }
        let text = format!("the name of the object ({name}) does not match the name on the URL ({})", call.name);
        return Err(Refusal::bad_request(text));
    }
    Ok(())
}

/// Returns 409 if the write has a `resourceVersion` other than the stored one.
fn check_version(call: &Call, current: &Object, new: &Value) -> Result<(), Refusal> {
    let version = new["metadata"]["resourceVersion"].as_str().unwrap_or_default();
    if version.is_empty() || version == "0" {
        return Ok(());
    }
    let version: u64 = version
        .parse()
        .map_err(|_| Refusal::internal(format!("strconv.ParseUint: parsing \"{version}\": invalid syntax")))?;
    if version == current.revision { Ok(()) } else { Err(Refusal::stale(call.resource, &call.name)) }
}

/// Returns 409 if a PUT has a uid other than `stored`, which is empty if the object does not exist.
fn check_uid(call: &Call, new: &Value, stored: &str) -> Result<(), Refusal> {
    let uid = new["metadata"]["uid"].as_str().unwrap_or_default();
    if uid.is_empty() || uid == stored {
        return Ok(());
    }
    let why = format!(
        "StorageError: invalid object, Code: 4, Key: {}, ResourceVersion: 0, AdditionalErrorMsg: Precondition failed: \
         UID in precondition: {uid}, UID in object meta: {stored}",
        storage_key(call)
    );
    Err(Refusal::conflict(call.resource, &call.name, &why))
}

/// Returns the object's etcd key without its prefix, which some of kube-apiserver's error messages quote.
fn storage_key(call: &Call) -> String {
    let resource = stored_as(call.resource);
    let group = if resource.custom { format!("{}/", resource.group) } else { String::new() };
    format!("/{group}{}/{}", resource.plural, key_of(&call.namespace, &call.name))
}

/// Rejects an object that has become too large. Otherwise small patches that each copy a part of it could grow it
/// without limit.
fn check_size(call: &Call, current: &Object, new: &Value) -> Result<(), Refusal> {
    let may_be_large = current.bytes.len().saturating_add(call.body.len()) > LARGEST_OBJECT / 2;
    if may_be_large && new.to_string().len() > LARGEST_OBJECT {
        return Err(Refusal::internal("etcdserver: request is too large"));
    }
    Ok(())
}

/// Rejects new finalizers on an object that is being deleted.
fn check_finalizers(call: &Call, current: &Object, old: &Value, new: &Value) -> Result<(), Refusal> {
    if !current.deleting {
        return Ok(());
    }
    let before: HashSet<&str> = meta::finalizers(old).into_iter().collect();
    let added: Vec<&str> = meta::finalizers(new).into_iter().filter(|finalizer| !before.contains(finalizer)).collect();
    if added.is_empty() {
        return Ok(());
    }
    let quoted: Vec<String> = added.iter().map(|finalizer| format!("{finalizer:?}")).collect();
    let why = format!("{FINALIZER_RULE} []string{{{}}}", quoted.join(", "));
    Err(Refusal::invalid(call.resource, &call.name, vec![Cause::of("metadata.finalizers", &why)]))
}

/// Applies the request's patch to `stored`. The result has the form of the request's resource.
fn patched(call: &Call, stored: &Value) -> Result<Value, Refusal> {
    let mut patched = if events::is_view(call.resource) {
        patch::apply(call, &events::to_view(call.resource, stored.clone()))?
    } else {
        patch::apply(call, stored)?
    };
    meta::keep_status_parts(call.subresource, &mut patched);
    Ok(patched)
}

/// Decodes `object` in place, which drops unknown fields, and returns the warnings. `old` is the stored object, if any.
fn decode_object(call: &Call, object: &mut Value, old: Option<&Value>) -> Result<Vec<String>, Refusal> {
    // For a patch, the patched object is decoded, and that cannot have duplicate fields.
    let duplicates = if call.verb == Verb::Patch { Vec::new() } else { duplicate_fields(&call.body) };
    let unchanged = old.filter(|_| !events::is_view(call.resource)).map(|old| take_unchanged(object, old));
    let warnings = decode(call.resource, call.options.field_validation(), &duplicates, object);
    if let (Some(fields), Some(unchanged)) = (object.as_object_mut(), unchanged) {
        fields.extend(unchanged);
    }
    warnings.map_err(|Undecodable(why)| {
        let (kind, version) = (call.resource.kind, call.resource.version);
        match old.filter(|_| call.verb == Verb::Patch) {
            // Apply the patch again for the error message, because decoding may have removed fields from `object`.
            Some(old) => match patched(call, old) {
                Ok(patched) => Refusal::invalid_patch(&patch::outcome(call, &patched), &why),
                Err(refusal) => refusal,
            },
            None => Refusal::bad_request(format!("{kind} in version {version:?} cannot be handled as a {kind}: {why}")),
        }
    })
}

/// Removes and returns the top-level fields that equal those of `old`. They were decoded when they were stored, and
/// decoding is most of the cost of a write.
fn take_unchanged(object: &mut Value, old: &Value) -> Vec<(String, Value)> {
    let Some(fields) = object.as_object_mut() else { return Vec::new() };
    // `kind` and `apiVersion` must stay, because the object cannot be decoded without them.
    let is_unchanged =
        |field: &str, content: &Value| !matches!(field, "kind" | "apiVersion") && old.get(field) == Some(content);
    let names: Vec<String> =
        fields.iter().filter(|(field, content)| is_unchanged(field, content)).map(|(field, _)| field.clone()).collect();
    names.into_iter().filter_map(|name| fields.remove_entry(&name)).collect()
}

fn run_admission(
    call: &Call,
    operation: Operation,
    object: &mut Value,
    old: Option<&Value>,
) -> Result<Vec<String>, Refusal> {
    admit(call.resource, operation, object, old).map_err(|invalid| {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        Refusal::from_admission(invalid, stored_as(call.resource), name)
    })
}

/// Whether a PUT creates the object if it does not exist.
fn creates_on_update(call: &Call) -> bool {
    call.subresource == Subresource::Main && matches!(call.resource.plural, "leases" | "events")
}

/// Whether a PUT must have a `resourceVersion`.
fn needs_version(resource: &Resource) -> bool {
    resource.custom || resource.plural == "leases"
}

/// Encodes an object without storing it, for the response to a dry run or to a write that removes the object.
pub(super) fn unsaved(resource: &Resource, key: Arc<str>, revision: Option<u64>, value: &Value) -> Object {
    let object = Object::new(resource, key, revision.unwrap_or_default(), value);
    Object { bytes: encode(resource, revision, value), ..object }
}
