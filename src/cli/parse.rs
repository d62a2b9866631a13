//! Parses the command line of either binary.

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::LazyLock;

use clap::ArgMatches;
use clap::builder::Styles;

use super::exit::INVALID_INPUT;
use super::{connection, help, terminal};
use crate::schedule::TZDB_VERSION;

/// The version of the crate and of its built-in time zone database.
pub(super) static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} (tzdb {TZDB_VERSION})", env!("CARGO_PKG_VERSION")));

/// Parses the command line. On a usage error, prints it and returns the exit code as the error.
pub(super) fn parse(command: fn() -> clap::Command, line: &[OsString]) -> Result<ArgMatches, ExitCode> {
    let arguments = connection::command_first(&command(), line.iter().skip(1).collect());
    let ordered: Vec<_> = line.first().into_iter().chain(arguments).collect();
    // Without styles, any control character in a usage error comes from the input.
    match help::by_task(command().styles(Styles::plain())).try_get_matches_from(&ordered) {
        Ok(matches) => Ok(matches),
        Err(error) if error.use_stderr() => {
            terminal::usage_error(&connection::with_token_repair(error), line);
            Err(ExitCode::from(INVALID_INPUT))
        }
        // Prints the help or the version, with styles, and exits.
        Err(_) => Ok(help::by_task(command()).get_matches_from(&ordered)),
    }
}
