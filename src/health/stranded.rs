//! Finds a Job that names our Job controller in `spec.managedBy`, and that no controller runs.
//!
//! Another installation may be running a Job that this one does not. So only work that has been left undone counts: a
//! Pod that is not counted, or a Job that is not started.

use chrono::TimeDelta;

use super::{Active, Facts, HealthReason, Timer, text};
use crate::diagnosis::PodStage;
use crate::model::{Health, JOB_CONTROLLER_NAME, JobState, Lapse, LapseReport, WallTime};

/// How long a Job controller may leave its work undone.
pub(crate) const STRANDED_AFTER: TimeDelta = TimeDelta::minutes(5);
/// With `backoffLimitPerIndex`, a failed Pod keeps its finalizer until it is replaced, which can take this long.
const LONGEST_BACKOFF: TimeDelta = TimeDelta::minutes(10);
/// No watch event enqueues the CronJob when a Pod succeeds or is counted, so such a Job is examined this often.
const EXAMINE_EVERY: TimeDelta = TimeDelta::minutes(1);

struct UndoneWork {
    since: WallTime,
    /// When it has been left for too long.
    limit: WallTime,
    description: &'static str,
}

impl Facts<'_> {
    /// The oldest stranded Job.
    pub(super) fn stranded_job(&self, timer: &mut Timer) -> Option<HealthReason> {
        for active in self.active.iter().filter(|active| !active.is_run_by_us) {
            let Some(job) = active.job else { continue };
            let Some(manager) = job.managed_by() else { continue };
            // This only sets the timer.
            timer.has_passed(self.now + EXAMINE_EVERY);
            let Some(work) = active.uncounted_pod().or_else(|| active.missing_start()) else { continue };
            if !self.is_stuck_after(work.limit, timer) {
                continue;
            }

            let lapse =
                LapseReport { kind: Lapse::StrandedJob, since: work.since, repair: Lapse::repair_of_job(manager) };
            let mut message = format!(
                "{}, but that controller has not {} for five minutes or more. Start it again \
                 (the chart's rbac.jobs), or hand the Job back",
                text::needs_job_controller(format!("Job {}", job.key.name), manager),
                work.description
            );
            if let Some(cause) = &active.run.cause {
                message += &format!(". {cause}");
            }
            return Some(HealthReason {
                cause: Some("NoJobController".to_owned()),
                began: work.limit,
                lapse: Some(lapse),
                ..HealthReason::about(Health::Blocked, message, active.run)
            });
        }
        None
    }
}

impl Active<'_> {
    fn uncounted_pod(&self) -> Option<UndoneWork> {
        let mut uncounted = Vec::new();
        for pod in self.pods?.iter().filter(|pod| pod.is_uncounted) {
            let Some(since) = pod.ended.max(pod.failed_at()).max(pod.since) else { continue };
            let may_be_in_backoff = pod.stage == PodStage::Failed && pod.member.index.is_some();
            let allowed = if may_be_in_backoff { LONGEST_BACKOFF + STRANDED_AFTER } else { STRANDED_AFTER };
            let limit = since.checked_add_signed(allowed)?;
            uncounted.push(UndoneWork { since, limit, description: "counted its ended Pod" });
        }
        uncounted.into_iter().min_by_key(|work| work.limit)
    }

    fn missing_start(&self) -> Option<UndoneWork> {
        let job = self.job?;
        // Another name may be that of a controller that holds its Jobs in a queue of its own.
        let is_ours = job.managed_by() == Some(JOB_CONTROLLER_NAME);
        // A cause, such as a rejected Pod, shows that a controller has tried.
        let is_untouched = job.start_time.is_none()
            && job.state() == Some(JobState::NoPod)
            && self.pods.is_none_or(<[_]>::is_empty)
            && self.run.cause.is_none();
        if !is_ours || !is_untouched || self.queued.is_some() {
            return None;
        }
        let since = self.run.created();
        Some(UndoneWork { since, limit: since.checked_add_signed(STRANDED_AFTER)?, description: "started it" })
    }
}
