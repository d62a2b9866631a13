//! Notices: messages about the installation itself, and not about one CronJob. They go to the default receivers.
//!
//! A notice is not queued. Its sender waits for a few attempts, and learns which receivers have accepted it. A
//! problem that needs reminders and an all-clear is an [`Alarm`](super::Alarm).

use std::time::Duration;

use chrono::TimeDelta;
use futures::future::join_all;

use super::notifier::Shared;
use super::state::DeliveryOutcome;
use super::worker::{classify, error_text};
use super::{Notifier, Request};
use crate::model::WallTime;

const RUNBOOKS: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/main/docs/operations.md");
/// The pauses between the attempts to send a notice to one receiver.
const RETRY_AFTER: [Duration; 3] = [Duration::from_secs(2), Duration::from_secs(4), Duration::from_secs(8)];
/// How long the alert of a notice fires. An alarm repeats its alert well within this time.
pub(super) const NOTICE_LIFETIME: TimeDelta = TimeDelta::minutes(15);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ControllerNotice {
    pub(crate) topic: Topic,
    /// Whole sentences, without any text that a tenant controls but the names of objects.
    pub(crate) description: String,
    pub(crate) time: WallTime,
    /// Whether it reports that the problem is over.
    pub(crate) is_all_clear: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
    ControllerDown,
    /// The watchdog cannot read the Lease.
    ControllerUnchecked,
    WatchdogDown,
    AlertsHeld,
    /// The receiver of this name rejects notifications.
    Rejection(String),
    /// All requests to the receiver of this name fail, and are retried.
    ReceiverFailing(String),
}

/// The result of sending a notice to one receiver.
#[derive(Debug)]
pub(crate) struct NoticeDelivery {
    pub(crate) receiver: String,
    /// Why the last attempt failed, or `None` if the receiver has accepted the notice.
    pub(crate) error: Option<String>,
}

impl ControllerNotice {
    pub(super) fn summary(&self) -> String {
        match (&self.topic, self.is_all_clear) {
            (Topic::ControllerDown, false) => "cronjob-controller is down".to_owned(),
            (Topic::ControllerDown, true) => "cronjob-controller is up again".to_owned(),
            (Topic::ControllerUnchecked, false) => "The watchdog cannot check cronjob-controller".to_owned(),
            (Topic::ControllerUnchecked, true) => "The watchdog can check cronjob-controller again".to_owned(),
            (Topic::WatchdogDown, false) => "The watchdog of cronjob-controller is down".to_owned(),
            (Topic::WatchdogDown, true) => "The watchdog of cronjob-controller is up again".to_owned(),
            (Topic::AlertsHeld, false) => "Alerts about CronJobs are held".to_owned(),
            (Topic::AlertsHeld, true) => "Alerts about CronJobs are no longer held".to_owned(),
            (Topic::Rejection(receiver), _) => format!("The receiver {receiver} rejects notifications"),
            (Topic::ReceiverFailing(receiver), _) => format!("Notifications do not reach the receiver {receiver}"),
        }
    }
}

impl Topic {
    /// The receiver that it is about.
    pub(super) fn receiver(&self) -> Option<&str> {
        match self {
            Self::Rejection(name) | Self::ReceiverFailing(name) => Some(name),
            Self::ControllerDown | Self::ControllerUnchecked | Self::WatchdogDown | Self::AlertsHeld => None,
        }
    }

    /// The name of the alert, which is also that of the section in the runbooks.
    pub(super) fn alert_name(&self) -> &'static str {
        match self {
            Self::ControllerDown => "CronJobControllerDown",
            Self::ControllerUnchecked => "CronJobControllerUnchecked",
            Self::WatchdogDown => "CronJobWatchdogDown",
            Self::AlertsHeld => "CronJobAlertsHeld",
            Self::Rejection(_) => "CronJobNotificationsDropped",
            Self::ReceiverFailing(_) => "CronJobNotificationsFailing",
        }
    }

    pub(super) fn runbook(&self) -> String {
        format!("{RUNBOOKS}#{}", self.alert_name().to_lowercase())
    }
}

impl Notifier {
    /// Sends a notice before the process exits. It is logged too, because nothing can send it again.
    pub(crate) async fn send_last_notice(&self, topic: Topic, description: String, time: WallTime) {
        const SEND_WITHIN: Duration = Duration::from_secs(5);
        tracing::warn!(alert = topic.alert_name(), description, "sending a notice before stopping");
        let notice = ControllerNotice { topic, description, time, is_all_clear: false };
        let Ok(deliveries) = tokio::time::timeout(SEND_WITHIN, self.send_notice(&notice)).await else {
            tracing::warn!("not all receivers accepted the notice in time");
            return;
        };
        for NoticeDelivery { receiver, error } in deliveries {
            if let Some(error) = error {
                tracing::warn!(receiver, %error, "cannot deliver a notice");
            }
        }
    }

    /// Sends `notice` to each default receiver that takes it, except the one that it is about.
    pub(crate) async fn send_notice(&self, notice: &ControllerNotice) -> Vec<NoticeDelivery> {
        let Some(shared) = self.shared() else { return Vec::new() };
        let mut deliveries = Vec::new();
        for index in 0..shared.config.receivers.len() {
            if let Some(request) = shared.notice_request(index, notice) {
                deliveries.push(deliver(shared, index, request));
            }
        }
        join_all(deliveries).await
    }
}

impl Shared {
    /// The request for the receiver at `index`, if that gets the notice.
    pub(super) fn notice_request(&self, index: usize, notice: &ControllerNotice) -> Option<Request> {
        let receiver = &self.config.receivers[index];
        if !receiver.default || notice.topic.receiver() == Some(&receiver.name) {
            return None;
        }
        receiver.kind.protocol().notice_request(notice, self.message_context(index))
    }
}

async fn deliver(shared: &Shared, index: usize, request: Request) -> NoticeDelivery {
    let protocol = shared.config.receivers[index].kind.protocol();
    let mut result = shared.send(request.clone()).await;
    for pause in RETRY_AFTER {
        if !matches!(classify(&result, protocol), DeliveryOutcome::Retry(_)) {
            break;
        }
        tokio::time::sleep(pause).await;
        result = shared.send(request.clone()).await;
    }
    NoticeDelivery { receiver: request.receiver, error: error_text(&result) }
}
