//! Reads the logs that `list` and `trigger --failed` take their error lines from.

use std::time::Duration;

use clap::Args;
use tokio::time::timeout;

use super::session::Session;
use crate::cli::connection::LeaseArg;
use crate::cli::terminal;
use crate::client::{Client, CommandReporter};
use crate::query::{Outputs, Problem, SharedSettings};

/// How long a list waits for its error lines.
pub(super) const READ_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct ReadLogsArg {
    /// Show the error line of each failure, and put equal causes together. It reads logs for up to five seconds.
    /// Default: true if the failures are listed on a terminal.
    #[arg(long, value_name = "BOOL", default_missing_value = "true", num_args = 0..=1, require_equals = true)]
    read_logs: Option<bool>,
}

impl ReadLogsArg {
    pub(super) fn is_on(&self, lists_failures: bool) -> bool {
        self.read_logs.unwrap_or(lists_failures && terminal::is_output_interactive())
    }
}

impl Session {
    /// Gives `problems` the outputs that can be read within `limit`. Returns false if the user may read none.
    pub(super) async fn read_outputs(&self, lease: &LeaseArg, problems: Vec<&mut Problem>, limit: Duration) -> bool {
        let wanted = Vec::from_iter(problems.iter().map(|problem| Problem::clone(problem)));
        let (outputs, mut settings) = (Outputs::default(), SharedSettings::default());
        if outputs.counts(&wanted).wanted == 0 {
            return true;
        }
        let mut unread_patterns = None;
        let read = async {
            settings = self.settings(lease).await;
            unread_patterns = settings.unread_patterns(&self.client, &self.scope, self.as_of.now).await;
            let client = Client { mask: settings.mask.clone(), ..self.client.clone() };
            outputs.read(&client, &wanted, self.as_of.now).await;
        };
        let _late = timeout(limit, read).await;

        problems.into_iter().for_each(|problem| outputs.fill(problem, &settings.mask));
        let counts = outputs.counts(&wanted);
        if counts.open > 0 {
            terminal::note(format!(
                "{} of {} logs could not be read in time; `explain` reads one.",
                counts.open, counts.wanted
            ));
        }
        if let Some(warning) = unread_patterns.filter(|_| counts.found > 0) {
            self.report.warning(warning);
        }
        counts.found > 0 || counts.forbidden == 0
    }
}
