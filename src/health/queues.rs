//! How far the other controllers have got in their queues.
//!
//! In a burst, a run waits minutes for its Job, for its Pod and for a node. That is no problem while the controller
//! that owes the next step is taking that step for runs that are no newer. The usual limit counts from its last such
//! step, which covers both a controller that stops and one that passes the run over.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use parking_lot::Mutex;

use crate::model::{Flavor, Job, JobObject, WallTime};

/// No queue postpones a limit by more than this, however long it moves.
const LONGEST_WAIT: TimeDelta = TimeDelta::hours(1);
/// How many steps are kept for each stage.
const MOST_STEPS: usize = 1024;

/// A controller that runs wait for, and the time by which its queue is ordered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// Another CronJob controller, by scheduled time.
    CronJobs(Flavor),
    /// A Job controller, by the creation of the Job.
    Jobs(Flavor),
    /// kube-scheduler, by the creation of the Pod.
    Scheduler,
}

/// The steps that have been seen in each stage.
#[derive(Debug, Default)]
pub(crate) struct Queues(Mutex<BTreeMap<Stage, Steps>>);

#[derive(Debug, Default)]
struct Steps {
    /// For a position in the queue, the last step for it or an earlier one. Both ascend together.
    latest: BTreeMap<WallTime, WallTime>,
    /// The newest position that has had a step.
    front: Option<WallTime>,
}

impl Steps {
    fn latest_up_to(&self, position: WallTime) -> Option<WallTime> {
        self.latest.range(..=position).next_back().map(|(_, at)| *at)
    }

    fn add(&mut self, position: WallTime, at: WallTime) {
        self.front = self.front.max(Some(position));
        if self.latest_up_to(position) >= Some(at) {
            return;
        }
        while let Some((&later, _)) = self.latest.range(position..).next().filter(|(_, known)| **known <= at) {
            self.latest.remove(&later);
        }
        self.latest.insert(position, at);
        if self.latest.len() > MOST_STEPS {
            self.latest.pop_first();
        }
    }
}

impl Queues {
    pub(crate) fn add_step(&self, stage: Stage, position: WallTime, at: WallTime) {
        self.0.lock().entry(stage).or_default().add(position, at);
    }

    /// Records the steps that the times of `job` show.
    pub(crate) fn add_job(&self, flavor: Flavor, job: &JobObject) {
        let Job { scheduled_time, creation_time: Some(created), .. } = **job else { return };
        if let Some(scheduled) = scheduled_time.filter(|_| !job.is_ours) {
            self.add_step(Stage::CronJobs(flavor), scheduled, created);
        }
        if let Some(started) = job.start_time {
            self.add_step(Stage::Jobs(flavor), created, started);
        }
    }

    /// Records that another CronJob controller has updated a status. That work shares its queue with the runs, and
    /// holds up those that it has not passed yet.
    pub(crate) fn add_upkeep(&self, flavor: Flavor, at: WallTime) {
        if let Some(steps) = self.0.lock().get_mut(&Stage::CronJobs(flavor))
            && let Some(front) = steps.front
        {
            steps.add(front, at);
        }
    }

    /// When the queue last moved ahead of a run that has been at `position` in it, if it has since then.
    pub(crate) fn last_move(&self, stage: Stage, position: WallTime) -> Option<WallTime> {
        let latest = self.0.lock().get(&stage)?.latest_up_to(position)?;
        (latest > position).then(|| latest.min(position + LONGEST_WAIT))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAGE: Stage = Stage::CronJobs(Flavor::Kubernetes);

    fn at(second: i64) -> WallTime {
        WallTime::UNIX_EPOCH + TimeDelta::seconds(second)
    }

    #[test]
    fn only_steps_for_runs_that_are_no_newer_count() {
        let queues = Queues::default();
        for (position, time) in [(0, 10), (60, 70), (0, 80), (120, 130), (60, 50)] {
            queues.add_step(STAGE, at(position), at(time));
        }
        let moves = [-60, 0, 60, 120, 180].map(|position| queues.last_move(STAGE, at(position)));
        assert_eq!(moves, [None, Some(at(80)), Some(at(80)), Some(at(130)), None]);
        assert_eq!(queues.last_move(Stage::Scheduler, at(0)), None);
    }

    #[test]
    fn upkeep_does_not_excuse_a_run_that_was_passed_over() {
        let queues = Queues::default();
        queues.add_step(STAGE, at(60), at(61));
        queues.add_upkeep(Flavor::Kubernetes, at(200));
        assert_eq!([0, 120].map(|position| queues.last_move(STAGE, at(position))), [None, Some(at(200))]);
    }

    #[test]
    fn a_queue_that_moves_for_ever_is_waited_for_an_hour() {
        let queues = Queues::default();
        queues.add_step(STAGE, at(0), at(90_000));
        assert_eq!(queues.last_move(STAGE, at(0)), Some(at(3600)));
    }
}
