//! What has become of each scheduled time of one CronJob, according to its Jobs and to what users have requested.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::objects::Kind;
use crate::engine::{Ms, Wall};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Succeeded,
    Failed,
    /// The controller deleted the unfinished Job, for `Replace` or `max-duration`.
    Stopped,
    /// A user deleted the unfinished Job.
    Deleted,
}

#[derive(Clone, Debug)]
pub(super) struct Run {
    pub(super) job: String,
    /// `None` for a run of the schedule.
    pub(super) request: Option<String>,
    /// When its Job was created, the leader knew of all that had happened before this.
    pub(super) known_until: Ms,
    /// The creation and the end of its Job by the API server's clock, which a fault can set back.
    pub(super) stamps: (Wall, Option<Wall>),
    pub(super) end: Option<(Ms, End)>,
    /// When the deletion of its Job began.
    pub(super) deleted: Option<Ms>,
    /// Whether a fault came with that deletion, so that the leader may never have seen how the run ended.
    pub(super) may_be_hidden: bool,
    /// Whether a stored history has shown its result as unknown.
    pub(super) was_listed_as_unknown: bool,
}

impl Run {
    pub(super) fn is_unknown(&self) -> bool {
        self.may_be_hidden && self.was_listed_as_unknown
    }

    pub(super) fn succeeded(&self) -> Option<Ms> {
        self.end.filter(|(_, end)| *end == End::Succeeded).map(|(at, _)| at)
    }

    /// Whether it has succeeded after the Job of `other` was created, as far as the controller can tell.
    fn makes_up_for(&self, other: &Self) -> bool {
        self.succeeded().is_some_and(|at| at >= other.known_until || self.stamps.1 >= Some(other.stamps.0))
    }

    pub(super) fn was_active_since(&self, since: Ms) -> bool {
        self.end.is_none_or(|(ended, _)| ended >= since)
    }
}

/// One scheduled time.
#[derive(Debug, Default)]
pub(super) struct Period {
    pub(super) runs: Vec<Run>,
    /// When the schedule was first seen to have passed it, if no policy excludes it.
    pub(super) passed: Option<Ms>,
    /// Whether it was skipped because a user had suspended the CronJob.
    pub(super) was_suspended: bool,
    /// Since when the stored history has had it among the outstanding times.
    pub(super) listed_since: Option<Ms>,
    pub(super) was_listed: bool,
}

/// An event that makes a time outstanding.
#[derive(Clone, Copy, Debug)]
pub(super) struct Loss {
    pub(super) at: Ms,
    /// Its name among the cases that the oracle counts.
    pub(super) case: &'static str,
}

impl Period {
    pub(super) fn has_scheduled_run(&self) -> bool {
        self.runs.iter().any(|run| run.request.is_none())
    }

    pub(super) fn last_success(&self) -> Option<Ms> {
        self.runs.iter().filter_map(Run::succeeded).max()
    }

    /// The last loss that must have made the time outstanding, and that no success has made up for.
    pub(super) fn open_loss(&self, wants_all: bool) -> Option<Loss> {
        let mut losses = Vec::new();
        if let Some(at) = self.passed
            && wants_all
            && self.last_success().is_none()
            && !self.has_scheduled_run()
            && !self.was_suspended
        {
            losses.push(Loss { at, case: "missed" });
        }
        for run in self.runs.iter().filter(|run| !run.is_unknown()) {
            if self.runs.iter().any(|other| other.makes_up_for(run)) {
                continue;
            }
            let Some((at, end)) = run.end else { continue };
            let case = match (&run.request, end) {
                (Some(_), End::Failed) => "failed backfill",
                (Some(_), End::Stopped) => "stopped backfill",
                (None, End::Failed) if wants_all => "failed run",
                (None, End::Stopped) if wants_all => "stopped run",
                (None, End::Deleted) if wants_all => "deleted run",
                _ => continue,
            };
            losses.push(Loss { at, case });
        }
        losses.into_iter().max_by_key(|loss| loss.at)
    }

    /// Whether anything has happened that can make the time outstanding.
    pub(super) fn may_be_lost(&self, has_wanted_all: bool) -> bool {
        let is_lost = |run: &Run| match (&run.request, run.end) {
            (_, None | Some((_, End::Succeeded))) => false,
            // After a step of the leader's clock, the Job can have been reported as stuck.
            (Some(_), Some((_, end))) => end != End::Deleted || run.may_be_hidden,
            (None, _) => has_wanted_all,
        };
        has_wanted_all && !self.has_scheduled_run() || self.runs.iter().any(is_lost)
    }

    /// Whether a run for the time has succeeded after its last loss.
    pub(super) fn is_repaired(&self) -> bool {
        let successes = self.runs.iter().filter(|run| !run.is_unknown()).filter_map(Run::succeeded);
        let Some(success) = successes.max() else { return false };
        let failures = self.runs.iter().filter_map(|run| run.end).filter(|(_, end)| *end != End::Succeeded);
        let miss = self.passed.or(self.listed_since).filter(|_| !self.has_scheduled_run());
        failures.map(|(at, _)| at).chain(miss).all(|loss| loss < success)
    }
}

/// A request with a range.
pub(super) struct Request {
    pub(super) kind: Kind,
    pub(super) range: RangeInclusive<Wall>,
    pub(super) made: Ms,
    /// When it was made, the leader knew of all that had happened before this.
    pub(super) known_until: Ms,
    /// When a stored history first showed it as done.
    pub(super) done: Option<Ms>,
}

#[derive(Default)]
pub(super) struct Truth {
    pub(super) periods: BTreeMap<Wall, Period>,
    pub(super) requests: BTreeMap<String, Request>,
}

impl Truth {
    /// Whether a dismissal of `time` can have been carried out at or after `since`.
    pub(super) fn was_dismissed(&self, time: Wall, since: Ms) -> bool {
        let mut dismissals = self.requests.values().filter(|request| request.kind == Kind::Dismissal);
        dismissals.any(|request| request.range.contains(&time) && request.done >= Some(since))
    }
}
