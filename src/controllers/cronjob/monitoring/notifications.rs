//! Hands the unsent notifications and the alerts of a CronJob to the notifier.

use std::hash::BuildHasher;
use std::num::NonZeroU32;
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

use crate::controllers::cronjob::shared::Shared;
use crate::health::Assessment;
use crate::model::{Announcement, Condition, Health, NotificationKind, ObjectKey, Route, WallTime};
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
        assessment.alerts(history, now).map(|(it, concern)| (it.kinds, concern.health, concern.at, &concern.cause));
    let state = (Vec::from_iter(alerts), announcements(handle), assessment.suspended_run, history.consecutive_failures);
    let parts = (&cronjob.uid, cronjob.subscription(), &cronjob.alert_labels, state);
    NonZeroU32::new((FxBuildHasher.hash_one(parts) as u32).max(1))
}

impl Shared {
    /// Once a notification is settled, the CronJob is reconciled to remove it. `handed` is the digest of the last call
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
        let (subject, evidence) = self.subject(cronjob, handle.calendar());
        let content = subject.notifications(self.as_of(now), &evidence, assessment);
        let (shared, key) = (Arc::downgrade(self), base.key.clone());
        let enqueue = Arc::new(move || {
            if let Some(shared) = shared.upgrade() {
                shared.monitoring.enqueue(&key);
            }
        });
        for announcement in announcements(handle) {
            let was_settled = notifier.is_settled(&announcement.key(&base.uid));
            if !was_settled && notifier.submit(&route, &Arc::new(content(announcement)), enqueue.clone()) {
                enqueue();
            }
        }
        // These are not stored, and the notifier chooses their receivers.
        let state = |kind, at, request, time| {
            let (failures_in_a_row, to) = (history.consecutive_failures, Some(Vec::new()));
            Arc::new(content(&Announcement { kind, at, request, failures_in_a_row, time: Some(time), to }))
        };
        if let Some((at, start)) = assessment.suspended_run {
            notifier.keep_up(&route, &state(NotificationKind::Skipped, at, None, start));
        }
        let alert = |condition: &Condition, health: Health, (at, request)| Alert {
            notification: state(health.kind(), at, request, condition.since),
            kinds: condition.kinds,
            since: condition.since,
        };
        let firing = assessment.alerts(history, now).map(|(it, why)| alert(it, why.health, why.subject()));
        // The previous leader may have fired these.
        let inherited = stored.conditions().filter(|it| previous.is_none() && it.is_open(now));
        let inherited = inherited.map(|it| alert(it, it.health, (it.at, it.request.clone())));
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
