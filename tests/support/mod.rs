//! Shared by the test binaries `live` and `commands` and by the load benchmark, which include it with `#[path]`.
#![allow(dead_code, reason = "each test crate uses its part")]

pub(crate) mod binaries;
mod certificates;
pub(crate) mod connect;
pub(crate) mod controlplane;
pub(crate) mod guardian;
pub(crate) mod installed;
pub(crate) mod kubelet;
pub(crate) mod pattern;
pub(crate) mod process;
pub(crate) mod request;
pub(crate) mod scheduler;
pub(crate) mod setup;
pub(crate) mod tls;
pub(crate) mod turns;
pub(crate) mod watch;
pub(crate) mod web;
