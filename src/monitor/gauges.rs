//! Computes the values of the per-CronJob Prometheus gauges from the run history and the health assessment.

use crate::health::Assessment;
use crate::model::{CronJobGauges, Reason, Role};
use crate::reconcile::HistoryHandle;

pub(super) fn gauges(handle: &mut HistoryHandle<'_, '_>, assessment: &Assessment) -> CronJobGauges {
    let (next_run, is_ours) = (handle.next_start(), handle.role() == Role::Runs);
    let (cronjob, history) = (handle.stored(), handle.history());
    let paused = history.scheduling.paused.map(|since| (since, Reason::Failures));
    let blocked = history.scheduling.blocked.as_ref().map(|blocked| (blocked.since, blocked.cause.reason)).or(paused);
    CronJobGauges {
        unhealthy: Some(assessment.health()).filter(|health| health.is_unhealthy()),
        next_run,
        last_success: cronjob.status.last_successful_time,
        success_expected: assessment.success_expected,
        waits_for: history.scheduling.blocked.as_ref().and_then(|blocked| match blocked.cause.reason {
            Reason::Pool => Some(cronjob.pool()?.name.clone()),
            _ => blocked.cause.upstream().cloned(),
        }),
        consecutive_failures: history.scheduling.consecutive_failures,
        outstanding_times: assessment.incomplete.as_ref().map_or(0, |incomplete| incomplete.count),
        blocked: blocked.filter(|_| assessment.stop.is_none()),
        invalid_annotations: is_ours && handle.has_invalid_annotations(),
        has_policy: is_ours && cronjob.policy().is_set,
    }
}
