//! Converts YAML scalars to JSON values as kubectl does. It follows YAML 1.1, in which `0755` is octal and `yes` is
//! true.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;

use crate::model::quoted;
use serde_saphyr::granit_parser::{ScalarStyle, Tag};

/// The JSON value of a scalar.
pub(super) fn resolve(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Result<Value, String> {
    let Some(tag) = tag else {
        return if matches!(style, ScalarStyle::Plain { .. }) { plain(text) } else { Ok(text.into()) };
    };
    let value = match tag.suffix_in_namespace("tag:yaml.org,2002:").as_deref() {
        Some("null") => plain(text).ok().filter(Value::is_null),
        Some("bool") => plain(text).ok().filter(Value::is_boolean),
        Some("int") => integer(&text.replace('_', "")),
        Some("float") => plain(text).ok().filter(Value::is_number),
        Some("binary") => {
            let bytes = BASE64_STANDARD.decode(text.replace('\n', "")).ok();
            bytes.map(|bytes| String::from_utf8_lossy(&bytes).into())
        }
        _ => Some(text.into()),
    };
    value.ok_or_else(|| format!("{} is not a {}", quoted(text, 80), tag.original()))
}

/// The value of an unquoted scalar, whose type follows from its text.
fn plain(text: &str) -> Result<Value, String> {
    Ok(match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" | "y" | "Y" | "on" | "On" | "ON" => true.into(),
        "false" | "False" | "FALSE" | "no" | "No" | "NO" | "n" | "N" | "off" | "Off" | "OFF" => false.into(),
        _ if is_not_finite(text) => return Err(format!("JSON has no number {text}; put it in quotes")),
        _ => number(text).unwrap_or_else(|| text.into()),
    })
}

fn is_not_finite(text: &str) -> bool {
    matches!(text, ".nan" | ".NaN" | ".NAN") || matches!(unsigned(text), ".inf" | ".Inf" | ".INF")
}

fn unsigned(text: &str) -> &str {
    text.strip_prefix(['+', '-']).unwrap_or(text)
}

fn number(text: &str) -> Option<Value> {
    if !text.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '+' | '-' | '.')) || text.starts_with("._") {
        return None;
    }
    let text = text.replace('_', "");
    integer(&text).or_else(|| {
        let float = text.parse::<f64>().ok().filter(|float| float.is_finite())?;
        // Go writes a whole float without a fraction, so the API server reads it as an integer.
        Some(float.to_string().parse::<i64>().map_or_else(|_| float.into(), Value::from))
    })
}

fn integer(text: &str) -> Option<Value> {
    let (radix, digits) = match unsigned(text).split_at_checked(2) {
        Some(("0x" | "0X", digits)) => (16, digits),
        Some(("0o" | "0O", digits)) => (8, digits),
        Some(("0b" | "0B", digits)) => (2, digits),
        Some((start, _)) if start.starts_with('0') => (8, unsigned(text)),
        _ => (10, unsigned(text)),
    };
    let magnitude = u64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?;
    if text.starts_with('-') { 0_i64.checked_sub_unsigned(magnitude).map(Value::from) } else { Some(magnitude.into()) }
}
