//! The command lines of `cronjob-controller` and of the kubectl plugin. This module parses arguments and prints
//! results; other modules do the work.
//!
//! Begin with [`main`], which parses the arguments and dispatches to the command. Each command or group of commands has
//! its own submodule. `values`, `selection` and `connection` hold the flags and flag types that several commands share.
//!
//! The exit code is 0 on success, 1 on failure, and 2 if the input (a command line, file or expression) is invalid.

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use self::config::Environment;
use self::cron::CronCommand;
use self::exit::{failed, on_runtime};
use self::migration::MigrationCommand;
use self::notify::NotifyCommand;
use self::parse::{VERSION, parse};
use self::watchdog::WatchdogCommand;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub use self::{config::check as check_config, listing::Listing};

mod completions;
mod config;
mod connection;
mod controller;
mod cron;
mod dashboard;
mod election;
mod exit;
mod help;
mod lint;
#[cfg(feature = "sandbox")]
mod listing;
mod logging;
mod migration;
mod next;
mod notify;
mod parse;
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
        Command::Completions(args) => completions::write(args.shell, self::command()),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::TZDB_VERSION;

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
    fn the_version_includes_the_tzdb_version() {
        let version = command().render_version();
        assert_eq!(version, format!("cronjob-controller {} (tzdb {TZDB_VERSION})\n", env!("CARGO_PKG_VERSION")));
    }
}
