//! Edits of the schedule or time zone, and the cutoff that follows from them (rules `edit-floor`, `edit-keeps-pending`).

use chrono::TimeDelta;

use crate::model::{CronJob, Cutoff, Uid, WallTime};
use crate::plan::{Agenda, CronJobObject, Jitter, Times, fingerprint, source, times_of};
use crate::schedule::Zone;

/// An edit as the watch showed it. Standby replicas keep the last one, in case the leader fails before storing it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    uid: Uid,
    /// `None`: invalid.
    before: Option<Times>,
    after: Option<Times>,
    pub(crate) at: WallTime,
    /// When the edit before this one was seen.
    pub(crate) previous: Option<WallTime>,
}

impl Edit {
    /// `None` if both versions have the same scheduled times.
    pub(crate) fn between(old: &CronJobObject, new: &CronJobObject, local: Zone, at: WallTime) -> Option<Self> {
        if source(old) == source(new) || !old.policy().errors.is_empty() || !new.policy().errors.is_empty() {
            return None;
        }
        let (before, after) = (times_of(old, local).ok(), times_of(new, local).ok());
        (!are_alike(before.as_ref(), after.as_ref(), local)).then(|| Self {
            uid: new.uid.clone(),
            before,
            after,
            at,
            previous: None,
        })
    }
}

/// The schedule that the previous reconcile used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Previous {
    #[default]
    Unknown,
    Invalid,
    Valid(Times),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ScheduleState {
    previous: Previous,
    edited: Option<Box<Edited>>,
    jitter: Option<Box<Jitters>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Jitters {
    current: Option<Jitter>,
    /// The value before the last edit, and when that edit was seen.
    former: Option<(Jitter, WallTime)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Edited {
    cutoff: Cutoff,
    /// The old timetable, until the runs that were pending under it have their outcome.
    replaced: Option<Box<Agenda>>,
}

impl ScheduleState {
    pub(crate) fn with_cutoff(cutoff: Option<Cutoff>) -> Self {
        Self { edited: cutoff.map(|cutoff| Box::new(Edited { cutoff, replaced: None })), ..Self::default() }
    }

    pub(super) fn former_jitter(&self) -> Option<(Jitter, WallTime)> {
        self.jitter.as_ref()?.former
    }

    fn follow_jitter(&mut self, cronjob: &CronJobObject, now: WallTime) {
        let (old, current) = (self.jitter.as_deref().cloned().unwrap_or_default(), cronjob.policy().jitter);
        let former = old.current.filter(|old| Some(*old) != current).map(|old| (old, now)).or(old.former);
        let former = former.filter(|(_, until)| cronjob.status.last_schedule_time < Some(*until) && *until <= now);
        if (old.current, old.former) != (current, former) {
            self.jitter = (current.is_some() || former.is_some()).then(|| Box::new(Jitters { current, former }));
        }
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
            *self = Self { jitter: self.jitter.take(), ..Self::with_cutoff(Some(cutoff)) };
            self.switch(cronjob, times_of(cronjob, local).ok(), local, cutoff.at);
        }
    }

    /// Goes on with the schedule of `cronjob`. A change counts from when the watch showed `edit`, or from `now` if a
    /// GET showed it first.
    pub(crate) fn follow(&mut self, cronjob: &CronJobObject, edit: Option<&Edit>, local: Zone, now: WallTime) {
        self.drop_cutoff_ahead(now);
        // The runs are held, and the intended schedule may be unknown.
        if !cronjob.policy().errors.is_empty() {
            return;
        }
        let edit = edit.filter(|edit| edit.uid == cronjob.uid);
        if let Some(edit) = edit.filter(|_| self.is_new()) {
            *self = Self::with_cutoff(edit.previous.map(|at| Cutoff { at, pending: None }));
            self.switch(cronjob, edit.before.clone(), local, edit.at);
            self.switch(cronjob, edit.after.clone(), local, edit.at);
        }
        self.follow_jitter(cronjob, now);
        let schedule = times_of(cronjob, local).ok();
        let is_latest = |edit: &&Edit| edit.after == schedule && self.cutoff().is_none_or(|old| old.at <= edit.at);
        let at = edit.filter(is_latest).map_or(now, |edit| edit.at);
        self.switch(cronjob, schedule, local, at);
        self.drop_cutoff_ahead(now);
    }

    /// A cutoff in the future was set under a wrong clock and would block runs later.
    fn drop_cutoff_ahead(&mut self, now: WallTime) {
        self.edited.take_if(|edited| edited.cutoff.at.signed_duration_since(now) >= TimeDelta::minutes(1));
    }

    fn switch(&mut self, cronjob: &CronJob, schedule: Option<Times>, local: Zone, at: WallTime) {
        let before =
            match std::mem::replace(&mut self.previous, schedule.clone().map_or(Previous::Invalid, Previous::Valid)) {
                Previous::Unknown => return,
                Previous::Invalid => None,
                Previous::Valid(before) => Some(before),
            };
        if are_alike(before.as_ref(), schedule.as_ref(), local) {
            return;
        }
        let agenda = |times, now| Agenda::without_policy(times, cronjob, local, now);
        let old = before.map(|before| agenda(before, at).with_cutoff(self.cutoff()));
        let is_scheduled = |run: &WallTime| schedule.and_then(|new| agenda(new, *run).newest()) == Some(*run);
        let pending = old.as_ref().and_then(Agenda::newest).filter(is_scheduled);
        let replaced = self.take_replaced().or(old.map(Box::new));
        self.edited = Some(Box::new(Edited { cutoff: Cutoff { at, pending }, replaced }));
    }

    pub(super) fn take_replaced(&mut self) -> Option<Box<Agenda>> {
        self.edited.as_mut()?.replaced.take()
    }
}

fn are_alike(one: Option<&Times>, other: Option<&Times>, local: Zone) -> bool {
    one == other || one.zip(other).is_some_and(|(one, other)| one.is_like(other, local))
}
