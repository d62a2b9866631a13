//! The order of a namespace's API requests. A reconcile chooses these values, and the client queues by them.

use std::time::Duration;

use super::WallTime;

/// The longest time for which a request yields to creates. Most bursts are over by then.
pub(crate) const LONGEST_YIELD: Duration = Duration::from_secs(60);

/// The position of a request within its lane and namespace. The lowest goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// It has had its turn before, other namespaces wait for it, or it keeps a run from being repeated.
    First,
    /// It belongs to a run that should start by this time.
    Start(WallTime),
    /// The create of a Pod that has not waited for its scheduler, or a read that precedes it. These follow the creates
    /// of Jobs, because only a Job can miss `startingDeadlineSeconds`.
    Pod,
    /// A deletion, a finalizer patch or a read for a report. It holds one of a few permits. Status writes need none, so
    /// if they went first, its backlog would keep growing.
    Cleanup,
    /// The status write of a CronJob. It precedes the status writes of Jobs, each of which causes another one.
    CronJobStatus,
    Other,
}

/// When the response is needed. A request that is still queued then moves to the create lane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Needed {
    Now,
    /// At this time, or after a minute in the queue if that is earlier.
    At(WallTime),
    #[default]
    WithinAMinute,
}

impl Needed {
    /// For a request that the CronJob's `next_run` waits for, if there is one.
    pub(crate) fn before(next_run: Option<WallTime>) -> Self {
        next_run.map_or(Self::WithinAMinute, Self::At)
    }
}
