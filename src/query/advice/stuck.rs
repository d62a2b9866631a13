//! Advice for a run with a diagnosed cause or a stuck Job. The standard advice in `remedy` is to change the CronJob,
//! which helps neither a Pod on a lost node nor a Job that hangs. `unstarted` has the Jobs that cannot start.

use super::unstarted::name_jobs;
use super::{Advisor, advise, remedy, suggest, suggest_kubectl};
use crate::api::names_value;
use crate::diagnosis::Retry;
use crate::model::Diagnosis;
use crate::query::{Advice, PodAttempt, Run, RunOutcome, text};

impl Advisor<'_> {
    /// What to do about the cause of `run`.
    pub(super) fn remedy(&self, run: &Run) -> Option<Advice> {
        if let Some(advice) = self.for_lost_pod(run) {
            return Some(advice);
        }
        // An obstacle that still holds a container may be out of sight.
        let stuck =
            self.analysis.assess().stuck.and_then(|stuck| stuck.culprit).filter(|stuck| stuck.job_name == run.job_name);
        let held = stuck.and_then(|stuck| stuck.cause).filter(|cause| cause.held_container().is_some());
        let shown = run.cause.as_ref();
        let cause = if shown.is_some_and(|cause| cause.kind.is_obstacle()) { shown } else { held.as_ref().or(shown) }?;
        if self.is_retried_already(cause) {
            return None;
        }
        remedy::of(cause, self.analysis.snapshot.cronjob.flavor).map(advise)
    }

    /// For Pods that are still terminating after their grace period. Only the kubelet confirms that a deleted Pod has
    /// stopped, so this points to their node.
    pub(super) fn for_lost_pod(&self, run: &Run) -> Option<Advice> {
        let job = self.analysis.snapshot.job_of(run).filter(|job| job.finish.is_none())?;
        let is_lost = |pod: &PodAttempt| pod.grace_end.is_some_and(|end| end < self.analysis.now);
        let pods: Vec<&PodAttempt> =
            self.analysis.evidence.attempts(job).iter().map(|pod| &**pod).filter(|pod| is_lost(pod)).collect();
        let node = pods.first()?.node.as_deref()?;
        let names: Vec<&str> =
            pods.iter().filter(|pod| pod.node.as_deref() == Some(node)).map(|pod| &*pod.pod.name).collect();
        Some(suggest_kubectl(
            format!("Node {node} has not stopped the Pod. If it is down for good, remove it, or force the deletion"),
            format!("delete pod {} -n {} --force --grace-period=0", names.join(" "), job.key.namespace),
        ))
    }

    /// Whether `cause` is a disruption, and the Job template already has the retry policy that the standard advice asks
    /// for.
    fn is_retried_already(&self, cause: &Diagnosis) -> bool {
        let template = self.analysis.cronjob.spec.template.spec_json.as_deref().unwrap_or_default();
        cause.is_disruption() && (names_value(template, "DisruptionTarget") || names_value(template, "PodEvicted"))
    }

    /// Whether a container of the active `run` has just crashed, and its Job has no limit for the restarts.
    pub(super) fn is_crashing(&self, run: &Run) -> bool {
        let is_restarted = matches!(self.analysis.failed_attempt(run), Some((_, Retry::Expected)));
        let is_container = run.cause.as_ref().is_some_and(|cause| cause.container.is_some());
        is_restarted && is_container && self.analysis.snapshot.job_of(run).is_some_and(|job| job.can_crash_for_ever())
    }

    /// For the Jobs of `runs`, in each of which a container keeps crashing.
    pub(super) fn for_crash_loops(&self, runs: &[&Run]) -> Vec<Advice> {
        let Some((oldest, name)) = runs.first().and_then(|run| Some((run, run.job_name.as_deref()?))) else {
            return Vec::new();
        };
        let mut advice = Vec::from_iter(self.remedy(oldest));
        let keep = if runs.len() == 1 { "keeps" } else { "keep" };
        advice.push(advise(format!("{} {keep} restarting, and may never end.", name_jobs(runs))));
        advice.push(suggest("Read its logs", format!("{} --job {name}", self.analysis.command("logs"))));
        advice.extend(self.for_partly_run_jobs(runs));
        advice
    }

    /// For an active Job that blocks other runs or does not end.
    pub(super) fn for_hung_job(&self, run: &Run) -> Vec<Advice> {
        let Some(job) = self.analysis.snapshot.job_of(run) else { return Vec::new() };
        if let Some(advice) = self.for_lost_pod(run) {
            return vec![advice];
        }
        let mut advice = Vec::from_iter(self.remedy(run));
        let name = &job.key.name;
        if run.outcome == RunOutcome::Running && self.analysis.evidence.has_started_pod(job) {
            advice.push(suggest(
                format!("Read the logs of Job {name}"),
                format!("{} --job {name}", self.analysis.command("logs")),
            ));
        }
        let age = text::duration((self.analysis.now - run.created()).num_seconds());
        let usual = self.analysis.facts(None).longest_success();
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
