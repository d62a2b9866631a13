//! A replacement for the CronJob controllers of Kubernetes and Volcano, and for the Job controller of Kubernetes.
//!
//! The *upstream* controllers are the ones that it replaces. A CronJob that it runs is *adopted*; one that it only
//! reports on is *observed*.
//!
//! Begin with `docs/ARCHITECTURE.md`, which follows a run through the modules and lists which may import which. Then:
//!
//! - [`reconcile`] and [`jobs`] decide what to do about a CronJob and a Job. They do no I/O.
//! - [`controllers`] runs those decisions on the actors of [`engine`], with the watches and requests of [`cluster`].
//! - [`cli`] has the commands of both binaries.
//! - [`schedule`], [`workqueue`] and [`engine`] can be used without Kubernetes.

mod actions;
pub mod api;
mod cache;
pub mod cli;
mod client;
pub mod clock;
pub mod cluster;
pub mod controllers;
mod dashboard;
mod diagnosis;
pub mod engine;
pub mod file;
#[cfg(all(feature = "sandbox", any(test, fuzzing)))]
pub mod harness;
mod health;
pub mod jobs;
pub mod latest;
mod links;
mod lint;
mod manifest;
mod mask;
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
mod util;
mod waits;
mod watchdog;
pub mod workqueue;
