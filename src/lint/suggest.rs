//! Suggests fixes for lint findings: the name, the nesting level or the value that the author probably meant.

use std::cmp::Reverse;

use serde_json::{Value, json};

use crate::api::wire;
use crate::manifest::inspect_cronjob;
use crate::model::Flavor;
use crate::schema::{Inspection, join, path};

/// Longer names are not compared, because that takes the product of their lengths.
const MAX_COMPARED_BYTES: usize = 100;

/// The candidate that differs from `text` only by case, a few typing errors or a missing ending.
pub(super) fn nearest<'a>(text: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let text = Some(text).filter(|text| text.len() < MAX_COMPARED_BYTES)?.to_lowercase();
    let scored =
        candidates.into_iter().filter(|candidate| candidate.len() < MAX_COMPARED_BYTES).filter_map(|candidate| {
            let lower = candidate.to_lowercase();
            let distance = strsim::osa_distance(&text, &lower);
            let is_near = distance <= (text.len() / 4).clamp(1, 3) || text.len() > 5 && lower.starts_with(&text);
            is_near.then_some((distance, candidate))
        });
    scored.min().map(|(_, candidate)| candidate)
}

/// The fields that a CronJob's schema allows, each as the path of a mapping and a field name. They cover the mappings
/// that the CronJob has, and common ones that it may lack.
pub(super) struct AllowedFields(Vec<(String, &'static str)>);

impl AllowedFields {
    pub(super) fn of(flavor: Flavor, cronjob: &mut Value) -> Self {
        let container = json!({"resources": {}, "securityContext": {}});
        let template = json!({"metadata": {}, "spec": {"containers": [container], "securityContext": {}}});
        let job = json!({"metadata": {}, "spec": {"template": template, "tasks": [{"template": template}]}});
        let mut usual = json!({"apiVersion": wire(flavor).api_version, "metadata": {}, "spec": {"jobTemplate": job}});
        let mut found = Inspection { allowed: Some(Vec::new()), ..Inspection::default() };
        inspect_cronjob(flavor, cronjob, &mut found);
        inspect_cronjob(flavor, &mut usual, &mut found);
        Self(found.allowed.unwrap_or_default())
    }

    /// How to correct the unknown `field` of `cronjob`.
    pub(super) fn fix(&self, cronjob: &Value, field: &str) -> String {
        let name = path::keys(cronjob, field).0.pop().unwrap_or_default();
        let parent = field.strip_suffix(name).unwrap_or_default().trim_end_matches('.');
        let unset =
            self.0.iter().filter(|(mapping, known)| mapping == parent && path::get(cronjob, mapping)[known].is_null());
        let mut unset = unset.map(|(_, known)| *known);
        let similar = nearest(name, unset.clone());
        let elsewhere = self.0.iter().filter(|(mapping, known)| mapping != parent && known.eq_ignore_ascii_case(name));
        let moved = elsewhere.min_by_key(|(mapping, _)| distance(parent, mapping));
        // If that other field is set already, a longer name in the same mapping is more likely meant: for example,
        // `secret.name` for `secret.secretName` in a volume that has its own `name`.
        let is_taken = moved.is_some_and(|(mapping, known)| !path::get(cronjob, mapping)[known].is_null());
        let longer = unset.find(|known| is_taken && known.to_lowercase().ends_with(&name.to_lowercase()));
        let (renamed, moved) = (similar.or(longer), moved.filter(|_| longer.is_none()));
        match (renamed, moved) {
            (Some(known), _) if moved.is_none() || known.eq_ignore_ascii_case(name) => format!("rename it to {known}"),
            (_, Some((mapping, known))) if mapping.is_empty() => format!("move it to the top level, as {known}"),
            (_, Some((mapping, known))) => format!("move it to {}", join(mapping, known)),
            _ if parent.ends_with("metadata") => format!("move it under {parent}.annotations or {parent}.labels"),
            _ => "remove it".to_owned(),
        }
    }
}

/// The number of levels between two paths. At the same distance, a child is nearer than a parent.
fn distance(from: &str, to: &str) -> (usize, Reverse<usize>) {
    let shared = from.split('.').zip(to.split('.')).take_while(|(one, other)| one == other).count();
    (from.split_terminator('.').skip(shared).count() + to.split_terminator('.').skip(shared).count(), Reverse(shared))
}

/// How to correct the `value` of `field`, given the schema's error.
pub(super) fn value_fix(field: &str, value: &Value, error: &str) -> String {
    let expected = error.rsplit_once("expected ").map_or("", |(_, expected)| expected);
    match (expected, value) {
        ("a string", Value::Bool(_) | Value::Number(_)) => "put the value in quotes".to_owned(),
        ("a boolean", _) => "write true or false, without quotes".to_owned(),
        ("i32" | "i64", _) => "write a whole number, without quotes or a unit".to_owned(),
        ("a sequence", _) => "write a list, with `- ` before each item".to_owned(),
        ("Quantity", _) => "write a quantity such as 500m or 1Gi".to_owned(),
        ("IntOrString", _) => "write a whole number or a name".to_owned(),
        ("" | "Time", _) => "correct or remove the value".to_owned(),
        _ if field.ends_with(']') && expected.starts_with(char::is_uppercase) => {
            "write `key: value` pairs after the `- `, as in `- name: example`".to_owned()
        }
        _ if expected == "a map" || expected.starts_with(char::is_uppercase) => {
            "write `key: value` pairs, without `- `".to_owned()
        }
        _ => format!("write {expected}"),
    }
}
