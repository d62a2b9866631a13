//! The secure port over real sockets, with a mock of the API server's token and access reviews.

use std::sync::Arc;

use axum::Router;
use axum::routing::get;
use cronjob_controller::clock::Clock;
use cronjob_controller::model::{ApiFailure, ClusterText};
use cronjob_controller::telemetry::{
    Access, Certificate, CertificateSource, PortMetrics, Question, Registry, Reviewer, User, Verdict, serve,
};
use futures::future::BoxFuture;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::support::process::{Running, api_server, binary, run, text};
use crate::support::web::{get_plain, get_secure};

/// Lets the user of the token `good` read; has no answer about `lost`.
struct Book;

impl Reviewer for Book {
    fn whose(&self, token: String) -> BoxFuture<'static, Result<Option<User>, ApiFailure>> {
        Box::pin(async move {
            match token.as_str() {
                "lost" => {
                    Err(ApiFailure { message: ClusterText::own_words("connection refused"), ..ApiFailure::default() })
                }
                _ => Ok(Some(User { name: token, ..User::default() })),
            }
        })
    }

    fn may(&self, question: Question) -> BoxFuture<'static, Result<Verdict, ApiFailure>> {
        let allowed = question.user.name == "good";
        Box::pin(async move { Ok(Verdict { allowed, reason: String::new() }) })
    }
}

#[tokio::test]
async fn a_port_with_its_own_certificate_serves_authorized_clients_over_tls() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let metrics = Registry::new().register(PortMetrics::register);
    let certificate = Certificate::load(CertificateSource::SelfSigned, metrics.clone()).unwrap();
    let access = Access::new(Arc::new(Book), &Clock::system(), metrics);
    let router = access.guard(Router::new().route("/metrics", get(async || "page")));
    let (tasks, shutdown) = (TaskTracker::new(), CancellationToken::new());
    tasks.spawn(serve(listener, Some(certificate.acceptor().unwrap()), router, shutdown.clone()));

    assert_eq!(get_secure(port, "/metrics", Some("good")).await.unwrap(), (200, "page".to_owned()));
    for (token, code) in [(Some("other"), 403), (Some("lost"), 500), (None, 401)] {
        assert_eq!(get_secure(port, "/metrics", token).await.unwrap().0, code, "{token:?}");
    }
    assert!(get_plain(port, "/metrics").await.is_err(), "not without TLS");

    shutdown.cancel();
    tasks.close();
    tasks.wait().await;
}

#[tokio::test]
async fn an_unusable_certificate_stops_no_controller() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, kubeconfig) = api_server(folder.path(), &[]);
    let mut running = Running::start(
        binary()
            .args([
                "run",
                "--cronjob-controller=all",
                "--logging-format=json",
                "--controllers=kubernetes-cronjob",
                "--kubeconfig",
                &kubeconfig,
            ])
            .args(["--metrics-bind-address=127.0.0.1:0", "--health-probe-bind-address=127.0.0.1:0"])
            .args(["--tls-cert-file=no/such/tls.crt", "--tls-private-key-file=no/such/tls.key"]),
    );
    let (metrics, probes) = (running.port("metrics-bind-address"), running.port("health-probe-bind-address"));
    running.logged("caches have synced; starting workers", |_| true);
    assert_eq!(get_plain(probes, "/readyz").await.unwrap(), (200, "ok".to_owned()));
    assert_eq!(get_secure(metrics, "/metrics", None).await.unwrap().0, 401);
}

#[test]
fn a_port_that_is_taken_is_named_with_its_flag_and_ends_with_code_1() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, kubeconfig) = api_server(folder.path(), &[]);
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    for (flag, other) in [
        ("--metrics-bind-address", "--health-probe-bind-address"),
        ("--health-probe-bind-address", "--metrics-bind-address"),
    ] {
        let output = run(&[
            "run",
            "--cronjob-controller=all",
            "--kubeconfig",
            &kubeconfig,
            &format!("{flag}={address}"),
            &format!("{other}=0"),
        ]);
        assert_eq!(output.status.code(), Some(1), "{flag}");
        let told = text(&output.stderr);
        assert!(told.contains(&format!("error: cannot listen on {address} ({flag})")), "{told}");
    }
}
