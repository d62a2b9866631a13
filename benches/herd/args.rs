//! The command line.

use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::str::FromStr;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory, FromArgMatches, Parser, ValueEnum};

use super::jobs::Sizes;
use super::sustained;

/// What to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scenario {
    /// Many CronJobs due at one instant.
    Herd,
    /// The same with the Job controller, until each Pod exists.
    Pods,
    /// One CronJob due at a time, on an idle server; with --beside, while a herd runs in another namespace.
    Alone,
    /// CronJobs spread over the minutes of an hour, for hours of virtual time, in this process.
    Steady,
    /// From the start of the process to its first decision.
    ColdStart,
    /// `list -A` beside kubectl, and the pages of the dashboard.
    Query,
    /// Resident memory: base, steady, at the start and while everything is listed anew.
    Memory,
    /// CPU while nothing is due.
    Idle,
    /// Jobs whose Pods end at once: the Job controller.
    Jobs,
    /// Every-minute CronJobs for many minutes on a real control plane, with the garbage collector and other CronJobs beside.
    Sustained,
    /// On that control plane, many CronJobs due at once in one namespace, beside a quiet namespace.
    Burst,
    /// On that control plane, from the end of a Pod until its Job is `Complete`.
    Completion,
    /// Our CPU for the Pods of one Job that another controller runs, by their number.
    WideJob,
}

/// The scenarios that start a whole control plane.
const ON_CONTROL_PLANE: [&str; 3] = ["sustained", "burst", "completion"];

/// Which API server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Choice {
    Sandbox,
    Real,
    Url(String),
}

impl FromStr for Choice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "sandbox" => Ok(Self::Sandbox),
            "real" => Ok(Self::Real),
            url if url.starts_with("http://") || url.starts_with("https://") => Ok(Self::Url(url.to_owned())),
            _ => Err("must be sandbox, real or a URL".to_owned()),
        }
    }
}

/// Load benchmark of the controller, side by side with the floor (plain POSTs) and kube-controller-manager.
#[derive(Clone, Debug, Parser)]
#[command(name = "herd")]
pub(crate) struct Args {
    /// What to measure.
    #[arg(value_enum, default_value_t = Scenario::Herd)]
    pub(crate) scenario: Scenario,

    /// CronJobs (of the herd; in `alone`: those that are due one at a time). Default: 5000 in `herd`, 60 in `alone`, 20000 in
    /// `cold-start`, 100000 in `memory` and `idle`, 1000 in `steady`, 2000 in `pods`, 8000 in `burst`.
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub(crate) cronjobs: Option<usize>,

    /// Namespaces that they are spread over; 10 in `sustained`.
    #[arg(long, value_name = "K", default_value_t = 1, value_parser = at_least_one)]
    #[arg(default_value_if("scenario", "sustained", "10"))]
    pub(crate) namespaces: usize,

    /// Finished Jobs that each CronJob has at the beginning. Default: none in `herd` and `alone`, else 4.
    #[arg(long, value_name = "H")]
    pub(crate) history: Option<usize>,

    /// In `herd`: CronJobs besides that are not due.
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) others: usize,

    /// `sandbox` (the binary's own, in a process of its own), `real` (etcd and kube-apiserver, started here) or the URL of one
    /// for tests, whose own CronJob controller is off. What the benchmark left there it removes, at the latest in its next run.
    #[arg(long, value_name = "SERVER", default_value = "sandbox")]
    #[arg(default_value_ifs(ON_CONTROL_PLANE.map(|name| ("scenario", name, "real"))))]
    pub(crate) server: Choice,

    /// Kubeconfig for --server URL. Default: no credentials.
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,

    /// In `herd`, `pods` and `jobs`: kube-controller-manager to measure beside us, with nothing but the controller in question; needs a
    /// real server.
    #[arg(long, value_name = "PATH", value_parser = program)]
    pub(crate) peer: Option<PathBuf>,

    /// Workers of the peer (its `--concurrent-cron-job-syncs` or `--concurrent-job-syncs`).
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = at_least_one, requires = "peer")]
    pub(crate) peer_workers: usize,

    /// Our binary. Default: the one built with the benchmark, which has the sandbox as well; `deploy/static-build` builds the one in the image.
    #[arg(long, value_name = "PATH", value_parser = program)]
    pub(crate) binary: Option<PathBuf>,

    /// In `herd`: compare with another build of this controller instead of the bare client.
    #[arg(long, value_name = "PATH", value_parser = program, conflicts_with_all = ["peer", "jitter"])]
    pub(crate) against: Option<PathBuf>,

    /// In `herd`: give each CronJob this jitter, and measure from its offset time.
    #[arg(long, value_name = "SECONDS", conflicts_with_all = ["peer", "every"])]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=600))]
    pub(crate) jitter: Option<u32>,

    /// In `pods`: run in marked mode beside kube-controller-manager, which keeps its default limits.
    #[arg(long, requires = "peer", conflicts_with = "peer_workers")]
    pub(crate) marked: bool,

    /// In `memory`: give each CronJob a full run history annotation.
    #[arg(long)]
    pub(crate) run_history: bool,

    /// In `memory`: give each CronJob an active Job with a running Pod.
    #[arg(long)]
    pub(crate) running_pods: bool,

    /// In `memory`: also run the Job controller, and give each finished Job a Pod that has succeeded.
    #[arg(long)]
    pub(crate) job_controller: bool,

    /// Processes of ours; of several one leads and the others stand by. In `sustained`, `burst` and `completion` 2, as in the install.
    #[arg(default_value_ifs(ON_CONTROL_PLANE.map(|name| ("scenario", name, "2"))))]
    #[arg(long, value_name = "R", default_value_t = 1, value_parser = at_least_one)]
    pub(crate) replicas: usize,

    /// Act as a service account with the rights of deploy/install.yaml, under the server's fairness, instead of as an
    /// administrator whom it exempts; needs --server real. The rights are those of our CronJob controller: not for the peer, nor
    /// for `jobs`.
    #[arg(long, conflicts_with = "peer")]
    pub(crate) service_account: bool,

    /// In `herd`, `pods`, `cold-start` and `jobs`: how often everything is measured; figures are medians.
    #[arg(long, value_name = "P", default_value_t = 5, value_parser = at_least_one)]
    pub(crate) pairs: usize,

    /// Due instants to wait for in `alone` (default: 500); hours in `steady` (24); seconds in `idle` and `memory` (60);
    /// Jobs in `completion` (20); Pods of the narrower Job in `wide-job` (2000).
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub(crate) length: Option<usize>,

    /// In `alone`: CronJobs of a herd in another namespace, due in the middle of it.
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) beside: usize,

    #[command(flatten)]
    pub(crate) sizes: Sizes,

    #[command(flatten)]
    pub(crate) sustained: sustained::Options,

    /// Let each CronJob be due every so many seconds from its creation on, instead of all at one minute (herd) or each once a
    /// minute (alone): for a quick try, without waiting for rest before. Jobs are named after their minute, so of more runs in
    /// one minute the first starts and a Warning tells of the others.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) every: Option<u32>,

    /// Print JSON instead of a table.
    #[arg(long)]
    pub(crate) json: bool,

    /// In `herd`, `pods` and `alone`: where to draw the arrivals over time, as SVG. In `sustained`: stored Jobs and lateness.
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
const HEEDED: [(&str, &[Scenario]); 32] = {
    use Scenario::{
        Alone, Burst, ColdStart, Completion, Herd, Idle, Jobs, Memory, Pods, Query, Steady, Sustained, WideJob,
    };
    const WITH_SERVER: &[Scenario] = &[Herd, Alone, ColdStart, Memory, Idle, Jobs, Pods, Query];
    [
        ("cronjobs", &[Burst, Herd, Pods, Alone, ColdStart, Memory, Idle, Steady, Query]),
        ("namespaces", &[Sustained, Herd, Pods, ColdStart, Memory, Idle, Query]),
        ("history", &[Herd, Alone, ColdStart, Memory, Idle, Query]),
        ("against", &[Herd]),
        ("jitter", &[Herd, Query]),
        ("marked", &[Pods]),
        ("run_history", &[Memory, Query]),
        ("running_pods", &[Memory]),
        ("job_controller", &[Memory]),
        ("others", &[Herd]),
        ("server", WITH_SERVER),
        ("kubeconfig", WITH_SERVER),
        ("peer", &[Herd, Pods, Jobs]),
        ("binary", &[Herd, Alone, ColdStart, Memory, Idle, Jobs, Pods, Query, Sustained, Burst, Completion, WideJob]),
        ("replicas", &[Sustained, Burst, Completion, Herd, Alone, ColdStart, Memory, Idle, Jobs, Pods]),
        ("service_account", &[Herd, Alone, ColdStart, Memory, Idle]),
        ("pairs", &[Herd, Pods, ColdStart, Jobs, Query]),
        ("length", &[Alone, Memory, Idle, Steady, Completion, WideJob]),
        ("beside", &[Alone]),
        ("jobs", &[Jobs]),
        ("pods", &[Jobs]),
        ("completions", &[Jobs]),
        ("parallelism", &[Jobs]),
        ("every", &[Herd, Alone]),
        ("plot", &[Herd, Pods, Alone, Sustained]),
        ("subjects", &[Sustained, Burst, Completion]),
        ("rates", &[Sustained]),
        ("minutes", &[Sustained, Burst]),
        ("scheduler", &[Sustained]),
        ("manifest", &[Sustained, Burst, Completion]),
        ("save", &[Sustained]),
        ("from", &[Sustained]),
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
        let (given, history) = (matches!(self.server, Choice::Url(_)), self.history());
        let contradictions = [
            (self.peer.is_some() && self.server == Choice::Sandbox, "--peer needs --server real or a URL"),
            (self.service_account && self.server != Choice::Real, "--service-account needs --server real"),
            (self.kubeconfig.is_some() && !given, "--kubeconfig needs the URL of a server"),
            (
                self.scenario == Scenario::Alone && self.cronjobs() > self.every.unwrap_or(60) as usize,
                "`alone` can have one CronJob for each second of its period: their instants are whole seconds",
            ),
            (self.scenario == Scenario::Memory && history == 0, "`memory` needs a --history of at least 1"),
            (self.scenario == Scenario::Jobs && self.sizes.are_none(), "--jobs 0 --completions 0 leaves nothing to do"),
        ];
        contradictions.into_iter().find_map(|(wrong, why)| wrong.then_some(why))
    }

    pub(crate) fn cronjobs(&self) -> usize {
        self.cronjobs.unwrap_or(match self.scenario {
            Scenario::Herd => 5_000,
            Scenario::Pods => 2_000,
            Scenario::Alone => 60,
            Scenario::ColdStart | Scenario::Query => 20_000,
            Scenario::Memory | Scenario::Idle => 100_000,
            Scenario::Steady => 1_000,
            Scenario::Burst => 8_000,
            Scenario::WideJob => 1,
            Scenario::Jobs | Scenario::Sustained | Scenario::Completion => 0,
        })
    }

    pub(crate) fn history(&self) -> usize {
        let finished = matches!(self.scenario, Scenario::ColdStart | Scenario::Memory | Scenario::Idle);
        self.history.unwrap_or(if finished { 4 } else { 0 })
    }

    pub(crate) fn length(&self) -> usize {
        self.length.unwrap_or(match self.scenario {
            Scenario::Alone => 500,
            Scenario::Steady => 24,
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
