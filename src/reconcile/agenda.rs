//! The runs of one CronJob as of one time: which are pending, which one starts, and when the next is due. The
//! controller, shadow mode and the commands all use it.
//!
//! Jitter shifts the clock and not the runs: a run keeps its scheduled time, and becomes pending at its start time.

use std::collections::VecDeque;
use std::sync::Arc;

use chrono::TimeDelta;

use super::zones::{times_of, zone_of};
use crate::model::{CronJob, Cutoff, Reason, WallTime, unix_minutes};
use crate::plan::{CronJobObject, Exclusions, MissedRuns, Moment, RunPolicy, Times};
use crate::schedule::{GO_DURATION_MAX_S, Missed, MissedCount, NeverTwice, ParseError, Zone};

const SECOND: TimeDelta = TimeDelta::seconds(1);
/// How late a run may start under `missed-runs: skip` without a starting deadline. It covers a failover.
const ON_TIME_S: i64 = 60;
/// The number of consecutive exclusions after which the search for a run gives up.
const MOST_EXCLUSIONS: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Agenda {
    times: Times,
    /// For a schedule without a time zone.
    local: Zone,
    last_run: Option<WallTime>,
    /// `None` in an object that never saw a server; then nothing is pending.
    created: Option<WallTime>,
    deadline_s: Option<i64>,
    /// No scheduled time up to this one starts (rule `edit-floor`).
    floor: Option<WallTime>,
    /// The run before `floor` that can still start (rule `edit-keeps-pending`).
    kept: Option<WallTime>,
    policy: Option<Arc<RunPolicy>>,
    calendar: Option<Arc<Exclusions>>,
    now: WallTime,
    /// The runs scheduled up to this time have reached their start time.
    horizon: WallTime,
}

impl Agenda {
    /// The agenda of `cronjob` with its policy, as its status shows it.
    pub(crate) fn of(cronjob: &CronJobObject, local: Zone, now: WallTime) -> Result<Self, ParseError> {
        let mut agenda = Self::without_policy(times_of(cronjob, local)?, cronjob, local, now);
        agenda.policy.clone_from(&cronjob.policy);
        agenda.deadline_s = agenda.deadline_s.or((agenda.missed_runs() == MissedRuns::Skip).then_some(ON_TIME_S));
        agenda.horizon = agenda.scheduled_by(now);
        Ok(agenda)
    }

    /// Like [`Self::of`], if the CronJob can start runs.
    pub(crate) fn runnable(
        cronjob: &CronJobObject,
        local: Zone,
        cutoff: Option<Cutoff>,
        now: WallTime,
    ) -> Option<Self> {
        zone_of(&cronjob.spec, local).ok().filter(|_| !cronjob.spec.suspend && !cronjob.deleting)?;
        Some(Self::of(cronjob, local, now).ok()?.with_cutoff(cutoff))
    }

    pub(super) fn without_policy(times: Times, cronjob: &CronJob, local: Zone, now: WallTime) -> Self {
        Self::new(times, cronjob.creation_time, cronjob.spec.starting_deadline_s, local, now)
            .after_run(cronjob.status.last_schedule_time)
    }

    pub(super) fn new(
        times: Times,
        created: Option<WallTime>,
        deadline_s: Option<i64>,
        local: Zone,
        now: WallTime,
    ) -> Self {
        let (last_run, floor, kept, policy, calendar) = Default::default();
        Self { times, local, last_run, created, deadline_s, floor, kept, policy, calendar, now, horizon: now }
    }

    pub(crate) fn after_run(self, last_run: Option<WallTime>) -> Self {
        Self { last_run, ..self }
    }

    /// A cutoff in the future comes from a wrong clock and is ignored.
    pub(crate) fn with_cutoff(self, cutoff: Option<Cutoff>) -> Self {
        let cutoff = cutoff.filter(|cutoff| cutoff.at <= self.now);
        // The cutoff may come from an annotation, which must not be able to start an unscheduled run.
        let kept = cutoff.and_then(|cutoff| cutoff.pending).filter(|at| self.until(*at).newest() == Some(*at));
        Self { floor: cutoff.map(|cutoff| cutoff.at), kept, ..self }
    }

    /// No run up to `through` starts.
    pub(crate) fn closed(self, through: Option<WallTime>) -> Self {
        Self { floor: self.floor.max(through), kept: self.kept.filter(|kept| Some(*kept) > through), ..self }
    }

    pub(crate) fn with_calendar(self, calendar: Option<Arc<Exclusions>>) -> Self {
        Self { calendar, ..self }
    }

    /// With exactly the runs up to the scheduled time `horizon` pending.
    pub(crate) fn until(&self, horizon: WallTime) -> Self {
        Self { horizon, ..self.clone() }
    }

    pub(crate) fn times(&self) -> &Times {
        &self.times
    }

    pub(crate) fn zone(&self) -> Zone {
        self.times.zone(self.local)
    }

    pub(super) fn last_run(&self) -> Option<WallTime> {
        self.last_run
    }

    fn missed_runs(&self) -> MissedRuns {
        self.policy.as_ref().map_or(MissedRuns::Latest, |policy| policy.missed_runs)
    }

    /// When the run scheduled at `at` starts.
    pub(crate) fn start_time(&self, at: WallTime) -> WallTime {
        let Some(jitter) = self.policy.as_ref().and_then(|policy| policy.jitter) else { return at };
        let gap = self.times.next(at, self.local).map(|next| next - at);
        at.checked_add_signed(jitter.offset(gap)).unwrap_or(at)
    }

    /// The latest time such that all runs scheduled up to it have a start time up to `time`.
    pub(crate) fn scheduled_by(&self, time: WallTime) -> WallTime {
        let waiting = || {
            let earliest = time.checked_sub_signed(self.policy.as_ref()?.jitter?.max)?;
            let newest = self.times.missed(self.align(earliest), time, self.local).ok()?.newest?;
            (self.start_time(newest) > time).then(|| newest - SECOND)
        };
        waiting().unwrap_or(time)
    }

    /// Why the policy excludes the scheduled time `at`, and a time before which all later ones are excluded too.
    pub(crate) fn exclusion(&self, at: WallTime) -> Option<(Reason, WallTime)> {
        let (policy, zone) = (self.policy.as_ref()?, self.zone());
        if policy.not_after.is_some_and(|end| at > end.resolve(zone)) {
            return Some((Reason::NotAfter, WallTime::MAX_UTC));
        }
        let starts = [(Reason::NotBefore, policy.not_before), (Reason::Paused, policy.pause_until)];
        let mut starts = starts.into_iter().filter_map(|(reason, start)| Some((reason, start?.resolve(zone))));
        starts.find(|(_, start)| at < *start).or_else(|| {
            let lists = [(Reason::Excluded, Some(&policy.exclude)), (Reason::Calendar, self.calendar.as_deref())];
            lists.into_iter().find_map(|(reason, list)| Some((reason, list?.excluded_until(at, zone)?)))
        })
    }

    /// Whether both have the same schedule and exclusions.
    pub(super) fn has_rules_of(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|agenda| {
            let policy = agenda.policy.as_ref().map(|it| (it.pause_until, it.not_before, it.not_after, &it.exclude));
            (&agenda.times, agenda.local, policy, &agenda.calendar)
        });
        own == others
    }

    /// The run to start now. Nothing starts while the newest pending run is excluded.
    pub(crate) fn candidate(&self) -> Option<WallTime> {
        let newest = self.due().ok()?.newest.filter(|newest| self.exclusion(*newest).is_none())?;
        self.oldest_owed().or(Some(newest))
    }

    /// Under `missed-runs: all`, the oldest run within the limit and the deadline.
    pub(super) fn oldest_owed(&self) -> Option<WallTime> {
        let MissedRuns::All { limit } = self.missed_runs() else { return None };
        let (window, limit) = (self.window(), limit as usize);
        let earliest = self.since(window);
        // Look back further and further, so that the cost depends on the limit and not on the length of the outage.
        let mut back = TimeDelta::hours(1);
        loop {
            let from = self.horizon.checked_sub_signed(back).filter(|from| *from > earliest);
            let kept = self.kept_after(window).filter(|at| from.is_none() && self.exclusion(*at).is_none());
            let mut newest = VecDeque::from_iter(kept);
            for at in self.runs_after(from.unwrap_or(earliest)).take_while(|at| *at <= self.horizon) {
                newest.push_back(at);
                if newest.len() > limit {
                    newest.pop_front();
                }
            }
            if from.is_none() || newest.len() == limit {
                return newest.front().copied();
            }
            back = back * 2;
        }
    }

    /// The scheduled times after `start` that the policy allows, one in a minute.
    pub(crate) fn runs_after(&self, start: WallTime) -> impl Iterator<Item = WallTime> {
        let mut minute = self.last_run.map(unix_minutes);
        let runs = std::iter::successors(self.next_allowed(self.align(start)), |at| self.next_allowed(*at));
        runs.filter(move |at| minute.replace(unix_minutes(*at)) != Some(unix_minutes(*at)))
    }

    fn next_allowed(&self, mut after: WallTime) -> Option<WallTime> {
        for _ in 0..MOST_EXCLUSIONS {
            let at = self.times.next(after, self.local)?;
            match self.exclusion(at) {
                None => return Some(at),
                Some((Reason::NotAfter, _)) => return None,
                Some((_, until)) => after = self.align(until - SECOND).max(at),
            }
        }
        None
    }

    /// The run of a backfill that follows `through` and whether it is the last, or why the backfill is rejected.
    pub(crate) fn next_backfill(
        &self,
        range: (Moment, Moment),
        through: Option<WallTime>,
        now: WallTime,
    ) -> Result<(WallTime, bool), String> {
        let times = self.backfill_times(range, through)?;
        if times.last() > Some(&now) && through.is_none() {
            return Err("its range includes the future".to_owned());
        }
        Ok((times[0], times.len() == 1))
    }

    /// The scheduled times of a backfill after `through`; at least one. Of the policy, only `exclude` and `calendar` apply.
    pub(crate) fn backfill_times(
        &self,
        (from, to): (Moment, Moment),
        through: Option<WallTime>,
    ) -> Result<Vec<WallTime>, String> {
        const LONGEST: usize = 1000;
        let (from, to) = (from.resolve(self.zone()), to.resolve(self.zone()));
        let exclude = self.policy.as_ref().map(|policy| policy.exclude.clone()).unwrap_or_default();
        let policy = Some(Arc::new(RunPolicy { exclude, ..RunPolicy::default() }));
        let agenda = Self { policy, last_run: None, created: Some(from), ..self.clone() }.after_run(through);
        let after = through.into_iter().fold(from - TimeDelta::seconds(1), WallTime::max);
        let times: Vec<_> = agenda.runs_after(after).take_while(|at| *at <= to).take(LONGEST + 1).collect();
        match times[..] {
            [] => Err("its range has no scheduled time left".to_owned()),
            _ if times.len() > LONGEST => Err(format!("its range has more than {LONGEST} scheduled times")),
            _ => Ok(times),
        }
    }

    /// What is pending within the deadline.
    pub(super) fn due(&self) -> Result<Missed, NeverTwice> {
        self.pending(self.window())
    }

    /// What is pending after `since`, whatever the deadline.
    pub(super) fn pending(&self, since: Option<WallTime>) -> Result<Missed, NeverTwice> {
        let missed = self.times.missed(self.since(since), self.horizon, self.local)?;
        Ok(match self.kept_after(since).filter(|_| missed.newest.is_none()) {
            Some(kept) => Missed { newest: Some(kept), count: MissedCount::Exactly(1), ..missed },
            None => missed,
        })
    }

    fn kept_after(&self, since: Option<WallTime>) -> Option<WallTime> {
        self.kept.filter(|kept| Some(*kept) > since.max(self.last_run) && *kept <= self.horizon)
    }

    /// The newest pending run, whatever the deadline.
    pub(crate) fn newest(&self) -> Option<WallTime> {
        self.pending(None).ok()?.newest
    }

    /// The pending runs after `since`, excluded ones included.
    pub(super) fn pending_times(&self, since: Option<WallTime>) -> impl Iterator<Item = WallTime> {
        let times = self.kept_after(since).into_iter().chain(self.times_after(self.since(since)));
        times.take_while(|at| *at <= self.horizon).filter(|at| !self.is_taken(*at))
    }

    pub(crate) fn times_after(&self, start: WallTime) -> impl Iterator<Item = WallTime> {
        self.times.after(start, self.local)
    }

    /// Runs scheduled up to this time are past their deadline. `None`: there is no deadline.
    pub(crate) fn window(&self) -> Option<WallTime> {
        let back_s = match self.deadline_s? {
            // Rule `deadline-zero`.
            0 => 1,
            // Rule `deadline-saturates`. A negative deadline puts the window in the future, and nothing is due.
            s if s > GO_DURATION_MAX_S => return None,
            s => s.max(-GO_DURATION_MAX_S),
        };
        let start = TimeDelta::try_seconds(back_s).and_then(|back| self.now.checked_sub_signed(back));
        let start = start.map(|start| self.scheduled_by(start));
        Some(start.unwrap_or(if back_s > 0 { WallTime::MIN_UTC } else { WallTime::MAX_UTC }))
    }

    /// When the run that is waiting to start reaches its deadline.
    pub(super) fn expiry(&self) -> Option<WallTime> {
        let deadline = TimeDelta::try_seconds(self.deadline_s?.max(1))?;
        self.start_time(self.candidate()?).checked_add_signed(deadline)
    }

    /// The first scheduled time that is not pending yet, even if it is excluded.
    pub(crate) fn next_scheduled(&self) -> Option<WallTime> {
        let start = self.since(None);
        let base = self
            .times
            .missed(start, self.horizon, self.local)
            .map_or(self.now, |missed| missed.newest.unwrap_or(start));
        let kept = self.kept.filter(|kept| *kept > self.horizon && Some(*kept) > self.last_run);
        self.in_a_free_minute(kept.or_else(|| self.times.next(base, self.local))?)
    }

    /// When to reconcile for [`Self::next_scheduled`].
    pub(crate) fn next_due(&self) -> Option<WallTime> {
        Some(self.start_time(self.next_scheduled()?))
    }

    /// The scheduled time of the next run that the policy allows.
    pub(crate) fn next_run(&self) -> Option<WallTime> {
        let next = self.next_scheduled()?;
        if self.exclusion(next).is_some() { self.next_allowed(next) } else { Some(next) }
    }

    /// The start time of the first run within its deadline, which may have passed.
    pub(crate) fn first_due(&self) -> Option<WallTime> {
        Some(self.start_time(self.first_after(self.window())?))
    }

    /// The first scheduled time that the status does not cover.
    pub(super) fn first_unrecorded(&self) -> Option<WallTime> {
        self.first_after(None)
    }

    fn first_after(&self, window: Option<WallTime>) -> Option<WallTime> {
        self.in_a_free_minute(self.kept_after(window).or_else(|| self.times.next(self.since(window), self.local))?)
    }

    /// Whether the Job for `at` would have the name of the last run's Job (rule `minute-taken`).
    pub(super) fn is_taken(&self, at: WallTime) -> bool {
        self.last_run.map(unix_minutes) == Some(unix_minutes(at))
    }

    /// The interval of an `@every` that is due more than once a minute.
    pub(super) fn within_a_minute_s(&self) -> Option<u8> {
        u8::try_from(self.times.interval_s()?).ok().filter(|interval_s| *interval_s < 60)
    }

    fn in_a_free_minute(&self, at: WallTime) -> Option<WallTime> {
        if !self.is_taken(at) {
            return Some(at);
        }
        self.times.next(self.align(WallTime::from_timestamp(unix_minutes(at) * 60 + 59, 0)?), self.local)
    }

    /// Pending runs are after this time: the last run or the creation, `window` or the floor, whichever is latest.
    pub(crate) fn since(&self, window: Option<WallTime>) -> WallTime {
        window.max(self.floor).filter(|bound| *bound > self.anchor()).map_or(self.anchor(), |bound| self.align(bound))
    }

    fn anchor(&self) -> WallTime {
        self.last_run.or(self.created).unwrap_or(self.now)
    }

    /// Rounds down to the grid of an `@every` (rule `every-keeps-anchor`).
    pub(crate) fn align(&self, at: WallTime) -> WallTime {
        let Some(interval_s) = self.times.interval_s() else { return at };
        let beyond_s = (at.timestamp() - self.anchor().timestamp()).rem_euclid(interval_s.max(1));
        WallTime::from_timestamp(at.timestamp() - beyond_s, 0).unwrap_or(at)
    }
}
