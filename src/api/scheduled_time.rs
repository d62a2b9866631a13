//! Passes the scheduled time of a run to its Pods.

use serde_json::{Value, json};

const VARIABLE: &str = "CRONJOB_SCHEDULED_TIME";

/// The Job spec of either API with the environment variable in each container that does not define it.
pub(super) fn with_scheduled_time(spec_json: &str, time: &str) -> Option<String> {
    let mut spec: Value = serde_json::from_str(spec_json).ok()?;
    add_to_template(&mut spec, time);
    elements(spec.get_mut("tasks")).for_each(|task| add_to_template(task, time));
    Some(spec.to_string())
}

fn add_to_template(parent: &mut Value, time: &str) {
    for path in ["/template/spec/initContainers", "/template/spec/containers"] {
        for container in elements(parent.pointer_mut(path)).filter_map(Value::as_object_mut) {
            if let Value::Array(env) = container.entry("env").or_insert(json!([]))
                && !env.iter().any(|variable| variable["name"] == VARIABLE)
            {
                // First, so that other variables can refer to it.
                env.insert(0, json!({"name": VARIABLE, "value": time}));
            }
        }
    }
}

fn elements(array: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    array.and_then(Value::as_array_mut).into_iter().flatten()
}
