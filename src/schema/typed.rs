//! Decodes JSON into a k8s-openapi type as the API server does: `null` in a map or list is the zero value, unknown
//! fields are collected, and an error names its field.

use std::cell::RefCell;
use std::fmt;

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{self, DeserializeOwned, Deserializer, IntoDeserializer, Visitor};
use serde_json::{Error, Value};

use super::{Inspection, join};

/// How many invalid values are reported. Decoding stops at the first error, so each takes another pass over the object.
const MAX_INVALID: usize = 50;

/// Decodes `value`, which is at `path` in its object, and appends the paths of unknown fields to `unknown`.
#[cfg(feature = "sandbox")]
pub(crate) fn decode<T: DeserializeOwned>(value: &Value, path: &str, unknown: &mut Vec<String>) -> Result<T, Error> {
    let errors = RefCell::default();
    let decoded = T::deserialize(Node { value, path: Path::Root(path), errors: &errors });
    let errors: FieldErrors = errors.into_inner();
    unknown.extend(errors.unknown);
    decoded.map_err(|error| match errors.invalid {
        Some(field) if !field.is_empty() => de::Error::custom(format!("field {field}: {error}")),
        _ => error,
    })
}

/// Compares `value`, which is at `path` in its object, with `T`. Replaces each invalid value with `null`.
pub(crate) fn inspect<T: DeserializeOwned>(value: &mut Value, path: &str, found: &mut Inspection) {
    for _ in 0..MAX_INVALID {
        let errors =
            RefCell::new(FieldErrors { allowed: found.allowed.as_ref().map(|_| Vec::new()), ..FieldErrors::default() });
        let decoded = T::deserialize(Node { value, path: Path::Root(path), errors: &errors });
        let FieldErrors { unknown, invalid, allowed } = errors.into_inner();
        if let Err(error) = decoded {
            let field = invalid.unwrap_or_else(|| path.to_owned());
            let removed = field.strip_prefix(path).and_then(|field| super::path::take(value, field));
            found.invalid.push((field, error.to_string()));
            if removed.is_some_and(|removed| !removed.is_null()) {
                continue;
            }
        }
        found.unknown.extend(unknown);
        if let Some(all) = &mut found.allowed {
            all.extend(allowed.unwrap_or_default());
        }
        return;
    }
}

/// What one pass over an object collects.
#[derive(Default)]
struct FieldErrors {
    allowed: Option<Vec<(String, &'static str)>>,
    unknown: Vec<String>,
    /// The innermost field that failed to decode.
    invalid: Option<String>,
}

/// The path of a value as a linked list, which is formatted only if it is needed.
#[derive(Clone, Copy)]
enum Path<'a> {
    Root(&'a str),
    Field(&'a Path<'a>, &'a str),
    Item(&'a Path<'a>, usize),
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Root(path) => f.write_str(path),
            Self::Field(parent, name) => f.write_str(&join(&parent.to_string(), name)),
            Self::Item(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}

/// A serde deserializer for one JSON value that knows its path, and records unknown and invalid fields.
#[derive(Clone, Copy)]
struct Node<'a, 'de> {
    value: &'de Value,
    path: Path<'a>,
    errors: &'a RefCell<FieldErrors>,
}

impl<'de> Node<'_, 'de> {
    fn mark_invalid(&self) {
        self.errors.borrow_mut().invalid.get_or_insert_with(|| self.path.to_string());
    }

    /// The entries of an object; none for `null`.
    fn entries(&self) -> impl de::MapAccess<'de, Error = Error> {
        let fields = self.value.as_object().into_iter().flatten();
        MapDeserializer::new(fields.map(|(name, value)| {
            (name.as_str(), Node { value, path: Path::Field(&self.path, name), errors: self.errors })
        }))
    }

    fn items(&self) -> impl de::SeqAccess<'de, Error = Error> {
        let items = self.value.as_array().into_iter().flatten().enumerate();
        SeqDeserializer::new(items.map(|(index, value)| Node {
            value,
            path: Path::Item(&self.path, index),
            errors: self.errors,
        }))
    }
}

impl<'de> IntoDeserializer<'de, Error> for Node<'_, 'de> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for Node<'_, 'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.value {
            Value::Object(_) => visitor.visit_map(self.entries()),
            Value::Array(_) => visitor.visit_seq(self.items()),
            Value::String(text) => visitor.visit_borrowed_str(text),
            Value::Number(number) => number.deserialize_any(visitor),
            Value::Bool(value) => visitor.visit_bool(*value),
            Value::Null => visitor.visit_unit(),
        }
        .inspect_err(|_| self.mark_invalid())
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.value {
            Value::Null => visitor.visit_str(""),
            Value::Number(_) => {
                // The visitor's error would quote the number, which may be a password.
                let error = de::Error::invalid_type(de::Unexpected::Other("number"), &visitor);
                self.deserialize_any(visitor).map_err(|_| error)
            }
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.is_null() { visitor.visit_i64(0) } else { self.deserialize_any(visitor) }
    }

    fn deserialize_i32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_i64(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if let Some(allowed) = &mut self.errors.borrow_mut().allowed {
            let path = self.path.to_string();
            allowed.extend(fields.iter().map(|name| (path.clone(), *name)));
        }
        if self.value.is_null() { visitor.visit_map(self.entries()) } else { self.deserialize_any(visitor) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &str, visitor: V) -> Result<V::Value, Error> {
        if self.value.is_null() && name == "Quantity" {
            return visitor.visit_str("0");
        }
        visitor.visit_newtype_struct(self).inspect_err(|_| self.mark_invalid())
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        // The types of k8s-openapi ignore the value of each field that they do not know.
        self.errors.borrow_mut().unknown.push(self.path.to_string());
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 u8 u16 u32 u64 f32 f64 char bytes byte_buf
        unit unit_struct seq tuple tuple_struct map enum identifier
    }
}
