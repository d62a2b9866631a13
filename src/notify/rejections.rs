//! Reports a receiver that rejects notifications, as a revoked webhook does. It cannot be told so itself.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::text::timestamp;
use super::{Notice, Notifier, Topic};
use crate::model::{Notification, WallTime};

/// How often a receiver is reported while it has accepted nothing since. Events expire after an hour.
const REPORT_EVERY: Duration = Duration::from_secs(30 * 60);
/// The shortest time between two notices about a receiver that rejects only some notifications.
const NOTICE_EVERY: Duration = Duration::from_secs(24 * 3600);

/// The last notification that a receiver has rejected.
#[derive(Clone, Debug)]
pub(crate) struct Rejection {
    pub(super) receiver: String,
    pub(super) status: u16,
    pub(super) time: WallTime,
    pub(crate) notification: Arc<Notification>,
}

impl Rejection {
    pub(crate) fn message(&self) -> String {
        format!(
            "The receiver {} rejected a notification with HTTP status {} at {}, so it was dropped. Check its URL and \
             token with `/cronjob-controller notify test {0}` in one of the controller's Pods",
            self.receiver,
            self.status,
            timestamp(self.time)
        )
    }
}

/// The rejections of one receiver, and what has been reported of them.
#[derive(Default)]
pub(super) struct Rejections {
    last: Option<Rejection>,
    /// Whether it has accepted nothing since `last`.
    is_rejecting: bool,
    is_unreported: bool,
    needs_notice: bool,
    reported_at: Option<Instant>,
    noticed_at: Option<Instant>,
}

impl Rejections {
    pub(super) fn on_accepted(&mut self) {
        self.is_rejecting = false;
    }

    pub(super) fn on_rejected(&mut self, rejection: Rejection, now: Instant) {
        self.needs_notice |= !self.is_rejecting && self.noticed_at.is_none_or(|at| at + NOTICE_EVERY <= now);
        (self.last, self.is_rejecting, self.is_unreported) = (Some(rejection), true, true);
    }

    fn due_at(&self, now: Instant) -> Option<Instant> {
        (self.is_rejecting || self.is_unreported).then(|| self.reported_at.map_or(now, |at| at + REPORT_EVERY))
    }

    /// The rejection to report now, and whether the other receivers have yet to be told.
    fn take_due(&mut self, now: Instant) -> Option<(Rejection, bool)> {
        if self.due_at(now)? > now {
            return None;
        }
        (self.reported_at, self.is_unreported) = (Some(now), false);
        Some((self.last.clone()?, self.needs_notice))
    }

    fn on_noticed(&mut self, now: Instant) {
        (self.needs_notice, self.noticed_at) = (false, Some(now));
    }
}

impl Notifier {
    /// Calls `report` for each receiver that rejects notifications, again and again while it does, and sends the other
    /// default receivers one notice. It returns only if there is no receiver.
    pub(crate) async fn report_rejections(&self, report: impl Fn(&Rejection)) {
        let Some(shared) = self.shared() else { return };
        let receivers = 0..shared.config.receivers.len();
        loop {
            for index in receivers.clone() {
                let due = shared.update(|state| state.rejections(index).take_due(shared.clock.mono()));
                let Some((rejection, needs_notice)) = due else { continue };
                report(&rejection);
                if needs_notice && self.send_notice_of(&rejection).await {
                    shared.update(|state| state.rejections(index).on_noticed(shared.clock.mono()));
                }
            }
            let now = shared.clock.mono();
            let due_at = |index| shared.update(|state| state.rejections(index).due_at(now));
            let next = receivers.clone().filter_map(due_at).min();
            tokio::select! {
                biased;
                () = shared.has_rejection.notified() => {}
                Some(()) = async { sleep_until(next?).await; Some(()) } => {}
            }
        }
    }

    /// Returns whether any receiver has accepted the notice.
    async fn send_notice_of(&self, rejection: &Rejection) -> bool {
        let notice = Notice {
            topic: Topic::Rejection(rejection.receiver.clone()),
            description: rejection.message() + ".",
            time: rejection.time,
            is_repetition: false,
        };
        self.send_notice(&notice).await.iter().any(|delivery| delivery.error.is_none())
    }
}
