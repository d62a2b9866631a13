//! Opens a byte stream to the API server: directly, or through an HTTP, HTTPS or SOCKS5 proxy.

use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use http::Uri;
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;
use tower::{BoxError, Service, ServiceExt};

use super::credentials::basic;
use super::{PROBE_AFTER, PROBE_TIMEOUT, StackError, has_valid_port, redacted_url};
use crate::cluster::failure::transport_failure;

type Stream = MaybeHttpsStream<TokioIo<TcpStream>>;

/// The connector below TLS. It opens a TCP connection or a proxy tunnel to the API server.
#[derive(Clone)]
pub(super) struct Dialer {
    route: Route,
    /// The proxy's URL without credentials, for errors.
    proxy: String,
    timeout: Duration,
}

#[derive(Clone)]
enum Route {
    Direct(HttpConnector),
    Connect(Tunnel<HttpsConnector<HttpConnector>>),
    Socks(SocksV5<HttpConnector>),
}

impl Dialer {
    /// `tls` verifies an `https://` proxy.
    pub(super) fn new(proxy: Option<&Uri>, tls: &ClientConfig, timeout: Duration) -> Result<Self, StackError> {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(timeout));
        tcp.set_keepalive(Some(PROBE_AFTER));
        tcp.set_keepalive_interval(Some(PROBE_TIMEOUT / 3));
        tcp.set_keepalive_retries(Some(3));
        let route = match proxy {
            None => Route::Direct(tcp),
            // With an unescaped `/` in the password, the credentials are parsed as host and port: do not show them.
            Some(proxy) if !has_valid_port(proxy) => return Err(StackError::Proxy("with an invalid port".into())),
            Some(proxy) => Route::through(proxy, tcp, tls).ok_or_else(|| StackError::Proxy(redacted_url(proxy)))?,
        };
        Ok(Self { route, proxy: proxy.map(redacted_url).unwrap_or_default(), timeout })
    }

    async fn dial(self, server: Uri) -> Result<Stream, BoxError> {
        let server = with_port(&server)?;
        let tunnel: BoxFuture<'_, Result<Stream, BoxError>> = match self.route {
            Route::Direct(tcp) => return Ok(Stream::Http(tcp.oneshot(server).await?)),
            Route::Connect(proxy) => Box::pin(async { Ok(proxy.oneshot(server).await?) }),
            Route::Socks(proxy) => Box::pin(async { Ok(Stream::Http(proxy.oneshot(server).await?)) }),
        };
        let stream = tokio::time::timeout(self.timeout, tunnel).await.unwrap_or_else(|_| Err("timed out".into()));
        stream.map_err(|error| format!("proxy {}: {}", self.proxy, transport_failure(&*error).message).into())
    }
}

impl Route {
    fn through(proxy: &Uri, tcp: HttpConnector, tls: &ClientConfig) -> Option<Self> {
        let address = with_port(proxy).ok()?;
        let login = proxy.authority()?.as_str().rsplit_once('@').map(|(login, _)| {
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            [user, password].map(|text| percent_decode_str(text).decode_utf8_lossy().into_owned())
        });
        match proxy.scheme_str()? {
            "http" | "https" => {
                let tunnel = Tunnel::new(address, HttpsConnector::from((tcp, tls.clone())));
                Some(Self::Connect(match login {
                    Some([user, password]) => tunnel.with_auth(basic(&user, &password)?),
                    None => tunnel,
                }))
            }
            "socks5" | "socks5h" => {
                let socks = SocksV5::new(address, tcp);
                Some(Self::Socks(match login {
                    Some([user, password]) => socks.with_auth(user, password),
                    None => socks,
                }))
            }
            _ => None,
        }
    }
}

impl Service<Uri> for Dialer {
    type Response = Stream;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Stream, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, server: Uri) -> Self::Future {
        Box::pin(self.clone().dial(server))
    }
}

/// The port of a URL, or the default of its scheme.
pub(super) fn port_of(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(match url.scheme_str() {
        Some("http") => 80,
        Some("socks5" | "socks5h") => 1080,
        _ => 443,
    })
}

/// Rebuilds a URL from its scheme, host and an explicit port, because hyper-util's default ports do not cover every
/// scheme.
fn with_port(url: &Uri) -> Result<Uri, http::uri::InvalidUri> {
    format!("{}://{}:{}", url.scheme_str().unwrap_or_default(), url.host().unwrap_or_default(), port_of(url)).parse()
}
