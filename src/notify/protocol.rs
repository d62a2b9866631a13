//! The two traits that hold what differs between the types of receivers. A `Protocol` has the formats and the rules
//! of a type, and a `Dispatcher` has the state of one receiver.
//!
//! To add a type, implement both in a file of its own, add a variant to `ReceiverType`, and map the variant in
//! `ReceiverType::protocol`. A type that needs a new variant of `Batch` also has to handle it in `state.rs` and
//! `worker.rs`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use reqwest::Url;
use tokio::time::Instant;

use super::alertmanager::Alertmanager;
use super::alerts::{Alert, AlertUpdate};
use super::cloudevents::CloudEvents;
use super::healthchecks::Healthchecks;
use super::queue::{FIRST_BACKOFF, Queue};
use super::slack::{Entry, Slack};
use super::state::DeliveryOutcome;
use super::text::MessageContext;
use super::{ControllerNotice, FileError, ReceiverType, Request, Response};
use crate::model::{Flavor, Kinds, Notification, NotificationKind, ObjectKey, Recipient, WallTime};

/// How long a notification is retried before it is dropped, unless the protocol sets a shorter time.
pub(super) const DEFAULT_LIFETIME: Duration = Duration::from_secs(25 * 3600);
/// The limit on concurrent requests to one receiver. Each of them is for a different CronJob.
pub(super) const CONCURRENCY: usize = 8;

impl ReceiverType {
    pub(super) fn protocol(self) -> &'static dyn Protocol {
        match self {
            Self::Slack => &Slack,
            Self::Alertmanager => &Alertmanager,
            Self::Healthchecks => &Healthchecks,
            Self::CloudEvents => &CloudEvents,
        }
    }
}

/// How notifications are delivered to one type of receiver.
///
/// The defaults suit a webhook that takes one notification per request.
pub(super) trait Protocol: Sync {
    fn new_dispatcher(&self) -> Box<dyn Dispatcher>;

    /// Builds the request that `notify test` sends.
    fn test_request(&self, sample: Notification, context: MessageContext) -> Request;

    /// Builds the request for a notice, or returns `None` if the receiver does not get it.
    fn notice_request(&self, notice: &ControllerNotice, context: MessageContext) -> Option<Request>;

    /// Whether the configuration may set `allOutcomes` for such a receiver.
    fn supports_all_outcomes(&self) -> bool {
        false
    }

    /// Rejects a valid HTTP URL that cannot work for this type. `url_file` is the file that it was read from.
    fn check_url(&self, _url: &Url, _url_file: &Path) -> Result<(), FileError> {
        Ok(())
    }

    /// Decides which kinds the receiver `name` gets for each run, when an incident changes, and as alerts. `subscribed`
    /// has the kinds that the CronJob asks for.
    fn recipient(&self, name: Arc<str>, subscribed: Kinds) -> Recipient {
        Recipient { runs: subscribed, changes: incident_changes(subscribed), ..Recipient::of_nothing(name) }
    }

    /// Whether the receiver takes alerts, which are repeated until they are resolved.
    fn takes_alerts(&self) -> bool {
        false
    }

    /// Whether the receiver is notified of a scheduled time that passed `age` ago while its CronJob was suspended.
    fn takes_suspended_run(&self, _age: TimeDelta) -> bool {
        false
    }

    /// How long a notification that is queued `now` may stay in the queue. Zero drops it at once.
    fn lifetime(&self, _notification: &Notification, _now: WallTime) -> Duration {
        DEFAULT_LIFETIME
    }

    /// Whether to retry after this HTTP status. 408, 429 and 5xx are retried for every type.
    fn retries_status(&self, _status: u16) -> bool {
        false
    }

    /// Whether a rejection is about the request itself, so that it would never be accepted. After any other, such as
    /// one about the URL or the token, the notifications are kept and tried again.
    fn blames_message(&self, response: &Response) -> bool {
        matches!(response.status, 400 | 413 | 422)
    }

    /// The limit on the worker's backoff while all its requests fail.
    ///
    /// The default only limits the request rate, because the queue backs off for each `Batch::Single`. A type that
    /// sends other batches needs a longer one.
    fn max_backoff(&self) -> Duration {
        FIRST_BACKOFF
    }

    /// How long the worker pauses after a request that is not retried. By default it does not pause.
    fn pacing(&self) -> Option<Pacing> {
        None
    }

    /// The name under which the receiver knows the notification's CronJob, if it has one of its own. It is logged when
    /// the notification is dropped.
    fn slug(&self, _notification: &Notification) -> Option<String> {
        None
    }
}

/// Decides what one receiver is sent next, and remembers what it needs for that. Its methods run under the notifier's
/// lock.
pub(super) trait Dispatcher: Send {
    /// Chooses what to send next, with one batch for each concurrent request. Returns none if nothing is ready.
    fn next_batches(&mut self, queue: &mut Queue, now: Instant, wall: WallTime) -> Vec<Batch>;

    /// When something becomes ready, if nothing is now.
    fn ready_at(&self, queue: &Queue) -> Option<Instant> {
        queue.retry_at()
    }

    /// How much waits for the receiver, without what is held back on purpose.
    fn backlog(&self, queue: &Queue) -> usize {
        queue.len()
    }

    /// Whether to queue a notification that is routed to the receiver. One that is left out does not count as dropped.
    fn admit(&mut self, _notification: &Arc<Notification>, _recipient: &Recipient, _now: Instant) -> bool {
        true
    }

    /// Takes in the result of a request. What it removes from `queue` is not settled by that result.
    fn on_outcome(&mut self, _batch: &Batch, _outcome: DeliveryOutcome, _queue: &mut Queue, _now: Instant) {}

    /// Whether it keeps notifications that the receiver has rejected.
    fn has_rejected(&self) -> bool {
        false
    }

    /// Makes those notifications due, because the receiver's URL or token has changed.
    fn retry_rejected(&mut self, _now: Instant) {}

    /// Takes in the alerts of one CronJob, and returns whether there may be something new to send.
    fn on_alerts(&mut self, _alerts: &Alerts<'_>, _subscribed: Kinds, _now: WallTime) -> bool {
        false
    }

    /// Stops repeating the alerts of one CronJob, without resolving them.
    fn forget_alerts(&mut self, _cronjob: (Flavor, &ObjectKey)) {}

    /// Makes ready what is held back for a later message, because there will be none.
    fn stop_holding(&mut self) {}

    /// Forgets what the next leader is responsible for.
    fn end_term(&mut self) {}
}

/// The alerts of one CronJob.
pub(crate) struct Alerts<'a> {
    pub(crate) cronjob: (Flavor, &'a ObjectKey),
    pub(crate) firing: &'a [Alert],
    /// Those that the previous leader may have fired.
    pub(crate) inherited: &'a [Alert],
    /// Whether the notification of a recovery or a dismissal follows. It waits for the history to be written, and alerts do not.
    pub(crate) has_recovered: bool,
    /// Whether it has a problem that has not ended, or outstanding times. A suspension silences their alerts.
    pub(crate) has_incident: bool,
    pub(crate) is_suspended: bool,
}

impl<'a> Alerts<'a> {
    pub(crate) fn none(cronjob: (Flavor, &'a ObjectKey)) -> Self {
        Self { cronjob, firing: &[], inherited: &[], has_recovered: false, has_incident: false, is_suspended: false }
    }
}

/// The content of one request, and the function that encodes it. The worker calls `encode` after it has released the
/// notifier's lock.
pub(super) enum Batch {
    /// One notification. If the request fails, only the notifications of that CronJob back off.
    Single { notification: Arc<Notification>, encode: fn(&Notification, MessageContext) -> Request },
    /// Several notifications in one message.
    Digest { entries: Vec<Entry>, encode: EncodeDigest },
    /// The current state of several alerts.
    Alerts { updates: Vec<AlertUpdate>, encode: fn(&[AlertUpdate], WallTime, MessageContext) -> Request },
}

impl Batch {
    pub(super) fn first(&self) -> Option<&Arc<Notification>> {
        match self {
            Self::Single { notification, .. } => Some(notification),
            Self::Digest { entries, .. } => entries.first()?.notifications.first(),
            Self::Alerts { updates, .. } => updates.first().map(|update| &update.alert.notification),
        }
    }
}

/// Returns the request, and how many entries from the start of the slice it covers. The others stay queued.
pub(super) type EncodeDigest = fn(&[Entry], MessageContext) -> (Request, usize);

/// The pause between two requests to a receiver.
pub(super) struct Pacing {
    /// The usual pause. Shutdown ends it early.
    pub(super) interval: Duration,
    /// The part of the pause that is also kept during shutdown.
    pub(super) min_interval: Duration,
}

/// Whether a notification of this kind opens, changes or ends an incident.
pub(super) fn is_incident_change(kind: NotificationKind) -> bool {
    kind.is_problem() || kind == NotificationKind::Recovered
}

/// Those of `kinds` that open, change or end an incident.
pub(super) fn incident_changes(kinds: Kinds) -> Kinds {
    kinds.iter().filter(|kind| is_incident_change(*kind)).collect()
}
