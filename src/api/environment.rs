//! Passes the scheduled time of a run, and the variables of a request, to its Pods.

use serde_json::{Value, json};

use crate::model::Environment;

const SCHEDULED_TIME: &str = "CRONJOB_SCHEDULED_TIME";

/// The Job spec of either API with the variables in each container. `overrides` replace a container's own values; the
/// scheduled time does not.
pub(super) fn with_environment(spec_json: &str, time: &str, overrides: &Environment) -> Option<String> {
    let mut spec: Value = serde_json::from_str(spec_json).ok()?;
    add_to_template(&mut spec, time, overrides);
    elements(spec.get_mut("tasks")).for_each(|task| add_to_template(task, time, overrides));
    Some(spec.to_string())
}

fn add_to_template(parent: &mut Value, time: &str, overrides: &Environment) {
    for path in ["/template/spec/initContainers", "/template/spec/containers"] {
        for container in elements(parent.pointer_mut(path)).filter_map(Value::as_object_mut) {
            let Value::Array(env) = container.entry("env").or_insert(json!([])) else { continue };
            env.retain(|variable| variable["name"].as_str().is_none_or(|name| !overrides.contains_key(name)));
            // First, so that other variables can refer to them.
            env.splice(..0, overrides.iter().map(|(name, value)| json!({"name": name, "value": value})));
            if !env.iter().any(|variable| variable["name"] == SCHEDULED_TIME) {
                env.insert(0, json!({"name": SCHEDULED_TIME, "value": time}));
            }
        }
    }
}

fn elements(array: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    array.and_then(Value::as_array_mut).into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_override_replaces_a_reference_and_precedes_its_uses() {
        let spec = |env: Value| json!({"template": {"spec": {"containers": [{"env": env}]}}}).to_string();
        let user = json!({"name": "B", "value": "$(A)"});
        let own = spec(json!([user, {"name": "A", "valueFrom": {}}]));
        let expected = spec(json!([{"name": SCHEDULED_TIME, "value": "t"}, {"name": "A", "value": "1"}, user]));
        assert_eq!(with_environment(&own, "t", &[("A".to_owned(), "1".to_owned())].into()), Some(expected));
    }
}
