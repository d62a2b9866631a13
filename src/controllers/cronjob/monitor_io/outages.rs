//! Tracks when the API server, or the whole control plane, was last down, so that the monitor can take outages into
//! account.

use std::ops::RangeInclusive;

use chrono::TimeDelta;
use tokio::time::Instant;

use crate::cluster::Leadership;
use crate::controllers::cronjob::shared::Shared;
use crate::model::WallTime;

/// After a longer time without a leader, a new process cannot rule out that the control plane was down.
const ROUTINE_FAILOVER: TimeDelta = TimeDelta::seconds(30);

impl Shared {
    /// The last period in which neither CronJobs nor Jobs could be watched.
    pub(super) fn last_api_outage(&self) -> Option<RangeInclusive<WallTime>> {
        let now = self.clock.mono();
        let (jobs_since, jobs_until) = self.jobs.store.status().health.last_outage(now)?;
        let (cronjobs_since, cronjobs_until) = self.cronjobs.status().health.last_outage(now)?;
        let (since, until) = (jobs_since.max(cronjobs_since), jobs_until.min(cronjobs_until));
        if since >= until {
            return None;
        }
        Some(self.wall_time(since)?..=self.wall_time(until)?)
    }

    /// Records a failover that followed a long time without a leader. Call it when this replica becomes the leader.
    pub(in crate::controllers::cronjob) fn note_failover(&self) {
        let previous_renewal = self.leadership.as_ref().and_then(Leadership::previous_renewal);
        if previous_renewal.is_some_and(|renewal| self.clock.wall() - renewal > ROUTINE_FAILOVER) {
            *self.monitor_io.slow_failover.lock() = Some(self.clock.mono());
        }
    }

    /// When the last outage ended: either one of the API server, or a long time without a leader.
    pub(super) fn outage_end(&self) -> Option<WallTime> {
        let failover = *self.monitor_io.slow_failover.lock();
        let api_restored = self.last_api_outage().map(|outage| *outage.end());
        failover.and_then(|at| self.wall_time(at)).max(api_restored)
    }

    /// Converts a monotonic time to wall time. Outages are kept on the monotonic clock, because the wall clock may jump
    /// in between.
    fn wall_time(&self, at: Instant) -> Option<WallTime> {
        let elapsed = TimeDelta::from_std(self.clock.mono().saturating_duration_since(at)).ok()?;
        self.clock.wall().checked_sub_signed(elapsed)
    }
}
