//! Remembers the lapses, for a last message where no reconcile will follow: an observer stops without a successor, or
//! the repair leaves the CronJob unobserved.
//!
//! That needs no API request, because an uninstall deletes the roles together with the Pods.

use std::sync::Arc;

use chrono::TimeDelta;

use crate::controllers::CronJobScope;
use crate::controllers::cronjob::shared::Shared;
use crate::health::{STRANDED_AFTER, assess};
use crate::model::{Lapse, Role, WallTime};
use crate::monitor::{Sources, announcements};
use crate::notify::{Alert, Alerts};
use crate::plan::CronJobObject;
use crate::query::Analysis;
use crate::reconcile::HistoryHandle;

/// A running Job controller counts a Pod well within this time.
const NEGLECTED_AFTER: TimeDelta = TimeDelta::seconds(10);

#[derive(Clone, Copy)]
pub(super) struct KnownLapse {
    since: WallTime,
    /// Whether the notifier has been given its notification.
    is_announced: bool,
}

impl Shared {
    /// Notes the lapse of a CronJob as its reconcile sees it.
    pub(super) fn track_lapse(&self, handle: &HistoryHandle<'_, '_>) {
        let (key, history) = (&handle.stored().key, handle.history());
        let Some(since) = history.scheduling.lapsed.filter(|_| handle.is_followed()) else {
            if let Some((_, lapse)) = self.monitor_io.lapses.remove(key)
                && lapse.is_announced
                && handle.role() == Role::Ignores
            {
                self.announce_lost_run(handle.stored(), lapse.since);
            }
            return;
        };
        let notified_at = history.incident().problem.as_ref().map(|problem| problem.notified_at);
        let awaits_write = announcements(handle).len() < history.reports.unsent.len();
        let is_announced = notified_at >= Some(since + Lapse::ANNOUNCED_AFTER) && !awaits_write;
        self.monitor_io.lapses.insert(key.clone(), KnownLapse { since, is_announced });
    }

    fn announce_lost_run(&self, cronjob: &CronJobObject, since: WallTime) {
        let (as_of, route) = (self.as_of(self.clock.wall()), self.route(cronjob));
        let (snapshot, _) = self.snapshot(cronjob.clone(), None);
        let Some(mut notification) = snapshot.lost_run_notification(as_of, since, &route) else { return };
        if let Some(message) = &mut notification.message {
            *message += ". The CronJob is no longer observed, so no recovery will be reported";
        }
        self.options.notifier.submit(&route, &[Arc::new(notification)], Arc::new(|| ()));
    }

    /// Whether this installation only observes, and knows of a lapse.
    pub(in crate::controllers::cronjob) fn has_lapses(&self) -> bool {
        self.options.scope == CronJobScope::None && !self.monitor_io.lapses.is_empty()
    }

    pub(in crate::controllers::cronjob) fn dependent_cronjobs(&self) -> usize {
        let depends = |cronjob: &&Arc<CronJobObject>| match self.options.scope {
            _ if cronjob.spec.suspend || cronjob.deleting => false,
            CronJobScope::Marked => self.role(cronjob) == Role::Runs,
            CronJobScope::None => !self.monitor_io.lapses.contains_key(&cronjob.key) && self.has_neglected_job(cronjob),
            CronJobScope::All => false,
        };
        self.cronjobs.list().iter().filter(depends).count()
    }

    /// Whether a Job has shown the signs of a stranded one for [`NEGLECTED_AFTER`].
    fn has_neglected_job(&self, cronjob: &CronJobObject) -> bool {
        if !self.jobs_of(cronjob).iter().any(|job| job.finish.is_none() && job.managed_by().is_some()) {
            return false;
        }
        let (snapshot, evidence) = self.snapshot(cronjob.clone(), None);
        let later = self.as_of(self.clock.wall() + STRANDED_AFTER - NEGLECTED_AFTER);
        let stuck = assess(&Analysis::new(&snapshot, later, &evidence).facts(None)).stuck;
        stuck.and_then(|stuck| stuck.lapse).is_some_and(|lapse| lapse.kind == Lapse::StrandedJob)
    }

    /// Passes the lapses that are still pending to the notifier.
    pub(in crate::controllers::cronjob) fn announce_lapses(&self) {
        let pending = self.monitor_io.lapses.iter().filter(|lapse| !lapse.is_announced);
        let mut pending = Vec::from_iter(pending.map(|lapse| (lapse.key().clone(), lapse.since)));
        pending.sort();
        for (key, since) in pending {
            if let Some(cronjob) = self.cronjobs.get(&key) {
                self.announce_lapse(&cronjob, since);
            }
        }
    }

    fn announce_lapse(&self, cronjob: &CronJobObject, since: WallTime) {
        let (now, route, notifier) = (self.clock.wall(), self.route(cronjob), &self.options.notifier);
        let (snapshot, _) = self.snapshot(cronjob.clone(), None);
        let Some(mut notification) = snapshot.early_lapse_notification(self.as_of(now), since, &route) else { return };
        if let Some(message) = &mut notification.message {
            *message += ". The observer is stopping, so no further message may follow";
        }
        tracing::warn!(cronjob = %cronjob.key, cause = notification.cause, "stopping while an adoption has lapsed");
        let notification = Arc::new(notification);
        notifier.submit(&route, std::slice::from_ref(&notification), Arc::new(|| ()));
        let alert = Alert { kinds: [notification.kind].into_iter().collect(), since: now, notification };
        let key = (self.settings.flavor, &cronjob.key);
        // Its other alerts are left to expire, because their problems are not over.
        notifier.forget_alerts(key);
        notifier.set_alerts(&route, &Alerts { firing: &[alert], ..Alerts::none(key) });
    }
}
