//! [`CrashLoop`]: a container that keeps failing soon after it is restarted. One version of its Pod shows that, so the
//! commands find the same as the controller.

use chrono::TimeDelta;

use super::status::PodView;
use crate::api::pod::{ContainerStatus, Detail};
use crate::model::WallTime;

/// A container whose last attempt has failed quickly, after [`Self::RESTARTS`] or more restarts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CrashLoop {
    /// When that attempt ended.
    pub(crate) failed_at: WallTime,
    /// When the next attempt started, if it is running.
    pub(crate) running_since: Option<WallTime>,
}

impl CrashLoop {
    /// The default `backoffLimit` of a `batch/v1` Job.
    pub(crate) const RESTARTS: u32 = 6;
    /// An attempt that runs this long ends the loop. The kubelet resets its backoff after the same time.
    pub(crate) const ENDS_AFTER: TimeDelta = TimeDelta::minutes(10);

    pub(super) fn of(view: &PodView<'_>, status: &ContainerStatus) -> Option<Self> {
        let running = status.state.running.as_ref();
        // The count includes the restart that has started the running attempt.
        let restarts_before_failure = status.restart_count.unsigned_abs().saturating_sub(running.is_some().into());
        if restarts_before_failure < Self::RESTARTS {
            return None;
        }
        let attempt = view.last_failure(status)?;
        let failed_at = attempt.finished_at?;
        if duration_of(attempt, failed_at) >= Self::ENDS_AFTER {
            return None;
        }
        Some(Self { failed_at, running_since: running.and_then(|state| state.started_at) })
    }
}

/// A container that could not be started has the Unix epoch as its start time.
fn duration_of(attempt: &Detail, ended: WallTime) -> TimeDelta {
    match attempt.started_at {
        Some(started) if started.timestamp() > 0 => ended - started,
        _ => TimeDelta::zero(),
    }
}

impl PodView<'_> {
    /// The container whose crash loop would end last, and that loop.
    pub(super) fn crash_loop(&self) -> Option<(&ContainerStatus, CrashLoop)> {
        // A native sidecar that is running does not hold up the others.
        let sidecars = self.awaited_init_containers().filter(|init| init.state.running.is_none());
        let containers = self.workers().chain(sidecars);
        let loops = containers.filter_map(|status| Some((status, CrashLoop::of(self, status)?)));
        loops.max_by_key(|(_, crash_loop)| crash_loop.running_since.unwrap_or(WallTime::MAX_UTC))
    }
}
