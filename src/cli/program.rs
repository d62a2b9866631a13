//! Determines how the user invoked this program, such as `kubectl cron` or `./cronjob-controller`, so that the examples
//! in `--help` and the commands in messages can be copied and run.

use std::path::{Path, PathBuf};

use clap::Command;
use clap::builder::StyledStr;

/// The program name that the examples in the help texts are written with.
const NAME: &str = "cronjob-controller";

/// The shell command that runs this program again.
pub(super) fn name() -> String {
    let search_path: Vec<_> = std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect();
    std::env::args_os().next().map_or_else(|| NAME.to_owned(), |program| shell_command(program.as_ref(), &search_path))
}

/// Converts `argv[0]` to a shell command. kubectl starts a plugin with the full path that it found in `PATH`, whereas a
/// shell passes the name as it was typed.
fn shell_command(program: &Path, search_path: &[PathBuf]) -> String {
    let is_found = program.is_absolute() && search_path.iter().any(|directory| program.parent() == Some(directory));
    let file = program.file_name().and_then(|name| name.to_str()).filter(|_| is_found);
    let name = file.map_or_else(|| program.to_string_lossy(), |file| file.trim_end_matches(".exe").into());
    match name.strip_prefix("kubectl-").filter(|_| is_found) {
        Some(plugin) => format!("kubectl {plugin}"),
        None if cfg!(windows) => name.into_owned(),
        None => shlex::try_quote(&name).unwrap_or(NAME.into()).into_owned(),
    }
}

/// Replaces [`NAME`] with [`name`] in the examples of `root` and of its subcommands.
pub(super) fn in_examples(root: Command) -> Command {
    let program = name();
    let names = root.get_subcommands().map(Command::get_name);
    rewrite(
        root.clone(),
        &names.map(|name| (format!("{NAME} {name}"), format!("{program} {name}"))).collect::<Vec<_>>(),
    )
}

fn rewrite(mut command: Command, replacements: &[(String, String)]) -> Command {
    let replace =
        |text: &StyledStr| replacements.iter().fold(text.to_string(), |text, (old, new)| text.replace(old, new));
    if let Some(text) = command.get_after_help().map(replace) {
        command = command.after_help(text);
    }
    if let Some(text) = command.get_after_long_help().map(replace) {
        command = command.after_long_help(text);
    }
    command.mut_subcommands(|command| rewrite(command, replacements))
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn the_name_runs_the_same_binary_again() {
        for (program, expected) in [
            ("/usr/bin/kubectl-cron", "kubectl cron"),
            ("kubectl-cron", "kubectl-cron"),
            ("./kubectl-cron", "./kubectl-cron"),
            ("/my tools/kubectl-cron", "'/my tools/kubectl-cron'"),
            ("/usr/bin/cronjob-controller", "cronjob-controller"),
        ] {
            assert_eq!(shell_command(program.as_ref(), &["".into(), ".".into(), "/usr/bin/".into()]), expected);
        }
    }
}
