//! The flags of `run` for its HTTP ports and its graceful shutdown, and the setup of those ports.
//!
//! By default there are two ports. Metrics and status pages are served over TLS, to clients that the API server
//! authenticates and authorizes. Health probes are served over plain HTTP, because the kubelet sends no token. Both can
//! share one port only with `--metrics-secure=false`.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use clap::{ArgAction, Args};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::values::{BindAddress, Contradiction, parse_duration};
use crate::clock::Clock;
use crate::telemetry::{
    Access, Certificate, CertificateSource, Flag, PortMetrics, Probes, Registry, Reviewer, Status, health_router,
    metrics_router, pages_router, serve,
};

/// The paths of the metrics port, as listed on `/statusz`.
const PATHS: &str = "/flagz /metrics /statusz";

/// Flags about the ports and the end of the process.
#[derive(Debug, Args)]
#[command(next_help_heading = "Operation")]
pub(super) struct ServingArgs {
    /// Address for /metrics, /statusz and /flagz. ":PORT" listens on all interfaces; 0 disables it.
    #[arg(long, value_name = "ADDRESS", default_value = ":8443")]
    pub(super) metrics_bind_address: BindAddress,

    /// Serve metrics over HTTPS. Clients need a bearer token with get permission on the path.
    ///
    /// TokenReview and SubjectAccessReview results are cached for up to a minute. false serves plain HTTP without
    /// authentication.
    #[arg(long, value_name = "BOOL", default_value = "true", default_missing_value = "true", num_args = 0..=1, require_equals = true, action = ArgAction::Set)]
    pub(super) metrics_secure: bool,

    /// PEM file with the certificate chain of the metrics port. Default: a self-signed certificate.
    ///
    /// Reloaded within 10 seconds of a change. If it is invalid, the previous certificate stays in use, or a
    /// self-signed one at startup.
    #[arg(long, value_name = "FILE")]
    pub(super) tls_cert_file: Option<PathBuf>,

    /// PEM file with the private key for --tls-cert-file.
    #[arg(long, value_name = "FILE")]
    pub(super) tls_private_key_file: Option<PathBuf>,

    /// Address for /healthz, /livez and /readyz (plain HTTP); 0 disables it.
    #[arg(long, value_name = "ADDRESS", default_value = ":8081")]
    pub(super) health_probe_bind_address: BindAddress,

    /// How long running reconciles may continue after SIGTERM.
    ///
    /// Keep it at least 10 s below the Pod's terminationGracePeriodSeconds, to leave time for writing events and
    /// releasing the Lease.
    #[arg(long, value_name = "DURATION", default_value = "25s", value_parser = parse_duration)]
    pub(super) shutdown_budget: Duration,
}

/// The state that the HTTP endpoints expose.
pub(super) struct EndpointState {
    pub(super) clock: Clock,
    pub(super) registry: Registry,
    pub(super) health: Probes,
    pub(super) status: Status,
    pub(super) flags: Vec<Flag>,
    /// Authenticates and authorizes the clients of the secure port, with TokenReviews and SubjectAccessReviews.
    pub(super) reviewer: Arc<dyn Reviewer>,
}

/// A port to listen on, and what it serves.
struct Port {
    flag: &'static str,
    address: BindAddress,
    router: Router,
    tls: Option<TlsAcceptor>,
}

impl ServingArgs {
    /// The conflicts between these flags.
    pub(super) fn contradictions(&self) -> Vec<Contradiction> {
        let mut found = Vec::new();
        match (&self.tls_cert_file, &self.tls_private_key_file) {
            (Some(_), None) => {
                found.push(Contradiction::new(&["tls-cert-file"], "requires --tls-private-key-file"));
            }
            (None, Some(_)) => {
                found.push(Contradiction::new(&["tls-private-key-file"], "requires --tls-cert-file"));
            }
            _ => {}
        }
        if !self.metrics_secure && self.tls_cert_file.is_some() {
            found.push(Contradiction::new(
                &["metrics-secure", "tls-cert-file"],
                "must be true when a certificate is set",
            ));
        }
        if self.metrics_secure && self.shared_address() {
            let address = self.metrics_bind_address;
            let why =
                format!("{address} cannot serve both secure metrics and probes, which send no token: use two ports");
            found.push(Contradiction::new(&["metrics-bind-address", "health-probe-bind-address"], why));
        }
        found
    }

    /// Binds the ports, and spawns tasks that serve them until `closing` is cancelled.
    ///
    /// # Errors
    /// A port cannot be bound, or no certificate can be created.
    pub(super) async fn open(
        &self,
        tasks: &TaskTracker,
        state: EndpointState,
        closing: &CancellationToken,
    ) -> anyhow::Result<()> {
        for Port { flag, address, router, tls } in self.ports(tasks, state, closing)? {
            let listener = address.bind().await.with_context(|| format!("cannot listen on {address} (--{flag})"))?;
            if let Some(listener) = listener {
                log_listening(flag, &listener, tls.is_some());
                tasks.spawn(serve(listener, tls, router, closing.clone()));
            }
        }
        Ok(())
    }

    fn ports(
        &self,
        tasks: &TaskTracker,
        state: EndpointState,
        closing: &CancellationToken,
    ) -> anyhow::Result<Vec<Port>> {
        let EndpointState { clock, registry, health, status, flags, reviewer } = state;
        let port_metrics = registry.register(PortMetrics::register);
        status.line("Paths", || PATHS.to_owned());
        let pages = metrics_router(registry).merge(pages_router(status, &flags));
        let probes = health_router(health);
        let metrics =
            |router, tls| Port { flag: "metrics-bind-address", address: self.metrics_bind_address, router, tls };
        if self.shared_address() && !self.metrics_secure {
            return Ok(vec![metrics(pages.merge(probes), None)]);
        }
        let (flag, address) = ("health-probe-bind-address", self.health_probe_bind_address);
        let probes = Port { flag, address, router: probes, tls: None };
        if self.metrics_bind_address == BindAddress::Off || !self.metrics_secure {
            return Ok(vec![metrics(pages, None), probes]);
        }
        let certificate = Certificate::load(self.certificate_source(), port_metrics.clone())?;
        let tls = certificate.acceptor()?;
        tasks.spawn(certificate.watch(closing.clone()));
        let pages = Access::new(reviewer, &clock, port_metrics).guard(pages);
        Ok(vec![metrics(pages, Some(tls)), probes])
    }

    fn certificate_source(&self) -> CertificateSource {
        match (self.tls_cert_file.clone(), self.tls_private_key_file.clone()) {
            (Some(certificate), Some(key)) => CertificateSource::Files { certificate, key },
            _ => CertificateSource::SelfSigned,
        }
    }

    /// Whether metrics and probes are configured on the same port. Port 0 does not count, because each listener gets
    /// its own free port.
    fn shared_address(&self) -> bool {
        let any_port = match self.metrics_bind_address {
            BindAddress::Off => true,
            BindAddress::Every(port) => port == 0,
            BindAddress::At(address) => address.port() == 0,
        };
        !any_port && self.metrics_bind_address == self.health_probe_bind_address
    }
}

fn log_listening(flag: &str, listener: &TcpListener, tls: bool) {
    let address = listener.local_addr().map(|address| address.to_string()).unwrap_or_default();
    tracing::info!(flag, address, tls, "listening");
}
