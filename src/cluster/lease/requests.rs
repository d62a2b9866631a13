//! The requests for the leader election Lease.
//!
//! They use their own client, so no queue, rate limit or retry can delay a renewal.

use std::time::Duration;

use bytes::Bytes;
use http::header::{ACCEPT, ACCEPT_ENCODING, CONTENT_TYPE};
use http::{HeaderValue, Method, Request};
use kube::Client;
use kube::client::Body;
use tokio::time::{Instant, timeout};

use super::record::{API_VERSION, Lease, unreadable};
use crate::clock::Clock;
use crate::cluster::exchange::{exchange, open};
use crate::cluster::failure::{failure_from_frame, timeout_failure};
use crate::cluster::metrics::RequestMetrics;
use crate::cluster::reflector::lines::Lines;
use crate::cluster::reflector::wire::Frame;
use crate::model::{ApiFailure, ClusterText};

/// How long the server is asked to keep a watch open.
const WATCH_FOR: Duration = Duration::from_secs(600);

/// The API client for one Lease.
pub(super) struct LeaseApi {
    pub(super) client: Client,
    pub(super) clock: Clock,
    pub(super) host: String,
    pub(super) metrics: RequestMetrics,
    pub(super) namespace: String,
    pub(super) name: String,
}

impl LeaseApi {
    /// Reads the Lease.
    pub(super) async fn get(&self, deadline: Duration) -> Result<Lease, ApiFailure> {
        self.send(Method::GET, self.path(), Vec::new(), deadline).await
    }

    /// Creates `lease`.
    pub(super) async fn create(&self, lease: &Lease, deadline: Duration) -> Result<Lease, ApiFailure> {
        self.send(Method::POST, self.collection(), lease.body(), deadline).await
    }

    /// Updates the Lease. The API server responds with 409 if the `resourceVersion` of `lease` is stale.
    pub(super) async fn update(&self, lease: &Lease, deadline: Duration) -> Result<Lease, ApiFailure> {
        self.send(Method::PUT, self.path(), lease.body(), deadline).await
    }

    /// Watches the Lease, starting after the `resourceVersion` in `version`.
    pub(super) async fn watch(&self, version: &str, deadline: Duration) -> Result<LeaseWatch, ApiFailure> {
        // Object names and resource versions need no escaping in a query.
        let uri = format!(
            "{}?watch=true&fieldSelector=metadata.name%3D{}&resourceVersion={version}&timeoutSeconds={}",
            self.collection(),
            self.name,
            WATCH_FOR.as_secs()
        );
        let request = Request::get(uri)
            .header(ACCEPT, HeaderValue::from_static("application/json"))
            .header(ACCEPT_ENCODING, HeaderValue::from_static("identity"))
            .body(Body::empty())
            .map_err(invalid_request)?;
        let begun = self.clock.mono();
        let result = timeout(deadline, open(&self.client, request)).await;
        let result = result.unwrap_or_else(|_elapsed| Err(timeout_failure(deadline)));
        self.count(result.as_ref().map(|response| response.status().as_u16()), &Method::GET, begun);
        Ok(LeaseWatch { lines: Lines::new(result?.into_body()) })
    }

    async fn send(&self, method: Method, uri: String, body: Vec<u8>, deadline: Duration) -> Result<Lease, ApiFailure> {
        let request = Request::builder().method(method.clone()).uri(uri).header(CONTENT_TYPE, "application/json");
        let request = request.body(Body::from(Bytes::from(body))).map_err(invalid_request)?;
        let begun = self.clock.mono();
        let result = timeout(deadline, exchange(&self.client, request)).await;
        let result = result.unwrap_or_else(|_elapsed| Err(timeout_failure(deadline)));
        self.count(result.as_ref().map(|(code, _)| *code), &method, begun);
        let lease = Lease::parse(&result?.1)?;
        // Reject any other JSON, such as a proxy's. From a read it would look like a free Lease, and from a write like
        // a won election.
        if lease.is_stored_as(&self.namespace, &self.name) {
            Ok(lease)
        } else {
            Err(unreadable("the response contains a different object"))
        }
    }

    /// Records a request that was sent at `begun` in the metrics. `result` holds the HTTP status of a success.
    fn count(&self, result: Result<u16, &ApiFailure>, method: &Method, begun: Instant) {
        let code = result.unwrap_or_else(|failure| failure.code);
        self.metrics.on_attempt(code, method, &self.host, self.clock.mono().saturating_duration_since(begun));
    }

    fn collection(&self) -> String {
        format!("/apis/{API_VERSION}/namespaces/{}/leases", self.namespace)
    }

    fn path(&self) -> String {
        format!("{}/{}", self.collection(), self.name)
    }
}

fn invalid_request(error: http::Error) -> ApiFailure {
    ApiFailure {
        message: ClusterText::own_words(format!("cannot build the request: {error}")),
        ..ApiFailure::default()
    }
}

/// An open watch of one Lease.
pub(super) struct LeaseWatch {
    lines: Lines,
}

impl LeaseWatch {
    /// Waits for the next change and returns the Lease, or `None` if it was deleted. Cancel safe.
    ///
    /// # Errors
    /// The reason why the watch has ended.
    pub(super) async fn next(&mut self) -> Result<Option<Lease>, String> {
        loop {
            let line = self.lines.next().await.map_err(|error| error.to_string())?;
            let line = line.ok_or_else(|| "the server closed the watch".to_owned())?;
            let frame: Frame<'_> = serde_json::from_slice(&line).map_err(|error| error.to_string())?;
            let object = frame.object.get();
            match &*frame.kind {
                "ADDED" | "MODIFIED" => return Lease::parse(object.as_bytes()).map(Some).map_err(|e| e.to_string()),
                "DELETED" => return Ok(None),
                "BOOKMARK" => {}
                "ERROR" => return Err(failure_from_frame(object).to_string()),
                other => return Err(format!("unknown watch event type: {other}")),
            }
        }
    }
}
