//! What owners of CronJobs are notified of.

use std::sync::Arc;

use super::run::named;
use super::{Flavor, JobResult, ObjectKey, RunRecord, Uid, WallTime};

named! {
    NotificationKind {
        Failed "failed",
        Missed "missed",
        /// A run cannot start or does not end.
        Stuck "stuck",
        /// `succeed-within` has passed.
        Behind "behind",
        /// The end of an incident.
        Recovered "recovered",
        /// A success that ends no incident.
        Succeeded "succeeded",
        /// A skip that a policy or a user asked for.
        Skipped "skipped",
    }
}

impl NotificationKind {
    pub(crate) fn is_problem(self) -> bool {
        matches!(self, Self::Failed | Self::Missed | Self::Stuck | Self::Behind)
    }
}

/// A set of [`NotificationKind`]s.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Kinds(u8);

impl Kinds {
    pub(crate) fn contains(self, kind: NotificationKind) -> bool {
        self.0 & (1 << kind as u8) != 0
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = NotificationKind> {
        NotificationKind::ALL.iter().copied().filter(move |kind| self.contains(*kind))
    }
}

impl FromIterator<NotificationKind> for Kinds {
    fn from_iter<I: IntoIterator<Item = NotificationKind>>(kinds: I) -> Self {
        Self(kinds.into_iter().fold(0, |bits, kind| bits | 1 << kind as u8))
    }
}

/// The annotations `notify` and `notify-on`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Subscription {
    /// `None` selects the default receivers.
    pub(crate) receivers: Option<Box<[Arc<str>]>>,
    /// `None` selects problems and recoveries.
    pub(crate) kinds: Option<Kinds>,
}

/// One receiver of a CronJob, and what it takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Recipient {
    pub(crate) name: Arc<str>,
    /// The kinds that it gets for each run.
    pub(crate) runs: Kinds,
    /// The kinds that it gets when the incident changes.
    pub(crate) changes: Kinds,
    /// The kinds that fire its alerts.
    pub(crate) alerts: Kinds,
}

/// The receivers of one CronJob.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Route(pub(crate) Vec<Recipient>);

impl Route {
    /// The receivers that get an announcement of this `kind` that is addressed `to` them.
    pub(crate) fn of<'a>(
        &'a self,
        kind: NotificationKind,
        to: Option<&'a [Arc<str>]>,
    ) -> impl Iterator<Item = &'a Recipient> {
        self.0.iter().filter(move |it| to.map_or(it.runs.contains(kind), |names| names.contains(&it.name)))
    }
}

/// The labels of a CronJob that `notifications.labels` selects, under the names that it gives them.
pub(crate) type AlertLabels = Vec<(Arc<str>, Box<str>)>;

/// What the run history stores of a [`Notification`]. The rest follows from the run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Announcement {
    pub(crate) kind: NotificationKind,
    /// The scheduled time; for a range of skips, the last.
    pub(crate) at: WallTime,
    pub(crate) request: Option<Arc<str>>,
    pub(crate) failures_in_a_row: u32,
    /// When it became known. Release 0.3.0 did not store that.
    pub(crate) time: Option<WallTime>,
    /// The receivers of a change of the incident. `None`: those that get this kind for each run.
    pub(crate) to: Option<Vec<Arc<str>>>,
}

impl Announcement {
    /// The event of a final outcome, unless its result is unknown.
    pub(crate) fn of(record: &RunRecord, failures_in_a_row: u32, now: WallTime) -> Option<Self> {
        let (kind, at, request) = match record {
            RunRecord::Skipped(runs) if runs.cause.reason.is_wanted() => (NotificationKind::Skipped, runs.last, None),
            RunRecord::Skipped(runs) => (NotificationKind::Missed, runs.last, None),
            RunRecord::Finished(run) => {
                let kind = match run.result {
                    JobResult::Unknown => return None,
                    JobResult::Succeeded => NotificationKind::Succeeded,
                    JobResult::Failed | JobResult::TimedOut | JobResult::Replaced => NotificationKind::Failed,
                };
                (kind, run.at, run.request.clone())
            }
        };
        Some(Self { kind, at, request, failures_in_a_row, time: Some(now), to: None })
    }

    /// The [`Notification::id`] for the CronJob with this `uid`.
    pub(crate) fn id(&self, uid: &Uid) -> String {
        let request = self.request.as_ref().map(|id| format!("{id}/")).unwrap_or_default();
        format!("{uid}/{request}{}/{}", self.at.format("%FT%TZ"), self.kind.as_str())
    }

    /// The [`Notification::key`] for the CronJob with this `uid`.
    pub(crate) fn key(&self, uid: &Uid) -> String {
        let Some((to, time)) = self.to.as_ref().zip(self.time) else { return self.id(uid) };
        format!("{}/{}/{}", self.id(uid), time.timestamp(), to.join(","))
    }
}

/// What a log store needs to find the logs of a Job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JobSpan {
    pub(crate) name: Arc<str>,
    /// How much of `name` the names of its Pods start with.
    pub(crate) pod_prefix_len: usize,
    pub(crate) created: WallTime,
    pub(crate) ended: Option<WallTime>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Notification {
    /// The same each time that it is sent, by any replica.
    pub(crate) id: Arc<str>,
    /// Identifies one delivery. A reminder, or a later receiver, gets the same `id` under another key.
    pub(crate) key: Arc<str>,
    /// See [`Announcement::to`].
    pub(crate) to: Option<Vec<Arc<str>>>,
    pub(crate) kind: NotificationKind,
    /// Whether it agrees with the CronJob's state now. The late result of an older run does not.
    pub(crate) is_current: bool,
    pub(crate) labels: AlertLabels,
    pub(crate) flavor: Flavor,
    pub(crate) cronjob: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) scheduled_time: WallTime,
    /// When it became known.
    pub(crate) time: WallTime,
    /// The id of a manual run or a backfill.
    pub(crate) request: Option<Arc<str>>,
    pub(crate) job: Option<JobSpan>,
    /// As in `kubectl cron history`: `Failed`, `TimedOut`, `Skipped`, `Running` and so on.
    pub(crate) outcome: String,
    /// One word, such as `OOMKilled` or `Forbid`.
    pub(crate) cause: Option<String>,
    /// The cause as a sentence. It contains text of users.
    pub(crate) message: Option<String>,
    pub(crate) exit_code: Option<i32>,
    /// May hold secrets, so it goes only to receivers that ask for it.
    pub(crate) termination_message: Option<String>,
    pub(crate) duration_s: Option<u32>,
    pub(crate) failures_in_a_row: u32,
    /// What to run next.
    pub(crate) command: String,
}
