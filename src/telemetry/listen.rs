//! The HTTP/1.1 server, plain or over TLS, for the metrics and probe ports. Slow or idle clients cannot exhaust it.
//!
//! Invariants
//! - The TLS handshake and the headers of each request have a timeout, and each connection has a maximum age.
//! - At most [`MAX_CONNECTIONS`] connections are served at a time. At that limit a new connection evicts an existing
//!   one, which [`limiter`] chooses.
//! - A plain HTTP connection, as the kubelet's probes use, is closed after one request. A TLS connection is kept alive,
//!   but only briefly, so a client that scrapes twice a minute makes a new handshake each time.
//! - Every connection is closed at most [`SHUTDOWN_GRACE`] after the shutdown begins.

mod limiter;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::middleware::{self, Next};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::limiter::{ConnectionLimiter, ConnectionPermit, Stage};

/// How long a request in flight may still take at shutdown, or when its connection reaches its maximum age.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(2);
const MAX_CONNECTIONS: usize = 256;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// The limits on the lifetime of a connection.
struct ConnectionLimits {
    /// Timeout for reading the headers of a request, which includes the idle time before the request.
    header_timeout: Duration,
    /// The age after which the connection accepts no further request.
    max_age: Duration,
    /// Whether the connection serves more than one request.
    keep_alive: bool,
}

const PLAIN: ConnectionLimits =
    ConnectionLimits { header_timeout: Duration::from_secs(3), max_age: Duration::from_secs(5), keep_alive: false };
const SECURE: ConnectionLimits =
    ConnectionLimits { header_timeout: Duration::from_secs(10), max_age: Duration::from_secs(120), keep_alive: true };

/// Maximum size of a request's headers. It is enough for a token with many claims.
const MAX_HEADER_BYTES: usize = 64 * 1024;
/// The pause after `accept` has failed, typically for lack of file descriptors or memory.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(500);

/// Serves `router` until `shutdown` is cancelled, and then gives requests in flight two seconds to finish. If `tls` is
/// set, every connection must use TLS.
pub async fn serve(listener: TcpListener, tls: Option<TlsAcceptor>, router: Router, shutdown: CancellationToken) {
    let (connections, limiter) = (TaskTracker::new(), ConnectionLimiter::new(MAX_CONNECTIONS));
    while let Some((stream, permit)) = shutdown.run_until_cancelled(accept(&listener, &limiter)).await {
        let (tls, router, shutdown) = (tls.clone(), router.clone(), shutdown.clone());
        connections.spawn(async move {
            let evicted = permit.eviction_token();
            // An error means that the client sent invalid data or disconnected, so it is ignored.
            let _ended =
                evicted.run_until_cancelled(handle_connection(stream, Arc::new(permit), tls, router, shutdown)).await;
        });
    }
    connections.close();
    connections.wait().await;
}

/// Accepts the next connection and acquires a permit for it.
async fn accept(listener: &TcpListener, limiter: &ConnectionLimiter) -> (TcpStream, ConnectionPermit) {
    let (stream, peer) = accept_with_retry(listener).await;
    (stream, limiter.acquire(peer.ip().to_canonical()).await)
}

async fn accept_with_retry(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) if is_client_disconnect(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

/// Whether `accept` failed only because the client had disconnected, which is no problem of the listener.
fn is_client_disconnect(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset)
}

/// Performs the TLS handshake if `tls` is set, and then serves the requests of the connection.
async fn handle_connection(
    stream: TcpStream,
    permit: Arc<ConnectionPermit>,
    tls: Option<TlsAcceptor>,
    router: Router,
    shutdown: CancellationToken,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let Some(tls) = tls else { return Ok(answer(stream, false, router, shutdown).await?) };
    let handshake = timeout(HANDSHAKE_TIMEOUT, tls.accept(stream));
    let Some(handshake_result) = shutdown.run_until_cancelled(handshake).await else { return Ok(()) };
    let stream = handshake_result??;
    permit.reached(Stage::TlsEstablished);
    let router = router.layer(middleware::from_fn(move |request, next| record_success(permit.clone(), request, next)));
    Ok(answer(stream, true, router, shutdown).await?)
}

/// Middleware that marks the connection as [`Stage::Served`] after a 2xx response, so that it is evicted last.
async fn record_success(permit: Arc<ConnectionPermit>, request: Request, next: Next) -> axum::response::Response {
    let response = next.run(request).await;
    if response.status().is_success() {
        permit.reached(Stage::Served);
    }
    response
}

/// Serves the requests of one connection over any transport, until it ends. `secure` selects the timeouts and the
/// keep-alive of a TLS connection instead of those of a plain one.
///
/// # Errors
/// The client sent invalid HTTP or disconnected.
pub async fn answer<S>(stream: S, secure: bool, router: Router, shutdown: CancellationToken) -> Result<(), hyper::Error>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let limits = if secure { &SECURE } else { &PLAIN };
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new())
        .header_read_timeout(limits.header_timeout)
        .max_buf_size(MAX_HEADER_BYTES)
        .keep_alive(limits.keep_alive);
    let service = TowerToHyperService::new(router);
    let mut connection = std::pin::pin!(http.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        biased;
        ended = connection.as_mut() => return ended,
        () = shutdown.cancelled() => {}
        () = sleep(limits.max_age) => {}
    }
    connection.as_mut().graceful_shutdown();
    timeout(SHUTDOWN_GRACE, connection).await.unwrap_or(Ok(()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;
    use crate::telemetry::{Certificate, CertificateSource, PortMetrics, Registry};
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    struct TestServer {
        address: std::net::SocketAddr,
        shutdown: CancellationToken,
        tasks: TaskTracker,
    }

    async fn start_server() -> TestServer {
        start_server_with(None).await
    }

    async fn start_server_with(tls: Option<TlsAcceptor>) -> TestServer {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (shutdown, tasks) = (CancellationToken::new(), TaskTracker::new());
        let slow = get(async || {
            sleep(Duration::from_secs(3600)).await;
            "late"
        });
        let router = Router::new().route("/", get(async || "here")).route("/slow", slow);
        tasks.spawn(serve(listener, tls, router, shutdown.clone()));
        TestServer { address, shutdown, tasks }
    }

    /// Sends `text` on a new connection, and returns everything that the server sends until it closes the connection.
    async fn send(server: &TestServer, text: &str) -> String {
        let mut stream = TcpStream::connect(server.address).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response
    }

    #[tokio::test]
    async fn a_request_is_served() {
        let server = start_server().await;
        let response = send(&server, "GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await;
        assert!(response.starts_with("HTTP/1.1 200 OK\r\n") && response.ends_with("here"), "{response}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_never_finishes_its_headers_is_disconnected() {
        let server = start_server().await;
        let start = Clock::system().mono();
        send(&server, "GET / HTTP/1.1\r\nhost: ").await;
        assert!(start.elapsed() >= PLAIN.header_timeout && start.elapsed() < PLAIN.max_age, "{:?}", start.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_never_starts_the_tls_handshake_is_disconnected() {
        let metrics = Registry::new().register(PortMetrics::register);
        let certificate = Certificate::load(CertificateSource::SelfSigned, metrics).unwrap();
        let server = start_server_with(Some(certificate.acceptor().unwrap())).await;
        let start = Clock::system().mono();
        assert_eq!(send(&server, "").await, "");
        assert!(
            start.elapsed() >= HANDSHAKE_TIMEOUT && start.elapsed() < SECURE.header_timeout,
            "{:?}",
            start.elapsed()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_client_does_not_wait_at_the_connection_limit() {
        let server = start_server().await;
        let mut idle = Vec::new();
        for _ in 0..2 * MAX_CONNECTIONS {
            idle.push(TcpStream::connect(server.address).await.unwrap());
        }
        let start = Clock::system().mono();
        let response = send(&server, "GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await;
        assert!(response.ends_with("here"), "{response}");
        assert!(start.elapsed() < PLAIN.header_timeout, "{:?}", start.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_plain_connection_is_closed_after_one_response() {
        let server = start_server().await;
        let start = Clock::system().mono();
        let response = send(&server, "GET / HTTP/1.1\r\nhost: x\r\n\r\n").await;
        assert!(response.ends_with("here") && response.contains("connection: close\r\n"), "{response}");
        assert!(start.elapsed() < PLAIN.header_timeout, "{:?}", start.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_waits_for_requests_in_flight_only_for_the_grace_period() {
        let server = start_server().await;
        let mut stream = TcpStream::connect(server.address).await.unwrap();
        stream.write_all(b"GET /slow HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
        sleep(Duration::from_secs(1)).await;
        let start = Clock::system().mono();
        server.shutdown.cancel();
        server.tasks.close();
        server.tasks.wait().await;
        assert_eq!(start.elapsed().as_secs(), SHUTDOWN_GRACE.as_secs());
    }
}
