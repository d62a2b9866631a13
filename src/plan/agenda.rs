//! The scheduled runs of one CronJob as of one time: which are pending, which one starts, and when the next is due.
//!
//! Jitter shifts the clock and not the runs: a run keeps its scheduled time, and becomes pending at its start time.

mod requests;
mod search;

use std::sync::Arc;

use chrono::TimeDelta;

pub(crate) use self::requests::Rejection;
pub(crate) use self::search::Budget;
use super::{CronJobObject, Exclusions, Jitter, MissedRuns, RunPolicy, Times};
use crate::model::{CronJob, Cutoff, Reason, WallTime, unix_minutes};
use crate::schedule::{GO_DURATION_MAX_S, Missed, MissedCount, NeverTwice, Zone};

const SECOND: TimeDelta = TimeDelta::seconds(1);
/// How late a run may start under `missed-runs: skip` without a starting deadline. It covers a failover.
const ON_TIME_S: i64 = 60;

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
    /// The jitter before its last edit, and the time of that edit.
    former_jitter: Option<Box<(Jitter, WallTime)>>,
    now: WallTime,
    /// The runs scheduled up to this time have reached their start time.
    horizon: WallTime,
    /// Runs scheduled up to this time are past their deadline. `None`: there is no deadline.
    window: Option<WallTime>,
}

impl Agenda {
    pub(super) fn of(
        times: Times,
        cronjob: &CronJobObject,
        calendar: Option<Arc<Exclusions>>,
        local: Zone,
        now: WallTime,
    ) -> Self {
        let mut agenda =
            Self { policy: cronjob.policy.clone(), calendar, ..Self::without_policy(times, cronjob, local, now) };
        agenda.deadline_s = agenda.deadline_s.or((agenda.missed_runs() == MissedRuns::Skip).then_some(ON_TIME_S));
        agenda.set_bounds();
        agenda
    }

    pub(crate) fn without_policy(times: Times, cronjob: &CronJob, local: Zone, now: WallTime) -> Self {
        Self::new(times, cronjob.creation_time, cronjob.spec.starting_deadline_s, local, now)
            .after_run(cronjob.status.last_schedule_time)
    }

    pub(crate) fn new(
        times: Times,
        created: Option<WallTime>,
        deadline_s: Option<i64>,
        local: Zone,
        now: WallTime,
    ) -> Self {
        let (last_run, floor, kept, policy, calendar, former_jitter, window) = Default::default();
        let mut agenda = Self {
            times,
            local,
            last_run,
            created,
            deadline_s,
            floor,
            kept,
            policy,
            calendar,
            former_jitter,
            now,
            horizon: now,
            window,
        };
        agenda.set_bounds();
        agenda
    }

    fn set_bounds(&mut self) {
        self.horizon = self.scheduled_by(self.now);
        self.window = self.deadline_s.and_then(|deadline_s| {
            let back_s = match deadline_s {
                // Rule `deadline-zero`.
                0 => 1,
                // Rule `deadline-saturates`. A negative deadline puts the window in the future, and nothing is due.
                s if s > GO_DURATION_MAX_S => return None,
                s => s.max(-GO_DURATION_MAX_S),
            };
            let start = TimeDelta::try_seconds(back_s).and_then(|back| self.now.checked_sub_signed(back));
            let start = start.map(|start| self.scheduled_by(start));
            Some(start.unwrap_or(if back_s > 0 { WallTime::MIN_UTC } else { WallTime::MAX_UTC }))
        });
    }

    /// The jitter was `former` until it was edited. A run that was waiting for that offset starts at the edit at the
    /// earliest, so that its deadline has not passed in the meantime.
    pub(super) fn keep_jitter(&mut self, former: Jitter, until: WallTime) {
        self.former_jitter = Some(Box::new((former, until)));
        self.set_bounds();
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

    pub(super) fn now(&self) -> WallTime {
        self.now
    }

    pub(crate) fn last_run(&self) -> Option<WallTime> {
        self.last_run
    }

    fn missed_runs(&self) -> MissedRuns {
        self.policy.as_ref().map_or(MissedRuns::Latest, |policy| policy.missed_runs)
    }

    fn jitter(&self) -> Option<Jitter> {
        self.policy.as_ref()?.jitter
    }

    /// When the run scheduled at `at` starts.
    pub(crate) fn start_time(&self, at: WallTime) -> WallTime {
        let delayed = |jitter: Jitter| {
            let gap = self.times.next(at, self.local).map(|next| next - at);
            at.checked_add_signed(jitter.offset(gap)).unwrap_or(at)
        };
        let former = self.former_jitter.as_deref().map(|(jitter, until)| delayed(*jitter).min(*until));
        self.jitter().map(delayed).into_iter().chain(former).fold(at, WallTime::max)
    }

    /// The latest time such that all runs scheduled up to it have a start time up to `time`.
    pub(crate) fn scheduled_by(&self, time: WallTime) -> WallTime {
        let waiting = || {
            let jitters = self.jitter().into_iter().chain(self.former_jitter.as_ref().map(|former| former.0));
            let earliest = time.checked_sub_signed(jitters.map(|jitter| jitter.max).max()?)?;
            let newest = self.times.missed(self.align(earliest), time, self.local).ok()?.newest?;
            (self.start_time(newest) > time).then(|| newest - SECOND)
        };
        waiting().unwrap_or(time)
    }

    /// Why the policy excludes the scheduled time `at`.
    pub(crate) fn exclusion(&self, at: WallTime) -> Option<Reason> {
        let listed = || self.lists().find(|(_, list)| list.contains(at, self.zone())).map(|(reason, _)| reason);
        self.bound(at).map(|(reason, _)| reason).or_else(listed)
    }

    /// If `at` is excluded, a time before which all later ones are excluded too.
    fn excluded_until(&self, at: WallTime) -> Option<WallTime> {
        let listed = || self.lists().find_map(|(_, list)| list.excluded_until(at, self.zone()));
        self.bound(at).map(|(_, until)| until).or_else(listed)
    }

    /// Which of `not-after`, `not-before` and `pause-until` excludes `at`, and until when.
    pub(crate) fn bound(&self, at: WallTime) -> Option<(Reason, WallTime)> {
        let (policy, zone) = (self.policy.as_ref()?, self.zone());
        if policy.not_after.is_some_and(|end| at > end.resolve(zone)) {
            return Some((Reason::NotAfter, WallTime::MAX_UTC));
        }
        let starts = [(Reason::NotBefore, policy.not_before), (Reason::Paused, policy.pause_until)];
        let mut starts = starts.into_iter().filter_map(|(reason, start)| Some((reason, start?.resolve(zone))));
        starts.find(|(_, start)| at < *start)
    }

    fn lists(&self) -> impl Iterator<Item = (Reason, &Exclusions)> {
        let own = self.policy.as_ref().map(|policy| (Reason::Excluded, &policy.exclude));
        own.into_iter().chain(self.calendar.as_deref().map(|days| (Reason::Calendar, days)))
    }

    /// Whether both have the same schedule and exclusions.
    pub(super) fn has_rules_of(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|agenda| {
            let policy = agenda.policy.as_ref().map(|it| (it.pause_until, it.not_before, it.not_after, &it.exclude));
            (&agenda.times, agenda.local, policy, &agenda.calendar)
        });
        own == others
    }

    /// The newest pending run within the deadline. Nothing starts while it is excluded.
    pub(crate) fn newest_due(&self) -> Option<WallTime> {
        self.due().ok()?.newest.filter(|newest| self.exclusion(*newest).is_none())
    }

    /// The run to start now.
    pub(crate) fn candidate(&self, budget: &mut Budget) -> Option<WallTime> {
        let newest = self.newest_due()?;
        self.oldest_owed(budget).or(Some(newest))
    }

    /// The runs scheduled after this time are still to come.
    pub(crate) fn passed(&self) -> WallTime {
        self.since(Some(self.horizon))
    }

    /// What is pending within the deadline.
    pub(crate) fn due(&self) -> Result<Missed, NeverTwice> {
        self.pending(self.window())
    }

    /// What is pending after `since`, whatever the deadline.
    pub(crate) fn pending(&self, since: Option<WallTime>) -> Result<Missed, NeverTwice> {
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
    pub(crate) fn pending_times(&self, since: Option<WallTime>) -> impl Iterator<Item = WallTime> {
        let times = self.kept_after(since).into_iter().chain(self.times_after(self.since(since)));
        times.take_while(|at| *at <= self.horizon).filter(|at| !self.is_taken(*at))
    }

    pub(crate) fn times_after(&self, start: WallTime) -> impl Iterator<Item = WallTime> {
        self.times.after(start, self.local)
    }

    pub(crate) fn window(&self) -> Option<WallTime> {
        self.window
    }

    /// When the run scheduled at `at` reaches its deadline.
    pub(crate) fn deadline_of(&self, at: WallTime) -> Option<WallTime> {
        self.start_time(at).checked_add_signed(TimeDelta::try_seconds(self.deadline_s?.max(1))?)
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

    /// The start time of the first run within its deadline, which may have passed.
    pub(crate) fn first_due(&self) -> Option<WallTime> {
        Some(self.start_time(self.first_after(self.window())?))
    }

    /// The first scheduled time that the status does not cover.
    pub(crate) fn first_unrecorded(&self) -> Option<WallTime> {
        self.first_after(None)
    }

    fn first_after(&self, window: Option<WallTime>) -> Option<WallTime> {
        self.in_a_free_minute(self.kept_after(window).or_else(|| self.times.next(self.since(window), self.local))?)
    }

    /// Whether the Job for `at` would have the name of the last run's Job (rule `minute-taken`).
    pub(crate) fn is_taken(&self, at: WallTime) -> bool {
        self.last_run.map(unix_minutes) == Some(unix_minutes(at))
    }

    /// The interval of an `@every` that is due more than once a minute.
    pub(crate) fn within_a_minute_s(&self) -> Option<u8> {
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
