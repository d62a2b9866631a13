//! Tracks when this replica became the leader, and whether its CronJob cache has caught up with the writes of the
//! previous leader.

use std::cmp::Ordering;
use std::sync::OnceLock;
use std::time::Duration;

use chrono::TimeDelta;
use tokio::time::Instant;

use super::shared::Shared;
use crate::cluster::Leadership;
use crate::model::{Uid, compare_versions};
use crate::reconcile::Failover;

#[derive(Default)]
pub(super) struct FailoverState {
    /// When this replica became the leader. It is unset without leader election. The time is monotonic, because the
    /// wall clock may have been wrong then.
    at: OnceLock<Instant>,
    /// When the workers of this term started, with or without leader election.
    workers_started: OnceLock<Instant>,
    /// The `resourceVersion` of the CronJob list after the failover.
    version: OnceLock<Box<str>>,
}

impl FailoverState {
    pub(super) fn begin(&self, shared: &Shared) {
        self.at.get_or_init(|| shared.clock.mono());
    }

    pub(super) fn on_workers_started(&self, shared: &Shared) {
        self.workers_started.get_or_init(|| shared.clock.mono());
    }

    /// For how much wall time this replica has been starting runs.
    pub(super) fn working_for(&self, shared: &Shared) -> Duration {
        let Some(since) = self.workers_started.get() else { return Duration::ZERO };
        shared.clock.mono().saturating_duration_since(*since).saturating_mul(shared.clock.speed())
    }

    /// Fetches the current `resourceVersion` of the CronJob list. Once the cache has reached it, the reconciles need
    /// not GET each CronJob that is due soon.
    pub(super) async fn fetch_version(&self, shared: &Shared) {
        if self.at.get().is_none() {
            return;
        }
        let cached = shared.cronjobs.version().unwrap_or_default();
        match shared.calls.cronjobs_version(shared.namespace.as_deref()).await {
            // After a restore from a backup, versions start lower and the cache has not noticed yet.
            Ok(version) if compare_versions(&cached, &version).is_some_and(Ordering::is_gt) => {}
            Ok(version) => _ = self.version.set(version),
            Err(failure) => tracing::debug!(error = %failure, "each CronJob due soon will be read"),
        }
    }

    /// Whether the CronJob cache shows everything that the previous leader wrote.
    pub(super) fn cache_is_current(&self, shared: &Shared) -> bool {
        let (Some(needed), Some(cached)) = (self.version.get(), shared.cronjobs.version()) else { return false };
        compare_versions(&cached, needed).is_some_and(Ordering::is_ge)
    }

    /// The failover in the form that a reconcile takes as input, or `None` without leader election.
    pub(super) fn describe(&self, shared: &Shared, cronjob: &Uid, cache_is_current: bool) -> Option<Failover> {
        let elapsed = shared.clock.mono().saturating_duration_since(*self.at.get()?);
        let at = shared.clock.wall().checked_sub_signed(TimeDelta::from_std(elapsed).ok()?)?;
        let previous_renewal = shared.leadership.as_ref().and_then(Leadership::previous_renewal);
        let includes_jobs = shared.calls.managed_by.is_own;
        let mut failover =
            Failover { at, previous_renewal, cache_is_current, includes_jobs, has_uncounted_success: false };
        if failover.job_status_stale_until() > Some(shared.clock.wall()) {
            failover.has_uncounted_success = shared.has_uncounted_success(cronjob);
        }
        Some(failover)
    }
}
