//! Notices: messages about the installation itself, and not about one CronJob. They go to the default receivers.
//!
//! A notice is not queued. Its sender waits for a few attempts, and learns which receivers have accepted it.

use std::time::Duration;

use chrono::TimeDelta;
use futures::future::join_all;

use super::notifier::Shared;
use super::state::DeliveryOutcome;
use super::worker::{classify, error_text};
use super::{Notifier, Request};
use crate::model::WallTime;

const RUNBOOKS: &str = "https://github.com/cronjob-controller/cronjob-controller/blob/main/docs/operations.md";
/// The pauses between the attempts to send a notice to one receiver.
const RETRY_AFTER: [Duration; 3] = [Duration::from_secs(2), Duration::from_secs(4), Duration::from_secs(8)];
/// How long the alert of a notice fires. The watchdog repeats its alert well within this time.
pub(super) const NOTICE_LIFETIME: TimeDelta = TimeDelta::minutes(15);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Notice {
    pub(crate) topic: Topic,
    /// Whole sentences, without any text that a tenant controls.
    pub(crate) description: String,
    pub(crate) time: WallTime,
    /// Whether only the receivers that keep a state get it, because the others have had the same notice recently.
    pub(crate) is_repetition: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
    ControllerDown,
    /// The receiver of this name rejects notifications.
    Rejection(String),
}

/// The result of sending a notice to one receiver.
#[derive(Debug)]
pub(crate) struct NoticeDelivery {
    pub(crate) receiver: String,
    /// Why the last attempt failed, or `None` if the receiver has accepted the notice.
    pub(crate) error: Option<String>,
}

impl Topic {
    pub(super) fn summary(&self) -> String {
        match self {
            Self::ControllerDown => "cronjob-controller is down".to_owned(),
            Self::Rejection(receiver) => format!("The receiver {receiver} rejects notifications"),
        }
    }

    /// The name of the alert, which is also that of the section in the runbooks.
    pub(super) fn alert_name(&self) -> &'static str {
        match self {
            Self::ControllerDown => "CronJobControllerDown",
            Self::Rejection(_) => "CronJobNotificationsDropped",
        }
    }

    pub(super) fn runbook(&self) -> String {
        format!("{RUNBOOKS}#{}", self.alert_name().to_lowercase())
    }
}

impl Notifier {
    /// Sends `notice` to each default receiver that takes it, except the one that it is about.
    pub(crate) async fn send_notice(&self, notice: &Notice) -> Vec<NoticeDelivery> {
        let Some(shared) = self.shared() else { return Vec::new() };
        let mut deliveries = Vec::new();
        for (index, receiver) in shared.config.receivers.iter().enumerate() {
            let is_its_topic = matches!(&notice.topic, Topic::Rejection(name) if *name == receiver.name);
            if receiver.default
                && !is_its_topic
                && let Some(request) = receiver.kind.protocol().notice_request(notice, shared.message_context(index))
            {
                deliveries.push(deliver(shared, index, request));
            }
        }
        join_all(deliveries).await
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
