//! The values of the per-CronJob metrics.

use crate::health::Assessment;
use crate::model::{CronJobGauges, History, Reason};
use crate::plan::{Agenda, Budget, CronJobObject};

/// `timetable` is `None` if the schedule is invalid.
pub(super) fn gauges(
    cronjob: &CronJobObject,
    history: &History,
    assessment: &Assessment,
    timetable: Option<&Agenda>,
    budget: &mut Budget,
) -> CronJobGauges {
    let timetable = timetable.filter(|_| !cronjob.spec.suspend && history.paused.is_none());
    let paused = history.paused.map(|since| (since, Reason::Failures));
    let blocked = history.blocked.as_ref().map(|blocked| (blocked.since, blocked.cause.reason)).or(paused);
    CronJobGauges {
        unhealthy: Some(assessment.health()).filter(|health| health.is_unhealthy()),
        next_run: timetable.and_then(|timetable| Some(timetable.start_time(timetable.next_run(budget)?))),
        last_success: cronjob.status.last_successful_time,
        success_expected: assessment.success_expected,
        waits_for: history.blocked.as_ref().and_then(|blocked| match blocked.cause.reason {
            Reason::Pool => Some(cronjob.pool()?.name.clone()),
            _ => blocked.cause.upstream().cloned(),
        }),
        consecutive_failures: history.consecutive_failures,
        blocked: blocked.filter(|_| !assessment.is_acknowledged()),
        ..CronJobGauges::default()
    }
}
