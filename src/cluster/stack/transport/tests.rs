//! Which socket the transport reports as the current one, against a TLS server on loopback.

use std::convert::Infallible;
use std::pin::pin;

use futures::FutureExt;
use hyper_util::rt::TokioIo;
use hyper_util::server::conn::auto;
use kube::Config;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_util::task::TaskTracker;

use super::*;
use crate::cluster::{PluginStderr, Timing, WatchClient};

/// The signals of a request for `/slow`.
#[derive(Default)]
struct Slow {
    arrived: Notify,
    may_respond: Notify,
}

fn self_signed() -> rcgen::CertifiedKey<rcgen::KeyPair> {
    rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap()
}

/// Starts a server that offers only `protocol`. It sends GOAWAY before it responds to `/goaway`, and rejects
/// `/unauthorized`.
async fn start_server(protocol: &str) -> (Config, Arc<Slow>) {
    let pair = self_signed();
    let (chain, key) = (vec![pair.cert.der().clone()], pair.signing_key.serialize_der().try_into().unwrap());
    let builder = ServerConfig::builder_with_provider(default_provider().into()).with_safe_default_protocol_versions();
    let mut tls = builder.unwrap().with_no_client_auth().with_single_cert(chain, key).unwrap();
    tls.alpn_protocols = vec![protocol.into()];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut config = Config::new(format!("https://{}", listener.local_addr().unwrap()).parse().unwrap());
    config.accept_invalid_certs = true;
    let (tls, slow) = (TlsAcceptor::from(Arc::new(tls)), Arc::new(Slow::default()));
    let signals = slow.clone();
    TaskTracker::new().spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            TaskTracker::new().spawn(serve(stream, tls.clone(), signals.clone()));
        }
    });
    (config, slow)
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, slow: Arc<Slow>) {
    let [must_go_away, has_gone_away] = <[Arc<Notify>; 2]>::default();
    let signals = (slow, must_go_away.clone(), has_gone_away.clone());
    let respond = hyper::service::service_fn(move |request: Request<Incoming>| {
        let (slow, must_go_away, has_gone_away) = signals.clone();
        async move {
            let mut response = Response::new(Full::<Bytes>::default());
            match request.uri().path() {
                "/slow" => {
                    slow.arrived.notify_one();
                    slow.may_respond.notified().await;
                }
                "/goaway" => {
                    must_go_away.notify_one();
                    has_gone_away.notified().await;
                }
                "/unauthorized" => *response.status_mut() = StatusCode::UNAUTHORIZED,
                _ => {}
            }
            Ok::<_, Infallible>(response)
        }
    });
    let builder = auto::Builder::new(TokioExecutor::new());
    let mut connection = pin!(builder.serve_connection(TokioIo::new(tls.accept(stream).await.unwrap()), respond));
    tokio::select! {
        biased;
        _ = connection.as_mut() => return,
        () = must_go_away.notified() => connection.as_mut().graceful_shutdown(),
    }
    has_gone_away.notify_one();
    _ = connection.await;
}

async fn watch_client(config: Config) -> WatchClient {
    crate::cluster::connect(config, 0, Timing::default(), PluginStderr::ShownIfInteractive)
        .await
        .unwrap()
        .watches
        .of_scope(0)
        .clone()
}

impl WatchClient {
    /// Sends a request, and returns the socket of its response.
    async fn get(&self, path: &str) -> Option<Socket> {
        let response = self.client.send(Request::get(path).body(Body::empty()).unwrap()).await.unwrap();
        response.extensions().get().copied()
    }

    fn has_replaced(&self, socket: Socket) -> bool {
        self.connection.wait_until_replaced(socket).now_or_never().is_some()
    }
}

#[tokio::test]
async fn a_goaway_replaces_the_socket_and_a_late_response_does_not_bring_it_back() {
    let (config, slow) = start_server("h2").await;
    let watches = watch_client(config).await;
    let old = watches.get("/").await.unwrap();
    let go_away = async {
        slow.arrived.notified().await;
        assert_eq!(watches.get("/goaway").await, Some(old));
        assert!(!watches.has_replaced(old));
        let new = watches.get("/").await.unwrap();
        slow.may_respond.notify_one();
        new
    };
    let (late, new) = tokio::join!(watches.get("/slow"), go_away);
    assert_eq!(late, Some(old));
    assert_eq!([old, new].map(|socket| watches.has_replaced(socket)), [true, false]);
}

#[tokio::test]
async fn a_new_client_certificate_replaces_the_socket() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let rotate = || {
        let pair = self_signed();
        std::fs::write(file.path(), pair.cert.pem() + &pair.signing_key.serialize_pem()).unwrap();
    };
    rotate();
    let (mut config, _) = start_server("h2").await;
    let path = Some(file.path().display().to_string());
    (config.auth_info.client_certificate, config.auth_info.client_key) = (path.clone(), path);
    let watches = watch_client(config).await;
    let old = watches.get("/").await.unwrap();
    rotate();
    let new = watches.get("/unauthorized").await.unwrap();
    assert_eq!([old, new].map(|socket| watches.has_replaced(socket)), [true, false]);
}

#[tokio::test]
async fn a_response_over_http_1_has_no_socket_to_follow() {
    let (config, _) = start_server("http/1.1").await;
    assert_eq!(watch_client(config).await.get("/").await, None);
}
