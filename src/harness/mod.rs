//! Tests and fuzz targets that need private items. Only `cargo test` and `cargo fuzz` compile this module.
//!
//! [`decision`] fuzzes the CronJob reconcile. `interruptions` tests it under crashes and lost requests, against the API
//! server model in `server`. Both run it together with the monitor through `monitored`.

pub mod decision;
#[cfg(test)]
mod interruptions;
mod monitored;
#[cfg(test)]
mod request_groups;
#[cfg(test)]
mod server;

use serde_json::Value;

use crate::api::{history_patch, status_and_history_patch};
use crate::model::{ApiFailure, ClusterText};
use crate::reconcile::{ReconcileRequest, ReconcileResponse};

/// The fuzz target `annotations`.
#[cfg(fuzzing)]
pub fn annotations(input: &[u8]) {
    crate::plan::fuzz_annotations(input);
}

/// The fuzz target `calendar`.
#[cfg(fuzzing)]
pub fn calendar(input: &[u8]) {
    crate::plan::fuzz_calendar(input);
}

fn failure(code: u16, reason: &str) -> ApiFailure {
    ApiFailure { code, reason: reason.into(), message: ClusterText::own_words(reason), ..ApiFailure::default() }
}

/// The response of the right type for a `request` that ends in `failure`.
fn failed(request: &ReconcileRequest, failure: ApiFailure) -> ReconcileResponse {
    match request {
        ReconcileRequest::GetJob { .. } | ReconcileRequest::CreateJob(_) => ReconcileResponse::Job(Err(failure)),
        ReconcileRequest::DeleteJob { .. } => ReconcileResponse::Deleted(Err(failure)),
        _ => ReconcileResponse::CronJob(Err(failure)),
    }
}

/// Applies the merge patch that the controller sends for `request`, if it sends one.
fn patch(cronjob: &mut Value, request: &ReconcileRequest) {
    let body = match request {
        ReconcileRequest::PatchStatus { base, status, history } => {
            status_and_history_patch(base, status, history.as_deref())
        }
        ReconcileRequest::PatchHistory { base, history } => history_patch(base, history),
        _ => return,
    };
    json_patch::merge(cronjob, &serde_json::from_slice(&body).unwrap_or_default());
}
