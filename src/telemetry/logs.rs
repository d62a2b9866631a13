//! Sets up logging: one line of text or JSON for each record on standard error, filtered by level and target.
//! Timestamps come from [`Clock`].

use std::str::FromStr;
use std::{fmt, io};

use chrono::SecondsFormat;
use thiserror::Error;
use tracing::Subscriber;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

use crate::clock::Clock;
use crate::util::escape;

/// The format of a log line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line, with the fields of the record at its top level.
    Json,
}

impl FromStr for LogFormat {
    type Err = LogError;

    fn from_str(text: &str) -> Result<Self, LogError> {
        match text {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            _ => Err(LogError::Format(text.to_owned())),
        }
    }
}

/// Why logs could not be set up.
#[derive(Debug, Error)]
pub enum LogError {
    /// The filter does not parse.
    #[error("{filter:?} is not a log filter such as \"info\" or \"warn,cronjob_controller=debug\"")]
    Filter {
        /// The filter as the user wrote it.
        filter: String,
        /// The error of the parser.
        source: tracing_subscriber::filter::ParseError,
    },
    /// The format is neither `text` nor `json`.
    #[error("{0:?} is not a log format: text or json")]
    Format(String),
    /// This process has a subscriber already.
    #[error("logging is set up already")]
    Twice(#[from] tracing::subscriber::SetGlobalDefaultError),
}

/// Sets up logging to standard error for the whole process; call once. `filter` is a level (`info`) or a list of
/// `target=level` in the form of `RUST_LOG`.
///
/// # Errors
/// The filter does not parse, or logging is set up already.
pub fn init(filter: &str, format: LogFormat, clock: Clock) -> Result<(), LogError> {
    tracing::subscriber::set_global_default(subscriber(filter, format, clock, std::io::stderr)?)?;
    Ok(())
}

/// The subscriber that [`init`] installs, writing to `writer`.
///
/// # Errors
/// The filter does not parse.
pub fn subscriber<W>(
    filter: &str,
    format: LogFormat,
    clock: Clock,
    writer: W,
) -> Result<Box<dyn Subscriber + Send + Sync>, LogError>
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let parsed =
        EnvFilter::builder().parse(filter).map_err(|source| LogError::Filter { filter: filter.to_owned(), source })?;
    let builder = tracing_subscriber::fmt()
        .with_env_filter(parsed)
        .with_writer(Escaped(writer))
        .with_timer(ClockTimer(clock))
        .with_ansi(false)
        // If standard error is closed, reporting the failed write to standard error would panic.
        .log_internal_errors(false);
    Ok(match format {
        LogFormat::Text => Box::new(builder.finish()),
        LogFormat::Json => Box::new(builder.json().flatten_event(true).finish()),
    })
}

/// Installs a panic hook that logs each panic at level ERROR, in the configured format, instead of printing Rust's
/// default message.
pub fn log_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let payload = panic.payload();
        let text =
            payload.downcast_ref::<&str>().copied().or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        let what = text.unwrap_or("panic without a message");
        let at = panic.location().map(ToString::to_string).unwrap_or_default();
        tracing::error!(panic = what, at, "panicked");
    }));
}

/// Escapes control characters, so that a record is one line whatever its fields hold.
struct Escaped<W>(W);

impl<'a, W: MakeWriter<'a>> MakeWriter<'a> for Escaped<W> {
    type Writer = Escaped<W::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        Escaped(self.0.make_writer())
    }

    fn make_writer_for(&'a self, metadata: &tracing::Metadata<'_>) -> Self::Writer {
        Escaped(self.0.make_writer_for(metadata))
    }
}

impl<W: io::Write> io::Write for Escaped<W> {
    /// The subscriber passes one whole record in each call.
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(record.strip_suffix(b"\n").unwrap_or(record));
        self.0.write_all(format!("{}\n", escape::line(&text)).as_bytes())?;
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Formats the wall time of a [`Clock`] in UTC, with milliseconds. In the sandbox, logs thus show the sandbox's time.
struct ClockTimer(Clock);

impl FormatTime for ClockTimer {
    fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
        writer.write_str(&self.0.wall().to_rfc3339_opts(SecondsFormat::Millis, true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::TimeZone;
    use std::io::Write;
    use std::sync::{Arc, Mutex};

    /// A log writer that collects its output in memory.
    #[derive(Clone, Default)]
    struct Buffer(Arc<Mutex<Vec<u8>>>);

    impl Write for Buffer {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    /// Logs one record at level INFO and one at DEBUG, and returns the output.
    fn sample_output(filter: &str, format: LogFormat) -> String {
        captured(filter, format, || {
            tracing::info!(namespace = "ml", name = "train", "created Job");
            tracing::debug!("a detail");
        })
    }

    #[tokio::test(start_paused = true)]
    async fn control_characters_are_escaped_in_messages_fields_and_spans() {
        let name = "a\x1b[31m\r\n\u{9b}b\n";
        let log = || tracing::info_span!("reconcile", %name).in_scope(|| tracing::info!(%name, "{name}"));
        let (text, json) = (captured("info", LogFormat::Text, log), captured("info", LogFormat::Json, log));
        for record in [&text, &json] {
            assert_eq!(record.find(char::is_control), Some(record.len() - 1), "{record:?}");
        }
        assert_eq!(serde_json::from_str::<serde_json::Value>(&json).unwrap()["name"], name);
    }

    /// Returns what `log` writes through a subscriber whose clock starts at 2026-03-08 12:00 UTC.
    fn captured(filter: &str, format: LogFormat, log: impl FnOnce()) -> String {
        let buffer = Buffer::default();
        let writer = buffer.clone();
        let clock = Clock::starting_at(chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap());
        let subscriber = subscriber(filter, format, clock, move || writer.clone()).unwrap();
        tracing::subscriber::with_default(subscriber, log);
        let bytes = buffer.0.lock().unwrap().clone();
        String::from_utf8(bytes).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn text_lines_have_the_time_of_the_clock_and_the_fields() {
        let line = sample_output("info", LogFormat::Text);
        assert!(line.starts_with("2026-03-08T12:00:00.000Z  INFO "), "{line}");
        assert!(line.ends_with("created Job namespace=\"ml\" name=\"train\"\n"), "{line}");
    }

    #[tokio::test(start_paused = true)]
    async fn json_lines_hold_the_fields_at_their_top_level() {
        let line: serde_json::Value = serde_json::from_str(&sample_output("info", LogFormat::Json)).unwrap();
        assert_eq!(line["timestamp"], "2026-03-08T12:00:00.000Z");
        assert_eq!(
            (&line["level"], &line["message"], &line["name"]),
            (&"INFO".into(), &"created Job".into(), &"train".into())
        );
    }

    #[tokio::test(start_paused = true)]
    async fn the_filter_decides_what_is_written() {
        assert_eq!(sample_output("debug", LogFormat::Text).lines().count(), 2);
        assert_eq!(sample_output("off", LogFormat::Text), "");
        let clock = Clock::system();
        let error = subscriber("in fo=loud", LogFormat::Text, clock, std::io::stderr).map(drop).unwrap_err();
        assert_eq!(
            error.to_string(),
            "\"in fo=loud\" is not a log filter such as \"info\" or \"warn,cronjob_controller=debug\""
        );
    }
}
