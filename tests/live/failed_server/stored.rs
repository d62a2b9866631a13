//! Records each Job and Pod that etcd stores. It watches etcd itself, so no fault of an API server hides one.

use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use chrono::{DateTime, Utc};
use cronjob_controller::clock::Clock;
use futures::{AsyncBufReadExt, TryStreamExt};
use serde_json::{Value, json};
use tokio_util::task::TaskTracker;

/// The name of an object, and when it was created.
type Creation = (String, DateTime<Utc>);

/// The objects of one resource that were created in the namespace `default`.
#[derive(Clone, Default)]
pub(super) struct Creations(Arc<Mutex<Vec<Creation>>>);

impl Creations {
    /// Watches `resource`, such as `jobs`, through the JSON gateway of the etcd at the URL `etcd`.
    pub(super) fn watch(etcd: &str, resource: &str, tasks: &TaskTracker) -> Self {
        let mut config = kube::Config::new(etcd.parse().unwrap());
        config.read_timeout = None;
        let client = kube::Client::try_from(config).unwrap();
        // "0" follows "/" in ASCII, so the range has all keys with the prefix.
        let (prefix, end) = (format!("/registry/{resource}/default/"), format!("/registry/{resource}/default0"));
        let [key, range_end] = [&prefix, &end].map(|key| BASE64_STANDARD.encode(key));
        let body = json!({"create_request": {"key": key, "range_end": range_end, "start_revision": 1}});
        let request = http::Request::post("/v3/watch").body(body.to_string().into_bytes()).unwrap();
        let creations = Self::default();
        let recorder = creations.clone();
        tasks.spawn(async move {
            let mut lines = std::pin::pin!(client.request_stream(request).await.unwrap().lines());
            while let Ok(Some(line)) = lines.try_next().await {
                recorder.on_response(&line.parse().unwrap(), &prefix);
            }
        });
        creations
    }

    fn on_response(&self, response: &Value, prefix: &str) {
        for event in response["result"]["events"].as_array().into_iter().flatten() {
            // A key's version is 1 when it is created, also after a deletion.
            if event["kv"]["version"] == "1" {
                let key = BASE64_STANDARD.decode(event["kv"]["key"].as_str().unwrap()).unwrap();
                let name = String::from_utf8(key[prefix.len()..].to_vec()).unwrap();
                self.0.lock().unwrap().push((name, Clock::system().wall()));
            }
        }
    }

    /// The times at which an object was created whose name begins with `prefix`.
    pub(super) fn of(&self, prefix: &str) -> Vec<DateTime<Utc>> {
        let creations = self.0.lock().unwrap();
        creations.iter().filter(|(name, _)| name.starts_with(prefix)).map(|(_, time)| *time).collect()
    }
}
