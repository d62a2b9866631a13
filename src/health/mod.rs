//! Whether a CronJob is all right. The commands, the dashboard, the metrics and the notifications all ask [`assess`].
//!
//! - It does no I/O and reads no clock.
//! - It states what is true now. Runs count in scheduled order, whenever their results arrive.
//! - Only [`advance`] turns an assessment into notifications.

mod incident;
mod owed;
mod progress;
mod results;
mod run;
mod starts;
pub(crate) mod text;

use std::sync::Arc;

use chrono::TimeDelta;

pub(crate) use self::incident::{Change, advance};
pub(crate) use self::progress::Active;
pub(crate) use self::run::{Outcome, Run, Source, display_as_serialized};
use crate::model::{Condition, Health, History, NotificationKind, Reason, WallTime};
use crate::plan::{Agenda, CronJobObject, InvalidSchedule, Plan};
use crate::schedule::Zone;

/// How long a due run may wait. It covers a failover and a small clock skew.
pub(crate) const GRACE: TimeDelta = TimeDelta::minutes(1);

/// What is known about one CronJob.
pub(crate) struct Facts<'a> {
    /// With all its annotations. `plan` has only those that the controller in charge applies.
    pub(crate) cronjob: &'a CronJobObject,
    pub(crate) plan: &'a Plan,
    /// Only the times after `runs` are pending in it.
    pub(crate) agenda: Result<&'a Agenda, &'a InvalidSchedule>,
    /// The runs that have left a trace, newest first.
    pub(crate) runs: &'a [Run],
    /// The newest scheduled time, if it has passed without a trace.
    pub(crate) pending: Option<&'a Run>,
    /// Oldest first.
    pub(crate) active: Vec<Active<'a>>,
    /// See [`History::succeeded_with`].
    pub(crate) succeeded: Option<WallTime>,
    pub(crate) is_ours: bool,
    pub(crate) is_observed: bool,
    /// Its Jobs show that another controller has other scheduled times than `agenda`.
    pub(crate) has_other_times: bool,
    pub(crate) has_zero_deadline: bool,
    pub(crate) suspended_by: Option<&'a str>,
    pub(crate) no_leader_since: Option<WallTime>,
    pub(crate) zone: Zone,
    pub(crate) now: WallTime,
}

/// Why a CronJob is not `Healthy`.
#[derive(Clone, Debug)]
pub(crate) struct Concern {
    pub(crate) health: Health,
    pub(crate) message: String,
    /// The diagnosis in one word.
    pub(crate) cause: Option<String>,
    /// The time and the request of the run that it is about.
    pub(crate) at: WallTime,
    pub(crate) request: Option<Arc<str>>,
    /// The run with a Job that is the reason.
    pub(crate) job: Option<Box<Run>>,
    /// It is over, and only the rules for a problem that returns keep it.
    pub(crate) is_over: bool,
}

/// One condition of an incident as it is now.
#[derive(Clone, Debug, Default)]
pub(crate) struct Finding {
    /// Most urgent first. Empty if the condition does not hold.
    pub(crate) concerns: Vec<Concern>,
    /// See [`Condition::needs`].
    needs: u8,
}

#[derive(Clone, Debug)]
pub(crate) struct Assessment {
    /// `None` if it is healthy.
    pub(crate) shown: Option<Concern>,
    /// Both are found during a suspension too.
    pub(crate) problem: Finding,
    pub(crate) behind: Finding,
    /// The run that cannot start or does not end.
    pub(crate) stuck: Option<Concern>,
    /// The time and the request of the newest success.
    success: Option<(WallTime, Option<Arc<str>>)>,
    /// The newest run with a result has succeeded.
    has_succeeded: bool,
    /// The newest time that `spec.suspend` keeps from starting, and its start time.
    pub(crate) suspended_run: Option<(WallTime, WallTime)>,
    /// A delay is being counted, so the end of a suspension matters.
    pub(crate) has_delay: bool,
    /// Only the status shows the last success. It may be that of an older run, whose end a stale cache lacks.
    has_unexplained_success: bool,
    /// The Jobs that the concerns or such a success rest on.
    pub(crate) decisive_jobs: Vec<Arc<str>>,
    pub(crate) success_expected: Option<WallTime>,
    /// When it may change although no object does.
    pub(crate) look_again_at: Option<WallTime>,
}

pub(crate) fn assess(facts: &Facts<'_>) -> Assessment {
    let (incident, mut timer) = (facts.history().incident(), Timer { now: facts.now, next: None });
    let (suspension, pause) = (facts.suspension(), facts.pause(&mut timer));
    let is_stopped = suspension.is_some() || pause.is_some();
    let resumed = facts.resumed(is_stopped);
    let (invalid, outage) = (facts.invalid(), facts.outage());
    let delay = if is_stopped { None } else { facts.delay(resumed, &mut timer) };
    let (delayed, waiting) = (delay.clone().filter(|it| it.health.is_unhealthy()), delay);
    let stuck = (invalid.clone().or(facts.held_up(&mut timer))).or(delayed).or_else(|| facts.piling_up(&mut timer));

    let mut problems = facts.failures(resumed);
    if let Some(stuck) = stuck.clone() {
        // A stuck run does not hide the failure of a later one.
        let is_later =
            |it: &Concern| (stuck.health, it.health) == (Health::Blocked, Health::Failing) && it.at > stuck.at;
        problems.insert(problems.iter().position(is_later).map_or(0, |index| index + 1), stuck);
    }
    let deadline = facts.deadline(resumed);
    let behind = deadline.filter(|(_, by)| timer.has_passed(*by)).map(|(at, _)| facts.behind(at, problems.first()));
    let problem = facts.finding(problems, incident.problem.as_ref());
    let behind = facts.finding(Vec::from_iter(behind), incident.behind.as_ref());

    let current = behind.concerns.iter().chain(&problem.concerns).min_by_key(|it| it.is_over);
    let shown = (suspension.or(invalid).or(pause).or(outage).or(current.map(|it| facts.counted(it))))
        .or(waiting)
        .or_else(|| facts.starting())
        .or_else(|| facts.unknown());
    let reasons = stuck.iter().chain(&behind.concerns).filter_map(|it| it.job.as_deref());
    let newest = facts.active.last().map(|it| it.run).filter(|_| current.is_some());
    let active = reasons.chain(newest).filter(|it| it.outcome == Outcome::Running);
    let has_unexplained_success = facts.unexplained_success().is_some();
    let sources =
        facts.active.first().map(|it| it.run).into_iter().chain(facts.scheduled().find(|it| it.job.is_some()));
    let decisive = active.chain(sources.filter(|_| has_unexplained_success));
    let mut decisive_jobs = Vec::from_iter(decisive.filter_map(|it| it.job.clone()));
    decisive_jobs.sort_unstable();
    decisive_jobs.dedup();
    let success = facts.runs.iter().find(|run| run.outcome == Outcome::Succeeded);
    Assessment {
        shown,
        problem,
        behind,
        stuck,
        success: success.map(|run| (run.scheduled_time, run.request.clone())),
        has_succeeded: facts
            .results()
            .next()
            .map_or(facts.succeeded.is_some(), |run| run.outcome == Outcome::Succeeded),
        suspended_run: facts.suspended_run(),
        has_delay: facts.pending.is_some() || deadline.is_some_and(|(at, _)| at <= facts.now),
        has_unexplained_success,
        decisive_jobs,
        success_expected: deadline.map(|(_, by)| by).or_else(|| facts.success_implied(resumed)).filter(|_| !is_stopped),
        look_again_at: timer.next,
    }
}

impl Assessment {
    pub(crate) fn health(&self) -> Health {
        self.shown.as_ref().map_or(Health::Healthy, |concern| concern.health)
    }

    /// A user has stopped the runs, which silences the incident.
    pub(crate) fn is_acknowledged(&self) -> bool {
        matches!(self.health(), Health::Suspended | Health::Paused)
    }

    pub(crate) fn concerns(&self) -> impl Iterator<Item = &Concern> {
        self.problem.concerns.iter().chain(&self.behind.concerns)
    }

    /// The conditions of `history` whose alerts fire, each with its most urgent concern.
    pub(crate) fn alerts<'a>(
        &'a self,
        history: &'a History,
        now: WallTime,
    ) -> impl Iterator<Item = (&'a Condition, &'a Concern)> {
        let incident = history.incident();
        let both = [(&incident.problem, &self.problem), (&incident.behind, &self.behind)].into_iter();
        both.filter_map(|(condition, finding)| condition.as_ref().zip(finding.concerns.first()))
            .filter(move |(condition, _)| condition.is_open(now) && !self.is_acknowledged())
    }

    /// Whether the event of one run agrees with the state of the CronJob. A skip stands for the result before it.
    pub(crate) fn agrees_with(&self, kind: NotificationKind, history: &History, now: WallTime) -> bool {
        let is_open = self.concerns().next().is_some() || history.incident().conditions().any(|it| it.is_open(now));
        kind.is_problem() == is_open && (kind != NotificationKind::Skipped || self.has_succeeded)
    }
}

impl Concern {
    /// The time and the request of the run that its notification names. For a run that waits, that is the one in its way.
    pub(crate) fn subject(&self) -> (WallTime, Option<Arc<str>>) {
        let run = self.job.as_ref().filter(|_| self.health.kind() == NotificationKind::Stuck);
        run.map_or((self.at, self.request.clone()), |run| (run.scheduled_time, run.request.clone()))
    }

    fn new(health: Health, message: impl Into<String>, at: WallTime) -> Self {
        Self { health, message: message.into(), cause: None, at, request: None, job: None, is_over: false }
    }

    fn about(health: Health, message: impl Into<String>, run: &Run) -> Self {
        Self {
            cause: run.cause_kind().map(str::to_owned).or(run.root_cause.clone()),
            request: run.request.clone(),
            job: run.job.is_some().then(|| Box::new(run.clone())),
            ..Self::new(health, message, run.last_time())
        }
    }
}

/// Remembers the next limit that has not passed.
struct Timer {
    now: WallTime,
    next: Option<WallTime>,
}

impl Timer {
    fn has_passed(&mut self, limit: WallTime) -> bool {
        if limit > self.now {
            self.next = Some(self.next.map_or(limit, |next| next.min(limit)));
        }
        limit <= self.now
    }
}

impl Facts<'_> {
    fn history(&self) -> &History {
        self.cronjob.history.get()
    }

    /// The runs without the requested ones.
    fn scheduled(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.runs.iter().filter(|run| run.request.is_none())
    }

    /// Delays count from then. The end of a suspension may not be stored yet.
    fn resumed(&self, is_stopped: bool) -> Option<WallTime> {
        if is_stopped {
            return Some(self.now);
        }
        let suspension = self.history().suspension?;
        let first_run = || {
            self.scheduled().filter(|run| run.job.is_some()).map(Run::created).filter(|at| *at > suspension.since).min()
        };
        Some(suspension.until.or_else(first_run).map_or(self.now, |at| at.min(self.now)))
    }

    fn suspended_run(&self) -> Option<(WallTime, WallTime)> {
        let run = self.pending.or(self.scheduled().next()).filter(|run| run.skip_reason() == Some(Reason::Suspended));
        let at = run.filter(|_| self.cronjob.spec.suspend)?.last_time();
        Some((at, self.agenda.ok()?.start_time(at)))
    }
}
