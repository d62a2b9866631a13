//! [`Alarm`]: a lasting problem of the installation, of which each default receiver gets a notice, reminders and the
//! all-clear.
//!
//! Each receiver is served by a loop of its own, which retries until it has accepted the current state. So one that was
//! down for the whole problem gets only the all-clear. Nothing is stored, and a new process tells a problem again.

use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::directory::Directory;
use super::notifier::Shared;
use super::queue::{FIRST_BACKOFF, MAX_BACKOFF};
use super::state::DeliveryOutcome;
use super::worker::{classify, error_text};
use super::{ControllerNotice, Notifier, Topic};
use crate::model::{ObjectKey, WallTime, timestamp};

const POLL_EVERY: Duration = Duration::from_secs(1);
const REMIND_EVERY: Duration = Duration::from_secs(3600);
/// How often a receiver that takes alerts gets the alert again, so that it does not expire.
const REFRESH_EVERY: Duration = Duration::from_secs(5 * 60);
const MOST_EXAMPLES: usize = 5;

pub(crate) struct Alarm {
    topic: Topic,
    /// The open problem, or the all-clear of the last one. Its time is that of the last change between the two.
    state: Mutex<Option<ControllerNotice>>,
    /// The CronJobs that the problem has affected last. It is empty for a problem of the whole installation.
    cronjobs: Mutex<Vec<ObjectKey>>,
}

/// What a receiver has accepted last.
struct Told {
    state: ControllerNotice,
    at: Instant,
    wall: WallTime,
}

impl Told {
    fn covers(&self, state: &ControllerNotice, repeat_after: Duration, now: Instant) -> bool {
        let is_same = (self.state.time, self.state.is_all_clear) == (state.time, state.is_all_clear);
        is_same && (state.is_all_clear || now < self.at + repeat_after)
    }
}

impl Alarm {
    pub(crate) fn new(topic: Topic) -> Self {
        Self { topic, state: Mutex::default(), cronjobs: Mutex::default() }
    }

    /// Opens the problem. If it is open already, `description` goes into the next reminder.
    pub(crate) fn raise(&self, description: String, now: WallTime) {
        let mut state = self.state.lock();
        match &mut *state {
            Some(open) if !open.is_all_clear => open.description = description,
            _ => {
                tracing::warn!(alert = self.topic.alert_name(), description, "raised an alarm");
                *state =
                    Some(ControllerNotice { topic: self.topic.clone(), description, time: now, is_all_clear: false });
            }
        }
    }

    /// Like [`Self::raise`]. Only the receivers that some of the `cronjobs` may use are told, each with a few of those names.
    pub(crate) fn raise_about(&self, cronjobs: Vec<ObjectKey>, description: String, now: WallTime) {
        *self.cronjobs.lock() = cronjobs;
        self.raise(description, now);
    }

    fn concerns(&self, directory: &Directory, index: usize) -> bool {
        let cronjobs = self.cronjobs.lock();
        cronjobs.is_empty() || cronjobs.iter().any(|cronjob| directory.allows(index, &cronjob.namespace))
    }

    /// A sentence to append to the description, or nothing.
    fn examples_for(&self, directory: &Directory, index: usize) -> String {
        let cronjobs = self.cronjobs.lock();
        let visible = cronjobs.iter().filter(|cronjob| directory.allows(index, &cronjob.namespace));
        let names = Vec::from_iter(visible.take(MOST_EXAMPLES).map(|cronjob| format!("`{cronjob}`")));
        if names.is_empty() { String::new() } else { format!(" For example: {}.", names.join(", ")) }
    }

    /// Ends the problem, if it is open.
    pub(crate) fn clear(&self, description: &str, now: WallTime) {
        let mut state = self.state.lock();
        let Some(open) = state.take_if(|notice| !notice.is_all_clear) else { return };
        tracing::info!(alert = self.topic.alert_name(), "cleared an alarm");
        let description =
            format!("{description} The alarm lasted from {} to {}.", timestamp(open.time), timestamp(now));
        *state = Some(ControllerNotice { description, time: now, is_all_clear: true, ..open });
    }

    /// Stops the reminders without an all-clear, because the caller can no longer judge the problem.
    pub(crate) fn withdraw(&self) {
        self.state.lock().take_if(|notice| !notice.is_all_clear);
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state.lock().as_ref().is_some_and(|notice| !notice.is_all_clear)
    }

    /// Whether the problem has been open at `time` or later.
    pub(crate) fn was_open_since(&self, time: WallTime) -> bool {
        self.state.lock().as_ref().is_some_and(|notice| !notice.is_all_clear || notice.time >= time)
    }

    /// Keeps the default receivers informed. It returns only if there is no receiver.
    pub(crate) async fn announce(&self, notifier: &Notifier) {
        let Some(shared) = notifier.shared() else { return };
        join_all((0..shared.config.receivers.len()).map(|index| self.announce_to(shared, notifier.directory(), index)))
            .await;
    }

    async fn announce_to(&self, shared: &Shared, directory: &Directory, index: usize) {
        let receiver = &shared.config.receivers[index];
        let protocol = receiver.kind.protocol();
        let repeat_after = if protocol.takes_alerts() { REFRESH_EVERY } else { REMIND_EVERY };
        let mut told: Option<Told> = None;
        let mut backoff = FIRST_BACKOFF;
        loop {
            sleep(POLL_EVERY).await;
            let Some(state) = self.state.lock().clone() else { continue };
            let mut notice = state.clone();
            if let Some(told) = &told {
                if told.covers(&state, repeat_after, shared.clock.mono()) {
                    continue;
                }
                // A reminder has a time of its own, which stays the same while it is retried.
                if told.state.time == state.time && !protocol.takes_alerts() {
                    notice.time = told.wall + repeat_after;
                }
            }
            let awaits_all_clear = told.as_ref().is_some_and(|told| !told.state.is_all_clear);
            if !awaits_all_clear && !self.concerns(directory, index) {
                continue;
            }
            if !notice.is_all_clear {
                notice.description += &self.examples_for(directory, index);
            }
            let Some(request) = shared.notice_request(index, &notice) else { continue };
            let result = shared.send(request).await;
            let Some(error) = error_text(&result) else {
                tracing::info!(receiver = receiver.name, notice = notice.summary(), "delivered a notice");
                told = Some(Told { state, at: shared.clock.mono(), wall: shared.clock.wall() });
                backoff = FIRST_BACKOFF;
                continue;
            };
            // Even a rejection is retried, because a user may correct the Secret.
            tracing::warn!(receiver = receiver.name, %error, "cannot deliver a notice; retrying");
            match classify(&result, protocol) {
                DeliveryOutcome::Retry(Some(retry_after)) => sleep(backoff.max(retry_after)).await,
                _ => sleep(backoff).await,
            }
            backoff = (backoff * 2).min(MAX_BACKOFF);
        }
    }
}
