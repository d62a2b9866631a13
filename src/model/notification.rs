//! What owners of CronJobs are notified of.

use std::sync::Arc;

use super::run::named;
use super::{Flavor, ObjectKey, Uid, WallTime};

named! {
    NotificationKind {
        Failed "failed",
        Missed "missed",
        /// A run cannot start or does not end.
        Stuck "stuck",
        /// The first success after one of the kinds above.
        Recovered "recovered",
        /// Any other success.
        Succeeded "succeeded",
        /// A skip that a policy or a user asked for.
        Skipped "skipped",
    }
}

impl NotificationKind {
    pub(crate) fn is_problem(self) -> bool {
        matches!(self, Self::Failed | Self::Missed | Self::Stuck)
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

/// What the run history stores of a [`Notification`]. The rest follows from the run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Announcement {
    pub(crate) kind: NotificationKind,
    /// The scheduled time; for a range of skips, the last.
    pub(crate) at: WallTime,
    pub(crate) request: Option<Arc<str>>,
    pub(crate) failures_in_a_row: u32,
}

impl Announcement {
    /// The [`Notification::id`] for the CronJob with this `uid`.
    pub(crate) fn id(&self, uid: &Uid) -> String {
        let request = self.request.as_ref().map(|id| format!("{id}/")).unwrap_or_default();
        format!("{uid}/{request}{}/{}", self.at.format("%FT%TZ"), self.kind.as_str())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Notification {
    /// The same each time that it is sent, by any replica.
    pub(crate) id: Arc<str>,
    pub(crate) kind: NotificationKind,
    pub(crate) flavor: Flavor,
    pub(crate) cronjob: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) scheduled_time: WallTime,
    /// When it became known.
    pub(crate) time: WallTime,
    /// The id of a manual run or a backfill.
    pub(crate) request: Option<Arc<str>>,
    pub(crate) job: Option<Arc<str>>,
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
