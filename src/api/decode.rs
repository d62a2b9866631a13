//! What all decoders share: the error, and lenient fields.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::time::{parse_rfc3339, rfc3339};
use crate::model::{ObjectKey, WallTime};

/// An object that could not be read.
#[derive(Debug, thiserror::Error)]
#[error("{kind} {object}: field {field}")]
pub struct DecodeError {
    /// `CronJob`, `Job` or `Pod`.
    pub kind: &'static str,
    /// `namespace/name`, as far as it could be read.
    pub object: String,
    /// Path of the field, for example `spec.startingDeadlineSeconds`; `.` for the whole text.
    pub field: String,
    /// What is wrong with it.
    #[source]
    pub source: serde_json::Error,
}

impl DecodeError {
    /// In one line with what is wrong with the field: for events, which show no sources.
    pub fn told(&self) -> String {
        format!("{self}: {}", self.source)
    }
}

/// Decodes `text` as `T`. Only when that fails is the text read a second time, to find out which field was wrong.
pub(super) fn decode<'a, T: Deserialize<'a>>(kind: &'static str, text: &'a str) -> Result<T, DecodeError> {
    serde_json::from_str(text).map_err(|plain| explain::<T>(kind, text, plain))
}

fn explain<'a, T: Deserialize<'a>>(kind: &'static str, text: &'a str, plain: serde_json::Error) -> DecodeError {
    let mut json = serde_json::Deserializer::from_str(text);
    let (field, source) = match serde_path_to_error::deserialize::<_, T>(&mut json) {
        Ok(_) => (".".to_owned(), plain),
        Err(error) => (error.path().to_string(), error.into_inner()),
    };
    // A field may be called nothing.
    let field = if field.is_empty() { ".".to_owned() } else { field };
    DecodeError { kind, object: object_name(text), field, source }
}

/// An error about a field that serde itself accepted.
pub(super) fn wrong(kind: &'static str, object: &ObjectKey, field: &str, message: &str) -> DecodeError {
    let source = <serde_json::Error as serde::de::Error>::custom(message);
    DecodeError { kind, object: object.to_string(), field: field.to_owned(), source }
}

/// `namespace/name` of a text that could not be decoded as what it should be.
fn object_name(text: &str) -> String {
    let value: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
    let part = |name: &str| value["metadata"][name].as_str().unwrap_or("?").to_owned();
    format!("{}/{}", part("namespace"), part("name"))
}

/// For a field that may be `null`.
pub(super) fn or_default<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

/// Reads a `field` that only some callers must be able to read, and that was therefore kept as a `Value`.
pub(super) fn read<T: serde::de::DeserializeOwned>(
    kind: &'static str,
    object: &ObjectKey,
    field: &str,
    value: serde_json::Value,
) -> Result<Option<T>, DecodeError> {
    serde_json::from_value(value).map_err(|error| wrong(kind, object, field, &error.to_string()))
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
