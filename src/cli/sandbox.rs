//! `sandbox`: runs an in-memory API server, the controllers, simulated Jobs and the dashboard in one process, with an
//! accelerated clock. It needs no cluster.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use chrono::TimeDelta;
use clap::Args;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::connection::quoted_flag;
use super::controller::ControllerArgs;
use super::logging::LogArgs;
use super::process::{random_seed, stop_on_signals};
use super::sandbox_notifier::{notifier, with_receivers_of};
use super::sandbox_objects::create_all;
use super::terminal::print_line;
use super::timeline::{print, timeline};
use super::values::parse_positive_duration;
use super::{program, samples, terminal};
use crate::client::{Client, CommandScope, DryRun, Invocation, Progress, RequestIdentity};
use crate::clock::Clock;
use crate::cluster::{ApiClientOptions, Clients};
use crate::controllers::{Manager, Options, Setup};
use crate::dashboard::{self, Dashboard};
use crate::manifest::Manifests;
use crate::mask::Mask;
use crate::notify::NotificationConfig;
use crate::sandbox::runner::RunnerOptions;
use crate::sandbox::server::kubeconfig;
use crate::sandbox::{self, Sandbox};
use crate::telemetry::{Probes, Registry};

/// The first line of every kubeconfig that the sandbox writes. Only a file that starts with it may be overwritten.
const KUBECONFIG_HEADER: &str = "# Written by cronjob-controller sandbox.\n";

/// The help text of `--job-controller`, whose value is ignored here, unlike in `run`.
const JOB_CONTROLLER: &str = "Run the Job controller instead of simulating Jobs. With any value, it manages all Jobs \
whose spec.managedBy names no other controller";

/// How long running reconciles may continue at shutdown. It is short because the in-process API server responds at
/// once.
const SHUTDOWN_BUDGET: Duration = Duration::from_secs(2);

/// Arguments of `sandbox`.
#[derive(Debug, Args)]
#[command(
    // The timeline on standard output is the main output, so only warnings are logged by default.
    mut_arg("log_level", |arg| arg.env("RUST_LOG").default_value("warn")),
    // Only the presence of `--job-controller` matters here, so it must not have a default value.
    mut_arg("job_controller", |arg| arg.default_value(None::<&str>).hide_possible_values(true).help(JOB_CONTROLLER).long_help(None::<&str>)),
    after_help = "\
Examples:
  The samples, an hour in half a minute; a daily CronJob runs every 12 minutes:
    cronjob-controller sandbox
  Your own CronJobs, a day in half a minute, then stop:
    cronjob-controller sandbox -f cronjobs.yaml --speed 2880 --for 30s
  Look inside while it runs:
    cronjob-controller sandbox --port 6440 --kubeconfig /tmp/sandbox.yaml
    kubectl --kubeconfig /tmp/sandbox.yaml get jobs -A -w
  With the Job controller, simulating only the nodes:
    cronjob-controller sandbox --job-controller
  Only the API server, for the controllers in a separate process:
    cronjob-controller sandbox --server-only --kubeconfig /tmp/sandbox.yaml
    cronjob-controller run --cronjob-controller=all --kubeconfig /tmp/sandbox.yaml

Annotations in jobTemplate.metadata control the simulated Jobs:
  sandbox.cronjob-controller.dev/duration: 90s       how long they run, in sandbox time
  sandbox.cronjob-controller.dev/outcome: complete   complete, fail or hang

No state is saved. Ctrl-C exits with code 0, or 1 if a manifest could not be read."
)]
pub(super) struct SandboxArgs {
    /// Manifest, or a directory of them, to create at the start; may be repeated. Default: the samples in config/samples.
    #[arg(short = 'f', long = "filename", value_name = "FILE|DIR")]
    pub(super) files: Vec<PathBuf>,

    /// Also read the subdirectories of a directory given with -f.
    #[arg(short = 'R', long)]
    recursive: bool,

    /// Speed of the sandbox clock relative to real time; at least 1.
    #[arg(long, value_name = "N", default_value_t = 120, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(super) speed: u32,

    /// Exit after this much real time. Default: run until Ctrl-C.
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_positive_duration)]
    pub(super) run_for: Option<Duration>,

    /// Port of the API server on 127.0.0.1 (plain HTTP); 0 picks a free port.
    #[arg(long, value_name = "PORT", default_value_t = 0)]
    pub(super) port: u16,

    /// Where to write the sandbox's kubeconfig. Only an earlier sandbox kubeconfig is overwritten. Default: a temporary
    /// file, removed on exit.
    #[arg(long, value_name = "FILE")]
    pub(super) kubeconfig: Option<PathBuf>,

    /// Run only the API server, in real time: no controllers, simulated Jobs, samples or dashboard.
    #[arg(long, conflicts_with_all = ["speed", "controllers", "job_controller"])]
    pub(super) server_only: bool,

    /// Watch events kept in memory per resource. A watch from an older resourceVersion gets 410 Gone. Lower this for
    /// large objects.
    #[arg(long, value_name = "N", default_value_t = 50_000, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) watch_history: u32,

    /// Random seed. Default: a new one, printed at startup.
    #[arg(long, value_name = "N")]
    pub(super) seed: Option<u64>,

    /// Configuration file whose receivers to use; messages are printed, not sent. Default: a cloudevents receiver for
    /// each name in the manifests.
    #[arg(long, value_name = "FILE", conflicts_with = "server_only")]
    config: Option<PathBuf>,

    /// Which controllers run, and their settings.
    #[command(flatten)]
    pub(super) controller: ControllerArgs,
    /// The log level and format.
    #[command(flatten)]
    pub(super) log: LogArgs,
}

/// Runs the sandbox until `--for` has elapsed or the process gets SIGTERM or SIGINT.
///
/// # Errors
/// A manifest cannot be read, every object is rejected, or the port is in use.
pub(super) async fn execute(args: SandboxArgs) -> anyhow::Result<()> {
    let notifications = args.config.as_deref().map(super::config::notifications).transpose()?.unwrap_or_default();
    let clock = if args.server_only { Clock::system() } else { Clock::scaled(args.speed) };
    args.log.init(&clock)?;
    let Manifests { objects, errors, warnings } = if args.files.is_empty() && !args.server_only {
        samples::read()
    } else {
        Manifests::read_all(&args.files, args.recursive)
    };
    warnings.iter().for_each(terminal::warning);
    errors.iter().for_each(terminal::error);
    anyhow::ensure!(errors.is_empty() || !objects.is_empty(), "no object could be read");
    if objects.is_empty() && !args.files.is_empty() {
        terminal::warning("the files hold no Kubernetes object");
    }
    let notifications = with_receivers_of(&objects, notifications);
    let stop = stop_on_signals()?;
    let seed = args.seed.unwrap_or_else(random_seed);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, args.port))
        .await
        .with_context(|| format!("cannot listen on port {} of 127.0.0.1 (--port)", args.port))?;
    let address = listener.local_addr()?;
    let kubeconfig = Kubeconfig::write(args.kubeconfig.as_deref(), address)?;
    let speed = if args.server_only { 1 } else { args.speed };
    print_line(format_args!("API server at http://{address}, time runs {speed} times faster, seed {seed}"));
    print_line(format_args!(
        "  kubectl --kubeconfig {} get cronjobs,jobs,pods,cronvcjob,vcjob -A",
        kubeconfig.path.display()
    ));

    let cluster = Sandbox::new(clock.clone(), seed, options(&args));
    let (tasks, closing) = (TaskTracker::new(), CancellationToken::new());
    start_server(&cluster, listener, &tasks, &closing);
    if !args.server_only {
        let dashboard = bind_dashboard(&cluster, &kubeconfig.path, &args.controller, clock.clone(), seed).await?;
        print_line(format_args!("Dashboard at {}", dashboard.url()));
        tasks.spawn(dashboard.serve(stop.clone()));
    }
    if args.files.is_empty() && !objects.is_empty() {
        print_line(format_args!("loading the samples; invalid-minute is rejected on purpose:"));
    }
    if !objects.is_empty() {
        create_all(&cluster.client(), objects).await?;
    }
    end_after(args.run_for, &stop, &tasks);
    if args.server_only {
        stop.cancelled().await;
    } else {
        start_jobs(&cluster, seed, args.controller.runs_jobs_in_sandbox(), &tasks, &closing);
        manager(&cluster, &args.controller, &notifications, (clock, seed, address), &tasks).run(stop.clone()).await;
    }
    stop.cancel();
    closing.cancel();
    tasks.close();
    tasks.wait().await;
    anyhow::ensure!(errors.is_empty(), "some manifests could not be read; see the errors at the start");
    Ok(())
}

fn options(args: &SandboxArgs) -> sandbox::Options {
    // A limit that does not fit into `usize` could never be reached anyway.
    let log_limit = usize::try_from(args.watch_history).unwrap_or(usize::MAX);
    // On a fixed port, a client may still have resourceVersions from an earlier sandbox. Starting at the current time
    // keeps it from mistaking them for this sandbox's.
    let now_ms = u64::try_from(Clock::system().wall().timestamp_millis()).unwrap_or(1);
    let first_revision = if args.port == 0 { 1 } else { now_ms };
    sandbox::Options { log_limit, first_revision, ..sandbox::Options::default() }
}

/// Sets up the controllers against the in-process API server, with their events and notifications printed as the
/// timeline.
fn manager(
    cluster: &Sandbox,
    controller: &ControllerArgs,
    notifications: &NotificationConfig,
    (clock, seed, address): (Clock, u64, SocketAddr),
    tasks: &TaskTracker,
) -> Manager {
    let (observer, lines) = timeline();
    tasks.spawn(print(lines));
    let notifier = notifier(notifications, observer.clone(), clock.clone(), seed);
    let setup = Setup {
        clients: Clients::in_process(cluster.client(), address.to_string()),
        client_options: ApiClientOptions::default(),
        clock,
        seed,
        registry: Registry::new(),
        health: Probes::default(),
        observer: Some(Arc::new(observer)),
        election: None,
    };
    let options = Options { notifier, ..controller.options_in_sandbox(SHUTDOWN_BUDGET) };
    Manager::new(setup, options, &controller.selected_in_sandbox())
}

async fn bind_dashboard(
    cluster: &Sandbox,
    kubeconfig: &Path,
    controller: &ControllerArgs,
    clock: Clock,
    seed: u64,
) -> anyhow::Result<Dashboard> {
    let client = Client {
        kube: cluster.client(),
        streams: cluster.client(),
        host: "the sandbox".to_owned(),
        invocation: Invocation {
            program: program::name(),
            flags: quoted_flag("kubeconfig", &kubeconfig.to_string_lossy()),
            helm_flags: quoted_flag("kubeconfig", &kubeconfig.to_string_lossy()),
        },
        timeout: Duration::from_secs(30),
        dry_run: DryRun::Client,
        field_manager: String::new(),
        identity: RequestIdentity::Own,
        mask: Mask::default(),
        progress: Progress::default(),
    };
    let options = dashboard::DashboardOptions {
        client,
        cluster: format!("sandbox, {}× speed", clock.speed()),
        scope: CommandScope { api: None, namespaces: vec![None] },
        selector: None,
        lease: None,
        skew: TimeDelta::zero(),
        local: controller.local_zone(std::env::var("TZ").ok().as_deref()),
        clock,
        seed,
    };
    Dashboard::bind(options, &[0]).await
}

/// Spawns the API server and its background tasks.
fn start_server(cluster: &Sandbox, listener: TcpListener, tasks: &TaskTracker, closing: &CancellationToken) {
    let (server, end) = (cluster.clone(), closing.clone());
    tasks.spawn(async move { server.serve(listener, end).await });
    let (server, end) = (cluster.clone(), closing.clone());
    tasks.spawn(async move { server.run_background(end).await });
}

/// Spawns the simulator that runs the Jobs. If the real Job controller runs, it simulates only their Pods.
fn start_jobs(cluster: &Sandbox, seed: u64, job_controller: bool, tasks: &TaskTracker, closing: &CancellationToken) {
    let (server, end) = (cluster.clone(), closing.clone());
    let options = RunnerOptions { pods: true, job_controller, ..RunnerOptions::default() };
    tasks.spawn(async move { server.run_jobs(options, seed, end).await });
}

fn end_after(run_for: Option<Duration>, stop: &CancellationToken, tasks: &TaskTracker) {
    let Some(run_for) = run_for else { return };
    let stop = stop.clone();
    tasks.spawn(async move {
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = tokio::time::sleep(run_for) => stop.cancel(),
        }
    });
}

/// A kubeconfig file for the sandbox. It is removed on drop, unless the user chose its path.
struct Kubeconfig {
    path: PathBuf,
    temporary: bool,
}

impl Kubeconfig {
    fn write(path: Option<&Path>, address: SocketAddr) -> anyhow::Result<Self> {
        let own = || std::env::temp_dir().join(format!("cronjob-controller-sandbox-{}.yaml", address.port()));
        let written = Self { path: path.map_or_else(own, Path::to_owned), temporary: path.is_none() };
        // `run` reads the file that `--kubeconfig` names, whereas this command writes it. Confusing the two must not
        // destroy the credentials of a real cluster.
        let may_be_written = match std::fs::read(&written.path) {
            Ok(present) => present.starts_with(KUBECONFIG_HEADER.as_bytes()),
            Err(error) => error.kind() == std::io::ErrorKind::NotFound,
        };
        anyhow::ensure!(
            may_be_written,
            "{} exists and is not a sandbox kubeconfig; it was not overwritten (--kubeconfig)",
            written.path.display()
        );
        std::fs::write(&written.path, format!("{KUBECONFIG_HEADER}{}", kubeconfig(address)))
            .with_context(|| format!("cannot write the kubeconfig {}", written.path.display()))?;
        Ok(written)
    }
}

impl Drop for Kubeconfig {
    fn drop(&mut self) {
        if self.temporary {
            // A file that is left in the temporary directory does no harm.
            let _removed = std::fs::remove_file(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Args as CommandLine, Command};
    use clap::Parser;

    fn parse(flags: &[&str]) -> Result<SandboxArgs, clap::Error> {
        let line = ["cronjob-controller", "sandbox"].iter().chain(flags);
        match CommandLine::try_parse_from(line)?.command {
            Command::Sandbox(args) => Ok(*args),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn repeated_files_and_typed_values_are_parsed() {
        let args = parse(&["-f", "a.yaml", "-f", "dir", "--speed", "3600", "--for", "1m", "--port", "6440"]).unwrap();
        assert_eq!(args.files, [PathBuf::from("a.yaml"), PathBuf::from("dir")]);
        assert_eq!((args.speed, args.run_for, args.port), (3600, Some(Duration::from_secs(60)), 6440));
        assert_eq!(args.log.log_level, "warn");
    }

    #[test]
    fn server_only_conflicts_with_speed_and_controllers() {
        assert!(parse(&["--server-only"]).unwrap().server_only);
        for flag in ["--speed=2", "--controllers=*"] {
            assert_eq!(parse(&["--server-only", flag]).unwrap_err().exit_code(), 2, "{flag}");
        }
    }

    #[test]
    fn naming_the_job_controller_starts_it_with_any_value() {
        let started = |flags: &[&str]| -> Vec<&str> {
            let controller = parse(flags).unwrap().controller;
            assert_eq!(controller.contradictions_in_sandbox(), [], "{flags:?}");
            controller
                .selected_in_sandbox()
                .iter()
                .map(|registration| registration.name)
                .filter(|name| !name.contains("cronjob"))
                .collect()
        };
        let (job, expiry) = ("kubernetes-job", "kubernetes-ttl-after-finished");
        assert_eq!(started(&[]), [""; 0]);
        assert_eq!(started(&["--controllers=*,-kubernetes-job"]), [""; 0]);
        for flag in
            ["--job-controller", "--job-controller=all", "--job-controller=marked", "--controllers=kubernetes-job"]
        {
            assert_eq!(started(&[flag]), [job, expiry], "{flag}");
        }
        assert_eq!(started(&["--job-controller", "--controllers=*,-kubernetes-ttl-after-finished"]), [job]);
        let to_us = "--job-managed-by=cronjob-controller.dev/job-controller";
        assert_eq!(started(&[to_us, "--job-controller"]), [job, expiry]);
        let found = parse(&[to_us]).unwrap().controller.contradictions_in_sandbox();
        assert_eq!(found[0].flags, ["job-managed-by"], "no controller would run the Jobs");
    }

    #[test]
    fn flags_that_both_enable_and_disable_the_job_controller_are_rejected() {
        let args = parse(&["--job-controller", "--controllers=*,-kubernetes-job"]).unwrap();
        let error = crate::cli::config::check_flags(args.controller.contradictions_in_sandbox()).unwrap_err();
        let expected = "--job-controller, --controllers: one flag enables kubernetes-job and the other disables it";
        assert_eq!(error.to_string(), expected);
    }

    #[test]
    fn a_zero_speed_a_zero_duration_and_an_invalid_port_are_rejected() {
        for flag in ["--speed=0", "--for=0s", "--port=70000"] {
            assert_eq!(parse(&[flag]).unwrap_err().exit_code(), 2, "{flag}");
        }
    }
}
