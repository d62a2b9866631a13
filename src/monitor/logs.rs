//! Requests the log of each failed container, repeats a read that fails, and keeps the output for as long as
//! notifications may need it.
//!
//! The result of a read is taken in only at the start of a reconcile, so that the incident and the notifications of one
//! reconcile agree on whether there is output.

use std::sync::{Arc, OnceLock};

use chrono::TimeDelta;

use crate::diagnosis::{FailedContainer, LogEnd};
use crate::model::{History, UnreadLog, WallTime};

/// Notifications wait no longer than this for a log.
const AWAITED_FOR: TimeDelta = TimeDelta::seconds(4);
/// When the last attempt is due. A new node serves no logs until it has its certificate.
const RETRIED_FOR: TimeDelta = TimeDelta::seconds(64);
/// The pause before a retry is as long as the time since the first attempt, within these limits.
const SHORTEST_PAUSE: TimeDelta = TimeDelta::seconds(1);
const LONGEST_PAUSE: TimeDelta = TimeDelta::seconds(10);
/// How long an output is kept. The last attempt and its notification are normally done well within this time.
const NEEDED_FOR: TimeDelta = TimeDelta::minutes(2);

/// One attempt to read a log. The reader stores the result in it.
#[derive(Debug)]
pub(crate) struct LogRead {
    pub(crate) container: FailedContainer,
    /// When the first attempt was requested.
    since: WallTime,
    result: OnceLock<Result<Box<str>, UnreadLog>>,
}

impl LogRead {
    pub(crate) fn is_done(&self) -> bool {
        self.result.get().is_some()
    }

    /// Whether a notification still waits for it.
    pub(crate) fn is_awaited(&self, now: WallTime) -> bool {
        (now - self.since).abs() < AWAITED_FOR
    }

    /// Whether it has waited in the queue for so long that it is not sent any more.
    pub(crate) fn has_expired(&self, now: WallTime) -> bool {
        (now - self.since).abs() > RETRIED_FOR + LONGEST_PAUSE
    }

    pub(crate) fn store(&self, result: Result<Box<str>, UnreadLog>) {
        self.result.get_or_init(|| result);
    }
}

/// How far the reading of one log has come.
enum Progress {
    Reading(Arc<LogRead>),
    RetryAt(WallTime),
    Done,
}

/// The log of one failure.
struct Log {
    container: FailedContainer,
    since: WallTime,
    progress: Progress,
    /// The result of the last attempt, or `Late` before there is one.
    result: Result<Box<str>, UnreadLog>,
    /// The output of an earlier failure of the same kind in the same Job, as a fallback. With `restartPolicy:
    /// OnFailure`, the Pod is deleted right after its last failure, so that log may be gone.
    earlier_output: Option<Box<str>>,
    /// Whether the output has yet to be added to the run history.
    is_new: bool,
}

impl Log {
    /// Takes in the result of the current attempt, and returns the next attempt if one is due.
    fn advance(&mut self, now: WallTime) -> Option<Arc<LogRead>> {
        if let Progress::Reading(read) = &self.progress
            && let Some(result) = read.result.get()
        {
            self.result = result.clone();
            self.is_new = result.is_ok();
            self.progress = self.retry_time(now).map_or(Progress::Done, Progress::RetryAt);
        }
        let Progress::RetryAt(due) = self.progress else { return None };
        if now < due && due - now <= LONGEST_PAUSE {
            return None;
        }
        let read = Arc::new(LogRead { container: self.container.clone(), since: self.since, result: OnceLock::new() });
        self.progress = Progress::Reading(read.clone());
        Some(read)
    }

    fn retry_time(&self, now: WallTime) -> Option<WallTime> {
        let elapsed = (now - self.since).abs();
        if !matches!(self.result, Err(UnreadLog::Failed | UnreadLog::Late)) || elapsed >= RETRIED_FOR {
            return None;
        }
        let pause = if elapsed < AWAITED_FOR { SHORTEST_PAUSE } else { elapsed.min(LONGEST_PAUSE) };
        Some(now + pause.min(RETRIED_FOR - elapsed))
    }

    fn is_awaited(&self, now: WallTime) -> bool {
        !matches!(self.progress, Progress::Done) && (now - self.since).abs() < AWAITED_FOR
    }

    /// The end of the log, or the reason why it is missing. Returns `None` while it is awaited and there is no earlier
    /// output.
    fn end(&self, now: WallTime) -> Option<LogEnd> {
        let output = match (&self.result, &self.earlier_output) {
            (Ok(text), _) | (_, Some(text)) => Ok(text.clone()),
            (Err(_), None) if self.is_awaited(now) => return None,
            (Err(unread), None) => Err(*unread),
        };
        Some(LogEnd { container: self.container.clone(), output })
    }
}

/// The last log of each recent Job of one CronJob, oldest first.
#[derive(Default)]
pub(super) struct Logs {
    logs: Vec<Log>,
    /// When the notifications began to wait. Further failures do not make them wait longer.
    awaited_since: Option<WallTime>,
}

impl Logs {
    pub(super) fn is_empty(&self) -> bool {
        self.logs.is_empty()
    }

    /// Returns a read for each new failure among `containers`, and for each retry that is due. `containers` has at most
    /// one entry for each Job, oldest first.
    pub(super) fn advance(
        &mut self,
        containers: &[FailedContainer],
        history: &History,
        now: WallTime,
    ) -> Vec<Arc<LogRead>> {
        let mut reads: Vec<_> = self.logs.iter_mut().filter_map(|log| log.advance(now)).collect();
        for container in containers {
            if !self.logs.iter().any(|log| log.container.is_same(container)) {
                reads.extend(self.replace(container, now));
            }
        }
        self.forget_old(containers, history, now);
        reads
    }

    fn replace(&mut self, container: &FailedContainer, now: WallTime) -> Option<Arc<LogRead>> {
        let earlier = self.logs.iter().find(|log| log.container.is_like(container));
        let mut log = Log {
            container: container.clone(),
            since: now,
            progress: Progress::RetryAt(now),
            result: Err(UnreadLog::Late),
            earlier_output: earlier.and_then(|log| log.end(now)?.output.ok()),
            is_new: false,
        };
        let read = log.advance(now);
        self.logs.retain(|log| log.container.job_name != container.job_name);
        self.logs.push(log);
        read
    }

    /// Drops the logs that are no longer needed. An open incident keeps the newest output for its alert and its
    /// reminders, even if the Job is deleted.
    fn forget_old(&mut self, containers: &[FailedContainer], history: &History, now: WallTime) {
        let has_incident = history.incident().conditions().any(|condition| condition.ended.is_none());
        let mut newer_logs = self.logs.len();
        self.logs.retain(|log| {
            newer_logs -= 1;
            let is_current = containers.iter().any(|container| container.is_same(&log.container));
            let is_recent = (now - log.since).abs() < NEEDED_FOR && newer_logs < History::KEPT;
            is_current || is_recent || has_incident && newer_logs == 0
        });
    }

    /// Whether the notifications of this reconcile wait for a log.
    pub(super) fn are_awaited(&mut self, now: WallTime) -> bool {
        let since = self.awaited_since.unwrap_or(now);
        let waits = self.logs.iter().any(|log| log.is_awaited(now)) && (now - since).abs() < AWAITED_FOR;
        self.awaited_since = waits.then_some(since);
        waits
    }

    /// When the next retry is due.
    pub(super) fn retry_at(&self) -> Option<WallTime> {
        let due = |log: &Log| if let Progress::RetryAt(at) = log.progress { Some(at) } else { None };
        self.logs.iter().filter_map(due).min()
    }

    /// The ends of all logs that have a result.
    pub(super) fn ends(&self, now: WallTime) -> Vec<LogEnd> {
        self.logs.iter().filter_map(|log| log.end(now)).collect()
    }

    /// The outputs that have arrived since the last call.
    pub(super) fn take_new(&mut self, now: WallTime) -> Vec<LogEnd> {
        let take = |log: &mut Log| if std::mem::take(&mut log.is_new) { log.end(now) } else { None };
        self.logs.iter_mut().filter_map(take).collect()
    }
}
