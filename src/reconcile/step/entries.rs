//! Validates the entries of a CronJob's `status.active`. Malformed entries are dropped, and entries that match none of
//! the CronJob's cached Jobs (its "children") are checked against the cache or the API server.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::phase::Flow;
use super::{ReconcileState, job_of};
use crate::model::{ApiFailure, EventType, Job, ObjectKey, ObjectReference, Uid};
use crate::reconcile::call::StepError;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};
use crate::schedule::quote;

impl ReconcileState<'_> {
    /// Initializes `active` from the status of `base`. Entries without a name or a uid are dropped, because a GET
    /// without a name would list all Jobs (rule `nameless-entry-dropped`).
    pub(super) fn list_active(&mut self) {
        let mut entries = self.base.status.active.clone();
        // The status write that removed the entries of deleted Jobs may have failed.
        entries.retain(|entry| !self.memory.writes.has_deleted(&entry.uid));
        if entries.iter().any(|entry| entry.name.is_empty()) {
            self.name_children(&mut entries);
        }
        let refers = |entry: &ObjectReference| !entry.name.is_empty() && !entry.uid.is_empty();
        let (entries, nameless): (Vec<_>, Vec<_>) = entries.into_iter().partition(refers);
        let is_corrected = entries != self.base.status.active;
        self.status.load_active(entries, is_corrected);
        for entry in nameless {
            self.report_stale_entry((self.profile.texts.gone_from_active)(&entry));
        }
    }

    /// Puts the Job of the last run back into `active` if no stored status records that run yet. The next write
    /// advances `lastScheduleTime`. Without the entry, the run would then look finished, and the next leader could
    /// start another one next to it.
    pub(super) fn list_unrecorded(&mut self) {
        let Some(at) = self.memory.runs.unpersisted_active() else { return };
        let is_run = |job: &&Arc<Job>| job.finish.is_none() && self.run_of(job) == Some(at);
        let unlisted = self.children.iter().find(is_run).filter(|job| !self.is_active(&job.uid)).cloned();
        if let Some(job) = unlisted {
            self.add_active(&job, at);
        }
    }

    /// Fills in the name of each entry that has none, if a child has its uid. That Job exists, however the status
    /// refers to it.
    fn name_children(&self, entries: &mut [ObjectReference]) {
        let names: BTreeMap<&Uid, &str> = self.children.iter().map(|job| (&job.uid, &*job.key.name)).collect();
        for entry in entries.iter_mut().filter(|entry| entry.name.is_empty()) {
            if let Some(name) = names.get(&entry.uid) {
                entry.name = (*name).into();
            }
        }
    }

    /// Checks whether the Job of an entry that matches no child still exists. Returns a GET if the cache cannot decide
    /// that. No request is needed if the watch has shown that the Job is gone.
    pub(super) fn check_reference(&mut self, reference: &ObjectReference) -> Option<ReconcileRequest> {
        let key = self.key_of(reference);
        let gets_live = self.profile.gets_active_jobs_live;
        let cached = if gets_live { None } else { self.memory.writes.job(self.cache, &key) };
        if let Some(job) = cached.as_ref().filter(|job| job.uid == reference.uid) {
            self.end_if_disowned(job);
            return None;
        }
        // A stale cache may lack the Job, or have an earlier Job with the same name (rule `late-cache-asks`). A cache
        // that does not report its version has to be trusted.
        let may_get = gets_live || self.cache.version().is_some();
        if may_get && !self.cache.knows_gone(&key, &reference.uid, &reference.resource_version) {
            return Some(ReconcileRequest::GetJob { key });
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
                self.status.drop_active(&reference.uid);
            }
        }
        None
    }

    /// Handles the GET of an entry's Job. The entry is dropped if the Job is gone, or if a Job with another uid has its
    /// name (rule `same-name-other-uid`).
    pub(super) fn on_referenced_job(&mut self, reference: &ObjectReference, response: ReconcileResponse) -> Flow {
        let found = match job_of(response) {
            Ok(job) => Some(job),
            Err(failure) if failure.is_not_found() => None,
            // The Job exists but cannot be decoded. Its entry stays, and the reconcile goes on (rule
            // `unreadable-job-stays`).
            Err(failure) if failure.is_unreadable() => {
                self.report_unreadable(failure);
                return Ok(());
            }
            Err(failure) => return Err(self.fail(StepError::of(&failure))),
        };
        match found.filter(|job| job.uid == reference.uid) {
            Some(job) => self.end_if_disowned(&job),
            None => self.drop_missing(reference),
        }
        Ok(())
    }

    /// Rule `disowned-job-ends`: a run whose Job has lost its owner reference blocks other runs only until it finishes.
    fn end_if_disowned(&mut self, job: &Job) {
        let is_disowned = job.key.namespace == self.base.key.namespace && !self.controls(job);
        if let Some(finish) = job.finish.filter(|_| is_disowned && self.own_run(job).is_some()) {
            self.on_job_finished(job, finish);
        }
    }

    /// Records that the Job of an entry is gone. Returns whether the watch showed it finish before it was deleted.
    pub(super) fn observe_entry_gone(&mut self, reference: &ObjectReference) -> bool {
        self.scheduled_time(reference).is_some_and(|at| self.observe_gone(at))
    }

    /// Emits the Warning for a Job that exists but cannot be decoded (rule `unreadable-job-stays`).
    pub(super) fn report_unreadable(&mut self, failure: ApiFailure) {
        self.emit(EventType::Warning, "UnreadableObject", failure.message.into());
    }

    fn drop_missing(&mut self, reference: &ObjectReference) {
        if !self.observe_entry_gone(reference) {
            self.report_stale_entry((self.profile.texts.gone_from_active)(reference));
        }
        self.status.drop_active(&reference.uid);
    }

    /// Emits the event for an entry that is dropped from `status.active`.
    pub(super) fn report_stale_entry(&mut self, message: String) {
        let (event_type, reason) = self.profile.texts.stale_entry;
        self.emit_upkeep(event_type, reason, message);
    }

    /// The key of the Job that an entry refers to. The namespace defaults to the CronJob's (rule `get-in-namespace`).
    pub(super) fn key_of(&self, reference: &ObjectReference) -> ObjectKey {
        let namespace = match &*reference.namespace {
            "" => self.base.key.namespace.clone(),
            namespace => namespace.into(),
        };
        ObjectKey::new(namespace, &*reference.name)
    }
}
