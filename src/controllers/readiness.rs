//! The readiness and liveness checks of a controller: whether its caches have synced, and whether their reflectors
//! still make progress.

use tokio::time::Instant;

use crate::cache::{CacheStatus, SyncState};
use crate::clock::Clock;
use crate::cluster::ReflectorHealth;

/// The status of the caches that one controller requires.
#[derive(Clone)]
pub(super) struct Readiness {
    clock: Clock,
    /// The caches of each instance, that is of each namespace scope.
    instances: Vec<Vec<CacheStatus>>,
}

impl Readiness {
    pub(super) fn new<'a>(clock: &Clock, instances: impl Iterator<Item = Vec<&'a CacheStatus>>) -> Self {
        Self {
            clock: clock.clone(),
            instances: instances.map(|caches| caches.into_iter().cloned().collect()).collect(),
        }
    }

    fn caches(&self) -> impl Iterator<Item = &CacheStatus> {
        self.instances.iter().flatten()
    }

    /// Whether a cache is still worth waiting for: it has not synced, and its kind is neither absent nor forbidden.
    pub(super) fn is_syncing(&self) -> bool {
        self.caches().any(|cache| cache.state() == SyncState::Syncing)
    }

    /// Whether all caches of at least one instance have synced. A kind that the API server does not serve counts as not
    /// synced.
    pub(super) fn has_synced(&self) -> bool {
        self.instances.iter().any(|caches| caches.iter().all(|cache| cache.synced.get()))
    }

    /// The readiness check. The error names a cache that has not synced. Once one instance is ready, the caches whose
    /// list requests fail are ignored.
    pub(super) fn check(&self) -> Result<(), String> {
        let check =
            |cache: &CacheStatus| is_ready(&format!("{}s", cache.resource.kind()), cache.synced.get(), &cache.health);
        let one_is_ready = self.instances.iter().any(|caches| caches.iter().try_for_each(check).is_ok());
        self.caches().filter(|cache| !one_is_ready || cache.health.report().trouble.is_none()).try_for_each(check)
    }

    /// Whether the controller is ready, and every cache that has synced is still being updated.
    pub(super) fn is_current(&self) -> bool {
        let is_watching = |cache: &CacheStatus| !cache.synced.get() || cache.health.report().trouble.is_none();
        self.check().is_ok() && self.check_progress().is_ok() && self.caches().all(is_watching)
    }

    /// The liveness check. It fails if the reflector of one of the caches has stalled.
    pub(super) fn check_progress(&self) -> Result<(), String> {
        let now = self.clock.mono();
        self.caches()
            .try_for_each(|cache| check_watch_progress(&format!("{}s", cache.resource.kind()), &cache.health, now))
    }
}

/// A watch that keeps failing counts as making progress, because a restart would fix neither the API server nor the
/// network.
fn check_watch_progress(kinds: &str, health: &ReflectorHealth, now: Instant) -> Result<(), String> {
    let late = now.saturating_duration_since(health.report().moves_by);
    if late.is_zero() {
        Ok(())
    } else {
        Err(format!("the watch of {kinds} is stalled: progress was due {} s ago", late.as_secs()))
    }
}

/// A cache is ready if it has synced, or if the API server does not serve its kind. It stays ready during a later
/// outage of the API server.
fn is_ready(kinds: &str, synced: bool, health: &ReflectorHealth) -> Result<(), String> {
    let report = health.report();
    if synced || report.absent {
        return Ok(());
    }
    Err(format!("{kinds} have not synced: {}", report.trouble.as_deref().unwrap_or("the list is not complete")))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::cluster::Phase;

    #[tokio::test(start_paused = true)]
    async fn synced_caches_and_absent_kinds_stay_ready_during_an_outage() {
        let now = Clock::system().mono();
        let health = ReflectorHealth::new(now);
        health.on_failure(Phase::Pausing, "Connection refused".into(), now, Duration::ZERO);
        let result = is_ready("CronJobs", false, &health);
        assert_eq!(result, Err("CronJobs have not synced: Connection refused".to_owned()));
        assert_eq!(is_ready("CronJobs", true, &health), Ok(()));
        health.on_failure(Phase::Absent, "the server does not know this kind".into(), now, Duration::ZERO);
        assert_eq!(is_ready("CronJobs", false, &health), Ok(()));
        health.on_failure(Phase::Pausing, "Connection refused".into(), now, Duration::ZERO);
        assert_eq!(is_ready("CronJobs", false, &health), Ok(()), "the kind is still assumed to be absent");
        health.on_progress(Phase::Listing, now);
        assert!(is_ready("CronJobs", false, &health).is_err(), "it has appeared and is not listed yet");
    }

    #[tokio::test(start_paused = true)]
    async fn a_failing_watch_is_live_and_a_stalled_one_is_not() {
        let clock = Clock::system();
        let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
        let health = ReflectorHealth::new(clock.mono());
        for _attempt in 0..10 {
            health.on_failure(Phase::Pausing, "no response".into(), clock.mono(), minutes(5));
            tokio::time::advance(minutes(20)).await;
            assert_eq!(check_watch_progress("Jobs", &health, clock.mono()), Ok(()));
        }
        tokio::time::advance(minutes(1)).await;
        let result = check_watch_progress("Jobs", &health, clock.mono());
        assert_eq!(result, Err("the watch of Jobs is stalled: progress was due 60 s ago".to_owned()));
        health.on_progress(Phase::Watching, clock.mono());
        assert_eq!(check_watch_progress("Jobs", &health, clock.mono()), Ok(()));
    }
}
