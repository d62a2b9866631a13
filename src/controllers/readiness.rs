//! Whether the caches of a controller can be worked on, and whether what fills them moves.

use tokio::time::Instant;

use crate::cache::{Status, SyncState};
use crate::clock::Clock;
use crate::cluster::ReflectorHealth;

/// The caches of one controller.
#[derive(Clone)]
pub(super) struct Readiness {
    clock: Clock,
    /// Those of each instance.
    instances: Vec<Vec<Status>>,
}

impl Readiness {
    pub(super) fn new<'a>(clock: &Clock, instances: impl Iterator<Item = Vec<&'a Status>>) -> Self {
        Self { clock: clock.clone(), instances: instances.map(|it| it.into_iter().cloned().collect()).collect() }
    }

    fn caches(&self) -> impl Iterator<Item = &Status> {
        self.instances.iter().flatten()
    }

    /// Whether a cache is still worth waiting for: it has not synced, and its kind is neither absent nor forbidden.
    pub(super) fn is_syncing(&self) -> bool {
        self.caches().any(|cache| cache.state() == SyncState::Syncing)
    }

    /// Whether all caches of some instance have synced; those of a kind that the server does not know have not.
    pub(super) fn has_synced(&self) -> bool {
        self.instances.iter().any(|caches| caches.iter().all(|cache| cache.synced.get()))
    }

    /// Fails with what they still wait for. Once an instance is ready, caches whose lists fail are not waited for.
    pub(super) fn check(&self) -> Result<(), String> {
        let check =
            |cache: &Status| is_ready(&format!("{}s", cache.resource.kind()), cache.synced.get(), &cache.health);
        let one_is_ready = self.instances.iter().any(|caches| caches.iter().try_for_each(check).is_ok());
        self.caches().filter(|cache| !one_is_ready || cache.health.report().trouble.is_none()).try_for_each(check)
    }

    /// Whether every cache that has synced is still being updated.
    pub(super) fn is_current(&self) -> bool {
        let is_watching = |cache: &Status| !cache.synced.get() || cache.health.report().trouble.is_none();
        self.check().is_ok() && self.check_that_they_move().is_ok() && self.caches().all(is_watching)
    }

    /// Fails when what fills one of the caches has come to a standstill.
    pub(super) fn check_that_they_move(&self) -> Result<(), String> {
        let now = self.clock.mono();
        self.caches().try_for_each(|cache| moves(&format!("{}s", cache.resource.kind()), &cache.health, now))
    }
}

/// A watch that fails again and again still moves: a restart would not mend the server or the way to it.
fn moves(what: &str, health: &ReflectorHealth, now: Instant) -> Result<(), String> {
    let late = now.saturating_duration_since(health.report().moves_by);
    if late.is_zero() {
        Ok(())
    } else {
        Err(format!("the watch of {what} is stalled: progress was due {} s ago", late.as_secs()))
    }
}

/// A cache is ready when it has synced, or when the server does not know the kind, which is no fault of ours; nor is it that
/// the server cannot be asked again for a while.
fn is_ready(what: &str, synced: bool, health: &ReflectorHealth) -> Result<(), String> {
    let report = health.report();
    if synced || report.absent {
        return Ok(());
    }
    Err(format!("{what} have not synced: {}", report.trouble.as_deref().unwrap_or("the list is not complete")))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::cluster::Phase;

    #[tokio::test(start_paused = true)]
    async fn an_outage_unreadies_neither_a_synced_cache_nor_one_of_an_absent_kind() {
        let now = Clock::system().mono();
        let health = ReflectorHealth::new(now);
        health.on_trouble(Phase::Pausing, "Connection refused".into(), now, Duration::ZERO);
        let told = is_ready("CronJobs", false, &health);
        assert_eq!(told, Err("CronJobs have not synced: Connection refused".to_owned()));
        assert_eq!(is_ready("CronJobs", true, &health), Ok(()));
        health.on_trouble(Phase::Absent, "the server does not know this kind".into(), now, Duration::ZERO);
        assert_eq!(is_ready("CronJobs", false, &health), Ok(()));
        health.on_trouble(Phase::Pausing, "Connection refused".into(), now, Duration::ZERO);
        assert_eq!(is_ready("CronJobs", false, &health), Ok(()), "still absent, as far as anyone knows");
        health.on_progress(Phase::Listing, now);
        assert!(is_ready("CronJobs", false, &health).is_err(), "it has appeared and is not listed yet");
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_that_only_fails_moves_and_one_that_does_nothing_at_all_does_not() {
        let clock = Clock::system();
        let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
        let health = ReflectorHealth::new(clock.mono());
        for _attempt in 0..10 {
            health.on_trouble(Phase::Pausing, "no answer".into(), clock.mono(), minutes(5));
            tokio::time::advance(minutes(20)).await;
            assert_eq!(moves("Jobs", &health, clock.mono()), Ok(()));
        }
        tokio::time::advance(minutes(1)).await;
        let told = moves("Jobs", &health, clock.mono());
        assert_eq!(told, Err("the watch of Jobs is stalled: progress was due 60 s ago".to_owned()));
        health.on_progress(Phase::Watching, clock.mono());
        assert_eq!(moves("Jobs", &health, clock.mono()), Ok(()));
    }
}
