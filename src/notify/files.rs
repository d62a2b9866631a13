//! The files that hold a receiver's URL, token and CA certificates. No error quotes their content.

use std::path::{Path, PathBuf};

use http::HeaderValue;
use reqwest::Url;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::ReceiverType;

/// Why a receiver's file cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum FileError {
    #[error("must be the path of a file that contains the value")]
    NotAPath,
    #[error("cannot read {path:?}: {reason}")]
    Unreadable { path: PathBuf, reason: String },
    #[error("{0:?} must contain one http or https URL")]
    InvalidUrl(PathBuf),
    #[error("{0:?} must contain a token on one line")]
    InvalidToken(PathBuf),
    #[error("{0:?} must contain CA certificates in PEM format")]
    InvalidCertificates(PathBuf),
    #[error("{0:?} contains the URL of one check; use the ping URL of the project, which ends in its ping key")]
    UrlOfOneCheck(PathBuf),
}

/// The paths of the files of one receiver, or of the heartbeat.
#[derive(Clone, Debug)]
pub(super) struct EndpointFiles {
    pub(super) url: PathBuf,
    pub(super) token: Option<PathBuf>,
    pub(super) ca: Option<PathBuf>,
    /// `None` for the heartbeat.
    pub(super) receiver_type: Option<ReceiverType>,
}

impl EndpointFiles {
    /// Each configured path, with the name of its configuration field.
    pub(super) fn fields(&self) -> impl Iterator<Item = (&'static str, &PathBuf)> {
        let paths = [Some(&self.url), self.token.as_ref(), self.ca.as_ref()];
        FIELDS.into_iter().zip(paths).filter_map(|(field, path)| Some((field, path?)))
    }

    /// Reads all files and returns the errors, each with the name of its configuration field.
    pub(super) fn check(&self) -> impl Iterator<Item = (&'static str, FileError)> + use<> {
        let errors = [self.url().err(), self.authorization().err(), self.certificates().err()];
        FIELDS.into_iter().zip(errors).filter_map(|(field, error)| Some((field, error?)))
    }

    pub(super) fn url(&self) -> Result<Url, FileError> {
        let url = single_word(&read(&self.url)?).and_then(|text| Url::parse(text).ok());
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or_else(|| FileError::InvalidUrl(self.url.clone()))?;
        if let Some(receiver_type) = self.receiver_type {
            receiver_type.protocol().check_url(&url, &self.url)?;
        }
        Ok(url)
    }

    pub(super) fn authorization(&self) -> Result<Option<HeaderValue>, FileError> {
        let Some(path) = &self.token else { return Ok(None) };
        let header = single_word(&read(path)?).and_then(|token| HeaderValue::try_from(format!("Bearer {token}")).ok());
        let mut header = header.ok_or_else(|| FileError::InvalidToken(path.clone()))?;
        header.set_sensitive(true);
        Ok(Some(header))
    }

    pub(super) fn certificates(&self) -> Result<RootCertStore, FileError> {
        let mut roots = RootCertStore::empty();
        let Some(path) = &self.ca else { return Ok(roots) };
        let pem = read(path)?;
        let valid = CertificateDer::pem_slice_iter(&pem).all(|der| der.is_ok_and(|der| roots.add(der).is_ok()));
        if valid && !roots.is_empty() { Ok(roots) } else { Err(FileError::InvalidCertificates(path.clone())) }
    }
}

const FIELDS: [&str; 3] = ["urlFile", "tokenFile", "caFile"];

/// False for an empty path, and for a URL that was configured in place of a path. Errors must not quote such a URL,
/// because it may be secret.
pub(super) fn is_path(path: &Path) -> bool {
    !path.as_os_str().is_empty() && !path.to_string_lossy().contains("://")
}

fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    if !is_path(path) {
        return Err(FileError::NotAPath);
    }
    crate::file::read_regular(path)
        .map_err(|error| FileError::Unreadable { path: path.to_owned(), reason: error.to_string() })
}

/// The content without a byte order mark and surrounding whitespace, if that is exactly one word.
fn single_word(bytes: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(bytes).ok()?.trim_start_matches('\u{feff}').trim();
    (!text.is_empty() && !text.contains(char::is_whitespace)).then_some(text)
}
