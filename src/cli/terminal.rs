//! Writes the commands' output to standard output and standard error.
//!
//! The text may come from cluster objects, files or arguments, so control characters are escaped here, whatever their
//! source.
//!
//! While a step of the [`Progress`] is open, write only through the [`Terminal`], which removes the progress line first.

use std::cell::Cell;
use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};

use anstyle::{AnsiColor, Style};
use indicatif::{HumanCount, ProgressBar, ProgressDrawTarget, ProgressStyle};
use tabwriter::TabWriter;

use crate::client::{CommandReporter, Progress, ProgressView, StepCount};
use crate::util::escape;

/// Text and its color.
pub(super) type TableCell = (String, Option<AnsiColor>);

/// Writes a document of several lines to standard output. A closed pipe (`| head`) is not an error.
pub(super) fn print(document: &[u8]) -> io::Result<()> {
    ignore_closed_pipe(io::stdout().write_all(escape::lines(&String::from_utf8_lossy(document)).as_bytes()))
}

/// Writes a line of a container's log, without its escape sequences unless `raw` is set. A closed pipe is an error, so
/// that the caller stops reading the log.
pub(super) fn log_line(line: &[u8], raw: bool) -> io::Result<()> {
    if raw {
        return io::stdout().write_all(line);
    }
    let text = anstream::adapter::strip_str(String::from_utf8_lossy(line).trim_end_matches(['\n', '\r'])).to_string();
    writeln!(io::stdout().lock(), "{}", escape::lines(&text))
}

/// Writes aligned columns. Colors appear only on a terminal, subject to `NO_COLOR` and `CLICOLOR_FORCE`.
pub(super) fn table(rows: impl IntoIterator<Item = Vec<TableCell>>) -> io::Result<()> {
    table_with_details(rows, [])
}

/// Like [`table`]. Each of `details` is indented below the row at the same position, and widens no column.
pub(super) fn table_with_details(
    rows: impl IntoIterator<Item = Vec<TableCell>>,
    details: impl IntoIterator<Item = Option<String>>,
) -> io::Result<()> {
    let mut table = TabWriter::new(Vec::new()).padding(3).ansi(true);
    for row in rows {
        let cells = row.iter().map(|(text, color)| {
            let style = Style::new().fg_color(color.map(Into::into));
            format!("{style}{}{style:#}", escape::line(text))
        });
        writeln!(table, "{}", cells.collect::<Vec<_>>().join("\t"))?;
    }
    let table = table.into_inner().map_err(|error| io::Error::other(error.to_string()))?;
    let (mut lines, mut details) = (String::new(), details.into_iter());
    for row in String::from_utf8_lossy(&table).lines() {
        lines.extend([row.trim_end(), "\n"]);
        if let Some(detail) = details.next().flatten() {
            lines.extend(["    ", &escape::line(&detail), "\n"]);
        }
    }
    ignore_closed_pipe(anstream::stdout().write_all(lines.as_bytes()))
}

fn ignore_closed_pipe(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::BrokenPipe { Ok(()) } else { Err(error) })
}

/// Writes one line to standard error, so that it stays out of piped output.
pub(super) fn note(text: impl Display) {
    to_stderr(&format!("{}\n", escape::line(&text.to_string())));
}

pub(super) fn is_output_interactive() -> bool {
    io::stdout().is_terminal()
}

/// Whether standard output is neither a terminal nor a pipe that may lead to one.
#[cfg(unix)]
fn is_output_off_screen() -> bool {
    use std::os::fd::AsFd;
    use std::os::unix::fs::FileTypeExt;

    let Ok(descriptor) = io::stdout().as_fd().try_clone_to_owned() else { return false };
    let Ok(metadata) = std::fs::File::from(descriptor).metadata() else { return false };
    metadata.is_file() || metadata.file_type().is_char_device() && !is_output_interactive()
}

#[cfg(not(unix))]
fn is_output_off_screen() -> bool {
    false
}

/// Writes exactly one line to standard output.
pub(super) fn line(text: impl Display) -> io::Result<()> {
    writeln!(io::stdout().lock(), "{}", escape::line(&text.to_string()))
}

/// Prints a line. A closed pipe, as after `| head -1`, does not stop the sandbox.
#[cfg(feature = "sandbox")]
pub(super) fn print_line(text: std::fmt::Arguments<'_>) {
    let _unread = line(text);
}

/// Writes `error: text` to standard error as one line.
pub(super) fn error(text: impl Display) {
    to_stderr(&format!("error: {}\n", escape::line(&text.to_string())));
}

/// Writes `warning: text` to standard error as one line.
pub(super) fn warning(text: impl Display) {
    to_stderr(&format!("warning: {}\n", escape::line(&text.to_string())));
}

/// Writes a usage error from clap. The error may quote any of `arguments`, or the value of a `--flag=value`, so those
/// are escaped, including their line breaks.
pub(super) fn usage_error(error: &clap::Error, arguments: &[OsString]) {
    let mut text = error.render().ansi().to_string();
    for argument in arguments {
        for part in argument.to_string_lossy().split('=') {
            text = text.replace(part, &escape::line(part));
        }
    }
    to_stderr(&text);
}

/// Asks `question` on standard error, and returns whether the next line of standard input agrees.
pub(super) fn confirm(question: &str) -> io::Result<bool> {
    to_stderr(&format!("{question} [y/N] "));
    let mut answer = String::new();
    if io::stdin().read_line(&mut answer)? == 0 {
        to_stderr("\n");
    }
    Ok(matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}

fn to_stderr(text: &str) {
    // A failure to write to standard error cannot be reported anywhere.
    let _unwritten = io::stderr().write_all(escape::lines(text).as_bytes());
}

/// The progress line on standard error. It has a bar only while it is on the screen.
#[derive(Default)]
struct ProgressLine(Option<ProgressBar>);

impl ProgressView for ProgressLine {
    fn show(&mut self, StepCount { what, done, total }: &StepCount) {
        let bar = self.0.get_or_insert_with(|| {
            // `wide_msg` is cut to the terminal's width.
            let style = ProgressStyle::with_template("{wide_msg}").unwrap_or_else(|_| ProgressStyle::default_spinner());
            ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr()).with_style(style)
        });
        let total = total.map(|total| format!(" of {}", HumanCount(total as u64))).unwrap_or_default();
        bar.set_message(format!("{}: {}{total}", escape::line(what), HumanCount(*done as u64)));
    }

    fn clear(&mut self) {
        if let Some(bar) = self.0.take() {
            bar.finish_and_clear();
        }
    }
}

/// Prints the messages of a command, and counts its errors and warnings. The default shows no progress.
#[derive(Default)]
pub(super) struct Terminal {
    pub(super) progress: Progress,
    is_output_off_screen: bool,
    errors: Cell<usize>,
    warnings: Cell<usize>,
}

impl CommandReporter for Terminal {
    fn info(&self, text: String) {
        let _hidden = (!self.is_output_off_screen).then(|| self.progress.hide());
        // A closed pipe must not stop a change halfway.
        let _unwritten = line(text);
    }

    fn warning(&self, text: String) {
        let _hidden = self.progress.hide();
        self.warnings.set(self.warnings.get() + 1);
        warning(text);
    }

    fn error(&self, text: String) {
        let _hidden = self.progress.hide();
        self.errors.set(self.errors.get() + 1);
        error(text);
    }
}

impl Terminal {
    /// Shows the progress if standard error is a terminal. It must be called on a tokio runtime.
    pub(super) fn with_progress() -> Self {
        if !io::stderr().is_terminal() {
            return Self::default();
        }
        let progress = Progress::shown_on(ProgressLine::default());
        Self { progress, is_output_off_screen: is_output_off_screen(), ..Self::default() }
    }

    /// Like [`note`], during a step.
    pub(super) fn note(&self, text: impl Display) {
        let _hidden = self.progress.hide();
        note(text);
    }

    pub(super) fn warnings(&self) -> usize {
        self.warnings.get()
    }

    /// Fails if any error was reported.
    pub(super) fn finish(&self) -> anyhow::Result<()> {
        match self.errors.get() {
            0 => Ok(()),
            1 => anyhow::bail!("1 problem remains"),
            count => anyhow::bail!("{count} problems remain"),
        }
    }
}
