//! Loads the credentials of a kubeconfig's user: inline values, files, or an exec plugin.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use futures::future::BoxFuture;
use http::HeaderValue;
use kube::config::{AuthInfo, ExecConfig};
use secrecy::ExposeSecret;
use tower::BoxError;

use super::StackError;
use super::certificate::Identity;
use super::credentials::{Credential, Renewal, Source, basic, bearer};
use super::plugin::{self, PluginStderr};
use crate::file::read_regular;

/// How often token and certificate files are read again. The kubelet replaces a token file several minutes before the
/// token expires.
const REREAD_FILES: Duration = Duration::from_secs(60);

/// The explanation of a 401 with the `oidc` auth provider. Its token is not refreshed, because that can invalidate the
/// refresh token that kubectl has stored, and this program never writes a kubeconfig.
const OIDC: &str = "the id-token of auth-provider oidc is expired or invalid, and this program does not refresh it: \
                    run a kubectl command and restart, or use an exec plugin such as kubelogin";

/// The user of a kubeconfig, as a source of credentials.
pub(super) struct User {
    pub(super) info: AuthInfo,
    pub(super) plugin_stderr: PluginStderr,
}

impl Source for User {
    fn load(&self) -> BoxFuture<'_, Result<Credential, StackError>> {
        Box::pin(async {
            let identity = identity(&self.info).map_err(StackError::Credentials)?;
            let Some(exec) = active_plugin(&self.info) else {
                return Ok(Credential { header: header(&self.info)?, identity, expires: None });
            };
            let issued = plugin::run(exec, &self.plugin_stderr).await.map_err(StackError::Credentials)?;
            Ok(Credential { identity: issued.identity.or(identity), ..issued })
        })
    }

    fn renewal(&self) -> Renewal {
        let user = &self.info;
        if user.auth_provider.as_ref().is_some_and(|provider| provider.name == "oidc") {
            Renewal::Never { hint: Some(OIDC) }
        } else if active_plugin(user).is_some() {
            Renewal::OnExpiry
        } else if user.token_file.is_some() || user.client_certificate.is_some() {
            Renewal::Every(REREAD_FILES)
        } else {
            Renewal::Never { hint: None }
        }
    }
}

/// The user's exec plugin, unless a token or a password overrides it.
fn active_plugin(user: &AuthInfo) -> Option<&ExecConfig> {
    let has_token = user.token.is_some() || user.token_file.is_some() || user.auth_provider.is_some();
    user.exec.as_ref().filter(|_| !has_token && user.password.is_none())
}

fn header(user: &AuthInfo) -> Result<Option<HeaderValue>, StackError> {
    if let Some(path) = &user.token_file {
        return read_token(Path::new(path))
            .map(Some)
            .map_err(|source| StackError::TokenFile { path: path.clone(), source });
    }
    let header = match (&user.username, &user.password, &user.token) {
        (Some(name), Some(password), _) => basic(name, password.expose_secret()),
        (_, _, Some(token)) => bearer(token.expose_secret().as_bytes()),
        _ => return Ok(None),
    };
    header.map(Some).ok_or(StackError::Token)
}

fn read_token(path: &Path) -> io::Result<HeaderValue> {
    bearer(&read_regular(path)?).ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "it holds no token"))
}

fn identity(user: &AuthInfo) -> Result<Option<Identity>, BoxError> {
    let chain = pem("client-certificate", user.client_certificate_data.as_deref(), user.client_certificate.as_deref())?;
    let key_data = user.client_key_data.as_ref().map(ExposeSecret::expose_secret);
    match (chain, pem("client-key", key_data, user.client_key.as_deref())?) {
        (Some(chain), Some(key)) => Identity::from_pem(&chain, &key).map(Some),
        (None, None) => Ok(None),
        _ => Err("client-certificate and client-key must be set together".into()),
    }
}

/// Reads a PEM field from its inline base64 form or, without that, from its file.
fn pem(field: &str, base64: Option<&str>, path: Option<&str>) -> Result<Option<Vec<u8>>, String> {
    let decode = |text: &str| {
        let text: String = text.split_ascii_whitespace().collect();
        BASE64_STANDARD.decode(text).map_err(|_| format!("{field}-data is not base64"))
    };
    let read = |path: &str| read_regular(Path::new(path)).map_err(|why| format!("{field} {path:?}: {why}"));
    base64.map(decode).or_else(|| path.map(read)).transpose()
}
