//! What to do about a run. Commands contain only names that the API server has validated, so they are safe to paste.

use chrono::SecondsFormat;

use super::analysis::Analysis;
use super::{Controller, Health, Outcome, Run, text};
use crate::api::wire;
use crate::model::{Flavor, Reason, job_name};
use crate::policy::PREFIX;

impl Analysis<'_> {
    pub(super) fn advice(&self, health: Health, run: Option<&Run>) -> Vec<String> {
        let mut advice = Vec::from_iter(self.for_state(health));
        if let Some(run) = run.filter(|_| health != Health::Invalid) {
            advice.extend(self.for_cause(run, health));
            advice.extend(self.for_job(run));
            advice.extend(run.is_problem().then(|| self.repeat(run)));
        }
        advice
    }

    fn for_state(&self, health: Health) -> Option<String> {
        let policy = self.cronjob.policy();
        Some(match health {
            _ if self.cronjob.deleting => return None,
            Health::Invalid => format!("Correct the field: {}", self.kubectl("edit cronjob", &self.cronjob.key.name)),
            Health::Paused if policy.pause_until.is_none_or(|until| until.resolve(self.zone) <= self.now) => {
                format!("To let runs start, change the annotation {PREFIX}not-before or not-after.")
            }
            Health::Suspended | Health::Paused => format!("To let runs start again: {}", self.command("resume")),
            _ if self.cronjob.is_paused_after_failures() => {
                format!("Fix the failure, then: {}", self.command("resume"))
            }
            _ => return None,
        })
    }

    fn for_cause(&self, run: &Run, health: Health) -> Vec<String> {
        let admission = || {
            format!(
                "Check whether the Job is admitted now: {} --direct --force --dry-run=server",
                self.command("trigger")
            )
        };
        let controller = || match self.subject.cronjob.controller {
            Controller::Ours => {
                format!("Check the controller: cronjob-controller doctor -n {}", self.cronjob.key.namespace)
            }
            _ => "Check that the cluster's CronJob controller is running, and read its log for that time.".to_owned(),
        };
        match run.cause() {
            Some(Reason::Forbid | Reason::MaxActive) => self.for_blocker(run),
            Some(Reason::CreateFailed) => {
                vec!["Fix the quota, admission policy or field that rejected the Job.".to_owned(), admission()]
            }
            Some(Reason::NameTaken) if run.outcome == Outcome::Waiting => {
                let job = job_name(&self.cronjob.key.name, run.scheduled_time);
                vec![format!("If that Job is not needed: {}", self.kubectl("delete job", &job))]
            }
            Some(Reason::Deadline) => {
                vec![controller(), "Raise the starting deadline if a late run is better than none.".to_owned()]
            }
            Some(Reason::Superseded) => {
                vec![controller(), format!("To catch up after an outage, set the annotation {PREFIX}missed-runs=all.")]
            }
            None if run.job.is_none() && (health == Health::Overdue || run.outcome == Outcome::Skipped) => {
                vec![controller(), admission()]
            }
            None if run.outcome == Outcome::Unknown => vec![format!(
                "Search your logs for {}. Higher Job history limits and a longer TTL keep more runs visible.",
                run.job.as_deref().unwrap_or(&job_name(&self.cronjob.key.name, run.scheduled_time))
            )],
            _ => Vec::new(),
        }
    }

    fn for_blocker(&self, run: &Run) -> Vec<String> {
        let mut advice = Vec::new();
        if let Some(job) =
            run.blocked_by.as_deref().and_then(|name| self.subject.job(name)).filter(|job| job.finish.is_none())
        {
            let age = text::duration((self.now - job.creation_time.unwrap_or(self.now)).num_seconds());
            let problem = job.condition.as_deref().cloned().or_else(|| self.evidence.problem_of(job));
            advice.extend(problem.map(|(_, message)| format!("Fix what holds up the active Job. {message}")));
            advice.push(format!(
                "If that Job is stuck (active for {age}): {}",
                self.kubectl("delete job", &job.key.name)
            ));
        }
        advice.push(match self.subject.cronjob.flavor {
            Flavor::Kubernetes => {
                "Limit how long a Job can block with spec.jobTemplate.spec.activeDeadlineSeconds.".to_owned()
            }
            Flavor::Volcano => format!("Limit how long a Job can block with the annotation {PREFIX}max-duration."),
        });
        advice
    }

    fn for_job(&self, run: &Run) -> Option<String> {
        let job = run.job.as_deref().and_then(|name| self.subject.job(name));
        Some(match (run.outcome, job) {
            (Outcome::TimedOut, _) => format!("If the Job needs more time, raise {PREFIX}max-duration."),
            (Outcome::Replaced, _) => {
                "If Jobs must finish, use concurrencyPolicy Forbid or a longer interval.".to_owned()
            }
            (Outcome::Running, Some(job)) if run.reason.is_some() => {
                format!("Inspect the Job: {}", self.kubectl("describe job", &job.key.name))
            }
            (Outcome::Failed | Outcome::Running, Some(job)) => {
                format!("Read its logs: {} --job {}", self.command("logs"), job.key.name)
            }
            (Outcome::Failed, None) if self.subject.jobs.is_some() => {
                "The Job is deleted. A higher failedJobsHistoryLimit and a longer TTL keep failed Jobs.".to_owned()
            }
            _ => return None,
        })
    }

    fn repeat(&self, run: &Run) -> String {
        if self.subject.cronjob.controller != Controller::Ours || run.request.is_some() || run.through.is_none() {
            return format!("To run it now: {}", self.command("trigger"));
        }
        let [from, to] = [run.scheduled_time, run.last_time()].map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true));
        format!("To make up for these runs: {} --from {from} --to {to}", self.command("backfill"))
    }

    fn command(&self, verb: &str) -> String {
        let api = if self.subject.cronjob.flavor == Flavor::Volcano { " --api volcano" } else { "" };
        format!("kubectl cron {verb} {} -n {}{api}", self.cronjob.key.name, self.cronjob.key.namespace)
    }

    fn kubectl(&self, verb_and_kind: &str, name: &str) -> String {
        let group = wire(self.subject.cronjob.flavor).group;
        format!("kubectl {verb_and_kind}.{group} {name} -n {}", self.cronjob.key.namespace)
    }
}
