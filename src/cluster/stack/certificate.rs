//! Parses client certificates and CA bundles. X.509 is parsed with `x509_cert`, because rustls accepts only version 3
//! and does not expose the validity period.

use std::sync::Arc;

use tokio_rustls::rustls::crypto::aws_lc_rs::sign::any_supported_type;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::sign::CertifiedKey;
use tower::BoxError;
use x509_cert::Certificate;
use x509_cert::der::{Decode, Encode};

use super::USE_KUBECTL_PROXY;
use crate::model::WallTime;

const KEY_TYPES: &str = "RSA (2048 to 8192 bits), ECDSA (P-256, P-384, P-521) or Ed25519";

/// A client certificate with its key.
#[derive(Clone, Debug)]
pub(super) struct Identity {
    pub(super) key: Arc<CertifiedKey>,
    pub(super) expires: Option<WallTime>,
}

impl Identity {
    pub(super) fn from_pem(chain: &[u8], key: &[u8]) -> Result<Self, BoxError> {
        let chain = from_pem(chain).map_err(|why| format!("client certificate: {why}"))?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "client key: not an unencrypted PEM private key")?;
        let key = any_supported_type(&key)
            .map_err(|_| format!("client key: must be {KEY_TYPES}: reissue it, or {USE_KUBECTL_PROXY}"))?;
        // If this strict parser rejects the certificate, use it unchecked and let the API server decide.
        let leaf = chain.first().and_then(|leaf| Certificate::from_der(leaf).ok());
        let leaf = leaf.as_ref().map(Certificate::tbs_certificate);
        if let (Some(leaf), Some(public)) = (leaf, key.public_key())
            && leaf.subject_public_key_info().to_der().is_ok_and(|certified| certified != public.as_ref())
        {
            return Err("the client key does not match the client certificate".into());
        }
        let expires = leaf.map(|leaf| WallTime::UNIX_EPOCH + leaf.validity().not_after.to_unix_duration());
        Ok(Self { key: Arc::new(CertifiedKey::new(chain, key)), expires })
    }
}

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        self.key.cert == other.key.cert
    }
}

/// Parses a PEM bundle, which must hold at least one certificate.
pub(super) fn from_pem(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    all.ok().filter(|all| !all.is_empty()).ok_or("not a PEM certificate")
}

/// Whether a Unix time lies in the certificate's validity period.
pub(super) fn is_valid_at(certificate: &[u8], now_s: u64) -> bool {
    Certificate::from_der(certificate).is_ok_and(|certificate| {
        let period = certificate.tbs_certificate().validity();
        (period.not_before.to_unix_duration().as_secs()..=period.not_after.to_unix_duration().as_secs())
            .contains(&now_s)
    })
}
