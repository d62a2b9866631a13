//! The binary `cronjob-controller`. All of its work is done by [`cronjob_controller::cli`].

use std::process::ExitCode;

fn main() -> ExitCode {
    cronjob_controller::cli::main()
}
