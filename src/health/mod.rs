//! Whether a CronJob is all right. The commands, the dashboard, the metrics and the notifications all ask [`assess`].
//!
//! - It does no I/O and reads no clock.
//! - It states what is true now. Runs count in scheduled order, whenever their results arrive.
//! - Only [`advance`] turns an assessment into notifications.
//!
//! Begin with [`assess`]. Each of its steps is a method of [`Facts`], in the file for its subject.

mod assessment;
mod incident;
mod owed;
mod progress;
mod results;
mod run;
mod starts;
mod stop;
#[cfg(test)]
mod tests;
pub(crate) mod text;

use std::sync::Arc;

use chrono::TimeDelta;

use self::assessment::Finding;
pub(crate) use self::assessment::{Assessment, Concern};
pub(crate) use self::incident::{Change, advance};
pub(crate) use self::progress::Active;
pub(crate) use self::run::{Outcome, Run, Source, display_as_serialized};
use self::stop::Stop;
use crate::model::{Health, History, WallTime};
use crate::plan::{Agenda, CronJobObject, InvalidSchedule, Plan};
use crate::schedule::Zone;

/// How long a due run may wait. It covers a failover and a small clock skew.
pub(crate) const GRACE: TimeDelta = TimeDelta::minutes(1);

/// How long the kubelets get after an outage to report what has happened during it.
const KUBELETS_REPORT_WITHIN: TimeDelta = TimeDelta::minutes(1);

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
    /// `spec.suspend` was true by then.
    pub(crate) suspended_at: Option<WallTime>,
    pub(crate) no_leader_since: Option<WallTime>,
    /// When the control plane was last down, as far as the caller knows.
    pub(crate) outage_end: Option<WallTime>,
    pub(crate) zone: Zone,
    pub(crate) now: WallTime,
}

pub(crate) fn assess(facts: &Facts<'_>) -> Assessment {
    let incident = facts.history().incident();
    let mut timer = Timer::new(facts.now);

    let stop = facts.stop(&mut timer);
    let delay = facts.delay(&stop, &mut timer);
    let stuck = facts.stuck(delay.as_ref(), &stop, &mut timer);
    let problems = facts.problems(stuck.as_ref(), &stop);

    let clock = facts.success_clock(&stop);
    let behind = facts.behind(clock.as_ref(), problems.first(), &stop, &mut timer);

    let problem = facts.finding(problems, incident.problem.as_ref(), &stop, &mut timer);
    let behind = facts.finding(Vec::from_iter(behind), incident.behind.as_ref(), &stop, &mut timer);
    let worst = worst_concern(&behind, &problem);

    Assessment {
        shown: facts.shown(worst, delay, &stop),
        decisive_jobs: facts.decisive_jobs(stuck.as_ref(), &behind, &problem),
        success: facts.successes().next().map(Run::key),
        has_succeeded: facts.has_succeeded(),
        has_unexplained_success: facts.unexplained_success().is_some(),
        suspended_run: facts.suspended_run(),
        success_expected: facts.success_expected(clock.as_ref(), &stop),
        success_clock: clock.map(|clock| clock.state),
        suspension: stop.suspension,
        stop: stop.concern,
        look_again_at: timer.next,
        problem,
        behind,
        stuck,
    }
}

/// The most urgent concern that is not acknowledged. One that is over comes last.
fn worst_concern<'f>(behind: &'f Finding, problem: &'f Finding) -> Option<&'f Concern> {
    behind.unacknowledged().iter().chain(problem.unacknowledged()).min_by_key(|concern| concern.is_over)
}

/// Remembers the next limit that has not passed.
struct Timer {
    now: WallTime,
    next: Option<WallTime>,
}

impl Timer {
    fn new(now: WallTime) -> Self {
        Self { now, next: None }
    }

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

    /// When an alarm with this `limit` is due. After an outage, a new one waits for the kubelets.
    fn alarm_time(&self, limit: WallTime, is_raised: bool) -> WallTime {
        match self.outage_end {
            Some(end) if !is_raised => limit.max(end + KUBELETS_REPORT_WITHIN),
            _ => limit,
        }
    }

    /// Whether a run that reaches its `limit` is stuck now.
    fn is_stuck_after(&self, limit: WallTime, timer: &mut Timer) -> bool {
        timer.has_passed(self.alarm_time(limit, self.history().incident().stuck.is_some()))
    }

    /// The run that cannot start or does not end.
    fn stuck(&self, delay: Option<&Concern>, stop: &Stop, timer: &mut Timer) -> Option<Concern> {
        let mut concern = if let Some(invalid) = self.invalid() {
            invalid
        } else if let Some(held_up) = self.held_up(stop, timer) {
            held_up
        } else if let Some(delay) = delay.filter(|delay| delay.health.is_unhealthy()) {
            delay.clone()
        } else {
            self.piling_up(timer)?
        };
        concern.is_acknowledged = stop.acknowledges(&concern);
        Some(concern)
    }

    /// The failed, missed and stuck runs, most urgent first.
    fn problems(&self, stuck: Option<&Concern>, stop: &Stop) -> Vec<Concern> {
        let mut problems = self.failures(stop.resumed);
        let Some(stuck) = stuck else { return problems };
        // A stuck run does not hide the failure of a later one.
        let is_later_failure = |other: &Concern| {
            stuck.health == Health::Blocked && other.health == Health::Failing && other.run.at > stuck.run.at
        };
        let index = problems.iter().position(is_later_failure).map_or(0, |failure| failure + 1);
        problems.insert(index, stuck.clone());
        problems
    }

    /// The concern that gives the CronJob its health.
    fn shown(&self, worst: Option<&Concern>, delay: Option<Concern>, stop: &Stop) -> Option<Concern> {
        if let Some(stopped) = &stop.concern {
            let Some(worst) = worst else { return Some(stopped.clone()) };
            let mut shown = self.counted(worst);
            shown.message = format!("{}. {}", shown.message, stopped.message);
            return Some(shown);
        }
        if let Some(general) = self.invalid().or_else(|| self.outage()) {
            return Some(general);
        }
        if let Some(worst) = worst {
            return Some(self.counted(worst));
        }
        delay.or_else(|| self.starting()).or_else(|| self.unknown())
    }

    /// The Jobs that the concerns, or a success that only the status shows, rest on.
    fn decisive_jobs(&self, stuck: Option<&Concern>, behind: &Finding, problem: &Finding) -> Vec<Arc<str>> {
        let mut runs: Vec<&Run> =
            stuck.into_iter().chain(&behind.concerns).filter_map(|concern| concern.job.as_deref()).collect();
        if !behind.concerns.is_empty() || !problem.concerns.is_empty() {
            runs.extend(self.active.last().map(|newest| newest.run));
        }
        runs.retain(|run| run.outcome == Outcome::Running);
        if self.unexplained_success().is_some() {
            runs.extend(self.active.first().map(|oldest| oldest.run));
            runs.extend(self.scheduled().find(|run| run.job.is_some()));
        }
        let mut jobs: Vec<_> = runs.into_iter().filter_map(|run| run.job.clone()).collect();
        jobs.sort_unstable();
        jobs.dedup();
        jobs
    }
}
