//! Passes the unsent notifications and the firing alerts of a CronJob to the notifier.

use std::hash::BuildHasher;
use std::num::NonZeroU32;
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

use crate::controllers::cronjob::shared::Shared;
use crate::health::Assessment;
use crate::model::{
    Announcement, Health, IncidentCondition, Notification, NotificationKind, NotificationRoute, ObjectKey, RunKey,
    WallTime,
};
use crate::monitor::{Monitor, Sources, announcements};
use crate::notify::Alert;
use crate::plan::CronJobObject;
use crate::reconcile::HistoryHandle;

/// A hash of everything that is passed to the notifier, so that an unchanged state is not passed again.
fn digest(
    cronjob: &CronJobObject,
    handle: &HistoryHandle<'_, '_>,
    assessment: &Assessment,
    now: WallTime,
) -> Option<NonZeroU32> {
    let history = handle.history();
    let alerts = assessment
        .alerts(history, now)
        .map(|(condition, reason)| (condition.kinds, reason.health, &reason.run, &reason.cause, reason.output()));
    let state = (Vec::from_iter(alerts), announcements(handle), assessment.suspended_run, history.consecutive_failures);
    let parts = (&cronjob.uid, cronjob.subscription(), &cronjob.alert_labels, state);
    NonZeroU32::new((FxBuildHasher.hash_one(parts) as u32).max(1))
}

impl Shared {
    /// Passes the CronJob's notifications and alerts to the notifier if they have changed. `last_digest` identifies
    /// what was passed before, and is updated. Once a receiver is done with a notification, the CronJob is enqueued to
    /// store that in its history.
    pub(in crate::controllers::cronjob) fn notify(
        self: &Arc<Self>,
        monitor: &Monitor<'_>,
        handle: &HistoryHandle<'_, '_>,
        last_digest: &mut Option<NonZeroU32>,
    ) {
        let now = handle.now();
        let (base, history, notifier) = (handle.stored(), handle.history(), &self.options.notifier);
        if !handle.is_followed() && last_digest.take().is_some() {
            return self.resolve(&base.key);
        }
        let Some(assessment) = monitor.announceable() else { return };
        let stored = base.history.get().incident();
        let is_quiet = history.unsent.is_empty()
            && assessment.suspended_run.is_none()
            && history.incident().conditions().chain(stored.conditions()).all(|condition| condition.ended.is_some());
        let route = if is_quiet && last_digest.is_none() { return } else { self.route(base) };
        let cronjob = handle.current();
        let digest = digest(&cronjob, handle, assessment, now).filter(|_| !is_quiet && !route.0.is_empty());
        let previous = std::mem::replace(last_digest, digest);
        if previous == digest {
            return;
        }
        let (snapshot, evidence) = monitor.snapshot(handle);
        let content = snapshot.notifications(self.as_of(now), &evidence, assessment);
        let content = |announcement: &Announcement| {
            let mut notification = Notification { shares_output: self.options.read_logs, ..content(announcement) };
            // Stored output may be older than a rule or a pattern.
            if let Some(output) = &mut notification.termination_message {
                *output = notifier.mask().apply(output, &[]);
            }
            notification
        };
        let (shared, key) = (Arc::downgrade(self), base.key.clone());
        let enqueue = Arc::new(move || {
            if let Some(shared) = shared.upgrade() {
                shared.monitoring.enqueue(&key);
            }
        });
        let unsettled =
            announcements(handle).iter().filter(|announcement| !notifier.is_settled(&announcement.key(&base.uid)));
        let notifications: Vec<_> = unsettled.map(|announcement| Arc::new(content(announcement))).collect();
        if notifier.submit(&route, &notifications, enqueue.clone()) {
            enqueue();
        }
        // Alerts and check-ins describe the current state. They are not stored, and the notifier chooses their
        // receivers.
        let state = |kind, run, time| {
            let event = Announcement::new(kind, run, history.consecutive_failures, time);
            Arc::new(content(&Announcement { to: Some(Vec::new()), ..event }))
        };
        if let Some((at, start)) = assessment.suspended_run {
            notifier.keep_up(&route, &state(NotificationKind::Skipped, RunKey::scheduled(at), start));
        }
        let alert = |condition: &IncidentCondition, health: Health, run| Alert {
            notification: state(health.kind(), run, condition.since),
            kinds: condition.kinds,
            since: condition.since,
        };
        let firing = assessment
            .alerts(history, now)
            .map(|(condition, reason)| alert(condition, reason.health, reason.notified_run()));
        // The previous leader may have fired the alerts of the stored incident.
        let inherited = stored.conditions().filter(|condition| previous.is_none() && condition.is_open(now));
        let inherited = inherited.map(|condition| alert(condition, condition.health, condition.run.clone()));
        notifier.set_alerts(
            &route,
            (self.settings.flavor, &base.key),
            &Vec::from_iter(firing),
            &Vec::from_iter(inherited),
        );
    }

    /// Resolves the alerts of a CronJob that is deleted, or no longer run or observed. If a 404 has emptied the cache,
    /// they are left to expire, because it may have come from a proxy.
    pub(in crate::controllers::cronjob) fn resolve(&self, key: &ObjectKey) {
        let (notifier, key) = (&self.options.notifier, (self.settings.flavor, key));
        if !self.cronjobs.has_synced() {
            return notifier.forget_alerts(key);
        }
        notifier.set_alerts(&NotificationRoute::default(), key, &[], &[]);
    }
}
