//! Advice on Jobs that cannot start. A Job keeps its template, so an edit of the CronJob helps only once the Job is
//! deleted. A Job whose main container may have run is never among them, because its work would be repeated.

use std::sync::Arc;

use super::advice::{advise, suggest_kubectl};
use super::analysis::Analysis;
use super::evidence::JOBS_PER_LIST;
use super::{Advice, CronJobSnapshot, Evidence, Health, PodAttempt, Run};
use crate::api::names_value;
use crate::client::Client;
use crate::diagnosis::is_known_sidecar;
use crate::health::{HealthReason, STARTUP, assess};
use crate::model::{CauseKey, JobObject, JobState};

/// Jobs that cannot start for the same cause.
pub(super) struct UnstartedJobs<'a> {
    /// Their runs, oldest first. There is at least one.
    pub(super) runs: Vec<&'a Run>,
    /// The image or object that they lack, if the CronJob no longer names it.
    dropped: Option<&'a str>,
}

impl UnstartedJobs<'_> {
    pub(super) fn are_outdated(&self) -> bool {
        self.dropped.is_some()
    }
}

impl Evidence {
    /// Adds the Pods of the Jobs without a ready Pod that [`Evidence::read`] has left out, so that one command can name
    /// a whole pile.
    pub(crate) async fn read_pods_of_pile(&mut self, client: &Client, snapshot: &CronJobSnapshot) {
        let jobs = snapshot.jobs.iter().flatten().map(|job| &**job);
        let unread: Vec<&JobObject> = jobs.filter(|job| may_be_unstarted(job) && !self.knows_pods_of(job)).collect();
        for jobs in unread.chunks(JOBS_PER_LIST) {
            // The first read has already noted that Pods cannot be read.
            let Ok(read) = Self::of_pods(client, snapshot.cronjob.flavor, jobs).await else { return };
            for job in jobs {
                self.add_pods(&job.uid, read.attempts(job).to_vec());
            }
        }
    }
}

/// Whether the status of `job` leaves open that it waits for its first start. A suspended Job waits for a user or for
/// Kueue instead.
fn may_be_unstarted(job: &JobObject) -> bool {
    let has_no_ready_pod = job.is_queued() || matches!(job.state(), Some(JobState::NoPod | JobState::NotReady));
    has_no_ready_pod && job.finish.is_none() && !job.has_given_up()
}

impl Analysis<'_> {
    /// The Jobs with an outdated template, or else those with the cause of a Job that is reported as stuck or is the
    /// `blocker` of the explained run.
    pub(super) fn unstarted_jobs<'s>(&'s self, blocker: Option<&'s Run>) -> Option<UnstartedJobs<'s>> {
        let mut runs: Vec<&Run> = self.running().filter(|run| self.has_yet_to_start(run)).collect();
        if let Some(outdated) = &self.evidence.outdated_jobs
            && runs.iter().any(|run| self.has_old_template(run))
        {
            runs.retain(|run| self.has_old_template(run));
            return Some(UnstartedJobs { runs, dropped: Some(&outdated.object) });
        }
        let blocker = blocker.filter(|blocker| blocker.cause.is_some() && runs.contains(blocker));
        let first = blocker.or_else(|| self.stuck_among(&runs))?;
        let cause = self.cause_key(first);
        runs.retain(|run| *run == first || (cause.is_some() && self.cause_key(run) == cause));
        Some(UnstartedJobs { runs, dropped: None })
    }

    /// The one of `runs` that would be reported as stuck if no other Job were active.
    fn stuck_among<'r>(&self, runs: &[&'r Run]) -> Option<&'r Run> {
        let unrecorded = self.newest_unrecorded();
        let mut facts = self.facts(unrecorded.as_ref());
        facts.active.retain(|active| runs.contains(&active.run));
        let stuck = assess(&facts).stuck?.job?;
        runs.iter().copied().find(|run| run.job == stuck.job)
    }

    /// What keeps `run` from starting. `None` if it may only be slow.
    fn cause_key(&self, run: &Run) -> Option<CauseKey> {
        if run.cause.is_none() && self.now < run.created() + STARTUP {
            return None;
        }
        self.problem(&HealthReason::about(Health::Blocked, run.message.clone()?, run)).cause()
    }

    /// Whether the Job of `run` names an image or an object that is missing, and that the CronJob no longer names.
    pub(super) fn has_old_template(&self, run: &Run) -> bool {
        let (Some(outdated), Some(job)) = (&self.evidence.outdated_jobs, &run.job) else { return false };
        outdated.jobs.contains(job)
    }

    /// Whether no main container of `run` has started, and one still can.
    pub(super) fn has_yet_to_start(&self, run: &Run) -> bool {
        let Some(job) = self.snapshot.job_of(run) else { return false };
        if !may_be_unstarted(job) || self.for_lost_pod(run).is_some() {
            return false;
        }
        if !self.evidence.knows_pods_of(job) {
            return run.is_pending;
        }
        // A stuck Pod that a user has deleted counts as failed, after which the run is no longer pending.
        self.evidence.attempts(job).iter().all(|pod| pod.started.is_none() || self.waits_for_first_start(job, pod))
    }

    /// Whether it is certain that only init containers and sidecars have started in `pod`. A [`PodAttempt`] names just
    /// one container that cannot start, which proves that if it is an init container or the only main container.
    fn waits_for_first_start(&self, job: &JobObject, pod: &Arc<PodAttempt>) -> bool {
        let obstacle = pod.obstacle(job, &[], self.now).filter(|obstacle| obstacle.kind.prevents_start());
        let Some(waiting) = obstacle.and_then(|obstacle| obstacle.container) else { return false };
        let Some(progress) = job.progress.as_deref() else { return false };
        if progress.lacks_container(&waiting) {
            // A container that the template does not name was injected, and may be waiting beside a main one.
            let template = self.cronjob.spec.template.spec_json.as_deref().unwrap_or_default();
            return names_value(template, &waiting);
        }
        let containers = || progress.containers.split(' ');
        let main = containers().find(|name| !is_known_sidecar(name)).or(containers().next());
        let is_only_main =
            main == Some(&*waiting) && containers().all(|name| name == &*waiting || is_known_sidecar(name));
        is_only_main && pod.restarts == 0
    }

    /// The remedy and the deletion. Unless the CronJob is known to be corrected, the remedy may lie in the cluster or in
    /// the CronJob, and only the user knows which they have changed.
    pub(super) fn for_unstarted_jobs(&self, jobs: &UnstartedJobs<'_>) -> Vec<Advice> {
        let names: Vec<&str> = jobs.runs.iter().filter_map(|run| run.job.as_deref()).collect();
        let delete = self.kubectl("delete job", &names.join(" "));
        if let Some(object) = jobs.dropped {
            let text = format!("The CronJob no longer names {object}, but its Jobs keep the old template. Delete them");
            return vec![suggest_kubectl(text, delete)];
        }
        let mut advice = Vec::from_iter(jobs.runs.first().and_then(|run| self.remedy(run)));
        if let [name] = names[..] {
            advice.push(advise(format!(
                "Job {name} starts by itself once the cluster can run it. An edit of the CronJob does not change \
                 this Job."
            )));
            advice.push(suggest_kubectl("Only after such an edit, delete the Job", delete));
        } else {
            advice.push(advise(format!(
                "{} Jobs have this cause, and start by themselves once the cluster can run them. An edit of the \
                 CronJob does not change these Jobs.",
                names.len()
            )));
            advice.push(suggest_kubectl("Only after such an edit, delete the Jobs", delete));
        }
        advice
    }
}
