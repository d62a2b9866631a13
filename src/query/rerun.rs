//! Decides which CronJobs `trigger --failed` runs again.

use super::analysis::Analysis;
use super::{AsOf, CronJobSnapshot, Evidence, Health};
use crate::model::WallTime;

/// A failed or missed run that no later success has repaired.
pub(crate) struct Unrepaired {
    /// When the newest such run failed or was due.
    pub(crate) at: WallTime,
    pub(crate) message: String,
    /// Why the CronJob should not run now, as in "it is suspended".
    pub(crate) hindrance: Option<&'static str>,
}

impl CronJobSnapshot {
    pub(crate) fn unrepaired(&self, as_of: AsOf, evidence: &Evidence) -> Option<Unrepaired> {
        let analysis = Analysis::new(self, as_of, evidence);
        let assessment = analysis.assess();
        let reasons = assessment.reasons().filter(|reason| !reason.is_over);
        let failures = reasons.filter(|reason| matches!(reason.health, Health::Failing | Health::Missed));
        let newest = failures.max_by_key(|reason| reason.began)?;

        let stop = assessment.stop.as_ref().map(|stop| stop.health);
        let hindrance = if stop == Some(Health::Suspended) {
            Some("it is suspended")
        } else if stop.is_some() || analysis.cronjob.is_paused_after_failures() {
            Some("it is paused")
        } else if self.current_freeze(as_of).is_some() {
            Some("a change freeze is in effect")
        } else if analysis.running().next().is_some() {
            Some("it is running")
        } else {
            None
        };
        Some(Unrepaired { at: newest.began, message: newest.message.clone(), hindrance })
    }
}
