//! The incident and the unsent notifications in the JSON of a run history.
//!
//! Release 0.3.0 reads `alarm` and `unsent`, and rejects a history if their lists have more elements. So what it does
//! not know is in fields of its own. The same holds for release 0.4.0 and `deliveries`.

use std::sync::Arc;

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use super::decode::Time;
use crate::model::{Announcement, Condition, Health, NotificationKind, RunKey, SuccessClock};

/// Kind, scheduled time, failures in a row and request.
#[derive(Serialize, Deserialize)]
pub(super) struct WireAnnouncement<'a>(
    &'a str,
    Time,
    u32,
    #[serde(default, skip_serializing_if = "Option::is_none")] Option<Arc<str>>,
);

/// Of the element of `unsent` with the same index: the seconds from its scheduled time to its own, and its receivers.
#[derive(Serialize, Deserialize)]
pub(super) struct WireDelivery(i64, #[serde(default, skip_serializing_if = "Option::is_none")] Option<Vec<Arc<str>>>);

/// More about the element of `unsent` with the same index.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct WireDetails {
    #[serde(skip_serializing_if = "Option::is_none")]
    job: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    settled: Vec<Arc<str>>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct WireClock {
    after: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    owed: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    paused: Option<u32>,
}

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
    #[serde(skip_serializing_if = "Option::is_none")]
    needs: Option<u8>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    notified: Vec<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    notified_at: Option<Time>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    news: bool,
}

impl WireAnnouncement<'_> {
    pub(super) fn of(it: &Announcement) -> Self {
        Self(it.kind.as_str(), Time(it.run.at), it.failures_in_a_row, it.run.request.clone())
    }

    /// The `alarm` for a problem that has not ended.
    pub(super) fn alarm(problem: &Condition, failures_in_a_row: u32) -> Option<Self> {
        let alarm = || {
            Self(problem.health.kind().as_str(), Time(problem.run.at), failures_in_a_row, problem.run.request.clone())
        };
        problem.ended.is_none().then(alarm)
    }

    pub(super) fn into_model(self, delivery: Option<WireDelivery>, details: WireDetails) -> Option<Announcement> {
        let Self(kind, Time(at), failures_in_a_row, request) = self;
        let (time, to) = delivery
            .and_then(|WireDelivery(after_s, to)| Some((at.checked_add_signed(TimeDelta::try_seconds(after_s)?)?, to)))
            .unzip();
        Some(Announcement {
            kind: NotificationKind::parse(kind)?,
            run: RunKey { at, request, job: details.job },
            failures_in_a_row,
            time,
            to: to.flatten(),
            settled: details.settled,
        })
    }

    /// The problem behind an `alarm` of release 0.3.0.
    pub(super) fn into_problem(self) -> Option<Condition> {
        let Self(kind, Time(at), _, request) = self;
        let mut healths = [Health::Blocked, Health::Failing, Health::Missed].into_iter();
        let health = healths.find(|health| health.kind().as_str() == kind)?;
        Some(Condition { notified: None, ..Condition::new(health, RunKey { at, request, job: None }, at) })
    }
}

impl WireDelivery {
    pub(super) fn of(it: &Announcement) -> Option<Self> {
        Some(Self((it.time? - it.run.at).num_seconds(), it.to.clone()))
    }
}

impl WireDetails {
    /// Without the empty ones at the end.
    pub(super) fn of(unsent: &[Announcement]) -> Vec<Self> {
        let mut all: Vec<_> =
            unsent.iter().map(|it| Self { job: it.run.job.clone(), settled: it.settled.clone() }).collect();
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

impl WireCondition<'_> {
    /// `None` if the `alarm` says all that is known.
    pub(super) fn of(it: &Condition) -> Option<Self> {
        Some(Self {
            health: it.health.as_str(),
            since: Time(it.since),
            ended: it.ended.map(Time),
            at: Time(it.run.at),
            request: it.run.request.clone(),
            job: it.run.job.clone(),
            kinds: it.kinds.iter().map(NotificationKind::as_str).collect(),
            needs: Some(it.needs).filter(|needs| *needs > 0),
            notified: it.notified.clone()?,
            notified_at: (it.notified_at != it.since).then_some(Time(it.notified_at)),
            news: it.has_news,
        })
    }

    pub(super) fn into_model(self) -> Option<Condition> {
        Some(Condition {
            since: self.since.0,
            ended: self.ended.map(|time| time.0),
            health: Health::parse(self.health).filter(|health| health.is_unhealthy())?,
            run: RunKey { at: self.at.0, request: self.request, job: self.job },
            kinds: self.kinds.into_iter().filter_map(NotificationKind::parse).collect(),
            needs: self.needs.unwrap_or(0),
            notified: Some(self.notified),
            notified_at: self.notified_at.unwrap_or(self.since).0,
            has_news: self.news,
        })
    }
}
