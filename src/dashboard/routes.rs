//! The URLs.

use std::sync::Arc;

use axum::extract::{Path, RawQuery, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use axum::{Router, middleware};
use http::StatusCode;
use http::header::CONTENT_TYPE;

use super::app::App;
use super::filter::{Filter, parameters, parse_time};
use super::frame::{Frame, Status};
use super::guard::guard;
use super::{detail, feed, overview};
use crate::model::ObjectKey;

pub(super) fn router(app: Arc<App>) -> Router {
    Router::new()
        .route("/", get(list))
        .route("/cronjobs/{group}/{namespace}/{name}", get(cronjob))
        .route("/readyz", get(ready))
        .route("/assets/style.css", asset("text/css; charset=utf-8", include_str!("assets/style.css")))
        .route("/assets/live.js", asset("text/javascript; charset=utf-8", include_str!("assets/live.js")))
        .route("/assets/patch.js", asset("text/javascript; charset=utf-8", include_str!("assets/patch.js")))
        .route("/assets/icon.svg", asset("image/svg+xml", include_str!("assets/icon.svg")))
        .fallback(not_found)
        .layer(middleware::from_fn(guard))
        .with_state(app)
}

fn asset(content_type: &'static str, body: &'static str) -> MethodRouter<Arc<App>> {
    get(move || async move { ([(CONTENT_TYPE, content_type)], body) })
}

async fn list(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response {
    match Filter::parse(query.as_deref()) {
        // Judging thousands of CronJobs must not hold up the watches.
        Ok(filter) => tokio::task::spawn_blocking(move || overview::page(&app, filter))
            .await
            .unwrap_or_else(|_panic| StatusCode::INTERNAL_SERVER_ERROR.into_response()),
        Err(error) => bad_request(&app, &error),
    }
}

async fn cronjob(
    State(app): State<Arc<App>>,
    Path((group, namespace, name)): Path<(String, String, String)>,
    RawQuery(query): RawQuery,
) -> Response {
    let at = parameters(query.as_deref()).find(|(name, _)| name == "at");
    match at.map(|(name, value)| parse_time(&name, &value)).transpose() {
        Ok(at) => detail::page(&app, &group, &ObjectKey::new(namespace, name), at).await,
        Err(error) => bad_request(&app, &error),
    }
}

/// 200 while everything that the user may read is synced and current.
async fn ready(State(app): State<Arc<App>>) -> (StatusCode, &'static str) {
    let views = app.cache.views(&app.options);
    let mut states = views.iter().flat_map(|view| [&view.cronjobs, &view.jobs]);
    if Status::of(&views) == Status::Live && !states.any(|state| matches!(state, feed::State::Failed(_))) {
        (StatusCode::OK, "ok\n")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "not synced\n")
    }
}

async fn not_found(State(app): State<Arc<App>>) -> Response {
    frame(&app).message(StatusCode::NOT_FOUND, "Page not found", "The dashboard has no page at this address.")
}

fn bad_request(app: &App, error: &str) -> Response {
    frame(app).message(StatusCode::BAD_REQUEST, "Invalid address", error)
}

fn frame(app: &App) -> Frame {
    Frame::new(&app.options, &app.cache.views(&app.options), app.options.local)
}
