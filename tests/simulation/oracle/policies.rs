//! Invariant `Policies`: CronJobs follow their policy annotations, and each request is carried out once.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chrono::TimeDelta;
use cronjob_controller::sandbox::store::Change;

use super::facts::{Job, Version, Wall, text};
use crate::CronJobs;
use crate::engine::{Changed, Entry, Invariant, Ms, Plan, SECOND, Times, Violation, What};
use crate::policies::case::Slot;
use crate::policies::{FAILURES, Kind, MAX_DURATION, NAMESPACE, PolicyCron, REPAIR_ID, backfill_range, crons};

struct Watched {
    cron: PolicyCron,
    /// The versions of its policies. All have the same scheduled times.
    versions: Vec<Policies>,
    /// How many slots were checked for their Job.
    checked: usize,
    requested: usize,
    /// The Jobs of `failed A..B`. The oracle of outstanding times judges their number.
    repeated: usize,
    names: BTreeSet<String>,
    started: BTreeSet<Wall>,
    /// The creation time of each unfinished Job, by the server's clock and by the fastest replica's.
    running: BTreeMap<String, (Wall, Wall)>,
}

struct Policies {
    current: Range<Ms>,
    slots: Vec<Slot>,
    catches_up: bool,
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
                    invariant: Invariant::Policies,
                    at: entry.at,
                    about,
                    what: format!("{error}: {:?}", (&watched.cron.case, &watched.cron.edits)),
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
        let begins = std::iter::once((0, &cron.case)).chain(cron.edits.iter().map(|(at, case)| (*at, case)));
        let ends = cron.edits.iter().map(|(at, _)| *at).chain([Ms::from(u32::MAX)]);
        let versions = begins.zip(ends).map(|((from, case), until)| {
            let slots = case.slots(&key, plan.start, end);
            Policies { current: from..until, catches_up: case.missed_runs == "all" && case.limit > slots.len(), slots }
        });
        Self { versions: versions.collect(), cron, checked, requested, repeated: 0, names, started, running }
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
            let request = &changed.object.value()["metadata"]["annotations"]["cronjob-controller.dev/request"];
            self.repeated += usize::from(request.as_str().is_some_and(|id| id.starts_with(REPAIR_ID)));
            return self.on_start(times, at, name, &job);
        }
        let is_over = job.end.is_some() || job.deleting || changed.change == Change::Deleted;
        let Some((created, _)) = is_over.then(|| self.running.remove(name)).flatten() else { return Ok(()) };
        let timed_out = self.cron.kind == Kind::Hanging && times.latest_wall(at) >= created + MAX_DURATION as Wall;
        check(job.end.is_some() || timed_out, || format!("{name} was deleted early"))
    }

    fn on_start(&mut self, times: &Times, at: Ms, name: &str, job: &Job) -> Result<(), String> {
        let now = times.latest_wall(at);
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
        // During a fault, the leader may still see any version since it began.
        let seen = times.window(at).saturating_sub(SECOND);
        let versions = self.versions.iter().filter(|it| it.current.start <= at && seen <= it.current.end);
        let mut slots = versions.flat_map(|it| &it.slots).filter(|slot| slot.scheduled.timestamp_millis() == run);
        check(slots.any(|slot| slot.is_allowed && slot.start.timestamp_millis() <= now), || {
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
        while let Some(scheduled) = self.versions[0].slots.get(self.checked).map(|it| it.scheduled.timestamp_millis()) {
            // The versions that apply while the run waits. Whichever it follows, it starts by the latest of their times.
            let (mut slots, mut latest) = (Vec::new(), scheduled);
            for Policies { current, slots: own, .. } in &self.versions {
                if times.wall(leader, current.start) <= latest + 1000
                    && scheduled - 1000 <= times.wall(leader, current.end)
                {
                    latest = latest.max(own[self.checked].start.timestamp_millis());
                    slots.push(own[self.checked]);
                }
            }
            if now <= latest + 1000 {
                break;
            }
            self.checked += 1;
            let is_owed =
                !slots.is_empty() && slots.iter().all(|slot| slot.is_allowed && slot.start.timestamp_millis() > from);
            check(!is_owed || self.started.last() >= Some(&scheduled), || format!("{slots:?} did not start"))?;
        }
        let is_overdue =
            |(created, seen): &(Wall, Wall)| (from..now - 2000).contains(&(created + MAX_DURATION as Wall).max(*seen));
        check(self.cron.kind != Kind::Hanging || !self.running.values().any(is_overdue), || {
            "a Job outlives max-duration".into()
        })
    }

    fn check_totals(&self) -> Result<(), String> {
        let requested = self.names.len() - self.started.len() - self.repeated;
        check(requested == self.requested, || format!("{requested} requested runs, not {}", self.requested))?;
        let owes_all = self.versions.iter().all(|it| it.catches_up);
        let slots = self.versions[0].slots.iter().enumerate();
        let allowed = slots.filter(|(index, _)| self.versions.iter().all(|it| it.slots[*index].is_allowed));
        let mut allowed = allowed.map(|(_, slot)| slot.scheduled.timestamp_millis());
        let gap = allowed.find(|at| Some(at) < self.started.last() && !self.started.contains(at)).filter(|_| owes_all);
        gap.map_or(Ok(()), |at| Err(format!("{} was not caught up", text(at))))
    }
}
