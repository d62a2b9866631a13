//! The part of structural schemas (CustomResourceDefinitions) that the Volcano kinds use.

use serde_json::Value;

use super::{Inspection, join, typed};

/// What may stand at one place.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Schema {
    /// Anything, kept as it is.
    Any,
    Boolean,
    /// An integer not below `min`.
    Integer {
        min: i64,
    },
    /// A text of at most `max` bytes (0: any length).
    Text {
        max: usize,
        pattern: Pattern,
    },
    /// An RFC 3339 instant.
    Instant,
    /// One of these texts.
    Enum(&'static [&'static str]),
    /// A list of at least `min` items.
    List {
        items: &'static Schema,
        min: usize,
    },
    /// A map from any text.
    Map(&'static Schema),
    /// An object with these fields and no others.
    Object(&'static [Field]),
    /// A core/v1 PodTemplateSpec.
    PodTemplate,
}

/// A text's form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pattern {
    Free,
    /// DNS-1123 subdomain.
    Subdomain,
    /// DNS-1123 label.
    Label,
    /// No colon, not empty.
    NoColon,
}

/// One field of an object.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Field {
    pub(crate) name: &'static str,
    pub(crate) schema: Schema,
    pub(crate) required: bool,
    default: Default,
}

/// A field's default.
#[derive(Clone, Copy, Debug)]
enum Default {
    Nothing,
    Bool(bool),
    Integer(i64),
    Text(&'static str),
}

/// Any text.
pub(crate) const TEXT: Schema = Schema::Text { max: 0, pattern: Pattern::Free };
/// Any integer.
pub(crate) const INTEGER: Schema = Schema::Integer { min: i64::MIN };
/// An integer from 0.
pub(crate) const COUNT: Schema = Schema::Integer { min: 0 };

/// An optional field without default.
pub(crate) const fn field(name: &'static str, schema: Schema) -> Field {
    Field { name, schema, required: false, default: Default::Nothing }
}

impl Field {
    pub(crate) const fn required(self) -> Self {
        Self { required: true, ..self }
    }

    pub(crate) const fn or_bool(self, value: bool) -> Self {
        Self { default: Default::Bool(value), ..self }
    }

    pub(crate) const fn or_integer(self, value: i64) -> Self {
        Self { default: Default::Integer(value), ..self }
    }

    pub(crate) const fn or_text(self, value: &'static str) -> Self {
        Self { default: Default::Text(value), ..self }
    }

    pub(crate) fn default_value(&self) -> Option<Value> {
        match self.default {
            Default::Nothing => None,
            Default::Bool(value) => Some(value.into()),
            Default::Integer(value) => Some(value.into()),
            Default::Text(value) => Some(value.into()),
        }
    }
}

/// Handles the Pod template at a path, and appends the paths of its unknown fields.
type PrunePodTemplate = fn(&mut Value, &str, &mut Vec<String>) -> Result<(), serde_json::Error>;

impl Schema {
    /// Finds unknown fields, wrong types and values out of range. Replaces each invalid value with `null`.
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
            (Self::Text { .. } | Self::Instant | Self::Enum(_), _) => typed::inspect::<String>(value, path, found),
            (Self::List { .. }, _) => typed::inspect::<Vec<Value>>(value, path, found),
            (Self::Object(_) | Self::Map(_), _) => typed::inspect::<serde_json::Map<_, _>>(value, path, found),
        }
    }

    /// Removes fields that the schema does not name, and notes their paths.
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
