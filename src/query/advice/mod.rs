//! The advice that `kubectl cron explain` and the dashboard give about a run: sentences, each with an optional command
//! to paste. Begin with [`Advisor::advice`].

mod make_up;
mod outstanding;
mod remedy;
pub(super) mod resumed;
mod steps;
mod stuck;
mod unstarted;

use std::collections::BTreeSet;

use self::make_up::MakeUp;
use self::steps::Steps;
use crate::api::{has_output_policy, names_value, wire};
use crate::client::Invocation;
use crate::model::{
    Adoption, DEADLINE_ANNOTATION, FailureKind, Flavor, JobState, KeepOutput, POOL_LABEL, Reason, WallTime, job_name,
};
use crate::plan::{CALENDAR_LABEL, PREFIX, ProblemKind};
use crate::query::runs::job_queue::queue_message;
use crate::query::{Advice, Analysis, CronJobSnapshot, Explanation, Health, Run, RunBy, RunOutcome, RunSource, text};

const WITHOUT_POLICIES: &str = " --without-policies";

const SLOW_REQUESTS: &str =
    "Check the admission webhooks of this namespace, --kube-api-qps and the load of the API server.";

/// A manual run does not move `status.lastScheduleTime`, so both this controller and the built-in one start the missed
/// run once it is within its deadline again.
const LONGER_DEADLINE_CAN_REPEAT: &str = "Until the next run is due, that can also start this run, even after a \
    trigger. So if you trigger it, raise the deadline only once the next scheduled run has started.";

/// Derives the advice from the runs of one CronJob. Each file of this module adds the advice for one kind of problem.
pub(super) struct Advisor<'a> {
    pub(super) analysis: &'a Analysis<'a>,
}

/// Advice without a command.
pub(super) fn advise(text: impl Into<String>) -> Advice {
    Advice { text: text.into(), command: None, is_own: false }
}

/// Advice with a `kubectl cron` command.
pub(super) fn suggest(text: impl Into<String>, arguments: String) -> Advice {
    Advice { command: Some(arguments), is_own: true, ..advise(text) }
}

/// Advice with a plain `kubectl` command.
pub(super) fn suggest_kubectl(text: impl Into<String>, arguments: String) -> Advice {
    Advice { command: Some(arguments), ..advise(text) }
}

fn has_no_logs(run: &Run) -> bool {
    run.cause.as_ref().is_some_and(|cause| cause.kind.prevents_start() || cause.kind == FailureKind::StartError)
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

impl Advisor<'_> {
    /// All advice for a CronJob with this `health`, of which `run` is being explained, in the order in which to follow
    /// it. What starts a run comes last, so that the run gets the corrected template.
    pub(super) fn advice(&self, health: Health, run: Option<&Run>) -> Vec<Advice> {
        if let Some(lapse) = self.analysis.snapshot.lapse() {
            return vec![self.suggest_repair("To repair that", self.analysis.command(lapse.repair()))];
        }
        if self.analysis.snapshot.no_leader_since().is_some() {
            // Any other advice would be based on a stale status, or would need the controller.
            return self.for_outage();
        }
        if let Some(lapse) = self.analysis.assess().stuck.and_then(|stuck| stuck.lapse) {
            let text = "To let the built-in Job controller take over";
            return vec![self.suggest_repair(text, self.analysis.command(&lapse.repair))];
        }
        let steps = self.steps(health, run);
        let mut advice = Vec::from_iter(self.for_state(health, run));
        let run = run.filter(|_| health != Health::Invalid);
        if let Some(run) = run {
            advice.extend(self.for_cause(run, health, &steps));
            if !steps.is_outdated(run) {
                advice.extend(self.remedy(run));
                advice.extend(self.for_job(run));
            }
            advice.extend(self.for_lost_output(run));
            advice.extend(self.for_aborted_job(run));
        }
        advice.extend(self.for_old_templates(&steps));
        advice.extend(self.for_pile(&steps));
        advice.extend(self.for_rejected_backfill());
        for hung in &steps.hung {
            advice.extend(self.for_hung_job(hung));
        }
        if steps.resumes {
            advice.push(self.for_pause(health, &steps));
        }
        advice.extend(self.for_lost_runs(run, &steps));
        // Several Jobs can be stuck for the same reason.
        let mut seen = BTreeSet::new();
        advice.retain(|advice| seen.insert((advice.text.clone(), advice.command.clone())));
        advice
    }

    /// For the Jobs that an edit of the CronJob helps only once they are deleted.
    fn for_old_templates(&self, steps: &Steps<'_>) -> Vec<Advice> {
        let mut advice = steps.unstarted.as_ref().map(|jobs| self.for_unstarted_jobs(jobs)).unwrap_or_default();
        advice.extend(self.for_crash_loops(&steps.crashing));
        advice
    }

    fn for_rejected_backfill(&self) -> Option<Advice> {
        let open = self.analysis.history().scheduling.requests.iter().filter_map(|progress| progress.open.as_deref());
        open.filter_map(|open| open.rejected.as_ref()).next()?;
        Some(advise("Fix the quota, admission policy or field that rejects the Job of the backfill. It then goes on."))
    }

    fn for_outage(&self) -> Vec<Advice> {
        let pods = "get pods -A -l app.kubernetes.io/name=cronjob-controller".to_owned();
        let mut advice = vec![suggest_kubectl("Find out why the controller runs no CronJobs", pods)];
        if self.analysis.cronjob.adoption == Adoption::Marked {
            let release = self.analysis.command("release") + " --hand-back-jobs" + WITHOUT_POLICIES;
            advice.push(self.suggest_repair("To let the built-in controllers take over", release));
        }
        advice
    }

    /// Suggests a command that may be `release --without-policies`. That fails for an adopted CronJob with a policy, so
    /// such a CronJob gets the command without the flag, and a warning of what it loses.
    fn suggest_repair(&self, text: &str, arguments: String) -> Advice {
        let cronjob = &self.analysis.snapshot.cronjob;
        let is_kept = cronjob.adoption == Adoption::Marked && cronjob.policy().has_policy_annotation();
        if !is_kept || !arguments.contains(WITHOUT_POLICIES) {
            return suggest(text, arguments);
        }
        let text = format!(
            "{text}, you must give up this CronJob's policies. A run that they have skipped may then start at once, and \
             the containers lose CRONJOB_SCHEDULED_TIME. If that is acceptable"
        );
        suggest(text, arguments.replace(WITHOUT_POLICIES, ""))
    }

    /// For runs that pile up: three or more are active, and the oldest takes far too long.
    fn for_pile(&self, steps: &Steps<'_>) -> Vec<Advice> {
        let facts = self.analysis.facts(None);
        let Some(pile) = facts.pile() else { return Vec::new() };
        let Some(job) = self.analysis.snapshot.job_of(pile.oldest) else { return Vec::new() };
        if self.analysis.now < pile.limit
            || steps.needs_new_template(pile.oldest)
            || self.for_lost_pod(pile.oldest).is_some()
        {
            return Vec::new();
        }
        let logs = format!("{} --job {}", self.analysis.command("logs"), job.key.name);
        let mut advice = vec![suggest("Find out why the oldest Job does not end", logs)];
        if !self.has_time_limit() {
            advice.push(advise("Limit the runs with concurrencyPolicy Forbid or with activeDeadlineSeconds."));
        }
        advice
    }

    fn has_time_limit(&self) -> bool {
        let template = self.analysis.cronjob.spec.template.spec_json.as_deref().unwrap_or_default();
        let has_max_duration = self.analysis.cronjob.policy().max_duration.is_some()
            && self.analysis.snapshot.cronjob.controller == RunBy::Ours;
        has_max_duration || names_value(template, "activeDeadlineSeconds")
    }

    pub(super) fn for_aborted_job(&self, run: &Run) -> Option<Advice> {
        let job = self.analysis.snapshot.job_of(run).filter(|job| job.state() == Some(JobState::Aborted))?;
        let (name, namespace) = (&job.key.name, &job.key.namespace);
        let text = format!(
            "Delete its failed Pods and continue it with `vcctl job resume -N {name} -n {namespace}`, or delete it"
        );
        Some(suggest_kubectl(text, self.kubectl("delete job", name)))
    }

    /// For a CronJob that is invalid or outside its period, or that has missed a run for no known reason.
    fn for_state(&self, health: Health, run: Option<&Run>) -> Option<Advice> {
        if self.analysis.cronjob.deleting {
            return None;
        }
        let has_blocker = run.is_some_and(|run| run.blocked_by.is_some());
        let is_guess = self.analysis.snapshot.cronjob.controller != RunBy::Ours && !has_blocker;
        Some(match health {
            Health::Invalid => self.for_invalid(),
            Health::Paused if !self.needs_resume(health) => {
                advise(format!("To let runs start, change the annotation {PREFIX}not-before or not-after."))
            }
            Health::Overdue | Health::Missed if is_guess => {
                advise("If the schedule was edited after that time, the run was never due.")
            }
            _ => return None,
        })
    }

    fn for_pause(&self, health: Health, steps: &Steps<'_>) -> Advice {
        let text = match health {
            _ if self.resume_replaces_requested_run(steps) => {
                "The run that is due would replace a requested one. Wait until the requested runs have ended, then"
            }
            Health::Suspended | Health::Paused => "To let runs start again",
            _ => "Fix the failure, then",
        };
        suggest(text, self.analysis.command("resume"))
    }

    /// Points to the calendar's ConfigMap if the first error is there, and otherwise to the CronJob.
    fn for_invalid(&self) -> Advice {
        if self.analysis.plan.calendar().is_some_and(|calendar| calendar.is_unreadable()) {
            return suggest(
                "List what the controller lacks",
                format!("doctor -n {}", self.analysis.cronjob.key.namespace),
            );
        }
        if self.analysis.pending_runs.is_ok()
            && let Some(error) = self.analysis.plan.errors().next()
            && let ProblemKind::InvalidCalendar(field) = &error.kind
        {
            let config_map = format!("configmap {} -n {}", field.config_map.name, field.config_map.namespace);
            if field.path.is_some() {
                return suggest_kubectl("Correct the calendar", format!("edit {config_map}"));
            }
            let label = format!("label {config_map} {CALENDAR_LABEL}=true");
            return suggest_kubectl("Create the calendar if it is missing, then", label);
        }
        suggest_kubectl("Correct the field", self.kubectl("edit cronjob", &self.analysis.cronjob.key.name))
    }

    /// For a run that has no Job, or whose result is unknown.
    fn for_cause(&self, run: &Run, health: Health, steps: &Steps<'_>) -> Vec<Advice> {
        let key = &self.analysis.cronjob.key;
        let job = job_name(&key.name, run.scheduled_time);
        let admission = suggest(
            "Check whether the Job is admitted now",
            self.analysis.command("trigger") + " --direct --force --dry-run=server",
        );
        let controller = match self.analysis.snapshot.cronjob.controller {
            RunBy::Ours => suggest("Check the controller", format!("doctor -n {}", key.namespace)),
            _ => advise("Check that the cluster's CronJob controller is running, and read its log for that time."),
        };
        match run.skip_reason() {
            Some(Reason::Forbid | Reason::MaxActive) => self.for_blocker(run, steps),
            Some(Reason::Dependency) => self.for_upstream(run),
            Some(Reason::Pool) => Vec::from_iter(self.for_pool()),
            Some(Reason::CreateFailed) => {
                vec![advise("Fix the quota, admission policy or field that rejected the Job."), admission]
            }
            Some(Reason::NameTaken) if run.outcome == RunOutcome::Waiting => {
                vec![suggest_kubectl("If that Job is not needed", self.kubectl("delete job", &job))]
            }
            Some(Reason::Backlog) => {
                vec![advise(format!("The controller's requests are slow or queued. {SLOW_REQUESTS}"))]
            }
            Some(Reason::Deadline) => vec![controller, self.for_deadline()],
            Some(Reason::Superseded) if self.analysis.cronjob.needs_every_time() => vec![controller],
            Some(Reason::Superseded) => vec![
                controller,
                advise(format!(
                    "If each scheduled time needs a run of its own, set the annotation {PREFIX}missed-runs=all. A failed \
                     or missed time then also raises the alert CronJobIncomplete, which stays until that time has run or \
                     is dismissed."
                )),
            ],
            None if run.cause.is_some()
                || matches!(run.reason.as_deref(), Some(Run::OUTSTANDING | Run::DISMISSED | Run::UNRECORDED)) =>
            {
                Vec::new()
            }
            None if self.analysis.is_queued(run) => vec![self.for_queue()],
            None if run.outcome == RunOutcome::Unknown
                && Some(run.scheduled_time) <= self.analysis.history().log.trimmed_through =>
            {
                vec![advise(format!(
                    "Search the controller's log for {job}. A cloudevents receiver can keep every outcome."
                ))]
            }
            None if run.outcome == RunOutcome::Unknown => vec![advise(format!(
                "Search your logs for {}. Higher Job history limits and a longer TTL keep more runs visible.",
                run.job_name.as_deref().unwrap_or(&job)
            ))],
            None if run.job_name.is_none() && (health == Health::Overdue || run.outcome == RunOutcome::Skipped) => {
                let mut advice = vec![controller, admission];
                if run.outcome == RunOutcome::Waiting && self.analysis.snapshot.cronjob.controller == RunBy::Ours {
                    advice.push(advise(SLOW_REQUESTS));
                }
                advice
            }
            _ => Vec::new(),
        }
    }

    /// Names where the deadline is set. Any other value than 0 in the spec would end an adoption.
    fn for_deadline(&self) -> Advice {
        let is_annotated = self.analysis.cronjob.adoption == Adoption::Marked
            || self.analysis.cronjob.policy().starting_deadline_s.is_some();
        let field = if is_annotated {
            format!("the annotation {DEADLINE_ANNOTATION}")
        } else {
            "spec.startingDeadlineSeconds".to_owned()
        };
        advise(format!(
            "Raise the starting deadline in {field} if a late run is better than none. {LONGER_DEADLINE_CAN_REPEAT}"
        ))
    }

    fn for_queue(&self) -> Advice {
        if self.analysis.snapshot.cronjob.controller == RunBy::Ours {
            return advise(format!("Wait for its turn. To shorten the queue, spread the runs with {PREFIX}jitter."));
        }
        advise("Wait for its turn. To shorten the queue, adopt the CronJobs or spread their schedules.")
    }

    /// For a run that waits for a slot in its pool (annotation `pool`).
    fn for_pool(&self) -> Option<Advice> {
        let pool = self.analysis.cronjob.pool()?;
        let mut kinds = Vec::new();
        for flavor in Flavor::ALL {
            // kubectl rejects a kind that the cluster does not serve, so name only those in use.
            if flavor == self.analysis.snapshot.cronjob.flavor
                || self.analysis.pool().is_some_and(|state| state.uses(flavor))
            {
                kinds.push(format!("jobs.{}", wire(flavor).group));
            }
        }
        let kinds = kinds.join(",");
        let jobs = format!("get {kinds} -n {} -l {POOL_LABEL}={}", self.analysis.cronjob.key.namespace, pool.name);
        Some(suggest_kubectl("List the Jobs of the pool", jobs))
    }

    /// For a run that waits for another CronJob (annotation `after`) that has a problem.
    fn for_upstream(&self, run: &Run) -> Vec<Advice> {
        let (Some(neighbours), Some(name)) = (self.analysis.snapshot.neighbours.as_deref(), run.waits_for.last())
        else {
            return Vec::new();
        };
        let Some(root) = self.analysis.snapshot.upstream(neighbours, name).filter(|_| run.root_cause.is_some()) else {
            return Vec::new();
        };
        let mut advice = vec![suggest("Look into the root cause", format!("explain {}", root.cronjob.arguments()))];
        if run.outcome != RunOutcome::Waiting {
            return advice;
        }
        let root = CronJobSnapshot { neighbours: self.analysis.snapshot.neighbours.clone(), ..root };
        let root = Analysis::new(&root, self.analysis.as_of(), self.analysis.evidence);
        let Some(at) = self.awaited_time(run, &root) else { return advice };
        // Earlier runs can be waiting too, for other times of the upstream.
        let repair = self.analysis.chain_repair();
        let includes_upstream =
            !repair.upstreams.is_empty() || !repair.doubts.is_empty() || !repair.released.is_empty();
        if includes_upstream {
            advice.extend(self.for_outstanding());
        }
        if !repair.released.is_empty() {
            return advice;
        }
        let root = Advisor { analysis: &root };
        if !root.needs_repair_for(at) {
            advice.push(root.for_awaited_run(at));
        } else if !includes_upstream {
            advice.extend(root.for_repair_as_upstream());
        }
        advice
    }

    /// The scheduled time of `root` that keeps `run` waiting. If its own has succeeded, `run` waits behind an older run.
    fn awaited_time(&self, run: &Run, root: &Analysis<'_>) -> Option<WallTime> {
        let own = self.analysis.time_needed_from_root(run, run.last_time())?;
        let has_succeeded = root.run_at(own).is_some_and(|run| run.outcome == RunOutcome::Succeeded);
        match self.analysis.candidate {
            Some(oldest) if has_succeeded => self.analysis.time_needed_from_root(run, oldest),
            _ => Some(own),
        }
    }

    /// How this CronJob gets a success for the scheduled time `at`, for which another one waits.
    fn for_awaited_run(&self, at: WallTime) -> Advice {
        // The user does not see this CronJob's own advice here, so none of its Jobs counts as deleted.
        let steps = Steps { resumes: self.needs_resume(self.analysis.assess().health()), ..Steps::default() };
        if self.analysis.needs_every_time() {
            return self.for_awaited_time(at, steps.resumes);
        }
        let run = match self.analysis.run_at(at) {
            Some(run) if run.through.is_none() => run,
            _ => Run::new(at, RunOutcome::Skipped, RunSource::Inferred),
        };
        let make_up = self.make_up(&run, &steps);
        let mut advice = self.describe_make_up(&run, &make_up);
        let release =
            format!("Once that is fixed, a successful run of {} releases this one", self.analysis.cronjob.key.name);
        advice.text = match make_up {
            MakeUp::Trigger => format!("{release}. Unless one has started by then"),
            _ => format!("{release}. {}", advice.text),
        };
        advice
    }

    /// For a run that an active Job keeps or kept from starting.
    fn for_blocker(&self, run: &Run, steps: &Steps<'_>) -> Vec<Advice> {
        let mut advice = Vec::new();
        if let Some(name) = &run.blocked_by
            && let Some(job) = self.analysis.snapshot.job(name)
            && job.finish.is_none()
        {
            let age =
                text::duration((self.analysis.now - job.creation_time.unwrap_or(self.analysis.now)).num_seconds());
            let facts = self.analysis.facts(None);
            if facts.only_overruns(&job.key.name) {
                return vec![advise(format!(
                    "Job {name} has been running for {age}. If runs need that long, lengthen the interval or let them \
                     overlap."
                ))];
            }
            if facts.may_be_healthy(&job.key.name) {
                let text = format!("Job {name} has been running for {age}, and no success shows how long runs take");
                return vec![suggest(text, format!("{} --job {name}", self.analysis.command("logs")))];
            }
            if let Some(blocker) = self.analysis.blocker_of(run) {
                advice.extend(blocker.message.as_ref().map(|message| advise(format!("The active Job: {message}"))));
                if steps.needs_new_template(blocker) {
                    advice.extend(self.for_old_templates(steps));
                } else {
                    advice.extend(self.for_hung_job(blocker));
                }
                if steps.is_outdated(blocker) || self.for_lost_pod(blocker).is_some() {
                    return advice;
                }
            }
        }
        if self.has_time_limit() {
            return advice;
        }
        advice.push(match self.analysis.snapshot.cronjob.flavor {
            Flavor::Kubernetes => {
                advise("Limit how long a Job can block with spec.jobTemplate.spec.activeDeadlineSeconds.")
            }
            Flavor::Volcano => {
                advise(format!("Limit how long a Job can block with the annotation {PREFIX}max-duration."))
            }
        });
        advice
    }

    /// Where to look for details about the Job of `run`, or how to give it more time.
    fn for_job(&self, run: &Run) -> Option<Advice> {
        if self.for_lost_pod(run).is_some() {
            return None;
        }
        Some(match (run.outcome, self.analysis.snapshot.job_of(run)) {
            // More time does not help a Job that fails or cannot start.
            (RunOutcome::TimedOut | RunOutcome::Replaced, _) if run.cause.is_some() => return None,
            (RunOutcome::TimedOut, _) => advise(format!("If the Job needs more time, raise {PREFIX}max-duration.")),
            (RunOutcome::Replaced, _) => {
                advise("If Jobs must finish, use concurrencyPolicy Forbid or a longer interval.")
            }
            (RunOutcome::Failed | RunOutcome::Running, Some(job))
                if self.analysis.evidence.has_started_pod(job) && !self.has_yet_to_start(run) =>
            {
                suggest("Read its logs", format!("{} --job {}", self.analysis.command("logs"), job.key.name))
            }
            (RunOutcome::Running, Some(job))
                if run.cause.is_none()
                    && queue_message(
                        &self.analysis.snapshot.cronjob,
                        job,
                        self.analysis.evidence,
                        self.analysis.now,
                    )
                    .is_some() =>
            {
                self.for_queue()
            }
            (RunOutcome::Failed, _) if run.was_deleted_unfinished() => {
                advise("Find out what deletes its running Jobs, such as a cleaner or a Git sync that prunes them.")
            }
            (RunOutcome::Failed, _) if has_no_logs(run) || run.was_deleted_stuck() => return None,
            (RunOutcome::Failed, Some(job)) if self.analysis.evidence.has_no_pods(job) => {
                run.output().is_none().then(|| advise("Its Pods are deleted, and their logs with them."))?
            }
            (RunOutcome::Failed | RunOutcome::Running, Some(job)) => {
                suggest_kubectl("Inspect the Job", self.kubectl("describe job", &job.key.name))
            }
            (RunOutcome::Failed, None) if self.analysis.snapshot.jobs.is_some() && run.output().is_none() => {
                advise("The Job is deleted. A higher failedJobsHistoryLimit and a longer TTL keep failed Jobs.")
            }
            _ => return None,
        })
    }

    /// Whether `run` has failed in a container whose output cannot be read any more.
    fn has_lost_output(&self, run: &Run) -> bool {
        let are_pods_gone = match self.analysis.snapshot.job_of(run) {
            Some(job) => self.analysis.evidence.has_no_pods(job),
            None => self.analysis.snapshot.jobs.is_some(),
        };
        let has_exit_code = run.cause.as_ref().is_some_and(|cause| cause.exit_code.is_some());
        let has_failed = run.outcome == RunOutcome::Failed || has_exit_code;
        let had_output = !has_no_logs(run) && !run.was_deleted_stuck();
        are_pods_gone && has_failed && had_output && run.output().is_none()
    }

    /// What to configure so that the end of the log is kept for the next failure.
    fn for_lost_output(&self, run: &Run) -> Vec<Advice> {
        if !self.has_lost_output(run) {
            return Vec::new();
        }
        if let Some(unread) = run.cause.as_ref().and_then(|cause| cause.unread_log) {
            return vec![advise(format!("The controller got no output from the log, because {}.", unread.why()))];
        }
        let cronjob = &self.analysis.snapshot.cronjob;
        let is_ours = cronjob.controller == RunBy::Ours;
        let mut advice = Vec::new();
        match cronjob.policy().keep_output {
            KeepOutput::No => return advice,
            KeepOutput::Yes => {}
            KeepOutput::Unset => {
                let text = if is_ours || self.analysis.snapshot.is_observed() {
                    "To keep the end of the log next time, for all who may read the CronJob"
                } else {
                    "To keep the end of the log next time, let cronjob-controller observe it, and"
                };
                let annotate = self.kubectl("annotate cronjob", &cronjob.key.name);
                advice.push(suggest_kubectl(text, format!("{annotate} {PREFIX}keep-output=true --overwrite")));
            }
        }
        let is_observed_without_logs =
            self.analysis.snapshot.is_observed() && !self.analysis.history().reports.reads_logs;
        if is_observed_without_logs && !has_output_policy(&cronjob.spec.template) {
            advice.push(advise("To keep the end of the log, the controller needs the chart value readLogs=true."));
        }
        if advice.is_empty() {
            advice.push(advise(
                "No output is kept. Only the last failure has any, and only if its container wrote some and failed.",
            ));
        }
        advice
    }

    /// The arguments of a `kubectl` command for an object in this CronJob's API group and namespace.
    pub(super) fn kubectl(&self, verb_and_kind: &str, name: &str) -> String {
        let group = wire(self.analysis.snapshot.cronjob.flavor).group;
        format!("{verb_and_kind}.{group} {name} -n {}", self.analysis.cronjob.key.namespace)
    }
}
