//! Looks up field paths such as `spec.containers[0].name` in JSON values.
//!
//! A key may itself contain dots, as annotation keys do, so a path is split according to the keys that the value has.

use serde_json::Value;

/// The keys and list indexes along `path` as far as they exist, and the value at its end if all do.
pub(crate) fn keys<'v, 'p>(mut value: &'v Value, mut path: &'p str) -> (Vec<&'p str>, Option<&'v Value>) {
    let mut keys = Vec::new();
    while !path.is_empty() {
        let Some((key, child, rest)) = split_first(value, path) else { return (keys, None) };
        keys.push(key);
        (value, path) = (child, rest);
    }
    (keys, Some(value))
}

/// Splits off the first segment of `path`: a list index, or the longest prefix that is a key of `value`. Returns the
/// segment, its value and the rest of the path.
fn split_first<'v, 'p>(value: &'v Value, path: &'p str) -> Option<(&'p str, &'v Value, &'p str)> {
    if let Value::Array(items) = value {
        let (index, rest) = path.strip_prefix('[')?.split_once(']')?;
        return Some((index, items.get(index.parse::<usize>().ok()?)?, rest));
    }
    [path.strip_prefix('.'), Some(path)].into_iter().flatten().find_map(|path| {
        let ends = std::iter::once(path.len()).chain(path.rmatch_indices(['.', '[']).map(|(end, _)| end));
        ends.map(|end| path.split_at(end)).find_map(|(key, rest)| Some((key, value.get(key)?, rest)))
    })
}

/// The value at `path`; `null` if there is none.
pub(crate) fn get<'v>(value: &'v Value, path: &str) -> &'v Value {
    keys(value, path).1.unwrap_or(&Value::Null)
}

/// Replaces the value at `path` with `null` and returns it.
pub(super) fn take(value: &mut Value, path: &str) -> Option<Value> {
    let (keys, Some(_)) = keys(value, path) else { return None };
    let found = keys.into_iter().try_fold(value, |value, key| match value {
        Value::Array(items) => items.get_mut(key.parse::<usize>().ok()?),
        value => value.get_mut(key),
    });
    found.map(Value::take)
}
