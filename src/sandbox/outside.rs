//! Serves the non-resource URLs: the paths of [`discovery`], the request counters at `/metrics`, and access reviews.
//!
//! Every other path gets 404. As with kube-apiserver, the message depends on whether the path is inside a served API
//! group.

use bytes::Bytes;
use http::{HeaderMap, Response, Uri, header};

use super::body::SandboxBody;
use super::counters::Counters;
use super::discovery;
use super::resources;
use super::service::{error_response, response};
use super::status::Refusal;

/// The content type of the Prometheus text format.
const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The sandbox has no authorization, so every access review passes.
const ALLOWED: &str =
    r#"{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectAccessReview","spec":{},"status":{"allowed":true}}"#;

pub(super) fn respond(counters: &Counters, uri: &Uri, headers: &HeaderMap) -> Response<SandboxBody> {
    if uri.path() == "/metrics" {
        return response(200, TEXT, SandboxBody::whole(counters.exposition()));
    }
    if uri.path() == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews" {
        return response(201, "application/json", SandboxBody::whole(Bytes::from_static(ALLOWED.as_bytes())));
    }
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    match discovery::respond(uri.path(), accept) {
        Some(response) => response.map(SandboxBody::whole),
        None if inside_a_group(uri.path()) => error_response(&Refusal::no_such_path()),
        None => error_response(&Refusal::new(404, "NotFound", "404 page not found")),
    }
}

fn inside_a_group(path: &str) -> bool {
    match path.trim_matches('/').split('/').collect::<Vec<_>>().as_slice() {
        ["api", _, ..] => true,
        ["apis", group, _, ..] => resources::has_group(group),
        _ => false,
    }
}
