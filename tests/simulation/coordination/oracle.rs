//! The invariants of pools and chains. It reads only the Jobs and `spec.suspend`, and nothing that the controller
//! records.

use std::collections::{BTreeMap, BTreeSet};

use chrono::DateTime;
use cronjob_controller::sandbox::store::Change;
use serde_json::Value;

use super::{Coordinated, Cron, NAMESPACE, crons};
use crate::engine::{
    Changed, Entry, Invariant, MINUTE, Ms, Plan, SECOND, Subject, Tally, Times, Violation, Wall, What,
};

/// After a fault, a create of unknown result may keep its slot for this long.
const UNSEEN_FOR: Ms = MINUTE + 5 * SECOND;

struct State {
    cron: Cron,
    is_suspended: bool,
    /// The Jobs that may have Pods, and whether the create was one that the manual makes an exception for.
    running: BTreeMap<String, bool>,
    /// The newest scheduled time that has had a Job, or the creation.
    started_through: Wall,
    succeeded_through: Option<Wall>,
    /// The members that have started a run while this one has been ready.
    overtaken_by: BTreeSet<usize>,
    /// When, and by which Job, it was overtaken a second time. That is no fault if both were granted a slot together.
    passed_over: Option<(Ms, String)>,
}

struct Oracle<'a> {
    plan: &'a Plan<Coordinated>,
    all: Vec<State>,
    times: Times,
    changed_at: Ms,
    tally: Tally,
    violations: Vec<Violation>,
}

impl State {
    fn newest(&self, until: Wall) -> Wall {
        until - until.rem_euclid(self.cron.period_min * 60_000)
    }
}

pub(super) fn judge(plan: &Plan<Coordinated>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
    let state = |cron| {
        let (is_suspended, running, succeeded_through, overtaken_by) = Default::default();
        let started_through = plan.start.timestamp_millis();
        State { cron, is_suspended, running, started_through, succeeded_through, overtaken_by, passed_over: None }
    };
    let (all, times) = (crons(plan.seed).into_iter().map(state).collect(), Times::new(plan));
    let mut oracle = Oracle { plan, all, times, changed_at: 0, tally: Tally::default(), violations: Vec::new() };
    for entry in entries {
        oracle.check_idle(entry.at);
        oracle.check_order(entry.at);
        oracle.times.take_in(entry);
        match &entry.what {
            What::Changed(changed) if changed.object.namespace() == NAMESPACE => oracle.on_changed(entry.at, changed),
            What::Served { .. } => oracle.tally.requests += 1,
            What::Breach(text) => oracle.blame(Invariant::NoInternalError, entry.at, 0, text.clone()),
            What::Leftovers(text) => oracle.blame(Invariant::NoLeftovers, entry.at, 0, text.clone()),
            _ => {}
        }
        if !oracle.violations.is_empty() {
            break;
        }
    }
    (oracle.violations, Tally { calm: oracle.times.calm, length: oracle.times.now, ..oracle.tally })
}

fn time(value: &Value) -> Option<Wall> {
    Some(DateTime::parse_from_rfc3339(value.as_str()?).ok()?.timestamp_millis())
}

impl Oracle<'_> {
    fn blame(&mut self, invariant: Invariant, at: Ms, index: usize, what: String) {
        let named = &self.all[index].cron.named;
        let about = format!("{NAMESPACE}/{} ({:?})", named.name, named.api);
        self.violations.push(Violation { invariant, at, about, what });
    }

    /// The members of the pool of `index`, itself included.
    fn members(&self, index: usize) -> impl Iterator<Item = usize> {
        let pool = self.all[index].cron.pool;
        (0..self.all.len()).filter(move |other| pool.is_some() && self.all[*other].cron.pool == pool)
    }

    fn holders(&self, index: usize) -> Vec<(&String, &bool)> {
        self.members(index).flat_map(|member| &self.all[member].running).collect()
    }

    fn unmet_upstream(&self, index: usize, run: Wall) -> Option<&str> {
        let upstreams = self.all.iter().filter(|it| self.all[index].cron.after.contains(&&*it.cron.named.name));
        upstreams.into_iter().find(|it| it.succeeded_through < Some(it.newest(run))).map(|it| &*it.cron.named.name)
    }

    /// The leader's time a second ago, if no fault has had an effect for that long.
    fn calm_wall(&self, at: Ms) -> Option<Wall> {
        let leader = self.times.leader().filter(|_| at > self.times.steady_from() + UNSEEN_FOR)?;
        Some(self.times.wall(leader, at) - 1000)
    }

    /// Whether only its pool can keep its newest run from starting.
    fn is_ready(&self, index: usize, now: Wall) -> bool {
        let (state, run) = (&self.all[index], self.all[index].newest(now));
        !state.is_suspended
            && run > state.started_through
            && run == state.newest(now + 1000)
            && (state.cron.policy == "Allow" || state.running.is_empty())
            && self.unmet_upstream(index, run).is_none()
    }

    /// A run starts within a second of its upstreams' success and of a free slot.
    fn check_idle(&mut self, at: Ms) {
        let Some(now) = self.calm_wall(at).filter(|_| at > self.changed_at + SECOND) else { return };
        let has_slot =
            |index: usize| self.all[index].cron.pool.is_none_or(|(_, limit)| self.holders(index).len() < limit);
        if let Some(index) = (0..self.all.len()).find(|index| self.is_ready(*index, now) && has_slot(*index)) {
            self.blame(Invariant::NoStarvation, at, index, "its run waits for nothing".to_owned());
        }
    }

    fn check_order(&mut self, now: Ms) {
        for index in 0..self.all.len() {
            if let Some((at, name)) = self.all[index].passed_over.take_if(|(at, _)| *at < now) {
                let what = format!("{name} is the second run of its CronJob to overtake it");
                self.blame(Invariant::NoStarvation, at, index, what);
            }
        }
    }

    fn on_changed(&mut self, at: Ms, changed: &Changed) {
        let (object, name) = (changed.object.value(), changed.object.name());
        let Some(index) = self.all.iter().position(|it| it.cron.named.name == Coordinated::root(name)) else { return };
        self.tally.changes += 1;
        self.changed_at = at;
        if changed.resource.plural == "cronjobs" {
            self.all[index].is_suspended = object["spec"]["suspend"] == true || changed.change == Change::Deleted;
        } else {
            self.on_job(at, index, changed, &object);
        }
        let now = self.calm_wall(at);
        for index in 0..self.all.len() {
            if !now.is_some_and(|now| self.is_ready(index, now)) {
                self.all[index].overtaken_by.clear();
            }
        }
    }

    fn on_job(&mut self, at: Ms, index: usize, changed: &Changed, job: &Value) {
        let (annotations, status) = (&job["metadata"]["annotations"], &job["status"]);
        let run = time(&annotations["batch.kubernetes.io/cronjob-scheduled-timestamp"])
            .or(time(&annotations["volcano.sh/cronjob-scheduled-timestamp"]));
        if changed.change == Change::Added {
            return self.on_start(at, index, changed, run);
        }
        let conditions = status["conditions"].as_array().into_iter().flatten().map(|it| &it["type"]);
        let states: Vec<&str> = conditions.chain([&status["state"]["phase"]]).filter_map(Value::as_str).collect();
        let (state, has_succeeded) = (&mut self.all[index], states.iter().any(|it| it.starts_with("Complete")));
        if has_succeeded {
            let requested = time(&annotations["cronjob-controller.dev/scheduled-time"]);
            let covered = run.or(requested.max(time(&job["metadata"]["creationTimestamp"])));
            state.succeeded_through = state.succeeded_through.max(covered);
        }
        if has_succeeded || states.contains(&"Failed") || changed.change == Change::Deleted {
            state.running.remove(changed.object.name());
        }
    }

    fn on_start(&mut self, at: Ms, index: usize, changed: &Changed, run: Option<Wall>) {
        let name = changed.object.name();
        let is_stale = self.plan.troubles.iter().any(|trouble| trouble.ages_lists(at));
        let is_exception = changed.by != self.times.leader() || is_stale;
        let state = &mut self.all[index];
        state.running.insert(name.to_owned(), is_exception);
        state.started_through = state.started_through.max(run.unwrap_or_default());
        state.overtaken_by.clear();
        state.passed_over = None;
        let (pool, inherits) = (state.cron.pool, state.cron.policy == "Replace");
        self.tally.due += 1;
        self.tally.done += u64::from(run.is_some_and(|run| self.times.slowest_wall(at) > run + 1000));
        if let Some(upstream) = run.and_then(|run| self.unmet_upstream(index, run)) {
            self.blame(Invariant::UpstreamFirst, at, index, format!("{name} started before {upstream} had succeeded"));
        }
        let holders = self.holders(index);
        let counted = holders.iter().filter(|(_, is_exception)| !**is_exception).count();
        if let Some((pool, _)) = pool.filter(|(_, limit)| counted > *limit) {
            self.blame(Invariant::PoolLimit, at, index, format!("pool {pool} has {holders:?}"));
        }
        // A member that has had its turn goes to the end of the queue.
        let Some(now) = self.calm_wall(at).filter(|_| !inherits) else { return };
        for other in self.members(index).filter(|other| *other != index).collect::<Vec<_>>() {
            if self.is_ready(other, now) && !self.all[other].overtaken_by.insert(index) {
                self.all[other].passed_over.get_or_insert((at, name.to_owned()));
            }
        }
    }
}
