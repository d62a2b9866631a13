//! Simulates decoding an object into its kind's Go type: unknown fields are reported and dropped, and timestamps and
//! quantities are rewritten in canonical form.
//!
//! For built-in kinds, the types of k8s-openapi define the known fields: a field that is lost in a round trip through
//! them is unknown. Custom resources are pruned by their own schemas.

use k8s_openapi::api::{batch::v1 as batch, coordination::v1 as coordination, core::v1 as core, events::v1 as events};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Serialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::Value;

use crate::sandbox::resources::Resource;
use crate::schema::{self, quantity, volcano};

/// What the query parameter `fieldValidation` asks for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FieldValidation {
    /// Drop unknown fields silently.
    Ignore,
    /// Drop them and return warnings. This is the default.
    #[default]
    Warn,
    /// Reject the object.
    Strict,
}

impl FieldValidation {
    /// Parses the query parameter. Returns `None` for an unsupported value.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "" | "Warn" => Some(Self::Warn),
            "Ignore" => Some(Self::Ignore),
            "Strict" => Some(Self::Strict),
            _ => None,
        }
    }
}

/// The error for an object that cannot be decoded as its kind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Undecodable(pub String);

/// Drops unknown fields, and the empty values that built-in kinds omit. `duplicates` are the paths of the fields that
/// the request body had more than once. Returns the warnings.
///
/// # Errors
/// If a field has the wrong type or an invalid quantity. With [`FieldValidation::Strict`], also if a field is unknown
/// or duplicated.
pub fn decode(
    resource: &'static Resource,
    validation: FieldValidation,
    duplicates: &[String],
    object: &mut Value,
) -> Result<Vec<String>, Undecodable> {
    check_micro_times(resource, object)?;
    let unknown = unknown_fields(resource, object).map_err(|error| Undecodable(error.to_string()))?;
    let twice = duplicates.iter().map(|field| format!("duplicate field {field:?}"));
    let messages = twice.chain(unknown.iter().map(|field| format!("unknown field {field:?}"))).collect::<Vec<_>>();
    match validation {
        FieldValidation::Strict if !messages.is_empty() => {
            Err(Undecodable(format!("strict decoding error: {}", messages.join(", "))))
        }
        FieldValidation::Warn => Ok(messages),
        FieldValidation::Strict | FieldValidation::Ignore => Ok(Vec::new()),
    }
}

/// Checks that each `MicroTime` field has exactly six fractional digits.
fn check_micro_times(resource: &Resource, object: &Value) -> Result<(), Undecodable> {
    let pointers: &[&str] = match resource.plural {
        "leases" => &["/spec/acquireTime", "/spec/renewTime"],
        "events" => &["/eventTime", "/series/lastObservedTime"],
        _ => &[],
    };
    for text in pointers.iter().filter_map(|pointer| object.pointer(pointer)?.as_str()) {
        let fraction = text.get(19..).unwrap_or_default();
        let digits = fraction.strip_prefix('.').and_then(|rest| rest.get(..6));
        if !digits.is_some_and(|digits| digits.bytes().all(|b| b.is_ascii_digit()))
            || fraction.as_bytes().get(7).is_some_and(u8::is_ascii_digit)
        {
            let layout = "2006-01-02T15:04:05.000000Z07:00";
            let why = format!("cannot parse \"{fraction}\" as \".000000\"");
            return Err(Undecodable(format!("parsing time \"{text}\" as \"{layout}\": {why}")));
        }
    }
    Ok(())
}

/// Removes the unknown fields and returns their paths.
fn unknown_fields(resource: &Resource, object: &mut Value) -> Result<Vec<String>, serde_json::Error> {
    match (resource.group, resource.plural) {
        ("", "namespaces") => typed::<core::Namespace>(object),
        ("", "pods") => typed::<core::Pod>(object),
        ("", "configmaps") => typed::<core::ConfigMap>(object),
        ("", "serviceaccounts") => typed::<core::ServiceAccount>(object),
        ("", "resourcequotas") => typed::<core::ResourceQuota>(object),
        ("", "events") => typed::<core::Event>(object),
        ("events.k8s.io", "events") => typed::<events::Event>(object),
        ("coordination.k8s.io", "leases") => typed::<coordination::Lease>(object),
        ("batch", "cronjobs") => typed::<batch::CronJob>(object),
        ("batch", "jobs") => typed::<batch::Job>(object),
        ("batch.volcano.sh", plural) => {
            let mut unknown = Vec::new();
            if let Some(metadata) = object.get_mut("metadata") {
                prune_as::<ObjectMeta>(metadata, "metadata", &mut unknown)?;
            }
            volcano::root(plural).prune(object, "", &mut unknown, prune_as::<core::PodTemplateSpec>)?;
            Ok(unknown)
        }
        _ => Ok(Vec::new()),
    }
}

fn typed<T: DeserializeOwned + Serialize>(object: &mut Value) -> Result<Vec<String>, serde_json::Error> {
    let mut unknown = Vec::new();
    let known = serde_json::to_value(schema::typed::decode::<T>(object, "", &mut unknown)?)?;
    let mut state = PruneState { built_in: true, ..PruneState::default() };
    prune(object, &known, &mut state);
    state.quantity_error.map_or(Ok(unknown), |why| Err(serde_json::Error::custom(why)))
}

/// Prunes `value`, which is at `path` in a custom resource, to the fields of `T`. Quantities are not canonicalized.
fn prune_as<T: DeserializeOwned + Serialize>(
    value: &mut Value,
    path: &str,
    unknown: &mut Vec<String>,
) -> Result<(), serde_json::Error> {
    let known = serde_json::to_value(schema::typed::decode::<T>(value, path, unknown)?)?;
    prune(value, &known, &mut PruneState::default());
    Ok(())
}

/// The mode and the result of a [`prune`] traversal.
#[derive(Default)]
struct PruneState {
    /// In a built-in kind, quantities are canonicalized and `null` becomes the zero value.
    built_in: bool,
    /// What is wrong with an invalid quantity.
    quantity_error: Option<&'static str>,
}

/// Removes from `value` every field that is not in `known`, the result of a round trip through the typed struct.
fn prune(value: &mut Value, known: &Value, state: &mut PruneState) {
    match (value, known) {
        (Value::Object(fields), Value::Object(known)) => {
            fields.retain(|name, value| match known.get(name) {
                Some(known) => {
                    prune(value, known, state);
                    if state.built_in
                        && known.is_object()
                        && let Err(why) = rewrite_quantities(name, value)
                    {
                        state.quantity_error = Some(why);
                    }
                    !is_omitted(name, value)
                }
                None => false,
            });
        }
        (value @ Value::Null, known) if state.built_in => value.clone_from(known),
        // Take the decoded string, in which a timestamp has its canonical form. Other strings are unchanged.
        (Value::String(text), Value::String(known)) => text.clone_from(known),
        (Value::Array(items), Value::Array(known)) => {
            for (item, known) in items.iter_mut().zip(known) {
                prune(item, known, state);
            }
        }
        _ => {}
    }
}

/// Canonicalizes the quantities that are direct members of `value`, the object in the field `name`.
fn rewrite_quantities(name: &str, value: &mut Value) -> Result<(), &'static str> {
    let field = match name {
        "limits" | "requests" | "hard" | "used" | "capacity" | "overhead" | "allocatedResources" => {
            let mut amounts = value.as_object_mut().into_iter().flatten();
            return amounts.try_for_each(|(_, amount)| rewrite_quantity(amount, quantity::MILLI));
        }
        "emptyDir" => "sizeLimit",
        "resourceFieldRef" => "divisor",
        _ => return Ok(()),
    };
    value.get_mut(field).map_or(Ok(()), |amount| rewrite_quantity(amount, quantity::NANO))
}

fn rewrite_quantity(value: &mut Value, finest: i64) -> Result<(), &'static str> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    *value = quantity::canonical(&text, finest)?.into();
    Ok(())
}

/// The map fields, which are omitted when they are empty. Empty structs such as `emptyDir` are kept.
const MAPS: [&str; 10] = [
    "labels",
    "annotations",
    "nodeSelector",
    "matchLabels",
    "data",
    "binaryData",
    "limits",
    "requests",
    "hard",
    "used",
];

/// Whether kube-apiserver omits this value when it serializes the object: `null`, an empty list or an empty map.
fn is_omitted(name: &str, value: &Value) -> bool {
    match value {
        Value::Null => true,
        // An empty `containers` list is kept, and validation rejects it.
        Value::Array(items) => items.is_empty() && name != "containers",
        Value::Object(fields) => fields.is_empty() && MAPS.contains(&name),
        _ => false,
    }
}
