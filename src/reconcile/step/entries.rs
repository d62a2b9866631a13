//! The entries of `status.active`: those that refer to something are taken over, and those whose Job is no child are checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::active::ActiveList;
use super::{Reconcile, job_of};
use crate::model::{ApiFailure, EventType, Job, ObjectKey, ObjectReference, Uid};
use crate::reconcile::call::StepError;
use crate::reconcile::request::{Request, Response};
use crate::schedule::quote;

impl Reconcile<'_> {
    /// Takes `active` from the copy decided on, but for entries that can refer to nothing (rule `nameless-entry-dropped`): to ask for
    /// a Job without a name is to ask for all of them.
    pub(super) fn list_active(&mut self) {
        let mut entries = self.base.status.active.clone();
        // The status that was to say that they are gone may have been refused.
        entries.retain(|entry| !self.memory.writes.has_deleted(&entry.uid));
        self.changed |= entries.len() < self.base.status.active.len();
        if entries.iter().any(|entry| entry.name.is_empty()) {
            self.name_children(&mut entries);
        }
        let refers = |entry: &ObjectReference| !entry.name.is_empty() && !entry.uid.is_empty();
        let (entries, nameless): (Vec<_>, Vec<_>) = entries.into_iter().partition(refers);
        self.active = ActiveList::new(entries);
        for entry in nameless {
            self.report_stale_entry((self.profile.words.gone_from_active)(&entry));
            self.changed = true;
        }
    }

    /// Puts the Job back into `active` whose run no status tells of yet. Whatever is written next tells of the run, and without its entry it
    /// would pass for one that has ended, so that whoever leads next starts another beside it.
    pub(super) fn list_unrecorded(&mut self) {
        let Some(at) = self.memory.runs.unpersisted_active() else { return };
        let is_run = |job: &&Arc<Job>| job.finish.is_none() && self.run_of(job) == Some(at);
        let unlisted = self.children.iter().find(is_run).filter(|job| !self.is_active(&job.uid)).cloned();
        if let Some(job) = unlisted {
            self.add_active(&job, at);
        }
    }

    /// Gives entries that have lost their name that of the child with their uid: it runs, whatever the status calls it.
    fn name_children(&mut self, entries: &mut [ObjectReference]) {
        let names: BTreeMap<&Uid, &str> = self.children.iter().map(|job| (&job.uid, &*job.key.name)).collect();
        for entry in entries.iter_mut().filter(|entry| entry.name.is_empty()) {
            if let Some(name) = names.get(&entry.uid) {
                entry.name = (*name).into();
                self.changed = true;
            }
        }
    }

    /// An entry of `active` that is no child: on the server, or in the cache, is it still there? Nobody is asked about a Job whose end
    /// the watch has shown.
    pub(super) fn check_reference(&mut self, reference: &ObjectReference) -> Option<Request> {
        let key = self.key_of(reference);
        let asks = self.profile.asks_live_about_active;
        let cached = if asks { None } else { self.memory.writes.job(self.cache, &key) };
        if let Some(job) = cached.as_ref().filter(|job| job.uid == reference.uid) {
            self.end_if_disowned(job);
            return None;
        }
        // Rule `late-cache-asks`: the Job that a late cache shows under the name may be an earlier one. A cache that never tells how new it
        // is must be believed.
        let may_ask = asks || self.cache.version().is_some();
        if may_ask && !self.cache.knows_gone(&key, &reference.uid, &reference.resource_version) {
            return Some(Request::GetJob { key });
        }
        match cached.map(|job| job.uid.clone()) {
            None => self.drop_missing(reference),
            Some(actual) => {
                self.report_stale_entry(format!(
                    "Active job reference {} points to a different UID (expected: {}, actual: {actual})",
                    quote(&reference.name),
                    reference.uid
                ));
                self.observe_entry_gone(reference);
                self.drop_active(&reference.uid);
            }
        }
        None
    }

    /// Gone, or its name belongs to another uid by now (rule `same-name-other-uid`): the entry is dropped.
    pub(super) fn on_referenced_job(&mut self, reference: &ObjectReference, response: Response) {
        let found = match job_of(response) {
            Ok(job) => Some(job),
            Err(failure) if failure.is_not_found() => None,
            // Rule `unreadable-job-stays`: it is there, and how it fares nobody can tell; the runs of others must not wait for it.
            Err(failure) if failure.is_unreadable() => return self.report_unreadable(failure),
            Err(failure) => return self.fail(StepError::of(&failure)),
        };
        match found.filter(|job| job.uid == reference.uid) {
            Some(job) => self.end_if_disowned(&job),
            None => self.drop_missing(reference),
        }
    }

    /// Rule `disowned-job-ends`: a run whose Job has lost its owner reference blocks other runs only until it finishes.
    fn end_if_disowned(&mut self, job: &Job) {
        let is_disowned = job.key.namespace == self.base.key.namespace && !self.controls(job);
        if let Some(finish) = job.finish.filter(|_| is_disowned && self.own_run(job).is_some()) {
            self.note_finished(job, finish);
        }
    }

    /// Returns whether the watch showed the Job finish before it was deleted.
    pub(super) fn observe_entry_gone(&mut self, reference: &ObjectReference) -> bool {
        self.scheduled_time(reference).is_some_and(|at| self.observe_gone(at))
    }

    /// Rule `unreadable-job-stays`: a Job is there, and its message says what is wrong with it.
    pub(super) fn report_unreadable(&mut self, failure: ApiFailure) {
        self.emit(EventType::Warning, "UnreadableObject", failure.message.into());
    }

    fn drop_missing(&mut self, reference: &ObjectReference) {
        if !self.observe_entry_gone(reference) {
            self.report_stale_entry((self.profile.words.gone_from_active)(reference));
        }
        self.drop_active(&reference.uid);
    }

    /// An entry of `active` is dropped; `message` says why.
    pub(super) fn report_stale_entry(&mut self, message: String) {
        let (event_type, reason) = self.profile.words.stale_entry;
        self.emit_upkeep(event_type, reason, message);
    }

    /// Where the Job of a reference is. One without a namespace is sought in the CronJob's (rule `get-in-namespace`).
    pub(super) fn key_of(&self, reference: &ObjectReference) -> ObjectKey {
        let namespace = match &*reference.namespace {
            "" => self.base.key.namespace.clone(),
            namespace => namespace.into(),
        };
        ObjectKey::new(namespace, &*reference.name)
    }
}
