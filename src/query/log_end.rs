//! Reads the end of a failed container's log, for the controller and for `explain`.

use std::time::Duration;

use futures::AsyncReadExt;
use kube::core::Request;
use kube::core::subresource::LogParams;

use crate::api::pods_path;
use crate::diagnosis::{FailedContainer, Instance, LogEnd};
use crate::model::UnreadLog;

/// The `tailLines` of the first request. Java prints up to 1,024 stack frames after an exception.
const MOST_LINES: i64 = 1100;
/// The `tailLines` of a second request, if the first one reaches [`MOST_BYTES`].
const FEWER_LINES: i64 = 30;
const MOST_BYTES: u32 = 512 << 10;

/// Returns an excerpt of the container's log. Gives up after the time `limit`.
pub(crate) async fn read_log_end(
    client: &kube::Client,
    container: &FailedContainer,
    limit: Duration,
) -> Result<Box<str>, UnreadLog> {
    let read = async {
        match container.instance {
            Instance::Current => read_instance(client, container, false).await,
            Instance::Previous => read_instance(client, container, true).await,
            Instance::First => match read_instance(client, container, true).await {
                Err(UnreadLog::Gone) => read_instance(client, container, false).await,
                result => result,
            },
        }
    };
    tokio::time::timeout(limit, read).await.unwrap_or(Err(UnreadLog::Late))
}

async fn read_instance(
    client: &kube::Client,
    container: &FailedContainer,
    previous: bool,
) -> Result<Box<str>, UnreadLog> {
    for lines in [MOST_LINES, FEWER_LINES] {
        let body = request(client, container, previous, lines).await?;
        // `limitBytes` cuts off the end of the log, which is the part that matters.
        if body.len() < MOST_BYTES as usize {
            return LogEnd::output_of(&String::from_utf8_lossy(&body));
        }
    }
    Err(UnreadLog::TooLong)
}

async fn request(
    client: &kube::Client,
    container: &FailedContainer,
    previous: bool,
    lines: i64,
) -> Result<Vec<u8>, UnreadLog> {
    let options = LogParams {
        container: Some(container.name.to_string()),
        previous,
        tail_lines: Some(lines),
        limit_bytes: Some(MOST_BYTES.into()),
        ..LogParams::default()
    };
    let request = Request::new(pods_path(&container.pod.namespace)).logs(&container.pod.name, &options);
    let response = match client.request_stream(request.map_err(|_| UnreadLog::Failed)?).await {
        Ok(response) => response,
        Err(kube::Error::Api(status)) if status.code == 403 => return Err(UnreadLog::Forbidden),
        // The kubelet responds with 400 if it does not have that instance of the container.
        Err(kube::Error::Api(status)) if matches!(status.code, 400 | 404) => return Err(UnreadLog::Gone),
        Err(_) => return Err(UnreadLog::Failed),
    };
    let mut body = Vec::new();
    let mut limited = std::pin::pin!(response.take(MOST_BYTES.into()));
    limited.read_to_end(&mut body).await.map_err(|_| UnreadLog::Failed)?;
    Ok(body)
}
