//! The subset of structural schemas (the OpenAPI schemas of CustomResourceDefinitions) that Volcano's kinds use.
//!
//! [`Schema::inspect`] finds the mistakes in a manifest. [`Schema::prune`] removes unknown fields, as the API server
//! does.

use serde_json::Value;

use super::{Inspection, join, typed};

/// The schema of one value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Schema {
    /// Any value. It is neither validated nor pruned.
    Any,
    Boolean,
    /// An integer not below `min`.
    Integer {
        min: i64,
    },
    /// A string of at most `max` bytes; a `max` of 0 means any length.
    Text {
        max: usize,
        pattern: TextPattern,
    },
    /// An RFC 3339 timestamp.
    Timestamp,
    /// One of these strings.
    Enum(&'static [&'static str]),
    /// A list of at least `min` items.
    List {
        items: &'static Schema,
        min: usize,
    },
    /// A map with arbitrary keys, whose values have this schema.
    Map(&'static Schema),
    /// An object with these fields and no others.
    Object(&'static [SchemaField]),
    /// A core/v1 PodTemplateSpec.
    PodTemplate,
}

/// The pattern that a string must match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TextPattern {
    /// Any string.
    Free,
    /// DNS-1123 subdomain.
    Subdomain,
    /// DNS-1123 label.
    Label,
    /// A non-empty string without a colon.
    NoColon,
}

/// One field of an object.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SchemaField {
    pub(crate) name: &'static str,
    pub(crate) schema: Schema,
    pub(crate) required: bool,
    default: FieldDefault,
}

/// A field's default.
#[derive(Clone, Copy, Debug)]
enum FieldDefault {
    Nothing,
    Bool(bool),
    Integer(i64),
    Text(&'static str),
}

/// Any string.
pub(crate) const TEXT: Schema = Schema::Text { max: 0, pattern: TextPattern::Free };
/// Any integer.
pub(crate) const INTEGER: Schema = Schema::Integer { min: i64::MIN };
/// A non-negative integer.
pub(crate) const COUNT: Schema = Schema::Integer { min: 0 };

/// An optional field without a default. The `or_*` methods add one.
pub(crate) const fn field(name: &'static str, schema: Schema) -> SchemaField {
    SchemaField { name, schema, required: false, default: FieldDefault::Nothing }
}

impl SchemaField {
    pub(crate) const fn required(self) -> Self {
        Self { required: true, ..self }
    }

    pub(crate) const fn or_bool(self, value: bool) -> Self {
        Self { default: FieldDefault::Bool(value), ..self }
    }

    pub(crate) const fn or_integer(self, value: i64) -> Self {
        Self { default: FieldDefault::Integer(value), ..self }
    }

    pub(crate) const fn or_text(self, value: &'static str) -> Self {
        Self { default: FieldDefault::Text(value), ..self }
    }

    pub(crate) fn default_value(&self) -> Option<Value> {
        match self.default {
            FieldDefault::Nothing => None,
            FieldDefault::Bool(value) => Some(value.into()),
            FieldDefault::Integer(value) => Some(value.into()),
            FieldDefault::Text(value) => Some(value.into()),
        }
    }
}

/// Prunes the Pod template at a path, and appends the paths of its unknown fields.
type PrunePodTemplate = fn(&mut Value, &str, &mut Vec<String>) -> Result<(), serde_json::Error>;

impl Schema {
    /// Finds unknown fields, wrong types and values out of range, and replaces each invalid value with `null`. Pod
    /// templates are passed to `pod_template`.
    pub(crate) fn inspect(
        &self,
        value: &mut Value,
        path: &str,
        found: &mut Inspection,
        pod_template: fn(&mut Value, &str, &mut Inspection),
    ) {
        let mut reject = |value: &mut Value, expected: String| {
            found.invalid.push((path.to_owned(), format!("invalid value: {}, expected {expected}", value.take())));
        };
        match (self, &mut *value) {
            (Self::Any, _) | (_, Value::Null) => {}
            (Self::Object(fields), Value::Object(values)) => {
                if let Some(allowed) = &mut found.allowed {
                    allowed.extend(fields.iter().map(|field| (path.to_owned(), field.name)));
                }
                for (name, value) in values {
                    match fields.iter().find(|field| field.name == name) {
                        Some(field) => field.schema.inspect(value, &join(path, name), found, pod_template),
                        None => found.unknown.push(join(path, name)),
                    }
                }
            }
            (Self::Map(schema), Value::Object(values)) => {
                values
                    .iter_mut()
                    .for_each(|(name, value)| schema.inspect(value, &join(path, name), found, pod_template));
            }
            (Self::List { items, .. }, Value::Array(values)) => {
                for (index, value) in values.iter_mut().enumerate() {
                    items.inspect(value, &format!("{path}[{index}]"), found, pod_template);
                }
            }
            (Self::Enum(allowed), Value::String(text)) if !allowed.contains(&text.as_str()) => {
                reject(value, format!("one of {}", allowed.join(", ")));
            }
            (Self::Integer { min }, Value::Number(number)) if number.as_i64().is_some_and(|number| number < *min) => {
                reject(value, format!("at least {min}"));
            }
            (Self::PodTemplate, _) => pod_template(value, path, found),
            (Self::Boolean, _) => typed::inspect::<bool>(value, path, found),
            (Self::Integer { .. }, _) => typed::inspect::<i64>(value, path, found),
            (Self::Text { .. } | Self::Timestamp | Self::Enum(_), _) => typed::inspect::<String>(value, path, found),
            (Self::List { .. }, _) => typed::inspect::<Vec<Value>>(value, path, found),
            (Self::Object(_) | Self::Map(_), _) => typed::inspect::<serde_json::Map<_, _>>(value, path, found),
        }
    }

    /// Removes the fields that the schema does not have, and appends their paths to `unknown`.
    pub(crate) fn prune(
        &self,
        value: &mut Value,
        path: &str,
        unknown: &mut Vec<String>,
        pod_template: PrunePodTemplate,
    ) -> Result<(), serde_json::Error> {
        match (self, value) {
            (Self::Object(fields), Value::Object(values)) => {
                values.retain(|name, _| {
                    let known = fields.iter().any(|field| field.name == name);
                    if !known {
                        unknown.push(join(path, name));
                    }
                    known
                });
                for field in *fields {
                    if let Some(value) = values.get_mut(field.name) {
                        field.schema.prune(value, &join(path, field.name), unknown, pod_template)?;
                    }
                }
            }
            (Self::List { items, .. }, Value::Array(values)) => {
                for (index, value) in values.iter_mut().enumerate() {
                    items.prune(value, &format!("{path}[{index}]"), unknown, pod_template)?;
                }
            }
            (Self::Map(values), Value::Object(entries)) => {
                for (name, value) in entries {
                    values.prune(value, &join(path, name), unknown, pod_template)?;
                }
            }
            (Self::PodTemplate, value @ Value::Object(_)) => pod_template(value, path, unknown)?,
            _ => {}
        }
        Ok(())
    }
}
