//! The `Transport` trait, through which the notifier sends HTTP requests. `client.rs` has the real implementation; the
//! simulation and the sandbox have their own.

use std::time::Duration;

use futures::future::BoxFuture;

use super::FileError;

/// The [`Request::receiver`] of the heartbeat. No receiver can have this name.
pub const HEARTBEAT: &str = "(heartbeat)";

/// Sends requests to receivers.
pub trait Transport: Send + Sync {
    /// Makes one attempt. The caller drops the future after 10 seconds.
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, DeliveryError>>;

    /// A number that changes with the URL or the token of `receiver`, or `None` if they are not known.
    fn address_hash(&self, _receiver: &str) -> BoxFuture<'_, Option<u64>> {
        Box::pin(std::future::ready(None))
    }
}

/// A POST request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The receiver's name, or [`HEARTBEAT`].
    pub receiver: String,
    /// The path and query to append to the receiver's URL. It may be empty.
    pub suffix: String,
    /// The `Content-Type` header.
    pub content_type: &'static str,
    /// JSON or plain text.
    pub body: String,
}

impl Request {
    pub(super) fn new(receiver: &str, suffix: &str, content_type: &'static str, body: String) -> Self {
        Self { receiver: receiver.to_owned(), suffix: suffix.to_owned(), content_type, body }
    }
}

/// A receiver's response, whatever its status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The HTTP status code.
    pub status: u16,
    /// The `Retry-After` header.
    pub retry_after: Option<Duration>,
    /// The start of the body.
    pub body: String,
}

impl Response {
    /// A response without `Retry-After`.
    #[cfg(feature = "sandbox")]
    pub fn new(status: u16, body: impl Into<String>) -> Self {
        Self { status, retry_after: None, body: body.into() }
    }

    /// Whether the status is 2xx.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether the message has had its effect. Healthchecks responds with 200 even if the URL names no check.
    pub(crate) fn is_accepted(&self) -> bool {
        self.is_success() && self.body.trim() != "OK (not found)"
    }
}

/// Why a request got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum DeliveryError {
    #[error("no receiver is named {0:?}")]
    UnknownReceiver(String),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("no response within 10 seconds")]
    Timeout,
    #[error("the request failed: {0}")]
    Connection(String),
}
