//! Tests and fuzz targets that need private items. Only `cargo test` and `cargo fuzz` compile it.

#[cfg(test)]
mod cuts;
pub mod decision;
mod monitored;
#[cfg(test)]
mod server;

use serde_json::Value;

use crate::api::{history_patch, status_and_history_patch};
use crate::model::ApiFailure;
use crate::reconcile::{Request, Response};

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
    ApiFailure { code, reason: reason.into(), message: reason.into(), ..ApiFailure::default() }
}

fn failed(request: &Request, failure: ApiFailure) -> Response {
    match request {
        Request::GetJob { .. } | Request::CreateJob(_) => Response::Job(Err(failure)),
        Request::DeleteJob { .. } => Response::Deleted(Err(failure)),
        _ => Response::CronJob(Err(failure)),
    }
}

/// Applies the merge patch that the controller sends for `request`, if it sends one.
fn patch(cronjob: &mut Value, request: &Request) {
    let body = match request {
        Request::PatchStatus { base, status, history } => status_and_history_patch(base, status, history.as_deref()),
        Request::PatchHistory { base, history } => history_patch(base, history),
        _ => return,
    };
    json_patch::merge(cronjob, &serde_json::from_slice(&body).unwrap_or_default());
}
