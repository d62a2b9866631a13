//! Turns a container's log or termination message into plain text that is short enough to store and send.

use serde_json::{Map, Value};

use crate::model::{OutputLimits, excerpt};

const LEVEL_FIELDS: [&str; 4] = ["level", "severity", "levelname", "log.level"];
const MESSAGE_FIELDS: [&str; 3] = ["msg", "message", "event"];
const TIME_FIELDS: [&str; 5] = ["time", "ts", "timestamp", "@timestamp", "asctime"];
const ERROR_FIELDS: [&str; 7] = ["error", "err", "exception", "exc_info", "stack", "stack_trace", "stacktrace"];
/// The level `error` of pino and bunyan.
const NUMERIC_ERROR_LEVEL: u64 = 50;

/// An excerpt of `text`, without escape sequences and control characters.
pub(super) fn of(text: &str) -> Option<Box<str>> {
    let mut lines = Vec::new();
    for line in text.lines() {
        let record = log_record(line);
        lines.extend(record.as_deref().unwrap_or(line).split(['\n', '\r']).map(plain));
    }
    excerpt(lines.join("\n").trim_matches('\n'), OutputLimits::WHOLE_BYTES)
}

/// Strips escape sequences and control characters. It works on one line, so that an unterminated sequence cannot
/// swallow the following lines.
fn plain(line: &str) -> String {
    let text = anstream::adapter::strip_str(line).to_string();
    text.replace(|c: char| c.is_control() && c != '\t', "").trim_end().to_owned()
}

/// Converts a line of a JSON log to text: the level, the message, the error, the other scalar fields, and then any
/// stack trace. Returns `None` for other JSON, which must stay unchanged because a program may parse the termination
/// message.
fn log_record(line: &str) -> Option<String> {
    let mut fields: Map<String, Value> = serde_json::from_str(line).ok()?;
    let message = take(&mut fields, &MESSAGE_FIELDS)?;
    let level = take(&mut fields, &LEVEL_FIELDS);
    let time = take(&mut fields, &TIME_FIELDS);
    if level.is_none() && time.is_none() {
        return None;
    }
    let mut text = match level {
        Some(Value::String(level)) => format!("{level} "),
        Some(level) if level.as_u64() >= Some(NUMERIC_ERROR_LEVEL) => "error ".to_owned(),
        _ => String::new(),
    };
    text += &as_text(&message);
    let mut traces = String::new();
    for error in ERROR_FIELDS.iter().filter_map(|name| fields.remove(*name)) {
        let error = as_text(error.get("stack").or(error.get("message")).unwrap_or(&error));
        if error.contains('\n') {
            traces = traces + "\n" + &error;
        } else if !error.is_empty() {
            text = text + ": " + &error;
        }
    }
    for (name, value) in &fields {
        if !value.is_object() && !value.is_array() && !value.is_null() {
            text += &format!(" {name}={}", as_text(value));
        }
    }
    Some(text + &traces)
}

/// Removes the first of these fields that exists.
fn take(fields: &mut Map<String, Value>, names: &[&str]) -> Option<Value> {
    names.iter().find_map(|name| fields.remove(*name))
}

fn as_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The size limits of the last failure in the history, of a Slack message, and of `--store-termination-messages`.
    const SIZES: [usize; 3] = [OutputLimits::WHOLE_BYTES, 300, 200];

    fn assert_kept(log: &str, line: &str) {
        let output = of(log).unwrap();
        for bytes in SIZES {
            let text = excerpt(&output, bytes).unwrap();
            assert!(text.contains(line) && text.len() <= bytes, "{bytes} bytes lack {line:?}:\n{text}");
        }
    }

    #[test]
    fn every_size_keeps_the_line_that_says_what_went_wrong() {
        let java = include_str!("../../tests/fixtures/logs/java.log");
        assert_kept(java, "Caused by: java.io.IOException: No space left on device");
        assert_kept(java, "java.io.UncheckedIOException: cannot write the report");
        let python = include_str!("../../tests/fixtures/logs/python.log");
        assert_kept(python, "RuntimeError: cannot write the report");
        assert_kept(python, "OSError: [Errno 28] No space left on device");
        assert_kept(
            include_str!("../../tests/fixtures/logs/go.log"),
            "panic: write /dev/full: no space left on device",
        );
        assert_kept(
            include_str!("../../tests/fixtures/logs/node.log"),
            "Error: ENOSPC: no space left on device, write",
        );
        let json = include_str!("../../tests/fixtures/logs/json.log");
        assert_kept(json, "ERROR cannot write the report: write /dev/full: no space left on device");
    }

    #[test]
    fn a_trace_within_a_json_record_is_read_like_any_other() {
        let stack = format!("Error: connect ECONNREFUSED\u{1b}[0m{}", "\n    at step (/app/export.js:3:47)".repeat(60));
        let record = json!({"level": 50, "time": 1, "msg": "export failed", "err": {"stack": stack}});
        assert_kept(&record.to_string(), "Error: connect ECONNREFUSED\n    at step");
    }

    #[test]
    fn json_that_is_no_log_record_is_unchanged() {
        for text in [r#"{"message":"3 rows rejected","rows":[1,5,8]}"#, r#"{"level":"error"}"#, "[1]"] {
            assert_eq!(of(text).as_deref(), Some(text));
        }
    }
}
