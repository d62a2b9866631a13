//! What is deployed: the manifests against themselves, against the chart, against the code and against a real API server; alerts,
//! dashboard and the tables of docs/reference/names.md against what the binary says.

mod chart;
mod container;
mod managed;
mod manifests;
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
