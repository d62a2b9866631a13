//! Parts of the library, each against a model or a server of its own.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod cluster;
#[path = "../support/connect.rs"]
mod connect;
#[cfg(feature = "sandbox")]
mod corpus;
mod decisions;
mod jobs;
#[cfg(feature = "sandbox")]
mod sandbox;
mod schedule_third_opinion;
#[cfg(feature = "sandbox")]
mod stand_in;
#[path = "../support/tls.rs"]
mod tls;
mod workqueue_model;
