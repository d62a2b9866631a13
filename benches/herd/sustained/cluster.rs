//! The processes of one run, and what the kernel and the API server count of them.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use cronjob_controller::cluster::Clients;
use cronjob_controller::model::WallTime;
use futures::FutureExt;
use http::Method;
use kube::Client;
use serde_json::{Value, json};

use super::super::args::Args;
use super::super::counts::{Counts, allocated_bytes, server_metrics};
use super::super::figures::ratio;
use super::super::process::{Usage, usage};
use super::super::server::{ACCOUNT, BINARY, SYSTEM};
use super::super::support::controlplane::{ControlPlane, Options, free_ports};
use super::super::support::scheduler::create_node;
use super::super::support::web::get_plain;
use super::super::world::{JSON, each, send};
use super::Subject;
use super::ledger::Observer;
use super::receiver::Receiver;
use super::record::{Minute, OTHERS, OURS};

const CONTROLLERS: &str = "cronjob-controller,job-controller,garbage-collector-controller";
const UNTHROTTLED: [&str; 5] = [
    "--kube-api-qps=1000000",
    "--kube-api-burst=1000000",
    "--concurrent-cron-job-syncs=64",
    "--concurrent-job-syncs=64",
    "--concurrent-gc-syncs=64",
];
const WAITS: &str = "api_request_wait_seconds";
/// Half of what a Node holds.
const RUNS_PER_NODE: usize = 55;
const POLL: Duration = Duration::from_millis(200);
/// Two minutes.
const POLLS: usize = 600;

pub(super) struct Cluster {
    plane: ControlPlane,
    admin: Client,
    /// By the name of the log.
    processes: Vec<(String, u32)>,
    receiver: Receiver,
    leader_metrics_port: Option<u16>,
}

/// Totals since the start.
pub(super) struct Sample {
    requests: Counts,
    kubelet: Counts,
    server_allocated_bytes: f64,
    usage: BTreeMap<String, Usage>,
}

impl Cluster {
    /// Returns when the garbage collector works and our first replica leads.
    pub(super) async fn start(args: &Args, subject: Subject, rate: usize) -> anyhow::Result<Self> {
        let mut plane = ControlPlane::start(Options::without_accounts()).await;
        let flags: &[&str] = if subject == Subject::Unthrottled { &UNTHROTTLED } else { &[] };
        plane.start_controller_manager(CONTROLLERS, flags);
        let names = ["etcd", "kube-apiserver", "kube-controller-manager"].map(str::to_owned);
        let processes = names.into_iter().zip(plane.pids()).collect();
        let mut this = Self {
            admin: plane.client().await,
            plane,
            processes,
            receiver: Receiver::start().await?,
            leader_metrics_port: None,
        };
        this.plane.start_scheduler(args.sustained.scheduler_qps);
        this.processes.extend(this.plane.pids().last().map(|pid| ("kube-scheduler".to_owned(), *pid)));
        let nodes = 1 + (rate + OTHERS).div_ceil(RUNS_PER_NODE);
        let create = |number| create_node(this.admin.clone(), format!("node-{number}")).map(Ok);
        each(nodes, 16, create).await?;
        if subject.is_ours() {
            let binary = if subject == Subject::OtherBuild { &args.against } else { &args.binary };
            this.install(args, binary.as_deref().unwrap_or(Path::new(BINARY))).await?;
        }
        this.wait_for_garbage_collector().await?;
        Ok(this)
    }

    /// New connections of an administrator, whom API Priority and Fairness exempts.
    pub(super) async fn clients(&self) -> anyhow::Result<Clients> {
        Ok(crate::support::connect::clients_of(&self.plane.admin_kubeconfig()).await?)
    }

    fn spawn(&mut self, name: &str, command: &mut Command) {
        self.processes.push((name.to_owned(), self.plane.spawn(name, command)));
    }

    /// Applies the manifest, and runs the container of its Deployment as processes with its service account.
    async fn install(&mut self, args: &Args, binary: &Path) -> anyhow::Result<()> {
        let manifest = args.sustained.manifest.display().to_string();
        let applied = self.plane.kubectl(&["create", "--validate=false", "-f", &manifest]);
        ensure!(applied.status.success(), "--manifest {manifest}: {}", String::from_utf8_lossy(&applied.stderr));
        let deployment = get(&self.admin, &format!("/apis/apps/v1/namespaces/{SYSTEM}/deployments/{ACCOUNT}")).await?;
        let flags = deployment["spec"]["template"]["spec"]["containers"][0]["args"].clone();
        let flags: Vec<String> = serde_json::from_value(flags).context("the Deployment has no args")?;
        let kubeconfig = self.plane.service_account_kubeconfig("account", SYSTEM, ACCOUNT);
        let configuration = self.plane.path("configuration.json");
        std::fs::write(&configuration, self.receiver.webhook.configuration(&self.plane.path("url"))?.to_string())?;
        for replica in 0..args.replicas {
            let [probes, metrics] = free_ports();
            self.leader_metrics_port.get_or_insert(metrics);
            let mut command = Command::new(binary);
            command.args(&flags).arg("--kubeconfig").arg(&kubeconfig).args([
                format!("--config={}", configuration.display()),
                format!("--leader-elect-resource-namespace={SYSTEM}"),
                format!("--health-probe-bind-address=127.0.0.1:{probes}"),
                format!("--metrics-bind-address=127.0.0.1:{metrics}"),
                "--metrics-secure=false".to_owned(),
            ]);
            let name = if replica == 0 { OURS.to_owned() } else { format!("standby-{replica}") };
            self.spawn(&name, &mut command);
            let leases = format!("/apis/coordination.k8s.io/v1/namespaces/{SYSTEM}/leases/{ACCOUNT}");
            let is_ready = async |client: &Client| {
                matches!(get_plain(probes, "/readyz").await, Ok((200, _))) && get(client, &leases).await.is_ok()
            };
            self.wait_until(&format!("{name} is ready and the Lease is held"), is_ready).await?;
        }
        Ok(())
    }

    /// The garbage collector is the last controller to start. It works once it deletes an object whose owner is missing.
    async fn wait_for_garbage_collector(&mut self) -> anyhow::Result<()> {
        const PATH: &str = "/api/v1/namespaces/kube-system/configmaps";
        let owner = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "missing", "uid": "missing"});
        let orphan = json!({"metadata": {"name": "orphan", "ownerReferences": [owner]}});
        send(&self.admin, Method::POST, PATH, JSON, orphan.to_string()).await?;
        let path = format!("{PATH}?fieldSelector=metadata.name%3Dorphan");
        let is_gone = async |client: &Client| get(client, &path).await.is_ok_and(|list| list["items"][0].is_null());
        self.wait_until("the garbage collector works", is_gone).await
    }

    async fn wait_until(&mut self, what: &str, holds: impl AsyncFn(&Client) -> bool) -> anyhow::Result<()> {
        for _ in 0..POLLS {
            self.check()?;
            if holds(&self.admin).await {
                return Ok(());
            }
            tokio::time::sleep(POLL).await;
        }
        bail!("timed out waiting until {what}")
    }

    /// Fails when a process has ended.
    pub(super) fn check(&mut self) -> anyhow::Result<()> {
        for (name, pid) in &self.processes {
            if self.plane.has_ended(*pid) {
                let log = self.plane.logged(name);
                let lines: Vec<_> = log.lines().collect();
                bail!("{name} has ended: {}", lines[lines.len().saturating_sub(20)..].join("\n"));
            }
        }
        Ok(())
    }

    pub(super) fn failure_received_at(&self) -> Option<WallTime> {
        self.receiver.failure_received_at()
    }

    /// The mean wait of our leader's requests in each stage that they have reached.
    pub(super) async fn mean_stage_waits(&self) -> anyhow::Result<BTreeMap<String, f64>> {
        let Some(port) = self.leader_metrics_port else { return Ok(BTreeMap::new()) };
        let (code, metrics) = get_plain(port, "/metrics").await?;
        ensure!(code == 200, "the leader's metrics: {code}");
        let by_stage = |suffix: &str| -> BTreeMap<&str, f64> {
            let prefix = format!("{WAITS}_{suffix}{{stage=\"");
            let series = metrics.lines().filter_map(|line| line.strip_prefix(&prefix)?.split_once("\"} "));
            series.filter_map(|(stage, value)| Some((stage, value.parse().ok()?))).collect()
        };
        let counts = by_stage("count");
        let mean = |(stage, sum): (&str, f64)| Some((stage.to_owned(), ratio(sum, *counts.get(stage)?)?));
        Ok(by_stage("sum").into_iter().filter_map(mean).collect())
    }

    /// The number of alarms since the last call.
    pub(super) fn take_alarms(&self) -> usize {
        self.receiver.take()
    }

    /// By the name of the process.
    pub(super) fn usage(&self) -> anyhow::Result<BTreeMap<String, Usage>> {
        let processes = self.processes.iter().cloned().chain([("benchmark".to_owned(), std::process::id())]);
        processes.map(|(name, pid)| Ok((name, usage(&[pid])?))).collect()
    }

    pub(super) async fn sample(&self, observer: &Observer) -> anyhow::Result<Sample> {
        let usage = self.usage()?;
        let kubelet = observer.kubelet_requests();
        let metrics = server_metrics(&self.admin).await?;
        let server_allocated_bytes = allocated_bytes(&metrics)?;
        Ok(Sample { requests: Counts::of_everything(&metrics), kubelet, server_allocated_bytes, usage })
    }

    pub(super) fn keep_logs(&self, folder: &Path) -> anyhow::Result<()> {
        std::fs::create_dir_all(folder)?;
        for (name, _) in &self.processes {
            std::fs::copy(self.plane.log(name), folder.join(format!("{name}.log")))?;
        }
        Ok(())
    }
}

impl Sample {
    /// Enters in `minute` what was spent since `before`.
    pub(super) fn charge(&self, before: &Self, minute: &mut Minute) {
        minute.requests = self.requests.since(&before.requests).0;
        minute.kubelet_requests = self.kubelet.since(&before.kubelet).0;
        minute.server_allocated_bytes = self.server_allocated_bytes - before.server_allocated_bytes;
        for ((name, now), before) in self.usage.iter().zip(before.usage.values()) {
            minute.cpu_s.insert(name.clone(), now.cpu_s - before.cpu_s);
            minute.resident_mib.insert(name.clone(), now.resident_mib);
        }
    }
}

async fn get(client: &Client, path: &str) -> anyhow::Result<Value> {
    Ok(serde_json::from_slice(&send(client, Method::GET, path, JSON, "").await?)?)
}
