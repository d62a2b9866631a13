//! [`StatusDraft`], the status of a CronJob while a reconcile edits it.

use std::collections::BTreeSet;

use super::active::ActiveList;
use crate::model::{CronJobStatus, ObjectReference, Uid, WallTime};

#[derive(Default)]
pub(super) struct StatusDraft {
    last_schedule_time: Option<WallTime>,
    last_successful_time: Option<WallTime>,
    active: ActiveList,
    /// Whether the status needs a write. As upstream, some edits set this even if they change nothing.
    changed: bool,
    /// The uids that this reconcile removed from `active`. They stay removed if `base` is replaced by a live copy.
    dropped: BTreeSet<Uid>,
}

/// What a reconcile has added to a stored status.
pub(super) struct Additions {
    last_schedule_time: Option<WallTime>,
    last_successful_time: Option<WallTime>,
    active: Vec<ObjectReference>,
}

impl StatusDraft {
    pub(super) fn last_schedule_time(&self) -> Option<WallTime> {
        self.last_schedule_time
    }

    pub(super) fn last_successful_time(&self) -> Option<WallTime> {
        self.last_successful_time
    }

    pub(super) fn active(&self) -> &ActiveList {
        &self.active
    }

    pub(super) fn is_active(&self, uid: &Uid) -> bool {
        self.active.holds(uid)
    }

    pub(super) fn is_changed(&self) -> bool {
        self.changed
    }

    pub(super) fn to_status(&self) -> CronJobStatus {
        let Self { last_schedule_time, last_successful_time, .. } = *self;
        CronJobStatus { active: self.active.to_vec(), last_schedule_time, last_successful_time }
    }

    pub(super) fn load_times(&mut self, stored: &CronJobStatus) {
        self.last_schedule_time = stored.last_schedule_time;
        self.last_successful_time = stored.last_successful_time;
    }

    /// Starts over with these entries. `is_corrected` is whether they differ from the stored ones.
    pub(super) fn load_active(&mut self, entries: Vec<ObjectReference>, is_corrected: bool) {
        self.active = ActiveList::new(entries);
        self.changed |= is_corrected;
    }

    /// Raises each time that is earlier than the given one.
    pub(super) fn raise_times(&mut self, scheduled: Option<WallTime>, successful: Option<WallTime>) {
        self.changed |= self.last_schedule_time < scheduled || self.last_successful_time < successful;
        self.last_schedule_time = self.last_schedule_time.max(scheduled);
        self.last_successful_time = self.last_successful_time.max(successful);
    }

    /// Raises `lastScheduleTime` to `at`. The status counts as changed even if that time is not later.
    pub(super) fn record_start(&mut self, at: WallTime) {
        self.raise_times(Some(at), None);
        self.changed = true;
    }

    /// Takes back every start that `stored` does not have.
    pub(super) fn withhold_starts(&mut self, stored: &CronJobStatus) {
        self.last_schedule_time = stored.last_schedule_time;
    }

    /// As upstream, an unset `lastSuccessfulTime` counts as changed even if the Job has no `completionTime`.
    pub(super) fn record_success(&mut self, completed: Option<WallTime>) {
        self.changed |= self.last_successful_time.is_none();
        self.raise_times(None, completed);
    }

    pub(super) fn push_active(&mut self, entry: ObjectReference) {
        self.changed = true;
        self.active.push(entry);
    }

    /// As upstream, the status counts as changed even if the uid was not listed.
    pub(super) fn drop_active(&mut self, uid: &Uid) {
        self.drop_if_listed(uid);
        self.changed = true;
    }

    /// Like [`Self::drop_active`], but a uid that is not listed causes no write.
    pub(super) fn drop_if_listed(&mut self, uid: &Uid) {
        self.changed |= self.active.holds(uid);
        self.active.remove(uid);
        self.dropped.insert(uid.clone());
    }

    pub(super) fn additions_to(&self, stored: &CronJobStatus) -> Additions {
        let original: BTreeSet<&Uid> = stored.active.iter().map(|entry| &entry.uid).collect();
        Additions {
            last_schedule_time: self.last_schedule_time.filter(|at| Some(*at) > stored.last_schedule_time),
            last_successful_time: self.last_successful_time,
            active: self.active.iter().filter(|entry| !original.contains(&entry.uid)).cloned().collect(),
        }
    }

    /// Repeats the removals and the `additions` after a newer status has been loaded.
    pub(super) fn reapply(&mut self, additions: Additions) {
        for uid in &self.dropped {
            self.active.remove(uid);
        }
        self.last_schedule_time = self.last_schedule_time.max(additions.last_schedule_time);
        self.last_successful_time = self.last_successful_time.max(additions.last_successful_time);
        for entry in additions.active {
            if !self.active.holds(&entry.uid) {
                self.active.push(entry);
            }
        }
    }
}
