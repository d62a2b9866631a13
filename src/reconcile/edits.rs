//! Edits of the schedule or time zone, and the cutoff that follows from them (rules `edit-floor`, `edit-keeps-pending`).

use chrono::TimeDelta;

use super::due::{Timetable, schedule_of};
use crate::model::{CronJob, CronJobObject, Cutoff, Uid, WallTime};
use crate::schedule::{Schedule, Zone};

/// An edit as the watch showed it. Standby replicas keep the last one, in case the leader fails before storing it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    uid: Uid,
    /// `None`: invalid.
    before: Option<Schedule>,
    after: Option<Schedule>,
    pub(crate) at: WallTime,
    /// When the edit before this one was seen.
    pub(crate) previous: Option<WallTime>,
}

impl Edit {
    /// `None` if both versions have the same scheduled times.
    pub(crate) fn between(old: &CronJobObject, new: &CronJobObject, local: Zone, at: WallTime) -> Option<Self> {
        if (&old.spec.schedule, &old.spec.time_zone) == (&new.spec.schedule, &new.spec.time_zone) {
            return None;
        }
        let (before, after) = (schedule_of(&old.spec, local), schedule_of(&new.spec, local));
        (!are_alike(before, after, local)).then(|| Self { uid: new.uid.clone(), before, after, at, previous: None })
    }
}

/// The schedule that the previous reconcile used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Previous {
    #[default]
    Unknown,
    Invalid,
    Valid(Schedule),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ScheduleState {
    previous: Previous,
    edited: Option<Box<Edited>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Edited {
    cutoff: Cutoff,
    /// The old timetable, until the runs that were pending under it have their outcome.
    replaced: Option<Box<Timetable>>,
}

impl ScheduleState {
    pub(crate) fn with_cutoff(cutoff: Option<Cutoff>) -> Self {
        Self { previous: Previous::Unknown, edited: cutoff.map(|cutoff| Box::new(Edited { cutoff, replaced: None })) }
    }

    pub(crate) fn cutoff(&self) -> Option<Cutoff> {
        self.edited.as_ref().map(|edited| edited.cutoff)
    }

    pub(super) fn is_new(&self) -> bool {
        self.previous == Previous::Unknown
    }

    /// Continues from a stored cutoff, if it belongs to the current schedule and this actor has seen no edit itself.
    pub(super) fn restore(&mut self, cronjob: &CronJobObject, stored: Option<(Cutoff, u32)>, local: Zone) {
        let stored = stored.filter(|(_, schedule)| self.edited.is_none() && *schedule == fingerprint(cronjob));
        if let Some((cutoff, _)) = stored {
            *self = Self::with_cutoff(Some(cutoff));
            self.switch(cronjob, schedule_of(&cronjob.spec, local), local, cutoff.at);
        }
    }

    /// Goes on with the schedule of `cronjob`. A change counts from when the watch showed `edit`, or from `now` if a
    /// GET showed it first.
    pub(crate) fn follow(&mut self, cronjob: &CronJobObject, edit: Option<&Edit>, local: Zone, now: WallTime) {
        self.drop_cutoff_ahead(now);
        let edit = edit.filter(|edit| edit.uid == cronjob.uid);
        if let Some(edit) = edit.filter(|_| self.is_new()) {
            *self = Self::with_cutoff(edit.previous.map(|at| Cutoff { at, pending: None }));
            self.switch(cronjob, edit.before, local, edit.at);
            self.switch(cronjob, edit.after, local, edit.at);
        }
        let schedule = schedule_of(&cronjob.spec, local);
        let is_latest = |edit: &&Edit| edit.after == schedule && self.cutoff().is_none_or(|old| old.at <= edit.at);
        self.switch(cronjob, schedule, local, edit.filter(is_latest).map_or(now, |edit| edit.at));
        self.drop_cutoff_ahead(now);
    }

    /// A cutoff in the future was set under a wrong clock and would block runs later.
    fn drop_cutoff_ahead(&mut self, now: WallTime) {
        self.edited.take_if(|edited| edited.cutoff.at.signed_duration_since(now) >= TimeDelta::minutes(1));
    }

    fn switch(&mut self, cronjob: &CronJob, schedule: Option<Schedule>, local: Zone, at: WallTime) {
        let before = match std::mem::replace(&mut self.previous, schedule.map_or(Previous::Invalid, Previous::Valid)) {
            Previous::Unknown => return,
            Previous::Invalid => None,
            Previous::Valid(before) => Some(before),
        };
        if are_alike(before, schedule, local) {
            return;
        }
        let last = cronjob.status.last_schedule_time;
        let timetable = |schedule, cutoff, now| Timetable::of(schedule, cronjob, last, local, cutoff, now);
        let old = before.map(|before| timetable(before, self.cutoff(), at));
        let is_scheduled = |run: &WallTime| schedule.and_then(|new| timetable(new, None, *run).newest()) == Some(*run);
        let pending = old.and_then(|old| old.due().ok()?.newest).filter(is_scheduled);
        let replaced = self.take_replaced().or(old.map(Box::new));
        self.edited = Some(Box::new(Edited { cutoff: Cutoff { at, pending }, replaced }));
    }

    pub(super) fn take_replaced(&mut self) -> Option<Box<Timetable>> {
        self.edited.as_mut()?.replaced.take()
    }
}

fn are_alike(one: Option<Schedule>, other: Option<Schedule>, local: Zone) -> bool {
    one == other || one.zip(other).is_some_and(|(one, other)| one.is_due_like(&other, local))
}

/// FNV-1a of schedule and time zone. It is stored, so it must not change between releases.
pub(super) fn fingerprint(cronjob: &CronJobObject) -> u32 {
    let parts = [&*cronjob.spec.schedule, "\n", cronjob.spec.time_zone.as_deref().unwrap_or_default()];
    let bytes = parts.into_iter().flat_map(str::bytes);
    bytes.fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
