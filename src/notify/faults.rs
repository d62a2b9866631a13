//! Reports a receiver that notifications do not reach. It cannot be told so itself.
//!
//! A receiver either *rejects* a notification, or is *failing*: its requests are retried, and none
//! succeeds. The two are reported independently, so that neither silences the other.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::queue::MAX_BACKOFF;
use super::text::truncate;
use super::{ControllerNotice, Notifier, Topic};
use crate::clock::Clock;
use crate::model::{FAILING_REASON, Notification, REJECTED_REASON, WallTime, timestamp};

/// How often a receiver is reported while it has accepted nothing since. Events expire after an hour.
const REPORT_EVERY: Duration = Duration::from_secs(30 * 60);
/// A receiver is failing after this long a time of failed attempts.
const FAILING_AFTER: Duration = Duration::from_secs(5 * 60);
const MAX_ERROR_BYTES: usize = 300;

#[derive(Clone, Copy)]
enum FaultKind {
    Rejected,
    Failing,
}

impl FaultKind {
    const ALL: [Self; 2] = [Self::Rejected, Self::Failing];

    /// The shortest time between two notices about a receiver that has worked in between.
    fn notice_every(self) -> Duration {
        match self {
            Self::Rejected => Duration::from_secs(24 * 3600),
            Self::Failing => Duration::from_secs(3600),
        }
    }
}

/// The latest sign that notifications do not reach a receiver.
#[derive(Clone)]
struct Fault {
    /// What the receiver did, as the rest of a sentence that begins with its name.
    predicate: String,
    time: WallTime,
    notification: Arc<Notification>,
}

/// One kind of fault of one receiver, and what has been reported of it.
#[derive(Default)]
struct Reports {
    last: Option<Fault>,
    /// Whether it has accepted nothing since `last`.
    is_current: bool,
    is_unreported: bool,
    needs_notice: bool,
    reported_at: Option<Instant>,
    noticed_at: Option<Instant>,
}

impl Reports {
    fn on_fault(&mut self, fault: Fault) {
        self.needs_notice |= !self.is_current;
        (self.last, self.is_current, self.is_unreported) = (Some(fault), true, true);
    }

    fn due_at(&self, now: Instant) -> Option<Instant> {
        (self.is_current || self.is_unreported).then(|| self.reported_at.map_or(now, |at| at + REPORT_EVERY))
    }

    /// The fault to report now, and whether the other receivers are to be told.
    fn take_due(&mut self, kind: FaultKind, now: Instant) -> Option<(Fault, bool)> {
        if self.due_at(now)? > now {
            return None;
        }
        (self.reported_at, self.is_unreported) = (Some(now), false);
        let may_notice = self.noticed_at.is_none_or(|at| at + kind.notice_every() <= now);
        Some((self.last.clone()?, self.needs_notice && may_notice))
    }

    fn on_noticed(&mut self, now: Instant) {
        (self.needs_notice, self.noticed_at) = (false, Some(now));
    }
}

/// The failed attempts since a receiver last accepted or rejected a request.
struct FailedAttempts {
    since: WallTime,
    /// How long they have taken, without the time of a rate limit or of an empty queue.
    duration: Duration,
    last: Instant,
    /// The time after `last` counts up to this one, by which the retry is due.
    counts_until: Instant,
}

/// The faults of one receiver.
#[derive(Default)]
pub(super) struct Faults {
    rejected: Reports,
    failing: Reports,
    attempts: Option<FailedAttempts>,
}

impl Faults {
    fn reports(&mut self, kind: FaultKind) -> &mut Reports {
        match kind {
            FaultKind::Rejected => &mut self.rejected,
            FaultKind::Failing => &mut self.failing,
        }
    }

    pub(super) fn on_accepted(&mut self) {
        self.rejected.is_current = false;
        self.end_failing();
    }

    /// `consequence` continues the sentence about the rejection.
    pub(super) fn on_rejected(
        &mut self,
        status: u16,
        consequence: &str,
        notification: &Arc<Notification>,
        time: WallTime,
    ) {
        let predicate =
            format!("rejected a notification with HTTP status {status} at {}{consequence}", timestamp(time));
        self.rejected.on_fault(Fault { predicate, time, notification: notification.clone() });
        self.end_failing();
    }

    pub(super) fn on_rate_limited(&mut self) {
        if let Some(attempts) = &mut self.attempts {
            attempts.counts_until = attempts.last;
        }
    }

    /// Takes in a request that will be retried, no sooner than `retry_after`.
    pub(super) fn on_failed(
        &mut self,
        error: &str,
        retry_after: Duration,
        notification: &Arc<Notification>,
        clock: &Clock,
    ) {
        let (now, time) = (clock.mono(), clock.wall());
        let first = FailedAttempts { since: time, duration: Duration::ZERO, last: now, counts_until: now };
        let attempts = self.attempts.get_or_insert(first);
        attempts.duration += now.min(attempts.counts_until) - attempts.last;
        (attempts.last, attempts.counts_until) = (now, now + retry_after.max(MAX_BACKOFF));
        if attempts.duration < FAILING_AFTER {
            return;
        }
        let predicate = format!(
            "accepted nothing from {} to {}: {}. Its notifications are retried",
            timestamp(attempts.since),
            timestamp(time),
            truncate(error, MAX_ERROR_BYTES)
        );
        self.failing.on_fault(Fault { predicate, time, notification: notification.clone() });
    }

    fn end_failing(&mut self) {
        self.attempts = None;
        (self.failing.is_current, self.failing.is_unreported) = (false, false);
    }
}

impl Notifier {
    /// Calls `warn` with an affected notification, an event's reason and its message, again and again while a receiver
    /// has a fault. It also sends the other default receivers one notice. It returns only if there is no receiver.
    pub(crate) async fn report_faults(&self, warn: impl Fn(&Notification, &'static str, String)) {
        let Some(shared) = self.shared() else { return };
        let all = (0..shared.config.receivers.len()).flat_map(|index| FaultKind::ALL.map(|kind| (index, kind)));
        let all = Vec::from_iter(all);
        loop {
            for &(index, kind) in &all {
                let due = shared.update(|state| state.faults(index).reports(kind).take_due(kind, shared.clock.mono()));
                let Some((fault, needs_notice)) = due else { continue };
                let name = shared.config.receivers[index].name.clone();
                let message = format!(
                    "The receiver {name} {}. Check its URL and token with `/cronjob-controller notify test {name}` in \
                     one of the controller's Pods",
                    fault.predicate
                );
                let (reason, topic) = match kind {
                    FaultKind::Rejected => (REJECTED_REASON, Topic::Rejection(name)),
                    FaultKind::Failing => (FAILING_REASON, Topic::ReceiverFailing(name)),
                };
                warn(&fault.notification, reason, message.clone());
                let notice =
                    ControllerNotice { topic, description: message + ".", time: fault.time, is_all_clear: false };
                if needs_notice && self.send_notice(&notice).await.iter().any(|delivery| delivery.error.is_none()) {
                    shared.update(|state| state.faults(index).reports(kind).on_noticed(shared.clock.mono()));
                }
            }
            let now = shared.clock.mono();
            let due_at = |&(index, kind)| shared.update(|state| state.faults(index).reports(kind).due_at(now));
            let next = all.iter().filter_map(due_at).min();
            tokio::select! {
                biased;
                () = shared.has_fault.notified() => {}
                Some(()) = async { sleep_until(next?).await; Some(()) } => {}
            }
        }
    }
}
