//! `cronjob-controller`: a drop-in replacement for the controllers that start scheduled work in Kubernetes clusters.
//!
//! `docs/ARCHITECTURE.md` says what each room is for; imports run only downwards in the order of its table (`tests/repository/architecture.rs`).
//!
//! *The peers* are the controllers that this program replaces: kube-controller-manager's for CronJobs, Jobs and expired Jobs, and
//! Volcano's for CronJobs. Never other replicas.

mod actions;
pub mod api;
mod bucket;
mod cache;
pub mod cli;
mod client;
pub mod clock;
pub mod cluster;
pub mod controllers;
mod dashboard;
mod diagnosis;
pub mod engine;
mod escape;
pub mod file;
#[cfg(all(feature = "sandbox", any(test, fuzzing)))]
pub mod harness;
mod health;
pub mod jobs;
pub mod latest;
mod links;
mod lint;
mod lru;
mod manifest;
mod migration;
pub mod model;
mod monitor;
pub mod notify;
mod plan;
mod query;
pub mod reconcile;
#[cfg(feature = "sandbox")]
pub mod sandbox;
pub mod schedule;
mod schema;
pub mod telemetry;
pub mod workqueue;
