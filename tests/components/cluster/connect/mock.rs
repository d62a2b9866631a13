//! Certificates, and a TLS server that responds with the credentials it received.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::client::danger::HandshakeSignatureValid;
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::pki_types::{CertificateDer, UnixTime};
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use tokio_util::task::TaskTracker;
use x509_cert::der::Decode;

pub(super) struct Pair {
    pub(super) certificate: rcgen::Certificate,
    pub(super) key: KeyPair,
    params: CertificateParams,
}

impl Pair {
    /// A self-signed CA for 127.0.0.1.
    pub(super) fn new(name: &str) -> Self {
        Self::until(name, 4000)
    }

    pub(super) fn until(name: &str, year: i32) -> Self {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        let key = KeyPair::generate().unwrap();
        Self { certificate: params.self_signed(&key).unwrap(), key, params }
    }

    pub(super) fn issue(&self) -> Self {
        let (params, key) = (CertificateParams::new(["127.0.0.1".to_owned()]).unwrap(), KeyPair::generate().unwrap());
        Self {
            certificate: params.signed_by(&key, &Issuer::from_params(&self.params, &self.key)).unwrap(),
            key,
            params,
        }
    }

    pub(super) fn acceptor(&self) -> TlsAcceptor {
        let mut config = crate::tls::server()
            .with_client_cert_verifier(Arc::new(AnyClient))
            .with_single_cert(vec![self.certificate.der().clone()], self.key.serialize_der().try_into().unwrap())
            .unwrap();
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Arc::new(config).into()
    }
}

/// Serves each connection to a new loopback port until the test ends.
pub(super) async fn listen<F>(mut serve: impl FnMut(TcpStream) -> F + Send + 'static) -> u16
where
    F: Future<Output: Send> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    TaskTracker::new().spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.set_nodelay(true).unwrap();
            TaskTracker::new().spawn(serve(stream));
        }
    });
    port
}

/// A kubeconfig cluster that does not verify the server.
pub(super) fn unverified(port: u16) -> Value {
    json!({"server": format!("https://127.0.0.1:{port}"), "insecure-skip-tls-verify": true})
}

/// Responds with the `Authorization` header and the client certificate's subject; with 401 if they contain "expired".
pub(super) struct Server {
    pub(super) port: u16,
    pub(super) tls: Arc<Mutex<TlsAcceptor>>,
    pub(super) reached: Arc<Notify>,
}

impl Server {
    pub(super) async fn start(pair: &Pair) -> Self {
        let (tls, reached) = (Arc::new(Mutex::new(pair.acceptor())), Arc::new(Notify::new()));
        let (current, notify) = (tls.clone(), reached.clone());
        let port = listen(move |stream| serve(stream, current.lock().unwrap().clone(), notify.clone())).await;
        Self { port, tls, reached }
    }

    /// A kubeconfig cluster that trusts the file `ca`.
    pub(super) fn cluster(&self) -> Value {
        json!({"server": format!("https://127.0.0.1:{}", self.port), "certificate-authority": "ca"})
    }
}

pub(super) async fn any_cluster() -> Value {
    unverified(Server::start(&Pair::new("server")).await.port)
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, reached: Arc<Notify>) -> Option<()> {
    let stream = tls.accept(stream).await.ok()?;
    let leaf = stream.get_ref().1.peer_certificates().map(|chain| x509_cert::Certificate::from_der(&chain[0]).unwrap());
    let subject = leaf.map(|leaf| leaf.tbs_certificate().subject().to_string());
    let respond = hyper::service::service_fn(move |request: Request<Incoming>| {
        reached.notify_one();
        let header = request.headers().get("authorization").map(|value| value.to_str().unwrap());
        let user = header.into_iter().chain(subject.as_deref()).collect::<Vec<_>>().join(" ");
        async move {
            request.collect().await.ok();
            Response::builder().status(if user.contains("expired") { 401 } else { 200 }).body(Full::<Bytes>::from(user))
        }
    });
    auto::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), respond).await.ok()
}

/// Like kube-apiserver, asks for a client certificate but leaves the decision to each request.
#[derive(Debug)]
struct AnyClient;

impl ClientCertVerifier for AnyClient {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        default_provider().signature_verification_algorithms.supported_schemes()
    }
}
