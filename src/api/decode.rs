//! Helpers that all decoders share: [`DecodeError`], which names the object and the field at fault, a deserializer for
//! nullable fields, and the `metav1.Time` format.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::time::{parse_rfc3339, rfc3339};
use crate::model::{ClusterText, ObjectKey, WallTime, masked};

/// The error for an object that could not be decoded.
#[derive(Debug, thiserror::Error)]
#[error("{kind} {object}: field {field}")]
pub struct DecodeError {
    /// The object's kind, such as `CronJob`, `Job` or `Pod`.
    pub kind: &'static str,
    /// The object's `namespace/name`, with `?` for a part that could not be read.
    pub object: String,
    /// The path of the field, for example `spec.startingDeadlineSeconds`, or `.` for the whole text.
    pub field: String,
    /// What is wrong with the field.
    #[source]
    pub source: serde_json::Error,
}

impl DecodeError {
    /// Returns the error and its source as one line, for Kubernetes Events, which cannot show a chain of errors.
    pub fn told(&self) -> String {
        format!("{self}: {}", masked(&self.source))
    }
}

/// Decodes `text` as `T`. Only when that fails is the text read a second time, to find out which field was wrong.
pub(super) fn decode<'a, T: Deserialize<'a>>(kind: &'static str, text: &'a str) -> Result<T, DecodeError> {
    serde_json::from_str(text).map_err(|first_error| locate_error::<T>(kind, text, first_error))
}

/// Decodes `text` again while tracking the path of the current field.
fn locate_error<'a, T: Deserialize<'a>>(
    kind: &'static str,
    text: &'a str,
    first_error: serde_json::Error,
) -> DecodeError {
    let mut json = serde_json::Deserializer::from_str(text);
    let (field, source) = match serde_path_to_error::deserialize::<_, T>(&mut json) {
        Ok(_) => (".".to_owned(), first_error),
        Err(error) => (error.path().to_string(), error.into_inner()),
    };
    // The path is empty if the name of the field is the empty string.
    let field = if field.is_empty() { ".".to_owned() } else { field };
    DecodeError { kind, object: object_name(text), field, source }
}

/// Builds the error for a field that serde accepted, but that a later check rejects.
pub(super) fn field_error(kind: &'static str, object: &ObjectKey, field: &str, message: &str) -> DecodeError {
    let source = <serde_json::Error as serde::de::Error>::custom(message);
    DecodeError { kind, object: object.to_string(), field: field.to_owned(), source }
}

/// Extracts `namespace/name` from the text of an object that failed to decode.
fn object_name(text: &str) -> String {
    let value: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
    let part = |name: &str| value["metadata"][name].as_str().unwrap_or("?").to_owned();
    format!("{}/{}", part("namespace"), part("name"))
}

impl<'de> Deserialize<'de> for ClusterText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::received_whole(&String::deserialize(deserializer)?))
    }
}

/// Deserializes `null` as the default value. For use with `#[serde(deserialize_with)]`.
pub(super) fn or_default<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// Decodes a field that was kept as a `Value`, so that a wrong type is an error only for the callers that need the
/// field. Returns `None` if it is null or absent.
pub(super) fn decode_field<T: serde::de::DeserializeOwned>(
    kind: &'static str,
    object: &ObjectKey,
    field: &str,
    value: serde_json::Value,
) -> Result<Option<T>, DecodeError> {
    serde_json::from_value(value).map_err(|error| field_error(kind, object, field, &error.to_string()))
}

/// A `metav1.Time`.
#[derive(Clone, Copy)]
pub(super) struct Time(pub(super) WallTime);

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&rfc3339(self.0, 0))
    }
}

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl serde::de::Visitor<'_> for Visitor {
            type Value = Time;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("an RFC 3339 time")
            }

            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Time, E> {
                parse_rfc3339(text).map(Time).ok_or_else(|| E::invalid_value(serde::de::Unexpected::Str(text), &self))
            }
        }
        deserializer.deserialize_str(Visitor)
    }
}
