//! Removes zero values from a Volcano Job's spec where the CustomResourceDefinition has a default.
//!
//! Volcano's Go types omit these values, so its own CronJob controller never sends them. If a Job is stored with one,
//! each later update by Volcano omits it, the API server fills in the default, and the update counts as a forbidden
//! change of the spec. Volcano retries, and creates another PersistentVolumeClaim each time.

use serde_json::Value;

/// The `omitempty` fields whose default is not their zero value; `*` is every item of a list. Pointer fields, such as
/// `azureDisk.fsType`, keep their zero value in Go and are not listed.
const DEFAULTED: [&str; 13] = [
    "queue",
    "maxRetry",
    "networkTopology.mode",
    "tasks.*.partitionPolicy.networkTopology.mode",
    "tasks.*.template.spec.containers.*.ports.*.protocol",
    "tasks.*.template.spec.initContainers.*.ports.*.protocol",
    "tasks.*.template.spec.ephemeralContainers.*.ports.*.protocol",
    "tasks.*.template.spec.volumes.*.iscsi.iscsiInterface",
    "tasks.*.template.spec.volumes.*.rbd.keyring",
    "tasks.*.template.spec.volumes.*.rbd.pool",
    "tasks.*.template.spec.volumes.*.rbd.user",
    "tasks.*.template.spec.volumes.*.scaleIO.fsType",
    "tasks.*.template.spec.volumes.*.scaleIO.storageMode",
];

/// The spec without those zero values; `None` if it has none.
pub(super) fn without_zero_values(spec_json: &str) -> Option<String> {
    let mut spec: Value = serde_json::from_str(spec_json).ok()?;
    let removed: usize = DEFAULTED.iter().map(|path| remove(&mut spec, path)).sum();
    (removed > 0).then(|| spec.to_string())
}

/// Returns the number of fields removed.
fn remove(value: &mut Value, path: &str) -> usize {
    match (value, path.split_once('.')) {
        (Value::Array(items), Some(("*", rest))) => items.iter_mut().map(|item| remove(item, rest)).sum(),
        (Value::Object(fields), Some((name, rest))) => fields.get_mut(name).map_or(0, |field| remove(field, rest)),
        (Value::Object(fields), None) if fields.get(path).is_some_and(|field| field == "" || field == 0) => {
            fields.remove(path);
            1
        }
        _ => 0,
    }
}
