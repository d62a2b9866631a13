//! Applies the defaults and validation rules of a structural schema.

use serde_json::Value;

use super::Causes;
use crate::schema::join;
use crate::schema::names;
use crate::schema::structural::{Schema, TextPattern};

impl Schema {
    /// Fills in defaults, and drops `null`s of optional fields, as the server does for fields that are not nullable.
    pub(super) fn default(&self, value: &mut Value) {
        match (self, value) {
            (Self::Object(fields), Value::Object(values)) => {
                values.retain(|_, value| !value.is_null());
                for field in *fields {
                    if let Some(default) = field.default_value() {
                        values.entry(field.name).or_insert(default);
                    }
                    if let Some(value) = values.get_mut(field.name) {
                        field.schema.default(value);
                    }
                }
            }
            (Self::List { items, .. }, Value::Array(values)) => {
                values.iter_mut().for_each(|value| items.default(value))
            }
            (Self::Map(values), Value::Object(entries)) => {
                entries.values_mut().for_each(|value| values.default(value));
            }
            _ => {}
        }
    }

    /// Records the violations of the schema, with the messages of kube-apiserver's CRD validation.
    pub(super) fn validate(&self, value: &Value, path: &str, causes: &mut Causes) {
        match (self, value) {
            (Self::Any, _) | (Self::Boolean, Value::Bool(_)) | (Self::PodTemplate, Value::Object(_)) => {}
            (Self::Integer { min }, Value::Number(number)) if number.is_i64() || number.is_u64() => {
                if number.as_i64().is_some_and(|number| number < *min) {
                    let detail = format!("{path} in body should be greater than or equal to {min}");
                    causes.invalid(path, value, &detail);
                }
            }
            (Self::Text { max, pattern }, Value::String(text)) => {
                if *max > 0 && text.len() > *max {
                    causes.too_long(path, *max);
                }
                if !pattern.matches(text) {
                    causes.invalid(path, value, &format!("{path} in body should match '{}'", pattern.regex()));
                }
            }
            (Self::Timestamp, Value::String(text)) => {
                if chrono::DateTime::parse_from_rfc3339(text).is_err() {
                    // The message for a format error names only the last segment of the path.
                    let name = path.rsplit('.').next().unwrap_or(path);
                    causes.wrong_type(path, value, &format!("{name} in body must be of type date-time: {text:?}"));
                }
            }
            (Self::Enum(allowed), Value::String(text)) => {
                if !allowed.contains(&text.as_str()) {
                    causes.unsupported(path, value, allowed);
                }
            }
            (Self::List { items, min }, Value::Array(values)) => {
                if values.len() < *min {
                    let detail = format!("{path} in body should have at least {min} items");
                    causes.invalid(path, &Value::from(values.len()), &detail);
                }
                for (index, value) in values.iter().enumerate() {
                    items.validate(value, &format!("{path}[{index}]"), causes);
                }
            }
            (Self::Map(schema), Value::Object(entries)) => {
                entries.iter().for_each(|(name, value)| schema.validate(value, &join(path, name), causes));
            }
            (Self::Object(fields), Value::Object(values)) => {
                for field in *fields {
                    match values.get(field.name) {
                        Some(value) => field.schema.validate(value, &join(path, field.name), causes),
                        None if field.required => causes.required(join(path, field.name), ""),
                        None => {}
                    }
                }
            }
            _ => {
                let found = type_of(value);
                let detail = format!("{path} in body must be of type {}: {found:?}", self.type_name());
                causes.wrong_type(path, &Value::from(found), &detail);
            }
        }
    }

    fn type_name(&self) -> &'static str {
        match self {
            Self::Any => "any",
            Self::Boolean => "boolean",
            Self::Integer { .. } => "integer",
            Self::Text { .. } | Self::Timestamp | Self::Enum(_) => "string",
            Self::List { .. } => "array",
            Self::Map(_) | Self::Object(_) | Self::PodTemplate => "object",
        }
    }
}

fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

impl TextPattern {
    fn matches(self, text: &str) -> bool {
        match self {
            Self::Free => true,
            Self::Subdomain => names::dns_subdomain(text).is_empty(),
            Self::Label => names::dns_label(text).is_empty(),
            Self::NoColon => !text.is_empty() && !text.contains(':'),
        }
    }

    fn regex(self) -> &'static str {
        match self {
            Self::Free => "",
            Self::Subdomain => r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
            Self::Label => r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$",
            Self::NoColon => r"^[^:]+$",
        }
    }
}
