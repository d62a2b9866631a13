//! Observability of a running process: metrics, health probes, status pages and logs, and the HTTP servers for them.
//!
//! Begin with [`Registry`], which holds the metrics, and [`Probes`], which holds the checks behind `/livez` and
//! `/readyz`. [`metrics_router`], [`health_router`] and [`pages_router`] expose them and the status pages over HTTP,
//! and [`serve`] runs a router on a listener. The secure metrics port adds TLS with a [`Certificate`], and
//! authentication and authorization with [`Access`].
//!
//! Invariants
//! - Only the log subscriber is global, and a process installs it once at startup. The registry and the health checks
//!   are ordinary values, which are passed to the components that report to them.
//! - Other modules own their metrics and add them through [`Registry::register`]. This module owns the metrics about
//!   CronJobs, Jobs and the process.
//! - [`Access`] reaches the API server through the [`Reviewer`] trait, so this module depends on no Kubernetes client.
//! - A scrape or a probe never waits for the controllers: it reads atomics and calls checks that do not block.

mod access;
mod certificate;
mod controller;
mod jobs;
mod listen;
mod logs;
mod metrics;
mod pages;
mod pools;
mod ports;
mod probes;
mod process;
mod review_cache;
mod routes;
mod runs;

pub use self::jobs::JobMetrics;
pub(crate) use crate::model::InvalidReason;
pub use access::{Access, Question, Reviewer, User, Verdict};
pub use certificate::{Certificate, CertificateError, CertificateSource};
pub use controller::{Breach, CROWD, ControllerMetrics, CronMetrics};
pub use listen::{answer, serve};
pub use logs::{LogError, LogFormat, init as init_logs, log_panics, subscriber as log_subscriber};
pub use metrics::{Exposition, Registry};
pub use pages::{Flag, Status, pages_router};
pub(crate) use pools::PoolMetrics;
pub use ports::PortMetrics;
pub use probes::{Heartbeat, Probes, Scope};
pub use routes::{health_router, metrics_router};
pub(crate) use runs::RunMetrics;
