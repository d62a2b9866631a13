//! The health of a CronJob, from its status and run history.

use chrono::TimeDelta;

use crate::model::{CronJob, CronJobHealth, History, JobResult, Reason, WallTime};
use crate::plan::{Agenda, Budget, CronJobObject};

/// `timetable` is `None` if the schedule is invalid.
pub(super) fn health(
    cronjob: &CronJobObject,
    history: &History,
    timetable: Option<&Agenda>,
    budget: &mut Budget,
) -> CronJobHealth {
    let timetable = timetable.filter(|_| !cronjob.spec.suspend && history.paused.is_none());
    let paused = history.paused.filter(|_| !cronjob.spec.suspend).map(|since| (since, Reason::Failures));
    let blocked = history.blocked.as_ref().filter(|_| !cronjob.spec.suspend);
    CronJobHealth {
        next_run: timetable.and_then(|timetable| Some(timetable.start_time(timetable.next_run(budget)?))),
        last_success: cronjob.status.last_successful_time,
        success_expected: timetable.and_then(|timetable| success_expected(cronjob, history, timetable, budget)),
        waits_for: blocked.and_then(|blocked| match blocked.cause.reason {
            Reason::Pool => Some(cronjob.pool()?.name.clone()),
            _ => blocked.cause.upstream().cloned(),
        }),
        consecutive_failures: history.consecutive_failures,
        blocked: blocked.map(|blocked| (blocked.since, blocked.cause.reason)).or(paused),
        ..CronJobHealth::default()
    }
}

/// The second scheduled time after the last success, plus the longest recent successful run. So one failure is
/// tolerated. An edit, a suspension or a deliberate skip restarts the count.
fn success_expected(cronjob: &CronJob, history: &History, timetable: &Agenda, budget: &mut Budget) -> Option<WallTime> {
    let suspended = history.skipped().filter(|runs| runs.cause.reason == Reason::Suspended).map(|runs| runs.last).max();
    let edited = history.cutoff.map(|(cutoff, _)| cutoff.at);
    let since = cronjob
        .status
        .last_successful_time
        .max(cronjob.creation_time)
        .max(suspended)
        .max(edited)
        .max(history.closed_through.filter(|_| history.consecutive_failures == 0 && history.blocked.is_none()))?;
    let successes = history.finished().filter(|run| run.result == JobResult::Succeeded);
    let longest_s = successes.filter_map(|run| run.duration_s).max().unwrap_or(0);
    timetable
        .start_time(timetable.nth_run_after(since, 1, budget)?)
        .checked_add_signed(TimeDelta::seconds(longest_s.into()))
}
