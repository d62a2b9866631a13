//! One etcd, two API servers behind a balancer, a fake kubelet and two replicas of the controller.
//!
//! ```text
//! replicas ── balancer ─┬─ proxy ── first server ─────────── etcd
//!                       └─ proxy ── second server ── proxy ──┘
//! ```
//!
//! The test's own clients and the kubelet use the first server directly.

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde_json::{Value, json};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio_util::task::TaskTracker;

use super::balancer::{Balancer, Targets};
use super::stored::Creations;
use crate::proxy::{Mode, Proxy};
use crate::support::controlplane::{ControlPlane, Options, free_ports};
use crate::support::kubelet;
use crate::support::process::signal;
use crate::support::turns::{self, Load};

const REPLICAS: [&str; 2] = ["replica-0", "replica-1"];
const LEASE: &str = "cronjob-controller";
const RECONNECTING: &str = "reconnecting, because an API server has failed";
/// With `default`, these are eight. They need not exist.
const OTHER_NAMESPACES: [&str; 7] = ["a", "b", "c", "d", "e", "f", "g"];
const KUBERNETES_CONTROLLERS: &str = "kubernetes-cronjob,kubernetes-job,kubernetes-ttl-after-finished";

/// Limits the clusters that run at a time.
static CLUSTERS: Semaphore = Semaphore::const_new(3);

/// What the replicas run. In no case do they poll for a missing API, which would keep their connections in use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Controllers {
    /// Kubernetes' CronJobs, and all Jobs.
    Kubernetes,
    /// Kubernetes' CronJobs, and the Jobs whose `managedBy` names us.
    MarkedJobs,
    /// Volcano's CronJobs too. Its CRDs are installed.
    WithVolcano,
}

/// Which connections the replicas use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    /// One HTTP/2 connection for the requests, and one for all watches.
    Http2,
    /// The replicas have eight `--namespaces`, and so two HTTP/2 connections for watches.
    EightNamespaces,
    /// The servers offer only HTTP/1.1, as some proxies do.
    Http1,
    /// Like `Http2`. A server that shuts down sends GOAWAY, and then serves its open watches until the test ends.
    SlowShutdown,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Server {
    First,
    Second,
}

/// The server on which each of a replica's three connections begins.
#[derive(Clone, Copy)]
pub(super) struct Placement {
    pub(super) lease: Server,
    pub(super) requests: Server,
    pub(super) watches: Server,
}

impl Placement {
    pub(super) const fn all_on(server: Server) -> Self {
        Self { lease: server, requests: server, watches: server }
    }
}

struct ApiServer {
    pid: u32,
    port: u16,
    /// The URL at which it reaches etcd.
    etcd: String,
    /// Between the balancer and this server.
    network: Proxy,
}

pub(super) struct Cluster {
    pub(super) plane: ControlPlane,
    pub(super) admin: kube::Client,
    pub(super) jobs: Creations,
    pub(super) pods: Creations,
    servers: [ApiServer; 2],
    /// Between the second server and etcd.
    second_to_etcd: Proxy,
    balancer: Balancer,
    /// The pids, in the order of [`REPLICAS`].
    replicas: Vec<u32>,
    _permit: SemaphorePermit<'static>,
}

impl Cluster {
    /// Returns once a replica leads.
    pub(super) async fn start(placement: Placement, controllers: Controllers) -> Self {
        Self::start_with(placement, controllers, Transport::Http2).await
    }

    /// Like [`Self::start`], with other connections.
    pub(super) async fn start_with(placement: Placement, controllers: Controllers, transport: Transport) -> Self {
        let permit = CLUSTERS.acquire().await.unwrap();
        turns::take(Load::Timed);
        let mut cluster = Self::without_replicas(transport, permit).await;
        if controllers == Controllers::WithVolcano {
            let crds = concat!(env!("CARGO_MANIFEST_DIR"), "/config/crd");
            cluster.plane.kubectl_ok(&["create", "--filename", crds]);
            cluster.plane.kubectl_ok(&["wait", "--for=condition=Established", "--filename", crds]);
        }
        // A replica opens its connection for watches when it starts, and that for requests when it becomes the leader.
        // So the test holds the Lease until the watches are in place.
        let spec = json!({"holderIdentity": "test", "leaseDurationSeconds": 3600});
        let metadata = json!({"name": LEASE});
        let lease =
            json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec});
        cluster.plane.send("create", &lease);
        cluster.balancer.set(cluster.targets(placement.lease, placement.watches));
        for name in REPLICAS {
            cluster.start_replica(name, controllers, transport).await;
        }
        cluster.balancer.set(cluster.targets(placement.lease, placement.requests));
        cluster.plane.ctl(&format!(r#"patch lease {LEASE} --type=merge --patch={{"spec":{{"holderIdentity":""}}}}"#));
        let has_leader = || (!cluster.logged("became leader").is_empty()).then_some(());
        cluster.plane.eventually(REPLICAS[0], "a leader", has_leader).await;
        cluster
    }

    async fn without_replicas(transport: Transport, permit: SemaphorePermit<'static>) -> Self {
        let mut options = Options::without_accounts();
        match transport {
            Transport::Http1 => options.apiserver.push("--disable-http2-serving".to_owned()),
            // This is also the time for which a server that shuts down waits for its requests.
            Transport::SlowShutdown => options.apiserver.push("--request-timeout=20m".to_owned()),
            Transport::Http2 | Transport::EightNamespaces => {}
        }
        let (mut plane, tasks) = (ControlPlane::start(options).await, TaskTracker::new());
        let first_address = address_of(&plane.server);
        let first = ApiServer {
            pid: plane.pids()[1],
            port: first_address.port(),
            etcd: plane.etcd.clone(),
            network: Proxy::start(first_address, &tasks).await,
        };
        let second_to_etcd = Proxy::start(address_of(&plane.etcd), &tasks).await;
        let (etcd, [port]) = (format!("http://{}", second_to_etcd.address), free_ports());
        let second = ApiServer {
            pid: plane.start_api_server("second-apiserver", &etcd, port).await,
            port,
            etcd,
            network: Proxy::start(SocketAddr::new(first_address.ip(), port), &tasks).await,
        };
        let targets = Targets { http2: first.network.address, http1: first.network.address, delay: Duration::ZERO };
        let admin = plane.client().await;
        tasks.spawn(kubelet::run(admin.clone()));
        Self {
            admin,
            jobs: Creations::watch(&plane.etcd, "jobs", &tasks),
            pods: Creations::watch(&plane.etcd, "pods", &tasks),
            plane,
            servers: [first, second],
            second_to_etcd,
            balancer: Balancer::start(targets, &tasks).await,
            replicas: Vec::new(),
            _permit: permit,
        }
    }

    /// Starts a replica with the default Lease, and waits until it has filled its caches.
    async fn start_replica(&mut self, name: &str, controllers: Controllers, transport: Transport) {
        // Each API has a cache of CronJobs and one of Jobs. The Pods have one more.
        let (volcano, job_controller, mut caches) = match controllers {
            Controllers::Kubernetes => ("", "all", 3),
            Controllers::MarkedJobs => ("", "marked", 3),
            Controllers::WithVolcano => (",volcano-cronjob", "all", 5),
        };
        let built = || env!("CARGO_BIN_EXE_cronjob-controller").into();
        let mut command = Command::new(std::env::var_os("CRONJOB_FAILED_SERVER_BINARY").unwrap_or_else(built));
        command.env_clear().args([
            "run",
            &format!("--controllers={KUBERNETES_CONTROLLERS}{volcano}"),
            "--metrics-bind-address=0",
            "--health-probe-bind-address=0",
            "--logging-format=json",
            "--cronjob-controller=all",
            &format!("--job-controller={job_controller}"),
            &format!("--kubeconfig={}", self.plane.admin_kubeconfig().display()),
            &format!("--master=https://{}", self.balancer.address),
        ]);
        if transport == Transport::EightNamespaces {
            command.arg(format!("--namespaces=default,{}", OTHER_NAMESPACES.join(",")));
            command.arg(format!("--leader-elect-resource-name={LEASE}"));
            caches *= 1 + OTHER_NAMESPACES.len();
        }
        self.replicas.push(self.plane.spawn(name, &mut command));
        let has_synced = || (self.plane.logged(name).matches("cache synced").count() >= caches).then_some(());
        self.plane.eventually(name, "the caches", has_synced).await;
    }

    fn targets(&self, http1: Server, http2: Server) -> Targets {
        Targets { http1: self.network(http1).address, http2: self.network(http2).address, delay: Duration::ZERO }
    }

    /// The proxy between the balancer and `server`.
    pub(super) fn network(&self, server: Server) -> &Proxy {
        &self.servers[server as usize].network
    }

    /// Sends all new connections to `server`.
    pub(super) fn route_to(&self, server: Server) {
        self.balancer.set(self.targets(server, server));
    }

    /// Sends all new connections to `server`, but only after `delay`.
    pub(super) fn route_slowly_to(&self, server: Server, delay: Duration) {
        self.balancer.set(Targets { delay, ..self.targets(server, server) });
    }

    /// Lets the second server read a Pod from etcd. It pings etcd only after 30 s without a response on that connection,
    /// and so notices no freeze for that long.
    pub(super) fn use_etcd_of_second(&self) {
        let server = format!("https://{}:{}", address_of(&self.plane.server).ip(), self.servers[1].port);
        self.plane.ctl(&format!("--server={server} get pod none --ignore-not-found"));
    }

    /// Changes the second server's connection to etcd. The balancer reacts at once.
    pub(super) fn disturb_etcd_of_second(&self, mode: Mode) {
        self.second_to_etcd.set(mode);
        self.route_to(Server::First);
    }

    /// Sends new connections for requests and watches to `server`, and those for the Lease to the first.
    pub(super) fn route_requests_and_watches_to(&self, server: Server) {
        self.balancer.set(self.targets(Server::First, server));
    }

    /// Stops the leader, and waits until the standby has taken over.
    pub(super) async fn fail_over(&self) {
        let leader = REPLICAS.iter().position(|name| self.plane.logged(name).contains("became leader")).unwrap();
        signal(self.replicas[leader], "TERM");
        let has_new_leader = || (self.logged("became leader").len() == 2).then_some(());
        self.plane.eventually(REPLICAS[1 - leader], "a new leader", has_new_leader).await;
    }

    /// Ends all faults of the proxies.
    pub(super) fn repair(&self) {
        for proxy in [&self.second_to_etcd, self.network(Server::First), self.network(Server::Second)] {
            proxy.set(Mode::Open);
        }
    }

    /// Makes the second server send GOAWAY on all its connections, by beginning its shutdown. New connections go to the
    /// first. It needs [`Transport::SlowShutdown`].
    pub(super) fn send_goaway_from_second(&self) {
        self.route_to(Server::First);
        signal(self.servers[Server::Second as usize].pid, "TERM");
    }

    /// Kills `server` and starts it again. New connections go to the other server.
    pub(super) async fn restart(&mut self, server: Server) {
        self.route_to(if server == Server::First { Server::Second } else { Server::First });
        let ApiServer { pid, port, etcd, .. } = &mut self.servers[server as usize];
        self.plane.kill(*pid);
        *pid = self.plane.start_api_server(&format!("restarted-{port}"), etcd, *port).await;
    }

    /// The connection of each reconnect that a replica has logged, sorted.
    pub(super) fn reconnects(&self) -> Vec<String> {
        let warnings = self.logged(RECONNECTING);
        let mut connections: Vec<_> = warnings.iter().map(|line| line["connection"].as_str().unwrap().into()).collect();
        connections.sort();
        connections
    }

    /// The seconds from each reconnect of `connection` to the next.
    pub(super) fn seconds_between_reconnects(&self, connection: &str) -> Vec<f64> {
        let mut warnings = self.logged(RECONNECTING);
        warnings.retain(|line| line["connection"] == connection);
        let time = |line: &Value| line["timestamp"].as_str().unwrap().parse::<DateTime<Utc>>().unwrap();
        warnings.windows(2).map(|pair| (time(&pair[1]) - time(&pair[0])).as_seconds_f64()).collect()
    }

    /// The lines in the replicas' logs whose message begins with `start`.
    pub(super) fn logged(&self, start: &str) -> Vec<Value> {
        let logs = self.logs();
        let lines = logs.lines().filter_map(|line| line.parse::<Value>().ok());
        lines.filter(|line| line["message"].as_str().is_some_and(|message| message.starts_with(start))).collect()
    }

    fn logs(&self) -> String {
        REPLICAS.map(|name| self.plane.logged(name)).join("\n")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.logs());
        }
    }
}

fn address_of(url: &str) -> SocketAddr {
    url.split_once("://").unwrap().1.parse().unwrap()
}
