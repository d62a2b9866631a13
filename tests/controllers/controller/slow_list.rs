//! Makes a streaming list of the sandbox as slow as that of a large cluster.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use cronjob_controller::sandbox::body::SandboxBody;
use futures::stream::unfold;
use http_body_util::BodyExt;

/// Delays each object of the list by `delay`. The watch events after its end are not delayed.
pub(crate) fn slowed(body: SandboxBody, delay: Duration) -> SandboxBody {
    SandboxBody::watch(unfold((body, BytesMut::new(), true), move |(mut body, mut buffer, is_listing)| async move {
        let line = next_line(&mut body, &mut buffer).await?;
        let is_listing = is_listing && !String::from_utf8_lossy(&line).contains("k8s.io/initial-events-end");
        if is_listing {
            tokio::time::sleep(delay).await;
        }
        Some((line, (body, buffer, is_listing)))
    }))
}

async fn next_line(body: &mut SandboxBody, buffer: &mut BytesMut) -> Option<Bytes> {
    loop {
        if let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
            return Some(buffer.split_to(end + 1).freeze());
        }
        let Ok(frame) = body.frame().await?;
        buffer.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
}
