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
//! use cronjob_controller::api::{decode_cronjob, job_body};
//! use cronjob_controller::model::{Flavor, Job, ObjectKey, Uid, WallTime};
//! use cronjob_controller::reconcile::{Call, JobCache, Memory, Next, Settings, Step};
//! use cronjob_controller::schedule::Zone;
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
//! let cronjob = decode_cronjob(
//!     r#"{
//!       "metadata": {"namespace": "shop", "name": "backup", "uid": "7f3c", "resourceVersion": "1",
//!                    "creationTimestamp": "2026-03-01T12:00:00Z"},
//!       "spec": {"schedule": "30 2 * * *", "timeZone": "Europe/Berlin", "jobTemplate": {"spec": {"template": {
//!         "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "busybox"}]}}}}}
//!     }"#,
//! )?;
//!
//! // It is five seconds past 02:30 in Berlin.
//! let now: WallTime = "2026-03-02T01:30:05Z".parse()?;
//! let settings = Settings { flavor: Flavor::Kubernetes, local_zone: Zone::UTC };
//! let mut memory = Memory::default();
//! let mut step = Step::begin(settings, Arc::new(cronjob), &NoJobs, &mut memory, now);
//!
//! let Next::Call(Call::CreateJob { cronjob, at, offset_s, .. }) = step.advance(None) else {
//!     panic!("a run is due");
//! };
//! let body = job_body(settings.flavor, &cronjob, at, offset_s, None);
//!
//! let job: serde_json::Value = serde_json::from_slice(&body)?;
//! assert_eq!(job["metadata"]["name"], "backup-29540250");
//! assert_eq!(job["metadata"]["ownerReferences"][0]["uid"], "7f3c");
//! assert_eq!(
//!     job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"],
//!     "2026-03-02T02:30:00+01:00"
//! );
//! assert_eq!(job["spec"]["template"]["spec"]["containers"][0]["image"], "busybox");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A controller now sends the body to [`api::Wire::jobs_path`], passes the response to `advance` as an
//! [`reconcile::Answer`], and continues until [`reconcile::Next::Done`]. It keeps the [`reconcile::Memory`] for the next
//! reconcile of that CronJob.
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
//! The binary `cronjob-controller` has all of these. [`controllers`] is the code that runs them.
//!
//! # Reading the source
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
