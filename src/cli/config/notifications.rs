//! Reads the section `notifications` of the configuration file.
//!
//! Unlike the rest of the file, this section sets no flags, and is deserialized directly into [`NotificationConfig`].
//! The line of each field is kept, so that errors can name it.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use serde_saphyr::Spanned;

use super::node::{FileError, Node};
use crate::notify::{ConfigError, NotificationConfig, ReceiverConfig};

/// An upper bound on the length of the path of any valid field.
const MAX_PATH_LEN: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Notifications {
    pub(super) config: NotificationConfig,
    /// The line of each field, by its path.
    lines: BTreeMap<String, u64>,
    /// The values that look like URLs, by field path. A URL may be a secret that was put in the wrong field, so it is
    /// removed from error messages.
    urls: BTreeMap<String, String>,
}

impl Notifications {
    /// Deserializes and validates the section, and adds its errors to `errors`. It does not read the files that the
    /// section names.
    pub(super) fn read(path: &str, node: &Spanned<Node>, errors: &mut Vec<FileError>) -> Self {
        let mut this = Self::default();
        let mut section = this.json(path, node, errors);
        // The receivers are deserialized one by one, because deserialization stops at the first error.
        let receivers = section.get_mut("receivers").and_then(Value::as_array_mut).map(std::mem::take);
        let receivers = receivers.into_iter().flatten().enumerate();
        let receivers: Vec<Option<ReceiverConfig>> = receivers
            .map(|(index, value)| this.deserialize_at(&format!("{path}.receivers[{index}]"), value, errors))
            .collect();
        this.config = this.deserialize_at(path, section, errors).unwrap_or_default();
        this.config.receivers = receivers.into_iter().collect::<Option<_>>().unwrap_or_default();
        errors.extend(this.locate(this.config.validate()));
        this
    }

    /// Adds the line of its field to each error.
    pub(super) fn locate(&self, errors: Vec<ConfigError>) -> Vec<FileError> {
        errors.into_iter().map(|error| self.error_at(error.field, error.problem.to_string())).collect()
    }

    fn error_at(&self, field: String, mut message: String) -> FileError {
        if let Some(url) = self.urls.get(&field) {
            message = message.replace(url, "[URL]");
        }
        FileError { line: self.lines.get(&field).copied().unwrap_or_default(), field, message }
    }

    /// Deserializes `value`, which is at `path`. On failure it adds the error to `errors`.
    fn deserialize_at<T: DeserializeOwned>(&self, path: &str, value: Value, errors: &mut Vec<FileError>) -> Option<T> {
        let report = |error: serde_path_to_error::Error<serde_json::Error>| {
            let is_whole = error.path().iter().len() == 0;
            let field = if is_whole { path.to_owned() } else { format!("{path}.{}", error.path()) };
            errors.push(self.error_at(field, error.inner().to_string()));
        };
        serde_path_to_error::deserialize(value).map_err(report).ok()
    }

    /// Converts `node` to JSON, and records the lines and URLs in it. Fields that are null are left out.
    fn json(&mut self, path: &str, node: &Spanned<Node>, errors: &mut Vec<FileError>) -> Value {
        self.lines.entry(path.to_owned()).or_insert(node.referenced.line());
        match &node.value {
            // Each value stores its whole path, so a long key with many values below it would take quadratic memory.
            // Deserialization rejects such a key anyway.
            _ if path.len() > MAX_PATH_LEN => Value::Bool(false),
            Node::Null => Value::Null,
            Node::Bool(on) => (*on).into(),
            Node::Number(text) => text.parse().unwrap_or_default(),
            Node::Text(text) => {
                if text.contains("://") {
                    self.urls.insert(path.to_owned(), text.clone());
                }
                text.as_str().into()
            }
            Node::List(items) => items
                .iter()
                .enumerate()
                .map(|(index, item)| self.json(&format!("{path}[{index}]"), item, errors))
                .collect(),
            Node::Map(entries) => {
                let mut fields = Map::new();
                for (key, node) in entries {
                    let (name, line) = (key.value.name().unwrap_or_default(), key.referenced.line());
                    let field = format!("{path}.{name}");
                    if let Some(first) = self.lines.get(&field) {
                        errors.push(FileError {
                            line,
                            field,
                            message: format!("duplicate field, first set in line {first}"),
                        });
                        continue;
                    }
                    self.lines.insert(field.clone(), line);
                    fields.insert(name, self.json(&field, node, errors));
                }
                fields.retain(|_, value| !value.is_null());
                Value::Object(fields)
            }
        }
    }
}
