//! Invariants `NoTimeForgotten`, `OnlyLostTimes`, `Repetitions` and `UpstreamFirst`. The oracle compares what each
//! history reports, and each Job that starts, with its own [`Ledger`].

use std::collections::{BTreeMap, BTreeSet};

use chrono::DateTime;
use cronjob_controller::sandbox::store::Change;
use serde_json::Value;

use super::faults::{Faults, STORED_WITHIN};
use super::ledger::{End, Ledger, Request, Run, Slot, Timetable, Wanted};
use super::objects::{JobVersion, Kind, Progress, Report, Version, annotation};
use crate::engine::{Changed, Entry, Invariant, Ms, Plan, Subject, Tally, Violation, Wall, What, text_of};

struct Watched {
    name: String,
    ledger: Ledger,
    report: Report,
    /// When its history must be up to date, if anything has changed since the last check.
    check_at: Option<Ms>,
}

/// What the oracle has found. Each finding counts once for a CronJob and a scheduled time.
#[derive(Default)]
struct Findings {
    now: Ms,
    cases: BTreeSet<(&'static str, String, Wall)>,
    violations: BTreeMap<(Invariant, String, Wall), (Ms, String)>,
}

impl Findings {
    fn count(&mut self, case: &'static str, name: &str, time: Wall) {
        self.cases.insert((case, name.to_owned(), time));
    }

    fn blame(&mut self, invariant: Invariant, watched: &Watched, time: Wall, what: &str) {
        self.violations
            .entry((invariant, watched.name.clone(), time))
            .or_insert_with(|| (self.now, format!("{} {what}: {:?}", text(time), watched.ledger.periods.get(&time))));
    }
}

fn text(time: Wall) -> String {
    text_of(DateTime::from_timestamp_millis(time).unwrap())
}

/// Judges the CronJobs in the subject's own namespace. `timetable` returns the scheduled times of a version of one.
pub(crate) fn judge<S: Subject>(
    plan: &Plan<S>,
    entries: &[Entry],
    timetable: &dyn Fn(&Value) -> Timetable,
) -> (Vec<Violation>, Tally) {
    let namespace = S::OWN_NAMESPACE.unwrap();
    let end = entries.iter().position(|entry| matches!(&entry.what, What::Note(note) if note == "empty")).unwrap();
    let (faults, times) = Faults::read(plan, &entries[..=end]);
    let mut oracle = Oracle::default();
    for Entry { at, what } in &entries[..end] {
        let What::Changed(changed) = what else { continue };
        if changed.object.namespace() != namespace {
            continue;
        }
        oracle.advance(*at);
        let name = changed.object.name();
        match changed.resource.plural {
            "cronjobs" if changed.change == Change::Deleted => {
                let watched = oracle.all.get_mut(name).unwrap();
                watched.check_at = None;
                watched.ledger.on_deletion(*at);
            }
            "cronjobs" => {
                let (cronjob, faults_of) =
                    (changed.object.value(), |name: &str| faults.of_cronjob(namespace, name, entries));
                oracle.all.entry(name.to_owned()).or_insert_with(|| Watched {
                    name: name.to_owned(),
                    ledger: Ledger::new(
                        faults_of(name),
                        annotation(&cronjob, "after").map(faults_of).unwrap_or_default(),
                    ),
                    report: Report::default(),
                    check_at: None,
                });
                oracle.on_cronjob(name, &cronjob, timetable);
            }
            "jobs" => oracle.on_job(changed),
            _ => {}
        }
    }
    oracle.advance(times.now);
    oracle.check_end();

    let tally = Tally { calm: times.calm, length: times.now, ..oracle.tally() };
    let mut violations = Vec::new();
    for ((invariant, name, _), (at, what)) in oracle.found.violations {
        violations.push(Violation { invariant, at, about: format!("{namespace}/{name}"), what });
    }
    violations.sort_by_key(|violation| violation.at);
    (violations, tally)
}

#[derive(Default)]
struct Oracle {
    all: BTreeMap<String, Watched>,
    found: Findings,
}

impl Oracle {
    fn tally(&self) -> Tally {
        let mut tally = Tally::default();
        for (case, _, _) in &self.found.cases {
            *tally.cases.entry(case).or_default() += 1;
        }
        for period in self.all.values().flat_map(|watched| watched.ledger.periods.values()) {
            tally.due +=
                u64::from(!period.runs.is_empty() || period.passed.is_some() && period.unstarted() != Wanted::No);
            tally.done += u64::from(period.has_success_since(0));
        }
        tally
    }

    /// Checks the histories that must be up to date before `now`.
    fn advance(&mut self, now: Ms) {
        for watched in self.all.values_mut() {
            if let Some(due) = watched.check_at.take_if(|due| *due < now).filter(|_| watched.ledger.deleted.is_none()) {
                self.found.now = due;
                watched.check_set(&mut self.found);
            }
        }
        self.found.now = now;
    }

    fn on_cronjob(&mut self, name: &str, cronjob: &Value, timetable: &dyn Fn(&Value) -> Timetable) {
        let (now, report) = (self.found.now, Report::read(cronjob));
        let listed = report.listed();
        let watched = self.all.get_mut(name).unwrap();
        watched.check_at = Some(watched.ledger.faults.stored_by(now));
        let (version, ledger) = (Version::read(cronjob), &mut watched.ledger);
        let is_erased = !version.has_history && (ledger.version.has_history || ledger.deleted.is_some());
        ledger.on_version(now, version, || timetable(cronjob));
        if report.uid.as_ref().is_some_and(|uid| cronjob["metadata"]["uid"] != **uid) {
            // The requests of a copy are closed.
            Vec::from_iter(ledger.version.requests.keys().cloned()).iter().for_each(|id| ledger.on_removal(now, id));
        }
        let deleted = ledger.deleted.take();
        if deleted.is_some() {
            ledger.pass(now, ledger.version.last_run);
        }
        if is_erased && ledger.faults.may_lose_memory(&(deleted.unwrap_or(now)..=now)) {
            ledger.forget(now);
            self.found.count("erased without a leader", name, now as Wall);
        } else if is_erased {
            self.found.count(if deleted.is_some() { "recreated" } else { "replaced" }, name, now as Wall);
        } else if deleted.is_some() {
            self.found.count("restored", name, now as Wall);
        }
        for progress in &report.requests {
            self.on_progress(name, progress, &listed);
        }

        let watched = &self.all[name];
        // A time that becomes owed in a lapse is outstanding only once no backfill is going to run it.
        let has_lapse =
            |time: Wall| self.has_lapse_in_chain(&watched.ledger, watched.ledger.faults.elapsed_at(time).min(now));
        let is_new = |time: &Wall| !watched.ledger.periods.get(time).is_some_and(|period| period.is_listed);
        let has_lost_exclusion = |time: &Wall| {
            watched.ledger.is_excluded(*time) && (has_lapse(*time) || self.may_ignore_exclusion(watched, *time))
        };
        let unexcluded = BTreeSet::from_iter(listed.iter().copied().filter(is_new).filter(has_lost_exclusion));
        let watched = self.all.get_mut(name).unwrap();
        for time in watched.report.listed().difference(&listed) {
            watched.ledger.periods.get_mut(time).unwrap().is_listed = false;
        }
        for time in listed {
            let period = watched.ledger.periods.entry(time).or_default();
            period.lost_exclusion |= unexcluded.contains(&time);
            if !period.is_listed || period.entered.is_none() {
                (period.is_listed, period.entered) = (true, Some(now));
            }
        }
        for time in report.stopped() {
            watched.ledger.periods.entry(time).or_default().was_stopped = true;
        }
        watched.report = report;
    }

    /// `listed` has the outstanding times that are stored together with `progress`.
    fn on_progress(&mut self, name: &str, progress: &Progress, listed: &BTreeSet<Wall>) {
        let (now, id) = (self.found.now, &progress.id);
        let is_open = |request: &&Request| request.done.is_none() && request.removed.is_none();
        let Some(request) = self.all[name].ledger.requests.get(id).filter(is_open).cloned() else { return };
        let through = progress.through.map(|at| at.timestamp_millis());
        let is_complete = progress.done && request.cancelled.is_none();
        match request.kind {
            Kind::Backfill if is_complete => self.on_backfill_progress(name, id, &request, *request.range.end()),
            Kind::Backfill if through > request.through => {
                self.on_backfill_progress(name, id, &request, through.unwrap());
            }
            Kind::Repetition if self.has_younger_upstream(&self.all[name], &request) => {}
            Kind::Repetition | Kind::Dismissal if is_complete => {
                self.all[name].check_complete(id, &request, listed, &mut self.found);
            }
            _ => {}
        }

        let ledger = &mut self.all.get_mut(name).unwrap().ledger;
        if request.kind == Kind::Dismissal && progress.done {
            for (time, period) in ledger.periods.range_mut(request.range.clone()) {
                if period.is_listed {
                    self.found.count("dismissed", name, *time);
                }
                period.dismiss(now, ledger.faults.known_at(request.made));
            }
        }
        let stored = ledger.requests.get_mut(id).unwrap();
        (stored.through, stored.done) = (through.max(request.through), progress.done.then_some(now));
    }

    /// A backfill has a Job for each of its times up to `through`, unless an input of that time is lost.
    fn on_backfill_progress(&mut self, name: &str, id: &str, backfill: &Request, through: Wall) {
        let (now, watched) = (self.found.now, &self.all[name]);
        let Ledger { faults, periods, .. } = &watched.ledger;
        let has_started = backfill.through.is_some() || periods.values().any(|period| period.has_run_of(id));
        let may_be_in_future = faults.walls(backfill.made..=now).0 < *backfill.range.end();
        let mut passed_over = Vec::new();
        for (&time, period) in periods.range(*backfill.range.start()..=through) {
            let mut wanted = watched.ledger.asks_for(backfill, time);
            if self.may_ignore_exclusion(watched, time) {
                wanted = wanted.max(Wanted::Maybe);
            }
            if !has_started && may_be_in_future {
                wanted = wanted.min(Wanted::Maybe);
            }
            if wanted == Wanted::No || Some(time) <= backfill.through || period.has_run_of(id) {
                continue;
            }
            if self.may_lack_input(watched, time) || self.has_younger_upstream(watched, backfill) {
                passed_over.push((time, wanted));
            } else if wanted == Wanted::Yes {
                self.found.blame(Invariant::NoTimeForgotten, watched, time, &format!("is left out by backfill {id}"));
            }
        }

        let ledger = &mut self.all.get_mut(name).unwrap().ledger;
        for (time, wanted) in passed_over {
            let (request, end, known) =
                (Some(id.to_owned()), Some((now, End::PassedOver)), ledger.faults.known_at(now));
            let run = Run { request, wanted, asked: backfill.made, created: now, known, end, ..Run::default() };
            ledger.periods.get_mut(&time).unwrap().runs.push(run);
        }
    }

    /// Whether all that is known of the upstream can have begun after `request` was made. Its inputs are lost then.
    fn has_younger_upstream(&self, watched: &Watched, request: &Request) -> bool {
        watched.upstream(&self.all).is_some_and(|upstream| upstream.forgotten >= Some(request.made))
    }

    /// Whether an input of `time` can be outstanding without a repair, while the upstream has succeeded for a later time.
    fn may_lack_input(&self, watched: &Watched, time: Wall) -> bool {
        let Some(upstream) = watched.upstream(&self.all) else { return false };
        let known = upstream.faults.known_at(watched.ledger.faults.known_at(self.found.now));
        let inputs = watched.ledger.widest_inputs(upstream, time);
        if self.all[watched.ledger.version.after.as_ref().unwrap()].report.has_remainder_in(&inputs) {
            return true;
        }
        upstream.periods.range(inputs).any(|(input, period)| {
            let may_be_lost = period.may_be_lost(|run| !run.was_active_since(known) && !run.may_be_hidden);
            let is_repeated = period.runs.iter().any(|run| run.created < known && run.end.is_none());
            (may_be_lost || period.dismissed >= Some(known)) && !is_repeated && upstream.has_success_from(input + 1)
        })
    }

    fn on_job(&mut self, changed: &Changed) {
        let now = self.found.now;
        let Some(job) = JobVersion::read(&changed.object.value()) else { return };
        let watched = self.all.get_mut(&job.owner).unwrap();
        watched.check_at = Some(watched.ledger.faults.stored_by(now));
        let is_manual = job.request.as_ref().is_some_and(|id| !watched.ledger.requests.contains_key(id));
        if is_manual {
            return;
        }
        if changed.change == Change::Added {
            watched.ledger.periods.entry(job.time).or_default();
            let is_by_built_in = changed.by.is_none();
            if is_by_built_in {
                self.found.count("run by the built-in controller", &job.owner, job.time);
            } else {
                watched.check_start(&job, &mut self.found);
                self.check_due(&job);
                self.check_inputs(&job);
            }
            return self.all.get_mut(&job.owner).unwrap().ledger.on_start(now, &job, is_by_built_in);
        }
        let is_deleted = changed.change == Change::Deleted || changed.object.deleting;
        let end = match changed.by {
            _ if job.has_succeeded => Some(End::Succeeded),
            _ if job.has_failed => Some(End::Failed),
            _ if !is_deleted => None,
            Some(_) => Some(End::Stopped),
            None => Some(End::Deleted),
        };
        watched.ledger.on_job(now, &job, end, is_deleted);
    }

    /// No Job is for an excluded time, unless the policies of an upstream were switched off.
    fn check_due(&mut self, job: &JobVersion) {
        let watched = &self.all[&job.owner];
        let (ledger, period) = (&watched.ledger, &watched.ledger.periods[&job.time]);
        let is_excused = match job.request.as_ref().map(|id| ledger.requests[id].kind) {
            Some(Kind::Backfill) => self.may_ignore_exclusion(watched, job.time),
            Some(Kind::Repetition) => period.lost_exclusion || !period.runs.is_empty(),
            // Without `missed-runs: all`, another success of the upstream can stand in for its excluded time.
            _ if ledger.wants_all() == Wanted::No => ledger.version.after.is_some() && ledger.is_excluded(job.time),
            _ => self.may_ignore_exclusion(watched, job.time),
        };
        if !ledger.may_run(job.time) && !is_excused {
            let what = format!("is excluded or not scheduled, but has the Job {}", job.name);
            self.found.blame(Invariant::OnlyDueRuns, watched, job.time, &what);
        }
    }

    /// Whether a run can take `time` for wanted although an upstream excludes it. That upstream lacks its label, so
    /// its policies do not apply, or an input has had a run for that reason.
    fn may_ignore_exclusion(&self, watched: &Watched, time: Wall) -> bool {
        let Some(upstream) = watched.upstream(&self.all) else { return false };
        if !watched.ledger.is_excluded(time) {
            return false;
        }
        let mut inputs = upstream.periods.range(watched.ledger.widest_inputs(upstream, time));
        self.has_lapse_in_chain(upstream, self.found.now)
            || inputs.any(|(_, input)| input.lost_exclusion || !input.runs.is_empty())
    }

    /// Whether the leader can take `first` or one of its upstreams for a CronJob that is missing or not adopted,
    /// at some time from `since` until now.
    fn has_lapse_in_chain(&self, first: &Ledger, since: Ms) -> bool {
        let now = self.found.now;
        let mut chain =
            std::iter::successors(Some(first), |ledger| Some(&self.all.get(ledger.version.after.as_ref()?)?.ledger));
        chain.any(|ledger| ledger.faults.has_lapse_in(&(ledger.faults.known_at(since)..=now)))
    }

    /// A dependent starts only when the upstream owes no time in its window, nor its newest time before.
    fn check_inputs(&mut self, job: &JobVersion) {
        let watched = &self.all[&job.owner];
        let Some(upstream) = watched.upstream(&self.all) else { return };
        let is_scheduled = job.request.is_none();
        if is_scheduled && watched.ledger.wants_all().min(upstream.wants_all()) != Wanted::Yes {
            return;
        }
        let window = watched.ledger.previous_times(job.time).max().map_or(job.time, |previous| previous + 1);
        let first = window.min(upstream.newest_times(job.time).max().unwrap());
        let known = upstream.faults.known_at(self.found.now);
        let mut successes = 0;
        for (&input, period) in upstream.periods.range(first..=job.time) {
            successes += usize::from(period.has_success_since(0));
            if upstream.has_owed_since(input, known) {
                let what = format!("has started as {} before its input {} {period:?}", job.name, text(input));
                self.found.blame(Invariant::UpstreamFirst, watched, job.time, &what);
            }
        }
        if is_scheduled && !upstream.has_success_from(upstream.needed_for(job.time)) {
            self.found.blame(Invariant::UpstreamFirst, watched, job.time, "has started without a success upstream");
        }
        let case = match successes {
            0 => "run without inputs",
            _ if !is_scheduled => "backfill after its inputs",
            1 => "run after its input",
            _ => "run after several inputs",
        };
        self.found.count(case, &job.owner, job.time);
    }

    /// After the recovery, a due time or a request waits only for an active run or an upstream.
    fn check_end(&mut self) {
        let (now, recently) = (self.found.now, self.found.now - STORED_WITHIN);
        for name in Vec::from_iter(self.all.keys().cloned()) {
            let watched = &self.all[&name];
            let (ledger, upstream) = (&watched.ledger, watched.upstream(&self.all));
            let is_busy = watched.check_at.is_some() || ledger.is_busy_since(recently);
            for (id, request) in ledger.requests.iter().filter(|(_, request)| request.was_open_since(Ms::MAX)) {
                if request.kind == Kind::Dismissal || !is_busy && upstream.is_none() {
                    let what = format!("begins request {id}, which is still open");
                    self.found.blame(Invariant::Repetitions, watched, *request.range.start(), &what);
                }
            }
            if is_busy {
                continue;
            }
            let (earliest, latest) = ledger.faults.walls(recently..=now);
            // No older run starts while the newest scheduled time is excluded.
            let mut newest = ledger.newest_times(earliest).last().into_iter().chain(ledger.newest_times(latest).last());
            if newest.any(|time| ledger.slot(time) == Some(Slot::Excluded)) && upstream.is_none() {
                continue;
            }
            let may_wait = |time: Wall| {
                let is_early = matches!(ledger.slot(time), Some(Slot::Due(start)) if start >= earliest);
                time >= earliest || is_early || upstream.is_some_and(|upstream| upstream.may_hold(time, recently))
            };
            let pending = ledger.periods.iter().filter(|(_, period)| period.passed.is_none());
            let Some(through) = pending.map(|(time, _)| *time).take_while(|time| !may_wait(*time)).last() else {
                continue;
            };
            let watched = self.all.get_mut(&name).unwrap();
            watched.ledger.pass(now, through);
            watched.check_set(&mut self.found);
        }
    }
}

impl Watched {
    fn upstream<'a>(&self, all: &'a BTreeMap<String, Self>) -> Option<&'a Ledger> {
        Some(&all[self.ledger.version.after.as_ref()?].ledger)
    }

    /// Each lost time is outstanding, and no other time is.
    fn check_set(&self, found: &mut Findings) {
        let Self { name, ledger, report, .. } = self;
        for (&time, period) in &ledger.periods {
            if period.is_listed {
                if let Some(case) = period.loss() {
                    found.count(case, name, time);
                } else if period.may_be_lost(|_| true) {
                    found.count("outstanding in doubt", name, time);
                } else if ledger.runs_after_clock_step(time) {
                    found.count("outstanding before its run", name, time);
                } else if period.was_stopped && period.may_be_lost(|run| !run.may_be_hidden) {
                    found.count("stopped as it succeeded", name, time);
                } else if report.is_marked_unknown(time) && period.may_be_lost(|run| !run.may_be_hidden) {
                    found.count("unknown result", name, time);
                } else {
                    found.blame(Invariant::OnlyLostTimes, self, time, "is outstanding");
                }
            } else if report.is_in_remainder(time) {
                found.count("in the remainder", name, time);
            } else if let Some(case) = period.loss().filter(|_| !ledger.is_under_way(time)) {
                found.blame(Invariant::NoTimeForgotten, self, time, &format!("is not outstanding ({case})"));
            } else if let Some(entered) = period.entered {
                if period.has_success_since(ledger.faults.known_at(entered)) {
                    found.count("repaired", name, time);
                } else if period.dismissed <= Some(entered) {
                    found.blame(Invariant::NoTimeForgotten, self, time, "is no longer outstanding");
                }
            } else if period.runs.iter().any(Run::is_called_off) {
                found.count("called off", name, time);
            }
        }
    }

    fn check_start(&self, job: &JobVersion, found: &mut Findings) {
        let (now, ledger, period) = (found.now, &self.ledger, &self.ledger.periods[&job.time]);
        let request = job.request.as_ref().map(|id| &ledger.requests[id]);
        let mut blame = |invariant, what: &str| found.blame(invariant, self, job.time, &format!("{what} {}", job.name));
        // The leader decides on the finalizer from its cache, which a fault can keep from having the request.
        let is_cached = |request: &Request| !ledger.faults.is_near(now) || request.made < ledger.faults.known_at(now);
        let is_wanted = request.is_some_and(is_cached) || ledger.wants_all() == Wanted::Yes;
        if is_wanted && !job.has_finalizer {
            blame(Invariant::ResultKept, "is wanted, but there is no finalizer on");
        }
        // The schedule can repeat a run if a fault has hidden the Job, and a user has deleted it.
        let is_excused = |run: &Run| run.request.is_none() && run.may_be_hidden || run.is_erased();
        if period.runs.iter().any(|run| run.request == job.request && !is_excused(run)) {
            blame(Invariant::AtMostOneJob, "is started again by");
        }
        let Some(repetition) = request.filter(|request| request.kind == Kind::Repetition) else { return };
        let is_active = period.runs.iter().any(|run| run.end.is_none());
        if is_active || !period.may_be_lost(|run| !run.may_be_hidden) || !repetition.range.contains(&job.time) {
            blame(Invariant::Repetitions, "is repeated without need by");
        }
        found.count("repeated", &self.name, job.time);
    }

    /// A repetition or a dismissal that is done has left out no time that has been outstanding since it was made.
    fn check_complete(&self, id: &str, request: &Request, listed: &BTreeSet<Wall>, found: &mut Findings) {
        let ledger = &self.ledger;
        if ledger.faults.is_near(request.made) {
            found.count("request during a fault", &self.name, request.made as Wall);
        }
        let known = ledger.faults.known_at(request.made);
        for (&time, period) in ledger.periods.range(request.range.clone()) {
            let is_left = period.is_listed && period.entered <= Some(request.made) && listed.contains(&time);
            // The schedule has yet to start such a time, or to pass over it, which makes it outstanding again.
            let is_pending = period.passed.is_none_or(|at| at >= known) && period.unstarted() != Wanted::No;
            let is_excused = match request.kind {
                Kind::Dismissal => period.runs.iter().any(|run| run.end.is_some() && run.was_active_since(known)),
                _ => {
                    period.runs.iter().any(|run| run.was_active_since(known))
                        || ledger.backfills_before(time, known).next().is_some()
                }
            };
            if is_left && !is_pending && !is_excused {
                found.blame(Invariant::Repetitions, self, time, &format!("is left out by {:?} {id}", request.kind));
            }
        }
    }
}
