//! The health of a CronJob, and the incident that its run history stores.

use std::sync::Arc;

use super::run::named;
use super::{Diagnosis, Kinds, NotificationKind, RunKey, WallTime};

named! {
    /// In the order of urgency.
    #[derive(PartialOrd, Ord)]
    Health {
        /// Its schedule, deadline or annotations let no run start.
        Invalid "Invalid",
        /// A scheduled time has had no success for longer than `succeed-within`.
        Behind "Behind",
        /// A run is due, and nothing visible keeps it from starting.
        Overdue "Overdue",
        Blocked "Blocked",
        Failing "Failing",
        /// A run was skipped that no policy asked to skip, and no later one has succeeded.
        Missed "Missed",
        Suspended "Suspended",
        Paused "Paused",
        /// A run waits for something that usually comes by itself.
        Waiting "Waiting",
        /// The result of its newest run cannot be seen.
        Unknown "Unknown",
        Healthy "Healthy",
    }
}

impl Health {
    pub(crate) fn is_unhealthy(self) -> bool {
        self <= Self::Missed
    }

    /// How an unhealthy state is announced.
    pub(crate) fn kind(self) -> NotificationKind {
        match self {
            Self::Behind => NotificationKind::Behind,
            Self::Failing => NotificationKind::Failed,
            Self::Missed => NotificationKind::Missed,
            _ => NotificationKind::Stuck,
        }
    }
}

impl std::fmt::Display for Health {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// What has been wrong with a CronJob, and which receivers know. Chat hears of its end when both conditions have ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Incident {
    /// Failed, missed or stuck runs.
    pub(crate) problem: Option<Condition>,
    pub(crate) behind: Option<Condition>,
    /// For callers that cannot read Pods.
    pub(crate) stuck: Option<Stuck>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Condition {
    /// Its alert fires from then on.
    pub(crate) since: WallTime,
    /// An ended condition is kept for a while, to tell whether it returns.
    pub(crate) ended: Option<WallTime>,
    pub(crate) health: Health,
    /// The newest run that it was about.
    pub(crate) run: RunKey,
    /// Every kind that it has had.
    pub(crate) kinds: Kinds,
    /// The successes in a row that it needs to end, because it has returned.
    pub(crate) needs: u8,
    /// The receivers that know of it and not of its end. `None`: release 0.3.0 has told all that it had.
    pub(crate) notified: Option<Vec<Arc<str>>>,
    pub(crate) notified_at: WallTime,
    /// It has changed since then.
    pub(crate) has_news: bool,
}

/// A run that cannot start or does not end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Stuck {
    /// The scheduled time.
    pub(crate) at: WallTime,
    /// The Job that does not end.
    pub(crate) job: Option<Arc<str>>,
    /// When the problem began. Releases up to 0.4.0 did not store that.
    pub(crate) since: Option<WallTime>,
    pub(crate) cause: Option<Arc<Diagnosis>>,
}

/// The last time that `spec.suspend` or an annotation stopped all runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Suspension {
    pub(crate) since: WallTime,
    pub(crate) until: Option<WallTime>,
}

/// The state of `succeed-within`, which outlasts suspensions, edits, `adopt` and `release`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SuccessClock {
    /// The creation, the first observation or the last edit of the schedule. No time up to it becomes owed.
    pub(crate) after: WallTime,
    /// The oldest scheduled time that has passed without a success.
    pub(crate) owed: Option<WallTime>,
    /// How long the CronJob has been suspended since then, without its last [`Suspension`].
    pub(crate) paused_s: u32,
}

impl Condition {
    pub(crate) fn new(health: Health, run: RunKey, since: WallTime) -> Self {
        Self {
            since,
            ended: None,
            health,
            run,
            kinds: Kinds::default().with(health.kind()),
            needs: 0,
            notified: Some(Vec::new()),
            notified_at: since,
            has_news: false,
        }
    }

    pub(crate) fn is_open(&self, now: WallTime) -> bool {
        self.ended.is_none() && self.since <= now
    }
}

impl Incident {
    pub(crate) const NONE: Self = Self { problem: None, behind: None, stuck: None };

    pub(crate) fn conditions(&self) -> impl Iterator<Item = &Condition> {
        self.problem.iter().chain(&self.behind)
    }

    /// When a condition last began, ended or was announced.
    pub(crate) fn changed(&self) -> Option<WallTime> {
        self.conditions().map(|it| it.ended.unwrap_or(it.notified_at)).max()
    }
}
