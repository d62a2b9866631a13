//! Turns a line of a JSON log into text, with all of its fields.

use serde_json::{Map, Value};

use crate::util::pattern::Pattern;

/// The fields that may have the level. A logger that writes a number often writes the name as well.
const LEVEL_FIELDS: [&str; 9] =
    ["level_name", "levelname", "level.name", "severity_text", "level", "severity", "log.level", "lvl", "@l"];
const MESSAGE_FIELDS: [&str; 6] = ["msg", "message", "event", "short_message", "@m", "@mt"];
const TIME_FIELDS: [&str; 7] = ["time", "ts", "timestamp", "@timestamp", "asctime", "datetime", "@t"];
/// Other JSON stays as it is up to this size, because a program may parse a termination message.
const LONGEST_OTHER_BYTES: usize = 1024;
/// A field's name is cut to its end, so that deep nesting does not multiply the size of a record.
const LONGEST_NAME_BYTES: usize = 60;

static ERROR_FIELD: Pattern = Pattern::new(r"(?i) err | exc | cause | reason | detail | stack | trace(?:back)?\b | @x");
/// The fields of an error that need no name.
static ERROR_TEXT: Pattern = Pattern::new(r"(?i)\A (?: err | error | exception | exc_info | @x ) (?: \.message )? \z");

/// The level, the message, the error and the other fields in one line, followed by the values that have several lines.
/// Returns `None` if `line` is to stay unchanged.
pub(super) fn flattened(line: &str) -> Option<String> {
    if !line.trim_start().starts_with('{') {
        return None;
    }
    let object: Map<String, Value> = serde_json::from_str(line).ok()?;
    let mut fields = Fields::default();
    fields.add("", Value::Object(object));

    let level = fields.take_level();
    let message = fields.take(&MESSAGE_FIELDS);
    let time = fields.take(&TIME_FIELDS);
    let is_record = [level.is_some(), message.is_some(), time.is_some()].iter().filter(|has| **has).count() >= 2;
    if !is_record && line.len() <= LONGEST_OTHER_BYTES {
        return None;
    }
    let head: Vec<String> = [level, message.as_ref().map(as_text)].into_iter().flatten().collect();
    Some(fields.append_to(head.join(" ")))
}

/// The values of a record, by their dotted paths.
#[derive(Default)]
struct Fields(Vec<(String, Value)>);

impl Fields {
    fn add(&mut self, path: &str, value: Value) {
        let child = |name: &str| {
            let joined = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
            let excess = joined.len().saturating_sub(LONGEST_NAME_BYTES);
            (excess..joined.len()).find_map(|start| joined.get(start..)).unwrap_or_default().to_owned()
        };
        let is_nested = |item: &Value| item.is_object() || item.is_array();
        match value {
            Value::Null => {}
            Value::Object(object) => object.into_iter().for_each(|(name, value)| self.add(&child(&name), value)),
            Value::Array(items) if items.is_empty() || items.iter().any(is_nested) => {
                for (index, item) in items.into_iter().enumerate() {
                    self.add(&child(&index.to_string()), item);
                }
            }
            other => self.0.push((path.to_owned(), other)),
        }
    }

    /// Removes the first of these fields that exists.
    fn take(&mut self, names: &[&str]) -> Option<Value> {
        let position = |name: &&str| self.0.iter().position(|(path, _)| path.eq_ignore_ascii_case(name));
        let index = names.iter().find_map(position)?;
        Some(self.0.remove(index).1)
    }

    /// A number is translated only where the common scales agree. For example, 40 is a warning in one and an error in
    /// another.
    fn take_level(&mut self) -> Option<String> {
        let level = self.take(&LEVEL_FIELDS)?;
        Some(match level.as_u64() {
            Some(50..=60 | 400..=600) => "error".to_owned(),
            Some(10..=20 | 100..=250) => "info".to_owned(),
            Some(number) => format!("level={number}"),
            None => as_text(&level),
        })
    }

    /// Appends the fields about an error first, because a long line may lose its end.
    fn append_to(mut self, mut line: String) -> String {
        self.0.sort_by_cached_key(|(path, _)| (!ERROR_TEXT.is_match(path), !ERROR_FIELD.is_match(path)));
        let mut later_lines = String::new();
        for (path, value) in &self.0 {
            let text = as_text(value);
            let text = text.trim_end();
            if text.contains('\n') {
                let name = if ERROR_FIELD.is_match(path) { String::new() } else { format!("{path}=") };
                later_lines += &format!("\n{name}{text}");
            } else if ERROR_TEXT.is_match(path) && value.is_string() {
                line += &format!(": {text}");
            } else if value.is_string() && text.contains([' ', '\'']) {
                line += &format!(" {path}=\"{text}\"");
            } else {
                line += &format!(" {path}={text}");
            }
        }
        line.trim_start_matches([':', ' ']).to_owned() + &later_lines
    }
}

fn as_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
