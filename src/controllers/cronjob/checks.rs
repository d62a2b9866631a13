//! Invariants that every request of a CronJob reconcile must satisfy, checked just before the request is sent.
//!
//! A breach is a bug in this controller. It is logged and counted, so that an alert can fire on the counter. The
//! request is still sent and nothing panics, because the decision may be right after all, and a run that never starts
//! does more harm.
//!
//! These checks are weaker than the rules in `reconcile` and deliberately share no logic with it.
//! `docs/development/simulation.md` has the invariants in full.

use std::sync::Arc;

use crate::model::{CronJob, Job, ObjectKey, Policy, WallTime};
use crate::reconcile::{CLOCKS_DIFFER_BY, Call};
use crate::telemetry::Breach;

/// Returns the invariant that `call` violates, if any.
///
/// - `base` is the copy of the CronJob that the reconcile decides on, and `now` is the reconcile's time.
/// - `cached` looks up a Job in the cache.
/// - `started` is the newest run that this actor had started before the reconcile. It can be later than `now` if the
///   clock has been set back.
/// - `newest` is the newest run that has started so far, or that this reconcile is still going to start.
pub(super) fn breach_of(
    call: &Call,
    base: &CronJob,
    cached: impl FnOnce(&ObjectKey) -> Option<Arc<Job>>,
    now: WallTime,
    started: Option<WallTime>,
    newest: Option<WallTime>,
) -> Option<Breach> {
    match call {
        Call::CreateJob { cronjob, at, .. } => {
            let spec = &cronjob.spec;
            let is_due = *at <= now && cronjob.status.last_schedule_time < Some(*at);
            (!is_due || spec.suspend || cronjob.deleting).then_some(Breach::CreatedNotDue)
        }
        Call::PatchStatus { base, status } => {
            let went_back = status.last_schedule_time < base.status.last_schedule_time
                || status.last_successful_time < base.status.last_successful_time;
            let latest = now.checked_add_signed(CLOCKS_DIFFER_BY);
            let ahead = status.last_schedule_time > base.status.last_schedule_time.max(started).max(latest);
            went_back.then_some(Breach::StatusWentBack).or(ahead.then_some(Breach::RecordedAhead))
        }
        Call::DeleteJob { key, uid } => {
            deleted_too_early(cached(key).filter(|job| job.uid == *uid)?.as_ref(), base, newest)
        }
        Call::GetCronJob { .. } | Call::GetJob { .. } => None,
    }
}

fn deleted_too_early(job: &Job, base: &CronJob, newest: Option<WallTime>) -> Option<Breach> {
    // A Job that this CronJob does not control is never deleted for Replace or for the history limits. It is deleted
    // only right after its creation, if the response lacked the owner reference. The cache may be older than that
    // response, so it cannot check this case.
    job.controller.as_ref().filter(|owner| owner.uid == base.uid)?;
    let run = job.run_of(&base.key.name);
    match job.finish {
        None if base.spec.policy != Policy::Replace => Some(Breach::DeletedUnfinished),
        // Only the newest run would start again if its Job were deleted before `lastScheduleTime` records it.
        Some(_) if run.is_some_and(|at| base.status.last_schedule_time < Some(at) && newest <= Some(at)) => {
            Some(Breach::DeletedUnrecorded)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use chrono::{TimeDelta, TimeZone, Utc};

    use super::*;
    use crate::api::{decode_cronjob, decode_job};
    use crate::model::{CronJobStatus, Flavor, job_name};

    fn at(minute: u32) -> WallTime {
        Utc.with_ymd_and_hms(2026, 3, 1, 10, minute, 0).unwrap()
    }

    /// A CronJob whose `lastScheduleTime` is 10:05, with `spec` appended to its spec.
    fn base(spec: &str) -> Arc<CronJob> {
        let text = format!(
            r#"{{"metadata":{{"namespace":"n","name":"c","uid":"u","resourceVersion":"1",
            "creationTimestamp":"2026-03-01T00:00:00Z"}},
            "spec":{{"schedule":"* * * * *","jobTemplate":{{}}{spec}}},
            "status":{{"lastScheduleTime":"2026-03-01T10:05:00Z"}}}}"#
        );
        Arc::new(decode_cronjob(&text).unwrap())
    }

    fn job(minute: u32, status: &str) -> Arc<Job> {
        let due = at(minute);
        let text = format!(
            r#"{{"metadata":{{"namespace":"n","name":"{}","uid":"j",
            "ownerReferences":[{{"apiVersion":"batch/v1","kind":"CronJob","name":"c","uid":"u","controller":true}}],
            "annotations":{{"batch.kubernetes.io/cronjob-scheduled-timestamp":"{}"}}}},
            "status":{status}}}"#,
            job_name("c", due),
            due.to_rfc3339()
        );
        Arc::new(decode_job(Flavor::Kubernetes, &text).unwrap())
    }

    const FINISHED: &str = r#"{"conditions":[{"type":"Complete","status":"True"}]}"#;

    fn create(spec: &str, minute: u32) -> Option<Breach> {
        let cronjob = base(spec);
        let call = Call::CreateJob { cronjob: cronjob.clone(), name: "x".into(), at: at(minute), offset_s: 0 };
        breach_of(&call, &cronjob, |_| None, at(6), None, None)
    }

    #[test]
    fn a_job_may_be_created_only_for_a_due_run_that_has_not_started() {
        assert_eq!(create("", 6), None);
        for (spec, minute) in [("", 7), ("", 5), (r#","suspend":true"#, 6)] {
            assert_eq!(create(spec, minute), Some(Breach::CreatedNotDue), "{spec} {minute}");
        }
    }

    #[test]
    fn status_times_may_neither_move_back_nor_lie_in_the_future() {
        let base = base("");
        let patch_after = |started, last_schedule_time, last_successful_time| {
            let status = CronJobStatus { last_schedule_time, last_successful_time, ..CronJobStatus::default() };
            breach_of(&Call::PatchStatus { base: base.clone(), status }, &base, |_| None, at(6), started, None)
        };
        let patch =
            |last_schedule_time, last_successful_time| patch_after(None, last_schedule_time, last_successful_time);
        let ahead = Some(at(7) + CLOCKS_DIFFER_BY);
        assert_eq!(patch(ahead, None), Some(Breach::RecordedAhead));
        assert_eq!(patch_after(ahead, ahead, None), None, "this actor started the run before the clock was set back");
        assert_eq!(patch(Some(at(5)), None), None);
        assert_eq!(patch(Some(at(5) + TimeDelta::minutes(1)), Some(at(1))), None);
        assert_eq!(patch(Some(at(4)), None), Some(Breach::StatusWentBack));
        assert_eq!(patch(None, Some(at(1))), Some(Breach::StatusWentBack));
    }

    #[test]
    fn a_job_may_be_deleted_once_it_is_finished_and_recorded_or_to_be_replaced() {
        let delete_before = |newest: Option<WallTime>, spec: &str, job: Arc<Job>| {
            breach_of(
                &Call::DeleteJob { key: job.key.clone(), uid: job.uid.clone() },
                &base(spec),
                |_| Some(job.clone()),
                at(9),
                None,
                newest,
            )
        };
        let delete = |spec: &str, job: Arc<Job>| delete_before(None, spec, job);
        assert_eq!(delete("", job(5, FINISHED)), None);
        assert_eq!(delete("", job(6, FINISHED)), Some(Breach::DeletedUnrecorded));
        assert_eq!(delete_before(Some(at(6)), "", job(6, FINISHED)), Some(Breach::DeletedUnrecorded));
        assert_eq!(delete_before(Some(at(7)), "", job(6, FINISHED)), None);
        assert_eq!(delete("", job(5, "{}")), Some(Breach::DeletedUnfinished));
        assert_eq!(delete(r#","concurrencyPolicy":"Replace""#, job(5, "{}")), None);
    }
}
