//! The wanted times of a CronJob that have had no success and are not outstanding, because a run is active or still to
//! start. They become outstanding if that run is cut off, as by a deletion of the CronJob.

use crate::model::{Cutoff, History, Loss, Outstanding, Owed, Remainder, RunKey, WallTime};
use crate::plan::pending_runs::PassedTimes;
use crate::plan::{Budget, Plan, RunRequest, fingerprint};

/// More times without any record than this become one remainder.
const MOST_UNRECORDED: usize = 10;

#[derive(Debug, Default)]
pub(crate) struct Unsettled {
    /// The times that have had no Job.
    pub(crate) unstarted: Vec<WallTime>,
    /// The times whose work may be done.
    pub(crate) doubtful: Vec<WallTime>,
    pub(crate) unlisted: Option<Remainder>,
}

impl Unsettled {
    /// Adds `times`, in order, of which it is unknown whether they have had a Job.
    pub(crate) fn add_unrecorded(&mut self, times: Vec<WallTime>) {
        if times.len() > MOST_UNRECORDED {
            self.unlisted = Remainder::joined(self.unlisted, Remainder::of(&times));
        } else {
            self.doubtful.extend(times);
        }
    }

    /// Makes all its times outstanding in `set`.
    pub(crate) fn add_to(&self, set: &mut Outstanding, now: WallTime) {
        if let Some(unlisted) = self.unlisted {
            set.add_unlisted(unlisted, Loss::missed(RunKey::scheduled(unlisted.last), now));
        }
        let listed = self.unstarted.iter().chain(&self.doubtful).copied();
        if let Some(last) = listed.clone().max() {
            set.add(listed, Loss::missed(RunKey::scheduled(last), now));
        }
    }
}

impl Plan {
    /// The wanted times after [`Owed::accounted`] and up to `until`. `cutoff` is that of the last edit of the schedule.
    pub(crate) fn unaccounted(&self, owed: &Owed, cutoff: Option<Cutoff>, until: WallTime) -> PassedTimes {
        let (Some(accounted), Ok(pending_runs)) = (owed.accounted, self.pending_runs()) else {
            return PassedTimes::default();
        };
        let pending_runs = pending_runs.clone().after_run(Some(accounted)).with_cutoff(cutoff).until(until);
        pending_runs.passed_times(None, until, owed.paused_since())
    }

    /// The times that the backfill `request` has yet to start, according to `history`.
    pub(crate) fn rest_of(&self, request: &RunRequest, history: &History) -> Vec<WallTime> {
        let (Some(range), Ok(pending_runs)) = (request.range_of_schedule(), self.pending_runs()) else {
            return Vec::new();
        };
        let through = history.progress(&request.id).and_then(|progress| progress.through);
        pending_runs.backfill_times(range, through, &mut Budget::full()).unwrap_or_default()
    }

    /// What `history` has left unsettled at the time `until`. No scheduled time after `last_run` has had a Job.
    pub(crate) fn unsettled(&self, history: &History, last_run: Option<WallTime>, until: WallTime) -> Unsettled {
        let mut unsettled = Unsettled::default();
        for progress in &history.scheduling.requests {
            unsettled.doubtful.extend(progress.owed_times());
            let is_cancelled = |request: &RunRequest| request.id == progress.id && request.is_cancelled;
            if let Some(backfill) = RunRequest::of_progress(progress)
                && !self.cronjob.policy().requests.iter().any(is_cancelled)
            {
                unsettled.unstarted.extend(self.rest_of(&backfill, history));
            }
        }
        let Some(owed) = history.log.owed.as_deref() else { return unsettled };
        unsettled.doubtful.extend(owed.started.times());
        unsettled.unstarted.extend(owed.passed.times());
        if owed.schedule != fingerprint(&self.cronjob) {
            // The schedule under which the later times were due is gone.
            unsettled.unlisted = owed.first_due.and_then(|due| due.remainder_until(until));
            return unsettled;
        }

        let PassedTimes { mut listed, unlisted } = self.unaccounted(owed, self.cutoff_in(history), until);
        listed.retain(|at| !owed.completed.contains(*at));
        let waiting = listed.split_off(listed.partition_point(|at| Some(*at) <= last_run));
        unsettled.unstarted.extend(waiting);
        unsettled.unlisted = unlisted;
        unsettled.add_unrecorded(listed);
        unsettled
    }
}
