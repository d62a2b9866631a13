//! Reads the end of a failed container's log, for the controller and for `explain`.

use std::time::Duration;

use futures::AsyncReadExt;
use kube::core::Request;
use kube::core::subresource::LogParams;

use crate::api::pods_path;
use crate::diagnosis::{FailedContainer, Instance, log_error};
use crate::model::UnreadLog;

/// The `tailLines` of the first request. Java prints up to 1,024 stack frames after an exception.
const MOST_LINES: usize = 1100;
/// This many lines always fit, because container runtimes split a line after 16 KiB.
const FEWEST_LINES: usize = 30;
const MOST_BYTES: u32 = 512 << 10;

/// Returns the end of the container's log as it is, not yet masked. Gives up after the time `limit`.
pub(crate) async fn read_log_end(
    client: &kube::Client,
    container: &FailedContainer,
    limit: Duration,
) -> Result<String, UnreadLog> {
    let read_instance = |previous| last_lines(move |lines| request(client, container, previous, lines));
    let read = async {
        match container.instance {
            Instance::Current => read_instance(false).await,
            Instance::Previous => read_instance(true).await,
            Instance::First => match read_instance(true).await {
                Err(UnreadLog::Gone) => read_instance(false).await,
                result => result,
            },
        }
    };
    tokio::time::timeout(limit, read).await.unwrap_or(Err(UnreadLog::Late))
}

/// Gets as many of the last lines as fit into [`MOST_BYTES`], with at most three requests. `limitBytes` cuts off the
/// end of a log, which is the part that matters, so a response of that size only shows how wide the lines are.
async fn last_lines<F>(request: impl Fn(usize) -> F) -> Result<String, UnreadLog>
where
    F: Future<Output = Result<Vec<u8>, UnreadLog>>,
{
    let mut lines = MOST_LINES;
    loop {
        let body = request(lines).await?;
        if body.len() < MOST_BYTES as usize {
            let text = String::from_utf8_lossy(&body).into_owned();
            return log_error(&text).map_or(Ok(text), Err);
        }
        let fitting_lines = body.iter().filter(|byte| **byte == b'\n').count().min(MOST_LINES);
        lines = match lines {
            MOST_LINES => (fitting_lines * 3 / 4).max(FEWEST_LINES),
            FEWEST_LINES => return Err(UnreadLog::TooLong),
            _ => FEWEST_LINES,
        };
    }
}

async fn request(
    client: &kube::Client,
    container: &FailedContainer,
    previous: bool,
    lines: usize,
) -> Result<Vec<u8>, UnreadLog> {
    let options = LogParams {
        container: Some(container.name.to_string()),
        previous,
        tail_lines: i64::try_from(lines).ok(),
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

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// Serves `log` as the kubelet does. Returns the result and the `tailLines` of each request.
    async fn read(log: &[String]) -> (Result<String, UnreadLog>, Vec<usize>) {
        let requests = RefCell::new(Vec::new());
        let result = last_lines(|lines| {
            requests.borrow_mut().push(lines);
            let mut body = log[log.len().saturating_sub(lines)..].concat().into_bytes();
            body.truncate(MOST_BYTES as usize);
            std::future::ready(Ok(body))
        });
        (result.await, requests.take())
    }

    fn rows(count: usize, bytes: usize) -> Vec<String> {
        vec!["x".repeat(bytes - 1) + "\n"; count]
    }

    #[tokio::test]
    async fn the_second_request_for_a_wide_log_is_sized_from_the_first() {
        let log = [rows(1100, 512), vec!["the exception\n".to_owned()], rows(60, 20)].concat();
        let (text, requests) = read(&log).await;
        assert!(text.unwrap().contains("the exception"));
        assert_eq!(requests, [1100, 768]);
    }

    #[tokio::test]
    async fn a_log_that_gets_wider_takes_three_requests_at_most() {
        let (text, requests) = read(&[rows(1000, 10), rows(100, 8000)].concat()).await;
        assert_eq!((text.unwrap().lines().count(), requests.len()), (30, 3));
        assert_eq!(read(&rows(100, 100_000)).await, (Err(UnreadLog::TooLong), vec![1100, 30]));
    }
}
