//! Edits the containers in the spec of a Job that a CronJob is about to create. It adds environment variables, and sets
//! the `terminationMessagePolicy` that preserves the last output of a failed container.

use serde_json::{Map, Value, json};

use crate::model::{Environment, JobTemplate};

const SCHEDULED_TIME: &str = "CRONJOB_SCHEDULED_TIME";
/// A container field and its value. With it, the kubelet copies the end of a failed container's log into the Pod's
/// status.
pub(crate) const OUTPUT_POLICY: (&str, &str) = ("terminationMessagePolicy", "FallbackToLogsOnError");

/// Returns the Job spec with the scheduled `time` and `overrides` as variables in each container. `overrides` replace a
/// container's own variables of the same name, but the scheduled time does not.
pub(super) fn with_environment(spec_json: &str, time: &str, overrides: &Environment) -> Option<String> {
    edit_containers(spec_json, |container| {
        let Value::Array(env) = container.entry("env").or_insert(json!([])) else { return };
        for (name, value) in overrides.iter().rev() {
            set_variable(env, name, value);
        }
        if !env.iter().any(|variable| variable["name"] == SCHEDULED_TIME) {
            env.insert(0, json!({"name": SCHEDULED_TIME, "value": time}));
        }
    })
}

/// Returns the Job spec with [`OUTPUT_POLICY`] in each container. Replacing the default policy loses nothing, because a
/// message that the container writes to its termination message file still takes precedence.
pub(super) fn with_output_policy(spec_json: &str) -> Option<String> {
    edit_containers(spec_json, |container| _ = container.insert(OUTPUT_POLICY.0.into(), OUTPUT_POLICY.1.into()))
}

/// Whether each container of `template` has the [`OUTPUT_POLICY`].
pub(crate) fn has_output_policy(template: &JobTemplate) -> bool {
    let mut all = true;
    edit_containers(template.spec_json.as_deref().unwrap_or_default(), |container| {
        all &= container.get(OUTPUT_POLICY.0).is_some_and(|policy| policy == OUTPUT_POLICY.1);
    });
    all
}

/// The names and the values of the variables that `template` sets in plain text.
pub(crate) fn plain_variables(template: &JobTemplate) -> Vec<(String, String)> {
    let mut variables = Vec::new();
    edit_containers(template.spec_json.as_deref().unwrap_or_default(), |container| {
        for variable in elements(container.get_mut("env")) {
            if let (Some(name), Some(value)) = (variable["name"].as_str(), variable["value"].as_str()) {
                variables.push((name.to_owned(), value.to_owned()));
            }
        }
    });
    variables
}

/// Whether a string or a field name anywhere in `spec_json` is exactly `value`.
pub(crate) fn names_value(spec_json: &str, value: &str) -> bool {
    spec_json.contains(&Value::from(value).to_string())
}

/// Calls `edit` for each container and init container of a `batch/v1` or Volcano Job spec, and returns the edited spec.
/// Returns `None` if the text is not JSON.
fn edit_containers(spec_json: &str, mut edit: impl FnMut(&mut Map<String, Value>)) -> Option<String> {
    let mut spec: Value = serde_json::from_str(spec_json).ok()?;
    let mut edit_template = |parent: &mut Value| {
        for path in ["/template/spec/initContainers", "/template/spec/containers"] {
            elements(parent.pointer_mut(path)).filter_map(Value::as_object_mut).for_each(&mut edit);
        }
    };
    edit_template(&mut spec);
    elements(spec.get_mut("tasks")).for_each(edit_template);
    Some(spec.to_string())
}

/// The kubelet expands `$(NAME)` only from earlier variables. So an existing variable keeps its position. A new one
/// goes first, where the others can refer to it, or last if it contains a reference itself.
fn set_variable(env: &mut Vec<Value>, name: &str, value: &str) {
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
    fn overrides_are_ordered_so_that_references_between_variables_resolve() {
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
