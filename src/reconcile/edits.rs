//! Tracks edits of a CronJob's schedule or time zone.
//!
//! An edit sets a cutoff: no run scheduled at or before it starts (rule `edit-floor`), except a run that was already
//! pending and that the new schedule includes too (rule `edit-keeps-pending`). [`ScheduleState`] keeps the cutoff
//! between reconciles.

use chrono::TimeDelta;

use crate::model::{CronJob, Cutoff, Uid, WallTime};
use crate::plan::{CronJobObject, Jitter, PendingRuns, Times, fingerprint, source, times_of};
use crate::schedule::Zone;

/// An edit as the watch showed it. Standby replicas keep the last one, in case the leader fails before storing it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    uid: Uid,
    /// The fingerprint of the schedule before the edit.
    from: u32,
    /// The schedule before the edit, or `None` if it was invalid.
    before: Option<Times>,
    after: Option<Times>,
    /// When the watch showed the edit.
    pub(crate) at: WallTime,
    /// When the edit before this one was seen.
    pub(crate) previous: Option<WallTime>,
}

impl Edit {
    /// The edit from `old` to `new`. `None` if both have the same scheduled times, or either has invalid policy
    /// annotations.
    pub(crate) fn between(old: &CronJobObject, new: &CronJobObject, local: Zone, at: WallTime) -> Option<Self> {
        if source(old) == source(new) || !old.policy().errors.is_empty() || !new.policy().errors.is_empty() {
            return None;
        }
        let (before, after) = (times_of(old, local).ok(), times_of(new, local).ok());
        (!are_alike(before.as_ref(), after.as_ref(), local)).then(|| Self {
            uid: new.uid.clone(),
            from: fingerprint(old),
            before,
            after,
            at,
            previous: None,
        })
    }

    pub(super) fn is_of(&self, cronjob: &CronJob) -> bool {
        self.uid == cronjob.uid
    }

    /// Whether it has changed the schedule of `cronjob` that had this `fingerprint`.
    pub(super) fn began_at(&self, cronjob: &CronJob, fingerprint: u32) -> bool {
        self.is_of(cronjob) && self.from == fingerprint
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

/// What is remembered about the schedule of one CronJob, in order to detect edits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ScheduleState {
    previous: Previous,
    edited: Option<Box<Edited>>,
    jitter: Option<Box<Jitters>>,
}

/// The values of the `jitter` annotation, which delays the start of each run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Jitters {
    current: Option<Jitter>,
    /// The value before the last edit, and when that edit was seen.
    former: Option<(Jitter, WallTime)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Edited {
    cutoff: Cutoff,
    /// The pending runs of the old schedule, kept until a reconcile has recorded their outcome.
    replaced: Option<Box<PendingRuns>>,
}

impl ScheduleState {
    pub(crate) fn with_cutoff(cutoff: Option<Cutoff>) -> Self {
        Self { edited: cutoff.map(|cutoff| Box::new(Edited { cutoff, replaced: None })), ..Self::default() }
    }

    pub(super) fn former_jitter(&self) -> Option<(Jitter, WallTime)> {
        self.jitter.as_ref()?.former
    }

    /// Notices an edit of the jitter. The former value is kept until `lastScheduleTime` reaches the time of that edit.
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

    /// Whether no reconcile has seen the schedule yet.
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

    /// Updates the state to the schedule of `cronjob`. If the schedule has changed, the cutoff is the time at which the
    /// watch showed `edit`, or `now` if a GET showed the change first.
    pub(crate) fn follow(&mut self, cronjob: &CronJobObject, edit: Option<&Edit>, local: Zone, now: WallTime) {
        self.drop_cutoff_ahead(now);
        // No run starts while an annotation is invalid, and the intended schedule may be unknown.
        if !cronjob.policy().errors.is_empty() {
            return;
        }
        let edit = edit.filter(|edit| edit.is_of(cronjob));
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

    /// Makes `schedule` the current one. If its scheduled times differ from the previous one's, sets the cutoff to
    /// `at`.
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
        let runs_of = |times, now| PendingRuns::without_policy(times, cronjob, local, now);
        let old = before.map(|before| runs_of(before, at).with_cutoff(self.cutoff()));
        let is_scheduled = |run: &WallTime| schedule.and_then(|new| runs_of(new, *run).newest()) == Some(*run);
        let pending = old.as_ref().and_then(PendingRuns::newest).filter(is_scheduled);
        let replaced = self.take_replaced().or(old.map(Box::new));
        self.edited = Some(Box::new(Edited { cutoff: Cutoff { at, pending }, replaced }));
    }

    /// Whether no reconcile has recorded the pending runs that an edit has dropped.
    pub(super) fn has_replaced(&self) -> bool {
        self.edited.as_ref().is_some_and(|edited| edited.replaced.is_some())
    }

    pub(super) fn take_replaced(&mut self) -> Option<Box<PendingRuns>> {
        self.edited.as_mut()?.replaced.take()
    }
}

fn are_alike(one: Option<&Times>, other: Option<&Times>, local: Zone) -> bool {
    one == other || one.zip(other).is_some_and(|(one, other)| one.is_like(other, local))
}
