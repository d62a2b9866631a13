//! The configuration of `run`, and the `config` command, which prints and validates the configuration file.
//!
//! A setting can come from a flag, an environment variable or the file, in that order of precedence. Begin with `load`
//! in `layers.rs`, which combines the three. `shape.rs` declares the fields of the file, `fields.rs` maps them to
//! flags, and `read.rs` parses the file. Each value from the file or the environment becomes a `Setting`, and each
//! error a `ConfigIssue`.
//!
//! Invariants:
//! - Only the flag parses, defaults and validates a setting. The file and the environment supply text that replaces the
//!   flag's default value, so the command line takes precedence without any extra logic.
//! - An error names the origin of the value: the file, line and field, or the variable, or the flag.
//! - All errors are reported, not only the first.

mod environment;
mod fields;
mod layers;
mod node;
mod notifications;
mod read;
mod shape;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, Command, Subcommand};

pub(crate) use self::environment::Environment;
use self::fields::{SchemaNode, default_of, find, schema_tree};
#[cfg(feature = "sandbox")]
pub(super) use self::layers::check_flags;
pub(super) use self::layers::{LoadError, Loaded, load};
use self::node::FileError;
use self::notifications::Notifications;
use super::run_args::RunArgs;
use super::{exit, terminal};
use crate::file::read_regular;
use crate::manifest::fix_of_non_breaking_space;
use crate::notify::NotificationConfig;
use crate::util::text::decode;

/// The path at which the Helm chart mounts the configuration file.
pub(super) const IN_POD: &str = "/etc/cronjob-controller/config.yaml";

/// Arguments of `config`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  cronjob-controller config print-defaults > config.yaml
  cronjob-controller config validate config.yaml
  cronjob-controller run --cronjob-controller=none --config config.yaml

Exit codes of validate: 0 valid, 1 the file or a file of its receivers cannot be used, 2 it is not valid.")]
pub(super) struct ConfigArgs {
    /// What to do.
    #[command(subcommand)]
    pub(super) command: ConfigCommand,
}

/// The commands about the configuration file.
#[derive(Debug, Subcommand)]
pub(super) enum ConfigCommand {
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

/// A value for a flag that comes from the file or from an environment variable.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Setting {
    flag: String,
    value: OsString,
    origin: Origin,
}

/// Where a value was set.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Origin {
    /// A field of the configuration file. `line` is 0 if it is unknown, and `field` is empty if the origin is the file
    /// as a whole.
    File { path: PathBuf, line: u64, field: String },
    /// The environment variable with this name.
    Environment(String),
    /// The flag with this name, which was given on the command line or has its default value.
    Flag(String),
}

impl Origin {
    /// The line in the file, for sorting. Origins outside the file sort last.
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

/// An error in the configuration, and where it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConfigIssue {
    origin: Origin,
    message: String,
}

impl ConfigIssue {
    fn in_file(path: &Path, FileError { line, field, message }: FileError) -> Self {
        Self { origin: Origin::File { path: path.to_owned(), line, field }, message }
    }
}

/// Names the cause in each error that may come from a non-breaking space in the file, which has these `bytes`.
fn with_likely_fixes(mut issues: Vec<ConfigIssue>, bytes: &[u8]) -> Vec<ConfigIssue> {
    let text = decode(bytes).text;
    let fixes = (1..).zip(text.lines()).filter_map(|(number, line)| Some((number, fix_of_non_breaking_space(line)?)));
    let fixes: BTreeMap<u64, _> = fixes.collect();
    for issue in &mut issues {
        let Origin::File { line, field, .. } = &issue.origin else { continue };
        // The parser notices a syntax error, which has no field, up to two lines late.
        let first = if field.is_empty() { line.saturating_sub(2) } else { *line };
        if let Some((_, fix)) = fixes.range(first..=*line).next() {
            issue.message = format!("{}; {fix}", issue.message);
        }
    }
    issues
}

impl fmt::Display for ConfigIssue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Escape control characters, so that text from the file cannot act as a terminal escape sequence.
        for c in format!("{}: {}", self.origin, self.message).chars() {
            if c.is_control() { c.escape_default().fmt(f)? } else { f.write_char(c)? }
        }
        Ok(())
    }
}

/// Runs the `config` command.
pub(super) fn execute(args: &ConfigArgs) -> ExitCode {
    match &args.command {
        ConfigCommand::PrintDefaults => print(&defaults(&run_command())),
        ConfigCommand::PrintSchema => print(&format!("{:#}\n", fields::schema(&run_command()))),
        ConfigCommand::Validate { file } => validate(file).unwrap_or_else(|error| error.report()),
    }
}

fn validate(path: &Path) -> Result<ExitCode, LoadError> {
    let bytes = read_bytes(path).map_err(LoadError::Unreadable)?;
    let notifications = layers::validate(path, &bytes)?;
    let unusable = notifications.locate(notifications.config.check_files());
    if unusable.is_empty() {
        return Ok(print(&format!("{} is valid\n", path.display())));
    }
    unusable.into_iter().for_each(|error| terminal::error(ConfigIssue::in_file(path, error)));
    Ok(ExitCode::FAILURE)
}

/// Reads the section `notifications` from the configuration file at `path`.
pub(super) fn notifications(path: &Path) -> Result<NotificationConfig, LoadError> {
    notifications_in(path, &read_bytes(path).map_err(LoadError::Unreadable)?)
}

/// Like [`notifications()`], for the contents of a file; `path` is only used in errors.
///
/// Only the structure of the file is checked. Conflicts between its settings are not, because flags may resolve them.
pub(super) fn notifications_in(path: &Path, bytes: &[u8]) -> Result<NotificationConfig, LoadError> {
    let (_, notifications, issues) = read_file(path, bytes);
    if issues.is_empty() { Ok(notifications.config) } else { Err(LoadError::Invalid(with_likely_fixes(issues, bytes))) }
}

/// clap's definition of the command `run`.
fn run_command() -> Command {
    RunArgs::augment_args(Command::new("run"))
}

fn print(text: &str) -> ExitCode {
    match terminal::print(text.as_bytes()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => exit::failed(&error.into()),
    }
}

/// Validates the contents of a configuration file, and returns one line for each error. `path` is only used in those
/// lines.
///
/// # Errors
/// clap rejects the resulting command line, which means that this program's flag definitions are inconsistent.
#[cfg(feature = "sandbox")]
pub fn check(path: &Path, bytes: &[u8]) -> anyhow::Result<Vec<String>> {
    match layers::validate(path, bytes) {
        Ok(_) => Ok(Vec::new()),
        Err(LoadError::Invalid(issues)) => Ok(issues.iter().map(ToString::to_string).collect()),
        Err(error) => Err(error.into()),
    }
}

fn read_bytes(path: &Path) -> anyhow::Result<Vec<u8>> {
    read_regular(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Parses a configuration file. Returns its settings, its section `notifications`, and the errors in its structure.
fn read_file(path: &Path, bytes: &[u8]) -> (Vec<Setting>, Notifications, Vec<ConfigIssue>) {
    let run = run_command();
    let (found, notifications, errors) =
        read::read(bytes, &|flag, value| layers::value_error(&run, flag, value.as_ref()).is_none());
    let origin = |line, field| Origin::File { path: path.to_owned(), line, field };
    let settings = found.into_iter().map(|found| Setting {
        flag: found.flag,
        value: found.value.into(),
        origin: origin(found.line, found.field),
    });
    (settings.collect(), notifications, errors.into_iter().map(|error| ConfigIssue::in_file(path, error)).collect())
}

/// The output of `config print-defaults`: a file that sets each flag's default value, and lists the flags without one
/// as comments.
fn defaults(run: &Command) -> String {
    let mut out = String::from("# The default configuration of `cronjob-controller run`.\n");
    write_defaults(&mut out, run, 0, &schema_tree());
    out
}

fn write_defaults(out: &mut String, run: &Command, depth: usize, node: &SchemaNode) {
    let SchemaNode::Group(children) = node else { return };
    let indent = "  ".repeat(depth);
    // `apiVersion` and `kind` come first, as in any Kubernetes object.
    let (fixed, others): (Vec<_>, Vec<_>) = children.iter().partition(|(_, node)| matches!(node, SchemaNode::Fixed(_)));
    for (name, node) in fixed.into_iter().chain(others) {
        // Writing to a String does not fail.
        let _written = match node {
            SchemaNode::Fixed(text) => writeln!(out, "{indent}{name}: {text}"),
            SchemaNode::Group(_) => writeln!(out, "{indent}{name}:"),
            SchemaNode::Notifications => {
                writeln!(out, "# Receivers and the heartbeat; see docs/guides/notifications.md\n# {name}:")
            }
            SchemaNode::Field(field) => {
                let arg = find(run, &field.flag);
                let help = arg.and_then(clap::Arg::get_help).map(ToString::to_string).unwrap_or_default();
                let value = arg.and_then(default_of).map(|default| field.value_type.write(default));
                match value {
                    Some(value) => writeln!(out, "{indent}# {help}\n{indent}{name}: {value}"),
                    None => writeln!(out, "{indent}# {help}\n{indent}# {name}:"),
                }
            }
        };
        write_defaults(out, run, depth + 1, node);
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
        assert_eq!(check(&file, &read_bytes(&file).unwrap()).unwrap(), [""; 0]);
        let (settings, ..) = read_file(&file, &read_bytes(&file).unwrap());
        let run = run_command();
        for setting in &settings {
            assert_eq!(default_of(find(&run, &setting.flag).unwrap()), setting.value.to_str(), "{}", setting.flag);
        }
        let with_default = run.get_arguments().filter(|arg| arg.get_long().is_some() && default_of(arg).is_some());
        assert_eq!(settings.len(), with_default.count());
    }

    #[test]
    fn control_characters_in_an_error_are_escaped() {
        let origin = Origin::File { path: "a.yaml".into(), line: 1, field: "b\u{1b}[31m\n".to_owned() };
        let issue = ConfigIssue { origin, message: "unrecognized: é\u{7}".to_owned() };
        assert_eq!(issue.to_string(), "a.yaml:1: b\\u{1b}[31m\\n: unrecognized: é\\u{7}");
    }
}
