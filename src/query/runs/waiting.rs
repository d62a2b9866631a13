//! Explains a run that waits for other CronJobs.
//!
//! With the annotation `after`, a run waits for an *upstream* CronJob to succeed, which may itself wait for another.
//! [`Analysis::with_root_cause`] follows that chain to its end, and describes what it finds there. With the annotation
//! `pool`, a run waits for a slot, and the description names the Jobs that hold the slots.

use std::sync::Arc;

use chrono::TimeDelta;

use super::analysis::Analysis;
use crate::health::{GRACE, HealthReason, assess};
use crate::model::{Flavor, ObjectKey, Reason, SkipCause, WallTime, earlier_of};
use crate::plan::{Budget, Prospect, RequestKind, RunRequest, Upstream, UpstreamObstacle, upstream_apis};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Health, Neighbours, PoolState, Run, RunOutcome, text};

/// How many upstreams are followed.
pub(super) const LONGEST_CHAIN: usize = 100;
/// How many upstreams or Jobs a message names.
const NAMED: usize = 3;
/// How long a run may wait for a later run of its upstream, if the one that it needs does not exist.
const LONGEST_WAIT: TimeDelta = TimeDelta::hours(1);
/// How long a run may wait for an upstream that has no visible problem. Most problems show much sooner, by the
/// upstream's own limits.
const LONGEST_ROUTINE_WAIT: TimeDelta = TimeDelta::hours(24);

/// A run that waits or has waited for an upstream.
pub(super) struct Waiter {
    /// Its scheduled time.
    pub(super) at: WallTime,
    /// The kind of its request, unless it is a scheduled run.
    pub(super) request: Option<RequestKind>,
    /// Since when it could have started.
    pub(super) due: WallTime,
}

impl Waiter {
    fn scheduled(at: WallTime) -> Self {
        Self { at, request: None, due: at }
    }

    pub(super) fn of_backfill(at: WallTime) -> Self {
        Self { request: Some(RequestKind::Run), ..Self::scheduled(at) }
    }
}

/// The state of the CronJob at the end of a chain of waits.
struct Root {
    /// Completes a sentence after the CronJob's name or after "which".
    text: String,
    /// One word for what a user has to repair, if anything.
    problem: Option<String>,
    /// When the run that the chain waits for has succeeded.
    succeeded: Option<WallTime>,
}

impl Root {
    fn harmless(text: impl Into<String>) -> Self {
        Self { text: text.into(), problem: None, succeeded: None }
    }

    fn problem(text: String, word: impl Into<String>) -> Self {
        Self { text, problem: Some(word.into()), succeeded: None }
    }

    /// When the wait of a run that was due at `due` has lasted too long, and the problem that it then is.
    fn limit(&self, due: WallTime) -> (WallTime, Self) {
        if let Some(succeeded) = self.succeeded {
            let text = "has succeeded according to its status, but neither its history nor a Job shows for which run";
            return (succeeded.max(due) + GRACE, Self::problem(text.to_owned(), "UpstreamResultLost"));
        }
        let text = format!("{}, after a wait of more than a day", self.text);
        (due + LONGEST_ROUTINE_WAIT, Self::problem(text, "UpstreamOverdue"))
    }

    /// The problem of `run`, as in "failed: Container main was OOM-killed".
    fn problem_of(verb: &str, run: &Run) -> Self {
        let word = match run.label() {
            Some(label) => label.to_owned(),
            None => run.outcome.to_string(),
        };
        Self::problem(with_message(verb, run), word)
    }
}

fn with_message(verb: &str, run: &Run) -> String {
    match &run.message {
        Some(message) => format!("{verb}: {message}"),
        None => verb.to_owned(),
    }
}

pub(in crate::query) fn waits_for_slot(run: &Run) -> bool {
    run.outcome == RunOutcome::Waiting && run.skip_reason() == Some(Reason::Pool)
}

/// As in "load waits for clean, which waits for extract". The middle of a long `chain` is left out.
fn describe_chain(cronjob: &str, verb: &str, chain: &[Arc<str>]) -> String {
    let mut message = format!("{cronjob} {verb} {}", chain[0]);
    for (index, name) in chain.iter().enumerate().skip(1) {
        if index < NAMED - 1 || chain.len() == NAMED {
            message += &format!(", which {verb} {name}");
        } else if index == chain.len() - 1 {
            message += &format!(", and through {} more for {name}", chain.len() - NAMED);
        }
    }
    message
}

impl CronJobSnapshot {
    /// This CronJob as the upstream of another.
    pub(in crate::query) fn as_upstream(&self, as_of: AsOf) -> Upstream {
        Upstream { flavor: self.cronjob.flavor, plan: self.plan(as_of), jobs: self.jobs.clone().unwrap_or_default() }
    }

    /// The upstream `name` of a CronJob of the API `flavor` in this namespace.
    pub(in crate::query) fn find_upstream(
        &self,
        neighbours: &dyn Neighbours,
        flavor: Flavor,
        name: &Arc<str>,
        as_of: AsOf,
    ) -> Option<Upstream> {
        let key = ObjectKey::new(self.cronjob.key.namespace.clone(), name.clone());
        let snapshot = upstream_apis(flavor).into_iter().find_map(|flavor| neighbours.find(flavor, &key))?;
        Some(snapshot.as_upstream(as_of))
    }

    /// For each of `times` that an upstream keeps a request of this `kind` from starting now, why it does.
    pub(crate) fn backfill_obstacles(
        &self,
        as_of: AsOf,
        kind: RequestKind,
        times: &[WallTime],
    ) -> Vec<(WallTime, UpstreamObstacle)> {
        let Some(neighbours) = self.neighbours.as_deref().filter(|neighbours| neighbours.is_complete()) else {
            return Vec::new();
        };
        let evidence = Evidence::default();
        let analysis = Analysis::new(self, as_of, &evidence);
        times.iter().filter_map(|&at| Some((at, analysis.upstream_obstacle(neighbours, at, Some(kind))?))).collect()
    }

    /// Describes the pool in which this CronJob waits for a slot. That is a problem only if all Jobs in it are stuck.
    fn pool_wait(&self, neighbours: &dyn Neighbours) -> Option<Root> {
        let key = self.pool_key()?;
        let PoolState { limit, holders, queue, .. } = neighbours.pool(&key)?;
        let position = match self.queue_entry().and_then(|entry| queue.binary_search(&entry).ok()) {
            Some(index) => format!(", place {} of {} in the queue", index + 1, queue.len()),
            None => String::new(),
        };
        let mut text = format!("waits for a slot in pool {} (limit {limit}{position})", key.name);
        let jobs: Vec<&str> = holders.iter().take(NAMED).map(|holder| &*holder.job_name).collect();
        match holders.len() {
            0 => {}
            1 => text += &format!(", held by Job {}", jobs[0]),
            2..=NAMED => text += &format!(", held by Jobs {}", jobs.join(", ")),
            count => text += &format!(", held by Jobs {} and {} more", jobs.join(", "), count - NAMED),
        }
        if holders.iter().all(|holder| holder.stuck.is_some())
            && let Some(first) = holders.first()
            && let Some(cause) = &first.stuck
        {
            text += &format!(". Job {} is stuck: {cause}", first.job_name);
            return Some(Root::problem(text, cause.kind.as_str()));
        }
        Some(Root::harmless(text))
    }
}

impl Analysis<'_> {
    /// See [`CronJobSnapshot::as_upstream`]. This does not build the plan again.
    fn as_upstream(&self) -> Upstream {
        let jobs = self.snapshot.jobs.clone().unwrap_or_default();
        Upstream { flavor: self.snapshot.cronjob.flavor, plan: self.plan.clone(), jobs }
    }

    /// Why an upstream keeps the run for `at` from starting, judged from the upstreams' current state. `request` is the
    /// kind of its request, unless it is a scheduled run.
    pub(in crate::query) fn upstream_obstacle(
        &self,
        neighbours: &dyn Neighbours,
        at: WallTime,
        request: Option<RequestKind>,
    ) -> Option<UpstreamObstacle> {
        if self.snapshot.after().is_empty() {
            return None;
        }
        let find = |flavor, name: &Arc<str>| self.snapshot.find_upstream(neighbours, flavor, name, self.as_of());
        self.plan.upstream_obstacle(self.snapshot.cronjob.flavor, &self.plan.need(at, request), &find)
    }

    /// The wait that the controller has stored in the history for the run scheduled `at`.
    pub(in crate::query) fn stored_wait(&self, at: WallTime) -> Option<SkipCause> {
        let blocked = self.history().scheduling.blocked.as_ref()?;
        if !blocked.cause.reason.is_wait() || blocked.since > at {
            return None;
        }
        let still_applies = match blocked.cause.reason {
            Reason::Backlog => !self.snapshot.is_observed(),
            _ => self.snapshot.is_coordinated(),
        };
        still_applies.then(|| blocked.cause.clone())
    }

    /// The wait that the state of the other CronJobs implies for the pending run scheduled `at`.
    pub(in crate::query) fn implied_wait(&self, at: WallTime) -> Option<SkipCause> {
        let neighbours = self.snapshot.neighbours.as_deref()?;
        if let Some(obstacle) = self.upstream_obstacle(neighbours, at, None) {
            return Some(obstacle.cause);
        }
        let pool = self.pool()?;
        if pool.holders.len() < pool.limit as usize {
            return None;
        }
        Some(SkipCause::with_job(Reason::Pool, Some(pool.holders.first()?.job_name.clone())))
    }

    pub(in crate::query) fn pool(&self) -> Option<&PoolState> {
        self.snapshot.neighbours.as_ref()?.pool(&self.snapshot.pool_key()?)
    }

    /// Adds what the other CronJobs show about a run that waits or has waited for them.
    pub(in crate::query) fn with_root_cause(&self, mut run: Run) -> Run {
        let Some(neighbours) = self.snapshot.neighbours.as_deref().filter(|_| self.snapshot.is_coordinated()) else {
            return run;
        };
        let name = &self.cronjob.key.name;
        if waits_for_slot(&run) {
            if let Some(Root { text, problem, .. }) = self.snapshot.pool_wait(neighbours) {
                run.message = Some(format!("{name} {text}"));
                run.root_cause = problem;
            }
            return run;
        }
        let at = if run.outcome == RunOutcome::Waiting { self.first_in_line(run.last_time()) } else { run.last_time() };
        self.with_end_of_chain(neighbours, run, &Waiter::scheduled(at))
    }

    /// Adds the chain to `run`, which names its first upstream, and describes the end of that chain.
    pub(super) fn with_end_of_chain(&self, neighbours: &dyn Neighbours, mut run: Run, waiter: &Waiter) -> Run {
        let Some(first) = run.waits_for.first().cloned() else { return run };
        let (name, is_current) = (&self.cronjob.key.name, run.outcome == RunOutcome::Waiting);
        let mut chain = vec![first];
        let Some((mut root, _)) = self.follow_chain(neighbours, &mut chain, waiter, is_current) else {
            return run;
        };
        if is_current && root.problem.is_none() {
            let (limit, overdue) = root.limit(waiter.due);
            if limit <= self.now {
                root = overdue;
            } else {
                run.routine_until = Some(limit);
            }
        }
        let verb = match run.skip_reason() {
            Some(Reason::UpstreamSkipped) => "runs after",
            _ if is_current => "waits for",
            _ => "waited for",
        };
        Run {
            message: Some(format!("{}, which {}", describe_chain(name, verb, &chain), root.text)),
            root_cause: root.problem,
            waits_for: chain,
            ..run
        }
    }

    /// The pending run that has to start before that of `at` can. Under `missed-runs: all`, that is the oldest one.
    fn first_in_line(&self, at: WallTime) -> WallTime {
        earlier_of(at, self.candidate.filter(|_| self.needs_every_time()))
    }

    /// Describes this CronJob as the end of a chain, if one of its backfills has yet to run or finish the time `at`.
    fn backfill_as_root(&self, at: WallTime) -> Option<Root> {
        let history = self.history();
        let active = history.scheduling.requests.iter().find(|progress| progress.owed_times().any(|time| time == at));
        let requested = || match self.plan.prospects(history).of(at) {
            Some(Prospect::Repetition(id)) if self.outstanding.contains(at) => Some(id),
            _ => self.plan.prospects(history).request_for(at, RequestKind::Run),
        };
        let id = active.map(|progress| progress.id.clone()).or_else(requested)?;
        let text = format!("has yet to run {} for its backfill run.{id}", text::time(at, self.zone));
        if let Some(HealthReason { health, message, cause, .. }) = self.assess().stuck {
            return Some(Root::problem(format!("{text}: {message}"), cause.unwrap_or_else(|| health.to_string())));
        }
        // Only its own assessment has followed the chain further up.
        if history.incident().stuck.as_ref().is_some_and(|stuck| stuck.request.as_ref() == Some(&id)) {
            return Some(Root::problem(format!("{text}, which is stuck"), Health::Blocked.to_string()));
        }
        Some(Root::harmless(text))
    }

    /// Describes this CronJob as the end of a chain, if it owes the time `at` and nothing is going to run that.
    /// `is_for_backfill` says that a backfill waits for it, to which the time's scheduled run may not matter.
    fn debt_as_root(&self, at: WallTime, is_for_backfill: bool) -> Option<Root> {
        let time = text::time(at, self.zone);
        if !self.is_ours() {
            let is_requested = |backfill: &RunRequest| self.plan.rest_of(backfill, self.history()).contains(&at);
            let is_owed = self.outstanding.may_contain(at)
                || self.cronjob.erased_backfills(self.history()).iter().any(is_requested);
            let text = format!("has had no success for {time}, and cannot run that time until it is adopted again");
            return is_owed.then(|| Root::problem(text, "UpstreamReleased"));
        }
        self.loss_as_root(at, is_for_backfill)
    }

    /// Describes this CronJob as the end of a chain, if the time `at` is outstanding and its scheduled run does not say why.
    fn loss_as_root(&self, at: WallTime, is_for_backfill: bool) -> Option<Root> {
        let is_pending = || self.plan.prospects(self.history()).of(at) == Some(Prospect::Scheduled);
        if !self.outstanding.may_contain(at) || !is_for_backfill && (self.is_recorded(at) || is_pending()) {
            return None;
        }
        // The chain goes on to its own upstream.
        if !is_for_backfill && self.history().past().lacking_upstream(at).is_some() {
            return None;
        }
        let time = text::time(at, self.zone);
        let last_run = self
            .recorded
            .iter()
            .filter(|run| run.covers(at) && run.outcome.is_failure())
            .max_by_key(|run| run.created());
        Some(match last_run {
            Some(run) => Root::problem_of("failed", run),
            None => Root::problem(format!("has had no success for {time}"), "UpstreamIncomplete"),
        })
    }

    /// The scheduled time of the last CronJob in the chain of `run` that this CronJob's time `waiting` needs.
    pub(in crate::query) fn time_needed_from_root(&self, run: &Run, waiting: WallTime) -> Option<WallTime> {
        let neighbours = self.snapshot.neighbours.as_deref()?;
        let mut chain = vec![run.waits_for.first()?.clone()];
        let (_, at) = self.follow_chain(neighbours, &mut chain, &Waiter::scheduled(waiting), true)?;
        Some(at)
    }

    /// Appends to `chain` each further upstream that the last one waits for, and describes the end of the chain.
    /// Also returns the scheduled time that is needed there, or `None` if the first upstream cannot be found.
    ///
    /// `is_current` says that the `waiter` is still waiting, and was not skipped.
    fn follow_chain(
        &self,
        neighbours: &dyn Neighbours,
        chain: &mut Vec<Arc<str>>,
        waiter: &Waiter,
        is_current: bool,
    ) -> Option<(Root, WallTime)> {
        let (mut at, mut need) = (waiter.at, self.plan.need(waiter.at, waiter.request));
        let mut snapshot = self.snapshot.upstream(neighbours, chain.first()?)?;
        loop {
            let upstream = Analysis::new(&snapshot, self.as_of(), self.evidence);
            if !is_current && upstream.plan.lost_to_clock_change(at).is_some() {
                return Some((Root::harmless("had no run, because the clocks went forward"), at));
            }
            let supplier = upstream.as_upstream();
            at = supplier.awaited_time(&need).unwrap_or(at);
            let is_for_backfill = waiter.request.is_some();
            let root = match (supplier.counts_periods(&need), is_current) {
                (false, _) => None,
                (true, true) => upstream.backfill_as_root(at).or_else(|| upstream.debt_as_root(at, is_for_backfill)),
                (true, false) => upstream.loss_as_root(at, is_for_backfill),
            };
            if let Some(root) = root {
                return Some((root, at));
            }
            let unrecorded = upstream.newest_unrecorded();
            let may_stand_in = is_current && !supplier.counts_periods(&need);
            let needed = if may_stand_in { upstream.run_since(at, unrecorded.as_ref()) } else { upstream.run_at(at) };

            if let Some(run) = &needed
                && let Some(name) = upstream.awaited_upstream(neighbours, run, at)
                && chain.len() < LONGEST_CHAIN
                && !chain.contains(&name)
                && let Some(next) = snapshot.upstream(neighbours, &name)
            {
                if may_stand_in {
                    at = at.max(run.last_time());
                }
                need = upstream.plan.need(if is_current { upstream.first_in_line(at) } else { at }, None);
                chain.push(next.cronjob.key.name.clone());
                snapshot = next;
                continue;
            }

            if needed.as_ref().is_some_and(waits_for_slot)
                && let Some(root) = snapshot.pool_wait(neighbours)
            {
                return Some((root, at));
            }
            let root = upstream.describe_as_root(needed.as_ref(), unrecorded.as_ref(), is_current);
            let is_idle = is_current && needed.is_none() && root.problem.is_none();
            if is_idle && let Some(not_due) = self.not_due(&upstream, at, waiter.due) {
                return Some((not_due, at));
            }
            return Some((root, at));
        }
    }

    /// The newest run at or after the time `at`. A later or a manual run can still release a dependent that waits.
    fn run_since(&self, at: WallTime, unrecorded: Option<&Run>) -> Option<Run> {
        unrecorded.into_iter().chain(&self.recorded).find(|run| run.last_time() >= at).cloned()
    }

    /// The run that was scheduled `at`. It is inferred if necessary, because a skip may not be recorded yet.
    pub(in crate::query) fn run_at(&self, at: WallTime) -> Option<Run> {
        if let Some(run) = self.scheduled().find(|run| run.covers(at)) {
            return Some(run.clone());
        }
        if Some(at) <= self.snapshot.cronjob.creation_time {
            return self.remembered_run(at);
        }
        Some(self.infer(self.pending_runs.as_ref().ok()?, at))
    }

    /// The name of the upstream that `run` waits or waited for. If a waiting run has no known reason, it is derived
    /// from the upstreams' state for the time `at`.
    fn awaited_upstream(&self, neighbours: &dyn Neighbours, run: &Run, at: WallTime) -> Option<Arc<str>> {
        if let Some(name) = run.waits_for.first() {
            return Some(name.clone());
        }
        if run.outcome != RunOutcome::Waiting || run.reason.is_some() {
            return None;
        }
        self.upstream_obstacle(neighbours, at, None)?.cause.job_name
    }

    /// For an `upstream` that has no run for the time `needed`: the problem, if its next run comes too late for our run
    /// that is scheduled at `waiting`.
    fn not_due(&self, upstream: &Analysis<'_>, needed: WallTime, waiting: WallTime) -> Option<Root> {
        let upstream_next = upstream.pending_runs.as_ref().ok()?.next_run(&mut Budget::full());
        let own_next = self.pending_runs.as_ref().ok()?.times_after(waiting).next();
        let limit = earlier_of(waiting + LONGEST_WAIT, own_next);
        let when = match upstream_next {
            Some(next) if next < limit => return None,
            Some(next) => format!("before {}", text::time(next, upstream.zone)),
            None => "again".to_owned(),
        };
        let text = format!("has no run for {} and is not due {when}", text::time(needed, upstream.zone));
        Some(Root::problem(text, "UpstreamNotDue"))
    }

    /// Describes this CronJob as the end of a chain. `needed` is its run that the chain waits for, if that exists.
    fn describe_as_root(&self, needed: Option<&Run>, unrecorded: Option<&Run>, is_current: bool) -> Root {
        if let Some(run) = needed {
            if run.outcome.is_failure() {
                return Root::problem_of("failed", run);
            }
            if run.outcome == RunOutcome::Skipped && run.is_skipped_by_user() && !is_current {
                return Root::harmless(with_message("was skipped", run));
            }
        }
        if is_current && let Some(HealthReason { health, message, cause, .. }) = self.why_stalled(unrecorded) {
            let text = format!("is {}: {message}", health.as_str().to_lowercase());
            return Root::problem(text, cause.unwrap_or_else(|| health.to_string()));
        }
        if let Some(run) = needed {
            match run.outcome {
                RunOutcome::Skipped => return Root::problem_of("was skipped", run),
                RunOutcome::Unknown if run.reason.as_deref() == Some(Run::DISMISSED) => {
                    return Root::problem("has had its time dismissed".to_owned(), Run::DISMISSED);
                }
                RunOutcome::Unknown => return Root::problem_of("has no known result", run),
                RunOutcome::Running => return Root::harmless("is still running"),
                RunOutcome::Succeeded if is_current => {
                    let succeeded = run.ended().or(self.cronjob.status.last_successful_time);
                    let is_recorded =
                        self.history().succeeded_with(self.snapshot.jobs.iter().flatten().map(|job| &**job))
                            >= Some(run.scheduled_time);
                    return Root {
                        succeeded: succeeded.filter(|_| !is_recorded),
                        ..Root::harmless("has just succeeded")
                    };
                }
                RunOutcome::Succeeded => return Root::harmless("succeeded too late"),
                RunOutcome::Waiting if run.reason.is_some() => return Root::harmless(with_message("waits", run)),
                _ => {}
            }
        }
        if !is_current {
            return Root::harmless("has no record of that run");
        }
        // Jitter delays its first run, or it was created after the needed time.
        if needed.is_none() && self.scheduled().next().is_none() {
            return Root::harmless("has not run yet");
        }
        Root::harmless("has not started")
    }

    /// Why this CronJob makes no progress now: it is suspended, its controller has no leader, or a run is stuck.
    fn why_stalled(&self, unrecorded: Option<&Run>) -> Option<HealthReason> {
        let assessment = assess(&self.facts(unrecorded));
        let has_no_leader = self.snapshot.no_leader_since().is_some();
        let mut reasons = assessment.stop.into_iter().chain(assessment.shown);
        reasons.find(|reason| has_no_leader || reason.health == Health::Suspended).or(assessment.stuck)
    }
}
