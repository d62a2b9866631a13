//! Tests of the real HTTP transport against scripted servers on the loopback interface.

use std::collections::VecDeque;
use std::path::PathBuf;

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::{ServerConfig, crypto};

use super::*;

/// What the server does on one connection after it has read the request.
enum Behavior {
    Respond(String),
    /// Responds with a body that never ends.
    Stall,
    Hang,
    Reset,
}

fn respond(status: u16, headers: &str, body: &str) -> Behavior {
    let length = body.len();
    Behavior::Respond(format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n{body}"
    ))
}

/// An HTTP server that takes the next behavior from its script for each connection, and responds with 200 once the
/// script is used up.
pub(super) struct Server {
    pub(super) port: u16,
    requests: Arc<Mutex<Vec<String>>>,
    _task: AbortOnDropHandle<()>,
}

impl Server {
    pub(super) async fn accepting() -> Self {
        Self::start(vec![], None).await
    }

    async fn start(script: Vec<Behavior>, tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (port, requests) = (listener.local_addr().unwrap().port(), Arc::<Mutex<Vec<String>>>::default());
        let (log, mut script) = (Arc::clone(&requests), VecDeque::from(script));
        let task = TaskTracker::new().spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let behavior = script.pop_front().unwrap_or_else(|| respond(200, "", "ok"));
                if matches!(behavior, Behavior::Reset) {
                    stream.set_zero_linger().unwrap();
                }
                let _ = match &tls {
                    Some(tls) => async { serve(tls.accept(stream).await?, behavior, &log).await }.await,
                    None => serve(stream, behavior, &log).await,
                };
            }
        });
        Self { port, requests, _task: AbortOnDropHandle::new(task) }
    }

    pub(super) fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }

    fn url(&self, rest: &str) -> String {
        format!("http://127.0.0.1:{}{rest}", self.port)
    }
}

async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    behavior: Behavior,
    log: &Mutex<Vec<String>>,
) -> std::io::Result<()> {
    let (mut stream, mut request) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut request).await? > 2 {}
    let length = request.to_lowercase().lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    (&mut stream).take(length.unwrap_or(0)).read_to_string(&mut request).await?;
    log.lock().unwrap().push(request);
    match behavior {
        Behavior::Respond(response) => stream.write_all(response.as_bytes()).await?,
        Behavior::Stall => stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\nok").await?,
        Behavior::Hang => {}
        Behavior::Reset => return Ok(()),
    }
    stream.flush().await?;
    stream.read_to_end(&mut Vec::new()).await.map(drop)
}

/// A temporary directory that stands for a mounted Secret.
pub(super) struct Secret(TempDir);

impl Secret {
    pub(super) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Replaces the file atomically, as the kubelet does.
    pub(super) fn write(&self, name: &str, content: &str) -> PathBuf {
        std::fs::write(self.path("new"), format!("{content}\n")).unwrap();
        std::fs::rename(self.path("new"), self.path(name)).unwrap();
        self.path(name)
    }

    /// A notifier whose one receiver, `team`, uses the files with these names.
    pub(super) fn rig(&self, kind: &str, files: &[&str]) -> Rig {
        let mut receiver = json!({"name": "team", "type": kind, "default": true});
        files.iter().for_each(|name| receiver[format!("{name}File")] = json!(self.path(name)));
        Rig::over_http(json!({"receivers": [receiver]}))
    }
}

async fn send_test(rig: &Rig) -> Result<Response, DeliveryError> {
    rig.notifier.send_sample("team", &Sample::default(), rig.clock.wall()).await
}

/// Delivers one notification to a server with this script. Returns the number of requests, the result of `Rig::counts`,
/// and the number of errors.
async fn deliver(script: Vec<Behavior>) -> (usize, [usize; 3], usize) {
    let (server, secret) = (Server::start(script, None).await, Secret::new());
    secret.write("url", &server.url("/hook"));
    let rig = secret.rig("cloudevents", &["url"]);
    rig.send("shop/report", 1, Failed);
    eventually("it is settled", async || rig.callbacks() == 1).await;
    let requests = server.requests();
    assert!(requests.iter().all(|request| *request == requests[0] && request.starts_with("POST /hook ")));
    (requests.len(), rig.counts("team"), rig.errors("team"))
}

#[tokio::test]
async fn throttling_server_errors_resets_and_hangs_are_retried() {
    let faults = [respond(429, "retry-after: 1\r\n", ""), respond(503, "", ""), Behavior::Reset, Behavior::Hang];
    for result in futures::future::join_all(faults.map(|fault| deliver(vec![fault]))).await {
        assert_eq!(result, (2, [1, 0, 0], 1));
    }
}

#[tokio::test]
async fn a_response_whose_body_never_ends_counts_by_its_status() {
    assert_eq!(deliver(vec![Behavior::Stall]).await, (1, [1, 0, 0], 0));
}

#[tokio::test]
async fn a_redirect_is_not_followed() {
    let target = Server::accepting().await;
    for status in [302, 307] {
        let redirect = respond(status, &format!("location: {}\r\n", target.url("/")), "");
        assert_eq!(deliver(vec![redirect]).await, (2, [1, 0, 0], 1));
    }
    assert_eq!(target.requests().len(), 0);
}

#[tokio::test]
async fn retry_after_is_seconds_or_a_date() {
    let values = ["120", "Sun, 01 Mar 2015 02:00:00 GMT", "soon"];
    let script = values.map(|value| respond(429, &format!("retry-after: {value}\r\n"), ""));
    let (server, secret) = (Server::start(script.into(), None).await, Secret::new());
    secret.write("url", &server.url(""));
    let rig = secret.rig("slack", &["url"]);
    for expected in [Some(120), Some(0), None] {
        assert_eq!(send_test(&rig).await.unwrap().retry_after, expected.map(Duration::from_secs));
    }
}

#[tokio::test]
async fn files_may_appear_late_and_rotate() {
    let (old, new, secret) = (Server::accepting().await, Server::accepting().await, Secret::new());
    let rig = secret.rig("cloudevents", &["url", "token"]);
    rig.send("shop/report", 1, Failed);
    eventually("an attempt has failed", async || rig.errors("team") > 0).await;
    secret.write("token", "first");
    secret.write("url", &old.url("/a"));
    eventually("it is sent", async || rig.counts("team") == [1, 0, 0]).await;
    secret.write("token", "second");
    secret.write("url", &new.url("/b"));
    rig.send("shop/report", 2, Recovered);
    eventually("the next is sent", async || rig.counts("team") == [2, 0, 0]).await;
    assert!(old.requests()[0].contains("authorization: Bearer first\r\n"));
    assert!(new.requests()[0].contains("authorization: Bearer second\r\n"));
}

#[tokio::test]
async fn the_path_of_the_format_is_appended_to_the_url() {
    let (server, secret) = (Server::accepting().await, Secret::new());
    for (kind, configured, expected) in [
        ("alertmanager", "", "/api/v2/alerts"),
        ("alertmanager", "/prefix/?org=1", "/prefix/api/v2/alerts?org=1"),
        ("alertmanager", "/api/v2/alerts", "/api/v2/alerts"),
        ("healthchecks", "/key?a=b", "/key/cronjob-controller-test/log?a=b&create=1"),
        ("slack", "/hook/", "/hook/"),
    ] {
        secret.write("url", &server.url(configured));
        assert_eq!(send_test(&secret.rig(kind, &["url"])).await, Ok(Response::new(200, "ok")));
        assert_eq!(server.requests().pop().unwrap().split(' ').nth(1), Some(expected));
    }
}

#[tokio::test]
async fn no_error_or_response_repeats_the_url_or_the_token() {
    let echo = respond(404, "", &format!("Cannot POST /secret-path with secret-token{}", ".".repeat(100_000)));
    let (server, secret) = (Server::start(vec![echo, Behavior::Reset], None).await, Secret::new());
    secret.write("url", &server.url("/secret-path"));
    secret.write("token", "secret-token");
    let rig = secret.rig("slack", &["url", "token"]);
    let body = send_test(&rig).await.unwrap().body;
    assert!(body.starts_with("Cannot POST /[redacted] with [redacted]") && body.len() < 5000);
    let error = send_test(&rig).await.unwrap_err();
    assert!(matches!(error, DeliveryError::Connection(_)), "{error}");
    let shown = format!("{error} {error:?} {:?} {:?}", rig.notifier, rig.registry.encode(Exposition::OpenMetrics));
    assert!(!shown.contains("secret-") && !shown.contains("127.0.0.1"), "{shown}");
}

/// A server for `127.0.0.1`, and its certificate as PEM.
async fn tls_server() -> (Server, String) {
    let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(pair.signing_key.serialize_der()).unwrap();
    let builder = ServerConfig::builder_with_provider(Arc::new(crypto::aws_lc_rs::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let tls = builder.with_single_cert(vec![pair.cert.der().clone()], key).unwrap();
    (Server::start(vec![], Some(Arc::new(tls).into())).await, pair.cert.pem())
}

#[tokio::test]
async fn tls_trusts_only_the_certificate_that_the_ca_file_currently_has() {
    let ((server, certificate), (_, other_certificate), secret) =
        (tls_server().await, tls_server().await, Secret::new());
    secret.write("url", &format!("https://127.0.0.1:{}/", server.port));
    secret.write("ca", &other_certificate);
    let rig = secret.rig("slack", &["url", "ca"]);
    for rig in [&rig, &secret.rig("slack", &["url"])] {
        let error = send_test(rig).await.unwrap_err().to_string();
        assert!(error.contains("certificate"), "{error}");
    }
    secret.write("ca", &certificate);
    assert_eq!((send_test(&rig).await, server.requests().len()), (Ok(Response::new(200, "ok")), 1));
}

/// Runs itself again in a child process, since a test cannot safely change its own environment.
#[tokio::test]
async fn proxies_and_system_certificates_come_from_the_environment() {
    const URL: &str = "CRONJOB_TEST_RECEIVER_URL";
    let secret = Secret::new();
    if let Ok(url) = std::env::var(URL) {
        secret.write("url", &url);
        return assert!(send_test(&secret.rig("slack", &["url"])).await.is_ok_and(|response| response.is_success()));
    }
    let name = std::thread::current().name().unwrap().to_owned();
    let succeeds = async |url: &str, variables: &[(&str, &str)]| {
        let mut child = tokio::process::Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", &name]).env_clear().env(URL, url).envs(variables.iter().copied());
        child.output().await.unwrap().status.success()
    };
    let (direct, proxy, (tls, certificate)) =
        (Server::accepting().await, Server::accepting().await, tls_server().await);
    let (plain, secure, via) = (direct.url("/hook"), format!("https://127.0.0.1:{}/hook", tls.port), proxy.url(""));
    assert!(succeeds(&plain, &[("HTTP_PROXY", &via)]).await);
    assert!(succeeds(&plain, &[("HTTP_PROXY", &via), ("NO_PROXY", "127.0.0.1")]).await);
    assert!(succeeds(&secure, &[("SSL_CERT_FILE", secret.write("ca", &certificate).to_str().unwrap())]).await);
    let rejecting = Server::start(vec![respond(403, "", "")], None).await;
    assert!(!succeeds(&secure, &[("HTTPS_PROXY", &rejecting.url(""))]).await);
    assert!(proxy.requests()[0].starts_with(&format!("POST {plain} ")));
    assert!(rejecting.requests()[0].starts_with(&format!("CONNECT 127.0.0.1:{} ", tls.port)));
    assert_eq!([&proxy, &direct, &tls].map(|server| server.requests().len()), [1, 1, 1]);
}
