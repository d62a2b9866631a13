//! Finds the fields in which admission has treated an object differently depending on its creator. The inputs are the
//! results of dry runs as the built-in controller and as this one; see `creators.rs`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// How a field of this controller's object compares with the same field of the built-in controller's.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change {
    Missing,
    Added,
    Changed,
}

/// The paths at which `ours` differs from `built_in`. Values are not returned, because they may be secret.
///
/// `again` is a second result of the same request as `built_in`. Whatever differs between those two, such as a uid or a
/// generated name, does not depend on the creator and is left out.
pub(super) fn differences(built_in: &Value, again: &Value, ours: &Value) -> Vec<(String, Change)> {
    let mut found = Vec::new();
    compare("", [built_in, again, ours], &mut found);
    found
}

fn compare(path: &str, [built_in, again, ours]: [&Value; 3], found: &mut Vec<(String, Change)>) {
    if built_in == ours || path == "metadata.managedFields" {
        return;
    }
    let [built_in_children, again_children, our_children] = [built_in, again, ours].map(|value| children(path, value));
    let is_leaf =
        |value: &Value, children: &Children<'_>| children.is_empty() && !value.is_null() && !value.is_object();
    if is_leaf(built_in, &built_in_children)
        || is_leaf(ours, &our_children)
        || path.ends_with(']') && (built_in.is_null() || ours.is_null())
    {
        let change = match (built_in.is_null(), ours.is_null()) {
            (true, _) => Change::Added,
            (_, true) => Change::Missing,
            _ => Change::Changed,
        };
        found.extend((built_in == again || change == Change::Missing).then(|| (path.to_owned(), change)));
        return;
    }
    // A list entry with a generated name, such as the volume `kube-api-access-xxxxx`, has another key in each result.
    // For such entries, only their count is compared.
    let is_stable = |key: &&String| built_in_children.contains_key(*key) && again_children.contains_key(*key);
    let generated = built_in_children.keys().filter(|key| !is_stable(key)).count();
    let unmatched: Vec<_> = our_children.keys().filter(|key| !built_in_children.contains_key(*key)).collect();
    let mut keys: BTreeSet<_> = built_in_children.keys().filter(is_stable).collect();
    if generated == 0 {
        keys.extend(unmatched);
    } else if generated != unmatched.len() {
        found.push((path.to_owned(), Change::Changed));
    }
    for key in keys {
        compare(
            key,
            [&built_in_children, &again_children, &our_children]
                .map(|children| children.get(key).copied().unwrap_or(&Value::Null)),
            found,
        );
    }
}

type Children<'a> = BTreeMap<String, &'a Value>;

/// The children of `value` by their paths: the members of an object, or the entries of a list if each has a `name`. Any
/// other list has no children, and is compared as a whole.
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
            expected.map(|(path, change)| (path.to_owned(), change))
        );
    }
}
