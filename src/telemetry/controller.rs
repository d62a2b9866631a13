//! The metrics of the CronJob controllers (`cron_*`).
//!
//! The metrics that all controllers have are defined in other modules: those of the work queue (`workqueue_*`), the
//! actors (`engine_*`) and the API client (`rest_client_*`).
//!
//! Invariants
//! - Every label value comes from a set that is fixed at compile time, so the number of series does not grow with the
//!   cluster.
//! - Every counter of a controller is exported as zero as soon as the controller exists, so that `increase()` sees its
//!   first increment.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use crate::model::{InvalidReason, RunResult};

/// The upstream controller's buckets (1 s to 512 s, doubling), plus finer ones below a second, where the values of a
/// healthy controller lie.
const SKEW_BUCKETS_S: [f64; 19] = [
    0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0,
];

/// A CronJob with more active Jobs than this counts as crowded in `cron_crowded`: its Jobs start faster than they
/// finish, and nothing limits them.
pub const CROWD: usize = 100;

type Label = (&'static str, &'static str);
type ByController<M> = Family<[Label; 1], M, fn() -> M>;
type ByControllerAnd<M> = Family<[Label; 2], M, fn() -> M>;

/// An invariant that an API request of the controller violates, which is always a bug. It is the label `invariant` of
/// `cron_broken_invariants_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breach {
    /// The request creates a Job for a scheduled time that is in the future or has already been started, or for a
    /// CronJob that is suspended or being deleted.
    CreatedNotDue,
    /// The request moves `lastScheduleTime` or `lastSuccessfulTime` backwards.
    StatusWentBack,
    /// The request sets `lastScheduleTime` to a time in the future, so that no run would be due until then.
    RecordedAhead,
    /// The request deletes a finished Job before `lastScheduleTime` records its run.
    DeletedUnrecorded,
    /// The request deletes an unfinished Job although the `concurrencyPolicy` is not `Replace`.
    DeletedUnfinished,
}

impl Breach {
    const ALL: [Self; 5] = [
        Self::CreatedNotDue,
        Self::StatusWentBack,
        Self::RecordedAhead,
        Self::DeletedUnrecorded,
        Self::DeletedUnfinished,
    ];

    /// The value of the label `invariant`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::CreatedNotDue => "created_not_due",
            Self::StatusWentBack => "status_went_back",
            Self::RecordedAhead => "recorded_ahead",
            Self::DeletedUnrecorded => "deleted_unrecorded",
            Self::DeletedUnfinished => "deleted_unfinished",
        }
    }
}

/// The metrics of all CronJob controllers of one process. Register them once, and then call [`Self::cron`] for each
/// controller.
#[derive(Clone, Debug)]
pub struct ControllerMetrics {
    runs: ByControllerAnd<Counter>,
    missed: ByController<Counter>,
    invalid: ByControllerAnd<Gauge>,
    crowded: ByController<Gauge>,
    broken: ByControllerAnd<Counter>,
    lag: ByController<Histogram>,
    skew: Histogram,
}

impl ControllerMetrics {
    /// Registers the metrics.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            runs: Family::new_with_constructor(Counter::default),
            missed: Family::new_with_constructor(Counter::default),
            invalid: Family::new_with_constructor(Gauge::default),
            crowded: Family::new_with_constructor(Gauge::default),
            broken: Family::new_with_constructor(Counter::default),
            lag: Family::new_with_constructor(|| Histogram::new(SKEW_BUCKETS_S)),
            skew: Histogram::new(SKEW_BUCKETS_S),
        };
        let all = metrics.clone();
        let help = "Attempts to start a run, by result. A run can count several times; see cron_run_outcomes_total";
        registry.register("cron_runs", help, all.runs);
        registry.register(
            "cron_missed_runs",
            "Scheduled times that will get no Job, except for Forbid, max-active, schedule edits, suspensions and policies",
            all.missed,
        );
        registry.register("cron_invalid", "CronJobs that cannot run, by reason", all.invalid);
        registry.register("cron_crowded", "CronJobs with more than 100 active Jobs", all.crowded);
        registry.register("cron_broken_invariants", "Requests that violated an invariant; each is a bug", all.broken);
        registry.register(
            "cron_schedule_lag_seconds",
            "Time from the scheduled time until the Job is created, except for runs that waited for other Jobs",
            all.lag,
        );
        registry.register(
            "cronjob_controller_job_creation_skew_duration_seconds",
            "Time between when a cronjob is scheduled to be run, and when the corresponding job is created",
            all.skew,
        );
        metrics
    }

    /// Returns the series of `controller`, and creates them with the value zero if they do not exist.
    pub fn cron(&self, controller: &'static str) -> CronMetrics {
        CronMetrics {
            runs: RunResult::ALL.map(|result| {
                self.runs.get_or_create_owned(&controller_and_label(controller, "result", result.as_str()))
            }),
            missed: self.missed.get_or_create_owned(&controller_label(controller)),
            invalid: InvalidReason::ALL.map(|reason| {
                self.invalid.get_or_create_owned(&controller_and_label(controller, "reason", reason.as_str()))
            }),
            crowded: self.crowded.get_or_create_owned(&controller_label(controller)),
            broken: Breach::ALL.map(|breach| {
                self.broken.get_or_create_owned(&controller_and_label(controller, "invariant", breach.as_str()))
            }),
            lag: self.lag.get_or_create_owned(&controller_label(controller)),
            skew: self.skew.clone(),
        }
    }
}

fn controller_label(controller: &'static str) -> [Label; 1] {
    [("controller", controller)]
}

fn controller_and_label(controller: &'static str, label: &'static str, value: &'static str) -> [Label; 2] {
    [("controller", controller), (label, value)]
}

/// The series of one CronJob controller. Cheap to clone.
#[derive(Clone, Debug)]
pub struct CronMetrics {
    /// In the order of [`RunResult::ALL`].
    runs: [Counter; RunResult::ALL.len()],
    missed: Counter,
    /// In the order of [`InvalidReason::ALL`].
    invalid: [Gauge; InvalidReason::ALL.len()],
    crowded: Gauge,
    /// In the order of [`Breach::ALL`].
    broken: [Counter; Breach::ALL.len()],
    lag: Histogram,
    skew: Histogram,
}

impl CronMetrics {
    /// Counts the result of an attempt to start a run.
    pub fn run(&self, result: RunResult) {
        self.runs[result as usize].inc();
    }

    /// Counts `count` scheduled times that have passed and will get no Job.
    pub fn missed(&self, count: u32) {
        self.missed.inc_by(u64::from(count));
    }

    /// Updates `cron_invalid` when the reason why a CronJob cannot run changes. `None` means that the CronJob is valid
    /// or has been deleted.
    pub fn validity_changed(&self, from: Option<InvalidReason>, to: Option<InvalidReason>) {
        if let Some(reason) = from {
            self.invalid[reason as usize].dec();
        }
        if let Some(reason) = to {
            self.invalid[reason as usize].inc();
        }
    }

    /// Updates `cron_crowded`. `from` and `to` say whether a CronJob had more than [`CROWD`] active Jobs before and
    /// after a change.
    pub fn crowding_changed(&self, from: bool, to: bool) {
        self.crowded.inc_by(i64::from(to) - i64::from(from));
    }

    /// Counts a request that violates an invariant.
    pub fn broken(&self, breach: Breach) {
        self.broken[breach as usize].inc();
    }

    /// Resets `cron_invalid` and `cron_crowded` to zero when a leadership term ends. The next term counts from scratch.
    pub fn nobody_is_counted(&self) {
        for gauge in self.invalid.iter().chain([&self.crowded]) {
            gauge.set(0);
        }
    }

    /// Records the time from a scheduled time until the response to the request that created its Job, by the
    /// controller's clock.
    pub fn lag(&self, lag: Duration) {
        self.lag.observe(lag.as_secs_f64());
    }

    /// Records the upstream controller's metric: a Job's `creationTimestamp` minus its scheduled time. The API server
    /// stores whole seconds, so the value can be up to a second too low. It is negative if the API server's clock is
    /// behind the controller's.
    pub fn creation_skew(&self, skew: chrono::TimeDelta) {
        self.skew.observe(skew.as_seconds_f64());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::{Exposition, Registry};

    #[test]
    fn results_index_their_own_counters() {
        assert!(RunResult::ALL.iter().enumerate().all(|(index, result)| *result as usize == index));
        assert!(Breach::ALL.iter().enumerate().all(|(index, breach)| *breach as usize == index));
        assert!(InvalidReason::ALL.iter().enumerate().all(|(index, reason)| *reason as usize == index));
    }

    #[test]
    fn a_controllers_counters_exist_at_zero_before_anything_happens() {
        let registry = Registry::new();
        let metrics = registry.register(ControllerMetrics::register);
        metrics.cron("kubernetes-cronjob");
        let text = registry.encode(Exposition::PrometheusText).unwrap();
        for line in [
            "cron_runs_total{controller=\"kubernetes-cronjob\",result=\"skipped_forbid\"} 0\n",
            "cron_missed_runs_total{controller=\"kubernetes-cronjob\"} 0\n",
            "cron_broken_invariants_total{controller=\"kubernetes-cronjob\",invariant=\"deleted_unrecorded\"} 0\n",
            "cron_invalid{controller=\"kubernetes-cronjob\",reason=\"time_zone\"} 0\n",
            "cronjob_controller_job_creation_skew_duration_seconds_count 0\n",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }

    #[test]
    fn each_controller_has_its_own_series() {
        let registry = Registry::new();
        let metrics = registry.register(ControllerMetrics::register);
        let volcano = metrics.cron("volcano-cronjob");
        metrics.cron("kubernetes-cronjob").run(RunResult::Created);
        volcano.run(RunResult::Replaced);
        volcano.missed(3);
        volcano.validity_changed(None, Some(InvalidReason::TimeZone));
        volcano.validity_changed(Some(InvalidReason::TimeZone), Some(InvalidReason::Schedule));
        volcano.crowding_changed(false, true);
        volcano.crowding_changed(true, true);
        volcano.crowding_changed(false, true);
        volcano.crowding_changed(true, false);
        volcano.creation_skew(chrono::TimeDelta::seconds(3));
        volcano.lag(Duration::from_millis(2));
        let text = registry.encode(Exposition::PrometheusText).unwrap();
        for line in [
            "cron_runs_total{controller=\"kubernetes-cronjob\",result=\"created\"} 1\n",
            "cron_runs_total{controller=\"volcano-cronjob\",result=\"created\"} 0\n",
            "cron_runs_total{controller=\"volcano-cronjob\",result=\"replaced\"} 1\n",
            "cron_missed_runs_total{controller=\"volcano-cronjob\"} 3\n",
            "cron_invalid{controller=\"volcano-cronjob\",reason=\"time_zone\"} 0\n",
            "cron_invalid{controller=\"volcano-cronjob\",reason=\"schedule\"} 1\n",
            "cron_crowded{controller=\"volcano-cronjob\"} 1\n",
            "cronjob_controller_job_creation_skew_duration_seconds_bucket{le=\"2\"} 0\n",
            "cronjob_controller_job_creation_skew_duration_seconds_bucket{le=\"4\"} 1\n",
            "cron_schedule_lag_seconds_bucket{controller=\"volcano-cronjob\",le=\"0.0025\"} 1\n",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }
}
