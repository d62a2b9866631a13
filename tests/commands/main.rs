//! The binaries as processes, and the files that deploy them.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod advice;
mod binary;
mod causes;
mod dashboard;
mod deployment;
mod doctor;
mod explain;
mod gitops;
mod help;
mod kubeconfig;
mod kubectl;
mod load;
mod manifests;
mod moved_schedule;
mod notifications;
mod plugin;
mod process;
mod release;
mod retries;
mod zones;

// The benchmark includes `tests/support`. A second copy would hand out the same ports.
use load::bench::support;
