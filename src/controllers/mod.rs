//! The running controllers: they connect the decision logic in `reconcile` and `jobs` to the caches, the work queues
//! and the API server.
//!
//! Start with [`Manager`], which builds the controllers listed in [`REGISTRY`] from a [`Setup`] and [`Options`], and
//! runs them. The controllers themselves are in `cronjob`, `job` and `expiry` (the TTL controller). [`shadow`] runs the
//! CronJob logic without writing anything.
//!
//! Invariants
//! - Clients, clocks, the random seed and the stop signal are passed in, so the binary, the sandbox, tests and
//!   benchmarks run the same code.
//! - Controllers share the caches, but no actors.
//! - With leader election, only the leader reconciles and writes. Standby replicas keep the same caches and wait.
//! - At shutdown no new reconcile starts, those in flight finish within the time budget, and queued events are still
//!   written.

mod backlogs;
mod calendars;
mod controller;
mod created_jobs;
mod cronjob;
mod exit;
mod expiry;
mod heartbeat;
mod held_alerts;
mod job;
mod late_runs;
mod leader_loop;
pub(crate) mod managed_by;
mod manager;
mod namespaces;
mod object_recorder;
mod readiness;
mod receiver_faults;
mod registry;
mod run_options;
mod scheduler_queue;
pub mod shadow;
mod term;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use self::manager::{Manager, Setup};
pub use self::registry::{Gate, REGISTRY, Registration, Serves};
pub use self::run_options::{MetricsSelection, RunOptions};
pub use crate::model::role::{CronJobScope, Observe};

use crate::cache::Caches;
use crate::clock::Clock;
use crate::cluster::{ApiClient, EventRecorder, Leadership};
use crate::engine;
use crate::jobs::Mandate;
use crate::jobs::names::MANAGED_BY_US;
use crate::model::{EventContent, ObjectKey, WallTime};
use crate::schedule::Zone;
use crate::telemetry::{ControllerMetrics, JobMetrics, RunMetrics};
use crate::workqueue::{self, RateLimiterConfig};

/// The dependencies that each controller instance is built from. There is one set for each namespace scope.
#[derive(Clone)]
struct Deps {
    /// The client for all requests except the lists and watches of the caches.
    api: ApiClient,
    caches: Caches,
    recorder: EventRecorder,
    created_jobs: created_jobs::CreatedJobs,
    backlogs: Arc<backlogs::Backlogs>,
    /// `None` with `--wait-for-scheduler=false`.
    scheduler_queue: Option<Arc<scheduler_queue::SchedulerQueue>>,
    clock: Clock,
    seed: u64,
    run_options: RunOptions,
    /// The namespace of this instance of the controller; `None` for the whole cluster.
    namespace: Option<Arc<str>>,
    metrics: Metrics,
    observer: Option<Arc<dyn Observer>>,
    /// `None` without leader election.
    leadership: Option<Leadership>,
    tables: cronjob::Tables,
    held_alerts: Arc<held_alerts::HeldAlerts>,
    log_rate: cronjob::LogRate,
    history_pace: Arc<cronjob::HistoryPace>,
    queues: Arc<crate::health::Queues>,
}

/// The metrics and the shared log that controllers report to.
#[derive(Clone)]
struct Metrics {
    controllers: ControllerMetrics,
    engine: engine::Metrics,
    queues: workqueue::Metrics,
    jobs: JobMetrics,
    runs: RunMetrics,
    late_runs: Arc<late_runs::LateRuns>,
}

/// Settings for the controllers' concurrency, retries and shutdown, and for which Jobs they manage.
#[derive(Clone, Debug)]
pub struct Options {
    /// The number of concurrent reconciles in each CronJob controller (`--concurrent-cron-job-syncs`).
    pub concurrent_syncs: usize,
    /// The number of shards into which each controller's work queue is split.
    pub shards: usize,
    /// The backoff between retries of a key.
    pub rate_limiter: RateLimiterConfig,
    /// The time zone of schedules that specify none (`--default-time-zone`).
    pub local_zone: Zone,
    /// How long reconciles in flight may continue after shutdown has been requested.
    pub shutdown_budget: Duration,
    /// `spec.managedBy` of the `batch/v1` Jobs that the CronJob controller creates (`--job-managed-by`).
    pub job_managed_by: Option<Arc<str>>,
    /// Which Jobs the Job controller manages (`--job-controller`, `--job-controller-name`).
    pub mandate: Mandate,
    /// The number of concurrent reconciles in the Job controller, and in the TTL controller (`--concurrent-job-syncs`).
    pub concurrent_job_syncs: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            concurrent_syncs: 256,
            shards: 4,
            rate_limiter: RateLimiterConfig::default(),
            local_zone: Zone::UTC,
            shutdown_budget: Duration::from_secs(25),
            job_managed_by: None,
            mandate: Mandate::marked(MANAGED_BY_US),
            concurrent_job_syncs: 128,
        }
    }
}

/// An in-process listener for the Kubernetes events that the controllers emit. It must not block.
pub trait Observer: Send + Sync {
    /// Called when `controller` emits `event` on the object `about`, at the time `at`.
    fn on_event(&self, controller: &'static str, about: &ObjectKey, at: WallTime, event: &EventContent);
}

/// What a controller holds in memory. All counts are zero once every object is gone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The numbers of actors and queued keys.
    pub engine: engine::Counts,
    /// CronJobs in the cache.
    pub cronjobs: usize,
    /// Jobs in the cache.
    pub jobs: usize,
    /// Pods in the cache.
    pub pods: usize,
    /// Distinct owners in the owner index of the Job cache, or of the Pod cache for the Job controller.
    pub owners: usize,
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { engine: engine::Counts { cells, queues }, cronjobs, jobs, pods, owners } = self;
        write!(
            f,
            "{cronjobs} CronJobs, {jobs} Jobs and {pods} Pods of {owners} owners cached; {cells} actors; \
             {} keys queued, {} in flight, {} delayed, {} backing off",
            queues.queued, queues.in_flight, queues.delayed, queues.limiter_records
        )
    }
}
