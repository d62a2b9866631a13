//! The API server of one measurement, in processes of its own.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{bail, ensure};
use cronjob_controller::cluster::Clients;
use kube::Client;
use serde_json::json;
use tempfile::TempDir;

use super::args::{Args, Choice, Scenario};
use super::counts::Counts;
use super::process::{Process, Usage, usage};
use super::support::controlplane::{ControlPlane, Options};
use super::support::guardian::Guardian;

/// The binary under test, of the profile of this benchmark.
pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_cronjob-controller");

/// The account of deploy/install-replace.yaml, and its namespace.
pub(crate) const ACCOUNT: &str = "cronjob-controller";
pub(crate) const SYSTEM: &str = "cronjob-controller-system";

/// Changes that the sandbox remembers where it is to forget them.
pub(crate) const WATCH_HISTORY: usize = 1_000;

pub(crate) struct Server {
    kind: Kind,
    folder: TempDir,
    /// Of an administrator.
    admin: PathBuf,
    /// The folder holds credentials, which must not stay when we are killed.
    _guardian: Guardian,
}

enum Kind {
    Sandbox(Process),
    Real(Box<ControlPlane>),
}

impl Server {
    /// Starts an empty one.
    pub(crate) async fn start(args: &Args) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new().prefix("herd-").tempdir()?;
        let guardian = Guardian::new(folder.path());
        let (kind, admin) = match args.server {
            Choice::Sandbox => {
                let kubeconfig = folder.path().join("kubeconfig");
                let mut command = Command::new(BINARY);
                command.args(["sandbox", "--server-only", "--kubeconfig"]).arg(&kubeconfig).stdout(Stdio::piped());
                if args.scenario == Scenario::Memory {
                    command.arg(format!("--watch-history={WATCH_HISTORY}"));
                }
                let mut process = Process::start("sandbox", &mut command)?;
                process.first_line()?;
                (Kind::Sandbox(process), kubeconfig)
            }
            Choice::Real => {
                let plane = ControlPlane::start(Options::without_accounts()).await;
                let kubeconfig = plane.admin_kubeconfig();
                (Kind::Real(Box::new(plane)), kubeconfig)
            }
        };
        Ok(Self { kind, folder, admin, _guardian: guardian })
    }

    /// The kubeconfig of subjects.
    pub(crate) fn kubeconfig(&self) -> &Path {
        &self.admin
    }

    /// A kubeconfig for the same server by way of a port on loopback; plain HTTP only.
    pub(crate) fn kubeconfig_through(&self, port: u16) -> anyhow::Result<PathBuf> {
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "it",
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
            "clusters": [{"name": "it", "cluster": {"server": format!("http://127.0.0.1:{port}")}}],
            "users": [{"name": "it", "user": {}}],
        });
        let path = self.folder.path().join(format!("through-{port}.kubeconfig"));
        std::fs::write(&path, config.to_string())?;
        Ok(path)
    }

    /// Host and port.
    pub(crate) async fn address(&self) -> anyhow::Result<String> {
        Ok(self.admin_clients().await?.host)
    }

    /// Clients with the production transport, of an administrator: each call makes new connections.
    pub(crate) async fn admin_clients(&self) -> anyhow::Result<Clients> {
        Ok(crate::support::connect::clients_of(&self.admin).await?)
    }

    /// Its processes.
    pub(crate) fn pids(&self) -> Vec<u32> {
        match &self.kind {
            Kind::Sandbox(process) => vec![process.pid()],
            Kind::Real(plane) => plane.pids(),
        }
    }

    /// CPU and memory of its processes together.
    pub(crate) fn usage(&self) -> anyhow::Result<Usage> {
        usage(&self.pids())
    }

    /// Waits until the counts of requests stand still for two seconds, and returns them.
    pub(crate) async fn quiet(&self, client: &Client, patience: Duration) -> anyhow::Result<Counts> {
        let mut before = Counts::of(client).await?;
        for _ in 0..patience.as_secs() / 2 {
            tokio::time::sleep(Duration::from_secs(2)).await;
            let now = Counts::of(client).await?;
            if now == before {
                return Ok(now);
            }
            before = now;
        }
        bail!("requests did not end within {patience:?}")
    }
}

/// A port that nobody listens on.
pub(crate) fn free_port() -> anyhow::Result<u16> {
    let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
    ensure!(port > 0, "no free port");
    Ok(port)
}
