//! What a run waits for, followed to its root cause.

use std::sync::Arc;

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::{AsOf, Health, Neighbours, Outcome, PoolState, Run, Subject, text};
use crate::health::{Concern, assess};
use crate::model::{Cause, Reason, WallTime};
use crate::plan::{Budget, Supply};

/// How many upstreams are followed.
const LONGEST_CHAIN: usize = 100;
/// How many upstreams or Jobs a message names.
const NAMED: usize = 3;
/// How long a run may wait for a later run of its upstream, when the needed one does not exist.
const LONGEST_WAIT: TimeDelta = TimeDelta::hours(1);

/// The end of a chain.
struct Root {
    /// It follows "which".
    text: String,
    /// One word for what a user has to repair, if anything.
    problem: Option<String>,
}

impl Subject {
    fn upstream_obstacle(&self, neighbours: &dyn Neighbours, at: WallTime, as_of: AsOf) -> Option<Cause> {
        Supply::obstacle(self.after(), |name| {
            let Some(upstream) = self.upstream(neighbours, name) else { return Supply::Awaited };
            upstream.plan(as_of).supply(at, upstream.jobs.iter().flatten().map(|job| &**job))
        })
    }
}

impl Analysis<'_> {
    /// The wait that the controller has stored for the run at `at`.
    pub(super) fn stored_wait(&self, at: WallTime) -> Option<Cause> {
        let blocked = self.history().blocked.as_ref().filter(|it| it.cause.reason.is_wait() && it.since <= at)?;
        let still_applies = match blocked.cause.reason {
            Reason::Backlog => !self.subject.is_observed(),
            _ => self.subject.is_coordinated(),
        };
        still_applies.then(|| blocked.cause.clone())
    }

    /// The wait that the other CronJobs imply for the pending run at `at`.
    pub(super) fn implied_wait(&self, at: WallTime) -> Option<Cause> {
        let upstream = self.subject.upstream_obstacle(self.subject.neighbours.as_deref()?, at, self.as_of());
        let pool = || self.pool().filter(|pool| pool.holders.len() >= pool.limit as usize);
        upstream.or_else(|| Some(Cause::with_job(Reason::Pool, Some(pool()?.holders.first()?.job.clone()))))
    }

    pub(super) fn pool(&self) -> Option<&PoolState> {
        self.subject.neighbours.as_ref()?.pool(&self.subject.pool_key()?)
    }

    /// Adds what the other CronJobs show about a run that waits or has waited for them.
    pub(super) fn with_root_cause(&self, mut run: Run) -> Run {
        let (name, is_current) = (&self.cronjob.key.name, run.outcome == Outcome::Waiting);
        let Some(neighbours) = self.subject.neighbours.as_deref() else { return run };
        if run.skip_reason() == Some(Reason::Pool) && is_current {
            if let Some(Root { text, problem }) = self.slot(neighbours, self.subject) {
                (run.message, run.root_cause) = (Some(format!("{name} {text}")), problem);
            }
            return run;
        }
        let Some(first) = run.waits_for.first().cloned() else { return run };
        let mut chain = vec![first];
        let Some(root) = self.follow(neighbours, &mut chain, run.last_time(), is_current) else { return run };
        let verb = match run.skip_reason() {
            Some(Reason::UpstreamSkipped) => "runs after",
            _ if is_current => "waits for",
            _ => "waited for",
        };
        let mut message = format!("{name} {verb} {}", chain[0]);
        for (index, name) in chain.iter().enumerate().skip(1) {
            if index < NAMED - 1 || chain.len() == NAMED {
                message += &format!(", which {verb} {name}");
            } else if index == chain.len() - 1 {
                message += &format!(", and through {} more for {name}", chain.len() - NAMED);
            }
        }
        Run {
            message: Some(format!("{message}, which {}", root.text)),
            root_cause: root.problem,
            waits_for: chain,
            ..run
        }
    }

    /// Extends `chain` by each upstream that waits itself. `None`: its last CronJob cannot be seen.
    fn follow(
        &self,
        neighbours: &dyn Neighbours,
        chain: &mut Vec<Arc<str>>,
        waiting: WallTime,
        is_current: bool,
    ) -> Option<Root> {
        let mut at = waiting;
        let mut subject = self.subject.upstream(neighbours, chain.first()?)?;
        loop {
            let upstream = Analysis::new(&subject, self.as_of(), self.evidence);
            if upstream.plan.lost_to_clock_change(at).is_some() && !is_current {
                return Some(Root { text: "had no run, because the clocks went forward".to_owned(), problem: None });
            }
            at = upstream.plan.needed_for(at).unwrap_or(at);
            // A later run or a repair can still release a run that waits.
            let counts =
                |run: &&Run| if is_current { run.last_time() >= at } else { run.request.is_none() && run.covers(at) };
            let pending = upstream.newest_unrecorded();
            // Its own skip may not be recorded yet.
            let agenda =
                upstream.agenda.as_ref().ok().filter(|_| !is_current && Some(at) > subject.cronjob.creation_time);
            let inferred = agenda.map(|agenda| upstream.infer(agenda, at));
            let run = pending.iter().filter(|_| is_current).chain(&upstream.recorded).chain(&inferred).find(counts);
            let implied = || {
                let is_pending = run.is_some_and(|run| run.outcome == Outcome::Waiting && run.reason.is_none());
                subject.upstream_obstacle(neighbours, at, self.as_of()).filter(|_| is_pending)?.job
            };
            let next = run.and_then(|run| run.waits_for.first().cloned()).or_else(implied);
            let next = next.filter(|name| chain.len() < LONGEST_CHAIN && !chain.contains(name));
            let Some(next) = next.and_then(|name| subject.upstream(neighbours, &name)) else {
                let slot = run.filter(|run| run.outcome == Outcome::Waiting && run.skip_reason() == Some(Reason::Pool));
                let slot = slot.and_then(|_| self.slot(neighbours, &subject));
                let root = slot.unwrap_or_else(|| upstream.root(run, pending.as_ref(), is_current));
                let is_idle = is_current && run.is_none() && root.problem.is_none();
                return is_idle.then(|| self.not_due(&upstream, at, waiting)).flatten().or(Some(root));
            };
            at = run.map_or(at, |run| run.last_time().max(at));
            chain.push(next.cronjob.key.name.clone());
            subject = next;
        }
    }

    /// The problem if `upstream` will have no run for the time `needed`, and its next comes too late for our run at `waiting`.
    fn not_due(&self, upstream: &Analysis<'_>, needed: WallTime, waiting: WallTime) -> Option<Root> {
        let next = upstream.agenda.as_ref().ok()?.next_run(&mut Budget::full());
        let own = self.agenda.as_ref().ok()?.times_after(waiting).next();
        let limit = own.into_iter().fold(waiting + LONGEST_WAIT, WallTime::min);
        let when = next.map_or("again".to_owned(), |next| format!("before {}", text::time(next, upstream.zone)));
        let text = format!("has no run for {} and is not due {when}", text::time(needed, upstream.zone));
        next.is_none_or(|next| next >= limit).then(|| Root { text, problem: Some("UpstreamNotDue".to_owned()) })
    }

    /// The state of this upstream, whose needed `run` waits for no other.
    fn root(&self, run: Option<&Run>, pending: Option<&Run>, is_current: bool) -> Root {
        let problem = |text: String, word: String| Root { text, problem: Some(word) };
        let plain = |text: &str| Root { text: text.to_owned(), problem: None };
        let about = |verb: &str, run: &Run| {
            let text = run.message.iter().fold(verb.to_owned(), |verb, message| format!("{verb}: {message}"));
            problem(text, run.label().map_or_else(|| run.outcome.to_string(), str::to_owned))
        };
        let assessment = is_current.then(|| assess(&self.facts(pending)));
        let is_stopped = |it: &Concern| it.health == Health::Suspended || self.subject.no_leader_since().is_some();
        let stopped = assessment.and_then(|it| it.stop.into_iter().chain(it.shown).find(is_stopped).or(it.stuck));
        match (run, run.map(|run| run.outcome), stopped) {
            (Some(run), Some(Outcome::Failed | Outcome::TimedOut | Outcome::Replaced), _) => about("failed", run),
            (Some(run), Some(Outcome::Skipped), _) if run.is_deliberate() && !is_current => {
                Root { problem: None, ..about("was skipped", run) }
            }
            (_, _, Some(Concern { health, message, cause, .. })) => problem(
                format!("is {}: {message}", health.as_str().to_lowercase()),
                cause.unwrap_or_else(|| health.to_string()),
            ),
            (Some(run), Some(Outcome::Skipped), _) => about("was skipped", run),
            (Some(run), Some(Outcome::Unknown), _) => about("has no known result", run),
            (_, Some(Outcome::Running), _) => plain("is still running"),
            (_, Some(Outcome::Succeeded), _) => {
                plain(if is_current { "has just succeeded" } else { "succeeded too late" })
            }
            (Some(run), Some(Outcome::Waiting), _) if run.reason.is_some() => {
                Root { problem: None, ..about("waits", run) }
            }
            _ if !is_current => plain("has no record of that run"),
            // Its offset delays the run, or it was created after that time.
            (None, ..) if self.scheduled().next().is_none() => plain("has not run yet"),
            _ => plain("has not started"),
        }
    }

    /// The state of the pool that `waiter` waits for.
    fn slot(&self, neighbours: &dyn Neighbours, waiter: &Subject) -> Option<Root> {
        let key = waiter.pool_key()?;
        let PoolState { limit, holders, queue, .. } = neighbours.pool(&key)?;
        let place = waiter.place().and_then(|place| queue.binary_search(&place).ok());
        let place = place.map(|index| format!(", place {} of {} in the queue", index + 1, queue.len()));
        let mut text = format!("waits for a slot in pool {} (limit {limit}{})", key.name, place.unwrap_or_default());
        let jobs: Vec<&str> = holders.iter().take(NAMED).map(|holder| &*holder.job).collect();
        match holders.len() {
            0 => {}
            1 => text += &format!(", held by Job {}", jobs[0]),
            2..=NAMED => text += &format!(", held by Jobs {}", jobs.join(", ")),
            count => text += &format!(", held by Jobs {} and {} more", jobs.join(", "), count - NAMED),
        }
        let stuck = holders.first().filter(|_| holders.iter().all(|holder| holder.stuck.is_some()));
        let stuck = stuck.and_then(|holder| Some((&holder.job, holder.stuck.as_ref()?)));
        text.extend(stuck.map(|(job, cause)| format!(". Job {job} is stuck: {cause}")));
        Some(Root { text, problem: stuck.map(|(_, cause)| cause.kind.as_str().to_owned()) })
    }
}
