//! Hands the unsent notifications of a run history to the notifier.

use std::sync::{Arc, OnceLock};

use super::shared::Shared;
use crate::model::{ObjectKey, WallTime};
use crate::notify::Route;
use crate::reconcile::Reconcile;

/// Enqueues a CronJob in the current term.
pub(super) type Enqueue = OnceLock<Box<dyn Fn(&ObjectKey) + Send + Sync>>;

impl Shared {
    /// Once a notification is settled, the CronJob is reconciled to remove it. `had_alarm` is updated for the next call.
    pub(super) fn notify(self: &Arc<Self>, reconcile: &Reconcile<'_>, had_alarm: &mut bool, now: WallTime) {
        let (history, notifier) = (reconcile.history(), &self.options.notifier);
        if !std::mem::replace(had_alarm, history.alarm.is_some())
            && history.alarm.is_none()
            && history.unsent.is_empty()
        {
            return;
        }
        let (key, route) = (&reconcile.base().key, self.route(reconcile.base()));
        let (subject, evidence) = self.subject(reconcile.current(), reconcile.calendar());
        let content = |announcement| Arc::new(subject.notification(self.as_of(now), &evidence, announcement));
        let (shared, owned) = (Arc::downgrade(self), key.clone());
        let enqueue = Arc::new(move || {
            if let Some(enqueue) = shared.upgrade().as_ref().and_then(|shared| shared.enqueue.get()) {
                enqueue(&owned);
            }
        });
        for announcement in &history.unsent {
            let was_settled = notifier.is_settled(&announcement.id(&reconcile.base().uid));
            // One that only Alertmanager wants is settled at once.
            if !was_settled && notifier.submit(&route, &content(announcement), enqueue.clone()) {
                enqueue();
            }
        }
        notifier.set_alert(&route, self.settings.flavor, key, history.alarm.as_deref().map(content));
    }

    /// Resolves the alert of a CronJob that is deleted.
    pub(super) fn resolve(&self, key: &ObjectKey) {
        self.options.notifier.set_alert(&Route::default(), self.settings.flavor, key, None);
    }
}
