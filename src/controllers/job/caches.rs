//! Passes the watch events of Jobs and Pods to the actors.

use std::sync::Arc;

use super::actor::BatchJobs;
use super::leftovers::COLLECTED_WITHIN;
use super::orphans::{Orphans, Suspect};
use super::shared::Shared;
use crate::cluster::Change;
use crate::controllers::term::Term;
use crate::engine::Wake;
use crate::jobs::{
    Operation, Reaction, on_job_added, on_job_deleted, on_job_updated, on_pod_added, on_pod_deleted, on_pod_updated,
};
use crate::model::{BatchJob, ObjectKey, Pod};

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
            Change::Applied { old: None, new, initial } => self.send(on_job_added(&self.shared.mandate, &new), initial),
            Change::Applied { old: Some(old), new, initial } => {
                self.send(on_job_updated(&self.shared.mandate, &old, &new), initial);
            }
            Change::Deleted { last } => self.on_job_gone(&last),
        }
    }

    /// The actor of the Job goes; its Pods are looked at.
    fn on_job_gone(&self, last: &BatchJob) {
        if self.shared.mandate.covers(last) {
            self.term.send_gone(last.key.clone(), Wake::Now);
            let (job, uid, version) = (last.key.clone(), last.uid.clone(), last.resource_version.clone());
            self.suspect(Suspect::Leftovers { job, uid, version }, Wake::After(COLLECTED_WITHIN));
        }
        self.send(on_job_deleted(last), false);
    }

    pub(super) fn on_pod(&self, change: Change<Pod>) {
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
                Operation::Sweep { namespace, uid, selector } => {
                    self.suspect(Suspect::Of { namespace, uid, selector }, now);
                }
            }
        }
    }

    /// Jobs of others have no actor.
    fn wake(&self, key: ObjectKey, wake: Wake) {
        if self.shared.jobs.get(&key).is_some_and(|job| self.shared.mandate.covers(&job)) {
            self.term.send(key, wake);
        }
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
