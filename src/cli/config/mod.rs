//! How `run` is configured: a file below environment variables below flags, and the command `config` about the file.
//!
//! Invariants
//! - A setting is parsed, defaulted and judged in one place: by its flag. File and environment give texts for flags, which
//!   take the place of the flag's default; so what is on the command line goes first without a rule of its own.
//! - A fault names where its text stands: file, line and field; variable; or flag.
//! - All faults are told, not only the first.

mod environment;
mod fields;
mod layers;
mod notifications;
mod read;
mod shape;

use std::ffi::OsString;
use std::fmt;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, Command, CommandFactory, Subcommand};

pub(crate) use self::environment::Environment;
use self::fields::{Place, default_of, find, places};
pub(crate) use self::layers::{LoadError, Loaded, load};
use self::notifications::Notifications;
use self::read::Wrong;
use crate::file::read_regular;
use crate::notify::NotificationConfig;

/// Where the chart mounts the file.
pub(super) const IN_POD: &str = "/etc/cronjob-controller/config.yaml";

/// Arguments of `config`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller config print-defaults > config.yaml
  cronjob-controller config validate config.yaml
  cronjob-controller run --config config.yaml

Exit codes of validate: 0 valid, 1 the file or a file of its receivers cannot be used, 2 it is not valid.")]
pub struct ConfigArgs {
    /// What to do.
    #[command(subcommand)]
    pub command: ConfigCommand,
}

/// The commands about the configuration file.
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Print a configuration file with the default values.
    PrintDefaults,
    /// Print the JSON Schema of the configuration file.
    PrintSchema,
    /// Check a configuration file and report every error.
    Validate {
        /// Configuration file to check.
        file: PathBuf,
    },
}

/// A text for a flag, and where it stands.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Setting {
    flag: String,
    value: OsString,
    origin: Origin,
}

/// Where a setting stands.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Origin {
    /// In the file.
    File { path: PathBuf, line: u64, field: String },
    /// In a variable.
    Environment(String),
    /// On the command line, or nowhere.
    Flag(String),
}

impl Origin {
    /// The line in the file; what is in none comes last.
    fn line(&self) -> u64 {
        if let Self::File { line, .. } = self { *line } else { u64::MAX }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, line, field } => {
                path.display().fmt(f)?;
                if *line > 0 {
                    write!(f, ":{line}")?;
                }
                if field.is_empty() { Ok(()) } else { write!(f, ": {field}") }
            }
            Self::Environment(name) => write!(f, "environment variable {name}"),
            Self::Flag(flag) => write!(f, "--{flag}"),
        }
    }
}

/// Something wrong with the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    origin: Origin,
    message: String,
}

impl Fault {
    fn in_file(path: &Path, Wrong { line, field, message }: Wrong) -> Self {
        Self { origin: Origin::File { path: path.to_owned(), line, field }, message }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // What stands in a file must not reach a terminal as an order to it.
        for c in format!("{}: {}", self.origin, self.message).chars() {
            if c.is_control() { c.escape_default().fmt(f)? } else { f.write_char(c)? }
        }
        Ok(())
    }
}

/// Does what the command says.
pub fn execute(args: &ConfigArgs) -> ExitCode {
    match &args.command {
        ConfigCommand::PrintDefaults => print(&defaults(&run_command())),
        ConfigCommand::PrintSchema => print(&format!("{:#}\n", fields::schema(&run_command()))),
        ConfigCommand::Validate { file } => validate(file).unwrap_or_else(|error| error.tell()),
    }
}

fn validate(path: &Path) -> Result<ExitCode, LoadError> {
    let bytes = bytes_of(path).map_err(LoadError::Unreadable)?;
    let notifications = layers::validate(path, &bytes)?;
    let unusable = notifications.locate(notifications.config.check_files());
    if unusable.is_empty() {
        return Ok(print(&format!("{} is valid\n", path.display())));
    }
    unusable.into_iter().for_each(|wrong| super::terminal::error(Fault::in_file(path, wrong)));
    Ok(ExitCode::FAILURE)
}

/// The section `notifications` of a valid file.
pub(super) fn notifications(path: &Path) -> Result<NotificationConfig, LoadError> {
    notifications_in(path, &bytes_of(path).map_err(LoadError::Unreadable)?)
}

/// As [`notifications()`]; `path` only names the bytes. Flags may complete the file, so only its fields are checked.
pub(super) fn notifications_in(path: &Path, bytes: &[u8]) -> Result<NotificationConfig, LoadError> {
    let (_, notifications, faults) = read_file(path, bytes);
    if faults.is_empty() { Ok(notifications.config) } else { Err(LoadError::Faults(faults)) }
}

/// The command `run` as clap knows it.
fn run_command() -> Command {
    super::Args::command().find_subcommand("run").cloned().unwrap_or_default()
}

fn print(text: &str) -> ExitCode {
    match super::print(text.as_bytes()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => super::failed(&error.into()),
    }
}

/// All that is wrong with a configuration file of these bytes, a line each; `path` is what it is called.
///
/// # Errors
/// The flags of this program contradict each other.
pub fn check(path: &Path, bytes: &[u8]) -> anyhow::Result<Vec<String>> {
    match layers::validate(path, bytes) {
        Ok(_) => Ok(Vec::new()),
        Err(LoadError::Faults(faults)) => Ok(faults.iter().map(ToString::to_string).collect()),
        Err(error) => Err(error.into()),
    }
}

fn bytes_of(path: &Path) -> anyhow::Result<Vec<u8>> {
    read_regular(path).with_context(|| format!("cannot read {}", path.display()))
}

/// What the file at `path` sets, and what is wrong with its shape.
fn read_file(path: &Path, bytes: &[u8]) -> (Vec<Setting>, Notifications, Vec<Fault>) {
    let run = run_command();
    let (found, notifications, wrong) =
        read::read(bytes, &|flag, value| layers::refusal(&run, flag, value.as_ref()).is_none());
    let origin = |line, field| Origin::File { path: path.to_owned(), line, field };
    let settings = found.into_iter().map(|found| Setting {
        flag: found.flag,
        value: found.value.into(),
        origin: origin(found.line, found.field),
    });
    (settings.collect(), notifications, wrong.into_iter().map(|wrong| Fault::in_file(path, wrong)).collect())
}

/// A file that sets every flag that has a default to it, and names the others.
fn defaults(run: &Command) -> String {
    let mut out = String::from("# The default configuration of `cronjob-controller run`.\n");
    write_defaults(&mut out, run, 0, &places());
    out
}

fn write_defaults(out: &mut String, run: &Command, depth: usize, place: &Place) {
    let Place::Group(places) = place else { return };
    let indent = "  ".repeat(depth);
    // Version and kind first, as in every object.
    let (fixed, others): (Vec<_>, Vec<_>) = places.iter().partition(|(_, place)| matches!(place, Place::Fixed(_)));
    for (name, place) in fixed.into_iter().chain(others) {
        // Writing to a String does not fail.
        let _written = match place {
            Place::Fixed(text) => writeln!(out, "{indent}{name}: {text}"),
            Place::Group(_) => writeln!(out, "{indent}{name}:"),
            Place::Notifications => {
                writeln!(out, "# Receivers and the heartbeat; see docs/guides/notifications.md\n# {name}:")
            }
            Place::Field(field) => {
                let arg = find(run, &field.flag);
                let help = arg.and_then(clap::Arg::get_help).map(ToString::to_string).unwrap_or_default();
                let value = arg.and_then(default_of).map(|default| field.form.write(default));
                match value {
                    Some(value) => writeln!(out, "{indent}# {help}\n{indent}{name}: {value}"),
                    None => writeln!(out, "{indent}# {help}\n{indent}# {name}:"),
                }
            }
        };
        write_defaults(out, run, depth + 1, place);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_a_valid_file_that_changes_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("config.yaml");
        std::fs::write(&file, defaults(&run_command())).unwrap();
        assert_eq!(check(&file, &bytes_of(&file).unwrap()).unwrap(), [""; 0]);
        let (settings, ..) = read_file(&file, &bytes_of(&file).unwrap());
        let run = run_command();
        for setting in &settings {
            assert_eq!(default_of(find(&run, &setting.flag).unwrap()), setting.value.to_str(), "{}", setting.flag);
        }
        let with_default = run.get_arguments().filter(|arg| arg.get_long().is_some() && default_of(arg).is_some());
        assert_eq!(settings.len(), with_default.count());
    }

    #[test]
    fn what_a_fault_quotes_gives_no_orders_to_a_terminal() {
        let origin = Origin::File { path: "a.yaml".into(), line: 1, field: "b\u{1b}[31m\n".to_owned() };
        let fault = Fault { origin, message: "unrecognized: é\u{7}".to_owned() };
        assert_eq!(fault.to_string(), "a.yaml:1: b\\u{1b}[31m\\n: unrecognized: é\\u{7}");
    }
}
