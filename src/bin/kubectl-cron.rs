//! The kubectl plugin `kubectl cron`.

use std::process::ExitCode;

fn main() -> ExitCode {
    cronjob_controller::cli::plugin_main()
}
