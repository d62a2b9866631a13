//! The oracle's own account of one CronJob: which times its schedules and its requests want, and what their Jobs did.
//!
//! Where a race or a fault leaves the leader a choice, a time is [`Wanted::Maybe`], and both outcomes pass.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::faults::{Faults, STORED_WITHIN};
use super::objects::{JobVersion, Kind, Version};
use crate::engine::{HOUR, Ms, Wall};

/// What the policies say about a scheduled time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    /// Its run is due at this time, which includes the jitter.
    Due(Wall),
    /// The schedule skips it, but a backfill runs it.
    Paused,
    /// `exclude` or a calendar lists it, or all its inputs.
    Excluded,
    /// Under some schedules of an upstream all its inputs are excluded, and under others they are not.
    ByUpstreamSchedule,
}

/// The scheduled times of one version of a CronJob, from its oldest backfill to the end of the simulation.
pub(crate) type Timetable = BTreeMap<Wall, Slot>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Wanted {
    #[default]
    No,
    Maybe,
    Yes,
}

impl Wanted {
    /// From the verdict of each version that the leader can have applied.
    fn by(verdicts: impl Iterator<Item = Self>) -> Self {
        verdicts.reduce(|one, other| if one == other { one } else { Self::Maybe }).unwrap_or_default()
    }

    fn by_schedule(slot: Option<&Slot>) -> Self {
        match slot {
            Some(Slot::Due(_)) => Self::Yes,
            Some(Slot::ByUpstreamSchedule) => Self::Maybe,
            Some(Slot::Paused | Slot::Excluded) | None => Self::No,
        }
    }

    fn by_backfill(slot: Option<&Slot>) -> Self {
        if slot == Some(&Slot::Paused) { Self::Yes } else { Self::by_schedule(slot) }
    }
}

/// The time between two edits of the schedule or the policies.
struct Era {
    timetable: Timetable,
    wants_all: Wanted,
    /// The scheduled times to which the leader can have applied it.
    applies: RangeInclusive<Wall>,
    /// Its earlier times, which are due if no leader has seen the edit, or if a clock is set back after it.
    may_apply: RangeInclusive<Wall>,
    /// From then on, every leader knows of the next era.
    outdated: Ms,
    /// The last scheduled run before it began.
    last_run: Wall,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Succeeded,
    Failed,
    /// The controller deleted the unfinished Job, for `Replace` or `max-duration`.
    Stopped,
    /// A user deleted the unfinished Job.
    Deleted,
    /// A dependent's backfill went on without a Job for the time.
    PassedOver,
    /// The request of a backfill vanished before the time had a Job.
    Erased,
    /// It is no run, but stands for whatever a history had that was erased while no leader had it in memory.
    Forgotten,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Run {
    pub(super) job: String,
    /// `None` for a run of the schedule.
    pub(super) request: Option<String>,
    /// Whether it leaves a debt unless it succeeds.
    pub(super) wanted: Wanted,
    /// Since when it has been still to start.
    pub(super) asked: Ms,
    pub(super) created: Ms,
    /// When its Job was created, the leader knew of each success before this.
    pub(super) known: Ms,
    pub(super) end: Option<(Ms, End)>,
    /// Whether its Job was deleted during a fault, so that the leader may never have seen how it ended.
    pub(super) may_be_hidden: bool,
}

impl Run {
    fn succeeded(&self) -> Option<Ms> {
        self.end.filter(|(_, end)| *end == End::Succeeded).map(|(at, _)| at)
    }

    pub(super) fn is_erased(&self) -> bool {
        matches!(self.end, Some((_, End::Erased)))
    }

    pub(super) fn is_called_off(&self) -> bool {
        self.request.is_some() && self.wanted == Wanted::No && matches!(self.end, Some((_, End::Deleted)))
    }

    pub(super) fn was_active_since(&self, since: Ms) -> bool {
        self.end.is_none_or(|(ended, _)| ended >= since)
    }
}

/// One scheduled time.
#[derive(Debug, Default)]
pub(super) struct Period {
    /// Whether the schedule wants it.
    wanted: Wanted,
    /// What a dismissal or a lost history has left of that.
    at_most: Option<Wanted>,
    /// When the schedule started this time or a later one.
    pub(super) passed: Option<Ms>,
    pub(super) runs: Vec<Run>,
    /// When it last entered the outstanding times, unless it has been dismissed since.
    pub(super) entered: Option<Ms>,
    pub(super) is_listed: bool,
    /// Whether it is excluded, but became outstanding while a missing label had switched off the policies.
    pub(super) lost_exclusion: bool,
    /// Whether the history has said that the controller stopped a run for it.
    pub(super) was_stopped: bool,
    /// When it was last dismissed.
    pub(super) dismissed: Option<Ms>,
}

impl Period {
    /// Whether the schedule wants it and has not started it.
    pub(super) fn unstarted(&self) -> Wanted {
        let is_started = self.runs.iter().any(|run| run.request.is_none());
        let wanted = if self.lost_exclusion { Wanted::Maybe } else { self.wanted };
        if is_started { Wanted::No } else { wanted.min(self.at_most.unwrap_or(Wanted::Yes)) }
    }

    pub(super) fn has_success_since(&self, since: Ms) -> bool {
        self.runs.iter().any(|run| run.succeeded() >= Some(since))
    }

    pub(super) fn has_run_of(&self, id: &str) -> bool {
        self.runs.iter().any(|run| run.request.as_deref() == Some(id))
    }

    /// Whether it is certain that the schedule still owes its first run.
    pub(super) fn lacks_scheduled_run(&self) -> bool {
        self.unstarted() == Wanted::Yes && !self.has_success_since(0)
    }

    /// The runs whose debt no success can have settled.
    pub(super) fn owed_runs(&self) -> impl Iterator<Item = &Run> {
        self.runs.iter().filter(|run| run.wanted == Wanted::Yes && !self.has_success_since(run.known))
    }

    /// How it has certainly been lost, as the name of a case that the oracle counts.
    pub(super) fn loss(&self) -> Option<&'static str> {
        let Some((run, (_, end))) = self.owed_runs().filter_map(|run| Some((run, run.end?))).last() else {
            return (self.passed.is_some() && self.lacks_scheduled_run()).then_some("missed");
        };
        Some(match (&run.request, end) {
            (None, End::Stopped) => "stopped run",
            (None, End::Deleted) => "deleted run",
            (None, _) => "failed run",
            (Some(_), End::Stopped) => "stopped backfill",
            (Some(_), End::Deleted) => "deleted backfill",
            (Some(_), End::Erased) => "erased backfill",
            (Some(_), End::PassedOver) => "passed over by a backfill",
            (Some(_), _) => "failed backfill",
        })
    }

    /// Whether it can be lost, for a leader that knows only of the successes that `is_seen` accepts.
    pub(super) fn may_be_lost(&self, is_seen: impl Fn(&Run) -> bool) -> bool {
        let is_settled = |since| self.runs.iter().any(|run| run.succeeded() >= Some(since) && is_seen(run));
        let is_lost = |run: &Run| run.wanted != Wanted::No && run.end.is_some() && !is_settled(run.created + 1);
        self.unstarted() != Wanted::No && !is_settled(0) || self.runs.iter().any(is_lost)
    }

    /// A dismissal has been carried out by a leader that knew of all that had happened before `known`. A first run that
    /// is active stays owed.
    pub(super) fn dismiss(&mut self, at: Ms, known: Ms) {
        if !self.is_listed && !self.may_be_lost(|run| !run.was_active_since(known) && !run.may_be_hidden) {
            return;
        }
        let is_listed = self.is_listed;
        let left = |lost: Option<Ms>| match lost {
            Some(lost) if is_listed && lost < known => Wanted::No,
            _ => Wanted::Maybe,
        };
        self.at_most = Some(left(self.passed).min(self.at_most.unwrap_or(Wanted::Yes)));
        for run in &mut self.runs {
            run.wanted = run.wanted.min(left(run.end.map(|(at, _)| at)));
        }
        (self.entered, self.dismissed) = (None, Some(at));
    }
}

/// A request with a range.
#[derive(Clone)]
pub(super) struct Request {
    pub(super) kind: Kind,
    pub(super) range: RangeInclusive<Wall>,
    pub(super) made: Ms,
    pub(super) cancelled: Option<Ms>,
    /// When its annotation or its CronJob was deleted.
    pub(super) removed: Option<Ms>,
    /// The last time that it has dealt with, and when it was done, according to its stored progress.
    pub(super) through: Option<Wall>,
    pub(super) done: Option<Ms>,
}

impl Request {
    pub(super) fn was_open_since(&self, since: Ms) -> bool {
        [self.done, self.cancelled, self.removed].into_iter().flatten().all(|closed| closed >= since)
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) faults: Faults,
    upstream_faults: Faults,
    /// The present version.
    pub(super) version: Version,
    /// The last scheduled run before its adoption has lapsed.
    last_adopted_run: Wall,
    eras: Vec<Era>,
    pub(super) periods: BTreeMap<Wall, Period>,
    pub(super) requests: BTreeMap<String, Request>,
    /// When it was deleted, while it does not exist.
    pub(super) deleted: Option<Ms>,
    /// Until when its history can last have been lost.
    pub(super) forgotten: Option<Ms>,
}

impl Ledger {
    pub(super) fn new(faults: Faults, upstream_faults: Faults) -> Self {
        Self { faults, upstream_faults, ..Self::default() }
    }

    /// Whether it has always had `missed-runs: all`, at times, or never.
    pub(super) fn wants_all(&self) -> Wanted {
        Wanted::by(self.eras.iter().map(|era| era.wants_all))
    }

    pub(super) fn on_version(&mut self, at: Ms, version: Version, timetable: impl FnOnce() -> Timetable) {
        if !self.faults.has_lapse_in(&(at..=at)) {
            self.last_adopted_run = version.last_run;
        }
        if version.rules != self.version.rules {
            self.begin_era(at, &version, timetable());
        }
        for (id, (kind, range)) in version.requests.clone() {
            let request = Request { kind, range, made: at, cancelled: None, removed: None, through: None, done: None };
            self.requests.entry(id).or_insert(request);
        }
        for id in &version.cancelled - &self.version.cancelled {
            self.requests.get_mut(&id).unwrap().cancelled.get_or_insert(at);
            self.doubt_deleted_runs(at, &id);
        }
        for id in Vec::from_iter(self.version.requests.keys().filter(|id| !version.requests.contains_key(*id)).cloned())
        {
            self.on_removal(at, &id);
        }
        self.version = version;
    }

    /// The leader can see a change of the request `id` before the deletion of its Job that came first. So it is open
    /// whether that run is called off.
    fn doubt_deleted_runs(&mut self, at: Ms, id: &str) {
        for run in self.periods.values_mut().flat_map(|period| &mut period.runs) {
            if let Some((deleted, End::Deleted)) = run.end
                && run.request.as_deref() == Some(id)
                && at <= self.faults.stored_by(deleted)
            {
                run.wanted = Wanted::Maybe;
            }
        }
    }

    /// The rest of a backfill that the leader has accepted is owed.
    pub(super) fn on_removal(&mut self, at: Ms, id: &str) {
        let request = self.requests[id].clone();
        if request.removed.is_some() {
            return;
        }
        self.requests.get_mut(id).unwrap().removed = Some(at);
        if request.cancelled.is_some() {
            self.doubt_deleted_runs(at, id);
        }
        if request.done.is_some() || request.kind == Kind::Repetition {
            return;
        }
        if request.kind == Kind::Dismissal {
            // It may have been carried out, and is then stored later.
            let stored = self.faults.stored_by(at);
            return self.periods.range_mut(request.range).for_each(|(_, period)| period.dismiss(stored, 0));
        }
        let may_be_in_future = self.faults.walls(request.made..=at).0 < *request.range.end();
        // A CronJob is invalid while its upstream is missing or not adopted, and accepts no request.
        let was_invalid = self.upstream_faults.has_lapse_in(&(request.made..=self.faults.stored_by(request.made)));
        let is_accepted = self.faults.stored_by(request.made) < at && !may_be_in_future && !was_invalid;
        let at_most = if is_accepted && request.cancelled.is_none() { Wanted::Yes } else { Wanted::Maybe };
        self.owe_rest(at, id, &request, at_most);
    }

    fn owe_rest(&mut self, at: Ms, id: &str, request: &Request, at_most: Wanted) {
        for time in Vec::from_iter(self.periods.range(request.range.clone()).map(|(time, _)| *time)) {
            let mut wanted = self.asks_for(request, time).min(at_most);
            // Only a leader that runs the whole chain knows which times the upstreams exclude.
            if self.version.after.is_some() && self.is_excluded(time) {
                wanted = Wanted::Maybe;
            }
            let period = self.periods.get_mut(&time).unwrap();
            if wanted != Wanted::No && Some(time) > request.through && !period.has_run_of(id) {
                let (created, known) = (self.faults.stored_by(at), self.faults.known_at(at));
                let (asked, request, end) = (request.made, Some(id.to_owned()), Some((at, End::Erased)));
                period.runs.push(Run { request, wanted, asked, created, known, end, ..Run::default() });
            }
        }
    }

    /// The CronJob is deleted, and its Jobs with it.
    pub(super) fn on_deletion(&mut self, at: Ms) {
        for id in Vec::from_iter(self.version.requests.keys().cloned()) {
            self.on_removal(at, &id);
        }
        let stored = self.faults.known_at(at).saturating_sub(STORED_WITHIN);
        for (time, period) in &mut self.periods {
            // Under a clock that is ahead it has started times that are still due for its successor.
            let is_early = self.faults.elapsed_at(*time) >= at;
            for run in &mut period.runs {
                run.may_be_hidden |= is_early || run.was_active_since(stored);
                // The garbage collector may take a few seconds.
                run.end.get_or_insert((at, End::Deleted));
            }
        }
        self.deleted = Some(at);
    }

    /// The one limit: the history was erased, and no leader may have had it in memory until `at`.
    pub(super) fn forget(&mut self, at: Ms) {
        let until = self.faults.stored_by(at);
        // The API server's clock can have put the creation of a successor into the future.
        let through = self.faults.walls(0..=until).1.max(self.version.last_run);
        for (_, period) in self.periods.range_mut(..=through) {
            (period.at_most, period.entered) = (Some(Wanted::Maybe), None);
            period.runs.iter_mut().for_each(|run| run.wanted = Wanted::Maybe);
            if !period.runs.is_empty() {
                let (request, end) = (Some(String::new()), Some((at, End::Forgotten)));
                period.runs.push(Run { request, wanted: Wanted::Maybe, created: until, end, ..Run::default() });
            }
        }
        // The time of the last edit is lost too, so the present schedule applies from the last run on.
        let era = self.eras.last_mut().unwrap();
        era.may_apply = *era.may_apply.start().min(&(self.version.last_run + 1))..=*era.may_apply.end();
        self.judge_periods();
        self.forgotten = Some(until);
    }

    fn begin_era(&mut self, at: Ms, version: &Version, timetable: Timetable) {
        // Policies judge all that is pending.
        let mut after = version.last_run;
        if let Some(previous) = self.eras.last_mut() {
            previous.outdated = self.faults.stored_by(at);
            // A clock that was ahead has used up the previous schedule's times in advance.
            previous.applies = *previous.applies.start()..=self.faults.walls(0..=previous.outdated).1.max(after);
            let is_rescheduled = !previous.timetable.keys().eq(timetable.keys());
            if is_rescheduled {
                after = after.max(self.faults.walls(self.faults.known_at(at)..=previous.outdated).0);
            }
        }
        for time in timetable.keys() {
            self.periods.entry(*time).or_default();
        }
        let applies = after + 1..=Wall::MAX;
        let earliest = if self.faults.may_be_unseen(at) { Wall::MIN } else { self.faults.walls(at..=at + 6 * HOUR).0 };
        let (last_run, wants_all) = (version.last_run, if version.wants_all { Wanted::Yes } else { Wanted::No });
        let may_apply = earliest.max(self.last_adopted_run.min(last_run) + 1)..=after;
        self.eras.push(Era { timetable, wants_all, applies, may_apply, outdated: Ms::MAX, last_run });
        self.judge_periods();

        // The rest of a backfill whose erasure no leader has seen belongs to the new schedule.
        let is_unseen = |request: &Request| request.removed.is_some_and(|removed| at <= self.faults.stored_by(removed));
        let erased = self.requests.iter().filter(|(_, request)| request.kind == Kind::Backfill && is_unseen(request));
        for (id, request) in Vec::from_iter(erased.map(|(id, request)| (id.clone(), request.clone()))) {
            if request.done.is_none() {
                self.owe_rest(at, &id, &request, Wanted::Maybe);
            }
        }
    }

    /// Sets which times the schedule wants.
    fn judge_periods(&mut self) {
        let wants_all = self.wants_all();
        for (time, period) in &mut self.periods {
            let eras = self.eras.iter().filter(|era| era.applies.contains(time));
            let is_due = Wanted::by(eras.map(|era| Wanted::by_schedule(era.timetable.get(time))));
            let may_be_due =
                self.eras.iter().any(|era| era.may_apply.contains(time) && era.timetable.contains_key(time));
            period.wanted = is_due.max(if may_be_due { Wanted::Maybe } else { Wanted::No }).min(wants_all);
            for run in period.runs.iter_mut().filter(|run| run.request.is_none() && wants_all == Wanted::Maybe) {
                run.wanted = Wanted::Maybe;
            }
        }
    }

    pub(super) fn on_start(&mut self, at: Ms, job: &JobVersion, is_by_built_in: bool) {
        let (wanted, asked) = match job.request.as_ref().map(|id| &self.requests[id]) {
            Some(request) if request.kind == Kind::Backfill => (Wanted::Yes, request.made),
            Some(_) => (Wanted::Yes, at),
            None if self.periods[&job.time].lacks_scheduled_run() => (self.wants_all(), 0),
            // It ignores the policies. The observer knows those of the CronJob, but not those of its upstreams.
            None if is_by_built_in && self.version.after.is_none() => (self.periods[&job.time].wanted, at),
            None if is_by_built_in => (self.wants_all().min(Wanted::Maybe), at),
            None => (self.wants_all(), at),
        };
        if job.request.is_none() {
            self.pass(at, job.time);
        }
        // Unless its Jobs may overlap, the leader has waited for the end of each earlier one. Its successor may not know that.
        let has_waited = !self.version.allows_overlap && !is_by_built_in && !self.faults.may_change_leader_after(at);
        let known = if has_waited { at + 1 } else { self.faults.known_at(at) };
        let (name, request) = (job.name.clone(), job.request.clone());
        let run = Run { job: name, request, wanted, asked, created: at, known, ..Run::default() };
        let runs = &mut self.periods.get_mut(&job.time).unwrap().runs;
        runs.retain(|other| other.request != job.request || !other.is_erased());
        runs.push(run);
    }

    /// The schedule is not going to start any more times up to `through`.
    pub(super) fn pass(&mut self, at: Ms, through: Wall) {
        for (_, period) in self.periods.range_mut(..=through) {
            period.passed.get_or_insert(at);
        }
    }

    pub(super) fn on_job(&mut self, at: Ms, job: &JobVersion, end: Option<End>, is_deleted: bool) {
        let runs = &mut self.periods.get_mut(&job.time).unwrap().runs;
        let run = runs.iter_mut().rfind(|run| run.job == job.name).unwrap();
        run.may_be_hidden |= is_deleted && self.faults.is_near(at);
        let (None, Some(end)) = (run.end, end) else { return };
        run.end = Some((at, end));
        let Some(request) = run.request.as_ref().map(|id| &self.requests[id]) else { return };
        if let (End::Deleted, Some(cancelled)) = (end, request.cancelled) {
            let is_seen = !run.may_be_hidden && cancelled.max(run.created) + STORED_WITHIN <= at;
            run.wanted = run.wanted.min(if is_seen && request.removed.is_none() { Wanted::No } else { Wanted::Maybe });
        }
    }

    /// When the present policies start the run for `time`.
    pub(super) fn slot(&self, time: Wall) -> Option<Slot> {
        self.eras.last()?.timetable.get(&time).copied()
    }

    /// Whether any version has had `time` in its schedule, and has not excluded it.
    pub(super) fn may_run(&self, time: Wall) -> bool {
        self.eras.iter().any(|era| era.timetable.get(&time).is_some_and(|slot| *slot != Slot::Excluded))
    }

    /// Whether a version has had `time` in its schedule, and has excluded it.
    pub(super) fn is_excluded(&self, time: Wall) -> bool {
        self.eras.iter().any(|era| era.timetable.get(&time) == Some(&Slot::Excluded))
    }

    /// Whether a backfill that has `time` in its range asks for it.
    pub(super) fn asks_for(&self, backfill: &Request, time: Wall) -> Wanted {
        let eras = self.eras.iter().filter(|era| era.outdated >= backfill.made);
        Wanted::by(eras.map(|era| Wanted::by_backfill(era.timetable.get(&time))))
    }

    /// The backfills that have been open at or after `since`, and have not come to `time`.
    pub(super) fn backfills_before(&self, time: Wall, since: Ms) -> impl Iterator<Item = &Request> {
        let open = self.requests.iter().filter(move |(id, request)| {
            request.kind == Kind::Backfill
                && request.range.contains(&time)
                && request.was_open_since(since)
                && request.through < Some(time)
                && !self.periods[&time].has_run_of(id)
        });
        open.map(|(_, request)| request)
    }

    /// Whether a run for `time` is active, or can be still to start.
    pub(super) fn is_under_way(&self, time: Wall) -> bool {
        let period = &self.periods[&time];
        period.runs.iter().any(|run| run.end.is_none())
            || period.passed.is_none() && period.unstarted() != Wanted::No
            || self.backfills_before(time, Ms::MAX).next().is_some()
    }

    /// Whether `time` became outstanding under a clock that was ahead, and a later run for it is active.
    pub(super) fn runs_after_clock_step(&self, time: Wall) -> bool {
        let period = &self.periods[&time];
        let Some(entered) = period.entered else { return false };
        let mut later_runs = period.runs.iter().filter(|run| run.end.is_none() && run.created > entered);
        later_runs
            .any(|run| entered < self.faults.elapsed_at(time) || self.faults.has_step_back_in(&(entered..=run.created)))
    }

    /// Whether `time` has certainly been owed or still to start from `since` until now.
    pub(super) fn has_owed_since(&self, time: Wall, since: Ms) -> bool {
        let period = &self.periods[&time];
        let mut backfills = self.backfills_before(time, Ms::MAX);
        // The leader may have carried it out, and has yet to store that.
        let is_being_dismissed = self.requests.values().any(|request| {
            request.kind == Kind::Dismissal && request.range.contains(&time) && request.was_open_since(Ms::MAX)
        });
        let is_owed = period.lacks_scheduled_run() || period.owed_runs().any(|run| run.asked < since);
        is_owed && !is_being_dismissed
            || backfills.any(|backfill| backfill.made < since && self.asks_for(backfill, time) == Wanted::Yes)
    }

    /// The scheduled time before `time`, by each schedule that has had `time`.
    pub(super) fn previous_times(&self, time: Wall) -> impl Iterator<Item = Wall> {
        let eras = self.eras.iter().filter(move |era| era.timetable.contains_key(&time));
        eras.filter_map(move |era| era.timetable.range(..time).next_back().map(|(previous, _)| *previous))
    }

    /// The times of `upstream` that can be inputs of `time`, under any of their schedules.
    pub(super) fn widest_inputs(&self, upstream: &Self, time: Wall) -> RangeInclusive<Wall> {
        let windows = self.previous_times(time).map(|previous| previous + 1);
        // Around an edit, neither schedule's newest time may have been due.
        let newest_due = upstream.periods.range(..=time).rfind(|(_, period)| period.wanted == Wanted::Yes);
        let newest_due = newest_due.map(|(due, _)| *due).filter(|due| upstream.was_edited_between(*due, time));
        windows.chain(upstream.newest_times(time)).chain(newest_due).min().unwrap_or(time)..=time
    }

    fn was_edited_between(&self, from: Wall, to: Wall) -> bool {
        self.eras.iter().skip(1).any(|era| (from..=to).contains(era.applies.start()))
    }

    /// The newest scheduled time up to `time`, by each schedule that it has had.
    pub(super) fn newest_times(&self, time: Wall) -> impl Iterator<Item = Wall> {
        self.eras.iter().filter_map(move |era| era.timetable.range(..=time).next_back().map(|(newest, _)| *newest))
    }

    /// The oldest time whose success can release a dependent's scheduled run for `time`. If an edit has come after the
    /// newest due time up to then, that is the last run before the edit.
    pub(super) fn needed_for(&self, time: Wall) -> Wall {
        let newest_due = |era: &Era| {
            let (newest, _) = era.timetable.range(..=time).rfind(|(_, slot)| matches!(slot, Slot::Due(_)))?;
            Some(*newest)
        };
        let newest = self.eras.iter().filter_map(newest_due).min().unwrap();
        let edits = self.eras.windows(2).filter(|pair| newest <= *pair[0].applies.end());
        edits.map(|pair| pair[1].last_run).fold(newest, Wall::min)
    }

    pub(super) fn has_success_from(&self, time: Wall) -> bool {
        self.periods.range(time..).any(|(_, period)| period.has_success_since(0))
    }

    /// Whether this upstream can have kept a dependent's `time` pending at or after `since`.
    pub(super) fn may_hold(&self, time: Wall, since: Ms) -> bool {
        !self.has_success_from(time + 1)
            || self.is_busy_since(since)
            || self.requests.values().any(|request| request.was_open_since(since))
    }

    pub(super) fn is_busy_since(&self, since: Ms) -> bool {
        self.periods.values().flat_map(|period| &period.runs).any(|run| run.was_active_since(since))
    }
}
