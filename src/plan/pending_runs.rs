//! [`PendingRuns`]: the scheduled runs of one CronJob at one point in time. It computes which runs are pending, which
//! one to start, and when the next one is due.
//!
//! A run has a *scheduled time*, which comes from the schedule and names its Job, and a *start time*, which is the
//! scheduled time plus the offset of the annotation `jitter`. It is *pending* once its start time has come, if it is
//! scheduled after the last run.
//!
//! The submodule `search` finds runs among excluded times, `requests` finds those of a backfill, `passed` lists
//! those that get no run, and `group` tells whether a run is time-sensitive.
//! The rules that comments name, such as `edit-floor`, are the differences from
//! upstream that `docs/parity.md` lists.

mod group;
mod passed;
mod requests;
mod search;

use std::sync::Arc;

use chrono::TimeDelta;

pub(crate) use self::passed::PassedTimes;
pub(crate) use self::requests::{MAX_BACKFILL_RUNS, Rejection};
pub(crate) use self::search::Budget;
use super::{CronJobObject, Exclusions, Jitter, MissedRuns, RunPolicy, Times, effective_schedule};
use crate::model::{CronJob, Cutoff, Reason, WallTime, unix_minutes};
use crate::schedule::{GO_DURATION_MAX_S, Missed, MissedCount, NeverTwice, ParseError, Schedule, Zone};

const SECOND: TimeDelta = TimeDelta::seconds(1);
/// How late a run may start under `missed-runs: skip` without a starting deadline. It covers a failover.
const ON_TIME_S: i64 = 60;
/// How much later than its deadline a run may start that has replaced a Job, besides the grace period of the Pods.
const REPLACEMENT_MARGIN_S: u32 = 300;

/// The scheduled runs of one CronJob as of the time `now`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingRuns {
    times: Times,
    /// The time zone for a schedule that has none.
    local: Zone,
    /// The scheduled time of the last run, usually `status.lastScheduleTime`.
    last_run: Option<WallTime>,
    /// `metadata.creationTimestamp`. A manifest that was never applied has none, and then nothing is pending.
    created: Option<WallTime>,
    /// The starting deadline in seconds.
    deadline_s: Option<i64>,
    /// A run whose deadline is longer, and by how many seconds.
    extended: Option<(WallTime, u32)>,
    /// No run that is scheduled at or before this time starts, for example after an edit of the schedule (rule
    /// `edit-floor`).
    floor: Option<WallTime>,
    /// The exception to `floor`: a run that was pending at the edit and can still start (rule `edit-keeps-pending`).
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

impl PendingRuns {
    /// The pending runs with the policy annotations of `cronjob` and its `calendar` applied.
    pub(super) fn of(
        times: Times,
        cronjob: &CronJobObject,
        calendar: Option<Arc<Exclusions>>,
        local: Zone,
        now: WallTime,
    ) -> Self {
        let mut pending_runs =
            Self { policy: cronjob.policy.clone(), calendar, ..Self::without_policy(times, cronjob, local, now) };
        pending_runs.deadline_s =
            pending_runs.deadline_s.or((pending_runs.missed_runs() == MissedRuns::Skip).then_some(ON_TIME_S));
        pending_runs.set_bounds();
        pending_runs
    }

    /// The pending runs according to the spec and the status alone.
    pub(crate) fn without_policy(times: Times, cronjob: &CronJob, local: Zone, now: WallTime) -> Self {
        Self::new(times, cronjob.creation_time, cronjob.spec.starting_deadline_s, local, now)
            .after_run(cronjob.status.last_schedule_time)
    }

    /// Like [`Self::without_policy`], for the schedule as the upstream controllers parse it.
    pub fn of_spec(cronjob: &CronJob, local: Zone, now: WallTime) -> Result<Self, ParseError> {
        let schedule = Schedule::parse(&effective_schedule(&cronjob.spec, local))?;
        Ok(Self::without_policy(Times::Upstream(schedule), cronjob, local, now))
    }

    pub(crate) fn new(
        times: Times,
        created: Option<WallTime>,
        deadline_s: Option<i64>,
        local: Zone,
        now: WallTime,
    ) -> Self {
        let (last_run, floor, kept, policy, calendar, former_jitter, window) = Default::default();
        let mut pending_runs = Self {
            times,
            local,
            last_run,
            created,
            deadline_s,
            extended: None,
            floor,
            kept,
            policy,
            calendar,
            former_jitter,
            now,
            horizon: now,
            window,
        };
        pending_runs.set_bounds();
        pending_runs
    }

    /// Computes `horizon` and `window`, which depend on the time, the jitter and the deadline.
    fn set_bounds(&mut self) {
        self.horizon = self.scheduled_by(self.now);
        self.window = self.deadline_s.and_then(|deadline_s| {
            let back_s = match deadline_s {
                // A deadline of 0 allows one second (rule `deadline-zero`).
                0 => 1,
                // A deadline that overflows Go's `Duration` counts as none (rule `deadline-saturates`). A negative
                // deadline puts the window in the future, so nothing is due.
                s if s > GO_DURATION_MAX_S => return None,
                s => s.max(-GO_DURATION_MAX_S),
            };
            let start = TimeDelta::try_seconds(back_s).and_then(|back| self.now.checked_sub_signed(back));
            let start = start.map(|start| self.scheduled_by(start));
            Some(start.unwrap_or(if back_s > 0 { WallTime::MIN_UTC } else { WallTime::MAX_UTC }))
        });
    }

    /// Applies the exclusions of `cronjob` and of its `calendar` to the pending runs of a schedule that it had before.
    pub(super) fn with_exclusions(self, cronjob: &CronJobObject, calendar: Option<Arc<Exclusions>>) -> Self {
        Self { policy: cronjob.policy.clone(), calendar, ..self }
    }

    /// Records that the jitter was `former` until an edit at the time `until`. A run that was waiting for the former
    /// offset gets a start time no earlier than the edit, so that lowering the jitter does not make it miss its
    /// deadline.
    pub(super) fn keep_jitter(&mut self, former: Jitter, until: WallTime) {
        self.former_jitter = Some(Box::new((former, until)));
        self.set_bounds();
    }

    /// Replaces the scheduled time of the last run.
    pub(crate) fn after_run(self, last_run: Option<WallTime>) -> Self {
        Self { last_run, ..self }
    }

    /// Applies the cutoff that an edit of the schedule left: the times up to the edit do not run. A cutoff in the
    /// future comes from a wrong clock and is ignored.
    pub(crate) fn with_cutoff(self, cutoff: Option<Cutoff>) -> Self {
        let cutoff = cutoff.filter(|cutoff| cutoff.at <= self.now);
        // The cutoff may come from an annotation, which must not be able to start an unscheduled run.
        let kept = cutoff.and_then(|cutoff| cutoff.pending).filter(|at| self.until(*at).newest() == Some(*at));
        Self { floor: cutoff.map(|cutoff| cutoff.at), kept, ..self }
    }

    /// Keeps all runs that are scheduled at or before `through` from starting.
    pub(crate) fn closed(self, through: Option<WallTime>) -> Self {
        Self { floor: self.floor.max(through), kept: self.kept.filter(|kept| Some(*kept) > through), ..self }
    }

    /// Extends the deadline of the run scheduled at `at`, which has deleted a Job whose Pods may take `grace_s` to stop
    /// (rule `replacement-outlasts-deadline`). That ends when a newer run is pending.
    pub(super) fn with_replacement(mut self, at: WallTime, grace_s: u32) -> Self {
        if self.newest() != Some(at) {
            return self;
        }
        self.extended = Some((at, grace_s.saturating_add(REPLACEMENT_MARGIN_S)));
        if self.deadline_of(at).is_some_and(|deadline| self.now < deadline) {
            self.window = self.window.map(|window| window.min(at - SECOND));
        }
        self
    }

    /// A copy in which the runs up to the scheduled time `horizon` have reached their start time, and no later ones.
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

    /// When the run scheduled at `at` starts: that time plus the jitter offset.
    pub(crate) fn start_time(&self, at: WallTime) -> WallTime {
        let delayed = |jitter: Jitter| {
            let gap = self.times.next(at, self.local).map(|next| next - at);
            at.checked_add_signed(jitter.offset(gap)).unwrap_or(at)
        };
        let former = self.former_jitter.as_deref().map(|(jitter, until)| delayed(*jitter).min(*until));
        self.jitter().map(delayed).into_iter().chain(former).fold(at, WallTime::max)
    }

    /// Converts a start time to a scheduled time. The result is the latest time such that every run scheduled up to it
    /// starts at or before `time`. Without jitter, that is `time` itself.
    pub(crate) fn scheduled_by(&self, time: WallTime) -> WallTime {
        let waiting = || {
            let jitters = self.jitter().into_iter().chain(self.former_jitter.as_ref().map(|former| former.0));
            let earliest = time.checked_sub_signed(jitters.map(|jitter| jitter.max).max()?)?;
            let newest = self.times.missed(self.align(earliest), time, self.local).ok()?.newest?;
            (self.start_time(newest) > time).then(|| newest - SECOND)
        };
        waiting().unwrap_or(time)
    }

    /// Why the annotations or the calendar exclude the scheduled time `at`, or `None` if they allow it.
    pub(crate) fn exclusion(&self, at: WallTime) -> Option<Reason> {
        let listed = || self.lists().find(|(_, list)| list.contains(at, self.zone())).map(|(reason, _)| reason);
        let frozen = || self.starts_in_freeze(at).then_some(Reason::Calendar);
        self.bound(at).map(|(reason, _)| reason).or_else(listed).or_else(frozen)
    }

    /// Whether `exclude` or the calendar lists the scheduled time `at`, so that a backfill leaves it out too.
    pub(crate) fn is_listed(&self, at: WallTime) -> bool {
        self.lists().any(|(_, list)| list.contains(at, self.zone())) || self.is_frozen(at)
    }

    fn freezes(&self) -> Option<&Exclusions> {
        self.calendar.as_deref()?.freezes()
    }

    /// Whether a change freeze keeps every scheduled run from starting at `time`.
    pub(crate) fn is_frozen(&self, time: WallTime) -> bool {
        self.freezes().is_some_and(|freezes| freezes.contains(time, self.zone()))
    }

    /// Under `missed-runs: all`, until when a change freeze that is in effect at `time` holds the runs from before it.
    pub(crate) fn held_by_freeze_until(&self, time: WallTime) -> Option<WallTime> {
        let MissedRuns::All { .. } = self.missed_runs() else { return None };
        self.freezes()?.excluded_until(time, self.zone())
    }

    /// Whether the start time of the run scheduled at `at`, which jitter may have moved, lies in a change freeze.
    fn starts_in_freeze(&self, at: WallTime) -> bool {
        self.freezes().is_some() && self.is_frozen(self.start_time(at))
    }

    /// If `at` is excluded, a later time such that everything from `at` up to that time is excluded too.
    fn excluded_until(&self, at: WallTime) -> Option<WallTime> {
        let listed = || self.lists().find_map(|(_, list)| list.excluded_until(at, self.zone()));
        let frozen = || self.starts_in_freeze(at).then(|| at + SECOND);
        self.bound(at).map(|(_, until)| until).or_else(listed).or_else(frozen)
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

    /// The exclusions of the annotation `exclude` and of the calendar, each with the reason for a run that it skips.
    fn lists(&self) -> impl Iterator<Item = (Reason, &Exclusions)> {
        let own = self.policy.as_ref().map(|policy| (Reason::Excluded, &policy.exclude));
        own.into_iter().chain(self.calendar.as_deref().map(|days| (Reason::Calendar, days)))
    }

    /// Whether `other` has the same schedule, time zone and exclusions.
    pub(super) fn has_rules_of(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|pending_runs| {
            let policy = pending_runs.policy.as_ref();
            let policy =
                policy.map(|policy| (policy.pause_until, policy.not_before, policy.not_after, &policy.exclude));
            (&pending_runs.times, pending_runs.local, policy, &pending_runs.calendar)
        });
        own == others
    }

    /// The newest pending run within the starting deadline, unless it is excluded.
    pub(crate) fn newest_due(&self) -> Option<WallTime> {
        self.due().ok()?.newest.filter(|newest| self.exclusion(*newest).is_none())
    }

    /// The scheduled time of the run to start now: the newest, or under `missed-runs: all` the oldest to catch up on.
    ///
    /// While the newest time is excluded, older runs do not start either. A change freeze needs no such hold, because
    /// it is checked when a run would start. After `not-after`, the hold would never end.
    pub(crate) fn candidate(&self, budget: &mut Budget) -> Option<WallTime> {
        let newest = self.due().ok()?.newest?;
        match self.exclusion(newest) {
            None => self.oldest_to_catch_up(budget).or(Some(newest)),
            Some(Reason::Calendar) if self.is_frozen(newest) || self.starts_in_freeze(newest) => {
                self.oldest_to_catch_up(budget)
            }
            Some(Reason::NotAfter) => self.oldest_to_catch_up(budget),
            Some(_) => None,
        }
    }

    /// The time that divides the past from the future: the runs scheduled after it are still to come.
    pub(crate) fn passed(&self) -> WallTime {
        self.since(Some(self.horizon))
    }

    /// The newest of the pending runs within the starting deadline, and their number.
    pub fn due(&self) -> Result<Missed, NeverTwice> {
        self.pending(self.window())
    }

    /// The newest of the pending runs after `since`, and their number. The starting deadline is not considered.
    pub fn pending(&self, since: Option<WallTime>) -> Result<Missed, NeverTwice> {
        let missed = self.times.missed(self.since(since), self.horizon, self.local)?;
        Ok(match self.kept_after(since).filter(|_| missed.newest.is_none()) {
            Some(kept) => Missed { newest: Some(kept), count: MissedCount::Exactly(1), ..missed },
            None => missed,
        })
    }

    fn kept_after(&self, since: Option<WallTime>) -> Option<WallTime> {
        self.kept.filter(|kept| Some(*kept) > since.max(self.last_run) && *kept <= self.horizon)
    }

    /// The newest pending run, even if it is past its starting deadline.
    pub(crate) fn newest(&self) -> Option<WallTime> {
        self.pending(None).ok()?.newest
    }

    /// The scheduled times of the pending runs after `since`, including the excluded ones.
    pub(crate) fn pending_times(&self, since: Option<WallTime>) -> impl Iterator<Item = WallTime> {
        let times = self.kept_after(since).into_iter().chain(self.times_after(self.since(since)));
        times.take_while(|at| *at <= self.horizon).filter(|at| !self.is_taken(*at))
    }

    /// All times of the schedule after `start`, including the excluded ones.
    pub(crate) fn times_after(&self, start: WallTime) -> impl Iterator<Item = WallTime> {
        self.times.after(start, self.local)
    }

    /// The first scheduled time at or after `start`, even if it is excluded.
    pub(crate) fn first_time_from(&self, start: WallTime) -> Option<WallTime> {
        self.times_after(self.align(start - SECOND)).next()
    }

    /// Runs scheduled up to this time are past their starting deadline. `None` if there is no deadline.
    pub fn window(&self) -> Option<WallTime> {
        self.window
    }

    /// When the run scheduled at `at` reaches its deadline.
    pub(crate) fn deadline_of(&self, at: WallTime) -> Option<WallTime> {
        let extension_s = match self.extended {
            Some((run, extension_s)) if run == at => extension_s,
            _ => 0,
        };
        let deadline_s = self.deadline_s?.max(1).saturating_add(extension_s.into());
        self.start_time(at).checked_add_signed(TimeDelta::try_seconds(deadline_s)?)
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

    /// The start time of [`Self::next_scheduled`], which is when the CronJob must be reconciled again.
    pub fn next_due(&self) -> Option<WallTime> {
        Some(self.start_time(self.next_scheduled()?))
    }

    /// The start time of the first run that is not past its starting deadline. That time may already have passed.
    pub(crate) fn first_due(&self) -> Option<WallTime> {
        Some(self.start_time(self.first_after(self.window())?))
    }

    /// The first scheduled time that `status.lastScheduleTime` does not cover, even if it is past its starting
    /// deadline.
    pub(crate) fn first_unrecorded(&self) -> Option<WallTime> {
        self.first_after(None)
    }

    fn first_after(&self, window: Option<WallTime>) -> Option<WallTime> {
        self.in_a_free_minute(self.kept_after(window).or_else(|| self.times.next(self.since(window), self.local))?)
    }

    /// Whether `at` is in the same minute as the last run. Job names contain the minute, so the two Jobs would have the
    /// same name (rule `minute-taken`).
    pub(crate) fn is_taken(&self, at: WallTime) -> bool {
        self.last_run.map(unix_minutes) == Some(unix_minutes(at))
    }

    /// The interval in seconds, if the schedule is an `@every` that is due more than once a minute.
    pub(crate) fn within_a_minute_s(&self) -> Option<u8> {
        u8::try_from(self.times.interval_s()?).ok().filter(|interval_s| *interval_s < 60)
    }

    /// `at`, or the first scheduled time of a later minute if [`Self::is_taken`] applies to it.
    fn in_a_free_minute(&self, at: WallTime) -> Option<WallTime> {
        if !self.is_taken(at) {
            return Some(at);
        }
        self.times.next(self.align(WallTime::from_timestamp(unix_minutes(at) * 60 + 59, 0)?), self.local)
    }

    /// The time after which runs can be pending: the latest of the anchor, `window` and the floor.
    pub fn since(&self, window: Option<WallTime>) -> WallTime {
        window.max(self.floor).filter(|bound| *bound > self.anchor()).map_or(self.anchor(), |bound| self.align(bound))
    }

    /// The time that the schedule counts from: the last run, or else the creation of the CronJob.
    fn anchor(&self) -> WallTime {
        self.last_run.or(self.created).unwrap_or(self.now)
    }

    /// For an `@every`, rounds `at` down to a whole number of intervals from the anchor (rule `every-keeps-anchor`).
    /// For other schedules, returns `at`.
    pub(crate) fn align(&self, at: WallTime) -> WallTime {
        let Some(interval_s) = self.times.interval_s() else { return at };
        let beyond_s = (at.timestamp() - self.anchor().timestamp()).rem_euclid(interval_s.max(1));
        WallTime::from_timestamp(at.timestamp() - beyond_s, 0).unwrap_or(at)
    }
}
