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
            for (name, value) in overrides.iter().rev() {
                set(env, name, value);
            }
            if !env.iter().any(|variable| variable["name"] == SCHEDULED_TIME) {
                env.insert(0, json!({"name": SCHEDULED_TIME, "value": time}));
            }
        }
    }
}

/// The kubelet expands `$(NAME)` only from earlier variables. So an existing variable keeps its place, and a new one goes
/// first unless it has a reference itself.
fn set(env: &mut Vec<Value>, name: &str, value: &str) {
    let new = json!({"name": name, "value": value});
    if env.iter().any(|variable| variable["name"] == name) {
        env.iter_mut().filter(|variable| variable["name"] == name).for_each(|variable| variable.clone_from(&new));
    } else {
        env.insert(if value.contains("$(") { env.len() } else { 0 }, new);
    }
}

fn elements(array: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    array.and_then(Value::as_array_mut).into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_override_keeps_the_place_of_its_variable_and_a_new_one_can_use_or_be_used() {
        let spec = |env: Value| json!({"template": {"spec": {"containers": [{"env": env}]}}}).to_string();
        let variable = |name, value| json!({"name": name, "value": value});
        let own = spec(json!([variable("BUCKET", "$(NEW)"), {"name": "TARGET", "valueFrom": {}}, variable("Z", "")]));
        let overrides = [("TARGET", "$(BUCKET)/full"), ("NEW", "1"), ("COPY", "$(Z)")];
        let [target, new, copy] = overrides.map(|(name, value)| variable(name, value));
        let expected =
            json!([variable(SCHEDULED_TIME, "t"), new, variable("BUCKET", "$(NEW)"), target, variable("Z", ""), copy]);
        let overrides = overrides.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        assert_eq!(with_environment(&own, "t", &overrides), Some(spec(expected)));
    }
}
