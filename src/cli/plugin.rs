//! The command line of the kubectl plugin `kubectl cron`. It has the commands of `cronjob-controller` that users run
//! against a cluster or manifests, but none that run a controller.

use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser};
use clap_complete::Shell;

use super::cron::{self, CronCommand};
use super::exit::{failed, on_runtime};
use super::migration::{self, MigrationCommand};
use super::parse::{VERSION, parse};
use super::{completions, help, next, plugin_completion, program};

/// kubectl runs a program with this name to complete the plugin's arguments. Users create it as a link to this binary.
const COMPLETER: &str = "kubectl_complete-cron";

#[derive(Debug, Parser)]
#[command(name = "kubectl-cron", version = VERSION.as_str(), max_term_width = help::WIDTH)]
#[command(about = "Inspect and operate Kubernetes and Volcano CronJobs")]
#[command(after_help = "\
Examples:
  cronjob-controller explain backup                 why it did not run
  cronjob-controller list -A --within 1h            what runs in the next hour
  cronjob-controller trigger backup --wait          run it now
  cronjob-controller pause backup --until monday    pause it
  cronjob-controller doctor -A                      check the installed controller")]
enum Plugin {
    #[command(flatten)]
    Cron(Box<CronCommand>),
    #[command(flatten)]
    Migration(Box<MigrationCommand>),
    /// List the next scheduled times of a CronJob, a schedule or manifests, with daylight saving effects.
    Next(next::NextArgs),
    /// Write a completion script for `kubectl-cron` to standard output.
    #[command(
        alias = "completion",
        after_help = "\
For `kubectl cron`, kubectl's own completion needs only a link on the PATH:
  ln -s \"$(command -v kubectl-cron)\" ~/.local/bin/kubectl_complete-cron"
    )]
    Completions {
        /// Shell to generate completions for.
        shell: Shell,
    },
}

fn command() -> clap::Command {
    program::in_examples(Plugin::command().bin_name(program::name()))
}

pub(super) fn main() -> ExitCode {
    let line: Vec<_> = std::env::args_os().collect();
    if line.first().and_then(|program| Path::new(program).file_stem()).is_some_and(|name| name == COMPLETER) {
        let words = line[1..].iter().map(|word| word.to_string_lossy().into_owned()).collect();
        return on_runtime(plugin_completion::execute(command(), words));
    }
    match parse(command, &line).map(|matches| Plugin::from_arg_matches(&matches)) {
        Ok(Ok(Plugin::Cron(command))) => cron::execute(*command),
        Ok(Ok(Plugin::Migration(command))) => on_runtime(migration::execute(*command)),
        Ok(Ok(Plugin::Next(args))) => next::execute(&args),
        Ok(Ok(Plugin::Completions { shell })) => completions::write(shell, command()),
        Ok(Err(error)) => failed(&error.into()),
        Err(code) => code,
    }
}
