//! The load benchmark: the release binary against a server in another process, watched from outside.
//! `docs/development/benchmarks.md` says what the numbers mean.
//!
//! [`args`] selects a scenario: [`herd`], [`memory`], [`old_cluster`], [`wide_job`] or one of [`sustained`]. It starts a [`server`], fills it
//! with a [`world`], starts a [`subject`] and watches with an [`observer`]. [`report`]
//! prints the resulting [`figures`], and [`plot`] draws them.
//!
//! Invariants
//! - Nothing is measured inside the subject: Jobs are seen on a watch of our own, writes are counted by the server, CPU and
//!   memory by the kernel. Only the waits by stage, which explain a burst, and the count of reconciles are its own metrics.
//! - All subjects of a run get servers that were started afresh and filled alike, in turns.
//! - Whatever is started ends with this process, also when it is killed.

#![allow(clippy::print_stdout, reason = "the report is what people come for")]

pub(crate) mod args;
mod counts;
pub(crate) mod figures;
mod gate;
mod herd;
mod memory;
mod observer;
mod old_cluster;
pub(crate) mod plot;
mod process;
mod progress;
pub(crate) mod report;
mod server;
mod subject;
pub(crate) mod sustained;
pub(crate) mod target;
mod template;
mod watch;
mod webhook;
mod wide_job;
mod world;

#[path = "../../tests/support/mod.rs"]
#[allow(clippy::unwrap_used, clippy::expect_used, reason = "shared with tests, where what cannot go on has failed")]
pub(crate) mod support;

use anyhow::Context;
use args::{Args, Scenario};
use report::Report;

#[allow(dead_code, reason = "the smoke test includes this file and calls `measure`")]
fn main() -> anyhow::Result<()> {
    let args = Args::read(std::env::args_os()).unwrap_or_else(|error| error.exit());
    try_paths(&args)?;
    let report = measure(&args)?;
    if args.json {
        println!("{}", report.json());
    } else {
        println!("{report}");
    }
    Ok(())
}

/// Fails where results could not be written, before minutes are spent on them.
#[allow(dead_code, reason = "as above")]
fn try_paths(args: &Args) -> anyhow::Result<()> {
    if let Some(path) = &args.plot {
        let file = std::fs::File::options().create(true).append(true).open(path);
        file.with_context(|| format!("--plot {}", path.display()))?;
    }
    if let Some(folder) = &args.logs {
        std::fs::create_dir_all(folder).with_context(|| format!("--logs {}", folder.display()))?;
    }
    Ok(())
}

/// Runs the scenario.
///
/// # Errors
/// A program does not start, the server refuses, or the machine is too slow for the times asked for.
pub(crate) fn measure(args: &Args) -> anyhow::Result<Report> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        match args.scenario {
            Scenario::Herd => herd::run(args).await,
            Scenario::Sustained => sustained::run(args).await,
            Scenario::Burst => sustained::burst::run(args).await,
            Scenario::Completion => sustained::completion::run(args).await,
            Scenario::WideJob => wide_job::run(args).await,
            Scenario::OldCluster => old_cluster::run(args).await,
            Scenario::Memory => memory::run(args).await,
        }
    })
}
