//! Asks whether our controller reconciles a CronJob.
//!
//! The Lease can only rule it out: most users may not read it, and it does not say which CronJobs its holder selects.

use std::time::Duration;

use anyhow::bail;

use super::target::{Target, annotation};
use crate::client::list_leases;
use crate::query::Controller;

/// For a CronJob that shows signs of our controller. It covers a failover.
pub(super) const PATIENCE: Duration = Duration::from_secs(20);
const SHORT_PATIENCE: Duration = Duration::from_secs(3);

impl Target<'_> {
    /// Sets the annotation `ping`, waits for the run history to confirm it, and removes it. A dry run cannot do that,
    /// and goes by what the CronJob shows.
    pub(super) async fn ping(&mut self) -> anyhow::Result<bool> {
        let before = self.cronjob();
        if self.is_dry_run() {
            if before.controller == Controller::Unknown {
                self.warn("a dry run cannot check whether cronjob-controller runs this CronJob");
            }
            return Ok(before.controller != Controller::Other);
        }
        if self.is_ruled_out().await? {
            return Ok(false);
        }
        self.patch(annotation("ping", Some(self.token))).await?;
        let patience = if before.controller == Controller::Ours { PATIENCE } else { SHORT_PATIENCE };
        // Any new value will do, since another command may have overwritten the annotation.
        let old = before.history.get().ping;
        let confirmed = self.poll(patience, |live| live.history.get().ping.is_some_and(|new| Some(new) != old)).await;
        self.patch(annotation("ping", None)).await?;
        confirmed
    }

    /// Whether reading alone shows that our controller is not at work.
    async fn is_ruled_out(&mut self) -> anyhow::Result<bool> {
        let before = self.cronjob();
        let has_no_lease = async || list_leases(self.client, None).await.is_ok_and(|leases| leases.is_empty());
        if before.controller == Controller::Other && *self.has_no_lease.get_or_init(has_no_lease).await {
            return Ok(true);
        }
        if before.controller == Controller::Ours || self.startable_run().is_none() {
            return Ok(false);
        }
        // Ours starts or records a due run at once. The built-in one can leave it, after an edit of the schedule, until
        // the next write. That must not be the ping.
        Ok(!self.poll(SHORT_PATIENCE, |live| live.controller == Controller::Ours).await?)
    }

    /// Fails unless the controller confirms a ping. `alternative` says what works without it.
    pub(super) async fn require_controller(&mut self, alternative: &str) -> anyhow::Result<()> {
        if self.ping().await? {
            return Ok(());
        }
        if self.subject.is_observed() {
            bail!("this needs an adopted CronJob, and this one is only observed. Nothing was changed. {alternative}")
        }
        let why = match self.subject.cronjob.controller {
            Controller::Ours => "it is down or overloaded, has been removed, or cannot store the run history",
            _ => "it is not installed, not running, or has not adopted the CronJob",
        };
        bail!("this needs cronjob-controller, which does not respond ({why}). Nothing was changed. {alternative}")
    }
}
