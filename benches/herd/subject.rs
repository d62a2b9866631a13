//! Who is measured: the release binary of ours, or kube-controller-manager, each with nothing but the controller in question.

use std::path::Path;
use std::pin::pin;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::ensure;
use cronjob_controller::clock::Clock;

use super::args::{Args, Scenario};
use super::process::{Process, Usage, calm, usage};
use super::server::{BINARY, Server, free_port};
use super::support::web::get_plain;

/// Longest time that caches may take to fill.
const PATIENCE: Duration = Duration::from_secs(600);

pub(crate) struct Subject {
    process: Process,
    /// The port of its health probes; the peer has none.
    probes: Option<u16>,
}

/// Selects our controllers for the scenario.
fn our_flags(args: &Args) -> &'static [&'static str] {
    const BOTH: &str = "--controllers=kubernetes-cronjob,kubernetes-job";
    match args.scenario {
        Scenario::Pods if args.marked => {
            &[BOTH, "--cronjob-controller=marked", "--job-managed-by=cronjob-controller.dev/job-controller"]
        }
        Scenario::Pods => &[BOTH, "--job-controller=all"],
        _ if args.job_controller => &[BOTH, "--job-controller=all"],
        _ => &["--controllers=kubernetes-cronjob"],
    }
}

impl Subject {
    /// Starts our `run`.
    pub(crate) fn ours(args: &Args, kubeconfig: &Path) -> anyhow::Result<Self> {
        let port = free_port()?;
        let mut command = Command::new(args.binary.as_deref().unwrap_or(Path::new(BINARY)));
        command.args(["run", "--metrics-bind-address=0", "--log-level=info"]);
        command.args(our_flags(args));
        command.arg("--leader-elect=false");
        command.arg(format!("--health-probe-bind-address=127.0.0.1:{port}"));
        command.arg("--kubeconfig").arg(kubeconfig).stdout(Stdio::null());
        Ok(Self { process: Process::start("ours", &mut command)?, probes: Some(port) })
    }

    /// Starts the CronJob and Job controllers of kube-controller-manager, with their default limits.
    pub(crate) fn peer(program: &Path, server: &Server) -> anyhow::Result<Self> {
        let kubeconfig = server.kubeconfig().display();
        let mut command = Command::new(program);
        command.arg("--controllers=cronjob-controller,job-controller");
        command.args(["--secure-port=0", "--leader-elect=false"]);
        command.args(["--use-service-account-credentials=false".to_owned(), format!("--kubeconfig={kubeconfig}")]);
        command.arg(format!("--authentication-kubeconfig={kubeconfig}"));
        command.arg(format!("--authorization-kubeconfig={kubeconfig}"));
        Ok(Self { process: Process::start("peer", command.stdout(Stdio::null()))?, probes: None })
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        vec![self.process.pid()]
    }

    /// CPU and memory of the process.
    pub(crate) fn usage(&self) -> anyhow::Result<Usage> {
        usage(&self.pids())
    }

    /// Resets the kernel's record of its peak resident memory.
    pub(crate) fn forget_peak(&self) -> anyhow::Result<()> {
        self.process.forget_peak()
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

    /// Waits until `/readyz` succeeds. Returns at once for the peer.
    pub(crate) async fn ready(&mut self) -> anyhow::Result<()> {
        let Some(port) = self.probes else { return Ok(()) };
        let clock = Clock::system();
        let until = clock.mono() + PATIENCE;
        while !matches!(get_plain(port, "/readyz").await, Ok((200, _))) {
            self.check()?;
            ensure!(clock.mono() < until, "not ready after {PATIENCE:?}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        Ok(())
    }

    /// Fails when the process has ended.
    pub(crate) fn check(&mut self) -> anyhow::Result<()> {
        self.process.check()
    }

    /// The end of `work`, which waits for what the process does: if that ends, so does the wait.
    pub(crate) async fn while_alive<T>(&mut self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        let mut work = pin!(work);
        loop {
            match tokio::time::timeout(Duration::from_secs(1), &mut work).await {
                Ok(done) => return done,
                Err(_not_yet) => self.check()?,
            }
        }
    }

    /// Keeps the log of the process if that was asked for.
    pub(crate) fn keep_logs(&self, args: &Args) -> anyhow::Result<()> {
        let Some(folder) = &args.logs else { return Ok(()) };
        self.process.keep_log(folder)
    }
}
