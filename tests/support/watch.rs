//! A watch of one collection that records what it shows.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::StreamExt;
use http::Request;
use kube::Client;
use kube::core::WatchEvent;
use serde_json::Value;

/// What a watch has told.
#[derive(Default)]
pub(crate) struct Seen {
    /// Objects that `came` and `went`, in order.
    pub(crate) changes: Vec<(&'static str, Value)>,
    /// Those that are there, by name.
    pub(crate) now: BTreeMap<String, Value>,
    /// Of the last change.
    version: String,
}

/// The server ends the watch of a client that it finds slow, as on a busy machine; the next one goes on where that was.
pub(crate) async fn follow(client: Client, path: String, seen: Arc<Mutex<Seen>>) {
    loop {
        let version = seen.lock().unwrap().version.clone();
        let path = format!("{path}?watch=true&timeoutSeconds=900&resourceVersion={version}");
        let request = Request::get(path).body(Vec::new()).unwrap();
        if let Ok(events) = client.request_events::<Value>(request).await {
            let mut events = std::pin::pin!(events);
            while let Some(Ok(event)) = events.next().await {
                seen.lock().unwrap().take(event);
            }
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

impl Seen {
    fn take(&mut self, event: WatchEvent<Value>) {
        let text = |object: &Value, field: &str| object["metadata"][field].as_str().unwrap().to_owned();
        let name = |object: &Value| text(object, "name");
        if let WatchEvent::Added(object) | WatchEvent::Modified(object) | WatchEvent::Deleted(object) = &event {
            self.version = text(object, "resourceVersion");
        }
        match event {
            WatchEvent::Added(object) => {
                self.now.insert(name(&object), object.clone());
                self.changes.push(("came", object));
            }
            WatchEvent::Modified(object) => drop(self.now.insert(name(&object), object)),
            WatchEvent::Deleted(object) => {
                self.now.remove(&name(&object));
                self.changes.push(("went", object));
            }
            WatchEvent::Bookmark(_) => {}
            WatchEvent::Error(error) => panic!("{error:?}"),
        }
    }
}
