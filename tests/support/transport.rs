//! A mock `notify::Transport`: a closure plays the receivers of notifications, without HTTP.
#![allow(dead_code, reason = "each test crate uses its part")]

use std::sync::Arc;

use cronjob_controller::notify::{DeliveryError, Request, Response, Transport};
use futures::future::BoxFuture;

/// The result of one attempt to deliver a notification.
pub(crate) type Reply = Result<Response, DeliveryError>;

struct Mock<F>(F);

impl<F, R> Transport for Mock<F>
where
    F: Fn(Request) -> R + Send + Sync,
    R: Future<Output = Reply> + Send + 'static,
{
    fn send(&self, request: Request) -> BoxFuture<'_, Reply> {
        Box::pin((self.0)(request))
    }
}

/// A transport that calls `respond` as soon as a request is sent. The notifier awaits the future, or drops it on a timeout.
pub(crate) fn mock_transport<F, R>(respond: F) -> Arc<dyn Transport>
where
    F: Fn(Request) -> R + Send + Sync + 'static,
    R: Future<Output = Reply> + Send + 'static,
{
    Arc::new(Mock(respond))
}

/// A transport that responds at once with the HTTP status that `status_for` returns. For `None`, the request hangs.
pub(crate) fn status_transport(
    status_for: impl Fn(Request) -> Option<u16> + Send + Sync + 'static,
) -> Arc<dyn Transport> {
    mock_transport(move |request| reply_or_hang(status_for(request)))
}

async fn reply_or_hang(status: Option<u16>) -> Reply {
    match status {
        Some(status) => Ok(Response::new(status, "")),
        None => std::future::pending().await,
    }
}
