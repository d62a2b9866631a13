//! The command line of `kubectl cron`.

use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser};
use clap_complete::Shell;

use super::cron::{self, CronCommand};
use super::{VERSION, completions, failed, next, on_runtime, parse, plugin_completion};

/// kubectl runs a program of this name to complete the plugin's arguments.
const COMPLETER: &str = "kubectl_complete-cron";

#[derive(Debug, Parser)]
#[command(name = "kubectl-cron", bin_name = "kubectl cron", version = VERSION.as_str(), max_term_width = 120)]
#[command(about = "Inspect and operate Kubernetes and Volcano CronJobs")]
#[command(after_help = "\
Examples:
  kubectl cron explain backup                 why it did not run
  kubectl cron list -A --within 1h            what runs in the next hour
  kubectl cron trigger backup --wait          run it now
  kubectl cron pause backup --until monday    pause it")]
enum Plugin {
    #[command(flatten)]
    Cron(Box<CronCommand>),
    /// List the next scheduled times of a schedule or of CronJob manifests, with daylight saving effects.
    Next(next::NextArgs),
    /// Write a completion script for `kubectl-cron` to standard output.
    #[command(
        alias = "completion",
        after_help = "\
For `kubectl cron`, kubectl's own completion needs only a link on the PATH:
  ln -s \"$(command -v kubectl-cron)\" ~/.cargo/bin/kubectl_complete-cron"
    )]
    Completions {
        /// Shell to generate completions for.
        shell: Shell,
    },
}

pub(super) fn main() -> ExitCode {
    let line: Vec<_> = std::env::args_os().collect();
    if line.first().and_then(|program| Path::new(program).file_stem()).is_some_and(|name| name == COMPLETER) {
        let words = line[1..].iter().map(|word| word.to_string_lossy().into_owned()).collect();
        return on_runtime(plugin_completion::execute(Plugin::command(), words));
    }
    match parse(Plugin::command, &line).map(|matches| Plugin::from_arg_matches(&matches)) {
        Ok(Ok(Plugin::Cron(command))) => on_runtime(cron::execute(*command)),
        Ok(Ok(Plugin::Next(args))) => next::execute(&args),
        Ok(Ok(Plugin::Completions { shell })) => completions::write(shell, Plugin::command()),
        Ok(Err(error)) => failed(&error.into()),
        Err(code) => code,
    }
}
