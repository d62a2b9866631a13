//! Hands the unsent notifications and the alerts of a CronJob to the notifier.

use std::hash::BuildHasher;
use std::num::NonZeroU32;
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

use crate::controllers::cronjob::shared::Shared;
use crate::health::Assessment;
use crate::model::{
    Announcement, Condition, Health, Notification, NotificationKind, ObjectKey, Route, RunKey, WallTime,
};
use crate::monitor::{Monitor, Sources, announcements};
use crate::notify::Alert;
use crate::plan::CronJobObject;
use crate::reconcile::HistoryHandle;

/// Changes when the notifier has to be told something new.
fn digest(
    cronjob: &CronJobObject,
    handle: &HistoryHandle<'_, '_>,
    assessment: &Assessment,
    now: WallTime,
) -> Option<NonZeroU32> {
    let history = handle.history();
    let alerts =
        assessment.alerts(history, now).map(|(it, concern)| (it.kinds, concern.health, &concern.run, &concern.cause));
    let state = (Vec::from_iter(alerts), announcements(handle), assessment.suspended_run, history.consecutive_failures);
    let parts = (&cronjob.uid, cronjob.subscription(), &cronjob.alert_labels, state);
    NonZeroU32::new((FxBuildHasher.hash_one(parts) as u32).max(1))
}

impl Shared {
    /// Once a receiver is done with a notification, the CronJob is reconciled to store that. `handed` is the digest of the last call
    /// that had anything to hand over.
    pub(in crate::controllers::cronjob) fn notify(
        self: &Arc<Self>,
        monitor: &Monitor<'_>,
        handle: &HistoryHandle<'_, '_>,
        handed: &mut Option<NonZeroU32>,
    ) {
        let now = handle.now();
        let (base, history, notifier) = (handle.stored(), handle.history(), &self.options.notifier);
        if !handle.is_followed() && handed.take().is_some() {
            return self.resolve(&base.key);
        }
        let Some(assessment) = monitor.announceable() else { return };
        let stored = base.history.get().incident();
        let is_quiet = history.unsent.is_empty()
            && assessment.suspended_run.is_none()
            && history.incident().conditions().chain(stored.conditions()).all(|it| it.ended.is_some());
        let route = if is_quiet && handed.is_none() { return } else { self.route(base) };
        let cronjob = handle.current();
        let digest = digest(&cronjob, handle, assessment, now).filter(|_| !is_quiet && !route.0.is_empty());
        let previous = std::mem::replace(handed, digest);
        if previous == digest {
            return;
        }
        let (subject, evidence) = monitor.subject(handle);
        let content = subject.notifications(self.as_of(now), &evidence, assessment);
        let content = |announcement: &Announcement| Notification {
            shares_output: self.options.read_logs,
            ..content(announcement)
        };
        let (shared, key) = (Arc::downgrade(self), base.key.clone());
        let enqueue = Arc::new(move || {
            if let Some(shared) = shared.upgrade() {
                shared.monitoring.enqueue(&key);
            }
        });
        let unsettled = announcements(handle).iter().filter(|it| !notifier.is_settled(&it.key(&base.uid)));
        let notifications: Vec<_> = unsettled.map(|announcement| Arc::new(content(announcement))).collect();
        if notifier.submit(&route, &notifications, enqueue.clone()) {
            enqueue();
        }
        // These are not stored, and the notifier chooses their receivers.
        let state = |kind, run, time| {
            let event = Announcement::new(kind, run, history.consecutive_failures, time);
            Arc::new(content(&Announcement { to: Some(Vec::new()), ..event }))
        };
        if let Some((at, start)) = assessment.suspended_run {
            notifier.keep_up(&route, &state(NotificationKind::Skipped, RunKey::scheduled(at), start));
        }
        let alert = |condition: &Condition, health: Health, run| Alert {
            notification: state(health.kind(), run, condition.since),
            kinds: condition.kinds,
            since: condition.since,
        };
        let firing = assessment.alerts(history, now).map(|(it, why)| alert(it, why.health, why.subject()));
        // The previous leader may have fired these.
        let inherited = stored.conditions().filter(|it| previous.is_none() && it.is_open(now));
        let inherited = inherited.map(|it| alert(it, it.health, it.run.clone()));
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
        notifier.set_alerts(&Route::default(), key, &[], &[]);
    }
}
