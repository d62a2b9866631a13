//! Checks whether this project's controller ("our controller") is reconciling a CronJob.
//!
//! The command writes a unique value to the CronJob's `ping` annotation, and the controller confirms it by storing a
//! hash of the value in the run history annotation. The leader election Lease cannot replace this check: most users may
//! not read it, and it does not say which CronJobs its holder selects. A missing Lease can only rule the controller
//! out.

use std::time::Duration;

use anyhow::bail;

use super::target::{Target, annotation};
use crate::client::list_leases;
use crate::query::RunBy;

/// How long to wait for a response if the CronJob appears to be run by our controller. It is long enough for a leader
/// failover.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long to wait for a response for any other CronJob.
pub(super) const SHORT_RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

impl Target<'_> {
    /// Returns whether our controller is reconciling the CronJob.
    ///
    /// It sets the `ping` annotation, waits for the run history to confirm it, and removes the annotation. A dry run
    /// cannot write, so it infers the result from the CronJob instead.
    pub(super) async fn ping(&mut self) -> anyhow::Result<bool> {
        self.ping_with(self.token).await
    }

    /// Like [`Self::ping`]. Each ping of a command needs another `value`, because only a new one is confirmed.
    pub(super) async fn ping_with(&mut self, value: &str) -> anyhow::Result<bool> {
        let before = self.cronjob();
        if self.is_dry_run() {
            if before.controller == RunBy::Unknown {
                self.warn("a dry run cannot check whether cronjob-controller runs this CronJob");
            }
            return Ok(before.controller != RunBy::Other);
        }
        if self.is_ruled_out().await? {
            return Ok(false);
        }
        self.patch(annotation("ping", Some(value))).await?;
        let timeout = if before.controller == RunBy::Ours { RESPONSE_TIMEOUT } else { SHORT_RESPONSE_TIMEOUT };
        // Any new value will do, since another command may have overwritten the annotation.
        let old = before.history.get().scheduling.ping;
        let confirmed =
            self.poll(timeout, |live| live.history.get().scheduling.ping.is_some_and(|new| Some(new) != old)).await;
        self.patch(annotation("ping", None)).await?;
        confirmed
    }

    /// Whether read-only requests already show that our controller is not reconciling the CronJob.
    async fn is_ruled_out(&mut self) -> anyhow::Result<bool> {
        let before = self.cronjob();
        let has_no_lease = async || list_leases(self.client, None).await.is_ok_and(|leases| leases.is_empty());
        if before.controller == RunBy::Other && *self.has_no_lease.get_or_init(has_no_lease).await {
            return Ok(true);
        }
        if before.controller == RunBy::Ours || self.startable_run().is_none() {
            return Ok(false);
        }
        // A run is due. Our controller would start or record it at once. After an edit of the schedule, the built-in
        // controller can leave it unstarted until the next write to the CronJob. The ping must not be the write that
        // starts it, so this only polls.
        Ok(!self.poll(SHORT_RESPONSE_TIMEOUT, |live| live.controller == RunBy::Ours).await?)
    }

    /// Fails unless the controller confirms a ping. The error ends with `alternative`, which describes what works
    /// without the controller.
    pub(super) async fn require_controller(&mut self, alternative: &str) -> anyhow::Result<()> {
        if self.ping().await? {
            return Ok(());
        }
        if self.snapshot.is_observed() {
            bail!("this needs an adopted CronJob, and this one is only observed. Nothing was changed. {alternative}")
        }
        let why = match self.snapshot.cronjob.controller {
            RunBy::Ours => "it is down or overloaded, has been removed, or cannot store the run history",
            _ => "it is not installed, not running, or has not adopted the CronJob",
        };
        bail!("this needs cronjob-controller, which does not respond ({why}). Nothing was changed. {alternative}")
    }
}
