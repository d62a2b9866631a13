//! The load benchmark: the release binary against a server in another process, watched from outside, beside the floor and the
//! peer. `docs/development/benchmarks.md` says what the numbers mean.
//!
//! One way through the files: [`args`] says what is wanted; a scenario ([`herd`], [`alone`], [`cold`], [`idle`], [`steady`], [`jobs`],
//! [`pods`], [`sustained`]) starts a [`server`], fills it with a [`world`], starts a [`subject`] (us or the peer) or the [`floor`], and listens with an
//! [`observer`]; what it finds are [`figures`], which [`report`] and [`turns`] print and [`plot`] draws.
//!
//! Invariants
//! - Nothing is measured inside the subject: Jobs are seen on a watch of our own, writes are counted by the server, CPU and
//!   memory by the kernel.
//! - All subjects of a run, and the floor, get servers that were started afresh and filled alike, in turns. One that is given by
//!   its URL is emptied of what was measured before.
//! - Whatever is started ends with this process, also when it is killed.

#![allow(clippy::print_stdout, reason = "the report is what people come for")]

mod alone;
pub(crate) mod args;
mod cold;
mod counts;
pub(crate) mod figures;
mod floor;
mod gate;
mod herd;
mod idle;
mod jobs;
mod kubelet;
mod observer;
pub(crate) mod plot;
mod pods;
mod process;
mod progress;
mod query;
pub(crate) mod report;
mod server;
mod steady;
mod subject;
pub(crate) mod sustained;
pub(crate) mod target;
mod template;
mod turns;
mod variants;
mod watch;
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
    if let (Some(path), false) = (&args.plot, report.curves.is_empty()) {
        std::fs::write(path, plot::svg(&report.title, &report.curves))?;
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
    if args.scenario == Scenario::Steady {
        // Virtual time needs a runtime of its own.
        return steady::run(args);
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let report = match args.scenario {
            Scenario::Herd => match (&args.against, args.jitter) {
                (Some(binary), _) => variants::against(args, binary).await,
                (None, Some(_)) => variants::jitter(args).await,
                (None, None) => herd::run(args).await,
            },
            Scenario::Pods => pods::run(args).await,
            Scenario::Sustained => sustained::run(args).await,
            Scenario::Burst => sustained::burst::run(args).await,
            Scenario::Completion => sustained::completion::run(args).await,
            Scenario::WideJob => wide_job::run(args).await,
            Scenario::Alone => alone::run(args).await,
            Scenario::ColdStart => cold::run(args).await,
            Scenario::Query => query::run(args).await,
            Scenario::Jobs => jobs::run(args).await,
            Scenario::Memory | Scenario::Idle | Scenario::Steady => idle::run(args).await,
        };
        let left = server::leave(args).await;
        // What went wrong first is what there is to tell.
        let report = report?;
        left.map(|()| report)
    })
}
