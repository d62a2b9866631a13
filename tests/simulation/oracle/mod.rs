//! The oracle derives from the history of a run what had to happen, and reports violations.
//!
//! It shares no code with `reconcile/`. From `schedule/` it uses only the next and the newest scheduled time, which the
//! golden vectors check. It is exact in a fault-free period, which begins a while after the last fault. During a fault
//! it checks only safety, and accepts an action if any version of the object since the fault began justifies it.
//!
//! It does not trust the `status`: each time in it must be that of a Job that existed.

mod content;
mod crons;
mod facts;
mod jobs;
mod outcomes;
mod owed;
mod policies;
mod removals;
mod scene;
mod speech;

use std::collections::BTreeSet;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::resources::Resource;
use cronjob_controller::sandbox::store::Change;

use self::facts::text;
use self::owed::{FAILURES, MEANING, SUCCESSES, needs_a_step, next_due, patience, wrongs};
use self::scene::{Cron, Key, Scene};
use self::speech::Speech;
use crate::CronJobs;
use crate::deeds::{Api, HERD};
use crate::engine::{Asked, Changed, Entry, Invariant, MINUTE, Ms, Pace, Plan, SECOND, Tally, Violation, What};

/// Requests about one CronJob within a minute, at most, and so many more for each of its Jobs that started in it.
const REQUESTS_A_MINUTE: u64 = 100;
/// Somebody leads, or has taken over, so soon after the last trouble can be felt no more.
const TAKE_OVER: Ms = SECOND;

struct Oracle {
    scene: Scene,
    violations: Vec<Violation>,
    tally: Tally,
    /// When to look at which CronJob again.
    wakes: BTreeSet<(Ms, String)>,
    requests: Pace<Key>,
    speech: Speech,
    /// The last stretch without a leader that was blamed, by its begin.
    blamed_idle: Option<Ms>,
}

fn api_of(resource: &Resource) -> Api {
    if resource.group == "batch" { Api::Kubernetes } else { Api::Volcano }
}

/// The burst is not judged, and the CronJobs with policies are judged separately.
fn is_judged_here(what: &What) -> bool {
    let namespace = match what {
        What::Changed(changed) => changed.object.namespace(),
        What::Served { request, .. } => &request.namespace,
        What::Said(said) => &said.about.namespace,
        _ => "",
    };
    ![HERD, crate::policies::NAMESPACE].contains(&namespace)
}

/// Judges a run.
pub(crate) fn judge(plan: &Plan<CronJobs>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
    let mut oracle = Oracle {
        scene: Scene::new(plan),
        violations: Vec::new(),
        tally: Tally::default(),
        wakes: BTreeSet::new(),
        requests: Pace::new(),
        speech: Speech::default(),
        blamed_idle: None,
    };
    let is_marked = crate::policies::is_marked(plan.seed);
    for entry in entries.iter().filter(|entry| is_judged_here(&entry.what)) {
        if is_marked {
            oracle.leave_unmarked_alone(entry);
            continue;
        }
        oracle.pass_until(entry.at);
        oracle.take_in(entry);
    }
    oracle.violations.extend(policies::judge(plan, entries));
    let Scene { times, crons, .. } = &oracle.scene;
    let sum = |count: fn(&Cron) -> usize| crons.values().map(|cron| count(cron) as u64).sum();
    let (due, done) = (sum(Cron::due), sum(|cron| cron.started.len()));
    (oracle.violations, Tally { due, done, calm: times.calm, length: times.now, ..oracle.tally })
}

impl Oracle {
    fn blame(&mut self, invariant: Invariant, at: Ms, about: &Key, what: String) {
        let about = format!("{}/{} ({:?})", about.1, about.2, about.0);
        self.violations.push(Violation { invariant, at, about, what });
    }

    fn blame_memory(&mut self, invariant: Invariant, at: Ms, what: &str) {
        self.violations.push(Violation { invariant, at, about: "memory".to_owned(), what: what.to_owned() });
    }

    /// In marked mode, only the CronJobs with policies have the marks.
    fn leave_unmarked_alone(&mut self, entry: &Entry) {
        self.scene.times.take_in(entry);
        if let What::Served { request: Asked { verb, resource, namespace, name, .. }, .. } = &entry.what
            && verb.writes()
            && ["cronjobs", "jobs"].contains(&resource.plural)
        {
            let key = (api_of(resource), namespace.clone(), name.clone());
            let what = format!("{verb:?} of {} without the marks", resource.plural);
            self.blame(Invariant::OnlyAdopted, entry.at, &key, what);
        }
    }

    /// Looks at everything that was to be looked at before `at`.
    fn pass_until(&mut self, at: Ms) {
        self.miss_events(at);
        while let Some((wake, uid)) = self.wakes.first().cloned() {
            if wake >= at {
                return;
            }
            self.wakes.pop_first();
            self.look(&uid, wake, false);
        }
    }

    fn take_in(&mut self, entry: &Entry) {
        let at = entry.at;
        self.scene.times.take_in(entry);
        match &entry.what {
            What::Changed(changed) => self.on_changed(at, changed),
            What::Served { replica, request } => self.on_served(at, *replica, request),
            What::Said(said) => self.on_said(at, said),
            What::Notified(_) => {}
            What::Clock { .. } => {
                self.scene.see_late(at, 0);
                self.look_at_all(at);
            }
            What::Unsettled { until } => {
                self.scene.see_late(at, until.saturating_sub(at));
                for uid in self.scene.crons.keys() {
                    self.wakes.insert((*until, uid.clone()));
                }
            }
            What::Breach(text) => self.blame_memory(Invariant::NoInternalError, at, text),
            What::Leftovers(text) => self.blame_memory(Invariant::NoLeftovers, at, text),
            What::Note(note) if note == "empty" => {
                self.scene.crons.keys().cloned().collect::<Vec<_>>().iter().for_each(|uid| self.judge_history(at, uid));
            }
            What::Started { .. } | What::Ended { .. } | What::Note(_) => {}
        }
    }

    fn look_at_all(&mut self, at: Ms) {
        let uids: Vec<String> = self.scene.crons.keys().cloned().collect();
        uids.iter().for_each(|uid| self.look(uid, at, false));
    }

    /// Looks at a CronJob: is everything as it should be, and when must it be looked at again?
    fn look(&mut self, uid: &str, at: Ms, stepped: bool) {
        let scene = &self.scene;
        let Some(cron) = scene.crons.get(uid).filter(|cron| cron.gone.is_none()) else { return };
        let Some(leader) = scene.times.leader() else { return self.miss_leader(uid, at) };
        let now = scene.times.wall(leader, at);
        let (wrongs, patience) = (wrongs(scene, cron, now), patience(scene, cron));
        let next = next_due(cron, now);
        let (calm_from, is_calm) = (scene.times.calm_from, scene.times.is_calm(at));
        let Some(cron) = self.scene.crons.get_mut(uid) else { return };
        if stepped {
            cron.hint = at;
        }
        if wrongs[SUCCESSES].is_none() && wrongs[FAILURES].is_none() {
            cron.may_wait = false;
        }
        let mut blamed = Vec::new();
        for (condition, wrong) in wrongs.into_iter().enumerate() {
            let Some(about) = wrong else {
                cron.wrong_since[condition] = None;
                cron.reported.remove(&condition);
                continue;
            };
            let since = *cron.wrong_since[condition].get_or_insert(at);
            let since = since.max(calm_from);
            let seen = !needs_a_step(condition, cron) || (cron.hint >= since && cron.hint + patience <= at);
            if is_calm && at >= since + patience && seen && cron.reported.insert(condition) {
                blamed.push((condition, about, since));
            } else {
                self.wakes.insert((since.max(at) + patience, uid.to_owned()));
            }
        }
        if let Some(due) = next {
            let wait = u64::try_from(due - now).unwrap_or_default();
            self.wakes.insert((at + wait, uid.to_owned()));
        }
        let Some(cron) = self.scene.crons.get_mut(uid) else { return };
        if cron.come_until(now) {
            // When an instant comes, a step comes with it.
            cron.hint = at;
        }
        let key = cron.key.clone();
        for (condition, about, since) in blamed {
            let (invariant, what) = MEANING[condition];
            self.blame(invariant, at, &key, format!("{what}: {}, since {since} ms", text(about)));
        }
    }

    /// Nobody decides about a CronJob. Only a trouble excuses that, and it is looked at again as soon as somebody may.
    fn miss_leader(&mut self, uid: &str, at: Ms) {
        let Some(from) = self.scene.times.idle_from() else { return };
        let until = from + TAKE_OVER;
        self.wakes.insert((if at < until { until } else { at + MINUTE }, uid.to_owned()));
        if at >= until && self.blamed_idle != Some(from) {
            self.blamed_idle = Some(from);
            let key = self.scene.crons[uid].key.clone();
            self.blame(Invariant::LeaderStartsRuns, at, &key, format!("nobody leads, since {from} ms"));
        }
    }

    fn on_changed(&mut self, at: Ms, changed: &Changed) {
        self.tally.changes += 1;
        let object = &changed.object;
        let key = || (api_of(changed.resource), object.namespace().to_owned(), object.name().to_owned());
        let gone = changed.change == Change::Deleted;
        let is_work = !matches!(changed.resource.plural, "events" | "leases");
        if let Some(replica) = changed.by.filter(|replica| is_work && self.scene.times.is_usurper(*replica)) {
            let what = format!("r{replica} writes, and the Lease is not its own");
            self.blame(Invariant::LeaderStartsRuns, at, &key(), what);
        }
        match changed.resource.plural {
            "cronjobs" => self.on_cron(at, key(), changed, gone),
            "jobs" => self.on_job(at, key(), changed, gone),
            "events" => self.on_event(at, changed),
            "namespaces" if gone || object.deleting => drop(self.scene.closed.insert(object.name().to_owned())),
            "resourcequotas" => self.on_quota(at, changed, gone),
            _ => {}
        }
    }

    fn on_quota(&mut self, at: Ms, changed: &Changed, gone: bool) {
        let namespace = changed.object.namespace().to_owned();
        if gone {
            // What was refused comes after a back-off.
            self.scene.times.unsettle(at, at + 65_000);
            self.scene.quotas.remove(&namespace);
        } else {
            let most = changed.object.value()["spec"]["hard"]["count/jobs.batch"].as_str().unwrap().parse().unwrap();
            self.scene.quotas.insert(namespace, most);
        }
    }

    fn on_served(&mut self, at: Ms, replica: usize, request: &Asked) {
        self.tally.requests += 1;
        let name = match request.resource.plural {
            "cronjobs" => &*request.name,
            "jobs" => request.name.rsplit_once('-').map_or("", |(name, _)| name),
            _ => return,
        };
        if name.is_empty() || matches!(request.verb, Verb::List | Verb::Watch) {
            return;
        }
        let key = (api_of(request.resource), request.namespace.clone(), name.to_owned());
        self.on_answer(at, &key, request);
        // A Job is deleted once and loses its finalizer once.
        let is_final = request.resource.plural == "jobs"
            && matches!(request.verb, Verb::Delete | Verb::Patch)
            && request.code == 200;
        let count = self.requests.add(at, replica, key.clone(), is_final);
        self.tally.busiest = self.tally.busiest.max(count);
        if count == REQUESTS_A_MINUTE {
            self.blame(Invariant::RequestRate, at, &key, format!("{count} requests within a minute"));
        }
    }
}
