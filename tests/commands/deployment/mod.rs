//! Checks the manifests for consistency, and against the chart, the code and a real API server. Checks the alerts, the
//! dashboard and the tables of docs/reference/names.md against the binary's metrics.

mod chart;
mod container;
mod gitops;
mod managed;
mod manifests;
mod modes;
#[cfg(feature = "sandbox")]
mod monitoring;
mod notifications;
mod objects;
mod observe;
#[cfg(feature = "sandbox")]
mod operations;
#[cfg(feature = "sandbox")]
mod scrape;
mod server;
mod values;
mod watchdog;
