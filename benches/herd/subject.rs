//! Who is measured: the release binary of ours, or kube-controller-manager, each with nothing but the controller in question.

use std::path::Path;
use std::pin::pin;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, ensure};
use cronjob_controller::clock::Clock;

use super::args::{Args, Scenario};
use super::process::{Process, Usage, calm, usage};
use super::server::{BINARY, Server, free_port};
use super::support::web::get_plain;

/// Longest time that caches may take to fill.
const PATIENCE: Duration = Duration::from_secs(600);

pub(crate) struct Subject {
    processes: Vec<Process>,
    /// Of the probes of each process; the peer has none.
    probes: Vec<u16>,
}

/// Selects our controllers for the scenario.
fn our_flags(args: &Args) -> &'static [&'static str] {
    const BOTH: &str = "--controllers=kubernetes-cronjob,kubernetes-job";
    match args.scenario {
        Scenario::Pods if args.marked => {
            &[BOTH, "--cronjob-controller=marked", "--job-managed-by=cronjob-controller.dev/job-controller"]
        }
        Scenario::Pods => &[BOTH, "--job-controller=all"],
        Scenario::Jobs => &["--controllers=kubernetes-job", "--job-controller=all"],
        _ if args.job_controller => &[BOTH, "--job-controller=all"],
        _ => &["--controllers=kubernetes-cronjob"],
    }
}

impl Subject {
    /// Starts us, or the `peer`.
    pub(crate) fn start(args: &Args, name: &str, server: &Server) -> anyhow::Result<Self> {
        match (&args.peer, name) {
            (Some(program), "peer") => Self::peer(args, program, server),
            _ => Self::ours(args, server.kubeconfig()),
        }
    }

    /// Starts our `run`, as many processes as were asked for.
    pub(crate) fn ours(args: &Args, kubeconfig: &Path) -> anyhow::Result<Self> {
        let (mut processes, mut probes) = (Vec::new(), Vec::new());
        for _ in 0..args.replicas {
            let port = free_port()?;
            let mut command = Command::new(args.binary.as_deref().unwrap_or(Path::new(BINARY)));
            command.args(["run", "--metrics-bind-address=0", "--log-level=info"]);
            command.args(our_flags(args));
            command.arg(format!("--leader-elect={}", args.replicas > 1));
            command.arg(format!("--health-probe-bind-address=127.0.0.1:{port}"));
            command.arg("--kubeconfig").arg(kubeconfig).stdout(Stdio::null());
            processes.push(Process::start("ours", &mut command)?);
            probes.push(port);
        }
        Ok(Self { processes, probes })
    }

    /// Starts the peer without a rate limit, or with its default limits for --marked.
    fn peer(args: &Args, program: &Path, server: &Server) -> anyhow::Result<Self> {
        let kubeconfig = server.kubeconfig().display();
        let mut command = Command::new(program);
        command.arg(match args.scenario {
            Scenario::Pods => "--controllers=cronjob-controller,job-controller",
            Scenario::Jobs => "--controllers=job-controller",
            _ => "--controllers=cronjob-controller",
        });
        if !args.marked {
            command.args(["cron-job", "job"].map(|kind| format!("--concurrent-{kind}-syncs={}", args.peer_workers)));
            command.args(["--kube-api-qps=1000000", "--kube-api-burst=1000000"]);
        }
        command.args(["--secure-port=0", "--leader-elect=false"]);
        command.args(["--use-service-account-credentials=false".to_owned(), format!("--kubeconfig={kubeconfig}")]);
        command.arg(format!("--authentication-kubeconfig={kubeconfig}"));
        command.arg(format!("--authorization-kubeconfig={kubeconfig}"));
        Ok(Self { processes: vec![Process::start("peer", command.stdout(Stdio::null()))?], probes: Vec::new() })
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.processes.iter().map(Process::pid).collect()
    }

    /// CPU and memory of all processes together.
    pub(crate) fn usage(&self) -> anyhow::Result<Usage> {
        usage(&self.pids())
    }

    /// The first of its processes.
    pub(crate) fn process(&self) -> anyhow::Result<&Process> {
        self.processes.first().context("a subject is a process")
    }

    /// Waits until the caches are filled: its readiness says so, and it has nothing to do any more.
    pub(crate) async fn settled(&mut self) -> anyhow::Result<()> {
        self.ready().await?;
        self.calm().await
    }

    /// Waits until it has nothing to do.
    pub(crate) async fn calm(&mut self) -> anyhow::Result<()> {
        let settled = calm(&self.pids(), PATIENCE).await?;
        self.check()?;
        ensure!(settled, "it has not come to rest after {PATIENCE:?}");
        Ok(())
    }

    /// Waits until every process says that it is ready; the peer does not say.
    pub(crate) async fn ready(&mut self) -> anyhow::Result<()> {
        let clock = Clock::system();
        let until = clock.mono() + PATIENCE;
        for port in self.probes.clone() {
            while !matches!(get_plain(port, "/readyz").await, Ok((200, _))) {
                self.check()?;
                ensure!(clock.mono() < until, "not ready after {PATIENCE:?}");
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
        Ok(())
    }

    /// Fails when a process has ended.
    pub(crate) fn check(&mut self) -> anyhow::Result<()> {
        self.processes.iter_mut().try_for_each(Process::check)
    }

    /// The end of `work`, which waits for what the processes do: if one of them ends, so does the wait.
    pub(crate) async fn while_alive<T>(&mut self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        let mut work = pin!(work);
        loop {
            match tokio::time::timeout(Duration::from_secs(1), &mut work).await {
                Ok(done) => return done,
                Err(_not_yet) => self.check()?,
            }
        }
    }

    /// Keeps the log of each process if that was asked for.
    pub(crate) fn keep_logs(&self, args: &Args) -> anyhow::Result<()> {
        let Some(folder) = &args.logs else { return Ok(()) };
        self.processes.iter().try_for_each(|process| process.keep_log(folder))
    }
}
