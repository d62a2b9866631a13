//! Advice for a run with a diagnosed cause or a stuck Job. The standard advice in `remedy` is to change the CronJob,
//! which helps neither a Pod on a lost node nor a Job that already exists, because that keeps its template.

use super::advice::{advise, suggest, suggest_kubectl};
use super::analysis::Analysis;
use super::{Advice, PodAttempt, Run, RunOutcome, remedy, text};
use crate::api::names_value;
use crate::model::{Diagnosis, JobObject};

impl Analysis<'_> {
    /// What to do about the cause of `run`.
    pub(super) fn remedy(&self, run: &Run) -> Option<Advice> {
        if let Some(advice) = self.manual_fix(run) {
            return Some(advice);
        }
        let cause = run.cause.as_ref()?;
        if self.is_retried_already(cause) {
            return None;
        }
        remedy::of(cause, self.snapshot.cronjob.flavor).map(advise)
    }

    /// The command that unblocks `run`, if no change of the CronJob can.
    pub(super) fn manual_fix(&self, run: &Run) -> Option<Advice> {
        let job = self.snapshot.job_of(run).filter(|job| job.finish.is_none())?;
        self.for_lost_pod(job).or_else(|| self.for_old_template(job))
    }

    /// For Pods that are still terminating after their grace period. Only the kubelet confirms that a deleted Pod has
    /// stopped, so this points to their node.
    fn for_lost_pod(&self, job: &JobObject) -> Option<Advice> {
        let is_lost = |pod: &PodAttempt| pod.grace_end.is_some_and(|end| end < self.now);
        let pods: Vec<&PodAttempt> =
            self.evidence.attempts(job).iter().map(|pod| &**pod).filter(|pod| is_lost(pod)).collect();
        let node = pods.first()?.node.as_deref()?;
        let names: Vec<&str> =
            pods.iter().filter(|pod| pod.node.as_deref() == Some(node)).map(|pod| &*pod.pod.name).collect();
        Some(suggest_kubectl(
            format!("Node {node} has not stopped the Pod. If it is down for good, remove it, or force the deletion"),
            format!("delete pod {} -n {} --force --grace-period=0", names.join(" "), job.key.namespace),
        ))
    }

    /// For a Job that cannot start because of a mistake that has since been corrected in the CronJob.
    fn for_old_template(&self, job: &JobObject) -> Option<Advice> {
        let outdated = self.evidence.outdated_jobs.as_ref().filter(|outdated| outdated.jobs.contains(&job.key.name))?;
        Some(suggest_kubectl(
            format!("The CronJob no longer names {}, but its Jobs keep the old template. Delete them", outdated.object),
            self.kubectl("delete job", &outdated.jobs.join(" ")),
        ))
    }

    /// What follows the remedy if the Job of `run` is reported as stuck, and none of its Pods has started. The remedy
    /// may lie in the cluster or in the CronJob, and only the user knows which they have changed.
    pub(super) fn for_unstarted_job(&self, run: &Run) -> Vec<Advice> {
        let Some(job) = self.snapshot.job_of(run) else { return Vec::new() };
        if !self.has_yet_to_start(run, job) || self.stuck_run().is_none_or(|stuck| stuck.job != run.job) {
            return Vec::new();
        }
        let name = &job.key.name;
        vec![
            advise(format!(
                "Job {name} starts by itself once the cluster can run it. An edit of the CronJob does not change \
                 this Job."
            )),
            suggest_kubectl("Only after such an edit, delete the Job", self.kubectl("delete job", name)),
            self.after_deletion(run),
        ]
    }

    /// How to make up for `run` once its Job has been deleted.
    fn after_deletion(&self, run: &Run) -> Advice {
        // A plain `trigger` would lack the request's variables, and the scheduled time of a backfill.
        if run.request.is_some() {
            return advise("Then repeat the command that requested this run, unless that has been done.");
        }
        if let Some(advice) = self.already_repeated(run) {
            return advice;
        }
        // Under `Forbid`, the deletion itself starts a run that has become due in the meantime.
        suggest("Then start the run again, unless a later one has started", self.command("trigger"))
    }

    /// The active run whose Job is reported as stuck.
    pub(super) fn stuck_run(&self) -> Option<Run> {
        let run = *self.assess().stuck?.job?;
        (run.outcome == RunOutcome::Running).then_some(run)
    }

    /// Whether no Pod of `job` has started, and one still can.
    fn has_yet_to_start(&self, run: &Run, job: &JobObject) -> bool {
        if job.has_given_up() {
            return false;
        }
        // A stuck Pod that a user has deleted counts as failed, after which the run is no longer pending.
        if self.evidence.knows_pods_of(job) { !self.evidence.has_started_pod(job) } else { run.is_pending }
    }

    /// Whether `cause` is a disruption, and the Job template already has the retry policy that the standard advice asks
    /// for.
    fn is_retried_already(&self, cause: &Diagnosis) -> bool {
        let template = self.cronjob.spec.template.spec_json.as_deref().unwrap_or_default();
        cause.is_disruption() && (names_value(template, "DisruptionTarget") || names_value(template, "PodEvicted"))
    }

    /// For an active Job that blocks other runs or does not end.
    pub(super) fn for_hung_job(&self, run: &Run) -> Vec<Advice> {
        let Some(job) = self.snapshot.job_of(run) else { return Vec::new() };
        if let Some(advice) = self.manual_fix(run) {
            return vec![advice];
        }
        let mut advice = Vec::from_iter(self.remedy(run));
        let name = &job.key.name;
        if run.outcome == RunOutcome::Running && self.evidence.has_started_pod(job) {
            advice.push(suggest(
                format!("Read the logs of Job {name}"),
                format!("{} --job {name}", self.command("logs")),
            ));
        }
        let age = text::duration((self.now - run.created()).num_seconds());
        let usual = self.facts(None).longest_success();
        let usual = usual
            .map(|usual| format!("; recent runs took {}", text::duration(usual.num_seconds())))
            .unwrap_or_default();
        let delete = suggest_kubectl(
            format!("Job {name} has been active for {age}{usual}. If its run is no longer needed"),
            self.kubectl("delete job", name),
        );
        advice.push(self.for_aborted_job(run).unwrap_or(delete));
        advice
    }
}
