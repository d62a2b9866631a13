//! The process that is measured: our release binary, with only the controllers that the scenario needs.

use std::path::Path;
use std::pin::pin;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::ensure;
use cronjob_controller::clock::Clock;

use super::args::Args;
use super::process::{Process, Usage, calm, usage};
use super::server::{BINARY, free_port};
use super::support::web::get_plain;

/// Longest time that caches may take to fill.
const PATIENCE: Duration = Duration::from_secs(600);

pub(crate) struct Subject {
    process: Process,
    /// The port of its health probes.
    probes: u16,
}

/// Selects our controllers for the scenario.
fn our_flags(args: &Args) -> &'static [&'static str] {
    if args.job_controller {
        &["--controllers=kubernetes-cronjob,kubernetes-job", "--job-controller=all"]
    } else {
        &["--controllers=kubernetes-cronjob"]
    }
}

impl Subject {
    /// Starts our `run`.
    pub(crate) fn ours(args: &Args, kubeconfig: &Path) -> anyhow::Result<Self> {
        let port = free_port()?;
        let mut command = Command::new(args.binary.as_deref().unwrap_or(Path::new(BINARY)));
        command.args(["run", "--cronjob-controller=all", "--metrics-bind-address=0", "--log-level=info"]);
        command.args(our_flags(args));
        command.arg("--leader-elect=false");
        command.arg(format!("--health-probe-bind-address=127.0.0.1:{port}"));
        command.arg("--kubeconfig").arg(kubeconfig).stdout(Stdio::null());
        Ok(Self { process: Process::start("ours", &mut command)?, probes: port })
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

    /// Waits until `/readyz` succeeds.
    pub(crate) async fn ready(&mut self) -> anyhow::Result<()> {
        let clock = Clock::system();
        let until = clock.mono() + PATIENCE;
        while !matches!(get_plain(self.probes, "/readyz").await, Ok((200, _))) {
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
