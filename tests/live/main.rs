//! Suites that run on real control planes and wait for the wall clock.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod conformance;
mod controlplane;
mod e2e;
mod failed_server;
mod handover;
mod keys;
mod managed;
mod node;
mod proxy;
mod shadow_beside;
mod side_by_side;
#[path = "../support/mod.rs"]
mod support;
mod twins;
mod versions;
mod volcano;
mod webhook;
