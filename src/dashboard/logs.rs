//! Reads the end of one container's log for the dashboard, as plain text of limited size and without terminal escape
//! sequences.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::anyhow;
use http::StatusCode;
use kube::core::subresource::LogParams;

use super::app::App;
use crate::model::shortened;
use crate::query::CronJobSnapshot;
use crate::query::logs::{Containers, ReadError};
use crate::util::escape;

const MAX_LINES: usize = 1000;
const MAX_BYTES: usize = 256 << 10;
const MAX_LINE_BYTES: usize = 8 << 10;
/// The API's `limitBytes` keeps the start of a log, not its end. So more is read than is kept, up to this limit.
const MAX_READ_BYTES: usize = 16 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the end of the log `id` (`POD/CONTAINER/RESTART`) of the Job named `job`. The Job must belong to the CronJob
/// and the Pod to the Job, so the dashboard gives no access to the logs of other Pods.
pub(super) async fn tail(
    app: &App,
    snapshot: &CronJobSnapshot,
    job: &str,
    id: &str,
) -> Result<String, (StatusCode, String)> {
    let gone = || (StatusCode::NOT_FOUND, "The CronJob has no such log. Logs are deleted with their Pod.".to_owned());
    let job = snapshot.job(job).ok_or_else(gone)?;
    let mut tail = Tail::default();
    let read = async {
        let evidence = app.evidence.of_job(app, snapshot, job).finished().await;
        let Some(pods) = evidence.as_ref().and_then(|evidence| evidence.pods.as_ref()) else {
            return Err(ReadError::Failed(anyhow!("the Pods could not be read")));
        };
        let log = pods.logs(&Containers::All).into_iter().find(|log| log.id() == id).ok_or(ReadError::Deleted)?;
        // Asking for one more line than is kept shows whether the log has earlier lines.
        let options = LogParams { tail_lines: Some(MAX_LINES as i64 + 1), ..LogParams::default() };
        log.read(&app.options.client, &options, |line| tail.push(line)).await
    };
    let read = tokio::time::timeout(TIMEOUT, read);
    let has_failed = |result: &Result<_, _>| !matches!(result, Ok(Ok(()) | Err(ReadError::Deleted)));
    let Some(result) = app.contact.unless_outage(read, has_failed).await else {
        // With this status, `assets/logs.js` keeps the log that it shows.
        return Err((StatusCode::SERVICE_UNAVAILABLE, "The log will be read when the API server is back.".to_owned()));
    };
    match result {
        Ok(Ok(())) => Ok(tail.text()),
        Ok(Err(ReadError::Deleted)) => Err(gone()),
        Ok(Err(error)) => {
            Err((StatusCode::BAD_GATEWAY, format!("The log cannot be read: {}", escape::line(&error.to_string()))))
        }
        Err(_elapsed) => Err((StatusCode::GATEWAY_TIMEOUT, format!("The log did not arrive within {TIMEOUT:?}."))),
    }
}

/// The last lines read so far, within `MAX_LINES` and `MAX_BYTES`.
#[derive(Default)]
struct Tail {
    lines: VecDeque<String>,
    kept_bytes: usize,
    read_bytes: usize,
    has_dropped: bool,
}

impl Tail {
    /// Adds a line and drops the oldest ones beyond the limits. Returns whether to continue reading.
    fn push(&mut self, line: &[u8]) -> bool {
        self.read_bytes += line.len();
        let line = shortened(String::from_utf8_lossy(line).into_owned(), MAX_LINE_BYTES);
        let plain = anstream::adapter::strip_str(line.trim_end_matches(['\n', '\r'])).to_string();
        let line = format!("{}\n", escape::lines(&plain));
        self.kept_bytes += line.len();
        self.lines.push_back(line);
        while self.lines.len() > MAX_LINES || self.kept_bytes > MAX_BYTES {
            self.kept_bytes -= self.lines.pop_front().map_or(0, |line| line.len());
            self.has_dropped = true;
        }
        self.read_bytes < MAX_READ_BYTES
    }

    fn text(self) -> String {
        let note = |is_needed: bool, which| {
            is_needed.then(|| format!("[{which} lines are left out; the logs command prints all]\n"))
        };
        let (before, after) = (note(self.has_dropped, "Earlier"), note(self.read_bytes >= MAX_READ_BYTES, "Later"));
        before.into_iter().chain(self.lines).chain(after).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endless_log_is_cut_at_both_ends() {
        let (mut tail, line) = (Tail::default(), vec![b'x'; 64 << 10]);
        assert_eq!((0..).take_while(|_| tail.push(&line)).count(), 255);
        let text = tail.text();
        assert!(text.starts_with("[Earlier lines") && text.lines().last().unwrap().starts_with("[Later lines"));
        assert!(text.len() < MAX_BYTES + 200 && text.lines().all(|line| line.len() <= MAX_LINE_BYTES));
    }
}
