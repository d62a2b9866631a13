//! What to do about a run.

use std::collections::BTreeSet;

use chrono::SecondsFormat;

use super::analysis::Analysis;
use super::{Advice, Controller, Explanation, Health, Outcome, Run, text};
use crate::api::{has_output_policy, names_value, wire};
use crate::client::Invocation;
use crate::model::{Adoption, FailureKind, Flavor, JobState, KeepOutput, POOL_LABEL, Reason, job_name};
use crate::plan::{CALENDAR_LABEL, PREFIX, ProblemKind};

const SLOW_REQUESTS: &str =
    "Check the admission webhooks of this namespace, --kube-api-qps and the load of the API server.";

pub(super) fn say(text: impl Into<String>) -> Advice {
    Advice { text: text.into(), command: None, is_own: false }
}

pub(super) fn suggest(text: impl Into<String>, arguments: String) -> Advice {
    Advice { command: Some(arguments), is_own: true, ..say(text) }
}

pub(super) fn suggest_kubectl(text: impl Into<String>, arguments: String) -> Advice {
    Advice { command: Some(arguments), ..say(text) }
}

fn has_no_logs(run: &Run) -> bool {
    run.cause.as_ref().is_some_and(|it| it.kind.prevents_start() || it.kind == FailureKind::StartError)
}

impl Explanation {
    /// Completes each suggested command with its program and the connection flags.
    pub(crate) fn with_invocation(mut self, invocation: &Invocation) -> Self {
        for advice in &mut self.advice {
            let complete = if advice.is_own { Invocation::own } else { Invocation::kubectl };
            advice.command = advice.command.as_deref().map(|arguments| complete(invocation, arguments));
        }
        self
    }
}

impl Analysis<'_> {
    pub(super) fn advice(&self, health: Health, run: Option<&Run>) -> Vec<Advice> {
        if self.subject.no_leader_since().is_some() {
            // Other advice would rest on a stale status, or need the controller.
            let release = self.command("release") + " --hand-back-jobs";
            let pods = "get pods -A -l app.kubernetes.io/name=cronjob-controller".to_owned();
            let mut advice = vec![suggest_kubectl("Find out why the controller is down", pods)];
            if self.cronjob.adoption == Adoption::Marked {
                advice.push(suggest("To let the built-in controllers take over", release));
            }
            return advice;
        }
        let mut advice = Vec::from_iter(self.for_state(health, run));
        if let Some(run) = run.filter(|_| health != Health::Invalid) {
            advice.extend(self.for_cause(run, health));
            advice.extend(self.remedy(run));
            advice.extend(self.for_job(run).filter(|_| self.way_out(run).is_none()));
            advice.extend(self.for_lost_output(run));
            advice.extend(self.for_aborted_job(run));
            advice.extend(run.is_problem().then(|| self.repeat(run)));
        }
        advice.extend(self.for_pile());
        advice.extend(self.for_stuck_job(run).into_iter().flatten());
        // Several Jobs can be stuck for one reason.
        let mut seen = BTreeSet::new();
        advice.retain(|advice| seen.insert((advice.text.clone(), advice.command.clone())));
        advice
    }

    fn for_pile(&self) -> Vec<Advice> {
        let facts = self.facts(None);
        let Some((oldest, _, limit)) = facts.pile() else { return Vec::new() };
        let Some(job) = oldest.job.as_deref().and_then(|name| self.subject.job(name)) else { return Vec::new() };
        if self.now < limit || self.way_out(oldest).is_some() {
            return Vec::new();
        }
        let logs = format!("{} --job {}", self.command("logs"), job.key.name);
        let mut advice = vec![suggest("Find out why the oldest Job does not end", logs)];
        if !self.has_time_limit() {
            advice.push(say("Limit the runs with concurrencyPolicy Forbid or with activeDeadlineSeconds."));
        }
        advice
    }

    fn has_time_limit(&self) -> bool {
        let template = self.cronjob.spec.template.spec_json.as_deref().unwrap_or_default();
        let has_max_duration =
            self.cronjob.policy().max_duration.is_some() && self.subject.cronjob.controller == Controller::Ours;
        has_max_duration || names_value(template, "activeDeadlineSeconds")
    }

    /// A stuck Job keeps the CronJob unhealthy, whatever became of the `explained` run.
    fn for_stuck_job(&self, explained: Option<&Run>) -> Option<Vec<Advice>> {
        let is_covered = |it: &Run| explained.is_some_and(|run| it.job == run.job || it.job == run.blocked_by);
        let stuck = self.assess().stuck?.job.filter(|it| it.outcome == Outcome::Running && !is_covered(it))?;
        let name = &self.subject.job(stuck.job.as_deref()?)?.key.name;
        if self.facts(None).only_overruns(name) {
            return None;
        }
        Some(self.for_hung_job(&stuck))
    }

    pub(super) fn for_aborted_job(&self, run: &Run) -> Option<Advice> {
        let job = self.subject.job(run.job.as_deref()?).filter(|job| job.state() == Some(JobState::Aborted))?;
        let (name, namespace) = (&job.key.name, &job.key.namespace);
        let text = format!(
            "Delete its failed Pods and continue it with `vcctl job resume -N {name} -n {namespace}`, or delete it"
        );
        Some(suggest_kubectl(text, self.kubectl("delete job", name)))
    }

    fn for_state(&self, health: Health, run: Option<&Run>) -> Option<Advice> {
        let policy = self.cronjob.policy();
        let has_cause = run.is_some_and(|run| run.blocked_by.is_some());
        let is_guess = self.subject.cronjob.controller != Controller::Ours && !has_cause;
        Some(match health {
            _ if self.cronjob.deleting => return None,
            Health::Invalid => match self.plan.errors().next().map(|error| &error.kind).filter(|_| self.agenda.is_ok())
            {
                Some(ProblemKind::InvalidCalendar(field)) => {
                    let config_map = format!("configmap {} -n {}", field.config_map.name, field.config_map.namespace);
                    match field.path {
                        Some(_) => suggest_kubectl("Correct the calendar", format!("edit {config_map}")),
                        None => suggest_kubectl(
                            "Create the calendar if it is missing, then",
                            format!("label {config_map} {CALENDAR_LABEL}=true"),
                        ),
                    }
                }
                _ => suggest_kubectl("Correct the field", self.kubectl("edit cronjob", &self.cronjob.key.name)),
            },
            Health::Paused if policy.pause_until.is_none_or(|until| until.resolve(self.zone) <= self.now) => {
                say(format!("To let runs start, change the annotation {PREFIX}not-before or not-after."))
            }
            Health::Overdue | Health::Missed if is_guess => {
                say("If the schedule was edited after that time, the run was never due.")
            }
            Health::Suspended | Health::Paused => suggest("To let runs start again", self.command("resume")),
            _ if self.cronjob.is_paused_after_failures() => suggest("Fix the failure, then", self.command("resume")),
            _ => return None,
        })
    }

    fn for_cause(&self, run: &Run, health: Health) -> Vec<Advice> {
        let key = &self.cronjob.key;
        let job = job_name(&key.name, run.scheduled_time);
        let admission = suggest(
            "Check whether the Job is admitted now",
            self.command("trigger") + " --direct --force --dry-run=server",
        );
        let controller = match self.subject.cronjob.controller {
            Controller::Ours => suggest("Check the controller", format!("doctor -n {}", key.namespace)),
            _ => say("Check that the cluster's CronJob controller is running, and read its log for that time."),
        };
        match run.skip_reason() {
            Some(Reason::Forbid | Reason::MaxActive) => self.for_blocker(run),
            Some(Reason::Dependency) => self.for_upstream(run),
            Some(Reason::Pool) => Vec::from_iter(self.cronjob.pool().map(|pool| {
                // kubectl rejects a kind that the cluster does not serve.
                let is_used = |flavor: &Flavor| {
                    *flavor == self.subject.cronjob.flavor
                        || self.pool().is_some_and(|pool| {
                            pool.members.contains(flavor) || pool.holders.iter().any(|it| it.flavor == *flavor)
                        })
                };
                let kinds = Flavor::ALL.into_iter().filter(is_used).map(|it| format!("jobs.{}", wire(it).group));
                let kinds = Vec::from_iter(kinds).join(",");
                let jobs = format!("get {kinds} -n {} -l {POOL_LABEL}={}", key.namespace, pool.name);
                suggest_kubectl("List the Jobs of the pool", jobs)
            })),
            Some(Reason::CreateFailed) => {
                vec![say("Fix the quota, admission policy or field that rejected the Job."), admission]
            }
            Some(Reason::NameTaken) if run.outcome == Outcome::Waiting => {
                vec![suggest_kubectl("If that Job is not needed", self.kubectl("delete job", &job))]
            }
            Some(Reason::Backlog) => {
                vec![say(format!("The controller's requests are slow or queued. {SLOW_REQUESTS}"))]
            }
            Some(Reason::Deadline) => {
                vec![controller, say("Raise the starting deadline if a late run is better than none.")]
            }
            Some(Reason::Superseded) => vec![
                controller,
                say(format!("To catch up after an outage, set the annotation {PREFIX}missed-runs=all.")),
            ],
            None if run.cause.is_some() => Vec::new(),
            None if run.outcome == Outcome::Unknown && Some(run.scheduled_time) <= self.history().trimmed_through => {
                vec![say(format!(
                    "Search the controller's log for {job}. A cloudevents receiver can keep every outcome."
                ))]
            }
            None if run.outcome == Outcome::Unknown => vec![say(format!(
                "Search your logs for {}. Higher Job history limits and a longer TTL keep more runs visible.",
                run.job.as_deref().unwrap_or(&job)
            ))],
            None if run.job.is_none() && (health == Health::Overdue || run.outcome == Outcome::Skipped) => {
                let mut advice = vec![controller, admission];
                if run.outcome == Outcome::Waiting && self.subject.cronjob.controller == Controller::Ours {
                    advice.push(say(SLOW_REQUESTS));
                }
                advice
            }
            _ => Vec::new(),
        }
    }

    fn for_upstream(&self, run: &Run) -> Vec<Advice> {
        let root = self.subject.neighbours.as_deref().zip(run.waits_for.last()).filter(|_| run.root_cause.is_some());
        let Some(root) = root.and_then(|(neighbours, name)| self.subject.upstream(neighbours, name)) else {
            return Vec::new();
        };
        let arguments = root.cronjob.arguments();
        let repair = suggest("Once that is fixed, a successful run releases this one", format!("trigger {arguments}"));
        let repair = (run.outcome == Outcome::Waiting).then_some(repair);
        [suggest("Look into the root cause", format!("explain {arguments}"))].into_iter().chain(repair).collect()
    }

    fn for_blocker(&self, run: &Run) -> Vec<Advice> {
        let mut advice = Vec::new();
        if let Some(job) =
            run.blocked_by.as_deref().and_then(|name| self.subject.job(name)).filter(|job| job.finish.is_none())
        {
            let age = text::duration((self.now - job.creation_time.unwrap_or(self.now)).num_seconds());
            if self.facts(None).only_overruns(&job.key.name) {
                let name = &job.key.name;
                return vec![say(format!(
                    "Job {name} has been running for {age}. If runs need that long, lengthen the interval or let them overlap."
                ))];
            }
            if let Some(blocker) = self.blocker_of(run) {
                advice.extend(blocker.message.as_ref().map(|message| say(format!("The active Job: {message}"))));
                advice.extend(self.for_hung_job(blocker));
                if self.way_out(blocker).is_some() {
                    return advice;
                }
            }
        }
        if self.has_time_limit() {
            return advice;
        }
        advice.push(match self.subject.cronjob.flavor {
            Flavor::Kubernetes => {
                say("Limit how long a Job can block with spec.jobTemplate.spec.activeDeadlineSeconds.")
            }
            Flavor::Volcano => say(format!("Limit how long a Job can block with the annotation {PREFIX}max-duration.")),
        });
        advice
    }

    fn for_job(&self, run: &Run) -> Option<Advice> {
        let job = run.job.as_deref().and_then(|name| self.subject.job(name));
        Some(match (run.outcome, job) {
            // More time does not help a Job that fails or cannot start.
            (Outcome::TimedOut | Outcome::Replaced, _) if run.cause.is_some() => return None,
            (Outcome::TimedOut, _) => say(format!("If the Job needs more time, raise {PREFIX}max-duration.")),
            (Outcome::Replaced, _) => say("If Jobs must finish, use concurrencyPolicy Forbid or a longer interval."),
            (Outcome::Failed | Outcome::Running, Some(job))
                if self.evidence.attempts(job).iter().any(|pod| pod.started.is_some()) =>
            {
                suggest("Read its logs", format!("{} --job {}", self.command("logs"), job.key.name))
            }
            (Outcome::Failed, _) if has_no_logs(run) || run.was_deleted_stuck() => return None,
            (Outcome::Failed, Some(job))
                if self.evidence.knows_pods_of(job) && self.evidence.attempts(job).is_empty() =>
            {
                run.output().is_none().then(|| say("Its Pods are deleted, and their logs with them."))?
            }
            (Outcome::Failed | Outcome::Running, Some(job)) => {
                suggest_kubectl("Inspect the Job", self.kubectl("describe job", &job.key.name))
            }
            (Outcome::Failed, None) if self.subject.jobs.is_some() && run.output().is_none() => {
                say("The Job is deleted. A higher failedJobsHistoryLimit and a longer TTL keep failed Jobs.")
            }
            _ => return None,
        })
    }

    /// What is missing for the next failure to keep the end of its log.
    fn for_lost_output(&self, run: &Run) -> Vec<Advice> {
        let (subject, cronjob) = (self.subject, &self.subject.cronjob);
        let is_gone = match run.job.as_deref().and_then(|name| subject.job(name)) {
            Some(job) => self.evidence.knows_pods_of(job) && self.evidence.attempts(job).is_empty(),
            None => subject.jobs.is_some(),
        };
        let has_failed = run.outcome == Outcome::Failed || run.cause.as_ref().is_some_and(|it| it.exit_code.is_some());
        if !is_gone || !has_failed || has_no_logs(run) || run.was_deleted_stuck() || run.output().is_some() {
            return Vec::new();
        }
        if let Some(why) = run.cause.as_ref().and_then(|cause| cause.unread_log) {
            return vec![say(format!("The controller got no output from the log, because {}.", why.why()))];
        }
        let is_ours = cronjob.controller == Controller::Ours;
        let mut advice = Vec::new();
        if cronjob.policy().keep_output == KeepOutput::Unset {
            let text = match is_ours || subject.is_observed() {
                true => "To keep the end of the log next time, for all who may read the CronJob",
                false => "To keep the end of the log next time, let cronjob-controller observe it, and",
            };
            let annotate = self.kubectl("annotate cronjob", &cronjob.key.name);
            advice.push(suggest_kubectl(text, format!("{annotate} {PREFIX}keep-output=true --overwrite")));
        } else if cronjob.policy().keep_output == KeepOutput::No {
            return advice;
        }
        if !is_ours && !has_output_policy(&cronjob.spec.template) {
            advice.push(say("To keep the end of the log, the controller needs the chart value readLogs=true."));
        }
        if advice.is_empty() {
            advice.push(say(
                "No output is kept. Only the last failure has any, and only if its container wrote some and failed.",
            ));
        }
        advice
    }

    fn repeat(&self, run: &Run) -> Advice {
        // The advice must not lead to a second manual run by someone else.
        let makes_up = |other: &&Run| {
            other.request.is_some()
                && other.scheduled_time >= run.last_time()
                && matches!(other.outcome, Outcome::Running | Outcome::Succeeded)
        };
        if let Some(Run { job: Some(job), outcome, .. }) = self.recorded.iter().find(makes_up) {
            return say(format!("It has been run on request since: Job {job} ({outcome})."));
        }
        let active = self
            .recorded
            .iter()
            .rev()
            .filter(|run| run.outcome == Outcome::Running)
            .filter_map(|run| run.job.as_deref());
        if let Some(job) = self.plan.blocker(active).and_then(|cause| cause.job) {
            return say(format!("It can be run again once Job {job} has ended."));
        }
        if self.subject.cronjob.controller != Controller::Ours || run.through.is_none() {
            return suggest("To run it now", self.command("trigger"));
        }
        let [from, to] = [run.scheduled_time, run.last_time()].map(|at| at.to_rfc3339_opts(SecondsFormat::Secs, true));
        suggest("To make up for these runs", format!("{} --from {from} --to {to}", self.command("backfill")))
    }

    pub(super) fn command(&self, verb: &str) -> String {
        format!("{verb} {}", self.subject.cronjob.arguments())
    }

    pub(super) fn kubectl(&self, verb_and_kind: &str, name: &str) -> String {
        let group = wire(self.subject.cronjob.flavor).group;
        format!("{verb_and_kind}.{group} {name} -n {}", self.cronjob.key.namespace)
    }
}
