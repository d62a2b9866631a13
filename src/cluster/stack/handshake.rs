//! Explains the TLS handshakes that fail here and succeed with kubectl. rustls with ring cannot verify ECDSA with a
//! P-521 key or with SHA-512, and its error for that is a list of encoded algorithm identifiers.

use std::error::Error;
use std::io;

use tokio_rustls::rustls::{self, AlertDescription, CertificateError};
use tower::BoxError;

use super::USE_KUBECTL_PROXY;

#[derive(Debug, thiserror::Error)]
enum HandshakeError {
    #[error(
        "the server's certificate cannot be verified, because its CA signs with an unsupported algorithm, such as \
         ECDSA with a P-521 key or SHA-512: reissue it from a CA with an RSA, P-256, P-384 or Ed25519 key, or \
         {USE_KUBECTL_PROXY}"
    )]
    UnsupportedSignature,
    #[error(
        "the server ended the TLS handshake with the alert HandshakeFailure. If it has a P-521 key, which is \
         unsupported, give it an RSA, P-256, P-384 or Ed25519 key, or {USE_KUBECTL_PROXY}"
    )]
    Rejected,
}

/// Replaces the error of such a handshake with one that gives the repair. Returns any other error as it is.
pub(super) fn with_repair(error: impl Error + Send + Sync + 'static) -> BoxError {
    match tls_error(&error) {
        Some(rustls::Error::InvalidCertificate(
            CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        )) => HandshakeError::UnsupportedSignature.into(),
        Some(rustls::Error::AlertReceived(AlertDescription::HandshakeFailure)) => HandshakeError::Rejected.into(),
        _ => error.into(),
    }
}

fn tls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    // The `source` of an `io::Error` skips the error that it wraps.
    match error.downcast_ref::<io::Error>() {
        Some(wrapper) => tls_error(wrapper.get_ref()?),
        None => error.downcast_ref().or_else(|| tls_error(error.source()?)),
    }
}
