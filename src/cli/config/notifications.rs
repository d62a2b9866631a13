//! The section `notifications`, with the line of each field.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use serde_saphyr::Spanned;

use super::read::{Node, Wrong};
use crate::notify::{ConfigError, NotificationConfig, ReceiverConfig};

/// Longer than the path of any valid field.
const LONGEST_PATH: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Notifications {
    pub(super) config: NotificationConfig,
    lines: BTreeMap<String, u64>,
    /// The values that look like URLs, by field. They may be secrets in the wrong place, so no error repeats them.
    urls: BTreeMap<String, String>,
}

impl Notifications {
    /// Adds the section's mistakes to `wrong`. It reads none of the files that the section names.
    pub(super) fn read(path: &str, node: &Spanned<Node>, wrong: &mut Vec<Wrong>) -> Self {
        let mut this = Self::default();
        let mut section = this.json(path, node, wrong);
        // One by one, because deserialization stops at the first error.
        let receivers = section.get_mut("receivers").and_then(Value::as_array_mut).map(std::mem::take);
        let receivers = receivers.into_iter().flatten().enumerate();
        let receivers: Vec<Option<ReceiverConfig>> =
            receivers.map(|(index, value)| this.typed(&format!("{path}.receivers[{index}]"), value, wrong)).collect();
        this.config = this.typed(path, section, wrong).unwrap_or_default();
        this.config.receivers = receivers.into_iter().collect::<Option<_>>().unwrap_or_default();
        wrong.extend(this.locate(this.config.validate()));
        this
    }

    pub(super) fn locate(&self, errors: Vec<ConfigError>) -> Vec<Wrong> {
        errors.into_iter().map(|error| self.wrong(error.field, error.problem.to_string())).collect()
    }

    fn wrong(&self, field: String, mut message: String) -> Wrong {
        if let Some(url) = self.urls.get(&field) {
            message = message.replace(url, "[URL]");
        }
        Wrong { line: self.lines.get(&field).copied().unwrap_or_default(), field, message }
    }

    fn typed<T: DeserializeOwned>(&self, path: &str, value: Value, wrong: &mut Vec<Wrong>) -> Option<T> {
        let report = |error: serde_path_to_error::Error<serde_json::Error>| {
            let is_whole = error.path().iter().len() == 0;
            let field = if is_whole { path.to_owned() } else { format!("{path}.{}", error.path()) };
            wrong.push(self.wrong(field, error.inner().to_string()));
        };
        serde_path_to_error::deserialize(value).map_err(report).ok()
    }

    /// Leaves out the fields that are null.
    fn json(&mut self, path: &str, node: &Spanned<Node>, wrong: &mut Vec<Wrong>) -> Value {
        self.lines.entry(path.to_owned()).or_insert(node.referenced.line());
        match &node.value {
            // Long names above many values would take quadratic memory. Deserialization rejects such a name anyway.
            _ if path.len() > LONGEST_PATH => Value::Bool(false),
            Node::Null => Value::Null,
            Node::Switch(on) => (*on).into(),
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
                .map(|(index, item)| self.json(&format!("{path}[{index}]"), item, wrong))
                .collect(),
            Node::Map(entries) => {
                let mut fields = Map::new();
                for (key, node) in entries {
                    let (name, line) = (key.value.name().unwrap_or_default(), key.referenced.line());
                    let field = format!("{path}.{name}");
                    if let Some(first) = self.lines.get(&field) {
                        wrong.push(Wrong {
                            line,
                            field,
                            message: format!("duplicate field, first set in line {first}"),
                        });
                        continue;
                    }
                    self.lines.insert(field.clone(), line);
                    fields.insert(name, self.json(&field, node, wrong));
                }
                fields.retain(|_, value| !value.is_null());
                Value::Object(fields)
            }
        }
    }
}
