//! A watch by hand: whole lines as they come, so that whoever listens decides how much of them is read, and when.

use anyhow::Context;
use bytes::Bytes;
use http_body_util::BodyExt;
use kube::Client;
use kube::client::Body;
use serde_json::Value;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// Objects with nothing but their metadata.
pub(crate) const METADATA: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
/// Whole objects.
pub(crate) const WHOLE: &str = "application/json";

/// Watches what comes to `path` after now, until the answer is dropped. `take` gets one or more whole lines.
pub(crate) async fn watch(
    client: &Client,
    path: &str,
    accept: &'static str,
    mut take: impl FnMut(Bytes) + Send + 'static,
) -> anyhow::Result<DropGuard> {
    let first = http::Request::get(with_query(path, "limit=1")).header("accept", WHOLE);
    let list: Value = client.request(first.body(Vec::new())?).await?;
    let mut version = version(&list["metadata"]).context("a list without resourceVersion")?;
    let (stop, client, path) = (CancellationToken::new(), client.clone(), path.to_owned());
    let mut body = open(&client, &path, accept, &version).await?;
    let until = stop.clone();
    let listening = async move {
        loop {
            if let Some(last) = listen(body, &mut take).await {
                version = last;
            }
            // The server ends the watch of whoever reads slower than it writes; the next one goes on where that was.
            body = match open(&client, &path, accept, &version).await {
                Ok(body) => body,
                Err(error) => return eprintln!("a watch of the benchmark has ended: {error}"),
            };
        }
    };
    TaskTracker::new().spawn(async move { until.run_until_cancelled(listening).await });
    Ok(stop.drop_guard())
}

async fn open(client: &Client, path: &str, accept: &str, version: &str) -> anyhow::Result<Body> {
    let path = with_query(path, &format!("watch=true&timeoutSeconds=36000&resourceVersion={version}"));
    let request = http::Request::get(path).header("accept", accept).body(Body::empty())?;
    Ok(client.send(request).await?.into_body())
}

fn with_query(path: &str, query: &str) -> String {
    format!("{path}{}{query}", if path.contains('?') { '&' } else { '?' })
}

/// Hands on what comes until the end of `body`; the version of the last object.
async fn listen(mut body: Body, take: &mut (impl FnMut(Bytes) + Send)) -> Option<String> {
    let (mut rest, mut whole) = (Vec::new(), Bytes::new());
    while let Some(Ok(frame)) = body.frame().await {
        let Ok(data) = frame.into_data() else { continue };
        rest.extend_from_slice(&data);
        let Some(end) = rest.iter().rposition(|byte| *byte == b'\n') else { continue };
        whole = rest.drain(..=end).collect::<Vec<_>>().into();
        take(whole.clone());
    }
    let last = whole.trim_ascii_end().rsplit(|byte| *byte == b'\n').next()?;
    version(&serde_json::from_slice::<Value>(last).ok()?["object"]["metadata"])
}

fn version(metadata: &Value) -> Option<String> {
    metadata["resourceVersion"].as_str().map(str::to_owned)
}
