//! [`Steps`]: what a user changes by following the advice, before any run is made up for. The advice prints these
//! steps, and `make_up` reckons with the same ones.

use super::Advisor;
use super::unstarted::UnstartedJobs;
use crate::query::{Health, Run};

#[derive(Default)]
pub(super) struct Steps<'a> {
    /// The Jobs to delete because they cannot start.
    pub(super) unstarted: Option<UnstartedJobs<'a>>,
    /// The runs whose Jobs may never end, because a container keeps crashing.
    pub(super) crashing: Vec<&'a Run>,
    /// The runs whose Jobs block others or do not end, and are to be deleted if their work is not needed.
    pub(super) hung: Vec<&'a Run>,
    /// Whether the CronJob is to be resumed.
    pub(super) resumes: bool,
}

impl<'a> Steps<'a> {
    /// The runs whose Jobs are to be deleted before they have done any work.
    pub(super) fn unstarted_runs(&self) -> &[&'a Run] {
        self.unstarted.as_ref().map_or(&[], |unstarted| &unstarted.runs)
    }

    pub(super) fn is_unstarted(&self, run: &Run) -> bool {
        self.unstarted_runs().contains(&run)
    }

    /// Whether the Job of `run` is to be deleted because an edit of the CronJob does not change it.
    pub(super) fn needs_new_template(&self, run: &Run) -> bool {
        self.crashing.contains(&run) || self.unstarted.as_ref().is_some_and(|jobs| jobs.contains(run))
    }

    /// Whether `run` cannot start because of a mistake that the CronJob no longer has.
    pub(super) fn is_outdated(&self, run: &Run) -> bool {
        self.unstarted.as_ref().is_some_and(|jobs| jobs.contains(run) && jobs.are_outdated())
    }

    pub(super) fn deletes(&self, run: &Run) -> bool {
        self.needs_new_template(run) || self.hung.contains(&run)
    }
}

fn may_share_cause(one: &Run, other: &Run) -> bool {
    match (one.cause_kind(), other.cause_kind()) {
        (Some(kind), Some(other_kind)) => kind == other_kind,
        _ => true,
    }
}

impl Advisor<'_> {
    /// The steps for a CronJob with this `health`, of which the run `explained` is being explained.
    pub(super) fn steps(&self, health: Health, explained: Option<&Run>) -> Steps<'_> {
        let mut steps = Steps { resumes: self.needs_resume(health), ..Steps::default() };
        if health == Health::Invalid {
            return steps;
        }
        let blocker = explained.and_then(|run| self.analysis.blocker_of(run));
        let facts = self.analysis.facts(None);
        steps.unstarted = self.unstarted_jobs(blocker);
        // A few restarts are usual. They are not if another run has got stuck, or may have failed for the same cause.
        let has_crash_loop = self.analysis.running().any(|run| facts.is_in_crash_loop(run));
        let problem = explained.filter(|run| run.is_problem());
        let is_suspect = |run: &Run| has_crash_loop || problem.is_some_and(|problem| may_share_cause(problem, run));
        let keeps_crashing = |run: &Run| facts.is_in_crash_loop(run) || is_suspect(run) && self.is_crashing(run);
        steps.crashing = self.analysis.running().filter(|run| !steps.deletes(run) && keeps_crashing(run)).collect();

        // The advice on the explained run already says what to change, unless the CronJob has been corrected.
        let is_covered =
            |stuck: &Run| explained.is_some_and(|run| run.job_name == stuck.job_name) && !self.has_old_template(stuck);
        let stuck = self.analysis.stuck_run().filter(|stuck| !is_covered(stuck));
        for run in blocker.into_iter().chain(stuck) {
            let Some(job) = self.analysis.snapshot.job_of(run) else { continue };
            if !steps.deletes(run) && !facts.may_be_healthy(&job.key.name) {
                steps.hung.push(run);
            }
        }
        steps
    }

    /// Whether a pause that the command `resume` ends is what keeps the runs from starting.
    pub(super) fn needs_resume(&self, health: Health) -> bool {
        if self.analysis.cronjob.deleting {
            return false;
        }
        match health {
            Health::Invalid => false,
            Health::Suspended => true,
            Health::Paused => self
                .analysis
                .cronjob
                .policy()
                .pause_until
                .is_some_and(|until| until.resolve(self.analysis.zone) > self.analysis.now),
            _ => self.analysis.cronjob.is_paused_after_failures(),
        }
    }
}
