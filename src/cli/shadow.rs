//! The flags of `run --shadow`, and the writer of its report.
//!
//! In shadow mode the controller writes nothing to the cluster. It compares its own decisions with those of the active
//! controller, and reports the differences as JSON lines. The comparison never blocks on a slow reader of the report,
//! because the lines go through a channel to a single thread that writes them.

use std::convert::Infallible;
use std::fmt;
use std::fs::OpenOptions;
use std::io::{self, BufWriter, Write};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Context;
use clap::{ArgAction, Args};
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::controllers::shadow::{Record, Report, Shadow, Summary};
use crate::controllers::{Options, Registration, Setup};

/// The maximum number of lines that are queued for a slow reader, which is about 50 MB. Further records are dropped and
/// counted.
const MAX_QUEUED_LINES: usize = 100_000;

/// Flags of shadow mode.
#[derive(Debug, Args)]
#[command(next_help_heading = "Shadow mode")]
pub(super) struct ShadowArgs {
    /// Write nothing to the cluster, and report where the active controller behaves differently from this one.
    ///
    /// Needs only get, list and watch permissions on CronJobs and Jobs. Disables leader election.
    #[arg(long, value_name = "BOOL", default_value_t = false, default_missing_value = "true", num_args = 0..=1, require_equals = true, action = ArgAction::Set)]
    pub(super) shadow: bool,

    /// File that --shadow appends its JSON lines to, or "-" for standard output.
    #[arg(long, value_name = "FILE", default_value = "-")]
    pub(super) shadow_report: Destination,
}

/// Value of `--shadow-report`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Destination {
    /// Standard output; logs go to standard error.
    Stdout,
    /// This file, appended to.
    File(PathBuf),
}

impl FromStr for Destination {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(if text == "-" { Self::Stdout } else { Self::File(text.into()) })
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stdout => f.write_str("-"),
            Self::File(path) => path.display().fmt(f),
        }
    }
}

impl Destination {
    fn open(&self) -> anyhow::Result<Box<dyn Write + Send>> {
        Ok(match self {
            Self::Stdout => Box::new(io::stdout()),
            Self::File(path) => {
                let file = OpenOptions::new().create(true).append(true).open(path);
                Box::new(file.with_context(|| format!("cannot open {} (--shadow-report)", path.display()))?)
            }
        })
    }
}

/// Serializes the records and the summary as JSON lines, and queues them for the writer thread.
struct LineReport {
    lines: mpsc::Sender<Vec<u8>>,
    /// A slot in the channel that is reserved for the summary, so that the summary is written even if the channel is
    /// full.
    summary_permit: Mutex<Option<mpsc::OwnedPermit<Vec<u8>>>>,
    /// The number of records that did not fit into the channel.
    dropped: AtomicU64,
}

impl LineReport {
    fn new(lines: mpsc::Sender<Vec<u8>>) -> Self {
        let summary_permit = Mutex::new(lines.clone().try_reserve_owned().ok());
        Self { lines, summary_permit, dropped: AtomicU64::new(0) }
    }

    fn put(&self, report: &impl Serialize) {
        let Some(line) = line_of(report) else { return };
        if self.lines.try_send(line).is_err() && self.dropped.fetch_add(1, Ordering::Relaxed) == 0 {
            tracing::error!("the report output is blocked or too slow; dropping records");
        }
    }
}

impl Report for LineReport {
    fn on_record(&self, record: &Record) {
        self.put(record);
    }

    fn on_summary(&self, summary: &Summary) {
        let dropped = self.dropped.load(Ordering::Relaxed);
        tracing::info!(records = summary.records, differences = %json!(summary.differences), rules = %json!(summary.rules), dropped, "summary");
        let permit = self.summary_permit.lock().take();
        if let (Some(permit), Some(line)) = (permit, line_of(summary)) {
            drop(permit.send(line));
        }
    }
}

fn line_of(report: &impl Serialize) -> Option<Vec<u8>> {
    let mut line = crate::util::escape::line(&serde_json::to_string(report).ok()?).into_owned().into_bytes();
    line.push(b'\n');
    Some(line)
}

/// Opens the report and returns the future that runs `controllers` in shadow mode. The future ends when `stop` is
/// cancelled, or with an error when the report cannot be written.
///
/// # Errors
/// The report cannot be opened.
pub(super) fn prepare(
    to: &Destination,
    setup: Setup,
    options: Options,
    controllers: &[&Registration],
    stop: &CancellationToken,
) -> anyhow::Result<impl Future<Output = anyhow::Result<()>> + use<>> {
    let (lines, queued) = mpsc::channel(MAX_QUEUED_LINES);
    let (stop, out, to) = (stop.child_token(), to.open()?, to.to_string());
    let stop_on_error = stop.clone();
    let writer: JoinHandle<io::Result<()>> =
        tokio::task::spawn_blocking(move || write(out, queued).inspect_err(|_| stop_on_error.cancel()));
    tracing::info!(to, "shadow mode: nothing is written to the cluster; records go to the report");
    let report = Arc::new(LineReport::new(lines));
    let shadow = Shadow::new(setup, options, controllers, report);
    Ok(async move {
        // When this returns, `report` has been dropped. That closes the channel and ends the writer.
        shadow.run(stop).await;
        writer
            .await
            .context("the report writer failed")?
            .with_context(|| format!("cannot write to {to} (--shadow-report)"))
    })
}

/// Writes lines until the channel closes, and flushes whenever the channel is empty.
fn write(out: impl Write, mut lines: mpsc::Receiver<Vec<u8>>) -> io::Result<()> {
    let mut out = BufWriter::new(out);
    while let Some(line) = lines.blocking_recv() {
        out.write_all(&line)?;
        if lines.is_empty() {
            out.flush()?;
        }
    }
    out.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_goes_to_standard_output_or_to_a_file() {
        assert_eq!("-".parse(), Ok(Destination::Stdout));
        assert_eq!("/tmp/r.jsonl".parse(), Ok(Destination::File("/tmp/r.jsonl".into())));
        assert_eq!(Destination::Stdout.to_string(), "-");
        let unopenable = Destination::File("/nonexistent/folder/r.jsonl".into());
        let error = unopenable.open().err().map(|error| error.to_string());
        assert_eq!(error.as_deref(), Some("cannot open /nonexistent/folder/r.jsonl (--shadow-report)"));
    }

    #[tokio::test]
    async fn a_full_queue_drops_records_but_keeps_the_summary() {
        let (lines, queued) = mpsc::channel(2);
        let report = LineReport::new(lines);
        (0..3).for_each(|number| report.put(&number));
        assert_eq!(report.dropped.load(Ordering::Relaxed), 2);
        let (from, to, differences, rules) = Default::default();
        report.on_summary(&Summary { api_version: "", kind: "", from, to, records: 3, differences, rules, open: 0 });
        drop(report);
        let mut out = Vec::new();
        let written = tokio::task::spawn_blocking(move || write(&mut out, queued).map(|()| out));
        let written = String::from_utf8(written.await.unwrap().unwrap()).unwrap();
        assert!(written.starts_with("0\n{") && written.contains("\"records\":3"), "{written}");
    }
}
