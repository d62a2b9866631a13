//! A replacement for the CronJob controllers of Kubernetes and Volcano, and for the Job controller of Kubernetes.
//!
//! The *upstream* controllers are the ones that it replaces. A CronJob that it runs is *adopted*; one that it only
//! reports on is *observed*.
//!
//! # Using the library
//!
//! To decide what a CronJob needs, with your own client and cache, start with these three:
//!
//! 1. [`api::decode_cronjob`] reads a CronJob from the API server's JSON.
//! 2. [`reconcile::Step`] is one reconcile. It returns each API request as a [`reconcile::Call`] and takes the
//!    response, until it has an [`reconcile::Outcome`].
//! 3. [`api::job_body`] builds the Job for a [`reconcile::Call::CreateJob`].
//!
//! ```
//! use std::sync::Arc;
//!
//! use cronjob_controller::api::{decode_cronjob, decode_job, delete_body, job_body, status_patch, wire};
//! use cronjob_controller::model::{ApiFailure, Flavor, Job, ObjectKey, Uid, WallTime};
//! use cronjob_controller::reconcile::{Answer, Call, JobCache, Memory, Next, Settings, Step};
//! use cronjob_controller::schedule::Zone;
//! use serde_json::{Value, json};
//!
//! // A controller would implement this on its watch cache.
//! struct NoJobs;
//!
//! impl JobCache for NoJobs {
//!     fn children(&self, _owner: &Uid) -> Vec<Arc<Job>> {
//!         Vec::new()
//!     }
//!
//!     fn get(&self, _key: &ObjectKey) -> Option<Arc<Job>> {
//!         None
//!     }
//! }
//!
//! /// Sends the request for `call`. `send` takes the method, the path and the body, and returns the response's body.
//! fn answer(
//!     call: Call,
//!     flavor: Flavor,
//!     mut send: impl FnMut(&str, String, Vec<u8>) -> Result<String, ApiFailure>,
//! ) -> Answer {
//!     let api = wire(flavor);
//!     let unreadable = |error| ApiFailure::unreadable(format!("{error}"));
//!     let cronjob_of = |text: String| decode_cronjob(&text).map(Arc::new).map_err(unreadable);
//!     let job_of = |text: String| decode_job(flavor, &text).map(Arc::new).map_err(unreadable);
//!     match call {
//!         Call::GetCronJob { key } => {
//!             let response = send("GET", api.cronjob_path(&key.namespace, &key.name), Vec::new());
//!             Answer::CronJob(response.and_then(cronjob_of))
//!         }
//!         Call::GetJob { key } => {
//!             let response = send("GET", api.job_path(&key.namespace, &key.name), Vec::new());
//!             Answer::Job(response.and_then(job_of))
//!         }
//!         Call::CreateJob { cronjob, at, offset_s, .. } => {
//!             let body = job_body(flavor, &cronjob, at, offset_s, None);
//!             let response = send("POST", api.jobs_path(Some(&cronjob.key.namespace)), body);
//!             Answer::Job(response.and_then(job_of))
//!         }
//!         Call::DeleteJob { key, uid } => {
//!             let body = delete_body(uid.as_str(), Some("Background"));
//!             let response = send("DELETE", api.job_path(&key.namespace, &key.name), body);
//!             Answer::Deleted(response.map(drop))
//!         }
//!         Call::PatchStatus { base, status } => {
//!             // A JSON merge patch.
//!             let body = status_patch(&base.status, &status, &base.resource_version);
//!             let response = send("PATCH", api.cronjob_status_path(&base.key.namespace, &base.key.name), body);
//!             Answer::CronJob(response.and_then(cronjob_of))
//!         }
//!     }
//! }
//!
//! let mut stored = json!({
//!     "metadata": {"namespace": "shop", "name": "backup", "uid": "7f3c", "resourceVersion": "1",
//!                  "creationTimestamp": "2026-03-01T12:00:00Z"},
//!     "spec": {"schedule": "30 2 * * *", "timeZone": "Europe/Berlin", "jobTemplate": {"spec": {"template": {
//!         "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "busybox"}]}}}}}
//! });
//! let cached = Arc::new(decode_cronjob(&stored.to_string())?);
//!
//! // A controller would use its HTTP client. This stand-in knows only the two writes of a run.
//! let mut server = |method: &str, _path: String, body: Vec<u8>| {
//!     let mut body: Value = serde_json::from_slice(&body).map_err(|_| ApiFailure::no_answer())?;
//!     if method == "POST" {
//!         (body["metadata"]["namespace"], body["metadata"]["uid"]) = (json!("shop"), json!("91be"));
//!         return Ok(body.to_string());
//!     }
//!     (stored["status"], stored["metadata"]["resourceVersion"]) = (body["status"].take(), json!("2"));
//!     Ok(stored.to_string())
//! };
//!
//! // It is five seconds past 02:30 in Berlin.
//! let now: WallTime = "2026-03-02T01:30:05Z".parse()?;
//! let settings = Settings { flavor: Flavor::Kubernetes, local_zone: Zone::UTC };
//! let mut memory = Memory::default();
//! let mut step = Step::begin(settings, cached, &NoJobs, &mut memory, now);
//! let mut response = None;
//! let outcome = loop {
//!     match step.advance(response.take()) {
//!         Next::Call(call) => response = Some(answer(call, settings.flavor, &mut server)),
//!         Next::Done(outcome) => break outcome,
//!     }
//! };
//!
//! assert_eq!(outcome.error, None);
//! assert_eq!(outcome.next_due, Some("2026-03-03T01:30:00Z".parse()?));
//! assert_eq!(stored["status"]["active"][0]["name"], "backup-29540250");
//! assert_eq!(stored["status"]["lastScheduleTime"], "2026-03-02T01:30:00Z");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A controller keeps the [`reconcile::Memory`] for the next reconcile of that CronJob.
//!
//! ## What `Step` leaves out
//!
//! `Step` decides from the CronJob's `spec` and `status`: the schedule and time zone, `suspend`, the deadline, the
//! concurrency policy and the history limits. It has none of the following:
//!
//! - **This project's annotations.** It ignores jitter, calendars, `pause-until`, pools, manual runs and the other
//!   policies, so it starts a run that one of them would hold back.
//! - **Adoption.** It reconciles any CronJob that it is given, even one that another controller runs.
//! - **Reporting.** It keeps no run history, assesses no health and sends no alerts.
//! - **I/O and time.** The caller watches, sends the requests, emits the events, retries, elects a leader, and
//!   reconciles again at [`reconcile::Outcome::next_due`].
//!
//! The binary `cronjob-controller` has all of these.
//!
//! ## What stays compatible
//!
//! The items that this documentation shows are kept from one release to the next. Those that it hides serve this
//! project's tests, exist only with the feature `sandbox`, and can change in any release.
//!
//! # Reading the source
//!
//! Begin with `docs/ARCHITECTURE.md`, which follows a run through the modules and lists which may import which. Then:
//!
//! - [`reconcile`] and `jobs` decide what to do about a CronJob and a Job. They do no I/O.
//! - `controllers` runs those decisions on the actors of [`engine`], with the watches and requests of `cluster`.
//! - [`cli`] has the commands of both binaries.
//! - [`schedule`], [`workqueue`] and [`engine`] can be used without Kubernetes.

// Without the feature `sandbox`, what only tests and benchmarks name is private, so that the compiler finds dead code.
#![cfg_attr(
    not(feature = "sandbox"),
    allow(unreachable_pub, unused_imports, reason = "the feature `sandbox` exports these items")
)]

/// Re-exports items that the tests and benchmarks need. They are hidden, and public only with the feature `sandbox`.
macro_rules! for_tests {
    ($(use $module:ident::$items:tt;)*) => {$(
        #[cfg(feature = "sandbox")]
        #[doc(hidden)]
        pub use $module::$items;
        #[cfg(not(feature = "sandbox"))]
        pub(crate) use $module::$items;
    )*};
}

mod actions;
pub mod api;
mod cache;
pub mod cli;
mod client;
pub mod clock;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod cluster;
#[cfg(not(feature = "sandbox"))]
mod cluster;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod controllers;
#[cfg(not(feature = "sandbox"))]
mod controllers;
mod dashboard;
mod diagnosis;
pub mod engine;
mod file;
#[cfg(all(feature = "sandbox", any(test, fuzzing)))]
#[doc(hidden)]
pub mod harness;
mod health;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod jobs;
#[cfg(not(feature = "sandbox"))]
mod jobs;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod latest;
#[cfg(not(feature = "sandbox"))]
mod latest;
mod links;
mod lint;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod manifest;
#[cfg(not(feature = "sandbox"))]
mod manifest;
mod mask;
mod migration;
pub mod model;
mod monitor;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod notify;
#[cfg(not(feature = "sandbox"))]
mod notify;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod plan;
#[cfg(not(feature = "sandbox"))]
mod plan;
mod query;
pub mod reconcile;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod sandbox;
pub mod schedule;
mod schema;
#[cfg(feature = "sandbox")]
#[doc(hidden)]
pub mod telemetry;
#[cfg(not(feature = "sandbox"))]
mod telemetry;
mod util;
mod waits;
mod watchdog;
pub mod workqueue;
