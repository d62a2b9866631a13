//! Connecting from a kubeconfig, against mock servers, proxies and plugins on loopback.

mod certificates;
mod mock;
mod plugins;
mod proxies;
mod resending;

use cronjob_controller::cluster::Clients;
use http::Request;
use kube::Client;
use serde_json::{Value, json};

/// A directory for a kubeconfig and the files that it names.
struct Home(tempfile::TempDir);

impl Home {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    fn write(&self, name: &str, text: impl ToString) -> String {
        std::fs::write(self.path(name), text.to_string()).unwrap();
        self.path(name)
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    fn kubeconfig(&self, cluster: Value, user: Value) -> String {
        let config = json!({"current-context": "c", "clusters": [{"name": "c", "cluster": cluster}],
            "users": [{"name": "u", "user": user}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]});
        self.write("config", config)
    }

    async fn connect(&self, cluster: Value, user: Value) -> Result<Clients, String> {
        crate::connect::clients_of(self.kubeconfig(cluster, user).as_ref()).await.map_err(with_causes)
    }
}

fn with_causes(error: impl Into<anyhow::Error>) -> String {
    format!("{:#}", error.into())
}

/// The status code and body of the response to a POST.
async fn post(client: &Client) -> Result<String, String> {
    let request = Request::post("/jobs").body(b"job".to_vec().into()).unwrap();
    let (head, body) = client.send(request).await.map_err(with_causes)?.into_parts();
    Ok(format!("{} {}", head.status.as_u16(), String::from_utf8_lossy(&body.collect_bytes().await.unwrap())))
}

#[track_caller]
fn assert_fails<T>(result: Result<T, String>, expected: &str) {
    let error = result.err().expect("an error");
    assert!(error.contains(expected) && !error.contains("secret"), "{error}");
}
