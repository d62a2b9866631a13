//! Requests the log of each failed container once, and keeps the output for as long as notifications may need it.

use std::sync::{Arc, OnceLock};

use chrono::TimeDelta;

use crate::diagnosis::{FailedContainer, LogEnd};
use crate::model::{History, UnreadLog, WallTime};

/// The time limit for a read, including its wait in the queue. Notifications wait no longer than this.
const READ_WITHIN: TimeDelta = TimeDelta::seconds(4);
/// How long an output is kept. The notification about a failure is normally queued well within this time.
const NEEDED_FOR: TimeDelta = TimeDelta::minutes(1);

/// A request to read one log. The reader stores the output in it.
#[derive(Debug)]
pub(crate) struct LogRead {
    pub(crate) container: FailedContainer,
    requested_at: WallTime,
    output: OnceLock<Result<Box<str>, UnreadLog>>,
    /// The output of an earlier attempt that failed in the same way, as a fallback. With `restartPolicy: OnFailure`,
    /// the Pod is deleted right after its last attempt, so that log may be gone.
    earlier_output: Option<Box<str>>,
}

impl LogRead {
    /// How much longer the monitor waits for the output, or `None` if it has arrived or the time is up.
    pub(crate) fn time_left(&self, now: WallTime) -> Option<TimeDelta> {
        let elapsed = (now - self.requested_at).abs();
        (self.output.get().is_none() && elapsed < READ_WITHIN).then(|| READ_WITHIN - elapsed)
    }

    pub(crate) fn store(&self, output: Result<Box<str>, UnreadLog>) {
        self.output.get_or_init(|| output);
    }

    /// The end of the log, or the reason why it is missing. Returns `None` while the read is pending and there is no
    /// earlier output.
    fn end(&self, now: WallTime) -> Option<LogEnd> {
        let output = match (self.output.get(), &self.earlier_output) {
            (Some(Ok(text)), _) | (_, Some(text)) => Ok(text.clone()),
            (Some(Err(unread)), None) => Err(*unread),
            (None, None) if self.time_left(now).is_some() => return None,
            (None, None) => Err(UnreadLog::Late),
        };
        Some(LogEnd { container: self.container.clone(), output })
    }
}

/// The last read of each recent Job of one CronJob, oldest first.
#[derive(Default)]
pub(super) struct Logs {
    reads: Vec<Arc<LogRead>>,
    /// When the notifications began to wait. Further failures do not make them wait longer.
    awaited_since: Option<WallTime>,
}

impl Logs {
    pub(super) fn is_empty(&self) -> bool {
        self.reads.is_empty()
    }

    /// Starts a read for each new failure among `containers` and returns those reads. `containers` has at most one
    /// entry for each Job, oldest first.
    pub(super) fn read_new_failures(
        &mut self,
        containers: &[FailedContainer],
        history: &History,
        now: WallTime,
    ) -> Vec<Arc<LogRead>> {
        let mut new_reads = Vec::new();
        for container in containers {
            if !self.reads.iter().any(|read| read.container.is_same(container)) {
                new_reads.push(self.replace(container, now));
            }
        }
        self.forget_old(containers, history, now);
        new_reads
    }

    fn replace(&mut self, container: &FailedContainer, now: WallTime) -> Arc<LogRead> {
        let earlier = self.reads.iter().find(|read| read.container.is_like(container));
        let earlier_output = earlier.and_then(|read| read.end(now)?.output.ok());
        self.reads.retain(|read| read.container.job != container.job);
        let read = LogRead { container: container.clone(), requested_at: now, output: OnceLock::new(), earlier_output };
        let read = Arc::new(read);
        self.reads.push(read.clone());
        read
    }

    /// Drops the reads that are no longer needed. An open incident keeps the newest output for its alert and its
    /// reminders, even if the Job is deleted.
    fn forget_old(&mut self, containers: &[FailedContainer], history: &History, now: WallTime) {
        let has_incident = history.incident().conditions().any(|condition| condition.ended.is_none());
        let mut newer_reads = self.reads.len();
        self.reads.retain(|read| {
            newer_reads -= 1;
            let is_current = containers.iter().any(|container| container.is_same(&read.container));
            let is_recent = (now - read.requested_at).abs() < NEEDED_FOR && newer_reads < History::KEPT;
            is_current || is_recent || has_incident && newer_reads == 0
        });
    }

    /// Whether the notifications of this reconcile wait for a read.
    pub(super) fn are_awaited(&mut self, now: WallTime) -> bool {
        let since = self.awaited_since.unwrap_or(now);
        let is_reading = self.reads.iter().any(|read| read.time_left(now).is_some());
        let waits = is_reading && (now - since).abs() < READ_WITHIN;
        self.awaited_since = waits.then_some(since);
        waits
    }

    /// The log ends of all reads that have a result.
    pub(super) fn ends(&self, now: WallTime) -> Vec<LogEnd> {
        self.reads.iter().filter_map(|read| read.end(now)).collect()
    }
}
