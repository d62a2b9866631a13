//! A receiver of CloudEvents that counts the notifications of our controller. All runs of a benchmark succeed, so each
//! one is an alarm, or the end of one.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::routing::post;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// How many notifications of each count are printed.
const PRINTED: usize = 3;

pub(super) struct Receiver {
    url: String,
    received: Arc<AtomicUsize>,
    _stop: DropGuard,
}

impl Receiver {
    pub(super) async fn start() -> anyhow::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}/", listener.local_addr()?);
        let received = Arc::new(AtomicUsize::new(0));
        let counter = received.clone();
        let count = async move |event: String| {
            if counter.fetch_add(1, Ordering::Relaxed) < PRINTED {
                eprintln!("alarm: {event}");
            }
        };
        let stop = CancellationToken::new();
        let server = axum::serve(listener, Router::new().route("/", post(count))).into_future();
        TaskTracker::new().spawn(stop.clone().run_until_cancelled_owned(server));
        Ok(Self { url, received, _stop: stop.drop_guard() })
    }

    /// The controller's configuration, with this as the default receiver. The URL is written to `url_file`.
    pub(super) fn configuration(&self, url_file: &Path) -> anyhow::Result<Value> {
        std::fs::write(url_file, &self.url)?;
        let receiver = json!({"name": "benchmark", "type": "cloudevents", "urlFile": url_file, "default": true});
        Ok(json!({
            "apiVersion": "cronjob-controller.config/v1alpha1", "kind": "ControllerConfiguration",
            "notifications": {"receivers": [receiver]},
        }))
    }

    /// The number of notifications since the last call.
    pub(super) fn take(&self) -> usize {
        self.received.swap(0, Ordering::Relaxed)
    }
}
