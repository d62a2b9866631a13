//! A check of `doctor`: reports the CronJobs for whose last failure the controller got nothing from the container's
//! log, so that their notifications lack the log line. The reason comes from each CronJob's run history.

use super::{CommandReporter, CronJobRecord};
use crate::model::{History, UnreadLog};

/// The maximum number of CronJobs that one message names.
const MAX_NAMES: usize = 3;

/// Reports one message for each reason, with the CronJobs that it affects.
pub(super) fn check_logs(cronjobs: &[CronJobRecord], report: &dyn CommandReporter) {
    for why in UnreadLog::ALL {
        let affected: Vec<_> = cronjobs.iter().filter(|entry| unread_log(entry.history.get()) == Some(*why)).collect();
        if affected.is_empty() {
            continue;
        }
        let names: Vec<String> = affected.iter().take(MAX_NAMES).map(|entry| entry.key.to_string()).collect();
        let mut names = names.join(", ");
        if affected.len() > MAX_NAMES {
            names += &format!(" and {} more", affected.len() - MAX_NAMES);
        }
        let text = format!("logs: the last failure of {names} has no output, because {}", why.why());
        match why {
            UnreadLog::Forbidden | UnreadLog::Failed => report.warning(text),
            _ => report.info(text),
        }
    }
}

/// Why there is no log output for the run that is currently stuck, or else for the last failed run.
fn unread_log(history: &History) -> Option<UnreadLog> {
    let stuck = history.incident().stuck.as_ref().and_then(|stuck| stuck.cause.as_ref());
    let failed = history.log.last_failure.as_ref().and_then(|run| run.cause.as_ref());
    stuck.or(failed)?.unread_log
}
