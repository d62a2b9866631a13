//! The command lines of `cronjob-controller` and of the kubectl plugin. This module parses arguments and prints
//! results; other modules do the work.
//!
//! Begin with [`main`], which parses the arguments and dispatches to the command. Each command or group of commands has
//! its own submodule. `values`, `selection` and `connection` hold the flags and flag types that several commands share.
//!
//! The exit code is 0 on success, 1 on failure, and 2 if the input (a command line, file or expression) is invalid.

use std::ffi::OsString;
use std::process::{ExitCode, Termination};
use std::sync::LazyLock;

use clap::builder::Styles;
use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};

use self::config::Environment;
use self::cron::CronCommand;
use self::migration::MigrationCommand;
use self::notify::NotifyCommand;
use self::terminal::print;
use self::watchdog::WatchdogCommand;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub use self::{config::check as check_config, listing::Listing};
use crate::schedule::TZDB_VERSION;

mod completions;
mod config;
mod connection;
mod controller;
mod cron;
mod dashboard;
mod election;
mod help;
mod lint;
#[cfg(feature = "sandbox")]
mod listing;
mod logging;
mod migration;
mod next;
mod notify;
mod plugin;
mod plugin_completion;
mod process;
mod program;
mod run;
mod run_args;
mod run_flags;
#[cfg(feature = "sandbox")]
mod samples;
#[cfg(feature = "sandbox")]
mod sandbox;
#[cfg(feature = "sandbox")]
mod sandbox_notifier;
#[cfg(feature = "sandbox")]
mod sandbox_objects;
mod selection;
mod serving;
mod shadow;
mod terminal;
#[cfg(feature = "sandbox")]
mod timeline;
mod values;
mod watchdog;

/// The exit code for invalid input. It is the one that clap uses for usage errors.
const INVALID_INPUT: u8 = 2;

/// The version of the crate and of its built-in time zone database.
static VERSION: LazyLock<String> = LazyLock::new(|| format!("{} (tzdb {TZDB_VERSION})", env!("CARGO_PKG_VERSION")));

/// The examples at the end of `--help`. The container image is built without the `sandbox` command.
fn examples() -> String {
    let sandbox =
        if cfg!(feature = "sandbox") { "Try it without a cluster:\n  cronjob-controller sandbox\n" } else { "" };
    format!(
        "{sandbox}\
List the next scheduled times:
  cronjob-controller next --schedule '30 2 * * *' --time-zone Europe/Berlin
Test a receiver of alerts about failed and missed runs (docs/guides/notifications.md):
  cronjob-controller notify test team --config config.yaml"
    )
}

/// The command line.
#[derive(Debug, Parser)]
#[command(
    name = "cronjob-controller",
    version = VERSION.as_str(),
    about = "Runs Kubernetes (batch/v1) and Volcano (batch.volcano.sh/v1alpha1) CronJobs, and sends alerts",
    after_help = examples(),
    max_term_width = help::WIDTH,
    subcommand_required = true,
    arg_required_else_help = true
)]
#[doc(hidden)]
pub struct Args {
    /// What to do.
    #[command(subcommand)]
    command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
enum Command {
    /// Run the controllers against a cluster.
    Run(Box<run_args::RunArgs>),
    /// Run an API server, the controllers and a simulated kubelet in one process, with an accelerated clock.
    #[cfg(feature = "sandbox")]
    Sandbox(Box<sandbox::SandboxArgs>),
    /// List the next scheduled times of a CronJob, a schedule or manifests, with daylight saving effects.
    Next(next::NextArgs),
    /// Print or validate a configuration file for `run`.
    Config(config::ConfigArgs),
    /// Write a completion script for a shell to standard output.
    Completions(completions::CompletionsArgs),
    #[command(flatten)]
    Migration(Box<MigrationCommand>),
    #[command(flatten)]
    Notify(Box<NotifyCommand>),
    #[command(flatten)]
    Watchdog(Box<WatchdogCommand>),
    #[command(flatten)]
    Cron(Box<CronCommand>),
}

fn command() -> clap::Command {
    program::in_examples(Args::command())
}

/// Parses the command line of this process, runs the command, and returns the exit code.
pub fn main() -> ExitCode {
    let line: Vec<_> = std::env::args_os().collect();
    let command = match parse(command, &line).map(|matches| Args::from_arg_matches(&matches)) {
        Ok(Ok(args)) => args.command,
        Ok(Err(error)) => return failed(&error.into()),
        Err(code) => return code,
    };
    match command {
        // Its flags are parsed again, with the values of the file and the environment as their defaults.
        Command::Run(_) => match config::load(&line, &Environment::of_process()) {
            Ok(loaded) => on_runtime(run::execute(loaded)),
            Err(error) => error.report(),
        },
        #[cfg(feature = "sandbox")]
        Command::Sandbox(args) => match config::check_flags(args.controller.contradictions_in_sandbox()) {
            Ok(()) => on_runtime(sandbox::execute(*args)),
            Err(error) => error.report(),
        },
        Command::Next(args) => next::execute(&args),
        Command::Config(args) => config::execute(&args),
        Command::Completions(args) => completions::execute(&args),
        Command::Migration(command) => on_runtime(migration::execute(*command)),
        Command::Notify(command) => on_runtime(notify::execute(*command)),
        Command::Watchdog(command) => on_runtime(watchdog::execute(*command)),
        Command::Cron(command) => cron::execute(*command),
    }
}

/// Like [`main`], for the binary `kubectl-cron`. Only that binary may call it.
pub fn plugin_main() -> ExitCode {
    plugin::main()
}

/// Parses the command line. On a usage error, prints it and returns the exit code as the error.
fn parse(command: fn() -> clap::Command, line: &[OsString]) -> Result<ArgMatches, ExitCode> {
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

/// Runs an async command to completion on a new tokio runtime, and prints its error if it fails.
fn on_runtime<T: Termination>(command: impl Future<Output = anyhow::Result<T>>) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&anyhow::Error::new(error).context("cannot start the runtime")),
    };
    let done = runtime.block_on(command);
    // The command has finished. Do not wait for blocking tasks, such as a call to a credential plugin that hangs.
    runtime.shutdown_background();
    match done {
        Ok(result) => result.report(),
        Err(error) => failed(&error),
    }
}

/// Prints each error in the input on its own line, and returns the exit code for invalid input.
fn invalid<T: std::fmt::Display>(errors: &[T]) -> ExitCode {
    for error in errors {
        terminal::error(error);
    }
    ExitCode::from(INVALID_INPUT)
}

fn failed(error: &anyhow::Error) -> ExitCode {
    terminal::error(with_causes(error));
    ExitCode::FAILURE
}

/// Formats an error and its causes as one line. An error often repeats its source's message, so a cause that is already
/// in the text is left out.
fn with_causes(error: &anyhow::Error) -> String {
    error.chain().map(ToString::to_string).fold(String::new(), |message, cause| match &*message {
        "" => cause,
        known if known.contains(&cause) => message,
        _ => format!("{message}: {cause}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clap_definition_is_valid() {
        command().debug_assert();
    }

    #[test]
    fn every_flag_has_a_help_text() {
        for command in command().get_subcommands() {
            for arg in command.get_arguments() {
                assert!(arg.get_help().is_some(), "{} {} has no help", command.get_name(), arg.get_id());
            }
        }
    }

    #[test]
    fn an_error_names_each_cause_once() {
        let cause = std::io::Error::from_raw_os_error(2);
        let wrapped = crate::telemetry::CertificateError::Read { path: "/c".into(), source: cause };
        let error = anyhow::Error::new(wrapped).context("no certificate");
        assert_eq!(with_causes(&error), "no certificate: cannot read /c: No such file or directory (os error 2)");
        let distinct = anyhow::anyhow!("b").context("a");
        assert_eq!(with_causes(&distinct), "a: b");
    }

    #[test]
    fn a_command_exits_without_waiting_for_a_blocking_task() {
        // The blocking task hangs until the sender is dropped at the end of the test.
        let (release, released) = std::sync::mpsc::channel::<()>();
        let (started, has_started) = tokio::sync::oneshot::channel();
        let _done = on_runtime(async move {
            let _hanging = tokio::task::spawn_blocking(move || {
                started.send(()).unwrap();
                released.recv()
            });
            has_started.await?;
            Ok(())
        });
        drop(release);
    }

    #[test]
    fn the_version_includes_the_tzdb_version() {
        let version = command().render_version();
        assert_eq!(version, format!("cronjob-controller {} (tzdb {TZDB_VERSION})\n", env!("CARGO_PKG_VERSION")));
    }
}
