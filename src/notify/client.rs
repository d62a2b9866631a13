//! The `Transport` that sends over HTTP. It reads a receiver's URL, token and CA files for every request, so that the
//! Secrets that hold them can be rotated.

use std::collections::BTreeMap;
use std::error::Error;
use std::hash::BuildHasher;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use http::HeaderValue;
use http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER};
use parking_lot::Mutex;
use reqwest::{Client, Url, redirect};
use rustc_hash::FxBuildHasher;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::files::EndpointFiles;
use super::{DeliveryError, HEARTBEAT, NotificationConfig, Request, Response, Transport};
use crate::clock::Clock;

const MAX_BODY_BYTES: usize = 4096;

pub(super) struct HttpTransport {
    /// By receiver name, and under `HEARTBEAT` for the heartbeat.
    endpoints: BTreeMap<String, Arc<Endpoint>>,
    clock: Clock,
}

struct Endpoint {
    files: EndpointFiles,
    /// The compiled-in and the system's CA certificates, shared by all endpoints.
    public_roots: Arc<OnceLock<RootCertStore>>,
    /// The cached client, and the certificates from `caFile` that it was built with.
    client: Mutex<Option<(RootCertStore, Client)>>,
}

impl HttpTransport {
    pub(super) fn new(config: &NotificationConfig, clock: Clock) -> Self {
        let roots = Arc::default();
        let endpoint = |files| Arc::new(Endpoint { files, public_roots: Arc::clone(&roots), client: Mutex::default() });
        let receivers = config.receivers.iter().map(|receiver| (receiver.name.clone(), endpoint(receiver.files())));
        let heartbeat = config.heartbeat.iter().map(|heartbeat| (HEARTBEAT.to_owned(), endpoint(heartbeat.files())));
        Self { endpoints: receivers.chain(heartbeat).collect(), clock }
    }

    async fn post(&self, request: Request) -> Result<Response, DeliveryError> {
        let endpoint = self.endpoints.get(&request.receiver).cloned();
        let endpoint = endpoint.ok_or(DeliveryError::UnknownReceiver(request.receiver))?;
        let loaded = tokio::task::spawn_blocking(move || endpoint.load()).await;
        let (client, url, authorization) = loaded.map_err(|error| connection_error(&error))??;
        let secrets = Secrets::of(&url, authorization.as_ref());
        let mut post = client.post(with_suffix(url, &request.suffix)).header(CONTENT_TYPE, request.content_type);
        if let Some(authorization) = authorization {
            post = post.header(AUTHORIZATION, authorization);
        }
        let sent = post.body(request.body).send().await;
        let mut response =
            sent.map_err(|error| DeliveryError::Connection(secrets.redact(root_cause(&error.without_url()))))?;
        let retry_after = response.headers().get(RETRY_AFTER).and_then(|value| self.retry_after(value));
        // Only the status decides about success, so a body that is cut off or never ends is not an error.
        let mut body = Vec::new();
        let read = async {
            while body.len() < 2 * MAX_BODY_BYTES
                && let Ok(Some(chunk)) = response.chunk().await
            {
                body.extend_from_slice(&chunk);
            }
        };
        let _ = tokio::time::timeout(Duration::from_secs(1), read).await;
        let body = secrets.redact(String::from_utf8_lossy(&body).into_owned());
        let body = super::text::truncate(&body, MAX_BODY_BYTES).into_owned();
        Ok(Response { status: response.status().as_u16(), retry_after, body })
    }

    /// Parses a `Retry-After` header, which holds a number of seconds or a date.
    fn retry_after(&self, value: &HeaderValue) -> Option<Duration> {
        let text = value.to_str().ok()?.trim();
        let date = || chrono::DateTime::parse_from_rfc2822(text).ok().map(|at| self.clock.until(at.to_utc()));
        text.parse().ok().map(Duration::from_secs).or_else(date)
    }
}

impl Transport for HttpTransport {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, DeliveryError>> {
        Box::pin(self.post(request))
    }

    fn address_hash(&self, receiver: &str) -> BoxFuture<'_, Option<u64>> {
        let endpoint = self.endpoints.get(receiver).cloned();
        let read = move || {
            let files = &endpoint?.files;
            Some(FxBuildHasher.hash_one((files.url().ok()?, files.authorization().ok()?)))
        };
        Box::pin(async { tokio::task::spawn_blocking(read).await.ok()? })
    }
}

impl Endpoint {
    /// Reads the files, and rebuilds the client if the CA certificates have changed. This blocks.
    fn load(&self) -> Result<(Client, Url, Option<HeaderValue>), DeliveryError> {
        let (url, authorization, own) = (self.files.url()?, self.files.authorization()?, self.files.certificates()?);
        let mut cached = self.client.lock();
        let client = match &*cached {
            Some((built_for, client)) if built_for.roots == own.roots => client.clone(),
            _ => {
                let mut roots = self.public_roots.get_or_init(public_roots).clone();
                roots.roots.extend(own.roots.iter().cloned());
                cached.insert((own, client(roots)?)).1.clone()
            }
        };
        Ok((client, url, authorization))
    }
}

fn public_roots() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().cloned());
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
}

/// reqwest takes its proxies from `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`.
fn client(roots: RootCertStore) -> Result<Client, DeliveryError> {
    let tls = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| connection_error(&error))?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Client::builder()
        .tls_backend_preconfigured(tls)
        .redirect(redirect::Policy::none())
        .user_agent(concat!("cronjob-controller/", env!("CARGO_PKG_VERSION")))
        .build()
        .map_err(|error| connection_error(&error))
}

/// Appends the path and query in `suffix` to the URL, and keeps the URL's own query. A URL that already ends in that
/// path, such as `/api/v2/alerts`, does not get it twice.
fn with_suffix(mut url: Url, suffix: &str) -> Url {
    let (path, query) = suffix.split_once('?').unwrap_or((suffix, ""));
    if !path.is_empty() {
        let base = url.path().trim_end_matches('/');
        let joined = format!("{}{path}", base.strip_suffix(path).unwrap_or(base));
        url.set_path(&joined);
    }
    if !query.is_empty() {
        let joined = url.query().map_or_else(|| query.to_owned(), |own| format!("{own}&{query}"));
        url.set_query(Some(&joined));
    }
    url
}

fn connection_error(error: &dyn Error) -> DeliveryError {
    DeliveryError::Connection(root_cause(error))
}

fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}

/// The token and the parts of the URL, which must be redacted because a TLS error or an error page may echo them.
struct Secrets(Vec<String>);

impl Secrets {
    fn of(url: &Url, authorization: Option<&HeaderValue>) -> Self {
        let token = authorization.and_then(|header| header.to_str().ok()?.strip_prefix("Bearer "));
        let parts = [token, url.password(), url.query(), Some(url.path().trim_matches('/')), url.host_str()];
        // Shorter parts are not secrets, and replacing them would garble ordinary words.
        Self(parts.into_iter().flatten().filter(|part| part.len() >= 6).map(str::to_owned).collect())
    }

    fn redact(&self, text: String) -> String {
        self.0.iter().fold(text, |text, secret| text.replace(secret, "[redacted]"))
    }
}
