//! The HTTP routes for `/metrics` and the health probes.

use std::collections::BTreeSet;

use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;

use super::{Exposition, Probes, Registry, Scope};

/// Routes `/metrics`. It serves OpenMetrics if the `Accept` header names it, and otherwise Prometheus text.
pub fn metrics_router(registry: Registry) -> Router {
    Router::new().route("/metrics", get(metrics)).with_state(registry)
}

/// Routes `/healthz`, `/livez` and `/readyz`, which accept `?verbose` and `?exclude=NAME`. Each check also has a path
/// of its own, such as `/livez/ping`.
pub fn health_router(health: Probes) -> Router {
    [("healthz", Scope::Live), ("livez", Scope::Live), ("readyz", Scope::Ready)]
        .into_iter()
        .fold(Router::new(), |router, (probe, scope)| {
            let all = move |State(health): State<Probes>, RawQuery(query): RawQuery| async move {
                probe_response(&health, probe, scope, query.as_deref().unwrap_or_default())
            };
            let one = move |State(health): State<Probes>, Path(name): Path<String>| async move {
                check_response(&health, scope, &name)
            };
            router.route(&format!("/{probe}"), get(all)).route(&format!("/{probe}/{{name}}"), get(one))
        })
        .with_state(health)
}

async fn metrics(State(registry): State<Registry>, headers: HeaderMap) -> Response {
    let accept = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let format = Exposition::for_accept(accept);
    match registry.encode(format) {
        Ok(text) => ([(header::CONTENT_TYPE, format.content_type())], text).into_response(),
        Err(_) => text_response(StatusCode::INTERNAL_SERVER_ERROR, "a metric could not be written\n".to_owned()),
    }
}

/// Runs all checks of a probe. The body lists them if one has failed or the query has `verbose`.
fn probe_response(health: &Probes, probe: &str, scope: Scope, query: &str) -> Response {
    let mut verbose = false;
    let mut exclude = BTreeSet::new();
    for part in query.split('&') {
        match part.split_once('=').unwrap_or((part, "")) {
            ("verbose", _) => verbose = true,
            ("exclude", name) if !name.is_empty() => {
                exclude.insert(name.to_owned());
            }
            _ => {}
        }
    }
    let report = health.probe(probe, scope, &exclude);
    match (report.ok, verbose) {
        (true, false) => text_response(StatusCode::OK, "ok".to_owned()),
        (true, true) => text_response(StatusCode::OK, report.verbose),
        (false, _) => text_response(StatusCode::INTERNAL_SERVER_ERROR, report.verbose),
    }
}

fn check_response(health: &Probes, scope: Scope, name: &str) -> Response {
    match health.run_check(scope, name) {
        Some(Ok(())) => text_response(StatusCode::OK, "ok".to_owned()),
        Some(Err(reason)) => {
            text_response(StatusCode::INTERNAL_SERVER_ERROR, format!("internal server error: {reason}\n"))
        }
        None => text_response(StatusCode::NOT_FOUND, "404 page not found\n".to_owned()),
    }
}

fn text_response(status: StatusCode, text: String) -> Response {
    let headers = [(header::CONTENT_TYPE, "text/plain; charset=utf-8"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (status, headers, text).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::http::Request;
    use tower::ServiceExt;

    /// Sends a GET request, and returns the status code, the content type and the body.
    async fn send(router: Router, path: &str, accept: &str) -> (u16, String, String) {
        let request = Request::get(path).header(header::ACCEPT, accept).body(Body::empty()).unwrap();
        let response = router.oneshot(request).await.unwrap();
        let status = response.status().as_u16();
        let content_type = response.headers()[header::CONTENT_TYPE].to_str().unwrap().to_owned();
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        (status, content_type, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn metrics_are_served_in_the_requested_format() {
        let router = metrics_router(Registry::new());
        let (status, format, body) =
            send(router.clone(), "/metrics", "application/openmetrics-text;version=1.0.0").await;
        assert_eq!(
            (status, format.as_str(), body.as_str()),
            (200, "application/openmetrics-text; version=1.0.0; charset=utf-8", "# EOF\n")
        );
        let (status, format, body) = send(router, "/metrics", "*/*").await;
        assert_eq!((status, format.as_str(), body.as_str()), (200, "text/plain; version=0.0.4; charset=utf-8", ""));
    }

    #[tokio::test]
    async fn probes_return_ok_and_list_their_checks_if_verbose() {
        let router = health_router(Probes::default());
        for probe in ["healthz", "livez", "readyz"] {
            assert_eq!(send(router.clone(), &format!("/{probe}"), "*/*").await.2, "ok");
            let (_, _, verbose) = send(router.clone(), &format!("/{probe}?verbose"), "*/*").await;
            assert_eq!(verbose, format!("[+]ping ok\n{probe} check passed\n"));
            assert_eq!(send(router.clone(), &format!("/{probe}/ping"), "*/*").await.2, "ok");
            assert_eq!(send(router.clone(), &format!("/{probe}/pong"), "*/*").await.0, 404);
        }
    }

    #[tokio::test]
    async fn a_failed_probe_returns_500_and_always_lists_its_checks() {
        let health = Probes::default();
        health.check("caches", Scope::Ready, || Err("not listed yet".to_owned()));
        let router = health_router(health);
        let (status, _, body) = send(router.clone(), "/readyz", "*/*").await;
        assert_eq!(
            (status, body.as_str()),
            (500, "[+]ping ok\n[-]caches failed: not listed yet\nreadyz check failed\n")
        );
        assert_eq!(send(router.clone(), "/readyz/caches", "*/*").await.2, "internal server error: not listed yet\n");
        assert_eq!(send(router.clone(), "/readyz?exclude=caches", "*/*").await.2, "ok");
        assert_eq!(send(router, "/livez", "*/*").await.2, "ok");
    }
}
