//! Whole controllers on the sandbox, in virtual time.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod controller;
mod fault_guard;
mod job_controller;
mod job_simulation;
mod log;
#[path = "../support/request.rs"]
mod request;
#[path = "../support/setup.rs"]
mod setup;
mod shadow;
#[path = "../support/transport.rs"]
mod transport;

/// With the system allocator, these tests spend much of their time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
