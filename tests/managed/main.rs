//! Managed clusters, on a real control plane. `KUBEBUILDER_ASSETS` selects the Kubernetes version.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

#[path = "../support/mod.rs"]
mod support;

mod adoption;
mod cluster;
mod commands;
mod incident;
mod lifecycle;
mod plugin;
mod policy;
mod runs;
mod without_controller;
