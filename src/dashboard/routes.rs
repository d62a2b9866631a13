//! The dashboard's HTTP routes and their handlers: the overview, the page of one CronJob, container logs, `/readyz` and
//! the static assets. All but `/readyz` are below the token.

use std::sync::Arc;

use axum::extract::{Path, RawQuery, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use axum::{Router, middleware};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use tower::Layer;

use super::app::App;
use super::detail::RunSelection;
use super::filter::{Filter, parameters};
use super::frame::{CacheStatus, Frame};
use super::guard::{guard, require_token};
use super::{detail, feed, logs, overview};
use crate::model::ObjectKey;

const STYLE: &str =
    concat!(include_str!("assets/style.css"), include_str!("assets/coordination.css"), include_str!("assets/grid.css"));

pub(super) fn router(app: Arc<App>) -> Router {
    let pages = Router::new()
        .route("/", get(list))
        .route("/cronjobs/{group}/{namespace}/{name}", get(cronjob))
        .route("/cronjobs/{group}/{namespace}/{name}/logs", get(log))
        .route("/assets/style.css", asset("text/css; charset=utf-8", STYLE))
        .route("/assets/grid.js", asset("text/javascript; charset=utf-8", include_str!("assets/grid.js")))
        .route("/assets/live.js", asset("text/javascript; charset=utf-8", include_str!("assets/live.js")))
        .route("/assets/logs.js", asset("text/javascript; charset=utf-8", include_str!("assets/logs.js")))
        .route("/assets/patch.js", asset("text/javascript; charset=utf-8", include_str!("assets/patch.js")))
        .route("/assets/icon.svg", asset("image/svg+xml", include_str!("assets/icon.svg")))
        .fallback(not_found)
        .with_state(app.clone());
    Router::new()
        .route("/readyz", get(ready))
        .fallback_service(middleware::map_request_with_state(app.token.clone(), require_token).layer(pages))
        .layer(middleware::from_fn(guard))
        .with_state(app)
}

fn asset(content_type: &'static str, body: &'static str) -> MethodRouter<Arc<App>> {
    get(move || async move { ([(CONTENT_TYPE, content_type)], body) })
}

/// Serves the overview.
async fn list(State(app): State<Arc<App>>, RawQuery(query): RawQuery) -> Response {
    let filter = match Filter::parse(query.as_deref()) {
        Ok(filter) => Filter { root: app.token.root(), ..filter },
        Err(error) => return bad_request(&app, &error),
    };
    let is_loading = CacheStatus::of(&app.cache.views(&app.options)).is_loading();
    let evidence = if is_loading { None } else { app.evidence.of_all(app.clone()).latest().await };
    // Computing the health of thousands of CronJobs takes long enough to delay the watches, so it runs on another
    // thread.
    tokio::task::spawn_blocking(move || overview::page(&app, filter, &evidence.unwrap_or_default()))
        .await
        .unwrap_or_else(|_panic| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

fn parameter(query: Option<&str>, wanted: &str) -> Option<String> {
    parameters(query).find_map(|(name, value)| (name == wanted).then_some(value))
}

/// Serves the page of one CronJob. See [`RunSelection`] for its parameters.
async fn cronjob(
    State(app): State<Arc<App>>,
    Path((group, namespace, name)): Path<(String, String, String)>,
    RawQuery(query): RawQuery,
) -> Response {
    let selection = match RunSelection::parse(|name| parameter(query.as_deref(), name)) {
        Ok(selection) => selection,
        Err(error) => return bad_request(&app, &error),
    };
    // The filter serves only the links, so an invalid one does not keep the page from being shown.
    let filter = Filter { root: app.token.root(), ..Filter::parse(query.as_deref()).unwrap_or_default() };
    let key = ObjectKey::new(namespace, name);
    detail::page(&app, &group, &key, selection, filter).await
}

/// Serves the end of a container's log.
async fn log(
    State(app): State<Arc<App>>,
    Path((group, namespace, name)): Path<(String, String, String)>,
    RawQuery(query): RawQuery,
) -> Response {
    let [Some(job), Some(id)] = ["job", "log"].map(|name| parameter(query.as_deref(), name)) else {
        return (StatusCode::BAD_REQUEST, "Expected the parameters job=NAME and log=POD/CONTAINER/RESTART.\n")
            .into_response();
    };
    let key = ObjectKey::new(namespace, name);
    let views = app.cache.views(&app.options);
    match views.iter().filter(|view| view.covers(&group, &key)).find_map(|view| view.find(&key)) {
        Some(snapshot) => logs::tail(&app, &snapshot, &job, &id).await.into_response(),
        None => (StatusCode::NOT_FOUND, "CronJob not found.\n").into_response(),
    }
}

/// Responds with 200 while the caches of everything that the user may read are synced and current, and otherwise with
/// 503.
async fn ready(State(app): State<Arc<App>>) -> (StatusCode, &'static str) {
    let views = app.cache.views(&app.options);
    let mut states = views.iter().flat_map(|view| [&view.cronjobs, &view.jobs]);
    if CacheStatus::of(&views) == CacheStatus::Live && !states.any(|state| matches!(state, feed::FeedState::Failed(_)))
    {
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
    Frame::new(app, &app.cache.views(&app.options), app.options.local)
}
