//! Strategic merge patches (`application/strategic-merge-patch+json`), which `kubectl apply`, `edit` and `patch` send
//! for built-in kinds.
//!
//! The lists in `MERGED_LISTS` are merged by key, or by value if they are sets of strings. All other lists are
//! replaced. The supported directives are `$patch: replace|delete|merge`, `$retainKeys`, `$setElementOrder/LIST` and
//! `$deleteFromPrimitiveList/LIST`.
//!
//! Invariant: the running time grows with the sum of the patch's and the object's sizes, not with their product,
//! because the store is locked meanwhile.

use std::collections::{HashMap, HashSet};

use serde_json::{Map, Value};

/// Why a patch cannot be applied.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatchError {
    /// An item of a list that is merged by key lacks that key.
    #[error("map: {item} does not contain declared merge key: {key}")]
    MissingKey {
        /// The item, as Go prints it.
        item: String,
        /// The key it lacks.
        key: &'static str,
    },
    /// A `$patch` other than the three known ones.
    #[error("unknown patch type: {directive} in map: {map}")]
    Directive {
        /// The value of `$patch`.
        directive: String,
        /// The map that contains it, as Go prints it.
        map: String,
    },
    /// `$patch: merge` in an item of a list.
    #[error("merging lists cannot yet be specified in the patch")]
    MergedItem,
    /// A directive whose value has the wrong shape.
    #[error("the value of {0} is malformed")]
    Malformed(String),
}

/// How a list is merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MergeStrategy {
    /// Items are objects, identified by this merge key.
    Keyed(&'static str),
    /// Items are plain values, each at most once.
    Set,
    /// The list in the patch replaces the existing one.
    Atomic,
}

/// The lists that are merged, as (parent field, list field, strategy). An empty parent matches any parent.
const MERGED_LISTS: &[(&str, &str, MergeStrategy)] = &[
    ("metadata", "ownerReferences", MergeStrategy::Keyed("uid")),
    ("metadata", "finalizers", MergeStrategy::Set),
    ("spec", "containers", MergeStrategy::Keyed("name")),
    ("spec", "initContainers", MergeStrategy::Keyed("name")),
    ("spec", "ephemeralContainers", MergeStrategy::Keyed("name")),
    ("spec", "volumes", MergeStrategy::Keyed("name")),
    ("spec", "imagePullSecrets", MergeStrategy::Keyed("name")),
    ("spec", "hostAliases", MergeStrategy::Keyed("ip")),
    ("spec", "topologySpreadConstraints", MergeStrategy::Keyed("topologyKey")),
    ("spec", "schedulingGates", MergeStrategy::Keyed("name")),
    ("spec", "resourceClaims", MergeStrategy::Keyed("name")),
    ("", "env", MergeStrategy::Keyed("name")),
    ("", "ports", MergeStrategy::Keyed("containerPort")),
    ("", "volumeMounts", MergeStrategy::Keyed("mountPath")),
    ("", "volumeDevices", MergeStrategy::Keyed("devicePath")),
    ("status", "conditions", MergeStrategy::Keyed("type")),
    ("status", "podIPs", MergeStrategy::Keyed("ip")),
    ("status", "hostIPs", MergeStrategy::Keyed("ip")),
    // The `secrets` of a ServiceAccount. Its `imagePullSecrets` are replaced, not merged.
    ("root", "secrets", MergeStrategy::Keyed("name")),
];

const PATCH: &str = "$patch";
const RETAIN_KEYS: &str = "$retainKeys";
const SET_ORDER: &str = "$setElementOrder/";
const DELETE_VALUES: &str = "$deleteFromPrimitiveList/";

/// Applies `patch` to `original`.
///
/// # Errors
/// [`PatchError`]. `original` may then be partly changed, so the caller should patch a copy.
pub fn apply(original: &mut Value, patch: &Value) -> Result<(), PatchError> {
    match patch {
        Value::Object(patch) => merge_object(original, patch, "root"),
        _ => Err(PatchError::Malformed("the patch".to_owned())),
    }
}

fn merge_strategy(parent: &str, list: &str) -> MergeStrategy {
    let row = MERGED_LISTS.iter().find(|(field, name, _)| *name == list && (field.is_empty() || *field == parent));
    row.map_or(MergeStrategy::Atomic, |(_, _, strategy)| *strategy)
}

/// Merges `patch` into the object `target`, which is the value of the field named `parent`.
fn merge_object(target: &mut Value, patch: &Map<String, Value>, parent: &str) -> Result<(), PatchError> {
    match patch.get(PATCH) {
        None => {}
        Some(Value::String(directive)) if directive == "merge" => {}
        Some(Value::String(directive)) if directive == "replace" => {
            let mut fields = patch.clone();
            fields.remove(PATCH);
            *target = Value::Object(fields);
            return Ok(());
        }
        Some(Value::String(directive)) if directive == "delete" => {
            *target = Value::Object(Map::new());
            return Ok(());
        }
        Some(other) => {
            let map = go_text(&Value::Object(patch.clone()));
            return Err(PatchError::Directive { directive: go_text(other), map });
        }
    }
    if !target.is_object() {
        *target = Value::Object(Map::new());
    }
    let Some(fields) = target.as_object_mut() else { return Ok(()) };
    if let Some(keys) = patch.get(RETAIN_KEYS) {
        let keys = keys.as_array().ok_or_else(|| PatchError::Malformed(RETAIN_KEYS.to_owned()))?;
        let keys: HashSet<&str> = keys.iter().filter_map(Value::as_str).collect();
        fields.retain(|name, _| keys.contains(name.as_str()));
    }
    for (name, value) in patch {
        if let Some(list) = name.strip_prefix(DELETE_VALUES) {
            delete_values(fields, list, value)?;
        }
    }
    for (name, value) in patch.iter().filter(|(name, _)| !name.starts_with('$')) {
        let order = patch.get(&format!("{SET_ORDER}{name}"));
        merge_field(fields, name, value, order, parent)?;
    }
    // A `$setElementOrder` for a list that is not in the patch only reorders the existing items.
    for (name, order) in patch.iter().filter_map(|(name, order)| Some((name.strip_prefix(SET_ORDER)?, order))) {
        if !patch.contains_key(name)
            && let Some(Value::Array(items)) = fields.get_mut(name)
        {
            sort(items, None, order, merge_strategy(parent, name))?;
        }
    }
    Ok(())
}

fn delete_values(fields: &mut Map<String, Value>, list: &str, values: &Value) -> Result<(), PatchError> {
    let values = values.as_array().ok_or_else(|| PatchError::Malformed(format!("{DELETE_VALUES}{list}")))?;
    if let Some(Value::Array(items)) = fields.get_mut(list) {
        let values: HashSet<&Value> = values.iter().collect();
        items.retain(|item| !values.contains(item));
    }
    Ok(())
}

fn merge_field(
    fields: &mut Map<String, Value>,
    name: &str,
    patch: &Value,
    order: Option<&Value>,
    parent: &str,
) -> Result<(), PatchError> {
    match (fields.get_mut(name), patch) {
        (_, Value::Null) => {
            fields.remove(name);
        }
        (Some(target @ Value::Object(_)), Value::Object(patch)) => merge_object(target, patch, name)?,
        (None, Value::Object(patch)) => {
            let mut fresh = Value::Object(Map::new());
            merge_object(&mut fresh, patch, name)?;
            fields.insert(name.to_owned(), fresh);
        }
        (Some(Value::Array(items)), Value::Array(patch)) => {
            merge_list(items, patch, order, merge_strategy(parent, name))?
        }
        (None, Value::Array(patch)) => {
            let mut items = Vec::new();
            merge_list(&mut items, patch, order, merge_strategy(parent, name))?;
            fields.insert(name.to_owned(), Value::Array(items));
        }
        (_, patch) => {
            fields.insert(name.to_owned(), patch.clone());
        }
    }
    Ok(())
}

fn merge_list(
    items: &mut Vec<Value>,
    patch: &[Value],
    order: Option<&Value>,
    strategy: MergeStrategy,
) -> Result<(), PatchError> {
    let patch = match strategy {
        MergeStrategy::Atomic => {
            *items = patch.to_vec();
            return Ok(());
        }
        MergeStrategy::Set => patch.to_vec(),
        MergeStrategy::Keyed(key) => follow_directives(items, patch, key)?,
    };
    let server_order = items.clone();
    if let MergeStrategy::Keyed(key) = strategy {
        merge_keyed(items, &patch, key)?;
    } else {
        let mut known: HashSet<&Value> = server_order.iter().collect();
        items.extend(patch.iter().filter(|value| known.insert(value)).cloned());
    }
    // Without `$setElementOrder`, the patched items keep the order that they have in the patch.
    let patched = Value::Array(patch);
    sort(items, Some(&server_order), order.unwrap_or(&patched), strategy)
}

/// Applies the `$patch` directives among a list's patch items: `delete` removes one item, and `replace` replaces the
/// whole list. Returns the items without a directive that remain to be merged.
fn follow_directives(items: &mut Vec<Value>, patch: &[Value], key: &'static str) -> Result<Vec<Value>, PatchError> {
    let (mut plain, mut deleted, mut replaces) = (Vec::new(), HashSet::new(), false);
    for item in patch {
        let Some(directive) = item.get(PATCH) else {
            plain.push(item.clone());
            continue;
        };
        match directive.as_str().unwrap_or_default() {
            "delete" => _ = deleted.insert(id_of(item, key)?),
            "replace" => replaces = true,
            "merge" => return Err(PatchError::MergedItem),
            _ => return Err(PatchError::Directive { directive: go_text(directive), map: go_text(item) }),
        }
    }
    if replaces {
        *items = plain;
        return Ok(Vec::new());
    }
    items.retain(|item| item.get(key).is_none_or(|id| !deleted.contains(id)));
    Ok(plain)
}

fn merge_keyed(items: &mut Vec<Value>, patch: &[Value], key: &'static str) -> Result<(), PatchError> {
    // The index of the first item with each key.
    let mut positions: HashMap<Value, usize> = HashMap::new();
    for (position, item) in items.iter().enumerate() {
        if let Some(id) = item.get(key) {
            positions.entry(id.clone()).or_insert(position);
        }
    }
    for item in patch {
        let position = *positions.entry(id_of(item, key)?.clone()).or_insert(items.len());
        if position == items.len() {
            items.push(Value::Object(Map::new()));
        }
        if let (Some(old), Value::Object(patch)) = (items.get_mut(position), item) {
            merge_object(old, patch, "")?;
        }
    }
    Ok(())
}

/// Returns the value of an item's merge key.
fn id_of<'a>(item: &'a Value, key: &'static str) -> Result<&'a Value, PatchError> {
    item.get(key).ok_or_else(|| PatchError::MissingKey { item: go_text(item), key })
}

/// Formats a value as Go prints untyped JSON: `map[a:1 b:[x y]]`.
pub(super) fn go_text(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => format!("[{}]", items.iter().map(go_text).collect::<Vec<_>>().join(" ")),
        Value::Object(fields) => {
            let mut members: Vec<String> =
                fields.iter().map(|(name, value)| format!("{name}:{}", go_text(value))).collect();
            members.sort();
            format!("map[{}]", members.join(" "))
        }
        other => other.to_string(),
    }
}

/// Sorts a merged list. The items named in `order` follow that order. The others are interleaved with them according to
/// their positions in `before`, the list before the patch.
fn sort(
    items: &mut Vec<Value>,
    before: Option<&[Value]>,
    order: &Value,
    strategy: MergeStrategy,
) -> Result<(), PatchError> {
    let order = order.as_array().ok_or_else(|| PatchError::Malformed(SET_ORDER.to_owned()))?;
    let before = before.map_or_else(|| items.clone(), <[Value]>::to_vec);
    let (order, before) = (positions(order, strategy), positions(&before, strategy));
    let (mut named, mut others): (Vec<Value>, Vec<Value>) =
        items.drain(..).partition(|item| order.contains_key(&identity(item, strategy)));
    named.sort_by_key(|item| order.get(&identity(item, strategy)).copied());
    others.sort_by_key(|item| before.get(&identity(item, strategy)).copied());
    let (mut named, mut others) = (named.into_iter().peekable(), others.into_iter().peekable());
    loop {
        let other_first = match (others.peek(), named.peek()) {
            (None, None) => return Ok(()),
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (Some(other), Some(named)) => {
                match (before.get(&identity(other, strategy)), before.get(&identity(named, strategy))) {
                    (Some(other), Some(named)) => other < named,
                    _ => false,
                }
            }
        };
        items.extend(if other_first { others.next() } else { named.next() });
    }
}

/// Returns the value that identifies a list item: its merge key, or else the whole item.
fn identity(item: &Value, strategy: MergeStrategy) -> Option<&Value> {
    match strategy {
        MergeStrategy::Keyed(key) => item.get(key),
        MergeStrategy::Set | MergeStrategy::Atomic => Some(item),
    }
}

/// Maps the identity of each item to the index of its first occurrence.
fn positions(list: &[Value], strategy: MergeStrategy) -> HashMap<Option<&Value>, usize> {
    list.iter().enumerate().rev().map(|(position, item)| (identity(item, strategy), position)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn patched(mut original: Value, patch: Value) -> Value {
        apply(&mut original, &patch).unwrap();
        original
    }

    fn pod(containers: Value) -> Value {
        json!({"spec": {"containers": containers}})
    }

    #[test]
    fn containers_are_merged_by_name_in_the_order_of_the_patch() {
        let out = patched(
            pod(
                json!([{"name": "a", "image": "a:1", "env": [{"name": "X", "value": "1"}]}, {"name": "b", "image": "b:1"}]),
            ),
            pod(
                json!([{"name": "c", "image": "c:1"}, {"name": "a", "image": "a:2", "env": [{"name": "Y", "value": "2"}]}]),
            ),
        );
        assert_eq!(
            out,
            pod(json!([
                {"name": "c", "image": "c:1"},
                {"name": "a", "image": "a:2", "env": [{"name": "Y", "value": "2"}, {"name": "X", "value": "1"}]},
                {"name": "b", "image": "b:1"}
            ]))
        );
    }

    #[test]
    fn set_element_order_sorts_the_named_items_and_keeps_the_positions_of_others() {
        let patch = json!({"spec": {
            "$setElementOrder/containers": [{"name": "c"}, {"name": "a"}],
            "containers": [{"name": "c", "image": "c:1"}]
        }});
        let out = patched(pod(json!([{"name": "sidecar"}, {"name": "a"}, {"name": "b"}])), patch);
        let names: Vec<&str> =
            out["spec"]["containers"].as_array().unwrap().iter().map(|c| c["name"].as_str().unwrap()).collect();
        assert_eq!(names, ["c", "sidecar", "a", "b"]);
    }

    #[test]
    fn an_element_order_alone_only_sorts() {
        let patch = json!({"spec": {"$setElementOrder/containers": [{"name": "b"}, {"name": "a"}]}});
        assert_eq!(
            patched(pod(json!([{"name": "a"}, {"name": "b"}])), patch),
            pod(json!([{"name": "b"}, {"name": "a"}]))
        );
    }

    #[test]
    fn delete_and_replace_work_on_items_and_on_objects() {
        let old = || pod(json!([{"name": "a"}, {"name": "b"}]));
        assert_eq!(patched(old(), pod(json!([{"name": "a", "$patch": "delete"}]))), pod(json!([{"name": "b"}])));
        assert_eq!(patched(old(), pod(json!([{"name": "z"}, {"$patch": "replace"}]))), pod(json!([{"name": "z"}])));
        // Directives are applied first, wherever they are in the list, and do not appear in the result.
        let recreated = json!([{"name": "a", "image": "x"}, {"name": "a", "$patch": "delete"}]);
        assert_eq!(patched(old(), pod(recreated)), pod(json!([{"name": "a", "image": "x"}, {"name": "b"}])));
        let only = json!([{"$patch": "replace"}, {"name": "b", "$patch": "delete"}, {"name": "z"}]);
        assert_eq!(patched(old(), pod(only)), pod(json!([{"name": "z"}])));
        let labels = json!({"metadata": {"labels": {"a": "1", "b": "2"}}});
        assert_eq!(
            patched(labels.clone(), json!({"metadata": {"labels": {"$patch": "replace", "c": "3"}}})),
            json!({"metadata": {"labels": {"c": "3"}}})
        );
        assert_eq!(
            patched(labels, json!({"metadata": {"labels": {"$patch": "delete"}}})),
            json!({"metadata": {"labels": {}}})
        );
    }

    #[test]
    fn retained_keys_drop_the_other_sources_of_a_volume() {
        let patch = json!({"spec": {"volumes": [{"name": "v", "$retainKeys": ["name", "emptyDir"], "emptyDir": {}}]}});
        let old = json!({"spec": {"volumes": [{"name": "v", "hostPath": {"path": "/x"}}]}});
        assert_eq!(patched(old, patch), json!({"spec": {"volumes": [{"name": "v", "emptyDir": {}}]}}));
    }

    #[test]
    fn finalizers_are_a_set_and_values_can_be_deleted_from_it() {
        let old = json!({"metadata": {"finalizers": ["a", "b"]}});
        assert_eq!(
            patched(old.clone(), json!({"metadata": {"finalizers": ["b", "c"]}})),
            json!({"metadata": {"finalizers": ["a", "b", "c"]}})
        );
        assert_eq!(
            patched(old, json!({"metadata": {"$deleteFromPrimitiveList/finalizers": ["a"]}})),
            json!({"metadata": {"finalizers": ["b"]}})
        );
    }

    #[test]
    fn null_deletes_and_other_lists_are_replaced() {
        let old = json!({"metadata": {"labels": {"a": "1", "b": "2"}}, "spec": {"template": {"spec": {"containers": [{"name": "a", "args": ["x", "y"]}]}}}});
        let patch = json!({"metadata": {"labels": {"a": null}}, "spec": {"template": {"spec": {"containers": [{"name": "a", "args": ["z"]}]}}}});
        assert_eq!(
            patched(old, patch),
            json!({"metadata": {"labels": {"b": "2"}}, "spec": {"template": {"spec": {"containers": [{"name": "a", "args": ["z"]}]}}}})
        );
    }

    #[test]
    fn nulls_and_directives_are_stripped_from_newly_added_fields() {
        let patch = json!({"metadata": {"annotations": {"a": "1", "b": null}}, "spec": {"$setElementOrder/containers": [{"name": "a"}], "containers": [{"name": "a", "$retainKeys": ["name"]}]}});
        assert_eq!(
            patched(json!({}), patch),
            json!({"metadata": {"annotations": {"a": "1"}}, "spec": {"containers": [{"name": "a"}]}})
        );
    }

    #[test]
    fn an_item_that_is_deleted_and_added_again_loses_its_old_fields() {
        let old = pod(json!([{"name": "a", "image": "x"}, {"name": "b"}, {"name": "a"}]));
        let patch = json!([{"name": "a", "$patch": "delete"}, {"name": "a", "command": ["y"]}]);
        let order = json!([{"name": "b"}, {"name": "a"}]);
        let patch = json!({"spec": {"containers": patch, "$setElementOrder/containers": order}});
        assert_eq!(patched(old, patch), pod(json!([{"name": "b"}, {"name": "a", "command": ["y"]}])));
    }

    /// With a linear search for each item, this test would take minutes.
    #[test]
    #[ignore = "slow"]
    fn lists_of_a_hundred_thousand_items_are_merged() {
        const MANY: usize = 100_000;
        let names = |from: usize| (from..from + MANY).map(|number| format!("V{number}"));
        let env = |from| names(from).map(|name| json!({"name": name})).collect::<Value>();
        let old = json!({"metadata": {"finalizers": names(0).collect::<Value>()}, "env": env(0)});
        let patch = json!({
            "metadata": {"finalizers": names(MANY / 2).collect::<Value>()},
            "env": env(MANY / 2),
            "$setElementOrder/env": env(MANY / 2),
        });
        let merged = patched(old, patch);
        for list in [&merged["metadata"]["finalizers"], &merged["env"]] {
            assert_eq!(list.as_array().map(Vec::len), Some(MANY * 3 / 2));
        }
        let patch = json!({"metadata": {"$deleteFromPrimitiveList/finalizers": names(0).collect::<Value>()}});
        assert_eq!(patched(merged, patch)["metadata"]["finalizers"].as_array().map(Vec::len), Some(MANY / 2));
    }

    #[test]
    fn malformed_patches_are_errors() {
        let mut old = pod(json!([{"name": "a"}]));
        assert_eq!(
            apply(&mut old, &pod(json!([{"image": "x"}]))).unwrap_err().to_string(),
            "map: map[image:x] does not contain declared merge key: name"
        );
        assert!(matches!(apply(&mut old, &json!({"spec": {"$patch": "drop"}})), Err(PatchError::Directive { .. })));
        assert!(matches!(apply(&mut old, &json!([])), Err(PatchError::Malformed(_))));
    }
}
