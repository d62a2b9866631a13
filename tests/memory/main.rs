//! Memory use. The figures are those of the whole process, so each test runs in a process of its own.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

#[cfg(target_os = "linux")]
mod actors;
mod caches;
mod manager;
mod schedule;
#[path = "../support/setup.rs"]
mod setup;
mod wide_job;

use std::alloc::System;
use std::process::Command;

use cap::Cap;

#[global_allocator]
static ALLOCATOR: Cap<System> = Cap::new(System, usize::MAX);

/// Whether this process runs only the current test. If not, runs the test in a process that does, and fails with it.
fn alone() -> bool {
    const ALONE: &str = "CRONJOB_TEST_ALONE";
    if std::env::var_os(ALONE).is_some() {
        return true;
    }
    let test = std::thread::current();
    let mut command = Command::new(std::env::current_exe().unwrap());
    // With one thread, the harness does not wake up and allocate while the test runs.
    command.args([test.name().unwrap(), "--exact", "--include-ignored", "--nocapture", "--test-threads=1"]);
    command.env(ALONE, "1");
    let output = command.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    print!("{stdout}");
    assert!(output.status.success() && stdout.contains(" 1 passed;"), "{}", String::from_utf8_lossy(&output.stderr));
    false
}
