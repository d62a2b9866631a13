//! Advice on Jobs that cannot start. A Job keeps its template, so an edit of the CronJob helps only once the Job is
//! deleted. A Job whose main container may have run is named apart and never started again, because that would repeat
//! its work.

use super::{Advisor, advise, suggest_kubectl};
use crate::diagnosis::PodStage;
use crate::health::{HealthReason, STARTUP, assess};
use crate::model::CauseKey;
use crate::query::runs::evidence::may_be_unstarted;
use crate::query::{Advice, Health, Run};

const CHECK_AND_DELETE: &str = "check what was done, run this, and ask explain again";

/// Jobs that cannot start for the same cause. There is at least one.
pub(super) struct UnstartedJobs<'a> {
    /// The runs that have done no work, oldest first.
    pub(super) runs: Vec<&'a Run>,
    /// Those in which a main container may have run.
    pub(super) partly_run: Vec<&'a Run>,
    /// The image or object that they lack, if the CronJob no longer names it.
    dropped: Option<&'a str>,
}

impl UnstartedJobs<'_> {
    pub(super) fn contains(&self, run: &Run) -> bool {
        self.runs.contains(&run) || self.partly_run.contains(&run)
    }

    pub(super) fn are_outdated(&self) -> bool {
        self.dropped.is_some()
    }
}

impl Advisor<'_> {
    /// The Jobs with an outdated template, or else those with the cause of a Job that is reported as stuck or is the
    /// `blocker` of the explained run.
    pub(super) fn unstarted_jobs<'s>(&'s self, blocker: Option<&'s Run>) -> Option<UnstartedJobs<'s>> {
        let mut runs: Vec<&Run> = self.analysis.running().filter(|run| self.cannot_start(run)).collect();
        let divide = |runs: Vec<&'s Run>, dropped| {
            let (runs, partly_run) = runs.into_iter().partition(|run| self.has_yet_to_start(run));
            Some(UnstartedJobs { runs, partly_run, dropped })
        };
        if let Some(outdated) = &self.analysis.evidence.outdated_jobs
            && runs.iter().any(|run| self.has_old_template(run))
        {
            runs.retain(|run| self.has_old_template(run));
            return divide(runs, Some(&outdated.object));
        }
        let blocker = blocker.filter(|blocker| blocker.cause.is_some() && runs.contains(blocker));
        let first = blocker.or_else(|| self.stuck_among(&runs))?;
        let cause = self.cause_key(first);
        runs.retain(|run| *run == first || (cause.is_some() && self.cause_key(run) == cause));
        divide(runs, None)
    }

    /// The one of `runs` that would be reported as stuck if no other Job were active.
    fn stuck_among<'r>(&self, runs: &[&'r Run]) -> Option<&'r Run> {
        let unrecorded = self.analysis.newest_unrecorded();
        let mut facts = self.analysis.facts(unrecorded.as_ref());
        facts.active.retain(|active| runs.contains(&active.run));
        let stuck = assess(&facts).stuck?.culprit?;
        runs.iter().copied().find(|run| run.job_name == stuck.job_name)
    }

    /// What keeps `run` from starting. `None` if it may only be slow.
    fn cause_key(&self, run: &Run) -> Option<CauseKey> {
        if run.cause.is_none() && self.analysis.now < run.created() + STARTUP {
            return None;
        }
        self.analysis.problem(&HealthReason::about(Health::Blocked, run.message.clone()?, run)).cause()
    }

    /// Whether the Job of `run` names an image or an object that is missing, and that the CronJob no longer names.
    pub(super) fn has_old_template(&self, run: &Run) -> bool {
        let (Some(outdated), Some(job)) = (&self.analysis.evidence.outdated_jobs, &run.job_name) else { return false };
        outdated.jobs.contains(job)
    }

    /// Whether `run` waits for its first container to start, or something keeps a later one from starting.
    fn cannot_start(&self, run: &Run) -> bool {
        let Some(job) = self.analysis.snapshot.job_of(run) else { return false };
        if !may_be_unstarted(job) || self.for_lost_pod(run).is_some() {
            return false;
        }
        if run.cause.as_ref().is_some_and(|cause| cause.kind.prevents_start()) {
            return true;
        }
        if self.analysis.evidence.knows_pods_of(job) {
            !self.analysis.evidence.has_started_pod(job)
        } else {
            run.is_pending
        }
    }

    /// Whether `run` cannot start, and it is certain that none of its main containers has run.
    pub(super) fn has_yet_to_start(&self, run: &Run) -> bool {
        let Some(job) = self.analysis.snapshot.job_of(run).filter(|_| self.cannot_start(run)) else { return false };
        if !self.analysis.evidence.knows_pods_of(job) {
            return run.is_pending;
        }
        let pods = self.analysis.evidence.attempts(job);
        // A Pod that was evicted or deleted still counts as failed, but nothing shows how far it got.
        let failed_pods = pods.iter().filter(|pod| pod.stage == PodStage::Failed || pod.is_deleting()).count();
        let has_lost_pods = job
            .progress
            .as_ref()
            .is_some_and(|progress| progress.has_run || progress.failed_pods as usize > failed_pods);
        !has_lost_pods && !pods.iter().any(|pod| pod.has_work_started)
    }

    /// The remedy and the deletion. Unless the CronJob is known to be corrected, the remedy may lie in the cluster or in
    /// the CronJob, and only the user knows which they have changed.
    pub(super) fn for_unstarted_jobs(&self, jobs: &UnstartedJobs<'_>) -> Vec<Advice> {
        let mut advice = Vec::new();
        if let Some(object) = jobs.dropped {
            let problem = format!("The CronJob no longer names {object}, but its Jobs keep the old template");
            if !jobs.runs.is_empty() {
                advice.push(suggest_kubectl(format!("{problem}. Delete them"), self.delete_jobs(&jobs.runs)));
            }
            if !jobs.partly_run.is_empty() {
                let text = format!("{problem}. These may have done part of their work, so {CHECK_AND_DELETE}");
                advice.push(suggest_kubectl(text, self.delete_jobs(&jobs.partly_run)));
            }
            return advice;
        }
        let oldest = jobs.runs.first().or(jobs.partly_run.first());
        advice.extend(oldest.and_then(|run| self.remedy(run)));
        match jobs.runs[..] {
            [] => {}
            [_] => {
                advice.push(advise(format!(
                    "{} starts by itself once the cluster can run it. An edit of the CronJob does not change this Job.",
                    name_jobs(&jobs.runs)
                )));
                advice.push(suggest_kubectl("Only after such an edit, delete the Job", self.delete_jobs(&jobs.runs)));
            }
            _ => {
                advice.push(advise(format!(
                    "{} have this cause, and start by themselves once the cluster can run them. An edit of the CronJob \
                     does not change these Jobs.",
                    name_jobs(&jobs.runs)
                )));
                advice.push(suggest_kubectl("Only after such an edit, delete the Jobs", self.delete_jobs(&jobs.runs)));
            }
        }
        advice.extend(self.for_partly_run_jobs(&jobs.partly_run));
        advice
    }

    /// For Jobs that cannot finish with their template, and whose work must not be repeated unchecked.
    pub(super) fn for_partly_run_jobs(&self, runs: &[&Run]) -> Vec<Advice> {
        if runs.is_empty() {
            return Vec::new();
        }
        let jobs = name_jobs(runs);
        vec![
            advise(format!("An edit of the CronJob does not change {jobs}, which may have done part of the work.")),
            suggest_kubectl(format!("Only after such an edit, {CHECK_AND_DELETE}"), self.delete_jobs(runs)),
        ]
    }

    fn delete_jobs(&self, runs: &[&Run]) -> String {
        let names: Vec<&str> = runs.iter().filter_map(|run| run.job_name.as_deref()).collect();
        self.kubectl("delete job", &names.join(" "))
    }
}

/// `Job NAME`, or the number of Jobs.
pub(super) fn name_jobs(runs: &[&Run]) -> String {
    match runs {
        [run] => format!("Job {}", run.job_name.as_deref().unwrap_or_default()),
        _ => format!("{} Jobs", runs.len()),
    }
}
