//! Validates and evaluates the `LabelSelector` structs inside objects, such as a Job's `spec.selector`.

use serde_json::Value;

use super::{Causes, at, items, text};
use crate::schema::names;

/// Validates the selector whose path is `field`.
pub(super) fn validate(selector: &Value, field: &str, causes: &mut Causes) {
    for (key, value) in at(selector, &["matchLabels"]).as_object().into_iter().flatten() {
        let field = format!("{field}.matchLabels");
        validate_key(&Value::from(key.as_str()), &field, causes);
        names::label_value(value.as_str().unwrap_or_default())
            .iter()
            .for_each(|why| causes.invalid(&*field, value, why));
    }
    for (index, expression) in items(selector, "matchExpressions").iter().enumerate() {
        validate_expression(expression, &format!("{field}.matchExpressions[{index}]"), causes);
    }
}

fn validate_expression(expression: &Value, field: &str, causes: &mut Causes) {
    let values = items(expression, "values");
    let operator = at(expression, &["operator"]);
    match operator.as_str().unwrap_or_default() {
        "In" | "NotIn" if values.is_empty() => {
            causes.required(format!("{field}.values"), "must be specified when `operator` is 'In' or 'NotIn'");
        }
        "Exists" | "DoesNotExist" if !values.is_empty() => {
            let why = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
            causes.forbidden(format!("{field}.values"), why);
        }
        "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
        _ => causes.invalid(format!("{field}.operator"), operator, "not a valid selector operator"),
    }
    validate_key(at(expression, &["key"]), &format!("{field}.key"), causes);
    for (index, value) in values.iter().enumerate() {
        let field = format!("{field}.values[{index}]");
        names::label_value(value.as_str().unwrap_or_default())
            .iter()
            .for_each(|why| causes.invalid(&*field, value, why));
    }
}

fn validate_key(key: &Value, field: &str, causes: &mut Causes) {
    names::qualified_name(key.as_str().unwrap_or_default()).iter().for_each(|why| causes.invalid(field, key, why));
}

/// Returns whether the selector matches `labels`, or `None` if the selector is invalid. A null selector matches
/// nothing, and an empty one matches everything.
pub(super) fn matches(selector: &Value, labels: &Value) -> Option<bool> {
    if selector.is_null() {
        return Some(false);
    }
    let mut causes = Causes::default();
    validate(selector, "", &mut causes);
    if !causes.is_empty() {
        return None;
    }
    let mut wanted = at(selector, &["matchLabels"]).as_object().into_iter().flatten();
    Some(
        wanted.all(|(key, value)| labels.get(key) == Some(value))
            && items(selector, "matchExpressions").iter().all(|expression| holds(expression, labels)),
    )
}

fn holds(expression: &Value, labels: &Value) -> bool {
    let label = labels.get(text(expression, &["key"]));
    let listed = label.is_some_and(|label| items(expression, "values").contains(label));
    match text(expression, &["operator"]) {
        "In" => listed,
        "NotIn" => !listed,
        "Exists" => label.is_some(),
        _ => label.is_none(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_operator_is_evaluated_and_an_invalid_selector_gives_none() {
        let labels = json!({"app": "a", "tier": "5"});
        let term = |key: &str, operator: &str, values: Value| json!({"matchExpressions": [{"key": key, "operator": operator, "values": values}]});
        for (selector, matched) in [
            (Value::Null, Some(false)),
            (json!({}), Some(true)),
            (json!({"matchLabels": {"app": "a"}}), Some(true)),
            (json!({"matchLabels": {"app": "b"}}), Some(false)),
            (term("app", "In", json!(["a", "b"])), Some(true)),
            (term("app", "NotIn", json!(["a"])), Some(false)),
            (term("gone", "NotIn", json!(["a"])), Some(true)),
            (term("tier", "Exists", Value::Null), Some(true)),
            (term("tier", "DoesNotExist", Value::Null), Some(false)),
            (term("tier", "Above", json!(["4"])), None),
            (term("tier", "In", Value::Null), None),
        ] {
            assert_eq!(matches(&selector, &labels), matched, "{selector}");
        }
    }
}
