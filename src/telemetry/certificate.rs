//! The serving certificate of a TLS port: either self-signed in memory, or a pair of PEM files that is reloaded when it
//! changes.
//!
//! Invariants
//! - There is always a usable certificate, so startup never waits for the files. If they cannot be used, the error is
//!   logged and counted, and the previous certificate stays in use. At startup a self-signed one is used instead.
//! - Changes are detected by comparing the contents of the files. That covers a swapped symlink (which is how the
//!   kubelet updates a mounted Secret), a rewritten file and a moved directory alike.
//! - Only regular files are read, so a named pipe at one of the paths cannot block a thread.
//! - A generated private key never leaves memory.

mod expiry;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use thiserror::Error;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::{CryptoProvider, aws_lc_rs};
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{self, ServerConfig};
use tokio_util::sync::CancellationToken;

use super::PortMetrics;
use crate::file::read_regular;
use crate::model::WallTime;

/// How often the files are read. The kubelet itself takes up to a minute or two to update a mounted Secret.
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);

/// The subject alternative names of a self-signed certificate. They hardly matter, since no client can verify it.
const SELF_SIGNED_NAMES: [&str; 3] = ["cronjob-controller", "localhost", "127.0.0.1"];

/// Where a certificate and its key come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificateSource {
    /// A self-signed certificate that is generated at startup and kept only in memory.
    SelfSigned,
    /// PEM files.
    Files {
        /// The certificate, followed by any intermediate certificates.
        certificate: PathBuf,
        /// Its private key.
        key: PathBuf,
    },
}

/// Why a certificate cannot be used.
#[derive(Debug, Error)]
pub enum CertificateError {
    /// A file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// A file does not contain the expected PEM section.
    #[error("{} holds no {what} in PEM form: {source}", path.display())]
    Pem {
        /// The file.
        path: PathBuf,
        /// The expected section: `certificate` or `private key`.
        what: &'static str,
        /// The error of the PEM parser.
        source: pem::Error,
    },
    /// The key does not match the certificate, or rustls does not support its type.
    #[error("the certificate and its key cannot be used: {0}")]
    Pair(#[from] rustls::Error),
    /// Generating a self-signed certificate failed.
    #[error("cannot generate a certificate: {0}")]
    Make(#[from] rcgen::Error),
}

/// The certificate and key that a port currently serves.
pub struct Certificate {
    source: CertificateSource,
    resolver: Arc<CertificateResolver>,
    /// The contents of the files when they were last read, usable or not. `None` if they could not be read.
    last_read: Option<PemContents>,
    metrics: PortMetrics,
}

/// Gives rustls the current certificate for each handshake.
#[derive(Debug)]
struct CertificateResolver(RwLock<Arc<CertifiedKey>>);

/// The contents of both files.
#[derive(PartialEq, Eq)]
struct PemContents {
    certificate: Vec<u8>,
    key: Vec<u8>,
}

impl Certificate {
    /// Generates the certificate or reads it from its files. Falls back to a self-signed one if the files are unusable.
    ///
    /// # Errors
    /// Generating a self-signed certificate failed.
    pub fn load(source: CertificateSource, metrics: PortMetrics) -> Result<Self, CertificateError> {
        let mut last_read = None;
        let pair = match &source {
            CertificateSource::SelfSigned => self_signed()?,
            CertificateSource::Files { certificate, key } => {
                let contents = PemContents::read(certificate, key);
                let pair = contents.and_then(|contents| last_read.insert(contents).parse(certificate, key));
                pair.or_else(|error| {
                    metrics.on_load(false);
                    tracing::error!(%error, "cannot load the certificate; serving a self-signed one until the files change");
                    self_signed()
                })?
            }
        };
        metrics.on_expiry(expiry_of(&pair));
        Ok(Self { source, resolver: Arc::new(CertificateResolver(RwLock::new(Arc::new(pair)))), last_read, metrics })
    }

    /// Returns an acceptor for TLS 1.2 and 1.3 that always serves the current certificate, also after a reload.
    ///
    /// # Errors
    /// The cryptography provider of this build does not support these protocol versions.
    pub fn acceptor(&self) -> Result<TlsAcceptor, CertificateError> {
        let config = ServerConfig::builder_with_provider(Arc::new(provider()))
            .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])?
            .with_no_client_auth()
            .with_cert_resolver(self.resolver.clone());
        Ok(TlsAcceptor::from(Arc::new(config)))
    }

    /// Reloads the files periodically until `shutdown` is cancelled. Returns at once for
    /// [`CertificateSource::SelfSigned`].
    pub async fn watch(mut self, shutdown: CancellationToken) {
        if let CertificateSource::Files { certificate, key } = self.source.clone() {
            while shutdown.run_until_cancelled(sleep(RELOAD_INTERVAL)).await.is_some() {
                self.reload(&certificate, &key);
            }
        }
    }

    /// Reads both files, and serves their certificate if it has changed and is usable. The blocking read is acceptable
    /// because the files are a few kilobytes on a memory-backed mount.
    fn reload(&mut self, certificate: &Path, key: &Path) {
        let contents = match PemContents::read(certificate, key) {
            Ok(contents) if self.last_read.as_ref() == Some(&contents) => return,
            Ok(contents) => contents,
            // The files may be in the middle of a swap. A file that stays missing is reported only once.
            Err(error) => {
                if self.last_read.take().is_some() {
                    self.report_failed_reload(&error);
                }
                return;
            }
        };
        match contents.parse(certificate, key) {
            Ok(pair) => {
                self.metrics.on_expiry(expiry_of(&pair));
                *self.resolver.0.write() = Arc::new(pair);
                self.metrics.on_load(true);
                tracing::info!(certificate = %certificate.display(), "certificate reloaded");
            }
            Err(error) => self.report_failed_reload(&error),
        }
        self.last_read = Some(contents);
    }

    fn report_failed_reload(&self, error: &CertificateError) {
        self.metrics.on_load(false);
        tracing::error!(%error, "cannot reload the certificate; keeping the previous one");
    }
}

impl ResolvesServerCert for CertificateResolver {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.read().clone())
    }
}

impl PemContents {
    fn read(certificate: &Path, key: &Path) -> Result<Self, CertificateError> {
        let read =
            |path: &Path| read_regular(path).map_err(|source| CertificateError::Read { path: path.to_owned(), source });
        Ok(Self { certificate: read(certificate)?, key: read(key)? })
    }

    /// Parses the contents and checks that the key matches the certificate. The paths are only for error messages.
    fn parse(&self, certificate: &Path, key: &Path) -> Result<CertifiedKey, CertificateError> {
        let pem_error = |path: &Path, what| {
            let path = path.to_owned();
            move |source| CertificateError::Pem { path, what, source }
        };
        let no_certificate = pem_error(certificate, "certificate");
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.certificate).collect();
        let chain = chain.and_then(|chain| if chain.is_empty() { Err(pem::Error::NoItemsFound) } else { Ok(chain) });
        let key_der = PrivateKeyDer::from_pem_slice(&self.key).map_err(pem_error(key, "private key"))?;
        Ok(CertifiedKey::from_der(chain.map_err(no_certificate)?, key_der, &provider())?)
    }
}

/// Generates a self-signed certificate. It practically never expires, so it lasts as long as the process runs. Its key
/// is P-256, the one curve that every TLS 1.3 client must support.
fn self_signed() -> Result<CertifiedKey, CertificateError> {
    let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = rcgen::CertificateParams::new(SELF_SIGNED_NAMES.map(str::to_owned))?.self_signed(&pair)?;
    let key = PrivateKeyDer::Pkcs8(pair.serialize_der().into());
    Ok(CertifiedKey::from_der(vec![certificate.der().clone()], key, &provider())?)
}

/// The expiry time (`notAfter`) of the leaf certificate.
fn expiry_of(pair: &CertifiedKey) -> Option<WallTime> {
    expiry::not_after(pair.cert.first()?)
}

fn provider() -> CryptoProvider {
    aws_lc_rs::default_provider()
}

#[cfg(test)]
mod tests;
