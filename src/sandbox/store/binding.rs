//! Binds Pods to nodes for the simulated scheduler, as `POST pods/NAME/binding` does.

use serde_json::{Value, json};

use super::Store;
use super::object::child_mut;
use crate::model::{WallTime, timestamp};
use crate::sandbox::resources::find;

impl Store {
    /// Binds the Pod with this key and uid to `node`. Does nothing if the Pod does not exist, is being deleted, already
    /// has a node, or has scheduling gates.
    pub fn bind(&mut self, key: &str, uid: &str, node: &str, now: WallTime) {
        let Some(pods) = find("", "v1", "pods") else { return };
        let Some(pod) = self.collection(pods).and_then(|pods| pods.get(key)).cloned() else { return };
        let mut value = pod.value();
        let spec = &value["spec"];
        let scheduled = spec["nodeName"].as_str().is_some_and(|node| !node.is_empty());
        let gated = spec["schedulingGates"].as_array().is_some_and(|gates| !gates.is_empty());
        if *pod.uid != *uid || pod.deleting || scheduled || gated {
            return;
        }
        child_mut(&mut value, "spec").insert("nodeName".to_owned(), node.into());
        let conditions = child_mut(&mut value, "status").entry("conditions").or_insert_with(|| json!([]));
        if let Some(conditions) = conditions.as_array_mut() {
            conditions.retain(|condition| condition["type"] != "PodScheduled");
            conditions.push(json!({
                "type": "PodScheduled", "status": "True", "lastProbeTime": Value::Null, "lastTransitionTime": timestamp(now),
            }));
        }
        self.put(pods, pod.key.clone(), &value);
    }
}
