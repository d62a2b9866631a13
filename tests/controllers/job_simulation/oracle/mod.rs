//! The oracle derives from the stored history of Jobs and Pods what had to happen, and reports violations.
//!
//! It shares no code with `jobs/`. It checks safety at every version of every object. It checks liveness in fault-free
//! periods, a while after the last change of a Job.

mod counting;
mod creations;
mod ends;
mod job;
mod owed;
mod pod;
mod pods;
mod scene;

use std::collections::BTreeSet;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::store::Change;

pub(crate) use self::job::job_facts;
pub(crate) use self::pod::pod_facts;

use self::scene::{Kept, Key, Scene};
use crate::job_simulation::Jobs;
use crate::job_simulation::engine::{
    Asked, Changed, Entry, Invariant, Ms, Pace, Plan, SECOND, Subject, Tally, Versions, Violation, What,
};

/// Requests about one Job within a minute that did not make, free or delete a Pod, at most.
const REQUESTS_A_MINUTE: u64 = 100;

/// How long after the last thing that happened to a Job all must be right: changes of a second are looked at together, and times are whole
/// seconds.
const PATIENCE: Ms = 3 * SECOND;

struct Oracle {
    scene: Scene,
    violations: Vec<Violation>,
    tally: Tally,
    /// When to look at which Job again.
    wakes: BTreeSet<(Ms, String)>,
    requests: Pace<Key>,
}

/// Judges a run.
pub(crate) fn judge(plan: &Plan<Jobs>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
    let mut oracle = Oracle {
        scene: Scene::new(plan),
        violations: Vec::new(),
        tally: Tally::default(),
        wakes: BTreeSet::new(),
        requests: Pace::new(),
    };
    for entry in entries {
        oracle.pass_until(entry.at);
        oracle.take_in(entry);
    }
    let times = &oracle.scene.times;
    (oracle.violations, Tally { calm: times.calm, length: times.now, ..oracle.tally })
}

impl Oracle {
    fn blame(&mut self, invariant: Invariant, at: Ms, about: &Key, what: String) {
        self.violations.push(Violation { invariant, at, about: format!("{}/{}", about.0, about.1), what });
    }

    /// Looks at everything that was to be looked at before `at`.
    fn pass_until(&mut self, at: Ms) {
        while let Some((wake, uid)) = self.wakes.first().cloned()
            && wake < at
        {
            self.wakes.pop_first();
            self.look(&uid, wake);
        }
    }

    fn take_in(&mut self, entry: &Entry) {
        let at = entry.at;
        self.scene.times.take_in(entry);
        match &entry.what {
            What::Changed(changed) => self.on_changed(at, changed),
            What::Served { replica, request } => self.on_served(at, *replica, request),
            What::Clock { .. } => self.wake_all(at + PATIENCE),
            What::Unsettled { until } => self.wake_all(until + PATIENCE),
            What::Breach(text) => self.blame_memory(Invariant::NoInternalError, at, text),
            What::Leftovers(text) => self.blame_memory(Invariant::NoLeftovers, at, text),
            What::Said(_) | What::Notified(_) | What::Started { .. } | What::Ended { .. } | What::Note(_) => {}
        }
    }

    fn blame_memory(&mut self, invariant: Invariant, at: Ms, what: &str) {
        self.violations.push(Violation { invariant, at, about: "memory".to_owned(), what: what.to_owned() });
    }

    fn wake_all(&mut self, at: Ms) {
        self.wakes.extend(self.scene.jobs.keys().map(|uid| (at, uid.clone())));
    }

    /// Something happened to a Job or to one of its Pods.
    fn touch(&mut self, at: Ms, uid: &str) {
        if let Some(kept) = self.scene.jobs.get_mut(uid) {
            kept.touched = at;
            kept.reported.clear();
            self.wakes.insert((at.max(self.scene.times.calm_from) + PATIENCE, uid.to_owned()));
        }
    }

    /// Looks whether all is right that should be by now.
    fn look(&mut self, uid: &str, at: Ms) {
        let Some(kept) = self.scene.jobs.get(uid) else { return };
        if at < kept.touched.max(self.scene.times.calm_from) + PATIENCE || self.scene.closed.contains(&kept.key.0) {
            return;
        }
        let owed = owed::owed(&self.scene, kept, at);
        self.wakes.extend(owed.next.map(|next| (next.max(at + 1), uid.to_owned())));
        let Some(kept) = self.scene.jobs.get_mut(uid) else { return };
        let (key, new): (Key, Vec<_>) = (
            kept.key.clone(),
            owed.wrongs.into_iter().filter(|(_, what)| kept.reported.insert(what.clone())).collect(),
        );
        for (invariant, what) in new {
            self.blame(invariant, at, &key, what);
        }
    }

    fn on_changed(&mut self, at: Ms, changed: &Changed) {
        self.tally.changes += 1;
        let (object, gone) = (&changed.object, changed.change == Change::Deleted);
        let is_work = changed.resource.plural != "leases";
        if let Some(replica) = changed.by.filter(|replica| is_work && self.scene.times.is_usurper(*replica)) {
            let key = (object.namespace().to_owned(), object.name().to_owned());
            self.blame(Invariant::JobProgress, at, &key, format!("r{replica} writes, and the Lease is not its own"));
        }
        match changed.resource.plural {
            "jobs" if changed.resource.group == "batch" => self.on_job(at, changed, gone),
            "pods" => self.on_pod(at, changed, gone),
            "namespaces" if gone || object.deleting => drop(self.scene.closed.insert(object.name().to_owned())),
            "resourcequotas" if gone => {
                // What was refused comes after a back-off.
                self.scene.times.unsettle(at, at + 65 * SECOND);
                self.scene.narrow.remove(object.namespace());
                self.wake_all(at + 65 * SECOND + PATIENCE);
            }
            "resourcequotas" => drop(self.scene.narrow.insert(object.namespace().to_owned())),
            _ => {}
        }
    }

    /// A Job has another version, or is gone.
    fn on_job(&mut self, at: Ms, changed: &Changed, gone: bool) {
        let job = job::Job::read(&changed.object);
        let (uid, window) = (job.uid.clone(), self.scene.times.window(at));
        let Some(kept) = self.scene.jobs.get_mut(&uid) else {
            let key = (changed.object.namespace().to_owned(), changed.object.name().to_owned());
            let versions = Versions::new(at, job);
            let (pods, reported) = (BTreeSet::new(), BTreeSet::new());
            let kept = Kept { key, versions, gone: None, pods, touched: at, reported, may_stand: false };
            self.scene.jobs.insert(uid.clone(), kept);
            return self.touch(at, &uid);
        };
        let before = kept.job().clone();
        kept.gone = gone.then_some(at);
        kept.versions.push(at, job.clone(), window);
        self.judge_change(at, &before, &job, changed.by, gone);
        self.judge_counts(at, &before, &job);
        self.judge_conditions(at, &before, &job);
        if gone || job.deleting != before.deleting || !job.has_spec_of(&before) {
            self.touch(at, &uid);
        }
    }

    fn on_served(&mut self, at: Ms, replica: usize, request: &Asked) {
        self.tally.requests += 1;
        let name = Jobs::root(&request.name);
        if name.is_empty() || !Jobs::PLURALS.contains(&request.resource.plural) {
            return;
        }
        let about_pod = request.resource.plural == "pods" && request.code < 300;
        let key = (request.namespace.clone(), name.to_owned());
        let is_refused = matches!(request.code, 400 | 403 | 405 | 406 | 413 | 415 | 422);
        if is_refused && request.resource.plural == "jobs" && matches!(request.verb, Verb::Get | Verb::Delete) {
            self.scene.jobs.values_mut().filter(|kept| kept.key == key).for_each(|kept| kept.may_stand = true);
        }
        let count = self.requests.add(at, replica, key.clone(), about_pod && request.verb != Verb::List);
        self.tally.busiest = self.tally.busiest.max(count);
        if count == REQUESTS_A_MINUTE {
            self.blame(Invariant::RequestRate, at, &key, format!("{count} requests within a minute"));
        }
    }
}
