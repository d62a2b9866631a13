//! An HTTP server for the CloudEvents that our controller sends.

use std::path::Path;

use axum::Router;
use axum::routing::post;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// Listens until it is dropped.
pub(crate) struct Webhook {
    url: String,
    _stop: DropGuard,
}

impl Webhook {
    pub(crate) async fn start(on_event: impl Fn(Value) + Clone + Send + Sync + 'static) -> anyhow::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}/", listener.local_addr()?);
        let receive = move |event: String| async move { on_event(event.parse().unwrap_or_default()) };
        let stop = CancellationToken::new();
        let server = axum::serve(listener, Router::new().route("/", post(receive))).into_future();
        TaskTracker::new().spawn(stop.clone().run_until_cancelled_owned(server));
        Ok(Self { url, _stop: stop.drop_guard() })
    }

    /// The controller's configuration, with this as the default receiver. The URL is written to `url_file`.
    pub(crate) fn configuration(&self, url_file: &Path) -> anyhow::Result<Value> {
        std::fs::write(url_file, &self.url)?;
        let receiver = json!({"name": "benchmark", "type": "cloudevents", "urlFile": url_file, "default": true});
        Ok(json!({
            "apiVersion": "cronjob-controller.config/v1alpha1", "kind": "ControllerConfiguration",
            "notifications": {"receivers": [receiver]},
        }))
    }
}
