//! Passes the watch events of Jobs and Pods to the actors.

use std::sync::Arc;

use super::actor::{BatchJobs, Message};
use super::leftovers::COLLECTED_WITHIN;
use super::orphans::{Orphans, Suspect};
use super::shared::Shared;
use crate::cluster::Change;
use crate::controllers::term::Term;
use crate::engine::Wake;
use crate::jobs::{
    Operation, Reaction, on_job_added, on_job_deleted, on_job_updated, on_pod_added, on_pod_deleted, on_pod_updated,
};
use crate::model::{BatchJob, ObjectKey, Pod, Uid};

/// What both caches' changes have in common: whom they concern, and where they go.
#[derive(Clone)]
pub(super) struct Feed {
    pub(super) shared: Arc<Shared>,
    pub(super) term: Term<BatchJobs>,
    /// Is told nothing while standing by, for nobody would ever look at it: [`Feed::suspect_pods`] makes up for it.
    pub(super) orphans: Term<Orphans>,
}

impl Feed {
    pub(super) fn on_job(&self, change: Change<BatchJob>) {
        match change {
            // What came and went unheard left its mark in the Pods, which are heard of by themselves.
            Change::Synced | Change::Relisted => {}
            Change::Unreadable { key, uid, error } if !self.term.is_standing_by() => {
                self.shared.reporter.report_unreadable(&key, uid, error);
            }
            Change::Unreadable { .. } => {}
            // Which Pods were its own nobody knows; looking at one whose Job is there costs no request.
            Change::UnreadableGone { key } => self.suspect_pods(self.shared.pods.in_namespace(&key.namespace)),
            Change::Applied { old, new, initial } => {
                let reaction = match &old {
                    None => on_job_added(&self.shared.mandate, &new),
                    Some(old) => on_job_updated(&self.shared.mandate, old, &new),
                };
                self.send(reaction, initial);
                if new.finished() && !old.is_some_and(|old| old.finished()) {
                    self.on_job_finished(&new);
                }
            }
            Change::Deleted { last } => self.on_job_gone(&last),
        }
    }

    /// A finished Job needs no actor, and little of its counted Pods.
    fn on_job_finished(&self, job: &BatchJob) {
        if self.shared.mandate.covers(job) {
            self.term.send_gone(job.key.clone(), Wake::Listed.into());
        }
        let pods = &self.shared.pods;
        for pod in pods.children(&job.uid) {
            pods.cache.shrink(&pod.key, |cached| cached.counted(&job.uid));
        }
    }

    /// Keeps less of a Pod that is counted after its Job has finished, or is listed after it.
    fn shrink_pod(&self, pod: &Pod) {
        let Some(owner) = pod.controller.as_ref().filter(|_| !pod.tracked) else { return };
        let job = self.shared.jobs.get(&ObjectKey::new(pod.key.namespace.clone(), &*owner.name));
        if let Some(job) = job.filter(|job| job.finished()) {
            self.shared.pods.cache.shrink(&pod.key, |cached| cached.counted(&job.uid));
        }
    }

    /// The actor of the Job goes; its Pods are looked at.
    fn on_job_gone(&self, last: &BatchJob) {
        if self.shared.mandate.covers(last) {
            self.term.send_gone(last.key.clone(), Wake::Now.into());
            let (job, uid, version) = (last.key.clone(), last.uid.clone(), last.resource_version.clone());
            self.suspect(Suspect::Leftovers { job, uid, version }, Wake::After(COLLECTED_WITHIN));
        }
        self.send(on_job_deleted(last), false);
    }

    pub(super) fn on_pod(&self, change: Change<Pod>) {
        if let Change::Applied { new, .. } = &change {
            self.shrink_pod(new);
        }
        let (reaction, initial) = match change {
            // Synced anew, too: while the server did not know Pods, some may have gone.
            Change::Synced | Change::Relisted => return self.look_at_running(),
            // The reflector has logged what cannot be read.
            Change::Unreadable { .. } | Change::UnreadableGone { .. } => return,
            Change::Applied { old: None, new, initial } => (on_pod_added(&new, &self.shared.jobs), initial),
            Change::Applied { old: Some(old), new, initial } => {
                (on_pod_updated(&old, &new, &self.shared.jobs), initial)
            }
            Change::Deleted { last } => (on_pod_deleted(&last, &self.shared.jobs), false),
        };
        self.send(reaction, initial);
    }

    /// All Pods were listed anew. One that came and went while the watch was silent is in no cache and in no event, and its Job may wait
    /// for it. Who does not wait sends no request.
    fn look_at_running(&self) {
        for job in self.shared.jobs.list() {
            if !job.finished() {
                self.wake(job.key.clone(), Wake::Listed);
            }
        }
    }

    /// Hands a reaction to the actors and counts what it tells, also while standing by: whoever takes over counts out what was counted in.
    fn send(&self, reaction: Reaction, initial: bool) {
        self.shared.reporter.count(&reaction);
        let now = if initial { Wake::Listed } else { Wake::Now };
        for operation in reaction.operations {
            match operation {
                Operation::Sync(key) => self.wake(key, now),
                Operation::SyncAfter(key, delay) => self.wake(key, Wake::After(delay)),
                Operation::Orphan(key) => self.suspect(Suspect::Pod(key), now),
                // A list has thousands of finished Jobs. A tracked Pod that is listed later is checked on its own event.
                Operation::Sweep { uid, .. } if initial && !self.has_tracked_pod(&uid) => {}
                Operation::Sweep { namespace, uid, selector } => {
                    self.suspect(Suspect::Of { namespace, uid, selector }, now);
                }
            }
        }
    }

    fn has_tracked_pod(&self, job: &Uid) -> bool {
        self.shared.pods.children(job).iter().any(|pod| pod.tracked)
    }

    /// Finished Jobs and those of other controllers have no actor.
    fn wake(&self, key: ObjectKey, wake: Wake) {
        if !self.shared.jobs.get(&key).is_some_and(|job| self.shared.mandate.covers(&job) && !job.finished()) {
            return;
        }
        let is_queued = wake == Wake::Now && self.shared.pods.cache.has_synced() && !self.term.is_standing_by();
        let pending = if is_queued { self.shared.add_to_backlog(&key) } else { None };
        self.term.send(key, Message { wake, pending });
    }

    fn suspect(&self, suspect: Suspect, wake: Wake) {
        if !self.orphans.is_standing_by() {
            self.orphans.send(suspect, wake);
        }
    }

    /// Looks at Pods that may have lost their Job while nobody listened.
    pub(super) fn suspect_pods(&self, pods: Vec<Arc<Pod>>) {
        for pod in pods {
            if pod.tracked {
                self.suspect(Suspect::Pod(pod.key.clone()), Wake::Listed);
            }
        }
    }
}
