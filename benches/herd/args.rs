//! The command line.

use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory, FromArgMatches, Parser, ValueEnum};

use super::sustained;

/// What to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scenario {
    /// Many CronJobs due at one instant.
    Herd,
    /// Resident memory: base, steady, at the start and while everything is listed anew.
    Memory,
    /// Every-minute CronJobs for many minutes on a real control plane, with the garbage collector and other CronJobs beside.
    Sustained,
    /// On that control plane, many CronJobs due at once, beside quiet namespaces.
    Burst,
    /// On that control plane, from the end of a Pod until its Job is `Complete`.
    Completion,
    /// Our CPU for the Pods of one Job that another controller runs, by their number.
    WideJob,
    /// The first alerts and histories of an observing install, on a real API server with many old Jobs and Pods.
    OldCluster,
}

/// The scenarios that start a whole control plane.
const ON_CONTROL_PLANE: [&str; 4] = ["sustained", "burst", "completion", "old-cluster"];

/// Which API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Choice {
    /// The binary's sandbox, in a process of its own.
    Sandbox,
    /// etcd and kube-apiserver, started by the benchmark.
    Real,
}

/// Load benchmark of the controller, side by side with another build or kube-controller-manager.
#[derive(Clone, Debug, Parser)]
#[command(name = "herd")]
pub(crate) struct Args {
    /// What to measure.
    #[arg(value_enum, default_value_t = Scenario::Herd)]
    pub(crate) scenario: Scenario,

    /// CronJobs. Default: 5000 in `herd` and `old-cluster`, 100000 in `memory`, 8000 in `burst`.
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub(crate) cronjobs: Option<usize>,

    /// Namespaces that they are spread over; 10 in `sustained`.
    #[arg(long, value_name = "K", default_value_t = 1, value_parser = at_least_one)]
    #[arg(default_value_if("scenario", "sustained", "10"))]
    pub(crate) namespaces: usize,

    /// Finished Jobs that each CronJob has at the beginning. Default: none in `herd`, 4 in `memory`.
    #[arg(long, value_name = "H")]
    pub(crate) history: Option<usize>,

    /// The API server.
    #[arg(long, value_name = "SERVER", default_value = "sandbox")]
    #[arg(default_value_ifs(ON_CONTROL_PLANE.map(|name| ("scenario", name, "real"))))]
    pub(crate) server: Choice,

    /// Our binary. Default: the one built with the benchmark, which has the sandbox as well; `deploy/static-build` builds the one in the image.
    #[arg(long, value_name = "PATH", value_parser = program)]
    pub(crate) binary: Option<PathBuf>,

    /// In `herd` and `burst`: compare with another build of this controller.
    #[arg(long, value_name = "PATH", value_parser = program)]
    pub(crate) against: Option<PathBuf>,

    /// In `memory`: give each CronJob a full run history annotation.
    #[arg(long)]
    pub(crate) run_history: bool,

    /// In `memory`: give each CronJob an active Job with a running Pod.
    #[arg(long)]
    pub(crate) running_pods: bool,

    /// In `memory`: also run the Job controller, and give each finished Job a Pod that has succeeded.
    #[arg(long)]
    pub(crate) job_controller: bool,

    /// In `sustained`, `burst` and `completion`: replicas of this controller. One leads and the others stand by.
    #[arg(long, value_name = "R", default_value_t = 2, value_parser = at_least_one)]
    pub(crate) replicas: usize,

    /// In `herd` and `burst`: how often everything is measured; 1 in `burst`. Figures are medians.
    #[arg(long, value_name = "P", default_value_t = 5, value_parser = at_least_one)]
    #[arg(default_value_if("scenario", "burst", "1"))]
    pub(crate) pairs: usize,

    /// Idle seconds in `memory` (default: 60); Jobs in `completion` (20); Pods of the narrower Job in `wide-job` (2000).
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub(crate) length: Option<usize>,

    #[command(flatten)]
    pub(crate) sustained: sustained::Options,

    /// In `herd`: make each CronJob due every so many seconds from its creation, instead of all at once. This is for a quick try,
    /// and does not wait until the controller is idle. Jobs are named after their minute, so only the first run of a minute starts.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) every: Option<u32>,

    /// Print JSON instead of a table.
    #[arg(long)]
    pub(crate) json: bool,

    /// In `burst`: where to draw the waits for a node, as SVG. In `sustained`: stored Jobs and lateness.
    #[arg(long, value_name = "FILE")]
    pub(crate) plot: Option<PathBuf>,

    /// Keep what the processes logged in this folder.
    #[arg(long, value_name = "FOLDER")]
    pub(crate) logs: Option<PathBuf>,

    /// What cargo passes to every benchmark.
    #[arg(long, hide = true)]
    pub(crate) bench: bool,
}

/// Options that only some scenarios heed, and which do.
const HEEDED: [(&str, &[Scenario]); 21] = {
    use Scenario::{Burst, Completion, Herd, Memory, OldCluster, Sustained, WideJob};
    [
        ("cronjobs", &[Burst, Herd, Memory, OldCluster]),
        ("namespaces", &[Sustained, Burst, Herd, Memory]),
        ("history", &[Herd, Memory]),
        ("against", &[Herd, Burst]),
        ("run_history", &[Memory]),
        ("running_pods", &[Memory]),
        ("job_controller", &[Memory]),
        ("server", &[Herd, Memory]),
        ("replicas", &[Sustained, Burst, Completion]),
        ("pairs", &[Herd, Burst]),
        ("pod_seconds", &[Burst]),
        ("length", &[Memory, Completion, WideJob]),
        ("every", &[Herd]),
        ("plot", &[Burst, Sustained]),
        ("subjects", &[Sustained, Burst, Completion]),
        ("rates", &[Sustained]),
        ("minutes", &[Sustained, Burst]),
        ("scheduler_qps", &[Sustained, Burst]),
        ("manifest", &[Sustained, Burst, Completion]),
        ("save", &[Sustained, Burst]),
        ("from", &[Sustained, Burst]),
    ]
};

impl Args {
    /// Reads the command line, program first.
    ///
    /// # Errors
    /// Something in it is wrong, or would have no effect.
    pub(crate) fn read(texts: impl IntoIterator<Item = impl Into<OsString> + Clone>) -> Result<Self, clap::Error> {
        let matches = Self::command().try_get_matches_from(texts)?;
        let args = Self::from_arg_matches(&matches)?;
        let given = |option: &str| matches.value_source(option) == Some(ValueSource::CommandLine);
        let idle = HEEDED.iter().find(|(option, heeding)| given(option) && !heeding.contains(&args.scenario));
        let idle = idle.map(|(option, _)| format!("--{} has no effect in this scenario", option.replace('_', "-")));
        match idle.or_else(|| args.contradiction().map(str::to_owned)) {
            Some(text) => Err(Self::command().error(ErrorKind::ArgumentConflict, text)),
            None => Ok(args),
        }
    }

    /// Why the options do not fit together, before minutes are spent on them.
    fn contradiction(&self) -> Option<&'static str> {
        let lacks_history = self.scenario == Scenario::Memory && self.history() == 0;
        lacks_history.then_some("`memory` needs a --history of at least 1")
    }

    pub(crate) fn cronjobs(&self) -> usize {
        self.cronjobs.unwrap_or(match self.scenario {
            Scenario::Herd | Scenario::OldCluster => 5_000,
            Scenario::Memory => 100_000,
            Scenario::Burst => 8_000,
            Scenario::WideJob => 1,
            Scenario::Sustained | Scenario::Completion => 0,
        })
    }

    pub(crate) fn history(&self) -> usize {
        self.history.unwrap_or(if self.scenario == Scenario::Memory { 4 } else { 0 })
    }

    pub(crate) fn length(&self) -> usize {
        self.length.unwrap_or(match self.scenario {
            Scenario::Completion => 20,
            Scenario::WideJob => 2_000,
            _ => 60,
        })
    }
}

/// A program that can be started, wherever we are by then.
fn program(text: &str) -> Result<PathBuf, String> {
    let path = std::fs::canonicalize(text).map_err(|error| error.to_string())?;
    let runs = path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
    if runs { Ok(path) } else { Err("is not a program".to_owned()) }
}

pub(crate) fn at_least_one(text: &str) -> Result<usize, String> {
    text.parse().ok().filter(|count| *count > 0).ok_or_else(|| "must be a whole number of at least 1".to_owned())
}
