//! The end of one container's log, as plain text.

use std::collections::VecDeque;
use std::time::Duration;

use http::StatusCode;
use kube::core::subresource::LogParams;

use super::app::App;
use crate::escape;
use crate::model::shortened;
use crate::query::Subject;
use crate::query::logs::{Containers, ReadError};

const MOST_LINES: usize = 1000;
const MOST_BYTES: usize = 256 << 10;
const LONGEST_LINE_BYTES: usize = 8 << 10;
/// The API can limit only the start of a log in bytes, so more is read than is kept.
const MOST_READ_BYTES: usize = 16 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);

/// `id` must name a log of a Job of `subject`, so the token opens no other Pod.
pub(super) async fn tail(app: &App, subject: &Subject, job: &str, id: &str) -> Result<String, (StatusCode, String)> {
    let gone = || (StatusCode::NOT_FOUND, "The CronJob has no such log. Logs are deleted with their Pod.".to_owned());
    let job = subject.job(job).ok_or_else(gone)?;
    let mut tail = Tail::default();
    let read = async {
        let facts = app.evidence.of_job(&app.options, subject, job).finished().await;
        let log = facts.pods.logs(&Containers::All).into_iter().find(|log| log.id() == id).ok_or(ReadError::Deleted)?;
        // One more line shows whether there are earlier ones.
        let options = LogParams { tail_lines: Some(MOST_LINES as i64 + 1), ..LogParams::default() };
        log.read(&app.options.client, &options, |line| tail.push(line)).await
    };
    match tokio::time::timeout(TIMEOUT, read).await {
        Ok(Ok(())) => Ok(tail.text()),
        Ok(Err(ReadError::Deleted)) => Err(gone()),
        Ok(Err(error)) => {
            Err((StatusCode::BAD_GATEWAY, format!("The log cannot be read: {}", escape::line(&error.to_string()))))
        }
        Err(_elapsed) => Err((StatusCode::GATEWAY_TIMEOUT, format!("The log did not arrive within {TIMEOUT:?}."))),
    }
}

#[derive(Default)]
struct Tail {
    lines: VecDeque<String>,
    kept_bytes: usize,
    read_bytes: usize,
    has_dropped: bool,
}

impl Tail {
    /// Returns whether to read on.
    fn push(&mut self, line: &[u8]) -> bool {
        self.read_bytes += line.len();
        let line = shortened(String::from_utf8_lossy(line).into_owned(), LONGEST_LINE_BYTES);
        let plain = anstream::adapter::strip_str(line.trim_end_matches(['\n', '\r'])).to_string();
        let line = format!("{}\n", escape::lines(&plain));
        self.kept_bytes += line.len();
        self.lines.push_back(line);
        while self.lines.len() > MOST_LINES || self.kept_bytes > MOST_BYTES {
            self.kept_bytes -= self.lines.pop_front().map_or(0, |line| line.len());
            self.has_dropped = true;
        }
        self.read_bytes < MOST_READ_BYTES
    }

    fn text(self) -> String {
        let note = |is_needed: bool, which| {
            is_needed.then(|| format!("[{which} lines are left out; the logs command prints all]\n"))
        };
        let (before, after) = (note(self.has_dropped, "Earlier"), note(self.read_bytes >= MOST_READ_BYTES, "Later"));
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
        assert!(text.len() < MOST_BYTES + 200 && text.lines().all(|line| line.len() <= LONGEST_LINE_BYTES));
    }
}
