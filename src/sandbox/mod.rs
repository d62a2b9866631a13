//! An in-process Kubernetes API server, with simulated Job controllers and a simulated kubelet.
//!
//! Begin with [`Sandbox`], the handle to all of it. A request reaches the [`service`], either directly from a
//! `kube::Client` or over HTTP from kubectl, and is parsed into a [`call::Call`]. It passes the injected [`faults`], is
//! applied to the [`store`], which does no I/O, and is counted in [`counters`]. [`runner`] and [`kubelet`] simulate
//! Jobs and Pods.
//!
//! Time comes from a [`Clock`] and random numbers from a seed, so with tokio's time paused a run is repeatable byte for
//! byte.

pub mod admission;
pub mod body;
pub mod call;
pub mod counters;
pub mod discovery;
pub mod events;
pub mod faults;
mod feed;
pub mod ids;
pub mod kubelet;
mod openapi;
pub mod options;
mod outside;
pub mod patch;
pub mod render;
pub mod resources;
pub mod runner;
pub mod selector;
pub mod server;
pub mod service;
mod shared;
pub mod status;
pub mod store;
pub mod strategic;
pub mod table;
pub mod tap;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use counters::Counters;
use faults::{Faults, Hold};
use resources::Resource;
use runner::RunnerOptions;
use service::SandboxService;
use shared::Shared;
use store::Store;

use crate::clock::Clock;

/// The batch size of one garbage collection pass.
const GC_BATCH: usize = 1000;

/// The configuration of a sandbox.
#[derive(Debug, Clone)]
pub struct Options {
    /// Namespaces to create at startup, in addition to the standard ones.
    pub namespaces: Vec<String>,
    /// How many changes are kept for each resource. A request for an older resource version gets 410 Gone.
    pub log_limit: usize,
    /// The wall time between two passes of garbage collection and namespace deletion in [`Sandbox::run_background`].
    pub gc_every: Duration,
    /// How long Events are kept, in wall time, like kube-apiserver's `--event-ttl`.
    pub event_ttl: Duration,
    /// The first resource version, at least 1. If it is higher than those of an earlier server at the same address,
    /// watches that resume from that server's versions get 410 Gone.
    pub first_revision: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            namespaces: Vec::new(),
            log_limit: 50_000,
            gc_every: Duration::from_secs(1),
            event_ttl: Duration::from_secs(3600),
            first_revision: 1,
        }
    }
}

/// An in-process API server. It is cheap to clone, and all clones are the same server.
#[derive(Debug, Clone)]
pub struct Sandbox {
    shared: Arc<Shared>,
    options: Arc<Options>,
}

impl Sandbox {
    /// Creates an empty server with the namespaces `default`, `kube-system`, `kube-public` and `kube-node-lease`, and
    /// those in `options`.
    pub fn new(clock: Clock, seed: u64, options: Options) -> Self {
        let shared = Arc::new(Shared::new(clock, seed, Store::new(options.log_limit, options.first_revision)));
        let standard = ["default", "kube-node-lease", "kube-public", "kube-system"];
        shared.write(|store, moment| {
            for name in standard.into_iter().chain(options.namespaces.iter().map(String::as_str)) {
                store.ensure_namespace(name, moment);
            }
        });
        Self { shared, options: Arc::new(options) }
    }

    /// Returns the server as a tower service for HTTP requests.
    pub fn service(&self) -> SandboxService {
        SandboxService::new(self.shared.clone())
    }

    /// Like [`Sandbox::service`], for a named client. Faults can be limited to that client ([`faults::Fault::client`]),
    /// and a [`tap::Tap`] receives the name with each request.
    pub fn service_of(&self, client: &str) -> SandboxService {
        self.service().for_client(client)
    }

    /// Like [`Sandbox::service_of`], but no faults are injected into its requests. It represents other programs, which
    /// have their own connections.
    pub fn service_without_faults(&self, client: &str) -> SandboxService {
        self.service().for_client(client).without_faults()
    }

    /// Registers `tap` to observe all further writes and requests. A server has at most one tap; returns false, and
    /// keeps the earlier one, if one is already registered.
    pub fn listen(&self, tap: Arc<dyn tap::Tap>) -> bool {
        self.shared.taps.set(tap)
    }

    /// Returns a client that calls this server without a socket. Like every kube client, it needs a tokio runtime.
    pub fn client(&self) -> kube::Client {
        kube::Client::new(self.service(), "default")
    }

    /// Serves HTTP until `shutdown` is cancelled, then closes the watches and lets the other requests finish.
    /// [`server::kubeconfig`] generates a kubeconfig for the listener's address.
    pub async fn serve(&self, listener: TcpListener, shutdown: CancellationToken) {
        // The CLI commands read the time from the `Date` header, because the server's clock may be accelerated.
        let clock = self.shared.clock.clone();
        let service = tower::util::MapResponse::new(self.service(), move |mut response: http::Response<_>| {
            let date = http::HeaderValue::try_from(clock.wall().format("%a, %d %b %Y %T GMT").to_string());
            response.headers_mut().extend(date.map(|date| (http::header::DATE, date)));
            response
        });
        let serving = server::serve(listener, service, shutdown.clone());
        tokio::pin!(serving);
        tokio::select! {
            biased;
            () = serving.as_mut() => return,
            () = shutdown.cancelled() => self.cut_watches(),
        }
        serving.await;
    }

    /// Calls `read` with the store locked.
    pub fn with_store<T>(&self, read: impl FnOnce(&Store) -> T) -> T {
        self.shared.read(read)
    }

    /// Returns an object as it is stored, or `None` if it does not exist.
    pub fn get(&self, resource: &Resource, namespace: &str, name: &str) -> Option<Value> {
        self.shared.read(|store| store.get(resource, namespace, name))
    }

    /// Stores `object` without defaulting or validation, as a server of another Kubernetes release might have left it.
    /// No uid or timestamps are added. Returns true if it replaced an object of the same name.
    pub fn store_unvalidated(&self, resource: &Resource, object: &Value) -> bool {
        self.shared.write(|store, _| store.overwrite(resource, object))
    }

    /// Sets the text that `kubectl logs` shows for a container.
    pub fn set_log(&self, namespace: &str, pod: &str, container: &str, text: &str) {
        self.shared.write(|store, _| store.set_log(namespace, pod, container, text));
    }

    /// Discards the change history up to `revision`. A watch or list that resumes from an earlier one gets 410 Gone.
    pub fn compact(&self, revision: u64) {
        self.shared.write(|store, _| store.compact(revision));
    }

    /// Returns the request counters.
    pub fn requests(&self) -> &Counters {
        &self.shared.counters
    }

    /// Returns the fault injector, with which faults are installed and removed.
    pub fn faults(&self) -> &Faults {
        &self.shared.faults
    }

    /// Simulates a stale watch cache: watches of `resource` deliver no changes after the current revision until the
    /// hold is released. With [`Hold::lists`], lists are served from that revision too.
    pub fn hold_cache(&self, resource: &'static Resource, hold: Hold) {
        let revision = self.shared.read(Store::revision);
        self.shared.faults.hold(resource, revision, hold, self.shared.clock.mono());
    }

    /// Releases a hold set by [`Sandbox::hold_cache`] or by a stale-cache fault.
    pub fn release_cache(&self, resource: &'static Resource) {
        self.shared.faults.release(resource);
        self.shared.notify_all_watches();
    }

    /// Ends every open watch, without an error.
    pub fn cut_watches(&self) {
        self.shared.faults.cut_watches();
        self.shared.notify_all_watches();
    }

    /// Removes every fault and releases every held cache.
    pub fn heal(&self) {
        self.shared.faults.clear();
        self.shared.notify_all_watches();
    }

    /// Runs one garbage collection pass and returns how many objects it wrote or removed. Objects that become garbage
    /// as a result are left to the next pass.
    pub fn gc_step(&self) -> usize {
        self.shared.write(|store, moment| store.gc_step(moment.now, GC_BATCH))
    }

    /// Runs one pass of emptying terminating namespaces. Returns how many objects it wrote or removed.
    pub fn namespace_step(&self) -> usize {
        self.shared.write(|store, moment| store.namespace_step(moment.now))
    }

    /// Removes the Events that have not been written for [`Options::event_ttl`], and returns their number.
    pub fn expire_events(&self) -> usize {
        let ttl = chrono::TimeDelta::from_std(self.options.event_ttl).unwrap_or(chrono::TimeDelta::MAX);
        self.shared.write(|store, moment| store.expire_events(moment.now, ttl))
    }

    /// Simulates `batch/v1` and Volcano Jobs by writing their statuses, until `cancel` is cancelled. With
    /// [`RunnerOptions::job_controller`], `batch/v1` Jobs are left to a real controller and Pods are simulated instead.
    pub async fn run_jobs(&self, options: RunnerOptions, seed: u64, cancel: CancellationToken) {
        let nodes = async {
            if options.job_controller {
                kubelet::run(self.shared.clone(), options, seed, cancel.clone()).await;
            }
        };
        tokio::join!(runner::run(self.shared.clone(), options, seed, cancel.clone()), nodes);
    }

    /// Runs a cluster's housekeeping until `cancel` is cancelled: garbage collection, namespace deletion and the expiry
    /// of Events.
    pub async fn run_background(&self, cancel: CancellationToken) {
        let every = self.shared.clock.lasting(self.options.gc_every);
        loop {
            tokio::select! {
                biased;
                () = cancel.cancelled() => return,
                () = tokio::time::sleep(every) => {}
            }
            while self.gc_step() > 0 {
                // Let other tasks run between batches.
                tokio::task::yield_now().await;
            }
            self.namespace_step();
            self.expire_events();
        }
    }
}
