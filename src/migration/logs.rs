//! Why notifications lack the line from the log, as the run histories have recorded it.

use super::{CronJobRecord, Report};
use crate::model::{History, UnreadLog};

/// The CronJobs that one line names.
const MOST_NAMES: usize = 3;

pub(super) fn check_logs(cronjobs: &[CronJobRecord], report: &dyn Report) {
    for why in UnreadLog::ALL {
        let affected: Vec<_> = cronjobs.iter().filter(|entry| unread_log(entry.history.get()) == Some(*why)).collect();
        if affected.is_empty() {
            continue;
        }
        let names: Vec<String> = affected.iter().take(MOST_NAMES).map(|entry| entry.key.to_string()).collect();
        let mut names = names.join(", ");
        if affected.len() > MOST_NAMES {
            names += &format!(" and {} more", affected.len() - MOST_NAMES);
        }
        let text = format!("logs: the last failure of {names} has no output, because {}", why.why());
        match why {
            UnreadLog::Forbidden | UnreadLog::Failed => report.warning(text),
            _ => report.info(text),
        }
    }
}

fn unread_log(history: &History) -> Option<UnreadLog> {
    let stuck = history.incident().stuck.as_ref().and_then(|stuck| stuck.cause.as_ref());
    let failed = history.last_failure.as_ref().and_then(|run| run.cause.as_ref());
    stuck.or(failed)?.unread_log
}
