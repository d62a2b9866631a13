//! Verifies the API server's certificate against the configured certificate authority.
//!
//! A CA file is read at each handshake, so rotating the CA needs no restart. If the file is unreadable or invalid, its
//! last valid content is used.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use http::uri::Scheme;
use kube::Config;
use kube::client::ConfigExt;
use parking_lot::Mutex;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use tower::BoxError;

use super::certificate;
use crate::file::read_regular;

/// TLS settings without a client certificate.
pub(super) fn tls_config(config: &Config) -> Result<ClientConfig, BoxError> {
    let has_tls = config.proxy_url.iter().chain([&config.cluster_url]).any(|url| url.scheme() == Some(&Scheme::HTTPS));
    let verifies = has_tls && !config.accept_invalid_certs;
    let mut base = Config::new(config.cluster_url.clone());
    base.accept_invalid_certs = config.accept_invalid_certs;
    if !verifies || config.root_cert.is_some() || config.root_cert_file.is_some() {
        // Otherwise kube loads the system's roots, and fails in an image that has none.
        base.root_cert = Some(Vec::new());
    }
    let mut tls = base.rustls_client_config()?;
    // A resumed session would keep the client certificate and the CA of an earlier handshake.
    tls.resumption = Resumption::disabled();
    let roots = match (&config.root_cert, &config.root_cert_file) {
        (Some(roots), _) if verifies && !roots.is_empty() => {
            Roots::new(roots.iter().cloned().map(Into::into).collect())
        }
        (_, Some(file)) if verifies => Roots::read(file),
        _ => return Ok(tls),
    };
    let roots = Mutex::new(roots.map_err(|why| format!("certificate-authority: {why}"))?);
    tls.dangerous().set_certificate_verifier(Arc::new(Verifier { file: config.root_cert_file.clone(), roots }));
    Ok(tls)
}

#[derive(Debug)]
struct Roots {
    certificates: Vec<CertificateDer<'static>>,
    webpki: Arc<WebPkiServerVerifier>,
}

impl Roots {
    fn new(certificates: Vec<CertificateDer<'static>>) -> Result<Arc<Self>, BoxError> {
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(certificates.iter().cloned());
        let webpki = WebPkiServerVerifier::builder_with_provider(store.into(), default_provider().into()).build()?;
        Ok(Arc::new(Self { certificates, webpki }))
    }

    fn read(file: &Path) -> Result<Arc<Self>, BoxError> {
        Self::new(certificate::from_pem(&read_regular(file)?)?)
    }
}

#[derive(Debug)]
struct Verifier {
    file: Option<PathBuf>,
    roots: Mutex<Arc<Roots>>,
}

impl Verifier {
    fn roots(&self) -> Arc<Roots> {
        self.roots.lock().clone()
    }

    fn reload(&self) {
        let Some(file) = &self.file else { return };
        match Roots::read(file) {
            Ok(roots) => *self.roots.lock() = roots,
            Err(error) => tracing::warn!(?file, %error, "cannot reload the CA file; using its previous content"),
        }
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.reload();
        let roots = self.roots();
        // As in Go, a certificate that is itself in the bundle needs no chain. webpki rejects it if it is a CA.
        if roots.certificates.contains(leaf) && certificate::is_valid_at(leaf, now.as_secs()) {
            verify_server_name(&ParsedCertificate::try_from(leaf)?, name)?;
            return Ok(ServerCertVerified::assertion());
        }
        roots.webpki.verify_server_cert(leaf, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.roots().webpki.verify_tls12_signature(message, leaf, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.roots().webpki.verify_tls13_signature(message, leaf, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.roots().webpki.supported_verify_schemes()
    }
}
