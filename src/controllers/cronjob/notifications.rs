//! Hands the unsent notifications of a run history to the notifier.

use std::hash::BuildHasher;
use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};

use rustc_hash::FxBuildHasher;

use super::shared::Shared;
use crate::model::{History, ObjectKey, WallTime};
use crate::notify::Route;
use crate::plan::CronJobObject;
use crate::reconcile::Reconcile;

/// Enqueues a CronJob in the current term.
pub(super) type Enqueue = OnceLock<Box<dyn Fn(&ObjectKey) + Send + Sync>>;

/// Changes when the notifier has to be told something new. `None` if there is nothing to tell.
fn digest(cronjob: &CronJobObject, history: &History) -> Option<NonZeroU32> {
    if history.alarm.is_none() && history.unsent.is_empty() {
        return None;
    }
    let failure = history.last_failure.as_ref().and_then(|run| run.cause.as_ref());
    let causes =
        [failure, history.stuck.as_ref().and_then(|stuck| stuck.cause.as_ref())].map(|it| it.map(|it| it.kind));
    let parts = (&cronjob.uid, cronjob.subscription(), &history.alarm, &history.unsent, causes);
    NonZeroU32::new((FxBuildHasher.hash_one(parts) as u32).max(1))
}

impl Shared {
    /// Once a notification is settled, the CronJob is reconciled to remove it. `handed` is the digest of the last call.
    pub(super) fn notify(self: &Arc<Self>, reconcile: &Reconcile<'_>, handed: &mut Option<NonZeroU32>, now: WallTime) {
        let (history, notifier) = (reconcile.history(), &self.options.notifier);
        let digest = digest(reconcile.base(), history);
        if std::mem::replace(handed, digest) == digest {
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
