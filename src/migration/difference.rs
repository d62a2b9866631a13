//! The fields in which two admitted objects differ.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change {
    Missing,
    Added,
    Changed,
}

/// How `ours` differs from `built_in`, by path. `again` is a second result of the same request as `built_in`: whatever
/// differs between those two, such as a uid or a generated name, is left out. No value is shown, since it may be secret.
pub(super) fn differences(built_in: &Value, again: &Value, ours: &Value) -> Vec<(String, Change)> {
    let mut found = Vec::new();
    compare("", [built_in, again, ours], &mut found);
    found
}

fn compare(path: &str, [built_in, again, ours]: [&Value; 3], found: &mut Vec<(String, Change)>) {
    if built_in == ours || path == "metadata.managedFields" {
        return;
    }
    let [one, other, own] = [built_in, again, ours].map(|value| children(path, value));
    let is_leaf =
        |value: &Value, children: &Children<'_>| children.is_empty() && !value.is_null() && !value.is_object();
    if is_leaf(built_in, &one) || is_leaf(ours, &own) || path.ends_with(']') && (built_in.is_null() || ours.is_null()) {
        let change = match (built_in.is_null(), ours.is_null()) {
            (true, _) => Change::Added,
            (_, true) => Change::Missing,
            _ => Change::Changed,
        };
        found.extend((built_in == again || change == Change::Missing).then(|| (path.to_owned(), change)));
        return;
    }
    // A generated name is in one result only. Such entries are compared by their number.
    let is_stable = |key: &&String| one.contains_key(*key) && other.contains_key(*key);
    let generated = one.keys().filter(|key| !is_stable(key)).count();
    let unmatched: Vec<_> = own.keys().filter(|key| !one.contains_key(*key)).collect();
    let mut keys: BTreeSet<_> = one.keys().filter(is_stable).collect();
    if generated == 0 {
        keys.extend(unmatched);
    } else if generated != unmatched.len() {
        found.push((path.to_owned(), Change::Changed));
    }
    for key in keys {
        compare(key, [&one, &other, &own].map(|children| children.get(key).copied().unwrap_or(&Value::Null)), found);
    }
}

type Children<'a> = BTreeMap<String, &'a Value>;

/// The members of an object, or the entries of a list by their names. Other lists count as one value.
fn children<'a>(path: &str, value: &'a Value) -> Children<'a> {
    let dot = if path.is_empty() { "" } else { "." };
    let named = |entry: &'a Value| Some((format!("{path}[{}]", entry["name"].as_str()?), entry));
    match value {
        Value::Object(members) => members.iter().map(|(key, value)| (format!("{path}{dot}{key}"), value)).collect(),
        Value::Array(entries) => entries.iter().map(named).collect::<Option<_>>().unwrap_or_default(),
        _ => Children::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// `id` stands for everything that the API server generates.
    fn pod(id: &str) -> Value {
        let token = json!({"name": format!("kube-api-access-{id}")});
        json!({
            "metadata": {"uid": id, "managedFields": [{"time": id}]},
            "spec": {"containers": [{"name": "main", "args": ["a"], "volumeMounts": [token]}], "volumes": [token]},
        })
    }

    #[test]
    fn only_what_depends_on_the_creator_is_a_difference() {
        assert_eq!(differences(&pod("a"), &pod("b"), &pod("c")), []);
        let injected = |id| {
            let mut pod = pod(id);
            pod["metadata"]["annotations"] = json!({"injected-at": id});
            pod["spec"]["containers"].as_array_mut().unwrap().push(json!({"name": "proxy", "image": "proxy"}));
            pod["spec"]["volumes"].as_array_mut().unwrap().push(json!({"name": "certs"}));
            pod
        };
        assert_eq!(differences(&injected("a"), &injected("b"), &injected("c")), []);
        let mut ours = pod("c");
        ours["spec"]["nodeSelector"] = json!({"pool": "untrusted"});
        ours["spec"]["containers"][0]["args"] = json!(["b"]);
        let expected = [
            ("metadata.annotations.injected-at", Change::Missing),
            ("spec.containers[main].args", Change::Changed),
            ("spec.containers[proxy]", Change::Missing),
            ("spec.nodeSelector.pool", Change::Added),
            ("spec.volumes[certs]", Change::Missing),
        ];
        assert_eq!(
            differences(&injected("a"), &injected("b"), &ours),
            expected.map(|(path, it)| (path.to_owned(), it))
        );
    }
}
