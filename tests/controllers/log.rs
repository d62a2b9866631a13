//! Captures the log of one test, whose runtime has a single thread.

use std::sync::{Arc, LazyLock};

use cronjob_controller::clock::Clock;
use cronjob_controller::telemetry::{LogFormat, log_subscriber};
use serde_json::Value;
use tempfile::NamedTempFile;
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber, set_default};

/// While only one subscriber exists, `tracing` lets the first thread that reaches a log statement decide whether it is
/// enabled for all threads. That may be the thread of another test.
static SECOND_SUBSCRIBER: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::new()));

pub(crate) struct Log {
    file: NamedTempFile,
    _subscriber: DefaultGuard,
}

impl Log {
    pub(crate) fn capture() -> Self {
        LazyLock::force(&SECOND_SUBSCRIBER);
        let file = NamedTempFile::new().unwrap();
        let writer = Arc::new(file.reopen().unwrap());
        let subscriber = log_subscriber("cronjob_controller=trace", LogFormat::Json, Clock::system(), writer).unwrap();
        Self { file, _subscriber: set_default(subscriber) }
    }

    /// The lines whose message begins with `message`.
    pub(crate) fn lines(&self, message: &str) -> Vec<Value> {
        let text = std::fs::read_to_string(&self.file).unwrap();
        let lines = text.lines().map(|line| line.parse::<Value>().unwrap());
        lines.filter(|line| line["message"].as_str().unwrap().starts_with(message)).collect()
    }
}
