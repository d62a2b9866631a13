//! Sends two reminders of a suspension: once it has lasted a day and has skipped a run, and a week after that.
//!
//! Only a CronJob that was seen unsuspended gets them. One that has always been suspended is a template for manual runs,
//! or was switched off before this controller came.

use chrono::{SubsecRound, TimeDelta};

use super::Monitor;
use crate::model::{Announcement, NotificationKind, NotificationRoute, Reminders, RunKey, WallTime, earlier_of};
use crate::reconcile::HistoryHandle;

const FIRST_AFTER: TimeDelta = TimeDelta::days(1);
const SECOND_AFTER: TimeDelta = TimeDelta::weeks(1);

impl Monitor<'_> {
    /// Records when a suspension begins and ends. Call it before each write of the history, which removes the only
    /// stored sign that the CronJob was not suspended: its next scheduled time.
    pub(super) fn track_suspension(&mut self, handle: &mut HistoryHandle<'_, '_>) {
        let (cronjob, history) = (handle.stored(), handle.history());
        let is_suspended = cronjob.spec.suspend;
        let has_just_begun = std::mem::replace(&mut self.state.was_unsuspended, !is_suspended);
        let is_reminder = |announcement: &Announcement| announcement.kind == NotificationKind::Suspended;
        if !handle.is_followed() {
            return;
        }
        if !is_suspended {
            if history.reports.reminders.is_some() || history.reports.unsent.iter().any(is_reminder) {
                let reports = handle.reports_and_flush();
                reports.reminders = None;
                reports.unsent.retain(|announcement| !is_reminder(announcement));
            }
        } else if has_just_begun || history.reports.reminders.is_none() && history.scheduling.next.is_some() {
            // Without the last reconcile, it may have begun at any time while no replica was leading.
            let since = cronjob.pause.as_ref().and_then(|pause| pause.since).filter(|_| !has_just_begun);
            let suspended_at = earlier_of(handle.now(), since);
            let reminders =
                Reminders { suspended_at: suspended_at.trunc_subsecs(0), first_sent_at: None, has_sent_second: false };
            handle.reports_and_flush().reminders = Some(Box::new(reminders));
        }
    }

    /// Adds the reminder that is due to the unsent notifications. Returns when the next one is due.
    pub(super) fn remind(&self, handle: &mut HistoryHandle<'_, '_>, route: &NotificationRoute) -> Option<WallTime> {
        let (kind, now) = (NotificationKind::Suspended, handle.now().trunc_subsecs(0));
        let mut reminders = *handle.history().reports.reminders.as_deref()?;
        let receivers = route.subscribers(kind);
        if reminders.has_sent_second || receivers.is_empty() || !handle.is_followed() {
            return None;
        }
        let skipped = self.first_run_after(handle, reminders.suspended_at)?;
        let due = match reminders.first_sent_at {
            None => skipped.max(reminders.suspended_at + FIRST_AFTER),
            Some(first) => first + SECOND_AFTER,
        };
        if now < due {
            return Some(due);
        }
        reminders.has_sent_second = reminders.first_sent_at.is_some();
        reminders.first_sent_at.get_or_insert(now);
        let reports = handle.reports_and_flush();
        reports.reminders = Some(Box::new(reminders));
        reports
            .unsent
            .push(Announcement { to: Some(receivers), ..Announcement::new(kind, RunKey::scheduled(skipped), 0, now) });
        (!reminders.has_sent_second).then(|| now + SECOND_AFTER)
    }

    /// The first scheduled time after `start` that no policy excludes.
    fn first_run_after(&self, handle: &HistoryHandle<'_, '_>, start: WallTime) -> Option<WallTime> {
        let (snapshot, _) = self.sources.snapshot(handle.current(), handle.calendar());
        let plan = snapshot.plan(self.sources.as_of(handle.now()));
        plan.pending_runs().ok()?.runs_between(start, WallTime::MAX_UTC).next()
    }
}
