//! Patches for the metadata that this controller owns: the run history annotation of a CronJob, and the finalizer that
//! keeps a Job until its run is recorded.

use serde_json::json;

use super::history::encode_history;
use crate::model::{CronJob, HISTORY_ANNOTATION, History, JobObject, RUN_FINALIZER};

/// A merge patch that stores `history` if the CronJob still has the resource version of `base`.
pub(crate) fn history_patch(base: &CronJob, history: &History) -> Vec<u8> {
    let annotations = json!({HISTORY_ANNOTATION: encode_history(history, &base.uid)});
    json!({"metadata": {"resourceVersion": base.resource_version, "annotations": annotations}}).to_string().into_bytes()
}

/// A JSON patch that removes [`RUN_FINALIZER`] from `job`. It tests the uid and the finalizer's position instead of the
/// resource version, so unlike a merge patch it does not conflict with status updates.
pub(crate) fn finalizer_patch(job: &JobObject) -> Vec<u8> {
    let path = format!("/metadata/finalizers/{}", job.finalizer.unwrap_or(0));
    let patch = json!([
        {"op": "test", "path": "/metadata/uid", "value": job.uid.as_str()},
        {"op": "test", "path": path, "value": RUN_FINALIZER},
        {"op": "remove", "path": path},
    ]);
    patch.to_string().into_bytes()
}
