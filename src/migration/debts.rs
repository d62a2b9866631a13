//! What `release` and `adopt` say about the times that a CronJob owes.

use std::sync::Arc;

use super::{Client, CommandReporter, CronJobRecord};
use crate::model::{Outstanding, WallTime};
use crate::plan::{CronJobObject, PendingRuns, Plan};
use crate::query::text;
use crate::schedule::Zone;

impl CronJobRecord {
    fn plan_at(&self, local: Zone, now: WallTime) -> Plan {
        Plan::of(Arc::new(CronJobObject::clone(self)), None, local, now)
    }

    /// How many of its times are outstanding, or become so if this controller starts none of its runs from `now` on.
    pub(super) fn count_debts(&self, now: WallTime) -> u32 {
        let plan = self.plan_at(Zone::UTC, now);
        let (mut times, mut unsettled) = (plan.outstanding(), plan.unsettled(self.history.get(), None, now));
        // The active Jobs go on.
        unsettled.doubtful.clear();
        unsettled.add_to(&mut times, now);
        times.count()
    }
}

/// Warns of the times that are reported now that `entry` is adopted again. `local` is the controller's time zone.
pub(super) fn warn_of_debts(client: &Client, entry: &CronJobRecord, local: Zone, report: &dyn CommandReporter) {
    let history = entry.history.get();
    let Some(last_run) = entry.status.last_schedule_time.or(entry.creation_time) else { return };
    let plan = entry.plan_at(local, last_run);
    let zone = plan.pending_runs().map_or(local, PendingRuns::zone);
    let mut debts = Vec::new();
    if let Some(set) = history.log.outstanding.as_ref().filter(|set| !set.is_empty()) {
        debts.push(text::outstanding(set, zone));
    }
    let mut unrecorded = Outstanding::default();
    plan.unsettled(history, Some(last_run), last_run).add_to(&mut unrecorded, last_run);
    if let Some(rest) = unrecorded.remainder() {
        debts.push(format!(
            "Its times since the release have no recorded result: {}. They become outstanding, unless a Job shows a success",
            rest.describe(|at| text::timestamp(at, zone))
        ));
    }
    if !debts.is_empty() {
        let explain = client.invocation.own(&format!("explain {}", entry.arguments()));
        report.warning(format!("{entry}: {}. To run or dismiss them, see `{explain}`", debts.join(". ")));
    }
}
