//! The HTTP servers on loopback that the controller under test talks to, and its command line.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use http::{Method, header};
use kube::Client;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use crate::support::controlplane::ControlPlane;

const HELD_FOR: Duration = Duration::from_secs(60);

/// A server that counts the requests of interest.
pub(super) struct Server {
    url: String,
    count: Arc<AtomicUsize>,
    _task: AbortOnDropHandle<()>,
}

impl Server {
    async fn start(router: Router, count: Arc<AtomicUsize>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let task = TaskTracker::new().spawn(async { axum::serve(listener, router).await.unwrap() });
        Self { url, count, _task: AbortOnDropHandle::new(task) }
    }

    /// Accepts and counts every notification.
    pub(super) async fn receiver() -> Self {
        let count = Arc::new(AtomicUsize::new(0));
        let counted = count.clone();
        let accept = move || async move {
            counted.fetch_add(1, Ordering::Relaxed);
            "ok"
        };
        Self::start(Router::new().fallback(accept), count).await
    }

    /// Accepts every notification, and adds its body to `bodies`.
    pub(super) async fn recorder(bodies: Arc<Mutex<Vec<Value>>>) -> Self {
        let accept = move |body: String| async move {
            bodies.lock().unwrap().push(body.parse().unwrap());
            "ok"
        };
        Self::start(Router::new().fallback(accept), Arc::default()).await
    }

    /// Forwards to the API server of `client`. It holds and counts each GET of one CronJob or Job, and each write of
    /// nothing but a run history.
    pub(super) async fn slow_proxy(client: Client) -> Self {
        let count = Arc::new(AtomicUsize::new(0));
        let counted = count.clone();
        let forward = move |request: Request| async move {
            let (mut head, body) = request.into_parts();
            let (path, body) = (head.uri.path(), to_bytes(body, usize::MAX).await.unwrap());
            let is_read = head.method == Method::GET && (path.contains("/cronjobs/") || path.contains("/jobs/"));
            let lacks_status = || serde_json::from_slice::<Value>(&body).unwrap()["status"].is_null();
            if is_read || head.method == Method::PATCH && path.contains("/cronjobs/") && lacks_status() {
                counted.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(HELD_FOR).await;
            }
            head.headers.remove(header::HOST);
            client.send(Request::from_parts(head, body.into())).await.unwrap().map(Body::new)
        };
        Self::start(Router::new().fallback(forward), count).await
    }

    pub(super) fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Writes a kubeconfig that names this server.
    pub(super) fn kubeconfig(&self, plane: &ControlPlane) -> PathBuf {
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "proxy",
            "contexts": [{"name": "proxy", "context": {"cluster": "proxy", "user": "proxy"}}],
            "clusters": [{"name": "proxy", "cluster": {"server": self.url}}],
            "users": [{"name": "proxy", "user": {}}],
        });
        let path = plane.path("proxy.kubeconfig");
        std::fs::write(&path, kubeconfig.to_string()).unwrap();
        path
    }

    /// Writes a configuration in which this server is Slack, Alertmanager and a webhook for all outcomes.
    pub(super) fn configuration(&self, plane: &ControlPlane) -> PathBuf {
        let (url_file, path) = (plane.path("receiver.url"), plane.path("config.yaml"));
        std::fs::write(&url_file, &self.url).unwrap();
        let receivers = json!([
            {"name": "chat", "type": "slack", "urlFile": url_file, "default": true},
            {"name": "alerts", "type": "alertmanager", "urlFile": url_file, "default": true},
            {"name": "events", "type": "cloudevents", "urlFile": url_file, "default": true, "allOutcomes": true},
        ]);
        let configuration = json!({
            "apiVersion": "cronjob-controller.config/v1alpha1", "kind": "ControllerConfiguration",
            "notifications": {"receivers": receivers},
        });
        std::fs::write(&path, configuration.to_string()).unwrap();
        path
    }
}

/// The controller under test, without leader election.
pub(super) fn controller(kubeconfig: &Path, flags: &[&str]) -> Command {
    let mut command = replica(kubeconfig, flags);
    command.arg("--leader-elect=false");
    command
}

/// The controller under test, without ports. `CRONJOB_TWINS_BINARY` names another build.
pub(super) fn replica(kubeconfig: &Path, flags: &[&str]) -> Command {
    let built = || env!("CARGO_BIN_EXE_cronjob-controller").into();
    let mut command = Command::new(std::env::var_os("CRONJOB_TWINS_BINARY").unwrap_or_else(built));
    command.env_clear().args(["run", "--metrics-bind-address=0", "--health-probe-bind-address=0"]);
    command.arg("--kubeconfig").arg(kubeconfig).args(flags);
    command
}
