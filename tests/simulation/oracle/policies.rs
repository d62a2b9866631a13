//! Invariant 15: CronJobs follow their policy annotations, and each request is carried out once.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use cronjob_controller::sandbox::store::Change;

use super::facts::{Job, Version, Wall, text};
use crate::CronJobs;
use crate::engine::{Changed, Entry, Ms, Plan, SECOND, Times, Violation, What};
use crate::policies::case::Slot;
use crate::policies::{FAILURES, Kind, MAX_DURATION, NAMESPACE, PolicyCron, backfill_range, crons};

struct Watched {
    cron: PolicyCron,
    slots: Vec<Slot>,
    /// How many slots were checked for their Job.
    checked: usize,
    requested: usize,
    names: BTreeSet<String>,
    started: BTreeSet<Wall>,
    /// The creation time of each unfinished Job, by the server's clock and by the fastest replica's.
    running: BTreeMap<String, (Wall, Wall)>,
}

pub(super) fn judge(plan: &Plan<CronJobs>, entries: &[Entry]) -> Vec<Violation> {
    let mut all: Vec<Watched> = crons(plan).into_iter().map(|cron| Watched::new(plan, cron)).collect();
    let (mut times, mut violations) = (Times::new(plan), Vec::new());
    for entry in entries {
        let changed = if let What::Changed(changed) = &entry.what { Some(changed) } else { None };
        let is_end = matches!(&entry.what, What::Note(note) if note == "empty");
        for watched in &mut all {
            let name = &watched.cron.named.name;
            let own = changed
                .filter(|changed| changed.object.namespace() == NAMESPACE && changed.object.name().starts_with(name));
            let results = [
                watched.check_progress(&times, entry.at),
                own.map_or(Ok(()), |changed| watched.on_changed(&times, entry.at, changed)),
                if is_end { watched.check_totals() } else { Ok(()) },
            ];
            for error in results.into_iter().filter_map(Result::err) {
                let about = format!("{NAMESPACE}/{} ({:?})", watched.cron.named.name, watched.cron.named.api);
                violations.push(Violation {
                    invariant: 15,
                    at: entry.at,
                    about,
                    what: format!("{error}: {:?}", watched.cron.case),
                });
            }
        }
        if is_end || !violations.is_empty() {
            break;
        }
        times.take_in(entry);
    }
    violations
}

fn check(holds: bool, error: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(error()) }
}

impl Watched {
    fn new(plan: &Plan<CronJobs>, cron: PolicyCron) -> Self {
        let key = format!("{NAMESPACE}/{}", cron.named.name);
        let end = plan.start + TimeDelta::milliseconds(plan.chaos as i64) + TimeDelta::hours(6);
        let [from, to] = backfill_range(plan);
        let backfill =
            cron.case.slots(&key, from, to).iter().filter(|slot| !cron.case.is_excluded(slot.scheduled)).count();
        let requested = cron.requests.len().checked_sub(1).map_or(0, |manual| manual + backfill);
        let (checked, names, started, running) = Default::default();
        Self { slots: cron.case.slots(&key, plan.start, end), cron, checked, requested, names, started, running }
    }

    fn on_changed(&mut self, times: &Times, at: Ms, changed: &Changed) -> Result<(), String> {
        if changed.resource.plural == "cronjobs" {
            let last = Version::read(&changed.object).last_schedule;
            return check(last.is_none_or(|last| self.started.contains(&last)), || {
                "lastScheduleTime has no run".into()
            });
        }
        if changed.resource.plural != "jobs" {
            return Ok(());
        }
        let (job, name) = (Job::read(self.cron.named.api, &changed.object), changed.object.name());
        if changed.change == Change::Added {
            return self.on_start(times.latest_wall(at), name, &job);
        }
        let is_over = job.end.is_some() || job.deleting || changed.change == Change::Deleted;
        let Some((created, _)) = is_over.then(|| self.running.remove(name)).flatten() else { return Ok(()) };
        let timed_out = self.cron.kind == Kind::Hanging && times.latest_wall(at) >= created + MAX_DURATION as Wall;
        check(job.end.is_some() || timed_out, || format!("{name} was deleted early"))
    }

    fn on_start(&mut self, now: Wall, name: &str, job: &Job) -> Result<(), String> {
        check(self.names.insert(name.to_owned()), || format!("{name} started twice"))?;
        self.running.insert(name.to_owned(), (job.created.unwrap(), now));
        let is_within = match self.cron.kind {
            Kind::SerialRequests => self.running.len() == 1,
            Kind::Capped => self.running.len() <= 2,
            Kind::Failing => self.names.len() <= FAILURES,
            Kind::Requests | Kind::Hanging => true,
        };
        check(is_within, || format!("{name} exceeds the limit of {:?}", self.cron.kind))?;
        let Some(run) = job.run else { return Ok(()) };
        self.started.insert(run);
        let slot = self.slots.iter().find(|slot| slot.scheduled.timestamp_millis() == run);
        check(slot.is_some_and(|slot| slot.is_allowed && slot.start.timestamp_millis() <= now), || {
            format!("{} is not due", text(run))
        })
    }

    /// Without faults, a run that nothing blocks starts within a second, and a hung run ends on time.
    fn check_progress(&mut self, times: &Times, at: Ms) -> Result<(), String> {
        let from = times.steady_from() + 2 * SECOND;
        let Some(leader) =
            times.leader().filter(|_| at > from && matches!(self.cron.kind, Kind::Requests | Kind::Hanging))
        else {
            return Ok(());
        };
        let (from, now) = (times.wall(leader, from), times.wall(leader, at));
        while let Some(slot) = self.slots.get(self.checked).filter(|slot| slot.start.timestamp_millis() + 1000 < now) {
            self.checked += 1;
            let is_owed = slot.is_allowed && slot.start.timestamp_millis() > from;
            check(!is_owed || self.started.last() >= Some(&slot.scheduled.timestamp_millis()), || {
                format!("{slot:?} did not start")
            })?;
        }
        let is_overdue =
            |(created, seen): &(Wall, Wall)| (from..now - 2000).contains(&(created + MAX_DURATION as Wall).max(*seen));
        check(self.cron.kind != Kind::Hanging || !self.running.values().any(is_overdue), || {
            "a Job outlives max-duration".into()
        })
    }

    fn check_totals(&self) -> Result<(), String> {
        let requested = self.names.len() - self.started.len();
        check(requested == self.requested, || format!("{requested} requested runs, not {}", self.requested))?;
        let owes_all = self.cron.case.missed_runs == "all" && self.cron.case.limit > self.slots.len();
        let mut allowed =
            self.slots.iter().filter(|slot| slot.is_allowed).map(|slot| slot.scheduled.timestamp_millis());
        let gap = allowed.find(|at| Some(at) < self.started.last() && !self.started.contains(at)).filter(|_| owes_all);
        gap.map_or(Ok(()), |at| Err(format!("{} was not caught up", text(at))))
    }
}
