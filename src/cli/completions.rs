//! `completions`: writes a shell completion script to standard output.

use std::process::ExitCode;

use clap::Args;
use clap_complete::Shell;

use super::{exit, terminal};

/// Arguments of `completions`.
#[derive(Debug, Args)]
#[command(after_help = "Example, for this session of bash:\n  source <(cronjob-controller completions bash)")]
pub(super) struct CompletionsArgs {
    /// Shell to generate completions for.
    pub(super) shell: Shell,
}

pub(super) fn write(shell: Shell, mut command: clap::Command) -> ExitCode {
    let (name, mut script) = (command.get_name().to_owned(), Vec::new());
    clap_complete::generate(shell, &mut command, name, &mut script);
    match terminal::print(&script) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => exit::failed(&error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_script_for_each_shell_includes_commands_and_flags() {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut super::super::command(), "cronjob-controller", &mut script);
            let script = String::from_utf8(script).unwrap();
            assert!(script.contains("completions") && script.contains("time-zone"), "{shell}");
        }
    }
}
