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
mod options;
mod readiness;
mod receiver_faults;
mod registry;
mod scheduler_queue;
pub mod shadow;
mod term;

use std::fmt;
use std::sync::Arc;

pub use self::manager::{Manager, Setup};
pub use self::options::{MetricsSelection, Options};
pub use self::registry::{Gate, REGISTRY, Registration, Serves};
pub use crate::model::role::{CronJobScope, Observe};

use crate::cache::Caches;
use crate::clock::Clock;
use crate::cluster::{ApiClient, EventRecorder, Leadership};
use crate::engine;
use crate::model::{EventContent, ObjectKey, WallTime};
use crate::telemetry::{ControllerMetrics, JobMetrics, RunMetrics};
use crate::workqueue::{self};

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
    options: Options,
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
