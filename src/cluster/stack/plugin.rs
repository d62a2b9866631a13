//! Runs an exec credential plugin (`client.authentication.k8s.io`).
//!
//! Errors name the command, but never its arguments, environment or output: those may hold secrets. Its standard error
//! is inherited or discarded, and never read.

use std::io::{ErrorKind, IsTerminal};
use std::process::Stdio;
use std::sync::Arc;

use kube::config::{ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::json;
use tokio::io::AsyncReadExt;
use tokio::process::Command;
use tower::BoxError;

use super::certificate::Identity;
use super::credentials::{Credential, bearer};
use crate::file::MOST_BYTES;
use crate::model::WallTime;

/// When a plugin's standard error, which may hold a login prompt, goes to that of this process.
#[derive(Clone)]
pub enum PluginStderr {
    /// Always, as with kubectl. A device login prints its code there although it reads no input.
    Shown {
        /// Called before each run of the plugin. The terminal is the plugin's until the result is dropped.
        lend_terminal: Arc<dyn Fn() -> Box<dyn Send> + Send + Sync>,
    },
    /// Unless `interactiveMode` is `Never`. For processes whose standard error is a log, and for shell completion.
    ShownIfInteractive,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ExecCredential {
    api_version: Option<String>,
    status: Status,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
    expiration_timestamp: Option<WallTime>,
}

/// Runs the plugin and returns its credential. Dropping the future kills the plugin.
pub(super) async fn run(exec: &ExecConfig, stderr: &PluginStderr) -> Result<Credential, BoxError> {
    let program = exec.command.as_deref().ok_or("exec.command is not set")?;
    let _terminal = match stderr {
        PluginStderr::Shown { lend_terminal } => Some(lend_terminal()),
        PluginStderr::ShownIfInteractive => None,
    };
    let credential = output(program, exec, stderr).await.and_then(|output| parse(&output, exec));
    credential.map_err(|why| format!("credential plugin {program:?}: {why}").into())
}

async fn output(program: &str, exec: &ExecConfig, stderr: &PluginStderr) -> Result<Vec<u8>, BoxError> {
    let mut child =
        command(program, exec, stderr)?.spawn().map_err(|error| match (error.kind(), &exec.install_hint) {
            (ErrorKind::NotFound, Some(hint)) => {
                let words: Vec<_> =
                    hint.split(|c: char| c == ' ' || c.is_control()).filter(|w| !w.is_empty()).collect();
                format!("not found. {}", words.join(" "))
            }
            (ErrorKind::NotFound, None) => "not found".to_owned(),
            _ => format!("cannot be started: {error}"),
        })?;
    let mut output = Vec::new();
    child.stdout.take().ok_or("no standard output")?.take(MOST_BYTES + 1).read_to_end(&mut output).await?;
    if output.len() as u64 > MOST_BYTES {
        return Err(format!("wrote more than {} KiB", MOST_BYTES / 1024).into());
    }
    let status = child.wait().await?;
    if status.success() { Ok(output) } else { Err(format!("failed with {status}; run it by hand to see why").into()) }
}

fn command(program: &str, exec: &ExecConfig, stderr: &PluginStderr) -> Result<Command, BoxError> {
    let may_prompt = exec.interactive_mode != Some(ExecInteractiveMode::Never);
    let interactive = may_prompt && std::io::stdin().is_terminal();
    if exec.interactive_mode == Some(ExecInteractiveMode::Always) && !interactive {
        return Err("interactiveMode is Always, but standard input is not a terminal".into());
    }
    let mut info =
        json!({"apiVersion": exec.api_version, "kind": "ExecCredential", "spec": {"interactive": interactive}});
    if exec.provide_cluster_info {
        info["spec"]["cluster"] = serde_json::to_value(&exec.cluster)?;
    }
    let inherit_if = |inherit| if inherit { Stdio::inherit() } else { Stdio::null() };
    // `Command` tries only `.exe`. kubectl tries all of PATHEXT, and plugins are often `.cmd` wrappers.
    #[cfg(windows)]
    let program = which::which(program).unwrap_or_else(|_| program.into());
    let mut command = Command::new(program);
    command
        .args(exec.args.iter().flatten())
        .envs(exec.env.iter().flatten().filter_map(|entry| entry.get("name").zip(entry.get("value"))))
        .env("KUBERNETES_EXEC_INFO", info.to_string())
        .stdin(inherit_if(interactive))
        .stderr(inherit_if(may_prompt || matches!(stderr, PluginStderr::Shown { .. })))
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    for name in exec.drop_env.iter().flatten() {
        command.env_remove(name);
    }
    Ok(command)
}

fn parse(output: &[u8], exec: &ExecConfig) -> Result<Credential, BoxError> {
    let ExecCredential { api_version, status } = serde_json::from_slice(output)
        .or_else(|_| serde_saphyr::from_slice(output).map_err(|_| "wrote no ExecCredential with a valid status"))?;
    if let (Some(found), Some(expected)) = (&api_version, &exec.api_version)
        && found != expected
    {
        return Err(format!("returned apiVersion {found:?}, but exec.apiVersion is {expected:?}").into());
    }
    let [token, chain, key] = [status.token, status.client_certificate_data, status.client_key_data]
        .map(|field| field.filter(|text| !text.is_empty()));
    let identity = match (chain, key) {
        (Some(chain), Some(key)) => Some(Identity::from_pem(chain.as_bytes(), key.as_bytes())?),
        (None, None) if token.is_some() => None,
        (None, None) => return Err("returned neither a token nor a client certificate".into()),
        _ => return Err("returned only one of clientCertificateData and clientKeyData".into()),
    };
    let header = token.map(|token| bearer(token.as_bytes()).ok_or("status.token is not a valid header value"));
    let expires = identity.iter().filter_map(|identity| identity.expires).chain(status.expiration_timestamp).min();
    Ok(Credential { header: header.transpose()?, identity, expires })
}

#[cfg(test)]
mod tests {
    use chrono::Datelike;

    use super::*;

    #[test]
    fn a_credential_expires_with_its_certificate_or_its_timestamp_whichever_is_first() {
        let (mut params, key) = (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().unwrap());
        params.not_after = rcgen::date_time_ymd(2030, 1, 1);
        let certificate = params.self_signed(&key).unwrap().pem();
        for (timestamp, year) in
            [(None, 2030), (Some("2029-06-01T00:00:00+02:00"), 2029), (Some("2031-01-01T00:00:00Z"), 2030)]
        {
            let output = json!({"status": {"clientCertificateData": certificate, "clientKeyData": key.serialize_pem(),
                "expirationTimestamp": timestamp}});
            let credential = parse(output.to_string().as_bytes(), &ExecConfig::default()).unwrap();
            assert_eq!(credential.expires.unwrap().year(), year);
        }
    }
}
