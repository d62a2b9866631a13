//! Logs where the time went for runs that start late. After [`LINES`] in a minute, the others share one summary.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::api::rfc3339;
use crate::model::{ObjectKey, Reason, WallTime};
use crate::waits::{Stage, Waits, seconds_field};

/// A run is late if its Job is created more than this long after its start time.
pub(super) const LATE_AFTER: Duration = Duration::from_secs(10);
const LINES: usize = 20;
const PERIOD: Duration = Duration::from_secs(60);

/// A run whose Job has just been created. The durations after `delay` are its parts.
pub(super) struct LateRun {
    pub(super) controller: &'static str,
    pub(super) cronjob: ObjectKey,
    pub(super) scheduled_time: WallTime,
    pub(super) delay: Duration,
    /// Until the previous leader last renewed the Lease.
    pub(super) previous_leader: Duration,
    /// From then until this replica led and had synced its caches.
    pub(super) no_leader: Duration,
    /// From then until the reconcile began that created the Job.
    pub(super) before_reconcile: Duration,
    /// Why earlier reconciles did not start the run.
    pub(super) held_by: Vec<Reason>,
    /// The waits of all requests of the last reconcile.
    pub(super) waits: Waits,
}

impl LateRun {
    fn log(&self, count: Option<usize>, message: &str) {
        let held_by = Vec::from_iter(self.held_by.iter().map(|reason| reason.as_str()));
        tracing::info!(
            count,
            controller = self.controller,
            cronjob = %self.cronjob,
            scheduled_time = rfc3339(self.scheduled_time, 0),
            delay_s = seconds_field(self.delay),
            previous_leader_s = seconds_field(self.previous_leader),
            no_leader_s = seconds_field(self.no_leader),
            before_reconcile_s = seconds_field(self.before_reconcile),
            held_by = (!held_by.is_empty()).then(|| held_by.join(",")),
            read_limit_s = self.waits.field(Stage::ReadLimit),
            write_window_s = self.waits.field(Stage::WriteWindow),
            lane_s = self.waits.field(Stage::Lane),
            rate_limit_s = self.waits.field(Stage::RateLimit),
            response_s = self.waits.field(Stage::Response),
            retry_s = self.waits.field(Stage::Retry),
            "{message}"
        );
    }
}

/// The log of late runs, which all CronJob controllers of a process share.
#[derive(Default)]
pub(super) struct LateRuns {
    period: Mutex<Period>,
    period_begun: Notify,
}

/// A minute that begins with a late run.
#[derive(Default)]
struct Period {
    runs: usize,
    /// The run with the longest delay among those that got no line.
    worst: Option<LateRun>,
}

impl LateRuns {
    pub(super) fn report(&self, run: LateRun) {
        let mut period = self.period.lock();
        period.runs += 1;
        if period.runs == 1 {
            self.period_begun.notify_one();
        }
        if period.runs <= LINES {
            drop(period);
            run.log(None, "run started late");
        } else if period.worst.as_ref().is_none_or(|worst| worst.delay < run.delay) {
            period.worst = Some(run);
        }
    }

    /// Ends each period after a minute, or when this future is dropped. It never returns.
    pub(super) async fn summarize(&self) {
        loop {
            self.period_begun.notified().await;
            let _end = EndOfPeriod(self);
            tokio::time::sleep(PERIOD).await;
        }
    }
}

struct EndOfPeriod<'a>(&'a LateRuns);

impl Drop for EndOfPeriod<'_> {
    fn drop(&mut self) {
        let Period { runs, worst } = std::mem::take(&mut *self.0.period.lock());
        if let Some(worst) = worst {
            worst.log(Some(runs - LINES), "more runs started late; this one had the longest delay");
        }
    }
}
