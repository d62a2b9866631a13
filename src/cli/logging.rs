//! The logging flags of `run` and `sandbox`.

use clap::Args;
use tracing_subscriber::filter::LevelFilter;

use crate::clock::Clock;
use crate::telemetry::{self, LogError, LogFormat};

/// Flags of logging.
#[derive(Debug, Args)]
#[command(next_help_heading = "Logs")]
pub(super) struct LogArgs {
    /// Log level (error, warn, info, debug, trace, off), or levels per module
    /// ("warn,cronjob_controller::cluster=debug").
    #[arg(long, value_name = "FILTER", default_value = "info", value_parser = parse_filter)]
    pub(super) log_level: String,

    /// Log format: text or json. Logs go to standard error.
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(super) logging_format: LogFormat,
}

fn parse_filter(text: &str) -> Result<String, String> {
    let parsed = tracing_subscriber::EnvFilter::builder().parse(text);
    parsed.map_err(|error| error.to_string())?;
    // `EnvFilter` treats a bare word that is not a level as a module name. A typo such as `warning` would then silently
    // disable all logs, so it is rejected.
    let is_level = |part: &&str| part.is_empty() || part.contains(['=', '[']) || part.parse::<LevelFilter>().is_ok();
    match text.split(',').find(|part| !is_level(part)) {
        Some(part) => Err(format!(
            "{part:?} is not a log level (error, warn, info, debug, trace, off); for a module, use {part}=debug"
        )),
        None => Ok(text.to_owned()),
    }
}

impl LogArgs {
    /// Sets up logging for this process, with timestamps from `clock`. Call it only once.
    ///
    /// # Errors
    /// The filter is invalid, or logging is already set up.
    pub(super) fn init(&self, clock: &Clock) -> Result<(), LogError> {
        telemetry::init_logs(&self.log_level, self.logging_format, clock.clone())?;
        telemetry::log_panics();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_word_that_is_not_a_level_is_rejected() {
        for good in ["info", "WARN", "off", "warn,cronjob_controller::cluster=debug", "info,kube=trace"] {
            assert_eq!(parse_filter(good), Ok(good.to_owned()));
        }
        for bad in ["warning", "verbose", "info,cronjob_controller", "loud=everything"] {
            assert!(parse_filter(bad).is_err(), "{bad}");
        }
    }
}
