//! Invariants `NoTimeForgotten`, `OnlyLostTimes` and `Repetitions`, and `UpstreamFirst` between two CronJobs with
//! `missed-runs: all`. The oracle compares the stored outstanding times with the Jobs and the requests.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use chrono::DateTime;
use cronjob_controller::sandbox::store::Change;

use super::objects::{JobVersion, Kind, Version};
use super::truth::{End, Request, Run, Truth};
use crate::engine::{
    Changed, Entry, HOUR, Invariant, MINUTE, Ms, Plan, SECOND, Subject, Tally, Times, Violation, Wall, What, text_of,
};

/// Without a fault, the history has each change of a CronJob or its Jobs after this long.
const STORED_WITHIN: Ms = 5 * SECOND;
/// After the API server has rejected a history, the controller has it only in memory for this long.
const UNSTORED_FOR: Ms = 10 * MINUTE + STORED_WITHIN;

/// The scheduled times in a range, of the CronJob with the given name, that no policy excludes.
pub(crate) type Schedule<'a> = &'a dyn Fn(&str, RangeInclusive<Wall>) -> Vec<Wall>;

#[derive(Default)]
struct Watched {
    version: Version,
    truth: Truth,
    /// The times that the schedule has yet to pass, newest first.
    pending: Vec<Wall>,
    /// Whether any version has had `missed-runs: all`, and whether any has lacked it.
    has_wanted_all: bool,
    has_wanted_less: bool,
    was_suspended: bool,
    /// When to check it, if it has changed since the last check.
    check_at: Option<Ms>,
    unstored_until: Ms,
}

/// The invariant and what is wrong.
type Finding = (Invariant, String);

/// Each case that the oracle has met, with the CronJob and the scheduled time, so that it counts once.
#[derive(Default)]
struct Cases(BTreeSet<(&'static str, String, Wall)>);

impl Cases {
    fn count(&mut self, case: &'static str, name: &str, time: Wall) {
        self.0.insert((case, name.to_owned(), time));
    }
}

struct Oracle<'a> {
    schedule: Schedule<'a>,
    /// The wall times of the whole run.
    span: RangeInclusive<Wall>,
    times: Times,
    all: BTreeMap<String, Watched>,
    cases: Cases,
}

fn text(time: Wall) -> String {
    text_of(DateTime::from_timestamp_millis(time).unwrap())
}

/// Judges the CronJobs in the subject's own namespace. None of them may be recreated, get another schedule, or
/// have a dash in its name.
pub(crate) fn judge<S: Subject>(plan: &Plan<S>, entries: &[Entry], schedule: Schedule<'_>) -> (Vec<Violation>, Tally) {
    let (namespace, start) = (S::OWN_NAMESPACE.unwrap(), plan.start.timestamp_millis());
    let span = start + 1..=start + (plan.chaos + 6 * HOUR) as Wall;
    let mut oracle = Oracle { schedule, span, times: Times::new(plan), all: BTreeMap::new(), cases: Cases::default() };
    let mut violations = Vec::new();
    for entry in entries {
        let mut found = oracle.check_settled(entry.at);
        oracle.times.take_in(entry);
        let is_end = matches!(&entry.what, What::Note(note) if note == "empty");
        match &entry.what {
            What::Changed(changed) if changed.object.namespace() == namespace => {
                let name = changed.object.name().split('-').next().unwrap();
                found.extend(oracle.on_changed(entry.at, changed).into_iter().map(|it| (name.to_owned(), it)));
            }
            What::Unsettled { .. } => oracle.on_fault(entry.at),
            What::Said(said) if said.reason == "HistoryNotStored" && *said.about.namespace == *namespace => {
                oracle.all.get_mut(&*said.about.name).unwrap().unstored_until = entry.at + UNSTORED_FOR;
            }
            _ if is_end => found.extend(oracle.check_end()),
            _ => {}
        }
        for (name, (invariant, what)) in found {
            violations.push(Violation { invariant, at: entry.at, about: format!("{namespace}/{name}"), what });
        }
        if is_end || !violations.is_empty() {
            break;
        }
    }
    (violations, oracle.tally())
}

impl Oracle<'_> {
    fn tally(&self) -> Tally {
        let mut tally = Tally { calm: self.times.calm, length: self.times.now, ..Tally::default() };
        for (case, _, _) in &self.cases.0 {
            *tally.cases.entry(case).or_default() += 1;
        }
        for period in self.all.values().flat_map(|watched| watched.truth.periods.values()) {
            tally.due += 1;
            tally.done += u64::from(period.last_success().is_some());
        }
        tally
    }

    fn on_changed(&mut self, at: Ms, changed: &Changed) -> Vec<Finding> {
        match changed.resource.plural {
            "cronjobs" => self.on_cronjob(at, changed.object.name(), Version::read(&changed.object.value())),
            "jobs" => self.on_job(at, changed),
            _ => Vec::new(),
        }
    }

    /// A fault can hide a deletion that has just happened.
    fn on_fault(&mut self, at: Ms) {
        let periods = self.all.values_mut().flat_map(|watched| watched.truth.periods.values_mut());
        for run in periods.flat_map(|period| &mut period.runs) {
            run.may_be_hidden |= run.deleted.is_some_and(|deleted| deleted + STORED_WITHIN >= at);
        }
    }

    fn on_cronjob(&mut self, at: Ms, name: &str, version: Version) -> Vec<Finding> {
        let watched = self.all.entry(name.to_owned()).or_insert_with(|| {
            let pending = if version.wants_all { (self.schedule)(name, self.span.clone()) } else { Vec::new() };
            Watched { pending: pending.into_iter().rev().collect(), ..Watched::default() }
        });
        for (id, (kind, range)) in &version.requests {
            let known_until = self.times.window(at).saturating_sub(STORED_WITHIN);
            let request = Request { kind: *kind, range: range.clone(), made: at, known_until, done: None };
            watched.truth.requests.entry(id.clone()).or_insert(request);
        }
        watched.take_in(at, version);

        let mut found = Vec::new();
        for id in watched.version.requests.keys().filter(|id| watched.version.history.is_done(id)) {
            let request = watched.truth.requests.get_mut(id).unwrap();
            if request.done.is_some() {
                continue;
            }
            request.done = Some(at);
            if request.kind != Kind::Backfill && !self.times.is_calm(request.made) {
                self.cases.count("request during a fault", name, request.made as Wall);
            }
            found.extend(watched.check_done(name, id, self.schedule, self.times.earliest_wall(at)));
        }
        found
    }

    fn on_job(&mut self, at: Ms, changed: &Changed) -> Vec<Finding> {
        let Some(job) = JobVersion::read(&changed.object.value()) else { return Vec::new() };
        let name = changed.object.name();
        let watched = self.all.get_mut(&job.owner).unwrap();
        watched.check_at = Some(at + STORED_WITHIN);
        let is_manual = job.request.as_ref().is_some_and(|id| !watched.truth.requests.contains_key(id));
        if is_manual {
            return Vec::new();
        }
        if changed.change == Change::Added {
            return self.on_start(at, name, job);
        }
        let runs = &mut watched.truth.periods.get_mut(&job.time).unwrap().runs;
        let run = runs.iter_mut().rfind(|run| run.job == name).unwrap();
        let is_deleted = changed.change == Change::Deleted || changed.object.deleting;
        if is_deleted && run.deleted.is_none() {
            run.deleted = Some(at);
            run.may_be_hidden = !self.times.is_calm(at) || at < watched.unstored_until;
        }
        let end = match changed.by {
            _ if job.has_succeeded => Some(End::Succeeded),
            _ if job.has_failed => Some(End::Failed),
            _ if !is_deleted => None,
            Some(_) => Some(End::Stopped),
            None => Some(End::Deleted),
        };
        run.stamps = job.stamps;
        run.end = run.end.or(end.map(|end| (at, end)));
        Vec::new()
    }

    fn on_start(&mut self, at: Ms, name: &str, job: JobVersion) -> Vec<Finding> {
        let watched = &self.all[&job.owner];
        let kind = job.request.as_ref().map(|id| watched.truth.requests[id].kind);
        let mut found = Vec::from_iter(watched.check_first_start(name, &job));
        if kind == Some(Kind::Repetition) {
            self.cases.count("repeated", &job.owner, job.time);
            found.extend(watched.check_repetition(name, &job));
        }
        // The upstream's schedule wants no time from before its creation.
        let follows_upstream = kind != Some(Kind::Backfill) && self.span.contains(&job.time);
        if let Some(upstream) = watched.version.after.as_ref().filter(|_| follows_upstream) {
            self.cases.count("followed its own period", &job.owner, job.time);
            if !self.all[upstream].has_settled(job.time) {
                let what = format!("{name} started before {upstream} had succeeded for {}", text(job.time));
                found.push((Invariant::UpstreamFirst, what));
            }
        }
        let run = Run {
            job: name.to_owned(),
            request: job.request,
            known_until: self.times.window(at),
            stamps: job.stamps,
            end: None,
            deleted: None,
            may_be_hidden: false,
            was_listed_as_unknown: false,
        };
        self.all.get_mut(&job.owner).unwrap().truth.periods.entry(job.time).or_default().runs.push(run);
        found
    }

    /// Checks the CronJobs whose histories must be up to date.
    fn check_settled(&mut self, at: Ms) -> Vec<(String, Finding)> {
        let mut found = Vec::new();
        if at < self.times.steady_from() + STORED_WITHIN {
            return found;
        }
        for (name, watched) in &mut self.all {
            if watched.check_at.take_if(|due| *due < at && watched.unstored_until < at).is_some() {
                let findings = watched.check_set(name, &mut self.cases);
                found.extend(findings.into_iter().map(|finding| (name.clone(), finding)));
            }
        }
        found
    }

    /// After the recovery, a request is open only behind an active run or an upstream.
    fn check_end(&self) -> Vec<(String, Finding)> {
        let mut found = Vec::new();
        for (name, Watched { version, truth, .. }) in &self.all {
            let mut runs = truth.periods.values().flat_map(|period| &period.runs);
            let is_busy = runs.any(|run| run.was_active_since(self.times.now - STORED_WITHIN));
            for (id, request) in version.requests.keys().map(|id| (id, &truth.requests[id])) {
                let may_wait = match request.kind {
                    Kind::Backfill => true,
                    Kind::Repetition => is_busy || version.after.is_some(),
                    Kind::Dismissal => false,
                };
                if request.done.is_none() && !may_wait {
                    found.push((name.clone(), (Invariant::Repetitions, format!("request {id} is still open"))));
                }
            }
        }
        found
    }
}

impl Watched {
    fn take_in(&mut self, at: Ms, version: Version) {
        self.has_wanted_all |= version.wants_all;
        self.has_wanted_less |= !version.wants_all;
        self.was_suspended |= version.is_suspended;
        self.check_at = Some(at + STORED_WITHIN);
        let (history, periods) = (&version.history, &mut self.truth.periods);

        let last_started = periods.iter().rfind(|(_, period)| period.has_scheduled_run()).map(|(time, _)| *time);
        let passed_through = history.recorded_through().max(last_started);
        while let Some(time) = self.pending.pop_if(|time| Some(*time) <= passed_through) {
            periods.entry(time).or_default().passed = Some(at);
        }
        for range in history.suspended().filter(|_| self.was_suspended) {
            periods.range_mut(range).for_each(|(_, period)| period.was_suspended = true);
        }
        for (time, request) in history.unknown() {
            let runs = periods.get_mut(&time).into_iter().flat_map(|period| &mut period.runs);
            runs.filter(|run| run.request == request).for_each(|run| run.was_listed_as_unknown = true);
        }
        let listed = history.listed();
        for time in self.version.history.listed().difference(&listed) {
            periods.get_mut(time).unwrap().listed_since = None;
        }
        for time in listed {
            let period = periods.entry(time).or_default();
            period.listed_since.get_or_insert(at);
            period.was_listed = true;
        }
        self.version = version;
    }

    /// Each lost time is outstanding or dismissed, and no other time is outstanding.
    fn check_set(&self, name: &str, cases: &mut Cases) -> Vec<Finding> {
        let mut found = Vec::new();
        for (&time, period) in &self.truth.periods {
            let is_listed = period.listed_since.is_some();
            match period.open_loss(!self.has_wanted_less) {
                Some(loss) if is_listed || self.version.history.is_in_remainder(time) => {
                    cases.count(loss.case, name, time);
                }
                Some(loss) if self.truth.was_dismissed(time, loss.at) => cases.count("dismissed", name, time),
                Some(loss) => {
                    let what = format!("{} is not outstanding after {loss:?}: {period:?}", text(time));
                    found.push((Invariant::NoTimeForgotten, what));
                }
                None if period.was_listed && period.is_repaired() => cases.count("repaired", name, time),
                None if period.runs.iter().any(Run::is_unknown) => cases.count("unknown result", name, time),
                None => {}
            }
            if is_listed && (period.is_repaired() || !period.may_be_lost(self.has_wanted_all)) {
                found.push((Invariant::OnlyLostTimes, format!("{} is outstanding: {period:?}", text(time))));
            }
        }
        found
    }

    /// The request `id`, which has just been stored as done, has left out no time. No replica's clock was before
    /// `earliest` when it decided that.
    fn check_done(&self, name: &str, id: &str, schedule: Schedule<'_>, earliest: Wall) -> Option<Finding> {
        let request = &self.truth.requests[id];
        if request.kind == Kind::Backfill {
            let has_run = |time: &Wall| {
                let mut runs = self.truth.periods.get(time).into_iter().flat_map(|period| &period.runs);
                runs.any(|run| run.request.as_deref() == Some(id))
            };
            let times = schedule(name, request.range.clone());
            let was_rejected_as_future = !times.iter().any(has_run) && times.last() > Some(&earliest);
            if was_rejected_as_future {
                return None;
            }
            let time = times.into_iter().find(|time| !has_run(time))?;
            return Some((Invariant::NoTimeForgotten, format!("backfill {id} is done without {}", text(time))));
        }
        let (time, period) = self.truth.periods.range(request.range.clone()).find(|(time, period)| {
            let was_outstanding = period.listed_since.is_some_and(|since| since <= request.made);
            let has_had_run = period.runs.iter().any(|run| run.was_active_since(request.known_until));
            was_outstanding
                && !has_had_run
                && (request.kind == Kind::Dismissal || !self.is_in_backfill(**time, request))
        })?;
        let what = format!("{:?} {id} is done and has left out {}: {period:?}", request.kind, text(*time));
        Some((Invariant::Repetitions, what))
    }

    /// Whether a backfill of `time` has been open together with `request`.
    fn is_in_backfill(&self, time: Wall, request: &Request) -> bool {
        let mut backfills = self.truth.requests.iter().filter(|(_, other)| other.kind == Kind::Backfill);
        backfills.any(|(id, other)| {
            other.range.contains(&time)
                && other.done.is_none_or(|done| done >= request.known_until)
                && self.version.history.through(id) < Some(time)
        })
    }

    /// A request starts each time once. So does the schedule, unless a fault has hidden a Job that a user deleted.
    fn check_first_start(&self, name: &str, job: &JobVersion) -> Option<Finding> {
        let runs = &self.truth.periods.get(&job.time)?.runs;
        let is_excused = |run: &Run| run.request.is_none() && run.may_be_hidden;
        let earlier = runs.iter().find(|run| run.request == job.request && !is_excused(run))?;
        Some((Invariant::AtMostOneJob, format!("{name} repeats {earlier:?}")))
    }

    /// `failed A..B` starts only a lost time in its range for which no run is active.
    fn check_repetition(&self, name: &str, job: &JobVersion) -> Option<Finding> {
        let request = &self.truth.requests[job.request.as_ref()?];
        let period = self.truth.periods.get(&job.time);
        let is_right = match period {
            // It has just been missed, and the history is not stored yet.
            None => self.has_wanted_all,
            Some(period) => {
                let is_active = period.runs.iter().any(|run| run.end.is_none());
                period.may_be_lost(self.has_wanted_all) && !period.is_repaired() && !is_active
            }
        };
        let what = || format!("{name} repeats {} without need: {period:?}", text(job.time));
        (!is_right || !request.range.contains(&job.time)).then(|| (Invariant::Repetitions, what()))
    }

    /// Whether a dependent may run for `time`: it has succeeded here, or another success may stand in for it.
    fn has_settled(&self, time: Wall) -> bool {
        let Some(period) = self.truth.periods.get(&time) else { return false };
        let is_given_up = self.truth.was_dismissed(time, 0) || period.runs.iter().any(Run::is_unknown);
        let has_later_success = self.truth.periods.range(time..).any(|(_, later)| later.last_success().is_some());
        period.last_success().is_some() || is_given_up && has_later_success
    }
}
