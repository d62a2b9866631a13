//! The JSON of the incident and of the undelivered notifications in a CronJob's run history annotation. The incident is
//! the record of what is wrong with the CronJob and which receivers were notified. Field names such as `unsent`
//! and `deliveries` refer to the top level of the annotation, which `history.rs` defines.
//!
//! A notification is spread over three parallel lists. The elements of the first two are JSON arrays, to which nothing
//! can be added: a reader rejects the whole history if such an array is longer than it expects.

use std::sync::Arc;

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use super::decode::Time;
use crate::model::{Announcement, Health, IncidentCondition, NotificationKind, Reminders, RunKey, SuccessClock};

/// A notification in `unsent`. It is an array of the kind, the run's scheduled time, the number of
/// consecutive failures and, for a manual run or a backfill, the id of the request.
#[derive(Serialize, Deserialize)]
pub(super) struct WireAnnouncement<'a>(
    &'a str,
    Time,
    u32,
    #[serde(default, skip_serializing_if = "Option::is_none")] Option<Arc<str>>,
);

/// An element of `deliveries`, which extends the element of `unsent` with the same index. It is an array of the
/// notification's time, in seconds after the scheduled time, and of its receivers if it has its own list.
#[derive(Serialize, Deserialize)]
pub(super) struct WireDelivery(i64, #[serde(default, skip_serializing_if = "Option::is_none")] Option<Vec<Arc<str>>>);

/// An element of `unsentDetails`, which extends the element of `unsent` with the same index.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct WireDetails {
    #[serde(skip_serializing_if = "Option::is_none")]
    job: Option<Arc<str>>,
    /// The receivers that have accepted the notification, or for which it was dropped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    settled: Vec<Arc<str>>,
    #[serde(default, rename = "followUp", skip_serializing_if = "std::ops::Not::not")]
    is_follow_up: bool,
}

/// The field `succeedWithin`. [`SuccessClock`] documents its parts.
#[derive(Serialize, Deserialize)]
pub(super) struct WireClock {
    after: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    owed: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    paused: Option<u32>,
}

/// The field `reminders`. [`Reminders`] documents its parts.
#[derive(Serialize, Deserialize)]
pub(super) struct WireReminders {
    since: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    first: Option<Time>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    second: bool,
}

/// The field `problem` or `behind`: one of the two conditions of the incident.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct WireCondition<'a> {
    health: &'a str,
    since: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    ended: Option<Time>,
    at: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    job: Option<Arc<str>>,
    #[serde(borrow, default)]
    kinds: Vec<&'a str>,
    /// How many consecutive successes end the condition, if it reopened soon after it had ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    needs: Option<u8>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    notified: Vec<Arc<str>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    without_output: Vec<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    notified_at: Option<Time>,
    /// Whether the condition has changed since the receivers were last notified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    news: bool,
}

impl WireAnnouncement<'_> {
    pub(super) fn of(announcement: &Announcement) -> Self {
        Self(
            announcement.kind.as_str(),
            Time(announcement.run.at),
            announcement.failures_in_a_row,
            announcement.run.request.clone(),
        )
    }

    pub(super) fn into_model(self, delivery: Option<&WireDelivery>, details: WireDetails) -> Option<Announcement> {
        let Self(kind, Time(at), failures_in_a_row, request) = self;
        let delay = delivery.and_then(|WireDelivery(after_s, _)| TimeDelta::try_seconds(*after_s));
        Some(Announcement {
            kind: NotificationKind::parse(kind)?,
            run: RunKey { at, request, job_name: details.job },
            failures_in_a_row,
            time: at.checked_add_signed(delay.unwrap_or_default()).unwrap_or(at),
            to: delivery.and_then(|WireDelivery(_, to)| to.clone()),
            settled: details.settled,
            is_follow_up: details.is_follow_up,
        })
    }
}

impl WireDelivery {
    pub(super) fn of(announcement: &Announcement) -> Self {
        Self((announcement.time - announcement.run.at).num_seconds(), announcement.to.clone())
    }
}

impl WireDetails {
    /// Returns one element for each of `unsent`, but leaves out empty elements at the end.
    pub(super) fn of(unsent: &[Announcement]) -> Vec<Self> {
        let mut all: Vec<_> = unsent
            .iter()
            .map(|announcement| Self {
                job: announcement.run.job_name.clone(),
                settled: announcement.settled.clone(),
                is_follow_up: announcement.is_follow_up,
            })
            .collect();
        while all.last() == Some(&Self::default()) {
            all.pop();
        }
        all
    }
}

impl WireClock {
    pub(super) fn of(clock: &SuccessClock) -> Self {
        let paused = (clock.paused_s > 0).then_some(clock.paused_s);
        Self { after: Time(clock.after), owed: clock.owed.map(Time), paused }
    }

    pub(super) fn into_model(self) -> SuccessClock {
        SuccessClock { after: self.after.0, owed: self.owed.map(|time| time.0), paused_s: self.paused.unwrap_or(0) }
    }
}

impl WireReminders {
    pub(super) fn of(reminders: &Reminders) -> Self {
        let Reminders { suspended_at, first_sent_at, has_sent_second } = *reminders;
        Self { since: Time(suspended_at), first: first_sent_at.map(Time), second: has_sent_second }
    }

    pub(super) fn into_model(self) -> Reminders {
        Reminders {
            suspended_at: self.since.0,
            first_sent_at: self.first.map(|time| time.0),
            has_sent_second: self.second,
        }
    }
}

impl WireCondition<'_> {
    pub(super) fn of(condition: &IncidentCondition) -> Self {
        Self {
            health: condition.health.as_str(),
            since: Time(condition.since),
            ended: condition.ended.map(Time),
            at: Time(condition.run.at),
            request: condition.run.request.clone(),
            job: condition.run.job_name.clone(),
            kinds: condition.kinds.iter().map(NotificationKind::as_str).collect(),
            needs: Some(condition.needs).filter(|needs| *needs > 0),
            notified: condition.notified.clone(),
            without_output: condition.without_output.clone(),
            notified_at: (condition.notified_at != condition.since).then_some(Time(condition.notified_at)),
            news: condition.has_unreported_change,
        }
    }

    pub(super) fn into_model(self) -> Option<IncidentCondition> {
        Some(IncidentCondition {
            since: self.since.0,
            ended: self.ended.map(|time| time.0),
            health: Health::parse(self.health).filter(|health| health.is_unhealthy())?,
            run: RunKey { at: self.at.0, request: self.request, job_name: self.job },
            kinds: self.kinds.into_iter().filter_map(NotificationKind::parse).collect(),
            needs: self.needs.unwrap_or(0),
            notified: self.notified,
            without_output: self.without_output,
            notified_at: self.notified_at.unwrap_or(self.since).0,
            has_unreported_change: self.news,
        })
    }
}
